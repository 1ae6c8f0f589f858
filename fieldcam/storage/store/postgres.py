"""A one-way PostgreSQL mirror of the researchers' tables, for SQL queries across many crews.

Each run is one transaction, which replaces the rows of the blocks that have changed. Several data
folders may share a mirror, because each touches only its own blocks.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, LiteralString

import psycopg
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict

from fieldcam.errors import InputError, RemoteError, RemoteUnreachableError
from fieldcam.storage.store.connection import make_version_error
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import TABLES, update_tables
from fieldcam.types import DataKind

_TYPES: dict[type, LiteralString] = {
    str: "text", int: "bigint", float: "double precision", bool: "boolean",
}  # fmt: skip
_TIME_TYPES: dict[str, LiteralString] = {
    "date": "date",
    "taken_at": "timestamptz",
    "at": "timestamptz",
}
SCHEMA = "fieldcam"
"""The PostgreSQL schema that separates the mirror from other tables."""
CONNECT_S = 10
_WITHOUT_PASSWORD = (
    "Remove it. PostgreSQL reads the password from ~/.pgpass, which only you can read."
)
_WITH_PASSWORD = "Put the password in ~/.pgpass as HOST:PORT:*:USER:PASSWORD, readable only by you."
_BEFORE_REASON = re.compile(r"^.* failed: (?:FATAL:  |fe_sendauth: )?")
Connection = psycopg.Connection[tuple[Any, ...]]


@dataclass(frozen=True, slots=True)
class MirrorResult:
    """The outcome of a mirror run."""

    rows: int
    """The total number of rows in the mirror."""
    blocks: int
    """The number of blocks that this run has written."""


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


def update_mirror(store: Store, address: str) -> MirrorResult:
    """Update a data folder's tables, and copy those of the changed blocks to PostgreSQL.

    Raises:
        InputError: If the address is invalid or contains a password.
        RemoteError: If PostgreSQL is unreachable or refuses.
    """
    with _connect(address) as connection, connection.transaction():
        update_tables(store)
        connection.execute("SELECT pg_advisory_xact_lock(hashtext(%s))", [SCHEMA])
        _prepare(connection, store.folder.kind, describe_server(address))
        mirrored = dict(connection.execute("SELECT block_id, stamp FROM mirrored").fetchall())
        stamps = {
            row["name"]: row["value"] for row in store.journal.query("SELECT * FROM progress")
        }
        changed = [
            block
            for block in store.load_catalog().blocks
            if not stamps.get(block.id) or mirrored.get(block.id) != stamps[block.id]
        ]
        for block in changed:
            for name in (*TABLES, "mirrored"):
                delete = sql.SQL("DELETE FROM {} WHERE block_id = ANY(%s)").format(
                    sql.Identifier(name)
                )
                connection.execute(delete, [list(block.members)])
            _copy_block(connection, store, block.id)
            values = block.id, stamps.get(block.id), store.folder.kind.value
            connection.execute("INSERT INTO mirrored VALUES (%s, %s, %s)", values)
        counts = (sql.SQL("(SELECT count(*) FROM {})").format(sql.Identifier(n)) for n in TABLES)
        total = connection.execute(sql.SQL("SELECT {}").format(sql.SQL(" + ").join(counts)))
        return MirrorResult(total.fetchall()[0][0], len(changed))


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


def _prepare(connection: Connection, kind: DataKind, server: str) -> None:
    """Select the schema, check what it holds, and add the tables and columns that it lacks."""
    name = sql.Identifier(SCHEMA)
    # CREATE SCHEMA IF NOT EXISTS would need a right that the schema's owner may lack.
    if _fetch_one(connection, "SELECT to_regnamespace(%s)", SCHEMA) == (None,):
        connection.execute(sql.SQL("CREATE SCHEMA {}").format(name))
    connection.execute(sql.SQL("SET LOCAL search_path TO {}").format(name))
    if _fetch_one(connection, "SELECT to_regclass('entry')") != (None,):
        raise make_version_error(f"The mirror in {server}", is_newer=False)
    connection.execute("CREATE TABLE IF NOT EXISTS mirrored (block_id text, stamp text, kind text)")
    for (other,) in connection.execute("SELECT kind FROM mirrored WHERE kind <> %s", [kind.value]):
        raise InputError(
            f"This mirror holds {other} photos and cannot store {kind} ones.",
            "Choose another PostgreSQL database.",
        )
    query = "SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = %s"
    existing = set(connection.execute(query, [SCHEMA]))
    for table, columns in TABLES.items():
        # Nothing is ever dropped, so the readers keep their grants and their own views.
        for column in (column for column in columns if (table, column) not in existing):
            wanted = sql.SQL(_TIME_TYPES.get(column) or _TYPES[columns[column]])
            add = sql.SQL("CREATE TABLE IF NOT EXISTS {0} (); ALTER TABLE {0} ADD COLUMN {1} {2}")
            connection.execute(add.format(sql.Identifier(table), sql.Identifier(column), wanted))


def _copy_block(connection: Connection, store: Store, block: str) -> None:
    for table, columns in TABLES.items():
        names = sql.SQL(", ").join(map(sql.Identifier, columns))
        statement = sql.SQL("COPY {} ({}) FROM STDIN").format(sql.Identifier(table), names)
        with connection.cursor() as cursor, cursor.copy(statement) as copy:
            for row in store.journal.query(f"SELECT * FROM {table} WHERE block_id = ?", block):
                copy.write_row([_replace_nul(row[column]) for column in columns])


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
