"""Advice to thin again waits until the user has stated the last spray."""

import io
import json
from datetime import date, timedelta
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.stored import small_store

import fieldcam
from fieldcam.errors import ExitCode
from fieldcam.storage.journal import events
from fieldcam.types import Setting
from fieldcam.ui.demo.block import SAMPLES

pytestmark = pytest.mark.integration
PLAN = "--bloom-clusters", 70, "--target", 110


def ago(days: int) -> date:
    return date.today() - timedelta(days)


@pytest.fixture
def table(tmp_path: Path) -> Path:
    """A heavy crop whose last visit is today."""
    sizes = SAMPLES.read_text().partition("\n")[2]
    (tmp_path / "gala.csv").write_text(f"tree,tag,fruit,{ago(4)},{ago(0)}\n{sizes}")
    return tmp_path / "gala.csv"


@pytest.mark.parametrize(
    ("sprayed", "code", "cause"),
    [
        (None, "none", "unknown_spray"),
        ("none", "thin_again", None),
        ("None", "thin_again", None),
        (10, "thin_again", None),
        (4, "none", "spray_pending"),
    ],
)
def test_the_option_takes_a_date_or_none(
    capsys: Capture, table: Path, sprayed: int | str | None, code: str, cause: str | None
) -> None:
    answer = ago(sprayed) if isinstance(sprayed, int) else sprayed
    options = () if answer is None else ("--sprayed", answer)
    document = json.loads(run(capsys, "forecast", table, *PLAN, *options, "--json")[1])
    advice = document["recommendation"]
    assert (advice["code"], advice["cause"]) == (code, cause)
    assert round(document["crop"]["fruit_per_tree"]) == 162


def test_a_date_and_none_contradict_each_other(capsys: Capture, table: Path) -> None:
    code, _, err = run(capsys, "forecast", table, "--sprayed", "none", "--sprayed", ago(10))
    assert code == ExitCode.BAD_INPUT and "both a date and none" in err


@pytest.mark.parametrize(
    ("typed", "headline"),
    [("none\n", "THIN AGAIN"), ("soon\nnone\n", "THIN AGAIN"), ("\n", "NO RECOMMENDATION")],
)
def test_a_terminal_asks(
    capsys: Capture, table: Path, monkeypatch: pytest.MonkeyPatch, typed: str, headline: str
) -> None:
    monkeypatch.setattr("fieldcam.ui.cli.forecast.is_terminal", lambda: True)
    monkeypatch.setattr("sys.stdin", io.StringIO(typed))
    _, out, err = run(capsys, "forecast", table, *PLAN)
    assert "When did you last spray" in err and out.startswith(headline)


def test_a_stored_block_takes_the_answer_from_its_setup_or_the_caller(tmp_path: Path) -> None:
    def advise(sprayed: list[date] | None = None) -> str:
        with fieldcam.open(tmp_path) as data:
            advice = data.block().forecast(sprayed=sprayed).to_dict()["recommendation"]
        return str(advice["cause"] or advice["code"])

    with small_store(tmp_path) as store:
        block = store.ensure_block(events.BlockCreated("North"))
        store.append(
            events.SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 100),
            events.SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 50),
        )
        for days, size_mm in (4, 8.0), (0, 11.2):
            visit = store.ensure_visit(block, ago(days))
            for tag in range(30):
                size = events.Calipered(visit, tag, number=1, diameter_mm=size_mm)
                store.append(size, events.CalipersFinished(visit, tag))
        assert (advise(), advise([]), advise([ago(2)])) == (
            "unknown_spray",
            "thin_again",
            "spray_pending",
        )
        store.append(events.Unsprayed(block))
        assert advise() == "thin_again"
        store.append(events.Sprayed(block, ago(2), "NAA"))
        assert advise() == advise([]) == "spray_pending"
