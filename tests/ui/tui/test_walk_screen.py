"""The Walk screen: what it shows and plays, and the command that each key or click sends."""

import random
import re
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import cast

import pytest
from support.factories.clusters import later, ring
from support.factories.states import AIM, in_folder, live_frame, shown_with, verdict, with_step
from support.requests import SHOOT, apply, by_number, do
from support.screens import LARGE, MENU_KEYS, SMALL, AppDriver, check_golden, drive
from support.walks.revisited import LEAF, TAG, TURNED, revisited, without
from support.walks.stored import START
from textual.widgets import Input

from fieldcam.camera.autocapture.machine import PassEnded
from fieldcam.errors import CameraUnpluggedError, StorageFullError
from fieldcam.season.commands.captures import correct_tag, retake, write_note
from fieldcam.season.commands.checks import add_hidden, remove
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to_next_tree, skip_cluster, step
from fieldcam.season.commands.undo import redo, undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import (
    DataKind,
    Exposure,
    PixelFormat,
    ReasonCode,
    SavedCapture,
    Status,
    Verdict,
)
from fieldcam.types.aiming import Guide, LiveRing
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.types.state import CameraState
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.terminal.keys import join_shutter_keys
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText
from fieldcam.ui.tui.widgets.scan import FruitletTable
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.check_text import format_tally
from fieldcam.ui.views.walk import WalkView
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.messages import (
    ApprovalRequested,
    CameraFailed,
    CameraReady,
    Done,
    Refused,
    Saved,
    StorageFailed,
)

pytestmark = pytest.mark.integration
SAVED = SavedCapture("capture", Path("l"), Path("r"), Exposure(PixelFormat.RGB8, START))


def test_top_bar_names_only_what_is_unusual() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(in_folder(AIM, kind=DataKind.FIELD))
        assert driven.read("TopBar") == "North May 23 Tree 1 Tag 12 2 left 14:32"
        await driven.send(replace(AIM, free_bytes=999_400_000, failed=1))
        assert all(each in driven.read("TopBar") for each in ("DEMO", "999 MB free", "1 failed"))

    drive(SMALL, script)


KEYS = {
    "space": SHOOT,
    "r": do(retake),
    "backspace": do(retake),
    "ctrl+y": do(redo),
    "down n": do(remove, 1),
    "k enter": do(skip_cluster, 12, ""),
    "u": do(undo_last),
    "comma": do(step, -1),
    "full_stop": do(step, 1),
    "x": do(go_to_next_tree),
}


@pytest.mark.parametrize("has_caps_lock", [False, True])
def test_each_key_sends_one_command(tmp_path: Path, has_caps_lock: bool) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        for key in " ".join(KEYS).split():
            is_letter = len(key) == 1 and key not in MENU_KEYS
            await driven.press(key.upper() if has_caps_lock and is_letter else key)

    assert by_number(drive(SMALL, script).walk.asked) == list(KEYS.values())


def test_arrow_keys_select_the_fruitlet_to_mark(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press(
            "n", "down", "down", "n", "n", "down", "n", "up", "n", "up", "escape", "n"
        )

    asked = drive(SMALL, script).walk.asked
    assert by_number(asked) == [do(remove, 2), do(remove, 1), do(remove, 5)]


def test_bounced_keys_add_one_hidden_fruitlet(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.ui.tui.screens.check_screen.monotonic", lambda: 100.0)

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        await driven.press("n", "n", "y", "y")
        assert [request.arguments[0] for request in driven.walk.asked] == [add_hidden]

    drive(SMALL, script)


def test_bounced_key_counts_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = [100.0]
    monkeypatch.setattr("fieldcam.ui.tui.screens.check_screen.monotonic", lambda: now_s[0])

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        for pause_s, count in ((0.0, 1), (0.1, 1), (2.0, 2)):
            now_s[0] += pause_s
            await driven.press("y")
            assert len(driven.walk.asked) == count

    drive(SMALL, script)


def test_note_and_tag_can_be_typed(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press("l", *"a", "space", *"leaf", "enter")
        await driven.press("t", *"2x1", "enter")
        await driven.press("t", "5", "escape")
        assert not driven.app.screen.query(Input)

    assert drive(SMALL, script).walk.asked == [do(write_note, "a leaf"), do(correct_tag, 21)]


def test_corrections_need_a_photo() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("t", "enter", "r", "n", "c", "z", "y")
        assert driven.title == "Walk"

    assert not drive(SMALL, script).walk.asked


def test_confirmation_ignores_keys_meant_for_walk() -> None:
    """Pressing Enter twice or Space once too often never accepts an unseen capture."""
    insisted: list[str] = []
    question = ApprovalRequested("Keep it anyway?", lambda: insisted.append("yes"))

    async def script(driven: AppDriver) -> None:
        for answer in ("Y", "n", "u", "escape"):
            await driven.send(AIM, question)
            for key in ("k", "x", "r", "backspace"):
                await driven.press(key)
                assert "Keep it anyway?" in driven.text
            await driven.press(answer)
            assert "Keep it" not in driven.text
        assert driven.read("#message") == "Canceled."

    assert drive(SMALL, script).walk.asked == []
    assert insisted == ["yes"]


def test_confirmation_can_be_answered_by_mouse() -> None:
    insisted: list[str] = []

    async def script(driven: AppDriver) -> None:
        for button in range(2):
            await driven.send(AIM, ApprovalRequested("Keep it?", lambda: insisted.append("yes")))
            await driven.pilot.click(driven.app.screen.query(BigButton)[button])
            await driven.settle()
            assert "Keep it?" not in driven.text

    drive(SMALL, script)
    assert insisted == ["yes"]


def test_confirmation_closes_when_verdict_arrives(tmp_path: Path) -> None:
    question = ApprovalRequested("This photo has no verdict. Keep it anyway?", lambda: None)

    async def script(driven: AppDriver) -> None:
        saved = replace(AIM, shown=shown_with(tmp_path))
        await driven.send(saved, question, saved)
        assert "Keep it anyway?" in driven.text
        await driven.send(verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED))
        assert "Keep it anyway?" not in driven.text
        assert "The action was canceled because the photo's status changed." in driven.text

    drive(SMALL, script)


def test_not_saved_warning_stays_until_next_save() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(StorageFailed(StorageFullError("Only 3 MB are free.")), AIM)
        await driven.send(VerdictReady(SAVED, 11, Verdict(Status.ACCEPT), 400.0), AIM)
        assert "NOT SAVED" in driven.text and "Only 3 MB are free." in driven.text
        await driven.send(Saved(SAVED, 12, 12.0), AIM)
        assert "NOT SAVED" not in driven.text

    assert set(drive(SMALL, script).sound.played) == {Tune.ERROR, Tune.PHOTO}


def test_not_saved_warning_outlasts_its_pass_and_a_refusal() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, StorageFailed(StorageFullError("Only 3 MB are free.")))
        for event in PassEnded(12, 2, False), Refused("There is nothing to undo."):
            await driven.send(event)
            assert "NOT SAVED" in driven.text

    drive(SMALL, script)


def test_each_loss_of_the_camera_is_shown_and_sounded() -> None:
    error = CameraUnpluggedError("No camera answers.", "Plug it in.")
    lost = replace(AIM, camera=CameraState.LOST, camera_error=str(error))

    async def script(driven: AppDriver) -> None:
        for _ in range(2):
            await driven.send(AIM, live_frame(Guide.HOLD))
            assert "Live" in driven.text
            await driven.send(CameraFailed(error, lost=True), lost, lost)
            assert str(error) in driven.read("#sentence") and "Live" not in driven.text
            await driven.send(CameraReady(missed="It was unplugged."))
            assert "The last photo was not taken: It was unplugged." in driven.text

    assert drive(SMALL, script).sound.played == [Tune.ERROR] * 2


def test_late_keys_do_not_close_another_screen() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.pilot.press("question_mark", *"zzz")
        await driven.settle()
        assert isinstance(driven.app.screen, WalkScreen)
        await driven.press("question_mark")
        await driven.pilot.click("#keys", times=2)
        await driven.settle()
        assert isinstance(driven.app.screen, WalkScreen)

    drive(SMALL, script)


def test_ctrl_c_shows_the_quit_key() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for keys in ("", *"olvgi"):
            await driven.press("escape", *keys, "ctrl+c")
            assert "Press Q to quit" in driven.text and not driven.app.screen.query("Toast")

    drive(SMALL, script)


def test_digits_typed_into_a_question_beep(monkeypatch: pytest.MonkeyPatch) -> None:
    async def script(driven: AppDriver) -> None:
        beeps: list[None] = []
        await driven.send(AIM)
        monkeypatch.setattr(driven.app, "bell", lambda: beeps.append(None))
        await driven.press("q", "1", "full_stop", "5")
        assert len(beeps) == 2

    drive(SMALL, script)


def test_covered_screen_does_not_repaint_the_top_one(monkeypatch: pytest.MonkeyPatch) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        walk_screen = driven.app.screen
        await driven.press("i")
        repaints: list[object] = []
        with monkeypatch.context() as patch:
            patch.setattr(driven.app.screen, "refresh", lambda *_, **__: repaints.append(None))
            walk_screen.query_one("#message", PlainText).update("changed while covered")
            await driven.settle()
        assert not repaints
        driven.app.pop_screen()
        await driven.settle()
        assert "changed while covered" in driven.text

    drive(SMALL, script)


def test_each_cue_sounds_once_unless_muted(tmp_path: Path) -> None:
    asking, done = (verdict(tmp_path, Status.ACCEPT, fruitlets=count) for count in (4, 5))
    left = with_step(asking, NextStep.LEFT)

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for guide in (Guide.CLOSER, Guide.CLOSER, Guide.HOLD, Guide.MOVE):
            await driven.send(live_frame(guide))
        await driven.send(Saved(SAVED, 12, 9.0), left, live_frame(Guide.MOVE), left)
        await driven.press("f9")
        await driven.send(Saved(SAVED, 12, 9.0), asking)
        await driven.press("f9")
        await driven.send(done, done)

    assert drive(SMALL, script).sound.played == [Tune.CLOSER, Tune.PHOTO, Tune.LEFT, Tune.DONE]


def test_live_preview_runs_only_while_the_screen_is_on_top() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for key in ("question_mark", "o", "k"):
            before = driven.walk.preview
            await driven.press(key)
            assert (before, driven.walk.preview) == ("automatic", None)
            await driven.send(live_frame(Guide.CLOSER))
            await driven.press("escape")

    assert not drive(SMALL, script).sound.played


def test_switches_are_remembered() -> None:
    found: list[object] = []

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, Saved(SAVED, 12, 9.0))
        found.append((driven.walk.preview, driven.app.theme, bool(driven.sound.played)))
        await driven.press("a", "d", "f9")
        assert driven.walk.preview == ("automatic" if len(found) == 2 else "manual")

    for _ in range(3):
        drive(SMALL, script)
    default = "automatic", "fieldcam-dark", True
    assert found == [default, ("manual", "fieldcam-light", False), default]


@pytest.mark.parametrize("style", [ImageStyle.BLOCKS, ImageStyle.KITTY], ids=["mosaic", "photo"])
def test_live_picture_has_rings_and_the_last_visit(tmp_path: Path, style: ImageStyle) -> None:
    async def script(driven: AppDriver) -> None:
        frame = live_frame(Guide.MOVE, TAG)
        rings = LiveRing(1, (300.0, 220.0), 16.0, 9.94), LiveRing(3, (350.0, 260.0), 14.0, None)
        cue = replace(frame.cue, seen=replace(frame.cue.seen, rings=rings))
        await driven.send(state, replace(frame, cue=cue))
        if style is ImageStyle.BLOCKS:
            check_golden("walk-live-120x36", driven.text)
        drawn = [placed.ring for placed in driven.get_drawn("#main").placed]
        assert [(mark.text, mark.is_dashed) for mark in drawn] == [("9.9", False), ("?", True)]
        await driven.send(replace(AIM, season=state.season, tag_id=21))
        assert "Last visit" not in driven.text

    with revisited(tmp_path) as cluster:
        cluster.photograph(cluster.visit, without(later(ring())), LEAF)
        state = cluster.state
        drive(LARGE, script, Appearance(style))


def get_table(driven: AppDriver) -> FruitletTable:
    return next(
        table for table in driven.app.screen.query(FruitletTable) if table in driven.visible
    )


@pytest.mark.parametrize("seed", [1, 2])
def test_count_in_the_band_agrees_with_the_rows(tmp_path: Path, seed: int) -> None:
    """Random views, answers, clicks and undos go through the screen, the session and the store."""
    rng, tallies = random.Random(seed), set[str]()

    async def take_step(driven: AppDriver, step: str) -> None:
        if step == "view":
            pose = replace(rng.choice([LEAF, TURNED]), orbit_deg=rng.choice([-30, 0, 30]))
            cluster.photograph(cluster.visit, rng.sample(list(later(ring())), 4), pose)
        elif step == "click":
            await driven.click(get_table(driven), (3, rng.randint(2, 7)))
        else:
            await driven.press(*step.split())
        while driven.walk.asked:
            with suppress(CommandRefusedError):
                apply(view, driven.walk.asked.pop(0), is_approved=True)

    async def script(driven: AppDriver) -> None:
        steps = ["view", "view", "click", "c y", "c n y", "c down n", "c n", "r", "u", "u"] * 2
        for each in ("view", *rng.sample(steps, len(steps))):
            await take_step(driven, each)
            await driven.send(state := view.build_state())
            while cast(WalkScreen, driven.app.screen).check.is_busy:
                await driven.press("escape")
            rows = re.findall(  # Large digits have their unit beside them.
                r"(\d+ \d+\.\d|(?<!# )mm(?!/)|\N{EN DASH} fallen|\N{EN DASH})",
                driven.read(f"#{get_table(driven).id}"),
            )
            sized = sum("\N{EN DASH}" not in row for row in rows)
            on_tree = sum("fallen" not in row for row in rows)
            assert len(rows) == len(state.fruitlets.fruitlets)
            tallies.add(tally := re.sub(r"(\d+) sized", r"\1 of \1", driven.read("#tally")))
            assert tally == (f"{sized} of {on_tree}" if state.fruitlets.used else "")

    with revisited(tmp_path) as cluster:
        view = OpenVisit(cluster.made.store, cluster.visit)
        drive(SMALL, script)
    assert len(tallies) > 2


def test_remote_control_key_can_be_learned(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FIELDCAM_SHUTTER_KEYS", "f5, f6, escape")
    assert set(join_shutter_keys("z").split(",")) >= {"space", "pagedown", "f5", "f6", "z"}
    assert "escape" not in join_shutter_keys()

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("f5", "z")
        for learned in ("z", "escape"):
            driven.app.action_learn_key()
            await driven.settle()
            assert "Press the button on the remote." in driven.text
            await driven.press(learned)
        assert "Set FIELDCAM_SHUTTER_KEYS=z to keep it" in driven.text
        await driven.press("z", "f6", "space")

    assert drive(SMALL, script).walk.asked == [SHOOT] * 4


def test_full_count_is_provisional_until_the_scan_is_done(tmp_path: Path) -> None:
    with revisited(tmp_path) as cluster:
        cluster.photograph(cluster.visit, later(ring()), TURNED)
        listed = cluster.state.fruitlets
    assert format_tally(replace(listed, next_step=NextStep.LEFT)) == "6 sized"
    assert format_tally(replace(listed, next_step=NextStep.DONE)) == "6 of 6"


def test_full_count_is_provisional_while_views_are_to_come(tmp_path: Path) -> None:
    done = verdict(tmp_path, Status.ACCEPT)
    with revisited(tmp_path / "data") as cluster:
        cluster.photograph(cluster.visit, later(ring()), TURNED)
        cluster.made.take(cluster.visit, TAG, view=2)
        waiting = replace(cluster.state, fruitlets=done.fruitlets)

    async def script(driven: AppDriver) -> None:
        await driven.send(done)
        assert driven.read("#tally") == "5 of 5"
        await driven.send(waiting)
        assert driven.read("#tally") == "5 sized"
        await driven.send(done, live_frame(Guide.CIRCLE))
        assert driven.read("#tally") == "5 sized"

    drive(SMALL, script)


def test_message_of_a_command_that_moves_stays_until_the_next_move() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, Done("Undone: the skip on tag 11."), replace(AIM, tag_id=11))
        assert "Undone" in driven.read("#message")
        await driven.send(AIM)
        assert driven.read("#message") == ""

    drive(SMALL, script)


def test_earlier_photo_is_not_denied_while_it_is_loading() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        assert "no earlier photo" in driven.text
        listed = replace(AIM.fruitlets, compared_with=AIM.day - timedelta(days=4))
        await driven.send(replace(AIM, fruitlets=listed))
        assert "no earlier" not in driven.text

    drive(LARGE, script)


def test_last_photo_is_not_promised_while_it_is_being_measured(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, live_frame())
        assert "will appear" in driven.text
        await driven.send(replace(AIM, shown=shown_with(tmp_path)), live_frame())
        assert "will appear" not in driven.text and "being measured" in driven.text

    drive(LARGE, script)


@pytest.mark.parametrize(("guide", "is_due"), [(Guide.FIND_TAG, True), (Guide.HOLD, False)])
def test_check_stays_while_the_camera_points_at_no_tag(
    tmp_path: Path, guide: Guide, is_due: bool
) -> None:
    state = verdict(tmp_path, Status.ACCEPT, fruitlets=4)
    assert WalkView(state, live_frame(guide)).is_check_due is is_due
