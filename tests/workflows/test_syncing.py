"""A sync and an ingest, their pairing questions, the drives on offer, and the count."""

import io
import json
import os
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office, content, give_each_folder_its_disk, images
from support.walks.stored import StoredWalk, raw_pair

from fieldcam._util.atomic import hash_from_disk
from fieldcam.storage.store.journal import Journal
from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.sync.backup import verify_backup
from fieldcam.storage.sync.logs import LogFile, iter_unsent_logs
from fieldcam.storage.sync.push import refresh_remote_state
from fieldcam.storage.sync.remotes import open_remote
from fieldcam.storage.sync.state import read_trusted_offices
from fieldcam.storage.sync.status import Unsynced, count_unsynced
from fieldcam.types import DataKind
from fieldcam.workflows.syncing import SyncResult, format_sync_result, sync_to_remote

pytestmark = pytest.mark.integration


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11, 12)
    return laptop


def count(laptop: Laptop) -> Unsynced:
    """Return the fast count, which must agree with the full status."""
    status = laptop.get_sync_status()
    with laptop.opened() as store:
        unsynced = count_unsynced(store)
    assert unsynced == (status.waiting, status.records_waiting)
    return unsynced


def type_answer(monkeypatch: pytest.MonkeyPatch, answer: str, is_terminal: bool = True) -> None:
    keyboard = io.StringIO(f"{answer}\n")
    monkeypatch.setattr(keyboard, "isatty", lambda: is_terminal)
    monkeypatch.setattr("sys.stdin", keyboard)


def test_pairing_is_one_question_on_each_side(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    inbox, office = tmp_path / "inbox", Office(tmp_path / "office")
    _, out, _ = run(capsys, "--data", laptop.path, "sync", inbox)
    assert len(out.splitlines()) == 2 and laptop.fingerprint in out
    assert count(laptop).photos == 2  # The inbox is on the same disk.

    type_answer(monkeypatch, "y")
    _, out, asked = run(capsys, "--data", office.path, "office", "ingest", inbox)
    assert laptop.fingerprint in asked and office.fingerprint in out
    assert content(office.path) >= content(laptop.path)
    assert images(office.path) == images(laptop.path)

    type_answer(monkeypatch, "yes")
    _, out, asked = run(capsys, "--data", laptop.path, "sync")
    assert office.fingerprint in asked and len(out.splitlines()) == 2
    assert count(laptop) == (0, 0)


@pytest.mark.parametrize(("answer", "is_terminal"), [("", True), ("yes", False)])
def test_nobody_is_trusted_by_default_or_without_a_terminal(
    laptop: Laptop,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: Capture,
    answer: str,
    is_terminal: bool,
) -> None:
    inbox, office = tmp_path / "inbox", Office(tmp_path / "office")
    laptop.send(inbox)
    type_answer(monkeypatch, answer, is_terminal)
    run(capsys, "--data", office.path, "office", "ingest", inbox)
    assert not images(office.path)
    type_answer(monkeypatch, answer, is_terminal)
    _, out, _ = run(capsys, "--data", laptop.path, "sync", "--json")
    assert json.loads(out)["targets"][0]["unknown_offices"] == [office.fingerprint]
    assert not read_trusted_offices(laptop.path)


def test_the_count_follows_the_photos_and_the_copies(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    give_each_folder_its_disk(monkeypatch)
    stick = tmp_path / "stick"
    assert count(laptop).photos == 2
    laptop.send(stick)
    assert count(laptop) == (0, 0)
    laptop.walk(13)
    assert count(laptop).photos == 1
    lost = min(images(laptop.path) - images(stick))
    kept = next(laptop.path.glob(f"objects/*/{lost}"))
    kept.rename(tmp_path / lost)
    laptop.send(stick)
    (tmp_path / lost).rename(kept)
    assert count(laptop) == (1, 0)


def sync(laptop: Laptop, target: Path) -> SyncResult:
    with open_read_only(laptop.path) as store:
        return sync_to_remote(store, str(target), lambda *_: None, lambda question: False)


def test_photo_that_is_saved_as_a_sync_begins_goes_with_its_files(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def save_photo_first(
        journal: Journal, kind: DataKind, sent: frozenset[str]
    ) -> Iterator[LogFile]:
        laptop.walk(21)
        return iter_unsent_logs(journal, kind, sent)

    monkeypatch.setattr("fieldcam.storage.sync.push.iter_unsent_logs", save_photo_first)
    assert sync(laptop, tmp_path / "stick").remote.sent == 3
    assert images(tmp_path / "stick") == images(laptop.path)


def test_message_counts_what_the_drive_has_and_what_waits(laptop: Laptop, tmp_path: Path) -> None:
    records = laptop.get_sync_status().records

    def take_photo(done: int, total: int) -> None:
        if done == total and laptop.get_sync_status().captures == 2:
            laptop.walk(21)

    with open_read_only(laptop.path) as store:
        result = sync_to_remote(store, str(tmp_path / "stick"), take_photo, lambda question: False)
    assert (
        f"has 2 photos and {records} records. It still lacks 1 photo."
        in format_sync_result(result)[0]
    )


def flip_bytes(path: Path) -> None:
    """Corrupt a file some time after it was written, without changing its size."""
    later_ns = path.stat().st_mtime_ns + 10**10
    path.write_bytes(path.read_bytes()[::-1])
    os.utime(path, ns=(later_ns, later_ns))


@pytest.mark.parametrize("which", ["objects/*/*.pgm", "objects/*/*.json", "journal/*/*"])
def test_corrupted_copy_is_replaced(laptop: Laptop, tmp_path: Path, which: str) -> None:
    sync(laptop, stick := tmp_path / "stick")
    flip_bytes(min(stick.glob(which)))
    assert sync(laptop, stick).remote.sent == 2
    assert verify_backup(stick).is_ok


def test_corrupted_copy_without_an_original_is_not_sent(laptop: Laptop, tmp_path: Path) -> None:
    sync(laptop, stick := tmp_path / "stick")
    flip_bytes(copy := min(stick.glob("objects/*/*.pgm")))
    (laptop.path / copy.relative_to(stick)).unlink()
    assert sync(laptop, stick).remote.sent == 1
    with laptop.opened() as store:
        state, _ = refresh_remote_state(store, open_remote(str(stick)), str(stick))
        assert state.lacking


def test_verified_images_are_not_read_again(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sync(laptop, tmp_path / "stick")
    monkeypatch.setattr(
        "fieldcam.storage.sync.layout.hash_from_disk", spy := Mock(wraps=hash_from_disk)
    )
    sync(laptop, tmp_path / "stick")
    assert {call.args[0].suffix for call in spy.call_args_list} == {".jsonl"}


def test_photo_without_its_calibration_is_not_sent(tmp_path: Path) -> None:
    laptop = Laptop(tmp_path / "laptop")
    with laptop.opened() as store:
        calibration = store.save_calibration(b"a calibration")
        store.save(raw_pair(), StoredWalk(store).visit(), calibration=calibration)
        store.objects.path(calibration.name).unlink()
    remote = sync(laptop, tmp_path / "stick").remote
    assert (remote.sent, remote.waiting) == (0, 1)


def test_office_counts_confirmed_photos_as_received_until_their_laptop_is_lost(
    laptop: Laptop, tmp_path: Path, capsys: Capture
) -> None:
    inbox, office = tmp_path / "inbox", Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    office.ingest(inbox)
    assert count(office).photos == 0
    out = run(capsys, "--data", office.path, "sync", "--status")[1]
    assert "2 received from laptops, 0 only on this disk" in out and "has no backup" in out
    out = run(capsys, "--data", office.path, "sync", inbox)[1]
    assert "this laptop" not in out.lower() and "No office" not in out
    run(capsys, "--data", office.path, "office", "retire", laptop.fingerprint)
    assert count(office).photos == 2
