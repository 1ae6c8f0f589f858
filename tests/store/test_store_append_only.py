"""Rows are append-only and numbered without gaps, and the latest active row applies."""

import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.walks.stored import SteppingClock, StoredWalk, small_store

from fieldcam.store.connection import fetch_rows
from fieldcam.store.rows.annotations import Decision, Note, Undo
from fieldcam.store.rows.orchard import Block
from fieldcam.store.store import Store
from fieldcam.types import Action

WRITER = """
import sys
from pathlib import Path
sys.path[:0] = {tests!r}
from support.walks.stored import small_store
from fieldcam.store.rows.annotations import Note
from fieldcam.store.rows.orchard import Block
with small_store(Path({folder!r})) as store:
    store.ensure_block(Block("shared"))
    for number in range(25):
        store.append(Note(str(number)), Note("second"))
"""


def numbers(store: Store) -> list[int]:
    return [row["seq"] for row in fetch_rows(store.database, "SELECT seq FROM entry ORDER BY seq")]


@pytest.fixture(scope="module")
def walk(tmp_path_factory: pytest.TempPathFactory) -> Iterator[StoredWalk]:
    with small_store(tmp_path_factory.mktemp("data")) as store:
        yield StoredWalk(store)


steps = st.lists(
    st.one_of(
        st.sampled_from(Action),
        st.tuples(st.booleans(), st.integers(0, 7)),
    ),
    max_size=8,
)


@settings(max_examples=25)
@given(steps)
def test_latest_active_decision_applies(
    walk: StoredWalk,
    steps: list[Action | tuple[bool, int]],
) -> None:
    """Each step adds a decision, or undoes or redoes an earlier one, in any order."""
    made: list[tuple[str, Action]] = []
    undone: set[str] = set()
    capture = walk.take(walk.visit(), 11).key
    for step in steps:
        if isinstance(step, Action):
            made.append((walk.store.append(Decision(capture, step))[0], step))
        elif made:
            back, which = step
            target = made[which % len(made)][0]
            walk.store.append(Undo(target, undone=back))
            (undone.add if back else undone.discard)(target)
    standing = [action for entry, action in made if entry not in undone]
    found = fetch_rows(
        walk.store.database, "SELECT action FROM current_capture WHERE id = ?", capture
    )
    assert found == [{"action": standing[-1] if standing else None}]
    assert numbers(walk.store) == list(range(1, len(numbers(walk.store)) + 1))


def test_two_writers_leave_no_gap(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        code = WRITER.format(tests=[str(Path(__file__).parents[1])], folder=str(tmp_path))
        writers = [subprocess.Popen([sys.executable, "-c", code]) for _ in range(2)]
        assert [writer.wait(60) for writer in writers] == [0, 0]
        assert numbers(store) == list(range(1, 103))
        assert len(fetch_rows(store.database, "SELECT id FROM block")) == 1


def test_threads_can_use_one_store(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        before = len(numbers(store))
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(lambda number: store.append(Note(str(number))), range(20)))
        assert numbers(store) == list(range(1, before + 21))


def test_rows_are_never_changed_or_deleted(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        store.append(Note("kept"))
        for table in store.database.table_names():
            for sql in (f"DELETE FROM {table}", f"UPDATE {table} SET rowid = rowid + 1"):
                if fetch_rows(store.database, f"SELECT 1 FROM {table} LIMIT 1"):
                    with pytest.raises(sqlite3.IntegrityError, match="never changed"):
                        store.database.execute(sql)


def test_each_row_has_author_time_and_reason(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        (before,) = store.append(Note("unknown operator"))
        ann = store.sign_in("Ann")
        (after,) = store.append(Note("known"), why="asked")
        assert store.sign_in("Ann") == ann
        found = {row["id"]: row for row in fetch_rows(store.database, "SELECT * FROM entry")}
        assert (found[before]["operator"], found[before]["reason"]) == (None, None)
        assert (found[after]["operator"], found[after]["reason"]) == (ann, "asked")
        assert found[after]["at_utc"] == "2026-05-21T09:00:40.000000+00:00"
        assert (found[after]["utc_offset_min"], found[after]["boot"]) == (120, "boot")


def test_failed_append_rolls_back_without_a_gap(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        before = numbers(store)
        with pytest.raises(sqlite3.IntegrityError):
            store.append(Note("first"), Decision("no such capture", Action.ACCEPT))
        assert numbers(store) == before
        store.append(Note("next"))
        assert numbers(store) == [*before, len(before) + 1]


def test_current_row_does_not_depend_on_clock(tmp_path: Path) -> None:
    clock = SteppingClock()
    walk = StoredWalk(small_store(tmp_path, clock))
    capture = walk.take(walk.visit(), 11).key
    walk.store.append(Decision(capture, Action.RETAKE))
    clock.wall -= timedelta(days=365)
    walk.store.append(Decision(capture, Action.ACCEPT))
    found = fetch_rows(walk.store.database, "SELECT action FROM current_capture")
    assert found == [{"action": "accept"}]


def test_block_operator_and_visit_are_created_only_once(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        assert store.ensure_block(Block("North")) == walk.block
        assert walk.visit() == walk.visit()
        assert store.ensure_tree(walk.block, "tree 1") == store.ensure_tree(walk.block, "tree 1")
