"""Counts by eye replace their clusters' lengths, and may scale the other clusters."""

from collections.abc import Sequence
from dataclasses import replace

import pytest
from sample_records import made_block, made_fruitlet, on

from fieldcam.cli.growth_text import format_growth
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import BlockRecord, ClusterCount, Presence, SizeSource

CLUSTERS, LISTED = 60, 4
PLAN = CropPlan(CLUSTERS, 50)
"""Half of the fruitlets persist, so without counts the crop load is 120."""
MISSED = [5, 4] * 10


def make_block(
    counted: Sequence[int], is_repaired: bool = False, is_chosen: bool = True
) -> BlockRecord:
    """Return a block whose first clusters were counted when each list had four fruitlets."""
    rows = [
        made_fruitlet(tag, str(k), {0: 8.0, 4: 12.0 if k % 2 else 8.2})
        for tag in range(CLUSTERS)
        for k in range(LISTED)
    ]
    if is_repaired:
        for tag, count in enumerate(counted):
            rows += [made_fruitlet(tag, str(k), {4: Presence.SEEN}) for k in range(LISTED, count)]
    counts = {(tag, on(4)): ClusterCount(n, LISTED, is_chosen) for tag, n in enumerate(counted)}
    return replace(made_block(rows, SizeSource.CAMERA), counts=counts)


def measure_width(forecast: Forecast) -> float:
    assert forecast.crop is not None and forecast.crop.interval90_fruit is not None
    low, high = forecast.crop.interval90_fruit
    return high - low


@pytest.mark.parametrize("is_repaired", [False, True])
def test_counts_that_differ_scale_the_other_clusters_once(is_repaired: bool) -> None:
    forecast = compute_forecast(make_block(MISSED, is_repaired), plan=PLAN)
    assert forecast.fruit_per_tree == pytest.approx((90 + 160 * 90 / 80) / 2)


def test_strays_scale_the_other_clusters_down() -> None:
    forecast = compute_forecast(make_block([3, 4] * 10), plan=PLAN)
    assert forecast.fruit_per_tree == pytest.approx((70 + 160 * 70 / 80) / 2)


@pytest.mark.parametrize(
    ("counted", "is_chosen", "is_applied"),
    [
        ([5] * 15, True, True),
        ([5] * 14, True, False),
        ([5] * 20, False, False),
        ([5, 5, 3, 4] * 4 + [5, 3, 4, 4], True, False),
        ([4] * 20, True, False),
    ],
    ids=["fifteen", "too few", "picked by the operator", "within the error", "equal"],
)
def test_only_a_clear_difference_in_enough_chosen_clusters_is_applied(
    counted: list[int], is_chosen: bool, is_applied: bool
) -> None:
    forecast = compute_forecast(make_block(counted, is_chosen=is_chosen), plan=PLAN)
    others = LISTED * (CLUSTERS - len(counted)) * (1.25 if is_applied else 1)
    assert forecast.fruit_per_tree == pytest.approx((sum(counted) + others) / 2)


def test_the_ratios_error_is_in_the_interval_even_if_it_is_not_applied() -> None:
    scattered = [6, 2] * 10
    checked, unchecked = (
        compute_forecast(make_block(scattered, is_chosen=each), plan=PLAN) for each in (True, False)
    )
    assert checked.fruit_per_tree == unchecked.fruit_per_tree == 120
    assert measure_width(checked) > 2 * measure_width(unchecked)


def test_counts_of_another_visit_or_beside_calipers_change_nothing() -> None:
    block = make_block(MISSED)
    earlier = {(tag, on(0)): count for (tag, _), count in block.counts.items()}
    for each in replace(block, counts=earlier), replace(block, source=SizeSource.CALIPERS):
        assert compute_forecast(each, plan=PLAN).fruit_per_tree == 120


def test_trees_add_up_to_the_scaled_block_and_the_set_stays_a_percentage() -> None:
    block = replace(make_block([12] * 20), tree_of=dict.fromkeys(range(CLUSTERS), "1"))
    forecast = compute_forecast(block, plan=PLAN)
    (tree,) = compute_tree_forecasts(forecast, {"1": PLAN}, {})
    assert tree.crop is not None and tree.crop.fruit == pytest.approx(360)
    assert forecast.set_pct == tree.set_pct == 100


@pytest.mark.parametrize(
    ("counted", "wording"),
    [([], "misses are unchecked"), ([4] * 9, "(9 so far)"), (MISSED, "scaled by 1.12")],
)
def test_every_form_of_the_report_says_whether_the_camera_was_checked(
    counted: list[int], wording: str
) -> None:
    summary = summarize_forecast(compute_growth_report(make_block(counted), plan=PLAN))
    assert sum(wording in line for line in format_growth(summary)) == 1
    assert wording in render_forecast_page(summary)
    assert wording in growth_document(summary)["counts"]["text"]


def test_the_report_shows_the_arithmetic_of_the_counts() -> None:
    summary = summarize_forecast(compute_growth_report(make_block(MISSED), plan=PLAN))
    lines = [each.replace("\N{MULTIPLICATION SIGN}", "x") for each in summary.calculation_lines]
    assert lines[-3:] == [
        "On the tree: 90 counted in 20 clusters + 160 listed in the others x 90/80 = 270.0",
        "Expected to set, with the counts: 120.0 x 270.0/240 = 135.0",
        "Crop load: 135.0 / 60 clusters x 60 flower clusters/tree = 135 fruit/tree",
    ]
