"""The log and the database restore each other, with every capture and correction."""

import json
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from functools import partial
from io import StringIO
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.recorded_pairs import FakeAnalyst, ImmediateAnalyzer
from support.sync import Laptop
from support.walks.eventful import add_every_kind
from support.walks.grown import grown_field
from support.walks.stored import (
    FIRST_DAY,
    StoredWalk,
    delete_database,
    forget_caches,
    raw_pair,
    read_files,
    save,
    select,
    small_store,
    tamper,
)

import fieldcam
from fieldcam.errors import (
    CorruptDatabaseError,
    ExitCode,
    MissingRowsError,
    StorageBusyError,
    StorageError,
)
from fieldcam.storage.journal.events import BlockCreated, SignedIn
from fieldcam.storage.store.folder import DATABASE_NAME, LOG_NAME, MARKER_NAME
from fieldcam.storage.store.recovery import recover, run_startup_check, verify_folder
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import DataKind, ScanState
from fieldcam.workflows.reprocessing.backlog import analyze_backlog


@pytest.fixture(scope="module")
def sound(tmp_path_factory: pytest.TempPathFactory) -> Path:
    with small_store(folder := tmp_path_factory.mktemp("sound")) as store:
        add_every_kind(StoredWalk(store))
        update_tables(store)
    return folder


@pytest.fixture
def folder(sound: Path, tmp_path: Path) -> Path:
    return shutil.copytree(sound, tmp_path / "data")


def read_season(folder: Path) -> object:
    with open_read_only(folder) as store:
        (season,) = store.iter_seasons()
        lists = [season.load_lists(tag_id) for tag_id in season.clusters]
        ids = [each.id for each in season.entries]
        return ids, season.block, season.route, season.corrupt, season.missing, lists


def change_log(change: Callable[[bytes], bytes]) -> Callable[[Path], object]:
    return lambda folder: (folder / LOG_NAME).write_bytes(change((folder / LOG_NAME).read_bytes()))


def zero_pages(folder: Path) -> None:
    """Zero the pages that hold a caliper size, as a bad sector would."""
    content = (file := folder / DATABASE_NAME).read_bytes()
    pages = (content[at : at + 4096] for at in range(0, len(content), 4096))
    file.write_bytes(
        b"".join(bytes(4096) if b'"kind":"Calipered"' in page else page for page in pages)
    )


BY_ITSELF: dict[str, Callable[[Path], object]] = {
    "database deleted": delete_database,
    "database emptied": lambda folder: (folder / DATABASE_NAME).write_bytes(b""),
    "log deleted": lambda folder: (folder / LOG_NAME).unlink(),
    "log cut in a line": change_log(lambda log: log[: len(log) // 2]),
    "log cut before its last line break": change_log(lambda log: log[:-1]),
    "log repeated": change_log(lambda log: log * 2),
    "log with zeros at its end": change_log(lambda log: log + bytes(300)),
}
ON_REQUEST: dict[str, Callable[[Path], object]] = {
    "pages zeroed": zero_pages,
    "no database header": lambda folder: (folder / DATABASE_NAME).write_bytes(b"x" * 5000),
    "row changed": lambda f: tamper(f, "UPDATE journal SET entry = replace(entry, '14.0', '15.0')"),
    "row of another block": lambda f: tamper(
        f, "UPDATE journal SET block = 'x' WHERE kind = 'Calipered'"
    ),
    "row deleted": lambda folder: tamper(folder, "DELETE FROM journal WHERE kind = 'Calipered'"),
    "line forged": change_log(
        lambda log: log.replace(b'"diameter_mm":14.0', b'"diameter_mm":15.0')
    ),
    "pages zeroed and log cut": lambda f: [
        harm(f) for harm in (zero_pages, change_log(lambda log: log[:-100]))
    ],
}


@pytest.mark.integration
@pytest.mark.parametrize("harm", BY_ITSELF.values(), ids=BY_ITSELF)
def test_opening_a_folder_repairs_it(
    sound: Path, folder: Path, harm: Callable[[Path], object]
) -> None:
    harm(folder)
    before = read_files(folder)
    assert read_season(folder) == read_season(sound) and read_files(folder) == before
    with small_store(folder) as store:
        store.append(SignedIn())
    assert verify_folder(folder).is_ok
    delete_database(folder)
    assert read_season(folder) == read_season(sound)


@pytest.mark.parametrize("harm", ON_REQUEST.values(), ids=ON_REQUEST)
def test_recover_repairs_what_verify_finds(
    sound: Path, folder: Path, harm: Callable[[Path], object]
) -> None:
    harm(folder)
    assert not verify_folder(folder).is_ok
    assert "The database is intact." not in recover(folder)
    assert verify_folder(folder).is_ok and read_season(folder) == read_season(sound)
    assert "The database is intact." in recover(folder)


@pytest.mark.parametrize("name", ["database deleted", "log deleted", "log cut in a line"])
def test_repair_is_reported_once(folder: Path, name: str) -> None:
    BY_ITSELF[name](folder)
    for is_first in (True, False):
        with small_store(folder) as store:
            assert (
                any("restored" in each and "Records" in each for each in run_startup_check(store))
                is is_first
            )


def test_corrupt_database_is_reported_and_kept(folder: Path) -> None:
    (folder / DATABASE_NAME).write_bytes(old := b"x" * 5000)
    with pytest.raises(CorruptDatabaseError, match="fieldcam recover"):
        open_store(folder)
    recover(folder)
    assert (folder / f"{DATABASE_NAME}.old-1").read_bytes() == old


@pytest.mark.parametrize(
    ("name", "code"), [("row changed", "corrupt_records"), ("line forged", "missing_records")]
)
def test_forecast_warns_about_a_lost_entry(folder: Path, name: str, code: str) -> None:
    ON_REQUEST[name](folder)
    if name == "line forged":
        delete_database(folder)
    with fieldcam.open(folder) as data:
        assert code in [each["code"] for each in data.block().forecast().to_dict()["warnings"]]


def list_warnings(folder: Path) -> list[str]:
    with fieldcam.open(folder) as data:
        return [each["code"] for each in data.block("North").forecast().to_dict()["warnings"]]


@pytest.mark.integration
def test_forecast_from_a_cut_log_says_so_until_the_rest_is_back(folder: Path, sound: Path) -> None:
    change_log(lambda log: log[:-100])(folder)
    delete_database(folder)
    assert "cut_log" in list_warnings(folder)
    recover(folder)
    assert "cut_log" in list_warnings(folder)
    shutil.copy(sound / LOG_NAME, folder / "journal.jsonl.bak")
    recover(folder)
    assert "cut_log" not in list_warnings(folder)


@pytest.mark.integration
def test_cut_log_costs_nothing_while_the_database_is_intact(folder: Path) -> None:
    change_log(lambda log: log[:-100])(folder)
    assert "cut_log" not in list_warnings(folder)


def test_forecast_says_if_synced_entries_were_lost(folder: Path, tmp_path: Path) -> None:
    with open_store(folder) as store:
        store.append(BlockCreated("Ann"))
    (tmp_path / "stick").mkdir()
    Laptop(folder).send(tmp_path / "stick")
    change_log(lambda log: log[: log.rindex(b"\n", 0, log.index(b'"Ann"', -600)) + 1])(folder)
    delete_database(folder)
    assert "cut_log" in list_warnings(folder) and not verify_folder(folder).is_ok


@pytest.mark.integration
@pytest.mark.parametrize(
    "name",
    [
        "journal (conflicted copy 2026-05-25).jsonl",
        "journal-LAPTOP2.jsonl",
        "journal.sync-conflict-20260525-101500-ABCDEFG.jsonl",
        "Copy of journal.jsonl",
    ],
)
def test_conflicted_copy_of_the_log_is_named_and_merged(
    folder: Path, tmp_path: Path, name: str
) -> None:
    with open_store(shutil.copytree(folder, tmp_path / "other")) as store:
        key = store.append(BlockCreated("Bob"))
    shutil.copy(tmp_path / "other" / LOG_NAME, folder / name)
    (message,) = verify_folder(folder).messages
    assert name in message and "cut_log" in list_warnings(folder)
    with open_store(folder) as store:
        assert message in run_startup_check(store)
    recover(folder)
    with open_read_only(folder) as reader:
        assert reader.journal.find(key) is not None
    assert verify_folder(folder).is_ok and "cut_log" not in list_warnings(folder)


def test_copy_without_write_ahead_log_has_everything(tmp_path: Path) -> None:
    with small_store(tmp_path / "data") as store:
        add_every_kind(StoredWalk(store))
        ignored = shutil.ignore_patterns("*-wal", "*-shm")
        card = shutil.copytree(tmp_path / "data", tmp_path / "card", ignore=ignored)
    small_store(card).close()
    assert read_season(card) == read_season(tmp_path / "data")


@pytest.mark.parametrize("open_folder", [open_store, open_read_only])
def test_nothing_is_written_if_both_are_lost(
    folder: Path, open_folder: Callable[[Path], object]
) -> None:
    delete_database(folder)
    (folder / LOG_NAME).unlink()
    before = read_files(folder)
    with pytest.raises(MissingRowsError):
        open_folder(folder)
    assert read_files(folder) == before


def test_recovery_needs_exclusive_access(tmp_path: Path) -> None:
    with small_store(tmp_path), pytest.raises(StorageBusyError):
        recover(tmp_path)


def test_recovery_without_data_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(StorageError, match="no data folder"):
        recover(tmp_path)


def test_captures_without_result_are_analyzed_once(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk, analyzer = StoredWalk(store), ImmediateAnalyzer(FakeAnalyst())
        store.save(
            raw_pair(), walk.visit(), tag_expected=11, calibration=store.save_calibration(b"x")
        )
        assert [each.problem for each in analyze_backlog(store, analyzer)] == [""]
        assert walk.season.load_state(11, FIRST_DAY) is ScanState.MEASURED
        assert list(analyze_backlog(store, analyzer)) == []


@pytest.mark.parametrize(
    ("options", "answer", "recovers"),
    [((), "yes\n", True), ((), "no\n", False), ((), "", False), (("--yes",), "", True)],
)
def test_recover_asks_before_writing(
    folder: Path,
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    options: tuple[str, ...],
    answer: str,
    recovers: bool,
) -> None:
    zero_pages(folder)
    before, terminal = read_files(folder), StringIO(answer)
    monkeypatch.setattr(terminal, "isatty", lambda: True)
    monkeypatch.setattr("sys.stdin", terminal)
    monkeypatch.setattr("fieldcam.ui.cli.maintenance._analyze_pending", lambda path: ())
    code, _, err = run(capsys, "--data", folder, "recover", *options)
    assert code == ExitCode.OK and ("is corrupted" in err) is not bool(options)
    assert (read_files(folder) != before) is recovers


def test_recover_in_a_script_needs_a_flag_and_reports_its_changes(
    tmp_path: Path, capsys: Capture
) -> None:
    delete_database(folder := grown_field(tmp_path))
    code, _, err = run(capsys, "--data", folder, "recover")
    assert code == ExitCode.BAD_INPUT and "--yes" in err and not (folder / DATABASE_NAME).exists()
    found = json.loads(run(capsys, "--data", folder, "recover", "--yes", "--json")[1])
    assert "restored to the database" in found["messages"][0] and found["unread"] == 0
    assert run(capsys, "--data", folder, "recover", "--yes")[1] == "The database is intact.\n"


@pytest.mark.parametrize("kind", list(DataKind))
def test_missing_marker_is_reported_and_repaired(tmp_path: Path, kind: DataKind) -> None:
    with open_store(tmp_path, kind) as store:
        save(store, raw_pair(simulated=kind is DataKind.SIMULATED))
    before = (marker := tmp_path / MARKER_NAME).read_bytes()
    marker.unlink()
    for open_folder in (partial(open_store, kind=kind), open_read_only):
        with pytest.raises(StorageError, match=f"no {MARKER_NAME}.*`fieldcam recover`"):
            open_folder(tmp_path)
    assert not marker.exists()
    recover(tmp_path)
    assert marker.read_bytes() == before


@pytest.mark.parametrize("open_folder", [recover, open_store, open_read_only])
def test_folder_named_like_database_is_reported(
    folder: Path, open_folder: Callable[[Path], object]
) -> None:
    delete_database(folder)
    (folder / DATABASE_NAME).mkdir()
    with pytest.raises(StorageError, match="is a folder, but it should be the database"):
        open_folder(folder)


@pytest.mark.parametrize("open_folder", [recover, open_store])
def test_database_of_other_program_is_unchanged(
    folder: Path, open_folder: Callable[[Path], object]
) -> None:
    delete_database(folder)
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as other:
        other.execute("CREATE TABLE theirs (x)")
    before = read_files(folder)
    with pytest.raises(StorageError, match="not a fieldcam database"):
        open_folder(folder)
    assert read_files(folder) == before


@pytest.mark.parametrize("table", ["progress", "devices", "journal", "files", "ingested_logs"])
def test_dropped_table_is_corruption_that_recover_repairs(folder: Path, table: str) -> None:
    before = read_season(folder)
    tamper(folder, f"DROP TABLE {table}")
    assert not verify_folder(folder).is_ok
    recover(folder)
    assert verify_folder(folder).is_ok and read_season(folder) == before


def test_reading_creates_no_database(folder: Path) -> None:
    delete_database(folder)
    forget_caches()
    with open_read_only(folder) as store:
        store.choose_season(None).load_lists(11)
    assert not (folder / DATABASE_NAME).exists()


def test_recover_writes_edited_tables_again(folder: Path) -> None:
    counts = []
    for statements in ((), ("DELETE FROM fruitlets WHERE tag = 11",)):
        tamper(folder, *statements)
        recover(folder)
        with open_store(folder) as store:
            update_tables(store)
            counts.append(select(store, "SELECT count(*) FROM fruitlets"))
    assert counts[0] == counts[1]


def test_loss_of_the_newest_records_is_not_called_intact(folder: Path, capsys: Capture) -> None:
    delete_database(folder)
    (folder / LOG_NAME).unlink()
    messages = " ".join(recover(folder))
    _, out, _ = run(capsys, "verify", folder)
    assert all("intact" not in each and "--pull" in each for each in (messages, out))
