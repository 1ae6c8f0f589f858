"""Reading what version 0.1.0 wrote. No other module knows the names that it used.

Since 0.1.0, some tables and columns were renamed, and three sentences that served as keys in
`entry.reason` became codes. That affects databases, sync logs and PostgreSQL mirrors. Images, their
sidecar files and the result documents have not changed, and result checksums do not cover names.
"""

import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from sqlite_utils import Database

from fieldcam.store.rows.base import EntryReason

OLD_SCHEMA_VERSION = 9

_TABLES = {
    "reading": "result",
    "association_word": "fruitlet_match",
    "missing_word": "missing_fruitlet",
    "caliper_identity": "fruitlet_name",
    "block_facts": "block_correction",
    "visit_day": "visit_correction",
    "here": "local_device",
    "taken_log": "ingested_log",
    "same_block": "block_alias",
}
_COLUMNS = {
    "turn": "logical_time",
    "who": "operator",
    "why": "reason",
    "reading": "result",
    "one_reading": "one_result",
    "other_reading": "other_result",
    "known": "canonical",
}
_REASONS = {
    "it was made again from the facts beside its images": EntryReason.REBUILT,
    "its files were found without a row": EntryReason.ADOPTED,
    "read again, to compare": EntryReason.COMPARISON,
}


def upgrade_tables(database: Database) -> None:
    """Rename the tables and columns of a database, inside the caller's transaction.

    Its views, indexes and triggers are dropped; the caller creates this version's.
    """
    sql = "SELECT type, name FROM sqlite_schema WHERE type <> 'table' AND sql IS NOT NULL"
    for kind, name in database.execute(sql).fetchall():
        if kind != "view" or is_old_view(name):
            database.execute(f'DROP {kind} "{name}"')
    # A user's own views may refer to dropped ones, which would make SQLite refuse every rename.
    custom_views = database.execute(
        "SELECT name, sql FROM sqlite_schema WHERE type = 'view'"
    ).fetchall()
    for name, _ in custom_views:
        database.execute(f'DROP VIEW "{name}"')
    columns = {table.name: list(table.columns_dict) for table in database.tables}
    for statement in upgrade_statements(columns):
        database.execute(statement)
    for _, definition in custom_views:
        database.execute(definition)


def upgrade_statements(columns: Mapping[str, list[str]]) -> Iterator[str]:
    """Yield the SQL that upgrades tables in SQLite or PostgreSQL, given each table's columns."""
    for table, names in columns.items():
        for name in names:
            if name in _COLUMNS:
                yield f'ALTER TABLE "{table}" RENAME COLUMN "{name}" TO {_COLUMNS[name]}'
        if table in _TABLES:
            yield f'ALTER TABLE "{table}" RENAME TO {_TABLES[table]}'
    for old, new in _TABLES.items():
        yield f"UPDATE entry SET kind = '{new}' WHERE kind = '{old}'"
    for sentence, code in _REASONS.items():
        yield f"UPDATE entry SET reason = '{code}' WHERE reason = '{sentence}'"


def is_old_view(name: str) -> bool:
    """Return True if version 0.1.0 created a view with this name."""
    return name.endswith("_now") or name in ("standing", "tag_candidate")


def rename_view(name: str) -> str:
    """Return this version's name of a view, which may be one that version 0.1.0 created."""
    table = name.removesuffix("_now")
    if table != name:
        return f"current_{_TABLES.get(table, table)}"
    return "active_entry" if name == "standing" else name


def upgrade_row(row: Mapping[str, Any]) -> dict[str, Any]:
    """Return a table row or a line of a sync log with this version's names.

    A row that already has them is returned unchanged.
    """
    upgraded = {_COLUMNS.get(name, name): value for name, value in row.items()}
    for column, renamed in (("kind", _TABLES), ("reason", _REASONS)):
        if isinstance(value := upgraded.get(column), str):
            upgraded[column] = str(renamed.get(value, value))
    if isinstance(upgraded.get("row"), dict):
        upgraded["row"] = upgrade_row(upgraded["row"])
    return upgraded


def find_table_name(database: Database, table: str) -> str:
    """Return the name that a table has in a damaged database, which cannot be migrated."""
    with suppress(sqlite3.DatabaseError):
        present = set(database.table_names())
        return next((old for old, new in _TABLES.items() if new == table and old in present), table)
    return table
