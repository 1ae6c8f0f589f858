"""A sync started from the app runs in the background and reports its progress."""

from contextlib import closing
from itertools import repeat
from pathlib import Path
from queue import Queue
from unittest.mock import Mock

import pytest
from support.requests import ask
from support.sync import Laptop, give_each_folder_its_disk, images
from support.walks.live import PATIENCE_S, open_walk_harness

from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.storage.store.folder import DataFolder
from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.sync.push import PushProgress
from fieldcam.types import DataKind
from fieldcam.ui.tui.text.notices import to_notice
from fieldcam.workflows.walk.background import BackgroundSync, SyncSummary, summarize_sync
from fieldcam.workflows.walk.messages import Done, SyncEnded, SyncOutcome, SyncResult


@pytest.fixture(autouse=True)
def disks(monkeypatch: pytest.MonkeyPatch) -> None:
    give_each_folder_its_disk(monkeypatch)


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11)
    return laptop


def summarize(laptop: Laptop) -> SyncSummary:
    with open_read_only(laptop.path) as store:
        return summarize_sync(store)


def sync(laptop: Laptop, target: str = "") -> tuple[SyncResult, ...]:
    """Run a sync to its end and return the reported results."""
    events: Queue[SyncEnded] = Queue()
    home = BackgroundSync(DataFolder(laptop.path, DataKind.FIELD), lambda: None, events.put)
    with closing(home):
        home.start(target)
        results = events.get(timeout=PATIENCE_S).results
    assert not home.state.running and events.empty()
    assert all(each.error in home.state.error for each in results)
    return results


def test_an_unreachable_remote_does_not_block_the_others(laptop: Laptop, tmp_path: Path) -> None:
    stick, disk = tmp_path / "stick", tmp_path / "disk"
    for target in (stick, disk):
        laptop.send(target)
    laptop.walk(12)
    stick.rename(tmp_path / "away")
    stick.write_text("something else has its name")
    outcomes = {each.target: each.outcome for each in sync(laptop)}
    assert outcomes == {str(stick): SyncOutcome.FAILED, str(disk): SyncOutcome.SENT}
    assert images(disk) == images(laptop.path)
    assert summarize(laptop).waiting == 0


def test_captures_are_pushed_once_to_a_new_remote(laptop: Laptop, tmp_path: Path) -> None:
    stick = tmp_path / "stick"
    assert sync(laptop, str(stick)) == (SyncResult(str(stick), SyncOutcome.SENT, 1),)
    assert summarize(laptop).target == str(stick)
    assert images(stick) == images(laptop.path)
    assert sync(laptop) == (SyncResult(str(stick), SyncOutcome.NO_NEW_PHOTOS),)


def test_failed_upload_is_reported_as_a_failure(laptop: Laptop, tmp_path: Path) -> None:
    name = min(images(laptop.path))
    next(laptop.path.glob(f"objects/*/{name}")).unlink()
    (result,) = sync(laptop, str(tmp_path / "stick"))
    assert result.outcome is SyncOutcome.FAILED


@pytest.mark.parametrize("error", [OSError("unplugged"), KeyError("bug")])
def test_an_unexpected_error_ends_the_sync(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("fieldcam.workflows.walk.background.push_folder", Mock(side_effect=error))
    (result,) = sync(laptop, str(tmp_path / "stick"))
    assert result.outcome is SyncOutcome.FAILED


def test_closing_reports_a_canceled_sync(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "fieldcam.workflows.walk.background.push_folder", lambda *_: repeat(PushProgress(0, 1))
    )
    events: Queue[SyncEnded] = Queue()
    home = BackgroundSync(DataFolder(laptop.path, DataKind.FIELD), lambda: None, events.put)
    home.start(str(tmp_path / "stick"))
    home.close()
    assert [each.outcome for each in events.get_nowait().results] == [SyncOutcome.CANCELED]


def test_the_walk_reports_the_end_after_the_start(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path / "data") as walk:
        walk.start()
        _, state = walk.after(ask("start_sync", str(tmp_path / "stick")), SyncEnded)
        assert not state.sync.running
        assert any(isinstance(event, Done) for event in walk.listener.events)


@pytest.mark.parametrize("outcome", SyncOutcome)
def test_every_outcome_has_a_message(outcome: SyncOutcome) -> None:
    message = to_notice(SyncEnded((SyncResult("/media/stick", outcome),)))
    assert message is not None and "/media/stick" in message.text
    assert message.bad == (outcome is SyncOutcome.FAILED)


def test_sync_does_not_start_without_remote(laptop: Laptop) -> None:
    home = BackgroundSync(DataFolder(laptop.path, DataKind.FIELD), lambda: None, lambda event: None)
    with pytest.raises(CommandRefusedError, match="Run `fieldcam sync TARGET` once"):
        home.start()
    home.close()
    assert summarize(laptop).reached_at is None
