"""The text output of `fieldcam growth`: the recommendation first, then its figures."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import astuple

from fieldcam._util.text import format_count, format_table
from fieldcam.growth.forecast import count_states
from fieldcam.growth.report import GrowthReport
from fieldcam.report.block_forecast import BlockForecast
from fieldcam.report.growth_text import (
    Gauge,
    assumption_lines,
    basis_lines,
    figure_lines,
    format_recommendation,
    histogram_lines,
    reading_lines,
    trend_lines,
)
from fieldcam.report.growth_warnings import format_warning

GAUGE_WIDTH = 60
HISTOGRAM_ROWS = 12


def format_growth(forecast: BlockForecast, details: bool = False) -> Iterator[str]:
    """Format a growth report; `details` adds the counts, the warnings in full and the clusters."""
    growth, notes = forecast.report, forecast.notes
    yield format_recommendation(growth)
    yield ""
    crop_load, *other_figures = figure_lines(growth)
    yield crop_load
    if growth.crop is not None:
        yield from (f"  {line}" for line in Gauge.from_crop(growth.crop).render(GAUGE_WIDTH))
    yield from (*other_figures, "", _format_subject(growth))
    warnings = [
        f"! {format_warning(each, details)}"
        for each in growth.warnings
        if each != growth.recommendation.obstacle
    ]
    yield from _format_section("Warnings", warnings)
    if forecast.summary is not None:
        yield from _format_section("What was read", [*reading_lines(forecast.summary)])
    bars = histogram_lines(growth.forecast, GAUGE_WIDTH, HISTOGRAM_ROWS)
    yield from _format_section("Predicted fruit set by visit", [*trend_lines(growth)])
    yield from _format_section("Fruitlets by growth in mm/day", [*bars])
    yield from _format_section("Assumptions", [*_add_periods(assumption_lines(growth)), *notes])
    if details:
        yield from _format_details(growth)
    else:
        yield from ("", "Add --details for the counts, the clusters and the warnings in full.")


def _format_subject(growth: GrowthReport) -> str:
    """Name the block and the two visits, and say how long after a spray the second one was."""
    found, since = growth.forecast, growth.days_since_spray
    spray = "" if since is None else f", {format_count(since, 'day')} after the last spray"
    return f"Block {found.block.name}, {found.start} to {found.end}{spray}."


def _format_details(growth: GrowthReport) -> Iterator[str]:
    yield from _format_section("Details", [*_add_periods(basis_lines(growth))])
    rows: list[tuple[str, ...]] = [("tag", "tree", "first", "set", "drop", "fallen", "unsized")]
    for tag, fruitlets in growth.forecast.by_tag.items():
        counts = map(str, astuple(count_states(fruitlets)))
        rows.append((str(tag), growth.forecast.block.tree_of.get(tag, ""), *counts))
    yield from ("", "Clusters:", *format_table(rows, "><>>>>>"))


def _add_periods(lines: Iterable[str]) -> Iterator[str]:
    yield from (f"{line}." for line in lines)


def _format_section(heading: str, items: Sequence[str]) -> Iterator[str]:
    """Yield a blank line, a heading and the indented items, or nothing without items."""
    if items:
        yield from ("", f"{heading}:")
        yield from (f"  {item}" for item in items)
