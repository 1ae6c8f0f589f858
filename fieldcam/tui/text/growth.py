"""The text and tables of the Growth screen."""

from collections.abc import Iterator, Sequence
from itertools import chain, zip_longest

from fieldcam._util.text import format_count
from fieldcam.growth.forecast import FruitletState, UncertainMatch
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import ClusterInfluence
from fieldcam.report.growth_text import (
    Gauge,
    basis_lines,
    histogram_lines,
    key_figures,
    sensitivity_lines,
    trend_lines,
    untagged_lines,
)
from fieldcam.report.growth_warnings import split_warnings

MAX_GAUGE_COLUMNS = 70
TREND_COLUMNS = 37
MIN_BAR_ROWS = 8
"""A histogram gets at least this many rows, even if the panel must then scroll."""
MAX_TREE_CHARS = 6
"""The number of characters of a tree label that fit."""
CLUSTER_COLUMNS = ("tag", "tree", "first", "set", "drop", "without")
MATCH_COLUMNS = ("tag", "tree", "fruit", "", "sure")
MATCHES_HINT = "These matches are uncertain. Press Enter to review one."
CLUSTERS_HINT = "The last column is the forecast without that tag. Enter shows photos."


def format_heading(growth: GrowthReport | UntaggedReport) -> str:
    """Format the two visit dates and the time since the last spray."""
    if isinstance(growth, UntaggedReport):
        return _format_untagged_heading(growth)
    found, spray, since = growth.forecast, growth.last_spray, growth.days_since_spray
    parts = [f"{found.start.first:%d %b} to {found.end.first:%d %b}"]
    parts.append(format_count(round(found.days), "day"))
    if spray is not None and since is not None:
        parts.append(f"{format_count(since, 'day')} after {spray.product}")
    return "   ".join(parts)


def format_figures(growth: GrowthReport | UntaggedReport, width: int) -> Iterator[str]:
    """Yield the key figures in two columns, with a gauge under the crop load."""
    figures = key_figures(growth)
    indent = max(map(len, figures)) + 2
    for number, (label, value) in enumerate(figures.items()):
        yield f"{label:<{indent}}{value}"
        if number == 0 and growth.crop is not None:
            gauge = Gauge.from_crop(growth.crop).render(min(width - indent, MAX_GAUGE_COLUMNS))
            yield from (" " * indent + line for line in gauge)


def format_summary(growth: GrowthReport | UntaggedReport, columns: int, rows: int) -> Iterator[str]:
    """Yield the main warnings, then the trend beside the histogram, for a panel of this size."""
    main, others = split_warnings(growth)
    lines = [f"! {each.title} {each.remedy}" for each in main]
    if others:
        lines.append(f"  Press T for {format_count(len(others), 'more warning')}.")
    yield from (*lines, "") if lines else ()
    if isinstance(growth, UntaggedReport):
        yield from untagged_lines(growth)
        return
    trend = ["Predicted fruit set by visit", *trend_lines(growth)]
    left = TREND_COLUMNS if len(trend) > 1 else 0
    bars = histogram_lines(
        growth.forecast,
        min(columns - left, MAX_GAUGE_COLUMNS),
        max(rows - len(lines) - 2, MIN_BAR_ROWS),
    )
    for one, other in zip_longest(trend if left else (), ["Fruitlets by growth in mm/day", *bars]):
        yield f"{one or '':<{left}}{other or ''}"


def format_details(growth: GrowthReport | UntaggedReport) -> Iterator[str]:
    """Yield the counts behind the forecast, its sensitivity, and every warning in full."""
    if isinstance(growth, GrowthReport):
        yield from basis_lines(growth)
        if changes := [*sensitivity_lines(growth.forecast)]:
            yield from ("", "Sensitivity", *(f"  {line}" for line in changes))
    else:
        yield from untagged_lines(growth)
    for each in chain(*split_warnings(growth)):
        yield from ("", *(f"! {text}" for text in each.paragraphs))


def format_cluster_table(growth: GrowthReport) -> Iterator[str]:
    """Format a table of the clusters and their influence on the forecast."""
    return _align_columns([CLUSTER_COLUMNS, *map(_format_cluster, growth.clusters)])


def _align_columns(table: Sequence[Sequence[str]]) -> Iterator[str]:
    """Yield each table row as a line, with the cells right-aligned in columns."""
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    for row in table:
        yield " ".join(cell.rjust(width) for cell, width in zip(row, widths, strict=True))


def format_match_table(matches: Sequence[UncertainMatch]) -> Iterator[str]:
    """Format a table of the block's uncertain matches."""
    states = {FruitletState.PERSIST: "sets", FruitletState.ABSCISE: "drops"}
    rows = (
        (
            str(each.tag_id),
            (each.tree or "")[:MAX_TREE_CHARS],
            each.fruitlet,
            states.get(each.state, "-"),
            f"{each.certainty:.0%}",
        )
        for each in matches
    )
    return _align_columns([MATCH_COLUMNS, *rows])


def format_scroll_hint(lines_below: int, lines_above: int) -> str:
    """Return a hint that more text is above or below."""
    if lines_below > 0:
        return f"PgDn: {format_count(lines_below, 'more line')} below"
    return "PgUp: back up" if lines_above > 0 else ""


def _format_cluster(each: ClusterInfluence) -> tuple[str, ...]:
    """Return a cluster's cells: tag, tree, fruitlet counts and the fruit set without it."""
    counts = each.counts
    return (
        str(each.tag_id),
        (each.tree or "")[:MAX_TREE_CHARS],
        *(str(n) for n in (counts.initial, counts.persist, counts.abscise)),
        f"{each.set_without_pct:.0f}%",
    )


def _format_untagged_heading(growth: UntaggedReport) -> str:
    """Format the dates of an untagged block's two walks."""
    found = growth.forecast
    days = f"{found.before.day:%d %b} to {found.after.day:%d %b}"
    return f"{days}   {format_count(found.days, 'day')}   without tags"
