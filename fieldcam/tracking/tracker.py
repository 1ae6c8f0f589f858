"""Tracking a cluster's fruitlets across visits (paper, "Growth Rate Tracking").

Visits are processed in date order, and each is matched only to those before it. A new visit
therefore never changes the matches on an earlier one. A scan extends the tracks only if its outcome
is known, so a failed or ambiguous one is no reference for the next.

The tracker proposes the members of a list that nobody has touched. Of a stored list, it only links
the rows, and reports what disagrees with them. A person's match decides its own row's link, and
geometry decides the others. A caliper sheet's entries name their own fruitlets. A number is a
label, which a track gets on its first visit.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import count, takewhile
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
    estimate_occlusion_probability,
    mark_falls,
    update_fall_probability,
)
from fieldcam.tracking.outcomes import decide_outcome
from fieldcam.tracking.reconstruction import Landmark, Reconstruction, locate_rows
from fieldcam.tracking.tracks import (
    Association,
    ScanInput,
    SheetEntry,
    SizeRule,
    Track,
    TrackedVisit,
    combine_views,
    find_refs,
)
from fieldcam.types import Answer, DetectionRef, Presence, Sighting, SizeSource
from fieldcam.types.checked_lists import UNTOUCHED, Absence, CheckedRow, Pixels
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, ScanOutcome
from fieldcam.types.results import TYPICAL_DIAMETER_MM

MIN_MATCH_PROBABILITY = 0.3
"""A less likely match is not made. One that is not certain keeps the number, but gives no rate."""
SWAP_SCORE = 1e-6
"""The two partners that a person's match leaves over are paired, if neither has a better one."""
MAX_RELATIVE_SD = 0.2
"""A camera's size with a larger standard deviation, relative to itself, is not reported."""
GUESS_CONFIDENCE = 0.5
"""The confidence of a match by size rank or by an equal number, which makes it uncertain."""
INLIERS_PER_OUTLIER = 4
"""This many views that agree outweigh one that shows the tag beside other fruit."""
CLEAR_MATCH_PROBABILITY = 0.999
"""A scan settles an ambiguous first visit if the two show one cluster with this probability."""
_SEEN = TrackedVisit(Sighting(Presence.SEEN))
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
    disagreements: Mapping[date, tuple[Disagreement, ...]] = field(default_factory=dict)
    next_number: int = 1
    """As in `FruitletList`."""


def track_fruitlets(
    scans: Sequence[ScanInput],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> Tracking:
    """Track each fruitlet of a cluster from its first appearance through all later visits.

    Args:
        scans: The cluster's scans in date order.
        method: How to match fruitlets. All but GEOMETRY are baselines that ignore stored lists.
        size_rule: How to combine a fruitlet's sizes in one visit; by default, the method's rule.
    """
    rule = size_rule or method.size_rule
    by_day = {scan.day: scan for scan in scans}
    if method is not Association.GEOMETRY:
        tracks = _add_other_days(track_by_baseline(scans, method, rule), scans)
        outcomes = dict.fromkeys(by_day, ScanOutcome.MEASURED)
        return Tracking(by_day, tuple(tracks), outcomes=outcomes)

    tracker = _Tracker(rule)
    outcomes = {}
    ambiguities: dict[date, Ambiguity | None] = {}
    disagreements = {}
    unaided = {}
    unknown = {}
    next_number = 1
    ambiguous_first_visits: list[_Tracker] = []
    for scan in scans:
        if scan.is_touched:
            trial = tracker.copy()
            trial.add(ScanInput(scan.day, tuple(view.unaided for view in scan.views)))
            unaided[scan.day] = sum(bool(track.visits[scan.day].refs) for track in trial.tracks)
        extended = tracker.copy()
        outcome = extended.add(scan)
        ambiguities[scan.day] = extended.ambiguity
        disagreements[scan.day] = tuple(
            kind for kind in Disagreement if kind in extended.disagreements
        )
        is_first = not tracker.history
        if outcome is ScanOutcome.UNKNOWN:
            unknown[scan.day] = extended.build_tracking()
            tracker.is_bare = extended.is_bare
            if is_first and extended.ambiguity is Ambiguity.WHICH_CLUSTER:
                ambiguous_first_visits.append(extended)
        else:
            if is_first and (joined := _settle_first_visit(ambiguous_first_visits, extended)):
                extended = joined
                settled, _ = joined.history[0]
                del unknown[settled.day]
                ambiguities[settled.day] = None
                outcomes[settled.day] = ScanOutcome.MEASURED
            tracker = extended
            outcomes[scan.day] = outcome
        next_number = max(next_number, max(extended.used_numbers, default=0) + 1)
    return replace(
        tracker.build_tracking(),
        ambiguities=ambiguities,
        outcomes=outcomes,
        unknown=unknown,
        unaided=unaided,
        disagreements=disagreements,
        next_number=next_number,
    )


def _settle_first_visit(ambiguous: Iterable["_Tracker"], measured: "_Tracker") -> "_Tracker | None":
    """Join a cluster's first measured scan to an earlier one that clearly shows the same fruit.

    The earlier scan may only add growth rates. If it changed which of the later scan's fruit is
    listed, it would be of a neighbor.

    Args:
        ambiguous: A tracker for each earlier scan that left open which cluster is meant.
        measured: A tracker that has only the later scan.

    Returns:
        A tracker with both scans, or None if no earlier one qualifies.
    """
    ((later, _),) = measured.history
    for tracker in ambiguous:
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


def _add_other_days(tracks: Sequence[Track], scans: Sequence[ScanInput]) -> list[Track]:
    """Complete a baseline's tracks with the caliper sheets and the absences."""
    by_number = {track.number: dict(track.visits) for track in tracks}
    numbers = {ref: track.number for track in tracks for ref in track.refs}
    views = [view for scan in scans for view in scan.views]
    for scan in scans:
        for entry in scan.entries:
            named = [numbers[ref] for ref in find_refs(views, entry.earlier) if ref in numbers]
            number = named[-1] if named else entry.number
            by_number.setdefault(number, {})[scan.day] = TrackedVisit.from_entry(entry)
    completed = []
    for number, visits in sorted(by_number.items()):
        days = [scan.day for scan in scans if scan.day >= min(visits)]
        completed.append(
            Track(number, mark_falls({day: visits.get(day, _NOT_SEEN) for day in days}))
        )
    return completed


@dataclass(slots=True, eq=False)
class _ActiveTrack:
    """The mutable state of one fruitlet's track while scans are being added."""

    number: int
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
    entered_as: int | None = None
    """The number under which a person last listed it without a photo: as hidden, or on a sheet."""
    is_ruled_out: bool = False
    """Whether an earlier list ruled it out, and nobody has accepted it since."""

    @property
    def refs(self) -> list[DetectionRef]:
        return [ref for visit in self.visits.values() for ref in visit.refs]

    def had_fallen(self, today: date) -> bool:
        """Return whether it had fallen by the last visit before `today`."""
        earlier = mark_falls({day: visit for day, visit in self.visits.items() if day < today})
        return bool(earlier) and earlier[max(earlier)].sighting.presence is Presence.FALLEN

    def was_present(self, today: date) -> bool:
        """Return whether the last visit before `today` saw it on the tree."""
        for day, visit in reversed(self.visits.items()):
            if day < today:
                return visit.is_present
        return False

    def estimate_number_confidence(self) -> float:
        """Return the probability that a caliper entry which gives only its number means this fruit.

        A sheet's number is written on the fruit, so it is as sure as the matches since that sheet.
        A number that only the camera has given is not.
        """
        confidence = 1.0
        for visit in reversed(self.visits.values()):
            if visit.entry_number is not None:
                return confidence
            if visit.refs:
                confidence = min(confidence, visit.sighting.confidence)
        return 1.0 if self.position is None else GUESS_CONFIDENCE

    def estimate_sheet_confidence(self) -> float:
        """Return the probability that the caliper entries since its last photo are its own."""
        since = takewhile(lambda visit: not visit.refs, reversed(self.visits.values()))
        entries = (visit for visit in since if visit.entry_number is not None)
        return min((entry.sighting.confidence for entry in entries), default=1.0)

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
class _Statements:
    """What a person has stated about one scan, in terms of its landmarks and the tracks."""

    rows: dict[Landmark, CheckedRow]
    """The photographed members of a stored list."""
    links: dict[Landmark, _ActiveTrack | None] = field(default_factory=dict)
    """The matches that geometry does not decide. None stands for a new fruitlet."""
    matched: set[Landmark] = field(default_factory=set)
    """Those of the `links` that a person made, and which are therefore certain."""
    guessed: set[Landmark] = field(default_factory=set)
    """Those of the `links` that are stored as guesses."""
    hidden: list[_ActiveTrack] = field(default_factory=list)
    absences: dict[_ActiveTrack, Absence] = field(default_factory=dict)
    caliper_sizes_mm: dict[_ActiveTrack, float] = field(default_factory=dict)
    """Those of the hidden fruitlets. A photographed one has its size in `rows`."""
    accepted: set[_ActiveTrack] = field(default_factory=set)
    """The fruitlets that a person accepted, although an earlier list had ruled them out."""


@dataclass(slots=True, eq=False)
class _Tracker:
    """The mutable state of tracking one cluster, which is extended by one scan at a time."""

    rule: SizeRule
    last_number: int = 0
    """The highest `CheckedList.last_number` so far."""
    tracks: list[_ActiveTrack] = field(default_factory=list)
    history: tuple[tuple[ScanInput, Reconstruction], ...] = ()
    """The scans that were added, each with its reconstruction."""
    is_bare: bool = False
    rules_out_new_fruit: bool = False

    # These are about the latest scan.
    scan: ScanInput = field(default=ScanInput(date.min, ()))
    reconstruction: Reconstruction = field(default_factory=Reconstruction)
    same_cluster: float = 0.0
    """The probability that the latest views that were matched show the tracked fruit."""
    ambiguity: Ambiguity | None = None
    disagreements: set[Disagreement | None] = field(default_factory=set)

    def copy(self) -> Self:
        """Return a tracker that can be extended without changing this one."""
        tracks = [
            replace(track, visits=dict(track.visits), positions=dict(track.positions))
            for track in self.tracks
        ]
        return replace(self, tracks=tracks)

    @property
    def used_numbers(self) -> set[int]:
        """The numbers that no new track gets, unless it had one of them on a stored list."""
        numbers = {track.number for track in self.tracks}
        return numbers.union(range(1, self.last_number + 1))

    def list_refs(self, day: date) -> set[DetectionRef]:
        """Return the detections that are on the list of a scan, which must be the latest."""
        return {ref for track in self.tracks for ref in track.visits[day].refs}

    def build_tracking(self) -> Tracking:
        """Return the tracks so far."""
        scans = {scan.day: scan for scan, _ in self.history}
        tracks = []
        position_estimates: dict[date, dict[int, PositionEstimate]] = {day: {} for day in scans}
        for track in self.tracks:
            tracks.append(Track(track.number, mark_falls(track.visits)))
            for day, position in track.positions.items():
                position_estimates[day][track.number] = position
        tracks.sort(key=lambda track: track.number)
        reconstructions = {scan.day: reconstruction for scan, reconstruction in self.history}
        return Tracking(scans, tuple(tracks), reconstructions, position_estimates)

    def add(self, scan: ScanInput) -> ScanOutcome:
        """Extend the tracks by a scan that is later than the others, and return its outcome."""
        self.reconstruction, rows = locate_rows(fuse_views(scan.views), scan)
        if not self.reconstruction.poses:
            scan = replace(scan, checked=UNTOUCHED)
        self.scan = scan
        self.disagreements = {scan.disagreement}
        self.last_number = max(self.last_number, scan.checked.last_number)
        statements = self._locate_statements(rows)
        fits = True
        if self.reconstruction.poses:
            fits = self._add_views(statements)
        else:
            self._add_sheet()
        self._add_unseen_rows(statements)
        self._apply_caliper_sizes(statements)
        self._apply_absences(statements, fits)
        self.ambiguity = self._find_ambiguity(fits)
        self._check_gain(statements)

        self.history += ((scan, self.reconstruction),)
        tracks = self.build_tracking().tracks
        outcome = decide_outcome(scan, self.reconstruction, tracks, self.ambiguity, self.is_bare)
        self.is_bare = outcome.leaves_bare(self.is_bare, scan.has_counted_fruit)
        return outcome

    # Finding what the statements are about.

    def _find_shown_track(self, earlier: Pixels) -> _ActiveTrack | None:
        """Return the track that has the latest of some earlier detections, if any remain."""
        views = (view for scan, _ in self.history for view in scan.views)
        owners = {ref: track for track in self.tracks for ref in track.refs}
        refs = reversed(find_refs(views, earlier))
        return next((owners[ref] for ref in refs if ref in owners), None)

    def _find_entered_track(self, number: int | None) -> _ActiveTrack | None:
        return next((track for track in self.tracks if track.entered_as == number), None)

    def _find_track(self, number: int | None, earlier: Pixels) -> _ActiveTrack | None:
        """Return the track of an earlier fruitlet that a stored list names.

        A number alone identifies only a fruitlet that no photo had shown.
        """
        track = self._find_shown_track(earlier) if earlier else self._find_entered_track(number)
        if track is not None:
            return track
        track = self._get_track(number)
        return track if track is not None and track.position is None else None

    def _get_track(self, number: int | None) -> _ActiveTrack | None:
        return next((track for track in self.tracks if track.number == number), None)

    def _start_track(self, number: int | None) -> _ActiveTrack:
        """Start a track with a number or, if that is None or taken, the lowest unused one."""
        if number is None or self._get_track(number) is not None:
            used = self.used_numbers
            number = next(candidate for candidate in count(1) if candidate not in used)
        self.tracks.append(_ActiveTrack(number, is_ruled_out=self.rules_out_new_fruit))
        return self.tracks[-1]

    def _locate_statements(self, rows: dict[Landmark, CheckedRow]) -> _Statements:
        """Find the tracks that a stored list matches with `rows`, or calls hidden or missing."""
        statements = _Statements(rows)
        for landmark, row in rows.items():
            if row.match is None:
                continue
            is_new = row.match.number is None
            track = None if is_new else self._find_track(row.match.number, row.match.earlier)
            if is_new or (track is not None and track not in statements.links.values()):
                statements.links[landmark] = track
                (statements.guessed if row.match.is_guess else statements.matched).add(landmark)
        for row in self.scan.checked.rows:
            if not row.pixels:
                track = self._find_track(row.number, row.earlier)
                if (
                    track is None
                    or track in statements.hidden
                    or track in statements.links.values()
                ):
                    track = self._start_track(row.number)
                    track.entered_as = row.number
                statements.hidden.append(track)
                if row.caliper_mm is not None:
                    statements.caliper_sizes_mm[track] = row.caliper_mm
                if row.is_accepted:
                    statements.accepted.add(track)
        for missing in self.scan.checked.missing:
            if (track := self._find_track(missing.number, missing.earlier)) is not None:
                statements.absences[track] = missing.absence
        return statements

    # Adding a caliper sheet.

    def _add_sheet(self) -> None:
        """Give each entry to the fruitlet that its photo showed, or else to that of its number."""
        others = []
        for entry in self.scan.entries:
            if (track := self._find_shown_track(entry.earlier)) is None:
                others.append(entry)
            else:
                self._record_entry(track, entry, 1.0)
        for entry in others:
            track = self._find_entered_track(entry.number) or self._get_track(entry.number)
            if track is None or self.scan.day in track.visits:
                if entry.answer is not None and not self.scan.is_sheet:
                    continue  # One answer about an unknown fruitlet must not make the cluster bare.
                track = self._start_track(entry.number)
            confidence = track.estimate_number_confidence()
            if entry.earlier or confidence < MIN_MATCH_CONFIDENCE:
                self.disagreements.add(Disagreement.CALIPERS)
            self._record_entry(track, entry, confidence)

    def _record_entry(self, track: _ActiveTrack, entry: SheetEntry, confidence: float) -> None:
        if (namesake := self._find_entered_track(entry.number)) is not None:
            namesake.entered_as = None
        track.entered_as = entry.number
        track.visits[self.scan.day] = TrackedVisit.from_entry(entry, confidence)

    # Matching the views.

    def _add_views(self, statements: _Statements) -> bool:
        """Match the tracks to today's landmarks, and start tracks for the new fruitlets.

        Returns:
            Whether the views fit the earlier visits. They do if there is none to compare with.
        """
        scan = self.scan
        by_views = self.reconstruction
        if scan.is_touched:
            self._fill_hidden_rows(statements)
            members = frozenset(statements.rows)
            self.reconstruction = replace(by_views, stated=members, has_only_stated=True)
        # An edit alone does not say which cluster this is, so until a person has confirmed the
        # list or its link to the last visit, the views decide which landmarks can be matched.
        is_identified = scan.checked.confirmation is not None or self._is_called_same(statements)
        membership = (self.reconstruction if is_identified else by_views).membership
        membership = membership | dict.fromkeys(statements.matched, 1.0)
        matched, fits = self._match_tracks(statements, membership)

        reconstruction = self.reconstruction
        cluster = reconstruction.expand_target(matched) if matched else reconstruction.target
        new = [landmark for landmark in cluster if landmark not in matched]
        new.sort(key=self._get_numbering_order)
        self._place_new_landmarks(new, statements, membership)

        for track in self.tracks:
            if track.position is not None:
                track.positions[scan.day] = track.position
        return fits

    def _fill_hidden_rows(self, statements: _Statements) -> None:
        """Give a hidden row the one new fruit that fits it, and report any other new fruit."""
        scan = self.scan
        reconstruction = self.reconstruction
        if scan.contradicting_views:
            self.disagreements.add(Disagreement.OTHER_VIEWS)
        known = set(find_refs(scan.views, scan.checked.unlisted))
        unlisted = (
            landmark for landmark in reconstruction.landmarks if landmark not in statements.rows
        )
        changed = [landmark for landmark in unlisted if not known.issuperset(landmark.refs)]
        if not changed:
            return
        likely: dict[Landmark, _ActiveTrack] = {}
        if tracks := [track for track in self.tracks if track.position]:
            probabilities = self._match_visit(tracks, {}).probabilities
            for row, column in np.argwhere(probabilities >= MIN_MATCH_CONFIDENCE):
                likely[reconstruction.landmarks[column]] = tracks[row]
        cluster = reconstruction.expand_target(statements.rows)
        candidates = [landmark for landmark in changed if landmark in cluster or landmark in likely]
        for track in list(statements.hidden):
            wanted = track if track.position else None
            fitting = [landmark for landmark in candidates if likely.get(landmark) is wanted]
            if len(fitting) == 1:
                statements.rows[fitting[0]] = CheckedRow(track.number)
                statements.links[fitting[0]] = track
                statements.hidden.remove(track)
                candidates.remove(fitting[0])
        if any(known.isdisjoint(landmark.refs) for landmark in candidates):
            self.disagreements.add(Disagreement.NEW_FRUIT)

    def _is_called_same(self, statements: _Statements) -> bool:
        """Return whether a person said that most of this list and of the last are one cluster."""
        views = [view for scan, _ in self.history for view in scan.views]
        shown = set(find_refs([*views, *self.scan.views], self.scan.checked.same_cluster))
        lists = [[landmark.refs for landmark in statements.rows]]
        for scan, _ in reversed(self.history):
            visits = (track.visits.get(scan.day, _NOT_SEEN) for track in self.tracks)
            if earlier := [visit.refs for visit in visits if visit.refs]:
                lists.append(earlier)
                break
        return all(2 * sum(map(shown.isdisjoint, rows)) < len(rows) for rows in lists)

    def _match_visit(
        self, tracks: Sequence[_ActiveTrack], stated: Mapping[int, int | None]
    ) -> VisitMatching:
        """Match tracks (the rows) to today's landmarks (the columns), as in `match_visit`."""
        reconstruction = self.reconstruction
        last, reference = next(visit for visit in reversed(self.history) if visit[1].poses)
        constraints = dict(stated)
        for column, landmark in enumerate(reconstruction.landmarks):
            if reconstruction.has_only_stated and landmark not in reconstruction.stated:
                constraints[column] = None
        predicted = [track.predict(self.scan.day) for track in tracks]
        days = (self.scan.day - last.day).days
        unplaced = (track for track in self.tracks if track.position is None)
        hidden_count = sum(track.was_present(self.scan.day) for track in unplaced)
        return match_visit(
            predicted, reference.tag, reconstruction, days, constraints, hidden_count
        )

    def _match_tracks(
        self, statements: _Statements, membership: Mapping[Landmark, float]
    ) -> tuple[dict[Landmark, _ActiveTrack], bool]:
        """Extend each track that has a position with its landmark, or with an absence.

        Args:
            statements: The links that a person stated decide first, and geometry does the rest.
            membership: The probability that each landmark is the cluster's, by this visit alone.

        Returns:
            The track of each matched landmark, and whether today's views fit the tracks.
        """
        if not (tracks := [track for track in self.tracks if track.position]):
            return {}, True
        landmarks = self.reconstruction.landmarks
        matching = self._match_visit(tracks, {})
        self.same_cluster = matching.same_cluster if self.reconstruction.target else 0.0
        # A statement about one row says nothing about the whole cluster.
        same_cluster = 1.0 if self._is_called_same(statements) else matching.same_cluster
        fits = same_cluster >= MIN_MATCH_CONFIDENCE

        matches, matching = self._assign(tracks, matching, statements, fits)
        for row, track in enumerate(tracks):
            probabilities = matching.probabilities[row]
            if row not in matches:
                self._record_absence(track, matching.pose, probabilities.sum())
                continue
            landmark = landmarks[matches[row]]
            track.membership = max(track.membership, membership[landmark])
            confidence = same_cluster * min(float(probabilities[matches[row]]), 1.0)
            confidence *= track.membership * track.estimate_sheet_confidence()
            confidence *= GUESS_CONFIDENCE if landmark in statements.guessed else 1.0
            self._record_landmark(track, landmark, confidence, landmark in statements.matched)
        return {landmarks[column]: tracks[row] for row, column in matches.items()}, fits

    def _assign(
        self,
        tracks: list[_ActiveTrack],
        matching: VisitMatching,
        statements: _Statements,
        fits: bool,
    ) -> tuple[dict[int, int], VisitMatching]:
        """Apply the stated links to a matching, and assign the rest by the Hungarian algorithm.

        Returns:
            The column of each matched row, and the matching given those links.
        """
        landmarks = self.reconstruction.landmarks
        is_likely = matching.probabilities > MIN_MATCH_PROBABILITY
        is_swap = np.zeros_like(is_likely)
        matches = {}
        constraints: dict[int, int | None] = {}
        for landmark, linked in statements.links.items():
            column = landmarks.index(landmark)
            row = tracks.index(linked) if linked in tracks else None
            if row is not None:
                matches[row] = column
                is_swap |= np.outer(is_likely[:, column], is_likely[row])
                if fits and not (is_likely[row].any() or is_likely[:, column].any()):
                    continue  # This one fruit has moved far, and must not drag the others along.
            # Stating a match that is already certain changes neither the others nor the falls.
            if row is None or matching.probabilities[row, column] < MIN_MATCH_CONFIDENCE:
                constraints[column] = row
                matching = self._match_visit(tracks, constraints)

        scores = np.maximum(matching.probabilities - MIN_MATCH_PROBABILITY, SWAP_SCORE * is_swap)
        scores[:, [landmark in statements.links for landmark in landmarks]] = 0
        is_confirmed = self.scan.checked.confirmation is not None
        for row, track in enumerate(tracks):
            # While the list is open, adding a fruit takes back its fall.
            has_fallen = is_confirmed and statements.absences.get(track) is Absence.STATED_FALL
            if row in matches or has_fallen or track in statements.hidden:
                scores[row] = 0
        for row, column in np.transpose(linear_sum_assignment(scores, maximize=True)).tolist():
            # If the views may show another cluster, a chance match must not decide what is listed.
            if scores[row, column] and (fits or landmarks[column] in self.reconstruction.target):
                matches[row] = column
        return matches, matching

    def _place_new_landmarks(
        self, new: Sequence[Landmark], statements: _Statements, membership: Mapping[Landmark, float]
    ) -> None:
        """Assign each unmatched landmark to a track that has no position yet, or to a new track.

        A track that no view has shown comes from calipers, or was called hidden. Unless a person
        has matched it, it is paired with a landmark by size rank, which is only a guess.
        """
        taken = {*statements.links.values(), *statements.hidden, *statements.absences}
        unplaced = [
            track
            for track in self.tracks
            if not (track.position or track.fall_probability or track in taken)
        ]
        free = [landmark for landmark in new if landmark not in statements.links]
        guesses = dict(zip(free, _sort_largest_first(unplaced, self.scan.day), strict=False))
        for landmark in new:
            track = statements.links.get(landmark) or guesses.get(landmark)
            if track is None:
                row = statements.rows.get(landmark, CheckedRow())
                track = self._start_track(row.number)
                track.entered_as = row.number if row.is_added else None
            track.membership = max(track.membership, membership[landmark])
            confidence = GUESS_CONFIDENCE if track.visits else 1.0
            self._record_landmark(track, landmark, confidence, landmark in statements.matched)

    def _record_landmark(
        self, track: _ActiveTrack, landmark: Landmark, confidence: float, is_matched: bool
    ) -> None:
        """Extend a track with the landmark that shows it today, and update its position.

        `confidence` is the probability that the landmark is this track's fruitlet. A person's
        match overrules it.
        """
        confidence = 1.0 if is_matched else confidence
        sighting = combine_views(landmark.measurements, self.rule)
        is_imprecise = (sighting.sd_mm or 0) > MAX_RELATIVE_SD * (sighting.diameter_mm or 0)
        if is_imprecise and not landmark.is_manual:
            sighting = Sighting(Presence.SEEN)
        size_mm = sighting.diameter_mm
        if not size_mm and track.position is not None:  # Reuse the previous diameter.
            size_mm = track.position.diameter_mm
        track.visits[self.scan.day] = TrackedVisit(
            replace(sighting, confidence=confidence, is_circled=landmark.is_circled),
            landmark.refs,
            is_matched=is_matched,
        )
        track.position = PositionEstimate(
            landmark.center_mm, landmark.covariance_mm2, size_mm or TYPICAL_DIAMETER_MM
        )
        track.fall_probability = 0.0
        track.embeddings = landmark.embeddings

    def _record_absence(self, track: _ActiveTrack, pose: Pose, match_probability: float) -> None:
        """Move an unmatched track into today's frame, and judge whether its fruitlet has fallen.

        Args:
            track: A track with a position, which no landmark of today's reconstruction was matched
                to.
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
        track.visits[self.scan.day] = replace(_NOT_SEEN, fall_probability=track.fall_probability)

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

    # Applying the other statements, and judging the list.

    def _add_unseen_rows(self, statements: _Statements) -> None:
        """List a stored list's hidden fruitlets, and those whose detections are gone."""
        day = self.scan.day
        for track in statements.hidden:
            is_known = any(earlier < day for earlier in track.visits)
            if not track.visits.get(day, _NOT_SEEN).is_present:
                track.visits[day] = replace(_SEEN, answer=Answer.HIDDEN if is_known else None)
        for row in self.scan.checked.rows:
            if row.pixels and row not in statements.rows.values():
                self.disagreements.add(Disagreement.LOST_FRUIT)
                lost = self._get_track(row.number)
                if lost is None or lost.visits.get(day, _NOT_SEEN).is_present:
                    lost = self._start_track(row.number)
                lost.visits[day] = _SEEN
        for track in self.tracks:
            track.visits.setdefault(day, _NOT_SEEN)

    def _apply_caliper_sizes(self, statements: _Statements) -> None:
        """Give each row that a person measured with calipers that size instead of the camera's."""
        by_refs = {landmark.refs: row.caliper_mm for landmark, row in statements.rows.items()}
        for track in self.tracks:
            today = track.visits[self.scan.day]
            if size_mm := by_refs.get(today.refs) or statements.caliper_sizes_mm.get(track):
                confidence = today.sighting.confidence
                sighting = Sighting(Presence.SIZED, size_mm, confidence, source=SizeSource.CALIPERS)
                track.visits[self.scan.day] = replace(today, sighting=sighting, answer=None)

    def _apply_absences(self, statements: _Statements, fits: bool) -> None:
        """Apply the stated falls. A confirmed list has no fall that it did not show."""
        scan = self.scan
        confirmation = scan.checked.confirmation
        for track in self.tracks:
            today = track.visits[scan.day]
            absence = statements.absences.get(track)
            if today.is_present:
                track.fall_probability = 0.0
            elif today.answer is Answer.FALLEN:
                track.fall_probability = 1.0
            elif scan.is_bare or absence is Absence.STATED_FALL:
                track.fall_probability = 1.0
                track.visits[scan.day] = replace(today, fall_probability=1.0, is_fall_stated=True)
            elif confirmation is not None and absence is not Absence.INFERRED_FALL:
                track.visits[scan.day] = replace(today, fall_probability=0.0)
                is_new = absence is None and not track.had_fallen(scan.day)
                if is_new and fits and scan.checked.rows:
                    self.disagreements.add(Disagreement.NEW_ABSENCE)

    @property
    def _is_bare_lifted(self) -> bool:
        """Whether a person has measured, counted or accepted fruit in the latest scan."""
        has_size = any(entry.diameter_mm for entry in self.scan.entries)
        return has_size or self.scan.has_counted_fruit or self.scan.checked.accepts_gain

    def _find_ambiguity(self, fits: bool) -> Ambiguity | None:
        """Return why the latest scan may be of the wrong cluster, if it may."""
        scan = self.scan
        is_confirmed = scan.checked.confirmation is not None
        memberships = [track.membership for track in self.tracks if track.visits[scan.day].refs]
        if scan.checked.is_other_cluster:
            return Ambiguity.OTHER_CLUSTER
        was_bare = self.is_bare or scan.is_called_bare
        if was_bare and memberships and not (is_confirmed or self._is_bare_lifted):
            return Ambiguity.AFTER_BARE
        if not (fits or self.is_bare):  # No fruit can fit a bare cluster.
            return Ambiguity.UNLIKE_LAST_VISIT
        if is_confirmed:
            return None
        if memberships and np.mean(memberships) < MIN_MATCH_CONFIDENCE:
            return Ambiguity.WHICH_CLUSTER
        if _has_mixed_views(scan, self.reconstruction):
            return Ambiguity.MIXED_VIEWS
        return None

    def _check_gain(self, statements: _Statements) -> None:
        """Report fruit that an earlier list had ruled out, because none can appear.

        A complete list rules out all that it lacks. One with a removed fruit rules out any new
        fruit too, because that may be the removed one, which no track follows.
        """
        scan = self.scan
        removed = {row.number for row in scan.checked.removed if row.pixels}
        accepted_refs = {
            landmark.refs for landmark, row in statements.rows.items() if row.is_accepted
        }
        gain = 0
        for track in self.tracks:
            *earlier, today = track.visits.values()
            is_accepted = track in statements.accepted or today.refs in accepted_refs
            if self.is_bare:
                is_accepted = self._is_bare_lifted
            was_hidden = bool(earlier) and earlier[-1].is_present and not earlier[-1].refs
            if today.is_present and (is_accepted or today.entry_number):
                track.is_ruled_out = False
            elif today.is_present and (track.is_ruled_out or self.is_bare):
                track.visits[scan.day] = replace(today, is_gained=True)
                gain += 1
            elif was_hidden and not today.is_present:
                gain -= 1  # It may have moved too far to be recognized.
            if scan.is_complete or track.number in removed:
                track.is_ruled_out = not today.is_present
        self.rules_out_new_fruit |= scan.is_complete or bool(removed)
        if gain > 0:
            self.disagreements.add(Disagreement.GAINED_FRUIT)


def _sort_largest_first(tracks: Sequence[_ActiveTrack], today: date) -> list[_ActiveTrack]:
    """Sort tracks by their latest size, largest first. Those that never had a size come last."""

    def get_last_mm(track: _ActiveTrack) -> float:
        _, sighting = track.find_last_size(today)
        return sighting.diameter_mm or 0

    return sorted(tracks, key=lambda track: -get_last_mm(track))
