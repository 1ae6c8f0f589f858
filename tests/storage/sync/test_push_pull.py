"""Data from two laptops reaches the office via a USB drive, once, and is confirmed."""

import os
import shutil
from pathlib import Path
from shutil import copytree
from typing import Any
from unittest.mock import patch

import pytest
from support.sync import Laptop, Office, content, give_each_folder_its_disk, images
from support.walks.grown import grown_field
from support.walks.stored import FIRST_DAY, StoredWalk, delete_database, raw_pair, save

from fieldcam._util.system import identify_disk
from fieldcam.errors import ExitCode
from fieldcam.growth.warnings import WarningCode
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal.entries import encode_entry
from fieldcam.storage.journal.events import DeviceNamed, Skipped
from fieldcam.storage.store.folder import LOG_NAME
from fieldcam.storage.store.recovery import run_startup_check
from fieldcam.storage.store.signing import KEY_NAME
from fieldcam.storage.store.store import open_store
from fieldcam.storage.sync.office import list_device_statuses
from fieldcam.storage.sync.pull import NOT_ADMITTED
from fieldcam.storage.sync.state import trust_office
from fieldcam.types import DataKind
from fieldcam.ui.cli.main import main


@pytest.fixture(autouse=True)
def disks(monkeypatch: pytest.MonkeyPatch) -> None:
    give_each_folder_its_disk(monkeypatch)


@pytest.fixture
def inbox(tmp_path: Path) -> Path:
    return tmp_path / "inbox"


@pytest.mark.integration
def test_captures_of_two_laptops_are_merged_and_confirmed(tmp_path: Path, inbox: Path) -> None:
    one, two, office = Laptop(tmp_path / "one"), Laptop(tmp_path / "two"), Office(tmp_path / "home")
    one.walk(11, 12)
    two.walk(11)
    assert one.send(inbox)[-1] == (2, 2)
    assert two.send(inbox)[-1] == (1, 1)
    office.admit(one, two)
    found = office.ingest(inbox)
    assert not found.refused and not found.corrupt
    assert content(office.path) >= (content(one.path) | content(two.path))
    assert images(office.path) == images(one.path) | images(two.path)
    assert one.get_sync_status().confirmed == 0
    assert one.send(inbox) == [(0, 0), (0, 0)]
    standing = one.get_sync_status()
    assert (standing.captures, standing.confirmed, standing.waiting) == (2, 2, 0)


@pytest.mark.integration
def test_copy_on_same_disk_does_not_count_as_safe(
    tmp_path: Path, inbox: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """A trusted office's receipt does, wherever that office's disk is."""
    monkeypatch.undo()
    laptop, office = Laptop(tmp_path / "one"), Office(tmp_path / "office")
    laptop.walk(11, 12)
    laptop.send(inbox)
    assert (laptop.get_sync_status().waiting, laptop.get_sync_status().targets[0].sent) == (2, 2)
    office.admit(laptop)
    office.ingest(inbox)
    laptop.send(inbox)
    assert (laptop.get_sync_status().confirmed, laptop.get_sync_status().waiting) == (2, 0)
    inbox.rename(tmp_path / "away")
    assert main(["--data", str(laptop.path), "sync", "--status"]) == ExitCode.OK
    stdout = capsys.readouterr().out
    assert "2 confirmed by an office, 0 only on this disk" in stdout
    assert "so it is not a backup" in stdout


def test_partitions_and_volumes_of_one_drive_are_one_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.undo()
    assert identify_disk(tmp_path) == identify_disk(tmp_path.parent)
    assert identify_disk(Path("/proc")) != identify_disk(tmp_path)
    # The device numbers of these paths do not belong to a block device either.
    one, other, third = map(Path, ("/proc/sys", "/proc/tty", "/proc/bus"))
    mounts = tmp_path / "mounts"
    mounts.write_text(
        f"/dev/sdz2 {one} btrfs subvol=/home\n/dev/sdz2 {other} btrfs subvol=/\n"
        f"/dev/sdy1 {third} btrfs subvol=/\n"
    )
    monkeypatch.setattr("fieldcam._util.system.drives.MOUNTS", mounts)
    assert identify_disk(one) == identify_disk(other) != identify_disk(third)


def test_rows_are_not_ingested_twice(tmp_path: Path, inbox: Path) -> None:
    laptop, office = Laptop(tmp_path / "one"), Office(tmp_path / "home")
    laptop.walk(11)
    laptop.send(inbox)
    office.admit(laptop)
    assert office.ingest(inbox).new == laptop.get_sync_status().records
    assert not office.ingest(inbox).new
    laptop.walk(12)
    laptop.send(inbox)
    before = content(office.path)
    office.ingest(inbox)
    new = content(office.path) - before
    assert new == content(laptop.path) - before


def test_rows_in_many_files_all_arrive(
    tmp_path: Path, inbox: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.storage.sync.logs.MAX_ENTRIES", 4)
    monkeypatch.setattr("fieldcam.storage.sync.push.PREFETCH_LOGS", 2)
    laptop, spare = Laptop(tmp_path / "one"), Laptop(tmp_path / "spare")
    laptop.walk(11, 12, 21, 22)
    assert laptop.send(inbox)[-1] == (4, 4)
    assert len(list(inbox.glob("journal/*/*"))) == len(content(laptop.path)) // 4 + 1
    spare.pull(inbox)
    assert content(spare.path) >= content(laptop.path)


def test_device_is_not_ingested_until_admitted(tmp_path: Path, inbox: Path) -> None:
    laptop, office = Laptop(tmp_path / "one"), Office(tmp_path / "home")
    laptop.walk(11)
    laptop.send(inbox)
    trust_office(laptop.path, office.fingerprint)
    assert set(office.ingest(inbox).refused.values()) == {NOT_ADMITTED}
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0
    (left_out,) = laptop.get_sync_status().targets[0].refused
    assert left_out == f"device {laptop.device[:8]}: {NOT_ADMITTED}"
    office.admit(laptop)
    assert not office.ingest(inbox).refused


def test_spare_laptop_pulls_everything(tmp_path: Path, inbox: Path) -> None:
    laptop, spare = Laptop(tmp_path / "one"), Laptop(tmp_path / "spare")
    laptop.walk(11, 12)
    laptop.send(inbox)
    spare.pull(inbox)
    assert content(spare.path) >= content(laptop.path)
    assert images(spare.path) == images(laptop.path)
    spare.walk(11, days_later=3)
    assert spare.send(inbox)[-1] == (1, 1)
    laptop.pull(inbox)
    assert content(spare.path) == content(laptop.path)


@pytest.mark.integration
def test_copied_folder_is_a_new_device_and_loses_no_row(tmp_path: Path, inbox: Path) -> None:
    one = Laptop(tmp_path / "one")
    one.walk(11)
    copytree(one.path, tmp_path / "two")
    two, office = Laptop(tmp_path / "two"), Office(tmp_path / "home")
    assert one.device != two.device
    for tag in (12, 21):
        one.walk(tag)
        two.walk(tag, 22)
        one.send(inbox)
        two.send(inbox)
    office.admit(one)
    assert {log.device for log in office.ingest(inbox).refused} == {two.device}
    office.admit(two)
    office.ingest(inbox)
    assert content(office.path) >= (content(one.path) | content(two.path))
    with office.opened() as store:
        statuses = list_device_statuses(store)
    assert [(each.name, each.gaps) for each in statuses] == [("one", ()), ("two", ())]


def test_machines_that_share_a_key_lose_no_row(tmp_path: Path, inbox: Path) -> None:
    """A disk that was cloned with its operating system looks exactly like the original."""
    one = Laptop(tmp_path / "one")
    one.walk(11)
    copytree(one.path, tmp_path / "two", ignore=shutil.ignore_patterns(KEY_NAME))
    os.link(one.path / KEY_NAME, tmp_path / "two" / KEY_NAME)
    two, office = Laptop(tmp_path / "two"), Office(tmp_path / "home")
    assert one.device == two.device
    office.admit(one)
    for tag, laptop in ((12, one), (21, two)):
        laptop.walk(tag)
        laptop.send(inbox)
    office.ingest(inbox)
    assert content(office.path) >= (content(one.path) | content(two.path))


@pytest.mark.integration
def test_rows_after_lost_rows_are_sent(tmp_path: Path, inbox: Path) -> None:
    """An older log and database were restored."""
    laptop, office = Laptop(tmp_path / "one"), Office(tmp_path / "home")
    laptop.walk(11)
    older = (laptop.path / LOG_NAME).read_bytes()
    laptop.walk(12)
    laptop.send(inbox)
    whole, device = content(laptop.path), laptop.device
    delete_database(laptop.path)
    (laptop.path / LOG_NAME).write_bytes(older)
    with laptop.opened() as store:
        assert store.identity.device != device
        assert any("sync --pull" in message for message in run_startup_check(store))
    laptop.walk(21)
    assert laptop.send(inbox)[-1].done == 1
    office.admit(laptop)
    with office.opened() as store:
        store.append(DeviceNamed(device, "before"))
    office.ingest(inbox)
    laptop.pull(inbox)
    for folder in (laptop.path, office.path):
        assert content(folder) >= whole
    assert content(office.path) >= content(laptop.path)
    assert laptop.device != device


@pytest.mark.parametrize("file_system", ["tmpfs", "fuse.bindfs", "fuse", "overlay"])
def test_memory_or_a_view_of_a_disk_is_not_another_disk(
    tmp_path: Path, inbox: Path, monkeypatch: pytest.MonkeyPatch, file_system: str
) -> None:
    monkeypatch.undo()
    inbox.mkdir()
    mounts = tmp_path / "mounts"
    mounts.write_text(f"/dev/sdz2 / ext4 rw\nnone {inbox} {file_system} rw\n")
    monkeypatch.setattr("fieldcam._util.system.drives.MOUNTS", mounts)
    assert identify_disk(inbox) != identify_disk(tmp_path)
    laptop = Laptop(tmp_path / "one")
    laptop.walk(11)
    laptop.send(inbox)
    assert laptop.get_sync_status().waiting == 1


@pytest.mark.integration
def test_log_file_does_not_cover_rows_it_lacks(tmp_path: Path, inbox: Path) -> None:
    """A device that relays the rows of others may not have all of them."""
    laptop, between = Laptop(tmp_path / "one"), Laptop(tmp_path / "between")
    for tag in (11, 12, 21):
        laptop.walk(tag)
        laptop.send(inbox)
    _, lost, _ = sorted(inbox.glob("journal/*/*"), key=lambda log: int(log.name.split("-")[0]))
    lost.unlink()
    between.pull(inbox)
    stick = tmp_path / "stick"
    between.send(stick)
    laptop.pull(stick)
    laptop.send(stick)
    spare = Laptop(tmp_path / "spare")
    spare.pull(stick)
    assert content(spare.path) >= content(laptop.path)


def test_block_walked_by_two_crews_is_merged(tmp_path: Path, inbox: Path) -> None:
    """Both captures count, even for the same tag in the same minute."""
    one, two, office = Laptop(tmp_path / "one"), Laptop(tmp_path / "two"), Office(tmp_path / "home")
    office.admit(one, two)
    for laptop in (one, two):
        laptop.walk(11)
        laptop.send(inbox)
    office.ingest(inbox)
    two.pull(inbox)
    for place in (office, two):
        with place.opened() as store:
            (season,) = store.iter_seasons()
            assert len(season.get_scan(11, FIRST_DAY).captures) == 2


@pytest.mark.integration
def test_spare_laptop_resumes_block_of_several_crews(tmp_path: Path, inbox: Path) -> None:
    """Each crew created the block, and the one that counts here may have the higher ID."""
    for number in range(6):
        laptop = Laptop(tmp_path / str(number))
        laptop.walk(11)
        laptop.send(inbox)
    spare = Laptop(tmp_path / "spare")
    spare.pull(inbox)
    spare.walk(11, days_later=3)
    with spare.opened() as store:
        (season,) = store.iter_seasons()
        assert len(season.visits) == 2


def test_demo_data_syncs_but_never_mixes_with_real_data(
    tmp_path: Path, inbox: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    real, demo = tmp_path / "data", tmp_path / "data-demo"
    monkeypatch.setenv("FIELDCAM_DATA", str(real))
    with open_store(demo, DataKind.SIMULATED) as store:
        save(store, raw_pair(simulated=True))
        trust = "--trust", store.identity.device
    assert main(["sync", str(inbox)]) == ExitCode.STORAGE
    assert f"The demo data is in {demo}. Select it with --data" in capsys.readouterr().err
    assert main(["--data", str(demo), "sync", str(inbox)]) == ExitCode.OK
    assert main(["sync", str(inbox), "--pull"]) == ExitCode.BAD_INPUT
    assert f"`fieldcam --data {demo} sync {inbox} --pull`" in capsys.readouterr().err
    assert not real.exists()
    other = tmp_path / "other"
    assert main(["--data", str(other), "sync", str(inbox), "--pull", *trust]) == ExitCode.OK
    assert images(other) == images(demo)


@pytest.mark.integration
def test_event_of_a_later_version_is_kept_synced_and_warned_about(
    tmp_path: Path, inbox: Path
) -> None:
    new, relay, office = (
        Laptop(grown_field(tmp_path / "new")),
        Laptop(tmp_path / "relay"),
        Office(tmp_path / "home"),
    )

    def as_later_kind(*arguments: Any) -> bytes:
        return encode_entry(*arguments).replace(b'"Skipped"', b'"Pruned"')

    with new.opened() as store, patch("fieldcam.storage.store.store.encode_entry", as_later_kind):
        key = store.append(Skipped(StoredWalk(store).visit(), 11))
    new.send(inbox)
    relay.pull(inbox)
    relay.send(tmp_path / "stick")
    office.admit(new, relay)
    assert not office.ingest(tmp_path / "stick").partial and key in content(office.path)
    with office.opened() as store:
        warnings = forecast_block(store.choose_season("North")).report.warnings
    assert (WarningCode.UNKNOWN_RECORDS, 1) in [(each.code, each.value) for each in warnings]
