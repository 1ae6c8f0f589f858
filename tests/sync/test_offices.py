"""An office's receipts cannot be changed by another office, a copy or a USB drive."""

import shutil
from pathlib import Path
from uuid import UUID

import pytest
from support.read_only_folders import read_only
from support.sync import Laptop, Office, images

from fieldcam.cli.main import main
from fieldcam.errors import ExitCode
from fieldcam.store.folder import find_database
from fieldcam.store.recovery.repair import format_recovery, recover
from fieldcam.store.recovery.verify import verify_folder
from fieldcam.sync.layout import ReceiptName
from fieldcam.sync.office import list_device_statuses

Capture = pytest.CaptureFixture[str]


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    made = Laptop(tmp_path / "one")
    made.walk(11, 12)
    made.send(tmp_path / "inbox")
    return made


@pytest.fixture
def office(tmp_path: Path, laptop: Laptop) -> Office:
    made = Office(tmp_path / "office")
    made.admit(laptop)
    return made


def test_second_office_does_not_revoke_receipts_of_first(
    tmp_path: Path, laptop: Laptop, office: Office, capsys: Capture
) -> None:
    inbox = tmp_path / "inbox"
    office.ingest(inbox)
    for folder in ("typo", "one"):
        arguments = ["office", "ingest", str(inbox), "--data", str(tmp_path / folder)]
        assert main(arguments) == ExitCode.OK
        assert "This inbox has receipts from another office, so" in capsys.readouterr().err
        laptop.send(inbox)
        (place,) = laptop.get_sync_status().targets
        assert (place.confirmed, place.refused) == (2, ())
    office.ingest(inbox)
    assert main(["office", "ingest", str(inbox), "--data", str(office.path)]) == ExitCode.OK
    assert "This inbox has receipts from another office" not in capsys.readouterr().err


def test_folder_confirms_only_admitted_devices(tmp_path: Path, laptop: Laptop) -> None:
    """This holds even if it has all captures, like a spare laptop. It cannot confirm its own."""
    inbox, spare = tmp_path / "inbox", Office(tmp_path / "spare")
    spare.pull(inbox)
    spare.ingest(inbox)
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0
    itself = Office(laptop.path)
    itself.admit(laptop)
    itself.ingest(inbox)
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0


def test_laptop_that_is_also_office_recognizes_itself(tmp_path: Path, laptop: Laptop) -> None:
    both, other = Office(laptop.path), Laptop(tmp_path / "two")
    other.walk(21)
    other.send(tmp_path / "inbox")
    assert {log.device for log in both.ingest(tmp_path / "inbox").refused} == {other.device}
    with both.opened() as store:
        standings = list_device_statuses(store.database, both.path)
    assert {each.device: each.name for each in standings} == {
        laptop.device: "this machine",
        other.device: "",
    }


@pytest.mark.parametrize("content", [b"", b"[" * 5000, b'{"form": 99}', b'{"taken": 1}'])
def test_unreadable_receipt_blocks_nothing(
    tmp_path: Path, laptop: Laptop, office: Office, content: bytes
) -> None:
    inbox = tmp_path / "inbox"
    office.ingest(inbox)
    (receipt,) = inbox.glob("receipts/*/*")
    receipt.write_bytes(content)
    laptop.walk(21)
    assert laptop.send(inbox)[-1] == (1, 1)
    assert laptop.get_sync_status().confirmed == 0
    office.ingest(inbox)
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 3


def test_read_only_drive_is_ingested(
    tmp_path: Path, laptop: Laptop, office: Office, capsys: Capture
) -> None:
    with read_only(tmp_path / "inbox") as stick:
        arguments = ["office", "ingest", str(stick), "--data", str(office.path)]
        assert main(arguments) == ExitCode.OK
        assert "Could not write the receipts" in capsys.readouterr().err
    assert images(office.path) == images(laptop.path)


def test_refusal_on_one_drive_is_reported_after_next(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    other = Laptop(tmp_path / "two")
    other.walk(21)
    other.send(tmp_path / "stick")
    office.ingest(tmp_path / "stick")
    office.ingest(tmp_path / "inbox")
    with office.opened() as store:
        (unknown, _) = list_device_statuses(store.database, office.path)
    assert (unknown.device, unknown.refused) == (
        other.device,
        ("this device is not registered at the office",),
    )


def test_machines_with_cloned_disk_are_all_counted(tmp_path: Path, laptop: Laptop) -> None:
    twins = [laptop]
    for name in ("two", "three"):
        shutil.copytree(laptop.path, tmp_path / name)
        twins.append(Laptop(tmp_path / name))
    office, inbox = Office(tmp_path / "office"), tmp_path / "inbox"
    office.admit(laptop)
    for twin in twins:
        twin.walk(21, 22)
        twin.send(inbox)
    office.ingest(inbox)
    with office.opened() as store:
        standings = list_device_statuses(store.database, office.path)
    assert [each.name for each in standings] == ["one", "one, machine 2", "one, machine 3"]
    assert sum(each.rows.captures for each in standings) == 8


def test_image_missing_from_one_clone_is_not_confirmed(tmp_path: Path, laptop: Laptop) -> None:
    shutil.copytree(laptop.path, tmp_path / "two")
    twin, office, inbox = Laptop(tmp_path / "two"), Office(tmp_path / "office"), tmp_path / "inbox"
    office.admit(laptop)
    for each in (laptop, twin):
        each.walk(21)
        each.send(inbox)
    (lost, _) = images(twin.path) - images(laptop.path)
    lost_file = inbox / "objects" / lost[:2] / lost
    kept = lost_file.read_bytes()
    lost_file.unlink()
    office.ingest(inbox)
    lost_file.write_bytes(kept)
    twin.send(inbox)
    assert twin.get_sync_status().confirmed == 2


def test_laptop_names_are_unique(tmp_path: Path, laptop: Laptop, capsys: Capture) -> None:
    other, inbox = Laptop(tmp_path / "two"), tmp_path / "inbox"
    other.walk(21)
    other.send(inbox)
    folder = str(tmp_path / "office")
    main(["office", "ingest", str(inbox), "--data", folder])

    def name(device: str, called: str) -> int:
        return main(["office", "name", device[:8], called, "--data", folder])

    for nobody in ("", " "):
        assert name(nobody, "Crew 1") == ExitCode.BAD_INPUT
        assert "No device ID was given. Run `fieldcam office status`" in capsys.readouterr().err
    assert name(laptop.device, "Crew 1") == name(laptop.device, "Crew 1") == ExitCode.OK
    assert name(other.device, "crew 1") == ExitCode.BAD_INPUT
    assert f"Device {laptop.device[:8]} is already named Crew 1" in capsys.readouterr().err
    assert name(other.device, "Crew 2") == ExitCode.OK


def test_data_folder_and_inbox_are_not_interchangeable(
    tmp_path: Path, laptop: Laptop, office: Office, capsys: Capture
) -> None:
    inbox, before = tmp_path / "inbox", images(office.path)
    into_inbox = ["office", "ingest", str(inbox), "--data", str(inbox)]
    assert main(into_inbox) == ExitCode.BAD_INPUT
    assert "is the inbox." in capsys.readouterr().err
    from_laptop = ["office", "ingest", str(laptop.path), "--data", str(office.path)]
    to_office = ["--data", str(laptop.path), "sync", str(office.path)]
    for arguments in (from_laptop, to_office, [*to_office, "--pull"]):
        assert main(arguments) == ExitCode.BAD_INPUT
        assert "is a data folder" in capsys.readouterr().err
    assert images(office.path) == before
    assert not (inbox / "fieldcam.db").exists()


def test_only_valid_receipt_names_are_read() -> None:
    name = ReceiptName(str(UUID(int=1)), str(UUID(int=2)))
    assert ReceiptName.parse(name.path) == name
    for path in ("receipts/x.json", f"receipts/../{name.device}.json", f"{name.path}x"):
        assert ReceiptName.parse(path) is None


def test_recovery_invents_no_pairs_from_ingested_images(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    """Images arrive in any order, so their timestamps cannot be used to pair them."""
    office.walk(21)
    office.ingest(tmp_path / "inbox")
    find_database(office.path).unlink()
    said = " ".join(format_recovery(recover(office.path)))
    assert office.get_sync_status().captures == 1
    assert "`fieldcam office ingest`" in said
    office.admit(laptop)
    office.ingest(tmp_path / "inbox")
    assert office.get_sync_status().captures == 3
    assert verify_folder(office.path).is_ok


def test_truncated_file_at_office_is_sent_again(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox = tmp_path / "inbox"
    office.ingest(inbox)
    shutil.rmtree(inbox / "objects")
    next(office.path.glob("objects/*/*.pgm")).write_bytes(b"")
    for confirmed in (1, 2):
        office.ingest(inbox)
        laptop.send(inbox)
        assert laptop.get_sync_status().confirmed == confirmed
    assert verify_folder(office.path).is_ok


@pytest.mark.parametrize("command", ["office ingest", "sync --pull"])
def test_never_synced_remote_is_reported(
    tmp_path: Path, office: Office, command: str, capsys: Capture
) -> None:
    """For example, the root of a USB drive was given instead of the folder on it."""
    for place in (tmp_path, tmp_path / "inbox"):
        assert main(["--data", str(office.path), *command.split(), str(place)]) == ExitCode.OK
        assert ("No laptop has synced there" in capsys.readouterr().err) == (place == tmp_path)


def test_named_device_is_no_longer_unknown(tmp_path: Path, laptop: Laptop, capsys: Capture) -> None:
    office = Office(tmp_path / "office")
    office.ingest(tmp_path / "inbox")
    office.admit(laptop)
    assert main(["office", "status", "--data", str(office.path)]) == ExitCode.OK
    said = capsys.readouterr().out
    assert "is not registered" not in said and "`fieldcam office ingest`" in said


def test_file_failing_verify_at_office_is_sent_again(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox = tmp_path / "inbox"
    office.ingest(inbox)
    shutil.rmtree(inbox / "objects")
    image = next(office.path.glob("objects/*/*.pgm"))
    image.write_bytes(image.read_bytes()[::-1])
    assert main(["--data", str(office.path), "verify"]) == 4
    for confirmed in (1, 2):
        office.ingest(inbox)
        laptop.send(inbox)
        assert laptop.get_sync_status().confirmed == confirmed
    assert verify_folder(office.path).is_ok
