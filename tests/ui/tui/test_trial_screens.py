"""A block with treatments on the Setup, Forecast and Walk screens."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import date
from pathlib import Path
from unittest.mock import patch

import pytest
from support.factories.states import AIM, in_folder
from support.screens import SMALL, AppDriver, check_golden, drive
from support.thinning_trials import DAYS, simulate_rows, write_rows
from support.walks.stored import small_store
from textual.widgets import OptionList

from fieldcam.formats.spreadsheets.calipers import read_groups
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.store import Store
from fieldcam.types import DataKind, Setting
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.workflows.importing.tables import import_table
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration
DAY = date.fromisoformat(DAYS[-1])


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Store]:
    monkeypatch.setattr(DiskSpace, "free_bytes", 72_000_000_000)
    sets = {"Control": 0.5, "2,4-DP": 0.36, "NAA + carbaryl [b]": 0.2}
    groups = read_groups(write_rows(tmp_path / "trial.csv", simulate_rows(1, sets)))
    with small_store(tmp_path / "data") as opened:
        import_table(opened, "trial.csv", groups, "Trial", {Setting.TARGET_FRUIT_PER_TREE: 130})
        yield opened


def make_state(store: Store, index: int = 0):
    season = store.choose_season("Trial")
    route = season.build_route(DAY)
    state = replace(AIM, season=season, day=DAY, tag_id=season.route[index], route=route)
    return in_folder(state, kind=DataKind.SIMULATED)


def test_forecast_lists_the_treatments_and_opens_one(store: Store) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(make_state(store))
        await driven.press("g")
        check_golden("forecast-trial-80x24", driven.text)
        await driven.press("down", "down", "enter")
        assert driven.read("#sentence").startswith("NAA + carbaryl [b]: Expect a shortfall")
        await driven.press("escape")
        assert "3 TREATMENTS" in driven.text
        await driven.press("escape")
        assert driven.title == "Walk"

    drive(SMALL, script)


def test_setup_corrects_a_tree_and_limits_a_spray(store: Store) -> None:
    setup = WalkSetup(store, lambda: DAY)
    setup.sign_in("operator")
    setup.choose_block("Trial")
    setup.open_visit(DAY)

    async def choose(driven: AppDriver, subject: Subject) -> None:
        options = driven.app.screen.query_one(OptionList)
        options.highlighted = options.get_option_index(subject.name)
        await driven.press("enter")

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        check_golden("setup-trial-80x24", driven.text)
        await choose(driven, Subject.TREATMENTS)
        assert "Control-2 Control replicate 2" in driven.read(".box")
        await driven.press("enter")
        for text in ("2,4-dp", "6"):
            await driven.type(text)
        tree = setup.get_state().trees[0]
        assert (tree.treatment, tree.replicate) == ("2,4-DP", "6")
        await choose(driven, Subject.SPRAYS)
        await driven.press("enter")
        for text in ("2026-05-11", "Mix", "", "2,4-DP, ATS"):
            await driven.type(text)
        assert 'There is no treatment "ats"' in driven.text
        await driven.type("control, 2,4-DP")
        assert [spray.treatments for spray in setup.get_state().sprays] == [("2,4-DP", "Control")]

    drive(SMALL, script, setup=setup)


def test_walk_uses_the_cutoff_of_the_trees_treatment(store: Store) -> None:
    async def script(driven: AppDriver) -> None:
        screen = driven.app.screen
        first, last = make_state(store), make_state(store, -1)
        screen.request_cutoff(first, DAY, first.tag_id)
        await driven.settle()
        assert screen.cutoff_mm_per_day == 0.5
        screen.show(last)
        assert screen.cutoff_mm_per_day is None
        screen.request_cutoff(last, DAY, last.tag_id)
        await driven.settle()
        assert screen.cutoff_mm_per_day == 0.3

    def estimate(season, day: date, treatment: str) -> float:
        return 0.5 if treatment == "Control" else 0.3

    with patch("fieldcam.ui.tui.screens.check_screen.estimate_cutoff", estimate):
        drive(SMALL, script)
