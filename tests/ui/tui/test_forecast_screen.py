"""The Forecast screen: prediction, target, trend, warnings and their inputs."""

import asyncio
import json
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from datetime import timedelta
from itertools import product
from pathlib import Path

import pytest
from msgspec import structs
from support.cli import Capture, run
from support.factories.results import encoded, make_analysis_result
from support.factories.states import AIM, in_folder
from support.requests import apply
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.grown import photograph
from support.walks.stored import FIRST_DAY, StoredWalk, forget_caches, raw_pair, small_store

from fieldcam._util.paths import get_documents_folder
from fieldcam.growth.crop import CropPlan
from fieldcam.report.summary import ForecastSummary, WarningSummary
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal.events import Analyzed, SettingChanged, Sprayed
from fieldcam.tracking.tracker import propose_list
from fieldcam.types import DataKind, Setting
from fieldcam.ui.tui.screens.forecast_screen import BaseForecastScreen
from fieldcam.ui.tui.widgets.table import Table, split_cell

pytestmark = pytest.mark.integration

DAYS = (0, 4, 8)


@dataclass
class Grown:
    """Four clusters of six fruitlets on three visits; the smaller half barely grows."""

    made: StoredWalk
    tracked: list[int] = field(default_factory=list)
    """The tags that were tracked."""
    on_tracking: Callable[[int], None] = lambda _: None

    @property
    def state(self) -> WalkState:
        state = replace(AIM, season=self.made.season, day=FIRST_DAY + timedelta(8), tag_id=11)
        return in_folder(
            replace(state, route=state.season.build_route(state.day)), kind=DataKind.SIMULATED
        )

    def propose(self, scan, earlier, *options):
        """Propose a list, but make every match of fruitlet 3 uncertain."""
        stored = propose_list(scan, earlier, *options)
        if not scan.views:
            return stored
        if (tag_id := scan.views[0].result.tag.id) not in self.tracked[-1:]:
            self.tracked.append(tag_id)
            self.on_tracking(tag_id)
        rows = list(stored.rows)
        if earlier:
            rows[2] = structs.replace(rows[2], link=structs.replace(rows[2].link, confidence=0.6))
        return structs.replace(stored, rows=tuple(rows))


def grow(made: StoredWalk, tag_id: int, day: int) -> None:
    """Add a capture in which fruitlet n starts at 7 + n / 2 mm and grows n / 5 mm a day."""
    photograph(made, made.visit(day), tag_id, [7 + n / 2 + day * n / 5 for n in range(6)])


@pytest.fixture
def grown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Grown]:
    with small_store(tmp_path) as store:
        found = Grown(StoredWalk(store))
        monkeypatch.setattr("fieldcam.tracking.tracker.propose_list", found.propose)
        for day, tag_id in product(DAYS, found.made.tags):
            grow(found.made, tag_id, day)
        yield found


def set_up(made: StoredWalk, bloom: float, target: float) -> None:
    made.store.append(
        SettingChanged(made.block, Setting.BLOOM_CLUSTERS_PER_TREE, bloom),
        SettingChanged(made.block, Setting.TARGET_FRUIT_PER_TREE, target),
        Sprayed(made.block, FIRST_DAY + timedelta(2), "Fruitone", "7.5 ppm"),
        Sprayed(made.block, FIRST_DAY + timedelta(30), "Too late", ""),
    )


def test_recommendation_follows_the_current_plan(grown: Grown) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g")
        assert "Enter the bloom count" in driven.read("#sentence")
        assert "Press A to answer" in driven.read("#sentence")
        await driven.press("a")
        assert "Enter the bloom count" in driven.read(".box") and "Enter a spray" in driven.text
        await driven.press("escape")
        set_up(grown.made, bloom=40, target=70)
        await driven.send(grown.state)
        assert "Too few clusters" in driven.read("#sentence")
        check_golden("forecast-80x24", driven.text)
        await driven.press("escape")
        assert driven.title == "Walk"

    drive(SMALL, script)


def test_trees_are_shown_after_an_early_layout(
    grown: Grown, monkeypatch: pytest.MonkeyPatch
) -> None:
    show_forecast = BaseForecastScreen.show_forecast

    def show_and_lay_out(
        screen: BaseForecastScreen, growth: ForecastSummary | None, problem: str
    ) -> None:
        """Lay out the screen before its tables have measured their rows, as on a busy machine."""
        show_forecast(screen, growth, problem)
        screen._refresh_layout()  # noqa: SLF001

    monkeypatch.setattr(BaseForecastScreen, "show_forecast", show_and_lay_out)

    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g")
        table = driven.app.screen.query_one("#by-tree", Table)
        assert table.size.height == len(table.rows) + 1 > 1

    drive(LARGE, script)


def test_details_can_be_scrolled(grown: Grown, monkeypatch: pytest.MonkeyPatch) -> None:
    set_up(grown.made, bloom=40, target=70)
    monkeypatch.setattr(
        "fieldcam.ui.tui.text.forecast.format_details", lambda _: map("line {}".format, range(50))
    )

    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g", "t")
        await driven.press(*["pagedown"] * 4)
        assert "line 49" in driven.text and "line 0" not in driven.text
        await driven.press(*["pageup"] * 4)
        assert "line 0" in driven.text

    drive(SMALL, script)


def test_baseline_can_be_changed_and_is_remembered(grown: Grown) -> None:
    set_up(grown.made, bloom=40, target=70)
    first, second = (f"4 clusters on {FIRST_DAY + timedelta(day)}" for day in DAYS[:2])

    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g", "t")
        assert first in driven.read("#report")
        await driven.press("a", "end", "enter")
        assert second in driven.read("#report")
        await driven.press("escape", "g", "t")
        assert second in driven.read("#report")

    drive(LARGE, script)


@pytest.mark.parametrize(("visits", "size"), [(0, LARGE), (1, SMALL)])
def test_without_two_visits_there_is_no_forecast(
    tmp_path: Path, visits: int, size: tuple[int, int]
) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        for day in range(visits):
            grow(made, 11, day)
        state = OpenVisit(store, made.visit()).build_state()

        async def script(driven: AppDriver) -> None:
            await driven.send(state)
            await driven.press("g", "pagedown", "down")
            assert "NO FORECAST" in driven.text
            again = "Measure it again at least 3 days later."
            twice = "Measure it twice, at least 3 days apart."
            assert (again if visits else twice) in driven.read("#sentence")

        drive(size, script)


def test_only_changed_clusters_are_tracked_again(grown: Grown) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g")
        assert sorted(grown.tracked) == [11, 12, 21, 22]
        grown.tracked.clear()
        await driven.send(grown.state)
        assert grown.tracked == []
        grow(grown.made, 12, 8)
        await driven.send(grown.state)
        await driven.press("escape", "g")
        assert "Fruit set" in driven.text and grown.tracked == [12]

    drive(SMALL, script)


def read_row(table, index):
    return [split_cell(cell)[0][0] for cell in table.rows[index]]


def test_listed_cluster_can_be_opened(grown: Grown) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g", "t", "down")
        listed = driven.app.screen.query_one("#clusters", Table)
        assert not listed.show_horizontal_scrollbar and len(listed.rows) == 4
        await driven.press("enter")
        assert driven.title == "Check" and f"Tag {read_row(listed, 1)[0]} " in driven.text
        await driven.press("escape")
        assert driven.title == "Forecast" and listed.cursor_row == 1

    drive(SMALL, script)


def test_tracking_progress_is_shown(grown: Grown) -> None:
    reached, go_on = threading.Event(), threading.Event()

    def wait(tag_id: int) -> None:
        if tag_id == 21:
            reached.set()
            assert go_on.wait(60)

    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        forget_caches()  # The route and the Walk screen's cutoff have tracked today's scans.
        grown.on_tracking = wait
        try:
            await driven.pilot.press("g")
            await asyncio.to_thread(reached.wait, 10)
            await driven.pilot.pause()
            assert "Tracking fruitlets across visits, 2 of 4." in driven.text
            assert "needs two visits" not in driven.text
            # Keys still respond in the meantime.
            await driven.pilot.press("question_mark")
            assert "Press any key" in driven.text
        finally:
            go_on.set()
        await driven.press("escape")
        assert "Fruit set" in driven.text

    drive(SMALL, script)


def test_crashed_query_is_reported(
    grown: Grown, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def dying(*_: object, **__: object) -> None:
        next(iter(()))

    monkeypatch.setattr("fieldcam.ui.tui.screens.forecast_screen.forecast_block", dying)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g")
        assert "internal error (StopIteration)" in driven.text

    drive(SMALL, script)
    assert "Traceback" in (tmp_path / "fieldcam/fieldcam.log").read_text()


def test_uncertain_match_opens_on_its_day_and_fruitlet(grown: Grown) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g", "equals_sign", "down")
        listed = driven.app.screen.query_one("#clusters", Table)
        assert "Uncertain matches" in driven.text and not listed.show_horizontal_scrollbar
        tag, _, fruitlet, *_ = read_row(listed, 1)
        await driven.press("enter")
        assert f"Tag {tag} " in driven.text and driven.read("#headline") == f"? NUMBER {fruitlet}"
        await driven.press("n")  # The list is confirmed.
        apply(OpenVisit(grown.made.store, grown.made.visit(8)), driven.walk.asked.pop())
        await driven.send(grown.state)
        await driven.press("equals_sign")
        assert driven.read("#headline") == "? MATCH"
        assert f"is number {fruitlet}" in driven.read("#sentence")

    drive(SMALL, script)


def test_bloom_is_the_mean_of_the_trees(grown: Grown) -> None:
    store, block = grown.made.store, grown.made.block
    assert load_plan(grown) is None
    store.append(SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 100))
    store.append(SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 60, "tree 1"))
    plan = load_plan(grown)
    assert plan is not None and (plan.bloom_clusters, plan.target_fruit) == (80, None)


def test_target_per_cm2_uses_measured_trunks(grown: Grown) -> None:
    store, block = grown.made.store, grown.made.block
    store.append(SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 80))
    store.append(SettingChanged(block, Setting.TARGET_FRUIT_PER_CM2, 8))
    plan = load_plan(grown)
    assert plan is not None and (plan.target_fruit, plan.trunk_cm2) == (None, None)
    store.append(SettingChanged(block, Setting.TRUNK_GIRTH_MM, 125.66, "tree 1"))
    plan = load_plan(grown)
    assert plan is not None and plan.target_fruit == round(8 * 12.566)
    store.append(SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 90))
    plan = load_plan(grown)
    assert plan is not None and plan.target_fruit == 90


def test_block_growth_is_computed_from_store(grown: Grown) -> None:
    growth = forecast_block(grown.made.season).report
    assert (growth.forecast.start.first, growth.forecast.end.first) == (
        FIRST_DAY + timedelta(4),
        FIRST_DAY + timedelta(8),
    )
    # Each cluster has one uncertain match, which gives no rate.
    assert growth.forecast.counts.initial == 24 and growth.forecast.counts.not_seen == 4
    assert len(growth.trend) == 2 and len(growth.forecast.by_tag) == 4
    assert set(growth.forecast.block.tree_of.values()) == {"tree 1", "tree 2"}


def test_report_is_written_from_the_menu(grown: Grown) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("ctrl+p", *"report", "enter")
        await driven.app.workers.wait_for_complete()
        await driven.settle()
        assert "Wrote" in driven.text

    drive(LARGE, script)
    (page,) = get_documents_folder().glob(f"North *fruit set {FIRST_DAY + timedelta(8)}.html")
    assert "NO RECOMMENDATION" in page.read_text()


def load_plan(grown: Grown) -> CropPlan | None:
    crop = forecast_block(grown.made.season).report.crop
    return None if crop is None else crop.plan


def test_screen_shows_the_warnings_that_the_command_prints(grown: Grown, capsys: Capture) -> None:
    made = grown.made
    made.store.objects.path(
        next(iter(reversed(list(made.season.captures.values())))).facts.all(Analyzed)[0].file.name
    ).unlink()
    untagged = made.store.save(raw_pair(99), visit=made.visit(8), tag_expected=None)
    made.store.save_result(untagged.key, encoded(make_analysis_result([], tag=None)), 1.0)
    forget_caches()
    shown: list[WarningSummary] = []

    async def script(driven: AppDriver) -> None:
        await driven.send(grown.state)
        await driven.press("g")
        shown.extend(vars(driven.app.screen)["_summary"].warnings)
        assert shown[0].brief[:20] in driven.read("#check")

    drive(LARGE, script)
    _, out, _ = run(capsys, "--data", made.store.folder.path, "forecast", "--json")
    codes = {each["code"] for each in json.loads(out)["warnings"]}
    assert codes == {each.code for each in shown} >= {"corrupt_results", "undecided_captures"}
