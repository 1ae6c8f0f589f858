"""Loaders for the capture folders written by `python -m export render-orchard`."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import numpy as np
import numpy.typing as npt

from fieldcam.calibration.formats.readers import load_rectified
from fieldcam.io.images import read_pair
from fieldcam.types import BoolMask, Calibration, FloatMap, Region, StereoPair

Json = dict[str, Any]


@dataclass(frozen=True, slots=True, eq=False)
class RenderedPair:
    """A rendered stereo pair and its calibration."""

    images: StereoPair
    calibration: Calibration

    @classmethod
    def load(cls, folder: Path) -> Self:
        """Load the pair from its folder."""
        images = StereoPair(*read_pair(folder / "left.png", folder / "right.png"))
        return cls(images, load_rectified(folder / "calibration.yml"))


@dataclass(frozen=True, slots=True, eq=False)
class PixelTruth:
    """Per-pixel ground truth in the window around a target cluster."""

    region: Region
    disparity_px: FloatMap
    matched: BoolMask
    """Pixels that are also visible to the right camera."""
    fruit: npt.NDArray[np.integer]
    """Label map: 0 for background, k for the visible pixels of fruitlet k - 1."""

    @classmethod
    def load(cls, folder: Path) -> Self:
        """Load the ground truth from a capture folder."""
        with np.load(folder / "disparity.npz") as saved:
            x0, y0 = int(saved["x0"]), int(saved["y0"])
            height, width = saved["fruit"].shape
            region = Region(x0, y0, x0 + width, y0 + height)
            return cls(region, saved["disparity_px"], saved["matched"], saved["fruit"])


def read_truth(folder: Path) -> Json:
    """Read the true tag and fruitlets, with their sizes, from a capture folder."""
    truth: Json = json.loads((folder / "truth.json").read_text())
    return truth
