"""The labels of real frames from the paper's camera (Freeman and Kantor, arXiv 2503.03200)."""

from pathlib import Path

import msgspec

from fieldcam.errors import InputError
from fieldcam.types import Calibration

FRAME_CAMERA = Calibration(1440, 1080, 1716.0, 720.0, 540.0, 60.0)
"""The nominal camera with which the ranges in `labels.json` were computed."""


class FrameFruitlet(msgspec.Struct, frozen=True):
    """A fruitlet's body in a published frame, as read by eye."""

    center_px: tuple[float, float]
    width_px: float
    clear: bool
    """False if its width is hidden or indistinct."""


class Frame(msgspec.Struct, frozen=True):
    """An entry of `labels.json`."""

    tag: int
    tag_range_mm: float
    tag_corners: list[tuple[float, float, float]]
    """The x and y in pixels, and the depth in mm."""
    fruitlets: list[FrameFruitlet]


def read_frames(folder: Path) -> dict[str, Frame]:
    """Read the labels of a folder of published frames, by file name.

    Raises:
        InputError: If `labels.json` is missing or invalid.
    """
    path = folder / "labels.json"
    try:
        return msgspec.json.decode(path.read_bytes(), type=dict[str, Frame])
    except (OSError, msgspec.DecodeError) as error:
        raise InputError(
            f"Cannot read the labels {path}: {error}.", "See docs/how-to/train-networks.md."
        ) from error
