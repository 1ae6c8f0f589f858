"""Per-tree forecasts and positions of a stored block."""

from datetime import date

from sqlite_utils import Database

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.trees import TreeForecast, compute_tree_forecasts
from fieldcam.store.queries.blocks import get_settings, get_tree_positions, get_trees, list_sprays
from fieldcam.types import EntryId, TreeLocation

MAX_SPREAD_M = 30.0
"""A larger spread means that the positions are wrong or belong to different trees."""


def forecast_trees(
    database: Database, block: EntryId, found: Forecast, today: date | None
) -> tuple[TreeForecast, ...]:
    """Break the block forecast `found` down into one for each tree with a tracked cluster.

    `today` is the current date, or None for simulated data.
    """
    plans, locations = _load_tree_plans(database, block), _locate_trees(database, block)
    return compute_tree_forecasts(found, plans, locations, list_sprays(database, block), today)


def _locate_trees(database: Database, block: EntryId) -> dict[str, TreeLocation]:
    """Return tree locations by label, omitting trees whose GPS positions scatter too far."""
    taken = get_tree_positions(database, block)
    locations = {
        label: TreeLocation.from_positions(positions) for label, positions in taken.items()
    }
    return {
        label: location
        for label, location in locations.items()
        if location.spread_m <= MAX_SPREAD_M
    }


def _load_tree_plans(database: Database, block: EntryId) -> dict[str, CropPlan]:
    """Return the crop plans of the trees that have their own or the block's bloom count."""
    known = {
        label: get_settings(database, block, tree)
        for tree, label in get_trees(database, block).items()
    }
    peers = list(known.values())
    every = {label: CropPlan.from_trees([values], values, peers) for label, values in known.items()}
    return {label: plan for label, plan in every.items() if plan is not None}
