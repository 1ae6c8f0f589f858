"""Classification of missing fruitlets as fallen or not seen.

A missing fruitlet's position is predicted from its neighbors. If the capture shows something nearer
there, the fruitlet may be occluded. If it shows the background, the fruitlet would have been
detected. The evidence is combined by Bayes' rule, and a fruitlet counts as not seen unless it has
probably fallen.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from math import dist

import numpy as np

from fieldcam.growth.alignment import UNMATCHED, PredictedPosition, predict_positions
from fieldcam.growth.association import PreparedView
from fieldcam.growth.tracks import (
    F64,
    ClusterPoints,
    ClusterVisit,
    Track,
    View,
    estimate_center_mm,
    extract_points,
    select_target_fruitlets,
)
from fieldcam.types import DisparityWindow, Ellipse, Floats, Presence

POSITION_SAMPLES = 64
SLACK_MM = 3.0
"""The depth tolerance for a surface to count as the fruitlet's own."""
TOUCHING = 0.8
"""The minimum distance between two fruitlet centers, as a fraction of the sum of their radii."""
DETECTION_RATES = (0.995, 0.8)
"""The detection rates of a present fruitlet if none, or at least half, of its likely positions are
occluded.

The second is high because the position is known only to about one radius. Both were measured on
separate blocks (docs/explanation/forecast-accuracy.md).
"""
FULL_OCCLUSION_FRACTION = 0.5
NEAR_SD = 3.0
"""A new fruitlet within this many standard deviations of the position may be the missing one."""
NON_TARGET_NEAR_SD = 2.0
"""The same limit for faint detections and those outside the cluster, which are more common."""
FALL_PER_VISIT = 0.1
"""The prior probability that a fruitlet falls between two visits."""
MIN_FALLEN_PROBABILITY = 0.6
"""The probability at which a fruitlet counts as fallen rather than not seen."""
PointIndices = Mapping[int, int]
"""One fruitlet's point index in each capture that shows it."""
DEFAULT_DIAMETER_MM = 8.0
"""The diameter assumed for a fruitlet that was never sized."""
FallProbabilities = list[dict[int, float]]
"""For each fruitlet, the probability that it has fallen by each visit on which it is missing."""


@dataclass(frozen=True, slots=True, eq=False)
class Inspection:
    """A capture that lacks a fruitlet, and the fruitlet's predicted position in it."""

    view: View
    points: ClusterPoints
    position: PredictedPosition
    diameter_mm: float
    newcomers_mm: F64
    """The (M, 3) centers of the capture's fruitlets that match no earlier fruitlet."""


def estimate_detection_rate(inspection: Inspection) -> float:
    """Return the probability that a capture would show a missing fruitlet if present.

    It depends on how much of the predicted position is occluded, and is 0 without a disparity map.
    """
    if inspection.view.result.window is None:
        return 0.0
    occluded = _occluded_fraction(inspection, inspection.view.result.window)
    past, before = DETECTION_RATES
    return past + (before - past) * min(occluded / FULL_OCCLUSION_FRACTION, 1)


def has_candidate(inspection: Inspection) -> bool:
    """Return whether a missing fruitlet could be a leftover detection near its position.

    Leftover detections are those that are unmatched, without a depth, faint or outside the target
    cluster, unless the operator marked them as not fruitlets.
    """
    view, position = inspection.view, inspection.position
    kept = [f for f in view.result.fruitlets if f.id not in view.struck_out]
    without_depth_px = [f.center_px for f in kept if f.range_mm is None]
    target = {f.id for f in select_target_fruitlets(view)}
    outside = (estimate_center_mm(f, view.result.calibration) for f in kept if f.id not in target)
    near_mm, non_target_near_mm = NEAR_SD * position.sd_mm, NON_TARGET_NEAR_SD * position.sd_mm
    return (
        any(dist(each, position.center_mm) < near_mm for each in inspection.newcomers_mm)
        or any(
            dist(each, position.center_mm) < non_target_near_mm for each in filter(None, outside)
        )
        or _is_near_in_image(inspection, without_depth_px, near_mm)
        or _is_near_in_image(inspection, view.result.faint_px, non_target_near_mm)
    )


def _is_near_in_image(
    inspection: Inspection, points_px: Sequence[tuple[float, float]], reach_mm: float
) -> bool:
    calibration, center_mm = inspection.view.result.calibration, inspection.position.center_mm
    column, row = calibration.project(center_mm)
    gaps = (np.hypot(u - column, v - row) for u, v in points_px)
    reach_px = reach_mm * calibration.px_per_mm(float(center_mm[2]))
    return any(gap < reach_px for gap in gaps)


def _occluded_fraction(inspection: Inspection, window: DisparityWindow) -> float:
    """Return the fraction of a missing fruitlet's likely surface that is not seen empty.

    In that part the fruitlet could be occluded, or visible but undetected. Pixels without a
    disparity count as distant background.
    """
    calibration = inspection.view.result.calibration
    rng = np.random.default_rng(0)
    offsets = rng.normal(size=(POSITION_SAMPLES, 3)) * inspection.position.sd_mm
    centers = inspection.position.center_mm + offsets
    free = centers[_is_free(centers, inspection)]
    free = free[free[:, 2] > inspection.diameter_mm]
    if not len(free):
        return 1.0
    fronts = np.repeat(free[:, None], len(_DISK), axis=1)
    fronts[..., :2] += _DISK * inspection.diameter_mm / 2
    seen = _sample_disparity(window, calibration.project(fronts))
    return float(np.mean(seen > calibration.disparity_px(fronts[..., 2] + SLACK_MM)))


def compute_fall_probabilities(detection_rates: Sequence[float]) -> list[float]:
    """Return the probability of having fallen by each of consecutive missed visits.

    `detection_rates` holds each visit's probability of detecting the fruitlet if present.
    """
    missed = 1 - np.asarray(detection_rates, np.float64)
    hanging = np.concatenate([[1.0], np.cumprod(missed * (1 - FALL_PER_VISIT))])
    falls = hanging[:-1] * FALL_PER_VISIT
    return [float(x) for x in np.cumsum(falls) / (falls.sum() + hanging[-1])]


def _is_free(centers_mm: F64, inspection: Inspection) -> F64:
    """Return whether each of (K, 3) positions is clear of the detected fruitlets."""
    points = inspection.points
    if not points.seen:
        return np.ones(len(centers_mm), np.bool_)
    radii = np.nan_to_num(points.diameters_mm, nan=inspection.diameter_mm) / 2
    gaps = np.linalg.norm(centers_mm[:, None] - points.centers_mm[None], axis=2)
    return np.asarray((gaps > TOUCHING * (radii + inspection.diameter_mm / 2)).all(axis=1))


def _sample_disparity(window: DisparityWindow, positions_px: Floats) -> F64:
    """Sample (...) disparities at (..., 2) pixels, with infinity outside the window."""
    region = window.region
    column, row = np.moveaxis(np.rint(positions_px).astype(int) - (region.x0, region.y0), -1, 0)
    inside = (column >= 0) & (column < region.width) & (row >= 0) & (row < region.height)
    found = window.disparity_px[row.clip(0, region.height - 1), column.clip(0, region.width - 1)]
    return np.where(inside, found, np.inf)


def disk_points(count: int) -> F64:
    """Return (count, 2) points spread evenly over the unit disk."""
    k = np.arange(count)
    radius, angle = np.sqrt((k + 0.5) / count), k * np.pi * (3 - np.sqrt(5))
    return np.stack([radius * np.cos(angle), radius * np.sin(angle)], axis=1)


_DISK = disk_points(32)


def estimate_fall_probabilities(
    visits: Sequence[ClusterVisit],
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
) -> FallProbabilities:
    """Return, for each fruitlet, the probability that it has fallen by each missed visit.

    The estimate uses what the captures show at its predicted position. Each item of `fruitlets`
    maps capture indices to the fruitlet's index in that capture. Each result is keyed by visit
    index.
    """
    return [_estimate_for_fruitlet(visits, captures, fruitlets, indices) for indices in fruitlets]


def classify_absences(
    visits: Sequence[ClusterVisit],
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
    chances: FallProbabilities,
) -> list[dict[int, Presence]]:
    """Classify each absence as FALLEN or NOT_SEEN. The operator's marks take precedence."""
    found: list[dict[int, Presence]] = [{} for _ in fruitlets]
    last_seen = [max(captures[k].visit for k in indices) for indices in fruitlets]
    for k, visit in enumerate(visits):
        missing = [n for n, chance in enumerate(chances) if k in chance]
        gone = [n for n in missing if found[n].get(k - 1) is Presence.FALLEN]
        marks = {n: _get_operator_mark(visit, captures, fruitlets[n]) for n in missing}
        open_ = sorted(set(missing) - set(gone), key=lambda n: (-marks[n], -chances[n][k]))
        fell = _decide_fallen(visit, [chances[n][k] for n in open_])
        for n in gone:
            found[n][k] = Presence.FALLEN
        for n, fallen in zip(open_, fell, strict=True):
            is_gone = fallen and last_seen[n] < k
            found[n][k] = Presence.FALLEN if is_gone else Presence.NOT_SEEN
    return found


def _get_operator_mark(
    visit: ClusterVisit, captures: Sequence[PreparedView], indices: PointIndices
) -> int:
    """Return 1 if the operator marked this fruitlet as fallen, -1 if hidden, or else 0."""
    refs = {captures[k].points.seen[n].ref for k, n in indices.items()}
    return bool(refs & visit.marked_fallen) - bool(refs & visit.marked_hidden)


def _decide_fallen(visit: ClusterVisit, chances: Sequence[float]) -> list[bool]:
    """Return whether each missing fruitlet of a visit counts as fallen.

    `chances` holds their fall probabilities in decreasing order. The operator's counts of fallen
    and hidden fruitlets override the probabilities.
    """
    surely = len(chances) - visit.hidden
    return [
        k < surely and (k < visit.fallen or chance >= MIN_FALLEN_PROBABILITY)
        for k, chance in enumerate(chances)
    ]


def _estimate_for_fruitlet(
    visits: Sequence[ClusterVisit],
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
    indices: PointIndices,
) -> dict[int, float]:
    """Map each visit that missed a fruitlet to the probability that it had fallen by then.

    `indices` maps capture indices to the fruitlet's index in that capture. Visits between two
    sightings get 0.
    """
    seen_on = sorted({captures[k].visit for k in indices})
    after = range(seen_on[-1] + 1, len(visits))
    gaps = {k: 0.0 for k in range(seen_on[0], seen_on[-1]) if k not in seen_on}
    found: list[float] = []
    for visit in after:
        others = [k for k, capture in enumerate(captures) if capture.visit == visit]
        inspections = [_inspect_capture(k, captures, fruitlets, indices) for k in others]
        clear = [each for each in inspections if not has_candidate(each)]
        if inspections and not clear:
            # If the fruitlet may be present now, its earlier absences are no evidence either.
            found = [0.0] * (len(found) + 1)
        else:
            # A visit's captures share the same occluding leaves, so use only the best view.
            found.append(max(map(estimate_detection_rate, clear), default=0.0))
    return gaps | dict(zip(after, compute_fall_probabilities(found), strict=True))


def _inspect_capture(
    other: int,
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
    indices: PointIndices,
) -> Inspection:
    """Predict where a missing fruitlet should be in the capture with index `other`.

    The prediction starts from the capture of its last sighted visit that shares the most fruitlets
    with `other`.
    """
    last = max(captures[k].visit for k in indices)
    partners = {
        k: _find_partners(k, other, captures, fruitlets)
        for k in indices
        if captures[k].visit == last
    }
    best = max(partners, key=lambda k: int((partners[k] != UNMATCHED).sum()))
    first, second = captures[best], captures[other]
    days = float((second.day - first.day).days)
    position = predict_positions(
        first.points, second.points, partners[best], days, [indices[best]]
    )[0]
    size = first.points.seen[indices[best]].diameter_mm or DEFAULT_DIAMETER_MM
    new = _find_new_fruitlets(other, last, captures, fruitlets)
    return Inspection(second.view, second.points, position, size, new)


def _find_new_fruitlets(
    other: int, last: int, captures: Sequence[PreparedView], fruitlets: Sequence[PointIndices]
) -> F64:
    """Return the (M, 3) centers of fruitlets first seen after the visit index `last`.

    Only fruitlets in the capture with index `other` are included.
    """
    own = captures[other].points.centers_mm
    new = [
        indices[other]
        for indices in fruitlets
        if other in indices and min(captures[k].visit for k in indices) > last
    ]
    return own[new]


def _find_partners(
    one: int, other: int, captures: Sequence[PreparedView], fruitlets: Sequence[PointIndices]
) -> np.ndarray[tuple[int], np.dtype[np.intp]]:
    """Return each fruitlet of capture `one` as its index in `other`, or `UNMATCHED`."""
    found = np.full(len(captures[one].points.seen), UNMATCHED, np.intp)
    for indices in fruitlets:
        if one in indices and other in indices:
            found[indices[one]] = indices[other]
    return found


def predict_missing_outlines(
    tracks: Sequence[Track], earlier: tuple[date, View], later: tuple[date, View]
) -> dict[int, Ellipse]:
    """Predict where fruitlets seen only in the earlier capture would be in the later one.

    The result maps each track number to an outline in the later image.
    """
    first, second = extract_points(earlier[1]), extract_points(later[1])
    here, there = (
        {seen.ref: index for index, seen in enumerate(points.seen)} for points in (first, second)
    )
    partners = np.full(len(first.seen), UNMATCHED, np.intp)
    missing = {}
    for track in tracks:
        refs = [place for visit in track.visits.values() for place in visit.refs]
        index = next((here[place] for place in refs if place in here), None)
        partner = next((there[place] for place in refs if place in there), None)
        if index is not None and partner is not None:
            partners[index] = partner
        elif index is not None:
            missing[track.number] = index
    if not missing:
        return {}
    days = float((later[0] - earlier[0]).days)
    found = predict_positions(first, second, partners, days, list(missing.values()))
    camera = later[1].result.calibration
    expected = {}
    for (number, index), place in zip(missing.items(), found, strict=True):
        size_mm = first.seen[index].diameter_mm or DEFAULT_DIAMETER_MM
        x, y = camera.project(place.center_mm)
        across_px = size_mm * camera.px_per_mm(float(place.center_mm[2]))
        expected[number] = Ellipse((float(x), float(y)), across_px, across_px, 0.0)
    return expected
