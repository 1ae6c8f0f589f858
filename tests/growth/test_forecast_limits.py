"""The limits in the forecast and the recommendation, and pinned forecasts."""

from dataclasses import astuple, replace
from pathlib import Path

import numpy as np
import pytest
from sample_records import NOT_SEEN, fast_ones, made_block, made_fruitlet, on
from support.factories.blocks import get_reference
from support.factories.messy_blocks import BLOOM_CLUSTERS, Problem, simulate_block
from support.factories.sources import SOURCES
from support.pinned import Row, check_pinned

from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption
from fieldcam.growth.crop import CropPlan, find_unusual_values
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.rates import (
    NOISE,
    Growth,
    GrowthFlag,
    flag_growth,
)
from fieldcam.growth.recommendation import ThinningWindow, check_growth, plan_next_visit
from fieldcam.growth.reference import compute_reference_rates, list_plausible_rules
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.warnings import WarningCode
from fieldcam.types import Setting, SizeSource

TOP20, GROWING = Assumption.REFERENCE_TOP20, Assumption.REFERENCE_GROWING
BLOOM, GIRTH = Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TRUNK_GIRTH_MM


@pytest.mark.parametrize(
    ("end_mm", "flag"),
    [(18.0, None), (18.1, GrowthFlag.GROWTH), (7.25, None), (7.24, GrowthFlag.SHRUNK)],
)
def test_impossible_growth_is_flagged(end_mm: float, flag: GrowthFlag | None) -> None:
    assert flag_growth(Growth(8.0, end_mm, 4, 0.25), NOISE[SizeSource.CAMERA]) is flag


def test_caliper_error_follows_the_papers_size_classes() -> None:
    sds_mm = NOISE[SizeSource.CALIPERS].component_sds_mm(np.array([7.9, 8.0, 11.9, 12.0]))
    assert 2.326 * sds_mm[:, 0] == pytest.approx([0.50, 0.34, 0.34, 0.71])


@pytest.mark.parametrize(
    ("days", "start_mm", "rate", "code"),
    [
        (3, 5.96, 0.296, None),
        (9, 12.0, 1.504, None),
        (2.5, 8.0, 1.0, WarningCode.SHORT_INTERVAL),
        (3, 5.94, 1.0, WarningCode.SMALL_FRUITLETS),
        (3, 8.0, 0.294, WarningCode.IMPLAUSIBLE_REFERENCE),
        (3, 8.0, 1.506, WarningCode.IMPLAUSIBLE_REFERENCE),
    ],
)
def test_reference_rate_is_reliable_only_within_the_printed_limits(
    days: float, start_mm: float, rate: float, code: WarningCode | None
) -> None:
    assert [each.code for each in check_growth(days, start_mm, rate)] == [code] * bool(code)


@pytest.mark.parametrize(
    ("diameter_mm", "rate", "last_day"),
    [(11.0, 0.8, 5), (13.0, 0.1, 4), (14.4, 1.0, 1), (14.8, 1.0, 0), (15.0, 1.0, None)],
)
def test_thinning_window_closes_at_15_mm(
    diameter_mm: float, rate: float, last_day: int | None
) -> None:
    window = ThinningWindow.extrapolate(on(0), diameter_mm, rate)
    open_days = [day for day in range(9) if window.is_open(on(day))]
    assert max(open_days, default=None) == last_day


def test_next_visit_waits_for_growth_and_for_the_spray() -> None:
    assert plan_next_visit(on(0), None, None) == (on(3), on(5))
    assert plan_next_visit(on(0), on(-2), None) == (on(7), on(9))


@pytest.mark.parametrize(
    ("rates", "rules"),
    [
        ([1.0] * 30 + [0.1] * 50, [TOP20]),
        ([1.0] * 8 + [0.1] * 50, [GROWING]),
        ([1.0] * 6 + [0.5] * 40, [GROWING, TOP20]),
        ([0.5] * 20 + [0.25] * 9, [GROWING, TOP20]),
        ([0.5] * 20 + [0.25] * 9 + [0.4] * 12, [GROWING, TOP20]),
        ([0.5] * 20 + [0.25] * 9 + [0.4] * 13, [TOP20]),
        ([0.56] * 20 + [0.28] * 9, [TOP20]),
        ([-0.1] * 30, [TOP20]),
    ],
)
def test_reference_rule_follows_the_shape_of_the_rates(
    rates: list[float], rules: list[Assumption]
) -> None:
    assert list_plausible_rules(np.array(rates)) == rules


@pytest.mark.parametrize(
    ("rates", "expected"),
    [([1.0] * 5 + [0.56, 0.54], (5.56 / 6, 6)), ([0.42, 0.41], (0.42, 1)), ([0.2], (np.nan, 0))],
)
def test_reference_of_growing_fruitlets_omits_stalled_ones(
    rates: list[float], expected: tuple[float, int]
) -> None:
    found = compute_reference_rates(np.array(rates), np.ones(len(rates)), GROWING)
    assert tuple(map(float, found)) == pytest.approx(expected, nan_ok=True)


def test_target_per_tree_takes_precedence_over_one_per_trunk_area() -> None:
    trees, density = [{BLOOM: 70.0, GIRTH: 200.0}], {Setting.TARGET_FRUIT_PER_CM2: 6.0}
    plans = [
        CropPlan.from_trees(trees, density),
        CropPlan.from_trees(trees, density | {Setting.TARGET_FRUIT_PER_TREE: 100.0}),
        CropPlan.from_trees(trees, {}),
        CropPlan.from_trees([{BLOOM: 70.0}], density),
    ]
    assert [plan and plan.target_fruit for plan in plans] == [191, 100, None, None]


def test_values_three_times_off_the_median_are_unusual_but_few_flowers_are_not() -> None:
    trees = [{BLOOM: each, GIRTH: each} for each in (1, 30, 31, 90, 90, 270, 271)]
    assert find_unusual_values(trees) == {BLOOM: [271], GIRTH: [1, 30, 271]}


@pytest.mark.parametrize("clusters", [1, 2])
def test_interval_needs_two_clusters(clusters: int) -> None:
    fruitlets = [replace(each, tag_id=k % clusters) for k, each in enumerate(fast_ones())]
    forecast = compute_forecast(made_block(fruitlets), plan=CropPlan(70))
    assert forecast.crop is not None
    assert (forecast.crop.interval90_fruit is None) == (clusters == 1)
    assert (forecast.interval90_pct is None) == (clusters == 1)


@pytest.mark.parametrize(("source", "chance"), [(SizeSource.CALIPERS, 1), (SizeSource.CAMERA, 0)])
def test_a_second_miss_counts_like_the_first(source: SizeSource, chance: float) -> None:
    seen = [made_fruitlet(1, str(k), {0: 8.0, 4: 12.0, 8: 16.0}) for k in range(20)]
    once = made_fruitlet(1, "once", {0: 8.0, 4: 12.0, 8: NOT_SEEN})
    twice = made_fruitlet(1, "twice", {0: 8.0, 4: NOT_SEEN, 8: NOT_SEEN})
    answers = NO_ASSUMPTIONS.with_answers(Assumption.UNSEEN_AVERAGE)
    forecast = compute_forecast(made_block([*seen, once, twice], source), assumptions=answers)
    assert [each.persistence for each in forecast.fruitlets[-2:]] == pytest.approx([chance] * 2)


@pytest.mark.integration
@pytest.mark.parametrize("source", SOURCES)
def test_forecasts_are_pinned(source: SizeSource, tmp_path: Path) -> None:
    rows: dict[str, Row] = {}
    for seed, problem in enumerate(Problem):
        block = simulate_block(problem, source, seed, tmp_path, 50).stated
        report = compute_growth_report(block, plan=CropPlan(BLOOM_CLUSTERS, 100), sprays=[])
        forecast, advice = report.forecast, report.recommendation
        assert forecast.interval90_pct and forecast.crop and forecast.crop.interval90_fruit
        rows[str(problem)] = (
            *astuple(forecast.counts),
            *astuple(get_reference(forecast)),
            forecast.set_pct,
            *forecast.interval90_pct,
            forecast.crop.fruit,
            *forecast.crop.interval90_fruit,
            str(advice.obstacle.code if advice.obstacle else advice.code),
            " ".join(each.name for each in advice.alternatives),
        )
    # The bootstrap uses float32, whose rounding differs between CPUs.
    check_pinned(f"forecasts-{source}", rows, relative=2e-3)
