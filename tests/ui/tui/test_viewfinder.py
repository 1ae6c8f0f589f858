"""The app's side of the viewfinder: its menu, the page's content, and what each tap does."""

import socket
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import cv2
import numpy as np
import pytest
from support.factories.clusters import later, ring
from support.factories.states import AIM, CAPTURE, live_frame, shown_with, verdict, with_season
from support.page import Phone
from support.requests import SHOOT, apply, by_number, do
from support.screens import SMALL, AppDriver, drive, until
from support.viewfinder import pair_client, wait_until
from support.walks.revisited import TAG, TURNED, revisited

from fieldcam.errors import InputError, StorageFullError
from fieldcam.season.commands.captures import retake, write_note
from fieldcam.season.commands.checks import confirm_list, remove
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to_next_tree, skip_cluster
from fieldcam.season.commands.subject import TOO_LATE, CommandSubject
from fieldcam.season.commands.undo import redo, undo_move_or_edit
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import ReasonCode, Status
from fieldcam.types.aiming import Guide
from fieldcam.types.state import CameraState
from fieldcam.ui.tui.viewfinder.control import Viewfinder
from fieldcam.ui.tui.viewfinder.link_dialog import LinkDialog, QrSketch
from fieldcam.ui.views.band import Tune
from fieldcam.ui.web.addresses import LOOPBACK, ListenAddress
from fieldcam.ui.web.pairing import BrowserPairing
from fieldcam.ui.web.presenter import PagePresenter
from fieldcam.ui.web.protocol import Tap
from fieldcam.workflows.walk.messages import CorruptionFound, StorageFailed

pytestmark = pytest.mark.integration
TAPS = {
    ("More", "Photo"): SHOOT,
    ("Retake",): do(retake),
    ("Undo",): do(undo_move_or_edit, 12),
    ("More", "Redo"): do(redo, 12),
    ("More", "Count", "Back", "More", "Count", "4"): do(enter_count, 12, AIM.day, 4),
    ("More", "Skip", "Wasps"): do(skip_cluster, 12, "Wasps"),
    ("More", "Note", "Insect damage"): do(write_note, "Insect damage"),
    ("Next tree",): do(go_to_next_tree),
    ("row 2", "Remove"): do(remove, 2),
}


def test_taps_send_the_commands_of_the_keys(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        assert phone.content.sentence == driven.read("#sentence")
        for labels in TAPS:
            await phone.tap(*labels)

    walk = drive(SMALL, script).walk
    assert by_number(walk.asked) == list(TAPS.values())
    assert walk.subjects == [CommandSubject(12, CAPTURE)] * 3


def test_skip_at_a_finished_cluster_names_and_skips_the_next_one() -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(replace(AIM, tag_id=11, next_tag=12))
        await phone.tap("Skip")
        assert "tag 12" in phone.content.sentence
        await phone.tap("Skip")
        await driven.press("k")
        assert "tag 12" in driven.read(".box")
        await driven.press("enter")
        await driven.send(replace(AIM, tag_id=None, next_tag=None))
        await driven.press("k")
        assert phone.content.is_error
        await phone.tap("Undo")

    skip = do(skip_cluster, 12, "")
    assert drive(SMALL, script).walk.asked == [skip, skip, do(undo_move_or_edit, None)]


def test_late_taps_do_nothing_at_the_next_cluster(tmp_path: Path) -> None:
    asking = verdict(tmp_path, Status.ACCEPT, fruitlets=4)

    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        for *opening, last in TAPS:
            await driven.send(asking)
            await phone.tap(*opening)
            token = phone.tokens[last]
            await driven.send(replace(AIM, tag_id=21))
            await phone.send(Tap(token))
            assert phone.content.message == TOO_LATE

    assert not drive(SMALL, script).walk.asked


def test_confirmation_counts_once_and_only_for_the_list_that_was_shown(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        token = phone.tokens["Confirm 4 fruitlets; number 5 fell"]
        for _ in range(2):
            await phone.send(Tap(token))
        token = phone.tokens["Confirm 4 fruitlets; number 5 fell"]
        changed = verdict(tmp_path, Status.ACCEPT, fruitlets=3)
        await driven.send(with_season(changed))
        await phone.send(Tap(token))

    (request,) = drive(SMALL, script).walk.asked
    assert request.arguments[0] is confirm_list


def test_stray_touches_change_no_finished_scan(tmp_path: Path) -> None:
    """Any button that a finished scan shows is touched again and again, at the same place."""

    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(replace(cluster.state, fruitlets=cluster.state.fruitlets.conclude()))
        for label in ("Undo", "Retake", "More"):
            for _ in range(4):
                await phone.tap(label if label in phone.tokens else "Back")
        for request in driven.walk.asked:
            with suppress(CommandRefusedError):
                apply(visit, request)

    with revisited(tmp_path) as cluster:
        cluster.photograph(cluster.visit, later(ring()), TURNED)
        visit = OpenVisit(cluster.made.store, cluster.visit)
        before = visit.now.season.load_lists(TAG)
        drive(SMALL, script)
        assert visit.now.season.load_lists(TAG) == before


def test_tap_on_a_label_selects_its_fruitlet(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=3))
        update = phone.presenter.build_update()
        assert len(update.content.photos) == 1
        with patch("fieldcam.ui.views.sketch.draw_labels") as draw_labels:
            side_px = len(update.pictures[update.content.photos[0].name]())
        ring = draw_labels.call_args.args[1][2].label
        await phone.send(Tap(update.content.photos[0].token, (ring.x / side_px, ring.y / side_px)))
        assert phone.content.headline == "? NUMBER 3"

    assert not drive(SMALL, script).walk.asked


def test_pause_stops_the_preview_until_either_side_resumes() -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(AIM, live_frame(Guide.HOLD))
        aiming = phone.content
        assert aiming.is_live and aiming.gauge is not None
        await phone.tap("Pause")
        await driven.press("o", "escape")
        assert not (driven.walk.preview or phone.content.is_live)
        assert phone.content.headline == driven.read("#headline") == "○ PAUSED"
        await driven.press("slash", *"pause")
        await until(driven, "Take no photos")
        await driven.press("enter")
        await wait_until(lambda: driven.walk.preview == "automatic")

    drive(SMALL, script)


@pytest.fixture
def clock_s(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The time on the Walk screen's clock, which stands still."""
    now_s = [0.0]
    monkeypatch.setattr("fieldcam.ui.tui.screens.walk_screen.monotonic", lambda: now_s[0])
    monkeypatch.setattr("fieldcam.ui.tui.screens.walk_screen.WATCH_EVERY_S", 0.01)
    return now_s


def test_picture_that_has_stopped_is_removed_and_heard_each_time(clock_s: list[float]) -> None:
    """The walk sends nothing at all, as when its own thread hangs."""

    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        for _ in range(2):
            await driven.send(AIM, replace(live_frame(Guide.HOLD), expires_s=clock_s[0] + 2))
            assert phone.content.is_live
            clock_s[0] += 3
            await wait_until(lambda: not phone.content.is_live)
            assert (phone.content.gauge, phone.content.headline) == (None, "✗ NO PREVIEW")

    assert drive(SMALL, script).sound.played == [Tune.ERROR] * 2


def test_slow_photo_removes_the_picture_without_an_alarm(clock_s: list[float]) -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        exposing = replace(AIM, camera=CameraState.EXPOSING)
        await driven.send(exposing, replace(live_frame(Guide.HOLD), expires_s=2))
        clock_s[0] = 3
        await wait_until(lambda: not phone.content.is_live)
        await driven.send(AIM)
        assert Tune.ERROR not in driven.sound.played
        clock_s[0] = 6
        await wait_until(lambda: phone.content.headline == "✗ NO PREVIEW")

    drive(SMALL, script)


def test_pause_moves_no_button_under_the_finger(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        for state in AIM, verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED):
            await driven.send(state)
            position = list(phone.tokens).index("Pause")
            await phone.tap("Pause")
            assert list(phone.tokens)[position] == "Resume"
            await phone.tap("Resume")

    drive(SMALL, script)


def test_discarded_photo_is_not_offered_and_a_prompt_hides_no_error(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(replace(AIM, shown=shown_with(tmp_path, is_discarded=True)))
        assert not phone.content.photos
        await phone.tap("More", "Count")
        await driven.send(CorruptionFound("A photo is corrupted."))
        assert phone.content.choices and phone.content.message == "A photo is corrupted."

    drive(SMALL, script)


def test_button_without_a_command_is_off_and_keeps_its_place() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(AIM, tag_id=None, next_tag=None, has_other_visit=True))
        phone = Phone(driven)
        assert phone.tokens["Retake"] == phone.tokens["Skip"] == "" and phone.tokens["Note"]

    drive(SMALL, script)


def test_other_screens_take_no_taps_but_errors_still_show() -> None:
    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(AIM, StorageFailed(StorageFullError("Only 3 MB are free.")))
        for key in "oq":
            await driven.press(key)
            assert not phone.tokens
            assert phone.content.is_error and "Only 3 MB" in phone.content.message

    drive(SMALL, script)


def test_hints_name_the_buttons_of_the_page_and_leave_other_text_alone() -> None:
    cause = 'The camera "Press R" is gone.'

    async def script(driven: AppDriver) -> None:
        phone = Phone(driven)
        await driven.send(AIM)
        assert "press Space" in driven.read("#sentence") and "press Photo" in phone.content.sentence
        await driven.send(replace(AIM, camera=CameraState.LOST, camera_error=cause))
        assert phone.content.sentence.startswith(f"{cause} Press Esc on the laptop")

    drive(SMALL, script)


def test_menu_shows_a_code_that_pairs_until_switched_off(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    networks = {"127.100.100.100": "usb0", "127.100.100.101": "wlan0"}
    monkeypatch.setattr("fieldcam._util.system.list_network_addresses", lambda: networks)

    async def script(driven: AppDriver) -> None:
        viewfinder = driven.app.viewfinder = Viewfinder(driven.app, tmp_path)
        await driven.send(AIM)
        with closing(viewfinder):
            await driven.press("f9", "enter")
            lines = [line.ljust(SMALL[0]) for line in driven.text.splitlines()]
            pixels = [[cell in half for cell in line] for line in lines for half in ("▀█", "▄█")]
            screenshot = 255 * np.array(pixels, np.uint8).repeat(8, 0).repeat(8, 1)
            link = viewfinder.link
            assert link in driven.text
            for image in screenshot, QrSketch(link).render((296, 304))[0]:
                assert cv2.QRCodeDetectorAruco().detectAndDecode(image)[0] == link
            async with pair_client(link) as page:
                while (content := await page.receive()) and content.headline != "○ AIM":
                    pass
                assert driven.title == "Walk" and BrowserPairing(tmp_path).browser
                await driven.press("b", "enter")  # A presentation remote sends both.
                assert driven.title == "Walk" and not viewfinder.link
                await driven.press("f9", "down", "enter")
                assert viewfinder.link.startswith("http://127.100.100.101:")
                await driven.press("escape")  # Nobody has used that link.
                assert viewfinder.link == link
                driven.app.has_camera = False
                await driven.press("f9", "end", "enter")
            assert BrowserPairing(tmp_path).browser is None
            with pytest.raises(OSError):
                async with pair_client(link):
                    pass

    with patch("secrets.token_urlsafe", return_value="0123456789abcdefghij-_"):
        drive(SMALL, script, menu_keys={"f9": "viewfinder"})


@pytest.mark.parametrize("host", ["192.168.100.100", "[2001:db8:1111:2222:3333:4444:5555:6666]"])
def test_code_can_be_inverted_for_a_light_terminal(
    monkeypatch: pytest.MonkeyPatch, host: str
) -> None:
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    link = f"http://{host}:8765/p/0123456789abcdefghij-_"

    async def script(driven: AppDriver) -> None:
        await driven.app.push_screen(LinkDialog(lambda: link))
        await driven.press("f3")
        lines = [line.ljust(SMALL[0]) for line in driven.text.splitlines()]
        is_inked = [[cell in half for cell in line] for line in lines for half in ("▀█", "▄█")]
        screenshot = np.where(is_inked, 0, 255).astype(np.uint8).repeat(8, 0).repeat(8, 1)
        assert cv2.QRCodeDetectorAruco().detectAndDecode(screenshot)[0] == link
        assert link in driven.read("#link").replace(" ", "")

    drive(SMALL, script)


def test_one_key_opens_the_browser_while_the_walk_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened: list[str] = []
    monkeypatch.setattr("fieldcam._util.system.open_in_browser", opened.append)

    async def script(driven: AppDriver) -> None:
        viewfinder = driven.app.viewfinder = Viewfinder(driven.app, tmp_path)
        await driven.send(AIM)
        with closing(viewfinder):
            await driven.press("b")
            assert driven.title == "Walk" and driven.walk.preview == "automatic"
            (link,) = opened
            assert link.startswith(f"http://{LOOPBACK}:") and link in driven.read("#viewfinder")
            async with pair_client(link) as page:
                while (content := await page.receive()) and content.headline != "○ AIM":
                    pass
                assert content is not None

    drive(SMALL, script)


def test_walk_goes_on_whatever_fails(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        viewfinder = driven.app.viewfinder = Viewfinder(driven.app, tmp_path)
        await driven.send(AIM)
        with closing(viewfinder), socket.create_server((LOOPBACK, 0)) as taken:
            with pytest.raises(InputError):
                viewfinder.open(ListenAddress(*taken.getsockname()))
            viewfinder.open(ListenAddress("203.0.113.7", 8765))
            viewfinder.resume()
            await until(driven, "does not have the address")
            await driven.press("space")
            viewfinder.open(ListenAddress(LOOPBACK, 0))
            with patch.object(PagePresenter, "build_update", side_effect=KeyError):
                async with pair_client(viewfinder.link):
                    await until(driven, "internal error")
                    await driven.press("space")

    assert drive(SMALL, script).walk.asked == [SHOOT, SHOOT]
