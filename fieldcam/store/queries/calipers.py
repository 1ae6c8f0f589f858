"""What calipers measured, and which fruitlets of the pictures they measured."""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date
from typing import Any

from sqlite_utils import Database

from fieldcam.growth.size_rule import SizeRule
from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.store.rows.row import from_columns
from fieldcam.values import EntryId


@dataclass(frozen=True, slots=True)
class NamedFruitlet:
    """A fruitlet in a capture's current result that has been given a name."""

    tag_id: int
    day: date
    capture: EntryId
    result: EntryId
    fruitlet: int
    fruit: str
    diameter_mm: float | None
    """The camera's measurement, or None if the fruitlet was detected but not sized."""
    sd_mm: float | None = None
    """The standard deviation of the diameter, or None if unknown."""


@dataclass(frozen=True, slots=True)
class PairedMeasurement:
    """The caliper and camera diameters of one fruit on one day."""

    tag_id: int
    day: date
    fruit: str
    calipers_mm: float
    camera_mm: float


def list_caliper_sizes(database: Database, block: EntryId) -> tuple[CaliperSize, ...]:
    """Return the current caliper size of each fruit and day, ordered by cluster and day."""
    sql = "SELECT * FROM current_caliper_size WHERE block = ? ORDER BY tag_id, day, fruit"
    return fetch_as(database, CaliperSize, sql, block)


def get_entered_sizes(database: Database, visit: EntryId, day: date) -> dict[EntryId, CaliperSize]:
    """Return the sizes entered for a visit's clusters under this date, by row ID."""
    found = fetch_rows(
        database,
        "SELECT size.* FROM current_caliper_size AS size JOIN visit ON visit.block = size.block"
        " WHERE visit.id = ? AND size.day = ? AND size.source IS NULL"
        " AND size.tag_id IN (SELECT tag_id FROM current_capture WHERE visit = visit.id)",
        visit,
        day.isoformat(),
    )
    return {row["id"]: from_columns(CaliperSize, row) for row in found}


def list_named_fruitlets(database: Database, block: EntryId) -> tuple[NamedFruitlet, ...]:
    """Return the named fruitlets of accepted or undecided captures, by cluster and day.

    Detections marked as not being fruitlets are excluded.
    """
    found = fetch_rows(
        database,
        "SELECT capture.tag_id, visit.day, capture.id AS capture, result.id AS result,"
        " own.fruitlet, own.fruit, result.sizes FROM current_fruitlet_name AS own"
        " JOIN result ON result.id = own.result"
        " JOIN current_capture AS capture ON capture.id = result.capture"
        " AND capture.result = result.id"
        " JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.tag_id IS NOT NULL"
        " AND coalesce(capture.action, 'accept') = 'accept'"
        " AND NOT EXISTS (SELECT 1 FROM current_fruitlet_mark AS mark"
        " WHERE mark.result = result.id AND mark.fruitlet = own.fruitlet"
        " AND mark.mark = 'not_a_fruitlet')"
        " ORDER BY capture.tag_id, visit.day, capture.logical_time, own.fruit",
        block,
    )
    return tuple(_to_named_fruitlet(row) for row in found)


def get_fruit_names(database: Database, result_id: EntryId) -> dict[int, str]:
    """Return the names of a result's fruitlets by fruitlet ID."""
    sql = "SELECT fruitlet, fruit FROM current_fruitlet_name WHERE result = ?"
    return {row["fruitlet"]: row["fruit"] for row in fetch_rows(database, sql, result_id)}


def pair_measurements(
    sizes: Iterable[CaliperSize], named: Iterable[NamedFruitlet]
) -> tuple[PairedMeasurement, ...]:
    """Pair caliper and camera sizes by name, using the more precise of several views."""
    camera: dict[tuple[int, date, str], list[NamedFruitlet]] = {}
    for seen in named:
        camera.setdefault((seen.tag_id, seen.day, seen.fruit), []).append(seen)
    found = []
    for size in sizes:
        views = camera.get((size.tag_id, size.day, size.fruit), [])
        best = SizeRule.BETTER_KNOWN.choose(views)
        if best is not None and best.diameter_mm is not None:
            both = size.diameter_mm, best.diameter_mm
            found.append(PairedMeasurement(size.tag_id, size.day, size.fruit, *both))
    return tuple(found)


def _to_named_fruitlet(row: dict[str, Any]) -> NamedFruitlet:
    sizes = {size["id"]: size for size in json.loads(row["sizes"])}
    size = sizes.get(row["fruitlet"], {})
    known = {"diameter_mm": size.get("diameter_mm"), "sd_mm": size.get("sd_mm")}
    return from_columns(NamedFruitlet, {**row, **known})
