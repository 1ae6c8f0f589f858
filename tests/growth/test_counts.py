"""Counts at the tree set the limits of a camera's errors, but do not move the estimate."""

from collections.abc import Sequence
from dataclasses import replace

import pytest
from sample_records import made_block, made_fruitlet, on, on_own_trees

from fieldcam.growth.assumptions import Assumption, Assumptions
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.growth_text import format_reason
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import BlockRecord, ClusterCount, Presence, SizeSource
from fieldcam.ui.cli.forecast_text import format_forecast

CLUSTERS, LISTED = 60, 4
PLAN = CropPlan(CLUSTERS, 50)
"""Half of the fruitlets persist, so without counts the crop load is 120."""
MISSED = [5, 4] * 10


def make_block(
    counted: Sequence[int], repaired: Sequence[int] = (), is_chosen: bool = True
) -> BlockRecord:
    """Return a block whose first clusters were counted when each list had four fruitlets."""
    rows = [
        made_fruitlet(tag, str(k), {0: 8.0, 4: 12.0 if k % 2 else 8.2})
        for tag in range(CLUSTERS)
        for k in range(LISTED)
    ]
    for tag, count in enumerate(repaired):
        rows += [made_fruitlet(tag, str(k), {4: Presence.SEEN}) for k in range(LISTED, count)]
    counts = {(tag, on(4)): ClusterCount(n, is_chosen) for tag, n in enumerate(counted)}
    unaided = {(tag, on(4)): LISTED for tag in range(CLUSTERS)}
    block = on_own_trees(made_block(rows, SizeSource.CAMERA))
    return replace(block, counts=counts, unaided=unaided)


def get_interval(forecast: Forecast) -> tuple[float, float]:
    assert forecast.crop is not None and forecast.crop.interval90_fruit is not None
    return forecast.crop.interval90_fruit


@pytest.mark.parametrize(("counted", "other"), [(MISSED, 135), ([3, 4] * 10, 105)])
def test_the_interval_covers_both_interpretations(counted: list[int], other: int) -> None:
    forecast = compute_forecast(make_block(counted), plan=PLAN)
    low, high = get_interval(forecast)
    assert forecast.fruit_per_tree == 120
    assert low < min(120, other) and max(120, other) < high


@pytest.mark.parametrize(
    ("repaired", "unrepaired"), [([], 30), (MISSED, 20), (MISSED * 3, 0), (MISSED + [5] * 40, 0)]
)
def test_a_repair_is_not_corrected_again(repaired: list[int], unrepaired: int) -> None:
    forecast = compute_forecast(make_block(MISSED, repaired), plan=PLAN)
    assert forecast.tally is not None and forecast.tally.check.unrepaired == unrepaired
    assert forecast.fruit_per_tree == pytest.approx(120 + repaired.count(5) / 2)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("target", "code"),
    [(100, "thin_again"), (120, "none"), (135, "on_target"), (170, "do_not_thin")],
)
def test_advice_waits_on_a_disagreement_and_otherwise_follows_the_shown_interval(
    target: int, code: str
) -> None:
    advice = compute_growth_report(
        make_block(MISSED), plan=CropPlan(CLUSTERS, target), sprays=[]
    ).recommendation
    assert advice.code == code
    assert (advice.question is not None) == (code == "none")


def test_the_interval_allows_that_unrated_rows_share_one_fate() -> None:
    forecast = compute_forecast(make_block([5] * CLUSTERS, [5] * CLUSTERS), plan=PLAN)
    low, high = get_interval(forecast)
    assert (forecast.fruit_per_tree, low, high) == (150, 120, 180)


@pytest.mark.parametrize(
    ("counted", "is_chosen", "is_different"),
    [
        ([5] * 15, True, True),
        ([5] * 4, True, False),
        ([5] * 20, False, False),
        ([5, 5, 3, 4] * 4 + [5, 3, 4, 4], True, False),
        ([4] * 20, True, False),
    ],
    ids=["fifteen", "too few", "picked by the operator", "within the error", "equal"],
)
def test_only_a_clear_difference_in_chosen_clusters_is_reported(
    counted: list[int], is_chosen: bool, is_different: bool
) -> None:
    forecast = compute_forecast(make_block(counted, is_chosen=is_chosen), plan=PLAN)
    assert forecast.tally is not None and forecast.tally.check.is_different == is_different
    assert forecast.fruit_per_tree == 120


def test_counts_of_another_visit_or_beside_calipers_change_nothing() -> None:
    block = make_block(MISSED)
    earlier = {(tag, on(0)): count for (tag, _), count in block.counts.items()}
    uncounted, counted_earlier, by_calipers = (
        get_interval(compute_forecast(each, plan=PLAN))
        for each in (
            make_block([]),
            replace(block, counts=earlier),
            replace(block, source=SizeSource.CALIPERS),
        )
    )
    assert counted_earlier == uncounted and by_calipers[1] < 135


def test_an_uncounted_camera_may_miss_30_percent_or_list_5_percent_too_many() -> None:
    assert get_interval(compute_forecast(make_block([]), plan=PLAN)) == (114, 172)


def test_each_count_that_agrees_narrows_the_interval() -> None:
    highs = [get_interval(compute_forecast(make_block([4] * n), plan=PLAN))[1] for n in range(6)]
    assert highs == sorted(set(highs), reverse=True)
    assert get_interval(compute_forecast(make_block([4] * 20), plan=PLAN)) == (116, 124)


def test_a_count_that_the_operator_picked_speaks_only_for_its_own_cluster() -> None:
    block = make_block([4] * 30, is_chosen=False)
    assert get_interval(compute_forecast(block, plan=PLAN)) == (116, 146)


def test_counts_show_a_camera_that_is_worse_than_any_allowed_for() -> None:
    low, high = get_interval(compute_forecast(make_block([8] * 20), plan=PLAN))
    assert low <= 120 and high > 240


@pytest.mark.parametrize(
    ("target", "uncounted", "counted"),
    [
        (80, "thin_again", "thin_again"),
        (115, "too_few_counts", "thin_again"),
        (121, "too_few_counts", "on_target"),
        (150, "on_target", "do_not_thin"),
        (200, "do_not_thin", "do_not_thin"),
    ],
)
def test_advice_asks_for_counts_where_they_would_settle_it(
    target: int, uncounted: str, counted: str
) -> None:
    def advise(counts: list[int]) -> str:
        plan = CropPlan(CLUSTERS, target)
        advice = compute_growth_report(make_block(counts), plan=plan, sprays=[]).recommendation
        return advice.obstacle.code if advice.obstacle else advice.code

    assert (advise([]), advise([4] * 20)) == (uncounted, counted)


def test_a_table_is_not_sent_to_the_route_for_counts() -> None:
    report = compute_growth_report(make_block([]), plan=CropPlan(CLUSTERS, 115), sprays=[])
    assert "Route marks with # (20 to go)" in format_reason(report)
    assert format_reason(report, is_file=True).endswith("or use calipers.")


def test_the_cameras_share_of_a_visit_with_calipers_may_miss_fruit_too() -> None:
    block = replace(make_block([]), source=SizeSource.CALIPERS)
    fruitlets = [
        replace(each, sightings={d: replace(s, source=SizeSource.CAMERA) for d, s in each.seen_on})
        if each.tag_id < 20
        else each
        for each in block.fruitlets
    ]
    forecast = compute_forecast(replace(block, fruitlets=tuple(fruitlets)), plan=PLAN)
    assert get_interval(forecast)[1] == 138


def test_trees_add_up_to_the_scaled_block_and_the_set_stays_a_percentage() -> None:
    block = replace(make_block([12] * 20), tree_of=dict.fromkeys(range(CLUSTERS), "1"))
    assumptions = Assumptions().with_answers(Assumption.DIFFERENCE_AVERAGE)
    forecast = compute_forecast(block, plan=PLAN, assumptions=assumptions)
    (tree,) = compute_tree_forecasts(forecast, {"1": PLAN})
    assert tree.crop is not None and tree.crop.fruit == pytest.approx(360)
    assert forecast.set_pct == tree.set_pct == 100


@pytest.mark.integration
@pytest.mark.parametrize(
    ("counted", "wording"),
    [([], "misses are unchecked"), ([4] * 9, "in 9 clusters"), (MISSED, "about 30 too few")],
)
def test_every_form_of_the_report_says_whether_the_camera_was_checked(
    counted: list[int], wording: str
) -> None:
    summary = summarize_forecast(compute_growth_report(make_block(counted), plan=PLAN))
    assert sum(wording in line for line in format_forecast(summary)) == 1
    assert wording in render_forecast_page(summary)
    assert wording in growth_document(summary)["counts"]["text"]


def test_the_report_shows_the_arithmetic_of_the_counts() -> None:
    summary = summarize_forecast(compute_growth_report(make_block(MISSED), plan=PLAN))
    lines = [each.replace("\N{MULTIPLICATION SIGN}", "x") for each in summary.calculation_lines]
    assert lines[-2:] == [
        "If the unrepaired difference sets like the rest: 120.0 x 270/240 = 135.0",
        "Crop load: 120.0 / 60 clusters x 60 flower clusters/tree = 120 fruit/tree",
    ]
