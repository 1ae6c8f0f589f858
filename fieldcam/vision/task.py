"""One pair and how it is to be read: where in it fruitlets are looked for, and how deep."""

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
"""Of the way from the tag to the square's edge: 30 mm, so that its other side stays in view."""


@dataclass(frozen=True, slots=True, eq=False)
class Task:
    """Around the tag where there is one, in the middle of the image where none is expected."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation
    settings: Settings
    center_px: tuple[float, float] | None = None
    """Of the square that is searched, where that is not the tag's."""

    @property
    def everywhere(self) -> bool:
        """Whether the whole image is searched."""
        return self.settings.whole_image or self.settings.method is Method.PAPER

    def region(self, tag: TagPose | None) -> Region:
        """What is searched of the left image."""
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
        """The task of a second reading, where the square cut fruitlets of the tagged cluster.

        None after RETAKE: with the tag's own cluster out of sight, a neighbour's would be sized.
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
        """Disparities of the region; coarse ones where nothing says how far the cluster is."""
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
        """How far from the middle of the image the middle of some fruitlets is."""
        places = np.array([each.visible.center_px for each in instances])
        return float(np.linalg.norm(places.mean(axis=0) - np.array(self.pair.size_px) / 2))

    def _closer(
        self, matcher: StereoMatcher, coarse: DisparityWindow, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Around the range of the fruitlet in the middle, which stands in for the tag's."""
        for instance in sorted(instances, key=lambda each: self.off_middle_px([each])):
            seen = coarse.over(instance.visible.region)[instance.visible.window]
            if np.isfinite(seen).any():
                offset_px = round(float(np.nanmedian(seen)))
                search = search_px(BEST_RANGE_MM[0], self.calibration)  # as the region was cut
                near = matcher.spanning(search)
                return match_region(self.pair, self.region(None), offset_px, near)
        return coarse
