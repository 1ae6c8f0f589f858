"""The CSV of `fieldcam export wide`, which `fieldcam.formats.spreadsheets` reads back."""

from collections.abc import Callable, Iterator, Mapping, Set
from datetime import date
from functools import partial
from math import floor

from fieldcam.formats.output import format_csv
from fieldcam.formats.spreadsheets.exports import (
    ASSUMED,
    CERTAINTY,
    DIAM,
    FLAGS_COLUMN,
    INSTRUMENT,
    MATCHED_BY,
    NO,
    SIZE_ORDER,
    STATE,
    YES,
)
from fieldcam.formats.spreadsheets.instruments import MEASURED_BY
from fieldcam.growth.rates import find_flagged_sizes, is_uncertain_match
from fieldcam.growth.visits import group_visits
from fieldcam.report.growth_warnings import format_flag
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Setting, Sighting, Tree

Cell = Callable[[FruitletRecord], str]
StatedDays = Mapping[tuple[int, str], Set[date]]
"""The days that were not blank in an imported table, by the tag and the name of its fruitlets."""
_SETTING_COLUMNS = {
    "bloom_count": Setting.BLOOM_CLUSTERS_PER_TREE,
    "trunk_girth_mm": Setting.TRUNK_GIRTH_MM,
}
TREE_COLUMNS = "plot", *_SETTING_COLUMNS


def format_wide_table(record: BlockRecord, stated: StatedDays | None = None) -> str:
    """Format a block as CSV `tree,cluster,fruit,diam.<date>...`, one row per fruitlet.

    `state.<date>` columns are added unless every empty cell means fallen. A cluster without fruit
    has one fallen fruitlet. `measured_by` marks camera sizes, with a column for each date if the
    instruments differ. `sure.<date>` holds the confidence of uncertain matches, and `flags`
    describes those and any implausible growth. `assumed.<date>` marks the states that are not
    `stated`. Sizes are rounded to 0.01 mm.
    """
    tags = {tag for tags in record.visited.values() for tag in tags}
    fallen = Sighting(Presence.FALLEN)
    empty = (
        FruitletRecord(
            tag, "1", {day: fallen for day in record.visits if tag in record.visited[day]}
        )
        for tag in sorted(tags - {fruitlet.tag_id for fruitlet in record.fruitlets})
    )
    columns = dict(_wide_columns(record, stated or {}))
    rows = (
        [cell(fruitlet) for cell in columns.values()] for fruitlet in (*record.fruitlets, *empty)
    )
    return format_csv([list(columns), *rows])


def describe_tree(tree: Tree) -> dict[str, str | float | None]:
    """Return a tree's value in each of the `TREE_COLUMNS`, or None if it is unknown."""
    settings = {name: tree.settings.get(setting) for name, setting in _SETTING_COLUMNS.items()}
    return {"plot": tree.plot or None, **settings}


def format_assumed(stated: StatedDays, tag_id: int, fruit: str, day: date) -> str:
    """Say whether a state stands for a blank cell, or return "" if it is not from a table."""
    if (days := stated.get((tag_id, fruit))) is None:
        return ""
    return NO if day in days else YES


def _wide_columns(record: BlockRecord, stated: StatedDays) -> Iterator[tuple[str, Cell]]:
    """Yield each exported column's heading and the function that formats a fruitlet's cell."""
    if any(tree.treatment for tree in record.trees.values()):
        # An empty cell would be read as the treatment above it.
        yield "treatment", lambda fruitlet: record.get_tree(fruitlet.tag_id).treatment or "none"
    if any(tree.replicate for tree in record.trees.values()):
        yield "replicate", lambda fruitlet: record.get_tree(fruitlet.tag_id).replicate
    yield "tree", lambda fruitlet: record.get_tree(fruitlet.tag_id).name
    for name in TREE_COLUMNS:
        if any(describe_tree(tree)[name] for tree in record.trees.values()):
            yield name, partial(_format_tree, record, name)
    yield "cluster", lambda fruitlet: str(record.get_cluster(fruitlet.tag_id))
    yield "fruit", lambda fruitlet: fruitlet.fruitlet
    for day in record.visits:
        yield f"{DIAM}{day}", partial(_format_size, day)
    if _needs_states(record, bool(stated)):
        for day in record.visits:
            yield f"{STATE}{day}", partial(_format_state, day)
        for day in record.visits if stated else ():
            yield f"{ASSUMED}.{day}", partial(_format_assumed, stated, day)
    if not record.is_numbered:
        yield MATCHED_BY, lambda fruitlet: SIZE_ORDER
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


def _format_tree(record: BlockRecord, column: str, fruitlet: FruitletRecord) -> str:
    return str(describe_tree(record.get_tree(fruitlet.tag_id))[column] or "")


def _format_assumed(stated: StatedDays, day: date, fruitlet: FruitletRecord) -> str:
    is_listed = day in fruitlet.sightings
    return format_assumed(stated, fruitlet.tag_id, fruitlet.fruitlet, day) if is_listed else ""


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


def _needs_states(record: BlockRecord, is_imported: bool) -> bool:
    """Return whether empty cells alone could be read as anything but what the record has.

    A cluster that is entirely empty may seem skipped, and an import's blanks raise a question.
    """
    tags = {fruitlet.tag_id for fruitlet in record.fruitlets}
    visits = group_visits(record)
    for fruitlet in record.fruitlets:
        states = [seen and seen[1].presence for seen in (v.sighting(fruitlet) for v in visits)]
        missing = [state for state in states if state is not Presence.SIZED]
        if missing and (is_imported or missing[0] is not Presence.FALLEN):
            return True
    scans = ((tag, day) for day, visited in record.visited.items() for tag in visited)
    return any(tag not in tags or (tag, day) not in record.sized for tag, day in scans)
