"""The forecast of the sample table: its gauge and legend, and the general keys there."""

import re
from collections.abc import Awaitable, Callable
from datetime import datetime, time, timedelta
from pathlib import Path

import pytest
from support.growers import open_app
from support.screens import LARGE, SMALL, AppDriver, check_help_is_whole, drive

from fieldcam.season.queries.spreadsheets import Spreadsheet, forecast_spreadsheet
from fieldcam.ui.demo.block import DAYS, SAMPLES
from fieldcam.ui.tui.screens.spreadsheet_screen import SpreadsheetScreen

pytestmark = pytest.mark.integration


def open_sheet(
    data: Path,
    script: Callable[[AppDriver], Awaitable[None]],
    size: tuple[int, int] = SMALL,
    target: float = 110,
) -> None:
    """Run a script on the sample table's forecast, which is opened over the Start screen."""

    async def run(driven: AppDriver) -> None:
        sheet = Spreadsheet(str(SAMPLES), bloom_clusters=70, target_fruit=target)
        await driven.app.push_screen(SpreadsheetScreen(data, sheet, DAYS[-1]))
        await driven.settle()
        await script(driven)

    with open_app(data, DAYS[-1]) as app:
        drive(size, run, create=lambda *_, **__: app)


@pytest.mark.parametrize("size", [SMALL, LARGE])
@pytest.mark.parametrize("target", [15, 110, 162, 600])
def test_gauge_has_both_loads_in_their_order(
    tmp_path: Path, size: tuple[int, int], target: int
) -> None:
    async def script(driven: AppDriver) -> None:
        loads = [int(load) for load in re.findall(r"\d+", driven.read("CropGauge"))]
        assert loads == sorted([target, 162])
        assert not driven.app.screen.query_one("BandPanel").has_class("-bad")

    open_sheet(tmp_path, script, size, target)


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_legend_adds_up_to_all_fruitlets(tmp_path: Path, size: tuple[int, int]) -> None:
    counts = forecast_spreadsheet(Spreadsheet(str(SAMPLES)), DAYS[-1]).counts
    assert counts.fallen

    async def script(driven: AppDriver) -> None:
        numbers = re.findall(r"\d+", driven.read("RateHistogram"))
        assert sum(map(int, numbers[-3:])) == counts.persist + counts.abscise

    open_sheet(tmp_path, script, size)


def test_q_quits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def script(driven: AppDriver) -> None:
        exits = []
        monkeypatch.setattr(driven.app, "exit", lambda: exits.append(True))
        await driven.press("q", "y")
        assert exits

    open_sheet(tmp_path, script)


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_help_is_whole_here_and_on_start(tmp_path: Path, size: tuple[int, int]) -> None:
    async def script(driven: AppDriver) -> None:
        await check_help_is_whole(driven)
        await driven.press("escape")
        assert driven.title == "Start"
        await check_help_is_whole(driven)

    open_sheet(tmp_path, script, size)


@pytest.mark.parametrize(("hours", "is_marked"), [(23, False), (25, True)])
def test_the_day_is_marked_after_midnight(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hours: int, is_marked: bool
) -> None:
    now = datetime.combine(DAYS[-1], time()) + timedelta(hours=hours)
    monkeypatch.setattr("fieldcam.ui.tui.widgets.basic.read_machine_status", lambda: (now, ()))

    async def script(driven: AppDriver) -> None:
        await driven.press("escape")
        day = driven.read("#day")
        assert day.startswith("May 25") and (day != "May 25") == is_marked

    open_sheet(tmp_path, script)
