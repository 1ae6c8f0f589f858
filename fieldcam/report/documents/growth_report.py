"""The JSON document of `fieldcam growth --json`, and the GeoJSON (RFC 7946) tree map."""

from collections.abc import Sequence
from dataclasses import asdict

from fieldcam.exchange.documents import Json
from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.growth.forecast import Forecast, FruitletForecast
from fieldcam.growth.influence import ClusterInfluence
from fieldcam.growth.outlook import Outlook
from fieldcam.growth.recommendation import Recommendation
from fieldcam.growth.resampling import Interval
from fieldcam.growth.trees import TreeForecast
from fieldcam.growth.warnings.doubts import is_doubtful
from fieldcam.report.documents.recommendation import crop_verdict, recommendation_document
from fieldcam.report.documents.task_map import coordinates, tree_facts
from fieldcam.values import SizeSource


def growth_report(
    growth: Outlook, notes: Sequence[str], trees: Sequence[TreeForecast] = ()
) -> Json:
    """Return a tagged block's document, contract fields first, with dates as YYYY-MM-DD.

    `notes` lists the assumptions made while reading the data.
    """
    found = growth.found
    reference = found.reference
    return {
        "block": found.block.name,
        "recommendation": recommendation_document(growth.recommendation),
        "from": str(found.start.first),
        "to": str(found.end.first),
        "days": found.days,
        "reference": asdict(reference),
        "cutoff_mm_per_day": reference.cutoff_mm_per_day,
        **asdict(found.counts),
        **_set(found),
        "warnings": [{"code": each.code, "text": each.text} for each in growth.warnings],
        "notes": list(notes),
        "measured_by": found.block.source,
        "from_days": [str(day) for day in found.start.days],
        "to_days": [str(day) for day in found.end.days],
        "ignored": found.ignored,
        "crop": _crop(growth.recommendation),
        "days_since_spray": growth.days_since_spray,
        "sprays": [{"date": str(s.sprayed_on), "product": s.product} for s in growth.sprays],
        "by_size_order": _set(growth.by_size_order),
        "by_sizes": None if growth.by_sizes is None else _by_sizes(growth.by_sizes),
        "trend": [_step(each) for each in growth.trend],
        "clusters": [_cluster(each) for each in growth.clusters],
        "trees": [tree_facts(each) | {"coordinates": coordinates(each)} for each in trees],
        "fruitlets": [_fruitlet(each) for each in found.fruitlets],
    }


def untagged_report(growth: SizeOutlook, notes: Sequence[str]) -> Json:
    """Return an untagged block's document, which has the same keys but no fruitlets."""
    found, by_sizes = growth.found, _by_sizes(growth)
    shared = ("from", "to", "set_pct_of_initial", "interval90_pct", "warnings")
    return {
        "block": growth.block,
        "recommendation": recommendation_document(growth.recommendation),
        **{name: by_sizes[name] for name in shared},
        "days": found.days,
        "notes": list(notes),
        "measured_by": SizeSource.CAMERA,
        "crop": _crop(growth.recommendation),
        "by_sizes": by_sizes,
        "fruitlets": [],
    }


def _by_sizes(growth: SizeOutlook) -> Json:
    """Return the size distribution forecast. The fruit set is None while it is undecided."""
    found = growth.found
    decided = not found.undecided
    return {
        "from": str(found.before.day),
        "to": str(found.after.day),
        "clusters": [found.before.sized, found.after.sized],
        "fruitlets": [found.before.diameters_mm.size, found.after.diameters_mm.size],
        "undecided": found.undecided,
        "set_pct_of_initial": found.set_pct if decided else None,
        "interval90_pct": list(found.interval90_pct) if decided else None,
        "fast_mm_per_day": found.fast_mm_per_day,
        "slow_mm_per_day": found.slow_mm_per_day,
        "set_by_half_pct": found.set_by_half_pct,
        "warnings": [{"code": each.code, "text": each.text} for each in growth.warnings],
    }


def _crop(recommendation: Recommendation) -> Json | None:
    """Return the crop load and the plan behind it; None without a bloom count."""
    plan, crop = recommendation.evidence.plan, recommendation.evidence.crop
    if plan is None:
        return None
    return {
        "bloom_clusters_per_tree": plan.bloom_clusters,
        "target_fruit_per_tree": plan.target_fruit,
        "fruit_per_tree": None if crop is None else crop.fruit,
        "interval90_fruit_per_tree": None if crop is None else _interval(crop.interval90_fruit),
        "fruit_per_tree_by_potential": None if crop is None else crop.fruit_by_potential,
        "verdict": crop_verdict(recommendation),
        "trunk_cm2": plan.trunk_cm2,
        "price_per_fruit": plan.price_per_fruit,
    }


def _interval(interval: Interval | None) -> list[float] | None:
    return None if interval is None else list(interval)


def _step(found: Forecast) -> Json:
    return {"from": str(found.start.first), "to": str(found.end.first), **_set(found)}


def _set(found: Forecast) -> Json:
    return {
        "set_pct_of_initial": found.set_pct,
        "interval90_pct": _interval(found.interval90_pct),
        "interval90_trees_pct": _interval(found.interval90_pct),  # Its name in version 0.1.0.
    }


def _cluster(cluster: ClusterInfluence) -> Json:
    return {
        "tag": cluster.tag_id,
        "tree": cluster.tree,
        **asdict(cluster.counts),
        "influence_points": cluster.influence_points,
    }


def _fruitlet(each: FruitletForecast) -> Json:
    return {
        "tag": each.fruitlet.tag_id,
        "fruitlet": each.fruitlet.fruitlet,
        "sizes_mm": {str(day): mm for day, mm in each.sizes_mm.items()},
        "rate_mm_per_day": each.rate_mm_per_day,
        "state": each.state,
        "doubts": list(each.doubts),
        "certainty": {
            str(day): seen.confidence for day, seen in each.fruitlet.seen_on if is_doubtful(seen)
        },
        "sds_mm": {str(day): mm for day, mm in each.sds_mm.items()},
    }
