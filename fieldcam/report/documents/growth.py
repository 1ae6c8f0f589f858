"""The JSON document of `fieldcam forecast --json`."""

from dataclasses import asdict, fields

from fieldcam.formats.output import Json, round_optional
from fieldcam.formats.spreadsheets.summary import TableSummary
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import CropForecast
from fieldcam.growth.fates import FruitletForecast
from fieldcam.growth.rates import is_uncertain_match
from fieldcam.growth.reference import Reference
from fieldcam.growth.tally import Tally
from fieldcam.growth.trees import TreeForecast
from fieldcam.report.summary import (
    Advice,
    AssumptionSummary,
    ClusterSummary,
    ForecastSummary,
    Prediction,
)
from fieldcam.report.trials import GroupSummary, TrialSummary
from fieldcam.types import Group


def tree_properties(tree: TreeForecast) -> Json:
    """Return a tree's properties as plain values, with None for unknown ones."""
    sizes = tree.sizes_mm
    crop = tree.crop
    low, high = (None, None) if crop is None else crop.interval90_fruit or (None, None)
    return {
        "tree": tree.label,
        "replicate": tree.replicate or None,
        "clusters": tree.clusters,
        "fruitlets": tree.counts.initial,
        "set_pct": round_optional(tree.set_pct, 1),
        "mean_diameter_mm": round_optional(sum(sizes) / len(sizes), 2) if sizes else None,
        "sized": len(sizes),
        "expected_fruit_per_tree": None if crop is None else round_optional(crop.fruit, 1),
        "fruit_per_tree": None if crop is None else round_optional(crop.published_fruit, 1),
        "fruit_per_tree_low": round_optional(low, 1),
        "fruit_per_tree_high": round_optional(high, 1),
        "target_fruit_per_tree": None
        if crop is None
        else round_optional(crop.plan.target_fruit, 1),
    }


def growth_document(summary: ForecastSummary) -> Json:
    """Return a forecast's summary as JSON, with dates as YYYY-MM-DD and None for unknowns."""
    prediction = summary.prediction
    clusters = {cluster.tag_id: cluster for cluster in summary.clusters}
    reference = None if summary.rates is None else summary.rates.reference
    unknown = dict.fromkeys(field.name for field in fields(Reference)) | {"n": 0}
    return {
        "block": summary.block_name,
        "recommendation": _recommendation(summary.advice),
        "provisional": summary.is_provisional,
        **_dates(prediction),
        "days": summary.days,
        "reference": unknown if reference is None else asdict(reference),
        "cutoff_mm_per_day": reference and reference.cutoff_mm_per_day,
        **asdict(summary.counts),
        **_fruit_set(prediction),
        "completeness": summary.tally and _completeness(summary.tally),
        "counts": _counts(summary),
        "calculation": list(summary.calculation_lines),
        "warnings": [{"code": warning.code, "text": warning.text} for warning in summary.warnings],
        "assumptions": [_assumption(assumption) for assumption in summary.assumptions],
        "notes": list(summary.notes),
        "read": summary.table and _reading(summary.table),
        "measured_by": summary.measured_by,
        "baseline": str(summary.baseline.first),
        "from_days": [str(day) for day in prediction.start.days],
        "to_days": [str(day) for day in prediction.end.days],
        "crop": _crop(summary),
        "days_since_spray": summary.days_since_spray,
        "sprays": [
            {"date": str(spray.sprayed_on), "product": spray.product} for spray in summary.sprays
        ],
        "trend": [_dates(prediction) | _fruit_set(prediction) for prediction in summary.trend],
        "clusters": [
            {"tag": cluster.number, "tree": cluster.tree, **asdict(cluster.counts)}
            for cluster in summary.clusters
        ],
        "trees": [tree_properties(tree) for tree in summary.trees],
        "fruitlets": [_fruitlet(k, clusters[k.fruitlet.tag_id]) for k in summary.fruitlets],
    }


def trial_document(trial: TrialSummary) -> Json:
    """Return each group's forecast as JSON, with its name and any difference from the control."""
    groups = []
    for row in trial.groups:
        forecast = growth_document(row.summary) if row.summary else {}
        document = {"name": row.group.name, "treatment": row.group.treatment or None}
        difference = {} if trial.control is None else {"difference": _difference(row)}
        groups.append(document | {"problem": row.problem or None} | difference | forecast)
    return {"groups": groups}


def group_record(row: GroupSummary) -> Json:
    """Return a group's figures as one flat record, with None for unknown ones."""
    prediction = row.summary and row.summary.prediction
    record: Json = {"block": row.group.block, "treatment": row.group.treatment or None}
    record["trees"] = len(row.tree_sets) or None
    for name, estimate in ("set", prediction), ("difference", row.difference):
        low, high = (estimate and estimate.interval90_pct) or (None, None)
        record[f"{name}_pct"] = estimate and estimate.set_pct
        record |= {f"{name}_low_pct": low, f"{name}_high_pct": high}
    return record | {
        "expected_fruit_per_tree": prediction and prediction.fruit_per_tree,
        "fruit_per_tree": prediction and prediction.published_fruit_per_tree,
        "recommendation": row.summary and row.summary.advice.code.value,
        "problem": row.problem or None,
    }


def tree_record(group: Group, tree: TreeForecast) -> Json:
    """Return a tree's row of `forecast --trees`, with enough digits to repeat the differences."""
    return {
        "block": group.block,
        "treatment": group.treatment or None,
        "replicate": tree.replicate or None,
        "tree": tree.label,
        "clusters": tree.clusters,
        "initial": tree.counts.initial,
        "set_pct": round_optional(tree.set_pct, 3),
        "fruit_per_tree": tree.crop and round(tree.crop.published_fruit, 3),
    }


def _difference(row: GroupSummary) -> Json | None:
    if (difference := row.difference) is None:
        return None
    return asdict(difference) | {"interval90_pct": _interval(difference.interval90_pct)}


def _recommendation(advice: Advice) -> Json:
    return {
        "code": advice.code,
        "reason": advice.reason_with_options,
        "headline": advice.headline,
        "condition": advice.condition,
        "cause": advice.cause,
        "question": advice.question,
    }


def _completeness(tally: Tally) -> Json:
    return {
        "rated": tally.rated,
        "on_tree": tally.listed,
        "not_seen": tally.not_seen,
        "unscanned_clusters": tally.unscanned,
    }


def _counts(summary: ForecastSummary) -> Json | None:
    if summary.tally is None:
        return None
    check = summary.tally.check
    derived = {"ratio": check.ratio, "is_different": check.is_different, "text": summary.count_line}
    return asdict(check) | derived


def _reading(table: TableSummary) -> Json:
    return {
        "days": [asdict(summary) | {"day": str(summary.day)} for summary in table.days],
        "marks": [asdict(mark) for mark in table.marks],
        "left_out": [
            {"part": k.part, "reason": k.reason, "cells": k.cells, "examples": list(k.texts[:10])}
            for k in table.left_out
        ],
    }


def _assumption(assumption: AssumptionSummary) -> Json:
    """Return an assumption, with the result of the other plausible answers."""
    return {
        "question": assumption.choice.chosen.question,
        "answer": assumption.choice.chosen.answer,
        "count": assumption.choice.count,
        "text": assumption.text,
        "alternatives": [
            {
                "answer": answer.answer,
                "code": other.code,
                "set_pct_of_initial": other.evidence.set_pct,
                **_crop_loads(other.evidence.crop),
            }
            for answer, other in assumption.alternatives.items()
        ],
    }


def _crop_loads(crop: CropForecast | None) -> Json:
    return {
        "expected_fruit_per_tree": crop and crop.fruit,
        "fruit_per_tree": crop and crop.published_fruit,
    }


def _crop(summary: ForecastSummary) -> Json | None:
    """Return the crop load and the plan behind it; None without a bloom count."""
    plan = summary.plan
    if plan is None:
        return None
    return {
        "bloom_clusters_per_tree": plan.bloom_clusters,
        "target_fruit_per_tree": plan.target_fruit,
        "expected_fruit_per_tree": summary.prediction.fruit_per_tree,
        "fruit_per_tree": summary.prediction.published_fruit_per_tree,
        "interval90_fruit_per_tree": _interval(summary.prediction.interval90_fruit),
        "verdict": summary.advice.verdict,
        "trunk_cm2": plan.trunk_cm2,
    }


def _interval(interval: Interval | None) -> list[float] | None:
    """Convert a (low, high) interval to a JSON list, passing None through."""
    return None if interval is None else list(interval)


def _dates(prediction: Prediction) -> Json:
    return {"from": str(prediction.start.first), "to": str(prediction.end.first)}


def _fruit_set(prediction: Prediction) -> Json:
    """Return the JSON fields for the predicted fruit set and its 90% confidence interval."""
    return {
        "set_pct_of_initial": prediction.set_pct,
        "interval90_pct": _interval(prediction.interval90_pct),
    }


def _fruitlet(fruitlet: FruitletForecast, cluster: ClusterSummary) -> Json:
    """Convert a fruitlet's sizes, growth rate, predicted state and flags to JSON."""
    sightings = {str(day): seen for day, seen in fruitlet.fruitlet.seen_on}
    return {
        "tree": cluster.tree,
        "tag": cluster.number,
        "fruitlet": fruitlet.fruitlet.fruitlet,
        "sizes_mm": {day: seen.diameter_mm for day, seen in sightings.items() if seen.diameter_mm},
        "rate_mm_per_day": fruitlet.rate_mm_per_day,
        "state": fruitlet.state,
        "persistence": fruitlet.persistence,
        "flags": list(fruitlet.flags),
        "certainty": {day: s.confidence for day, s in sightings.items() if is_uncertain_match(s)},
        "sds_mm": {day: seen.sd_mm for day, seen in sightings.items() if seen.sd_mm is not None},
    }
