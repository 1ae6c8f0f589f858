"""The Fruitlet Growth Model, which predicts which fruitlets of a block will persist.

As in Greene et al. 2013 and the paper's "Growth Rate Tracking", a fruitlet persists if it grows
faster than half the mean rate of the block's 20 fastest fruitlets.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from statistics import mean, median

import numpy as np

from fieldcam.errors import InputError
from fieldcam.growth.bootstrap import (
    Bootstrap,
    Interval,
    interval90,
    resample,
    widen_to_one_cluster,
)
from fieldcam.growth.intervals import (
    FruitletInterval,
    Key,
    select_reference_growth,
    summarize_interval,
)
from fieldcam.growth.rates import (
    MAX_MM_PER_DAY,
    NOISE,
    REFERENCE_COUNT,
    Growth,
    GrowthFlag,
    Reference,
    is_present,
    mean_of_fastest,
)
from fieldcam.growth.visits import BlockVisit, find_visit, group_visits, iter_intervals
from fieldcam.types import BlockRecord, FruitletRecord, SizeSource


class FruitletState(StrEnum):
    """The model's classification of a fruitlet."""

    PERSIST = "persist"
    ABSCISE = "abscise"
    """Still on the tree but predicted to drop."""
    FALLEN = "fallen"
    NOT_SEEN = "not_seen"
    """It has no growth rate, and is not known to have fallen."""
    NEW = "new"
    """Not an initial fruitlet.

    It has no caliper size on the block's first visit or, for a camera, its cluster was tagged
    later.
    """
    IGNORED = "ignored"
    """Not an initial fruitlet.

    It has an outlier or impossible growth or, for calipers, no size by the start of the interval.
    """


MAX_IMPUTED_CLUSTERS = 0.05
"""Clusters that could not be judged are imputed like single missing fruitlets, up to this fraction
of the fruitlets. Imputation ignores the drop before the interval, so more of them would shift the
confidence interval upward; then they are left out of it."""
_JUDGED = (FruitletState.PERSIST, FruitletState.ABSCISE, FruitletState.FALLEN)


@dataclass(frozen=True, slots=True)
class FruitletForecast:
    """The prediction for one fruitlet."""

    fruitlet: FruitletRecord
    growth: Growth | None
    """None unless it has two usable sizes."""
    state: FruitletState
    flags: tuple[GrowthFlag, ...] = ()
    missing: bool = False
    """Whether the last visit's photos of its cluster show neither it nor that it has fallen."""
    fallen: bool = False
    """Whether it has fallen. Unlike `state`, this also applies to new and ignored fruitlets."""

    @property
    def rate_mm_per_day(self) -> float | None:
        """The growth rate, or None if either size is unknown."""
        return None if self.growth is None else self.growth.rate_mm_per_day

    @property
    def sizes_mm(self) -> Mapping[date, float]:
        """The diameters by date."""
        seen_on = self.fruitlet.seen_on
        return {day: seen.diameter_mm for day, seen in seen_on if seen.diameter_mm is not None}

    @property
    def sds_mm(self) -> Mapping[date, float]:
        """The known standard deviations of the diameters, by date."""
        return {day: seen.sd_mm for day, seen in self.fruitlet.seen_on if seen.sd_mm is not None}


@dataclass(frozen=True, slots=True)
class Counts:
    """The numbers of a block's or cluster's initial fruitlets in each state."""

    initial: int
    persist: int
    abscise: int
    """Includes the fallen fruitlets."""
    fallen: int
    not_seen: int

    @property
    def judged(self) -> int:
        """The number of initial fruitlets that the model could classify."""
        return self.initial - self.not_seen

    @property
    def set_pct(self) -> float | None:
        """The percentage of classified fruitlets that persist, or None if there are none."""
        return 100.0 * self.persist / self.judged if self.judged else None


@dataclass(frozen=True, slots=True)
class Forecast:
    """The predicted fruit set of a block from its growth between two visits."""

    block: BlockRecord
    start: BlockVisit
    end: BlockVisit
    days: float
    """The median number of days between a fruitlet's two sizes."""
    reference: Reference
    counts: Counts
    fruitlets: tuple[FruitletForecast, ...]
    resampled: Bootstrap

    @property
    def set_pct(self) -> float | None:
        """The predicted fruit set; None if none of the initial fruitlets could be judged."""
        return self.counts.set_pct

    @property
    def mean_start_mm(self) -> float:
        """The mean diameter on the earlier visit of the fruitlets that have a growth rate."""
        return mean(each.growth.start_mm for each in self.fruitlets if each.growth is not None)

    @property
    def ignored(self) -> int:
        """The number of initial fruitlets that were excluded because of unusable sizes."""
        return sum(each.state is FruitletState.IGNORED for each in self.fruitlets)

    @property
    def missing_factor(self) -> float:
        """The factor by which the fruit set shrinks if no missing fruitlet persists."""
        return compute_missing_factor(self.fruitlets)

    @property
    def measurement_interval90_pct(self) -> Interval | None:
        """The 90% interval from measurement error and missing fruitlets, for the tagged clusters.

        This validates the error model. It is too narrow to decide anything about a block.
        """
        if self.set_pct is None:
            return None
        return interval90(self.resampled.set_of_tagged_pct, self.set_pct, self.missing_factor)

    @property
    def interval90_pct(self) -> Interval | None:
        """The 90% confidence interval of the whole block's fruit set.

        It includes measurement error, missing fruitlets and the sampling of clusters, and is None
        if fewer than two clusters could be judged.
        """
        measurement = self.measurement_interval90_pct
        if self.set_pct is None or measurement is None or self.judged_clusters < 2:
            return None
        low, high = interval90(self.resampled.set_of_trees_pct, self.set_pct, self.missing_factor)
        both = min(low, measurement[0]), max(high, measurement[1])
        return widen_to_one_cluster(both, self.set_pct, 100.0, self.judged_clusters)

    @property
    def by_tag(self) -> Mapping[int, Sequence[FruitletForecast]]:
        """The fruitlets of each cluster."""
        clusters: dict[int, list[FruitletForecast]] = {}
        for each in self.fruitlets:
            clusters.setdefault(each.fruitlet.tag_id, []).append(each)
        return clusters

    @property
    def judged_clusters(self) -> int:
        """The number of clusters with at least one classified initial fruitlet."""
        return count_judged_clusters(self.fruitlets)


def compute_forecast(block: BlockRecord, start: date, end: date) -> Forecast:
    """Compute the forecast from two visits, each identified by one of its days.

    Raises:
        InputError: If the visits do not exist or no fruitlet has a growth rate between them.
    """
    before, after = find_visit(block, start), find_visit(block, end)
    if before.first >= after.first:
        raise InputError(
            f"The visit on {after.first} is not later than the visit on {before.first}."
        )
    summary = summarize_interval(block, before, after)
    if not _has_growth(summary):
        raise InputError(_explain_no_growth(block, summary, before, after))
    return _build_forecast(block, before, after, summary)


def compute_trend(block: BlockRecord) -> tuple[Forecast, ...]:
    """Compute one forecast per visit, each from the growth since a suitable earlier visit.

    Visits that give no growth rates or no fruit set are omitted.
    """
    forecasts = []
    for start, end in iter_intervals(group_visits(block)):
        summary = summarize_interval(block, start, end)
        if _has_growth(summary):
            forecasts.append(_build_forecast(block, start, end, summary))
    return tuple(each for each in forecasts if each.set_pct is not None)


def _has_growth(summary: Sequence[FruitletInterval]) -> bool:
    """Return whether any fruitlet has a growth rate between the two visits."""
    return any(each.growth is not None for each in summary)


def _build_forecast(
    block: BlockRecord, before: BlockVisit, after: BlockVisit, summary: Sequence[FruitletInterval]
) -> Forecast:
    """Classify each fruitlet by its growth between two visits and build the forecast.

    `summary` holds each fruitlet's growth and status from `before` to `after`. It is resampled for
    the confidence intervals.
    """
    growth = [each.growth for each in summary if each.growth is not None]
    resampled = resample(summary, NOISE[block.source])
    rates = np.array([each.rate_mm_per_day for each in select_reference_growth(summary)])
    reference = _build_reference(block.source, rates, resampled)
    fruitlets = tuple(_predict_fruitlet(each, reference.cutoff_mm_per_day) for each in summary)
    sampled = {each.fruitlet.tag_id for each in fruitlets if each.state in _JUDGED}
    in_sample = [each for each in summary if each.fruitlet.tag_id in sampled]
    if len(in_sample) < (1 - MAX_IMPUTED_CLUSTERS) * len(summary) and _has_growth(in_sample):
        resampled = resample(in_sample, NOISE[block.source])
    return Forecast(
        block,
        before,
        after,
        days=median(each.days for each in growth),
        reference=reference,
        counts=count_states(fruitlets),
        fruitlets=fruitlets,
        resampled=resampled,
    )


def count_judged_clusters(fruitlets: Sequence[FruitletForecast]) -> int:
    """Count the clusters with an initial fruitlet that persists, abscises or has fallen."""
    return len({each.fruitlet.tag_id for each in fruitlets if each.state in _JUDGED})


def count_states(fruitlets: Sequence[FruitletForecast]) -> Counts:
    """Count fruitlets by state, excluding new and ignored ones."""
    states = Counter(each.state for each in fruitlets)
    fallen, not_seen = states[FruitletState.FALLEN], states[FruitletState.NOT_SEEN]
    abscise = states[FruitletState.ABSCISE] + fallen
    initial = states[FruitletState.PERSIST] + abscise + not_seen
    return Counts(initial, states[FruitletState.PERSIST], abscise, fallen, not_seen)


def compute_fruitlets_per_cluster(fruitlets: Sequence[FruitletForecast]) -> float:
    """Return the mean number of fruitlets in the clusters that have an initial fruitlet.

    A cluster that was tagged later had already lost some of its fruitlets, so the fruit set does
    not apply to its count. At least one fruitlet must be initial.
    """
    tags = _find_initial_tags(fruitlets)
    return sum(each.fruitlet.tag_id in tags for each in fruitlets) / len(tags)


def _find_initial_tags(fruitlets: Sequence[FruitletForecast]) -> set[int]:
    return {each.fruitlet.tag_id for each in fruitlets if each.state is not FruitletState.NEW}


def select_unjudged(fruitlets: Sequence[FruitletForecast]) -> list[FruitletForecast]:
    """Return the fruitlets that count toward the crop load but that the fruit set leaves out."""
    tags = _find_initial_tags(fruitlets)
    return [
        each for each in fruitlets if each.state not in _JUDGED and each.fruitlet.tag_id in tags
    ]


def estimate_persistence(forecast: Forecast) -> dict[Key, float]:
    """Estimate the probability of persisting for the fruitlets that the fruit set leaves out.

    The fruit set keeps every fallen fruitlet, so it is too low if many survivors lack a growth
    rate. Each survivor instead gets the fruit set of the fruitlets that were present when it was
    last seen. A caliper table records each drop, so its unmeasured fruitlets count as present.

    Returns:
        Probabilities from 0 to 1, by tag and fruitlet name. Skipped clusters are omitted, and so
        are fruitlets that a camera saw on neither visit.
    """
    by_calipers = forecast.block.source is SizeSource.CALIPERS
    visited = forecast.start.clusters & forecast.end.clusters
    set_of_end_pct, set_of_start_pct = (
        count_states(
            [each for each in forecast.fruitlets if is_present(visit.sighting(each.fruitlet))]
        ).set_pct
        for visit in (forecast.end, forecast.start)
    )
    probabilities = {}
    for each in select_unjudged(forecast.fruitlets):
        set_pct: float | None = None
        if each.fallen:
            set_pct = 0.0
        elif by_calipers or is_present(forecast.end.sighting(each.fruitlet)):
            set_pct = set_of_end_pct
        elif is_present(forecast.start.sighting(each.fruitlet)):
            set_pct = set_of_start_pct
        if set_pct is not None and each.fruitlet.tag_id in visited:
            probabilities[each.fruitlet.tag_id, each.fruitlet.fruitlet] = set_pct / 100
    return probabilities


def impute_persisting(
    fruitlets: Sequence[FruitletForecast], persistence: Mapping[Key, float]
) -> tuple[float, int]:
    """Return the expected number of persisting fruitlets, and the number that it is out of.

    Args:
        fruitlets: All fruitlets of a forecast, or those of one tree.
        persistence: The result of `estimate_persistence` for the whole block.
    """
    counts = count_states(fruitlets)
    keys = ((each.fruitlet.tag_id, each.fruitlet.fruitlet) for each in fruitlets)
    imputed = [persistence[key] for key in keys if key in persistence]
    return sum(imputed, float(counts.persist)), counts.judged + len(imputed)


def compute_missing_factor(fruitlets: Sequence[FruitletForecast]) -> float:
    """Return the factor by which the fruit set shrinks if no missing fruitlet persists."""
    judged, missing = count_states(fruitlets).judged, sum(each.missing for each in fruitlets)
    return judged / (judged + missing) if judged else 1.0


def _build_reference(source: SizeSource, rates: np.ndarray, resampled: Bootstrap) -> Reference:
    """Compute the reference growth rate, the mean of the fastest-growing fruitlets.

    It is corrected for measurement error only for a camera, because growers' spreadsheets and the
    trials behind the 50% cutoff use uncorrected caliper sizes. With too few rates to select the
    fastest, there is no selection bias to correct.
    """
    measured, corrected = mean_of_fastest(rates), resampled.reference_mm_per_day
    chosen = source is SizeSource.CAMERA and len(rates) >= REFERENCE_COUNT
    used = corrected if chosen else measured
    return Reference(min(REFERENCE_COUNT, len(rates)), used, measured, corrected)


def _predict_fruitlet(summary: FruitletInterval, cutoff_mm_per_day: float) -> FruitletForecast:
    """Return a fruitlet's predicted state, such as persisting, given the growth cutoff."""
    state = _classify(summary, cutoff_mm_per_day)
    return FruitletForecast(
        summary.fruitlet, summary.growth, state, summary.flags, summary.missing, summary.fallen
    )


def _classify(summary: FruitletInterval, cutoff_mm_per_day: float) -> FruitletState:
    """Return a fruitlet's predicted state: it persists if it grew faster than the cutoff.

    New, ignored, fallen and unmeasured fruitlets get their own states.
    """
    if summary.new:
        return FruitletState.NEW
    if summary.ignored:
        return FruitletState.IGNORED
    if summary.fallen:
        return FruitletState.FALLEN
    if summary.growth is None:
        return FruitletState.NOT_SEEN
    persists = summary.growth.rate_mm_per_day > cutoff_mm_per_day
    return FruitletState.PERSIST if persists else FruitletState.ABSCISE


def _explain_no_growth(
    block: BlockRecord, summary: Sequence[FruitletInterval], start: BlockVisit, end: BlockVisit
) -> str:
    """Return an error message on why no fruitlet has a usable rate between two visits."""
    if any(GrowthFlag.GROWTH in each.flags for each in summary):
        return (
            f"All fruitlets of block {block.name} with sizes on both {start} and {end} grew"
            f" more than {MAX_MM_PER_DAY} mm/day. Check that the sizes are in mm and the"
            " dates are right."
        )
    fallen = sum(each.fallen for each in summary)
    all_fell = f"all {fallen} have dropped"
    some = f"{fallen} of {len(summary)} have dropped, and the others were not seen or not sized"
    return (
        f"No fruitlet of block {block.name} has sizes on both {start} and {end}:"
        f" {all_fell if summary and fallen == len(summary) else some}."
    )


@dataclass(frozen=True, slots=True)
class UncertainMatch:
    """A fruitlet whose match with earlier visits is uncertain."""

    tag_id: int
    tree: str | None
    fruitlet: str
    state: FruitletState
    certainty: float
    """The lowest match confidence over its visits, from 0 to 1."""
    day: date
    """The date of that visit."""

    @property
    def rank(self) -> tuple[float, int, str]:
        """A sort key that puts the least certain match first."""
        return self.certainty, self.tag_id, self.fruitlet


def find_uncertain_matches(forecast: Forecast) -> tuple[UncertainMatch, ...]:
    """List the fruitlets that may be mismatched between visits, least certain first."""
    matches = (
        _make_uncertain_match(each, forecast)
        for each in forecast.fruitlets
        if GrowthFlag.MATCH in each.flags
    )
    return tuple(sorted(matches, key=lambda each: each.rank))


def _make_uncertain_match(each: FruitletForecast, forecast: Forecast) -> UncertainMatch:
    """Describe a possibly mismatched fruitlet by its least confident sighting."""
    record = each.fruitlet
    day, seen = min(record.sightings.items(), key=lambda visit: visit[1].confidence)
    return UncertainMatch(
        record.tag_id,
        forecast.block.tree_of.get(record.tag_id),
        record.fruitlet,
        each.state,
        seen.confidence,
        day,
    )
