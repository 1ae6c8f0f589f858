"""The layout of a forecast's summary as text: the recommendation first, then its figures."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import astuple

from fieldcam._util.text import format_count, format_day, format_table
from fieldcam.report.growth_text import format_percent
from fieldcam.report.summary import ForecastSummary, Gauge, GrowthRates, Prediction
from fieldcam.report.trials import TrialSummary

WIDTH = 60
"""The columns of the gauge and the histogram."""
GAUGE_GLYPHS = {"predicted": "█", "target": "▼"}
HISTOGRAM_ROWS = 12
BIN_WIDTHS_MM_PER_DAY = (0.1, 0.2, 0.25, 0.5, 1.0)
LABEL_WIDTH = 8
"""The width of a bar's label, including the space after it."""


def format_forecast(summary: ForecastSummary, details: bool = False) -> Iterator[str]:
    """Format a forecast; `details` adds the counts, the warnings in full and the clusters."""
    yield f"{summary.advice.title}: {summary.advice.reason_with_options}"
    yield ""
    crop_load, *other_figures = summary.figure_lines
    yield crop_load
    if summary.gauge is not None:
        yield from (f"  {line}" for line in format_gauge(summary.gauge, WIDTH))
    yield from other_figures
    if summary.count_line is not None:
        yield f"{summary.count_line}."
    yield from ("", _format_subject(summary))
    warnings = [
        f"! {warning.text if details else warning.brief}"
        for warning in summary.warnings
        if not warning.is_in_reason
    ]
    yield from _format_section("Warnings", warnings)
    yield from _format_section("What was read", summary.reading_lines)
    if summary.has_trend:
        trend = [_format_prediction(prediction) for prediction in summary.trend]
        yield from _format_section("Predicted fruit set by visit", trend)
    if summary.rates is not None and summary.rates.judged:
        bars = list(_format_histogram(summary.rates))
        yield from _format_section("Fruitlets by growth in mm/day", bars)
    assumptions = [*_add_periods(summary.assumption_lines), *summary.notes]
    yield from _format_section("Assumptions", assumptions)
    if details:
        yield from _format_details(summary)
    else:
        yield from ("", "Add --details for the counts, the clusters and the warnings in full.")


def format_trial(trial: TrialSummary, details: bool = False) -> Iterator[str]:
    """Format a row for each group; `details` adds each group's whole forecast."""
    rows = [trial.headings, *map(trial.format_row, trial.groups)]
    yield from format_table(rows, trial.alignment)
    yield from ("", *trial.caption)
    yield from _format_section("Advice", trial.list_reasons())
    yield from _format_section("Warnings", trial.list_warnings())
    yield from _format_section("Assumptions", trial.list_assumptions())
    if not details:
        yield from ("", "Choose one group with --block, or add --details for all of them in full.")
        return
    for group, summary in trial.forecasts.items():
        yield from ("", f"== {group.name} ==", *format_forecast(summary, details))


def format_gauge(gauge: Gauge, width: int) -> tuple[str, str]:
    """Return a gauge's scale as a line of text, and a second line that labels the marks on it."""

    def column(fruit: float) -> int:
        return round(gauge.locate(fruit) * (width - 1))

    scale = ["─"] * width
    low, high = map(column, gauge.interval)
    scale[low : high + 1] = "═" * (high + 1 - low)
    labels = ""
    for name, fruit in sorted(gauge.marks.items(), key=lambda mark: column(mark[1])):
        at = column(fruit)
        scale[at] = GAUGE_GLYPHS[name]
        label = f"{name} {fruit:.0f}"
        if not labels:  # The left label ends under its mark.
            labels = label.rjust(at + 1)
        else:  # The right one starts under its own, as far as the left one and the width allow.
            labels = f"{labels}  ".ljust(min(at, width - len(label))) + label
    excess = max(0, len(labels) - width)
    return "".join(scale), labels.removeprefix(" " * excess)


def _format_subject(summary: ForecastSummary) -> str:
    """Name the block and the two visits, and say how long after a spray the second one was."""
    visits = f"{summary.prediction.start} to {summary.prediction.end}"
    since = summary.days_since_spray
    spray = "" if since is None else f", {format_count(since, 'day')} after the last spray"
    return f"Block {summary.block_name}, {visits}{spray}."


def _format_prediction(prediction: Prediction) -> str:
    days = f"{format_day(prediction.start.first)} to {format_day(prediction.end.first)}"
    fruit = "" if prediction.fruit_per_tree is None else f", {prediction.fruit_per_tree:.0f}/tree"
    return f"{days}: {format_percent(prediction.set_pct)}{fruit}"


def _format_histogram(rates: GrowthRates) -> Iterator[str]:
    """Yield the finest bars that fit, fastest first, with the cutoff between two of them."""
    for step in BIN_WIDTHS_MM_PER_DAY:
        bins, counts = rates.count_bins(step)
        if len(bins) + 2 <= HISTOGRAM_ROWS:
            break
    cutoff = rates.reference.cutoff_mm_per_day
    most = max(counts.values())
    for index in reversed(bins):
        count = counts[index]
        wide = round(count / most * (WIDTH - LABEL_WIDTH - len(f" {most}")))
        bar = f"{'█' * max(1, wide)} {count}" if count else ""
        low = round(cutoff + index * step, 2) + 0.0  # Adding 0.0 avoids -0.
        yield f"{low:{LABEL_WIDTH - 2}.2f}  {bar}".rstrip()
        if index == 0:
            yield f"-- cutoff {cutoff:.2f}: faster fruit will set --"


def _format_details(summary: ForecastSummary) -> Iterator[str]:
    yield from _format_section("Details", [*_add_periods(summary.basis_lines)])
    yield from _format_section("From the lists to the crop load", summary.calculation_lines)
    rows: list[tuple[str, ...]] = [("tag", "tree", "first", "set", "drop", "fallen", "unsized")]
    for cluster in summary.clusters:
        rows.append((str(cluster.number), cluster.tree or "", *map(str, astuple(cluster.counts))))
    yield from ("", "Clusters:", *format_table(rows, "><>>>>>"))


def _add_periods(lines: Iterable[str]) -> Iterator[str]:
    yield from (f"{line}." for line in lines)


def _format_section(heading: str, items: Sequence[str]) -> Iterator[str]:
    """Yield a blank line, a heading and the indented items, or nothing without items."""
    if items:
        yield from ("", f"{heading}:")
        yield from (f"  {item}" for item in items)
