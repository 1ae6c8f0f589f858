"""The text output of `fieldcam growth`: the recommendation first, then its figures."""

from collections.abc import Iterable, Iterator, Sequence

from fieldcam.cli.console import table
from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.growth.influence import ClusterInfluence
from fieldcam.growth.outlook import Outlook
from fieldcam.report.growth_text import (
    basis_lines,
    figure_lines,
    format_recommendation,
    trend_lines,
    untagged_lines,
)
from fieldcam.words import number_of


def growth_lines(growth: Outlook, notes: Sequence[str]) -> Iterator[str]:
    """Format a growth report. `notes` lists the assumptions."""
    found = growth.found
    yield f"Block {found.block.name}, {found.start} to {found.end}"
    yield format_recommendation(growth.recommendation)
    yield from _sentences(figure_lines(growth))
    yield from _sentences(basis_lines(growth))
    if growth.days_since_spray is not None:
        since = number_of(growth.days_since_spray, "day")
        yield f"The visit on {found.end} was {since} after the last spray."
    yield from _listed("Warnings", [each.text for each in growth.warnings])
    if growth.by_sizes is not None:
        yield from _listed("From sizes alone", [each.text for each in growth.by_sizes.warnings])
    yield from _listed("Assumptions", notes)
    yield from _listed("Visit by visit", [*trend_lines(growth)])
    if not growth.clusters:
        return
    yield from ("", "Clusters, most influential first:")
    yield from table(
        [("tag", "tree", "first", "stay", "fall", "fallen", "unsized", "influence")]
        + [_cluster_row(each) for each in growth.clusters],
        "><>>>>>>",
    )


def untagged_growth_lines(growth: SizeOutlook, notes: Sequence[str]) -> Iterator[str]:
    """Format the report of an untagged block."""
    found = growth.found
    yield f"Block {growth.block}, {found.before.day} to {found.after.day}, without tags"
    yield format_recommendation(growth.recommendation)
    yield from _sentences(figure_lines(growth))
    yield from _sentences(untagged_lines(growth))
    yield from _listed("Warnings", [each.text for each in growth.warnings])
    yield from _listed("Assumptions", notes)


def _sentences(lines: Iterable[str]) -> Iterator[str]:
    yield from (f"{line}." for line in lines)


def _listed(heading: str, sentences: Sequence[str]) -> Iterator[str]:
    if sentences:
        yield from ("", f"{heading}:")
        yield from (f"  {sentence}" for sentence in sentences)


def _cluster_row(each: ClusterInfluence) -> tuple[str, ...]:
    counts = each.counts
    numbers = (counts.initial, counts.persist, counts.abscise, counts.fallen, counts.not_seen)
    return (
        str(each.tag_id),
        each.tree or "",
        *map(str, numbers),
        f"{each.influence_points:+.2f}",
    )
