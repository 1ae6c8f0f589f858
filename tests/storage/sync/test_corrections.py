"""A laptop's sync brings a trusted office's corrections, and nobody else's photos."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.requests import apply, on, on_list
from support.sync import Laptop, Office, content, give_each_folder_its_disk, images
from support.walks.grown import DAYS
from support.walks.reanalyzed import NEW, calibrated_field, threads
from support.walks.stored import StoredWalk, raw_pair, select

from fieldcam.errors import ExitCode
from fieldcam.season.commands.checks import remove, reopen
from fieldcam.season.commands.undo import filter_undoable, revoke
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import BlockCreated, SettingChanged, UndoScope
from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.store.tables import update_tables
from fieldcam.storage.sync.backup import verify_backup
from fieldcam.storage.sync.state import distrust_office
from fieldcam.storage.sync.status import count_unsynced
from fieldcam.types import Setting
from fieldcam.workflows.reprocessing.reanalysis import (
    activate_results,
    list_candidates,
    reprocess_captures,
)

pytestmark = pytest.mark.integration


class Farm:
    """An office that has ingested block North from one laptop, and South from another."""

    def __init__(self, folder: Path, capsys: Capture) -> None:
        self._capsys = capsys
        self.stick, self.office = folder / "stick", Office(folder / "office")
        self.laptop, self.other = Laptop(calibrated_field(folder / "one")), Laptop(folder / "two")
        with self.other.opened() as store:
            self.south = store.ensure_block(BlockCreated("South"))
            store.save(raw_pair(99), store.ensure_visit(self.south, DAYS[0]))
        self.office.admit(self.laptop, self.other)
        self.deliver(self.laptop, self.other)

    def deliver(self, *laptops: Laptop) -> None:
        for laptop in laptops:
            self.sync(laptop)
        self.office.ingest(self.stick)

    def run(self, machine: Laptop, *arguments: str | Path) -> str:
        code, out, _ = run(self._capsys, "--data", machine.path, *arguments)
        assert code == ExitCode.OK
        return out

    def sync(self, machine: Laptop) -> str:
        return self.run(machine, "sync", self.stick)

    def hand_back(self) -> str:
        """Sync the office and then the laptop, and return what the laptop says."""
        self.sync(self.office)
        return self.sync(self.laptop)


@pytest.fixture
def farm(tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch) -> Farm:
    give_each_folder_its_disk(monkeypatch)
    return Farm(tmp_path, capsys)


def remove_fruitlet(machine: Laptop, number: int = 2, tag_id: int = 11) -> None:
    with machine.opened() as store:
        visit = OpenVisit(store, StoredWalk(store).visit())
        if visit.now.load_list(tag_id).is_confirmed:
            apply(visit, on_list(reopen, tag_id=tag_id))
        store.operator = "Ann"
        apply(visit, on(number, remove, tag_id=tag_id), is_approved=True)
        update_tables(store)


def read_rows(machine: Laptop, tag_id: int = 11) -> list[tuple[object, ...]]:
    """Return a cluster's rows in the SQL table, as the last command left it."""
    sql = f"SELECT date, number, state, diameter_mm FROM fruitlets WHERE tag = {tag_id}"
    with open_read_only(machine.path) as store:
        return sorted(map(tuple, select(store, sql)))


def test_correction_comes_back_without_another_crews_block(farm: Farm, tmp_path: Path) -> None:
    photos = images(farm.laptop.path)
    remove_fruitlet(farm.office)
    with farm.office.opened() as store:
        store.append(SettingChanged(farm.south, Setting.TARGET_FRUIT_PER_TREE, 80.0))
    said = farm.hand_back()
    assert "North, tag 11, May 21: fruitlet 2 removed (Ann)" in said and "South" not in said
    assert "confirmed all" in said and "--pull" not in said
    assert read_rows(farm.laptop) == read_rows(farm.office) != []
    assert images(farm.laptop.path) == photos
    with farm.laptop.opened() as store:
        (season,) = store.iter_seasons()
        assert (season.missing, season.waiting, count_unsynced(store)) == (0, 0, (0, 0))
    assert len(farm.sync(farm.laptop).splitlines()) == 2
    assert "South, the setting target_fruit_per_tree: 80" in farm.sync(farm.other)

    farm.run(farm.laptop, "verify")
    farm.run(farm.laptop, "backup", tmp_path / "backup")
    assert verify_backup(tmp_path / "backup").is_ok
    farm.run(farm.laptop, "sync", farm.stick, "--pull", "--trust", farm.other.fingerprint)
    assert images(farm.laptop.path) == images(farm.office.path)


def test_undo_at_the_office_comes_back(farm: Farm) -> None:
    remove_fruitlet(farm.office)
    farm.hand_back()
    corrected = read_rows(farm.laptop)
    with farm.office.opened() as store:
        entries = StoredWalk(store).season.entries
        revoke(store, filter_undoable(entries, [UndoScope.FRUITLETS])[-1])
        update_tables(store)
    assert "fruitlet 2 removed (undone)" in farm.hand_back()
    assert read_rows(farm.laptop) == read_rows(farm.office) != corrected


def test_new_results_come_back_even_after_a_failed_sync(farm: Farm) -> None:
    (farm.office.path / "calibrations").symlink_to(farm.laptop.path / "calibrations")
    with farm.office.opened() as store, ThreadPoolExecutor(1) as executor:
        north = [store.choose_season("North")]
        list(reprocess_captures(store, threads(executor), list_candidates(north, NEW)))
        activate_results(store, list_candidates([store.choose_season("North")], NEW))
        update_tables(store)
    known = set(farm.stick.glob("objects/*/*"))
    farm.sync(farm.office)
    result = min(set(farm.stick.glob("objects/*/*")) - known)
    result.write_bytes(b"")
    said = farm.sync(farm.laptop)
    assert "North: photos analyzed again" in said and "1 file of the office did not arrive" in said
    assert "did not arrive" not in farm.hand_back()
    assert read_rows(farm.laptop) == read_rows(farm.office)
    farm.run(farm.laptop, "verify")


def test_office_that_is_not_trusted_changes_nothing(farm: Farm) -> None:
    distrust_office(farm.laptop.path, farm.office.fingerprint)
    before = content(farm.laptop.path)
    remove_fruitlet(farm.office)
    assert "unknown office" in farm.hand_back()
    assert content(farm.laptop.path) == before


def test_offices_own_photos_wait_for_a_pull(farm: Farm) -> None:
    photos = images(farm.laptop.path)
    farm.office.walk(21)
    farm.sync(farm.office)
    remove_fruitlet(farm.office)
    assert "fieldcam sync --pull" in farm.hand_back()
    assert images(farm.laptop.path) == photos
    with farm.laptop.opened() as store:
        assert not store.journal.count_missing()
    farm.run(farm.laptop, "sync", "--pull", "--trust", farm.other.fingerprint)
    assert read_rows(farm.laptop) == read_rows(farm.office)
    assert "--pull" not in farm.sync(farm.laptop)


def test_list_that_both_sides_corrected_is_reported(farm: Farm) -> None:
    remove_fruitlet(farm.office, 2)
    remove_fruitlet(farm.laptop, 3)
    assert "disagree about the list, tag 11" in farm.hand_back()


def test_office_status_says_which_statement_counts(farm: Farm) -> None:
    for machine, target in (farm.office, 80.0), (farm.laptop, 90.0):
        with machine.opened() as store:
            north = store.choose_season("North").block.id
            store.append(SettingChanged(north, Setting.TARGET_FRUIT_PER_TREE, target))
    assert "shows which statement counts" in farm.hand_back()
    status = farm.run(farm.laptop, "office", "status").splitlines()
    (marked,) = (line for line in status if line.endswith(" (in use)"))
    with farm.laptop.opened() as store:
        in_use = store.choose_season("North").get_settings()[Setting.TARGET_FRUIT_PER_TREE]
    assert marked.endswith(f": {in_use:g} (in use)")


def test_correction_reaches_the_crew_that_began_a_shared_block_later(farm: Farm) -> None:
    farm.other.walk(21)
    farm.deliver(farm.other)
    remove_fruitlet(farm.office, tag_id=21)
    farm.sync(farm.office)
    assert "North, tag 21, May 21: fruitlet 2 removed" in farm.sync(farm.other)
    assert read_rows(farm.other, 21) == read_rows(farm.office, 21) != []
    assert images(farm.other.path).isdisjoint(images(farm.laptop.path))


def test_correction_of_another_crews_part_of_a_block_is_named(farm: Farm) -> None:
    farm.other.pull(farm.stick)
    farm.other.walk(21, days_later=1)
    farm.deliver(farm.other)
    with farm.office.opened() as store:
        visit = OpenVisit(store, StoredWalk(store).visit(days_later=1))
        apply(visit, on(2, remove, tag_id=21), is_approved=True)
    assert "another crew's work in North" in farm.hand_back()


def test_table_that_the_office_corrected_is_named(farm: Farm, tmp_path: Path) -> None:
    def import_table(machine: Laptop, *options: str) -> None:
        farm.run(machine, "import", table, "--block", "Gala", *options)

    table = tmp_path / "gala.csv"
    table.write_text("cluster,fruit,2026-05-11,2026-05-16\n1,1,8.0,12.0\n1,2,7.0,7.9\n")
    import_table(farm.laptop)
    farm.deliver(farm.laptop)
    table.write_text(table.read_text().replace("7.9", "9.7"))
    import_table(farm.office, "--replace")
    assert farm.hand_back().splitlines()[2:] == [
        "Received 1 change from the office:",
        "  Gala: caliper table gala.csv updated",
    ]
    table.write_text(table.read_text() + "2,1,8.2,12.1\n")
    table = table.rename(tmp_path / "more.csv")
    import_table(farm.office)
    assert "Gala: caliper table more.csv imported" in farm.hand_back()


def test_renaming_names_the_old_block_and_its_undo_is_listed(farm: Farm) -> None:
    farm.run(farm.office, "block", "rename", "North", "Hill")
    assert "  North: renamed to Hill" in farm.hand_back()
    farm.run(farm.office, "block", "undo")
    assert "  North: renamed to Hill (undone)" in farm.hand_back()
    farm.run(farm.office, "block", "rename", "North", "Top")
    farm.run(farm.office, "block", "undo")
    assert "from the office" not in farm.hand_back()
