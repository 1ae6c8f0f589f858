"""The JSON document of `fieldcam growth --json`, and the GeoJSON (RFC 7946) tree map."""

from collections.abc import Sequence
from dataclasses import asdict

from fieldcam.exchange.documents import Json
from fieldcam.growth.by_sizes.outlook import UntaggedReport
from fieldcam.growth.forecast import Forecast, FruitletForecast
from fieldcam.growth.influence import ClusterInfluence
from fieldcam.growth.outlook import GrowthReport
from fieldcam.growth.recommendation import Recommendation
from fieldcam.growth.resampling import Interval
from fieldcam.growth.trees import TreeForecast
from fieldcam.growth.warnings.doubts import is_uncertain_match
from fieldcam.report.documents.recommendation import crop_verdict, recommendation_document
from fieldcam.report.documents.task_map import tree_coordinates, tree_properties
from fieldcam.values import SizeSource


def growth_document(
    report: GrowthReport, notes: Sequence[str], trees: Sequence[TreeForecast] = ()
) -> Json:
    """Return a tagged block's document, contract fields first, with dates as YYYY-MM-DD.

    `notes` lists the assumptions made while reading the data.
    """
    forecast = report.forecast
    reference = forecast.reference
    return {
        "block": forecast.block.name,
        "recommendation": recommendation_document(report.recommendation),
        "from": str(forecast.start.first),
        "to": str(forecast.end.first),
        "days": forecast.days,
        "reference": asdict(reference),
        "cutoff_mm_per_day": reference.cutoff_mm_per_day,
        **asdict(forecast.counts),
        **_fruit_set(forecast),
        "warnings": [{"code": each.code, "text": each.text} for each in report.warnings],
        "notes": list(notes),
        "measured_by": forecast.block.source,
        "from_days": [str(day) for day in forecast.start.days],
        "to_days": [str(day) for day in forecast.end.days],
        "ignored": forecast.ignored,
        "crop": _crop(report.recommendation),
        "days_since_spray": report.days_since_spray,
        "sprays": [{"date": str(s.sprayed_on), "product": s.product} for s in report.sprays],
        "by_size_order": _fruit_set(report.by_size_order),
        "by_sizes": None if report.untagged is None else _by_sizes(report.untagged),
        "trend": [_trend_step(each) for each in report.trend],
        "clusters": [_cluster(each) for each in report.clusters],
        "trees": [
            tree_properties(each) | {"coordinates": tree_coordinates(each)} for each in trees
        ],
        "fruitlets": [_fruitlet(each) for each in forecast.fruitlets],
    }


def untagged_document(report: UntaggedReport, notes: Sequence[str]) -> Json:
    """Return an untagged block's document, which has the same keys but no fruitlets."""
    forecast, by_sizes = report.forecast, _by_sizes(report)
    shared = ("from", "to", "set_pct_of_initial", "interval90_pct", "warnings")
    return {
        "block": report.block,
        "recommendation": recommendation_document(report.recommendation),
        **{name: by_sizes[name] for name in shared},
        "days": forecast.days,
        "notes": list(notes),
        "measured_by": SizeSource.CAMERA,
        "crop": _crop(report.recommendation),
        "by_sizes": by_sizes,
        "fruitlets": [],
    }


def _by_sizes(report: UntaggedReport) -> Json:
    """Return the size distribution forecast. The fruit set is None while it is undecided."""
    forecast = report.forecast
    decided = not forecast.undecided
    return {
        "from": str(forecast.before.day),
        "to": str(forecast.after.day),
        "clusters": [forecast.before.sized, forecast.after.sized],
        "fruitlets": [forecast.before.diameters_mm.size, forecast.after.diameters_mm.size],
        "undecided": forecast.undecided,
        "set_pct_of_initial": forecast.set_pct if decided else None,
        "interval90_pct": list(forecast.interval90_pct) if decided else None,
        "fast_mm_per_day": forecast.fast_mm_per_day,
        "slow_mm_per_day": forecast.slow_mm_per_day,
        "set_by_half_pct": forecast.set_by_half_pct,
        "warnings": [{"code": each.code, "text": each.text} for each in report.warnings],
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


def _trend_step(forecast: Forecast) -> Json:
    return {
        "from": str(forecast.start.first),
        "to": str(forecast.end.first),
        **_fruit_set(forecast),
    }


def _fruit_set(forecast: Forecast) -> Json:
    return {
        "set_pct_of_initial": forecast.set_pct,
        "interval90_pct": _interval(forecast.interval90_pct),
        "interval90_trees_pct": _interval(forecast.interval90_pct),  # Its name in version 0.1.0.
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
        "doubts": list(each.flags),
        "certainty": {
            str(day): seen.confidence
            for day, seen in each.fruitlet.seen_on
            if is_uncertain_match(seen)
        },
        "sds_mm": {str(day): mm for day, mm in each.sds_mm.items()},
    }
