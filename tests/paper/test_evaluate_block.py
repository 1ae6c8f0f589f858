"""`python -m export evaluate-block` gives the paper's tables for a stored block."""

import csv
import json
import re
from pathlib import Path

import pytest
from support.cli import Capture
from support.evaluated_block import run_evaluate_block
from support.html import extract_page_text
from support.requests import apply, on_list
from support.walks.grown import DAYS, OFF_MM, caliper_table, grown_field
from support.walks.stored import StoredWalk, small_store

from export.evaluate.paper import blocks
from export.evaluate.paper.blocks import explain_withheld_forecasts
from export.evaluate.paper.scores import FateScore
from export.evaluate.paper.text import format_fates
from fieldcam.errors import ExitCode
from fieldcam.season.commands.checks import reopen
from fieldcam.season.commands.visit import OpenVisit

pytestmark = pytest.mark.integration


@pytest.fixture
def field(tmp_path: Path) -> Path:
    return grown_field(tmp_path / "field")


def test_clusters_in_only_one_source_are_listed(
    capsys: Capture, field: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(blocks, "MIN_CLUSTERS", 1)
    table = caliper_table(tmp_path / "calipers.csv")
    rows = table.read_text().splitlines()
    kept = [re.sub(r",12,(\d),.*", r",99,\1,9.0", row) for row in rows]
    table.write_text("\n".join(kept) + "\n")
    _, out, _ = run_evaluate_block(
        capsys, "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    found = json.loads(out)
    (note,) = [note for note in found["notes"] if "forecasts" in note]
    assert "tags only in the table: 99" in note and "tags only in the block: 12" in note
    shared = found["result_sets"][0]["end_to_end"][0]
    assert shared["persist_pct"] == found["calipers"]["persist_pct"] is not None


def test_no_percentage_for_few_missing_fruitlets() -> None:
    few, enough = format_fates(FateScore(3, 0, 1, 0)), format_fates(FateScore(8, 1, 1, 0))
    assert few.endswith("were classified correctly in 4 of 4 cases.")
    assert enough.endswith("were classified correctly in 9 of 10 cases (90.0%).")


@pytest.mark.parametrize(
    ("days", "why"),
    [
        ((str(DAYS[0]), "2026-07-01"), f"The camera and calipers have {DAYS[0]}"),
        ((str(DAYS[1]), "2026-07-01"), f"The camera and calipers have {DAYS[1]}"),
    ],
)
def test_one_shared_visit_has_sizes_and_no_forecast(
    capsys: Capture, field: Path, tmp_path: Path, days: tuple[str, str], why: str
) -> None:
    table = caliper_table(tmp_path / "calipers.csv", days=days)
    code, out, _ = run_evaluate_block(
        capsys, "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    found = json.loads(out)
    assert code == ExitCode.OK
    assert found["calipers"]["persist_pct"] is None
    assert any(why in note for note in found["notes"])
    assert found["result_sets"][0]["sizes"][days[0]]["measured"] == 8


def test_json_has_metrics_of_paper(capsys: Capture, field: Path, tmp_path: Path) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    code, out, _ = run_evaluate_block(
        capsys, "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    assert code == ExitCode.OK
    found = json.loads(out)
    assert (found["block"], found["simulated"]) == ("North", False)
    (results,) = found["result_sets"]
    sizes = results["sizes"]["all"]
    assert (sizes["measured"], sizes["sized_pct"]) == (16, 100.0)
    assert sizes["mae_mm"] == OFF_MM
    assert sizes["bias_mm"] == -OFF_MM and sizes["r2"] == 1.0
    geometry = results["end_to_end"][0]
    assert geometry["association"] == {
        "right": 8,
        "made": 8,
        "possible": 8,
        "precision_pct": None,
        "recall_pct": None,
    }
    assert found["calipers"]["persist_pct"] is geometry["persist_pct"] is None
    assert results["known_association"]["aapd_pct"] is None
    assert found["refused"] == [
        "The 95% limits of agreement are not reported: the camera and calipers have 16"
        " sizes in common, and 20 are needed.",
        "The camera and caliper forecasts are not compared: they have 2 clusters in"
        " common, and 10 are needed.",
    ]
    assert found["seconds_per_cluster"]


def test_numbers_of_the_table_are_not_joined_to_the_labels(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    table.write_text(re.sub(r",([1-4]),", lambda n: f",{5 - int(n[1])},", table.read_text()))
    _, out, _ = run_evaluate_block(
        capsys, "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    assert json.loads(out)["result_sets"][0]["sizes"]["all"]["mae_mm"] == OFF_MM


def test_matches_are_scored_only_against_confirmed_lists(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    with small_store(field) as store:
        apply(OpenVisit(store, StoredWalk(store).visit()), on_list(reopen, tag_id=11))
    table = caliper_table(tmp_path / "calipers.csv")
    _, out, _ = run_evaluate_block(
        capsys, "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    (results,) = json.loads(out)["result_sets"]
    assert results["end_to_end"][0]["association"]["possible"] == 4
    assert results["sizes"]["all"]["measured"] == 16


def test_text_has_tables_and_files_are_written(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    files = tmp_path / "figures.csv", tmp_path / "page.html"
    code, out, err = run_evaluate_block(
        capsys, "--data", field, "--block", "North", "--calipers", table,
        "--csv", files[0], "--report", files[1],
    )  # fmt: skip
    assert code == ExitCode.OK
    assert str(DAYS[0]) in out and "geometry" in out and "-0.10" in out
    assert all(str(file) in err for file in files)
    rows = list(csv.DictReader(files[0].open()))
    assert {row["block"] for row in rows} == {"North"}
    assert "mean absolute error 0.10 mm" in extract_page_text(files[1].read_text())


def test_forecast_comparison_is_withheld_for_few_clusters() -> None:
    assert not list(explain_withheld_forecasts(10))
    (note,) = explain_withheld_forecasts(1)
    assert "they have 1 cluster in common, and 10 are needed" in note


def test_unknown_block_gives_one_line_error(capsys: Capture, field: Path) -> None:
    code, out, err = run_evaluate_block(capsys, "--data", field, "--block", "South")
    assert (code, out) == (ExitCode.BAD_INPUT, "")
    (line,) = err.splitlines()
    assert "South" in line
