"""A table aligns its cells, keeps its header and its selected row in view, and reports clicks."""

import asyncio

import pytest
from support.screens import text_of

from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.tui.widgets.table import Table


class TableApp(BaseApp[None]):
    clicked: tuple[int, ...] = ()

    def compose(self):
        yield Table("table")

    def on_table_clicked(self, event):
        self.clicked += (event.row,)


def drive(script):
    async def run():
        app = TableApp()
        async with app.run_test(size=(30, 5)) as pilot:
            await script(app.query_one(Table), pilot)

    asyncio.run(run())


def read_lines(pilot):
    return [line.rstrip() for line in text_of(pilot.app).splitlines()]


def test_cells_are_aligned_by_their_width_on_screen():
    async def script(table, pilot):
        table.row_height = None
        table.fill(("<block", "mm"), [("ふじ", ("12.5", "bold")), (["Gala", "north"], "7.0")])
        await pilot.pause()
        assert read_lines(pilot)[:4] == [" block    mm", " ふじ   12.5", " Gala    7.0", " north"]
        for y in range(4):
            await pilot.click(table, offset=(2, y))
        assert pilot.app.clicked == (0, 1, 1)

    drive(script)


def test_selected_row_is_visible_below_the_header():
    async def script(table, pilot):
        table.fill(("<tag",), [(str(tag),) for tag in range(100, 140)])
        for row, tags in (99, range(136, 140)), (20, range(120, 124)), (-1, range(100, 104)):
            table.select(row)
            await pilot.pause()
            await pilot.pause()
            assert [line.split()[0] for line in read_lines(pilot)] == ["tag", *map(str, tags)]
        table.select(30)
        table.fill(("<tag",), [("1",), ("2",)])
        assert table.cursor_row == 1

    drive(script)


@pytest.mark.parametrize(("before", "after"), [(0, 3), (1, 3), (3, 1)])
def test_height_follows_rows_that_arrive_while_a_layout_is_pending(before, after):
    async def script(table, pilot):
        table.has_header = False
        table.fill(("<tag",), [("1",)] * before)
        pilot.app.screen._clear_arrangement_cache()  # noqa: SLF001
        pilot.app.screen._refresh_layout()  # noqa: SLF001
        table.fill(("<tag",), [("1",)] * after)
        await pilot.pause()
        await pilot.pause()
        assert table.size.height == after

    drive(script)
