"""The fruit set and crop load of each tree, which has too few clusters for advice of its own."""

from collections.abc import Mapping
from dataclasses import dataclass

from scipy.special import gammaincinv

from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.fates import Counts, count_states
from fieldcam.growth.forecast import Forecast

DISPERSION = 0.75
"""The variance-to-mean ratio of a tree's persisting count, which is 1 for Poisson.

It was measured on simulated blocks and includes camera error
(docs/explanation/accuracy.md).
"""


@dataclass(frozen=True, slots=True, eq=False)
class TreeForecast:
    """The forecast for one tree with tagged clusters."""

    label: str
    """Its name as the user wrote it."""
    replicate: str
    clusters: int
    """The number of its clusters in the baseline visit."""
    counts: Counts
    set_pct: float | None
    """None if none of its fruitlets has a growth rate or is known to have fallen."""
    interval90_pct: Interval | None
    """The 90% confidence interval of `set_pct`."""
    crop: CropForecast | None
    """None without a bloom count, or if the tree was not measured."""
    sizes_mm: tuple[float, ...]
    """The sorted diameters of the fruitlets present on the later visit."""
    plot: str = ""


def compute_tree_forecasts(
    forecast: Forecast, plans: Mapping[str, CropPlan]
) -> tuple[TreeForecast, ...]:
    """Sum a block's forecast by tree, in the order of the trees' tags.

    Args:
        forecast: The forecast of the block.
        plans: The bloom count and target of each tree, by its label.
    """
    tags_of: dict[str, list[int]] = {}
    for tag in sorted(forecast.baseline.clusters & forecast.block.tree_of.keys()):
        tags_of.setdefault(forecast.block.tree_of[tag], []).append(tag)
    trees = []
    for label, tags in tags_of.items():
        fruitlets = [fruitlet for tag in tags for fruitlet in forecast.by_tag[tag]]
        counts = count_states(fruitlets)
        persisting, initial = forecast.sum_fruit(tags)
        weights = [forecast.cluster_weights[tag] for tag in tags]
        is_judged = forecast.set_pct is not None and counts.not_seen < max(counts.initial, 1)
        crop = set_pct = interval_pct = None
        if is_judged and max(weights) == 1:  # A smaller weight is that of a cluster without a scan.
            low, high = _compute_interval(persisting, counts)
            if (plan := plans.get(label)) is not None:
                scale = plan.bloom_clusters / sum(weights)
                published = scale * persisting
                crop = CropForecast(plan, forecast.correction * published, published)
                crop = crop.with_interval((scale * low, scale * high))
            if initial:
                set_pct = min(100 * persisting / initial, 100.0)
                scale = 100 / initial
                interval_pct = min(scale * low, 100.0), min(scale * high, 100.0)
        ends = filter(None, (forecast.end.sighting(fruitlet.fruitlet) for fruitlet in fruitlets))
        sizes_mm = tuple(sorted(seen.diameter_mm for _, seen in ends if seen.diameter_mm))
        tree = forecast.block.get_tree(tags[0])
        figures = len(tags), counts, set_pct, interval_pct, crop, sizes_mm
        trees.append(TreeForecast(tree.name, tree.replicate, *figures, tree.plot))
    return tuple(trees)


def _compute_interval(persisting: float, counts: Counts) -> Interval:
    """Return the 90% confidence interval of the persisting fruitlets of a tree's clusters.

    A tree has too few clusters to estimate their variance. The count is therefore modeled as
    Poisson with a Jeffreys prior (Brown, Cai and DasGupta 2003). Imputed fruitlets add no evidence.
    """
    judged_fraction = 1 - counts.not_seen / max(counts.initial, 1)
    per_event = DISPERSION / judged_fraction
    events = persisting / per_event
    low, high = (float(gammaincinv(events + 0.5, end)) for end in (0.05, 0.95))
    return per_event * min(low, events), per_event * max(high, events)
