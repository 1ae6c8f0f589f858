"""The screens' text at two terminal sizes, and the command that each key sends."""

import re
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, ROUTE, shown_with, verdict
from support.screens import SMALL, AppDriver, at_both_sizes, check_golden, drive
from textual.widgets import Input

from fieldcam.errors import CameraUnpluggedError, StorageFullError
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.tui.sound import Tune
from fieldcam.tui.text.notices import to_notice
from fieldcam.tui.widgets.basic import BigButton, PlainText
from fieldcam.types import (
    Action,
    Answer,
    ClusterState,
    ReasonCode,
    SavedCapture,
    Status,
    Verdict,
)
from fieldcam.types.commands import (
    AddByHand,
    CorrectTag,
    FinishScan,
    GoTo,
    MarkMissing,
    NextTree,
    Retake,
    Shoot,
    SkipCluster,
    Step,
    Strike,
    SwitchTarget,
    UndoLast,
    WriteNote,
)
from fieldcam.types.events import (
    CameraFailed,
    ConfirmationRequested,
    Done,
    LiveEvent,
    Refused,
    Saved,
    StorageFailed,
    VerdictReady,
)
from fieldcam.types.scans import NextStep
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState, WalkState

SAVED = SavedCapture("capture", Path("l"), Path("r"), Path("d"))


def screens_of(size: tuple[int, int], *states: WalkState) -> list[str]:
    """Return the screen's text for each state in sequence."""
    shown: list[str] = []

    async def script(driven: AppDriver) -> None:
        for state in states:
            await driven.send(state)
            shown.append(driven.text)

    drive(size, script)
    return shown


def screen_of(size: tuple[int, int], *reported: LiveEvent | WalkState, keys: str = "") -> str:
    """Return the screen's text after the given events and keys."""
    shown: list[str] = []

    async def script(driven: AppDriver) -> None:
        await driven.send(*reported)
        await driven.press(*keys.split())
        shown.append(driven.text)

    drive(size, script)
    return shown[0]


@at_both_sizes
def test_walk_screen(size: tuple[int, int], tmp_path: Path) -> None:
    states = {
        "done": verdict(tmp_path, Status.ACCEPT),
        "confirm": verdict(tmp_path, Status.ACCEPT, fruitlets=3),
        "retake": verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED),
    }
    for name, text in zip(states, screens_of(size, *states.values()), strict=True):
        check_golden(f"walk-{name}-{size[0]}x{size[1]}", text)


@at_both_sizes
def test_route_screen(size: tuple[int, int]) -> None:
    check_golden(f"route-{size[0]}x{size[1]}", screen_of(size, AIM, keys="o"))


@at_both_sizes
def test_help_screen(size: tuple[int, int]) -> None:
    text = screen_of(size, AIM, keys="question_mark")
    assert "Press any key to close this page." in text and "SIMULATED" in text


@at_both_sizes
def test_log_screen(size: tuple[int, int]) -> None:
    text = screen_of(size, Done("Tag 11 accepted."), Refused("Not now."), AIM, keys="l")
    assert re.search(r"\d\d:\d\d:\d\d  Tag 11 accepted\.\n \d\d:\d\d:\d\d  Not now\.", text)
    assert "SIMULATED" in text and "analysis starting" in text


@at_both_sizes
def test_states_without_a_verdict(size: tuple[int, int], tmp_path: Path) -> None:
    saved = replace(AIM, shown=shown_with(tmp_path), waiting=1)
    phrase = {
        "Aim at tag 12 and press Space. It had 5 fruitlets on the last visit.": AIM,
        "Hold still while tag 12 is photographed.": replace(AIM, camera=CameraState.EXPOSING),
        "The camera is not responding": replace(AIM, camera=CameraState.LOST),
        "Skipped: tag 22. Press O to go there": replace(
            AIM, tag_id=None, next_tag=None, progress=None
        ),
        "saved and is being analyzed": saved,
        "The analysis has stopped. Press I, then R to restart it. It died.": replace(
            saved, analysis=AnalysisStatus(AnalysisState.STOPPED, last_error="It died.")
        ),
        "The photo is saved and will be analyzed after a restart. You can move on": replace(
            saved, analysis=AnalysisStatus(AnalysisState.RESTARTING)
        ),
        "1 pending, analysis off": replace(
            AIM, waiting=1, analysis=AnalysisStatus(AnalysisState.STOPPED)
        ),
        "1 skipped  1 failed  next 21": replace(AIM, failed=1),
        "Analysis failed: It hung. Press I, then R to try again.": replace(
            AIM, shown=shown_with(tmp_path, failure="It hung.")
        ),
        "Tag 12 is finished.": decided(tmp_path, Action.ACCEPT),
        "Press Space to take the photo again": decided(tmp_path, Action.RETAKE),
    }
    for expected, text in zip(phrase, screens_of(size, *phrase.values()), strict=True):
        assert expected in text


def make_finished_state(*states: ClusterState) -> WalkState:
    """Return a state with no cluster due and the route's clusters in the given states."""
    pairs = zip(ROUTE.stops, states, strict=True)
    stops = tuple(replace(stop, state=state) for stop, state in pairs)
    route = replace(ROUTE, stops=stops)
    return replace(AIM, tag_id=None, next_tag=None, progress=None, route=route)


@at_both_sizes
def test_all_done_only_if_nothing_was_skipped(size: tuple[int, int]) -> None:
    done, skipped = ClusterState.ACCEPTED, ClusterState.SKIPPED
    undecided = ClusterState.UNDECIDED
    left_out, kept, not_decided = screens_of(
        size,
        make_finished_state(done, skipped, done, done),
        make_finished_state(*[done] * 4),
        make_finished_state(skipped, undecided, skipped, done),
    )
    assert (
        "Skipped: tag 12. Press O to go there." in left_out and "3/4 taken, 1 skipped" in left_out
    )
    assert "No cluster is left on this route." in kept and "4/4 taken" in kept
    assert "skipped" not in kept
    assert "Skipped: tags 11, 21. Unfinished: tag 12." in not_decided
    assert "2/4 taken, 2 skipped" in not_decided


def decided(folder: Path, action: Action) -> WalkState:
    return replace(AIM, shown=shown_with(folder, action=action))


def test_tag_warnings_are_shown(tmp_path: Path) -> None:
    wrong = verdict(tmp_path, Status.RETAKE, ReasonCode.WRONG_TAG)
    text = screen_of(SMALL, replace(wrong, warnings=("Tag 11 is already done.",)))
    assert "It is wrong_tag. Tag 11 is already done." in text
    assert "tag BAD" in text and "depth good" in text


def test_real_data_has_no_simulated_label() -> None:
    assert "SIMULATED" not in screen_of(SMALL, replace(AIM, simulated=False))


@pytest.mark.parametrize(
    ("free_bytes", "shown"),
    [
        (72_000_000_000, "72 GB free"),
        (1_000_000_000, "1 GB free"),
        (999_400_000, "999 MB free"),
        (0, "0 MB"),
    ],
)
def test_low_disk_space_is_shown_in_megabytes(free_bytes: int, shown: str) -> None:
    assert shown in screen_of(SMALL, replace(AIM, free_bytes=free_bytes))


@pytest.mark.parametrize("size", [(40, 10), (79, 24), (80, 23)])
def test_too_small_window_shows_a_message(size: tuple[int, int]) -> None:
    text = " ".join(screen_of(size, AIM).split())
    assert text == f"fieldcam needs a window of 80x24, but this one is {size[0]}x{size[1]}."


def test_window_can_be_resized() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.pilot.resize_terminal(40, 10)
        await driven.settle()
        assert "needs a window" in driven.text
        await driven.pilot.resize_terminal(120, 40)
        await driven.settle()
        assert "and press Space" in driven.text

    drive(SMALL, script)


@pytest.mark.integration
@pytest.mark.parametrize("opened", [(), ("v", "t"), ("a",), ("o",), ("b", "g")])
def test_keys_are_ignored_while_window_is_too_small(
    tmp_path: Path, opened: tuple[str, ...]
) -> None:
    keys = ("v", "b", "g", "t", "o", "a", "V", "0", "1", "pageup", "escape", "ctrl+p")

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press(*opened)
        screens = list(driven.app.screen_stack)
        await driven.pilot.resize_terminal(60, 15)
        await driven.settle()
        await driven.pilot.press(*" ".join(KEYS).split(), *keys)
        await driven.settle()
        assert driven.app.screen_stack == screens
        assert "needs a window of 80x24" in driven.text
        await driven.press("question_mark")
        assert driven.app.screen_stack != screens
        await driven.press("x")
        await driven.pilot.resize_terminal(80, 24)
        await driven.settle()
        assert driven.walk.asked == []
        await driven.press("escape", "escape", "space")
        assert "needs a window" not in driven.text

    assert drive(SMALL, script).walk.asked == [Shoot()]


KEYS = {
    "space": Shoot(),
    "enter": FinishScan(),
    "r": Retake(),
    "backspace": Retake(),
    "plus": AddByHand("capture"),
    "f": MarkMissing(Answer.FALLEN),
    "h": MarkMissing(Answer.HIDDEN),
    "c": SwitchTarget(),
    "x": Strike(1),
    "k enter": SkipCluster(),
    "u": UndoLast(),
    "left": Step(-1),
    "right": Step(1),
    "w": NextTree(),
}


def test_each_key_sends_one_command(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        for key in KEYS:
            await driven.press(*key.split())

    assert drive(SMALL, script).walk.asked == list(KEYS.values())


def test_arrow_keys_select_the_fruitlet_to_mark(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press("down", "down", "x", "up", "x", "up", "up", "x")

    asked = drive(SMALL, script).walk.asked
    assert asked == [Strike(3), Strike(2), Strike(5)]


@pytest.mark.integration
def test_note_and_tag_can_be_typed(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press("n", *"a", "space", *"leaf", "enter")
        await driven.press("t", *"2x1", "enter")
        await driven.press("t", "5", "escape")
        assert not driven.app.screen.query(Input)

    assert drive(SMALL, script).walk.asked == [WriteNote("a leaf"), CorrectTag(21)]


@pytest.mark.integration
def test_preset_note_takes_one_key(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "fieldcam").mkdir()
    (tmp_path / "fieldcam" / "notes.txt").write_text("Hail\nBirds\n")

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press("n")
        assert "2  Birds" in driven.text
        await driven.press("2")
        assert not driven.app.screen.query(Input)
        await driven.press("n", "space", *"2", "space", *"webs", "enter")

    assert drive(SMALL, script).walk.asked == [WriteNote("Birds"), WriteNote("2 webs")]


def test_tag_correction_needs_capture() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("t")
        assert "This cluster has no photo yet." in driven.text
        assert not driven.app.screen.query(Input)

    drive(SMALL, script)


@at_both_sizes
def test_big_buttons_send_the_same_commands_as_their_keys(
    size: tuple[int, int], tmp_path: Path
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        for action in ("shoot", "finish", "retake"):
            button = driven.app.screen.query_one(f"#do-{action}")
            assert button.size.height == 3
            await driven.pilot.click(f"#do-{action}")
        fewer = verdict(tmp_path, Status.ACCEPT, fruitlets=3)
        await driven.send(fewer)
        await driven.pilot.click("#do-hidden")
        await driven.settle()

    asked = drive(size, script).walk.asked
    assert asked == [Shoot(), FinishScan(), Retake(), MarkMissing(Answer.HIDDEN, 4)]


@pytest.mark.integration
def test_confirmation_ignores_keys_meant_for_walk() -> None:
    """Pressing Enter twice or Space once too often never accepts an unseen capture."""
    insisted: list[str] = []
    doubt = ConfirmationRequested("Keep it anyway?", lambda: insisted.append("yes"))

    async def script(driven: AppDriver) -> None:
        for answer in ("y", "Y", "n", "escape"):
            await driven.send(AIM, doubt)
            for key in ("enter", "space", "r", "backspace"):
                await driven.press(key)
                assert "Keep it anyway?" in driven.text
            await driven.press(answer)
            assert "Keep it" not in driven.text

    assert drive(SMALL, script).walk.asked == []
    assert insisted == ["yes", "yes"]


@pytest.mark.integration
def test_confirmation_can_be_answered_by_mouse() -> None:
    insisted: list[str] = []

    async def script(driven: AppDriver) -> None:
        for button in range(2):
            await driven.send(
                AIM, ConfirmationRequested("Keep it?", lambda: insisted.append("yes"))
            )
            await driven.pilot.click(driven.app.screen.query(BigButton)[button])
            await driven.settle()
            assert "Keep it?" not in driven.text

    drive(SMALL, script)
    assert insisted == ["yes"]


def test_confirmation_closes_when_verdict_arrives(tmp_path: Path) -> None:
    doubt = ConfirmationRequested("This photo has no verdict. Keep it anyway?", lambda: None)

    async def script(driven: AppDriver) -> None:
        saved = replace(AIM, shown=shown_with(tmp_path))
        await driven.send(saved, doubt, saved)
        assert "Keep it anyway?" in driven.text
        await driven.send(verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED))
        assert "Keep it anyway?" not in driven.text
        assert "The action was canceled because the photo's status changed." in driven.text

    drive(SMALL, script)


def test_declined_confirmation_is_reported() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, ConfirmationRequested("Keep it?", lambda: None))
        await driven.press("escape")
        assert "Canceled." in driven.text

    drive(SMALL, script)


def test_verdict_of_earlier_capture_is_labeled(tmp_path: Path) -> None:
    state = replace(AIM, shown=shown_with(tmp_path))
    earlier = replace(SAVED, key="earlier")
    found = Verdict(Status.RETAKE)

    def describe(of: SavedCapture) -> str:
        notice = to_notice(VerdictReady(of, 12, found, 6400.0, NextStep.RETAKE), state)
        return "" if notice is None else notice.text

    assert describe(earlier) == "An earlier photo of tag 12: photo RETAKE (6.4 s)."
    assert describe(SAVED) == "Tag 12: RETAKE (6.4 s)."


def test_route_screen_jumps_to_any_cluster() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("o", "down", "enter")
        assert "and press Space" in driven.text

    assert drive(SMALL, script).walk.asked == [GoTo(22)]


@pytest.mark.integration
def test_route_has_a_cursor_even_if_no_cluster_is_due() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(make_finished_state(*[ClusterState.ACCEPTED] * 4))
        await driven.press("o", "enter", "o", "down", "enter", "o", "left", "enter")
        assert "There is no cluster here. Select one with the arrow keys." in driven.text
        assert "cluster 1" in driven.text

    assert drive(SMALL, script).walk.asked == [GoTo(11), GoTo(21)]


@pytest.mark.parametrize(
    "answer",
    [
        Done("Shown earlier."),
        Refused("Shown earlier."),
        StorageFailed(StorageFullError("Shown earlier.")),
    ],
)
def test_last_verdict_is_shown_with_key_response(answer: LiveEvent) -> None:
    async def script(driven: AppDriver) -> None:
        verdicts = (VerdictReady(SAVED, tag, Verdict(Status.RETAKE), 400.0) for tag in (10, 11))
        await driven.send(AIM, answer, *verdicts, AIM)
        assert "Shown earlier. Tag 11: photo RETAKE (0.4 s)." in driven.text

    drive(SMALL, script)


def test_not_saved_warning_stays_until_next_save() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(StorageFailed(StorageFullError("Only 3 MB are free.")), AIM)
        assert "NOT SAVED: Only 3 MB are free." in driven.text
        await driven.send(AIM)
        assert "NOT SAVED" in driven.text
        await driven.send(Saved(SAVED, 12, 12.0), AIM)
        assert "NOT SAVED" not in driven.text

    assert drive(SMALL, script).sound.played == [Tune.BAD]


def test_camera_error_is_shown_and_sounded() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(CameraFailed(CameraUnpluggedError("No camera answers.", "Plug it in.")))
        assert "No camera answers. Plug it in." in driven.text

    assert drive(SMALL, script).sound.played == [Tune.BAD]


@pytest.mark.integration
def test_one_key_toggles_day_and_night_themes() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("d")
        assert driven.app.theme == "fieldcam-light"
        await driven.press("d")
        assert driven.app.theme == "fieldcam-dark"

    drive(SMALL, script)


def test_sizes_are_shown_without_image(tmp_path: Path) -> None:
    state = verdict(tmp_path, Status.ACCEPT)
    (tmp_path / "left.pgm").unlink()
    assert "5 of 5 sized" in screen_of(SMALL, state)


@pytest.mark.parametrize("keys", [("question_mark", "z", "z"), ("question_mark", "z", "z", "z")])
def test_late_keys_do_not_close_another_screen(keys: tuple[str, ...]) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.pilot.press(*keys)
        await driven.settle()
        assert isinstance(driven.app.screen, WalkScreen)
        await driven.press("question_mark")
        await driven.pilot.click("#keys", times=2)
        await driven.settle()
        assert isinstance(driven.app.screen, WalkScreen)

    drive(SMALL, script)


@pytest.mark.integration
@pytest.mark.parametrize("keys", ["", "o", "l", "a", "v", "b", "i"])
def test_ctrl_c_shows_the_quit_key(keys: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press(*keys, "ctrl+c")
        assert "Press Q to quit" in driven.text
        assert not driven.app.screen.query("Toast")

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
        await driven.press("l")
        repaints: list[object] = []
        with monkeypatch.context() as patch:
            patch.setattr(driven.app.screen, "refresh", lambda *_, **__: repaints.append(None))
            walk_screen.query_one("#progress", PlainText).update("changed while covered")
            await driven.settle()
        assert not repaints
        driven.app.pop_screen()
        await driven.settle()
        assert "changed while covered" in driven.text

    drive(SMALL, script)


def test_letter_keys_work_with_caps_lock() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("F", "H", "U")
        assert driven.walk.asked == [
            MarkMissing(Answer.FALLEN, 1),
            MarkMissing(Answer.HIDDEN, 1),
            UndoLast(),
        ]

    drive(SMALL, script)


@pytest.mark.integration
def test_screen_styles_do_not_leak(tmp_path: Path) -> None:
    """Textual keeps each opened screen's styles and applies them to all later screens."""
    state = verdict(tmp_path, Status.ACCEPT)
    screens = ("a", "o", "l", "v", "question_mark")

    def shown_in(order: Iterable[str]) -> dict[str, str]:
        shown: dict[str, str] = {}

        async def script(driven: AppDriver) -> None:
            await driven.send(state)
            for key in order:
                await driven.press(key)
                shown[key] = driven.text
                await driven.press("escape")

        drive(SMALL, script)
        return shown

    assert shown_in(screens) == shown_in(reversed(screens))
