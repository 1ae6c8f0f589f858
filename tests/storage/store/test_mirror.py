"""The PostgreSQL mirror has the same rows as the SQLite tables."""

import json
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any
from uuid import uuid4

import psycopg
import pytest
from postgres_server import postgres
from support.cli import Capture, assert_one_line_error, run
from support.walks.eventful import add_every_kind
from support.walks.stored import FIRST_DAY, StoredWalk, select, small_store

from fieldcam.errors import (
    DatabaseVersionError,
    ExitCode,
    FieldcamError,
    InputError,
    RemoteError,
    RemoteUnreachableError,
)
from fieldcam.storage.journal.events import BlockCreated, Undone, VisitNoted
from fieldcam.storage.store.postgres import SCHEMA, MirrorResult, update_mirror
from fieldcam.storage.store.store import open_store
from fieldcam.storage.store.tables import TABLES
from fieldcam.types import DataKind

pytestmark = pytest.mark.integration

SECRET = "hunter2"


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with postgres() as address:
        yield address


@pytest.fixture
def address(server: str) -> str:
    """The URL of an empty database."""
    name = f"orchard_{uuid4().hex}"
    with psycopg.connect(f"{server}/postgres", autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}".encode())
    return f"{server}/{name}"


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def run_mirror(walk: StoredWalk, address: str) -> MirrorResult:
    return update_mirror(walk.store, address)


@pytest.mark.parametrize(
    "written",
    [
        f"postgresql://me:{SECRET}@office/orchard",
        f"postgresql://me@office/orchard?password={SECRET}",
        f"host=office password={SECRET}",
        f"postgresql://me:{SECRET}@office:port/orchard",
        f"postgresql://me@office/orchard?{SECRET}=1",
        f"mysql://me:{SECRET}@office",
    ],
)
def test_password_in_the_url_is_rejected_and_not_printed(walk: StoredWalk, written: str) -> None:
    with pytest.raises(InputError) as caught:
        run_mirror(walk, written)
    assert SECRET not in str(caught.value)
    assert caught.value.__cause__ is None


def test_unreachable_server_is_reported(walk: StoredWalk) -> None:
    message = r"Cannot reach PostgreSQL at 127\.0\.0\.1: Connection refused\."
    with pytest.raises(RemoteUnreachableError, match=message):
        run_mirror(walk, "postgresql://me@127.0.0.1:9/orchard")


def test_missing_database_is_reported(walk: StoredWalk, server: str) -> None:
    with pytest.raises(RemoteError, match='refused the connection: database "none" does not exist'):
        run_mirror(walk, f"{server}/none")


def test_real_and_simulated_captures_do_not_mix(
    walk: StoredWalk, address: str, tmp_path: Path
) -> None:
    run_mirror(walk, address)
    with (
        open_store(tmp_path / "demo", DataKind.SIMULATED) as demo,
        pytest.raises(InputError, match="simulated"),
    ):
        update_mirror(demo, address)


def test_missing_write_permission_is_reported(walk: StoredWalk, address: str) -> None:
    with psycopg.connect(address) as connection:
        connection.execute("DROP ROLE IF EXISTS guest")
        connection.execute("CREATE ROLE guest LOGIN")
    with pytest.raises(RemoteError, match="refused the request: permission denied"):
        run_mirror(walk, address.replace("office@", "guest@"))


def test_command_reports_row_count(capsys: Capture, walk: StoredWalk, address: str) -> None:
    folder = walk.store.database_path.parent
    code, out, err = run(capsys, "office", "mirror", address, "--data", folder)
    assert code == ExitCode.OK
    assert out.startswith("PostgreSQL at 127.0.0.1 has ") and "SET search_path TO fieldcam" in err
    code, out, _ = run(capsys, "office", "mirror", address, "--data", folder, "--json")
    assert json.loads(out)["blocks"] == 0


def test_command_never_prints_a_password(capsys: Capture, tmp_path: Path) -> None:
    address = f"postgresql://me:{SECRET}@office/orchard"
    found = run(capsys, "office", "mirror", address, "--data", tmp_path / "none")
    assert_one_line_error(*found, ExitCode.BAD_INPUT)
    assert SECRET not in found[2]


def test_schema_that_was_prepared_by_an_administrator_is_used(
    walk: StoredWalk, address: str
) -> None:
    with psycopg.connect(address) as connection:
        connection.execute("CREATE ROLE crew LOGIN")
        connection.execute(f"CREATE SCHEMA {SCHEMA} AUTHORIZATION crew".encode())
        connection.execute(f"COMMENT ON SCHEMA {SCHEMA} IS 'Sizes from the laptops'".encode())
    assert run_mirror(walk, address.replace("office@", "crew@")).blocks > 0
    assert run_mirror(walk, address.replace("office@", "crew@")).blocks == 0


@pytest.mark.parametrize("encoding", ["SQL_ASCII", "WIN1252"])
def test_other_encoding_works_or_is_reported(walk: StoredWalk, server: str, encoding: str) -> None:
    with psycopg.connect(f"{server}/postgres", autocommit=True) as connection:
        options = f"ENCODING '{encoding}' LOCALE 'C' TEMPLATE template0"
        connection.execute(f"CREATE DATABASE {encoding} {options}".encode())
    walk.store.append(VisitNoted(walk.visit(), "\N{GREEN APPLE}"))
    address = f"{server}/{encoding.lower()}"
    if encoding == "WIN1252":
        with pytest.raises(FieldcamError, match="UTF8"):
            run_mirror(walk, address)
    else:
        assert [run_mirror(walk, address).blocks > 0 for _ in range(2)] == [True, False]


def query(address: str, sql: str) -> list[tuple[Any, ...]]:
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        found = connection.execute(sql.encode())
        return found.fetchall() if found.description else []


def to_sqlite_value(value: object) -> object:
    if isinstance(value, date):
        return (value.astimezone(UTC) if isinstance(value, datetime) else value).isoformat()
    return value.replace("\N{REPLACEMENT CHARACTER}", "\0") if isinstance(value, str) else value


def test_each_table_matches_sqlite(walk: StoredWalk, address: str) -> None:
    add_every_kind(walk)
    run_mirror(walk, address)
    for name, columns in TABLES.items():
        sql = f"SELECT {', '.join(columns)} FROM {name}"
        mirrored = Counter(tuple(map(to_sqlite_value, row)) for row in query(address, sql))
        assert mirrored and mirrored == Counter(select(walk.store, sql)), name


def test_second_run_copies_only_the_changed_blocks(walk: StoredWalk, address: str) -> None:
    visit = walk.visit()
    walk.store.ensure_visit(walk.store.ensure_block(BlockCreated("South")), FIRST_DAY)
    assert [run_mirror(walk, address) for _ in range(2)] == [MirrorResult(2, 2), MirrorResult(2, 0)]
    note = walk.store.append(VisitNoted(visit, "Later."))
    assert run_mirror(walk, address) == MirrorResult(3, 1)
    walk.store.append(Undone(note))
    assert run_mirror(walk, address) == MirrorResult(2, 1)


def test_mirror_of_an_earlier_version_is_refused(walk: StoredWalk, address: str) -> None:
    query(address, "CREATE SCHEMA fieldcam; CREATE TABLE fieldcam.entry (id text)")
    with pytest.raises(DatabaseVersionError, match=r"0\.4\.0"):
        run_mirror(walk, address)


def test_two_data_folders_share_a_mirror(tmp_path: Path, address: str) -> None:
    for name in ("North", "South"):
        with small_store(tmp_path / name) as store:
            store.ensure_visit(store.ensure_block(BlockCreated(name)), FIRST_DAY)
            update_mirror(store, address)
    assert query(address, "SELECT block FROM visits ORDER BY 1") == [("North",), ("South",)]


def test_readers_keep_their_grants_when_a_column_is_added(walk: StoredWalk, address: str) -> None:
    run_mirror(walk, address)
    query(address, "CREATE ROLE reader; GRANT SELECT ON fruitlets TO reader")
    query(address, "ALTER TABLE fruitlets DROP sd_mm")
    run_mirror(walk, address)
    assert query(address, "SELECT sd_mm FROM fruitlets") == []
    assert query(address, "SELECT has_table_privilege('reader', 'fruitlets', 'SELECT')") == [
        (True,)
    ]
