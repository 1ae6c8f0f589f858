"""Per-tree forecasts and positions of a stored block."""

from datetime import date

from sqlite_utils import Database

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.trees import TreeForecast, tree_forecasts
from fieldcam.store.queries.blocks import positions_of_trees, settings, sprays, trees
from fieldcam.values import EntryId, TreePlace

MAX_SPREAD_M = 30.0
"""A larger spread means that the positions are wrong or belong to different trees."""


def tree_map(
    database: Database, block: EntryId, found: Forecast, today: date | None
) -> tuple[TreeForecast, ...]:
    """Return the forecast of every tree with a tracked cluster; `today` is None if simulated."""
    plans, places = _plans(database, block), _places(database, block)
    return tree_forecasts(found, plans, places, sprays(database, block), today)


def _places(database: Database, block: EntryId) -> dict[str, TreePlace]:
    taken = positions_of_trees(database, block)
    places = {label: TreePlace.of(positions) for label, positions in taken.items()}
    return {label: place for label, place in places.items() if place.spread_m <= MAX_SPREAD_M}


def _plans(database: Database, block: EntryId) -> dict[str, CropPlan]:
    """Return the crop plans of the trees that have their own or the block's bloom count."""
    known = {
        label: settings(database, block, tree) for tree, label in trees(database, block).items()
    }
    peers = list(known.values())
    every = {label: CropPlan.of([said], said, peers) for label, said in known.items()}
    return {label: plan for label, plan in every.items() if plan is not None}
