"""Every command has a plain name on its screen's help page and in the command palette."""

from pathlib import Path

import pytest
from support.factories.states import AIM
from support.screens import SMALL, AppDriver, drive

from fieldcam.tui.appearance import (
    CONSOLE,
    DARK,
    LIGHT,
    Appearance,
    apply_theme,
    load_saved_theme,
    save_chosen_theme,
)
from fieldcam.tui.screens.base import MIN_SIZE
from fieldcam.types.commands import FinishScan, SkipCluster, UndoLast

OPENED = {
    "Walk": ("R      Reject", "Enter  Finish the scan", "Q      Quit"),
    "Aim": ("G      Toggle automatic", "K      Skip", "Esc    Back to the walk"),
    "Route": ("Esc    Back to the walk", "U      Undo the last decision"),
    "Cluster": (
        "K      Mark the fruitlet as the king",
        "C      Enter a caliper size",
        "T      Two days",
    ),
    "Two days": (
        "1-9    Match with that fruitlet",
        "F      Mark the fruitlet as fallen",
        "H      Mark the fruitlet as hidden",
    ),
    "Block": ("G      Growth",),
    "Growth": ("T      Counts, assumptions and the clusters", "PgDn   Scroll down"),
    "Device": ("R      Restart the analysis",),
    "Log": ("Esc    Back",),
}
KEYS = {
    "Walk": (),
    "Aim": ("a",),
    "Route": ("o",),
    "Cluster": ("v",),
    "Two days": ("v", "t"),
    "Block": ("b",),
    "Growth": ("b", "g"),
    "Device": ("i",),
    "Log": ("l",),
}


@pytest.mark.integration
@pytest.mark.parametrize("title", OPENED)
def test_help_describes_the_current_screen(title: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press(*KEYS[title], "question_mark")
        lines = driven.text.splitlines()
        assert any(line.strip().startswith(f"The {title} screen") for line in lines)
        for reported in OPENED[title]:
            assert reported in driven.text
        assert "Press any key to close this page." in driven.text
        assert ("+      There is one more fruitlet" in driven.text) is (title == "Walk")
        assert len(lines) <= MIN_SIZE[1]

    drive(SMALL, script)


PLAIN = (
    "Finish the scan and go on",
    "Undo the last decision",
    "Skip this cluster today",
    "Quit",
    "Theme: day or night",
    "Reject the last photo",
    "Add a note to the photo",
    "Two days",
)


def test_the_palette_has_every_command_of_the_screen() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        screen = driven.app.screen
        commands = {each.title: each for each in driven.app.get_system_commands(screen)}
        assert set(PLAIN) <= set(commands)
        own = {binding.tooltip for binding in vars(type(screen))["BINDINGS"] if binding.tooltip}
        assert {
            name for name in own if name not in ("Aim with the live view", "Measure with calipers")
        } <= set(commands)
        for name in PLAIN[:3]:
            commands[name].callback()
            await driven.settle()
        await driven.press("enter")

    assert drive(SMALL, script).walk.asked == [FinishScan(), UndoLast(), SkipCluster()]


@pytest.mark.integration
def test_a_command_is_found_by_its_name() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("ctrl+p", *"finish")
        await driven.pilot.pause(0.5)
        await driven.press("enter")
        await driven.settle()

    assert drive(SMALL, script).walk.asked == [FinishScan()]


@pytest.mark.parametrize(
    ("keys", "ended"),
    [(("q",), False), (("q", "x"), False), (("q", "y"), True), (("ctrl+q",), True)],
)
def test_quit_is_not_triggered_by_stray_key(keys: tuple[str, ...], ended: bool) -> None:
    exits: list[bool] = []

    async def script(driven: AppDriver) -> None:
        driven.app.exit = lambda *args, **kwargs: exits.append(True)  # type: ignore[method-assign]
        await driven.send(AIM)
        await driven.press(*keys)
        assert ("Quit the walk?" in driven.text) is (keys[-1] in ("q", "x"))

    drive(SMALL, script)
    assert bool(exits) is ended


def test_the_chosen_theme_is_remembered(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert load_saved_theme() is None
    save_chosen_theme(LIGHT.name)
    assert apply_theme(Appearance(), load_saved_theme()).theme == LIGHT.name
    save_chosen_theme(DARK.name)
    assert apply_theme(Appearance(), load_saved_theme()).theme == DARK.name
    assert apply_theme(Appearance(theme=CONSOLE.name), LIGHT.name).theme == CONSOLE.name
    (tmp_path / "fieldcam/theme").write_bytes(b"\xff")
    assert load_saved_theme() is None


def test_app_reports_chosen_theme() -> None:
    chosen: list[str] = []

    async def script(driven: AppDriver) -> None:
        driven.app.save_theme = chosen.append
        await driven.send(AIM)
        await driven.press("d", "d")

    drive(SMALL, script)
    assert chosen == [LIGHT.name, DARK.name]
