"""The printable growth report puts the verdict first and handles sparse data."""

from dataclasses import replace
from datetime import date
from functools import cache

import numpy as np
import pytest
from support.factories.blocks import Measuring, day_date, measured_block
from support.html import extract_page_text

from export.simulator.plan import BlockPlan
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import GrowthReport, compute_growth_report
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.growth_text import format_reason
from fieldcam.report.growth_warnings import format_warnings
from fieldcam.report.plots import compute_bin_edges
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource, SprayRecord

JPEG_BYTES = b"\xff\xd8\xff"


@cache
def measured() -> BlockRecord:
    block = BlockPlan.plan(seed=5, clusters=12)
    return measured_block(block, Measuring(SizeSource.CAMERA, (0, 4, 8)), 1)


def fruitlet(tag_id: int, name: str, *sizes: float | None) -> FruitletRecord:
    """Build a fruitlet with sizes on days 0 and 4, or None if it has fallen."""
    seen = {
        day_date(day): Sighting(Presence.FALLEN) if mm is None else Sighting(Presence.SIZED, mm)
        for day, mm in zip((0, 4), sizes, strict=True)
    }
    return FruitletRecord(tag_id, name, seen)


def small(*fruitlets: FruitletRecord, source: SizeSource = SizeSource.CALIPERS) -> GrowthReport:
    days = (day_date(0), day_date(4))
    tags = frozenset(f.tag_id for f in fruitlets)
    block = BlockRecord("one", source, days, dict.fromkeys(days, tags), fruitlets)
    return compute_growth_report(block)


@pytest.mark.integration
def test_page_shows_verdict_warnings_and_assumptions() -> None:
    block = measured()
    sprays = [SprayRecord(date(2026, 5, 12))]
    growth = compute_growth_report(block, plan=CropPlan(100, 1), sprays=sprays)
    found, crop = growth.forecast, growth.crop
    assert crop is not None
    text = extract_page_text(
        render_forecast_page(
            summarize_forecast(growth, ("Somebody guessed.",), True, strips={8: JPEG_BYTES})
        )
    )
    assert f"{crop.fruit:.0f} fruit/tree" in text
    assert f"NO RECOMMENDATION {format_reason(growth)}" in text
    assert f"Predicted fruit set {found.set_pct:.0f}%" in text
    assert all(warning in text for warning in format_warnings(growth.warnings))
    assert "Somebody guessed." in text and "Simulated data" in text
    assert "The last spray was 6 days before 18 May 2026." in text
    assert "spray 12 May" in text and "target 1" in text
    assert "Baseline: 12 clusters on 2026-05-10" in text


@pytest.mark.parametrize(
    ("growth", "verdict"),
    [
        (small(fruitlet(1, "a", 8.0, 12.0)), "fruit set 100%"),
        (small(fruitlet(1, "a", 8.0, 7.5), fruitlet(1, "b", 8.0, None)), "fruit set 0%"),
        (small(fruitlet(1, "a", 8.0, 8.0), fruitlet(2, "b", 9.0, 9.0)), "fruit set 0%"),
    ],
    ids=["one fruitlet", "all will drop", "no growth"],
)
def test_small_blocks_have_a_page_too(growth: GrowthReport, verdict: str) -> None:
    text = extract_page_text(render_forecast_page(summarize_forecast(growth)))
    assert verdict in text
    assert "There is only one forecast so far" in text


@pytest.mark.parametrize(
    ("rates", "cutoff"), [([0.1, 0.4, 0.9], 0.5), ([0.2], 0.0), ([-1.0, -0.5], 0.0), ([0.0], 0.0)]
)
def test_no_histogram_bar_straddles_the_cutoff(rates: list[float], cutoff: float) -> None:
    edges = compute_bin_edges(np.array(rates), cutoff)
    assert np.isclose(edges, cutoff).any()
    assert edges[0] <= min(rates) and max(rates) < edges[-1]
    assert (np.diff(edges) > 0).all()


def test_uncertain_fruitlet_is_flagged_next_to_its_sizes() -> None:
    sure, other = fruitlet(5, "1", 8.0, 10.0), fruitlet(5, "2", 8.0, 11.0)
    seen = {day: replace(each, confidence=0.53) for day, each in other.sightings.items()}
    leaf = fruitlet(6, "1", 8.0, 24.0)
    text = extract_page_text(
        render_forecast_page(summarize_forecast(small(sure, replace(other, sightings=seen), leaf)))
    )
    assert f"2: 8.0 → 11.0 excluded (check: 53% sure on {day_date(4)})" in text
    assert "Excluded 1 size as implausible (tag 6 fruitlet 1)" in text
    assert "1: 8.0 → 10.0 will set" in text and "10.0 will set (" not in text


def test_fruitlet_without_a_reference_is_not_said_to_lack_a_size() -> None:
    sizes = np.random.default_rng(0).normal(8.4, 0.4, 200).round(1).tolist()
    report = small(*(fruitlet(k // 5, str(k), 8.0, size) for k, size in enumerate(sizes)))
    assert report.forecast.reference is None
    text = extract_page_text(render_forecast_page(summarize_forecast(report)))
    assert f"1: 8.0 → {sizes[1]} not judged" in text and "no earlier size" not in text


def test_unsized_fruitlet_is_not_called_unseen() -> None:
    sizes = fruitlet(5, "4", 8.0, 14.3).sightings
    late = FruitletRecord(5, "4", {day_date(4): sizes[day_date(4)]})
    unsized = FruitletRecord(5, "5", {**sizes, day_date(4): Sighting(Presence.SEEN)})
    hidden = FruitletRecord(5, "6", {**sizes, day_date(4): Sighting(Presence.NOT_SEEN)})
    found = small(fruitlet(5, "1", 8.0, 12.0), late, unsized, hidden, source=SizeSource.CAMERA)
    text = extract_page_text(render_forecast_page(summarize_forecast(found)))
    assert "4: \N{EN DASH} → 14.3 no earlier size" in text
    assert "5: 8.0 → \N{EN DASH} no later size" in text
    assert "6: 8.0 → \N{EN DASH} unsized" in text


@pytest.mark.integration
def test_plot_and_text_show_the_same_target() -> None:
    block = measured()
    text = extract_page_text(
        render_forecast_page(
            summarize_forecast(compute_growth_report(block, plan=CropPlan(100, 90.25)))
        )
    )
    assert text.count("target 90.25") == 2


@pytest.mark.parametrize(
    ("sprays", "stated"),
    [(None, "not given"), ((), "none"), ((SprayRecord(date(2026, 5, 10), "NAA"),), "May 10 NAA")],
)
def test_page_states_the_inputs_and_every_instrument(
    sprays: tuple[SprayRecord, ...] | None, stated: str
) -> None:
    first, *others = measured().fruitlets
    by_hand = {day: replace(k, source=SizeSource.CALIPERS) for day, k in first.sightings.items()}
    record = replace(measured(), fruitlets=(replace(first, sightings=by_hand), *others))
    report = compute_growth_report(record, (None, None), CropPlan(700, 110), sprays)
    text = extract_page_text(render_forecast_page(summarize_forecast(report)))
    assert f"Bloom count: 700 clusters/tree. Target: 110 fruit/tree. Sprays: {stated}." in text
    assert "measured by camera and calipers" in text


def test_target_is_not_called_missing_for_want_of_a_bloom_count() -> None:
    report = compute_growth_report(measured(), (None, None), None, None)
    text = extract_page_text(render_forecast_page(summarize_forecast(report)))
    assert "Bloom count: not given. Sprays: not given." in text
