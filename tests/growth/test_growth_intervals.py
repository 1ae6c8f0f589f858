"""Confidence intervals reflect each source of error, and the reference rate is corrected."""

from dataclasses import astuple, replace

import numpy as np
import pytest
from sample_records import (
    FALLEN,
    NOT_SEEN,
    SEEN,
    Known,
    counted_as_listed,
    made_block,
    made_fruitlet,
    on,
    on_own_trees,
)
from support.factories.blocks import Measuring, day_date, get_reference, measured_block
from support.html import extract_page_text

from export.simulator.plan import BlockPlan
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption
from fieldcam.growth.bootstrap import interval90
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.rates import NOISE, SizingNoise
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource
from fieldcam.ui.cli.forecast_text import format_forecast
from fieldcam.ui.tui.text.forecast import list_figures


@pytest.mark.integration
def test_one_cluster_gives_no_block_interval() -> None:
    here = [made_fruitlet(1, str(k), {0: 8.0, 4: 8.0 + k}) for k in range(4)]
    away = [made_fruitlet(2, str(k), {0: 8.0, 4: NOT_SEEN}) for k in range(4)]
    growth = compute_growth_report(made_block([*here, *away]), plan=CropPlan(40, 100))
    assert growth.forecast.interval90_pct is None
    assert growth.crop is not None
    assert growth.crop.interval90_fruit is None
    document = growth_document(summarize_forecast(growth))
    assert document["interval90_pct"] is None and document["crop"]["verdict"] is None
    assert document["crop"]["interval90_fruit_per_tree"] is None
    text = "\n".join(format_forecast(summarize_forecast(growth)))
    assert "no confidence interval" in text and "NO RECOMMENDATION" in text
    assert "one cluster" in extract_page_text(render_forecast_page(summarize_forecast(growth)))
    assert not any(" to " in caption for _, caption in list_figures(summarize_forecast(growth)))


@pytest.mark.integration
def test_noise_does_not_inflate_the_reference() -> None:
    """Over two days, the errors of the rates are nearly as large as their spread."""
    measured, corrected = np.mean([errors_of_reference(seed) for seed in range(57, 63)], axis=0)
    assert measured > 0.1
    assert abs(corrected) < 0.05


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
    reference = get_reference(compute_forecast(block, on(0), on(2)))
    assert reference.rate_mm_per_day == reference.corrected_mm_per_day
    true = float(np.sort(rates)[-20:].mean())
    return reference.measured_mm_per_day - true, reference.corrected_mm_per_day - true


def test_calipers_use_the_uncorrected_spreadsheet_reference() -> None:
    block = measured_block(BlockPlan.plan(58, 70), Measuring(SizeSource.CALIPERS, (0, 4)), 58)
    reference = get_reference(compute_forecast(block, day_date(0), day_date(4)))
    assert reference.rate_mm_per_day == reference.measured_mm_per_day
    assert reference.corrected_mm_per_day < reference.measured_mm_per_day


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


@pytest.mark.integration
def test_interval_width_follows_size_uncertainty() -> None:
    """All clusters are alike. If either size has no standard deviation, the usual error applies."""
    ends_mm = np.linspace(9.5, 12.0, 8)
    fruitlets = [
        made_fruitlet(tag, str(n), {0: 9.0, 4: float(mm)})
        for tag in range(70)
        for n, mm in enumerate(ends_mm)
    ]

    def compute_width(*sds_mm: float | None) -> float:
        block = on_own_trees(made_block(fruitlets))
        interval = compute_forecast(with_errors(block, *sds_mm)).interval90_pct
        assert interval is not None
        return interval[1] - interval[0]

    assert compute_width(0.05, None) == compute_width(None, None)
    assert compute_width(0.02, 0.02) < 0.7 * compute_width(0.4, 0.4)


@pytest.mark.parametrize("forecast_value", [-10.0, 0.0, 3.0, 50.0, 97.0, 100.0, 200.0])
def test_interval_contains_the_forecast_and_90_percent_of_samples(forecast_value: float) -> None:
    values = np.linspace(0.0, 100.0, 201)
    low, high = interval90(values, forecast_value)
    assert low <= forecast_value <= high
    inside = (low <= values) & (values <= high)
    assert 0.9 <= inside.mean() <= 0.96


@pytest.mark.integration
def test_scale_error_of_a_visit_does_not_average_away(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use many exact sizes around the cutoff, so that only the shared error remains."""
    grown_mm = np.linspace(0, 2, 600)
    fruitlets = [
        made_fruitlet(k % 150, str(k), {0: 12.0, 4: 12 + mm}) for k, mm in enumerate(grown_mm)
    ]
    block = counted_as_listed(on_own_trees(made_block(fruitlets, SizeSource.CAMERA)))
    exact = replace(NOISE[SizeSource.CAMERA], sds_mm=((0.01, 0.01),))

    def interval_width(noise: SizingNoise) -> float:
        monkeypatch.setitem(NOISE, SizeSource.CAMERA, noise)
        top20 = NO_ASSUMPTIONS.with_answers(Assumption.REFERENCE_TOP20)  # These form no group.
        interval = compute_forecast(block, assumptions=top20).interval90_pct
        assert interval is not None
        return interval[1] - interval[0]

    # 2% of 12 mm on two visits is 0.34 mm, half of which the cutoff follows: 8.5 points per sd.
    assert interval_width(exact) == pytest.approx(2 * 1.645 * 8.5, rel=0.25)
    assert interval_width(replace(exact, visit_scale_sd=0.0)) < 4


def make_half_set_block(source: SizeSource, third: dict[int, Known]) -> BlockRecord:
    """Return 60 clusters, each with one growing, one stalled and one more fruitlet."""
    series: list[dict[int, Known]] = [{0: 8.0, 4: 12.0}, {0: 8.0, 4: 8.0}, third]
    fruitlets = [
        made_fruitlet(tag, str(n), sizes) for tag in range(60) for n, sizes in enumerate(series)
    ]
    return on_own_trees(made_block(fruitlets, source))


def test_interval_allows_for_unseen_fruitlets_being_weak_or_average() -> None:
    block = make_half_set_block(SizeSource.CALIPERS, {0: 8.0, 4: NOT_SEEN})
    forecast = compute_forecast(
        block, assumptions=NO_ASSUMPTIONS.with_answers(Assumption.UNSEEN_WEAK)
    )
    assert forecast.set_pct == pytest.approx(100 * 1.25 / 3)
    assert forecast.interval90_pct == pytest.approx((100 / 3, 50), abs=2)


def test_unmeasured_caliper_fruitlets_are_assumed_to_be_average() -> None:
    forecast = compute_forecast(make_half_set_block(SizeSource.CALIPERS, {0: 8.0, 4: NOT_SEEN}))
    assert forecast.interval90_pct == pytest.approx((50, 50), abs=2)


def test_imputed_fruitlets_widen_the_interval_of_a_tree() -> None:
    def compute_width(third: dict[int, Known]) -> float:
        block = make_half_set_block(SizeSource.CALIPERS, third)
        forecast = compute_forecast(replace(block, tree_of=dict.fromkeys(range(5), "1")))
        (tree,) = compute_tree_forecasts(forecast, {"1": CropPlan(100)})
        assert tree.crop is not None and tree.crop.interval90_fruit is not None
        return float(np.ptp(tree.crop.interval90_fruit))

    assert compute_width({0: 8.0, 4: SEEN}) > 1.3 * compute_width({0: 8.0, 4: FALLEN})


def test_circle_decides_its_own_fruitlet_but_not_the_reference() -> None:
    ordinary = [made_fruitlet(k % 4, str(k), {0: 8.0, 4: 10.0 + k / 10}) for k in range(24)]

    def forecast_with(circled_mm: float) -> Forecast:
        sightings = {
            on(0): Sighting(Presence.SIZED, 8.0),
            on(4): Sighting(Presence.SIZED, circled_mm, is_circled=True),
        }
        circled = FruitletRecord(1, "circled", sightings)
        return compute_forecast(made_block([*ordinary, circled], SizeSource.CAMERA), on(0), on(4))

    stalled, fastest = forecast_with(8.0), forecast_with(13.5)
    # It would add 0.04 mm/day. The correction's random draws differ, because the order does.
    assert astuple(get_reference(stalled)) == pytest.approx(
        astuple(get_reference(fastest)), abs=0.002
    )
    assert stalled.persisting is not None
    assert fastest.persisting == pytest.approx(stalled.persisting + 1)
