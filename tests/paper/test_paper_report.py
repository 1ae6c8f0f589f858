"""The evaluation as a page, a document and a table."""

import csv
import io
import json
from dataclasses import replace
from typing import Any

import pytest
from support.evaluated_block import FOUND, evaluated
from support.factories.evaluation import caliper_block, day, named_cluster
from support.html import extract_page_text

from export.evaluate.paper.documents import CSV_COLUMNS, evaluation_csv, evaluation_report
from export.evaluate.paper.page import render_evaluation_page
from export.evaluate.paper.scores import Evaluation, FateScore, score_results
from export.evaluate.paper.text import format_evaluation

pytestmark = pytest.mark.integration

NOTHING = Evaluation("North", None, ())
NOBODY_NAMED = replace(
    FOUND,
    result_sets=(
        score_results("RAFT-Stereo", [named_cluster(17, {0: [[9.0]]}, "?")],
                       caliper_block([]), lambda _: None),
    ),
)  # fmt: skip


def document() -> dict[str, Any]:
    found: dict[str, Any] = json.loads(json.dumps(evaluation_report(FOUND), allow_nan=False))
    return found


def test_document_contains_both_tables_and_every_pair() -> None:
    found = document()
    (results,) = found["result_sets"]
    assert found["calipers"] == {"persist_pct": 40.0, "abscise_pct": 60.0}
    assert list(results["sizes"]) == [str(day(0)), str(day(4)), "all"]
    assert results["sizes"]["all"]["measured"] == 28
    assert results["sizes"]["all"]["mae_mm"] == pytest.approx(0.1)
    assert results["known_association"]["aapd_pct"] == 2.5
    assert [each["method"] for each in results["end_to_end"]] == [
        "geometry",
        "paper",
        "size-order",
    ]
    assert results["end_to_end"][0]["association"]["recall_pct"] == 100.0
    assert len(results["pairs"]) == 28
    assert results["only_by_calipers"][0] == {"date": str(day(0)), "tag": 17, "fruit": "z"}
    assert results["unnamed"] == 8
    assert found["seconds_per_cluster"]["at the cluster"]["times_faster_than_calipers"] == 6.0


def test_table_rows_match_the_document() -> None:
    rows = list(csv.DictReader(io.StringIO(evaluation_csv(FOUND))))
    assert tuple(rows[0]) == CSV_COLUMNS
    values = {
        (r["source"], r["day"], r["association"], r["measure"]): float(r["value"]) for r in rows
    }
    sizes = document()["result_sets"][0]["sizes"]
    for on, figures in sizes.items():
        limits = figures.pop("limits95_mm")
        assert (limits is None) == (on != "all")
        assert (("RAFT-Stereo", on, "", "limits95_mm_low") in values) == (on == "all")
        for measure, value in figures.items():
            assert values["RAFT-Stereo", on, "", measure] == value
    assert values["RAFT-Stereo", "", "geometry", "association_precision_pct"] == 100.0
    assert values["RAFT-Stereo", "", "known", "aapd_pct"] == 2.5
    assert values["at the cluster", "", "", "median_s"] == 5.0


@pytest.fixture(scope="module")
def page() -> str:
    return render_evaluation_page([FOUND])


def test_page_states_the_statistics(page: str) -> None:
    text = extract_page_text(page)
    assert "24 sizes compared, mean absolute error 0.10 mm, bias" in text
    assert "differ by 2.5 points" in text
    assert "tag 17: z" in text
    assert "Simulated" not in text


def test_page_states_how_views_are_combined(page: str) -> None:
    assert "their mean is used, weighted by the inverse" in extract_page_text(page)


def test_unsupported_conclusions_are_withheld() -> None:
    why = "The forecasts by camera and by calipers are not compared."
    refusing = replace(FOUND, withheld=(why,), persist_pct=None)
    text = extract_page_text(render_evaluation_page([refusing]))
    assert why in text and "differ by" not in text
    found = evaluation_report(refusing)
    assert found["refused"] == [why]
    assert found["result_sets"][0]["known_association"]["aapd_pct"] is None


def test_few_sizes_show_only_their_count() -> None:
    few = evaluated(clusters=1)
    (line,) = (line for line in format_evaluation(few) if line.startswith("all"))
    assert line.split() == ["all", "7", "-", "0", *"-----"]
    assert "North: 6 sizes compared. The" in extract_page_text(render_evaluation_page([few]))
    sizes = evaluation_report(few)["result_sets"][0]["sizes"]["all"]
    assert [name for name, value in sizes.items() if value is not None] == [
        "measured",
        "sized",
        "outliers",
    ]
    assert "mae_mm" not in evaluation_csv(few)


def test_names_are_escaped_and_simulated_data_is_marked() -> None:
    name = '<b>Gala & "Fuji"</b> ' + "x" * 200
    text = extract_page_text(render_evaluation_page([evaluated(name, simulated=True)]))
    assert name in text and "Simulated data" in text


@pytest.mark.parametrize("found", [[NOTHING], [NOBODY_NAMED, NOTHING]])
def test_sparse_data_still_gives_a_page(found: list[Evaluation]) -> None:
    text = extract_page_text(render_evaluation_page(found))
    assert "the camera and calipers" in text or "no photos" in text
    for each in found:
        json.dumps(evaluation_report(each), allow_nan=False)
        assert evaluation_csv(each).startswith("block,")


def test_equal_data_give_equal_pages(page: str) -> None:
    assert render_evaluation_page([evaluated()]) == page


def test_percentage_is_withheld_for_few_missing_fruitlets() -> None:
    def shown(fates: FateScore) -> str:
        (results,) = FOUND.result_sets
        run = replace(results.tracking[0], fates=fates)
        found = replace(FOUND, result_sets=(replace(results, tracking=(run,)),))
        return extract_page_text(render_evaluation_page([found]))

    assert "fallen 3 3 \N{EN DASH}" in shown(FateScore(3, 0, 1, 0))
    assert "fallen 12 9 75.0%" in shown(FateScore(9, 3, 1, 0))
