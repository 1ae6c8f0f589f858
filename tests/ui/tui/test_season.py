"""A sketched season of three visits, with a frost and an unfinished scan."""

from dataclasses import replace
from pathlib import Path
from shutil import copytree

import pytest
from support.sketched_season import BLOCK

from fieldcam.errors import ExitCode, InputError
from fieldcam.season.commands.visit import VisitReader
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.types import DataKind, Setting
from fieldcam.ui.cli import main
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory, sketched_season: Path) -> Path:
    return copytree(sketched_season, tmp_path_factory.mktemp("data") / "season")


def test_season_passes_verification(folder: Path) -> None:
    assert main(["--data", str(folder), "verify"]) == ExitCode.OK


def test_season_stops_before_cluster_that_needs_confirmation(folder: Path) -> None:
    with open_read_only(folder) as store:
        season = store.choose_season(None)
        now = VisitReader(store, season.visits[max(season.visits)].ids[0]).now
    assert (now.tag_id, len(season.get_scan(57, now.day).views)) == (57, 1)


def test_frost_has_effect_of_second_spray(folder: Path) -> None:
    with open_read_only(folder) as store:
        season = store.choose_season(BLOCK.name)
    growth = forecast_block(season).report
    assert len(season.visits) == 3 and growth.crop is not None
    before_frost = growth.trend[0].crop
    assert before_frost and before_frost.interval90_fruit and before_frost.interval90_fruit[0] > 100
    assert growth.crop.interval90_fruit is not None
    low, high = growth.crop.interval90_fruit
    assert low < 100 < high and not growth.recommendation.code.is_thinning
    codes = {each.code for each in growth.warnings}
    assert 57 in growth.forecast.end.clusters  # Its photo needs no key to finish it.
    assert "undecided_captures" not in codes
    assert not codes & {"few_clusters", "soon_after_spray", "analyzed_differently", "tags_changed"}


def test_setup_undoes_only_operator_entries(folder: Path, tmp_path: Path) -> None:
    copy = copytree(folder, tmp_path / "season")
    with open_store(copy, DataKind.SIMULATED) as store:
        setup = WalkSetup(store)
        setup.resume()
        before = replace(setup.get_state(), free_bytes=0, visits=())
        setup.set_setting(Setting.TARGET_FRUIT_PER_TREE, 40)
        assert setup.undo() == "Undone: the setting."
        with pytest.raises(InputError, match="nothing to undo"):
            setup.undo()
        assert replace(setup.get_state(), free_bytes=0, visits=()) == before
