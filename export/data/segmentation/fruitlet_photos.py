"""Real daylight photos of fruitlets, with their publisher's polygons and boxes.

Each photo is named by its file number. Neighboring numbers often show one cluster, so the photos
are split by ranges, and those next to a range that is not for training are left out.
"""

from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path

import cv2
import msgspec
import numpy as np

from export.data.segmentation.windows import Box, Window, make_photo_window, to_box_array
from fieldcam.errors import InputError
from fieldcam.formats.images import read_image
from fieldcam.types import Floats

NEIGHBORS = 3
MIN_WHOLE_PX, MAX_WHOLE_ASPECT, MIN_WHOLE_SOLIDITY = 16.0, 1.6, 0.96
"""A polygon shows a whole fruitlet if it is this wide, and a plump, convex shape."""
MAX_CORE_ASPECT = 1.3
"""A longer polygon includes the neck or the taper."""


class Split(Enum):
    """The ranges of file numbers, including their ends, that are kept out of the training."""

    TRAINING = ()
    CALIBRATION = ((1890, 1896), (2150, 2156))
    """The photos on which thresholds and the stated errors are chosen."""
    TEST = ((1803, 1847), (2049, 2068), (2255, 2262))

    def contains(self, number: int, margin: int = 0) -> bool:
        """Return whether a file number belongs to this split, or is within a margin of it."""
        if self is Split.TRAINING:
            return not any(each.contains(number, NEIGHBORS) for each in Split if each is not self)
        return any(low - margin <= number <= high + margin for low, high in self.value)


class Label(msgspec.Struct, frozen=True):
    """A fruitlet's body, without its calyx."""

    box_px: Box
    polygon_px: list[tuple[float, float]] = msgspec.field(default_factory=list)


@dataclass(frozen=True, slots=True, eq=False)
class Outline:
    """The measures of a polygon."""

    center_px: Floats
    width_px: float
    """The least width, which calipers would read."""
    aspect: float
    angle_rad: float
    """The direction of the long axis."""
    is_whole: bool
    """Whether little or nothing hides the fruitlet."""

    @classmethod
    def measure(cls, label: Label) -> Outline:
        """Measure a label's polygon."""
        points = np.array(label.polygon_px, np.float32)
        angles = np.radians(np.arange(180))
        width_px = float(np.ptp(points @ np.array([np.cos(angles), np.sin(angles)]), axis=0).min())
        moments = cv2.moments(points)
        area = max(moments["m00"], 1e-6)
        spread = [[moments["mu20"], moments["mu11"]], [moments["mu11"], moments["mu02"]]]
        variances, axes = np.linalg.eigh(np.array(spread) / area)
        short, long = np.sqrt(variances.clip(1e-6)).tolist()
        is_convex = area > MIN_WHOLE_SOLIDITY * cv2.contourArea(cv2.convexHull(points))
        return cls(
            np.array([moments["m10"], moments["m01"]]) / area,
            width_px,
            long / short,
            float(np.arctan2(axes[1, 1], axes[0, 1])),
            width_px >= MIN_WHOLE_PX and long < MAX_WHOLE_ASPECT * short and is_convex,
        )


@dataclass(frozen=True, slots=True)
class FruitletPhoto:
    """A photo with its labels, which are incomplete or absent."""

    path: Path
    labels: list[Label]

    @property
    def outlines(self) -> list[Outline]:
        """The measures of its polygons."""
        return [Outline.measure(each) for each in self.labels if each.polygon_px]

    def read(self) -> Window:
        """Load the photo with the box of each label."""
        boxes = to_box_array([each.box_px for each in self.labels])
        return make_photo_window(read_image(self.path), boxes, to_box_array())

    def read_whole_outlines(self) -> Window:
        """Load the photo with a mask for each whole fruitlet, whose core is as wide as it."""
        window = self.read()
        labels = window.labels.copy()
        cores = []
        for label in self.labels:
            if label.polygon_px and (outline := Outline.measure(label)).is_whole:
                radius_px = outline.width_px / 2
                long_px = radius_px * min(outline.aspect, MAX_CORE_ASPECT)
                cores.append((*outline.center_px, long_px, radius_px, outline.angle_rad))
                corners = np.rint(np.array(label.polygon_px) - 0.5).astype(np.int32)
                cv2.fillPoly(labels, [corners], len(cores))
        return replace(window, labels=labels, cores=np.array(cores, np.float32).reshape(-1, 5))


def list_fruitlet_photos(folder: Path, split: Split) -> list[FruitletPhoto]:
    """Return the photos of one split, or raise InputError if the folder's labels are unreadable."""
    path = folder / "labels.json"
    try:
        labels = msgspec.json.decode(path.read_bytes(), type=dict[str, list[Label]])
        names = [name for name in sorted(labels) if split.contains(int(Path(name).stem))]
    except (OSError, ValueError) as error:
        raise InputError(
            f"Cannot read {path}: {error}.", "See docs/explanation/model-card.md for the data sets."
        ) from error
    return [FruitletPhoto(folder / name, labels[name]) for name in names]
