"""Retake on the laptop and on the phone, with a real walk and a scripted hand."""

from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
from support.page import Phone
from support.requests import ask
from support.screens import SMALL, AppDriver, drive
from support.walks.live import open_walk_harness
from support.walks.stepped import SteppedWalk

from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.workflows.walk.messages import Previewed

pytestmark = pytest.mark.integration
TAG = 11


class Scene:
    """A walk that the Walk screen and the page both show."""

    def __init__(self, walk: SteppedWalk, driven: AppDriver) -> None:
        assert isinstance(driven.app.screen, WalkScreen)
        driven.app.screen.walk = walk.harness.live
        self.walk, self.driven, self.phone = walk, driven, Phone(driven)
        self._sent = 0

    async def update(self) -> None:
        """Run the walk's tasks, and pass its messages on while the page is open."""
        self.walk.settle()
        events, self._sent = self.walk.events[self._sent :], len(self.walk.events)
        await self.driven.send(*(event for event in events if not isinstance(event, Previewed)))
        assert self.phone.content.headline

    async def circle(self, is_analyzed: bool = True) -> None:
        self.walk.scan(TAG)
        await self.update()
        while is_analyzed and self.walk.analyze():
            await self.update()

    @property
    def photos(self) -> int:
        return len(self.walk.state.season.get_scan(TAG, self.walk.state.day).active)


def play(folder: Path, script: Callable[[Scene], Awaitable[None]]) -> None:
    with open_walk_harness(folder) as harness:
        walk = SteppedWalk(harness)
        walk.plug(True)
        walk.send(ask("set_preview", True, True))
        drive(SMALL, lambda driven: script(Scene(walk, driven)), menu_keys={})


@pytest.mark.parametrize("is_analyzed", [True, False])
def test_both_front_ends_ask_before_a_finished_loop_is_discarded(
    tmp_path: Path, is_analyzed: bool
) -> None:
    async def script(scene: Scene) -> None:
        await scene.circle(is_analyzed)
        photos = scene.photos
        await scene.phone.tap("Retake")
        await scene.update()
        assert scene.photos == photos > 1 and "Discard" in scene.phone.content.sentence
        await scene.phone.tap("Back")
        await scene.driven.press("r", "r", "enter")
        await scene.update()
        assert scene.photos == photos and scene.driven.title == "Walk"
        await scene.driven.press("r", "y")
        await scene.update()
        assert scene.photos == 0

    play(tmp_path, script)


def test_question_closes_when_the_walk_goes_on(tmp_path: Path) -> None:
    async def script(scene: Scene) -> None:
        await scene.circle()
        await scene.driven.press("r")
        assert "Discard" in scene.driven.text
        scene.walk.scan(TAG + 1)
        await scene.update()
        assert scene.driven.title == "Walk" and scene.photos

    play(tmp_path, script)


def test_reply_to_a_command_goes_with_the_next_photo(tmp_path: Path) -> None:
    async def script(scene: Scene) -> None:
        await scene.circle()
        await scene.phone.tap("Retake", "Discard")
        await scene.update()
        assert "Discarded" in scene.phone.content.message
        await scene.circle()
        assert scene.photos and not scene.phone.content.message + scene.driven.read("#message")

    play(tmp_path, script)
