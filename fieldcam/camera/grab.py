"""Capturing of pairs directly to a folder, without a walk, database or analysis."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from time import perf_counter

import numpy as np

from fieldcam._util.atomic import write_durably
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, StereoCamera
from fieldcam.errors import StorageError
from fieldcam.formats.capture_folders import VIEW_FILE, CaptureFile, recording_day
from fieldcam.types import ImageU8, RawPair, ReasonCode, StereoPair

SATURATED = 255
"""A pixel with this value is saturated."""
MAX_CENTER_OFFSET = 0.06
"""In image widths. The lenses' centers differ, so distant things have a negative raw disparity.

At 40 cm, the disparity of the cameras that we name is about twice as much.
"""


@dataclass(frozen=True, slots=True)
class Brightness:
    """The brightness of one raw image."""

    mean: float
    """From 0 to 255."""
    clipped_fraction: float


@dataclass(frozen=True, slots=True, eq=False)
class GrabbedPair:
    """A pair that was captured and written."""

    raw: RawPair
    file: CaptureFile
    took_ms: float
    """The time from the command to the pair in memory, including the exposure."""
    saved_ms: float
    left: Brightness
    right: Brightness
    pairing_problem: ReasonCode | None
    """SWAPPED_CAMERAS or MISPAIRED if the images look swapped or out of sync."""


def grab_pairs(
    camera: StereoCamera, folder: Path, tag_id: int, count: int
) -> Iterator[GrabbedPair]:
    """Capture pairs one at a time, writing each before taking the next.

    View numbers continue from those already in the folder. A pair is never left with only one
    image.

    Raises:
        DeviceError: If the camera fails.
        StorageError: If a pair cannot be written.
    """
    from fieldcam.formats.images import decode_capture
    from fieldcam.vision.calibration.rectification import demosaic_pair

    for _ in range(count):
        started_s = perf_counter()
        raw = decode_capture(camera.capture(CAPTURE_TIMEOUT_S))
        taken_s = perf_counter()
        pair = demosaic_pair(raw)
        file = _write_pair(pair, raw.taken_at, folder, tag_id)
        saved_s = perf_counter()
        is_encoded = raw.pixel_format.is_side_by_side
        yield GrabbedPair(
            raw,
            file,
            (taken_s - started_s) * 1000,
            (saved_s - taken_s) * 1000,
            _measure_brightness(pair.left if is_encoded else raw.left),
            _measure_brightness(pair.right if is_encoded else raw.right),
            _check_pairing(pair),
        )


def _measure_brightness(image: ImageU8) -> Brightness:
    return Brightness(float(np.mean(image)), float(np.mean(image >= SATURATED)))


def _check_pairing(pair: StereoPair) -> ReasonCode | None:
    """Return the reason code if the images look swapped or do not match, or else None."""
    from fieldcam.vision.calibration.rectification import as_gray
    from fieldcam.vision.quality import get_central_region, match_patches
    from fieldcam.vision.verdict import judge_pairing

    matches = match_patches(
        as_gray(pair.left), as_gray(pair.right), get_central_region(*pair.size_px), is_raw=True
    )
    offset_px = np.array([MAX_CENTER_OFFSET * pair.size_px[0], 0])
    return judge_pairing(replace(matches, shifts_px=matches.shifts_px + offset_px))


def _write_pair(pair: StereoPair, taken_at: datetime, folder: Path, tag_id: int) -> CaptureFile:
    """Write a pair in color, because a raw file would not record its Bayer pattern."""
    from fieldcam.formats.images import encode_png

    day = recording_day(taken_at.astimezone())
    names = (VIEW_FILE.fullmatch(path.stem) for path in (folder / day.isoformat()).glob("*"))
    view = 1 + max((int(n[2]) for n in names if n and int(n[1]) == tag_id), default=0)
    left, right = (
        folder / day.isoformat() / f"{tag_id}_{view}_{side}.png" for side in ("left", "right")
    )
    try:
        write_durably(left, encode_png(pair.left))
        write_durably(right, encode_png(pair.right))
    except StorageError:
        with suppress(OSError):
            left.unlink(missing_ok=True)
        raise
    return CaptureFile(day, tag_id, view, left, right, None, taken_at)
