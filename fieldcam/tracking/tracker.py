"""Tracking a cluster's fruitlets across visits (paper, "Growth Rate Tracking").

Visits are processed in date order, and each is matched only to those before it. A new visit
therefore never changes who was who on an earlier one.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date

import numpy as np
from scipy.optimize import linear_sum_assignment

from fieldcam.tracking.alignment import MANUAL_LOG_ODDS, Pose
from fieldcam.tracking.association import BENT_SD_MM, Known, VisitMatch, match_visit
from fieldcam.tracking.baselines import track_by_baseline
from fieldcam.tracking.fusion import MAX_GAP_MM, TYPICAL_DIAMETER_MM, Spot, Survey, fuse_views
from fieldcam.tracking.missing import (
    Whereabouts,
    estimate_miss_probability,
    settle_absences,
    update_fall_probability,
)
from fieldcam.tracking.numbering import SIZE_RANK_CONFIDENCE, Numbering, apply_operator_numbers
from fieldcam.tracking.tracks import (
    F64,
    Association,
    ClusterRecords,
    ClusterVisit,
    Label,
    SizeRule,
    Track,
    TrackedVisit,
    combine_views,
)
from fieldcam.types import Answer, FruitletRef, Presence, Sighting

MIN_MATCH_PROBABILITY = 0.3
"""A less likely match is not made. One that is not certain keeps the number, but gives no rate."""
DOUBTED_FALL = 0.5
STORED_BONUS, MANUAL_BONUS = 2.0, 10.0
"""Added to a match's probability, so that the operator outranks a stored number, and that geometry.
"""


@dataclass(frozen=True, slots=True, eq=False)
class Tracking:
    """The tracks of a cluster, with the geometry of its last visit."""

    tracks: tuple[Track, ...]
    """In order of their numbers."""
    new_labels: tuple[Label, ...] = ()
    """The numbers to store for the detections that have none yet."""
    survey: Survey = field(default_factory=Survey)
    whereabouts: Mapping[FruitletRef, Whereabouts] = field(default_factory=dict)
    """The position in `survey` of each fruitlet that was ever photographed, by first detection."""


def track_fruitlets(
    records: ClusterRecords,
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> Tracking:
    """Track each fruitlet of a cluster from its first appearance through all later visits.

    `size_rule` defaults to that of the method. The baseline methods are for comparison, and ignore
    stored numbers and the operator's matches.
    """
    rule = size_rule or method.size_rule
    if method is Association.GEOMETRY:
        tracker = _Tracker(records, rule, Numbering(records))
        for visit in records.visits:
            tracker.add(visit)
        found = tracker.finish()
    else:
        found = Tracking(track_by_baseline(records.visits, method, rule))
    numbered = apply_operator_numbers(found.tracks, records)
    return replace(found, tracks=settle_absences(numbered, records.visits))


@dataclass(slots=True, eq=False)
class _Trail:
    """A track that is being built."""

    visits: dict[date, TrackedVisit] = field(default_factory=dict)
    where: Whereabouts | None = None
    """Its position in the latest survey, or None if no view has shown it."""
    fall_probability: float = 0.0
    appearance: F64 | None = None

    @property
    def refs(self) -> tuple[FruitletRef, ...]:
        return tuple(ref for visit in self.visits.values() for ref in visit.refs)

    def was_present(self, today: date) -> bool:
        return next(
            (e.is_present for day, e in reversed(self.visits.items()) if day < today), False
        )

    def recall(self, today: date) -> Known:
        assert self.where is not None
        sightings = ((day, each.sighting) for day, each in reversed(self.visits.items()))
        unsized = today, Sighting(Presence.SEEN)
        day, size = next((each for each in sightings if each[1].diameter_mm), unsized)
        place = self.where.center_mm, self.where.covariance_mm2
        days = (today - day).days
        return Known(self.refs, *place, size, days, self.fall_probability, self.appearance)


@dataclass(slots=True, eq=False)
class _Tracker:
    records: ClusterRecords
    rule: SizeRule
    numbering: Numbering
    trails: list[_Trail] = field(default_factory=list)
    survey: Survey = field(default_factory=Survey)
    placed: tuple[date, Survey] | None = None
    """The latest survey that has a usable view, in whose frame the trails are."""

    @property
    def is_corrected(self) -> bool:
        """Whether the operator chose the cluster in one of today's views."""
        return any(view.cluster is not None for view, _ in self.survey.poses)

    def add(self, visit: ClusterVisit) -> None:
        self.survey = survey = fuse_views(visit.views, self.records.matches)
        located = [trail for trail in self.trails if trail.where is not None]
        cluster, matched = self._find_first_cluster(), {}
        if located and survey.poses and self.placed is not None:
            matched = self._follow(located, visit, *self.placed)
            cluster = self._find_cluster(located, matched)
        new = sorted((spot for spot in cluster if spot not in matched), key=self._rank)
        if new and survey.poses:
            self._doubt_falls(located, visit.day)
        self._start_trails(new, visit.day)
        self._add_unseen(new, visit)
        for trail in self.trails:
            trail.visits.setdefault(visit.day, TrackedVisit(Sighting(Presence.NOT_SEEN)))
            if any(visit.answers.get(ref) is Answer.FALLEN for ref in trail.refs):
                trail.fall_probability = 1.0
        if survey.poses:
            self.placed = visit.day, survey

    def finish(self) -> Tracking:
        numbers = self.numbering.assign(len(self.trails))
        tracks = tuple(Track(n, t.visits) for n, t in zip(numbers, self.trails, strict=True))
        where = {t.refs[0]: t.where for t in self.trails if t.where and self.survey.poses}
        return Tracking(tracks, self.numbering.list_new_labels(tracks), self.survey, where)

    def _follow(
        self, trails: Sequence[_Trail], visit: ClusterVisit, since: date, last: Survey
    ) -> dict[Spot, _Trail]:
        """Extend the trails with their spots in today's survey, or with their absence."""
        known = [trail.recall(visit.day) for trail in trails]
        days, spots = (visit.day - since).days, self.survey.spots
        match = match_visit(known, last.tag, self.survey, days, self.records.matches)
        partners, probabilities = self._assign(trails, match), match.matching.probabilities
        for row, trail in enumerate(trails):
            if (column := partners.get(row)) is None:
                self._miss(trail, visit.day, match.matching.pose, probabilities[row].sum())
            else:
                by_hand = bool(match.log_odds[row, column] == MANUAL_LOG_ODDS)
                confidence = 1.0 if by_hand else min(float(probabilities[row, column]), 1.0)
                self._see(trail, visit.day, spots[column], confidence, by_hand)
        return {spots[column]: trails[row] for row, column in partners.items()}

    def _assign(self, trails: Sequence[_Trail], match: VisitMatch) -> dict[int, int]:
        """Return the index of each matched trail's spot."""
        stored = [
            [
                self.numbering.compare(spot.refs, self.trails.index(trail))
                for spot in self.survey.spots
            ]
            for trail in trails
        ]
        scores = (
            match.matching.probabilities - MIN_MATCH_PROBABILITY + STORED_BONUS * np.array(stored)
        )
        if self.is_corrected:
            scores[:, [spot not in self.survey.chosen for spot in self.survey.spots]] = 0
        scores[match.log_odds == MANUAL_LOG_ODDS] = MANUAL_BONUS
        scores[np.isneginf(match.log_odds)] = 0
        pairs = zip(*linear_sum_assignment(scores.clip(min=0), maximize=True), strict=True)
        return {int(row): int(column) for row, column in pairs if scores[row, column] > 0}

    def _find_first_cluster(self) -> list[Spot]:
        """Return the spots of the cluster, which only the operator changes once it is accepted."""
        survey = self.survey
        if self.is_corrected:
            return survey.chosen
        numbered = [spot for spot in survey.spots if self.numbering.has_number(spot.refs)]
        # Early versions stored no numbers, but the operator accepted one photo's choice.
        target = next((view.target for view, _ in survey.poses if view.is_kept), [])
        accepted = [s for s in survey.spots if any(d.fruitlet in target for d in s.detections)]
        return survey.complete(numbered or accepted) if numbered or accepted else survey.chosen

    def _find_cluster(self, trails: Sequence[_Trail], matched: Mapping[Spot, _Trail]) -> list[Spot]:
        """Return today's spots of the cluster that the trails are in."""
        survey = self.survey
        if self.is_corrected:
            return survey.chosen
        center_mm = np.mean([trail.where.center_mm for trail in trails if trail.where], axis=0)
        near = [spot for spot in survey.chosen if math.dist(spot.center_mm, center_mm) < MAX_GAP_MM]
        return survey.complete(matched or near)

    def _see(
        self, trail: _Trail, day: date, spot: Spot, confidence: float = 1.0, by_hand: bool = False
    ) -> None:
        sighting = combine_views((each.fruitlet for each in spot.detections), self.rule)
        size_mm = sighting.diameter_mm or (trail.where and trail.where.diameter_mm)
        has_fallen = any(each.fruitlet.id in each.view.fallen for each in spot.detections)
        sighting = Sighting(Presence.FALLEN) if has_fallen else sighting
        entry = TrackedVisit(replace(sighting, confidence=confidence), spot.refs, by_hand)
        trail.visits[day], trail.fall_probability = entry, float(has_fallen)
        trail.where = Whereabouts(
            spot.center_mm, spot.covariance_mm2, size_mm or TYPICAL_DIAMETER_MM
        )
        trail.appearance = spot.appearance
        self.numbering.note(spot.refs, self.trails.index(trail))

    def _miss(self, trail: _Trail, day: date, pose: Pose, match_probability: float) -> None:
        """Move an unmatched trail into today's frame, and judge whether it has fallen."""
        assert trail.where is not None
        center_mm, covariance = trail.where.center_mm, trail.where.covariance_mm2
        covariance = pose.rotation @ covariance @ pose.rotation.T + BENT_SD_MM**2 * np.eye(3)
        covariance += pose.compute_error_mm2(center_mm)
        trail.where = Whereabouts(pose.apply(center_mm), covariance, trail.where.diameter_mm)
        missed = estimate_miss_probability(trail.where, self.survey)
        fallen = update_fall_probability(trail.fall_probability, missed)
        trail.fall_probability = fallen * max(1 - float(match_probability), 0.0)
        absent = Sighting(Presence.NOT_SEEN)
        trail.visits[day] = TrackedVisit(absent, fall_probability=trail.fall_probability)

    def _doubt_falls(self, trails: Sequence[_Trail], day: date) -> None:
        """Keep today's missing fruitlets from counting as fallen, because a new one has appeared.

        That may be one of them, or a sign that the whole cluster was matched in a wrong pose.
        """
        for trail in trails:
            today = trail.visits[day]
            if not today.refs and trail.was_present(day):
                trail.fall_probability = min(trail.fall_probability, DOUBTED_FALL)
                trail.visits[day] = replace(today, fall_probability=trail.fall_probability)

    def _rank(self, spot: Spot) -> tuple[int, bool, float]:
        """Order new spots by the view that first showed them, and then by decreasing size."""
        first = spot.detections[0]
        order = [view for view, _ in self.survey.poses].index(first.view)
        if spot.is_manual and first.fruitlet.cluster is None:
            return len(self.survey.poses), False, self.survey.spots.index(spot)
        is_late = all(each.id != first.fruitlet.id for each in first.view.target)
        return order, is_late, -(first.fruitlet.diameter_mm or 0.0)

    def _start_trails(self, new: Sequence[Spot], day: date) -> None:
        """Give each new spot a trail: one that no view has shown so far, or else a new one."""
        unplaced = [trail for trail in self.trails if trail.where is None]
        for spot in new:
            if unplaced:
                self._see(unplaced.pop(0), day, spot, SIZE_RANK_CONFIDENCE)
            else:
                self.trails.append(_Trail())
                self._see(self.trails[-1], day, spot)

    def _add_unseen(self, new: Sequence[Spot], visit: ClusterVisit) -> None:
        """Start a trail for each fruitlet that the operator added and no later view has found."""
        order = {view.id: index for index, view in enumerate(visit.views)}
        found = sorted(min(order[ref.result] for ref in spot.refs) + spot.is_manual for spot in new)
        for added in visit.added:
            if (
                added.diameter_mm is None
                and found
                and found[-1] > order.get(added.after or "", math.inf)
            ):
                found.pop()
                continue
            presence = Presence.SEEN if added.diameter_mm is None else Presence.SIZED
            entry = TrackedVisit(Sighting(presence, added.diameter_mm))
            self.trails.append(_Trail({visit.day: entry}))
