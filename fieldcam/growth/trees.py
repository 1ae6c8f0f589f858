"""The crop load of each tree, for the map. A tree has too few clusters for advice of its own."""

from collections.abc import Mapping
from dataclasses import dataclass

from scipy.special import gammaincinv

from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.forecast import Counts, Forecast, count_states
from fieldcam.types import TreeLocation

DISPERSION = 0.75
"""The variance-to-mean ratio of a tree's persisting count, which is 1 for Poisson.

It was measured on simulated blocks and includes camera error
(docs/explanation/forecast-accuracy.md).
"""


@dataclass(frozen=True, slots=True, eq=False)
class TreeForecast:
    """The forecast for one tree with tagged clusters."""

    label: str
    clusters: int
    """The number of its clusters in the baseline visit."""
    counts: Counts
    set_pct: float | None
    """None if none of its fruitlets has a growth rate or is known to have fallen."""
    crop: CropForecast | None
    """None without a bloom count, or if the tree was not measured."""
    sizes_mm: tuple[float, ...]
    """The sorted diameters of the fruitlets present on the later visit."""
    location: TreeLocation | None
    """None if the tree's position is not known."""


def compute_tree_forecasts(
    forecast: Forecast, plans: Mapping[str, CropPlan], locations: Mapping[str, TreeLocation]
) -> tuple[TreeForecast, ...]:
    """Sum a block's forecast by tree, in the order of the trees' tags.

    Args:
        forecast: The forecast of the block.
        plans: The bloom count and target of each tree, by its label.
        locations: The position of each tree, by its label.
    """
    tags_of: dict[str, list[int]] = {}
    for tag in sorted(forecast.baseline.clusters & forecast.block.tree_of.keys()):
        tags_of.setdefault(forecast.block.tree_of[tag], []).append(tag)
    trees = []
    for label, tags in tags_of.items():
        fruitlets = [each for tag in tags for each in forecast.by_tag[tag]]
        counts = count_states(fruitlets)
        persisting = sum(filter(None, (each.persistence for each in fruitlets)))
        is_judged = forecast.set_pct is not None and counts.not_seen < max(counts.initial, 1)
        crop = None
        if is_judged and (plan := plans.get(label)) is not None:
            crop = _scale_to_tree(plan, persisting, len(tags), counts)
        set_pct = 100 * persisting / counts.initial if is_judged and counts.initial else None
        ends = filter(None, (forecast.end.sighting(each.fruitlet) for each in fruitlets))
        sizes_mm = tuple(sorted(seen.diameter_mm for _, seen in ends if seen.diameter_mm))
        location = locations.get(label)
        trees.append(TreeForecast(label, len(tags), counts, set_pct, crop, sizes_mm, location))
    return tuple(trees)


def _scale_to_tree(
    plan: CropPlan, persisting: float, clusters: int, counts: Counts
) -> CropForecast:
    """Scale the expected persisting fruitlets of a tree's clusters to its crop load.

    A tree has too few clusters to estimate their variance. The count is therefore modeled as
    Poisson with a Jeffreys prior (Brown, Cai and DasGupta 2003). Imputed fruitlets add no evidence.
    """
    judged_fraction = 1 - counts.not_seen / max(counts.initial, 1)
    per_event = DISPERSION / judged_fraction
    events, multiplier = persisting / per_event, plan.bloom_clusters / clusters
    low, high = (float(gammaincinv(events + 0.5, end)) for end in (0.05, 0.95))
    limits = multiplier * per_event * min(low, events), multiplier * per_event * max(high, events)
    return CropForecast.round_outward(plan, multiplier * persisting, limits)
