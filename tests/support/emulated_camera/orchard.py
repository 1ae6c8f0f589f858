"""The simulated orchard as an image source for the emulated rig."""

from functools import partial

from fieldcam.camera.simulated import OrchardProcess, SimulatedVisit, plan_block

from .scenes import Image, mosaic


class Orchard:
    """An image source that shows the current cluster of a block on one day."""

    def __init__(self, seed: int, clusters: int, day: int) -> None:
        self._process = OrchardProcess(partial(plan_block, seed, clusters))
        self._day = day
        self._index = -1
        self.tag_ids = self._process.row.tag_ids
        self.advance()

    def __call__(self, ordinal: int) -> tuple[Image, Image]:
        return self._seen

    def advance(self) -> int:
        """Advance to the next cluster, wrapping around, and return its tag.

        Rendering takes a few seconds, during which the previous cluster is shown.
        """
        self._index = (self._index + 1) % len(self.tag_ids)
        pair = self._process.render(SimulatedVisit(self._index, self._day)).pair
        self._seen = mosaic(pair.left), mosaic(pair.right)
        return self.tag_ids[self._index]

    def close(self) -> None:
        self._process.close()
