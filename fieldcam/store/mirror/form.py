"""A one-way PostgreSQL mirror of the database, for SQL queries across many crews.

The mirror's tables and views are derived from SQLite's. Numbers and text keep their types, and JSON
becomes `jsonb`. Text sorts bytewise as in SQLite, so both agree on which row is the latest.

Rows are immutable and identified by ID, so mirroring is idempotent. Each run is one transaction.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from hashlib import sha256
from typing import get_origin, get_type_hints

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows
from fieldcam.store.migrations import get_schema_version
from fieldcam.store.rows.kinds import KIND_BY_TABLE
from fieldcam.store.views import build_views

LARGE_COLUMNS = ("document",)
"""A result's masks, clouds and disparity take about 100 KB and are sent only on request."""
_TYPES = {"TEXT": 'text COLLATE "C"', "INTEGER": "bigint", "REAL": "double precision"}


@dataclass(frozen=True, slots=True)
class MirrorColumn:
    """A column of a mirrored table."""

    name: str
    type: str
    required: bool


@dataclass(frozen=True, slots=True)
class MirrorTable:
    """A mirrored table. Its primary key is `id`."""

    name: str
    columns: tuple[MirrorColumn, ...]

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the columns that are always sent."""
        return tuple(column.name for column in self.columns if column.name not in LARGE_COLUMNS)


@dataclass(frozen=True, slots=True)
class MirrorSchema:
    """The schema of a mirror."""

    version: int
    """The schema version of the source database."""
    tables: tuple[MirrorTable, ...]
    """The tables. `entry`, which holds each row's author and time, comes last."""
    indexes: tuple[str, ...]
    views: dict[str, str]
    """The CREATE statement of each view by name, in dependency order."""

    @property
    def digest(self) -> str:
        """A hash of the whole schema."""
        return sha256(repr(self).encode()).hexdigest()[:16]


def derive_schema(database: Database) -> MirrorSchema:
    """Derive the mirror's schema from an up-to-date database."""
    tables = tuple(_derive_table(database, name) for name in (*KIND_BY_TABLE, "entry"))
    wanted = {table.name for table in tables}
    found = fetch_rows(database, "SELECT tbl_name, sql FROM sqlite_schema WHERE type = 'index'")
    indexes = (
        row["sql"].replace("CREATE INDEX", "CREATE INDEX IF NOT EXISTS")
        for row in found
        if row["sql"] and row["tbl_name"] in wanted
    )
    return MirrorSchema(
        get_schema_version(database), tables, tuple(sorted(indexes)), dict(_derive_views(tables))
    )


def _derive_table(database: Database, name: str) -> MirrorTable:
    hints = get_type_hints(KIND_BY_TABLE[name]) if name in KIND_BY_TABLE else {}
    json = {column for column, hint in hints.items() if get_origin(hint) in (tuple, dict)}
    found = fetch_rows(database, f"SELECT * FROM pragma_table_info('{name}')")
    return MirrorTable(
        name,
        tuple(
            MirrorColumn(
                each["name"],
                "jsonb" if each["name"] in json else _TYPES[each["type"]],
                required=bool(each["notnull"] or each["pk"]),
            )
            for each in found
        ),
    )


def _derive_views(tables: tuple[MirrorTable, ...]) -> Iterator[tuple[str, str]]:
    required = {
        f"current_{table.name}": {column.name for column in table.columns if column.required}
        for table in tables
    }
    for name, statement in build_views().items():
        yield (
            name,
            _POSTGRES_VIEWS.get(name) or _translate_view(statement, required.get(name, set())),
        )


def _translate_view(statement: str, required: set[str]) -> str:
    """Translate SQLite's null-safe IS, using `=` for NOT NULL columns so that indexes apply."""

    def rewrite(found: re.Match[str]) -> str:
        one, column, other = found.groups()
        return f"{one}.{column} {'=' if column in required else 'IS NOT DISTINCT FROM'} {other}"

    return re.sub(r"\b(\w+)\.(\w+) IS (\w+\.\w+)", rewrite, statement)


_FRUITLET = """
CREATE VIEW current_fruitlet AS
SELECT
    result.id AS result,
    result.capture AS capture,
    size.fruitlet AS fruitlet,
    size.cluster AS cluster,
    size.diameter_mm AS diameter_mm,
    size.sd_mm AS sd_mm,
    coalesce(
        (
            SELECT target.cluster IS NOT DISTINCT FROM size.cluster
            FROM current_target_correction AS target WHERE target.result = result.id
        ),
        size.in_target
    ) AS in_target,
    NOT EXISTS (
        SELECT 1 FROM current_fruitlet_mark AS mark
        WHERE mark.result = result.id
            AND mark.fruitlet = size.fruitlet
            AND mark.mark IN ('fallen', 'not_a_fruitlet')
    ) AS living
FROM current_result AS result
CROSS JOIN LATERAL (
    SELECT
        (value ->> 'id')::bigint AS fruitlet,
        (value ->> 'cluster')::bigint AS cluster,
        (value ->> 'diameter_mm')::double precision AS diameter_mm,
        (value ->> 'sd_mm')::double precision AS sd_mm,
        (value ->> 'in_target')::boolean AS in_target
    FROM jsonb_array_elements(result.sizes) AS value
) AS size
"""
_POSTGRES_VIEWS = {"current_fruitlet": _FRUITLET.strip()}
"""The views that read JSON, which need PostgreSQL's own syntax."""
