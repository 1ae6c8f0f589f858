"""A one-way PostgreSQL mirror of the database, for SQL queries across many crews.

The mirror's tables and views are derived from SQLite's. Numbers and text keep their types, and JSON
becomes `jsonb`. Text sorts bytewise as in SQLite, so both agree on which row is the latest.

Rows are immutable and identified by ID, so mirroring is idempotent. Each run is one transaction.
"""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from hashlib import sha256
from itertools import chain
from typing import Any, LiteralString, get_origin, get_type_hints

import psycopg
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict
from sqlite_utils import Database

from fieldcam.errors import InputError, RemoteError, RemoteUnreachableError
from fieldcam.store.connection import fetch_rows, get_database_path, translate_sqlite_errors
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.schema import build_living_test, build_views, get_schema_version
from fieldcam.types import DataKind

LARGE_COLUMNS = ("document",)
"""A result's masks, clouds and disparity take about 100 KB and are sent only on request."""
_TYPES = {"TEXT": 'text COLLATE "C"', "INTEGER": "bigint", "REAL": "double precision"}
SCHEMA = "fieldcam"
"""The PostgreSQL schema that separates the mirror from other tables."""
CONNECT_S = 10
_WITHOUT_PASSWORD = (
    "Remove it. PostgreSQL reads the password from ~/.pgpass, which only you can read."
)
_WITH_PASSWORD = "Put the password in ~/.pgpass as HOST:PORT:*:USER:PASSWORD, readable only by you."
_BEFORE_REASON = re.compile(r"^.* failed: (?:FATAL:  |fe_sendauth: )?")
Grant = tuple[str, str | None, bool]
"""A view, a role that may read it (None for everyone), and whether it may pass that right on."""
_DERIVED_TABLES: tuple[LiteralString, ...] = (
    'block_group (block text COLLATE "C" PRIMARY KEY, canonical text COLLATE "C")',
    'tree_group (tree text COLLATE "C" PRIMARY KEY, canonical text COLLATE "C")',
    'duplicate (id text COLLATE "C" PRIMARY KEY, count bigint)',
    'fruitlet_number (result text COLLATE "C", fruitlet bigint, number bigint)',
)
Connection = psycopg.Connection[tuple[Any, ...]]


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
    """Describe a SQLite table's columns with their PostgreSQL types and NOT NULL flags."""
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
    """Rewrite the null-safe IS comparisons of a SQLite view for PostgreSQL.

    The NOT NULL columns in `required` use `=` so that indexes apply, and the others use IS NOT
    DISTINCT FROM.
    """

    def rewrite(found: re.Match[str]) -> str:
        one, column, other = found.groups()
        return f"{one}.{column} {'=' if column in required else 'IS NOT DISTINCT FROM'} {other}"

    return re.sub(r"\b(\w+)\.(\w+) IS (\w+\.\w+)", rewrite, statement)


_DETECTED_FRUITLET = f"""
CREATE VIEW detected_fruitlet AS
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
    {build_living_test("size.fruitlet")} AS living,
    size.area_px AS area_px
FROM current_result AS result
CROSS JOIN LATERAL (
    SELECT
        (value ->> 'id')::bigint AS fruitlet,
        (value ->> 'cluster')::bigint AS cluster,
        (value ->> 'diameter_mm')::double precision AS diameter_mm,
        (value ->> 'sd_mm')::double precision AS sd_mm,
        (value ->> 'in_target')::boolean AS in_target,
        (value ->> 'area_px')::bigint AS area_px,
        (value ->> 'x_px')::double precision AS x_px,
        (value ->> 'y_px')::double precision AS y_px
    FROM jsonb_array_elements(result.sizes) AS value
) AS size
WHERE NOT EXISTS (
    SELECT 1 FROM current_manual_fruitlet AS manual
    WHERE manual.capture = result.capture
        AND (size.x_px - manual.x_px) ^ 2 + (size.y_px - manual.y_px) ^ 2 < manual.reach_px ^ 2
)
"""
_POSTGRES_VIEWS = {"detected_fruitlet": _DETECTED_FRUITLET.strip()}
"""The views that read JSON, which need PostgreSQL's own syntax."""


@dataclass(frozen=True, slots=True)
class MirrorResult:
    """The outcome of a mirror run."""

    rows: int
    """The total number of rows in the mirror."""
    new: int
    """The number of rows added by this run."""


def describe_server(address: str) -> str:
    """Return a label for the server, raising InputError if the address has a password."""
    try:
        parts = conninfo_to_dict(address)
    except psycopg.ProgrammingError:
        # The original error quotes the address, which may contain a password.
        raise InputError(
            "This is not a valid PostgreSQL address.",
            "Example: postgresql://reader@office/orchard.",
        ) from None
    if any("password" in name and value for name, value in parts.items()):
        raise InputError(
            "The address contains a password, which every user of this machine can see in"
            " the process list.",
            _WITHOUT_PASSWORD,
        )
    return f"PostgreSQL at {parts.get('host') or 'this machine'}"


def update_mirror(
    source: Database, kind: DataKind, address: str, *, documents: bool = False
) -> MirrorResult:
    """Copy the rows that PostgreSQL does not have yet.

    Args:
        source: The SQLite database.
        kind: The kind of data in `source`.
        address: The PostgreSQL connection string.
        documents: Whether to copy masks, clouds and disparity too, including for existing rows.

    Raises:
        InputError: If the address is invalid or contains a password.
        RemoteError: If PostgreSQL is unreachable or refuses.
    """
    with _connect(address) as connection, connection.transaction():
        schema = derive_schema(source)
        connection.execute("SELECT pg_advisory_xact_lock(hashtext(%s))", [SCHEMA])
        changed = _prepare(connection, schema, kind)
        grants = _upgrade_tables(connection, schema) if changed else []
        new = _copy_rows(connection, source, schema)
        if documents:
            _copy_documents(connection, source)
        if changed:
            # Building indexes afterward is faster than updating them during the load.
            _finish(connection, schema, kind, grants)
        (count,) = _fetch_one(connection, "SELECT count(*) FROM entry")
    return MirrorResult(count, new)


@contextmanager
def _connect(address: str) -> Iterator[Connection]:
    """Open a connection, keeping the address out of error messages."""
    where = describe_server(address)
    try:
        connection = psycopg.connect(
            address,
            connect_timeout=CONNECT_S,
            application_name="fieldcam",
            client_encoding="UTF8",
            autocommit=True,
        )
    except psycopg.OperationalError as error:
        reason = _extract_reason(error)
        if "password" in reason:
            raise RemoteError(
                f"{where} refused the connection: {reason}", _WITH_PASSWORD
            ) from error
        if "FATAL" in str(error):
            raise RemoteError(f"{where} refused the connection: {reason}") from error
        raise RemoteUnreachableError(f"Cannot reach {where}: {reason}") from error
    try:
        with connection:
            yield connection
    except psycopg.OperationalError as error:
        hint = "No changes were saved. Run the command again."
        raise RemoteUnreachableError(
            f"Lost the connection to {where}: {_extract_reason(error)}", hint
        ) from error
    except psycopg.errors.DependentObjectsStillExist as error:
        uses = "; ".join((error.diag.message_detail or "").splitlines())
        raise RemoteError(
            f"The mirror's views must be updated, but other objects use them: {uses}.",
            "Save their definitions (`\\sv NAME` in psql), drop them, run this command again, and"
            " then create them again. docs/reference/sql.md lists the current views.",
        ) from error
    except psycopg.errors.UntranslatableCharacter as error:
        raise RemoteError(
            f"The database's encoding cannot store some of the text: {_extract_reason(error)}",
            "Create a database with `createdb --encoding UTF8 --template template0`.",
        ) from error
    except psycopg.Error as error:
        raise RemoteError(f"{where} refused the request: {_extract_reason(error)}") from error


def _extract_reason(error: psycopg.Error) -> str:
    """Return the server's or library's message without the connection details."""
    text = error.diag.message_primary or str(error).strip().splitlines()[0]
    return f"{_BEFORE_REASON.sub('', text).rstrip('.')}."


def _prepare(connection: Connection, schema: MirrorSchema, kind: DataKind) -> bool:
    """Select the schema, check what it holds, and return whether its tables must be changed."""
    name = sql.Identifier(SCHEMA)
    # CREATE SCHEMA IF NOT EXISTS would need a right that the schema's owner may lack.
    if _fetch_one(connection, "SELECT to_regnamespace(%s)", SCHEMA) == (None,):
        connection.execute(sql.SQL("CREATE SCHEMA {}").format(name))
    connection.execute(sql.SQL("SET LOCAL search_path TO {}").format(name))
    connection.execute(
        "CREATE TABLE IF NOT EXISTS mirror_state (version int, kind text, digest text)"
    )
    state = connection.execute("SELECT version, kind, digest FROM mirror_state").fetchone()
    if _fetch_one(connection, "SELECT to_regclass('reading')") != (None,):
        raise RemoteError(
            "The mirror was created by fieldcam 0.1.0.",
            "Update it once with fieldcam 0.3.0, or choose an empty database.",
        )
    version, mirror_kind, digest = state or (0, kind, "")
    if mirror_kind != kind:
        raise InputError(
            f"This mirror holds {mirror_kind} captures and cannot store {kind} ones.",
            "Choose another PostgreSQL database.",
        )
    if int(version) > schema.version:
        raise RemoteError(
            "The mirror was created by a newer version of fieldcam.",
            "Update fieldcam on this machine.",
        )
    return bool(digest != schema.digest)


def _upgrade_tables(connection: Connection, schema: MirrorSchema) -> list[Grant]:
    """Create or upgrade the tables and drop the views; return who was allowed to read these."""
    grants = connection.execute(
        "SELECT relname::text, rolname::text, is_grantable FROM pg_class, aclexplode(relacl)"
        " LEFT JOIN pg_roles ON pg_roles.oid = grantee WHERE relkind = 'v' AND grantee <> relowner"
        " AND relnamespace = to_regnamespace(%s) AND privilege_type = 'SELECT'",
        [SCHEMA],
    ).fetchall()
    names = sql.SQL(", ").join(map(sql.Identifier, schema.views))
    connection.execute(sql.SQL("DROP VIEW IF EXISTS {}").format(names))
    for table in schema.tables:
        _create_table(connection, table)
    for definition in _DERIVED_TABLES:
        connection.execute(f"CREATE TABLE IF NOT EXISTS {definition}")
    return grants


def _finish(
    connection: Connection, schema: MirrorSchema, kind: DataKind, grants: list[Grant]
) -> None:
    """Create the indexes and views, restore the readers' grants, and record the schema version."""
    for each in (*schema.indexes, *schema.views.values()):
        connection.execute(each.encode())
    for view, role, is_grantable in grants:
        if view in schema.views:
            grantee = sql.SQL("PUBLIC") if role is None else sql.Identifier(role)
            option = sql.SQL(" WITH GRANT OPTION" if is_grantable else "")
            connection.execute(
                sql.SQL("GRANT SELECT ON {} TO {}{}").format(sql.Identifier(view), grantee, option)
            )
    connection.execute("DELETE FROM mirror_state")
    connection.execute(
        "INSERT INTO mirror_state VALUES (%s, %s, %s)", [schema.version, kind.value, schema.digest]
    )


def _create_table(connection: Connection, table: MirrorTable) -> None:
    """Create a table if necessary and add its missing columns."""
    name = sql.Identifier(table.name)
    connection.execute(
        sql.SQL('CREATE TABLE IF NOT EXISTS {} (id text COLLATE "C" PRIMARY KEY)').format(name)
    )
    for column in table.columns:
        connection.execute(
            sql.SQL("ALTER TABLE {} ADD COLUMN IF NOT EXISTS {} {}").format(
                name, sql.Identifier(column.name), sql.SQL(column.type)
            )
        )


def _copy_rows(connection: Connection, source: Database, schema: MirrorSchema) -> int:
    """Copy the rows that are new to PostgreSQL, and return how many there were.

    They are found by ID, because a restored data folder may use sequence numbers again.
    """
    mirrored = {key for (key,) in connection.execute("SELECT id FROM entry")}
    with _snapshot(source):
        new = [key for (key,) in source.execute("SELECT id FROM entry") if key not in mirrored]
        for table in schema.tables:
            columns = ", ".join(table.names)
            query = (
                f"SELECT {columns} FROM {table.name} WHERE id IN (SELECT value FROM json_each(?))"
            )
            _copy_table(connection, table, source.execute(query, [json.dumps(new)]))
        _update_derived_tables(connection, source)
    return len(new)


def _update_derived_tables(connection: Connection, source: Database) -> None:
    """Replace the derived rows of the source's blocks and entries; others may share the mirror."""
    own = {
        "block_group": ("block", "block"),
        "tree_group": ("tree", "tree"),
        "duplicate": ("id", "entry"),
        "fruitlet_number": ("result", "result"),
    }
    for table, (column, parent) in own.items():
        name, key = sql.Identifier(table), sql.Identifier(column)
        keys = [
            each for (each,) in connection.execute(sql.SQL("SELECT {} FROM {}").format(key, name))
        ]
        query = f"SELECT id FROM {parent} WHERE id IN (SELECT value FROM json_each(?))"
        stale = [each for (each,) in source.execute(query, [json.dumps(keys)])]
        connection.execute(sql.SQL("DELETE FROM {} WHERE {} = ANY(%s)").format(name, key), [stale])
        statement = sql.SQL("COPY {} FROM STDIN").format(name)
        with connection.cursor() as cursor, cursor.copy(statement) as copy:
            for row in source.execute(f"SELECT * FROM {table}"):
                copy.write_row(row)
    connection.execute("INSERT INTO block_group SELECT id, id FROM block ON CONFLICT DO NOTHING")
    connection.execute("INSERT INTO tree_group SELECT id, id FROM tree ON CONFLICT DO NOTHING")


def _copy_documents(connection: Connection, source: Database) -> None:
    """Send the documents of all mirrored results that lack one."""
    lacking = {key for (key,) in connection.execute("SELECT id FROM result WHERE document IS NULL")}
    connection.execute("CREATE TEMPORARY TABLE incoming_document (id text, document text)")
    with (
        _snapshot(source),
        connection.cursor() as cursor,
        cursor.copy("COPY incoming_document FROM STDIN") as copy,
    ):
        for key, document in source.execute("SELECT id, document FROM result"):
            if key in lacking:
                copy.write_row((key, _replace_nul(document)))
    connection.execute(
        "UPDATE result SET document = incoming.document FROM incoming_document AS incoming"
        " WHERE incoming.id = result.id"
    )
    connection.execute("DROP TABLE incoming_document")


@contextmanager
def _snapshot(source: Database) -> Iterator[None]:
    """Hold a read transaction so that all reads in the context see the same snapshot."""
    with translate_sqlite_errors(get_database_path(source)):
        source.execute("BEGIN")
        try:
            yield
        finally:
            source.execute("ROLLBACK")


def _copy_table(
    connection: Connection, table: MirrorTable, found: Iterator[tuple[Any, ...]]
) -> None:
    """Bulk-copy the rows `found` into a mirror table."""
    first = next(found, None)
    if first is None:
        return
    name, incoming = sql.Identifier(table.name), sql.Identifier(f"incoming_{table.name}")
    columns = sql.SQL(", ").join(map(sql.Identifier, table.names))
    connection.execute(
        sql.SQL("CREATE TEMPORARY TABLE {} (LIKE {}) ON COMMIT DROP").format(incoming, name)
    )
    with connection.cursor() as cursor:
        with cursor.copy(sql.SQL("COPY {} ({}) FROM STDIN").format(incoming, columns)) as copy:
            for row in chain([first], found):
                copy.write_row(tuple(map(_replace_nul, row)))
        cursor.execute(
            sql.SQL("INSERT INTO {} ({}) SELECT {} FROM {} ON CONFLICT (id) DO NOTHING").format(
                name, columns, columns, incoming
            )
        )
        # The views rely on indexes, which the planner uses only once it has statistics.
        cursor.execute(sql.SQL("ANALYZE {}").format(name))


def _replace_nul(value: object) -> object:
    """Replace NUL characters, which PostgreSQL text cannot hold."""
    return value.replace("\0", "\N{REPLACEMENT CHARACTER}") if isinstance(value, str) else value


def _fetch_one(
    connection: Connection, query: LiteralString, *parameters: object
) -> tuple[Any, ...]:
    """Run a query that always returns a row, and return its first row."""
    found = connection.execute(query, parameters).fetchone()
    assert found is not None  # Scalar queries always return a row.
    return found
