"""The RAFT-Stereo graph as a stereo matcher (paper section III-D)."""

from dataclasses import dataclass, replace
from typing import Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.models import StereoModel
from fieldcam.values import BoolMask, FloatMap, ImageU8
from fieldcam.vision.onnx_session import Network, OnnxModel, Signature, to_network_input
from fieldcam.vision.stereo.matching import resize_image

SIGNATURE = Signature(
    frozenset({"left", "right"}), frozenset({"disparity", "confidence"}), channel_axis=1
)
COARSEST = 0.125
FINEST = 2.0
"""The limits of the scale that a search window can require."""
EDGE_STEP_PX = 1.0
"""Neighboring disparities that differ by more than this are not blended when upsampling."""


@dataclass(frozen=True, slots=True)
class RaftMatcher:
    """A RAFT-Stereo matcher that runs at any resolution."""

    network: Network
    network_search_px: float
    """The disparity limit in the network's input pixels."""
    multiple: int
    """The input height and width must be multiples of this."""
    scale: float = 0.5
    """The factor by which crops are resized."""
    offset_px: int = 0
    """The offset added to disparities for a network that was trained only on positive ones."""

    @classmethod
    def from_model(cls, model: StereoModel) -> Self:
        """Create a matcher from a model file and its manifest entry."""
        network = OnnxModel(model.path, SIGNATURE)
        return cls(network, model.search_px, model.multiple, model.scale, model.offset_px)

    @property
    def search_px(self) -> float:
        """The search radius in full-resolution pixels."""
        return self.network_search_px / self.scale

    def with_search_range(self, search_px: float) -> Self:
        """Return the matcher at the resolution where its window spans ±search_px."""
        scale = float(np.clip(self.network_search_px / search_px, COARSEST, FINEST))
        return replace(self, scale=scale)

    def match(self, left: ImageU8, right: ImageU8) -> FloatMap:
        """Return the (H, W) residual disparity in crop pixels, with NaN if unknown."""
        height, width = left.shape[:2]
        small = (max(round(width * self.scale), 1), max(round(height * self.scale), 1))
        offset = self.offset_px
        output = self.network.run(
            {
                "left": self._prepare_input(resize_image(left, small), before=offset),
                "right": self._prepare_input(resize_image(right, small), after=offset),
            }
        )
        seen = (0, 0, slice(small[1]), slice(offset, offset + small[0]))
        residual = output["disparity"][seen] - np.float32(offset)
        matched = output["confidence"][seen] >= 0
        matched &= np.abs(residual) <= self.network_search_px
        # Matches outside the right crop were never compared.
        columns = np.arange(small[0])[None, :] - residual
        matched &= (columns > -0.5) & (columns < small[0] - 0.5)
        return upsample_disparity(residual * (width / small[0]), matched, (width, height))

    def _prepare_input(
        self, image: ImageU8, before: int = 0, after: int = 0
    ) -> npt.NDArray[np.float32]:
        """Pad an image to the graph's size multiple and convert it to (1, 3, h, w) float32.

        `before` and `after` are extra columns on the left and right. Border pixels are repeated.
        """
        height, width = image.shape[:2]
        below = -height % self.multiple
        after += -(before + width + after) % self.multiple
        padded = cv2.copyMakeBorder(image, 0, below, before, after, cv2.BORDER_REPLICATE)
        return to_network_input(np.asarray(padded, dtype=np.uint8))[None]


def upsample_disparity(disparity: FloatMap, known: BoolMask, size: tuple[int, int]) -> FloatMap:
    """Resize a disparity map to (width, height) without rescaling its values.

    Pixel centers stay aligned. Interpolation is linear within a surface and nearest-neighbor across
    edges and next to unknown pixels. The result is NaN where the nearest pixel is unknown.
    """
    filled = np.where(known, disparity, 0).astype(np.float32)
    weight = cv2.resize(known.astype(np.float32), size, interpolation=cv2.INTER_LINEAR)
    nearest_known = _resize_nearest(known.astype(np.float32), size) > 0.5
    linear = cv2.resize(filled, size, interpolation=cv2.INTER_LINEAR) / np.maximum(weight, 1e-6)
    nearest = _resize_nearest(filled, size)
    smooth = (np.abs(linear - nearest) < EDGE_STEP_PX) & (weight > 0.25)
    return np.where(nearest_known, np.where(smooth, linear, nearest), np.nan).astype(np.float32)


def _resize_nearest(values: FloatMap, size: tuple[int, int]) -> FloatMap:
    return np.asarray(cv2.resize(values, size, interpolation=cv2.INTER_NEAREST_EXACT), np.float32)
