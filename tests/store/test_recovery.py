"""Captures and their metadata are recovered after a database is lost, replaced or corrupted."""

import json
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from datetime import UTC
from io import StringIO
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.recorded_pairs import FakeAnalyst, ImmediateAnalyzer, write_pairs
from support.walks.stored import FIRST_DAY, SteppingClock, StoredWalk, raw_pair, small_store

from fieldcam.cli.main import main
from fieldcam.dataset.backlog import analyze_backlog
from fieldcam.dataset.importer import import_pairs
from fieldcam.errors import (
    CorruptDatabaseError,
    ExitCode,
    MissingRowsError,
    StorageBusyError,
    StorageError,
)
from fieldcam.io.capture_folders import read_capture_folder
from fieldcam.store.captures import Sidecar, dump_sidecar, load_sidecar
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import DATABASE_NAME, MARKER_NAME
from fieldcam.store.read_only import open_read_only
from fieldcam.store.recovery.integrity import full_check, rehash
from fieldcam.store.recovery.repair import format_recovery, recover
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.base import Moment
from fieldcam.store.rows.orchard import Block
from fieldcam.store.rows.walk import Capture
from fieldcam.store.store import open_store
from fieldcam.types import Action, DataKind, Position

KNOWN = (
    "SELECT capture.id, capture.tag_expected, capture.view, capture.calibration, visit.day,"
    " block.name, tree.label, shutter.at_utc, capture.taken_at, capture.left_serial,"
    " position.latitude_deg, position.longitude_deg, position.accuracy_m, position.age_s"
    " FROM capture JOIN visit ON visit.id = capture.visit JOIN block ON block.id = visit.block"
    " LEFT JOIN current_cluster AS cluster ON cluster.block = block.id"
    " AND cluster.tag_id = capture.tag_expected LEFT JOIN tree ON tree.id = cluster.tree"
    " LEFT JOIN event ON event.capture = capture.id AND event.event = 'shutter'"
    " LEFT JOIN entry AS shutter ON shutter.id = event.id"
    " LEFT JOIN position ON position.capture = capture.id ORDER BY capture.id"
)


def store_two_visits(folder: Path, captures: int = 6) -> list[dict[str, Any]]:
    """Store captures of two visits with calibration and shutter times, and return their rows."""
    clock = SteppingClock()
    with small_store(folder, clock) as store:
        walk = StoredWalk(store)
        calibration = store.save_calibration(b"a calibration")
        for n in range(captures):
            store.save(
                raw_pair(n),
                visit=walk.visit(4 * (n % 2)),
                tag_expected=(11, 12, 21)[n % 3],
                view=1 + n // 3,
                shutter=clock(),
                calibration=calibration,
                position=Position(42.2531 + n * 1e-5, -72.3601, 2.5, 0.4) if n % 2 else None,
            )
        return fetch_rows(store.database, KNOWN)


def read_capture_rows(folder: Path) -> list[dict[str, Any]]:
    with small_store(folder) as store:
        full_check(store.database)
        assert rehash(store.database, store.objects) == ()
        return fetch_rows(store.database, KNOWN)


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@contextmanager
def copy_without_wal(folder: Path, card: Path) -> Iterator[Path]:
    """Yield a copy of a folder in mid-walk that lacks its write-ahead log."""
    with small_store(folder) as store:
        walk = StoredWalk(store)
        for _ in range(4):
            walk.accept(walk.visit(), 11)
        shutil.copytree(folder, card, ignore=shutil.ignore_patterns("*-wal", "*-shm"))
        yield card


def test_lost_database_is_rebuilt(tmp_path: Path) -> None:
    before = store_two_visits(tmp_path)
    (tmp_path / DATABASE_NAME).unlink()
    found = recover(tmp_path)
    assert (found.capture_count, found.backup_name, found.repair) == (6, None, None)
    assert read_capture_rows(tmp_path) == before
    assert recover(tmp_path).capture_count == 0


def test_blocks_with_same_name_stay_separate(tmp_path: Path) -> None:
    def seasons() -> list[dict[str, Any]]:
        with small_store(tmp_path) as store:
            return fetch_rows(
                store.database,
                "SELECT capture.id, season FROM capture JOIN visit ON visit.id = capture.visit"
                " JOIN block ON block.id = visit.block ORDER BY capture.id",
            )

    with small_store(tmp_path) as store:
        made = store.append(*(Block("North", "Home", "Gala", year) for year in (2025, 2026)))
        for seed, block in enumerate(made):
            store.save(raw_pair(seed), visit=store.ensure_visit(block, FIRST_DAY), tag_expected=11)
    before = seasons()
    (tmp_path / DATABASE_NAME).unlink()
    recover(tmp_path)
    assert seasons() == before


@pytest.mark.parametrize("opened", [lambda path: open_store(path, DataKind.FIELD), open_read_only])
def test_nothing_is_written_if_the_database_is_lost(
    tmp_path: Path, opened: Callable[[Path], object]
) -> None:
    store_two_visits(tmp_path)
    (tmp_path / DATABASE_NAME).unlink()
    before = contents(tmp_path)
    with pytest.raises(MissingRowsError, match="contains 6 photos but no database"):
        opened(tmp_path)
    assert contents(tmp_path) == before


@pytest.mark.parametrize("opened", [lambda path: open_store(path, DataKind.FIELD), open_read_only])
def test_copy_without_wal_is_reported_and_unchanged(
    tmp_path: Path, opened: Callable[[Path], object]
) -> None:
    with copy_without_wal(tmp_path / "data", tmp_path / "card") as card:
        before = contents(card)
        with pytest.raises(MissingRowsError, match="-wal file left behind"):
            opened(card)
        assert contents(card) == before
        log = tmp_path / "data" / f"{DATABASE_NAME}-wal"
        shutil.copyfile(log, card / log.name)
        with closing(open_read_only(card)) as store:
            assert len(fetch_rows(store.database, "SELECT * FROM current_result")) == 4


def test_copy_without_wal_is_recovered_and_old_file_kept(tmp_path: Path) -> None:
    with copy_without_wal(tmp_path / "data", tmp_path / "card") as card:
        old = (card / DATABASE_NAME).read_bytes()
        found = recover(card)
        assert found.capture_count == 4
        assert found.backup_name is not None
        assert (card / found.backup_name).read_bytes() == old
        days = {(row["day"], row["tag_expected"]) for row in read_capture_rows(card)}
        assert days == {(FIRST_DAY.isoformat(), 11)}


def test_missing_last_rows_of_copy_are_detected(tmp_path: Path) -> None:
    store_two_visits(tmp_path / "data")
    with small_store(tmp_path / "data") as store:
        for n in range(3):
            store.save(raw_pair(100 + n))
        store.database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        for n in range(3):
            store.save(raw_pair(200 + n))
        left = shutil.ignore_patterns("*-wal", "*-shm")
        shutil.copytree(tmp_path / "data", tmp_path / "card", ignore=left)
    with pytest.raises(MissingRowsError, match="has no record of 3 of them"):
        open_store(tmp_path / "card", DataKind.FIELD)


def test_repeated_crashes_need_no_recovery(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Several writers were killed, but the write-ahead log that they left is present."""
    with small_store(tmp_path / "data") as store:
        StoredWalk(store)
        with monkeypatch.context() as patch:
            patch.setattr(store, "append", lambda *_: (_ for _ in ()).throw(KeyboardInterrupt))
            for seed in range(4):
                with pytest.raises(KeyboardInterrupt):
                    store.save(raw_pair(seed))
        left = shutil.ignore_patterns("*-shm")
        shutil.copytree(tmp_path / "data", tmp_path / "left", ignore=left)
    with open_store(tmp_path / "left", DataKind.FIELD) as store:
        assert len(run_startup_check(store).cleanup.captures) == 4


def test_orphaned_pair_needs_no_recovery(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with small_store(tmp_path) as store, monkeypatch.context() as patch:
        walk = StoredWalk(store)
        visit = walk.visit()
        patch.setattr(store, "append", lambda *entries: (_ for _ in ()).throw(KeyboardInterrupt))
        with pytest.raises(KeyboardInterrupt):
            store.save(raw_pair(1), visit=visit, tag_expected=21)
    assert [(row["tag_expected"], row["label"]) for row in read_capture_rows(tmp_path)] == []
    recover(tmp_path)
    assert [(row["tag_expected"], row["label"]) for row in read_capture_rows(tmp_path)] == [
        (21, "tree 2")
    ]


ASKED = [((), "yes\n", True), ((), "no\n", False), ((), "", False), (("--yes",), "", True)]
"""The options, the typed answer, and whether the folder is recovered."""


def corrupt_page(file: Path, seed: int) -> None:
    """Zero a page of the results, which fill most of the file, as a bad sector would."""
    content = bytearray(file.read_bytes())
    pages = [
        at for at in range(0, len(content), 4096) if b'"fruitlets":' in content[at : at + 4096]
    ]
    page = pages[len(pages) * (1 + seed) // 6]
    content[page : page + 4096] = bytes(4096)
    file.write_bytes(content)


@pytest.mark.parametrize(("seed", "command"), [(0, True), (1, False), (2, True), (3, False)])
def test_readable_rows_of_corrupt_database_are_salvaged(
    tmp_path: Path, seed: int, command: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = store_two_visits(tmp_path, 12)
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        for _ in range(10):
            walk.accept(walk.visit(8), 12)
    corrupt_page(tmp_path / DATABASE_NAME, seed)
    if not command:
        monkeypatch.setattr(shutil, "which", lambda name: None)
    found = recover(tmp_path)
    assert found.repair is not None and found.repair.salvaged > 0
    assert found.backup_name == f"{DATABASE_NAME}.old-1"
    after = {row["id"]: row for row in read_capture_rows(tmp_path)}
    assert len(after) == 22
    assert [after[row["id"]]["day"] for row in before] == [row["day"] for row in before]
    with small_store(tmp_path) as store:
        assert len(fetch_rows(store.database, "SELECT * FROM current_decision")) >= 5


def test_recovery_works_without_database_header(tmp_path: Path) -> None:
    before = store_two_visits(tmp_path)
    (tmp_path / DATABASE_NAME).write_bytes(b"x" * 5000)
    with pytest.raises(CorruptDatabaseError, match="fieldcam recover"):
        open_store(tmp_path, DataKind.FIELD)
    assert recover(tmp_path).capture_count == 6
    assert read_capture_rows(tmp_path) == before


def test_recovery_needs_exclusive_access(tmp_path: Path) -> None:
    with small_store(tmp_path), pytest.raises(StorageBusyError):
        recover(tmp_path)


def test_recovery_without_data_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(StorageError, match="no data folder"):
        recover(tmp_path)


@pytest.mark.parametrize("rejected", [False, True])
def test_captures_without_result_are_analyzed_not_accepted(tmp_path: Path, rejected: bool) -> None:
    season = write_pairs(tmp_path / "season", ("2026-05-21/17_1", "2026-05-25/17_1"))
    captures = read_capture_folder(season).captures
    data = tmp_path / "data"
    with small_store(data) as store:
        list(import_pairs(store, Block("North"), ImmediateAnalyzer(FakeAnalyst()), captures))
        if rejected:
            for row in fetch_rows(store.database, "SELECT id FROM capture"):
                store.append(Decision(row["id"], Action.DISCARD))
    (data / DATABASE_NAME).unlink()
    recover(data)
    analyst = FakeAnalyst()
    with small_store(data) as store:
        assert [each.problem for each in analyze_backlog(store, ImmediateAnalyzer(analyst))] == [
            "",
            "",
        ]
        assert [saved.calibration is not None for saved, _ in analyst.asked] == [True, True]
        assert fetch_rows(store.database, "SELECT * FROM decision") == []
        assert list(analyze_backlog(store, ImmediateAnalyzer(analyst))) == []
        list(import_pairs(store, Block("North"), ImmediateAnalyzer(analyst), captures))
        decided = (
            "SELECT decision.action, operator.name FROM decision JOIN entry USING (id)"
            " JOIN operator ON operator.id = entry.operator"
        )
        assert fetch_rows(store.database, decided) == [{"action": "accept", "name": "import"}] * 2


def test_unreadable_database_is_reported(tmp_path: Path) -> None:
    store_two_visits(tmp_path)
    (tmp_path / DATABASE_NAME).write_bytes(b"x" * 5000)
    lines = "\n".join(format_recovery(recover(tmp_path)))
    assert "was unreadable. All decisions, notes, marks and entered values are lost" in lines
    assert "0 lost" not in lines


@pytest.mark.integration
def test_recover_command_reports_its_changes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    store_two_visits(tmp_path, captures=1)
    (tmp_path / DATABASE_NAME).unlink()
    with small_store(tmp_path / "other"):
        pass
    assert main(["--data", str(tmp_path), "growth"]) == ExitCode.STORAGE
    assert "fieldcam recover` to rebuild" in capsys.readouterr().err
    assert main(["--data", str(tmp_path), "recover"]) == ExitCode.BAD_INPUT
    assert "--yes" in capsys.readouterr().err
    assert not (tmp_path / DATABASE_NAME).exists()
    assert main(["--data", str(tmp_path), "recover", "--yes", "--json"]) == ExitCode.OK
    found = json.loads(capsys.readouterr().out)
    assert (found["captures_rebuilt"], found["unread"], found["files"]) == (1, 1, [])
    assert main(["--data", str(tmp_path / "other"), "recover", "--yes"]) == ExitCode.OK
    assert capsys.readouterr().out == "The database is intact.\n"


@pytest.mark.parametrize(("options", "answer", "recovers"), ASKED)
def test_recover_asks_before_writing(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    options: tuple[str, ...],
    answer: str,
    recovers: bool,
) -> None:
    store_two_visits(tmp_path)
    (tmp_path / DATABASE_NAME).unlink()
    before = contents(tmp_path)
    terminal = StringIO(answer)
    monkeypatch.setattr(terminal, "isatty", lambda: True)
    monkeypatch.setattr("sys.stdin", terminal)
    monkeypatch.setattr(
        "fieldcam.cli.maintenance._analyze_pending", lambda path: ()
    )  # this needs the networks
    assert main(["--data", str(tmp_path), "recover", *options]) == ExitCode.OK
    assert ("no database. Are fieldcam.db" in capsys.readouterr().err) is not bool(options)
    assert (contents(tmp_path) != before) is recovers


@pytest.mark.parametrize("kind", list(DataKind))
def test_missing_marker_is_reported_and_repaired(tmp_path: Path, kind: DataKind) -> None:
    with open_store(tmp_path, kind) as store:
        for n in range(6):
            store.save(replace(raw_pair(n), simulated=kind is DataKind.SIMULATED))
    marker = tmp_path / MARKER_NAME
    before = marker.read_bytes()
    marker.unlink()
    for opened in (lambda: open_store(tmp_path, kind), lambda: open_read_only(tmp_path)):
        with pytest.raises(
            StorageError, match=f"photos and a database but no {MARKER_NAME}"
        ) as raised:
            opened()
        assert "`fieldcam recover`" in raised.value.hint
    assert not marker.exists()
    recover(tmp_path)
    assert marker.read_bytes() == before


def test_folder_named_like_database_is_reported(tmp_path: Path) -> None:
    store_two_visits(tmp_path)
    file = tmp_path / DATABASE_NAME
    file.unlink()
    file.mkdir()
    ways = (
        lambda: recover(tmp_path),
        lambda: open_store(tmp_path, DataKind.FIELD),
        lambda: open_read_only(tmp_path),
    )
    for way in ways:
        with pytest.raises(
            StorageError, match="is a folder, but it should be the database"
        ) as raised:
            way()
        assert "Move this folder elsewhere" in raised.value.hint
    file.rename(tmp_path / "elsewhere")
    assert recover(tmp_path).capture_count == 6


def test_database_of_other_program_is_unchanged(tmp_path: Path) -> None:
    small_store(tmp_path).close()
    file = tmp_path / DATABASE_NAME
    file.unlink()
    with closing(sqlite3.connect(file)) as other:
        other.execute("CREATE TABLE theirs (x)")
        other.commit()
    before = file.read_bytes()
    with pytest.raises(StorageError, match="not a fieldcam database"):
        small_store(tmp_path)
    assert file.read_bytes() == before


MOMENTS = st.builds(
    Moment,
    st.datetimes().map(lambda at: at.replace(tzinfo=UTC)),
    st.integers(-900, 900),
    st.text(max_size=5),
    st.integers(0, 2**62),
)
"""Any timestamp that a row can hold."""


@given(st.text(max_size=20), st.one_of(st.none(), MOMENTS), st.one_of(st.none(), st.text()))
def test_sidecar_round_trip(name: str, shutter: Moment | None, tree: str | None) -> None:
    capture = Capture(
        "visit", 17, 2, None, "a.pgm", "b.pgm", 1, 2, "mono8", "2026-05-21T09:00:00+02:00",
        5, 7, name, "R", 3, False, None, "c.yml",
    )  # fmt: skip
    position = None if tree is None else Position(-33.5, 172.25, 2.5, 0.4)
    facts = Sidecar("id", capture, shutter, None, Block(name), tree, position)
    assert load_sidecar(dump_sidecar(facts)) == facts


@pytest.mark.parametrize("content", [b"", b"{}", b"[]", b'{"schema": 2}', b'{"schema": 1}'])
def test_invalid_sidecar_is_rejected(content: bytes) -> None:
    with pytest.raises(ValueError, match=r"sidecar|Expecting"):
        load_sidecar(content)
