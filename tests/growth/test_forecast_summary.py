"""The text, the screen, HTML and JSON all show one summary of a forecast."""

from dataclasses import replace

import pytest
from sample_records import made_block, made_fruitlet

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.reference import Reference
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.summary import (
    ForecastSummary,
    Gauge,
    GrowthRates,
    WarningSummary,
    summarize_forecast,
)
from fieldcam.ui.cli.forecast_text import format_forecast, format_gauge
from fieldcam.ui.tui.text import forecast as screen


@pytest.fixture(scope="module")
def summary() -> ForecastSummary:
    fruitlets = [
        made_fruitlet(tag, str(k), {0: 8.0, 4: 8.0 + k}) for tag in (1, 2) for k in range(5)
    ]
    return summarize_forecast(compute_growth_report(made_block(fruitlets), plan=CropPlan(40, 100)))


def test_every_form_shows_the_summary_and_not_its_source(summary: ForecastSummary) -> None:
    changed = replace(
        summary,
        report=None,
        advice=replace(summary.advice, headline="MARKED HEADLINE"),
        warnings=(WarningSummary(WarningCode.ODD_YEAR, "Marked.", "Marked in full.", False),),
        rates=None,  # The plot takes a second.
    )
    on_screen: list[object] = [screen.build_advice_band(changed), *screen.format_details(changed)]
    on_screen += [*screen.list_figures(changed), *screen.list_cluster_rows(changed)]
    forms = (
        "\n".join(format_forecast(changed, details=True)),
        str(on_screen),
        render_forecast_page(changed),
        str(growth_document(changed)),
    )
    for form in forms:
        assert "MARKED HEADLINE" in form
        assert "Marked in full." in form


def test_rates_agree_with_the_counts(summary: ForecastSummary) -> None:
    assert summary.rates is not None
    assert len(summary.rates.setting) == summary.counts.persist > 0
    assert len(summary.rates.dropping) == summary.counts.abscise > 0


def test_rate_at_the_cutoff_is_in_the_bin_below_it() -> None:
    reference = Reference(20, 0.6, 0.6, 0.6)
    bins, counts = GrowthRates(reference, (0.55,), (0.1 + 0.2,), (2.0,)).count_bins(0.1)
    assert bins == range(-1, 3)
    assert counts == {-1: 1, 2: 1}


def test_gauge_labels_the_prediction_and_the_target() -> None:
    assert format_gauge(Gauge(50, (25, 75), 100), 49) == (
        "──────────══════════█══════════─────────▼────────",
        "         predicted 50                  target 100",
    )
    for gauge in (Gauge(0, (0, 0), None), Gauge(100, (99, 101), 100), Gauge(5, (0, 9), 1000)):
        scale, labels = format_gauge(gauge, 49)
        assert len(scale) == 49 and len(labels) <= 49 and f"predicted {gauge.value}" in labels
