"""What all walks of the simulated orchard have in common, with a screen or without."""

from threading import TIMEOUT_MAX

from fieldcam.camera.simulated import SimulatedRow
from fieldcam.session.set_up.planning import import_route
from fieldcam.store.queries.blocks import is_untagged_block
from fieldcam.store.queries.walks import is_planned
from fieldcam.store.rows.orchard import Block, BlockSetting
from fieldcam.store.store import Store
from fieldcam.values import EntryId, PlannedRoute, PlannedStop, Setting
from fieldcam.values.status import WorkerLimits
from fieldcam.words import format_count

OPERATOR = "demo"
CLUSTERS_PER_TREE = 2
RENDER_DEADLINE_S = TIMEOUT_MAX
"""No limit: rendering can take minutes on a busy machine, and a crash is reported anyway."""
SIMULATION_LIMITS = WorkerLimits(pair_s=30.0)
"""Rendering competes for the cores that the worker has to itself in the field."""


def ensure_untagged_block(store: Store, seed: int, clusters: int) -> EntryId:
    """Return the untagged block for a simulated row, creating it if necessary."""
    block = store.ensure_block(
        Block(f"Row {seed}, {format_count(clusters, 'cluster')}, without tags")
    )
    if not is_untagged_block(store.database, block):
        store.append(BlockSetting(block, Setting.WITHOUT_TAGS, 1))
    return block


def ensure_tagged_block(store: Store, seed: int, row: SimulatedRow, walked: str) -> EntryId:
    """Return the block for a simulated row, creating it with its route if necessary.

    `walked` describes the kind of walk and becomes part of the block's name.
    """
    clusters = format_count(len(row.tag_ids), "cluster")
    block = store.ensure_block(Block(f"Row {seed}, {clusters}, walked {walked}"))
    if not is_planned(store.database, block):
        trees = (str(index // CLUSTERS_PER_TREE + 1) for index in range(len(row.tag_ids)))
        stops = tuple(map(PlannedStop, trees, row.tag_ids))
        import_route(store, block, PlannedRoute(stops, notes=()))
    return block
