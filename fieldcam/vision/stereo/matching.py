"""Stereo matching with RAFT-Stereo (paper Section III-D) or SGBM (Hirschmüller 2008).

The basic operation matches a left crop against a right crop taken `offset_px` further left, within
a bounded search window. A disparity outside the window becomes NaN and is never clamped.
"""

import math
from typing import Protocol, Self

import cv2
import numpy as np

from fieldcam.values import DisparityWindow, FloatMap, ImageU8, Region, StereoPair

TILE_PX = 512
TILE_OVERLAP_PX = 64
MIN_LAYER_FRACTION = 0.01
"""A depth layer that covers a smaller fraction of a tile keeps its coarse disparity."""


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
        """Return the (H, W) residual disparity of two equal-size crops, with NaN if unknown."""
        ...

    def with_search_range(self, search_px: float) -> Self:
        """Return a matcher with a different search window, at the resolution that it needs."""
        ...


def default_max_disparity(width_px: int) -> int:
    """Return a quarter of the image width, which corresponds to 0.29 m for the default rig."""
    return max(64, width_px // 4)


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
    with SGBM or a small limit. Tiles are always matched around `likely_px`, the expected disparity
    of the target, because the coarse pass misses objects as small as fruitlets.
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
    """Return offsets whose windows cover a tile's coarse disparities, most common first."""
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
    return [
        Region(x, y, min(x + TILE_PX, width), min(y + TILE_PX, height))
        for y in _tile_starts(height)
        for x in _tile_starts(width)
    ]


def _tile_starts(length: int) -> list[int]:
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
