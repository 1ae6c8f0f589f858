"""Evaluation of sizing, tracking and speed against calipers (paper Tables 2 and 4)."""

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from datetime import date
from itertools import pairwise
from operator import add
from statistics import mean, median

from export.evaluate.paper.clusters import (
    NamedCluster,
    build_ground_truth_records,
    get_caliper_fruit,
)
from export.evaluate.paper.pairs import SizePair, group_by_day, pair_sizes
from export.evaluate.paper.sizes import SizeErrors, compute_size_errors, reportable_pct
from fieldcam.growth.rates import is_uncertain_match
from fieldcam.tracking.listing import collect_tracks, list_visits, select_known
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, Track, build_block_record
from fieldcam.types import BlockRecord, DetectionRef, FruitletRecord, Presence
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from fieldcam.workflows.evaluation.agreement import if_reportable

CALIPERS_S = 30.0
"""The time per cluster with calipers, as reported by growers (paper, "Fruitlet Sizing")."""
PersistPct = Callable[[BlockRecord], float | None]
"""A function that returns a block's predicted fruit set in percent, or None."""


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
        return AssociationScore(*map(add, astuple(self), astuple(other), strict=True))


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
        """The number of missing fruitlets correctly classified as fallen or as not seen."""
        return self.fallen + self.not_seen

    @property
    def right_pct(self) -> float | None:
        """The percentage of correct classifications, or None if there are too few cases."""
        return reportable_pct(self.right, self.cases)

    def __add__(self, other: FateScore) -> FateScore:
        return FateScore(*map(add, astuple(self), astuple(other), strict=True))


NO_FATES = FateScore(0, 0, 0, 0)


def score_association(cluster: NamedCluster, tracks: Sequence[Track]) -> AssociationScore:
    """Score the matches between each pair of consecutive visits.

    A match is correct if both fruitlets have the same name. It is not scored if neither has a name,
    or if a visit has no names or only unconfirmed ones.
    """
    days = [visit.day for visit in cluster.visits]
    confirmed = filter(cluster.unconfirmed.isdisjoint, pairwise(days))
    scores = [_score_days(cluster, tracks, one, other) for one, other in confirmed]
    return sum(scores, NO_MATCHES)


def score_fates(
    cluster: NamedCluster, tracks: Iterable[Track], truth: Mapping[str, FruitletRecord]
) -> FateScore:
    """Score how often missing fruitlets were correctly classified as fallen or hidden.

    Only absences whose fruit name and true state are known count. If a capture does show the fruit,
    the mistake is counted as an association error instead.
    """
    days = {visit.day for visit in cluster.visits}
    skipped = {(name, day) for day in days for name in cluster.seen_on(day)}
    return sum((_score_fate(track, cluster.names, truth, skipped) for track in tracks), NO_FATES)


def _score_days(
    cluster: NamedCluster, tracks: Iterable[Track], one: date, other: date
) -> AssociationScore:
    """Count the correct, made and possible fruitlet matches between two visit days."""
    possible = _sized_names(cluster, one) & _sized_names(cluster, other)
    named = {ref.view for ref in cluster.names}
    right = set()
    made = 0
    for track in tracks:
        ends = [track.visits.get(day) for day in (one, other)]
        refs = [v.refs for v in ends if v and v.sighting.presence is Presence.SIZED]
        if ends[1] and is_uncertain_match(ends[1].sighting):
            continue  # It gives no growth rate.
        names = [_lookup_names(here, cluster.names) for here in refs]
        judged = all(any(p.view in named for p in here) for here in refs)
        if len(refs) < 2 or not judged or not any(names):
            continue
        made += 1
        if len(names[0]) == 1 and names[0] == names[1]:
            right |= names[0] & possible
    return AssociationScore(len(right), made, len(possible))


def _score_fate(
    track: Track,
    names: Mapping[DetectionRef, str],
    truth: Mapping[str, FruitletRecord],
    skipped: Container[tuple[str, date]],
) -> FateScore:
    """Score one track's fallen-or-hidden decisions against the caliper records.

    `skipped` holds the (fruit name, day) pairs that are not scored.
    """
    score = NO_FATES
    fruit = None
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
    """Return a score that counts one fallen-or-hidden decision in its outcome category."""
    fell = true is Presence.FALLEN
    if predicted is Presence.FALLEN:
        return FateScore(int(fell), int(not fell), 0, 0)
    return FateScore(0, 0, int(not fell), int(fell))


def _sized_names(cluster: NamedCluster, day: date) -> set[str]:
    shown = cluster.seen_on(day)
    return {name for name, seen in shown.items() if any(s.diameter_mm is not None for s in seen)}


def _lookup_names(refs: Iterable[DetectionRef], names: Mapping[DetectionRef, str]) -> set[str]:
    return {names[ref] for ref in refs if ref in names}


@dataclass(frozen=True, slots=True)
class TrackingScore:
    """The accuracy of one association method, from matches to the forecast."""

    method: Association
    association: AssociationScore
    fates: FateScore
    persist_pct: float | None


@dataclass(frozen=True, slots=True)
class ResultSetScore:
    """The scores of one set of results."""

    name: str
    """A label, such as the stereo matcher."""
    pairs: tuple[SizePair, ...]
    by_day: Mapping[date, SizeErrors]
    all_days: SizeErrors
    unnamed: int
    """The number of target fruitlets that have no name in their capture."""
    known_persist_pct: float | None
    """The forecast with ground-truth association."""
    tracking: tuple[TrackingScore, ...]


@dataclass(frozen=True, slots=True)
class Timing:
    """Statistics of the time per cluster."""

    n: int
    mean_s: float
    median_s: float

    @property
    def times_faster(self) -> float | None:
        """The speedup over calipers."""
        return if_reportable(CALIPERS_S / self.median_s, self.n) if self.median_s else None


@dataclass(frozen=True, slots=True)
class Evaluation:
    """A comparison of the camera with calipers for one block."""

    block: str
    persist_pct: float | None
    """The caliper forecast, against which the camera forecasts are compared."""
    result_sets: tuple[ResultSetScore, ...]
    seconds: Mapping[str, Timing] = field(default_factory=dict)
    """The timings by activity."""
    simulated: bool = False
    notes: tuple[str, ...] = ()
    """Assumptions, and the reasons for any missing forecast."""
    withheld: tuple[str, ...] = ()
    """A note for each statistic that is withheld for lack of data."""


def score_results(
    name: str,
    clusters: Iterable[NamedCluster],
    calipers: BlockRecord,
    persist_pct: PersistPct,
    methods: Sequence[Association] = tuple(Association),
) -> ResultSetScore:
    """Score the camera's sizing, tracking and forecast against caliper measurements.

    Clusters are processed one at a time to save memory. `persist_pct` computes a block record's
    predicted fruit set, and `methods` lists the matching methods to compare.
    """
    known: list[FruitletRecord] = []
    visited: dict[int, dict[date, FruitletList]] = {}
    runs = [_Run(method) for method in methods]
    unnamed = 0
    for cluster in clusters:
        fruit = get_caliper_fruit(calipers, cluster.tag_id)
        known += build_ground_truth_records(cluster, fruit)
        visited[cluster.tag_id] = {
            visit.day: FruitletList(outcome=ScanOutcome.MEASURED) for visit in cluster.visits
        }
        unnamed += cluster.unnamed
        for run in runs:
            run.add(cluster, fruit)
    pairs = pair_sizes(known, calipers.fruitlets)
    block = replace(build_block_record(calipers.name, visited), fruitlets=tuple(known))
    return ResultSetScore(
        name,
        pairs,
        {day: compute_size_errors(of_day) for day, of_day in group_by_day(pairs).items()},
        compute_size_errors(pairs),
        unnamed,
        persist_pct(block),
        tuple(run.score(calipers.name, persist_pct) for run in runs),
    )


def aapd(persist_pct: float | None, truth_pct: float | None) -> float | None:
    """Return the absolute difference of predicted and true fruit set in percentage points.

    This equals the difference of the abscission (drop) rates. It is None if either value is None.
    """
    if persist_pct is None or truth_pct is None:
        return None
    return abs(persist_pct - truth_pct)


def summarize_times(times_s: Sequence[float]) -> Timing | None:
    """Summarize durations, or return None if there are none."""
    return Timing(len(times_s), mean(times_s), median(times_s)) if times_s else None


@dataclass(slots=True)
class _Run:
    """The running totals of one association method."""

    method: Association
    clusters: dict[int, dict[date, FruitletList]] = field(default_factory=dict)
    association: AssociationScore = NO_MATCHES
    fates: FateScore = NO_FATES

    def add(self, cluster: NamedCluster, truth: Mapping[str, FruitletRecord]) -> None:
        """Track one cluster with this run's matching method and add its scores to the totals."""
        lists = track_fruitlets(cluster.visits, self.method)
        # The paper scores the matches of every cluster, also those of an ambiguous last scan.
        last_day = cluster.visits[-1].day
        tracks = collect_tracks(select_known(lists) | {last_day: lists[last_day]})
        self.clusters[cluster.tag_id] = list_visits(lists)
        self.association += score_association(cluster, tracks)
        self.fates += score_fates(cluster, tracks, truth)

    def score(self, block: str, persist_pct: PersistPct) -> TrackingScore:
        """Return this matching method's total scores and the fruit set that it predicts."""
        record = build_block_record(block, self.clusters)
        return TrackingScore(self.method, self.association, self.fates, persist_pct(record))
