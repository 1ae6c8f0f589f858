"""A repeated sync relies on the remote's current content, not on what was sent before."""

import errno
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from support.sync import Laptop, Office, images
from support.walks.stored import StoredWalk

from fieldcam._util.atomic import copy_durably
from fieldcam.errors import ExitCode, RemoteUnreachableError
from fieldcam.storage.sync.office import list_device_statuses
from fieldcam.storage.sync.pull import NO_FILE
from fieldcam.storage.sync.push import push_folder
from fieldcam.storage.sync.remotes import open_remote
from fieldcam.storage.sync.state import RemoteState, load_all_states, save_state
from fieldcam.ui.cli.main import main

pytestmark = pytest.mark.integration
Capture = pytest.CaptureFixture[str]


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    made = Laptop(tmp_path / "one")
    made.walk(11, 12)
    return made


def sync(laptop: Laptop, *arguments: str | Path) -> int:
    return main(["--data", str(laptop.path), "sync", *map(str, arguments)])


def test_missing_or_changed_files_are_resent_and_counted(
    tmp_path: Path, laptop: Laptop, capsys: Capture
) -> None:
    stick = tmp_path / "stick"
    sync(laptop, stick)
    with laptop.opened() as store:
        first, second = (
            each.taken.left.name for each in StoredWalk(store).season.captures.values()
        )
    (stick / "objects" / first[:2] / first).unlink()
    cut = stick / "objects" / second[:2] / second
    cut.write_bytes(cut.read_bytes()[:-1])
    capsys.readouterr()
    assert sync(laptop, stick) == ExitCode.OK
    assert "2 of 2 photos" in capsys.readouterr().err
    assert all(
        (stick / file.relative_to(laptop.path)).read_bytes() == file.read_bytes()
        for file in laptop.path.glob("objects/*/*.pgm")
    )
    assert laptop.send(stick) == [(0, 0), (0, 0)]


def test_unreachable_host_is_named_with_one_colon(
    laptop: Laptop, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def away(target: str) -> None:
        raise RemoteUnreachableError("It is away.")

    save_state(laptop.path, RemoteState("office:"))
    monkeypatch.setattr("fieldcam.workflows.syncing.open_remote", away)
    assert sync(laptop) == ExitCode.OK
    assert "office: It is away." in capsys.readouterr().err


def test_empty_mount_point_is_not_a_remote(tmp_path: Path, laptop: Laptop, capsys: Capture) -> None:
    stick = tmp_path / "stick"
    sync(laptop, stick)
    stick.rename(tmp_path / "away")
    stick.mkdir()
    assert sync(laptop, stick) == ExitCode.REMOTE
    assert sync(laptop, stick, "--pull") == ExitCode.REMOTE
    assert main(["--data", str(laptop.path), "backup", str(stick)]) == ExitCode.REMOTE
    assert sync(laptop) == ExitCode.OK
    assert capsys.readouterr().err.count("is not the folder used for earlier syncs") == 4
    assert not list(stick.iterdir())
    assert sync(laptop, stick, "--forget") == sync(laptop, stick) == ExitCode.OK
    assert images(stick) == images(laptop.path)


def test_unplugged_drive_leaves_nothing_on_local_disk(tmp_path: Path, laptop: Laptop) -> None:
    stick = tmp_path / "stick"
    with laptop.opened() as store:
        steps = push_folder(store, open_remote(str(stick)), str(stick))
        next(steps)
        stick.rename(tmp_path / "away")
        stick.mkdir()
        with pytest.raises(RemoteUnreachableError, match="was disconnected during the sync"):
            list(steps)
    assert not list(stick.iterdir())


def test_two_drives_at_one_path_are_two_remotes(
    tmp_path: Path, laptop: Laptop, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.storage.sync.remotes.is_mounted", lambda folder: True)
    mount, one, other = (tmp_path / name for name in ("mount", "one-stick", "other-stick"))
    office = Office(tmp_path / "office")
    office.admit(laptop)
    sync(laptop, mount)
    office.ingest(mount)
    sync(laptop)
    assert laptop.get_sync_status().confirmed == 2
    mount.rename(one)
    sync(laptop, mount)
    assert laptop.get_sync_status().confirmed == 2
    mount.rename(other)
    one.rename(mount)
    assert laptop.send(mount) == [(0, 0), (0, 0)]
    capsys.readouterr()
    sync(laptop, "--status")
    stdout = capsys.readouterr().out
    assert stdout.index("2 confirmed, 0 sent") < stdout.index("0 confirmed, 2 sent")
    assert f"{mount} (another drive): last reached" in stdout
    assert sync(laptop, mount, "--forget") == ExitCode.OK
    assert not load_all_states(laptop.path)


def test_full_remote_does_not_block_others(
    tmp_path: Path, laptop: Laptop, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, full = tmp_path / "one-stick", tmp_path / "full-stick"
    sync(laptop, one)
    sync(laptop, full)
    laptop.walk(21)
    real = copy_durably

    def copy(source: Path, target: Path) -> None:
        if full in target.parents:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        real(source, target)

    monkeypatch.setattr("fieldcam.storage.sync.transport.copy_durably", copy)
    assert sync(laptop) == ExitCode.STORAGE
    assert f"{full} is full" in capsys.readouterr().err
    assert images(one) == images(laptop.path)


def test_stale_temporary_files_are_removed(tmp_path: Path, laptop: Laptop) -> None:
    stick = tmp_path / "stick"
    laptop.send(stick)
    folder = next(stick.glob("objects/*"))
    old, new, users = (folder / f".{name}.part" for name in ("0" * 32, "1" * 32, "movie"))
    for path in (old, new, users):
        path.write_bytes(b"half")
    for path in (old, users):
        os.utime(path, (0, 0))
    for image in folder.glob("[0-9a-f]*"):
        image.unlink()
    laptop.send(stick)
    assert new.exists() and users.exists() and not old.exists()


@pytest.mark.parametrize(
    ("number", "expected"),
    [
        (errno.ENOSPC, "{} is full, and 0.0 MB of photos remain to be synced"),
        (errno.EROFS, "Cannot write {}: Read-only file system"),
        (errno.EIO, "Cannot write {}: Input/output error"),
    ],
)
def test_unwritable_remote_is_reported_and_not_remembered(
    tmp_path: Path,
    laptop: Laptop,
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    number: int,
    expected: str,
) -> None:
    def refuse(source: Path, target: Path) -> None:
        """Fail as the OS does, naming the source file in the error."""
        raise OSError(number, os.strerror(number), str(source), None, str(target))

    monkeypatch.setattr("fieldcam.storage.sync.transport.copy_durably", refuse)
    slip = tmp_path / "slip"
    assert sync(laptop, slip) == ExitCode.STORAGE
    stderr = capsys.readouterr().err
    assert expected.format(slip) in stderr
    assert str(laptop.path) not in stderr
    assert not load_all_states(laptop.path)
    assert sync(laptop, slip, "--forget") == ExitCode.BAD_INPUT


def full_folder(path: Path) -> None:
    path.mkdir()
    (path / "notes").write_text("of somebody")


def file_for_its_folder(path: Path) -> None:
    shutil.rmtree(path.parent)
    path.parent.write_text("of somebody")


@pytest.mark.parametrize(
    ("put", "kept"),
    [
        (Path.mkdir, 0),
        (full_folder, 1),
        (os.mkfifo, 0),
        (lambda path: path.symlink_to("."), 0),
        (file_for_its_folder, 1),
    ],
    ids=["a folder", "a full folder", "a pipe", "a link", "a file for its folder"],
)
@pytest.mark.parametrize("which", ["objects/*/*.pgm", "journal/*/*"])
def test_obstacle_at_file_path_is_moved_aside(
    tmp_path: Path, laptop: Laptop, put: Callable[[Path], object], kept: int, which: str
) -> None:
    stick, spare = tmp_path / "stick", Laptop(tmp_path / "spare")
    laptop.send(stick)
    blocked = min(stick.glob(which))
    blocked.unlink()
    put(blocked)
    for _ in range(2):
        laptop.send(stick)
    (place,) = laptop.get_sync_status().targets
    assert (place.sent, place.waiting, place.lacking) == (2, 0, 0)
    spare.pull(stick)
    assert images(spare.path) == images(laptop.path)
    aside = [path for path in stick.glob("refused/**/*") if path.is_file()]
    assert [path.read_text() for path in aside] == ["of somebody"] * kept


def test_captures_pulled_without_images_are_not_pending(
    tmp_path: Path, laptop: Laptop, capsys: Capture
) -> None:
    stick, spare = tmp_path / "stick", Laptop(tmp_path / "spare")
    laptop.send(stick)
    lost = min(stick.glob("objects/*/*.pgm"))
    kept = lost.read_bytes()
    lost.unlink()
    assert sync(spare, stick, "--pull", "--trust", laptop.fingerprint) == ExitCode.OK
    assert "1 photo arrived without images, and no known remote has them" in capsys.readouterr().out
    (place,) = spare.get_sync_status().targets
    assert (place.sent, place.waiting) == (1, 0)
    lost.write_bytes(kept)
    assert sync(spare, stick, "--pull") == ExitCode.OK
    assert (spare.get_sync_status().absent, spare.get_sync_status().targets[0].sent) == (0, 2)


def test_office_keeps_reporting_skipped_files(tmp_path: Path, laptop: Laptop) -> None:
    office, inbox = Office(tmp_path / "office"), tmp_path / "inbox"
    laptop.send(inbox)
    (log,) = inbox.glob("journal/*/*")
    last = int(log.name.split("-")[1])
    os.mkfifo(log.with_name(f"{last + 5}-{last + 6}-{'0' * 64}.jsonl"))
    log.with_name("notes").symlink_to(tmp_path)
    office.admit(laptop)
    for _ in range(2):
        office.ingest(inbox)
        with office.opened() as store:
            (standing,) = list_device_statuses(store)
        assert standing.refused == (NO_FILE,)
        assert standing.gaps == ((last + 1, last + 4),)
