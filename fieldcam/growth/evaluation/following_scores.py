"""How well fruitlets are followed over visits, where their names are known."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import astuple, dataclass
from datetime import date
from itertools import pairwise
from operator import add

from fieldcam.growth.agreement import reportable_pct
from fieldcam.growth.evaluation.named import NamedCluster
from fieldcam.growth.places import Track
from fieldcam.values import FruitletRecord, FruitletRef, Presence


@dataclass(frozen=True, slots=True)
class AssociationScore:
    """Counts of matches between fruitlets that are sized on both of two visits."""

    right: int
    made: int
    possible: int

    @property
    def precision_pct(self) -> float | None:
        """The percentage of the matches made that are correct, or None if there are too few."""
        return reportable_pct(self.right, self.made)

    @property
    def recall_pct(self) -> float | None:
        """The percentage of the possible matches that were found, or None if there are too few."""
        return reportable_pct(self.right, self.possible)

    def __add__(self, other: AssociationScore) -> AssociationScore:
        return AssociationScore(*map(add, astuple(self), astuple(other)))


NO_MATCHES = AssociationScore(0, 0, 0)


@dataclass(frozen=True, slots=True)
class FateScore:
    """The confusion matrix of fallen versus not seen for missing fruitlets."""

    fallen: int
    """Correctly classified as fallen."""
    fallen_but_hangs: int
    not_seen: int
    """Classified as not seen, and in fact present."""
    not_seen_but_fell: int

    @property
    def cases(self) -> int:
        """The number of classified absences with a known ground truth."""
        return self.fallen + self.not_seen + self.fallen_but_hangs + self.not_seen_but_fell

    @property
    def right(self) -> int:
        """The number of correct classifications."""
        return self.fallen + self.not_seen

    @property
    def right_pct(self) -> float | None:
        """The percentage of correct classifications, or None if there are too few cases."""
        return reportable_pct(self.right, self.cases)

    def __add__(self, other: FateScore) -> FateScore:
        return FateScore(*map(add, astuple(self), astuple(other)))


NO_FATES = FateScore(0, 0, 0, 0)


def score_association(cluster: NamedCluster, tracks: Sequence[Track]) -> AssociationScore:
    """Score the matches between each pair of consecutive visits.

    A match is correct if both fruitlets have the same name. It is not scored if neither has a name,
    or if a visit's captures have no names at all.
    """
    days = [visit.day for visit in cluster.visits]
    scores = [_score_days(cluster, tracks, one, other) for one, other in pairwise(days)]
    return sum(scores, NO_MATCHES)


def score_fates(
    cluster: NamedCluster, tracks: Iterable[Track], truth: Mapping[str, FruitletRecord]
) -> FateScore:
    """Score the absences whose fruit name and true state are known.

    Positions outside every capture are skipped. If a capture does show the fruit, the mistake is
    counted as an association error instead.
    """
    days = {visit.day for visit in cluster.visits}
    skipped = {(name, day) for day in days for name in cluster.seen_on(day)} | cluster.out_of_sight
    return sum((_score_fate(track, cluster.names, truth, skipped) for track in tracks), NO_FATES)


def _score_days(
    cluster: NamedCluster, tracks: Iterable[Track], one: date, other: date
) -> AssociationScore:
    possible = _sized_names(cluster, one) & _sized_names(cluster, other)
    named = {ref.reading for ref in cluster.names}
    right, made = set(), 0
    for track in tracks:
        ends = [track.visits.get(day) for day in (one, other)]
        refs = [v.refs for v in ends if v and v.sighting.presence is Presence.SIZED]
        names = [_lookup_names(here, cluster.names) for here in refs]
        judged = all(any(p.reading in named for p in here) for here in refs)
        if len(refs) < 2 or not judged or not any(names):
            continue
        made += 1
        if len(names[0]) == 1 and names[0] == names[1]:
            right |= names[0] & possible
    return AssociationScore(len(right), made, len(possible))


def _score_fate(
    track: Track,
    names: Mapping[FruitletRef, str],
    truth: Mapping[str, FruitletRecord],
    skipped: Container[tuple[str, date]],
) -> FateScore:
    score, fruit = NO_FATES, None
    for day, visit in sorted(track.visits.items(), key=lambda entry: entry[0]):
        if visit.refs:
            here = _lookup_names(visit.refs, names)
            fruit = truth.get(here.pop()) if len(here) == 1 else None
            continue
        if fruit is None or (fruit.fruitlet, day) in skipped:
            continue
        known = fruit.sightings.get(day)
        if known is not None and known.presence is not Presence.NOT_SEEN:
            score += _score_absence(visit.sighting.presence, known.presence)
    return score


def _score_absence(predicted: Presence, true: Presence) -> FateScore:
    fell = true is Presence.FALLEN
    if predicted is Presence.FALLEN:
        return FateScore(int(fell), int(not fell), 0, 0)
    return FateScore(0, 0, int(not fell), int(fell))


def _sized_names(cluster: NamedCluster, day: date) -> set[str]:
    shown = cluster.seen_on(day)
    return {name for name, seen in shown.items() if any(s.diameter_mm is not None for s in seen)}


def _lookup_names(refs: Iterable[FruitletRef], names: Mapping[FruitletRef, str]) -> set[str]:
    return {names[ref] for ref in refs if ref in names}
