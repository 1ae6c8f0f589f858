"""The app's sync: its offer, its result, the pairing question and the top bar's count."""

import asyncio
import errno
import threading
from collections.abc import Awaitable, Callable, Iterator
from datetime import date
from functools import partial
from itertools import repeat
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from support.factories.states import AIM
from support.growers import Grower, open_app
from support.requests import apply, on
from support.screens import SMALL, AppDriver, drive
from support.sync import Laptop, Office, Ports, images
from support.walks.stored import FIRST_DAY, StoredWalk
from textual.widget import Widget
from textual.widgets import Digits

from fieldcam._util import system
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import BlockRenamed, VisitNoted
from fieldcam.storage.sync.push import PushProgress
from fieldcam.storage.sync.state import read_trusted_offices, trust_office
from fieldcam.storage.sync.status import Unsynced
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.sync import PairingDialog
from fieldcam.ui.tui.screens.sync_control import SyncEnded
from fieldcam.ui.views.band import Tune
from fieldcam.workflows.syncing import DRIVE_FOLDER, SyncResult, ingest_at_office, sync_to_remote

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


@pytest.fixture
def ports(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Ports:
    return Ports(tmp_path / "media", monkeypatch)


@pytest.fixture
def stick(ports: Ports, laptop: Laptop) -> Path:
    """The folder of a drive that the laptop has used, and that lacks its last two photos."""
    laptop.send(folder := ports.plug_in("STICK") / DRIVE_FOLDER)
    laptop.walk(21, 22)
    return folder


@pytest.fixture
def gate(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """The event for which each sync of the app waits."""
    opened = threading.Event()

    def wait_and_sync(*arguments: Any, **options: Any) -> SyncResult:
        opened.wait()
        return sync_to_remote(*arguments, **options)

    monkeypatch.setattr("fieldcam.ui.tui.screens.sync_control.sync_to_remote", wait_and_sync)
    return opened


@pytest.fixture
def office(laptop: Laptop, stick: Path, tmp_path: Path) -> Office:
    """An office that has left a receipt, and that the laptop does not know."""
    office = Office(tmp_path / "office")
    laptop.send(stick)
    ingest_at_office(office.path, str(stick), lambda question: laptop.fingerprint in question)
    return office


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


def test_s_syncs_to_the_known_drive_and_clears_the_count(
    laptop: Laptop, stick: Path, ports: Ports
) -> None:
    card = ports.plug_in("EOS_DIGITAL")

    async def script(driven: AppDriver) -> None:
        assert "2 photos" in driven.read("TopBar")
        await driven.press("o")
        assert "2 photos" in driven.read("TopBar")
        await driven.press("s")
        assert "STICK" in driven.read(".box")
        await driven.press("enter")
        await wait_for_end(driven)
        assert driven.title == "Route" and "Safe to unplug" in driven.read("TopBar")
        await driven.press("s")
        assert laptop.fingerprint in driven.read(".box")
        await driven.press("escape")
        assert not driven.app.sync_label

    use(laptop, script)
    assert images(stick) == images(laptop.path) and not list(card.iterdir())


def test_new_drive_needs_a_yes(laptop: Laptop, ports: Ports) -> None:
    root = ports.plug_in("[b]CARD[row=3 x]")

    async def script(driven: AppDriver) -> None:
        await driven.press("s")
        assert root.name in driven.read(".box")
        await driven.press("enter", "enter")
        assert root.name in driven.read(".box")
        await driven.press("escape")
        assert not list(root.iterdir())
        await driven.press("s", "enter", "y")
        await wait_for_end(driven)

    use(laptop, script)
    assert images(root / DRIVE_FOLDER) == images(laptop.path)


def test_other_drive_at_a_known_path_is_new(laptop: Laptop, stick: Path, ports: Ports) -> None:
    ports.unplug(stick.parent)
    root = ports.plug_in("STICK")

    async def script(driven: AppDriver) -> None:
        await driven.press("s")
        assert "STICK (new)" in driven.read(".box") and DRIVE_FOLDER not in driven.read(".box")
        await driven.press("enter")

    use(laptop, script)
    assert not list(root.iterdir())


def test_read_only_drive_is_named(
    laptop: Laptop, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "is_writable", lambda path: path != stick)

    async def script(driven: AppDriver) -> None:
        await driven.press("s")
        assert "The drive STICK is read-only" in driven.read(".box")

    use(laptop, script)


def test_no_error_of_a_worker_ends_the_app(laptop: Laptop, monkeypatch: pytest.MonkeyPatch) -> None:
    fail = Mock(side_effect=OSError(errno.EIO, "Input/output error"))
    monkeypatch.setattr(system, "list_media_drives", fail)

    async def script(driven: AppDriver) -> None:
        await driven.press("s")
        assert "Input/output error" in driven.read(".box")
        await driven.press("escape")
        driven.app.run_worker(lambda: fail(), thread=True)
        await wait_for(driven, lambda: "Input/output error" in driven.read("#message"))
        await driven.press("o")
        assert driven.title == "Route"

    use(laptop, script)


@pytest.mark.usefixtures("ports")
def test_any_folder_can_be_typed(laptop: Laptop, tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter")
        await driven.type("ftp://office")
        assert driven.read("#wrong")
        await driven.type(str(tmp_path / "other"))
        await wait_for_end(driven)

    use(laptop, script)
    assert images(tmp_path / "other") == images(laptop.path)


@pytest.mark.parametrize(("key", "is_trusted"), [("y", True), ("enter", False), ("escape", False)])
def test_a_receipt_counts_once_its_office_is_trusted(
    laptop: Laptop, office: Office, key: str, is_trusted: bool
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter")
        await wait_for_end(driven)
        await driven.press("s", "enter")
        assert isinstance(driven.app.screen, PairingDialog)
        assert office.fingerprint in driven.read(".box")
        await driven.press(key)
        if is_trusted:
            await wait_for_end(driven)
        assert "question" not in driven.read("TopBar")

    use(laptop, script)
    assert laptop.get_sync_status().confirmed == 4 * is_trusted
    assert bool(read_trusted_offices(laptop.path)) == is_trusted


def test_office_can_be_trusted_after_unplugging(
    laptop: Laptop, office: Office, stick: Path, ports: Ports
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter")
        await wait_for_end(driven)
        ports.unplug(stick.parent)
        await driven.press("s", "enter", "y")
        assert await wait_for_end(driven) is not None

    use(laptop, script)
    assert read_trusted_offices(laptop.path) == {office.fingerprint}
    assert not stick.exists()


@pytest.mark.usefixtures("stick")
def test_quitting_asks_before_it_stops_a_sync(laptop: Laptop, gate: threading.Event) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter", "ctrl+q")
        assert "That stops the sync" in driven.read(".box")
        await driven.press("n")
        gate.set()
        assert await wait_for_end(driven) is not None

    use(laptop, script)


@pytest.mark.usefixtures("office")
def test_y_that_was_meant_for_quitting_trusts_no_office(
    laptop: Laptop, gate: threading.Event
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("s", "enter", "q")
        gate.set()
        await wait_for_end(driven)
        assert "Quit?" in driven.read(".box") and "press S" in driven.app.sync_label
        await driven.pilot.press("y")
        assert driven.app.return_code == 0

    use(laptop, script)
    assert not read_trusted_offices(laptop.path)


@pytest.mark.usefixtures("office")
def test_a_size_that_is_typed_during_a_sync_stays_whole(
    laptop: Laptop, gate: threading.Event
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("m", "s", "enter", "1")
        gate.set()
        await wait_for_end(driven)
        await driven.press("6", "full_stop", "4")
        assert driven.app.screen.query_one(Digits).value == "16.4"

    use(laptop, script)


@pytest.mark.usefixtures("stick")
@pytest.mark.parametrize("error", [OSError("unplugged"), KeyError("bug")])
def test_a_failed_sync_waits_in_the_top_bar_and_can_be_repeated(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))

    async def script(driven: AppDriver) -> None:
        with monkeypatch.context() as patch:
            patch.setattr("fieldcam.workflows.syncing.push_folder", Mock(side_effect=error))
            await driven.press("s", "enter")
            assert await wait_for_end(driven) is None
        await driven.press("o")
        assert "failed" in driven.read("TopBar") and Tune.ERROR in driven.sound.played
        await driven.press("s")
        assert "The sync failed" in driven.read(".box .-bad")
        await driven.press("escape")
        assert "2 photos" in driven.read("TopBar")
        await driven.press("s", "enter")
        assert await wait_for_end(driven) is not None

    use(laptop, script)


@pytest.mark.usefixtures("stick")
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
        await driven.press("s", "enter", "o")
        assert driven.title == "Route"
        await wait_for(driven, lambda: "7 of 9" in driven.read("TopBar"))

    use(laptop, script)
    closed.wait()


def test_a_count_may_end_while_the_start_screen_closes(laptop: Laptop) -> None:
    is_closing = threading.Event()
    late = Unsynced(7, 0)

    class LastWidget(Widget):
        async def on_unmount(self) -> None:
            while len(self.screen.query("#blocks")):
                await asyncio.sleep(0.01)
            is_closing.set()
            while app.sync.unsynced != late:
                await asyncio.sleep(0.01)

    async def run() -> None:
        async with app.run_test(size=SMALL) as pilot:
            await Grower(pilot).see("North")
            await app.screen.mount(LastWidget(), before=0)
            app.sync.count_unsynced = lambda _: is_closing.wait() and late
            app.sync.count()

    with open_app(laptop.path, date(2026, 5, 21)) as app:
        asyncio.run(run())
    assert app.sync.unsynced == late and not app.return_code


@pytest.mark.parametrize("is_paired", [True, False])
def test_s_brings_the_offices_corrections_to_the_open_screen(
    laptop: Laptop, stick: Path, office: Office, is_paired: bool
) -> None:
    if is_paired:
        trust_office(laptop.path, office.fingerprint)
    with office.opened() as store:
        walk = StoredWalk(store)
        apply(OpenVisit(store, walk.visit()), on(2, remove, tag_id=11), is_approved=True)
        for day in range(1, 9):
            store.append(VisitNoted(walk.visit(), f"remark {day}"))
        store.append(BlockRenamed(walk.block, "Upper"))
    office.send(stick)

    async def script(grower: Grower) -> None:
        await grower.press("North", "s")
        await grower.press("The drive STICK", "enter")
        if not is_paired:
            await grower.press("Sync question", "s")
            await grower.press("Decide whether to trust", "enter")
            await grower.press("Trust this office?", "y")
        await grower.see("Safe to unplug, 10 changes")
        await grower.press("Upper", "s")
        dialog = await grower.see("The drive STICK")
        assert "Upper, tag 11, May 21: fruitlet 2 removed" in dialog and "7 more" in dialog

    async def run() -> None:
        async with app.run_test(size=SMALL) as pilot:
            await script(Grower(pilot))

    with open_app(laptop.path, FIRST_DAY) as app:
        asyncio.run(run())


def test_corrections_refresh_an_open_walk(laptop: Laptop, stick: Path, office: Office) -> None:
    trust_office(laptop.path, office.fingerprint)
    office.send(stick)

    async def script(driven: AppDriver) -> None:
        driven.walk.refresh = refresh = Mock()
        await driven.press("s", "enter")
        await wait_for_end(driven)
        refresh.assert_called_once()

    use(laptop, script)
