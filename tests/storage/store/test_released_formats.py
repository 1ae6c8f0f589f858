"""What a release stored opens whole, as a data folder, a backup and an inbox."""

import csv
import json
import shutil
import sqlite3
from contextlib import closing
from datetime import date
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.requests import apply, on
from support.walks.stored import delete_database, forget_caches, read_files

import fieldcam
from fieldcam.errors import StorageFullError
from fieldcam.season.commands import checks, undo
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.entries import FORMAT
from fieldcam.storage.store import folder as folder_module
from fieldcam.storage.store.folder import DATABASE_NAME, LOG_NAME, MARKER_NAME
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import open_store
from fieldcam.storage.store.tables import update_tables

SAMPLES = Path(__file__).parents[2] / "samples/formats"
FORMATS = 2, 3, 4, 5, 6
SECOND_DAY = date(2026, 5, 25)
FRUITLETS = (
    "SELECT tag, date, number, state, round(diameter_mm, 3), round(rate_mm_per_day, 3), measured_by"
    " FROM fruitlets ORDER BY 1, 2, 3"
)


def unpack(folder: Path, number: int) -> Path:
    shutil.unpack_archive(SAMPLES / f"{number}.tar.xz", folder)
    return folder / "data"


def query(data: Path, sql: str) -> list[list[str]]:
    """Return a query's rows as text, from tables that this version has derived."""
    with open_store(data) as store:
        update_tables(store)
    with closing(sqlite3.connect(data / DATABASE_NAME)) as database:
        return [["" if k is None else str(k) for k in row] for row in database.execute(sql)]


def read_expected(number: int) -> list[list[str]]:
    return list(csv.reader((SAMPLES / f"{number}.csv").read_text().splitlines()))[1:]


def read_fingerprint(remote: Path) -> str:
    (device,) = (remote / "journal").iterdir()
    return format_fingerprint(device.name)


@pytest.mark.parametrize("number", FORMATS)
def test_a_folder_shows_what_its_release_showed(tmp_path: Path, number: int) -> None:
    data = unpack(tmp_path, number)
    log = (data / LOG_NAME).read_bytes()
    assert query(data, FRUITLETS) == read_expected(number)
    assert (data / LOG_NAME).read_bytes().startswith(log)
    assert json.loads((data / MARKER_NAME).read_text())["schema"] == FORMAT


@pytest.mark.integration
@pytest.mark.parametrize("number", FORMATS)
def test_old_lists_are_stored_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    data = unpack(tmp_path, number)
    query(data, FRUITLETS)
    log = (data / LOG_NAME).read_bytes()
    delete_database(data)
    forget_caches()
    monkeypatch.delattr("fieldcam.tracking.tracker.propose_list")
    assert query(data, FRUITLETS) == read_expected(number)
    assert (data / LOG_NAME).read_bytes() == log


@pytest.mark.integration
@pytest.mark.parametrize("number", FORMATS)
def test_reading_changes_nothing_and_finds_no_fault(
    tmp_path: Path, capsys: Capture, number: int
) -> None:
    data = unpack(tmp_path, number)
    kept = {name: (data / name).read_bytes() for name in (LOG_NAME, MARKER_NAME, DATABASE_NAME)}
    with fieldcam.open(data) as folder:
        warnings = folder.block("North").forecast().to_dict()["warnings"]
    assert not [each for each in warnings if each["code"].endswith(("_records", "_results"))]
    assert kept == {name: (data / name).read_bytes() for name in kept}
    assert run(capsys, "verify", tmp_path / "backup")[0] == 0


@pytest.mark.integration
@pytest.mark.parametrize("number", FORMATS)
def test_a_backup_is_restored(tmp_path: Path, capsys: Capture, number: int) -> None:
    unpack(tmp_path, number)
    backup, new = tmp_path / "backup", tmp_path / "new"
    trust = "--trust", read_fingerprint(backup)
    assert run(capsys, "--data", new, "sync", backup, "--pull", *trust)[0] == 0
    assert query(new, FRUITLETS) == read_expected(number)


@pytest.mark.integration
@pytest.mark.parametrize("number", FORMATS)
def test_an_office_ingests_from_a_laptop_that_is_not_upgraded(
    tmp_path: Path, capsys: Capture, number: int
) -> None:
    data = unpack(tmp_path, number)
    inbox, office = tmp_path / "backup", ("--data", tmp_path / "office", "office")
    fingerprint = read_fingerprint(inbox)
    run(capsys, *office, "ingest", inbox)
    assert run(capsys, *office, "name", fingerprint, "Crew")[0] == 0
    assert run(capsys, *office, "ingest", inbox)[0] == 0
    assert query(tmp_path / "office", FRUITLETS) == read_expected(number)
    received = set((tmp_path / "office" / LOG_NAME).read_bytes().splitlines())
    assert received > set((data / LOG_NAME).read_bytes().splitlines())


@pytest.mark.integration
@pytest.mark.parametrize("lost", [[MARKER_NAME], [MARKER_NAME, DATABASE_NAME]])
def test_a_damaged_old_folder_is_recovered(
    tmp_path: Path, capsys: Capture, lost: list[str]
) -> None:
    data = unpack(tmp_path, 3)
    for name in lost:
        (data / name).unlink()
    assert run(capsys, "--data", data, "recover", "--yes")[0] == 0
    assert query(data, FRUITLETS) == read_expected(3)


@pytest.mark.integration
@pytest.mark.parametrize("number", [2, 3])
def test_a_king_and_a_position_appear_as_notes(tmp_path: Path, number: int) -> None:
    notes = query(unpack(tmp_path, number), "SELECT DISTINCT tag, text FROM corrections")
    assert ["15", "note: fruitlet 1 is the king"] in notes
    assert ["1", "note: GPS position 42.2500000, -72.3600000 (±2.5 m)"] in notes


@pytest.mark.integration
@pytest.mark.parametrize("number", [2, 3])
@pytest.mark.parametrize(("tag_id", "removed"), [(9, 4), (16, 4), (17, 4), (20, 2)])
def test_an_old_size_or_match_outlasts_a_new_edit_and_its_undo(
    tmp_path: Path, number: int, tag_id: int, removed: int
) -> None:
    def read_rows() -> dict[int, tuple[float | None, float | None]]:
        listed = visit.now.season.load_list(tag_id, SECOND_DAY)
        return {row.number: (row.diameter_mm, row.rate_mm_per_day) for row in listed.fruitlets}

    with open_store(unpack(tmp_path, number)) as store:
        block = store.load_catalog().blocks[0].id
        visit = OpenVisit(store, store.ensure_visit(block, SECOND_DAY))
        before = read_rows()
        apply(visit, on(removed, checks.remove, tag_id=tag_id))
        assert read_rows() == before | {removed: (None, None)}
        store.transact(undo.undo_last, visit)
        assert read_rows() == before


@pytest.mark.integration
def test_an_imported_trial_keeps_its_treatments_and_labels(tmp_path: Path) -> None:
    sql = "SELECT treatment, replicate, cluster FROM fruitlets WHERE fruit = 'king' GROUP BY tag"
    assert query(unpack(tmp_path, 5), sql) == [
        ["Control", "A", "31"],
        ["Control", "B", "32"],
        ["NAA", "A", "33"],
        ["NAA", "B", "34"],
    ]


@pytest.mark.integration
def test_replaced_and_withdrawn_tables_keep_their_last_state(tmp_path: Path) -> None:
    sql = "SELECT treatment, diameter_mm FROM fruitlets WHERE tag > 33 AND date = '2026-05-25'"
    assert sorted(query(unpack(tmp_path, 6), sql)) == [["NAA", "11.0"], ["NAA", "7.8"]]


def test_a_full_disk_during_the_upgrade_changes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(path: Path, content: bytes) -> None:
        raise StorageFullError("The disk is full.")

    data = unpack(tmp_path, 4)
    before = read_files(data / "objects"), (data / LOG_NAME).read_bytes()
    with monkeypatch.context() as patch:
        patch.setattr(folder_module, "write_durably", refuse)
        with pytest.raises(StorageFullError):
            open_store(data)
    assert (read_files(data / "objects"), (data / LOG_NAME).read_bytes()) == before
    assert json.loads((data / MARKER_NAME).read_text())["schema"] == 4
    with closing(sqlite3.connect(data / DATABASE_NAME)) as database:
        assert database.execute("PRAGMA user_version").fetchone() == (14,)


def test_format_1_is_copied_by_the_command_that_its_refusal_names(
    tmp_path: Path, capsys: Capture
) -> None:
    old, new = unpack(tmp_path, 1), tmp_path / "new"
    before = read_files(old)
    assert "`fieldcam upgrade OLD NEW`" in run(capsys, "--data", old, "block", "list")[2]
    code, out, _ = run(capsys, "upgrade", old, new, "--json")
    assert code == 0 and read_files(old) == before
    assert json.loads(out) == {
        "carried": {"blocks": 1, "sprays": 1, "photos": 3, "caliper sizes": 5},
        "not_carried": {"settings named price_per_fruit": 1, "marks on photographed fruitlets": 2},
    }
    assert query(new, FRUITLETS) == read_expected(1)
    with open_store(new) as store:
        season = store.load_season(store.load_catalog().blocks[0].id)
    assert season.route == (12, 11, 21, 22, 31) and season.tree_of[31] == "tree 3"
    assert season.get_settings("tree 2") == {
        "bloom_clusters_per_tree": 85,
        "target_fruit_per_tree": 100,
    }
    assert [spray.product for spray in season.sprays] == ["6-BA"]
    assert [capture.is_discarded for capture in season.captures.values()] == [False, False, True]
    assert run(capsys, "verify", new)[0] == 0


@pytest.mark.integration
def test_an_interrupted_copy_can_be_repeated_but_a_finished_one_cannot(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(_: object) -> None:
        raise StorageFullError("The disk is full.")

    old, new = unpack(tmp_path, 1), tmp_path / "new"
    with monkeypatch.context() as patch:
        patch.setattr("fieldcam.storage.journal.old_formats.format1.Conversion._carry_notes", fail)
        assert run(capsys, "upgrade", old, new)[0] == 4
    assert run(capsys, "upgrade", old, new)[0] == 0
    assert "already has blocks" in run(capsys, "upgrade", old, new)[2]
    assert query(new, FRUITLETS) == read_expected(1)


@pytest.mark.integration
def test_a_photo_that_cannot_be_copied_is_listed(tmp_path: Path, capsys: Capture) -> None:
    old = unpack(tmp_path, 1)
    next((old / "objects").rglob("*.pgm")).write_bytes(b"corrupted")
    out = run(capsys, "upgrade", old, tmp_path / "new")[1]
    assert "Carried photos: 2." in out and "missing or corrupted: 1." in out


def test_the_calibrations_of_format_1_are_carried(tmp_path: Path, capsys: Capture) -> None:
    old, new = unpack(tmp_path, 1), tmp_path / "new"
    name = "calibrations/0001-2026-05-01/stereo.yml"
    (old / name).parent.mkdir(parents=True)
    (old / name).write_text("the calibration")
    assert run(capsys, "upgrade", old, new)[0] == 0
    assert (new / name).read_text() == "the calibration"
