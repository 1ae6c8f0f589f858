"""The comparison with calipers as text, JSON, CSV and a page."""

import re
from dataclasses import replace

import pytest
from support.factories.evaluation import caliper_block, day
from support.html import extract_page_text

from fieldcam.evaluation.agreement import Agreement, SizePair
from fieldcam.evaluation.blocks import CaliperComparison
from fieldcam.evaluation.documents import comparison_csv, comparison_document
from fieldcam.evaluation.page import render_comparison_page
from fieldcam.evaluation.text import format_comparison, format_faults, format_rates
from fieldcam.evaluation.tracks import RateScore, TrackFault, TrackScore

PAIRS = [SizePair(17, str(k), day(0), 9.1 + k % 2 * 0.2, 9.0, True) for k in range(20)]
"""Differences of 0.1 and 0.3 mm, whose mean is 0.2 mm and standard deviation 0.1026 mm."""
HIDDEN = SizePair(18, "z", day(4), None, 7.0, False)
FOUND = CaliperComparison("North", caliper_block([]), (*PAIRS, HIDDEN), unnamed=3)


def test_text_json_and_csv_have_bias_and_limits() -> None:
    (line,) = (line for line in format_comparison(FOUND) if line.startswith("all"))
    assert line.split()[:5] == ["all", "21", "20", "0", "+0.20"]
    assert line.endswith("+0.40")
    (results,) = comparison_document(FOUND)["result_sets"]
    assert results["sizes"]["all"]["limits95_mm"] == [-0.0011, 0.4011]
    assert results["sizes"][str(day(4))]["bias_mm"] is None
    assert results["only_by_calipers"] == [{"date": str(day(4)), "tag": 18, "fruit": "z"}]
    assert "North,stored results,all,,limits95_mm_high,0.4011" in comparison_csv(FOUND)


def test_every_fault_names_its_tags_and_an_outlier_its_sizes() -> None:
    tag_ids = {fault: [30 + index] for index, fault in enumerate(TrackFault)}
    outlier = SizePair(21, "1", day(0), 14.25, 14.5, True, outlier=True)
    found = replace(FOUND, pairs=(*PAIRS, outlier), tracks=TrackScore({}, RateScore(), tag_ids))
    *faults, last = format_faults(found)
    assert [line.split()[-1] for line in faults] == ["30.", "31.", "32.", "33."]
    assert all(part in last for part in ("tag 21", "14.25 mm", "14.50 mm"))


@pytest.mark.parametrize(
    ("rates", "figures"),
    [(0, []), (9, []), (10, ["+0.000"]), (20, ["+0.000", "-0.20", "+0.20"])],
)
def test_rates_have_a_bias_and_limits_only_if_there_are_enough(
    rates: int, figures: list[str]
) -> None:
    score = RateScore(rates, rates, 0, Agreement(rates, bias_mm=-1e-5, sd_mm=0.1))
    assert re.findall(r"[-+]\d\.\d+", " ".join(format_rates(score))) == figures


@pytest.mark.integration
def test_page_has_the_agreement_its_plot_and_its_method() -> None:
    page = render_comparison_page(FOUND)
    text = extract_page_text(page)
    assert "20 sizes compared, bias +0.20 mm, 95% limits of agreement" in text
    assert "tag 18: z" in text
    assert "their mean is used, weighted by the inverse" in text
    assert page.count("<svg") == 1


def test_page_without_pairs_has_no_plot() -> None:
    page = render_comparison_page(replace(FOUND, pairs=(HIDDEN,), withheld=("Too few.",)))
    assert "<svg" not in page
    assert "Too few." in extract_page_text(page)
