"""Tracking a cluster's fruitlets across visits (paper, "Growth Rate Tracking").

Visits are processed in date order, and each is matched only to those before it. A new visit
therefore never changes the matches on an earlier one. A scan extends the tracks only if its outcome
is known, so a failed or ambiguous one is no reference for the next.

A stored number decides which track a detection joins, and geometry decides for the others. New
tracks take the lowest numbers that were never used, in order of appearance and decreasing size.
Caliper sizes are entered under the same numbers.

A confirmation fixes the members of one list, and says nothing about another visit. Only a person's
answer that two lists are not of one cluster reaches back, and makes the earlier scans unknown.
"""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import product
from typing import Self

import numpy as np
from scipy.optimize import linear_sum_assignment

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.alignment import Pose
from fieldcam.tracking.appearance import Embeddings
from fieldcam.tracking.association import BENT_SD_MM, ExpectedFruitlet, VisitMatching, match_visit
from fieldcam.tracking.baselines import track_by_baseline
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.missing import (
    PositionEstimate,
    classify_absences,
    estimate_occlusion_probability,
    update_fall_probability,
)
from fieldcam.tracking.outcomes import decide_outcome
from fieldcam.tracking.reconstruction import (
    Landmark,
    Reconstruction,
    apply_members,
    apply_numbers,
    remove_struck,
    select_current_numbers,
)
from fieldcam.tracking.tracks import (
    F64,
    Association,
    CaliperSize,
    ScanInput,
    SizeRule,
    StoredNumber,
    Track,
    TrackedVisit,
    combine_views,
)
from fieldcam.types import Answer, DetectionRef, NumberScope, Presence, Sighting, SizeSource
from fieldcam.types.fruitlet_lists import Ambiguity, ScanOutcome
from fieldcam.types.results import TYPICAL_DIAMETER_MM

MIN_MATCH_PROBABILITY = 0.3
"""A less likely match is not made. One that is not certain keeps the number, but gives no rate."""
MAX_RELATIVE_SD = 0.2
"""A camera's size with a larger standard deviation, relative to itself, is not reported."""
SIZE_RANK_CONFIDENCE = 0.5
"""The confidence of a match by size rank alone, which makes it an uncertain match."""
SAME_SIZE_FRACTION = 0.2
"""A new landmark may be a fruitlet that was sized by hand if the two sizes differ by less."""
INLIERS_PER_OUTLIER = 4
"""This many views that agree outweigh one that shows the tag beside other fruit."""
CLEAR_MATCH_PROBABILITY = 0.999
"""A scan settles a doubted first visit if the two show one cluster with this probability."""
_NOT_SEEN = TrackedVisit(Sighting(Presence.NOT_SEEN))


@dataclass(frozen=True, slots=True, eq=False)
class Tracking:
    """The tracks of a cluster, with the geometry of each visit."""

    scans: Mapping[date, ScanInput]
    tracks: tuple[Track, ...]
    """In order of their numbers."""
    reconstructions: Mapping[date, Reconstruction] = field(default_factory=dict)
    position_estimates: Mapping[date, Mapping[int, PositionEstimate]] = field(default_factory=dict)
    """By day and number, each photographed fruitlet's position in that day's reconstruction."""
    ambiguities: Mapping[date, Ambiguity | None] = field(default_factory=dict)
    outcomes: Mapping[date, ScanOutcome] = field(default_factory=dict)
    unknown: Mapping[date, "Tracking"] = field(default_factory=dict)
    """The provisional tracks up to each scan with an unknown outcome, which `tracks` omits."""
    unaided: Mapping[date, int] = field(default_factory=dict)
    """For each scan that a person has corrected, the fruitlets that its views alone would list."""


def track_fruitlets(
    scans: Sequence[ScanInput],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
    used: Collection[int] = (),
) -> Tracking:
    """Track each fruitlet of a cluster from its first appearance through all later visits.

    Args:
        scans: The cluster's scans in date order.
        method: How to match fruitlets. All but GEOMETRY are baselines that ignore stored numbers.
        size_rule: How to combine a fruitlet's sizes in one visit; by default, the method's rule.
        used: The numbers that were ever given out, which no new fruitlet gets.
    """
    rule = size_rule or method.size_rule
    by_day = {scan.day: scan for scan in scans}
    if method is not Association.GEOMETRY:
        tracks = _add_other_days(track_by_baseline(scans, method, rule), scans)
        outcomes = dict.fromkeys(by_day, ScanOutcome.MEASURED)
        return Tracking(by_day, classify_absences(tracks, scans), outcomes=outcomes)

    stored = {number.value for scan in scans for number in scan.numbers.values()}
    tracker = _Tracker(rule, stored.union(used))
    outcomes = {}
    ambiguities: dict[date, Ambiguity | None] = {}
    unaided = {}
    trackers: dict[date, _Tracker] = {}  # The state after each scan, whatever its outcome.
    was_bare = False
    doubted_first_visits: list[_Tracker] = []
    for scan in scans:
        is_corrected = any(view.original is not None for view in scan.views)
        if is_corrected or scan.included or scan.confirmation is not None:
            trial = tracker.copy()
            trial.add(ScanInput(scan.day, tuple(view.unaided for view in scan.views)))
            unaided[scan.day] = sum(bool(track.visits[scan.day].refs) for track in trial.tracks)
        if tracker.find_link_answer(scan) is False:
            tracker, denied_days = tracker.drop_photographed_scans()
            for day in denied_days:
                del outcomes[day]
                ambiguities[day] = Ambiguity.UNLIKE_LATER_VISIT
        extended = trackers[scan.day] = tracker.copy()
        ambiguity = ambiguities[scan.day] = extended.add(scan)
        tracks = list(extended.build_tracking().tracks)
        outcome = decide_outcome(scan, extended.reconstruction, tracks, ambiguity, was_bare)
        was_bare = outcome.leaves_bare(was_bare, scan.has_counted_fruit)
        is_first = not tracker.history
        if outcome is ScanOutcome.UNKNOWN:
            if is_first and ambiguity is Ambiguity.WHICH_CLUSTER:
                doubted_first_visits.append(extended)
            continue
        tracker = extended
        if is_first and (joined := _settle_first_visit(doubted_first_visits, extended)):
            tracker = joined
            settled, _ = joined.history[0]
            ambiguities[settled.day] = None
            outcomes[settled.day] = ScanOutcome.MEASURED
        outcomes[scan.day] = outcome
    tracking = tracker.build_tracking()
    unknown = {}
    for day in trackers.keys() - outcomes.keys():
        # Its new fruit must not share a number with that of a later scan, stored or not.
        later = {track.number for track in tracking.tracks if min(track.visits) > day}
        unknown[day] = replace(trackers[day], used=trackers[day].used | later).build_tracking()
    return replace(
        tracking, ambiguities=ambiguities, outcomes=outcomes, unknown=unknown, unaided=unaided
    )


def _settle_first_visit(doubted: Iterable["_Tracker"], measured: "_Tracker") -> "_Tracker | None":
    """Join a cluster's first measured scan to an earlier one that clearly shows the same fruit.

    The earlier scan may only add growth rates. If it changed which of the later scan's fruit is
    listed, it would be of a neighbor.

    Args:
        doubted: A tracker for each earlier scan that left open which cluster is meant.
        measured: A tracker that has only the later scan.

    Returns:
        A tracker with both scans, or None if no earlier one qualifies.
    """
    ((later, _),) = measured.history
    for tracker in doubted:
        ((first, reconstruction),) = tracker.history
        tracks = tracker.build_tracking().tracks
        outcome = decide_outcome(first, reconstruction, tracks, None, was_bare=False)
        if outcome is not ScanOutcome.MEASURED or _has_mixed_views(first, reconstruction):
            continue
        joined = tracker.copy()
        joined.add(later)
        is_same_list = joined.list_refs(later.day) == measured.list_refs(later.day)
        if is_same_list and joined.same_cluster >= CLEAR_MATCH_PROBABILITY:
            return joined
    return None


def _has_mixed_views(scan: ScanInput, reconstruction: Reconstruction) -> bool:
    """Return whether too many of a scan's views show its tag beside other fruit."""
    outlier_views = reconstruction.outlier_views + scan.contradicting_views
    return outlier_views * INLIERS_PER_OUTLIER > len(reconstruction.poses)


def _add_other_days(tracks: Iterable[Track], scans: Sequence[ScanInput]) -> list[Track]:
    """Complete a baseline's tracks with the caliper sheets, and with an entry for each absence."""
    by_number = {track.number: dict(track.visits) for track in tracks}
    for scan in scans:
        if scan.calipers is not None:
            for number, sighting in scan.calipers.items():
                by_number.setdefault(number, {})[scan.day] = TrackedVisit(sighting)
    completed = []
    for number, visits in sorted(by_number.items()):
        first_day = min(visits)
        days = [scan.day for scan in scans if scan.day >= first_day]
        completed.append(Track(number, {day: visits.get(day, _NOT_SEEN) for day in days}))
    return completed


@dataclass(slots=True, eq=False)
class _ActiveTrack:
    """The mutable state of one fruitlet's track while scans are being added."""

    number: int | None = None
    """None until a stored number, or the end of tracking, gives it one."""
    visits: dict[date, TrackedVisit] = field(default_factory=dict)
    position: PositionEstimate | None = None
    """Its position in the latest reconstruction, or None if no view has shown it."""
    positions: dict[date, PositionEstimate] = field(default_factory=dict)
    """Its position in the reconstruction of each day."""
    fall_probability: float = 0.0
    embeddings: Embeddings = ()
    membership: float = 0.0
    """The probability that it is the cluster's, and not a neighbor's, by its clearest visit.

    The visits do not add up, because the same tag and neighbors would mislead each of them.
    """
    is_confirmed: bool = False
    """Whether the operator gave or checked its number in its last photos."""

    @property
    def refs(self) -> list[DetectionRef]:
        return [ref for visit in self.visits.values() for ref in visit.refs]

    def was_present(self, today: date) -> bool:
        """Return whether the last visit before `today` saw it on the tree."""
        for day, visit in reversed(self.visits.items()):
            if day < today:
                return visit.is_present
        return False

    def find_last_size(self, today: date) -> tuple[date, Sighting]:
        """Return the day and the sighting of the fruitlet's latest size.

        If it never had a size, return `today` and a sighting without one, which matching ignores.
        """
        for day, visit in reversed(self.visits.items()):
            if visit.sighting.diameter_mm:
                return day, visit.sighting
        return today, Sighting(Presence.SEEN)

    def predict(self, today: date) -> ExpectedFruitlet:
        """Return the fruitlet's last position, size and appearance, for matching it `today`.

        A view must have shown it before, so that it has a position.
        """
        assert self.position is not None
        sized_on, size = self.find_last_size(today)
        return ExpectedFruitlet(
            center_mm=self.position.center_mm,
            covariance_mm2=self.position.covariance_mm2,
            size=size,
            days=(today - sized_on).days,
            fall_probability=self.fall_probability,
            was_present=self.was_present(today),
            embeddings=self.embeddings,
        )


@dataclass(slots=True, eq=False)
class _Tracker:
    """The mutable state of tracking one cluster, which is extended by one scan at a time."""

    rule: SizeRule
    used: set[int]
    tracks: list[_ActiveTrack] = field(default_factory=list)
    reconstruction: Reconstruction = field(default_factory=Reconstruction)
    numbers: Mapping[Landmark, StoredNumber] = field(default_factory=dict)
    """The stored numbers of the reconstruction's landmarks."""
    reference: tuple[date, Reconstruction] | None = None
    """The latest reconstruction that has a usable view, in whose frame the tracks are."""

    is_vouched_for: bool = False
    """Whether the operator said that today's list is of the tag's cluster."""
    is_linked: bool = False
    """Whether the operator said that today's views and the reference show one cluster."""
    same_cluster: float = 0.0
    """The probability that the latest views that were matched show the tracked fruit."""
    history: tuple[tuple[ScanInput, Reconstruction], ...] = ()
    """The scans that were added, each with its reconstruction."""

    def copy(self) -> Self:
        """Return a tracker that can be extended without changing this one."""
        tracks = [
            replace(track, visits=dict(track.visits), positions=dict(track.positions))
            for track in self.tracks
        ]
        return replace(self, tracks=tracks)

    def list_refs(self, day: date) -> set[DetectionRef]:
        """Return the detections that are on the list of a scan, which must be the latest."""
        return {ref for track in self.tracks for ref in track.visits[day].refs}

    def find_link_answer(self, scan: ScanInput) -> bool | None:
        """Return whether a person said that the next scan is of the tracked cluster, if anyone did.

        An answer is about the earlier list that the person saw, so it lapses once that has changed.
        """
        if scan.confirmation is None or scan.confirmation.link is None or self.reference is None:
            return None
        is_same, earlier = scan.confirmation.link
        day, _ = self.reference
        visits = (track.visits[day] for track in self.tracks if day in track.visits)
        was_shown = [not earlier.isdisjoint(visit.refs) for visit in visits if visit.refs]
        return is_same if 2 * sum(was_shown) > len(was_shown) else None

    def drop_photographed_scans(self) -> tuple["_Tracker", list[date]]:
        """Return a tracker with only the scans that have no views, and the days of the others."""
        tracker = _Tracker(self.rule, self.used)
        dropped = []
        for scan, reconstruction in self.history:
            if reconstruction.poses:
                dropped.append(scan.day)
            else:
                tracker.add(scan)
        return tracker, dropped

    def build_tracking(self) -> Tracking:
        """Return the tracks so far. A later scan may still give a new one another number."""
        numbered = self.copy()
        numbered.number_tracks()  # No number is None after this, so `or 0` is only for typing.
        scans = {scan.day: scan for scan, _ in self.history}
        tracks = []
        position_estimates: dict[date, dict[int, PositionEstimate]] = {day: {} for day in scans}
        for track in numbered.tracks:
            tracks.append(Track(track.number or 0, track.visits))
            for day, position in track.positions.items():
                position_estimates[day][track.number or 0] = position
        tracks.sort(key=lambda track: track.number)
        reconstructions = {scan.day: reconstruction for scan, reconstruction in self.history}
        return Tracking(
            scans,
            classify_absences(tracks, list(scans.values())),
            reconstructions,
            position_estimates,
        )

    def add(self, scan: ScanInput) -> Ambiguity | None:
        """Extend the tracks by one scan, which must be later than those added before.

        Returns:
            The reason why the scan may be of the wrong cluster, or None if there is none.
        """
        self._set_reconstruction(scan)
        self.history += ((scan, self.reconstruction),)

        # Record the fruitlets from each source: added by hand, on a caliper sheet, or in the views.
        for number in sorted(scan.added):
            self._find_or_start_track(number).visits[scan.day] = TrackedVisit(
                Sighting(Presence.SEEN)
            )
        if scan.calipers is not None:
            self._add_calipers(scan.day, scan.calipers)
        fits_earlier_visits = True
        if self.reconstruction.poses:
            fits_earlier_visits = self._add_reconstruction(scan)
            self.reference = scan.day, self.reconstruction
        if scan.confirmation is not None:
            self._keep_lost_members(scan.day, scan.confirmation.members)
        for track in self.tracks:
            today = track.visits.setdefault(scan.day, _NOT_SEEN)
            if self.reconstruction.poses and track.position is not None:
                track.positions[scan.day] = track.position
            if scan.is_complete and not today.is_present:
                track.fall_probability = 1.0
                track.visits[scan.day] = replace(today, fall_probability=1.0)

        self._apply_answers(scan)
        for size in scan.sizes:
            self._add_caliper_size(scan.day, size)

        if not fits_earlier_visits:
            return Ambiguity.UNLIKE_LAST_VISIT
        return self._find_ambiguity(scan)

    def _keep_lost_members(self, day: date, members: Mapping[int, Set[DetectionRef]]) -> None:
        """List each confirmed fruitlet that a new analysis has lost, or has joined to another."""
        landmarks = {
            number: self.reconstruction.find_landmark(refs) for number, refs in members.items()
        }
        for number, landmark in landmarks.items():
            stored = None if landmark is None else self.numbers.get(landmark)
            is_joined = stored is not None and stored.value != number and stored.value in members
            if landmark is None or is_joined:
                visits = self._find_or_start_track(number).visits
                if not visits.get(day, _NOT_SEEN).is_present:
                    visits[day] = TrackedVisit(Sighting(Presence.SEEN))

    def _find_ambiguity(self, scan: ScanInput) -> Ambiguity | None:
        """Return why a scan may be of the wrong cluster, although it fits earlier ones.

        Returns None if the operator confirmed the cluster, or if there is no such reason.
        """
        if self.is_vouched_for:
            return None
        memberships = [track.membership for track in self.tracks if track.visits[scan.day].refs]
        if memberships and np.mean(memberships) < MIN_MATCH_CONFIDENCE:
            return Ambiguity.WHICH_CLUSTER
        if _has_mixed_views(scan, self.reconstruction):
            return Ambiguity.MIXED_VIEWS
        return None

    def number_tracks(self) -> None:
        """Give each track without a number the lowest one that was never used."""
        taken = self.used | {track.number for track in self.tracks}
        number = 1
        for track in self.tracks:
            if not track.number:
                while number in taken:
                    number += 1
                track.number = number
                number += 1

    def _find_or_start_track(self, number: int) -> _ActiveTrack:
        """Return the track with a number, starting one if there is none."""
        for track in self.tracks:
            if track.number == number:
                return track
        track = _ActiveTrack(number)
        self.tracks.append(track)
        return track

    def _find_track(self, number: int, detection: DetectionRef | None) -> _ActiveTrack | None:
        """Return the track that an operator's statement is about, or None if there is none.

        The track with the statement's `detection` comes first, because its `number` may have
        changed since the statement.
        """
        for track in self.tracks:
            if detection in track.refs:
                return track
        for track in self.tracks:
            if track.number == number:
                return track
        return None

    def _add_caliper_size(self, day: date, size: CaliperSize) -> None:
        """Give a fruitlet its caliper size, if that overrides the camera or the camera has none."""
        self.number_tracks()  # The operator read its number from the screen.
        if (track := self._find_track(size.number, size.detection)) is None:
            return  # The operator has since chosen another cluster.
        visit = track.visits[day]
        if size.is_unmatched and visit.refs:
            return  # An equal number does not prove that it is the fruit of the discarded pass.
        if size.overrides_camera or visit.camera_mm is None:
            confidence = visit.sighting.confidence
            sized = Sighting(
                Presence.SIZED, size.diameter_mm, confidence, None, SizeSource.CALIPERS
            )
            track.visits[day] = replace(visit, sighting=sized, fall_probability=0.0)
            track.fall_probability = 0.0

    def _add_calipers(self, day: date, sheet: Mapping[int, Sighting]) -> None:
        """Extend the tracks by a day's caliper sheet, which has a sighting for each number."""
        self.number_tracks()  # The operator read these numbers from the screen.
        for number, sighting in sheet.items():
            track = self._find_or_start_track(number)
            track.visits[day] = TrackedVisit(sighting)
            if sighting.presence is Presence.FALLEN:
                track.fall_probability = 1.0
            elif sighting.presence is not Presence.NOT_SEEN:
                track.fall_probability = 0.0

    def _set_reconstruction(self, scan: ScanInput) -> None:
        """Fuse a scan's views, and apply what the operator said about them."""
        reconstruction = remove_struck(fuse_views(scan.views), scan.numbers)
        stored = select_current_numbers(reconstruction, scan)
        reconstruction, numbers = apply_numbers(reconstruction, stored)
        self.reconstruction = apply_members(reconstruction, scan)
        candidates = self.reconstruction.candidates
        self.numbers = {
            landmark: number for landmark, number in numbers.items() if landmark in candidates
        }
        has_chosen_cluster = any(view.cluster is not None for view, _ in reconstruction.poses)
        is_identified = scan.is_identified or has_chosen_cluster
        self.is_vouched_for = is_identified or scan.confirmation is not None
        self.is_linked = is_identified or self.find_link_answer(scan) is True

    def _apply_answers(self, scan: ScanInput) -> None:
        """Set the fall probability of each fruitlet that the operator called present or fallen."""
        for answered in scan.answers:
            track = self._find_track(answered.number, answered.detection)
            if track is None:
                continue
            if answered.is_present:
                track.fall_probability = 0.0
            elif answered.answer is Answer.FALLEN:
                track.fall_probability = 1.0

    def _add_reconstruction(self, scan: ScanInput) -> bool:
        """Match the tracks to today's landmarks, and start tracks for the new fruitlets.

        Returns:
            Whether the reconstruction fits the earlier visits. It does if there is none to compare
            with.
        """
        located = [track for track in self.tracks if track.position]
        matched: list[Landmark] = []
        fits = True
        if located and self.reference:
            last_day, last_reconstruction = self.reference
            matched, fits = self._match_tracks(located, scan.day, last_day, last_reconstruction)
        cluster = self._choose_members(matched)
        new = sorted(
            (landmark for landmark in cluster if landmark not in matched),
            key=self._get_numbering_order,
        )
        if not fits and any(answered.answer is Answer.FALLEN for answered in scan.answers):
            # That answer is about the earlier fruitlets. If all of them fell, the cluster is bare,
            # so fruit that may be a neighbor's is listed only if a person has referred to it.
            named = {*self.numbers, *self.reconstruction.stated}
            new = [landmark for landmark in new if landmark in named or landmark.is_manual]
        self._start_tracks(new, scan.day, scan.sizes)
        return fits

    def _choose_members(self, matched: Sequence[Landmark]) -> list[Landmark]:
        """Return today's landmarks that belong to the cluster, given those that continue a track.

        Known members show which others belong. The tracker's own numbers count as such only if it
        would now leave them out, so that storing the numbers of a list does not change that list.
        """
        reconstruction = self.reconstruction
        known = [*matched, *filter(self._is_by_hand, self.numbers)]
        members = reconstruction.expand_target(known) if known else reconstruction.target
        if all(landmark in members for landmark in self.numbers):
            return members
        return reconstruction.expand_target([*matched, *self.numbers])

    def _match_tracks(
        self,
        tracks: Sequence[_ActiveTrack],
        day: date,
        last_day: date,
        last_reconstruction: Reconstruction,
    ) -> tuple[list[Landmark], bool]:
        """Match tracks to today's landmarks, and extend each with its landmark or with an absence.

        Stored numbers decide first, and geometry matches the rest.

        Args:
            tracks: The tracks that have a position.
            day: Today.
            last_day: The day of `last_reconstruction`.
            last_reconstruction: The reconstruction in whose frame those positions are.

        Returns:
            The matched landmarks, and whether today's reconstruction fits the tracks.
        """
        landmarks = self.reconstruction.landmarks
        # In the matching, each track is a row and each landmark is a column.
        matches, stated = self._assign_by_number(tracks)
        predicted = [track.predict(day) for track in tracks]
        days = (day - last_day).days
        # A statement constrains the matching only if it adds something. So confirming a match that
        # is already certain changes neither the other matches nor the falls.
        candidates = self.reconstruction.candidates
        constraints: dict[int, int | None] = {
            column: None for column, landmark in enumerate(landmarks) if landmark not in candidates
        }
        matching = match_visit(
            predicted, last_reconstruction.tag, self.reconstruction, days, constraints
        )
        for column, row in stated.items():
            if row is None or not self._is_certain(matching, tracks[row], row, column):
                constraints[column] = row
                matching = match_visit(
                    predicted, last_reconstruction.tag, self.reconstruction, days, constraints
                )
        probabilities = matching.probabilities
        fits = self.is_linked or matching.same_cluster >= MIN_MATCH_CONFIDENCE
        for row, column in self._assign_by_geometry(tracks, probabilities, matches).items():
            # If the views may show another cluster, a chance match must not decide what is listed.
            if fits or landmarks[column] in self.reconstruction.target:
                matches[row] = column

        for row, track in enumerate(tracks):
            if row not in matches:
                self._record_absence(track, day, matching.pose, probabilities[row].sum())
                continue
            column = matches[row]
            landmark = landmarks[column]
            is_stated = stated.get(column) == row
            is_redundant = is_stated and column not in constraints
            is_by_hand = self._is_by_hand(landmark) and not is_redundant
            track.membership = self._estimate_membership(track, landmark, is_by_hand)
            confidence = self._compute_match_probability(matching, row, column) * track.membership
            if is_stated:
                confidence = 1.0
            self._record_landmark(track, day, landmark, confidence)
        self.same_cluster = matching.same_cluster if self.reconstruction.target else 0.0
        return [landmarks[column] for column in matches.values()], fits

    def _compute_match_probability(self, matching: VisitMatching, row: int, column: int) -> float:
        """Return the probability that both the cluster and one match in it are right."""
        same_cluster = 1.0 if self.is_linked else matching.same_cluster
        return same_cluster * min(float(matching.probabilities[row, column]), 1.0)

    def _estimate_membership(
        self, track: _ActiveTrack, landmark: Landmark, is_by_hand: bool
    ) -> float:
        """Return the probability that a track with today's landmark is of the tagged cluster."""
        if is_by_hand or self.is_vouched_for:
            return 1.0
        return max(track.membership, self.reconstruction.membership.get(landmark, 0.0))

    def _is_certain(
        self, matching: VisitMatching, track: _ActiveTrack, row: int, column: int
    ) -> bool:
        """Return whether a match would give a rate without the operator's answer."""
        membership = self._estimate_membership(
            track, self.reconstruction.landmarks[column], is_by_hand=False
        )
        return (
            self._compute_match_probability(matching, row, column) * membership
            >= MIN_MATCH_CONFIDENCE
        )

    def _is_by_hand(self, landmark: Landmark) -> bool:
        return landmark in self.numbers and self.numbers[landmark].is_by_hand

    def _assign_by_number(
        self, tracks: Sequence[_ActiveTrack]
    ) -> tuple[dict[int, int], dict[int, int | None]]:
        """Match `tracks` (the rows) to today's landmarks (the columns) by their stored numbers.

        Returns:
            The column of each matched row, and the row of each column that the operator confirmed,
            oldest statement first. In the latter, None means that the landmark is a new fruitlet.
        """
        rows = {track.number: row for row, track in enumerate(tracks)}
        is_every_track_numbered = None not in rows
        matches: dict[int, int] = {}
        confirmed: dict[int, int | None] = {}
        for landmark, number in self.numbers.items():
            column = self.reconstruction.landmarks.index(landmark)
            if number.value in rows:
                row = rows[number.value]
                matches[row] = column
                # A match is the operator's if the operator has checked both of its ends.
                is_link_stated = number.is_confirmed and number.scope is NumberScope.LINK
                if is_link_stated and tracks[row].is_confirmed:
                    confirmed[column] = row
            elif number.is_by_hand and is_every_track_numbered:
                # No track has this number or could still get it, so the landmark is a new fruitlet.
                confirmed[column] = None
        return matches, confirmed

    def _assign_by_geometry(
        self, tracks: Sequence[_ActiveTrack], probabilities: F64, matches: Mapping[int, int]
    ) -> dict[int, int]:
        """Match the remaining tracks and landmarks by the Hungarian algorithm.

        Args:
            tracks: The N tracks.
            probabilities: The (N, M) probability that each track is each of today's landmarks.
            matches: The matches by stored number, from a track's index to a landmark's index.

        Returns:
            The additional matches, in the same form as `matches`.
        """
        track_numbers = {track.number for track in self.tracks}
        has_number = [track.number is not None for track in tracks]
        # A pair whose score is not positive is never matched.
        scores = probabilities - MIN_MATCH_PROBABILITY
        scores[list(matches)] = 0
        for column, landmark in enumerate(self.reconstruction.landmarks):
            number = self.numbers.get(landmark)
            if number is not None and number.value in track_numbers:
                scores[:, column] = 0
            elif number is not None:
                # No track has this landmark's number, so only a track without one can take it. Such
                # tracks come from an earlier day that was imported late.
                scores[has_number, column] = 0
        rows, columns = linear_sum_assignment(scores.clip(min=0), maximize=True)
        pairs = zip(rows, columns, strict=True)
        return {int(row): int(column) for row, column in pairs if scores[row, column] > 0}

    def _start_tracks(
        self, new: Sequence[Landmark], day: date, sizes: Sequence[CaliperSize]
    ) -> None:
        """Assign each unmatched landmark to a track that has no position yet, or to a new track.

        A track that no view has shown comes from calipers, or was added by the operator. It is
        paired with a landmark by its size on today's whole caliper sheet, or else by size rank. A
        landmark with a stored number always goes to the track with that number. A size that would
        replace the camera's is never paired by size alone: the operator is asked instead.
        """
        landmark_numbers = {number.value for number in self.numbers.values()}
        # The tracks without a position, except any that have fallen or whose number a landmark has.
        unplaced = {
            track.number: track
            for track in self.tracks
            if not (track.position or track.fall_probability or track.number in landmark_numbers)
        }
        unplaced_sizes = [size for size in sizes if size.number in unplaced]
        unnumbered = [landmark for landmark in new if landmark not in self.numbers]
        by_size = _pair_with_sheet(
            unnumbered, [size for size in unplaced_sizes if not size.overrides_camera]
        )
        known_numbers = {track.number for track in self.tracks}
        unclaimed = [
            landmark
            for landmark in new
            if landmark not in by_size and not self._is_by_hand(landmark)
            if landmark not in self.numbers or self.numbers[landmark].value not in known_numbers
        ]
        unpaired = [size for size in unplaced_sizes if size.number not in by_size.values()]
        lookalikes = _pair_by_size(unclaimed, unpaired, SAME_SIZE_FRACTION)
        if self.reconstruction.is_closed:  # The operator has confirmed both rows.
            lookalikes = {}
        for landmark, hand_number in lookalikes.items():
            visits = unplaced[hand_number].visits
            visits[day] = replace(visits.get(day, _NOT_SEEN), may_be=landmark.refs[0])
        sized_today = {size.number for size in sizes}
        unsized = [track for number, track in unplaced.items() if number not in sized_today]
        by_rank = _sort_largest_first(unsized, day)

        for landmark in new:
            if (number := self.numbers.get(landmark)) is not None:
                track = self._find_or_start_track(number.value)
            elif landmark in by_size:
                track = unplaced[by_size[landmark]]
            elif by_rank and landmark not in lookalikes:
                track = by_rank.pop(0)
            else:
                track = _ActiveTrack()
                self.tracks.append(track)
            has_history = any(earlier < day for earlier in track.visits)
            is_by_hand = self._is_by_hand(landmark)
            track.membership = self._estimate_membership(track, landmark, is_by_hand)
            # Geometry did not check this link to earlier visits, so only the operator is trusted.
            is_guess = has_history and not is_by_hand
            self._record_landmark(track, day, landmark, SIZE_RANK_CONFIDENCE if is_guess else 1.0)

    def _record_landmark(
        self, track: _ActiveTrack, day: date, landmark: Landmark, confidence: float
    ) -> None:
        """Extend a track with the landmark that shows it on `day`, and update its position.

        `confidence` is the probability that the landmark is this track's fruitlet.
        """
        sighting = combine_views(landmark.measurements, self.rule)
        is_imprecise = (sighting.sd_mm or 0) > MAX_RELATIVE_SD * (sighting.diameter_mm or 0)
        if is_imprecise and not landmark.is_manual:
            sighting = Sighting(Presence.SEEN)
        size_mm = sighting.diameter_mm
        if not size_mm and track.position is not None:  # Reuse the previous diameter.
            size_mm = track.position.diameter_mm
        number = self.numbers.get(landmark)
        if number is not None:
            track.number = number.value
        track.is_confirmed = number is not None and number.is_confirmed
        track.visits[day] = TrackedVisit(
            replace(sighting, confidence=confidence, is_circled=landmark.is_circled),
            landmark.refs,
            self._is_by_hand(landmark),
            camera_mm=sighting.diameter_mm,
        )
        track.position = PositionEstimate(
            landmark.center_mm, landmark.covariance_mm2, size_mm or TYPICAL_DIAMETER_MM
        )
        track.fall_probability = 0.0
        track.embeddings = landmark.embeddings

    def _record_absence(
        self, track: _ActiveTrack, day: date, pose: Pose, match_probability: float
    ) -> None:
        """Move an unmatched track into today's frame, and judge whether its fruitlet has fallen.

        Args:
            track: A track with a position, which no landmark of today's reconstruction was matched
                to.
            day: Today.
            pose: The transform from the last reconstruction's frame to today's.
            match_probability: The probability that one of today's landmarks is the fruitlet after
                all.
        """
        assert track.position is not None
        center_mm = track.position.center_mm
        covariance = track.position.covariance_mm2
        covariance = pose.rotation @ covariance @ pose.rotation.T + BENT_SD_MM**2 * np.eye(3)
        covariance += pose.compute_error_mm2(center_mm)
        track.position = PositionEstimate(
            pose.apply(center_mm), covariance, track.position.diameter_mm
        )
        miss_probability = estimate_occlusion_probability(track.position, self.reconstruction)
        fall_probability = update_fall_probability(track.fall_probability, miss_probability)
        track.fall_probability = fall_probability * max(1 - float(match_probability), 0.0)
        track.visits.setdefault(day, replace(_NOT_SEEN, fall_probability=track.fall_probability))

    def _get_numbering_order(self, landmark: Landmark) -> tuple[int, bool, float]:
        """Return the sort key that gives new landmarks their order of numbering.

        They are ordered by the view that first showed them. Within a view, its target fruitlets
        come first, and then the larger ones.
        """
        first = landmark.observations[0]
        views = [view for view, _ in self.reconstruction.poses]
        if landmark.is_manual and first.fruitlet.cluster is None:
            # A fruit that only the operator found comes after those of all views.
            return len(views), False, self.reconstruction.landmarks.index(landmark)
        is_outside_target = all(fruitlet.id != first.fruitlet.id for fruitlet in first.view.target)
        size_mm = first.fruitlet.diameter_mm or 0.0
        return views.index(first.view), is_outside_target, -size_mm


def _sort_largest_first(tracks: Sequence[_ActiveTrack], today: date) -> list[_ActiveTrack]:
    """Sort tracks by their latest size, largest first. Those that never had a size come last."""

    def get_last_mm(track: _ActiveTrack) -> float:
        _, sighting = track.find_last_size(today)
        return sighting.diameter_mm or 0

    return sorted(tracks, key=lambda track: -get_last_mm(track))


def _pair_with_sheet(
    landmarks: Sequence[Landmark], sheet: Sequence[CaliperSize]
) -> dict[Landmark, int]:
    """Pair new landmarks with the numbers on a whole caliper sheet, which lists every fruitlet.

    A landmark without a size is paired only if no other landmark and no other size is left.
    """
    sized = [landmark for landmark in landmarks if landmark.sighting.diameter_mm is not None]
    pairs = _pair_by_size(sized, sheet, math.inf)
    other_landmarks = [landmark for landmark in landmarks if landmark not in pairs]
    other_numbers = [size.number for size in sheet if size.number not in pairs.values()]
    if len(other_landmarks) == len(other_numbers) == 1:
        pairs[other_landmarks[0]] = other_numbers[0]
    return pairs


def _pair_by_size(
    landmarks: Sequence[Landmark], sizes: Sequence[CaliperSize], max_difference: float
) -> dict[Landmark, int]:
    """Pair new landmarks one to one with fruitlets that were sized by hand, closest sizes first.

    Returns:
        The fruitlet's number for each landmark whose relative difference is at most
        `max_difference`.
    """
    candidates = []
    for landmark, size in product(landmarks, sizes):
        if not size.others.isdisjoint(landmark.refs):
            continue  # The operator saw this landmark, and measured another fruitlet.
        camera_mm = landmark.sighting.diameter_mm
        difference = max_difference  # A landmark without a size qualifies, but only just.
        if camera_mm is not None:
            difference = abs(camera_mm / size.diameter_mm - 1)
        if difference <= max_difference:
            candidates.append((difference, landmark, size.number))
    pairs: dict[Landmark, int] = {}
    for _, landmark, number in sorted(candidates, key=lambda candidate: candidate[0]):
        if landmark not in pairs and number not in pairs.values():
            pairs[landmark] = number
    return pairs
