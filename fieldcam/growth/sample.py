"""A block's fruitlets as arrays, to which the growth model and its bootstrap are applied."""

from collections.abc import Sequence
from itertools import compress

import numpy as np

from fieldcam.growth import bootstrap
from fieldcam.growth.assumptions import Assumption
from fieldcam.growth.counts import check_counts
from fieldcam.growth.intervals import FruitletInterval
from fieldcam.growth.rates import NOISE, REFERENCE_COUNT
from fieldcam.growth.reference import (
    LEADERS,
    SLOW_MM_PER_DAY,
    Reference,
    compute_cutoffs,
    compute_reference_rates,
)
from fieldcam.growth.size_classes import classify_present, classify_unseen
from fieldcam.growth.tally import find_source, list_scanned_clusters, weigh_clusters
from fieldcam.growth.visits import BlockVisit
from fieldcam.types import BlockRecord, BoolMask, Floats

UNSEEN_FACTORS = {
    Assumption.UNSEEN_AVERAGE: (1.0, 1.0),
    Assumption.UNSEEN_WEAK: (0.0, 1.0),
    Assumption.UNSEEN_FALLEN: (0.0, 0.0),
}
"""The range of how often unseen fruitlets persist, relative to others of their size.

This is for calipers. A fruitlet that a camera did not find does not count.
"""


class Sample:
    """A block's fruitlets as arrays, in an order that depends only on their measurements.

    Random draws follow that order, so renumbering or sorting a table cannot change the result.
    """

    def __init__(
        self,
        fruitlets: Sequence[FruitletInterval],
        block: BlockRecord,
        baseline: BlockVisit,
        end: BlockVisit,
    ) -> None:
        clusters: dict[int, list[FruitletInterval]] = {tag: [] for tag in baseline.clusters}
        for interval in sorted(fruitlets, key=lambda interval: interval.rank):
            clusters.setdefault(interval.fruitlet.tag_id, []).append(interval)
        tags = sorted(
            clusters, key=lambda tag: (tag in baseline.clusters, [f.rank for f in clusters[tag]])
        )
        self.fruitlets = ordered = [interval for tag in tags for interval in clusters[tag]]
        self.tags = tags
        self.cluster = np.repeat(np.arange(len(tags)), [len(clusters[tag]) for tag in tags])
        self.later_source = find_source(block, end)
        self.weight_of = dict.fromkeys(baseline.clusters, 1.0)
        self.size_classes = classify_present(ordered)
        if self.later_source.is_camera:
            self.weight_of = weigh_clusters(block, ordered, baseline, end)
        else:
            self.size_classes += classify_unseen(ordered)
        self.cluster_weights = np.array([self.weight_of.get(tag, 0.0) for tag in tags])
        self.is_present = np.array([interval.is_present for interval in ordered])
        scanned = list_scanned_clusters(block, ordered, baseline, end)
        self.count_check = check_counts(scanned) if scanned or self.later_source.is_camera else None
        self.listed = int(self.is_present[self.cluster_weights[self.cluster] > 0].sum())
        self.is_rated = np.array([interval.growth is not None for interval in ordered])
        self.missed_visits = np.array([interval.missed_visits or 0 for interval in ordered])
        self.growth = [interval.growth for interval in ordered if interval.growth is not None]
        self.rates = np.array([growth.rate_mm_per_day for growth in self.growth])
        self.source = block.source
        # The reference selects the fastest rates, and so would collect the circles' larger errors.
        self.in_reference = np.array([not growth.is_circled for growth in self.growth], bool)
        self.true_rates: Floats = np.zeros((bootstrap.IMPUTATIONS, len(self.growth)))
        if not self.in_reference.all():
            self._impute(np.ones_like(self.in_reference))
        if self.in_reference.any():
            self._impute(self.in_reference)
        # The fastest 20 of all fruitlets on the tree are faster than those of the rated ones.
        on_tree = sum(not (interval.has_fallen or interval.missed_visits) for interval in ordered)
        self.reference_weight = on_tree / max(int(self.in_reference.sum()), 1)

    def _impute(self, is_chosen: BoolMask) -> None:
        """Set the `true_rates` of some of the rated fruitlets, from their sizes alone."""
        rng = np.random.default_rng(bootstrap.SEED)
        growth = list(compress(self.growth, is_chosen))
        clusters = self.cluster[self.is_rated][is_chosen]
        imputed = bootstrap.impute_true_rates(rng, growth, clusters, NOISE[self.source])
        self.true_rates[:, is_chosen] = imputed

    def compute_reference(self, rule: Assumption) -> Reference | None:
        """Compute the reference rate, corrected for measurement error only for a camera.

        Growers' spreadsheets and the trials behind the 50% cutoff use uncorrected caliper sizes.
        With too few rates to select the fastest, there is no selection bias to correct.

        Returns:
            None if no rate counts, or if only the growing fruitlets do, and they are too few or too
            slow to be told from misread sizes.
        """
        if not self.in_reference.any():
            return None
        rates = self.rates[self.in_reference]
        true_rates = self.true_rates[:, self.in_reference]
        measured, count = compute_reference_rates(rates, np.ones(len(rates)), rule)
        is_group = count >= (LEADERS if measured >= SLOW_MM_PER_DAY else REFERENCE_COUNT)
        weights = np.full(true_rates.shape, self.reference_weight)
        imputed, counts = compute_reference_rates(true_rates, weights, rule)
        if rule is Assumption.REFERENCE_GROWING and not (is_group and counts.any()):
            return None
        corrected = round(float(np.nanmean(imputed)), 9)
        is_corrected = self.source.is_camera and len(rates) >= REFERENCE_COUNT
        used = corrected if is_corrected else float(measured)
        return Reference(int(count), used, float(measured), corrected)

    def estimate_persistence(self, persists: BoolMask, weights: Floats, unseen: Floats) -> Floats:
        """Return each fruitlet's probability of persisting in R samples, as (R, N).

        Args:
            persists: (R, rated) whether each fruitlet with a rate grows faster than the cutoff.
            weights: (R, N) sampling weights.
            unseen: (R, 1) how often unseen fruitlets persist, relative to others of their size.
        """
        probabilities = np.zeros(weights.shape)
        probabilities[:, self.is_rated] = persists
        for size_class in self.size_classes:
            donor_weights = weights[:, size_class.donors]
            persisting = (donor_weights * probabilities[:, size_class.donors]).sum(axis=1)
            probabilities[:, size_class.recipients] = (persisting / donor_weights.sum(axis=1))[
                :, None
            ]
        probabilities[:, self.missed_visits > 0] *= unseen
        return probabilities

    def count_truly_persisting(self, rule: Assumption, unseen: Assumption) -> float:
        """Return how many of the baseline's fruitlets would persist if all sizes were exact.

        Measurement error inflates the fastest rates and with them the cutoff, most of all when
        growth is slow. This is the median of the model's counts on the imputed true rates.
        """
        references, _ = compute_reference_rates(
            self.true_rates, self.reference_weight * self.in_reference[None], rule
        )
        probabilities = self.estimate_persistence(
            self.true_rates > compute_cutoffs(references)[:, None],
            np.ones((bootstrap.IMPUTATIONS, len(self.fruitlets))),
            np.full((1, 1), np.mean(UNSEEN_FACTORS[unseen])),
        )
        return float(np.median(probabilities @ self.cluster_weights[self.cluster]))

    def resample(self, rule: Assumption, unseen: Assumption) -> tuple[Floats, Floats]:
        """Return (R,) bootstrap values of the fruit set (%) and of the fruit per cluster."""
        rng = np.random.default_rng(bootstrap.SEED + 1)
        sets_pct = []
        per_cluster = []
        errors = bootstrap.draw_shared_errors(rng, self.growth, NOISE[self.source])
        count = bootstrap.RESAMPLES_PER_IMPUTATION
        for rates in self.true_rates + errors:
            clusters = bootstrap.draw_cluster_weights(rng, len(self.cluster_weights), count)
            weights = clusters[:, self.cluster]
            rate_weights = weights[:, self.is_rated] * self.in_reference * self.reference_weight
            references, _ = compute_reference_rates(rates[None], rate_weights, rule)
            persists = rates > compute_cutoffs(references)[:, None]
            factors = rng.uniform(*UNSEEN_FACTORS[unseen], (len(weights), 1))
            probabilities = self.estimate_persistence(persists, weights, factors)
            if self.later_source.is_camera:
                # Whatever cost these rows their rates may also set them apart from others of their
                # size. One draw decides them all, which keeps each row's chance but assumes no
                # independence. A row with a rate has a chance of 0 or 1, and keeps its fate.
                probabilities = (rng.random((count, 1)) < probabilities).astype(np.float64)
            weights *= self.cluster_weights[self.cluster]
            fruit = (weights * probabilities).sum(axis=1)
            sets_pct.append(100 * fruit / weights.sum(axis=1))
            per_cluster.append(fruit / (clusters @ self.cluster_weights))
        return np.concatenate(sets_pct), np.concatenate(per_cluster)
