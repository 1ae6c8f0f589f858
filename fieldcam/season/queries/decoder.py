"""Loading of stored images for display, with all work that needs OpenCV done in a subprocess.

The UI process must not load OpenCV.
"""

from functools import lru_cache
from io import BytesIO
from pathlib import Path
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from fieldcam._util import system
from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam._util.subprocesses import SubprocessExitedError, run_task
from fieldcam.errors import FieldcamError, ImageReadError
from fieldcam.formats.images_raw import RAW_SUFFIXES, decode_raw, read_image_file
from fieldcam.types import ImageU8, PixelFormat, Region, SavedCapture
from fieldcam.types.images import BAYER_CELLS, as_rgb, split_frame

TIMEOUT_S = 20.0
"""Decoding takes half a second on an idle machine."""


class SourcePixels(NamedTuple):
    """The (H, W) column and row in a raw image of each pixel of the rectified left image."""

    x: npt.NDArray[np.int16]
    y: npt.NDArray[np.int16]
    is_swapped: bool
    """Whether that raw image is the capture's second one."""


def load_stored_image(path: Path) -> ImageU8:
    """Load an image as (H, W) for a PGM file and as (H, W, 3) RGB otherwise.

    Raises:
        OSError: If the file cannot be read.
        ImageReadError: If it is corrupted.
    """
    if path.suffix in RAW_SUFFIXES:
        return decode_raw(path.read_bytes(), path.name)
    path.stat()
    image = _decode_with_pillow(path) if path.suffix in (".jpg", ".png") else None
    return _decode_in_subprocess(path) if image is None else image


def load_raw_image(files: SavedCapture, is_second: bool = False) -> ImageU8:
    """Load a capture's first or second image as in `RawPair`, raising as `load_stored_image`."""
    image = load_stored_image(files.right if is_second else files.left)
    pixel_format = files.exposure.pixel_format
    return split_frame(image, pixel_format)[is_second] if pixel_format.is_side_by_side else image


def load_rectified_region(files: SavedCapture, region: Region) -> ImageU8:
    """Return a region of a capture's rectified left image, to which its outlines refer.

    The result is (h, w, 3) RGB at full resolution, and black outside the image. See
    `load_stored_image` for the errors.
    """
    raw = load_raw_image(files)
    pixel_format = files.exposure.pixel_format
    whole = Region.whole(raw.shape[1], raw.shape[0])
    cropped = np.zeros((region.height, region.width, 3), np.uint8)
    inside = region.intersect(whole)
    if not (inside.width and inside.height):
        return cropped
    file = files.calibration
    sources = None if file is None else _load_source_pixels(file, whole.width, whole.height)
    if sources is None:
        cropped[inside.slices_in(region)] = demosaic_region(raw, pixel_format, inside)
        return cropped
    if sources.is_swapped:
        raw = load_raw_image(files, is_second=True)
    x, y = sources.x[inside.slices], sources.y[inside.slices]
    needed = Region(int(x.min()), int(y.min()), int(x.max()) + 1, int(y.max()) + 1)
    cropped[inside.slices_in(region)] = demosaic_region(raw, pixel_format, needed)[
        y - needed.y0, x - needed.x0
    ]
    return cropped


def demosaic_region(raw: ImageU8, pixel_format: PixelFormat, region: Region) -> ImageU8:
    """Convert a region of a raw image to (h, w, 3) RGB, interpolating a Bayer image bilinearly."""
    if pixel_format is PixelFormat.YUYV_SIDE_BY_SIDE:
        return _convert_yuyv(raw, region)
    if raw.ndim == 3 or pixel_format not in BAYER_CELLS:
        return as_rgb(raw[region.slices])
    # Mirroring at the border keeps the color pattern.
    padded = np.pad(raw, 1, "reflect")[region.y0 : region.y1 + 2, region.x0 : region.x1 + 2]
    red, green, other_green, blue = BAYER_CELLS[pixel_format]
    channels = []
    for cells in ((red,), (green, other_green), (blue,)):
        plane = np.zeros(padded.shape, np.uint16)
        for row, column in cells:
            at = np.s_[(row - region.y0 + 1) % 2 :: 2, (column - region.x0 + 1) % 2 :: 2]
            plane[at] = padded[at]
        plane = plane[:-2] + 2 * plane[1:-1] + plane[2:]
        channels.append((plane[:, :-2] + 2 * plane[:, 1:-1] + plane[:, 2:]) // (4 * len(cells)))
    return np.stack(channels, axis=2).astype(np.uint8)


def _convert_yuyv(raw: ImageU8, region: Region) -> ImageU8:
    """Convert a region of an (H, W, 2) YUYV image to RGB, by ITU-R BT.601."""
    rows = raw[region.y0 : region.y1]
    even = np.arange(region.x0, region.x1) // 2 * 2
    luma = (raw[region.slices][..., 0] - np.float32(16)) * np.float32(1.164)
    u, v = (rows[:, columns, 1] - np.float32(128) for columns in (even, even + 1))
    channels = luma + 1.596 * v, luma - 0.391 * u - 0.813 * v, luma + 2.018 * u
    return np.asarray(np.stack(channels, axis=2).round().clip(0, 255), np.uint8)


@lru_cache(maxsize=2)
def _load_source_pixels(calibration: Path, width: int, height: int) -> SourcePixels | None:
    """Return the raw pixel of each rectified one, or None if the images are already rectified."""
    try:
        return run_task(_compute_source_pixels, calibration, width, height, timeout_s=TIMEOUT_S)
    except (TimeoutError, SubprocessExitedError) as error:
        raise ImageReadError(f"Cannot load the calibration {calibration.name}.") from error


def _compute_source_pixels(calibration: Path, width: int, height: int) -> SourcePixels | None:
    """Lower this process's priority and round the left camera's rectification maps."""
    system.lower_priority(BACKGROUND_NICENESS)
    from fieldcam.vision.calibration.rectification import load_calibrated_camera

    try:
        rectifier = load_calibrated_camera(calibration, (width, height)).rectifier
    except FieldcamError:
        return None  # The raw image is still worth showing.
    if rectifier is None or rectifier.rig.size_px != (width, height):
        return None
    x, y = (np.rint(map_px) for map_px in rectifier.left_maps)
    columns, rows = x.clip(0, width - 1).astype(np.int16), y.clip(0, height - 1).astype(np.int16)
    return SourcePixels(columns, rows, rectifier.rig.is_swapped)


@lru_cache(maxsize=2)
def _decode_with_pillow(path: Path) -> ImageU8 | None:
    """Decode a JPEG or an RGB PNG, or return None for a PNG that OpenCV would read differently.

    A subprocess per photo would delay the verdicts of a walk.
    """
    from PIL import Image

    content = read_image_file(path).content
    try:
        image = Image.open(BytesIO(content), formats=["JPEG", "PNG"])
        if image.mode == "RGB":
            return np.asarray(image)
        return np.asarray(image.convert("RGB")) if image.format == "JPEG" else None
    except OSError as error:
        raise ImageReadError(f"Cannot decode {path.name}.") from error


@lru_cache(maxsize=2)
def _decode_in_subprocess(path: Path) -> ImageU8:
    """Decode a file in a subprocess. Caching is safe because files are content-addressed."""
    try:
        return run_task(_decode, path, timeout_s=TIMEOUT_S)
    except TimeoutError as error:
        raise ImageReadError(f"Decoding {path.name} timed out.") from error
    except SubprocessExitedError as error:
        raise ImageReadError(f"Cannot decode {path.name}.") from error


def _decode(path: Path) -> ImageU8:
    """Lower this process's priority and decode an image with OpenCV."""
    system.lower_priority(BACKGROUND_NICENESS)
    from fieldcam.formats.images import read_image

    return read_image(path)
