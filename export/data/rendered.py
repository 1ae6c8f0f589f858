"""Loaders for the capture folders written by `render_orchard.write_capture`."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from fieldcam.formats.images import read_pair
from fieldcam.types import Calibration, StereoPair
from fieldcam.vision.calibration.formats.readers import load_rectified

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


def read_truth(folder: Path) -> Json:
    """Read the true tag and fruitlets, with their sizes, from a capture folder."""
    truth: Json = json.loads((folder / "truth.json").read_text())
    return truth
