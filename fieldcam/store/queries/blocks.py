"""Queries for blocks and their visits, settings, sprays and trees."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from itertools import combinations

from sqlite_utils import Database

from fieldcam._util.text import normalize_name
from fieldcam.errors import InputError, StorageError
from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.rows.base import from_columns, select_block_members, select_merged_tree
from fieldcam.store.rows.orchard import Cluster
from fieldcam.types import (
    FIRST_UNTAGGED_ID,
    TAG_SIZE_MM,
    BlockSummary,
    DayCorrection,
    EntryId,
    Position,
    Setting,
    SprayRecord,
    VisitSummary,
)

SAME_BLOCK = " AND ".join(
    (
        *(f"normalize_name({name}) = normalize_name(?)" for name in ("name", "orchard", "variety")),
        "season = ?",
        "id IN (SELECT canonical FROM block_group)",
    )
)
"""SQL condition for a block with the given name, orchard, variety and season."""


def list_blocks(database: Database) -> tuple[BlockSummary, ...]:
    """Return all blocks by name, with distinguishing details appended to duplicate names."""
    return _disambiguate(list_stored_blocks(database))


def _disambiguate(known: Sequence[BlockSummary]) -> tuple[BlockSummary, ...]:
    """Return the blocks with distinguishing details appended to any duplicate names."""
    return tuple(
        replace(block, name=", ".join((block.name, *_find_distinguishing_details(block, known))))
        for block in known
    )


def list_stored_blocks(database: Database) -> tuple[BlockSummary, ...]:
    """Return the blocks with normalized names, which version 0.1.0 stored as typed."""
    stored = fetch_as(
        database,
        BlockSummary,
        "SELECT block.*,"
        " (SELECT count(*) FROM current_tree WHERE block = block.id) AS trees,"
        # `current_cluster` would compare each revision of a tag with all the others.
        " (SELECT count(DISTINCT tag_id) FROM cluster JOIN active_entry USING (id)"
        f" WHERE cluster.block IN {select_block_members('block.id')}) AS clusters,"
        " (SELECT count(DISTINCT day) FROM current_visit WHERE block = block.id) AS visits"
        " FROM current_block AS block JOIN active_entry USING (id)"
        " WHERE id IN (SELECT canonical FROM block_group)"
        " ORDER BY block.name, logical_time",
    )
    return tuple(
        replace(
            block,
            name=normalize_name(block.name),
            orchard=normalize_name(block.orchard),
            variety=normalize_name(block.variety),
        )
        for block in stored
    )


def get_merged_block(database: Database, block: EntryId) -> EntryId:
    """Return the block that now stands for a block, which a pull can change at any time."""
    found = fetch_rows(database, "SELECT canonical FROM block_group WHERE block = ?", block)
    return found[0]["canonical"] if found else block


def get_block_members(database: Database, block: EntryId) -> tuple[EntryId, ...]:
    """Return the IDs of a block and of all blocks that were merged into it."""
    sql = "SELECT block FROM block_group WHERE canonical = ? ORDER BY block"
    return tuple(row["block"] for row in fetch_rows(database, sql, block))


def find_block(database: Database, name: str) -> BlockSummary | None:
    """Find a block by name, optionally followed by details, as in "Hollow, Gala, 2026".

    Raises:
        InputError: If several blocks match.
    """
    name, known = normalize_name(name), list_stored_blocks(database)
    matching = {block.id for block in known if block.name == name}
    matching = matching or {block.id for block in known if name in _list_qualified_names(block)}
    found = [block for block in _disambiguate(known) if block.id in matching]
    if len(found) > 1:
        which = " or ".join(f'"{block.name}"' for block in found)
        raise InputError(f'{len(found)} blocks are named "{name}". Specify {which}.')
    return found[0] if found else None


def choose_block(database: Database, name: str | None, min_visits: int = 0) -> BlockSummary:
    """Return the block with a name, or else the newest one, preferring those with enough visits.

    Raises:
        InputError: If there is no such block, or several have the name.
    """
    by_id = {block.id: block for block in list_blocks(database)}
    if name is None:
        newest = [by_id[key] for key in list_recent_blocks(database) if key in by_id]
        visited = (
            block
            for block in newest
            if sum(visit.accepted > 0 for visit in list_visits(database, block.id)) >= min_visits
        )
        chosen = next(visited, next(iter(newest), None))
    else:
        chosen = find_block(database, name)
    if chosen is None:
        names = ", ".join(f'"{each.name}"' for each in by_id.values()) or "none"
        which = "" if name is None else f' "{name}"'
        raise InputError(f"There is no block{which} in the data folder.", f"Blocks: {names}.")
    return chosen


def get_block_name(database: Database, key: EntryId) -> str:
    """Return a block's name as shown by `list_blocks`, or raise StorageError if unknown."""
    for block in list_blocks(database):
        if block.id == key:
            return block.name
    raise StorageError(f"There is no block {key} in the database.")


def _find_distinguishing_details(block: BlockSummary, known: Sequence[BlockSummary]) -> list[str]:
    """Return the details that tell a block apart from others of the same name.

    These are the orchard, variety or season, plus the ID if they do not suffice.
    """
    namesakes = [_get_details(other) for other in known if other.name == block.name]
    details = _get_details(block)
    distinct = [
        detail
        for detail, values in zip(details, zip(*namesakes, strict=True), strict=True)
        if len(set(values)) > 1
    ]
    return [*distinct, block.id] if namesakes.count(details) > 1 else distinct


def _list_qualified_names(block: BlockSummary) -> set[str]:
    """Return every name for a block formed by appending some of its details or its ID."""
    details = (*_get_details(block), block.id)
    chosen = (some for count in range(1, 5) for some in combinations(details, count))
    return {", ".join((block.name, *some)) for some in chosen}


def _get_details(block: BlockSummary) -> tuple[str, str, str]:
    """Return a block's orchard, variety and season as text, with placeholders if unknown."""
    return (
        block.orchard or "unknown orchard",
        block.variety or "unknown variety",
        str(block.season or "unknown season"),
    )


def list_recent_blocks(database: Database) -> tuple[EntryId, ...]:
    """Return all block IDs, most recently created or visited first. Imports count too."""
    found = fetch_rows(
        database,
        "SELECT coalesce(visit.block, active_entry.id) AS block"
        " FROM active_entry LEFT JOIN current_visit AS visit ON visit.id = active_entry.id"
        " WHERE active_entry.kind IN ('block', 'visit') GROUP BY 1 ORDER BY max(logical_time) DESC",
    )
    return tuple(row["block"] for row in found)


def list_visits(database: Database, block: EntryId) -> tuple[VisitSummary, ...]:
    """Return a block's visits in date order."""
    return fetch_as(
        database,
        VisitSummary,
        "SELECT visit.id, visit.day, count(capture.id) AS captures,"
        " count(DISTINCT CASE capture.action WHEN 'accept' THEN capture.tag_id END) AS accepted,"
        " (SELECT count(*) FROM current_calipered_cluster WHERE visit = visit.id) AS calipered"
        " FROM current_visit AS visit JOIN entry ON entry.id = visit.id"
        " LEFT JOIN current_capture AS capture ON capture.visit = visit.id"
        " WHERE visit.block = ? GROUP BY visit.id ORDER BY visit.day, entry.logical_time",
        block,
    )


def get_day_corrections(database: Database, block: EntryId) -> dict[EntryId, DayCorrection]:
    """Return the current date correction of each corrected visit."""
    found = fetch_rows(
        database,
        "SELECT visit.id, visit.day, operator.name AS operator, item.reason"
        " FROM visit JOIN current_visit_correction AS own ON own.visit = visit.id"
        " JOIN entry AS item ON item.id = own.id LEFT JOIN operator ON operator.id = item.operator"
        f" WHERE visit.block IN {select_block_members('?')}",
        block,
    )
    return {
        row["id"]: DayCorrection(
            date.fromisoformat(row["day"]), row["operator"] or "", row["reason"] or ""
        )
        for row in found
    }


def get_settings(
    database: Database, block: EntryId, tree: EntryId | None = None
) -> dict[Setting, float]:
    """Return the block's settings, overridden by the tree's. Zero values count as unset."""
    found = fetch_rows(
        database,
        "SELECT name, value FROM current_block_setting WHERE block = ? AND (tree IS NULL OR"
        " tree = ?) AND value <> 0 ORDER BY tree IS NOT NULL",
        block,
        tree,
    )
    return {Setting(row["name"]): row["value"] for row in found}


def get_tag_size_mm(database: Database, block: EntryId) -> float:
    """Return the side length of the black square on the block's tags."""
    return get_settings(database, block).get(Setting.TAG_SIZE_MM, TAG_SIZE_MM)


def check_block_is_tagged(database: Database, block: EntryId) -> None:
    """Raise InputError if a block was only walked without tags, as 0.2.0 and 0.3.0 allowed."""
    sql = (
        "SELECT 1 FROM capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ?1 AND capture.tag_expected >= ?2"
        " AND NOT EXISTS (SELECT 1 FROM current_cluster WHERE block = ?1) LIMIT 1"
    )
    if fetch_rows(database, sql, block, FIRST_UNTAGGED_ID):
        raise InputError(
            f"Block {get_block_name(database, block)} has no tags, so its clusters were never"
            " revisited and its fruitlets cannot be tracked.",
            "Use fieldcam 0.3.0 for its forecast, or `fieldcam export csv` for its sizes.",
        )


def list_sprays(database: Database, block: EntryId) -> tuple[SprayRecord, ...]:
    """Return a block's sprays in date order."""
    sql = "SELECT * FROM current_spray WHERE block = ? ORDER BY sprayed_on, logical_time"
    return fetch_as(database, SprayRecord, sql, block)


def get_trees(database: Database, block: EntryId) -> dict[EntryId, str]:
    """Return the labels of a block's trees by ID, in order of creation."""
    sql = "SELECT id, label FROM current_tree WHERE block = ? ORDER BY logical_time"
    return {row["id"]: row["label"] for row in fetch_rows(database, sql, block)}


def get_tree_members(database: Database, tree: EntryId) -> list[EntryId]:
    """Return the active rows for which a tree stands, because each crew may have written one."""
    sql = "SELECT tree FROM tree_group JOIN active_entry ON id = tree WHERE canonical = ?"
    return [row["tree"] for row in fetch_rows(database, sql, tree)]


def get_tree_settings(database: Database, tree: EntryId) -> dict[Setting, float]:
    """Return the values entered for this tree itself, without the block's defaults."""
    sql = "SELECT name, value FROM current_block_setting WHERE tree = ? AND value <> 0"
    return {Setting(row["name"]): row["value"] for row in fetch_rows(database, sql, tree)}


def get_cluster_entries(database: Database, block: EntryId) -> dict[EntryId, Cluster]:
    """Return all tag assignments that were not undone, oldest first; a tag's last one counts."""
    sql = (
        f"SELECT id, canonical AS block, tag_id, {select_merged_tree('cluster.tree')} AS tree"
        " FROM cluster JOIN block_group USING (block)"
        " JOIN active_entry USING (id) WHERE canonical = ? ORDER BY logical_time, at_utc, id"
    )
    return {row["id"]: from_columns(Cluster, row) for row in fetch_rows(database, sql, block)}


def get_tree_by_tag(database: Database, block: EntryId) -> dict[int, str]:
    """Return the tree label of each tag whose tree is known."""
    sql = (
        "SELECT cluster.tag_id, tree.label FROM current_cluster AS cluster"
        " JOIN tree ON tree.id = cluster.tree WHERE cluster.block = ?"
    )
    return {row["tag_id"]: row["label"] for row in fetch_rows(database, sql, block)}


def get_tree_positions(database: Database, block: EntryId) -> dict[str, list[Position]]:
    """Return the GPS positions of a block's accepted captures by tree label.

    Other captures are excluded because they may show the wrong cluster.
    """
    sql = (
        "SELECT tree.label, position.* FROM position"
        " JOIN current_capture AS capture ON capture.id = position.capture"
        " JOIN current_visit AS visit ON visit.id = capture.visit"
        " JOIN current_cluster AS cluster ON cluster.block = visit.block"
        " AND cluster.tag_id = capture.tag_id JOIN tree ON tree.id = cluster.tree"
        " WHERE visit.block = ? AND capture.action IS 'accept'"
        " GROUP BY position.capture ORDER BY capture.logical_time"
    )
    found: dict[str, list[Position]] = {}
    for row in fetch_rows(database, sql, block):
        found.setdefault(row["label"], []).append(from_columns(Position, row))
    return found
