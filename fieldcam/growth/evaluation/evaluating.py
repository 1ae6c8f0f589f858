"""Evaluation of sizing, tracking and speed against calipers (paper Tables 2 and 4)."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from statistics import mean, median

from fieldcam.growth.agreement import if_reportable
from fieldcam.growth.evaluation.following_scores import (
    NO_FATES,
    NO_MATCHES,
    AssociationScore,
    FateScore,
    score_association,
    score_fates,
)
from fieldcam.growth.evaluation.named import (
    NamedCluster,
    build_ground_truth_records,
    get_caliper_fruit,
)
from fieldcam.growth.evaluation.sizing import SizePair, SizingScore, pair_sizes, score_sizes
from fieldcam.growth.from_tracks import TrackedCluster, build_block_record, make_tracked_cluster
from fieldcam.growth.places import Association
from fieldcam.growth.tracking import track_fruitlets
from fieldcam.values import BlockRecord, FruitletRecord

CALIPERS_S = 30.0
"""The time per cluster with calipers, as reported by growers (paper, "Fruitlet Sizing")."""
PersistPct = Callable[[BlockRecord], float | None]
"""A function that returns a block's predicted fruit set in percent, or None."""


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
    by_day: Mapping[date, SizingScore]
    all_days: SizingScore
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
    """Score a set of results, processing one cluster at a time to save memory."""
    known: list[FruitletRecord] = []
    photographed: list[TrackedCluster] = []
    runs = [_Run(method) for method in methods]
    unnamed = 0
    for cluster in clusters:
        fruit = get_caliper_fruit(calipers, cluster.tag_id)
        known += build_ground_truth_records(cluster, fruit)
        photographed.append(make_tracked_cluster(cluster.tag_id, cluster.visits, ()))
        unnamed += cluster.unnamed
        for run in runs:
            run.add(cluster, fruit)
    pairs = pair_sizes(known, calipers.fruitlets)
    block = replace(build_block_record(calipers.name, photographed), fruitlets=tuple(known))
    return ResultSetScore(
        name,
        pairs,
        {day: score_sizes([p for p in pairs if p.day == day]) for day in _days(pairs)},
        score_sizes(pairs),
        unnamed,
        persist_pct(block),
        tuple(run.score(calipers.name, persist_pct) for run in runs),
    )


def aapd(persist_pct: float | None, truth_pct: float | None) -> float | None:
    """Return the absolute difference of two abscission rates in percentage points."""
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
    clusters: list[TrackedCluster] = field(default_factory=list)
    association: AssociationScore = NO_MATCHES
    fates: FateScore = NO_FATES

    def add(self, cluster: NamedCluster, truth: Mapping[str, FruitletRecord]) -> None:
        tracks = track_fruitlets(cluster.visits, self.method, cluster.annotations)
        self.clusters.append(make_tracked_cluster(cluster.tag_id, cluster.visits, tracks))
        self.association += score_association(cluster, tracks)
        self.fates += score_fates(cluster, tracks, truth)

    def score(self, block: str, persist_pct: PersistPct) -> TrackingScore:
        record = build_block_record(block, self.clusters)
        return TrackingScore(self.method, self.association, self.fates, persist_pct(record))


def _days(pairs: Iterable[SizePair]) -> list[date]:
    return sorted({pair.day for pair in pairs})
