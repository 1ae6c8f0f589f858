"""Where to search a stereo pair: the regions for the detector and the stereo matcher.

The first view of a scan is searched around the tag, and later views only around the cluster that
it located. Stereo matching runs only around the detections, and within the disparity range that
the tag's distance allows.
"""

import math
from collections.abc import Sequence
from dataclasses import astuple, dataclass, replace
from typing import Self

import numpy as np

from fieldcam.types import (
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
from fieldcam.types.aiming import AIM_MM
from fieldcam.types.images import CLUSTER_FIELD_MM, MIN_PX_PER_MM
from fieldcam.types.results import PointPx, SpanPx, get_center_px
from fieldcam.vision.stereo import (
    StereoMatcher,
    compute_max_disparity,
    match_coarse,
    match_region,
    match_whole,
)
from fieldcam.vision.tags import TagHint

MULTIPLE_PX = 32
MIN_SIDE_PX = 256
SEARCH_FRACTION = 1 / 11
"""The disparity search radius around the tag's disparity, as a fraction of the square's side.

With this value the stereo network sees fruitlets at the size used in training, whatever their
range.
"""
EXTRA_ABOVE_MM = 22.0
"""What is added beyond the card's top edge, because most cards hang below their clusters."""
EXTRA_BELOW_MM, AIMED_BELOW_MM = 40.0, 15.0
"""What is added below, if the aim is this far below the tag. The card ends 57 mm below its tag."""
STEREO_MARGIN_MM = 30.0
"""The margin around the detections in which depth shows whether a missing fruitlet is occluded."""
SHIFT_FRACTION = 1 / 3
"""How far a second pass moves toward the square's edge: 30 mm, which keeps the other side in view.
"""
KNOWN_REACH_MM = 56.0
"""Half the side of the square around a known cluster. It allows for a card that has swung."""
LAST_PLACE_REACH_MM = 75.0
"""The same in a view without the tag, where it must allow for the wandering of the hand."""
MAX_RANGE_CHANGE = 0.15
"""The fraction by which the range may change between views. The stereo search covers about 0.25."""
AIM_REACH_MM = 50.0
"""Half the side of the square around the aiming point, which is searched if it is near the tag."""


def get_tag_region(tag: TagPose, calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the region that reaches 112 mm above a tag and 90 mm to its other sides, clipped.

    It is widened to include the surroundings of the image center if that lies inside it, because
    an operator aims at the cluster on whichever side of it the tag hangs. If the center is below
    the tag, the region reaches 130 mm downward, for a cluster that hangs below the whole card.
    """
    whole = Region.whole(width_px, height_px)
    range_mm = tag.range_mm
    if range_mm is None:
        return whole
    px_per_mm = calibration.px_per_mm(range_mm)
    half_px = _side_px(range_mm, calibration) / 2
    aim_px = (width_px / 2, height_px / 2)
    up_px = px_per_mm * tag.up[:2]
    shifts_mm = [0.0, EXTRA_ABOVE_MM]
    if np.subtract(tag.center_px, aim_px) @ tag.up[:2] > AIMED_BELOW_MM * px_per_mm:
        shifts_mm.append(-EXTRA_BELOW_MM)
    centers_px = (tag.center_px + shift_mm * up_px for shift_mm in shifts_mm)
    regions = [Region.around([(x, y)], half_px) for x, y in centers_px]
    if math.dist(aim_px, tag.center_px) < half_px:
        regions.append(Region.around([aim_px], AIM_REACH_MM * px_per_mm))
    x0, y0, x1, y1 = zip(*map(astuple, regions), strict=True)
    return Region(min(x0), min(y0), max(x1), max(y1)).intersect(whole)


def get_center_region(calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the central square for a pair without a tag, sized for the best working range."""
    side_px = _side_px(calibration.working_range.best.near_mm, calibration)
    square = Region.around([(width_px / 2, height_px / 2)], side_px / 2)
    return square.intersect(Region.whole(width_px, height_px))


def compute_search_radius_px(range_mm: float, calibration: Calibration) -> float:
    """Return the disparity search radius around a tag at this range."""
    return SEARCH_FRACTION * _side_px(range_mm, calibration)


def _side_px(range_mm: float, calibration: Calibration) -> int:
    """Return the search square's side in pixels at a depth, rounded up for the networks."""
    side = CLUSTER_FIELD_MM * calibration.px_per_mm(range_mm)
    return max(math.ceil(side / MULTIPLE_PX) * MULTIPLE_PX, MIN_SIDE_PX)


@dataclass(frozen=True, slots=True, eq=False)
class AnalysisTask:
    """A pair to analyze, with what is known about the cluster's position in it."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation
    settings: Settings
    center_px: tuple[float, float] | None = None
    """The center of the search region, if it differs from the tag's."""
    manual_px: tuple[PointPx | SpanPx, ...] = ()
    """The points at which the user sees fruit, and the spans between edges that the user marked."""

    @property
    def searches_whole_image(self) -> bool:
        """Whether the whole image is searched."""
        return self.settings.whole_image or self.settings.method is Method.PAPER

    def searches_center(self, tag: TagPose | None) -> bool:
        """Return whether the cluster is sought where the operator aims, for lack of its tag."""
        return tag is None and self.expectation.tag_id is not None

    def hint_at_tag(self) -> TagHint | None:
        """Return which tag is sought and where, or None if every tag in the image matters.

        Until a view has located the cluster, any other tag may be the right one. Only a view that
        the live view followed is known to have its tag near the aim.
        """
        expected = self.expectation
        if not expected.is_followed:
            is_known = expected.tag_id is not None and expected.cluster_mm is not None
            return TagHint(expected.tag_id) if is_known else None
        width, height = self.pair.size_px
        reach_px = (AIM_MM + self.settings.tag_size_mm) * self.estimate_px_per_mm(None)
        return TagHint(expected.tag_id, Region.around([(width / 2, height / 2)], reach_px))

    def select_region(self, tag: TagPose | None) -> Region:
        """Return the region of the left image to search."""
        size_px = self.pair.size_px
        if (place_mm := self._get_last_place_mm(tag)) is not None:
            # The hand keeps bringing the cluster back to the center.
            x, y = (self.calibration.project(np.array(place_mm)) + np.array(size_px) / 2) / 2
            square = Region.around([(x, y)], LAST_PLACE_REACH_MM * self.estimate_px_per_mm(None))
            return square.intersect(Region.whole(*size_px))
        if self.searches_center(tag) and not self.searches_whole_image:
            return get_center_region(self.calibration, *size_px)
        if self.searches_whole_image or tag is None:
            return Region.whole(*size_px)
        if (known := self._locate_known_cluster(tag)) is not None:
            return known
        anchor = replace(tag, center_px=self.center_px or tag.center_px)
        return get_tag_region(anchor, self.calibration, *size_px)

    def _get_last_place_mm(self, tag: TagPose | None) -> tuple[float, float, float] | None:
        """Return where the last view had the cluster, if that must stand in for the tag."""
        is_needed = self.searches_center(tag) and not self.searches_whole_image
        return self.expectation.place_mm if is_needed else None

    def _get_range_mm(self, tag: TagPose | None) -> float | None:
        """Return the tag's range, or else the cluster's in the last view, or None."""
        if (place_mm := self._get_last_place_mm(tag)) is not None:
            return place_mm[2]
        return None if tag is None else tag.range_mm

    def _locate_known_cluster(self, tag: TagPose) -> Region | None:
        """Return the square around a cluster that an earlier view located, if it is in view."""
        offset_mm = self.expectation.cluster_mm
        whole = Region.whole(*self.pair.size_px)
        if offset_mm is None or tag.id != self.expectation.tag_id or tag.rotation is None:
            return None
        center_mm = np.array(tag.rotation) @ offset_mm + np.array(tag.translation_mm)
        x, y = self.calibration.project(center_mm)
        square = Region.around([(x, y)], KNOWN_REACH_MM * self.estimate_px_per_mm(tag))
        inside = square.intersect(whole)
        return inside if 2 * min(inside.width, inside.height) > square.width else None

    def estimate_px_per_mm(self, tag: TagPose | None) -> float:
        """Return the resolution at the cluster's range, or else at the one that is aimed for."""
        best = self.calibration.working_range.best
        range_mm = self._get_range_mm(tag) or best.interpolate_mm(0.5)
        return max(self.calibration.px_per_mm(range_mm), MIN_PX_PER_MM)

    def plan_second_pass(self, first: AnalysisResult) -> Self | None:
        """Return a task with a better search region if the first one missed part of the cluster.

        A known cluster that was not where the card said is sought around the tag. Otherwise the
        region moves toward fruitlets that were cut off, except after a RETAKE verdict: if the tag's
        cluster is out of view, a second pass could size a neighboring one. A view without the tag
        is searched as if nothing were known, unless it has fruit at about the last view's range.
        """
        if (place_mm := self._get_last_place_mm(first.tag)) is not None:
            ranges_mm = filter(None, (fruitlet.range_mm for fruitlet in first.fruitlets))
            if any(abs(range_mm / place_mm[2] - 1) < MAX_RANGE_CHANGE for range_mm in ranges_mm):
                return None
            return replace(self, expectation=replace(self.expectation, place_mm=None))
        if first.tag is None or self.searches_whole_image:
            return None
        cut = [
            fruitlet.center_px for fruitlet in first.target if Flag.CUT_BY_BORDER in fruitlet.flags
        ]
        if self._locate_known_cluster(first.tag) is not None and (cut or not first.target):
            return replace(self, expectation=replace(self.expectation, cluster_mm=None))
        if not cut or first.verdict.status is Status.RETAKE:
            return None
        tag_px = np.array(first.tag.center_px)
        x, y = tag_px + SHIFT_FRACTION * (np.mean(cut, axis=0) - tag_px)
        return replace(self, center_px=(float(x), float(y)))

    def compute_disparity(
        self, matcher: StereoMatcher, tag: TagPose | None, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Compute the disparity around the detections, or a coarse map if there is no range."""
        bound = compute_max_disparity(self.calibration)
        range_mm = self._get_range_mm(tag)
        if self.searches_whole_image:
            likely_px = None if range_mm is None else round(self.calibration.disparity_px(range_mm))
            return match_whole(self.pair, matcher, bound, likely_px)
        if range_mm is None:
            coarse = match_coarse(self.pair, matcher, bound)
            is_central = self.searches_center(tag)
            return self._refine_disparity(matcher, coarse, instances) if is_central else coarse
        return self._match_near_range(matcher, self._select_stereo_region(tag, instances), range_mm)

    def compute_local_disparity(
        self,
        matcher: StereoMatcher,
        tag: TagPose | None,
        known: DisparityWindow,
        at_px: PointPx | SpanPx,
    ) -> DisparityWindow:
        """Compute the disparity around a point or span, which the `known` map may not cover."""
        center_px = get_center_px(at_px)
        px_per_mm = self.estimate_px_per_mm(tag)
        margin_px = STEREO_MARGIN_MM * px_per_mm + math.dist(at_px[:2], center_px)
        region = Region.around([center_px], margin_px).intersect(Region.whole(*self.pair.size_px))
        range_mm = None if tag is None or self.searches_whole_image else tag.range_mm
        if range_mm is None:
            guesses = known.crop_to(Region.around([center_px], 2 * px_per_mm)), known.disparity_px
            seen = next((guess for guess in guesses if np.isfinite(guess).any()), None)
            if seen is None:
                return DisparityWindow(region, known.crop_to(region))
            range_mm = self.calibration.range_mm(float(np.nanmedian(seen)))
        return self._match_near_range(matcher, region, range_mm)

    def _match_near_range(
        self, matcher: StereoMatcher, region: Region, range_mm: float
    ) -> DisparityWindow:
        near = matcher.with_search_range(compute_search_radius_px(range_mm, self.calibration))
        return match_region(self.pair, region, round(self.calibration.disparity_px(range_mm)), near)

    def _select_stereo_region(self, tag: TagPose | None, instances: Sequence[Instance]) -> Region:
        """Return the part of the search region that holds the detections, or all if none."""
        searched = self.select_region(tag)
        corners = [instance.box_px[k : k + 2] for instance in instances for k in (0, 2)]
        if not corners:
            return searched
        margin_px = STEREO_MARGIN_MM * self.estimate_px_per_mm(tag)
        return Region.around(((x, y) for x, y in corners), margin_px).intersect(searched)

    def distance_from_center_px(self, instances: Sequence[Instance]) -> float:
        """Return the distance from the image center to the centroid of the given instances."""
        centers = np.array([instance.visible.center_px for instance in instances])
        return float(np.linalg.norm(centers.mean(axis=0) - np.array(self.pair.size_px) / 2))

    def _refine_disparity(
        self, matcher: StereoMatcher, coarse: DisparityWindow, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Recompute the disparity around the depth of the most central fruitlet.

        That fruitlet's depth in the `coarse` map substitutes for the tag's.
        """
        for instance in sorted(
            instances, key=lambda instance: self.distance_from_center_px([instance])
        ):
            seen = coarse.crop_to(instance.visible.region)[instance.visible.window]
            if np.isfinite(seen).any():
                offset_px = round(float(np.nanmedian(seen)))
                search = compute_search_radius_px(
                    self.calibration.working_range.best.near_mm, self.calibration
                )  # As for the region.
                near = matcher.with_search_range(search)
                return match_region(
                    self.pair, self._select_stereo_region(None, instances), offset_px, near
                )
        return coarse
