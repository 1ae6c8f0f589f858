"""The JSON document of `fieldcam growth --json`, and the GeoJSON (RFC 7946) tree map."""

from collections.abc import Iterable
from dataclasses import asdict, fields

from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.forecast import Forecast, FruitletForecast, count_states
from fieldcam.growth.rates import is_uncertain_match
from fieldcam.growth.recommendation import Recommendation, RecommendationCode
from fieldcam.growth.reference import Reference
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.trees import TreeForecast
from fieldcam.io.output import Json, round_optional
from fieldcam.report.block_forecast import BlockForecast
from fieldcam.report.growth_text import HEADLINES, format_condition, format_reason
from fieldcam.report.growth_warnings import format_choice, format_warning
from fieldcam.spreadsheets.summary import TableSummary

_VERDICTS = {
    RecommendationCode.THIN_AGAIN: "too_many",
    RecommendationCode.HAND_THIN: "too_many",
    RecommendationCode.ON_TARGET: "on_target",
    RecommendationCode.DO_NOT_THIN: "too_few",
}
DEGREE_DIGITS = 7
"""Seven decimal places resolve about one centimeter."""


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
        "set_pct": round_optional(tree.set_pct, 1),
        "mean_diameter_mm": round_optional(sum(sizes) / len(sizes), 2) if sizes else None,
        "sized": len(sizes),
        "fruit_per_tree": None if crop is None else round_optional(crop.fruit, 1),
        "fruit_per_tree_low": round_optional(low, 1),
        "fruit_per_tree_high": round_optional(high, 1),
        "target_fruit_per_tree": None
        if crop is None
        else round_optional(crop.plan.target_fruit, 1),
        "captures": 0 if location is None else location.captures,
        "accuracy_m": None if location is None else round_optional(location.accuracy_m, 1),
        "spread_m": None if location is None else round_optional(location.spread_m, 1),
    }


def tree_coordinates(tree: TreeForecast) -> list[float] | None:
    """Return a tree's longitude and latitude, or None if its location is unknown."""
    if tree.location is None:
        return None
    location = tree.location.longitude_deg, tree.location.latitude_deg
    return [round(degrees, DEGREE_DIGITS) for degrees in location]


def growth_document(details: BlockForecast) -> Json:
    """Return a block's growth report as JSON, with dates as YYYY-MM-DD and None for unknowns."""
    report, forecast = details.report, details.report.forecast
    reference = forecast.reference
    unknown = dict.fromkeys(each.name for each in fields(Reference)) | {"n": 0}
    return {
        "block": forecast.block.name,
        "recommendation": _recommendation(report),
        "provisional": report.recommendation.evidence.is_provisional,
        "from": str(forecast.start.first),
        "to": str(forecast.end.first),
        "days": forecast.days,
        "reference": unknown if reference is None else asdict(reference),
        "cutoff_mm_per_day": reference and reference.cutoff_mm_per_day,
        **asdict(forecast.counts),
        **_fruit_set(forecast),
        "warnings": _warnings(report),
        "assumptions": _assumptions(report.recommendation),
        "notes": list(details.notes),
        "read": details.summary and _reading(details.summary),
        "measured_by": forecast.block.source,
        "baseline": str(forecast.baseline.first),
        "from_days": [str(day) for day in forecast.start.days],
        "to_days": [str(day) for day in forecast.end.days],
        "crop": _crop(report.recommendation),
        "days_since_spray": report.days_since_spray,
        "sprays": [
            {"date": str(each.sprayed_on), "product": each.product}
            for each in report.recommendation.evidence.sprays
        ],
        "trend": [
            {"from": str(each.start.first), "to": str(each.end.first), **_fruit_set(each)}
            for each in report.trend
        ],
        "clusters": [
            {"tag": tag, "tree": forecast.block.tree_of.get(tag), **asdict(count_states(fruitlets))}
            for tag, fruitlets in forecast.by_tag.items()
        ],
        "trees": [
            tree_properties(each) | {"coordinates": tree_coordinates(each)}
            for each in details.trees
        ],
        "fruitlets": [_fruitlet(each) for each in forecast.fruitlets],
    }


def _recommendation(report: GrowthReport) -> Json:
    advice = report.recommendation
    return {
        "code": advice.code,
        "reason": format_reason(report),
        "headline": HEADLINES[advice.code],
        "condition": format_condition(advice),
        "cause": advice.obstacle and advice.obstacle.code,
        "question": advice.question and advice.question.chosen.question,
    }


def _reading(summary: TableSummary) -> Json:
    return {
        "days": [asdict(each) | {"day": str(each.day)} for each in summary.days],
        "marks": [asdict(each) for each in summary.marks],
        "left_out": [
            {"part": k.part, "reason": k.reason, "cells": k.cells, "examples": list(k.texts[:10])}
            for k in summary.left_out
        ],
    }


def _warnings(report: GrowthReport) -> list[Json]:
    return [{"code": each.code, "text": format_warning(each)} for each in report.warnings]


def _assumptions(recommendation: Recommendation) -> list[Json]:
    """Return each assumption, with the result of the other plausible answers."""
    return [
        {
            "question": choice.chosen.question,
            "answer": choice.chosen.answer,
            "count": choice.count,
            "text": format_choice(choice),
            "alternatives": [
                {
                    "answer": answer.answer,
                    "code": other.code,
                    "set_pct_of_initial": other.evidence.set_pct,
                    "fruit_per_tree": other.evidence.crop and other.evidence.crop.fruit,
                }
                for answer, other in recommendation.alternatives.items()
                if answer in choice.alternatives
            ],
        }
        for choice in recommendation.evidence.choices
    ]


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
        "verdict": _VERDICTS.get(recommendation.code),
        "trunk_cm2": plan.trunk_cm2,
    }


def _interval(interval: Interval | None) -> list[float] | None:
    """Convert a (low, high) interval to a JSON list, passing None through."""
    return None if interval is None else list(interval)


def _fruit_set(forecast: Forecast) -> Json:
    """Return the JSON fields for the predicted fruit set and its 90% confidence interval."""
    return {
        "set_pct_of_initial": forecast.set_pct,
        "interval90_pct": _interval(forecast.interval90_pct),
    }


def _fruitlet(each: FruitletForecast) -> Json:
    """Convert a fruitlet's sizes, growth rate, predicted state and flags to JSON."""
    sightings = {str(day): seen for day, seen in each.fruitlet.seen_on}
    return {
        "tag": each.fruitlet.tag_id,
        "fruitlet": each.fruitlet.fruitlet,
        "sizes_mm": {day: seen.diameter_mm for day, seen in sightings.items() if seen.diameter_mm},
        "rate_mm_per_day": each.rate_mm_per_day,
        "state": each.state,
        "persistence": each.persistence,
        "flags": list(each.flags),
        "certainty": {day: s.confidence for day, s in sightings.items() if is_uncertain_match(s)},
        "sds_mm": {day: seen.sd_mm for day, seen in sightings.items() if seen.sd_mm is not None},
    }
