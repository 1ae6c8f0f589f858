"""Checks of a forecast's reliability, which yield the warnings of `fieldcam.growth.warnings`."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from itertools import pairwise
from statistics import median

from fieldcam.growth import untagged, warnings
from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.intervals import visits_between
from fieldcam.growth.rates import PLAUSIBLE_MM_PER_DAY, REFERENCE_COUNT, GrowthFlag, find_endpoints
from fieldcam.growth.recommendation import MAX_NOT_SEEN, MIN_START_MM, SPRAY_ACTS_AFTER_DAYS
from fieldcam.growth.typos import SizeKey, Typo
from fieldcam.growth.untagged import MIN_WALK_GAP_DAYS, SizeForecast
from fieldcam.growth.visits import (
    EARLIEST_YEAR,
    MAX_INTERVAL,
    MAX_SEASON,
    MIN_DAYS,
    BlockVisit,
    group_visits,
)
from fieldcam.growth.warnings import ForecastWarning
from fieldcam.types import (
    BlankMeaning,
    BlockRecord,
    FruitletRecord,
    Presence,
    SizeSource,
    SprayRecord,
)

MAX_SHRUNK_MM = 1.0
"""A larger shrinkage of a cluster's median fruitlet exceeds any measurement error."""
MIN_FRUITLETS = 2
"""The minimum number of fruitlets for a conclusion about a whole cluster."""
CHANCE_MATCH_FRACTION = 0.25
"""If two visits share at most this fraction of a cluster's fruitlets, the matches may be chance."""
PresentByVisit = Mapping[BlockVisit, frozenset[str]]
"""The names of a cluster's fruitlets that were seen, by visit."""
RECOMMENDED_CLUSTERS = 50
MAX_APART_POINTS = 3.0
MIN_GROUP_FRACTION = 0.05
"""A group with a smaller fraction of the second walk's fruitlets counts as absent."""


def tag_warnings(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about tags that may have moved, and clusters that may not have been measured.

    A moved tag shows different fruitlets. Blank table cells can mean either fallen or not measured.
    """
    if shrunk := tuple(tag for tag, each in forecast.by_tag.items() if _has_shrunk(each)):
        yield warnings.MixedUpClusters(shrunk)
    start, end = forecast.start, forecast.end
    if emptied := tuple(_find_emptied_clusters(forecast)):
        yield warnings.EmptiedClusters(emptied, start, end, forecast.block.source)
    if unmatched := _find_wrong_cluster_visits(forecast):
        yield warnings.OtherClusters(unmatched)
    ended = tuple(sorted({*emptied, *(start.clusters - end.clusters)}))
    begun = tuple(sorted(end.clusters - start.clusters))
    if ended and begun:
        yield warnings.TagsChanged(begun, ended, end)


def _find_wrong_cluster_visits(forecast: Forecast) -> tuple[tuple[int, BlockVisit], ...]:
    """Return the (tag, visit) pairs whose photos may show a neighboring cluster.

    The result is empty for caliper data, where this cannot happen.
    """
    if forecast.block.source is not SizeSource.CAMERA:
        return ()
    return tuple(
        (tag, visit)
        for tag, present in _collect_present(forecast).items()
        for visit in _find_unmatched_visits(present)
    )


def _collect_present(forecast: Forecast) -> Mapping[int, PresentByVisit]:
    """Return the fruitlets present by tag and visit, up to the end of the interval."""
    clusters: dict[int, dict[BlockVisit, frozenset[str]]] = {}
    visits = [visit for visit in group_visits(forecast.block) if visit.first <= forecast.end.first]
    for each in forecast.block.fruitlets:
        of_tag = clusters.setdefault(each.tag_id, {})
        for visit in visits:
            seen = visit.sighting(each)
            if seen is not None and seen[1].presence in (Presence.SIZED, Presence.SEEN):
                of_tag[visit] = of_tag.get(visit, frozenset()) | {each.fruitlet}
    return clusters


def _find_unmatched_visits(present: PresentByVisit) -> list[BlockVisit]:
    """Return the visits to a cluster that share almost no fruitlets with any other visit.

    Visits with too few fruitlets are ignored. If all visits are unmatched, the first is assumed to
    be right and omitted.
    """
    several = {visit: names for visit, names in present.items() if len(names) >= MIN_FRUITLETS}
    unmatched = [
        visit
        for visit, names in several.items()
        if all(_has_little_overlap(names, several[other]) for other in several if other != visit)
    ]
    return (
        sorted(unmatched, key=lambda visit: visit.first)[1:]
        if len(unmatched) == len(several)
        else unmatched
    )


def _has_little_overlap(some: frozenset[str], others: frozenset[str]) -> bool:
    """Return whether two sets of fruitlets share no more than chance matches would."""
    return len(some & others) <= CHANCE_MATCH_FRACTION * min(len(some), len(others))


def _has_shrunk(fruitlets: Sequence[FruitletForecast]) -> bool:
    """Return whether a cluster's fruitlets shrank too much to be the same fruitlets."""
    grown_mm = [each.growth.grown_mm for each in fruitlets if each.growth is not None]
    shrunk = sum(GrowthFlag.SHRUNK in each.flags for each in fruitlets)
    half = max(MIN_FRUITLETS, len(grown_mm) / 2)
    return shrunk >= half or bool(grown_mm and median(grown_mm) < -MAX_SHRUNK_MM)


def _find_emptied_clusters(forecast: Forecast) -> list[int]:
    """Return the tags of clusters that had several fruitlets at the start and lost all."""
    return [
        tag
        for tag, fruitlets in forecast.by_tag.items()
        if len(hung := [each for each in fruitlets if _was_sized_at_start(each, forecast)])
        >= MIN_FRUITLETS
        and all(each.state is FruitletState.FALLEN for each in hung)
    ]


def _was_sized_at_start(each: FruitletForecast, forecast: Forecast) -> bool:
    """Return whether a fruitlet has a diameter on the earlier of the forecast's visits."""
    sighting = forecast.start.sighting(each.fruitlet)
    return sighting is not None and sighting[1].diameter_mm is not None


def find_warnings(
    forecast: Forecast,
    sprays: Sequence[SprayRecord] = (),
    by_size_order: Forecast | None = None,
    today: date | None = None,
) -> tuple[ForecastWarning, ...]:
    """Return all warnings about a forecast.

    `by_size_order` is the same forecast with fruitlets matched by size rank. `today` is the current
    date, or None for a simulated season.
    """
    return (
        *warn_implausible_dates(forecast.block.visits, today),
        *_warn_too_early(forecast),
        *_warn_small_sample(forecast),
        *_warn_missing_data(forecast),
        *_warn_late_additions(forecast),
        *_warn_implausible_reference(forecast),
        *_warn_flagged_fruitlets(forecast),
        *tag_warnings(forecast),
        *spray_warnings(forecast.end, sprays),
        *(() if by_size_order is None else _warn_size_order_mismatch(forecast, by_size_order)),
    )


def warn_implausible_dates(
    days: Sequence[date], today: date | None = None
) -> Iterator[ForecastWarning]:
    """Yield warnings about implausible dates, given in ascending order."""
    if today is not None and (later := tuple(day for day in days if day > today)):
        yield warnings.FutureDates(later, today)
    if early := tuple(day for day in days if day.year < EARLIEST_YEAR):
        yield warnings.OddYear(early)
    for before, after in pairwise(days):
        if after - before > MAX_SEASON:
            yield warnings.TwoSeasons(before, after)
        elif after - before > MAX_INTERVAL:
            yield warnings.LongInterval(before, after)


def _warn_too_early(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn if the visits are too close together or the fruitlets were too small."""
    if forecast.days < MIN_DAYS:
        yield warnings.ShortInterval(forecast.days)
    if (start_mm := forecast.mean_start_mm) < MIN_START_MM:
        yield warnings.SmallFruitlets(start_mm)
    if forecast.start.first == group_visits(forecast.block)[0].first:
        yield warnings.FirstInterval()


def _warn_small_sample(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn if there are too few clusters or growth rates, or many fruitlets were not seen."""
    clusters, counts = len(group_visits(forecast.block)[0].clusters), forecast.counts
    if clusters < RECOMMENDED_CLUSTERS:
        yield warnings.FewClusters(clusters, RECOMMENDED_CLUSTERS)
    if forecast.reference.n < REFERENCE_COUNT:
        yield warnings.FewFruitlets(forecast.reference.n)
    if counts.not_seen > MAX_NOT_SEEN * counts.initial:
        yield warnings.ManyNotSeen(counts.not_seen, counts.initial)


def _warn_missing_data(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about skipped clusters and unanalyzed, undecided or differently analyzed photos."""
    initial = group_visits(forecast.block)[0].clusters
    missed = {
        visit: count
        for visit in (forecast.start, forecast.end)
        if (count := len(initial - visit.clusters))
    }
    if missed:
        yield warnings.ClustersMissed(len(initial), missed)
    yield from capture_warnings(forecast.block)
    if forecast.block.analyzed_differently:
        yield warnings.AnalyzedDifferently(forecast.block.analyzed_differently)
    if mixed := {
        each.fruitlet.tag_id for each in forecast.fruitlets if _mixes_instruments(each, forecast)
    }:
        yield warnings.MixedInstruments(len(mixed))


def _mixes_instruments(each: FruitletForecast, forecast: Forecast) -> bool:
    """Return whether a fruitlet's growth rate compares a camera size with a caliper size."""
    block = forecast.block
    if each.growth is None or not block.by_other_source:
        return False
    ends = find_endpoints(each.fruitlet, visits_between(block, forecast.start, forecast.end))
    return len({(each.fruitlet.tag_id, end[0]) in block.by_other_source for end in ends if end}) > 1


def capture_warnings(block: BlockRecord) -> Iterator[ForecastWarning]:
    """Yield warnings about captures that are excluded from the forecast."""
    if block.unanalyzed:
        yield warnings.UnanalyzedCaptures(block.unanalyzed)
    if block.undecided:
        yield warnings.UndecidedCaptures(block.undecided)


def _warn_late_additions(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about clusters or fruitlets that first appear after the first visit.

    Late fruitlets are normal for a camera, so they are only reported for a caliper table.
    """
    first = group_visits(forecast.block)[0]
    if added := (forecast.start.clusters | forecast.end.clusters) - first.clusters:
        yield warnings.ClustersAdded(len(added))
    late = tuple(
        each.fruitlet
        for each in forecast.fruitlets
        if each.state is FruitletState.NEW and each.fruitlet.tag_id in first.clusters
    )
    if late and forecast.block.source is SizeSource.CALIPERS:
        yield warnings.NoFirstSize(first, late)


def _warn_implausible_reference(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn if the growth rate of the fastest fruitlets is outside the plausible range."""
    low, high = PLAUSIBLE_MM_PER_DAY
    rate = forecast.reference.rate_mm_per_day
    if not low <= rate <= high:
        yield warnings.OddReference(rate)


def _warn_flagged_fruitlets(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about fruitlets that grew too fast, shrank or may be mismatched between visits."""
    too_fast = _find_flagged(forecast, GrowthFlag.GROWTH, FruitletState.IGNORED)
    shrunk = _find_flagged(forecast, GrowthFlag.SHRUNK, FruitletState.ABSCISE)
    if too_fast or shrunk:
        yield warnings.OddGrowth(too_fast, shrunk)
    if uncertain := _find_flagged(forecast, GrowthFlag.MATCH):
        yield warnings.UncertainMatches(uncertain)


def _find_flagged(
    forecast: Forecast, flag: GrowthFlag, state: FruitletState | None = None
) -> tuple[FruitletRecord, ...]:
    """Return the fruitlets with a flag, optionally only those in one state."""
    return tuple(
        each.fruitlet
        for each in forecast.fruitlets
        if flag in each.flags and state in (None, each.state)
    )


def find_last_spray(sprays: Sequence[SprayRecord], until: date) -> SprayRecord | None:
    """Return the last spray on or before a day, or None if there was none."""
    past = [spray for spray in sprays if spray.sprayed_on <= until]
    return max(past, key=lambda spray: spray.sprayed_on, default=None)


def spray_warnings(end: BlockVisit, sprays: Sequence[SprayRecord]) -> Iterator[ForecastWarning]:
    """Warn about sprays whose effect was not yet visible on `end`, the later of two visits."""
    spray = find_last_spray(sprays, end.first)
    days = None if spray is None else (end.first - spray.sprayed_on).days
    if days is not None and days < SPRAY_ACTS_AFTER_DAYS:
        yield warnings.SoonAfterSpray(days, end)
    if since := {each.sprayed_on for each in sprays if each.sprayed_on > end.days[-1]}:
        yield warnings.SprayedSince(tuple(sorted(since)), end)


def _warn_size_order_mismatch(forecast: Forecast, other: Forecast) -> Iterator[ForecastWarning]:
    """Warn if `other`, the forecast with fruitlets matched by size rank, differs widely."""
    if forecast.set_pct is None or other.set_pct is None:
        return
    if abs(forecast.set_pct - other.set_pct) > MAX_APART_POINTS:
        yield warnings.SizeOrderDiffers(forecast.set_pct, other.set_pct)


def blank_warnings(
    forecast: Forecast, others: Mapping[BlankMeaning, Forecast]
) -> Iterator[ForecastWarning]:
    """Warn if another interpretation of a table's blank cells changes the fruit set."""
    for meaning, other in others.items():
        if other.set_pct is None or forecast.set_pct is None:
            continue
        if round(other.set_pct) != round(forecast.set_pct):
            yield warnings.AmbiguousBlanks(forecast.set_pct, meaning, other.set_pct)


def typo_warnings(typos: Sequence[Typo], cells: Mapping[SizeKey, str]) -> Iterator[ForecastWarning]:
    """Yield a warning that names the cell of each size that was excluded as mistyped."""
    for typo in typos:
        yield warnings.SuspectedTypo(typo, cells[typo.size.key])


def find_untagged_warnings(found: SizeForecast) -> Iterator[ForecastWarning]:
    """Yield warnings about the reliability of the size distribution method."""
    recommended = untagged.RECOMMENDED_CLUSTERS
    walks = (found.before, found.after)
    if few := {each.day: each.sized for each in walks if each.sized < recommended}:
        yield warnings.FewClustersBySizes(few, recommended)
    if found.days < MIN_WALK_GAP_DAYS:
        yield warnings.LessThanAWeek(found.days)
    if (start_mm := float(found.before.diameters_mm.mean())) < MIN_START_MM:
        yield warnings.SmallAtFirstWalk(start_mm)
    if found.slow_fraction > 1 - MIN_GROUP_FRACTION:
        yield warnings.NoFastGroup()
    elif found.slow_fraction < MIN_GROUP_FRACTION:
        yield warnings.NoSlowGroup()
    elif found.undecided and found.days >= MIN_WALK_GAP_DAYS:
        yield warnings.GroupsNotApart()
