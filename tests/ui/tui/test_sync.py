"""The app's sync: its offer, its result, the pairing question and the top bar's count."""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from itertools import repeat
from pathlib import Path
from unittest.mock import Mock

import pytest
from support.screens import SMALL, AppDriver, drive
from support.sync import Laptop, Office, give_each_folder_its_disk, images

from fieldcam._util import system
from fieldcam.storage.sync.push import PushProgress
from fieldcam.storage.sync.state import read_trusted_offices
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.sync import PairingDialog
from fieldcam.ui.tui.screens.sync_control import SyncEnded
from fieldcam.workflows.syncing import DRIVE_FOLDER, SyncResult, ingest_at_office

pytestmark = pytest.mark.integration


class RecordingApp(FieldcamApp):
    results: tuple[SyncResult | None, ...] = ()

    def on_sync_ended(self, event: SyncEnded) -> None:
        self.results += (event.result,)


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11, 12)
    return laptop


@pytest.fixture(autouse=True)
def stick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    give_each_folder_its_disk(monkeypatch)
    root = tmp_path / "STICK"
    root.mkdir()
    monkeypatch.setattr(system, "list_media_drives", lambda: [root])
    return root / DRIVE_FOLDER


def use(laptop: Laptop, script: Callable[[AppDriver], Awaitable[None]]) -> None:
    drive(SMALL, script, create=partial(RecordingApp, data=laptop.path))


async def wait_for(driven: AppDriver, condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(0.02)
    await driven.settle()


async def wait_for_end(driven: AppDriver) -> SyncResult | None:
    app = driven.app
    assert isinstance(app, RecordingApp)
    await wait_for(driven, lambda: app.results)
    (result,) = app.results
    app.results = ()
    return result


def test_s_syncs_to_the_drive_and_clears_the_count(laptop: Laptop, stick: Path) -> None:
    async def script(driven: AppDriver) -> None:
        assert "2 photos" in driven.read("TopBar")
        await driven.press("o")
        assert "2 photos" in driven.read("TopBar")
        await driven.press("s")
        assert "STICK" in driven.read(".box")
        await driven.press("enter")
        await wait_for_end(driven)
        assert laptop.fingerprint in driven.read(".box")
        await driven.press("escape")
        assert "photos" not in driven.read("TopBar")

    use(laptop, script)
    assert images(stick) == images(laptop.path)


def test_any_folder_can_be_typed(laptop: Laptop, tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("s", "down", "enter")
        await driven.type("ftp://office")
        assert driven.read("#wrong")
        await driven.type(str(tmp_path / "other"))
        await wait_for_end(driven)

    use(laptop, script)
    assert images(tmp_path / "other") == images(laptop.path)


@pytest.mark.parametrize(("key", "is_trusted"), [("y", True), ("enter", False), ("escape", False)])
def test_a_receipt_counts_in_the_sync_that_pairs(
    laptop: Laptop, stick: Path, tmp_path: Path, key: str, is_trusted: bool
) -> None:
    office = Office(tmp_path / "office")
    laptop.send(stick)
    ingest_at_office(office.path, str(stick), lambda question: laptop.fingerprint in question)

    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter")
        await wait_for(driven, lambda: isinstance(driven.app.screen, PairingDialog))
        assert office.fingerprint in driven.read(".box")
        await driven.press(key)
        result = await wait_for_end(driven)
        assert result is not None and result.is_confirmed == is_trusted

    use(laptop, script)
    assert bool(read_trusted_offices(laptop.path)) == is_trusted


@pytest.mark.parametrize("error", [OSError("unplugged"), KeyError("bug")])
def test_a_failed_sync_can_be_repeated(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))

    async def script(driven: AppDriver) -> None:
        with monkeypatch.context() as patch:
            patch.setattr("fieldcam.workflows.syncing.push_folder", Mock(side_effect=error))
            await driven.press("s", "enter")
            assert await wait_for_end(driven) is None
        assert driven.read(".-bad")
        await driven.press("escape")
        assert "2 photos" in driven.read("TopBar")
        await driven.press("s", "enter")
        assert await wait_for_end(driven) is not None

    use(laptop, script)


def test_a_sync_blocks_no_key_and_ends_with_the_app(
    laptop: Laptop, monkeypatch: pytest.MonkeyPatch
) -> None:
    closed = threading.Event()

    def push_forever(*_: object) -> Iterator[PushProgress]:
        try:
            for step in repeat(PushProgress(7, 9)):
                closed.wait(0.01)
                yield step
        finally:
            closed.set()

    monkeypatch.setattr("fieldcam.workflows.syncing.push_folder", push_forever)

    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter", "escape", "o")
        assert driven.title == "Route"
        await wait_for(driven, lambda: "7 of 9" in driven.read("TopBar"))

    use(laptop, script)
    closed.wait()
