"""The text output of `fieldcam growth`: the recommendation first, then its figures."""

from collections.abc import Iterable, Iterator, Sequence

from fieldcam._util.text import format_count
from fieldcam.cli.console import format_table
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import ClusterInfluence
from fieldcam.report.growth_text import (
    Gauge,
    basis_lines,
    figure_lines,
    format_recommendation,
    histogram_lines,
    sensitivity_lines,
    trend_lines,
    unit_lines,
    untagged_lines,
)
from fieldcam.report.growth_warnings import split_warnings

GAUGE_WIDTH = 60
HISTOGRAM_ROWS = 12


def format_growth(
    growth: GrowthReport | UntaggedReport, notes: Sequence[str], details: bool = False
) -> Iterator[str]:
    """Format a growth report. `notes` lists the assumptions.

    With `details`, the counts, the other methods, all warnings and the clusters are included.
    """
    yield format_recommendation(growth.recommendation)
    yield ""
    crop_load, *other_figures = figure_lines(growth)
    yield crop_load
    if growth.crop is not None:
        yield from (f"  {line}" for line in Gauge.from_crop(growth.crop).render(GAUGE_WIDTH))
    yield from (*other_figures, "", _format_subject(growth))
    main, others = split_warnings(growth)
    shown = [*main, *others] if details else main
    warnings = [
        f"{'  ' if number else '! '}{text}"
        for each in shown
        for number, text in enumerate(each.paragraphs)
    ]
    yield from _format_section("Warnings", warnings)
    if isinstance(growth, GrowthReport):
        bars = histogram_lines(growth.forecast, GAUGE_WIDTH, HISTOGRAM_ROWS)
        yield from _format_section("Predicted fruit set by visit", [*trend_lines(growth)])
        yield from _format_section("Fruitlets by growth in mm/day", [*bars])
    yield from _format_section("Assumptions", notes)
    if details:
        yield from _format_details(growth)
    else:
        more = f"{format_count(len(others), 'more warning')}, " if others else ""
        yield from ("", f"Add --details for {more}the counts and other methods.")


def _format_subject(growth: GrowthReport | UntaggedReport) -> str:
    """Name the block and the two visits, and say how long after a spray the second one was."""
    if isinstance(growth, UntaggedReport):
        before, after = growth.forecast.before.day, growth.forecast.after.day
        return f"Block {growth.block}, {before} to {after}, without tags."
    found, since = growth.forecast, growth.days_since_spray
    spray = "" if since is None else f", {format_count(since, 'day')} after the last spray"
    return f"Block {found.block.name}, {found.start} to {found.end}{spray}."


def _format_details(growth: GrowthReport | UntaggedReport) -> Iterator[str]:
    """Yield the sections that only `--details` shows."""
    if isinstance(growth, UntaggedReport):
        lines = (*untagged_lines(growth), *unit_lines(growth))
        yield from _format_section("Details", [*_add_periods(lines)])
        return
    yield from _format_section("Details", [*_add_periods(basis_lines(growth))])
    yield from _format_section("Sensitivity", [*sensitivity_lines(growth.forecast)])
    if growth.clusters:
        yield from ("", "Clusters, most influential first:")
        yield from format_table(
            [("tag", "tree", "first", "set", "drop", "fallen", "unsized", "influence")]
            + [_format_cluster(each) for each in growth.clusters],
            "><>>>>>>",
        )


def _add_periods(lines: Iterable[str]) -> Iterator[str]:
    """Yield each line with a period appended."""
    yield from (f"{line}." for line in lines)


def _format_section(heading: str, items: Sequence[str]) -> Iterator[str]:
    """Yield a blank line, a heading and the indented items, or nothing without items."""
    if items:
        yield from ("", f"{heading}:")
        yield from (f"  {item}" for item in items)


def _format_cluster(each: ClusterInfluence) -> tuple[str, ...]:
    """Return a cluster's table row: tag, tree, fruitlet counts and forecast influence."""
    counts = each.counts
    numbers = (counts.initial, counts.persist, counts.abscise, counts.fallen, counts.not_seen)
    return (
        str(each.tag_id),
        each.tree or "",
        *map(str, numbers),
        f"{each.influence_points:+.2f}",
    )
