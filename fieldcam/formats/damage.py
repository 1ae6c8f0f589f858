"""Detection of images that are torn or partly lost.

A memory card or cable loses bytes in file order. The gap is filled with a constant or a pattern, or
repeats a row, so it continues across rows and ends abruptly. A uniform area in a real scene, such
as the night sky or a saturated card, fades out or ends independently of the rows.
"""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import numpy.typing as npt

from fieldcam.formats.images_raw import RAW_SUFFIXES
from fieldcam.formats.seams import has_seam
from fieldcam.formats.yuyv import has_zero_fill, is_shifted
from fieldcam.types import BoolMask, ImageU8

Values = npt.NDArray[np.uint8]
Run = tuple[int, int]
"""A half-open range of byte offsets."""
MIN_GAP_BYTES = 2048
"""Four disk sectors. A smaller gap cannot hide a fruitlet."""
PERIOD = 48
"""A fill pattern of 1, 2, 3, 4, 8 or 16 bytes repeats with this period."""
ABRUPT = 0.05
"""The fraction of values next to a gap that must differ from it.

Intact images reach at most 0.031, even when half black or largely saturated.
"""
FADING = 0.75
"""At a natural fade to dark, each row has fewer differing values than the next one out."""
MIN_DIFFERENCE = 2
"""In gray levels. A smooth gradient changes less than this from row to row."""
MAX_MARGIN_ROWS = 64
"""The largest sensor margin at the top or bottom of an image."""
MIN_ROWS = 8
"""The minimum number of consecutive identical rows."""
MIN_NOISY_FRACTION = 0.5
"""The fraction of adjacent values that differ in a photo. Few differ in a drawing."""
MIN_INFORMATIVE = 32
"""A row with fewer values that are neither black nor white is inconclusive."""


def find_damaged_sides(images: Mapping[str, tuple[Path, ImageU8]]) -> tuple[str, ...]:
    """Return the sides whose image is torn or lost data in transfer.

    Args:
        images: The file path and image of each side, by its name. The images are (H, W) or
            (H, W, 3), or the two (H, W, 2) halves of a YUYV frame, in order.
    """
    halves = [image for _, image in images.values()]
    if halves[0].shape[2:] == (2,):
        # YUYV has tests of its own, because its saturated sky would pass for a gap.
        frame = np.hstack(halves)
        if has_zero_fill(frame) or is_shifted(frame):
            return tuple(images)
        return tuple(name for name, (_, half) in images.items() if has_seam(half[..., 0]))

    def has_gap(path: Path, image: ImageU8) -> bool:
        # An image that is not raw may have been rectified or cropped before it was stored.
        return has_hole(image) or (path.suffix.lower() in RAW_SUFFIXES and is_truncated(image))

    return tuple(
        name for name, (path, image) in images.items() if has_seam(image) or has_gap(path, image)
    )


def has_hole(image: ImageU8) -> bool:
    """Return whether data lost in transfer left a filled gap or repeated rows in an image.

    The image is (H, W) or (H, W, 3). Black margins are ignored.
    """
    rows = _stored_rows(image)
    has_repeated_rows = any(_has_repeats(rows, apart) for apart in (1, 2))
    return has_repeated_rows or any(
        _is_abrupt(rows, run) for run in _repeating_runs(rows) if run[0] > 0 and run[1] < rows.size
    )


def is_truncated(image: ImageU8) -> bool:
    """Return whether the start or end of a raw (H, W) or (H, W, 3) image is missing.

    This does not work for rectified images, which have black margins. A sensor's own margin is
    narrow and ends at a row boundary.
    """
    rows = _stored_rows(image)
    return any(
        _is_abrupt(rows, run) and not _is_margin(rows, run)
        for run in _repeating_runs(rows)
        if run[0] == 0 or run[1] == rows.size
    )


def _stored_rows(image: ImageU8) -> Values:
    """Return (H, bytes per row), with one byte per pixel for grayscale decoded as RGB."""
    # A few rows are enough to recognize most color images.
    if image.ndim == 3 and all((part == part[..., :1]).all() for part in (image[::64], image)):
        image = image[..., 0]
    return np.ascontiguousarray(image).reshape(image.shape[0], -1)


def _repeating_runs(rows: Values) -> list[Run]:
    """Return the (start, end) byte offsets of long runs of a repeating fill pattern."""
    flat = rows.reshape(-1)
    beginnings = flat[: len(flat) // PERIOD * PERIOD].view(np.uint64)[:: PERIOD // 8]
    # Quick rejection: a run implies many blocks that begin alike, which few images have.
    if not _has_run(beginnings[1:] == beginnings[:-1], MIN_GAP_BYTES // PERIOD - 2):
        return []
    starts, ends = _find_runs(flat[PERIOD:] == flat[:-PERIOD])
    ends += PERIOD
    long = ends - starts >= MIN_GAP_BYTES
    return list(zip(starts[long].tolist(), ends[long].tolist(), strict=True))


def _is_abrupt(rows: Values, run: Run) -> bool:
    """Return whether the data just above and below a run differs abruptly from it.

    For a run of whole rows one abrupt end is enough, because the other may be in a dark area.
    """
    start, end = run
    width = rows.shape[1]
    length = min(width, end - start)
    above = (start - width, start - 2 * width)
    below = (end - length + width, end - length + 2 * width)
    abrupt = [
        _is_sharp_edge(length, *(_count_differing(rows, run, first, length) for first in adjacent))
        for adjacent in (above, below)
        if 0 <= adjacent[0] <= rows.size - length
    ]
    return any(abrupt) if end - start >= 2 * width else bool(abrupt) and all(abrupt)


def _is_sharp_edge(length: int, adjacent: int, beyond: int) -> bool:
    """Return whether image data resumes abruptly next to a fill run, not gradually.

    `adjacent` and `beyond` count the values, out of `length`, that differ from the fill in the
    nearest row and in the next one.
    """
    return adjacent >= ABRUPT * length and adjacent >= FADING * beyond


def _count_differing(rows: Values, run: Run, first: int, length: int) -> int:
    """Count the values from `first` onward that differ from the run's fill pattern.

    Values that repeat, as in a drawing, are not counted, because shapes end at row boundaries.
    """
    flat = rows.reshape(-1)
    offsets = np.arange(max(first, 0), min(first + length, len(flat)))
    filled = flat[run[0] + (offsets - run[0]) % PERIOD].astype(np.int16)
    differ = np.abs(flat[offsets] - filled) > MIN_DIFFERENCE
    return int((differ & (flat[offsets] != flat[offsets - PERIOD])).sum())


def _is_margin(rows: Values, run: Run) -> bool:
    """Return whether a run could be a sensor margin, possibly adjoining a dark area."""
    start, end = run
    width = rows.shape[1]
    if end - start > MAX_MARGIN_ROWS * width:
        return False
    if start == 0:
        inside = _count_differing(rows, run, end - end % width + width, end % width)
    else:
        inside = _count_differing(rows, run, start - width, -start % width)
    return inside < MIN_INFORMATIVE


def _has_repeats(rows: Values, apart: int) -> bool:
    """Return whether many consecutive noisy rows exactly repeat the row `apart` above."""
    # A few columns are enough to rule out identical rows.
    few = rows[:, :: max(rows.shape[1] // 64, 1)]
    again = (few[apart:] == few[:-apart]).all(axis=1)
    if not _has_run(again, MIN_ROWS):
        return False
    changed = rows[apart:] != rows[:-apart]
    # Clipped black and white values repeat despite noise.
    informative = (rows > 0) & (rows < 255)
    varying = (rows[:, 1:] != rows[:, :-1]).sum(axis=1)
    counts = informative.sum(axis=1)
    noisy = np.where(counts >= MIN_INFORMATIVE, varying / np.maximum(counts, 1), 0.0)
    again = ~changed.any(axis=1) & (noisy[apart:] >= MIN_NOISY_FRACTION)
    return (
        _has_run(again, MIN_ROWS)
        and changed.sum() >= MIN_NOISY_FRACTION * informative[apart:].sum()
    )


def _has_run(marked: BoolMask, min_length: int) -> bool:
    starts, ends = _find_runs(marked)
    return bool((ends - starts >= min_length).any())


def _find_runs(marked: BoolMask) -> tuple[npt.NDArray[np.intp], npt.NDArray[np.intp]]:
    """Return the starts and exclusive ends of all runs of marked entries."""
    edges = np.flatnonzero(np.diff(marked, prepend=False, append=False))
    return edges[::2], edges[1::2]
