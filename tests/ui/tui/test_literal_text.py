"""No widget reads a string as markup, so a name with brackets is shown as it is."""

import asyncio

import pytest
from support.screens import text_of
from textual.app import ComposeResult
from textual.widgets import Label, OptionList, Static

from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, Field, FormDialog, YesNoDialog
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText, set_titles, titled
from fieldcam.ui.tui.widgets.table import Table


@pytest.mark.parametrize("name", ["tag 8 [retake].mov", "Gala [row=3 tag=8].mov", "[/] a\\[b]"])
def test_name_is_shown_as_it_is(name: str) -> None:
    class NamingApp(BaseApp[None]):
        def compose(self) -> ComposeResult:
            yield titled(Static(name), name)
            yield titled(PlainText(name), "")
            yield from (Label(name), BigButton(name), OptionList(name), Table("names"))

    async def show() -> None:
        app = NamingApp()
        async with app.run_test(size=(100, 40), notifications=True) as pilot:
            set_titles(app.query_one(PlainText), name, name)
            app.query_one(Table).fill([name], [[name]])
            app.notify(name)
            await pilot.pause()
            await pilot.pause()
            assert text_of(app).count(name) == 11
            await app.screen.remove_children()
            for dialog, count in (
                (YesNoDialog(name), 1),
                (ChoiceDialog(name, [name]), 2),
                (FormDialog(name, [Field(name, name)], str), 3),
            ):
                app.clear_notifications()
                await app.push_screen(dialog)
                await pilot.pause()
                assert text_of(app).count(name) == count
                await app.pop_screen()

    asyncio.run(show())
