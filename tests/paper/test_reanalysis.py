"""Captures analyzed with other settings keep the fruitlet names of the first result."""

import json
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from support.cli import Capture
from support.evaluated_block import run_evaluate_block
from support.factories.clusters import made_view, ring
from support.phone_loops import analyze, film
from support.walks.grown import GROWN, OFF_MM, START, caliper_table, grown_field
from support.walks.stored import StoredWalk, small_store

from export.evaluate.paper import reanalysis
from export.evaluate.paper.clusters import (
    NamedCluster,
    iter_named_clusters,
)
from fieldcam.errors import ExitCode, StorageError
from fieldcam.storage.store.store import StoreReader, open_read_only
from fieldcam.types import AnalysisResult, Expectation, SavedCapture, Settings
from fieldcam.types.serialization import dump_json, parse_result

SMALLER_MM = 0.3
Reread = Callable[[SavedCapture], AnalysisResult]


@pytest.fixture
def store(tmp_path: Path) -> Iterator[StoreReader]:
    with closing(open_read_only(grown_field(tmp_path / "field"))) as opened:
        yield opened


def make_modified_result(before: AnalysisResult) -> AnalysisResult:
    """Return the same fruitlets, reordered and slightly smaller, plus a new one."""
    found = [
        replace(f, id=len(before.fruitlets) - 1 - f.id, diameter_mm=f.diameter_mm - SMALLER_MM)
        for f in before.fruitlets
        if f.diameter_mm is not None
    ]
    new = replace(made_view("", ring()).result.fruitlets[5], id=9)
    return replace(before, fruitlets=(*sorted(found, key=lambda f: f.id), new))


@pytest.fixture(autouse=True)
def other_reader(monkeypatch: pytest.MonkeyPatch) -> None:
    """Replace the analysis with one that returns a modified copy of the stored result."""

    class Reader:
        def __init__(self, *_: object) -> None:
            pass

        def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
            with open_read_only(saved.left.parents[2]) as opened:
                season = opened.choose_season(None)
            return make_modified_result(season.load_view(season.captures[saved.key]).result)

    monkeypatch.setattr(reanalysis, "CaptureAnalyzer", Reader)


def reanalyze_block(store: StoreReader) -> list[NamedCluster]:
    season = store.choose_season(None)
    clusters = iter_named_clusters(season)
    return list(reanalysis.reanalyze_clusters(season, clusters, None, Settings()))


@pytest.mark.integration
def test_names_carry_over_by_pixel(store: StoreReader) -> None:
    for cluster, sizes in zip(reanalyze_block(store), START, strict=True):
        first = cluster.visits[0]
        (view,) = first.views
        named = {
            cluster.names[place]: fruitlet.diameter_mm
            for fruitlet in view.result.fruitlets
            for place in cluster.names
            if (place.view, place.detection) == (view.id, fruitlet.id)
        }
        expected = {str(n): mm - SMALLER_MM for n, mm in enumerate(START[sizes], start=1)}
        assert named == pytest.approx(expected)


@pytest.mark.integration
def test_new_fruitlet_has_no_name(store: StoreReader) -> None:
    for cluster in reanalyze_block(store):
        assert 9 not in {place.detection for place in cluster.names}


def test_captures_with_corrupt_files_are_skipped(
    store: StoreReader, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Blind:
        def __init__(self, *_: object) -> None:
            pass

        def analyze(self, *_: object) -> AnalysisResult:
            raise StorageError("Its file is gone.")

    monkeypatch.setattr(reanalysis, "CaptureAnalyzer", Blind)
    assert [view for c in reanalyze_block(store) for v in c.visits for view in v.views] == []


@pytest.mark.integration
def test_phone_pass_is_not_analyzed_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(reanalysis, "CaptureAnalyzer")
    with small_store(tmp_path) as phone:
        keys = StoredWalk(phone).add_phone_pass(8)
        phone.save_result(keys[0], parse_result(dump_json(analyze(film()))), 1.0)
        (cluster,) = reanalyze_block(phone)
    assert [view.id for view in cluster.visits[0].views] == keys


@pytest.mark.integration
def test_json_has_second_pipeline(capsys: Capture, tmp_path: Path) -> None:
    field = grown_field(tmp_path / "walked")
    table = caliper_table(tmp_path / "calipers.csv")
    command = ("--data", field, "--block", "North", "--calipers", table)
    code, out, _ = run_evaluate_block(capsys, *command, "--sgbm", "--json")
    assert code == ExitCode.OK
    first, second = json.loads(out)["result_sets"]
    assert (first["name"], second["name"]) == ("stored results", "reanalyzed with SGBM")
    assert second["sizes"]["all"]["bias_mm"] == pytest.approx(-OFF_MM - SMALLER_MM)
    assert [run["method"] for run in second["end_to_end"]] == ["geometry"]
    assert sum(len(sizes) for sizes in GROWN.values()) * 2 == second["sizes"]["all"]["measured"]
