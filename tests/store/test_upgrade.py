"""Data that version 0.1.0 wrote: refused as it is, but usable once 0.3.0 has upgraded it.

The archive holds two laptops that `fieldcam recover --yes` upgraded, and an inbox and a backup with
their old logs. `laptop` has three visits; `annotated` has rows of every kind. The JSON and CSV
files are the output of version 0.1.0.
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
from support.sync import Laptop, content
from support.walks.stored import small_store, unpack_old_version

import fieldcam
from fieldcam.errors import ExitCode
from fieldcam.io.block_tables import FRUITLET_COLUMNS
from fieldcam.store.recovery.verify import verify_folder
from fieldcam.sync.backup import verify_backup
from fieldcam.sync.logs import OLD_LOG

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


@pytest.mark.integration
def test_an_old_folder_is_read_without_being_changed(old: Path, capsys: Capture) -> None:
    folder = "laptop"
    before = (old / folder / "fieldcam.db").read_bytes()
    assert_same_forecast(old, old / folder)
    for command in (("verify",), ("sync", "--status"), ("export", "csv", old / "new.csv")):
        assert run(capsys, "--data", old / folder, *command)[0] == ExitCode.OK
    assert (old / folder / "fieldcam.db").read_bytes() == before


def test_upgrading_keeps_a_copy_and_the_forecast(old: Path) -> None:
    database = old / "laptop" / "fieldcam.db"
    entries = query(database, "SELECT id, logical_time FROM entry ORDER BY id")
    small_store(old / "laptop").close()
    upgraded = set(query(database, "SELECT id, logical_time FROM entry"))
    assert set(entries) <= upgraded
    # On any machine but the one that wrote the sample, the folder registers a new device.
    devices = {device for (device,) in query(database, "SELECT id FROM device")}
    assert {entry for entry, _ in upgraded - set(entries)} <= devices
    copy = database.with_name("fieldcam.db.0.3.0")
    assert query(copy, "SELECT id, logical_time FROM entry ORDER BY id") == entries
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
    unpacked = "was copied or restored"
    assert {reason for (reason,) in reasons} == {None, "rebuilt", "adopted", "comparison", unpacked}
    run(capsys, "--data", old / "annotated", "export", "csv", old / "new.csv")
    before, after = (
        list(csv.reader(re.sub("[\0\t ]", "", (old / name).read_text()).splitlines()))[1:]
        for name in ("annotated.csv", "new.csv")
    )
    # A fruitlet's letter in one photo has become its number and the ID of its detection.
    at = FRUITLET_COLUMNS.index("fruitlet")
    end, marks, capture = map(FRUITLET_COLUMNS.index, ("state", "marks", "capture"))
    photographed = [row[:at] + row[at + 2 : end] for row in after if row[capture]]
    colors = FRUITLET_COLUMNS.index("range_mm")  # Two columns of colors came after it.
    kept = [row[:at] + row[at + 1 : colors] + row[colors + 2 :] for row in before[:-1]]
    assert photographed == kept
    # The last row was a count of one hidden fruitlet. Each missing fruitlet now has a row.
    assert sorted(row[marks] for row in after if not row[capture]) == ["", "", "hidden"]


@pytest.mark.parametrize("remote", ["inbox", "backup"])
def test_old_logs_are_refused_until_the_upgraded_laptop_sends_them_again(
    old: Path, remote: str
) -> None:
    laptop, spare = Laptop(old / "laptop"), Laptop(old / "spare")
    before = spare.pull(old / remote)
    assert not before.new and set(before.refused.values()) == {OLD_LOG}
    laptop.walk(11, days_later=12)
    laptop.send(old / remote)
    assert len(spare.pull(old / remote).refused) == len(before.refused) - 1
    assert content(spare.path).keys() >= content(laptop.path).keys()
    assert verify_backup(old / remote).is_ok == (remote == "backup")


@pytest.mark.parametrize("command", ["verify", "growth", "recover --yes", "sync --status"])
def test_a_folder_that_was_not_upgraded_is_refused_untouched(
    old: Path, capsys: Capture, command: str
) -> None:
    database = old / "laptop" / "fieldcam.db"
    before = database.with_name("fieldcam.db.0.1.0").replace(database).read_bytes()
    code, _, err = run(capsys, "--data", old / "laptop", *command.split())
    assert code == ExitCode.STORAGE and "0.3.0" in err and "recover --yes" in err
    assert database.read_bytes() == before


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
