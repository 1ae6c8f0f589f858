"""Confidence intervals have nominal coverage, and the reference rate is not biased upward."""

from dataclasses import replace

import numpy as np
import pytest
from benchmarks.growth_coverage import Case, coverage, trial
from sample_records import FALLEN, NOT_SEEN, SEEN, Known, fast_ones, made_block, made_fruitlet, on
from support.factories.blocks import Measuring, day_date, measured_block
from support.html import extract_page_text

from fieldcam.cli.growth_text import format_growth
from fieldcam.growth.bootstrap import interval90
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.rates import NOISE, SizingNoise
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.growth_page import render_growth_page
from fieldcam.simulator.plan import BlockPlan
from fieldcam.tui.text.growth import format_figures
from fieldcam.types import BlockRecord, FruitletRecord, SizeSource


@pytest.mark.parametrize("source", SizeSource)
def test_equal_sizes_give_equal_intervals(source: SizeSource) -> None:
    block = measured_block(BlockPlan.plan(51, 40), Measuring(source, (0, 4)), 51)
    one, other = (compute_forecast(block, day_date(0), day_date(4)) for _ in range(2))
    assert one.measurement_interval90_pct == other.measurement_interval90_pct
    assert one.interval90_pct == other.interval90_pct


@pytest.mark.parametrize("seed", range(52, 56))
def test_block_interval_is_wider_than_measurement_interval(seed: int) -> None:
    block = measured_block(BlockPlan.plan(seed, 70), Measuring(SizeSource.CAMERA, (0, 4)), seed)
    found = compute_forecast(block, day_date(0), day_date(4))
    assert found.set_pct and found.interval90_pct and found.measurement_interval90_pct
    (low, high), (lowest, highest) = found.measurement_interval90_pct, found.interval90_pct
    assert low <= found.set_pct <= high
    assert lowest <= found.set_pct <= highest
    assert highest - lowest > high - low > 0.5


@pytest.mark.parametrize("clusters", [2, 3, 5, 8])
@pytest.mark.parametrize("source", SizeSource)
def test_block_interval_is_not_narrower_with_few_clusters(
    clusters: int, source: SizeSource
) -> None:
    for seed in range(61, 67):
        block = measured_block(BlockPlan.plan(seed, clusters), Measuring(source, (0, 4)), seed)
        found = compute_forecast(block, day_date(0), day_date(4))
        assert found.measurement_interval90_pct is not None
        (low, high), of_trees = found.measurement_interval90_pct, found.interval90_pct
        assert of_trees is not None and of_trees[0] <= low and high <= of_trees[1]


def test_one_cluster_gives_no_block_interval() -> None:
    here = [made_fruitlet(1, str(k), {0: 8.0, 4: 8.0 + k}) for k in range(4)]
    away = [made_fruitlet(2, str(k), {0: 8.0, 4: NOT_SEEN}) for k in range(4)]
    growth = compute_growth_report(
        made_block([*here, *away]), made_block(here), plan=CropPlan(40, 100)
    )
    assert growth.forecast.interval90_pct is None
    assert growth.crop is not None
    assert growth.crop.interval90_fruit is None
    told = growth_document(growth, ())
    assert told["interval90_trees_pct"] is None and told["crop"]["verdict"] is None
    assert told["crop"]["interval90_fruit_per_tree"] is None
    text = "\n".join(format_growth(growth, ()))
    assert "no confidence interval" in text and "NO RECOMMENDATION" in text
    assert "one cluster" in extract_page_text(render_growth_page(growth, ()))
    assert not {"[", "]"} & set("".join(format_figures(growth, 40)))


def test_noise_does_not_inflate_the_reference() -> None:
    """Over two days, the errors of the rates are nearly as large as their spread."""
    measured, corrected = np.mean([errors_of_reference(seed) for seed in range(57, 63)], axis=0)
    assert measured > 0.1
    assert abs(corrected) < 0.03


def errors_of_reference(seed: int) -> tuple[float, float]:
    """Return the errors of the measured and corrected reference rates, in mm/day."""
    rng = np.random.default_rng(seed)
    rates = rng.normal(0.6, 0.2, 300)
    sizes = 9.0 + np.stack([0 * rates, 2 * rates]) + rng.normal(0.0, 0.25, (2, 300))
    block = made_block(
        [
            made_fruitlet(i // 5, str(i), {0: float(before), 2: float(after)})
            for i, (before, after) in enumerate(sizes.T)
        ],
        SizeSource.CAMERA,
    )
    reference = compute_forecast(block, on(0), on(2)).reference
    assert reference.rate_mm_per_day == reference.corrected_mm_per_day
    true = float(np.sort(rates)[-20:].mean())
    return reference.measured_mm_per_day - true, reference.corrected_mm_per_day - true


def test_calipers_use_the_uncorrected_spreadsheet_reference() -> None:
    block = measured_block(BlockPlan.plan(58, 70), Measuring(SizeSource.CALIPERS, (0, 4)), 58)
    reference = compute_forecast(block, day_date(0), day_date(4)).reference
    assert reference.rate_mm_per_day == reference.measured_mm_per_day
    assert reference.corrected_mm_per_day < reference.measured_mm_per_day


@pytest.mark.parametrize(("grown", "corrects"), [(19, False), (20, True)])
def test_mean_of_all_fruitlets_needs_no_bias_correction(grown: int, corrects: bool) -> None:
    """Occluded fruitlets are imputed for the interval but do not enter the reference."""
    rates = np.linspace(-0.4, 0.4, grown)
    seen = [
        made_fruitlet(k % 7, str(k), {0: 9.0, 4: 9.0 + 4.0 * float(rate)})
        for k, rate in enumerate(rates)
    ]
    hidden = [made_fruitlet(k % 7, f"hidden {k}", {0: 9.0, 4: NOT_SEEN}) for k in range(30)]
    found = compute_forecast(made_block([*seen, *hidden], SizeSource.CAMERA), on(0), on(4))
    reference = found.reference
    assert reference.corrected_mm_per_day > reference.measured_mm_per_day + 0.1
    assert (reference.rate_mm_per_day == reference.measured_mm_per_day) is not corrects


def with_errors(block: BlockRecord, *sds_mm: float | None) -> BlockRecord:
    """Return the block with these standard deviations for the sizes of each visit."""
    of_day = dict(zip(block.visits, sds_mm, strict=True))
    fruitlets = [
        replace(
            each,
            sightings={
                day: replace(seen, sd_mm=of_day[day]) for day, seen in each.sightings.items()
            },
        )
        for each in block.fruitlets
    ]
    return replace(block, fruitlets=tuple(fruitlets))


def test_interval_width_follows_size_uncertainty() -> None:
    """If either size has no standard deviation, the camera's typical error is used."""
    block = measured_block(BlockPlan.plan(59, 70), Measuring(SizeSource.CAMERA, (0, 4)), 59)
    widths = {}
    for sds_mm in ((None, None), (0.05, None), (None, 0.4), (0.0, 0.0), (0.05, 0.05), (0.4, 0.4)):
        found = compute_forecast(with_errors(block, *sds_mm), day_date(0), day_date(4))
        assert found.set_pct and found.measurement_interval90_pct
        widths[sds_mm] = found.measurement_interval90_pct
        assert (
            found.measurement_interval90_pct[0]
            <= found.set_pct
            <= found.measurement_interval90_pct[1]
        )
    usual = widths[None, None]
    assert widths[0.05, None] == widths[None, 0.4] == usual
    small, large = (high - low for low, high in (widths[sd, sd] for sd in (0.05, 0.4)))
    assert small < usual[1] - usual[0] < large


@pytest.mark.parametrize("source", SizeSource)
def test_equal_rates_give_a_zero_width_interval(source: SizeSource) -> None:
    found = compute_forecast(made_block(fast_ones(30), source), on(0), on(4))
    assert found.measurement_interval90_pct == (100.0, 100.0)
    assert found.reference.corrected_mm_per_day == pytest.approx(1.0)


@pytest.mark.parametrize("forecast_value", [-10.0, 0.0, 3.0, 50.0, 97.0, 100.0, 200.0])
def test_interval_contains_the_forecast_and_90_percent_of_samples(forecast_value: float) -> None:
    values = np.linspace(0.0, 100.0, 201)
    low, high = interval90(values, forecast_value)
    assert low <= forecast_value <= high
    inside = (low <= values) & (values <= high)
    assert 0.9 <= inside.mean() <= 0.93


@pytest.mark.slow
@pytest.mark.parametrize(
    "case",
    [
        Case(SizeSource.CAMERA, 70, 0, 4),
        Case(SizeSource.CAMERA, 35, 4, 8),
        Case(SizeSource.CAMERA, 70, 0, 4, own_sds=True),
        Case(SizeSource.CAMERA, 70, 0, 4, (2,), own_sds=True),
        Case(SizeSource.CAMERA, 70, 0, 4, own_sds=True, misses_weak=True),
        Case(SizeSource.CALIPERS, 70, 2, 6),
    ],
    ids=str,
)
def test_intervals_have_90_percent_coverage(case: Case) -> None:
    """Check 250 blocks, in which a true coverage of 90% is nearly always measured as 85% to 95%.

    A camera's intervals cover more, because they allow for missing fruitlets being average or weak.
    The caliper interval for the tagged clusters covers 95.6% of these blocks.
    """
    is_camera = case.source is SizeSource.CAMERA
    found = coverage([trial(case, seed) for seed in range(8_500_000, 8_500_250)])
    assert 85.0 <= found.tagged_pct <= (98.0 if is_camera else 96.0)
    assert 85.0 <= found.trees_pct <= (97.0 if is_camera else 95.0)


@pytest.mark.parametrize("source", SizeSource)
@pytest.mark.parametrize("skipped_day", [0, 4])
def test_skipped_clusters_do_not_shift_the_interval(skipped_day: int, source: SizeSource) -> None:
    def cluster(tag: int, skipped: int | None) -> list[FruitletRecord]:
        series: list[dict[int, Known]] = [{0: 8.0, 4: 12.0, 8: 16.0}] * (1 + tag % 2)
        series += [{0: 7.0, 4: FALLEN, 8: FALLEN}] * 3
        return [
            made_fruitlet(tag, str(n), {day: mm for day, mm in each.items() if day != skipped})
            for n, each in enumerate(series)
        ]

    measured = [each for tag in range(40) for each in cluster(tag, None)]
    skipped = [each for tag in range(40, 70) for each in cluster(tag, skipped_day)]
    alone, both = (
        compute_forecast(made_block(each, source), on(4), on(8))
        for each in (measured, measured + skipped)
    )
    assert both.interval90_pct == alone.interval90_pct


def test_scale_error_of_a_visit_does_not_average_away(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use many exact sizes around the cutoff, so that only the shared error remains."""
    grown_mm = np.linspace(0, 2, 600)
    fruitlets = [
        made_fruitlet(k // 4, str(k), {0: 12.0, 4: 12 + mm}) for k, mm in enumerate(grown_mm)
    ]
    block = replace(made_block(fruitlets), source=SizeSource.CAMERA)
    exact = replace(NOISE[SizeSource.CAMERA], sds_mm=((0.01, 0.01),))

    def interval_width(noise: SizingNoise) -> float:
        monkeypatch.setitem(NOISE, SizeSource.CAMERA, noise)
        interval = compute_forecast(block, day_date(0), day_date(4)).measurement_interval90_pct
        assert interval is not None
        return interval[1] - interval[0]

    # 1% of 12 mm on two visits is 0.17 mm, half of which the cutoff follows: 4.3 points per sd.
    assert interval_width(exact) == pytest.approx(2 * 1.645 * 4.3, rel=0.25)
    assert interval_width(replace(exact, visit_scale_sd=0.0)) < 2


def make_half_set_block(source: SizeSource, third: dict[int, Known]) -> BlockRecord:
    """Return 60 clusters, each with one growing, one stalled and one more fruitlet."""
    series: list[dict[int, Known]] = [{0: 8.0, 4: 12.0}, {0: 8.0, 4: 8.0}, third]
    fruitlets = [
        made_fruitlet(tag, str(n), sizes) for tag in range(60) for n, sizes in enumerate(series)
    ]
    return made_block(fruitlets, source)


def test_interval_allows_for_missing_fruitlets_being_weak_or_average() -> None:
    block = make_half_set_block(SizeSource.CAMERA, {0: 8.0, 4: NOT_SEEN})
    report = compute_growth_report(block, block, plan=CropPlan(100))
    assert report.forecast.set_pct == 50.0
    assert report.forecast.interval90_pct is not None
    low, high = report.forecast.interval90_pct
    assert 29 < low < 100 / 3
    unsized = make_half_set_block(SizeSource.CAMERA, {0: 8.0, 4: SEEN})
    if_average = compute_forecast(unsized, on(0), on(4)).interval90_pct
    assert if_average is not None and high == if_average[1]
    assert report.crop is not None and report.crop.interval90_fruit is not None
    assert report.crop.fruit == 150
    assert report.crop.interval90_fruit[0] == pytest.approx(94, abs=5)


@pytest.mark.parametrize(
    ("source", "third"),
    [(SizeSource.CALIPERS, {0: 8.0, 4: NOT_SEEN}), (SizeSource.CAMERA, {4: 10.0})],
    ids=["not measured with calipers", "first seen on the last visit"],
)
def test_other_fruitlets_without_a_rate_are_assumed_to_be_average(
    source: SizeSource, third: dict[int, Known]
) -> None:
    interval = compute_forecast(make_half_set_block(source, third), on(0), on(4)).interval90_pct
    assert interval == pytest.approx((45, 55), abs=3)


def test_interval_of_a_tree_allows_for_its_missing_fruitlets() -> None:
    def compute_tree_interval(source: SizeSource) -> tuple[float, float]:
        block = make_half_set_block(source, {0: 8.0, 4: NOT_SEEN})
        block = replace(block, tree_of=dict.fromkeys(range(5), "1"))
        forecast = compute_forecast(block, on(0), on(4))
        (tree,) = compute_tree_forecasts(forecast, {"1": CropPlan(100)}, {})
        assert tree.crop is not None and tree.crop.interval90_fruit is not None
        return tree.crop.interval90_fruit

    low, high = compute_tree_interval(SizeSource.CALIPERS)
    assert compute_tree_interval(SizeSource.CAMERA) == pytest.approx((low * 2 / 3, high))
