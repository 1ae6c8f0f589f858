"""Loading of custom rectified pairs from image folders or a fieldcam data folder.

A pair may have ground-truth disparities, as a 16-bit PNG (KITTI) or a PFM file (Middlebury). The
file either has the left image's name in a `disparity` folder (or KITTI's `disp_occ_0`), or sits
next to the image with `disparity` in place of `left`: 17_1_left.png and 17_1_disparity.pfm, or
Middlebury's im0.png and disp0.pfm.
"""

import re
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

import cv2
import numpy as np

from export.data.stereo.samples import StereoSample, find_unoccluded
from fieldcam._util.limits import IMAGE, read_untrusted
from fieldcam.dataset.export import list_accepted_captures
from fieldcam.dataset.images import load_rectified_pair
from fieldcam.errors import FieldcamError, InputError
from fieldcam.io.capture_folders import NAMINGS, Naming, read_pair_folder
from fieldcam.io.images import read_pair
from fieldcam.store.captures import fetch_result
from fieldcam.store.folder import MARKER_NAME
from fieldcam.store.queries.blocks import list_blocks
from fieldcam.store.read_only import open_read_only
from fieldcam.types import EntryId, FloatMap, StereoPair

SUFFIXES = (".png", ".pfm")
PNG_STEPS = 256
"""Steps per pixel of disparity in a 16-bit PNG."""
_PFM = re.compile(rb"Pf\s+(\d{1,6})\s+(\d{1,6})\s+(-?)[\d.eE+-]+\s")
LAYOUT_HINT = (
    "Name the images <n>_left.png and <n>_right.png, or give them the same names in"
    " folders called left and right. A fieldcam data folder also works."
)
MIN_SIDE_PX = 128
BENCHMARKS = Naming(
    re.compile(r"(?<![A-Za-z])(?:image_(?=[23])|im(?=[26])|view(?=[15]))(?P<eye>\d)(?!\d)"),
    {"2": "left", "3": "right", "6": "right", "1": "left", "5": "right"},
)
"""KITTI's image_2 and image_3, and Middlebury's im2 and im6 or view1 and view5."""


def read_disparity(path: Path) -> FloatMap:
    """Read an (H, W) disparity map in pixels, with NaN where it is unknown.

    Raises:
        InputError: If the file is neither a PFM file nor a 16-bit PNG.
    """
    content = read_untrusted(path, IMAGE)
    disparity = _decode_pfm(content) if content.startswith(b"Pf") else _decode_png(content)
    if disparity is None:
        raise InputError(
            f"{path} is not a disparity map.",
            "Use PFM, or a 16-bit PNG with 256 steps per pixel. An 8-bit PNG has no defined scale.",
        )
    return np.where(np.isfinite(disparity) & (disparity > 0), disparity, np.nan).astype(np.float32)


def _decode_png(content: bytes) -> FloatMap | None:
    try:
        disparity = cv2.imdecode(np.frombuffer(content, np.uint8), cv2.IMREAD_UNCHANGED)
    except cv2.error:
        return None
    if disparity is None or disparity.dtype != np.uint16 or disparity.ndim != 2:
        return None
    return np.asarray(disparity / PNG_STEPS, np.float32)


def _decode_pfm(content: bytes) -> FloatMap | None:
    """Decode a PFM file. Rows run bottom to top; the scale is used only for byte order."""
    header = _PFM.match(content)
    if header is None:
        return None
    width, height = int(header[1]), int(header[2])
    values = content[header.end() :]
    if len(values) != 4 * width * height:
        return None
    order = "<f4" if header[3] else ">f4"
    return np.frombuffer(values, order).reshape(height, width)[::-1].astype(np.float32)


class CustomPair(Protocol):
    """One rectified pair from any source."""

    @property
    def name(self) -> str:
        """The name of the pair."""

    @property
    def has_truth(self) -> bool:
        """Whether the pair has ground-truth disparities."""
        ...

    def read(self) -> StereoSample:
        """Load the pair and its disparities at full resolution, or raise FieldcamError."""
        ...

    def __hash__(self) -> int: ...


@dataclass(frozen=True, slots=True)
class FilePair:
    """Two image files and an optional disparity file."""

    left: Path
    right: Path
    truth: Path | None

    @property
    def name(self) -> str:
        """The path of the left image."""
        return str(self.left)

    @property
    def has_truth(self) -> bool:
        """Whether the pair has a disparity file."""
        return self.truth is not None

    def read(self) -> StereoSample:
        """Load the images and any disparities."""
        pair = StereoPair(*read_pair(self.left, self.right))
        if self.truth is None:
            return _to_sample(pair)
        disparity = read_disparity(self.truth)
        if disparity.shape != pair.left.shape[:2]:
            raise InputError(f"{self.truth} is not the same size as {self.left.name}.")
        return _to_sample(pair, disparity)


@dataclass(frozen=True, slots=True)
class StoredPair:
    """An accepted capture in a fieldcam data folder."""

    data: Path
    capture: EntryId
    result_id: EntryId

    @property
    def name(self) -> str:
        """The data folder and capture ID."""
        return f"{self.data}, capture {self.capture}"

    @property
    def has_truth(self) -> bool:
        """Always False, because captures have no ground truth."""
        return False

    def read(self) -> StereoSample:
        """Load and rectify the capture."""
        with closing(open_read_only(self.data)) as store:
            calibration = fetch_result(store.database, self.result_id).calibration
            return _to_sample(load_rectified_pair(store.database, self.capture, calibration))


def find_custom_pairs(data: Path) -> tuple[CustomPair, ...]:
    """Return all readable pairs in a folder, reporting the others on stderr.

    Raises:
        InputError: If there are no readable pairs.
    """
    if not data.is_dir():
        raise InputError(f"Folder {data} does not exist.", LAYOUT_HINT)
    listed = _iter_stored_pairs(data) if (data / MARKER_NAME).exists() else _iter_file_pairs(data)
    found = tuple(pair for pair in listed if _is_readable(pair))
    if not found:
        raise InputError(f"{data} contains no usable stereo pairs.", LAYOUT_HINT)
    return found


def _to_sample(pair: StereoPair, disparity: FloatMap | None = None) -> StereoSample:
    height, width = pair.left.shape[:2]
    if min(height, width) < MIN_SIDE_PX:
        raise InputError(f"An image of {width} x {height} pixels is too small for training.")
    if disparity is None:
        disparity = np.full((height, width), np.nan, np.float32)
    return StereoSample(
        left=pair.left,
        right=pair.right,
        disparity=disparity,
        seen=find_unoccluded(disparity),
        decided=np.isfinite(disparity),
        fruit=np.zeros((height, width), bool),
    )


def _is_readable(pair: CustomPair) -> bool:
    try:
        pair.read()
    except FieldcamError as problem:
        sys.stderr.write(f"Skipped {pair.name}: {problem}\n")
        return False
    return True


def _iter_stored_pairs(data: Path) -> Iterator[StoredPair]:
    with closing(open_read_only(data)) as store:
        for block in list_blocks(store.database):
            for record in list_accepted_captures(store.database, block.id):
                if record.result is not None:
                    yield StoredPair(data, record.id, record.result.id)


def _iter_file_pairs(data: Path) -> Iterator[FilePair]:
    for folder in (data, *sorted(path for path in data.rglob("*") if path.is_dir())):
        try:
            found = read_pair_folder(folder, (*NAMINGS, BENCHMARKS))
        except InputError:  # this folder has no pairs, but others may
            continue
        for problem in found.problems:
            sys.stderr.write(f"Skipped: {problem.text}\n")
        for pair in found.pairs:
            yield FilePair(pair.left, pair.right, _find_disparity_file(pair.left))


def _find_disparity_file(left: Path) -> Path | None:
    """Find the disparity file next to the left image, or else in a `disp*` folder."""
    stem = left.stem
    names = {
        re.sub("left", "disparity", stem, flags=re.IGNORECASE),
        re.sub(r"^(im|view)(?=\d)", "disp", stem),
    } - {stem}
    candidates = [left.with_name(name + suffix) for name in sorted(names) for suffix in SUFFIXES]
    folders = sorted(left.parent.parent.glob("disp*"))
    candidates += [folder / (stem + suffix) for folder in folders for suffix in SUFFIXES]
    return next((path for path in candidates if path.is_file()), None)
