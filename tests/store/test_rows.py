"""A row class alone defines how its rows are read, undone and resolved to the current one."""

from dataclasses import dataclass
from datetime import date, datetime
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.walks.stored import StoredWalk, small_store

from fieldcam.store.connection import connect, fetch_rows
from fieldcam.store.rows.base import Row, from_columns, to_columns
from fieldcam.store.rows.registry import ANNOTATION_KINDS, KINDS, RESULT_COLUMNS, SETUP_KINDS
from fieldcam.store.rows.walk import ResultRow
from fieldcam.store.schema import build_views, migrate
from fieldcam.types import Action, MarkKind

NUMBERS = st.floats(allow_nan=False, allow_infinity=False)
SIZES = st.tuples(st.fixed_dictionaries({"id": st.integers(0, 9), "diameter_mm": NUMBERS}))


def rows_of(kind: type[Row]) -> st.SearchStrategy[Row]:
    if kind is ResultRow:
        texts = st.dictionaries(st.text(), st.text())
        return st.builds(ResultRow, sizes=SIZES, models=texts, duration_ms=NUMBERS)
    return st.builds(kind)


@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.table)
def test_rows_round_trip(kind: type[Row]) -> None:
    @settings(max_examples=25)
    @given(rows_of(kind))
    def check(row: Row) -> None:
        assert from_columns(kind, {"id": "of no field", **to_columns(row)}) == row

    check()


@dataclass(frozen=True)
class Mixed:
    """A row with field types that few or no real rows use."""

    day: date | None
    at: datetime
    marks: tuple[MarkKind, ...]
    known: bool
    other: tuple[Action, ...] | None = None


def test_query_columns_are_converted_to_field_types() -> None:
    row = {"day": None, "at": "2026-05-21T09:00:40+00:00", "marks": '["king"]', "known": 1}
    found = from_columns(Mixed, {**row, "other": (Action.ACCEPT,)})
    at = datetime.fromisoformat("2026-05-21T09:00:40+00:00")
    assert found == Mixed(None, at, (MarkKind.KING,), True, (Action.ACCEPT,))
    assert found.known is True
    for missing in ("day", "at"):
        with pytest.raises(TypeError):
            from_columns(Mixed, {name: value for name, value in row.items() if name != missing})


def test_a_kind_with_a_subject_has_a_name() -> None:
    """The operator sees this name when a row of that kind is undone."""
    assert all(kind.undo_label for kind in (*ANNOTATION_KINDS, *SETUP_KINDS))


def test_every_reference_to_result_is_declared(tmp_path: Path) -> None:
    """Reprocessing relies on each kind declaring every column that refers to a result."""
    with small_store(tmp_path) as store:
        for kind in KINDS:
            keys = fetch_rows(store.database, f"PRAGMA foreign_key_list({kind.table})")
            columns_on = {key["from"] for key in keys if key["table"] == "result"}
            assert columns_on == set(RESULT_COLUMNS.get(kind, ())), kind.table


def test_views_of_another_version_are_replaced(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
    database = connect(tmp_path / "fieldcam.db")
    database.execute("DROP VIEW current_capture")
    database.execute("CREATE VIEW current_capture AS SELECT 1 AS another")
    database.execute("DROP VIEW current_note")
    migrate(database, tmp_path / "fieldcam.db")
    found = fetch_rows(database, "SELECT name, sql FROM sqlite_schema WHERE type = 'view'")
    assert {row["name"]: row["sql"] for row in found} == build_views()
    assert [row["action"] for row in fetch_rows(database, "SELECT * FROM current_capture")] == [
        "accept"
    ]
    changed = database.conn.total_changes
    migrate(database, tmp_path / "fieldcam.db")
    assert database.conn.total_changes == changed
    database.close()


def test_each_table_of_the_journal_is_a_known_kind(tmp_path: Path) -> None:
    """Sync, mirror and verify iterate over the kinds and would skip any other table."""
    with small_store(tmp_path) as store:
        keys = [key for table in store.database.tables for key in table.foreign_keys]
    journal = {key.table for key in keys if (key.column, key.other_table) == ("id", "entry")}
    assert journal == {kind.table for kind in KINDS}
