"""Pairs of the simulated orchard as `export.render_orchard` leaves them, a folder for each."""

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
    """Two images and the camera that took them."""

    eyes: StereoPair
    calibration: Calibration

    @classmethod
    def load(cls, folder: Path) -> Self:
        eyes = StereoPair(*read_pair(folder / "left.png", folder / "right.png"))
        return cls(eyes, load_rectified(folder / "calibration.yml"))


@dataclass(frozen=True, slots=True, eq=False)
class PixelTruth:
    """What is really there in the window around a target."""

    region: Region
    disparity_px: FloatMap
    matched: BoolMask
    """The other eye sees it too."""
    fruit: npt.NDArray[np.integer]
    """0 none, k the visible pixels of fruitlet k - 1."""

    @classmethod
    def load(cls, folder: Path) -> Self:
        with np.load(folder / "disparity.npz") as saved:
            x0, y0 = int(saved["x0"]), int(saved["y0"])
            height, width = saved["fruit"].shape
            region = Region(x0, y0, x0 + width, y0 + height)
            return cls(region, saved["disparity_px"], saved["matched"], saved["fruit"])


def read_truth(folder: Path) -> Json:
    """The tag, and each fruitlet with its size."""
    truth: Json = json.loads((folder / "truth.json").read_text())
    return truth
