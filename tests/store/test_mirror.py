"""The PostgreSQL mirror has the same rows and the same view results as SQLite."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import psycopg
import pytest
from postgres_server import postgres
from sample_annotations import add_every_annotation
from support.cli import Capture, assert_one_line_error, run
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import ExitCode, FieldcamError, InputError, RemoteError, RemoteUnreachableError
from fieldcam.store.connection import fetch_rows
from fieldcam.store.journal import insert
from fieldcam.store.postgres import SCHEMA, MirrorResult, update_mirror
from fieldcam.store.rows.annotations import Note
from fieldcam.store.schema import build_views
from fieldcam.types import DataKind

pytestmark = pytest.mark.integration

SECRET = "hunter2"
KEYS = ("id", "result", "capture", "fruitlet", "detection", "tag_id", "capture_id", "visit_id")
"""The columns that identify a row of a view."""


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


def run_mirror(walk: StoredWalk, address: str, kind: DataKind = DataKind.FIELD) -> MirrorResult:
    return update_mirror(walk.store.database, kind, address)


def to_postgres_value(value: object, mirrored: object) -> object:
    """Convert a SQLite value to the form in which PostgreSQL returns it."""
    if not isinstance(value, str):
        return value
    json_too = isinstance(mirrored, list | dict)
    return json.loads(value) if json_too else value.replace("\0", "\N{REPLACEMENT CHARACTER}")


def test_each_view_matches_sqlite(walk: StoredWalk, address: str) -> None:
    add_every_annotation(walk)
    run_mirror(walk, address)
    assert update_mirror(walk.store.database, DataKind.FIELD, address, documents=True).new == 0
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        for name in build_views():
            found = connection.execute(f"SELECT * FROM {name}".encode())
            assert found.description is not None
            columns = [column.name for column in found.description]
            order = ", ".join(
                str(place) for place, column in enumerate(columns, 1) if column in KEYS
            )
            mirrored = connection.execute(f"SELECT * FROM {name} ORDER BY {order}".encode())
            own = walk.store.database.execute(
                f"SELECT {', '.join(columns)} FROM {name} ORDER BY {order}"
            ).fetchall()
            assert own, f"{name} is empty"
            for kept, there in zip(own, mirrored.fetchall(), strict=True):
                assert tuple(map(to_postgres_value, kept, there)) == there, name


def test_second_run_copies_only_new_rows(walk: StoredWalk, address: str) -> None:
    first = run_mirror(walk, address)
    assert first.new == first.rows > 0
    assert run_mirror(walk, address) == MirrorResult(first.rows, 0)
    walk.store.append(Note("Later."), Note("And later."))
    assert run_mirror(walk, address) == MirrorResult(first.rows + 2, 2)


def test_late_rows_fill_the_gap(walk: StoredWalk, address: str) -> None:
    """At the office, one USB drive may arrive days after a later one."""
    store = walk.store
    entry = fetch_rows(store.database, "SELECT * FROM entry ORDER BY seq DESC LIMIT 1")[0]

    def arrive(seq: int) -> None:
        key = str(uuid4())
        with store.database.conn:
            store.database.execute("BEGIN")
            insert(store.database, "entry", {**entry, "id": key, "kind": "note", "seq": seq})
            insert(store.database, "note", {"id": key, "subject": None, "text": str(seq)})

    arrive(entry["seq"] + 5)
    run_mirror(walk, address)
    arrive(entry["seq"] + 2)
    assert run_mirror(walk, address).new == 1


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


def test_real_and_simulated_captures_do_not_mix(walk: StoredWalk, address: str) -> None:
    run_mirror(walk, address)
    with pytest.raises(InputError, match="holds field captures and cannot store simulated ones"):
        run_mirror(walk, address, DataKind.SIMULATED)


def test_a_mirror_of_a_newer_version_is_left_alone(walk: StoredWalk, address: str) -> None:
    run_mirror(walk, address)
    with psycopg.connect(address) as connection:
        connection.execute(f"UPDATE {SCHEMA}.mirror_state SET version = 999".encode())
    with pytest.raises(RemoteError, match="newer version of fieldcam"):
        run_mirror(walk, address)


def test_views_of_earlier_version_are_recreated(walk: StoredWalk, address: str) -> None:
    run_mirror(walk, address)
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        connection.execute("DROP VIEW current_count CASCADE")
        connection.execute("CREATE VIEW current_count AS SELECT 1 AS other")
        connection.execute("UPDATE mirror_state SET digest = 'earlier'")
    run_mirror(walk, address)
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        assert connection.execute("SELECT capture, living FROM current_count").fetchall() == []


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
    assert json.loads(out)["new"] == 0


def test_command_never_prints_a_password(capsys: Capture, tmp_path: Path) -> None:
    address = f"postgresql://me:{SECRET}@office/orchard"
    found = run(capsys, "office", "mirror", address, "--data", tmp_path / "none")
    assert_one_line_error(*found, ExitCode.BAD_INPUT)
    assert SECRET not in found[2]


def test_a_mirror_made_by_version_0_1_0_is_refused(walk: StoredWalk, address: str) -> None:
    with psycopg.connect(address, autocommit=True) as connection:
        connection.execute("CREATE SCHEMA fieldcam; CREATE TABLE fieldcam.reading (id text)")
    with pytest.raises(RemoteError, match=r"0\.3\.0"):
        update_mirror(walk.store.database, DataKind.FIELD, address)


def test_restored_folder_is_mirrored_completely(tmp_path: Path, address: str) -> None:
    folder, copy = tmp_path / "laptop", tmp_path / "yesterday"
    small_store(folder).close()
    shutil.copytree(folder, copy)
    for path, text in ((folder, "lost"), (copy, "new")):
        with small_store(path) as store:
            store.append(Note(text))
            update_mirror(store.database, DataKind.FIELD, address)
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        assert set(connection.execute("SELECT text FROM note")) == {("lost",), ("new",)}


def test_schema_that_was_prepared_by_an_administrator_is_used(
    walk: StoredWalk, address: str
) -> None:
    with psycopg.connect(address) as connection:
        connection.execute("CREATE ROLE crew LOGIN")
        connection.execute(f"CREATE SCHEMA {SCHEMA} AUTHORIZATION crew".encode())
        connection.execute(f"COMMENT ON SCHEMA {SCHEMA} IS 'Sizes from the laptops'".encode())
    assert run_mirror(walk, address.replace("office@", "crew@")).new > 0
    assert run_mirror(walk, address.replace("office@", "crew@")).new == 0


@pytest.mark.parametrize("encoding", ["SQL_ASCII", "WIN1252"])
def test_other_encoding_works_or_is_reported(walk: StoredWalk, server: str, encoding: str) -> None:
    with psycopg.connect(f"{server}/postgres", autocommit=True) as connection:
        options = f"ENCODING '{encoding}' LOCALE 'C' TEMPLATE template0"
        connection.execute(f"CREATE DATABASE {encoding} {options}".encode())
    walk.store.append(Note("\N{GREEN APPLE}"))
    address = f"{server}/{encoding.lower()}"
    if encoding == "WIN1252":
        with pytest.raises(FieldcamError, match="UTF8"):
            run_mirror(walk, address)
    else:
        assert [run_mirror(walk, address).new > 0 for _ in range(2)] == [True, False]


def test_readers_keep_their_grants_when_views_change(walk: StoredWalk, address: str) -> None:
    run_mirror(walk, address)
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        connection.execute("CREATE ROLE reader")
        connection.execute("GRANT SELECT ON current_capture TO reader")
        connection.execute("UPDATE mirror_state SET digest = 'earlier'")
    run_mirror(walk, address)
    with psycopg.connect(address, options=f"-c search_path={SCHEMA}") as connection:
        sql = "SELECT has_table_privilege('reader', %s, 'SELECT')"
        assert connection.execute(sql, ["current_capture"]).fetchone() == (True,)
        assert connection.execute(sql, ["measurements"]).fetchone() == (False,)
