"""Selection of the image region and disparity range in which to search for fruitlets."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

import numpy as np

from fieldcam.values import (
    BEST_RANGE_MM,
    Calibration,
    ClusterReading,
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
from fieldcam.vision.regions import around_tag, in_the_middle, search_px
from fieldcam.vision.stereo.matching import (
    StereoMatcher,
    default_max_disparity,
    match_coarse,
    match_region,
    match_whole,
)

MOVED_SHARE = 1 / 3
"""How far a second pass moves toward the square's edge: 30 mm, which keeps the other side in view.
"""


@dataclass(frozen=True, slots=True, eq=False)
class Task:
    """A pair to analyze, with the search region around the tag or, if untagged, the center."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation
    settings: Settings
    center_px: tuple[float, float] | None = None
    """The center of the search region, if it differs from the tag's."""

    @property
    def everywhere(self) -> bool:
        """Whether the whole image is searched."""
        return self.settings.whole_image or self.settings.method is Method.PAPER

    def region(self, tag: TagPose | None) -> Region:
        """Return the region of the left image to search."""
        size_px = self.pair.size_px
        if self.everywhere:
            return Region.whole(*size_px)
        if self.expectation.untagged:
            return in_the_middle(self.calibration, *size_px)
        if tag is None:
            return Region.whole(*size_px)
        middle = replace(tag, center_px=self.center_px or tag.center_px)
        return around_tag(middle, self.calibration, *size_px)

    def after(self, first: ClusterReading) -> Self | None:
        """Return a shifted task if the region cut off target fruitlets, or else None.

        There is no second pass after RETAKE: if the tag's cluster is out of view, it could size a
        neighboring one.
        """
        if first.verdict.status is Status.RETAKE:
            return None
        cut = [each.center_px for each in first.target if Flag.CUT_BY_BORDER in each.flags]
        if not cut or first.tag is None or self.everywhere:
            return None
        tag_px = np.array(first.tag.center_px)
        x, y = tag_px + MOVED_SHARE * (np.mean(cut, axis=0) - tag_px)
        return replace(self, center_px=(float(x), float(y)))

    def matched(
        self, matcher: StereoMatcher, tag: TagPose | None, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Compute the region's disparity, or a coarse map if the cluster's range is unknown."""
        bound = default_max_disparity(self.pair.size_px[0])
        range_mm = None if tag is None else tag.range_mm
        likely_px = None if range_mm is None else round(self.calibration.disparity_px(range_mm))
        if self.everywhere:
            return match_whole(self.pair, matcher, bound, likely_px)
        if range_mm is None or likely_px is None:
            coarse = match_coarse(self.pair, matcher, bound)
            return self._closer(matcher, coarse, instances) if self.expectation.untagged else coarse
        near = matcher.spanning(search_px(range_mm, self.calibration))
        return match_region(self.pair, self.region(tag), likely_px, near)

    def off_middle_px(self, instances: Sequence[Instance]) -> float:
        """Return the distance from the image center to the centroid of the given instances."""
        places = np.array([each.visible.center_px for each in instances])
        return float(np.linalg.norm(places.mean(axis=0) - np.array(self.pair.size_px) / 2))

    def _closer(
        self, matcher: StereoMatcher, coarse: DisparityWindow, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Match around the range of the most central fruitlet, which substitutes for the tag."""
        for instance in sorted(instances, key=lambda each: self.off_middle_px([each])):
            seen = coarse.over(instance.visible.region)[instance.visible.window]
            if np.isfinite(seen).any():
                offset_px = round(float(np.nanmedian(seen)))
                search = search_px(BEST_RANGE_MM[0], self.calibration)  # As for the region.
                near = matcher.spanning(search)
                return match_region(self.pair, self.region(None), offset_px, near)
        return coarse
