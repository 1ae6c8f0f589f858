"""A fake stereo network with known output."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

Array = npt.NDArray[Any]


class RampNetwork:
    """A network that returns given confidences and a disparity linear in the column."""

    def __init__(self, slope: float, base: float) -> None:
        self.slope, self.base = slope, base
        self.shapes: list[tuple[int, ...]] = []

    def run(self, inputs: Mapping[str, Array]) -> dict[str, Array]:
        shape = inputs["left"].shape
        self.shapes.append(shape)
        columns = np.arange(shape[3], dtype=np.float32)
        disparity = np.broadcast_to(self.base + self.slope * columns, (1, 1, *shape[2:]))
        confidence = np.where(columns < 20, -1.0, 1.0) * np.ones_like(disparity)
        return {"disparity": disparity.astype(np.float32), "confidence": confidence}
