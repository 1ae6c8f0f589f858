"""The JSON document of `fieldcam growth --json`, and the GeoJSON (RFC 7946) tree map."""

from collections.abc import Iterable, Sequence
from dataclasses import asdict

from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.forecast import Forecast, FruitletForecast
from fieldcam.growth.rates import is_uncertain_match
from fieldcam.growth.recommendation import Recommendation, RecommendationCode
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import ClusterInfluence
from fieldcam.growth.trees import TreeForecast
from fieldcam.io.output import Json, round_optional
from fieldcam.report.growth_text import format_reason
from fieldcam.report.growth_warnings import format_warning
from fieldcam.types import SizeSource

_VERDICTS = {
    RecommendationCode.THIN_AGAIN: "too_many",
    RecommendationCode.ON_TARGET: "on_target",
    RecommendationCode.DO_NOT_THIN: "too_few",
}
DEGREE_DIGITS = 7
"""Seven decimal places resolve about one centimeter."""
UNDECIDED = "undecided"
"""The verdict of a tree that has a target but no recommendation."""


def recommendation_document(recommendation: Recommendation) -> Json:
    """Return a thinning recommendation as JSON: its code, reason and any blocking cause."""
    obstacle = recommendation.obstacle
    return {
        "code": recommendation.code,
        "reason": format_reason(recommendation),
        "cause": None if obstacle is None else obstacle.cause,
    }


def crop_verdict(recommendation: Recommendation) -> str | None:
    """Return the JSON `verdict` value for a thinning recommendation, or else None."""
    return _VERDICTS.get(recommendation.code)


def task_map(forecast: Forecast, trees: Iterable[TreeForecast], simulated: bool) -> Json:
    """Return a GeoJSON point for each located tree, for a sprayer's task map or QGIS."""
    about = {
        "block": forecast.block.name,
        "from": str(forecast.start.first),
        "to": str(forecast.end.first),
        "simulated": simulated,
    }
    return {
        "type": "FeatureCollection",
        "features": [
            {
                "type": "Feature",
                "geometry": {"type": "Point", "coordinates": tree_coordinates(tree)},
                "properties": about | tree_properties(tree),
            }
            for tree in trees
            if tree.location is not None
        ],
    }


def tree_properties(tree: TreeForecast) -> Json:
    """Return a tree's properties as plain values, with None for unknown ones."""
    sizes, crop, location = tree.sizes_mm, tree.crop, tree.location
    low, high = (None, None) if crop is None else crop.interval90_fruit or (None, None)
    return {
        "tree": tree.label,
        "clusters": tree.clusters,
        "fruitlets": tree.counts.initial,
        "set_pct": round_optional(tree.counts.set_pct, 1),
        "mean_diameter_mm": round_optional(sum(sizes) / len(sizes), 2) if sizes else None,
        "sized": len(sizes),
        "fruit_per_tree": None if crop is None else round_optional(crop.fruit, 1),
        "fruit_per_tree_low": round_optional(low, 1),
        "fruit_per_tree_high": round_optional(high, 1),
        "target_fruit_per_tree": None
        if crop is None
        else round_optional(crop.plan.target_fruit, 1),
        "verdict": _verdict(tree),
        "recommendation": recommendation_document(tree.recommendation),
        "captures": 0 if location is None else location.captures,
        "accuracy_m": None if location is None else round_optional(location.accuracy_m, 1),
        "spread_m": None if location is None else round_optional(location.spread_m, 1),
    }


def _verdict(tree: TreeForecast) -> str | None:
    """Return a tree's JSON `verdict` value, or None without a crop load and a target."""
    if tree.crop is None or tree.crop.plan.target_fruit is None:
        return None
    return crop_verdict(tree.recommendation) or UNDECIDED


def tree_coordinates(tree: TreeForecast) -> list[float] | None:
    """Return a tree's longitude and latitude, or None if its location is unknown."""
    if tree.location is None:
        return None
    location = tree.location.longitude_deg, tree.location.latitude_deg
    return [round(degrees, DEGREE_DIGITS) for degrees in location]


def growth_document(
    report: GrowthReport, notes: Sequence[str], trees: Sequence[TreeForecast] = ()
) -> Json:
    """Return a tagged block's growth report as JSON, with dates as YYYY-MM-DD.

    The fields of the documented output contract come first. `notes` lists the assumptions made
    while reading the data.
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
        "warnings": _warnings(report),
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
    """Return an untagged block's growth report as JSON.

    It has the same keys as `growth_document` but no individual fruitlets.
    """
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
    """Return as JSON the forecast made from the size distributions of two walks.

    The fruit set is None while the forecast is undecided.
    """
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
        "warnings": _warnings(report),
    }


def _warnings(report: GrowthReport | UntaggedReport) -> list[Json]:
    """Return the report's warnings as JSON objects with a code and a text."""
    return [{"code": each.code, "text": format_warning(each)} for each in report.warnings]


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
    """Convert a (low, high) interval to a JSON list, passing None through."""
    return None if interval is None else list(interval)


def _trend_step(forecast: Forecast) -> Json:
    """Return one forecast of the trend as JSON: its dates and predicted fruit set."""
    return {
        "from": str(forecast.start.first),
        "to": str(forecast.end.first),
        **_fruit_set(forecast),
    }


def _fruit_set(forecast: Forecast) -> Json:
    """Return the JSON fields for the predicted fruit set and its 90% confidence interval."""
    return {
        "set_pct_of_initial": forecast.set_pct,
        "interval90_pct": _interval(forecast.interval90_pct),
        "interval90_trees_pct": _interval(forecast.interval90_pct),  # Its name in version 0.1.0.
    }


def _cluster(cluster: ClusterInfluence) -> Json:
    """Convert a cluster's fruitlet counts and influence on the forecast to JSON."""
    return {
        "tag": cluster.tag_id,
        "tree": cluster.tree,
        **asdict(cluster.counts),
        "influence_points": cluster.influence_points,
    }


def _fruitlet(each: FruitletForecast) -> Json:
    """Convert a fruitlet's sizes, growth rate, predicted state and flags to JSON."""
    return {
        "tag": each.fruitlet.tag_id,
        "fruitlet": each.fruitlet.fruitlet,
        "sizes_mm": {str(day): mm for day, mm in each.sizes_mm.items()},
        "rate_mm_per_day": each.rate_mm_per_day,
        "state": each.state,
        "flags": list(each.flags),
        "certainty": {
            str(day): seen.confidence
            for day, seen in each.fruitlet.seen_on
            if is_uncertain_match(seen)
        },
        "sds_mm": {str(day): mm for day, mm in each.sds_mm.items()},
    }
