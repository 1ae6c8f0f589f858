"""An office's receipts cannot be changed by another office, a copy or a USB drive."""

import json
import shutil
from base64 import b64encode
from pathlib import Path
from uuid import UUID

import pytest
from support.read_only_folders import read_only
from support.sync import Laptop, Office, content, give_each_folder_its_disk, images
from support.walks.stored import StoredWalk, delete_database

from fieldcam.errors import ExitCode
from fieldcam.storage.journal.events import Calipered, DeviceRetired
from fieldcam.storage.store.recovery import verify_folder
from fieldcam.storage.store.signing import KEY_NAME
from fieldcam.storage.sync.layout import ReceiptName
from fieldcam.storage.sync.office import list_device_statuses
from fieldcam.storage.sync.pull import NOT_ADMITTED, RETIRED
from fieldcam.storage.sync.state import Receipt, dump_receipt, trust_office
from fieldcam.ui.cli.main import main
from fieldcam.workflows.syncing import ingest_at_office

pytestmark = pytest.mark.integration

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
        standings = list_device_statuses(store)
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
        (unknown, _) = list_device_statuses(store)
    assert (unknown.device, unknown.refused) == (
        other.device,
        (NOT_ADMITTED,),
    )


def test_image_missing_from_one_clone_is_not_confirmed(tmp_path: Path, laptop: Laptop) -> None:
    shutil.copytree(laptop.path, tmp_path / "two")
    twin, office, inbox = Laptop(tmp_path / "two"), Office(tmp_path / "office"), tmp_path / "inbox"
    office.admit(laptop, twin)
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


def test_pairing_takes_one_full_fingerprint_on_each_side(
    tmp_path: Path, laptop: Laptop, capsys: Capture
) -> None:
    inbox, office = str(tmp_path / "inbox"), Office(tmp_path / "office")

    def run(machine: Laptop, *arguments: str) -> int:
        return main(["--data", str(machine.path), *arguments])

    run(office, "office", "ingest", inbox)
    assert laptop.fingerprint in capsys.readouterr().out
    for wrong in ("", laptop.device[:8], office.fingerprint):
        assert run(office, "office", "name", wrong, "Crew 1") == ExitCode.BAD_INPUT
    assert run(office, "office", "name", laptop.fingerprint, "Crew 1") == ExitCode.OK
    run(office, "office", "ingest", inbox)
    capsys.readouterr()
    run(laptop, "sync")
    assert f"--trust-office {office.fingerprint}" in capsys.readouterr().out
    assert laptop.get_sync_status().confirmed == 0
    assert run(laptop, "sync", "--trust-office", office.fingerprint) == ExitCode.OK
    assert laptop.get_sync_status().confirmed == 2


def test_spare_laptop_confirms_each_new_device_once(tmp_path: Path, laptop: Laptop) -> None:
    spare = Laptop(tmp_path / "spare")
    pull = ["--data", str(spare.path), "sync", str(tmp_path / "inbox"), "--pull"]
    assert main(pull) == ExitCode.BAD_INPUT
    assert spare.get_sync_status().captures == 0
    assert main([*pull, "--trust", laptop.fingerprint]) == ExitCode.OK
    laptop.walk(21)
    laptop.send(tmp_path / "inbox")
    assert main(pull) == ExitCode.OK
    assert spare.get_sync_status().captures == 3


def test_relayed_rows_need_their_own_device_admitted(tmp_path: Path, laptop: Laptop) -> None:
    relay, office = Laptop(tmp_path / "relay"), Office(tmp_path / "office")
    relay.pull(tmp_path / "inbox")
    relay.send(tmp_path / "stick")
    office.admit(relay)
    assert {log.device for log in office.ingest(tmp_path / "stick").refused} == {laptop.device}
    office.admit(laptop)
    office.ingest(tmp_path / "stick")
    assert content(office.path) >= content(laptop.path)


@pytest.mark.parametrize("forgery", ["edited", "unsigned", "signed by a laptop"])
def test_forged_receipt_confirms_nothing(
    tmp_path: Path, laptop: Laptop, office: Office, forgery: str
) -> None:
    inbox = tmp_path / "inbox"
    (log,) = inbox.glob("journal/*/*")
    hidden = log.rename(tmp_path / "hidden")
    log.with_name(f"900-901-{'0' * 64}.jsonl").write_text("")
    office.ingest(inbox)
    hidden.rename(log)
    name = ReceiptName(office.device, laptop.device)
    claim = Receipt(taken=frozenset({str(log.relative_to(inbox))}))
    with laptop.opened() as store:
        forged = json.loads(dump_receipt(name, claim, store.identity.key))
    if forgery == "edited":
        forged["signature"] = json.loads((inbox / name.path).read_text())["signature"]
    document = forged["receipt"] if forgery == "unsigned" else forged
    (inbox / name.path).write_text(json.dumps(document, separators=(",", ":")))
    laptop.send(inbox)
    status = laptop.get_sync_status()
    assert status.confirmed == 0 and status.targets[0].refused


def test_replayed_receipt_cannot_confirm_an_image_that_the_office_lost(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox = tmp_path / "inbox"
    office.ingest(inbox)
    (receipt,) = inbox.glob("receipts/*/*")
    earlier = receipt.read_bytes()
    shutil.rmtree(inbox / "objects")
    next(office.path.glob("objects/*/*.pgm")).unlink()
    office.ingest(inbox)
    laptop.send(inbox)
    receipt.unlink()
    laptop.send(inbox)
    receipt.write_bytes(earlier)
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 1


def test_restored_office_takes_over_and_retires_the_dead_one(
    tmp_path: Path, laptop: Laptop, office: Office, capsys: Capture
) -> None:
    inbox, restored = tmp_path / "inbox", Office(tmp_path / "restored")
    office.ingest(inbox)
    office.send(tmp_path / "backup")
    laptop.walk(21)
    laptop.send(inbox)
    office.ingest(inbox)
    (receipt,) = inbox.glob("receipts/*/*")
    last_lines = receipt.read_bytes()
    data = ["--data", str(restored.path)]
    trust = ["--trust", office.fingerprint, "--trust", laptop.fingerprint]
    assert main([*data, "sync", str(tmp_path / "backup"), "--pull", *trust]) == ExitCode.OK
    assert f"fieldcam office retire {office.fingerprint}" in capsys.readouterr().err
    assert main([*data, "office", "retire", office.fingerprint]) == ExitCode.OK
    shutil.rmtree(inbox / "objects")
    assert restored.ingest(inbox).new and not receipt.exists()
    trust_office(laptop.path, restored.fingerprint)
    receipt.write_bytes(last_lines)
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 2
    with restored.opened() as store:
        assert "one" in [each.name for each in list_device_statuses(store)]


def test_office_that_was_copied_back_withdraws_its_earlier_receipts(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox, restored = tmp_path / "inbox", Office(Path(shutil.copytree(office.path, tmp_path / "b")))
    office.ingest(inbox)
    shutil.rmtree(inbox / "objects")
    restored.ingest(inbox)
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0


def test_retired_laptop_is_refused_by_the_office_and_by_its_other_laptops(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox, other = tmp_path / "inbox", Laptop(tmp_path / "two")
    office.admit(other)
    other.send(inbox)
    other.pull(inbox)
    office.ingest(inbox)
    data = ["--data", str(office.path)]
    assert main([*data, "office", "retire", office.fingerprint]) == ExitCode.BAD_INPUT
    assert main([*data, "office", "retire", laptop.fingerprint]) == ExitCode.OK
    laptop.walk(21)
    laptop.send(inbox)
    assert set(office.ingest(inbox).refused.values()) == {RETIRED}
    other.send(inbox)
    assert other.pull(inbox).new == 0 and len(images(office.path)) == 4
    assert main([*data, "office", "name", laptop.fingerprint, "found"]) == ExitCode.OK
    assert office.ingest(inbox).new


def test_spare_laptop_gets_only_what_a_stolen_one_synced_before_its_retirement(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox, spare = tmp_path / "inbox", Laptop(tmp_path / "spare")
    office.admit(spare)
    spare.send(inbox)
    office.ingest(inbox)
    assert main(["--data", str(office.path), "office", "retire", laptop.fingerprint]) == ExitCode.OK
    laptop.walk(21)
    laptop.send(inbox)
    office.ingest(inbox)
    pull = ["--data", str(spare.path), "sync", str(inbox), "--pull", "--trust", laptop.fingerprint]
    assert main(pull) == ExitCode.OK
    assert len(images(spare.path)) == 4
    assert main(["--data", str(office.path), "office", "name", laptop.fingerprint, "a"]) == 0
    office.ingest(inbox)
    assert main(pull) == ExitCode.OK
    assert len(images(spare.path)) == 6


def test_status_counts_records_without_photos(
    tmp_path: Path, laptop: Laptop, office: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    give_each_folder_its_disk(monkeypatch)
    laptop.send(tmp_path / "inbox")
    with laptop.opened() as store:
        store.append(Calipered(StoredWalk(store).visit(), 11, number=1, diameter_mm=9.0))
    status = laptop.get_sync_status()
    assert (status.waiting, status.records_waiting, status.targets[0].records_waiting) == (0, 1, 1)
    laptop.send(tmp_path / "inbox")
    office.ingest(tmp_path / "inbox")
    laptop.send(tmp_path / "inbox")
    status = laptop.get_sync_status()
    assert (status.records_waiting, status.records_confirmed) == (0, status.records)


def test_private_key_stays_in_the_data_folder(tmp_path: Path, laptop: Laptop) -> None:
    key = laptop.path / KEY_NAME
    assert key.stat().st_mode & 0o777 == 0o600
    assert main(["--data", str(laptop.path), "backup", str(tmp_path / "inbox")]) == ExitCode.OK
    copied = b"".join(p.read_bytes() for p in (tmp_path / "inbox").rglob("*") if p.is_file())
    secret = key.read_bytes()
    assert not any(each in copied for each in (secret, secret.hex().encode(), b64encode(secret)))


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
    (empty := tmp_path / "empty").mkdir()
    for place in (empty, tmp_path / "inbox"):
        assert main(["--data", str(office.path), *command.split(), str(place)]) == ExitCode.OK
        assert ("No laptop has synced there" in capsys.readouterr().err) == (place == empty)


def test_named_device_is_no_longer_unknown(tmp_path: Path, laptop: Laptop, capsys: Capture) -> None:
    office = Office(tmp_path / "office")
    office.ingest(tmp_path / "inbox")
    office.admit(laptop)
    assert main(["office", "status", "--data", str(office.path)]) == ExitCode.OK
    stdout = capsys.readouterr().out
    assert NOT_ADMITTED not in stdout and "`fieldcam office ingest`" in stdout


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


def test_office_that_lost_its_database_keeps_everything(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    office.ingest(tmp_path / "inbox")
    fingerprint = office.fingerprint
    delete_database(office.path)
    assert (office.get_sync_status().captures, office.fingerprint) == (2, fingerprint)
    found = office.ingest(tmp_path / "inbox")
    assert not found.new and not found.refused and verify_folder(office.path).is_ok


def run_on(machine: Laptop, *arguments: str | Path) -> int:
    return main(["--data", str(machine.path), *map(str, arguments)])


@pytest.mark.parametrize("backup", ["backup", "inbox"])
@pytest.mark.parametrize("is_in_journal", [True, False])
def test_restored_office_refuses_a_retired_laptop(
    tmp_path: Path, laptop: Laptop, office: Office, backup: str, is_in_journal: bool
) -> None:
    inbox, restored = tmp_path / "inbox", Office(tmp_path / "restored")
    office.ingest(inbox)
    before_theft = images(laptop.path)
    if is_in_journal:
        run_on(office, "office", "retire", laptop.fingerprint)
    else:  # Version 0.11.0 stored it this way.
        (office.path / "sync/retired.txt").write_text(laptop.fingerprint)
        office.ingest(inbox)
    office.send(tmp_path / backup)
    laptop.walk(21)
    laptop.send(inbox)

    trust = "--trust", office.fingerprint, "--trust", laptop.fingerprint
    assert run_on(restored, "sync", tmp_path / backup, "--pull", *trust) == ExitCode.OK
    assert images(restored.path) == before_theft
    for retires_old_office in (False, True):
        if retires_old_office:
            run_on(restored, "office", "retire", office.fingerprint)
        restored.pull(inbox)
        ingest_at_office(restored.path, str(inbox), lambda question: laptop.fingerprint in question)
        assert images(restored.path) == before_theft
    run_on(restored, "office", "name", laptop.fingerprint, "found")
    restored.ingest(inbox)
    assert images(restored.path) == images(laptop.path)


def test_laptop_cannot_retire_the_office_or_its_other_laptops(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    inbox, other = tmp_path / "inbox", Laptop(tmp_path / "two")
    office.admit(other)
    with laptop.opened() as store:
        store.append(DeviceRetired(other.fingerprint), DeviceRetired(office.fingerprint))
    laptop.send(inbox)
    other.pull(inbox)
    other.walk(21)
    other.send(inbox)
    assert not office.ingest(inbox).refused
    other.send(inbox)
    assert other.get_sync_status().confirmed == 3


def test_retired_office_confirms_nothing_until_it_is_trusted_again(
    tmp_path: Path, laptop: Laptop, office: Office
) -> None:
    office.ingest(tmp_path / "inbox")
    for option, confirmed in (("--retire", 0), ("--trust-office", 2)):
        assert run_on(laptop, "sync", option, office.fingerprint) == ExitCode.OK
        status = laptop.get_sync_status()
        assert (status.confirmed, status.targets[0].unknown_offices) == (confirmed, ())
