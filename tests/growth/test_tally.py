"""A camera's crop load comes from the later visit's lists."""

import re
from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from random import Random

import numpy as np
import pytest
from benchmarks.list_errors import CASES, run_trials
from sample_records import FALLEN, NOT_SEEN, SEEN, Known, made_block, made_fruitlet, on
from support.factories.blocks import Measuring, measured_block
from support.factories.list_errors import DAYLIGHT

from export.simulator.plan import BlockPlan
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.summary import summarize_forecast
from fieldcam.tracking.tracks import build_block_record
from fieldcam.types import BlockRecord, DetectionRef, FruitletRecord, Presence, Sighting, SizeSource
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.ui.cli.forecast_text import format_forecast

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


@pytest.mark.parametrize("source", [SizeSource.CAMERA, SizeSource.PHONE])
def test_only_the_rows_of_the_later_visit_count(source: SizeSource) -> None:
    block = make_block(*make_rows(NEW, 12, "new"), *make_rows(LOST, 50, "lost"))
    forecast = compute_forecast(replace(block, source=source), plan=PLAN)
    assert (forecast.fruit_per_tree, forecast.initial) == (132, 202)
    assert not forecast.choices


def test_a_row_without_a_rate_gets_the_chance_of_its_size_class() -> None:
    stalled = make_rows({0: 6.0, 4: 6.2}, 30, "stalled")
    small = make_rows({0: 6.0, 4: 9.0}, 10, "small")
    unrated = make_rows({0: 6.0, 4: SEEN}, 8, "unsized"), make_rows({4: SEEN}, 16, "never sized")
    forecast = forecast_with(*stalled, *small, *unrated[0], *unrated[1])
    assert forecast.persisting == pytest.approx(130 + 8 * 10 / 40 + 16 * 130 / 160)
    assert forecast.tally is not None
    assert [(e.count, e.setting, e.rated) for e in forecast.tally.unrated] == [
        (8, 10, 40),
        (16, 130, 160),
    ]


def list_cluster(
    first: Sequence[ListedFruitlet], second: Sequence[ListedFruitlet]
) -> dict[date, FruitletList]:
    return {
        on(0): FruitletList(tuple(first), used=("a",), outcome=ScanOutcome.MEASURED),
        on(4): FruitletList(tuple(second), used=("b",), outcome=ScanOutcome.MEASURED),
    }


PHOTOGRAPHED = ListedFruitlet(1, Presence.SIZED, 12.0, refs=(DetectionRef("view", 1),))


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_confirming_the_matches_changes_nothing(is_confirmed: bool) -> None:
    first = [replace(PHOTOGRAPHED, diameter_mm=8.0, entry_number=1 if is_confirmed else None)]
    second = [
        replace(PHOTOGRAPHED, entry_number=1 if is_confirmed else None),
        replace(PHOTOGRAPHED, number=2),
    ]
    clusters = dict.fromkeys(range(CLUSTERS), list_cluster(first, second))
    assert compute_forecast(build_block_record("Gala", clusters), plan=PLAN).fruit_per_tree == 80


def test_a_scan_without_a_usable_view_is_no_cluster_without_fruit() -> None:
    lists = list_cluster([replace(PHOTOGRAPHED, diameter_mm=8.0)], [PHOTOGRAPHED])
    blank = {**lists, on(4): FruitletList((ListedFruitlet(1, NOT_SEEN, before=Presence.SIZED),))}
    clusters = dict.fromkeys(range(30), lists) | dict.fromkeys(range(30, 40), blank)
    assert compute_forecast(build_block_record("Gala", clusters), plan=PLAN).fruit_per_tree == 40


def test_clusters_that_were_not_scanned_are_left_out() -> None:
    skipped = [made_fruitlet(100 + k, "1", {0: 8.0}) for k in range(20)]
    forecast, without = forecast_with(*skipped), forecast_with()
    assert (forecast.fruit_per_tree, forecast.set_pct) == (120, without.set_pct)
    assert forecast.by_tag[100][0].persistence is None


@pytest.mark.parametrize(("scanned", "scanned_bare"), [(40, 0), (40, 10), (20, 0), (20, 5)])
def test_bare_clusters_count_whether_or_not_they_are_scanned_again(
    scanned: int, scanned_bare: int
) -> None:
    rows = [
        made_fruitlet(k, "1", {0: 6.0, 4: 9.0, 8: 12.0 if k < scanned else None}) for k in range(40)
    ]
    for k in range(10):
        last = FALLEN if k < scanned_bare else None
        rows.append(made_fruitlet(100 + k, "1", {0: 6.0, 4: FALLEN, 8: last}))
    forecast = compute_forecast(made_block(rows, SizeSource.CAMERA), plan=CropPlan(50))
    assert (forecast.fruit_per_tree, forecast.set_pct) == pytest.approx((40, 80))


def test_the_instrument_of_the_later_visit_decides_what_an_unseen_fruitlet_means() -> None:
    def measure(later: SizeSource, block: SizeSource) -> float | None:
        rows = [
            replace(e, sightings={**e.sightings, on(4): replace(e.sightings[on(4)], source=later)})
            for e in (*make_rows(GROWING, 120, "growing"), *make_rows(LOST, 20, "lost"))
        ]
        return compute_forecast(made_block(rows, block)).persisting

    assert measure(SizeSource.CAMERA, SizeSource.CALIPERS) == 120
    assert measure(SizeSource.CALIPERS, SizeSource.CAMERA) == 140


def test_the_reports_arithmetic_gives_the_crop_load() -> None:
    measuring = Measuring(SizeSource.CAMERA, (0, 4), errors=DAYLIGHT.multiply(2))
    report = compute_growth_report(measured_block(BlockPlan.plan(3, 70), measuring, 3), plan=PLAN)
    text = "\n".join(summarize_forecast(report).calculation_lines)
    listed, rated, setting = map(int, re.findall(r"(?:: |of which )(\d+)", text)[:3])
    classes = [list(map(int, each)) for each in re.findall(r": (\d+) . (\d+)/(\d+) =", text)]
    assert len(classes) > 3 and rated + sum(count for count, _, _ in classes) == listed
    expected = setting + sum(count * part / whole for count, part, whole in classes)
    assert report.forecast.fruit_per_tree == pytest.approx(expected / 70 * CLUSTERS)
    assert text.endswith(f"= {expected / 70 * CLUSTERS:.0f} fruit/tree")


@pytest.mark.parametrize(("unsized", "cause"), [(180, None), (190, WarningCode.TOO_FEW_RATES)])
def test_too_few_rates_give_no_advice(unsized: int, cause: WarningCode | None) -> None:
    block = make_block(*make_rows({0: 8.0, 4: SEEN}, unsized, "unsized"))
    summary = summarize_forecast(compute_growth_report(block, plan=PLAN, sprays=[]))
    assert summary.advice.cause is cause
    assert (summary.advice.code is RecommendationCode.NONE) == (cause is not None)
    by_hand = compute_growth_report(replace(block, source=SizeSource.CALIPERS), plan=PLAN)
    assert by_hand.recommendation.is_heavy


def test_only_a_cameras_report_counts_the_rates() -> None:
    block = make_block(*make_rows({0: 8.0, 4: SEEN}, 30, "unsized"))
    camera, calipers = (
        summarize_forecast(compute_growth_report(replace(block, source=source)))
        for source in (SizeSource.CAMERA, SizeSource.CALIPERS)
    )
    assert "Growth rates: 120 of 150 fruitlets (80%)" in format_forecast(camera)
    expected = {"rated": 120, "on_tree": 150, "not_seen": 0, "unscanned_clusters": 0}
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
    (tree,) = compute_tree_forecasts(forecast, {"1": PLAN})
    assert tree.crop is not None and tree.crop.fruit == pytest.approx(forecast.fruit_per_tree)
    assert tree.set_pct == pytest.approx(forecast.set_pct)


@pytest.mark.slow
@pytest.mark.parametrize("case", ["daylight", "phone, heavy drop"])
def test_the_measured_errors_hardly_bias_the_crop_load(case: str) -> None:
    trials = [run_trials(CASES[case], seed)[0] for seed in range(8_600_000, 8_600_100)]
    assert abs(np.mean([each.error for each in trials])) <= 0.04
    assert np.mean([each.is_safe for each in trials]) >= 0.85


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
    assert summarize_forecast(report).advice.cause is WarningCode.TOO_FEW_RATES


def test_a_fall_on_a_second_scan_of_the_later_visit_counts() -> None:
    lists = list_cluster([replace(PHOTOGRAPHED, diameter_mm=8.0)], [PHOTOGRAPHED])
    again = {**lists, on(5): FruitletList((ListedFruitlet(1, FALLEN),), outcome=ScanOutcome.BARE)}
    clusters = dict.fromkeys(range(38), lists) | dict.fromkeys((38, 39), again)
    assert compute_forecast(build_block_record("Gala", clusters), plan=PLAN).fruit_per_tree == 38
