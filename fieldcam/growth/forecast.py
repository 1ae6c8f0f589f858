"""The Fruitlet Growth Model: the one estimator of fruit set and crop load.

As in Greene et al. 2013 and the paper's "Growth Rate Tracking", a fruitlet persists if it grows
faster than half the mean rate of the block's 20 fastest fruitlets. A fruitlet without a growth rate
persists as often as others of its size. Of a camera's lists, only the rows that the later visit saw
on the tree count (`fieldcam.growth.tally`). The same rule gives the published figures from the
measured rates, the best estimate of the crop load from the imputed true rates and, applied to each
bootstrap resample, the confidence intervals. Those are then widened for the variation between trees
(`tree_variation`) and for the errors of a camera's lists (`counts`).
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from functools import cached_property, partial
from statistics import median

import numpy as np

from fieldcam.errors import InputError
from fieldcam.growth import bootstrap
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions, Choice, Question
from fieldcam.growth.bootstrap import Interval, interval90, unite_intervals, widen_to_one_cluster
from fieldcam.growth.counts import CountCheck
from fieldcam.growth.crop import CropForecast, CropPlan, choose_plan
from fieldcam.growth.fates import (
    Counts,
    FruitletForecast,
    FruitletState,
    UncertainMatch,
    count_states,
    find_uncertain_matches,
    predict_fruitlets,
)
from fieldcam.growth.intervals import explain_no_growth, summarize_interval
from fieldcam.growth.rates import REFERENCE_COUNT, Growth, GrowthFlag
from fieldcam.growth.reference import Reference, list_plausible_rules
from fieldcam.growth.sample import Sample
from fieldcam.growth.tally import Tally, UnratedFruitlets
from fieldcam.growth.tree_variation import SampledCluster, count_trees, draw_tree_errors
from fieldcam.growth.typos import Typo, exclude_suspect_sizes
from fieldcam.growth.unmeasured import (
    exclude_bare_trees,
    find_passed_over,
    interpret_empty_scans,
    interpret_skipped_clusters,
)
from fieldcam.growth.visits import (
    MIN_CLUSTERS,
    BlockVisit,
    extend_visit,
    group_visits,
    select_baseline,
    select_interval,
)
from fieldcam.types import BlockRecord, Floats

SIZE_ORDER_FACTORS = (1.0, 1.3)
"""The range of the true crop load, relative to the forecast from fruitlets matched by size order.

A growing fruitlet that takes the rank of a larger one seems slow. The factor was 1.04, 1.1 and 1.3
in three simulations, and is higher the worse that size predicts a fruitlet's fate.
"""
USUAL_SIZE_ORDER_FACTOR = 1.1
"""The median of those simulations."""


@dataclass(frozen=True, eq=False)
class Forecast:
    """The predicted fruit set and crop load of a block from its growth between two visits."""

    block: BlockRecord
    """The measurements as they were interpreted, for example without their typos."""
    baseline: BlockVisit
    """The visit whose clusters form the sample."""
    start: BlockVisit
    end: BlockVisit
    plan: CropPlan | None
    reference: Reference | None
    """None if it is unknown, and with it the fate of every fruitlet on the tree."""
    fruitlets: tuple[FruitletForecast, ...]
    choices: tuple[Choice, ...]
    """The assumptions that were needed."""
    typos: tuple[Typo, ...]
    suspect_trees: tuple[str, ...]
    bare_trees: tuple[str, ...]
    """Like `typos` and `suspect_trees`, these are only the ones that were excluded."""
    passed_over: tuple[int, ...]
    """The tags that the later visit left out although it measured those around them."""
    _sample: Sample
    _rules: tuple[Assumption, Assumption]
    _difference: Choice
    _compute_if_bare: Callable[[], Forecast] | None
    """None unless there are empty scans that nobody has explained."""

    @cached_property
    def counts(self) -> Counts:
        """The numbers of initial fruitlets in each state."""
        return count_states(self.fruitlets)

    @property
    def uncertain_matches(self) -> tuple[UncertainMatch, ...]:
        """The fruitlets that may be mismatched between visits, least certain first."""
        return find_uncertain_matches(self.fruitlets, self.block.tree_of)

    @property
    def growth(self) -> Sequence[Growth]:
        """The growth of all fruitlets that have a usable rate."""
        return self._sample.growth

    @property
    def reference_mm_per_day(self) -> float | None:
        """The reference growth rate, or None if it is unknown."""
        return None if self.reference is None else self.reference.rate_mm_per_day

    @property
    def days(self) -> float:
        """The median number of days between a fruitlet's two sizes, or else between the visits."""
        if not self.growth:
            return (self.end.first - self.start.first).days
        return median(growth.days for growth in self.growth)

    @cached_property
    def by_tag(self) -> Mapping[int, Sequence[FruitletForecast]]:
        """The fruitlets of each cluster, including the baseline's clusters without any."""
        clusters: dict[int, list[FruitletForecast]] = {tag: [] for tag in self.baseline.clusters}
        for fruitlet in self.fruitlets:
            clusters.setdefault(fruitlet.fruitlet.tag_id, []).append(fruitlet)
        return dict(sorted(clusters.items()))

    @cached_property
    def _judged(self) -> Sequence[SampledCluster]:
        """The baseline's clusters that have a growth rate or no fruit left."""
        clusters = []
        for tag_id in filter(self.baseline.clusters.__contains__, self._sample.tags):
            fruitlets = self.by_tag[tag_id]
            is_bare = all(fruitlet.state is FruitletState.FALLEN for fruitlet in fruitlets)
            if is_bare or any(fruitlet.growth for fruitlet in fruitlets):
                persisting = math.fsum(fruitlet.persistence or 0.0 for fruitlet in fruitlets)
                tree = self.block.tree_of.get(tag_id)
                clusters.append(SampledCluster(tree, persisting, len(fruitlets)))
        return clusters

    @property
    def judged_clusters(self) -> int:
        """The number of the baseline's clusters that have a growth rate or no fruit left."""
        return len(self._judged)

    @property
    def judged_trees(self) -> int | None:
        """The number of trees that bear those clusters, or None if it is unknown."""
        return count_trees(self._judged)

    @property
    def count_check(self) -> CountCheck | None:
        """The counts against the later visit's lists, or None if no camera made any of them."""
        return self._sample.count_check

    @property
    def cluster_weights(self) -> Mapping[int, float]:
        """How much each baseline cluster counts, which is 1 unless a camera skipped any."""
        return self._sample.weight_of

    @cached_property
    def clusters(self) -> float:
        """The number of clusters that bear the `persisting` fruitlets, including bare ones."""
        return math.fsum(self.cluster_weights.values())

    def sum_fruit(self, tags: Iterable[int]) -> tuple[float, float]:
        """Return the numbers of persisting and of initial fruitlets in some baseline clusters."""
        persisting = []
        initial = []
        for tag_id in tags:
            fruitlets = self.by_tag[tag_id]
            persisting += [fruitlet.persistence for fruitlet in fruitlets if fruitlet.persistence]
            initial.append(self.cluster_weights[tag_id] * len(fruitlets))
        return self._count_factor * math.fsum(persisting), math.fsum(initial)

    @property
    def _count_factor(self) -> float:
        """The persisting fruitlets on the tree for each listed one."""
        if self.count_check and self._difference.chosen is Assumption.DIFFERENCE_AVERAGE:
            return 1 + self.count_check.unrepaired / max(self._sample.listed, 1)
        return 1.0

    @cached_property
    def persisting(self) -> float | None:
        """The expected number of persisting fruitlets, or None if none can be judged."""
        rated = (fruitlet.fruitlet for fruitlet in self.fruitlets if fruitlet.growth is not None)
        if self.reference is None or not any(map(self.baseline.sighting, rated)):
            return None
        persisting, _ = self.sum_fruit(self.baseline.clusters)
        return round(persisting, 9)

    @cached_property
    def initial(self) -> float:
        """The number of fruitlets that the counted clusters have had."""
        _, initial = self.sum_fruit(self.baseline.clusters)
        return initial

    @cached_property
    def tally(self) -> Tally | None:
        """How the lists add up, or None unless the later visit was mostly by camera."""
        sample = self._sample
        if sample.count_check is None or not sample.later_source.is_camera:
            return None
        is_counted = sample.cluster_weights[sample.cluster] > 0
        is_setting = np.zeros(len(sample.fruitlets), bool)
        unrated = []
        if self.reference is not None:
            is_setting[sample.is_rated] = sample.rates > self.reference.cutoff_mm_per_day
            visits = group_visits(self.block)
            for size_class in sample.size_classes:
                count = int(is_counted[size_class.recipients].sum())
                sized_on = (
                    None if size_class.sizes is None else visits[size_class.sizes.visit].first
                )
                setting = int(is_setting[size_class.donors].sum())
                unrated.append(
                    UnratedFruitlets(
                        count, size_class.sizes, sized_on, len(size_class.donors), setting
                    )
                )
        return Tally(
            listed=sample.listed,
            rated=int(is_counted[sample.is_rated].sum()),
            setting=int(is_counted[is_setting].sum()),
            unrated=tuple(group for group in unrated if group.count),
            not_seen=int(is_counted[sample.missed_visits > 0].sum()),
            source=sample.later_source,
            unscanned=list(self.cluster_weights.values()).count(0.0),
            check=sample.count_check,
        )

    @property
    def set_pct(self) -> float | None:
        """The predicted percentage of the initial fruitlets that persist, or None if unknown."""
        if self.persisting is None:
            return None
        return min(100 * self.persisting / self.initial, 100.0)  # Counts can exceed the rows.

    @cached_property
    def _resampled_clusters(self) -> tuple[Floats, Floats]:
        """The (R,) bootstrap values of the set (%) and the fruit per cluster, on these trees."""
        sets_pct, per_cluster = self._sample.resample(*self._rules)
        if self.block.is_numbered:
            return sets_pct, per_cluster
        factors = np.random.default_rng(bootstrap.SEED).uniform(*SIZE_ORDER_FACTORS, len(sets_pct))
        factors = np.minimum(factors, 100 / np.maximum(sets_pct, 1.0))
        return sets_pct * factors, per_cluster * factors

    @cached_property
    def _resampled(self) -> tuple[Floats, Floats]:
        """The same values for the whole block."""
        sets_pct, per_cluster = self._resampled_clusters
        rng = np.random.default_rng(bootstrap.SEED + 3)
        set_errors_pct, fruit_errors = draw_tree_errors(rng, self._judged, len(sets_pct))
        return (sets_pct + set_errors_pct).clip(min=0), (per_cluster + fruit_errors).clip(min=0)

    @property
    def tree_variance_fraction(self) -> float:
        """The part of the crop load's variance that only more trees can reduce."""
        on_trees, in_block = (
            np.ptp(np.quantile(per_cluster, [0.05, 0.95]))
            for _, per_cluster in (self._resampled_clusters, self._resampled)
        )
        return float(1 - (on_trees / in_block) ** 2) if in_block > on_trees else 0.0

    def _list_lacking(self, answer: Assumption) -> list[tuple[float, float]]:
        """Return the extremes of the fruitlets that the lists lack, with their standard errors."""
        check = self.count_check
        if check is None or (check.unrepaired and answer is Assumption.DIFFERENCE_NONE):
            return [(0.0, 0.0)]
        extremes = [(lacking, check.unrepaired_se) for lacking in check.unrepaired_limits]
        return extremes if check.unrepaired else [*extremes, (0.0, 0.0)]

    def _compute_interval(
        self, resampled: Floats, estimate: float, full: float, answers: Iterable[Assumption]
    ) -> Interval:
        """Return a 90% interval that holds for each extreme of a camera's misses and false rows.

        Args:
            resampled: The (R,) bootstrap values of a figure.
            estimate: The figure under the chosen answer.
            full: What the figure would be if every fruitlet persisted.
            answers: The answers about the counts to cover. Without any, the lists are exact.
        """
        extremes = [extreme for answer in answers for extreme in self._list_lacking(answer)]
        limits: list[float] = []
        for lacking, standard_error in extremes or [(0.0, 0.0)]:
            rng = np.random.default_rng(bootstrap.SEED + 2)
            drawn = rng.normal(lacking, standard_error, len(resampled))
            factors = (1 + drawn / max(self._sample.listed, 1)).clip(min=0)
            limits += interval90(resampled * factors, estimate)
        interval = min(limits), max(limits)
        return widen_to_one_cluster(interval, estimate, full, self.judged_clusters)

    @cached_property
    def _if_bare(self) -> Forecast | None:
        """The forecast if the empty scans are of bare clusters, as they often are."""
        if self._compute_if_bare is not None:
            with suppress(InputError):
                return self._compute_if_bare()
        return None

    @property
    def has_interval(self) -> bool:
        """Whether there is a fruit set, and more than one cluster behind it."""
        return self.set_pct is not None and self.judged_clusters > 1

    @property
    def interval90_pct(self) -> Interval | None:
        """The 90% confidence interval of the block's fruit set; None with only one cluster."""
        if self.set_pct is None or not self.has_interval:
            return None
        answers = self._difference.plausible
        low, high = self._compute_interval(self._resampled[0], self.set_pct, 100.0, answers)
        if_bare = None if self._if_bare is None else self._if_bare.interval90_pct
        return unite_intervals((min(low, 100.0), min(high, 100.0)), if_bare)

    @property
    def fruit_per_tree(self) -> float | None:
        """The published model's crop load, or None without a bloom count or a predicted set.

        It is the bloom count times the persisting fruitlets per cluster, which needs no assumption
        about fruitlets per cluster. Clusters without fruit count.
        """
        if self.plan is None or self.persisting is None:
            return None
        return self.plan.bloom_clusters * self.persisting / self.clusters

    @cached_property
    def correction(self) -> float:
        """The factor that removes the bias of caliper errors and size order from a crop load."""
        if not self.persisting:
            return 1.0
        persisting = self.persisting
        # A camera's reference is corrected already, and with few rates no fastest are selected.
        if self.tally is None and len(self.growth) >= REFERENCE_COUNT:
            persisting = self._count_factor * self._sample.count_truly_persisting(*self._rules)
        if not self.block.is_numbered:
            on_tree = self.counts.initial - self.counts.fallen
            persisting = min(USUAL_SIZE_ORDER_FACTOR * persisting, on_tree)
        return round(persisting, 9) / self.persisting

    @cached_property
    def crop(self) -> CropForecast | None:
        """The crop load with the interval to show, which covers open counts and empty scans."""
        crop = self._forecast_crop(self._difference.plausible)
        if_bare = None if self._if_bare is None else self._if_bare.crop
        if crop is None or crop.interval90_fruit is None or if_bare is None:
            return crop
        interval = unite_intervals(crop.interval90_fruit, if_bare.interval90_fruit)
        return replace(crop, interval90_fruit=interval)

    @cached_property
    def assumed_crop(self) -> CropForecast | None:
        """`crop` under this forecast's assumptions alone, which decides whether to spray.

        The wider interval could contain the target although neither interpretation does.
        """
        return self._forecast_crop([self._difference.chosen])

    @cached_property
    def listed_crop(self) -> CropForecast | None:
        """`crop` if a camera's lists were exact, which shows whether counts would help."""
        return self._forecast_crop([])

    def _forecast_crop(self, answers: Iterable[Assumption]) -> CropForecast | None:
        if self.plan is None or (published := self.fruit_per_tree) is None:
            return None
        crop = CropForecast(self.plan, self.correction * published, published)
        if not self.has_interval:
            return crop
        full = self.plan.bloom_clusters * self.initial / self.clusters
        resampled = self.plan.bloom_clusters * self._resampled[1]
        return crop.with_interval(self._compute_interval(resampled, crop.fruit, full, answers))


def compute_forecast(
    observed: BlockRecord,
    start: date | None = None,
    end: date | None = None,
    plan: CropPlan | None = None,
    assumptions: Assumptions = NO_ASSUMPTIONS,
) -> Forecast:
    """Estimate a block's fruit set and crop load, with their confidence intervals.

    Args:
        observed: The measurements.
        start: A day of the earlier visit; see `select_interval` for the default.
        end: A day of the later visit. By default, the newest.
        plan: The bloom count and target, if known.
        assumptions: The user's answers to what the measurements leave open.

    Raises:
        InputError: If the visits do not exist or no fruitlet has a possible size on both.
    """
    block, bare_trees, bare = exclude_bare_trees(observed, assumptions)
    before, after = select_interval(block, start, end, assumptions.baseline)
    baseline = select_baseline(block, before, assumptions.baseline)
    is_settled = Question.SKIPPED in assumptions.settled
    passed_over = [] if is_settled else find_passed_over(block, baseline, after)
    measured = block
    block, skipped = interpret_skipped_clusters(block, passed_over, after, assumptions)
    block, empty = interpret_empty_scans(block, assumptions)
    if block is not measured:  # All interpretations must be about the same visits.
        baseline, before, after = (
            extend_visit(block, visit) for visit in (baseline, before, after)
        )
    block, typos, trees, suspect = exclude_suspect_sizes(block, before, after, assumptions)
    summary = summarize_interval(block, before, after)
    flags = {flagged.flag for interval in summary for flagged in interval.flags}
    # A forecast without any rate has no figures, but it lists the matches that a person can settle.
    if GrowthFlag.MATCH not in flags and not any(interval.growth for interval in summary):
        raise InputError(explain_no_growth(block, summary, before, after))
    sample = Sample(summary, block, baseline, after)
    unseen = _choose_unseen(sample, assumptions)
    # A small sample never has 20 growing fruitlets. It gets no advice, and matches the spreadsheet.
    rules = [Assumption.REFERENCE_TOP20]
    if sample.in_reference.any() and len(baseline.clusters) >= MIN_CLUSTERS:
        true_rates = sample.true_rates[:, sample.in_reference]
        rules = list_plausible_rules(np.sort(true_rates).mean(axis=0))
    rule = assumptions.choose(rules, count=int(Assumption.REFERENCE_GROWING in rules))
    reference = sample.compute_reference(rule.chosen)
    plan, odd_trees = choose_plan(plan, assumptions)
    difference = assumptions.choose(
        [Assumption.DIFFERENCE_NONE, Assumption.DIFFERENCE_AVERAGE],
        abs(sample.count_check.unrepaired) if sample.count_check else 0,
    )
    as_bare = assumptions.with_answers(Assumption.EMPTY_SCANS_BARE)
    compute_if_bare = partial(compute_forecast, observed, start, end, plan, as_bare)
    all_choices = skipped, empty, bare, suspect, unseen, rule, odd_trees, difference
    return Forecast(
        block,
        baseline,
        before,
        after,
        plan,
        reference,
        predict_fruitlets(summary, sample, baseline, reference, unseen.chosen),
        tuple(choice for choice in all_choices if choice.count),
        tuple(typos),
        tuple(trees),
        tuple(bare_trees),
        tuple(passed_over),
        sample,
        (rule.chosen, unseen.chosen),
        difference,
        compute_if_bare if empty.count and empty.alternatives else None,
    )


def _choose_unseen(sample: Sample, assumptions: Assumptions) -> Choice:
    """Choose how often fruitlets persist that a visit with calipers failed to find."""
    count = int(np.count_nonzero(sample.missed_visits))
    plausible = [Assumption.UNSEEN_AVERAGE, Assumption.UNSEEN_FALLEN]
    if sample.later_source.is_camera or Question.UNSEEN in assumptions.settled:
        count = 0
    return assumptions.choose(plausible, count)
