"""The Fruitlet Growth Model: the one estimator of fruit set and crop load.

As in Greene et al. 2013 and the paper's "Growth Rate Tracking", a fruitlet persists if it grows
faster than half the mean rate of the block's 20 fastest fruitlets. A fruitlet without a growth rate
persists as often as others of its size, and each row of a camera's lists is weighted for its misses
and strays (`fieldcam.growth.recapture`). The same rule gives the estimate from the measured rates
and, applied to each bootstrap resample, its confidence interval.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from functools import cached_property
from statistics import median

import numpy as np
import numpy.typing as npt

from fieldcam.errors import InputError
from fieldcam.growth import bootstrap
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions, Choice
from fieldcam.growth.blanks import exclude_bare_trees, fill_blanks
from fieldcam.growth.bootstrap import Interval, interval90, widen_to_one_cluster
from fieldcam.growth.crop import CropForecast, CropPlan, choose_plan
from fieldcam.growth.intervals import FruitletInterval, summarize_interval
from fieldcam.growth.rates import (
    CUTOFF_FRACTION,
    MAX_MM_PER_DAY,
    NOISE,
    REFERENCE_COUNT,
    FlaggedSize,
    Growth,
    GrowthFlag,
)
from fieldcam.growth.recapture import CameraErrors, Recapture, RowWeights
from fieldcam.growth.reference import (
    LEADERS,
    SLOW_MM_PER_DAY,
    Reference,
    compute_reference_rates,
    list_plausible_rules,
)
from fieldcam.growth.typos import Typo, exclude_sizes, find_suspect_trees, find_typos
from fieldcam.growth.visits import MIN_CLUSTERS, BlockVisit, select_baseline, select_interval
from fieldcam.types import BlockRecord, BoolMask, Floats, FruitletRecord, SizeSource

UNSEEN_FACTORS = {
    Assumption.UNSEEN_AVERAGE: (1.0, 1.0),
    Assumption.UNSEEN_WEAK: (0.0, 1.0),
    Assumption.UNSEEN_FALLEN: (0.0, 0.0),
}
"""The range of how often unseen fruitlets persist, relative to others of their size.

This is for calipers. What became of a fruitlet that a camera lost is estimated from the block.
"""
MAX_LOST_FRACTION = 0.1
"""The interval allows for the rows that a camera lost. If there are more, the user may be asked."""
MAX_LOST_OR_FALLEN_FRACTION = 0.3
"""The same for a camera that cannot tell the two apart."""
SIZE_ORDER_FACTORS = (1.0, 1.3)
"""The range of the true crop load, relative to the forecast from fruitlets matched by size order.

A growing fruitlet that takes the rank of a larger one seems slow. The factor was 1.1 and 1.3 in two
simulations, in which size predicted a fruitlet's fate well and poorly.
"""
MAX_SIZE_CLASSES, MIN_CLASS_FRUITLETS = 8, 20


class FruitletState(StrEnum):
    """The model's classification of a fruitlet."""

    PERSIST = "persist"
    ABSCISE = "abscise"
    """Still on the tree but predicted to drop."""
    FALLEN = "fallen"
    NOT_SEEN = "not_seen"
    """It is not known to have fallen, and its growth rate or the reference is unknown."""
    NEW = "new"
    """Its cluster was not part of the baseline visit, so it is not counted."""


@dataclass(frozen=True, slots=True)
class FruitletForecast:
    """The prediction for one fruitlet."""

    fruitlet: FruitletRecord
    growth: Growth | None
    """None unless its rate counts."""
    flagged: tuple[FlaggedSize, ...]
    """The reasons to distrust its growth."""
    state: FruitletState
    persistence: float | None
    """The probability that it persists: 0 or 1 if it has a rate, and None without a reference."""
    weight: float
    """The initial fruitlets that it stands for, which is 1 unless a camera has made errors."""
    fruit: float | None
    """The persisting fruitlets that it stands for, or None without a reference."""

    @property
    def flags(self) -> tuple[GrowthFlag, ...]:
        """The kinds of those reasons."""
        return tuple(each.flag for each in self.flagged)

    @property
    def rate_mm_per_day(self) -> float | None:
        """The growth rate, or None if it has none that counts."""
        return None if self.growth is None else self.growth.rate_mm_per_day


@dataclass(frozen=True, slots=True)
class Counts:
    """The numbers of a block's, tree's or cluster's initial fruitlets in each state."""

    initial: int
    persist: int
    abscise: int
    """Includes the fallen fruitlets."""
    fallen: int
    not_seen: int


def count_states(fruitlets: Sequence[FruitletForecast]) -> Counts:
    """Count fruitlets by state, excluding new ones."""
    states = Counter(each.state for each in fruitlets)
    fallen = states[FruitletState.FALLEN]
    not_seen = states[FruitletState.NOT_SEEN]
    abscise = states[FruitletState.ABSCISE] + fallen
    initial = states[FruitletState.PERSIST] + abscise + not_seen
    return Counts(initial, states[FruitletState.PERSIST], abscise, fallen, not_seen)


@dataclass(frozen=True, slots=True)
class Completeness:
    """How complete a camera's lists are, in the baseline's clusters that the later visit measured.

    All but `rated` are estimates.
    """

    rated: int
    """The fruitlets with a usable growth rate."""
    on_tree: float
    """The fruitlets on the tree, whether or not they are listed."""
    missed: float
    """Those of them that the later visit did not find."""
    strays: float
    """The rows of the later visit that are not fruitlets of their cluster."""

    @property
    def rated_pct(self) -> float:
        """The percentage of the fruitlets on the tree that have a rate."""
        return 100 * self.rated / self.on_tree


def sum_fruit(fruitlets: Sequence[FruitletForecast]) -> tuple[float, float]:
    """Return the expected numbers of persisting and of initial fruitlets, excluding new ones."""
    counted = [each for each in fruitlets if each.state is not FruitletState.NEW]
    return sum(filter(None, (each.fruit for each in counted))), sum(e.weight for e in counted)


class _Sample:
    """A block's fruitlets as arrays, in an order that depends only on their measurements.

    Random draws follow that order, so renumbering or sorting a table cannot change the result.
    """

    def __init__(
        self,
        fruitlets: Sequence[FruitletInterval],
        baseline: BlockVisit,
        source: SizeSource,
        assumptions: Assumptions,
    ) -> None:
        clusters: dict[int, list[FruitletInterval]] = {tag: [] for tag in baseline.clusters}
        for each in sorted(fruitlets, key=lambda each: each.rank):
            clusters.setdefault(each.fruitlet.tag_id, []).append(each)
        tags = sorted(
            clusters, key=lambda tag: (tag in baseline.clusters, [f.rank for f in clusters[tag]])
        )
        self.fruitlets = ordered = [each for tag in tags for each in clusters[tag]]
        self.cluster = np.repeat(np.arange(len(tags)), [len(clusters[tag]) for tag in tags])
        self.is_baseline = np.array([tag in baseline.clusters for tag in tags])
        self.is_rated = np.array([each.growth is not None for each in ordered])
        self.missed_visits = np.array([each.missed_visits or 0 for each in ordered])
        is_lost = np.array([each.history.recapture.is_lost for each in ordered])
        self._is_unseen_by_hand = (self.missed_visits > 0) & ~is_lost
        self._is_unsized = np.array([_is_unsized_by_camera(each) for each in ordered])
        histories = [each.history for each in ordered]
        self.errors = CameraErrors(histories, _is_on_tree(assumptions), source.shows_falls)
        self.mean_rows = self.errors.weigh_rows_on_average()
        self.growth = [each.growth for each in ordered if each.growth is not None]
        self.rates = np.array([each.rate_mm_per_day for each in self.growth])
        self.source = source
        self.true_rates = np.zeros((bootstrap.IMPUTATIONS, 0))
        if self.growth:
            rng = np.random.default_rng(bootstrap.SEED)
            self.true_rates = bootstrap.impute_true_rates(
                rng, self.growth, self.cluster[self.is_rated], NOISE[source]
            )
        # The fastest 20 of all fruitlets on the tree are faster than those of the rated ones.
        on_tree = sum(not (each.has_fallen or each.missed_visits) for each in ordered)
        self.reference_weight = on_tree / max(len(self.growth), 1)
        self._imputations = list(_match_donors(ordered))

    def compute_reference(self, rule: Assumption) -> Reference | None:
        """Compute the reference rate, corrected for measurement error only for a camera.

        Growers' spreadsheets and the trials behind the 50% cutoff use uncorrected caliper sizes.
        With too few rates to select the fastest, there is no selection bias to correct.

        Returns:
            None if no rate counts, or if only the growing fruitlets do, and they are too few or too
            slow to be told from misread sizes.
        """
        if not self.growth:
            return None
        rates = self.rates
        measured, count = compute_reference_rates(rates, np.ones(len(rates)), rule)
        is_group = count >= (LEADERS if measured >= SLOW_MM_PER_DAY else REFERENCE_COUNT)
        weights = np.full(self.true_rates.shape, self.reference_weight)
        imputed, counts = compute_reference_rates(self.true_rates, weights, rule)
        if rule is Assumption.REFERENCE_GROWING and not (is_group and counts.any()):
            return None
        corrected = round(float(np.nanmean(imputed)), 9)
        is_corrected = self.source.is_camera and len(rates) >= REFERENCE_COUNT
        used = corrected if is_corrected else float(measured)
        return Reference(int(count), used, float(measured), corrected)

    def estimate_persistence(
        self, persists: BoolMask, weights: Floats, unseen: Floats, rows: RowWeights
    ) -> Floats:
        """Return each fruitlet's probability of persisting in R samples, as (R, N).

        For a camera's row, it assumes that the row is a real fruitlet and was not lost by falling.

        Args:
            persists: (R, rated) whether each fruitlet with a rate grows faster than the cutoff.
            weights: (R, N) sampling weights.
            unseen: (R, 1) how often unseen fruitlets persist, relative to others of their size.
            rows: The camera's errors in each sample.
        """
        probabilities = np.zeros(weights.shape)
        probabilities[:, self.is_rated] = persists
        for recipients, groups, donors in self._imputations:
            means = (weights * probabilities) @ donors / (weights @ donors)
            probabilities[:, recipients] = means[:, groups]
        probabilities[:, self._is_unseen_by_hand] *= unseen
        usual = probabilities[:, self._is_unsized]
        weakened = usual * rows.odds_ratio
        probabilities[:, self._is_unsized] = weakened / (weakened + 1 - usual)
        return probabilities

    def resample(self, rule: Assumption, unseen: Assumption) -> tuple[Floats, Floats]:
        """Return (R,) bootstrap values of the fruit set (%) and of the fruit per cluster."""
        rng = np.random.default_rng(bootstrap.SEED + 1)
        sets_pct = []
        per_cluster = []
        errors = bootstrap.draw_shared_errors(rng, self.growth, NOISE[self.source])
        count = bootstrap.RESAMPLES_PER_IMPUTATION
        for index, rates in enumerate(self.true_rates + errors):
            clusters = bootstrap.draw_cluster_weights(rng, len(self.is_baseline), count)
            weights = clusters[:, self.cluster]
            in_reference = weights[:, self.is_rated] * self.reference_weight
            references, _ = compute_reference_rates(rates[None], in_reference, rule)
            persists = rates > CUTOFF_FRACTION * np.maximum(references, 0.0)[:, None]
            factors = rng.uniform(*UNSEEN_FACTORS[unseen], (len(weights), 1))
            rows = self.errors.weigh_rows(slice(index * count, (index + 1) * count))
            probabilities = self.estimate_persistence(persists, weights, factors, rows)
            probabilities *= rows.on_tree
            weights *= self.is_baseline[self.cluster]
            fruit = (weights * probabilities).sum(axis=1)
            weights *= rows.initial
            sets_pct.append(100 * fruit / weights.sum(axis=1))
            per_cluster.append(fruit / (clusters @ self.is_baseline))
        return np.concatenate(sets_pct), np.concatenate(per_cluster)


def _is_unsized_by_camera(fruitlet: FruitletInterval) -> bool:
    """Return whether the camera looked for a fruitlet on the later visit, and gave it no size."""
    is_cameras = fruitlet.history.recapture not in (Recapture.NO_EVIDENCE, Recapture.ANSWERED)
    return is_cameras and fruitlet.missed_visits != 0 and not fruitlet.sizes_mm[-1]


def _is_on_tree(assumptions: Assumptions) -> bool | None:
    """Return whether the fruitlets that were not found are on the tree, if the user has said so."""
    if Assumption.UNSEEN_AVERAGE in assumptions.answers:
        return True
    return False if Assumption.UNSEEN_FALLEN in assumptions.answers else None


def _match_donors(
    fruitlets: Sequence[FruitletInterval],
) -> Iterator[tuple[BoolMask, npt.NDArray[np.intp], Floats]]:
    """Match the fruitlets without a rate with donors, whose mean outcome they get.

    Both were in the same size class when the former were last sized. Fruitlets that are still on
    the tree are compared with the rated ones, as are those that a camera lost, whose weights allow
    for a fall. The rest may have fallen since, so they come second and are compared with all
    fruitlets of known status. A skipped cluster has no donors: only its losses are known, and
    counting them without its survivors would lower the fruit set.

    Yields:
        The (N,) mask of M recipients, their (M,) groups, and the (N, groups) mask of donors.
    """
    sizes_mm = np.array([each.sizes_mm for each in fruitlets])
    is_rated = np.array([each.growth is not None for each in fruitlets])
    has_fallen = np.array([each.has_fallen for each in fruitlets])
    is_unknown = np.array([each.missed_visits is not None for each in fruitlets])
    tags = np.array([each.fruitlet.tag_id for each in fruitlets])
    is_skipped = np.isin(tags, tags[[each.missed_visits == 0 for each in fruitlets]])
    is_known = is_rated | ~(is_unknown | is_skipped)
    is_lost = np.array([each.history.recapture.is_lost for each in fruitlets])
    is_on_tree = ~(is_rated | has_fallen | is_unknown) | is_lost
    stages = (is_on_tree, is_rated), (is_unknown & ~is_lost, is_known)
    for recipients, known in stages:
        is_shared = (sizes_mm > 0) & (sizes_mm[known] > 0).any(axis=0)
        last_visit = sizes_mm.shape[1] - 1 - is_shared[:, ::-1].argmax(axis=1)
        # Group 0 ignores the size.
        groups = np.zeros(len(fruitlets), np.intp)
        donors = [known]
        for visit in np.unique(last_visit[recipients]):
            size_mm = sizes_mm[:, visit]
            if not (sized := known & (size_mm > 0)).any():
                continue
            count = np.clip(sized.sum() // MIN_CLASS_FRUITLETS, 1, MAX_SIZE_CLASSES)
            fractions = np.arange(1, count + 1) / count
            limits_mm = np.unique(np.quantile(size_mm[sized], fractions, method="lower"))
            classes = np.searchsorted(limits_mm[:-1], size_mm)
            own = (last_visit == visit) & (size_mm > 0)
            groups[own] = len(donors) + classes[own]
            donors += [sized & (classes == k) for k in range(len(limits_mm))]
        if recipients.any():
            yield recipients, groups[recipients], np.array(donors, np.float64).T


@dataclass(frozen=True, eq=False)
class Forecast:
    """The predicted fruit set and crop load of a block from its growth between two visits."""

    block: BlockRecord
    """The measurements as they were interpreted: blanks are filled in, and typos are removed."""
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
    _sample: _Sample
    _rules: tuple[Assumption, Assumption]

    @cached_property
    def counts(self) -> Counts:
        """The numbers of initial fruitlets in each state."""
        return count_states(self.fruitlets)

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
        return median(each.days for each in self.growth)

    @cached_property
    def by_tag(self) -> Mapping[int, Sequence[FruitletForecast]]:
        """The fruitlets of each cluster, including the baseline's clusters without any."""
        clusters: dict[int, list[FruitletForecast]] = {tag: [] for tag in self.baseline.clusters}
        for each in self.fruitlets:
            clusters.setdefault(each.fruitlet.tag_id, []).append(each)
        return dict(sorted(clusters.items()))

    @cached_property
    def judged_clusters(self) -> int:
        """The number of the baseline's clusters that have a growth rate or no fruit left."""
        return sum(
            any(each.growth for each in self.by_tag[tag])
            or all(each.state is FruitletState.FALLEN for each in self.by_tag[tag])
            for tag in self.baseline.clusters
        )

    @cached_property
    def persisting(self) -> float | None:
        """The expected number of persisting fruitlets, or None if none can be judged."""
        rated = (each.fruitlet for each in self.fruitlets if each.growth is not None)
        if self.reference is None or not any(map(self.baseline.sighting, rated)):
            return None
        return round(sum_fruit(self.fruitlets)[0], 9)

    @cached_property
    def initial(self) -> float:
        """The expected number of initial fruitlets, allowing for a camera's misses and strays."""
        return sum_fruit(self.fruitlets)[1]

    @cached_property
    def completeness(self) -> Completeness | None:
        """How complete the lists are, or None unless a camera looked for most of the rows."""
        sample = self._sample
        tags = self.baseline.clusters & self.end.clusters
        is_counted = np.array([f.fruitlet.tag_id in tags for f in sample.fruitlets])
        is_counted &= [not each.has_fallen for each in sample.fruitlets]
        is_scanned = [f.history.recapture is not Recapture.NO_EVIDENCE for f in sample.fruitlets]
        is_listed = is_counted & (sample.missed_visits == 0)
        if 2 * (is_counted & is_scanned).sum() <= is_counted.sum():
            return None
        rows = sample.mean_rows
        rated = int((sample.is_rated & is_counted).sum())
        on_tree = float(rows.on_tree[0, is_counted].sum())
        found = float(np.minimum(rows.presence, rows.on_tree)[0, is_listed].sum())
        strays = int(is_listed.sum()) - found
        return Completeness(rated, max(on_tree, rated), on_tree - found, strays)

    @property
    def set_pct(self) -> float | None:
        """The predicted percentage of the initial fruitlets that persist, or None if unknown."""
        return None if self.persisting is None else 100 * self.persisting / self.initial

    @cached_property
    def _resampled(self) -> tuple[Floats, Floats]:
        sets_pct, per_cluster = self._sample.resample(*self._rules)
        if self.block.table.is_numbered:
            return sets_pct, per_cluster
        factors = np.random.default_rng(bootstrap.SEED).uniform(*SIZE_ORDER_FACTORS, len(sets_pct))
        factors = np.minimum(factors, 100 / np.maximum(sets_pct, 1.0))
        return sets_pct * factors, per_cluster * factors

    @property
    def interval90_pct(self) -> Interval | None:
        """The 90% confidence interval of the block's fruit set; None with only one cluster."""
        if self.set_pct is None or self.judged_clusters < 2:
            return None
        interval = interval90(self._resampled[0], self.set_pct)
        return widen_to_one_cluster(interval, self.set_pct, 100.0, self.judged_clusters)

    @property
    def fruit_per_tree(self) -> float | None:
        """The crop load, or None without a bloom count or a predicted set.

        It is the bloom count times the persisting fruitlets per cluster, which needs no assumption
        about fruitlets per cluster. Clusters without fruit count.
        """
        if self.plan is None or self.persisting is None:
            return None
        return self.plan.bloom_clusters * self.persisting / len(self.baseline.clusters)

    @cached_property
    def crop(self) -> CropForecast | None:
        """`fruit_per_tree` with its confidence interval."""
        if self.plan is None or (fruit := self.fruit_per_tree) is None:
            return None
        if self.judged_clusters < 2:
            return CropForecast(self.plan, fruit, None)
        full = self.plan.bloom_clusters * self.initial / len(self.baseline.clusters)
        interval = interval90(self.plan.bloom_clusters * self._resampled[1], fruit)
        widened = widen_to_one_cluster(interval, fruit, full, self.judged_clusters)
        return CropForecast.round_outward(self.plan, fruit, widened)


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
    block, choices = fill_blanks(observed, assumptions)
    block, bare_trees, bare = exclude_bare_trees(block, assumptions)
    before, after = select_interval(block, start, end, assumptions.baseline)
    baseline = select_baseline(block, before, assumptions.baseline)
    block, typos, trees, suspect = _exclude_suspect_sizes(block, before, after, assumptions)
    summary = summarize_interval(block, before, after)
    flags = {flagged.flag for each in summary for flagged in each.flags}
    # A forecast without any rate has no figures, but it lists the matches that a person can settle.
    if GrowthFlag.MATCH not in flags and not any(each.growth for each in summary):
        raise InputError(_explain_no_growth(block, summary, before, after))
    sample = _Sample(summary, baseline, block.source, assumptions)
    unseen = _choose_unseen(sample, choices, assumptions)
    # A small sample never has 20 growing fruitlets. It gets no advice, and matches the spreadsheet.
    rules = [Assumption.REFERENCE_TOP20]
    if sample.growth and len(baseline.clusters) >= MIN_CLUSTERS:
        rules = list_plausible_rules(np.sort(sample.true_rates).mean(axis=0))
    rule = assumptions.choose(rules, count=int(Assumption.REFERENCE_GROWING in rules))
    reference = sample.compute_reference(rule.chosen)
    plan, odd_trees = choose_plan(plan, assumptions)
    return Forecast(
        block,
        baseline,
        before,
        after,
        plan,
        reference,
        _predict_fruitlets(summary, sample, baseline, reference, unseen.chosen),
        tuple(each for each in (*choices, bare, suspect, unseen, rule, odd_trees) if each.count),
        tuple(typos),
        tuple(trees),
        tuple(bare_trees),
        sample,
        (rule.chosen, unseen.chosen),
    )


def _exclude_suspect_sizes(
    block: BlockRecord, start: BlockVisit, end: BlockVisit, assumptions: Assumptions
) -> tuple[BlockRecord, list[Typo], list[str], Choice]:
    """Return the block without its wrong sizes, then the typos and trees that were excluded."""
    trees = find_suspect_trees(block, start, end)
    on_trees = [size for sizes in trees.values() for size in sizes]
    typos = find_typos(exclude_sizes(block, on_trees), start, end)
    possible = len(on_trees) + sum(not each.is_certain for each in typos)
    choice = assumptions.choose([Assumption.SUSPECT_EXCLUDE, Assumption.SUSPECT_KEEP], possible)
    if choice.chosen is Assumption.SUSPECT_KEEP:
        trees = {}
        on_trees = []
        typos = [each for each in typos if each.is_certain]
    cleaned = exclude_sizes(block, [*on_trees, *(each.size for each in typos)])
    return cleaned, typos, sorted(trees), choice


def _choose_unseen(sample: _Sample, blanks: Sequence[Choice], assumptions: Assumptions) -> Choice:
    """Choose how often fruitlets persist that a visit to their cluster failed to find."""
    count = int(np.count_nonzero(sample.missed_visits))
    plausible = [Assumption.UNSEEN_AVERAGE, Assumption.UNSEEN_FALLEN]
    if sample.source.is_camera:
        limit = MAX_LOST_FRACTION if sample.source.shows_falls else MAX_LOST_OR_FALLEN_FRACTION
        is_unusual = count > limit * len(sample.fruitlets)
        plausible = [Assumption.UNSEEN_WEAK, *plausible] if is_unusual else [Assumption.UNSEEN_WEAK]
    elif any(each.chosen is Assumption.BLANK_UNMEASURED for each in blanks):
        count = 0  # That would repeat the question about blank cells.
    return assumptions.choose(plausible, count)


def _predict_fruitlets(
    summary: Sequence[FruitletInterval],
    sample: _Sample,
    baseline: BlockVisit,
    reference: Reference | None,
    unseen: Assumption,
) -> tuple[FruitletForecast, ...]:
    """Classify the fruitlets by their measured rates, keeping the order of `summary`."""
    rows = sample.mean_rows
    keys = [id(each) for each in sample.fruitlets]
    weights = dict(zip(keys, rows.initial[0].tolist(), strict=True))
    persistence: dict[int, float] = {}
    fruit: dict[int, float] = {}
    if reference is not None:
        probabilities = sample.estimate_persistence(
            sample.rates[None] > reference.cutoff_mm_per_day,
            np.ones((1, len(summary))),
            np.full((1, 1), np.mean(UNSEEN_FACTORS[unseen])),
            rows,
        )
        persistence = dict(zip(keys, (probabilities * rows.presence)[0].tolist(), strict=True))
        fruit = dict(zip(keys, (probabilities * rows.on_tree)[0].tolist(), strict=True))
    fruitlets = []
    for each in summary:
        key = id(each)
        probability = persistence.get(key)
        if each.fruitlet.tag_id not in baseline.clusters:
            state = FruitletState.NEW
        elif each.growth is not None and probability is not None:
            state = FruitletState.PERSIST if probability else FruitletState.ABSCISE
        else:
            state = FruitletState.FALLEN if each.has_fallen else FruitletState.NOT_SEEN
        fruitlets.append(
            FruitletForecast(
                each.fruitlet,
                each.growth,
                each.flags,
                state,
                probability,
                weights[key],
                fruit.get(key),
            )
        )
    return tuple(fruitlets)


def _explain_no_growth(
    block: BlockRecord, summary: Sequence[FruitletInterval], start: BlockVisit, end: BlockVisit
) -> str:
    """Return an error message on why no fruitlet has a usable rate between two visits."""
    if any(each.flags for each in summary):
        return (
            f"All fruitlets of block {block.name} with sizes on both {start} and {end} grew"
            f" more than {MAX_MM_PER_DAY} mm/day. Check that the sizes are in mm and the"
            " dates are right."
        )
    fallen = sum(each.has_fallen for each in summary)
    all_fell = f"all {fallen} have dropped"
    some = f"{fallen} of {len(summary)} have dropped, and the others have no usable size"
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
    certainty: float
    """The confidence of the weakest link between its two sizes, from 0 to 1."""
    day: date
    """The date of that visit."""

    @property
    def rank(self) -> tuple[float, int, str]:
        """A sort key that puts the least certain match first."""
        return self.certainty, self.tag_id, self.fruitlet


def find_uncertain_matches(forecast: Forecast) -> tuple[UncertainMatch, ...]:
    """List the fruitlets that may be mismatched between visits, least certain first."""
    matches = []
    for each in forecast.fruitlets:
        tag_id = each.fruitlet.tag_id
        tree = forecast.block.tree_of.get(tag_id)
        for flagged in each.flagged:
            if flagged.flag is GrowthFlag.MATCH:
                name = each.fruitlet.fruitlet
                matches.append(UncertainMatch(tag_id, tree, name, flagged.value, flagged.day))
    return tuple(sorted(matches, key=lambda each: each.rank))
