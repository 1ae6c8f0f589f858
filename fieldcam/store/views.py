"""SQL views that apply corrections and undo to the append-only tables.

Each table whose rows can be undone or superseded has a view `current_<table>`. Views hold no data,
so they are not migrated: opening a database for writing replaces any that are out of date.
"""

from functools import cache

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows, write_transaction
from fieldcam.store.rows.judgements import Decision, TagCorrection
from fieldcam.store.rows.kinds import KINDS
from fieldcam.store.rows.orchard import BlockDetails
from fieldcam.store.rows.row import Row
from fieldcam.store.rows.walk import ResultRow

_LATEST_FIRST = "ORDER BY item.logical_time DESC, item.at_utc DESC, item.id DESC LIMIT 1"
"""Selects the highest logical time, then the later wall-clock time, then the ID."""


def select_latest(kind: type[Row], condition: str) -> str:
    """Return SQL for the ID of the latest active row that meets a condition on `other`."""
    return (
        f"SELECT other.id FROM {kind.table} AS other JOIN active_entry AS item ON item.id ="
        f" other.id WHERE ({condition}) {_LATEST_FIRST}"
    )


def _select_current(kind: type[Row]) -> str:
    if not kind.key:
        return (
            f"SELECT own.*, active_entry.logical_time FROM {kind.table} AS own"
            " JOIN active_entry ON active_entry.id = own.id"
        )
    return (
        f"SELECT own.*, entry.logical_time FROM {kind.table} AS own JOIN entry ON entry.id = own.id"
        f" WHERE own.id = ({select_latest(kind, kind.key)})"
    )


_ACTIVE = f"""
SELECT * FROM entry
WHERE coalesce((
    SELECT undo.undone FROM undo JOIN entry AS item ON item.id = undo.id
    WHERE undo.target = entry.id {_LATEST_FIRST}
), 0) = 0
"""
"""The rows that are not revoked."""

_BLOCK = f"""
SELECT
    block.id AS id,
    block.name AS name,
    coalesce(facts.orchard, block.orchard) AS orchard,
    coalesce(facts.variety, block.variety) AS variety,
    coalesce(facts.season, block.season) AS season
FROM block
LEFT JOIN block_correction AS facts
    ON facts.id = ({select_latest(BlockDetails, "other.block = block.id")})
"""

_VISIT = """
SELECT visit.id AS id, visit.block AS block, coalesce(own.day, visit.day) AS day
FROM visit LEFT JOIN current_visit_correction AS own ON own.visit = visit.id
"""

_CAPTURE = f"""
SELECT
    capture.*,
    entry.logical_time AS logical_time,
    result.id AS result,
    decision.id AS decision,
    decision.action AS action,
    coalesce(
        tag_correction.tag_id,
        CASE decision.action WHEN 'accept' THEN result.tag_read END,
        capture.tag_expected,
        result.tag_read
    ) AS tag_id
FROM capture
JOIN entry ON entry.id = capture.id
LEFT JOIN result ON result.id = ({select_latest(ResultRow, "other.capture = capture.id")})
LEFT JOIN decision ON decision.id = ({select_latest(Decision, "other.capture = capture.id")})
LEFT JOIN tag_correction
    ON tag_correction.id = ({select_latest(TagCorrection, "other.capture = capture.id")})
"""
"""An accepted capture belongs to the tag that it shows, and any other to the expected tag.

This way, capturing the wrong tag does not end the search for the right one. The tables are joined
directly because joining their views would scan each of them.
"""

_TAG_CANDIDATE = """
SELECT tag_expected AS tag_id, id AS capture FROM capture
UNION ALL SELECT tag_read, capture FROM result
UNION ALL SELECT tag_id, capture FROM tag_correction
"""
"""The captures that may belong to a tag. Filtering by these avoids a full scan."""

_FRUITLET = """
SELECT
    result.id AS result,
    result.capture AS capture,
    json_extract(size.value, '$.id') AS fruitlet,
    json_extract(size.value, '$.cluster') AS cluster,
    json_extract(size.value, '$.diameter_mm') AS diameter_mm,
    json_extract(size.value, '$.sd_mm') AS sd_mm,
    coalesce(
        (
            SELECT target.cluster IS json_extract(size.value, '$.cluster')
            FROM current_target_correction AS target WHERE target.result = result.id
        ),
        json_extract(size.value, '$.in_target')
    ) AS in_target,
    NOT EXISTS (
        SELECT 1 FROM current_fruitlet_mark AS mark
        WHERE mark.result = result.id
            AND mark.fruitlet = json_extract(size.value, '$.id')
            AND mark.mark IN ('fallen', 'not_a_fruitlet')
    ) AS living
FROM current_result AS result, json_each(result.sizes) AS size
"""
"""The fruitlets of each capture's current result, with corrections and marks applied."""

_COUNT = """
SELECT
    result.capture AS capture,
    (
        SELECT count(*) FROM current_fruitlet AS fruitlet
        WHERE fruitlet.capture = result.capture AND fruitlet.in_target AND fruitlet.living
    ) + (
        SELECT coalesce(sum(mark.count), 0) FROM current_fruitlet_mark AS mark
        WHERE mark.result = result.id AND mark.fruitlet IS NULL AND mark.mark = 'added_by_hand'
    ) AS living
FROM current_result AS result
"""
"""The number of living fruitlets in each capture's target cluster."""

_CAPTURES = """
SELECT
    block.name AS block,
    block.variety AS variety,
    block.season AS season,
    visit.day AS date,
    tree.label AS tree,
    capture.tag_id AS tag,
    capture.view AS view,
    capture.taken_at AS taken_at,
    capture.action AS decision,
    result.status AS verdict,
    (
        SELECT counted.living FROM current_count AS counted WHERE counted.capture = capture.id
    ) AS fruitlets,
    capture.left_file AS left_file,
    capture.right_file AS right_file,
    block.id AS block_id,
    visit.id AS visit_id,
    capture.id AS capture_id
FROM current_capture AS capture
LEFT JOIN current_visit AS visit ON visit.id = capture.visit
LEFT JOIN current_block AS block ON block.id = visit.block
LEFT JOIN result ON result.id = capture.result
LEFT JOIN current_cluster AS cluster ON cluster.block = block.id AND cluster.tag_id = capture.tag_id
LEFT JOIN tree ON tree.id = cluster.tree
"""
"""One row per capture, with names instead of IDs. This and the next two are for researchers."""

_MEASUREMENTS = """
SELECT
    captures.block AS block,
    captures.variety AS variety,
    captures.season AS season,
    captures.date AS date,
    captures.tree AS tree,
    captures.tag AS tag,
    captures.view AS view,
    fruitlet.fruitlet AS fruitlet,
    fruitlet.diameter_mm AS diameter_mm,
    fruitlet.sd_mm AS sd_mm,
    captures.block_id AS block_id,
    captures.capture_id AS capture_id
FROM captures JOIN current_fruitlet AS fruitlet ON fruitlet.capture = captures.capture_id
WHERE captures.decision = 'accept' AND fruitlet.in_target AND fruitlet.living
"""
"""One row per detected fruitlet of the tagged cluster in each accepted capture."""

_VISITS = """
SELECT
    block.name AS block,
    block.variety AS variety,
    block.season AS season,
    visit.day AS date,
    count(DISTINCT CASE capture.action WHEN 'accept' THEN capture.tag_id END) AS clusters,
    count(capture.id) AS captures,
    block.id AS block_id,
    visit.id AS visit_id
FROM current_visit AS visit
JOIN current_block AS block ON block.id = visit.block
LEFT JOIN current_capture AS capture ON capture.visit = visit.id
GROUP BY block.name, block.variety, block.season, visit.day, block.id, visit.id
"""
"""One row per visit, with the number of accepted clusters and of all captures."""


@cache
def build_views() -> dict[str, str]:
    """Return the CREATE statement of each view by name."""
    of_kinds = {
        f"current_{kind.table}": _select_current(kind)
        for kind in KINDS
        if kind.undo_label or kind.key
    }
    selects = {
        "active_entry": _ACTIVE,
        **of_kinds,
        "current_block": _BLOCK,
        "current_visit": _VISIT,
        "current_capture": _CAPTURE,
        "tag_candidate": _TAG_CANDIDATE,
        "current_fruitlet": _FRUITLET,
        "current_count": _COUNT,
        "captures": _CAPTURES,
        "measurements": _MEASUREMENTS,
        "visits": _VISITS,
    }
    return {name: f"CREATE VIEW {name} AS {select.strip()}" for name, select in selects.items()}


def renew_views(database: Database) -> None:
    """Recreate the views that are missing or outdated."""
    if find_stale_views(database):
        with write_transaction(database):
            # Another process may have done it while this one waited for the lock.
            for name in find_stale_views(database):
                database.execute(f"DROP VIEW IF EXISTS {name}")
                database.execute(build_views()[name])


def find_stale_views(database: Database) -> list[str]:
    """Return the names of the views that are missing or outdated."""
    found = fetch_rows(database, "SELECT name, sql FROM sqlite_schema WHERE type = 'view'")
    known = {row["name"]: row["sql"] for row in found}
    return [name for name, sql in build_views().items() if known.get(name) != sql]
