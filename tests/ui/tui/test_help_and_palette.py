"""Every command has a plain name on its screen's help page and in the command palette."""

from pathlib import Path

import pytest
from support.factories.states import AIM, verdict
from support.requests import do
from support.screens import SMALL, AppDriver, drive, until
from textual.binding import Binding

from fieldcam.season.commands.navigation import skip_cluster
from fieldcam.season.commands.undo import undo_last
from fieldcam.types import Status
from fieldcam.ui.terminal.keys import list_key_commands
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.palette import MenuProvider
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.screens.check_screen import CHECK_BINDINGS, CheckScreen
from fieldcam.ui.tui.screens.walk_screen import WalkScreen

PLAIN = (
    "Undo the last step",
    "Skip the cluster that is due",
    "Quit",
    "Theme: day or night",
    "Discard the last pass",
    "Note on the photo",
    "Visits",
)


@pytest.mark.integration
def test_the_palette_has_every_command_of_the_screen(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        screen = driven.app.screen
        commands = {each.title: each for each in driven.app.get_system_commands(screen)}
        assert set(PLAIN) <= set(commands)
        bindings = set(vars(type(screen))["BINDINGS"]) - set(CHECK_BINDINGS)
        own = {binding.tooltip for binding in bindings if binding.tooltip}
        elsewhere = {"Measure with calipers", "Menu: all other commands", "Check the list"}
        assert (own - elsewhere) | {"Confirm the list", "One is hidden"} <= set(commands)
        for name in PLAIN[:2]:
            commands[name].callback()
            await driven.settle()
        await driven.press("enter")

    assert drive(SMALL, script).walk.asked == [
        do(undo_last),
        do(skip_cluster, 12, ""),
    ]


@pytest.mark.integration
def test_command_is_found_by_its_name() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("ctrl+p", *"Sound")
        await until(driven, "Tones and speech")
        await driven.press("enter")
        await until(driven, "The sound is off.")

    drive(SMALL, script)


@pytest.mark.parametrize(
    ("keys", "ended"),
    [(("q",), False), (("q", "x"), False), (("Q", "Y"), True), (("ctrl+q",), True)],
)
@pytest.mark.integration
def test_quit_is_not_triggered_by_stray_key(keys: tuple[str, ...], ended: bool) -> None:
    exits: list[bool] = []

    async def script(driven: AppDriver) -> None:
        driven.app.exit = lambda *args, **kwargs: exits.append(True)  # type: ignore[method-assign]
        await driven.send(AIM)
        await driven.press(*keys)
        assert ("Quit?" in driven.text) is (keys[-1] in ("q", "x"))

    drive(SMALL, script)
    assert bool(exits) is ended


@pytest.mark.parametrize("screen", [CheckScreen, WalkScreen], ids=["Check", "Walk"])
def test_no_correction_takes_a_general_key(screen: type[FullScreen]) -> None:
    general = {each.key for each in Binding.make_bindings(FieldcamApp.BINDINGS)}
    own = Binding.make_bindings(screen.BINDINGS)
    changing = {e.key for e in own if e.action.partition("(")[0] in screen.DATA_ACTIONS}
    assert changing and not changing & general


@pytest.mark.integration
@pytest.mark.parametrize("keys", ["", "o", "m"])
def test_every_name_finds_its_own_command_first(tmp_path: Path, keys: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press(*keys)
        screen = driven.app.screen
        titles = {command.title for command in driven.app.get_system_commands(screen)}
        wanted = {
            each.label: each.name for each in list_key_commands(screen) if each.name in titles
        }
        wanted |= {title.partition(":")[0]: title for title in titles}
        for name, title in wanted.items():
            hits = [hit async for hit in MenuProvider(screen).search(name.lower())]
            assert max(hits).text == title

    drive(SMALL, script)


@pytest.mark.integration
@pytest.mark.parametrize(("typed", "shown"), [("view", "Viewfinder"), ("retake", "Discard the")])
def test_a_name_beats_a_word_of_another_command(tmp_path: Path, typed: str, shown: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        await driven.press("slash", *typed)
        await until(driven, shown)
        assert driven.read("CommandList").startswith(shown)

    drive(SMALL, script)
