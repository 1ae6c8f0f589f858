"""Stereo matching with RAFT-Stereo (paper Section III-D) or SGBM (Hirschmüller 2008).

The basic operation matches a left crop against a right crop taken `offset_px` further left, within
a bounded search window. A disparity outside the window becomes NaN and is never clamped.
"""

import math
from dataclasses import dataclass, replace
from typing import Protocol, Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    BoolMask,
    Calibration,
    DisparityWindow,
    FloatMap,
    ImageU8,
    Region,
    StereoPair,
)
from fieldcam.vision.calibration.rectification import as_gray
from fieldcam.vision.model_registry import StereoModel
from fieldcam.vision.onnx_session import Network, OnnxModel, Signature, to_network_input

TILE_PX = 512
TILE_OVERLAP_PX = 64
MIN_LAYER_FRACTION = 0.01
"""A depth layer that covers a smaller fraction of a tile keeps its coarse disparity."""
SIGNATURE = Signature(
    frozenset({"left", "right"}), frozenset({"disparity", "confidence"}), channel_axis=1
)
FINEST = 2.0
"""The largest scale that a narrow search window gets."""
EDGE_STEP_PX = 1.0
"""Neighboring disparities that differ by more than this are not blended when upsampling."""
BLOCK_PX = 3
P1 = 216
P2 = 864
"""The smoothness penalties in the authors' settings, which their ROS node never applies."""
SUBPIXELS = 16
MAX_SGBM_SEARCH_PX = 320
"""SGBM's cost is pixels times disparities, so it shrinks the images for a larger search radius.

This radius covers the default search in images up to 2,560 px wide.
"""


class StereoMatcher(Protocol):
    """A stereo matcher with a bounded search window around zero disparity."""

    @property
    def search_px(self) -> float:
        """The largest absolute disparity that can be found, in pixels of the crops."""
        ...

    @property
    def scale(self) -> float:
        """Resolution at which the matcher works, relative to the crops."""
        ...

    def match(self, left: ImageU8, right: ImageU8) -> FloatMap:
        """Return the (H, W) disparity between two equal-size crops, with NaN if unknown.

        It excludes the offset between the crops, so it can be negative.
        """
        ...

    def with_search_range(self, search_px: float) -> Self:
        """Return a matcher with a different search window, at the resolution that it needs."""
        ...


def default_max_disparity(width_px: int) -> int:
    """Return a quarter of the image width, which corresponds to 0.29 m for the default rig."""
    return max(64, width_px // 4)


def compute_max_disparity(calibration: Calibration) -> int:
    """Return a search limit in pixels that reaches beyond the near end of the working range.

    The margin lets the verdict say "too near" instead of "no depth".
    """
    nearest_px = round(calibration.disparity_px(0.9 * calibration.working_range.near_mm))
    width_px = calibration.width_px
    return max(default_max_disparity(width_px), min(nearest_px, width_px // 2))


def match_region(
    pair: StereoPair, region: Region, offset_px: int, matcher: StereoMatcher
) -> DisparityWindow:
    """Compute the disparity of a region of the left image, searching around an offset."""
    left = pair.left[region.slices]
    residual = matcher.match(left, crop_right(pair.right, region, offset_px))
    disparity = residual + np.float32(offset_px)
    columns = np.arange(region.x0, region.x1, dtype=np.float32)[None, :] - disparity
    inside = (columns > -0.5) & (columns < pair.right.shape[1] - 0.5) & (disparity > 0)
    return DisparityWindow(region, np.where(inside, disparity, np.nan).astype(np.float32))


def crop_right(right: ImageU8, region: Region, offset_px: int) -> ImageU8:
    """Crop the right image `offset_px` to the left of a region, repeating border pixels.

    The result is (region.height, region.width), with a channel axis if the image has one.
    """
    columns = np.arange(region.x0, region.x1) - offset_px
    rows = right[region.y0 : region.y1]
    return np.take(rows, columns, axis=1, mode="clip")


def match_coarse(pair: StereoPair, matcher: StereoMatcher, max_disparity: int) -> DisparityWindow:
    """Compute the whole image's disparity between 0 and a limit in a single pass."""
    width, height = pair.size_px
    half = math.ceil(max_disparity / 2)
    found = match_region(pair, Region.whole(width, height), half, matcher.with_search_range(half))
    disparity = found.disparity_px
    bounded = np.where(disparity <= max_disparity, disparity, np.nan).astype(np.float32)
    return DisparityWindow(found.region, bounded)


def match_whole(
    pair: StereoPair, matcher: StereoMatcher, max_disparity: int, likely_px: int | None = None
) -> DisparityWindow:
    """Compute the whole image's disparity with a coarse pass followed by tiles.

    The tiles use the matcher's own resolution. They are skipped if the first pass already did, as
    with a small limit. Tiles are always matched around `likely_px`, the expected disparity of the
    target, because the coarse pass misses objects as small as fruitlets.
    """
    coarse = match_coarse(pair, matcher, max_disparity)
    if matcher.with_search_range(max_disparity / 2).scale >= matcher.scale:
        return coarse
    refined = coarse.disparity_px.copy()
    for tile in _make_tiles(*pair.size_px):
        inner = _trim_overlap(tile, *pair.size_px)
        better = _refine_tile(pair, tile, coarse, matcher, likely_px)[inner.slices_in(tile)]
        known = np.isfinite(better) & (better <= max_disparity)
        refined[inner.slices][known] = better[known]
    return DisparityWindow(coarse.region, refined)


def _refine_tile(
    pair: StereoPair,
    tile: Region,
    coarse: DisparityWindow,
    matcher: StereoMatcher,
    likely_px: int | None,
) -> FloatMap:
    """Compute one tile's disparity, matching each depth layer at its own offset."""
    guess = coarse.disparity_px[tile.slices]
    refined = np.full_like(guess, np.nan)
    if likely_px is not None:
        refined = match_region(pair, tile, likely_px, matcher).disparity_px.copy()
    for offset in _find_layer_offsets(guess, matcher.search_px):
        near = np.abs(guess - offset) <= matcher.search_px
        found = match_region(pair, tile, offset, matcher).disparity_px
        # Use a layer only for pixels whose coarse disparity is near it.
        best = near & (np.abs(found - guess) < 0.25 * matcher.search_px)
        refined[best & np.isnan(refined)] = found[best & np.isnan(refined)]
    return refined


def _find_layer_offsets(guess: FloatMap, search_px: float) -> list[int]:
    """Return the disparities around which to search a tile, to cover its depth layers.

    Together their windows of ±`search_px` cover the coarse disparities in `guess`. The most common
    comes first.
    """
    known = guess[np.isfinite(guess)]
    least = max(1, round(MIN_LAYER_FRACTION * guess.size))
    offsets: list[int] = []
    while known.size >= least:
        offset = round(float(np.median(known)))
        offsets.append(offset)
        remaining = known[np.abs(known - offset) > 0.75 * search_px]
        if remaining.size == known.size:
            # The median falls between two layers, so use the nearer layer.
            offsets[-1] = offset = round(float(known.max()))
            remaining = known[np.abs(known - offset) > 0.75 * search_px]
        known = remaining
    return offsets


def _make_tiles(width: int, height: int) -> list[Region]:
    """Cover an image with overlapping tiles of at most `TILE_PX` per side."""
    return [
        Region(x, y, min(x + TILE_PX, width), min(y + TILE_PX, height))
        for y in _tile_starts(height)
        for x in _tile_starts(width)
    ]


def _tile_starts(length: int) -> list[int]:
    """Return the offsets of overlapping tiles along one axis; the last ends at its edge."""
    step = TILE_PX - TILE_OVERLAP_PX
    last = max(length - TILE_PX, 0)
    return [*range(0, last, step), last]


def _trim_overlap(tile: Region, width: int, height: int) -> Region:
    """Return a tile without half of its overlap, except at the image border."""
    margin = TILE_OVERLAP_PX // 2
    return Region(
        tile.x0 + margin * (tile.x0 > 0),
        tile.y0 + margin * (tile.y0 > 0),
        tile.x1 - margin * (tile.x1 < width),
        tile.y1 - margin * (tile.y1 < height),
    )


def resize_image(image: ImageU8, size: tuple[int, int]) -> ImageU8:
    """Resize to (width, height), using area averaging to shrink and bicubic to enlarge."""
    down = size[0] <= image.shape[1]
    interpolation = cv2.INTER_AREA if down else cv2.INTER_CUBIC
    return np.asarray(cv2.resize(image, size, interpolation=interpolation), dtype=np.uint8)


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
    def from_model(cls, model: StereoModel, threads: int | None = None) -> Self:
        """Create a matcher from a model file and its manifest entry."""
        network = OnnxModel(model.path, SIGNATURE, threads)
        return cls(network, model.search_px, model.multiple, model.scale, model.offset_px)

    @property
    def search_px(self) -> float:
        """The search radius in full-resolution pixels."""
        return self.network_search_px / self.scale

    def with_search_range(self, search_px: float) -> Self:
        """Return the matcher at the resolution where its window spans ±search_px."""
        scale = min(self.network_search_px / search_px, FINEST)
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
    """Resize a float map to (width, height) with nearest-neighbor sampling."""
    return np.asarray(cv2.resize(values, size, interpolation=cv2.INTER_NEAREST_EXACT), np.float32)


class SgbmMatcher:
    """OpenCV's SGBM with the authors' settings, on grayscale images."""

    def __init__(self, search_px: float = 64.0) -> None:
        self._search_px = search_px
        half = math.ceil(min(search_px, MAX_SGBM_SEARCH_PX) / 8) * 8
        self._lowest = -half
        self._matcher = cv2.StereoSGBM.create(
            minDisparity=-half,
            numDisparities=2 * half,
            blockSize=BLOCK_PX,
            P1=P1,
            P2=P2,
            disp12MaxDiff=1,
            preFilterCap=63,
            uniquenessRatio=10,
            speckleWindowSize=100,
            speckleRange=2,
            mode=cv2.STEREO_SGBM_MODE_SGBM,
        )

    @property
    def scale(self) -> float:
        """The resolution relative to the crops, which is 1 unless the search is very wide."""
        return MAX_SGBM_SEARCH_PX / max(self._search_px, MAX_SGBM_SEARCH_PX)

    @property
    def search_px(self) -> float:
        """The search radius in pixels."""
        return self._search_px

    def with_search_range(self, search_px: float) -> SgbmMatcher:
        """Return a matcher with a different search radius."""
        return SgbmMatcher(search_px)

    def match(self, left: ImageU8, right: ImageU8) -> FloatMap:
        """Return the (H, W) residual disparity in pixels, with NaN if no match is unique."""
        if self._search_px <= MAX_SGBM_SEARCH_PX:
            return self._match_unscaled(left, right)
        height, width = left.shape[:2]
        small = (max(round(width * self.scale), 1), max(round(height * self.scale), 1))
        found = self._match_unscaled(resize_image(left, small), resize_image(right, small))
        return upsample_disparity(found * (width / small[0]), np.isfinite(found), (width, height))

    def _match_unscaled(self, left: ImageU8, right: ImageU8) -> FloatMap:
        margin = -self._lowest
        # SGBM leaves a strip as wide as its search window empty on both sides.
        padded = [
            cv2.copyMakeBorder(as_gray(image), 0, 0, margin, margin, cv2.BORDER_REPLICATE)
            for image in (left, right)
        ]
        fixed = self._matcher.compute(padded[0], padded[1])[:, margin:-margin]
        disparity = fixed.astype(np.float32) / SUBPIXELS
        known = (disparity >= self._lowest) & (np.abs(disparity) <= self._search_px)
        return np.where(known, disparity, np.nan).astype(np.float32)
