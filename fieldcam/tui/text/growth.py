"""The text, tables and rate histogram of the Growth screen."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence

from fieldcam._util.text import format_count
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.forecast import Forecast, FruitletState, UncertainMatch
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import ClusterInfluence
from fieldcam.report.growth_text import (
    figure_lines,
    format_recommendation,
    sensitivity_lines,
    trend_lines,
)
from fieldcam.report.growth_warnings import format_warning
from fieldcam.tui.text.glyphs import BLOCK

MAX_TREE_CHARS = 6
"""The number of characters of a tree label that fit."""
CLUSTER_COLUMNS = ("tag", "tree", "first", "set", "drop", "without")
MATCH_COLUMNS = ("tag", "tree", "fruit", "", "sure")
MATCHES_HINT = "These matches are uncertain. Press Enter to review one."
CLUSTERS_HINT = "The last column is the forecast without that tag. Enter shows photos."
STEPS_MM_PER_DAY = (0.1, 0.2, 0.25, 0.5, 1.0)
LABEL_WIDTH = 8
"""The width of a bar's label, including the space after it."""
JUDGED = (FruitletState.PERSIST, FruitletState.ABSCISE)


def format_heading(growth: GrowthReport) -> str:
    """Format the two visit dates and the time since the last spray."""
    found, spray, since = growth.forecast, growth.last_spray, growth.days_since_spray
    parts = [f"{found.start.first:%d %b} to {found.end.first:%d %b}"]
    parts.append(format_count(round(found.days), "day"))
    if spray is not None and since is not None:
        parts.append(f"{format_count(since, 'day')} after {spray.product}")
    return "   ".join(parts)


def format_verdict(growth: GrowthReport | UntaggedReport, width: int) -> Iterator[str]:
    """Yield the recommendation, its figures, and a gauge that is `width` columns wide."""
    found, crop = growth.forecast, growth.crop
    yield format_recommendation(growth.recommendation)
    yield from figure_lines(growth)
    if crop is not None:
        target, interval = crop.plan.target_fruit, crop.interval90_fruit
        most = 1.2 * max(crop.fruit, interval[1] if interval else 0.0, target or 0.0)
        yield render_gauge(crop.fruit, interval, target, most, width)
    elif found.set_pct is not None and not (
        isinstance(growth, UntaggedReport) and growth.forecast.undecided
    ):
        yield render_gauge(found.set_pct, found.interval90_pct, None, 100.0, width)


def format_details(growth: GrowthReport) -> Iterator[str]:
    """Yield the trend over the visits, followed by the warnings."""
    if trend := [*trend_lines(growth)]:
        yield "Visit by visit"
        yield from (f"  {line}" for line in trend)
    yield from (f"! {format_warning(each)}" for each in growth.warnings)
    if growth.untagged is not None and growth.untagged.warnings:
        yield "From sizes alone"
        yield from (f"! {format_warning(each)}" for each in growth.untagged.warnings)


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


def render_gauge(
    value: float, interval: Interval | None, target: float | None, most: float, width: int
) -> str:
    """Render a scale from 0 to `most`: brackets for the interval, a block, and T for target."""
    room = max(8, width)

    def column(at: float) -> int:
        return min(max(0, round(at / most * (room - 1))), room - 1) if most > 0 else 0

    cells = ["─"] * room
    low, high = interval or (None, None)
    for at, glyph in ((low, "["), (high, "]"), (value, BLOCK), (target, "T")):
        if at is not None:
            cells[column(at)] = glyph
    return "".join(cells)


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


def format_rates(growth: GrowthReport, columns: int, rows: int) -> Iterator[str]:
    """Yield a histogram of growth rates in `rows` rows, then the sensitivity analysis."""
    yield from _render_rate_bars(growth.forecast, columns, rows)
    counts = growth.forecast.counts
    yield f"No growth rate: {counts.fallen} fallen, {counts.not_seen} not sized"
    if changes := [*sensitivity_lines(growth.forecast)]:
        yield "Sensitivity"
        yield from (f"  {line}" for line in changes)


def _render_rate_bars(found: Forecast, columns: int, rows: int) -> Iterator[str]:
    """Yield the bars, with the cutoff on a bin edge so that no bar straddles it."""
    cutoff = found.reference.cutoff_mm_per_day
    rates = [
        each.rate_mm_per_day
        for each in found.fruitlets
        if each.state in JUDGED and each.rate_mm_per_day is not None
    ]
    if not rates:
        return
    step = _choose_bin_width(rates, cutoff, rows)
    # Rounded, so that a rate exactly at the cutoff counts as abscising.
    bars = Counter(math.ceil(round((rate - cutoff) / step, 6)) - 1 for rate in rates)
    most = max(bars.values())
    yield "mm/day"
    for index in range(max(*bars, 0), min(*bars, -1) - 1, -1):
        count = bars[index]
        wide = round(count / most * (columns - LABEL_WIDTH - len(f" {most}")))
        bar = f"{BLOCK * max(1, wide)} {count}" if count else ""
        low = round(cutoff + index * step, 2) + 0.0  # Adding 0.0 avoids -0.
        yield f"{low:{LABEL_WIDTH - 2}.2f}  {bar}".rstrip()
        if index == 0:
            yield f"-- cutoff {cutoff:.2f}: faster fruit will set --"


def _choose_bin_width(rates: Sequence[float], cutoff: float, rows: int) -> float:
    """Return the finest bin width at which all bars fit, or else the coarsest."""

    def bars(step: float) -> int:
        above, below = (max(rates) - cutoff) / step, (cutoff - min(rates)) / step
        return max(1, math.ceil(above)) + max(1, math.ceil(below))

    return next((s for s in STEPS_MM_PER_DAY if bars(s) + 2 <= rows), STEPS_MM_PER_DAY[-1])


def format_untagged_heading(growth: UntaggedReport) -> str:
    """Format the dates of an untagged block's two walks."""
    found = growth.forecast
    days = f"{found.before.day:%d %b} to {found.after.day:%d %b}"
    return f"{days}   {format_count(found.days, 'day')}   without tags"


def format_untagged_warnings(growth: UntaggedReport) -> Iterator[str]:
    """Yield the warnings of an untagged block's report."""
    yield from (f"! {format_warning(each)}" for each in growth.warnings)
