"""The simulated orchard as an image source for the emulated rig."""

from export.simulator import BlockPlan, render_capture
from export.simulator.capture import SHARP_MM
from fieldcam.vision.calibration.rig import format_rectified_calibration

from .scenes import Image, mosaic


class Orchard:
    """An image source that shows the current cluster of a block on one day."""

    def __init__(self, seed: int, clusters: int, day: int) -> None:
        self._block = BlockPlan.plan(seed, clusters)
        self._day = day
        self._index = -1
        self.tag_ids = tuple(each.tag_id for each in self._block.clusters)
        self.advance()

    def __call__(self, ordinal: int) -> tuple[Image, Image]:
        return self._seen

    def advance(self) -> int:
        """Advance to the next cluster, wrapping around, and return its tag.

        Rendering takes a few seconds, during which the previous cluster is shown.
        """
        self._index = (self._index + 1) % len(self.tag_ids)
        capture = render_capture(self._block, self._index, self._day, sharp_mm=SHARP_MM)
        self.calibration = format_rectified_calibration(capture.calibration)
        self._seen = mosaic(capture.pair.left), mosaic(capture.pair.right)
        return self.tag_ids[self._index]
