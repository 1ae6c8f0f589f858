"""The text output of `fieldcam growth`: the recommendation first, then its figures."""

from collections.abc import Iterable, Iterator, Sequence

from fieldcam._util.text import format_count
from fieldcam.cli.console import format_table
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import ClusterInfluence
from fieldcam.report.growth_text import (
    basis_lines,
    figure_lines,
    format_recommendation,
    trend_lines,
    untagged_lines,
)
from fieldcam.report.growth_warnings import format_warnings


def format_growth(growth: GrowthReport, notes: Sequence[str]) -> Iterator[str]:
    """Format a growth report. `notes` lists the assumptions."""
    found = growth.forecast
    yield f"Block {found.block.name}, {found.start} to {found.end}"
    yield format_recommendation(growth.recommendation)
    yield from _add_periods(figure_lines(growth))
    yield from _add_periods(basis_lines(growth))
    if growth.days_since_spray is not None:
        since = format_count(growth.days_since_spray, "day")
        yield f"The visit on {found.end} was {since} after the last spray."
    yield from _format_section("Warnings", format_warnings(growth.warnings))
    if growth.untagged is not None:
        yield from _format_section("From sizes alone", format_warnings(growth.untagged.warnings))
    yield from _format_section("Assumptions", notes)
    yield from _format_section("Visit by visit", [*trend_lines(growth)])
    if not growth.clusters:
        return
    yield from ("", "Clusters, most influential first:")
    yield from format_table(
        [("tag", "tree", "first", "set", "drop", "fallen", "unsized", "influence")]
        + [_format_cluster(each) for each in growth.clusters],
        "><>>>>>>",
    )


def format_untagged_growth(growth: UntaggedReport, notes: Sequence[str]) -> Iterator[str]:
    """Format the report of an untagged block."""
    found = growth.forecast
    yield f"Block {growth.block}, {found.before.day} to {found.after.day}, without tags"
    yield format_recommendation(growth.recommendation)
    yield from _add_periods(figure_lines(growth))
    yield from _add_periods(untagged_lines(growth))
    yield from _format_section("Warnings", format_warnings(growth.warnings))
    yield from _format_section("Assumptions", notes)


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
