"""Selection of the image region and disparity range in which to search for fruitlets."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

import numpy as np

from fieldcam.types import (
    BEST_RANGE_MM,
    AnalysisResult,
    Calibration,
    DisparityWindow,
    Expectation,
    Flag,
    Instance,
    Method,
    Region,
    Settings,
    Status,
    StereoPair,
    TagPose,
)
from fieldcam.vision.stereo import (
    StereoMatcher,
    default_max_disparity,
    match_coarse,
    match_region,
    match_whole,
)

REGION_MM = 180.0
"""The side of the search square. A cluster usually hangs within 90 mm of its tag."""
MULTIPLE_PX = 32
MIN_SIDE_PX = 256
SEARCH_FRACTION = 1 / 11
"""The disparity search radius around the tag's disparity, as a fraction of the square's side.

With this value the stereo network sees every square at 352 px, whatever its range. Run time and
memory use are then constant, and fruitlets appear at the size used in training.
"""
SHIFT_FRACTION = 1 / 3
"""How far a second pass moves toward the square's edge: 30 mm, which keeps the other side in view.
"""


def get_tag_region(tag: TagPose, calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return a 180 mm square around the tag at its range, clipped to the image.

    Before clipping, the sides are multiples of 32 px to suit the networks.
    """
    range_mm = tag.range_mm
    if range_mm is None:
        return Region.whole(width_px, height_px)
    return _make_square(tag.center_px, range_mm, calibration, Region.whole(width_px, height_px))


def get_center_region(calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the central square for an untagged capture, sized for the best working range."""
    whole = Region.whole(width_px, height_px)
    return _make_square((width_px / 2, height_px / 2), BEST_RANGE_MM[0], calibration, whole)


def compute_search_radius_px(range_mm: float, calibration: Calibration) -> float:
    """Return the disparity search radius around a tag at this range."""
    return SEARCH_FRACTION * _side_px(range_mm, calibration)


def _make_square(
    center_px: tuple[float, float], range_mm: float, calibration: Calibration, whole: Region
) -> Region:
    """Return the search square around a point at a given depth, clipped to `whole`."""
    half = _side_px(range_mm, calibration) // 2
    x, y = round(center_px[0]), round(center_px[1])
    return Region(x - half, y - half, x + half, y + half).intersect(whole)


def _side_px(range_mm: float, calibration: Calibration) -> int:
    """Return the search square's side in pixels at a depth, rounded up for the networks."""
    side = REGION_MM * calibration.px_per_mm(range_mm)
    return max(math.ceil(side / MULTIPLE_PX) * MULTIPLE_PX, MIN_SIDE_PX)


@dataclass(frozen=True, slots=True, eq=False)
class AnalysisTask:
    """A pair to analyze, with the search region around the tag or, if untagged, the center."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation
    settings: Settings
    center_px: tuple[float, float] | None = None
    """The center of the search region, if it differs from the tag's."""

    @property
    def searches_whole_image(self) -> bool:
        """Whether the whole image is searched."""
        return self.settings.whole_image or self.settings.method is Method.PAPER

    def select_region(self, tag: TagPose | None) -> Region:
        """Return the region of the left image to search."""
        size_px = self.pair.size_px
        if self.searches_whole_image:
            return Region.whole(*size_px)
        if self.expectation.untagged:
            return get_center_region(self.calibration, *size_px)
        if tag is None:
            return Region.whole(*size_px)
        anchor = replace(tag, center_px=self.center_px or tag.center_px)
        return get_tag_region(anchor, self.calibration, *size_px)

    def plan_second_pass(self, first: AnalysisResult) -> Self | None:
        """Return a task with a shifted search region if target fruitlets were cut off.

        The result is None otherwise, and after a RETAKE verdict: if the tag's cluster is out of
        view, a second pass could size a neighboring one.
        """
        if first.verdict.status is Status.RETAKE:
            return None
        cut = [each.center_px for each in first.target if Flag.CUT_BY_BORDER in each.flags]
        if not cut or first.tag is None or self.searches_whole_image:
            return None
        tag_px = np.array(first.tag.center_px)
        x, y = tag_px + SHIFT_FRACTION * (np.mean(cut, axis=0) - tag_px)
        return replace(self, center_px=(float(x), float(y)))

    def compute_disparity(
        self, matcher: StereoMatcher, tag: TagPose | None, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Compute the region's disparity, or a coarse map if the cluster's range is unknown."""
        bound = default_max_disparity(self.pair.size_px[0])
        range_mm = None if tag is None else tag.range_mm
        likely_px = None if range_mm is None else round(self.calibration.disparity_px(range_mm))
        if self.searches_whole_image:
            return match_whole(self.pair, matcher, bound, likely_px)
        if range_mm is None or likely_px is None:
            coarse = match_coarse(self.pair, matcher, bound)
            return (
                self._refine_disparity(matcher, coarse, instances)
                if self.expectation.untagged
                else coarse
            )
        near = matcher.with_search_range(compute_search_radius_px(range_mm, self.calibration))
        return match_region(self.pair, self.select_region(tag), likely_px, near)

    def distance_from_center_px(self, instances: Sequence[Instance]) -> float:
        """Return the distance from the image center to the centroid of the given instances."""
        centers = np.array([each.visible.center_px for each in instances])
        return float(np.linalg.norm(centers.mean(axis=0) - np.array(self.pair.size_px) / 2))

    def _refine_disparity(
        self, matcher: StereoMatcher, coarse: DisparityWindow, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Recompute the disparity around the depth of the most central fruitlet.

        That fruitlet's depth in the `coarse` map substitutes for the tag's.
        """
        for instance in sorted(instances, key=lambda each: self.distance_from_center_px([each])):
            seen = coarse.crop_to(instance.visible.region)[instance.visible.window]
            if np.isfinite(seen).any():
                offset_px = round(float(np.nanmedian(seen)))
                search = compute_search_radius_px(
                    BEST_RANGE_MM[0], self.calibration
                )  # As for the region.
                near = matcher.with_search_range(search)
                return match_region(self.pair, self.select_region(None), offset_px, near)
        return coarse
