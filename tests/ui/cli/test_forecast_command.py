"""`fieldcam forecast` on a caliper table: JSON output, text output and errors."""

import json
import os
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.factories.blocks import Measuring, measured_block

from export.simulator.plan import BlockPlan
from fieldcam.errors import ExitCode
from fieldcam.report.wide_table import format_wide_table
from fieldcam.types import SizeSource

BINDING = (
    "block",
    "from",
    "to",
    "days",
    "reference",
    "cutoff_mm_per_day",
    "initial",
    "persist",
    "abscise",
    "fallen",
    "not_seen",
    "set_pct_of_initial",
    "interval90_pct",
    "warnings",
    "fruitlets",
)


@pytest.fixture
def calipers(tmp_path: Path) -> Path:
    path = tmp_path / "gala.csv"
    record = measured_block(BlockPlan.plan(61, 30), Measuring(SizeSource.CALIPERS, (0, 4, 8)), 61)
    path.write_text(format_wide_table(record))
    return path


@pytest.mark.integration
def test_table_as_an_option_gives_the_same_forecast(capsys: Capture, calipers: Path) -> None:
    options = "--bloom-clusters", "70", "--target", "110", "--json"
    expected = run(capsys, "forecast", calipers, *options)
    assert expected[0] == ExitCode.OK and json.loads(expected[1])["crop"] is not None
    assert run(capsys, "forecast", "--calipers", calipers, *options) == expected


def test_two_tables_are_refused(capsys: Capture, calipers: Path) -> None:
    code, out, err = run(capsys, "forecast", calipers, "--calipers", "fuji.csv")
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)
    assert calipers.name in err


@pytest.mark.integration
def test_table_is_labeled_with_the_block_name(capsys: Capture, calipers: Path) -> None:
    _, out, _ = run(capsys, "forecast", calipers, "--block", "North", "--json")
    assert json.loads(out)["block"] == "North"


@pytest.mark.integration
def test_json_has_keys_that_scripts_rely_on(capsys: Capture, calipers: Path) -> None:
    code, out, _ = run(capsys, "forecast", str(calipers), "--json")
    found = json.loads(out)
    assert code == ExitCode.OK
    assert tuple(key for key in found if key in BINDING) == BINDING
    assert (found["from"], found["to"], found["days"]) == ("2026-05-14", "2026-05-18", 4)
    assert found["reference"]["n"] == 20
    assert found["cutoff_mm_per_day"] == found["reference"]["rate_mm_per_day"] / 2
    assert found["initial"] == found["persist"] + found["abscise"] + found["not_seen"]
    assert found["set_pct_of_initial"] == pytest.approx(
        100 * found["persist"] / (found["initial"] - found["not_seen"])
    )
    low, high = found["interval90_pct"]
    assert low <= found["set_pct_of_initial"] <= high
    for each in found["fruitlets"]:
        if each["state"] in ("persist", "abscise"):
            faster = each["rate_mm_per_day"] > found["cutoff_mm_per_day"]
            assert faster is (each["state"] == "persist")
            assert {"2026-05-14", "2026-05-18"} <= set(each["sizes_mm"])


@pytest.mark.integration
def test_json_has_days_since_spray(capsys: Capture, calipers: Path) -> None:
    days = ["2026-05-12", "2026-05-09", "2026-05-19"]
    sprayed = [f"--sprayed={day}" for day in days]
    _, out, _ = run(capsys, "forecast", str(calipers), "--json", *sprayed)
    found = json.loads(out)
    assert found["days_since_spray"] == 6
    assert [spray["date"] for spray in found["sprays"]] == [
        "2026-05-12",
        "2026-05-09",
        "2026-05-19",
    ]
    _, out, _ = run(capsys, "forecast", str(calipers), "--json")
    assert json.loads(out)["days_since_spray"] is None


@pytest.mark.integration
def test_visits_may_be_named(capsys: Capture, calipers: Path) -> None:
    days = ("--from", "2026-05-10", "--to", "2026-05-18")
    _, out, _ = run(capsys, "forecast", str(calipers), "--json", *days)
    assert json.loads(out)["days"] == 8


@pytest.mark.integration
def test_text_starts_with_conclusion(capsys: Capture, calipers: Path) -> None:
    plan = ("--bloom-clusters", "200", "--target", "60", "--sprayed", "2026-05-12")
    code, out, _ = run(capsys, "forecast", str(calipers), *plan)
    lines = out.splitlines()
    assert code == ExitCode.OK
    assert lines[0].startswith("NO RECOMMENDATION") and "on or after May 21" in lines[0]
    assert "Block gala, 2026-05-14 to 2026-05-18, 6 days after the last spray." in lines
    assert "Clusters:" not in out
    lines = run(capsys, "forecast", str(calipers), *plan, "--details")[1].splitlines()
    assert len(lines[lines.index("Clusters:") :]) == 32


@pytest.mark.parametrize(
    "arguments",
    [
        ("--from", "2026-05-11"),
        ("--from", "2026-05-18", "--to", "2026-05-10"),
        ("--from", "May"),
        ("--baseline", "2026-05-18"),
        ("--baseline", "2026-05-14", "--from", "2026-05-10"),
        ("--skipped", "3"),
        ("--dates", "2026-05-10,2026-05-14"),
        ("--dates", ","),
        ("--associate", "geometry"),
        ("--same-day", "larger"),
        ("--bloom-clusters", "-1"),
    ],
)
def test_invalid_input_gives_one_line_error(
    capsys: Capture, calipers: Path, arguments: tuple[str, ...]
) -> None:
    code, out, err = run(capsys, "forecast", str(calipers), *arguments)
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)


def test_photo_option_with_calipers_has_a_remedy(capsys: Capture, calipers: Path) -> None:
    _, _, err = run(capsys, "forecast", str(calipers), "--same-day", "larger")
    assert "Leave out --same-day" in err


@pytest.mark.integration
def test_decimal_comma_is_accepted_as_in_setup(capsys: Capture, calipers: Path) -> None:
    def run_with_target(target: str) -> tuple[int, str, str]:
        plan = ("--bloom-clusters", "200", "--target", target)
        return run(capsys, "forecast", str(calipers), *plan)

    assert run_with_target("60,5") == run_with_target("60.5")
    code, out, err = run_with_target("1,200")
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)
    assert "1,200 could mean 1200 or a decimal" in err


def test_one_visit_is_not_enough(capsys: Capture, tmp_path: Path) -> None:
    path = tmp_path / "gala.csv"
    path.write_text("date,cluster,fruit,diameter_mm\n2026-05-10,1,1,8.0\n")
    code, _, err = run(capsys, "forecast", str(path))
    assert code == ExitCode.BAD_INPUT
    assert "Block gala has only one visit (2026-05-10), but a growth forecast needs two." in err


@pytest.mark.integration
def test_table_with_non_utf_8_name_gets_report(capsys: Capture, tmp_path: Path) -> None:
    table = tmp_path / os.fsdecode(b"caf\xe9.csv")
    table.write_text(
        "cluster,fruit,2026-05-10,2026-05-14\n17,1,8.5,11.0\n17,2,7.0,\n18,1,9.1,12.0\n"
    )
    page = tmp_path / "page.html"
    code, out, _ = run(capsys, "forecast", table, "--report", page)
    assert code == ExitCode.OK
    assert "caf" in page.read_text() and "caf" in out


@pytest.mark.integration
def test_implausible_dates_give_warning(capsys: Capture, calipers: Path) -> None:
    text = calipers.read_text()
    first = text.splitlines()[0].split("diam.")[1].rstrip(",")
    calipers.write_text(text.replace(first, first.replace("2026", "2025")))
    code, out, _ = run(capsys, "forecast", calipers, "--json")
    assert code == ExitCode.OK
    assert json.loads(out)["warnings"][0]["code"] == "long_interval"
    calipers.write_text(text.replace("2026", "2926"))
    code, out, _ = run(capsys, "forecast", calipers)
    assert code == ExitCode.OK
    assert "in the future" in out.partition("Warnings:")[2]


@pytest.mark.integration
def test_interpretation_of_empty_cells_is_reported(capsys: Capture, calipers: Path) -> None:
    _, out, _ = run(capsys, "forecast", calipers)
    assert "fruitlets): the fruit fell" in out.partition("Assumptions")[2]
