"""Creating the database schema, and bringing an existing database up to date.

`schema.sql` creates the tables of a new database. It adds the missing ones to a
database of version 0.2.0 or 0.3.0. SQLite's `user_version` holds the schema version.
"""

import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from dataclasses import fields
from functools import cache
from importlib.resources import files
from pathlib import Path

from sqlite_utils import Database

from fieldcam._util import system
from fieldcam._util.atomic import translate_disk_errors
from fieldcam.errors import DatabaseVersionError
from fieldcam.store.connection import (
    APPLICATION_ID,
    check_application_id,
    fetch_rows,
    translate_sqlite_errors,
    write_transaction,
)
from fieldcam.store.journal import create_trigger
from fieldcam.store.merging import DERIVED_TABLES, refresh_derived_tables
from fieldcam.store.rows.annotations import Decision, FruitletMark, TagCorrection
from fieldcam.store.rows.base import Row, select_merged_tree
from fieldcam.store.rows.orchard import BlockDetails, Spray, Tree
from fieldcam.store.rows.registry import KINDS
from fieldcam.store.rows.walk import ResultRow

_LATEST_FIRST = "ORDER BY item.logical_time DESC, item.at_utc DESC, item.id DESC LIMIT 1"
"""Selects the highest logical time, then the later wall-clock time, then the ID."""
SCHEMA_VERSION = 12
OLDEST_SCHEMA_VERSION = 11
"""The schema of versions 0.2.0 and 0.3.0."""


def select_latest(kind: type[Row], condition: str) -> str:
    """Return SQL for the ID of the latest active row that meets a condition on `other`."""
    return (
        f"SELECT other.id FROM {kind.table} AS other JOIN active_entry AS item ON item.id ="
        f" other.id WHERE ({condition}) {_LATEST_FIRST}"
    )


def _select_current(kind: type[Row]) -> str:
    """Return the SELECT for a table's `current_` view, which omits undone rows and duplicates.

    If the row kind has a key, only the latest row for each key is selected.
    """
    columns = {each.name: f"own.{each.name}" for each in fields(kind)}
    source, condition = f"{kind.table} AS own", "TRUE"
    if kind.follows_merges:
        columns["block"] = "block_group.canonical AS block"
        source += " JOIN block_group ON block_group.block = own.block"
        if "tree" in columns:
            columns["tree"] = f"{select_merged_tree('own.tree')} AS tree"
    if kind is Tree:
        condition = f"own.id = {select_merged_tree('own.id')}"
    if kind in (FruitletMark, Spray):
        repeated = "coalesce((SELECT count FROM duplicate WHERE duplicate.id = own.id), 0)"
        condition = f"{columns.get('count', 1)} > {repeated}"
        if "count" in columns:
            columns["count"] = f"own.count - {repeated} AS count"
    if kind.key:
        key = kind.get_current_key().replace("= own.block)", "= block_group.canonical)")
        key = key.replace("coalesce(own.tree,", f"coalesce({select_merged_tree('own.tree')},")
        condition = f"own.id = ({select_latest(kind, key)})"
    return (
        f"SELECT own.id, {', '.join(columns.values())}, entry.logical_time FROM {source}"
        f" JOIN {'entry' if kind.key else 'active_entry'} AS entry ON entry.id = own.id"
        f" WHERE {condition}"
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
    coalesce(
        (SELECT renamed.name FROM current_block_name AS renamed WHERE renamed.block = block.id),
        block.name
    ) AS name,
    coalesce(facts.orchard, block.orchard) AS orchard,
    coalesce(facts.variety, block.variety) AS variety,
    coalesce(facts.season, block.season) AS season
FROM block
LEFT JOIN block_correction AS facts
    ON facts.id = ({select_latest(BlockDetails, "other.block = block.id")})
"""

_VISIT = """
SELECT visit.id AS id, block_group.canonical AS block, coalesce(own.day, visit.day) AS day
FROM visit
JOIN block_group ON block_group.block = visit.block
LEFT JOIN current_visit_correction AS own ON own.visit = visit.id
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


def build_living_test(fruitlet: str) -> str:
    """Return SQL that is true unless a fruitlet of `result` has fallen or was excluded."""
    return f"""NOT EXISTS (
        SELECT 1 FROM current_fruitlet_mark AS mark
        WHERE mark.result = result.id
            AND mark.fruitlet = {fruitlet}
            AND mark.mark IN ('fallen', 'not_a_fruitlet')
    )"""


_DETECTION_ID = "json_extract(size.value, '$.id')"
_DETECTED_FRUITLET = f"""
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
    {build_living_test(_DETECTION_ID)} AS living,
    json_extract(size.value, '$.area_px') AS area_px
FROM current_result AS result, json_each(result.sizes) AS size
WHERE NOT EXISTS (
    SELECT 1 FROM current_manual_fruitlet AS manual
    WHERE manual.capture = result.capture
        AND (json_extract(size.value, '$.x_px') - manual.x_px)
            * (json_extract(size.value, '$.x_px') - manual.x_px)
            + (json_extract(size.value, '$.y_px') - manual.y_px)
            * (json_extract(size.value, '$.y_px') - manual.y_px)
            < manual.reach_px * manual.reach_px
)
"""
"""The detections of each capture's current result, except those that a manual fruitlet replaces."""

_POINTED_FRUITLET = f"""
SELECT
    result.id AS result,
    result.capture AS capture,
    manual.fruitlet AS fruitlet,
    CAST(NULL AS INTEGER) AS cluster,
    manual.diameter_mm AS diameter_mm,
    manual.sd_mm AS sd_mm,
    TRUE AS in_target,
    {build_living_test("manual.fruitlet")} AS living,
    manual.area_px AS area_px
FROM current_manual_fruitlet AS manual
JOIN current_result AS result ON result.capture = manual.capture
"""
"""The fruitlets that the operator pointed at, as part of each capture's current result."""

_FRUITLET = "SELECT * FROM detected_fruitlet UNION ALL SELECT * FROM pointed_fruitlet"
"""The fruitlets of each capture's current result, with corrections and marks applied."""


def sum_over_target(value: str, capture: str) -> str:
    """Return SQL that sums `value` over the living target fruitlets of the capture `capture`.

    The two parts of `current_fruitlet` are summed separately, because SQLite would compute the
    whole union for every capture.
    """
    return " + ".join(
        f"(SELECT coalesce(sum({value}), 0) FROM {view} AS fruitlet"
        f" WHERE fruitlet.capture = {capture} AND fruitlet.in_target AND fruitlet.living)"
        for view in ("detected_fruitlet", "pointed_fruitlet")
    )


_COUNT = f"""
SELECT
    result.capture AS capture,
    {sum_over_target("1", "result.capture")} + (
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
    fruitlet.fruitlet AS detection,
    fruitlet.diameter_mm AS diameter_mm,
    fruitlet.sd_mm AS sd_mm,
    captures.block_id AS block_id,
    captures.capture_id AS capture_id,
    tracked.number AS fruitlet,
    'camera' AS measured_by
FROM captures
JOIN current_fruitlet AS fruitlet ON fruitlet.capture = captures.capture_id
LEFT JOIN fruitlet_number AS tracked
    ON tracked.result = fruitlet.result AND tracked.fruitlet = fruitlet.fruitlet
WHERE fruitlet.living AND (
    tracked.number IS NOT NULL
    OR captures.decision = 'accept' AND fruitlet.in_target
        AND NOT EXISTS (SELECT 1 FROM fruitlet_number)
)
UNION ALL
SELECT
    block.name, block.variety, block.season, size.day, tree.label, size.tag_id, NULL, NULL,
    size.diameter_mm, NULL, block.id, NULL,
    CASE WHEN ltrim(size.fruit, '0123456789') = '' AND length(size.fruit) <= 3
        THEN CAST(size.fruit AS INTEGER) END,
    'calipers'
FROM current_caliper_size AS size
JOIN current_block AS block ON block.id = size.block
LEFT JOIN current_cluster AS cluster ON cluster.block = block.id AND cluster.tag_id = size.tag_id
LEFT JOIN tree ON tree.id = cluster.tree
WHERE EXISTS (
    SELECT 1 FROM current_calipered_cluster AS own
    JOIN current_visit AS visit ON visit.id = own.visit
    WHERE visit.block = size.block AND visit.day = size.day AND own.tag_id = size.tag_id
) AND NOT EXISTS (
    SELECT 1 FROM current_caliper_absence AS own
    JOIN current_visit AS visit ON visit.id = own.visit
    WHERE visit.block = size.block AND visit.day = size.day AND own.tag_id = size.tag_id
        AND own.fruit = size.fruit AND own.logical_time > size.logical_time
)
"""
"""One row per listed fruitlet in each view of a finished scan, and per caliper measurement.

While the tracked numbers are out of date, each photo's own choice of cluster stands in for them.
"""

_VISITS = """
SELECT
    block.name AS block,
    block.variety AS variety,
    block.season AS season,
    visit.day AS date,
    count(DISTINCT item.tag_id) AS clusters,
    count(item.capture) AS captures,
    block.id AS block_id,
    visit.id AS visit_id,
    count(DISTINCT CASE WHEN item.capture IS NULL THEN item.tag_id END) AS calipered
FROM current_visit AS visit
JOIN current_block AS block ON block.id = visit.block
LEFT JOIN (
    SELECT visit, id AS capture, CASE action WHEN 'accept' THEN tag_id END AS tag_id
    FROM current_capture
    UNION ALL SELECT visit, NULL, tag_id FROM current_calipered_cluster
) AS item ON item.visit = visit.id
GROUP BY block.name, block.variety, block.season, visit.day, block.id, visit.id
"""
"""One row per visit, with the numbers of measured clusters, captures and calipered clusters."""

_NEWER_DERIVED_TABLES = (
    "tree_group (tree TEXT PRIMARY KEY, canonical TEXT NOT NULL)",
    "fruitlet_number (result TEXT NOT NULL, fruitlet INTEGER NOT NULL, number INTEGER NOT NULL,"
    " PRIMARY KEY (result, fruitlet))",
)
"""These hold nothing of their own, so they are made with the views and need no schema version."""


@cache
def build_views() -> dict[str, str]:
    """Return the CREATE statement of each view by name."""
    of_kinds = {
        f"current_{kind.table}": _select_current(kind)
        for kind in KINDS
        if kind.undo_label or kind.key
    }
    # PostgreSQL needs each view to come after those that it reads.
    answers = of_kinds.pop("current_missing_fruitlet")
    selects = {
        "active_entry": _ACTIVE,
        **of_kinds,
        "current_block": _BLOCK,
        "current_visit": _VISIT,
        "current_missing_fruitlet": answers,
        "current_capture": _CAPTURE,
        "tag_candidate": _TAG_CANDIDATE,
        "detected_fruitlet": _DETECTED_FRUITLET,
        "pointed_fruitlet": _POINTED_FRUITLET,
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
            for table in _NEWER_DERIVED_TABLES:
                database.execute(f"CREATE TABLE IF NOT EXISTS {table} STRICT")
            # Another process may have done it while this one waited for the lock.
            for name in find_stale_views(database):
                database.execute(f"DROP VIEW IF EXISTS {name}")
                database.execute(build_views()[name])
            database.execute("DELETE FROM fruitlet_number")
            refresh_derived_tables(database)


def find_stale_views(database: Database) -> list[str]:
    """Return the names of the views that are missing or outdated."""
    found = fetch_rows(database, "SELECT name, sql FROM sqlite_schema WHERE type = 'view'")
    known = {row["name"]: row["sql"] for row in found}
    return [name for name, sql in build_views().items() if known.get(name) != sql]


def migrate(database: Database, path: Path, *, keep_copy: bool = True) -> None:
    """Create or upgrade the schema in one transaction, and then update the views.

    Args:
        database: A connection that may write.
        path: The database file.
        keep_copy: Whether to copy an older database, to a name such as `<name>.0.3.0`, first.

    Raises:
        StorageError: If the file is not a database that this version can use, or the disk is full.
    """
    check_version(database, path)
    if get_schema_version(database) < SCHEMA_VERSION:
        with write_transaction(database):
            # Another process may have migrated the file while this one waited for the lock.
            version = get_schema_version(database)
            if 0 < version < SCHEMA_VERSION and keep_copy:
                _copy_database(path, path.with_name(f"{path.name}.0.3.0"))
            if version < SCHEMA_VERSION:
                _build_schema(database)
    renew_views(database)


def check_version(database: Database, path: Path) -> None:
    """Raise `StorageError` if a database is another program's, too new, or older than 0.2.0."""
    with translate_sqlite_errors(path):
        check_application_id(database, path)
        version = get_schema_version(database)
    if version > SCHEMA_VERSION:
        raise DatabaseVersionError(
            f"{path} was written by a newer version of fieldcam (schema version {version};"
            f" this one supports up to {SCHEMA_VERSION}).",
            "Update fieldcam on this machine.",
        )
    if 0 < version < OLDEST_SCHEMA_VERSION:
        raise DatabaseVersionError(
            f"{path} was written by fieldcam 0.1.0 (schema {version}), and was not changed.",
            f'To upgrade it, run `fieldcam --data "{path.parent}" recover --yes` with 0.3.0.',
        )


def get_schema_version(database: Database) -> int:
    """Return the schema version of a database, which is 0 for an empty one."""
    return int(database.execute("PRAGMA user_version").fetchone()[0])


def is_schema_current(database: Database) -> bool:
    """Return True if a database has this version's tables and views."""
    return get_schema_version(database) >= SCHEMA_VERSION and not find_stale_views(database)


def _build_schema(database: Database) -> None:
    """Add the missing tables, indexes and triggers."""
    script = (files("fieldcam.store") / "schema.sql").read_text(encoding="utf-8")
    for statement in _split_statements(script):
        database.execute(re.sub(r"(?m)^CREATE \w+", r"\g<0> IF NOT EXISTS", statement))
    if database["fruitlet_number"].exists():
        # Operators have seen these numbers, and today's tracker might choose others.
        database.execute("INSERT OR IGNORE INTO inherited_number SELECT * FROM fruitlet_number")
    for table in sorted(set(database.table_names()).difference(DERIVED_TABLES)):
        for action in ("UPDATE", "DELETE"):
            create_trigger(database, table, action)
    renew_views(database)
    database.execute(f"PRAGMA application_id={APPLICATION_ID}")
    database.execute(f"PRAGMA user_version={SCHEMA_VERSION}")


def _split_statements(script: str) -> Iterator[str]:
    """Yield the statements of a script; `executescript` would commit the open transaction."""
    pending = ""
    for line in script.splitlines(keepends=True):
        pending += line
        if sqlite3.complete_statement(pending):
            yield pending
            pending = ""


def _copy_database(source: Path, target: Path) -> None:
    """Copy a database atomically, including rows that are only in its write-ahead log."""
    partial = target.with_name(f".{target.name}.part")
    with translate_disk_errors(target), translate_sqlite_errors(target):
        try:
            partial.unlink(missing_ok=True)
            with closing(sqlite3.connect(source)) as old, closing(sqlite3.connect(partial)) as new:
                old.backup(new)
            system.rename(partial, target)
            system.flush_folder(target.parent)
        finally:
            partial.unlink(missing_ok=True)
