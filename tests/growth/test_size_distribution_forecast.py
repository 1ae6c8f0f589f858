"""Forecasts from the size distributions of two untagged walks."""

from dataclasses import replace
from datetime import date, timedelta

import numpy as np
import pytest
from benchmarks.size_coverage import Case, Trial, trial, walked
from support.factories.blocks import day_date

from fieldcam.errors import InputError
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.recommendation import ThinningWindow
from fieldcam.growth.report import compute_untagged_report
from fieldcam.growth.untagged import SampledCluster, SizeSample
from fieldcam.simulator.plan import BlockPlan, Variety
from fieldcam.types import BlockRecord, SizeSource

NORTH = BlockRecord("North", SizeSource.CAMERA, (), {}, ())
VARIETY = Variety(mean_diameter_mm=8.0, persist_fraction=0.4, elongation=1.08)


@pytest.fixture(scope="module")
def trials() -> list[Trial]:
    return [trial(Case(120, (8, 8)), seed) for seed in range(4)]


def made_walk(day: date, sizes_mm: list[float], clusters: int = 30) -> SizeSample:
    """Build a walk of clusters with these sizes that appear in no other walk."""
    found = (SampledCluster((day, n), tuple(sizes_mm), len(sizes_mm)) for n in range(clusters))
    return SizeSample(day, tuple(found))


def grown(sample: SizeSample, days: int, mm_per_day: float) -> SizeSample:
    """Return the sample with all of its fruitlets grown for some days."""
    clusters = (
        replace(each, diameters_mm=tuple(mm + days * mm_per_day for mm in each.diameters_mm))
        for each in sample.clusters
    )
    return SizeSample(sample.day + timedelta(days=days), tuple(clusters))


def test_fruit_set_is_predicted_within_a_few_points(trials: list[Trial]) -> None:
    errors = [each.found.set_pct - each.true_pct for each in trials]
    assert np.abs(errors).mean() < 5
    assert not any(each.found.undecided for each in trials)


def test_interval_width_reflects_cluster_sampling(
    trials: list[Trial],
) -> None:
    widths = [float(np.ptp(each.found.interval90_pct)) for each in trials]
    assert 6 < np.mean(widths) < 14


def test_growth_rates_of_both_groups_are_recovered(trials: list[Trial]) -> None:
    assert np.mean([each.found.fast_mm_per_day for each in trials]) == pytest.approx(0.8, abs=0.1)
    assert np.mean([each.found.slow_mm_per_day for each in trials]) == pytest.approx(0.1, abs=0.1)


def test_walks_one_day_apart_are_inconclusive() -> None:
    block = BlockPlan.plan(3, 60, VARIETY)
    found = compute_untagged_report(
        NORTH, [walked(block, day, 3) for day in (3, 4)], plan=CropPlan(70, 5)
    )
    assert found.forecast.undecided
    assert found.recommendation.obstacle is not None
    assert found.recommendation.obstacle.code == "undecided_by_sizes"


def test_order_of_the_clusters_does_not_matter() -> None:
    walks = [walked(BlockPlan.plan(day, 60, VARIETY), day, 3) for day in (1, 9)]
    backward = [replace(each, clusters=each.clusters[::-1]) for each in walks]
    one, other = (
        compute_untagged_report(NORTH, each, plan=CropPlan(70)) for each in (walks, backward)
    )
    assert one.crop and other.crop and one.crop.interval90_fruit == other.crop.interval90_fruit


@pytest.mark.parametrize(("days_left", "expected"), [(6, False), (7, True)])
def test_a_larger_sample_needs_a_week_before_thinners_stop_working(
    days_left: int, expected: bool
) -> None:
    first = made_walk(day_date(0), [7.0, 8.0, 9.0])
    report = compute_untagged_report(NORTH, [first, grown(first, 8, 0.4)])
    window = ThinningWindow(11.0, day_date(8 + days_left))
    evidence = replace(report.recommendation.evidence, window=window)
    assert evidence.can_spray_in(evidence.min_gap_days) is expected


def test_the_newest_walk_is_compared_with_one_a_week_before() -> None:
    first = made_walk(day_date(0), [7.0, 8.0, 9.0])
    walks = [first, *(grown(first, days, 0.4) for days in (2, 9))]
    found = compute_untagged_report(NORTH, walks).forecast
    assert (found.before.day, found.after.day) == (day_date(2), day_date(9))
    named = compute_untagged_report(NORTH, walks, (day_date(0), day_date(2))).forecast
    assert (named.before.day, named.after.day) == (day_date(0), day_date(2))


@pytest.mark.parametrize(
    ("clusters", "days", "between", "says"),
    [
        (30, [0], (None, None), "1 walk with sizes, but a forecast needs two"),
        (30, [0, 8], (None, day_date(3)), f"not measured on {day_date(3)}"),
        (30, [0, 8], (None, day_date(0)), f"no walk before {day_date(0)}"),
        (30, [0, 8], (day_date(8), day_date(8)), "is not later than"),
        (19, [0, 8], (None, None), r"too few clusters with sizes \(19\)"),
    ],
)
def test_unusable_walks_give_a_one_line_error(
    clusters: int, days: list[int], between: tuple[date | None, date | None], says: str
) -> None:
    walks = [made_walk(day_date(day), [7.0, 9.0], clusters) for day in days]
    with pytest.raises(InputError, match=says):
        compute_untagged_report(NORTH, walks, between)
