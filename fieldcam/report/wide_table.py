"""The CSV of `fieldcam export wide`, which `fieldcam.io.calipers` reads back."""

from collections.abc import Callable, Iterator
from datetime import date
from functools import partial
from math import floor

from fieldcam.growth.rates import find_flagged_sizes, is_uncertain_match
from fieldcam.io.calipers.layouts import CERTAINTY, DIAM, FLAGS_COLUMN, MEASURED_BY, STATE
from fieldcam.io.calipers.record import record_of_sizes
from fieldcam.io.output import format_csv
from fieldcam.report.growth_warnings import format_flag
from fieldcam.types import BlockRecord, FruitletRecord, Presence, SizeSource

Cell = Callable[[FruitletRecord], str]


def format_wide_table(record: BlockRecord) -> str:
    """Format a block as CSV `tree,cluster,fruit,diam.<date>...`, one row per fruitlet.

    `state.<date>` columns are added if empty cells would be ambiguous, such as for a fruitlet that
    the camera could not see. `measured_by` marks camera sizes. `sure.<date>` holds the confidence
    of uncertain matches, and `flags` describes those and any implausible growth. Sizes are rounded
    to 0.01 mm.
    """
    columns = dict(_wide_columns(record))
    rows = ([cell(each) for cell in columns.values()] for each in record.fruitlets)
    return format_csv([list(columns), *rows])


def _wide_columns(record: BlockRecord) -> Iterator[tuple[str, Cell]]:
    """Yield each exported column's heading and the function that formats a fruitlet's cell."""
    yield "tree", lambda each: record.tree_of.get(each.tag_id, "")
    yield "cluster", lambda each: str(each.tag_id)
    yield "fruit", lambda each: each.fruitlet
    for day in record.visits:
        yield f"{DIAM}{day}", partial(_format_size, day)
    if _needs_states(record):
        for day in record.visits:
            yield f"{STATE}{day}", partial(_format_state, day)
    for day in record.visits:
        if any(_format_confidence(day, each) for each in record.fruitlets):
            yield f"{CERTAINTY}{day}", partial(_format_confidence, day)
    if record.source is SizeSource.CAMERA:
        yield MEASURED_BY, lambda each: record.source
    if any(_format_flags(record, each) for each in record.fruitlets):
        yield FLAGS_COLUMN, partial(_format_flags, record)


def _format_size(day: date, fruitlet: FruitletRecord) -> str:
    """Format a fruitlet's diameter in mm on `day`, or return "" if it has none."""
    seen = fruitlet.sightings.get(day)
    return "" if seen is None or seen.diameter_mm is None else f"{seen.diameter_mm:.2f}"


def _format_state(day: date, fruitlet: FruitletRecord) -> str:
    """Format a fruitlet's presence state on `day`, or return "" if it has no sighting."""
    seen = fruitlet.sightings.get(day)
    return "" if seen is None else str(seen.presence)


def _format_confidence(day: date, fruitlet: FruitletRecord) -> str:
    """Format an uncertain match's confidence, rounding down so that it stays uncertain."""
    seen = fruitlet.sightings.get(day)
    if seen is None or not is_uncertain_match(seen):
        return ""
    return f"{floor(100 * seen.confidence) / 100:.2f}"


def _format_flags(record: BlockRecord, fruitlet: FruitletRecord) -> str:
    """List a fruitlet's uncertain matches and implausible sizes as comma-separated notes."""
    return ", ".join(map(format_flag, find_flagged_sizes(fruitlet, record.visits, record.source)))


def _needs_states(record: BlockRecord) -> bool:
    """Return whether fallen or unseen fruitlets cannot be inferred from sizes and blank cells."""
    sizes = {
        (each.tag_id, each.fruitlet): {
            day: seen.diameter_mm
            for day, seen in each.sightings.items()
            if seen.diameter_mm is not None
        }
        for each in record.fruitlets
    }
    assumed = record_of_sizes(record.name, sizes, record.tree_of)
    return _presences(assumed) != _presences(record)


def _presences(record: BlockRecord) -> dict[tuple[int, str], dict[date, Presence]]:
    """Return each fruitlet's presence state by day, keyed by (tag, fruitlet name)."""
    return {
        (each.tag_id, each.fruitlet): {day: seen.presence for day, seen in each.sightings.items()}
        for each in record.fruitlets
    }
