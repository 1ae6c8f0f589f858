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
from fieldcam.storage.journal.events import Calipered

pytestmark = pytest.mark.integration


@pytest.fixture
def field(tmp_path: Path) -> Path:
    return grown_field(tmp_path / "field")


def test_json_has_bias_and_pairs(capsys: Capture, field: Path, tmp_path: Path) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    code, out, _ = run(
        capsys, "evaluate", "--data", field, "--block", "North", "--calipers", table, "--json"
    )
    assert code == ExitCode.OK
    found = json.loads(out)
    assert (found["block"], found["simulated"]) == ("North", False)
    assert found["sizes"].items() >= {"pairs": 16, "bias_mm": -OFF_MM, "limits95_mm": None}.items()
    unknown = dict.fromkeys(("limits95_mm_per_day", "too_narrow_pct"))
    assert found["rates"] == {"pairs": 8, "bias_mm_per_day": 0, **unknown}
    assert [found["counts"][key] for key in ("clusters", "camera", "calipers", "equal")] == [
        4,
        16,
        16,
        4,
    ]
    assert found["forecast"]["camera"] == found["forecast"]["calipers"] is not None
    assert [warning["code"] for warning in found["warnings"]] == ["few_pairs"]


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
    assert str(DAYS[0]) in out and "-0.10" in out
    assert all(str(file) in err for file in files)
    rows = list(csv.DictReader(files[0].open()))
    assert {row["block"] for row in rows} == {"North"}
    page = files[1].read_text()
    assert "The camera failed in 0 of 4 loops." in extract_page_text(page)
    assert (page.count("<svg"), page.count("<img")) == (2, 2)


def test_typed_sizes_that_differ_from_table_are_reported(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    command = "evaluate", "--data", field, "--block", "North", "--calipers", table, "--json"
    _, out, _ = run(capsys, *command)
    assert "The table lacks" not in out
    with small_store(field) as store:
        visit = StoredWalk(store).visit()
        for number, mm in ((1, START[11][0] + OFF_MM), (2, 3.0), (3, 4.0), (9, 9.0)):
            store.append(Calipered(visit, 11, number=number, diameter_mm=mm))
    _, out, _ = run(capsys, *command)
    assert "The table lacks 3 of the caliper sizes" in out


def test_calipered_tag_without_a_scan_is_named(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    table = caliper_table(tmp_path / "calipers.csv")
    table.write_text(f"{table.read_text()}{DAYS[0]},77,1,8.0\n{DAYS[1]},77,1,10.0\n")
    _, out, _ = run(capsys, "evaluate", "--data", field, "--block", "North", "--calipers", table)
    assert "not misses: tag 77 on" in out


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"--block": "South"}, 'Blocks: "North".'),
        ({"--calipers": "missing.csv"}, "missing.csv"),
        ({"--calipers": "others.csv"}, "photos and caliper sizes of one day"),
        ({"--calipers": "late.csv"}, "from 2026-05-22, 2026-05-26, but the photos"),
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
    caliper_table(tmp_path / "others.csv", days=("2026-06-01", "2026-06-05"))
    caliper_table(tmp_path / "late.csv", days=("2026-05-22", "2026-05-26"))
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
