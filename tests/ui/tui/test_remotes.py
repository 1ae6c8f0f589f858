"""Presenters and Bluetooth shutters, whose buttons bounce, repeat and send unexpected keys."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, verdict
from support.requests import SHOOT, do
from support.screens import SMALL, AppDriver, drive
from textual.events import Key

from fieldcam.season.commands.navigation import go_to_next_tree
from fieldcam.types import Status
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.walk import WalkQuestion
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.views.band import Tune
from fieldcam.workflows.walk.messages import ApprovalRequested

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("key", ["pageup", "raise_volume", "space"])
@pytest.mark.parametrize(
    ("times_s", "presses"),
    [((0, 0.06), 1), ((0, 0.66, *(0.7 + n / 25 for n in range(30))), 1), ((0, 1), 2)],
    ids=["bounce", "held", "twice"],
)
def test_one_press_does_one_thing(key: str, times_s: tuple[float, ...], presses: int) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(FieldcamApp, "is_headless", False)
            for time_s in times_s:
                (event := Key(key, None)).time = time_s
                await driven.app.on_event(event)
        await driven.settle()

    assert drive(SMALL, script).walk.asked == [SHOOT] * presses


@pytest.mark.parametrize("key", ["pagedown", "enter", None])
def test_question_is_heard_and_ends_with_a_button_or_the_next_tag(key: str | None) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, ApprovalRequested("Add another photo?", pytest.fail))
        assert isinstance(driven.app.screen, WalkQuestion) and driven.walk.preview == "automatic"
        await (driven.press(key) if key else driven.send(replace(AIM, tag_id=13)))
        assert isinstance(driven.app.screen, WalkScreen)

    driven = drive(SMALL, script)
    assert driven.sound.played == [Tune.QUESTION] and not driven.walk.asked


def test_other_buttons_do_nothing_and_the_menu_finds_the_next_tree(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        screen = driven.app.screen
        assert isinstance(screen, WalkScreen)
        await driven.press("b", "w", "full_stop", "f5")
        assert not screen.check.is_busy
        await driven.press("escape", "tab", "left", "right", "up")  # Esc puts the check away.
        assert driven.app.screen is screen and not driven.walk.asked
        await driven.choose("Next tree")

    assert drive(SMALL, script, menu_keys={}).walk.asked == [do(go_to_next_tree)]
