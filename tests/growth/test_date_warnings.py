"""Implausible dates are reported with forecasts and comparisons."""

import json
from datetime import date, timedelta
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.grown import DAYS, GROWN, START, grown_field

from fieldcam.growth.visits import find_days_in_other_year
from fieldcam.growth.warnings import check_dates

TODAY = date(2026, 5, 30)
SIZES = ((8.8, 10.5, 12.2), (6.4, 7.4, 8.3), (7.7, 8.8, 8.9), (7.5, 10.1, 12.6))


def days(*texts: str) -> list[date]:
    return [date.fromisoformat(text) for text in texts]


@pytest.mark.parametrize(
    ("visits", "codes"),
    [
        (("2026-05-10", "2026-05-14", "2026-05-18"), []),
        (("2025-12-28", "2026-01-03"), []),
        (("2025-05-10", "2026-05-14", "2026-05-18"), ["long_interval"]),
        (("2026-05-10", "2026-05-14", "2027-05-18"), ["future_dates", "long_interval"]),
        (("2026-05-29", "2026-05-30", "2026-05-31"), ["future_dates"]),
        (("2062-05-10", "2062-05-14"), ["future_dates"]),
        (("0026-05-10", "0026-05-14"), ["odd_year"]),
        (("1926-05-10", "2026-05-14"), ["odd_year", "long_interval"]),
        (("2024-05-10", "2025-05-14", "2026-05-18"), ["long_interval"]),
        (("2026-02-05", "2026-05-09"), ["long_interval"]),
    ],
)
def test_each_date_warning_has_its_code(visits: tuple[str, ...], codes: list[str]) -> None:
    assert [each.code for each in check_dates(days(*visits), TODAY)] == codes


def test_simulated_dates_give_no_future_warning() -> None:
    assert list(check_dates(days("2062-05-10", "2062-05-14"), None)) == []


def table(path: Path, visits: list[date]) -> Path:
    heading = ",".join(["tree,cluster,fruit", *(f"diam.{day}" for day in visits)])
    lines = [f"1,11,{n},{','.join(map(str, sizes))}" for n, sizes in enumerate(SIZES, 1)]
    path.write_text("\n".join([heading, *lines, ""]))
    return path


@pytest.mark.parametrize(
    ("visits", "code"),
    [
        (("2025-05-10", "2026-05-14", "2026-05-18"), "long_interval"),
        (("2162-05-10", "2162-05-14", "2162-05-18"), "future_dates"),
    ],
)
def test_date_warning_comes_first(
    tmp_path: Path, capsys: Capture, visits: tuple[str, ...], code: str
) -> None:
    calipers = table(tmp_path / "sizes.csv", days(*visits))
    _, out, _ = run(capsys, "forecast", calipers, "--json")
    assert json.loads(out)["warnings"][0]["code"] == code


def evaluated(tmp_path: Path, capsys: Capture, years: int) -> tuple[int, str, str]:
    """Evaluate the stored block against its own sizes, dated in other years."""
    field = grown_field(tmp_path / "field")
    heading = ",".join(f"diam.{day.replace(year=day.year + years)}" for day in DAYS)
    lines = [
        f"1,{tag},{n + 1},{first},{second}"
        for tag in START
        for n, (first, second) in enumerate(zip(START[tag], GROWN[tag], strict=True))
    ]
    calipers = tmp_path / "sizes.csv"
    calipers.write_text("\n".join([f"tree,cluster,fruit,{heading}", *lines, ""]))
    return run(capsys, "--data", field, "evaluate", "--block", "North", "--calipers", calipers)


@pytest.mark.integration
def test_table_from_another_year_is_reported(tmp_path: Path, capsys: Capture) -> None:
    code, _, err = evaluated(tmp_path, capsys, -1)
    assert code == 2
    assert "Except for the year, 2025-05-21, 2025-05-25 would match the photos (2026)" in err


@pytest.mark.integration
def test_table_from_the_same_year_is_accepted(tmp_path: Path, capsys: Capture) -> None:
    code, out, _ = evaluated(tmp_path, capsys, 0)
    assert code == 0 and "year" not in out


def test_other_months_do_not_count_as_another_year() -> None:
    here = set(days("2026-05-10"))
    assert find_days_in_other_year(here, set(days("2026-05-10"))) == []
    assert find_days_in_other_year(here, set(days("2025-05-11"))) == []
    assert find_days_in_other_year(here, {day - timedelta(days=365) for day in here}) == days(
        "2026-05-10"
    )
