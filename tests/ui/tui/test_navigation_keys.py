"""No navigation key changes data on the screen that it opens."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.requests import SHOOT
from support.screens import SMALL, AppDriver, drive
from support.walks.stored import FIRST_DAY, StoredWalk, raw_pair, save, small_store

from fieldcam.season.commands.navigation import go_to, step
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.store.store import Store
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.terminal.keys import RESERVED_KEYS, SHUTTER_KEYS_VARIABLE
from fieldcam.ui.tui.dialogs.basic import YesNoDialog
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.workflows.walk.messages import Saved
from fieldcam.workflows.walk.setup import WalkSetup

NO_IMAGES = Appearance(ImageStyle.NONE)
SKIPPED_ACTIONS = ("app.focus", "switch_theme", "restart_analysis")
"""They neither open a screen nor store anything."""
PATHS = ("", "o", "f6", "g", "i", "e")
"""The keys that lead from the Walk screen to each screen."""


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(tmp_path / "data") as opened:
        yield opened


@pytest.fixture
def state(store: Store) -> WalkState:
    """Return a second visit that stands at an undecided photo with missing fruitlets."""
    made = StoredWalk(store)
    made.accept(made.visit(), 11)
    visit = made.visit(2)
    made.read(made.take(visit, 11).key, 11, 3)
    view = OpenVisit(store, visit)
    view.move_to(11)
    return view.build_state()


@pytest.fixture
def remote_sends_enter(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(SHUTTER_KEYS_VARIABLE, "enter")


def take_changes(driven: AppDriver) -> list[object]:
    """Return and forget the commands sent so far, except those that only move the operator."""
    commands, driven.walk.asked = driven.walk.asked, []
    return [each for each in commands if each.arguments[:1] not in ((go_to,), (step,))]


def list_keys(screen: FullScreen) -> list[str]:
    """Return the keys of a screen that it does not declare as changing data."""
    keys = {}
    for key, active in screen.active_bindings.items():
        action = active.binding.action
        # The app's keys work alike on all screens, so they are tried on the Walk screen only.
        is_relevant = active.node is screen or key == "enter" or isinstance(screen, WalkScreen)
        is_skipped = key in RESERVED_KEYS or action.startswith(SKIPPED_ACTIONS)
        if is_relevant and not is_skipped and not screen.is_data_action(action):
            # Keys that differ only in their argument, such as up and down, are tried once.
            keys[action.partition("(")[0] if "(" in action else key] = key
    return list(keys.values())


@pytest.mark.parametrize("path", PATHS)
@pytest.mark.integration
def test_every_key_of_every_screen(store: Store, state: WalkState, path: str) -> None:
    """Each key is pressed twice if it opens a screen; otherwise its action is checked."""
    setup = WalkSetup(store, lambda: FIRST_DAY)
    setup.resume()
    setup.operator = "Ana"

    async def go_to_screen(driven: AppDriver) -> FullScreen:
        driven.app.back_to_walk()
        await driven.press(*path.split())
        driven.app.navigation_guard.reset()
        assert isinstance(driven.app.screen, FullScreen)
        return driven.app.screen

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        screen = await go_to_screen(driven)
        for key in list_keys(screen):
            await driven.press(key)
            if driven.app.screen is not screen and isinstance(driven.app.screen, FullScreen):
                await driven.press(key)
            assert take_changes(driven) == [], key
            if driven.app.screen is not screen:
                screen = await go_to_screen(driven)

    drive(SMALL, script, NO_IMAGES, setup)


@pytest.mark.integration
@pytest.mark.usefixtures("remote_sends_enter")
def test_key_that_opened_the_screen_acts_only_after_confirmation(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("o", "enter", "enter", "n", "down", "enter")
        assert isinstance(driven.app.screen, YesNoDialog) and take_changes(driven) == []
        await driven.press("y", "enter")
        assert take_changes(driven) == [SHOOT] * 2

    drive(SMALL, script, NO_IMAGES)


@pytest.mark.integration
@pytest.mark.usefixtures("remote_sends_enter")
def test_keys_act_directly_after_a_capture(store: Store, state: WalkState) -> None:
    saved = Saved(save(store, raw_pair()), 11, 10.0)

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("o", "enter", "space")
        await driven.send(saved)
        await driven.press("enter")
        assert isinstance(driven.app.screen, WalkScreen)
        assert take_changes(driven) == [SHOOT, SHOOT]

    drive(SMALL, script, NO_IMAGES)
