"""`fieldcam evaluate` compares a stored block with a caliper table."""

import csv
import json
import re
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.html import extract_page_text
from support.walks.grown import DAYS, OFF_MM, START, caliper_table, grown_field
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import ExitCode
from fieldcam.evaluation import blocks
from fieldcam.evaluation.scores import FateScore
from fieldcam.evaluation.text import format_fates
from fieldcam.journal.events import Calipered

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
    _, out, _ = run(
        capsys, "evaluate", "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    found = json.loads(out)
    (note,) = [note for note in found["notes"] if "forecasts" in note]
    assert "tags only in the table: 99" in note and "tags only in the block: 12" in note
    shared = found["result_sets"][0]["end_to_end"][0]
    assert shared["persist_pct"] == found["calipers"]["persist_pct"] is not None


def test_json_has_metrics_of_paper(capsys: Capture, field: Path, tmp_path: Path) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    code, out, _ = run(
        capsys, "evaluate", "--data", field, "--block", "North", "--calipers", table, "--json"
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


def test_text_has_tables_and_files_are_written(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    files = tmp_path / "figures.csv", tmp_path / "page.html"
    code, out, err = run(
        capsys, "evaluate", "--data", field, "--block", "North", "--calipers", table,
        "--csv", files[0], "--report", files[1],
    )  # fmt: skip
    assert code == ExitCode.OK
    assert str(DAYS[0]) in out and "geometry" in out and "-0.10" in out
    assert all(str(file) in err for file in files)
    rows = list(csv.DictReader(files[0].open()))
    assert {row["block"] for row in rows} == {"North"}
    assert "mean absolute error 0.10 mm" in extract_page_text(files[1].read_text())


def test_no_percentage_for_few_missing_fruitlets() -> None:
    few, enough = format_fates(FateScore(3, 0, 1, 0)), format_fates(FateScore(8, 1, 1, 0))
    assert few.endswith("were classified correctly in 4 of 4 cases.")
    assert enough.endswith("were classified correctly in 9 of 10 cases (90.0%).")


def test_typed_sizes_that_differ_from_table_are_reported(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    command = "evaluate", "--data", field, "--block", "North", "--calipers", table, "--json"
    _, out, _ = run(capsys, *command)
    assert json.loads(out)["notes"] == []
    with small_store(field) as store:
        visit = StoredWalk(store).visit()
        for number, mm in ((1, START[11][0] + OFF_MM), (2, 3.0), (3, 4.0), (9, 9.0)):
            store.append(Calipered(visit, 11, number=number, diameter_mm=mm))
    _, out, _ = run(capsys, *command)
    (note,) = json.loads(out)["notes"]
    assert (
        "entered in the field, 2 differ from the table and 1 are not in it. Only the table" in note
    )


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
    code, out, _ = run(
        capsys, "evaluate", "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    found = json.loads(out)
    assert code == ExitCode.OK
    assert found["calipers"]["persist_pct"] is None
    assert any(why in note for note in found["notes"])
    assert found["result_sets"][0]["sizes"][days[0]]["measured"] == 8


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"--block": "South"}, 'Blocks: "North".'),
        ({"--calipers": "missing.csv"}, "missing.csv"),
        ({"--calipers": "nameless.csv"}, "never by size"),
        ({"--calipers": "others.csv"}, "same tag, number and date"),
        ({"--report": "page.txt"}, "must end in .html"),
        ({"--csv": "nowhere/figures.csv"}, "nowhere"),
    ],
    ids=lambda change: " ".join(change) if isinstance(change, dict) else "",
)
def test_invalid_input_gives_one_line_error(
    capsys: Capture,
    field: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    change: dict[str, str],
    says: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    caliper_table(tmp_path / "calipers.csv")
    caliper_table(tmp_path / "nameless.csv", fruit="")
    caliper_table(tmp_path / "others.csv", days=("2026-06-01", "2026-06-05"))
    options = {"--data": str(field), "--block": "North", "--calipers": "calipers.csv"} | change
    code, out, err = run(capsys, "evaluate", *(part for each in options.items() for part in each))
    assert_one_line_error(code, out, re.sub(r"\d of 2 clusters\n", "", err), ExitCode.BAD_INPUT)
    assert says in err


def test_missing_data_folder_is_not_created(capsys: Capture, tmp_path: Path) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    done = run(
        capsys, "evaluate", "--data", tmp_path / "none", "--block", "North", "--calipers", table
    )
    assert_one_line_error(*done, ExitCode.STORAGE)
    assert not (tmp_path / "none").exists()
