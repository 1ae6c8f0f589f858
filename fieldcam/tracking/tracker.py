"""Tracking a cluster's fruitlets across visits (paper, "Growth Rate Tracking").

Visits are processed in date order, and each is matched only to those before it. A new visit
therefore never changes who was who on an earlier one.

A stored number decides which track a detection joins, and geometry decides for the others. New
tracks take the lowest numbers that were never used, in order of appearance and decreasing size.
Caliper sizes are entered under the same numbers.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import product

import numpy as np
from scipy.optimize import linear_sum_assignment

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.alignment import Pose
from fieldcam.tracking.appearance import Looks
from fieldcam.tracking.association import BENT_SD_MM, Prediction, is_same_cluster, match_visit
from fieldcam.tracking.baselines import track_by_baseline
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.missing import (
    Whereabouts,
    estimate_hiding_probability,
    settle_absences,
    update_fall_probability,
)
from fieldcam.tracking.surveys import (
    TYPICAL_DIAMETER_MM,
    Spot,
    Survey,
    apply_numbers,
    remove_struck,
)
from fieldcam.tracking.tracks import (
    F64,
    Association,
    HandSize,
    ScanInput,
    SizeRule,
    StoredNumber,
    Track,
    TrackedVisit,
    combine_views,
)
from fieldcam.types import Answer, DetectionRef, Presence, Sighting, SizeSource
from fieldcam.types.scans import Ambiguity

MIN_MATCH_PROBABILITY = 0.3
"""A less likely match is not made. One that is not certain keeps the number, but gives no rate."""
UNCERTAIN_FALL = 0.5
"""The highest probability of a fall while the cluster may have been matched wrongly."""
OVERLOOKED_LOG_ODDS = -0.17
"""The evidence, per view of the last visit, against a new fruitlet that all of them overlooked."""
SIZE_RANK_CONFIDENCE = 0.5
"""The confidence of a match by size rank alone, which makes it an uncertain match."""
SAME_SIZE_FRACTION = 0.2
"""A new spot may be a fruitlet that was sized by hand if the two sizes differ by less."""
_NOT_SEEN = TrackedVisit(Sighting(Presence.NOT_SEEN))


@dataclass(frozen=True, slots=True, eq=False)
class Tracking:
    """The tracks of a cluster, with the geometry of each visit."""

    scans: Mapping[date, ScanInput]
    tracks: tuple[Track, ...]
    """In order of their numbers."""
    surveys: Mapping[date, Survey] = field(default_factory=dict)
    whereabouts: Mapping[date, Mapping[int, Whereabouts]] = field(default_factory=dict)
    """By day and number, the position in that day's survey of each fruitlet ever photographed."""
    ambiguities: Mapping[date, Ambiguity | None] = field(default_factory=dict)


def track_fruitlets(
    scans: Sequence[ScanInput],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
    used: Collection[int] = (),
) -> Tracking:
    """Track each fruitlet of a cluster from its first appearance through all later visits.

    Args:
        scans: The cluster's scans in date order.
        method: The baseline methods are for comparison, and ignore stored numbers.
        size_rule: By default, that of the method.
        used: The numbers that were ever given out, which no new fruitlet gets.
    """
    rule = size_rule or method.size_rule
    by_day = {scan.day: scan for scan in scans}
    if method is not Association.GEOMETRY:
        tracks = _add_other_days(track_by_baseline(scans, method, rule), scans)
        return Tracking(by_day, settle_absences(tracks, scans))

    stored = {number.value for scan in scans for number in scan.numbers.values()}
    tracker = _Tracker(rule, stored.union(used))
    surveys = {}
    places: dict[date, dict[_OpenTrack, Whereabouts]] = {}
    ambiguities = {}
    for scan in scans:
        ambiguities[scan.day] = tracker.add(scan)
        surveys[scan.day] = tracker.survey
        places[scan.day] = {}
        if tracker.survey.poses:
            places[scan.day] = {track: track.where for track in tracker.tracks if track.where}

    tracker.number_tracks()  # No track's number is None after this.
    whereabouts = {}
    for day, by_track in places.items():
        whereabouts[day] = {track.number or 0: where for track, where in by_track.items()}
    tracks = [Track(track.number or 0, track.visits) for track in tracker.tracks]
    tracks.sort(key=lambda track: track.number)
    return Tracking(by_day, settle_absences(tracks, scans), surveys, whereabouts, ambiguities)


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
class _OpenTrack:
    """A track that is being built."""

    number: int | None = None
    """None until a stored number, or the end of tracking, gives it one."""
    visits: dict[date, TrackedVisit] = field(default_factory=dict)
    where: Whereabouts | None = None
    """Its position in the latest survey, or None if no view has shown it."""
    fall_probability: float = 0.0
    looks: Looks = ()
    membership: float = 0.0
    """The probability that it is the cluster's, and not a neighbor's, by its clearest visit.

    The visits do not add up, because the same tag and neighbors would mislead each of them.
    """

    @property
    def refs(self) -> list[DetectionRef]:
        return [ref for visit in self.visits.values() for ref in visit.refs]

    @property
    def is_confirmed(self) -> bool:
        """Whether the operator checked its number when it was last photographed."""
        for visit in reversed(self.visits.values()):
            if visit.refs:
                return visit.by_hand
        return False

    def was_present(self, today: date) -> bool:
        """Return whether the last visit before `today` saw it on the tree."""
        for day, visit in reversed(self.visits.items()):
            if day < today:
                return visit.is_present
        return False

    def find_last_size(self, today: date) -> tuple[date, Sighting]:
        """Return its latest size with that day, or else `today` and a sighting without a size."""
        for day, visit in reversed(self.visits.items()):
            if visit.sighting.diameter_mm:
                return day, visit.sighting
        return today, Sighting(Presence.SEEN)

    def predict(self, today: date) -> Prediction:
        """Return what today's survey should show of it. A view must have shown it before."""
        assert self.where is not None
        sized_on, size = self.find_last_size(today)
        return Prediction(
            center_mm=self.where.center_mm,
            covariance_mm2=self.where.covariance_mm2,
            size=size,
            days=(today - sized_on).days,
            fall_probability=self.fall_probability,
            looks=self.looks,
        )


@dataclass(slots=True, eq=False)
class _Tracker:
    rule: SizeRule
    used: set[int]
    tracks: list[_OpenTrack] = field(default_factory=list)
    survey: Survey = field(default_factory=Survey)
    numbers: Mapping[Spot, StoredNumber] = field(default_factory=dict)
    """The stored numbers of the survey's spots."""
    placed: tuple[date, Survey] | None = None
    """The latest survey that has a usable view, in whose frame the tracks are."""

    is_confirmed: bool = False
    """Whether the operator chose or confirmed today's cluster."""

    def add(self, scan: ScanInput) -> Ambiguity | None:
        """Extend the tracks by one scan, and return why it may be of the wrong cluster."""
        survey = remove_struck(fuse_views(scan.views), scan.numbers)
        self.survey, self.numbers = apply_numbers(survey, scan.numbers)
        self.is_confirmed = scan.is_confirmed or self.survey.is_corrected
        if self.survey.is_corrected:
            chosen = self.survey.chosen
            self.numbers = {spot: number for spot, number in self.numbers.items() if spot in chosen}
        for number in sorted(scan.added):
            self._get_track(number).visits[scan.day] = TrackedVisit(Sighting(Presence.SEEN))
        if scan.calipers is not None:
            self._add_calipers(scan.day, scan.calipers)
        fits = True
        if self.survey.poses:
            fits = self._add_survey(scan.day, scan.sizes)
            self.placed = scan.day, self.survey
        for track in self.tracks:
            track.visits.setdefault(scan.day, _NOT_SEEN)
        for answered in scan.answers:
            named = self._find_track(answered.number, answered.detection)
            if named is not None and answered.is_present:
                named.fall_probability = 0.0
            elif named is not None and answered.answer is Answer.FALLEN:
                named.fall_probability = 1.0
        for size in scan.sizes:
            # Filling its gaps from a check would end an open scan after one view.
            if size.wins or scan.is_finished:
                self._add_hand_size(scan.day, size)
        return self._find_ambiguity(scan.day) if fits else Ambiguity.UNLIKE_LAST_VISIT

    def _find_ambiguity(self, day: date) -> Ambiguity | None:
        """Return why a survey that fits the earlier visits may yet be of the wrong cluster."""
        if self.is_confirmed:
            return None
        shown = [track.membership for track in self.tracks if track.visits[day].refs]
        if shown and np.mean(shown) < MIN_MATCH_CONFIDENCE:
            return Ambiguity.WHICH_CLUSTER
        return Ambiguity.MIXED_VIEWS if self.survey.has_misfit else None

    def number_tracks(self) -> None:
        """Give a number to each track that has none."""
        taken = self.used | {track.number for track in self.tracks}
        number = 1
        for track in self.tracks:
            if not track.number:
                while number in taken:
                    number += 1
                track.number = number
                number += 1

    def _get_track(self, number: int) -> _OpenTrack:
        """Return the track with a number, starting one if there is none."""
        for track in self.tracks:
            if track.number == number:
                return track
        track = _OpenTrack(number)
        self.tracks.append(track)
        return track

    def _find_track(self, number: int, detection: DetectionRef | None) -> _OpenTrack | None:
        """Return the track that a statement means: that of its detection, or else its number."""
        for track in self.tracks:
            if detection in track.refs:
                return track
        for track in self.tracks:
            if track.number == number:
                return track
        return None

    def _add_hand_size(self, day: date, size: HandSize) -> None:
        """Give a fruitlet its caliper size, if that size wins or the camera has none."""
        self.number_tracks()  # The operator read its number from the screen.
        if (track := self._find_track(size.number, size.detection)) is None:
            return  # The operator has since chosen another cluster.
        visit = track.visits[day]
        if size.wins or visit.camera_mm is None:
            confidence = visit.sighting.confidence
            sized = Sighting(
                Presence.SIZED, size.diameter_mm, confidence, None, SizeSource.CALIPERS
            )
            track.visits[day] = replace(visit, sighting=sized, fall_probability=0.0)
            track.fall_probability = 0.0

    def _add_calipers(self, day: date, sheet: Mapping[int, Sighting]) -> None:
        self.number_tracks()  # The operator read these numbers from the screen.
        for number, sighting in sheet.items():
            track = self._get_track(number)
            track.visits[day] = TrackedVisit(sighting)
            if sighting.presence is Presence.FALLEN:
                track.fall_probability = 1.0
            elif sighting.presence is not Presence.NOT_SEEN:
                track.fall_probability = 0.0

    def _add_survey(self, day: date, sizes: Sequence[HandSize]) -> bool:
        """Extend the tracks by today's survey, and return whether it fits the earlier ones."""
        survey = self.survey
        located = [track for track in self.tracks if track.where]
        matched: list[Spot] = []
        fits = True
        overlooked = 0.0
        if located and self.placed:
            since, last = self.placed
            matched, fits = self._follow(located, day, since, last)
            overlooked = OVERLOOKED_LOG_ODDS * len(last.poses)
        core = [*matched, *self.numbers]
        cluster = survey.chosen
        if core and not survey.is_corrected:
            cluster = survey.complete(core, overlooked)
        new = sorted((spot for spot in cluster if spot not in matched), key=self._rank)
        if new or not fits:
            self._limit_falls(located, day)
        placeable = [spot for spot in new if fits or spot in self.numbers or spot.is_manual]
        self._place_new(placeable, day, sizes)
        return fits

    def _follow(
        self, tracks: Sequence[_OpenTrack], day: date, since: date, last: Survey
    ) -> tuple[list[Spot], bool]:
        """Extend each track with its spot or its absence, given the `last` survey and its day.

        Returns the matched spots, and whether today's survey fits the tracks.
        """
        spots = self.survey.spots
        # In the matching, each track is a row and each spot is a column.
        rows = {track.number: row for row, track in enumerate(tracks)}
        partners: dict[int, int] = {}
        confirmed: dict[int, int | None] = {}
        for spot, number in self.numbers.items():
            column = spots.index(spot)
            if number.value in rows:
                row = rows[number.value]
                partners[row] = column
                # A match is the operator's if the operator has checked both of its ends.
                if number.is_confirmed and tracks[row].is_confirmed:
                    confirmed[column] = row
            elif number.is_confirmed and None not in rows:
                # A number that no track has is a new fruitlet's, unless some tracks have none yet.
                confirmed[column] = None

        predicted = [track.predict(day) for track in tracks]
        matching = match_visit(predicted, last.tag, self.survey, (day - since).days, confirmed)
        expected = sum(track.was_present(day) for track in tracks)
        is_checked = self.is_confirmed or bool(confirmed)
        fits = is_checked or is_same_cluster(matching, expected, self.survey)
        probabilities = matching.probabilities
        partners |= self._assign_by_geometry(tracks, probabilities, partners)

        for row, track in enumerate(tracks):
            if row not in partners:
                self._miss(track, day, matching.pose, probabilities[row].sum())
                continue
            column = partners[row]
            if not fits:
                confidence = 0.0
            elif column in confirmed:
                confidence = 1.0
            else:
                confidence = min(float(probabilities[row, column]), 1.0)
            self._see(track, day, spots[column], confidence)
        return [spots[column] for column in partners.values()], fits

    def _assign_by_geometry(
        self, tracks: Sequence[_OpenTrack], probabilities: F64, partners: Mapping[int, int]
    ) -> dict[int, int]:
        """Return the spot's index by the track's, for those that stored numbers leave free."""
        taken = {track.number for track in self.tracks}
        has_number = [track.number is not None for track in tracks]
        # A pair whose score is not positive is never matched.
        scores = probabilities - MIN_MATCH_PROBABILITY
        scores[list(partners)] = 0
        for column, spot in enumerate(self.survey.spots):
            number = self.numbers.get(spot)
            is_taken = number is not None and number.value in taken
            is_excluded = self.survey.is_corrected and spot not in self.survey.chosen
            if is_taken or is_excluded:
                scores[:, column] = 0
            elif number is not None:  # An earlier day that was imported late has no numbers yet.
                scores[has_number, column] = 0
        rows, columns = linear_sum_assignment(scores.clip(min=0), maximize=True)
        pairs = zip(rows, columns, strict=True)
        return {int(row): int(column) for row, column in pairs if scores[row, column] > 0}

    def _place_new(self, new: Sequence[Spot], day: date, sizes: Sequence[HandSize]) -> None:
        """Give each new spot a track that no view has shown so far, or else a new one.

        Such a track comes from calipers or from the operator. It is matched by today's size if it
        has one, and otherwise by size rank.
        """
        claimed = {number.value for number in self.numbers.values()}
        unplaced = {
            track.number: track
            for track in self.tracks
            if not (track.where or track.fall_probability or track.number in claimed)
        }
        unnumbered = [spot for spot in new if spot not in self.numbers]
        by_size = _pair_by_size(unnumbered, [each for each in sizes if each.number in unplaced])
        sized = {each.number for each in sizes}
        by_rank = [track for number, track in unplaced.items() if number not in sized]
        last_mm = {}
        for track in by_rank:
            _, last_size = track.find_last_size(day)
            last_mm[track] = last_size.diameter_mm or 0
        by_rank.sort(key=lambda track: -last_mm[track])

        for spot in new:
            if (number := self.numbers.get(spot)) is not None:
                track = self._get_track(number.value)
            elif spot in by_size:
                track = unplaced[by_size[spot]]
            elif by_rank:
                track = by_rank.pop(0)
            else:
                track = _OpenTrack()
                self.tracks.append(track)
            has_history = any(earlier < day for earlier in track.visits)
            is_confirmed = number is not None and number.is_confirmed
            is_guess = has_history and not is_confirmed
            self._see(track, day, spot, SIZE_RANK_CONFIDENCE if is_guess else 1.0)

    def _see(self, track: _OpenTrack, day: date, spot: Spot, confidence: float) -> None:
        """Extend a track with today's spot, given the probability that the match is right."""
        sighting = combine_views(spot.measurements, self.rule)
        size_mm = sighting.diameter_mm
        if not size_mm and track.where is not None:
            size_mm = track.where.diameter_mm
        by_hand = False
        if spot in self.numbers:
            track.number, by_hand = self.numbers[spot]
        track.membership = max(track.membership, self.survey.membership.get(spot, 0.0))
        if by_hand or self.is_confirmed:
            track.membership = 1.0
        if track.refs:  # The rate of a neighbor's fruitlet would be wrong, however well it matches.
            confidence *= track.membership
        track.visits[day] = TrackedVisit(
            replace(sighting, confidence=confidence),
            spot.refs,
            by_hand,
            camera_mm=sighting.diameter_mm,
        )
        track.where = Whereabouts(
            spot.center_mm, spot.covariance_mm2, size_mm or TYPICAL_DIAMETER_MM
        )
        track.fall_probability = 0.0
        track.looks = spot.looks

    def _miss(self, track: _OpenTrack, day: date, pose: Pose, match_probability: float) -> None:
        """Move an unmatched track into today's frame, and judge whether it has fallen."""
        assert track.where is not None
        center_mm = track.where.center_mm
        covariance = track.where.covariance_mm2
        covariance = pose.rotation @ covariance @ pose.rotation.T + BENT_SD_MM**2 * np.eye(3)
        covariance += pose.compute_error_mm2(center_mm)
        track.where = Whereabouts(pose.apply(center_mm), covariance, track.where.diameter_mm)
        missed = estimate_hiding_probability(track.where, self.survey)
        fallen = update_fall_probability(track.fall_probability, missed)
        track.fall_probability = fallen * max(1 - float(match_probability), 0.0)
        track.visits.setdefault(day, replace(_NOT_SEEN, fall_probability=track.fall_probability))

    def _limit_falls(self, tracks: Sequence[_OpenTrack], day: date) -> None:
        """Keep today's missing fruitlets from counting as fallen, because a new one has appeared.

        That may be one of them, or a sign that the whole cluster was matched in a wrong pose.
        """
        for track in tracks:
            today = track.visits[day]
            if not today.refs and track.was_present(day):
                track.fall_probability = min(track.fall_probability, UNCERTAIN_FALL)
                track.visits[day] = replace(today, fall_probability=track.fall_probability)

    def _rank(self, spot: Spot) -> tuple[int, bool, float]:
        """Order new spots by the view that first showed them, and then by decreasing size."""
        first = spot.detections[0]
        views = [view for view, _ in self.survey.poses]
        if spot.is_manual and first.fruitlet.cluster is None:
            # A fruit that only the operator found comes after those of all views.
            return len(views), False, self.survey.spots.index(spot)
        is_outside_target = all(each.id != first.fruitlet.id for each in first.view.target)
        size_mm = first.fruitlet.diameter_mm or 0.0
        return views.index(first.view), is_outside_target, -size_mm


def _pair_by_size(spots: Sequence[Spot], sizes: Sequence[HandSize]) -> dict[Spot, int]:
    """Return the number of the hand-sized fruitlet that each spot may be, the most alike first."""
    candidates = []
    for spot, size in product(spots, sizes):
        if size.wins and size.known_views.issuperset(ref.view for ref in spot.refs):
            continue  # The operator saw this spot, and measured another fruitlet.
        camera_mm = spot.sighting.diameter_mm
        difference = SAME_SIZE_FRACTION
        if camera_mm is not None:
            difference = abs(camera_mm / size.diameter_mm - 1)
        # A size that does not win is from a whole sheet, beside which there are no other fruitlets.
        if difference <= SAME_SIZE_FRACTION or not size.wins:
            candidates.append((difference, spot, size.number))
    pairs: dict[Spot, int] = {}
    for _, spot, number in sorted(candidates, key=lambda each: each[0]):
        if spot not in pairs and number not in pairs.values():
            pairs[spot] = number
    return pairs
