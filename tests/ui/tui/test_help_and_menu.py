"""A key has one meaning, and every command is on its screen's help page or in the menu."""

import pkgutil
from collections import defaultdict
from functools import partial
from importlib import import_module
from pathlib import Path

import pytest
from support.factories.states import AIM, verdict
from support.requests import do
from support.screens import SMALL, AppDriver, drive
from textual.binding import Binding
from textual.dom import DOMNode
from textual.widgets import OptionList

from fieldcam import ui
from fieldcam.season.commands.navigation import skip_cluster
from fieldcam.season.commands.undo import undo_last
from fieldcam.types import Status
from fieldcam.ui.terminal.keys import list_key_commands
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.menu import find_commands
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.viewfinder.control import Viewfinder

NAVIGATION_KEYS = {
    *("up", "down", "left", "right", "pageup", "pagedown"),
    *("enter", "space", "backspace", "escape"),
}
"""These move, choose and go back in whatever the screen shows. A remote sends them for a photo."""
SYNONYMS = {
    **dict.fromkeys(("Use", "Recover", "Go on"), "Yes"),
    "Leave out": "No",
}
"""The names that say what a general answer means on one screen."""


def collect_meanings() -> dict[str, set[str]]:
    """Return the names of the commands that each key has on any screen, dialog or app."""
    meanings = defaultdict(set)
    for module_info in pkgutil.walk_packages(ui.__path__, "fieldcam.ui."):
        if not module_info.name.startswith(("fieldcam.ui.tui", "fieldcam.ui.demo")):
            continue
        for value in vars(import_module(module_info.name)).values():
            is_node = isinstance(value, type) and issubclass(value, DOMNode)
            if is_node and value.__module__ == module_info.name:
                for binding in Binding.make_bindings(vars(value).get("BINDINGS", ())):
                    name = binding.description
                    meanings[binding.key].add(SYNONYMS.get(name, name))
    return meanings


def test_a_key_has_one_meaning_and_no_digit_is_a_command() -> None:
    meanings = collect_meanings()
    assert meanings["c"] == {"Check"} and meanings["m"] == {"Calipers"}
    assert {key for key, names in meanings.items() if len(names) > 1} <= NAVIGATION_KEYS
    assert not [key for key in meanings if key.isdigit()]


@pytest.mark.integration
@pytest.mark.parametrize("keys", ["", "down", "z", "escape"])
def test_walk_help_has_at_most_14_keys_and_the_check_shows_the_rest(
    tmp_path: Path, keys: str
) -> None:
    async def script(driven: AppDriver) -> None:
        driven.app.viewfinder = Viewfinder(driven.app, tmp_path)
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press(*keys.split())
        screen = driven.app.screen
        assert isinstance(screen, WalkScreen)
        listed = screen.list_help()
        assert len(listed) <= 14
        for command in list_key_commands(screen):
            if command.action.startswith("control") and command not in listed:
                words = driven.read("#check-buttons").split()
                assert command.key in words or (command.key == "Y" and "Enter" in words)

    drive(SMALL, script, create=partial(FieldcamApp, data=tmp_path))


@pytest.mark.integration
@pytest.mark.parametrize("keys", ["", "o", "m", "g", "o c"])
def test_menu_lists_only_commands_without_a_key_and_finds_each_by_name(
    tmp_path: Path, keys: str
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press(*keys.split())
        commands = list_key_commands(driven.app.screen)
        await driven.press("ctrl+p")
        assert driven.title == "Menu"
        options = driven.app.screen.query_one(OptionList).options
        listed = [str(option.prompt).partition("  ")[0] for option in options]
        assert {"Theme", "Device"} <= set(listed)
        for command in commands:
            assert (command.name in listed) is (not command.key)
            assert find_commands(commands, command.name)[0] == command

    drive(SMALL, script)


@pytest.mark.integration
def test_typing_a_name_runs_that_command(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.choose("undo")
        await driven.choose("Skip")
        await driven.press("enter")
        await driven.choose("sound")
        assert "The sound is off." in driven.text
        await driven.choose("route")  # The description of Setup has this word too.
        assert driven.title == "Route"
        await driven.choose("nothing")
        assert driven.title == "Menu"

    asked = drive(SMALL, script).walk.asked
    assert asked == [do(undo_last), do(skip_cluster, 12, "")]


@pytest.mark.parametrize(
    ("keys", "ended"),
    [(("q",), False), (("q", "x"), False), (("Q", "Y"), True), (("ctrl+q",), True)],
)
@pytest.mark.integration
def test_quit_is_not_triggered_by_stray_key(keys: tuple[str, ...], ended: bool) -> None:
    exits: list[bool] = []

    async def script(driven: AppDriver) -> None:
        driven.app.exit = lambda *args, **kwargs: exits.append(True)
        await driven.send(AIM)
        await driven.press(*keys)
        assert ("Quit?" in driven.text) is (keys[-1] in ("q", "x"))

    drive(SMALL, script)
    assert bool(exits) is ended
