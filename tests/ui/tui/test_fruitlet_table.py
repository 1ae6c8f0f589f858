"""The sizes in large digits, and each rate's speed on the laptop and on the phone."""

from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

import pytest
from support.factories.clusters import later, ring
from support.factories.states import verdict
from support.screens import LARGE, SMALL, AppDriver, drive
from support.walks.revisited import TURNED, revisited
from textual.renderables.digits import Digits

from fieldcam.season.queries.forecast import estimate_cutoff, forecast_block
from fieldcam.storage.journal import events
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, Status
from fieldcam.ui.demo.block import DAYS, create_block, open_visit
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.widgets.scan import FruitletTable
from fieldcam.ui.web.presenter import PagePresenter

pytestmark = pytest.mark.integration


@pytest.mark.parametrize(
    ("size", "fruitlets", "is_large"),
    [(LARGE, 5, True), (SMALL, 3, True), (SMALL, 5, True), (SMALL, 6, False)],
)
def test_digits_are_large_on_the_walk_if_all_rows_fit(
    tmp_path: Path, size: tuple[int, int], fruitlets: int, is_large: bool
) -> None:
    state = verdict(tmp_path, Status.ACCEPT)
    first = replace(state.fruitlets.fruitlets[0], sd_mm=0.2)
    rows = tuple(replace(first, number=number + 1) for number in range(fruitlets))
    state = replace(state, fruitlets=replace(state.fruitlets, fruitlets=rows))
    first_mm = f"{first.diameter_mm:.1f}"

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        assert first_mm in driven.read("#checked").split()
        await driven.press("down")
        assert driven.read("#tally") == f"{first_mm} mm ±0.2"
        await driven.press("escape", "escape")
        table = driven.app.screen.query_one("#fruitlets", FruitletTable)
        assert table.max_scroll_x == table.max_scroll_y == 0
        lines = driven.app.console.render_lines(Digits(first_mm, "bold"))
        digits = ["".join(segment.text for segment in line).strip() for line in lines[:3]]
        assert all(line in driven.text for line in digits) is is_large
        assert (first_mm in driven.read(table).split()) is not is_large

    drive(size, script)


@pytest.mark.parametrize("size", [SMALL, LARGE])
@pytest.mark.parametrize(
    ("cutoff_mm_per_day", "speeds"), [(None, []), (0.5, ["slow"] * 3 + ["fast"] * 2)]
)
def test_each_rate_is_judged_by_the_cutoff(
    tmp_path: Path, size: tuple[int, int], cutoff_mm_per_day: float | None, speeds: list[str]
) -> None:
    state = verdict(tmp_path, Status.ACCEPT)
    rates = zip(state.fruitlets.fruitlets, (-0.1, 0.3, 0.5, 0.51, 1.0), strict=True)
    rows = tuple(replace(row, rate_mm_per_day=rate) for row, rate in rates)

    async def script(driven: AppDriver) -> None:
        await driven.send(replace(state, fruitlets=replace(state.fruitlets, fruitlets=rows)))
        words = driven.read("#checked").split()
        assert [word for word in words if word in ("fast", "slow")] == speeds
        assert not driven.app.screen.query_one("#checked").max_scroll_x
        assert isinstance(driven.app.screen, WalkScreen)
        page = PagePresenter(driven.app.screen).build_update().content
        assert [row.speed for row in page.rows if row.speed] == speeds

    target = "fieldcam.ui.tui.screens.check_screen.estimate_cutoff"
    with patch(target, return_value=cutoff_mm_per_day):
        drive(size, script)


def test_walk_is_drawn_before_its_cutoff_is_requested(tmp_path: Path) -> None:
    """Check the order, because computing the cutoff first would delay the screen."""
    state = verdict(tmp_path, Status.ACCEPT)

    async def script(driven: AppDriver) -> None:
        screen = driven.app.screen
        assert isinstance(screen, WalkScreen)
        with patch.object(screen, "request_cutoff") as request_cutoff:
            screen.show(state)
            request_cutoff.assert_not_called()
            await driven.settle()
            request_cutoff.assert_called_once_with(state, state.day, state.tag_id)

    drive(LARGE, script)


def test_route_judges_the_selected_clusters_rates(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press("o")
        assert driven.read("#fruitlets").count("slow") == len(ring())

    target = "fieldcam.ui.tui.screens.route_screen.estimate_cutoff"
    with revisited(tmp_path) as cluster, patch(target, return_value=0.5):
        cluster.photograph(cluster.visit, later(ring()), TURNED)
        drive(LARGE, script)


def test_cutoff_is_the_forecasts_once_a_visit_has_enough_rates(tmp_path: Path) -> None:
    third_day = DAYS[1] + timedelta(days=4)
    with open_store(tmp_path, DataKind.SIMULATED) as store:
        block = create_block(store)
        for day in DAYS:
            open_visit(store, block, day)
        rates = forecast_block(store.load_season(block)).rates
        visit = store.ensure_visit(block, third_day)
        store.append(events.Calipered(visit, 20, number=1, diameter_mm=15.0))
        season = store.load_season(block)
        cutoffs = [estimate_cutoff(season, day) for day in (*DAYS, third_day)]
    assert rates is not None
    assert cutoffs == [None, rates.reference.cutoff_mm_per_day, None]
