"""Sensitivity of the predicted fruit set to uncertain fruitlets and single clusters."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import islice

import numpy as np

from fieldcam.growth.forecast import Counts, Forecast, FruitletForecast, FruitletState, count_states
from fieldcam.growth.rates import (
    CUTOFF_FRACTION,
    NOISE,
    REFERENCE_COUNT,
    GrowthFlag,
    is_near_cutoff,
    is_present,
    is_reference_eligible,
    mean_of_fastest,
)
from fieldcam.types import Floats

_RATED = (FruitletState.PERSIST, FruitletState.ABSCISE)


class Assumption(StrEnum):
    """What a scenario assumes."""

    WITHOUT_UNCERTAIN_MATCHES = "without_uncertain_matches"
    """Fruitlets with an uncertain match grow like those with a certain one."""
    LOWER_CUTOFF = "lower_cutoff"
    """All fruitlets within measurement error of the cutoff persist."""
    HIGHER_CUTOFF = "higher_cutoff"
    """All fruitlets within measurement error of the cutoff abscise."""
    UNSEEN_FELL = "unseen_fell"
    """All fruitlets that were not seen on the last visit have fallen."""


@dataclass(frozen=True, slots=True)
class Scenario:
    """The predicted fruit set under one assumption."""

    assumption: Assumption
    fruitlets: int
    """The number of fruitlets that the assumption is about."""
    set_pct: float


def compute_scenarios(
    forecast: Forecast, fruitlets: Sequence[FruitletForecast]
) -> Iterator[Scenario]:
    """Yield the fruit set under each alternative assumption about uncertain fruitlets.

    Assumptions that affect none of the fruitlets are omitted.

    Args:
        forecast: The forecast of the block.
        fruitlets: All fruitlets of the forecast, or those of one tree.
    """
    counts = count_states(fruitlets)
    if not counts.judged:
        return
    rated = [each for each in fruitlets if each.state in _RATED]
    certain = [each for each in rated if GrowthFlag.MATCH not in each.flags]
    if 0 < len(certain) < len(rated):
        # Uncertain matches are still on the tree. Dropping them would inflate the fallen fraction.
        persist = _count_persisting(certain) * len(rated) / len(certain)
        uncertain = len(rated) - len(certain)
        yield Scenario(
            Assumption.WITHOUT_UNCERTAIN_MATCHES, uncertain, 100.0 * persist / counts.judged
        )
    if near := [each for each in rated if _is_near_cutoff(each, forecast)]:
        clear = counts.persist - _count_persisting(near)
        yield Scenario(
            Assumption.LOWER_CUTOFF, len(near), 100.0 * (clear + len(near)) / counts.judged
        )
        yield Scenario(Assumption.HIGHER_CUTOFF, len(near), 100.0 * clear / counts.judged)
    if unseen := sum(_is_unseen(each, forecast) for each in fruitlets):
        set_pct = 100.0 * counts.persist / (counts.judged + unseen)
        yield Scenario(Assumption.UNSEEN_FELL, unseen, set_pct)


def _count_persisting(fruitlets: Sequence[FruitletForecast]) -> int:
    """Count the fruitlets that are predicted to stay on the tree."""
    return sum(each.state is FruitletState.PERSIST for each in fruitlets)


def _is_unseen(each: FruitletForecast, forecast: Forecast) -> bool:
    """Return True if a fruitlet has no rate and is not known to be on the tree either.

    A cluster that was skipped only on the earlier visit has been checked since, so it is excluded.
    """
    tag_id = each.fruitlet.tag_id
    was_skipped_earlier = tag_id in forecast.end.clusters and tag_id not in forecast.start.clusters
    return each.state is FruitletState.NOT_SEEN and not (
        was_skipped_earlier or is_present(forecast.end.sighting(each.fruitlet))
    )


def _is_near_cutoff(each: FruitletForecast, forecast: Forecast) -> bool:
    """Return whether a fruitlet's growth rate is within measurement error of the cutoff."""
    cutoff, noise = forecast.reference.cutoff_mm_per_day, NOISE[forecast.block.source]
    return each.growth is not None and is_near_cutoff(each.growth, cutoff, noise)


@dataclass(frozen=True, slots=True)
class ClusterInfluence:
    """The leave-one-out influence of a tagged cluster on a forecast."""

    tag_id: int
    tree: str | None
    counts: Counts
    influence_points: float
    """The block's fruit set with this cluster minus that without it, in percentage points."""
    set_without_pct: float
    """The block's predicted set without this cluster."""


def compute_influences(forecast: Forecast) -> tuple[ClusterInfluence, ...]:
    """Compute how leaving out each cluster changes the fruit set, largest change first.

    The result is empty if the fruit set is unknown.
    """
    if (set_pct := forecast.set_pct) is None:
        return ()
    rates = _Rates.from_forecast(forecast)
    clusters = []
    for tag, fruitlets in forecast.by_tag.items():
        without_pct = _set_without(forecast, set_pct, rates, tag, fruitlets)
        tree, counts = forecast.block.tree_of.get(tag), count_states(fruitlets)
        clusters.append(ClusterInfluence(tag, tree, counts, set_pct - without_pct, without_pct))
    return tuple(sorted(clusters, key=lambda each: (-abs(each.influence_points), each.tag_id)))


@dataclass(frozen=True, slots=True, eq=False)
class _Rates:
    """The block's sorted rates, which make leaving out one cluster cheap."""

    fastest_first: Sequence[tuple[float, int]]
    """Rates with their tags, including new fruitlets but not uncertain matches."""
    judged: Floats
    """The (N,) rates of the classified fruitlets, in ascending order."""

    @classmethod
    def from_forecast(cls, forecast: Forecast) -> _Rates:
        """Sort a forecast's growth rates for quickly recomputing it without one cluster."""
        known = [
            (each.rate_mm_per_day, each.fruitlet.tag_id, each.flags)
            for each in forecast.fruitlets
            if each.rate_mm_per_day is not None
        ]
        eligible = [(rate, tag) for rate, tag, flags in known if is_reference_eligible(flags)]
        judged = np.sort(np.array(_judged_rates(forecast.fruitlets), np.float64))
        fastest = eligible or [(rate, tag) for rate, tag, _ in known]
        return cls(sorted(fastest, reverse=True), judged)

    def fastest_without(self, tag_id: int) -> Floats:
        """Return the (N,) rates of the reference fruitlets if a cluster is left out."""
        others = (rate for rate, tag in self.fastest_first if tag != tag_id)
        return np.array(list(islice(others, REFERENCE_COUNT)))

    def count_above(self, cutoff_mm_per_day: float) -> int:
        """Count the classified fruitlets that persist at a cutoff."""
        return len(self.judged) - int(np.searchsorted(self.judged, cutoff_mm_per_day, "right"))


def _set_without(
    forecast: Forecast, set_pct: float, rates: _Rates, tag_id: int, own: Sequence[FruitletForecast]
) -> float:
    """Recompute the fruit set in percent without the cluster `tag_id`.

    `own` holds that cluster's fruitlets. The reference rate keeps its measurement error correction.
    `set_pct` is returned unchanged if no other cluster remains.
    """
    fastest = rates.fastest_without(tag_id)
    judged = forecast.counts.judged - count_states(own).judged
    if not judged or not fastest.size:
        return set_pct
    correction = forecast.reference.rate_mm_per_day - forecast.reference.measured_mm_per_day
    cutoff = CUTOFF_FRACTION * max(mean_of_fastest(fastest) + correction, 0.0)
    own_above = sum(rate > cutoff for rate in _judged_rates(own))
    return 100.0 * (rates.count_above(cutoff) - own_above) / judged


def _judged_rates(fruitlets: Sequence[FruitletForecast]) -> list[float]:
    """Return the growth rates in mm/day of the fruitlets predicted to persist or drop."""
    return [
        each.rate_mm_per_day
        for each in fruitlets
        if each.state in (FruitletState.PERSIST, FruitletState.ABSCISE)
        and each.rate_mm_per_day is not None
    ]
