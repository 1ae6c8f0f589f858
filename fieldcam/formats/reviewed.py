"""An accepted capture as the COCO and PLY exports take it."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date

from fieldcam.types import AnalysisResult, Exposure, Region


@dataclass(frozen=True, slots=True, eq=False)
class ReviewedCapture:
    """An accepted capture with its full result and all corrections applied."""

    id: str
    day: date
    tag_id: int | None
    view: int
    exposure: Exposure
    result: AnalysisResult
    """Without the struck-out detections, and with those on the fruitlet list as the target."""
    numbers: Mapping[int, int]
    """The fruitlet's number by the detection's ID."""
    without_mask: int = 0
    """The number of its cluster's fruitlets that it has no mask of, although it may show them."""

    @property
    def name(self) -> str:
        """A stable file name stem made of the date, tag, view and capture ID."""
        return f"{self.day}_{self.tag_id}_{self.view}_{self.id[:8]}"

    @property
    def region(self) -> Region:
        """The part of the left image that was searched for fruitlets."""
        window = self.result.window
        camera = self.result.calibration
        return Region.whole(*camera.size_px) if window is None else window.region
