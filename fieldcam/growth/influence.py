"""Which clusters a forecast hangs on: the same forecast without each of them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice

import numpy as np

from fieldcam.growth.forecast import Counts, Forecast, FruitletForecast, FruitletState, count_states
from fieldcam.growth.reference import CUTOFF_FRACTION, REFERENCE_COUNT, mean_of_fastest
from fieldcam.growth.warnings.doubts import is_reference_eligible
from fieldcam.values import Floats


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
    """Return every cluster, the most influential first; none if the fruit set is unknown."""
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
    """Return the fruit set in percent without a cluster, keeping the reference correction.

    The fruit set is unchanged if no other cluster remains.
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
    return [
        each.rate_mm_per_day
        for each in fruitlets
        if each.state in (FruitletState.PERSIST, FruitletState.ABSCISE)
        and each.rate_mm_per_day is not None
    ]
