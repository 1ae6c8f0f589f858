"""The data of stored blocks for export, with all corrections applied."""

from collections.abc import Iterator, Set
from contextlib import suppress
from dataclasses import replace
from datetime import date

from fieldcam.errors import CorruptResultError, InputError
from fieldcam.formats.reviewed import ReviewedCapture
from fieldcam.formats.spreadsheets.exports import ASSUMED, FATE_COLUMN, MATCHED_BY, SIZE_ORDER
from fieldcam.report.wide_table import TREE_COLUMNS, StatedDays, describe_tree, format_assumed
from fieldcam.season.queries.forecast import build_source, forecast_block, load_clusters
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.tables import (
    TABLES,
    Row,
    build_capture_row,
    build_correction_rows,
    build_detection_rows,
    build_fruitlet_rows,
    locate_row,
)
from fieldcam.types import Action, BlockRecord, FruitletRecord, Presence, Sighting
from fieldcam.types.fruitlet_lists import FruitletList

FRUITLET_COLUMNS = (
    "block", "orchard", "variety", "season", "tree", "cluster", "date", "view", "taken_at",
    "decision", "answer", "verdict", "reasons", "tag_expected", "tag_read", "notes",
    "fruitlet", "detection", "in_target", "is_struck",
    "diameter_mm", "sd_mm", "measured_by",
    "flags", "visible_fraction", "score", "range_mm",
    "x_px", "y_px", "method", "stereo", "software_version", "simulated",
    "capture", "result", "left_file", "right_file",
    "state", "scan_diameter_mm", "scan_sd_mm", "treatment", "replicate",
)  # fmt: skip
"""The columns of the table with one row per detection, and per fruitlet that no view shows."""
CAPTURE_COLUMNS, CORRECTION_COLUMNS = (
    tuple("cluster" if name == "tag" else name for name in TABLES[table] if name != "block_id")
    for table in ("captures", "corrections")
)
"""The columns of the SQL tables, under the name that caliper tables give to a tag."""
FATE_COLUMNS = (
    *(name for name in TABLES["fruitlets"] if name != "block_id"),
    *(FATE_COLUMN, ASSUMED, MATCHED_BY, *TREE_COLUMNS),
)


def load_measurements(season: StoredSeason) -> tuple[BlockRecord, StatedDays]:
    """Return the measurements from which all of a block's treatments are forecast."""
    whole = build_source(season, load_clusters(season)).record
    fruitlets: list[FruitletRecord] = []
    stated: dict[tuple[int, str], Set[date]] = {}
    for treatment in (group.treatment for group in season.groups):
        source = build_source(season, load_clusters(season, treatment=treatment), treatment)
        fruitlets += source.read().block.fruitlets
        if source.listed and not source.assumptions.answers:
            stated |= {(k.tag_id, k.fruitlet): k.sightings.keys() for k in source.record.fruitlets}
            # The forecast asks whether a cluster without any entry was skipped or has no fruit.
            for tag_id in sorted(source.listed.difference(*source.record.visited.values())):
                unseen = dict.fromkeys(whole.visits[:1], Sighting(Presence.NOT_SEEN))
                if not any(k.tag_id == tag_id for k in source.record.fruitlets):
                    fruitlets.append(FruitletRecord(tag_id, "1", unseen))
                    stated[tag_id, "1"] = set()
    return replace(whole, fruitlets=tuple(fruitlets)), stated


def iter_fate_rows(season: StoredSeason) -> Iterator[Row]:
    """Yield the rows of the SQL table `fruitlets`, with each fruitlet's latest predicted fate.

    They also get what else a forecast needs, including the clusters of an imported table that were
    listed without being measured.
    """
    fates = {}
    for group in season.groups:
        with suppress(InputError):  # Without a forecast, the fates are unknown.
            for predicted in forecast_block(season, group=group).fruitlets:
                fruitlet = predicted.fruitlet
                fates[fruitlet.tag_id, fruitlet.fruitlet] = predicted.state.value
    record, stated = load_measurements(season)
    rows = [row for tag_id in season.clusters for row in build_fruitlet_rows(season, tag_id)]
    for row in (*rows, *_iter_unmeasured_rows(season, record, stated)):
        tag_id, fruit, day = int(str(row["tag"])), str(row["fruit"]), str(row["date"])
        row |= describe_tree(record.get_tree(tag_id))
        row[FATE_COLUMN] = fates.get((tag_id, str(row.get("found_as") or fruit)))
        row[ASSUMED] = format_assumed(stated, tag_id, fruit, date.fromisoformat(day)) or None
        row[MATCHED_BY] = None if record.is_numbered else SIZE_ORDER
        yield {name: row.get(name) for name in FATE_COLUMNS}


def _iter_unmeasured_rows(
    season: StoredSeason, record: BlockRecord, stated: StatedDays
) -> Iterator[Row]:
    """Yield the rows of the imported clusters that have no list, and would seem to be blank."""
    for fruitlet in record.fruitlets:
        tag_id = fruitlet.tag_id
        for day, seen in fruitlet.seen_on if (tag_id, fruitlet.fruitlet) in stated else ():
            if seen.diameter_mm is None and day not in season.load_lists(tag_id).by_day:
                labels = {"cluster": record.get_cluster(tag_id), "fruit": fruitlet.fruitlet}
                yield locate_row(season, day, tag_id) | labels | {"state": seen.presence.value}


def iter_fruitlet_rows(season: StoredSeason) -> Iterator[Row]:
    """Yield an export row for each detection, and for each capture or fruitlet without one.

    A capture whose result is unreadable has one row, like a capture without a result.
    """
    for tag_id in (*season.clusters, None):
        scans = [] if tag_id is None else list(build_fruitlet_rows(season, tag_id))
        scan_cells = {(row["date"], row["number"]): _to_scan_cells(row) for row in scans}
        captures = (capture for capture in season.captures.values() if capture.tag_id == tag_id)
        for capture in sorted(captures, key=lambda capture: capture.day):
            cells = build_capture_row(season, capture) | {"cluster": tag_id}
            numbered = season.load_list(tag_id, capture.day)
            rows: list[Row] = []
            with suppress(CorruptResultError):
                if capture.result:
                    rows += build_detection_rows(season, capture, numbered)
            instrument = "phone" if capture.taken.is_phone else "camera"
            for row in rows:
                identity = {"fruitlet": row["number"], "in_target": row["number"] is not None}
                of_scan = scan_cells.get((row["date"], row["number"]), {})
                source = {"measured_by": row["diameter_mm"] and instrument}
                yield cells | row | identity | of_scan | source
            if not rows:
                yield cells
        if tag_id is not None:
            yield from _iter_rows_without_view(season, tag_id, scans)


def _iter_rows_without_view(season: StoredSeason, tag_id: int, scans: list[Row]) -> Iterator[Row]:
    """Yield a row for each visit on which no view shows a fruitlet, until it has fallen."""
    lists = season.load_lists(tag_id).by_day.values()
    for fruitlet, row in zip(
        (row for fruitlet_list in lists for row in fruitlet_list.fruitlets), scans, strict=True
    ):
        if fruitlet.is_listed and not fruitlet.refs:
            identity = {"fruitlet": fruitlet.number, "in_target": True}
            yield row | _to_scan_cells(row) | identity | {"decision": Action.ACCEPT}


def _to_scan_cells(row: Row) -> Row:
    """Return the columns that a fruitlet has from all views of a measured scan."""
    sizes = {name: row[name] for name in ("diameter_mm", "sd_mm")}
    scan = {f"scan_{k}": round(mm, 3) if isinstance(mm, float) else None for k, mm in sizes.items()}
    return {name: row[name] for name in ("state", "answer")} | scan


def iter_capture_rows(season: StoredSeason) -> Iterator[Row]:
    """Yield a row for each capture, by day, including rejected and unanalyzed ones."""
    for capture in (capture for visit in season.visits.values() for capture in visit.captures):
        yield build_capture_row(season, capture) | {"cluster": capture.tag_id}


def iter_correction_rows(season: StoredSeason) -> Iterator[Row]:
    """Yield a row for each decision, correction and note that was not undone."""
    return (row | {"cluster": row["tag"]} for row in build_correction_rows(season))


def list_accepted_captures(season: StoredSeason) -> list[Capture]:
    """Return the views from which a block's measured and bare scans are made, by day."""
    lists = (season.load_lists(tag_id).by_day.values() for tag_id in season.clusters)
    used = {key for cluster_lists in lists for listed in cluster_lists for key in listed.used}
    captures = (capture for visit in season.visits.values() for capture in visit.captures)
    return [capture for capture in captures if capture.id in used]


def load_reviewed_capture(season: StoredSeason, capture: Capture) -> ReviewedCapture:
    """Load an accepted capture with the operator's corrections, or raise CorruptResultError."""
    view = season.load_view(capture)
    fruitlet_list = season.load_list(capture.tag_id, capture.day)
    numbers = {
        ref.detection: n for ref, n in fruitlet_list.numbers.items() if ref.view == capture.id
    }
    detections = tuple(
        replace(fruitlet, in_target=fruitlet.id in numbers) for fruitlet in view.fruitlets
    )
    without_mask = len(
        _list_possible_fruitlets(season, capture, fruitlet_list) - set(numbers.values())
    )
    result = replace(view.result, fruitlets=detections)
    return ReviewedCapture(
        capture.id,
        capture.day,
        capture.tag_id,
        capture.taken.view,
        capture.taken.exposure,
        result,
        numbers,
        without_mask,
    )


def _list_possible_fruitlets(
    season: StoredSeason, capture: Capture, fruitlet_list: FruitletList
) -> set[int]:
    """Return the numbers of the fruitlets that may have been on the tree when a photo was taken.

    That includes those first seen on a later visit, because no fruitlet appears after bloom.
    """
    rows = (row for row in fruitlet_list.fruitlets if row.found_as is None)
    numbers = {row.number for row in rows if row.presence is not Presence.FALLEN}
    lists = {} if capture.tag_id is None else season.load_lists(capture.tag_id).by_day
    for day, later in lists.items():
        if day > capture.day:
            renumbered = {row.found_as for row in later.fruitlets}
            numbers |= {row.number for row in later.fruitlets if row.before is None} - renumbered
    return numbers
