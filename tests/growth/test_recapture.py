"""The forecast allows for a camera's misses and strays, and for nobody else's."""

from collections.abc import Sequence
from dataclasses import replace
from random import Random

import numpy as np
import pytest
from benchmarks.list_errors import CASES, run_trial
from sample_records import FALLEN, NOT_SEEN, SEEN, Known, made_block, made_fruitlet, on
from support.factories.blocks import Measuring, measured_block
from support.factories.list_errors import DAYLIGHT

from export.simulator.plan import BlockPlan
from fieldcam.cli.growth_text import format_growth
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.summary import summarize_forecast
from fieldcam.tracking.tracks import build_block_record
from fieldcam.types import (
    Answer,
    BlockRecord,
    DetectionRef,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
)
from fieldcam.types.scans import FruitletList, ListedFruitlet

CLUSTERS = 40
PLAN = CropPlan(CLUSTERS, 50)
"""With this bloom count, the crop load is the number of persisting fruitlets."""
GROWING: dict[int, Known] = {0: 8.0, 4: 12.0}
NEW: dict[int, Known] = {4: 12.0}
LOST: dict[int, Known] = {0: 8.0, 4: NOT_SEEN}


def make_rows(known: dict[int, Known], count: int, name: str) -> list[FruitletRecord]:
    return [made_fruitlet(k % CLUSTERS, f"{name} {k}", known) for k in range(count)]


def make_block(*others: FruitletRecord, growing: dict[int, Known] = GROWING) -> BlockRecord:
    """Return a camera's block of 120 growing fruitlets, 20 fallen ones, and any others."""
    *earlier, last = growing
    fallen: dict[int, Known] = {**dict.fromkeys(earlier, 8.0), last: FALLEN}
    rows = [*make_rows(growing, 120, "growing"), *make_rows(fallen, 20, "fallen"), *others]
    return made_block(rows, SizeSource.CAMERA)


def forecast_with(*others: FruitletRecord, growing: dict[int, Known] = GROWING) -> Forecast:
    return compute_forecast(make_block(*others, growing=growing), plan=PLAN)


def get_interval(forecast: Forecast) -> tuple[float, float]:
    assert forecast.crop is not None and forecast.crop.interval90_fruit is not None
    return forecast.crop.interval90_fruit


def test_scans_that_agree_are_not_corrected() -> None:
    forecast = forecast_with()
    assert (forecast.persisting, forecast.initial) == (120, 140)


def test_rows_that_one_scan_lists_may_all_be_strays_or_all_be_real() -> None:
    forecast = forecast_with(*make_rows(NEW, 12, "new"), *make_rows(LOST, 12, "lost"))
    low, high = get_interval(forecast)
    assert forecast.persisting is not None and 124 < forecast.persisting < 140
    assert low <= 120 and high >= 144


def test_new_rows_without_as_many_lost_ones_may_be_strays() -> None:
    new = make_rows(NEW, 20, "new")
    alone, with_lost = forecast_with(*new), forecast_with(*new, *make_rows(LOST, 20, "lost"))
    low, high = get_interval(alone)
    assert low <= 120 and high >= 140
    assert sum_persistence(alone, "new") < 18
    assert with_lost.persisting is not None and alone.persisting is not None
    assert with_lost.persisting > alone.persisting


def test_a_later_visit_may_have_missed_far_more_than_the_earlier_one() -> None:
    low, high = get_interval(forecast_with(*make_rows(LOST, 40, "lost")))
    assert low < 130 and high >= 160


def sum_persistence(forecast: Forecast, name: str) -> float:
    named = (each for each in forecast.fruitlets if each.fruitlet.fruitlet.startswith(name))
    return sum(each.persistence or 0 for each in named)


def test_a_third_visit_tells_misses_from_strays() -> None:
    growing: dict[int, Known] = {0: 8.0, 4: 12.0, 8: 16.0}
    lost = make_rows({0: 8.0, 4: 12.0, 8: NOT_SEEN}, 20, "lost")
    found_again = make_rows({0: 8.0, 4: NOT_SEEN, 8: 16.0}, 20, "again")
    new = make_rows({8: 16.0}, 20, "new")
    with_misses, with_strays = (
        forecast_with(*lost, *e, growing=growing) for e in (found_again, new)
    )
    assert sum_persistence(with_misses, "again") == 20
    assert sum_persistence(with_misses, "lost") > 1.3 * sum_persistence(with_strays, "lost")
    assert sum_persistence(with_strays, "new") < 10


def test_a_lost_row_joined_with_a_new_one_may_be_no_fruitlet_or_two() -> None:
    joined = {on(0): Sighting(Presence.SIZED, 8.0), on(4): Sighting(Presence.SIZED, 12.0, 0.0)}
    low, high = get_interval(forecast_with(*(FruitletRecord(k, "x", joined) for k in range(20))))
    assert low < 128 and high > 155


def list_cluster(
    first: Sequence[ListedFruitlet], second: Sequence[ListedFruitlet], source: SizeSource
) -> list[FruitletRecord]:
    lists = {on(0): FruitletList(tuple(first)), on(4): FruitletList(tuple(second), source=source)}
    return list(build_block_record("Gala", {0: lists}).fruitlets)


PHOTOGRAPHED = ListedFruitlet(1, Presence.SIZED, 12.0, refs=(DetectionRef("view", 1),))


@pytest.mark.parametrize(
    "row",
    [
        replace(PHOTOGRAPHED, is_confirmed=True),
        replace(PHOTOGRAPHED, source=SizeSource.CALIPERS),
        ListedFruitlet(1, Presence.SEEN),
        ListedFruitlet(1, Presence.SEEN, answer=Answer.HIDDEN),
    ],
    ids=["confirmed", "sized by hand", "added by hand", "still there"],
)
@pytest.mark.parametrize("before", [[], [replace(PHOTOGRAPHED, diameter_mm=8.0)]])
def test_the_operators_word_is_no_error(row: ListedFruitlet, before: list[ListedFruitlet]) -> None:
    forecast = forecast_with(*list_cluster(before, [row], SizeSource.CAMERA))
    assert (forecast.persisting, forecast.initial) == (121, 141)


def test_a_caliper_sheet_has_no_strays_but_a_photo_may() -> None:
    by_hand, by_camera = (
        forecast_with(*list_cluster([], [PHOTOGRAPHED], source)).persisting
        for source in (SizeSource.CALIPERS, SizeSource.CAMERA)
    )
    assert by_hand == 121 and by_camera is not None and by_camera < 120.9


def test_a_skipped_cluster_is_no_evidence_of_misses() -> None:
    skipped = [made_fruitlet(100 + k, "1", {0: 8.0}) for k in range(20)]
    forecast = forecast_with(*skipped)
    assert forecast.persisting == pytest.approx(120 + 20 * 120 / 140)
    assert forecast.completeness == forecast_with().completeness


@pytest.mark.parametrize(("unsized", "cause"), [(180, None), (190, WarningCode.TOO_FEW_RATES)])
def test_too_few_rates_give_no_advice(unsized: int, cause: WarningCode | None) -> None:
    block = make_block(*make_rows({0: 8.0, 4: SEEN}, unsized, "unsized"))
    summary = summarize_forecast(compute_growth_report(block, plan=PLAN))
    assert summary.advice.cause is cause
    assert (summary.advice.code is RecommendationCode.NONE) == (cause is not None)
    by_hand = compute_growth_report(replace(block, source=SizeSource.CALIPERS), plan=PLAN)
    assert by_hand.recommendation.code.is_thinning


def test_only_a_cameras_report_counts_the_rates() -> None:
    block = make_block(*make_rows({0: 8.0, 4: SEEN}, 30, "unsized"))
    camera, calipers = (
        summarize_forecast(compute_growth_report(replace(block, source=source)))
        for source in (SizeSource.CAMERA, SizeSource.CALIPERS)
    )
    assert "Growth rates: 120 of 150 fruitlets (80%)" in format_growth(camera)
    expected = {"rated": 120, "on_tree": 150, "missed": 0, "strays": 0}
    assert growth_document(camera)["completeness"] == expected
    assert growth_document(calipers)["completeness"] is None
    assert "Growth rates" not in calipers.figures


def test_trees_add_up_and_the_order_of_the_rows_changes_nothing() -> None:
    measuring = Measuring(SizeSource.CAMERA, (0, 4), errors=DAYLIGHT.multiply(2))
    block = measured_block(BlockPlan.plan(3, 30), measuring, 3)
    block = replace(block, tree_of=dict.fromkeys(block.visited[block.visits[0]], "1"))
    shuffled = Random(1).sample(block.fruitlets, len(block.fruitlets))
    forecast = compute_forecast(block, plan=PLAN)
    assert (
        compute_forecast(replace(block, fruitlets=tuple(shuffled)), plan=PLAN).crop == forecast.crop
    )
    (tree,) = compute_tree_forecasts(forecast, {"1": PLAN}, {})
    assert tree.crop is not None and tree.crop.fruit == pytest.approx(forecast.fruit_per_tree)
    assert tree.set_pct == pytest.approx(forecast.set_pct)


@pytest.mark.slow
@pytest.mark.parametrize("case", ["daylight", "daylight, twice"])
def test_intervals_cover_the_crop_load_despite_the_measured_errors(case: str) -> None:
    trials = [run_trial(CASES[case], seed) for seed in range(8_600_000, 8_600_100)]
    assert np.mean([each.is_covered for each in trials]) >= 0.85


def test_few_rates_in_enough_clusters_are_not_blamed_on_the_clusters() -> None:
    rated = [made_fruitlet(k, "1", {0: 8.0, 4: 11.0}) for k in range(15)]
    block = made_block([*rated, *make_rows({0: 8.0, 4: SEEN}, 200, "unsized")], SizeSource.CAMERA)
    summary = summarize_forecast(compute_growth_report(block, plan=PLAN))
    assert summary.advice.cause is WarningCode.TOO_FEW_RATES


def test_sizes_by_hand_do_not_hide_what_the_camera_lost() -> None:
    by_hand = Sighting(Presence.SIZED, 11.0, source=SizeSource.CALIPERS)
    rows = make_rows({0: 8.0, 4: 11.0}, 45, "sized")
    rows[:25] = [
        replace(e, sightings={**e.sightings, max(e.sightings): by_hand}) for e in rows[:25]
    ]
    rows += make_rows({0: 8.0, 4: NOT_SEEN}, 150, "lost")
    report = compute_growth_report(made_block(rows, SizeSource.CAMERA), plan=PLAN)
    assert report.forecast.completeness is not None
