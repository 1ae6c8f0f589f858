"""Every canned Datasette query returns rows on the current schema."""

import json
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.eventful import add_every_kind
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import ExitCode
from fieldcam.storage.store.connection import fetch_rows
from fieldcam.storage.store.tables import update_tables


@pytest.fixture(scope="module")
def office(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("office")
    with small_store(folder) as store:
        store.operator = "Ann"
        add_every_kind(StoredWalk(store))
        update_tables(store)
    return folder


def test_every_canned_query_returns_rows(capsys: Capture, office: Path) -> None:
    code, out, _ = run(capsys, "office", "datasette", "--data", office)
    assert code == ExitCode.OK
    shown = json.loads(out)["databases"]["fieldcam"]
    with small_store(office) as store:
        there = {
            row["name"]
            for row in fetch_rows(
                store.database, "SELECT name FROM sqlite_schema WHERE type = 'table'"
            )
        }
        assert shown["tables"].keys() == there
        for name, question in shown["queries"].items():
            block = ["North"] if ":block" in question["sql"] else []
            assert fetch_rows(store.database, question["sql"].replace(":block", "?"), *block), name
