"""The tutorial's demo season is intact, matches the tutorial, and can be finished by hand."""

import json
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from shutil import copytree

import pytest
from support.tutorial import OUTPUT, TUTORIAL, regenerate_tutorial

from fieldcam.cli import main
from fieldcam.dataset.demo_season import BLOCK
from fieldcam.dataset.forecast import ForecastOutcome, forecast_block
from fieldcam.errors import ExitCode, InputError
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import GrowthReport
from fieldcam.session.setup import WalkSetup
from fieldcam.store.queries.blocks import find_block, list_visits
from fieldcam.store.queries.walks import load_resume_state
from fieldcam.store.read_only import open_read_only
from fieldcam.store.store import open_store
from fieldcam.tui import demo
from fieldcam.types import DataKind, Setting

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory, demo_season: Path) -> Path:
    return copytree(demo_season, tmp_path_factory.mktemp("data") / "season")


def test_tutorial_shows_current_output(folder: Path, tmp_path: Path) -> None:
    """If this fails, run `make update-screenshots`."""
    text = TUTORIAL.read_text(encoding="utf-8")
    assert len(OUTPUT.findall(text)) == 2
    assert regenerate_tutorial(copytree(folder, tmp_path / "season")) == text


def test_season_passes_verification(folder: Path) -> None:
    assert main(["--data", str(folder), "verify"]) == ExitCode.OK


def test_season_stops_before_cluster_that_needs_confirmation(folder: Path) -> None:
    with closing(open_read_only(folder)) as store:
        here = load_resume_state(store.database)
        assert here is not None
        assert (here.tag_id, len(here.undecided)) == (57, 1)


def test_frost_has_effect_of_second_spray(folder: Path) -> None:
    with closing(open_read_only(folder)) as store:
        block = find_block(store.database, BLOCK.name)
        assert block is not None
        assert len(list_visits(store.database, block.id)) == 3
        grown: ForecastOutcome = forecast_block(store.database, block.id, {}, None, lambda *_: True)
    assert isinstance(grown.growth, GrowthReport) and grown.growth.crop is not None
    before_frost = grown.growth.trend[0].crop
    assert before_frost and before_frost.interval90_fruit and before_frost.interval90_fruit[0] > 100
    assert grown.growth.recommendation.code is RecommendationCode.ON_TARGET
    codes = {each.code for each in grown.growth.warnings}
    assert "undecided_captures" in codes
    assert not codes & {"few_clusters", "soon_after_spray", "analyzed_differently", "tags_changed"}


def test_setup_undoes_only_operator_entries(folder: Path, tmp_path: Path) -> None:
    copy = copytree(folder, tmp_path / "season")
    with open_store(copy, DataKind.SIMULATED) as store:
        setup = WalkSetup(store)
        setup.resume()
        before = replace(setup.get_state(), free_bytes=0)
        setup.set_setting(Setting.TARGET_FRUIT_PER_TREE, 40)
        assert setup.undo() == "Undone: the setting."
        with pytest.raises(InputError, match="nothing to undo"):
            setup.undo()
        assert replace(setup.get_state(), free_bytes=0) == before


def test_season_is_created_atomically(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def cut_off(path: Path) -> None:
        (path / "objects").mkdir(parents=True)
        raise KeyboardInterrupt

    monkeypatch.setattr(demo, "run_task", lambda write, path: cut_off(path))
    with pytest.raises(KeyboardInterrupt):
        demo.ensure_season(tmp_path / "new")
    assert not list(tmp_path.iterdir())


def test_without_terminal_prints_season_path(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--data", str(folder), "demo", "--season", "--json"]) == ExitCode.OK
    assert json.loads(capsys.readouterr().out) == {"simulated": True, "data": str(folder)}
    assert main(["--data", str(folder), "demo", "--season", "--headless"]) == ExitCode.OK
    assert f"fieldcam --data {folder} growth" in capsys.readouterr().out
    (tmp_path / "letter.txt").write_text("mine")
    assert main(["--data", str(tmp_path), "demo", "--season", "--json"]) == ExitCode.BAD_INPUT
    assert "is not empty" in capsys.readouterr().err
