"""Data folders, inboxes and backups that version 0.1.0 (commit 29b97d0) wrote.

The archive holds two laptops, an inbox with their logs, an office that has ingested the first, and
a backup. `laptop` has three visits; `annotated` has rows of every kind. The JSON and CSV files are
the output of version 0.1.0, and mirror.sql is a dump of its PostgreSQL mirror of `laptop`.
"""

import csv
import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office, content
from support.walks.stored import small_store, unpack_old_version

import fieldcam
from fieldcam.errors import ExitCode, StorageError
from fieldcam.io.block_tables import FRUITLET_COLUMNS
from fieldcam.store.recovery.repair import recover
from fieldcam.store.recovery.verify import verify_folder

FORECAST_KEYS = ("initial", "persist", "abscise", "set_pct_of_initial")


@pytest.fixture
def old(tmp_path: Path) -> Path:
    return unpack_old_version(tmp_path)


def query(database: Path, sql: str) -> list[Any]:
    with closing(sqlite3.connect(database)) as connection:
        return connection.execute(sql).fetchall()


def assert_same_forecast(old: Path, folder: Path) -> None:
    expected = json.loads((old / "laptop-growth.json").read_text())
    with fieldcam.open(folder) as data:
        actual = data.block().forecast().to_dict()
    assert [actual[key] for key in FORECAST_KEYS] == [expected[key] for key in FORECAST_KEYS]
    assert actual["reference"] == pytest.approx(expected["reference"], abs=0.005)
    for new, cluster in zip(actual["clusters"], expected["clusters"], strict=True):
        assert new.items() <= cluster.items()
    assert actual["crop"]["fruit_per_tree"] == pytest.approx(expected["crop"]["fruit_per_tree"])


@pytest.mark.parametrize("folder", ["laptop", "office"])
@pytest.mark.integration
def test_an_old_folder_is_read_without_being_changed(
    old: Path, folder: str, capsys: Capture
) -> None:
    before = (old / folder / "fieldcam.db").read_bytes()
    assert_same_forecast(old, old / folder)
    for command in (("verify",), ("sync", "--status"), ("export", "csv", old / "new.csv")):
        assert run(capsys, "--data", old / folder, *command)[0] == ExitCode.OK
    assert (old / folder / "fieldcam.db").read_bytes() == before


def test_upgrading_keeps_a_copy_and_the_forecast(old: Path) -> None:
    database = old / "laptop" / "fieldcam.db"
    entries = query(database, "SELECT id, turn FROM entry ORDER BY id")
    small_store(old / "laptop").close()
    upgraded = set(query(database, "SELECT id, logical_time FROM entry"))
    assert set(entries) <= upgraded
    # On any machine but the one that wrote the sample, the folder registers a new device.
    devices = {device for (device,) in query(database, "SELECT id FROM device")}
    assert {entry for entry, _ in upgraded - set(entries)} <= devices
    copy = database.with_name("fieldcam.db.0.1.0")
    assert query(copy, "SELECT id, turn FROM entry ORDER BY id") == entries
    assert_same_forecast(old, old / "laptop")
    assert verify_folder(old / "laptop").is_ok


def test_an_upgraded_schema_equals_a_new_one(old: Path, tmp_path: Path) -> None:
    def describe(folder: Path) -> list[list[Any]]:
        small_store(folder).close()
        tables = "FROM sqlite_schema AS t, pragma_{}(t.name) AS p WHERE t.type = 'table'"
        statements = (
            "SELECT type, name, tbl_name FROM sqlite_schema",
            f"SELECT t.name, p.* {tables.format('table_info')}",
            f"SELECT t.name, p.* {tables.format('foreign_key_list')}",
        )
        return [sorted(query(folder / "fieldcam.db", sql), key=repr) for sql in statements]

    assert describe(old / "annotated") == describe(tmp_path / "new")


def test_annotations_and_reasons_survive(old: Path, capsys: Capture) -> None:
    small_store(old / "annotated").close()
    reasons = query(old / "annotated" / "fieldcam.db", "SELECT DISTINCT reason FROM entry")
    assert {reason for (reason,) in reasons} == {None, "rebuilt", "adopted", "comparison"}
    run(capsys, "--data", old / "annotated", "export", "csv", old / "new.csv")
    before, after = (
        list(csv.reader(re.sub("[\0\t ]", "", (old / name).read_text()).splitlines()))[1:]
        for name in ("annotated.csv", "new.csv")
    )
    # A fruitlet's letter in one photo has become its number and the ID of its detection.
    at = FRUITLET_COLUMNS.index("fruitlet")
    end, marks, capture = map(FRUITLET_COLUMNS.index, ("state", "marks", "capture"))
    photographed = [row[:at] + row[at + 2 : end] for row in after if row[capture]]
    assert photographed == [row[:at] + row[at + 1 :] for row in before[:-1]]
    # The last row was a count of one hidden fruitlet. Each missing fruitlet now has a row.
    assert sorted(row[marks] for row in after if not row[capture]) == ["", "", "hidden"]


def test_a_failed_upgrade_changes_nothing(old: Path) -> None:
    database = old / "laptop" / "fieldcam.db"
    query(database, "CREATE TABLE block_alias (in_the_way)")
    with pytest.raises((StorageError, sqlite3.OperationalError)):
        small_store(old / "laptop")
    assert query(database, "PRAGMA user_version") == [(9,)]
    assert query(database, "SELECT count(*) FROM reading_now") == [(12,)]


def test_custom_view_does_not_block_upgrade(old: Path) -> None:
    database = old / "laptop" / "fieldcam.db"
    query(database, "CREATE VIEW mine AS SELECT * FROM capture_now")
    small_store(old / "laptop").close()
    assert query(database, "SELECT count(*) FROM sqlite_schema WHERE name = 'mine'") == [(1,)]


@pytest.mark.parametrize("source", ["inbox", "backup"])
def test_old_logs_give_the_same_rows_as_an_upgraded_database(old: Path, source: str) -> None:
    spare = Laptop(old / "spare")
    assert not spare.pull(old / source).new
    spare.pull(old / source, accept_unsigned=True)
    pulled = content(spare.path)
    for name in ("laptop", "annotated") if source == "inbox" else ("laptop",):
        # Some other rows have control characters, which neither version accepts from a log.
        kinds = "'reading', 'association_word', 'missing_word', 'caliper_identity', 'visit_day'"
        ids = query(old / name / "fieldcam.db", f"SELECT id FROM entry WHERE kind IN ({kinds})")
        small_store(old / name).close()
        upgraded = content(old / name)
        assert [pulled[key] for (key,) in ids] == [upgraded[key] for (key,) in ids]


def test_rows_sent_by_both_versions_agree_at_the_office(old: Path) -> None:
    laptop, office, inbox = Laptop(old / "laptop"), Office(old / "office"), old / "new inbox"
    laptop.walk(11, days_later=12)
    laptop.send(inbox)
    office.admit(laptop)
    assert office.ingest(inbox).conflicts == 0
    assert content(office.path).keys() >= content(laptop.path).keys()


def test_a_corrupt_old_database_is_salvaged(old: Path) -> None:
    database = old / "annotated" / "fieldcam.db"
    ((page,),) = query(database, "SELECT rootpage FROM sqlite_schema WHERE name = 'event_visit'")
    ((page_bytes,),) = query(database, "PRAGMA page_size")
    matches = query(database, "SELECT * FROM association_word ORDER BY id")
    with database.open("r+b") as file:
        file.seek((page - 1) * page_bytes)
        file.write(b"\xff" * page_bytes)
    repaired = recover(old / "annotated").repair
    assert repaired is not None and repaired.lost == 0
    assert query(database, "SELECT * FROM fruitlet_match ORDER BY id") == matches


def test_flat_views_support_common_queries(old: Path) -> None:
    small_store(old / "laptop").close()
    database = old / "laptop" / "fieldcam.db"
    assert query(database, "SELECT date, clusters, captures FROM visits ORDER BY date") == [
        ("2026-05-21", 4, 4),
        ("2026-05-25", 4, 4),
        ("2026-05-29", 4, 4),
    ]
    sql = "SELECT DISTINCT block, decision, verdict, fruitlets FROM captures"
    assert query(database, sql) == [("North", "accept", "accept", 6)]
    sql = "SELECT tree, count(*), min(diameter_mm) FROM measurements WHERE tag = 11 GROUP BY tree"
    assert query(database, sql) == [("tree 1", 18, 7.0)]
