"""Trees as GeoJSON (RFC 7946): what a sprayer's task map, or QGIS, is made of."""

from collections.abc import Iterable

from fieldcam.exchange.documents import Json, round_optional
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.trees import TreeForecast
from fieldcam.report.documents.recommendation import crop_verdict, recommendation_document

DEGREE_DIGITS = 7
"""Seven decimal places resolve about one centimeter."""
UNDECIDED = "undecided"
"""The verdict of a tree that has a target but no recommendation."""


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
        "pictures": 0 if location is None else location.pictures,
        "accuracy_m": None if location is None else round_optional(location.accuracy_m, 1),
        "spread_m": None if location is None else round_optional(location.spread_m, 1),
    }


def _verdict(tree: TreeForecast) -> str | None:
    if tree.crop is None or tree.crop.plan.target_fruit is None:
        return None
    return crop_verdict(tree.recommendation) or UNDECIDED


def tree_coordinates(tree: TreeForecast) -> list[float] | None:
    """Return a tree's longitude and latitude, or None if its location is unknown."""
    if tree.location is None:
        return None
    location = tree.location.longitude_deg, tree.location.latitude_deg
    return [round(degrees, DEGREE_DIGITS) for degrees in location]
