"""Entries are append-only, numbered without gaps, and stored in both the log and the database."""

import errno
import os
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from typing import NoReturn
from unittest.mock import ANY, patch

import pytest
from support.walks.stored import FIRST_DAY, START, SteppingClock, StoredWalk, select, small_store

from fieldcam.errors import FieldcamError, StorageFullError
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import decode_entry
from fieldcam.storage.journal.events import (
    AccuracyChecked,
    BlockCreated,
    Kept,
    SignedIn,
    TagCorrected,
)
from fieldcam.storage.store.folder import LOG_NAME
from fieldcam.storage.store.journal import iter_log
from fieldcam.storage.store.store import Store, open_read_only
from fieldcam.storage.store.tables import update_tables
from fieldcam.types.accuracy import AccuracyOutcome

WRITER = """
import sys
from pathlib import Path
from fieldcam.storage.journal.events import BlockCreated, SignedIn
from fieldcam.storage.store.store import open_store

with open_store(Path(sys.argv[1])) as store:
    store.ensure_block(BlockCreated("shared"))
    for number in range(25):
        store.append(SignedIn())
"""


def list_seqs(store: Store) -> list[int]:
    """Return the sequence numbers, on which the database and the log must agree."""
    seqs = [seq for (seq,) in select(store, "SELECT seq FROM journal ORDER BY seq")]
    assert [line and line.verify().seq for line in iter_log(store.folder.path / LOG_NAME)] == seqs
    return seqs


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(tmp_path) as opened:
        yield opened


@pytest.mark.integration
def test_two_writers_leave_no_gap(store: Store) -> None:
    command = sys.executable, "-c", WRITER, store.folder.path
    writers = [subprocess.Popen(command) for _ in range(2)]
    assert [writer.wait(60) for writer in writers] == [0, 0]
    assert list_seqs(store) == list(range(1, 53))
    assert [block.members for block in store.load_catalog().blocks] == [(ANY,)]


def test_threads_can_use_one_store(store: Store) -> None:
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(store.append, [SignedIn()] * 20))
    assert list_seqs(store) == list(range(1, 22))


@pytest.mark.parametrize("sql", ["DELETE FROM journal", "UPDATE journal SET seq = 9"])
def test_entries_are_never_changed_or_deleted(store: Store, sql: str) -> None:
    with pytest.raises(sqlite3.IntegrityError, match="append-only"):
        store.database.execute(sql)


def test_database_has_few_tables_and_no_views(store: Store) -> None:
    update_tables(store)
    assert len(store.database.tables) <= 12 and store.database.views == []


def test_each_entry_has_author_time_and_reason(store: Store) -> None:
    before = store.journal.find(store.append(BlockCreated("North")))
    store.operator = "Ann"
    after = store.journal.find(store.append(BlockCreated("South"), why="asked"))
    assert before is not None and after is not None
    assert (before.operator, before.reason, after.operator, after.reason) == (
        "",
        "",
        "Ann",
        "asked",
    )
    assert (after.moment.at, after.moment.boot) == (START + timedelta(seconds=30), "boot")


@pytest.mark.parametrize(
    "bad", [Kept("a" * 32), AccuracyChecked("x", AccuracyOutcome.PASS, 1, 1, 0)]
)
def test_failed_command_stores_nothing_and_leaves_no_gap(store: Store, bad: events.Event) -> None:
    with pytest.raises(FieldcamError):
        store.transact(lambda: [store.append(each) for each in (BlockCreated("North"), bad)])
    store.append(SignedIn())
    assert (list_seqs(store), store.load_catalog().blocks) == ([1, 2], ())


@pytest.mark.parametrize("written_bytes", [0, 40])
def test_full_disk_is_reported_and_leaves_no_trace(store: Store, written_bytes: int) -> None:
    def fill(descriptor: int) -> NoReturn:
        os.ftruncate(descriptor, log_bytes + written_bytes)
        raise OSError(errno.ENOSPC, "No space left on device")

    log_bytes = (store.folder.path / LOG_NAME).stat().st_size
    with patch("fieldcam._util.system.flush_file", fill), pytest.raises(StorageFullError):
        store.append(BlockCreated("North"))
    store.append(SignedIn())
    assert (list_seqs(store), store.load_catalog().blocks) == ([1, 2], ())


def test_latest_statement_does_not_depend_on_the_clock(tmp_path: Path) -> None:
    with small_store(tmp_path, clock := SteppingClock()) as store:
        walk = StoredWalk(store)
        capture = walk.take(walk.visit(), 11).key
        store.append(TagCorrected(capture, 21))
        clock.wall -= timedelta(days=365)
        store.append(TagCorrected(capture, 12))
        assert walk.season.captures[capture].tag_id == 12


def test_block_and_visit_are_created_only_once(store: Store) -> None:
    walk = StoredWalk(store)
    assert store.ensure_block(BlockCreated("North")) == walk.block
    assert walk.visit() == walk.visit()


def test_opening_a_block_reads_no_other_blocks_entries(store: Store) -> None:
    north, south = StoredWalk(store), store.ensure_block(BlockCreated("South"))
    north.accept(north.visit(), 11)
    store.ensure_visit(south, FIRST_DAY)
    with open_read_only(store.folder.path) as reader:
        with patch("fieldcam.storage.store.journal.decode_entry", wraps=decode_entry) as decode:
            reader.load_season(south)
        assert {decode_entry(*each.args).block for each in decode.call_args_list} == {None, south}
