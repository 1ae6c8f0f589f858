"""`fieldcam forecast` on caliper tables for which earlier versions gave wrong advice or none."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from support.cli import Capture, run

from fieldcam.errors import ExitCode

pytestmark = pytest.mark.integration
TABLES = Path(__file__).parents[2] / "samples" / "forecast"
ADVICE = TABLES.with_name("advice")
HEAVY = {"thin_again", "hand_thin"}
"""Which of these applies depends on today's date."""
UNDECIDED = {"none"}
"""With the variation between its few trees, such a table's interval is too wide."""
PLAN = ("--bloom-clusters", "70", "--target", "110")


def growth(capsys: Capture, table: str | Path, *options: str) -> Any:
    code, out, err = run(capsys, "forecast", TABLES / table, "--json", *options)
    assert code == ExitCode.OK, err
    return json.loads(out)


def test_one_cell_does_not_reverse_the_advice(capsys: Capture) -> None:
    found = growth(capsys, "blanks.csv", *PLAN)
    assert found["recommendation"]["code"] == found["crop"]["verdict"] == "on_target"
    mixed = growth(capsys, "blanks_and_one_dropped.csv", *PLAN)
    assert mixed["crop"] == found["crop"] | {"verdict": None}
    assert mixed["recommendation"]["question"] == "blank"


def test_blanks_that_may_hide_a_heavy_crop_raise_a_question(capsys: Capture) -> None:
    plan = "--bloom-clusters=70", "--target=105"
    assert growth(capsys, "blanks.csv", *plan)["recommendation"]["code"] == "on_target"
    mixed = growth(capsys, "blanks_and_one_dropped.csv", *plan)
    assert (mixed["recommendation"]["code"], mixed["crop"]["verdict"]) == ("none", None)
    assert "--blank" in mixed["recommendation"]["reason"]
    assert mixed["recommendation"]["question"] == "blank"


@pytest.mark.parametrize(
    ("blank", "fruit", "code"), [("fallen", 105, "on_target"), ("unmeasured", 127, "none")]
)
def test_blank_option_resolves_the_ambiguity(
    capsys: Capture, blank: str, fruit: int, code: str
) -> None:
    found = growth(capsys, "blanks_and_one_dropped.csv", *PLAN, "--blank", blank)
    assert (round(found["crop"]["fruit_per_tree"]), found["recommendation"]["code"]) == (
        fruit,
        code,
    )


def test_irrelevant_ambiguity_keeps_the_advice(capsys: Capture) -> None:
    found = growth(capsys, "blanks_and_one_dropped.csv", "--bloom-clusters", "70", "--target", "50")
    assert found["recommendation"]["code"] == "hand_thin"


def test_a_block_is_forecast_without_its_neighbor(capsys: Capture) -> None:
    chosen = growth(capsys, "two_blocks.csv", "--block", "Gala")
    alone = growth(capsys, "two_blocks_gala_only.csv")
    assert chosen["set_pct_of_initial"] == alone["set_pct_of_initial"] == pytest.approx(58, abs=0.5)


def test_lost_digits_are_named_and_excluded(capsys: Capture) -> None:
    found = growth(capsys, "lost_digit.csv")
    typos = " ".join(each["text"] for each in found["warnings"] if each["code"] == "suspected_typo")
    assert re.findall(r"csv, line (\d+)", typos) == ["2", "60", "118", "171", "220", "287"]
    clean = growth(capsys, "lost_digit_clean.csv")["set_pct_of_initial"]
    assert round(clean) == 35 and found["set_pct_of_initial"] == pytest.approx(clean, abs=0.5)


def test_unknown_fruit_set_is_not_reported_as_zero(capsys: Capture, tmp_path: Path) -> None:
    found = growth(capsys, "nothing_to_judge.csv", *PLAN)
    unknown = found["set_pct_of_initial"], found["interval90_pct"], found["crop"]["fruit_per_tree"]
    assert unknown == (None, None, None)
    assert found["recommendation"]["cause"] == "no_forecast"
    page = tmp_path / "report.html"
    table = TABLES / "nothing_to_judge.csv"
    _, out, _ = run(capsys, "forecast", table, *PLAN, "--report", page)
    for text in (out, page.read_text().partition("<body")[2]):
        assert "NO RECOMMENDATION" in text and not re.search(r"[ >]0 ?(%|fruit/tree)", text)


def test_block_interval_is_reported_and_never_has_zero_width(
    capsys: Capture, tmp_path: Path
) -> None:
    assert [round(end) for end in growth(capsys, "blanks.csv")["interval90_pct"]] == [25, 35]
    identical = tmp_path / "identical.csv"
    rows = "".join(f"{tag},1,8.0,12.0\n{tag},2,8.0,8.0\n" for tag in range(50))
    identical.write_text("cluster,fruit,2026-05-10,2026-05-14\n" + rows)
    found = growth(capsys, identical, *PLAN)
    assert found["interval90_pct"] == pytest.approx([41.5, 59.1], abs=0.1)
    assert found["crop"]["interval90_fruit_per_tree"] == [58, 83]


def test_the_typos_of_a_hand_typed_sheet_are_left_out_and_named(capsys: Capture) -> None:
    found = growth(
        capsys, TABLES / "typed_by_hand.csv", "--bloom-clusters", "200", "--target", "50"
    )
    texts = " ".join(each["text"] for each in found["warnings"])
    assert set(re.findall(r"line (\d+)", texts)) == {"21", "24"}
    assert (found["to"], found["initial"]) == ("2026-05-26", 23)


@pytest.mark.parametrize(
    ("options", "cause"),
    [((), "no_bloom_count"), (PLAN[2:], "no_bloom_count"), (PLAN[:2], "no_target")],
)
def test_missing_plan_is_reported(capsys: Capture, options: tuple[str, ...], cause: str) -> None:
    assert growth(capsys, "blanks.csv", *options)["recommendation"]["cause"] == cause


def test_the_third_visit_is_not_called_the_second(capsys: Capture, tmp_path: Path) -> None:
    page = tmp_path / "report.html"
    sprays = ("--sprayed", "2026-05-20", "--sprayed", "2026-05-28")
    _, out, _ = run(capsys, "forecast", TABLES / "blanks.csv", *sprays, "--report", page)
    assert "second visit" not in out + page.read_text()


def edited(tmp_path: Path, edit: Callable[[int, list[str]], None]) -> Path:
    """Return a copy of blanks.csv in which `edit` has changed each row that has a last size."""
    heading, *rows = (line.split(",") for line in (TABLES / "blanks.csv").read_text().splitlines())
    for number, row in enumerate(row for row in rows if row[5]):
        edit(number, row)
    path = tmp_path / "edited.csv"
    path.write_text("\n".join(",".join(row) for row in (heading, *rows)))
    return path


def test_excluding_typos_does_not_change_the_advice(capsys: Capture, tmp_path: Path) -> None:
    def lose_digit(number: int, row: list[str]) -> None:
        if number < 28 and float(row[5]) > 11:
            row[5] = row[5][1:]

    found = growth(
        capsys, edited(tmp_path, lose_digit), "--bloom-clusters", "70", "--target", "115"
    )
    assert found["crop"]["fruit_per_tree"] == pytest.approx(105, abs=5)
    assert found["recommendation"]["code"] == "on_target"


def test_a_mistyped_heading_date_gives_no_advice(capsys: Capture, tmp_path: Path) -> None:
    path = tmp_path / "date.csv"
    path.write_text((TABLES / "blanks.csv").read_text().replace("5/26/26", "5/14/26"))
    assert growth(capsys, path, *PLAN)["recommendation"]["cause"] == "dates_out_of_order"


@pytest.mark.parametrize("offset_mm", [2.0, None], ids=["caliper not zeroed", "copied"])
def test_a_tree_with_a_systematic_error_is_named(
    capsys: Capture, tmp_path: Path, offset_mm: float | None
) -> None:
    def spoil(_: int, row: list[str]) -> None:
        if row[0] == "2":
            row[5] = row[4] if offset_mm is None else f"{float(row[5]) + offset_mm:.1f}"

    found = growth(capsys, edited(tmp_path, spoil), *PLAN)
    assert "suspect_tree" in [each["code"] for each in found["warnings"]]
    assert found["recommendation"]["code"] in ("on_target", "none")


@pytest.mark.parametrize(
    ("table", "bloom", "target", "fruit", "codes"),
    [
        ("overthinned", 400, 75, 53, {"do_not_thin", "none"}),
        ("overthinned", 400, 100, 53, {"do_not_thin"}),
        ("empty_clusters", 100, 129, 108, {"on_target", "do_not_thin"}),
        ("skipped_clusters", 70, 70, 122, HEAVY),
        ("last_tree_not_measured", 70, 100, 124, UNDECIDED),
        ("explicit_x", 157, 82, 69, UNDECIDED),
        ("short_first_visit", 100, 70, 132, HEAVY),
        ("average_row", 70, 100, 122, UNDECIDED),
        ("king_and_laterals", 70, 100, 122, UNDECIDED),
    ],
)
def test_messy_tables_give_the_right_crop_load(
    capsys: Capture, table: str, bloom: int, target: int, fruit: int, codes: set[str]
) -> None:
    found = growth(
        capsys,
        ADVICE / f"{table}.csv",
        f"--bloom-clusters={bloom}",
        f"--target={target}",
    )
    assert found["crop"]["fruit_per_tree"] == pytest.approx(fruit, abs=2)
    assert found["recommendation"]["code"] in codes
    # Its title might say that blanks were not measured, which would make the crop even heavier.
    expected = ["unread"] if table == "average_row" else []
    assert [each["code"] for each in found["warnings"]] == expected
    assert bool(found["recommendation"]["condition"]) is (codes == HEAVY)


def test_every_answer_about_skipped_clusters_gives_advice(capsys: Capture) -> None:
    options = ADVICE / "skipped_clusters.csv", "--bloom-clusters=70", "--target=100"
    assert growth(capsys, *options)["recommendation"]["question"] == "skipped"
    answers = {"likely": HEAVY, "all": HEAVY, "none": {"on_target"}}
    for answer, codes in answers.items():
        assert growth(capsys, *options, "--skipped", answer)["recommendation"]["code"] in codes


def test_an_unmeasured_tree_stays_unmeasured_if_blanks_mean_fallen(capsys: Capture) -> None:
    found = growth(capsys, ADVICE / "last_tree_not_measured.csv", *PLAN, "--blank", "fallen")
    assert found["crop"]["fruit_per_tree"] == pytest.approx(124, abs=1.5)


def test_baseline_is_reported_and_can_be_overridden(capsys: Capture) -> None:
    table = ADVICE / "short_first_visit.csv"
    assert growth(capsys, table, *PLAN)["baseline"] == "2026-05-18"
    found = growth(capsys, table, *PLAN, "--baseline", "2026-05-14")
    assert (found["baseline"], found["recommendation"]["cause"]) == (
        "2026-05-14",
        "too_few_clusters",
    )


def test_warm_weather_shortens_the_wait_after_a_spray(capsys: Capture) -> None:
    found = growth(capsys, ADVICE / "day_six.csv", *PLAN, "--sprayed", "2026-05-11")
    assert "May 18" in found["recommendation"]["reason"]


def test_two_rows_give_no_forecast(capsys: Capture) -> None:
    assert growth(capsys, ADVICE / "two_rows.csv")["set_pct_of_initial"] is None


def test_a_field_book_export_is_read_like_a_plain_table(capsys: Capture) -> None:
    folder = ADVICE / "field-book-export"
    exported, plain = (growth(capsys, folder / name) for name in ("database.csv", "plain.csv"))
    assert exported["fruitlets"] == plain["fruitlets"] and round(plain["set_pct_of_initial"]) == 46


def write_block(path: Path, later: Callable[[int, int], str], extra: str = "") -> Path:
    """Write 75 clusters of four fruitlets on 15 trees; `later` gives each second cell."""
    rows = (
        f"{tag // 5},{tag},{n},{9 - n / 4},{later(tag, n)}\n" for tag in range(75) for n in range(4)
    )
    path.write_text("tree,cluster,fruit,2026-05-10,2026-05-14\n" + "".join(rows) + extra)
    return path


def test_clusters_that_are_blank_from_the_start_raise_a_question(
    capsys: Capture, tmp_path: Path
) -> None:
    blank = "".join(f"{tag // 5},{tag},1,,\n" for tag in range(75, 125))
    path = write_block(tmp_path / "t.csv", lambda _, n: "fallen" if n else "12.2", blank)
    plan = "--bloom-clusters", "100", "--target", "80"
    assert growth(capsys, path, *plan)["recommendation"]["question"] == "skipped"
    for answer, fruit in (("none", 60), ("all", 100)):
        assert growth(capsys, path, *plan, "--skipped", answer)["crop"]["fruit_per_tree"] == fruit


@pytest.mark.parametrize("skipped", [range(50, 75), range(0, 75, 3)], ids=["trees", "scattered"])
def test_skipped_clusters_are_noticed_despite_a_heavy_drop(
    capsys: Capture, tmp_path: Path, skipped: range
) -> None:
    hangs = np.random.default_rng(0).random((75, 4)) < 0.4
    path = write_block(
        tmp_path / "t.csv", lambda tag, n: "12.2" if hangs[tag, n] and tag not in skipped else ""
    )
    found = growth(capsys, path, "--bloom-clusters", "100", "--target", "60")
    assert found["crop"]["fruit_per_tree"] == pytest.approx(100 * hangs.sum() / 75, rel=0.15)


def test_a_block_that_has_lost_nearly_all_fruit_is_not_thinned(
    capsys: Capture, tmp_path: Path
) -> None:
    path = write_block(tmp_path / "t.csv", lambda tag, n: "x" if n or tag % 5 else "12.2")
    found = growth(capsys, path, "--bloom-clusters", "100", "--target", "100")
    assert found["recommendation"]["code"] == "do_not_thin"


@pytest.mark.parametrize(("heading", "code"), [("K", 0), ("Center", 2)])
def test_the_kings_column_is_never_ignored(
    capsys: Capture, tmp_path: Path, heading: str, code: int
) -> None:
    (path := tmp_path / "t.csv").write_text(
        f"cluster,date,{heading},L1\n1,2026-05-10,9.1,8.2\n1,2026-05-14,12.3,8.3\n"
    )
    status, out, _ = run(capsys, "forecast", path, "--json")
    assert status == code and (code or json.loads(out)["initial"] == 2)
