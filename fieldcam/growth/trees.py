"""Per-tree forecasts, for growers who treat individual trees."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date

from scipy.special import gammaincinv

from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import FRUITLETS_PER_BLOOM_CLUSTER, CropForecast, CropPlan
from fieldcam.growth.forecast import (
    Counts,
    Forecast,
    FruitletForecast,
    FruitletState,
    compute_fruitlets_per_cluster,
    compute_missing_factor,
    count_judged_clusters,
    count_states,
    estimate_persistence,
    impute_persisting,
)
from fieldcam.growth.intervals import Key
from fieldcam.growth.recommendation import (
    Evidence,
    Recommendation,
    check_cluster_count,
    iter_alternatives,
    recommend,
    tagged_evidence,
)
from fieldcam.types import SprayRecord, TreeLocation

DISPERSION = 0.75
"""The variance-to-mean ratio of a tree's persisting count, which is 1 for Poisson.

It was measured on simulated blocks and includes camera error
(docs/explanation/forecast-accuracy.md).
"""
MIN_TREE_CLUSTERS = 3
"""The smallest tree sample whose interval was checked (docs/explanation/forecast-accuracy.md)."""
_HANGING = (FruitletState.PERSIST, FruitletState.ABSCISE, FruitletState.NEW)


@dataclass(frozen=True, slots=True, eq=False)
class TreeForecast:
    """The forecast for one tree with tagged clusters."""

    label: str
    clusters: int
    """The number of tracked clusters."""
    counts: Counts
    sizes_mm: tuple[float, ...]
    """The sorted diameters of the fruitlets present on the later visit."""
    recommendation: Recommendation
    """For this tree's own bloom count and target."""
    location: TreeLocation | None
    """None if the tree's position is not known."""

    @property
    def crop(self) -> CropForecast | None:
        """The predicted crop load; None without a bloom count, or if no fruitlet was judged."""
        return self.recommendation.evidence.crop


def compute_tree_forecasts(
    forecast: Forecast,
    plans: Mapping[str, CropPlan],
    locations: Mapping[str, TreeLocation],
    sprays: Sequence[SprayRecord] = (),
    today: date | None = None,
) -> tuple[TreeForecast, ...]:
    """Split a block's forecast by tree, in the order of the trees' tags.

    A tree is judged by the block's reference rate, so anything that makes the block's forecast
    unreliable also withholds the tree's recommendation.

    Args:
        forecast: The forecast of the block.
        plans: The bloom count and target of each tree, by its label.
        locations: The position of each tree, by its label.
        sprays: The thinning sprays of the block.
        today: The current date; None for a simulated season.
    """
    by_tree: dict[str, list[FruitletForecast]] = {}
    for tag_id, fruitlets in forecast.by_tag.items():
        if (label := forecast.block.tree_of.get(tag_id)) is not None:
            by_tree.setdefault(label, []).extend(fruitlets)
    block = tagged_evidence(forecast, None, sprays, today)
    persistence = estimate_persistence(forecast)
    return tuple(
        _forecast_tree(
            forecast,
            label,
            fruitlets,
            replace(block, plan=plans.get(label)),
            locations.get(label),
            persistence,
        )
        for label, fruitlets in by_tree.items()
    )


def _forecast_tree(
    forecast: Forecast,
    label: str,
    fruitlets: Sequence[FruitletForecast],
    block: Evidence,
    location: TreeLocation | None,
    persistence: Mapping[Key, float],
) -> TreeForecast:
    """Compute one tree's fruit set, crop load and recommendation from its fruitlets.

    `block` is the whole block's evidence, with this tree's crop plan. `persistence` is the block's
    result from `estimate_persistence`.
    """
    counts, plan = count_states(fruitlets), block.plan
    clusters = len({each.fruitlet.tag_id for each in fruitlets})
    crop = imputed = None
    if plan is not None and counts.judged:
        missing_factor = compute_missing_factor(fruitlets)
        crop = _build_tree_crop(plan, fruitlets, counts.persist, counts.judged, missing_factor)
        imputed = _build_tree_crop(plan, fruitlets, *impute_persisting(fruitlets, persistence), 1.0)
    judged = count_judged_clusters(fruitlets)
    obstacle = block.obstacle or check_cluster_count(judged, MIN_TREE_CLUSTERS)
    evidence = replace(block, crop=crop, imputed_crop=imputed, clusters=judged, obstacle=obstacle)
    recommendation = recommend(evidence, [*iter_alternatives(forecast, fruitlets, evidence)])
    return TreeForecast(
        label, clusters, counts, _sizes_mm(forecast, fruitlets), recommendation, location
    )


def _build_tree_crop(
    plan: CropPlan,
    fruitlets: Sequence[FruitletForecast],
    persist: float,
    judged: int,
    missing_factor: float,
) -> CropForecast:
    """Scale a tree's sample, in which `persist` of `judged` fruitlets persist, to its crop load.

    `missing_factor` lowers the interval's lower limit to allow for weak missing fruitlets.
    """
    multiplier = plan.bloom_clusters * compute_fruitlets_per_cluster(fruitlets) / judged
    low, high = _poisson_interval(persist, multiplier)
    return CropForecast(
        plan,
        fruit=multiplier * persist,
        interval90_fruit=(missing_factor * low, high),
        fruit_by_potential=plan.bloom_clusters * FRUITLETS_PER_BLOOM_CLUSTER * (persist / judged),
    )


def _sizes_mm(forecast: Forecast, fruitlets: Sequence[FruitletForecast]) -> tuple[float, ...]:
    """Return the sorted diameters, on the later visit, of fruitlets still on the tree."""
    hanging = (each.sizes_mm for each in fruitlets if each.state in _HANGING)
    last = ([sizes[day] for day in forecast.end.days if day in sizes] for sizes in hanging)
    return tuple(sorted(sizes[-1] for sizes in last if sizes))


def _poisson_interval(persist: float, multiplier: float) -> Interval:
    """Return the 90% interval of a tree's crop load, at `multiplier` fruit per fruitlet.

    A tree has too few clusters to estimate their variance. The count is therefore modeled as
    Poisson with a Jeffreys prior (Brown, Cai and DasGupta 2003), scaled by `DISPERSION`.
    """
    events = persist / DISPERSION
    low, high = (float(gammaincinv(events + 0.5, end)) for end in (0.05, 0.95))
    return multiplier * DISPERSION * min(low, events), multiplier * DISPERSION * max(high, events)
