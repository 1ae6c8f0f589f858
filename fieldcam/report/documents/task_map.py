"""Trees as GeoJSON (RFC 7946): what a sprayer's task map, or QGIS, is made of."""

from collections.abc import Iterable

from fieldcam.exchange.documents import Json, rounded
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.trees import TreeForecast
from fieldcam.report.documents.recommendation import crop_verdict, recommendation_document

DEGREE_DIGITS = 7
"""Seven decimal places resolve about one centimeter."""
UNDECIDED = "undecided"
"""The verdict of a tree that has a target but no recommendation."""


def task_map(found: Forecast, trees: Iterable[TreeForecast], simulated: bool) -> Json:
    """Return a GeoJSON point for each located tree, for a sprayer's task map or QGIS."""
    about = {
        "block": found.block.name,
        "from": str(found.start.first),
        "to": str(found.end.first),
        "simulated": simulated,
    }
    return {
        "type": "FeatureCollection",
        "features": [
            {
                "type": "Feature",
                "geometry": {"type": "Point", "coordinates": coordinates(tree)},
                "properties": about | tree_facts(tree),
            }
            for tree in trees
            if tree.place is not None
        ],
    }


def tree_facts(tree: TreeForecast) -> Json:
    """Return a tree's properties as plain values, with None for unknown ones."""
    sizes, crop, place = tree.sizes_mm, tree.crop, tree.place
    low, high = (None, None) if crop is None else crop.interval90_fruit or (None, None)
    return {
        "tree": tree.label,
        "clusters": tree.clusters,
        "fruitlets": tree.counts.initial,
        "set_pct": rounded(tree.counts.set_pct, 1),
        "mean_diameter_mm": rounded(sum(sizes) / len(sizes), 2) if sizes else None,
        "sized": len(sizes),
        "fruit_per_tree": None if crop is None else rounded(crop.fruit, 1),
        "fruit_per_tree_low": rounded(low, 1),
        "fruit_per_tree_high": rounded(high, 1),
        "target_fruit_per_tree": None if crop is None else rounded(crop.plan.target_fruit, 1),
        "verdict": _verdict(tree),
        "recommendation": recommendation_document(tree.recommendation),
        "pictures": 0 if place is None else place.pictures,
        "accuracy_m": None if place is None else rounded(place.accuracy_m, 1),
        "spread_m": None if place is None else rounded(place.spread_m, 1),
    }


def _verdict(tree: TreeForecast) -> str | None:
    if tree.crop is None or tree.crop.plan.target_fruit is None:
        return None
    return crop_verdict(tree.recommendation) or UNDECIDED


def coordinates(tree: TreeForecast) -> list[float] | None:
    """Return a tree's longitude and latitude, or None if its location is unknown."""
    if tree.place is None:
        return None
    place = tree.place.longitude_deg, tree.place.latitude_deg
    return [round(degrees, DEGREE_DIGITS) for degrees in place]
