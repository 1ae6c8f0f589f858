"""Per-tree forecasts and positions of a stored block."""

from sqlite_utils import Database

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.trees import TreeForecast, compute_tree_forecasts
from fieldcam.store.queries.blocks import get_settings, get_tree_positions, get_trees
from fieldcam.types import EntryId, TreeLocation

MAX_SPREAD_M = 30.0
"""A larger spread means that the positions are wrong or belong to different trees."""


def forecast_trees(
    database: Database, block: EntryId, forecast: Forecast
) -> tuple[TreeForecast, ...]:
    """Break a block's forecast down into one for each tree with a tracked cluster."""
    plans, locations = _load_tree_plans(database, block), _locate_trees(database, block)
    return compute_tree_forecasts(forecast, plans, locations)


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
    known = {
        label: get_settings(database, block, tree)
        for tree, label in get_trees(database, block).items()
    }
    every = {label: CropPlan.from_trees([values], values) for label, values in known.items()}
    return {label: plan for label, plan in every.items() if plan is not None}
