"""The CSV of `fieldcam export wide`, which `fieldcam.formats.spreadsheets` reads back."""

from collections.abc import Callable, Iterator
from datetime import date
from functools import partial
from math import floor

from fieldcam.formats.output import format_csv
from fieldcam.formats.spreadsheets.instruments import MEASURED_BY
from fieldcam.formats.spreadsheets.layouts import CERTAINTY, DIAM, FLAGS_COLUMN, INSTRUMENT, STATE
from fieldcam.growth.rates import find_flagged_sizes, is_uncertain_match
from fieldcam.growth.visits import group_visits
from fieldcam.report.growth_warnings import format_flag
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting

Cell = Callable[[FruitletRecord], str]


def format_wide_table(record: BlockRecord) -> str:
    """Format a block as CSV `tree,cluster,fruit,diam.<date>...`, one row per fruitlet.

    `state.<date>` columns are added unless every empty cell means fallen. A cluster without fruit
    has one fallen fruitlet. `measured_by` marks camera sizes, with a column for each date if the
    instruments differ. `sure.<date>` holds the confidence of uncertain matches, and `flags`
    describes those and any implausible growth. Sizes are rounded to 0.01 mm.
    """
    tags = {tag for tags in record.visited.values() for tag in tags}
    fallen = Sighting(Presence.FALLEN)
    empty = (
        FruitletRecord(
            tag, "1", {day: fallen for day in record.visits if tag in record.visited[day]}
        )
        for tag in sorted(tags - {fruitlet.tag_id for fruitlet in record.fruitlets})
    )
    columns = dict(_wide_columns(record))
    rows = (
        [cell(fruitlet) for cell in columns.values()] for fruitlet in (*record.fruitlets, *empty)
    )
    return format_csv([list(columns), *rows])


def _wide_columns(record: BlockRecord) -> Iterator[tuple[str, Cell]]:
    """Yield each exported column's heading and the function that formats a fruitlet's cell."""
    if any(tree.treatment for tree in record.trees.values()):
        # An empty cell would be read as the treatment above it.
        yield "treatment", lambda fruitlet: record.get_tree(fruitlet.tag_id).treatment or "none"
    if any(tree.replicate for tree in record.trees.values()):
        yield "replicate", lambda fruitlet: record.get_tree(fruitlet.tag_id).replicate
    yield "tree", lambda fruitlet: record.get_tree(fruitlet.tag_id).name
    yield "cluster", lambda fruitlet: str(record.get_cluster(fruitlet.tag_id))
    yield "fruit", lambda fruitlet: fruitlet.fruitlet
    for day in record.visits:
        yield f"{DIAM}{day}", partial(_format_size, day)
    if _needs_states(record):
        for day in record.visits:
            yield f"{STATE}{day}", partial(_format_state, day)
    for day in record.visits:
        if any(_format_confidence(day, fruitlet) for fruitlet in record.fruitlets):
            yield f"{CERTAINTY}{day}", partial(_format_confidence, day)
    sightings = (seen for fruitlet in record.fruitlets for seen in fruitlet.sightings.values())
    if any(seen.source not in (None, record.source) for seen in sightings):
        for day in record.visits:
            yield f"{INSTRUMENT}{day}", partial(_format_instrument, record, day)
    elif record.source.is_camera:
        yield MEASURED_BY, lambda fruitlet: record.source
    if any(_format_flags(record, fruitlet) for fruitlet in record.fruitlets):
        yield FLAGS_COLUMN, partial(_format_flags, record)


def _format_size(day: date, fruitlet: FruitletRecord) -> str:
    seen = fruitlet.sightings.get(day)
    return "" if seen is None or seen.diameter_mm is None else f"{seen.diameter_mm:.2f}"


def _format_state(day: date, fruitlet: FruitletRecord) -> str:
    seen = fruitlet.sightings.get(day)
    return "" if seen is None else str(seen.presence)


def _format_instrument(record: BlockRecord, day: date, fruitlet: FruitletRecord) -> str:
    seen = fruitlet.sightings.get(day)
    return (seen and seen.source) or record.source


def _format_confidence(day: date, fruitlet: FruitletRecord) -> str:
    """Format an uncertain match's confidence, rounding down so that it stays uncertain."""
    seen = fruitlet.sightings.get(day)
    if seen is None or not is_uncertain_match(seen):
        return ""
    return f"{floor(100 * seen.confidence) / 100:.2f}"


def _format_flags(record: BlockRecord, fruitlet: FruitletRecord) -> str:
    return ", ".join(map(format_flag, find_flagged_sizes(fruitlet, record.visits, record.source)))


def _needs_states(record: BlockRecord) -> bool:
    """Return whether a cluster has no fruitlets, or a size is missing before a fruitlet fell."""
    visits = group_visits(record)
    tags = {fruitlet.tag_id for fruitlet in record.fruitlets}
    for fruitlet in record.fruitlets:
        states = [seen and seen[1].presence for seen in (v.sighting(fruitlet) for v in visits)]
        if (
            next((s for s in states if s is not Presence.SIZED), Presence.FALLEN)
            is not Presence.FALLEN
        ):
            return True
    return any(visit.clusters - tags for visit in visits)
