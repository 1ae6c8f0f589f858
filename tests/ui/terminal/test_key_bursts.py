"""Keys that arrive in one burst have the same effect as when pressed one by one."""

import asyncio
from typing import ClassVar

import pytest
from support.factories.states import AIM
from support.requests import do
from support.screens import SMALL, AppDriver, drive
from textual.binding import BindingType
from textual.events import Key

from fieldcam.season.commands.captures import write_note
from fieldcam.season.commands.navigation import skip_cluster
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.basic import Field, FormDialog

pytestmark = pytest.mark.integration
NAMES = {"\r": "enter", "\t": "tab", "\b": "backspace", " ": "space", "/": "slash"}


class ShortcutApp(FieldcamApp):
    """The app with a letter for one of the menu's commands."""

    BINDINGS: ClassVar[list[BindingType]] = [("d", "switch_theme")]


async def burst(driven: AppDriver, text: str) -> None:
    """Send keys in one burst and wait until the final D has changed the theme."""
    theme = driven.app.theme
    for each in f"{text}d":
        driven.app.post_message(Key(NAMES.get(each, each), each))
    async with asyncio.timeout(20):
        while driven.app.theme == theme:
            await driven.settle()


@pytest.mark.parametrize("text", ["North\rHome\rGala\r", "Norx\bth\tHome\tGala\r"])
def test_typed_text_reaches_the_correct_field(text: str) -> None:
    taken: list[object] = []

    async def script(driven: AppDriver) -> None:
        form = FormDialog("Which?", [Field(label) for label in "abc"], lambda *texts: texts)
        await driven.app.push_screen(form, taken.append)
        await driven.settle()
        await burst(driven, text)

    drive(SMALL, script, create=ShortcutApp)
    assert taken == [("North", "Home", "Gala")]


@pytest.mark.parametrize("key", ["l", "L"])
def test_letters_of_note_are_not_commands(key: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await burst(driven, f"{key}Some rust\rk1")

    assert drive(SMALL, script, create=ShortcutApp).walk.asked == [
        do(write_note, "Some rust"),
        do(skip_cluster, 12, "Tag is missing"),
    ]


def test_name_that_is_typed_ahead_of_the_menu_runs_its_command() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await burst(driven, "/note\rRust\r")

    assert drive(SMALL, script, create=ShortcutApp).walk.asked == [do(write_note, "Rust")]


def test_reopened_prompt_is_empty() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await burst(driven, "lab\rlc\rk1k1k\r")

    skips = (do(skip_cluster, 12, why) for why in ("Tag is missing", "Tag is missing", ""))
    assert drive(SMALL, script, create=ShortcutApp).walk.asked == [
        do(write_note, "ab"),
        do(write_note, "c"),
        *skips,
    ]


def test_stuck_handler_does_not_block_keyboard(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fieldcam.ui.terminal.base_app.KEY_TIMEOUT_S", 0.05)

    async def script(driven: AppDriver) -> None:
        theme = driven.app.theme
        with monkeypatch.context() as deaf:
            deaf.setattr(driven.app.screen, "call_later", lambda *asked: True)
            for key in "7d":
                driven.app.post_message(Key(key, key))
            for _ in range(500):
                await asyncio.sleep(0.01)
                if driven.app.theme != theme:
                    break
        assert driven.app.theme != theme

    drive(SMALL, script, create=ShortcutApp)
