"""The plain tables that researchers query. They are derived from the journal, and can be dropped.

`docs/reference/python-api.md` describes them. The CSV exports are made of the same rows.
"""

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import date
from pathlib import Path

import msgspec
from sqlite_utils import Database

from fieldcam.errors import CorruptResultError, FieldcamError
from fieldcam.formats.output import round_optional
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Block, Capture, Visit
from fieldcam.storage.store.overviews import save_overview
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.stamps import compute_stamp, hash_with_code
from fieldcam.storage.store.store import Store, open_store
from fieldcam.types import Action, DataKind, DetectionRef
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.serialization import dump_json

LIST_SEPARATOR = "; "
"""The separator between several values in one cell."""

Row = dict[str, object]


def _declare(**columns: type) -> dict[str, type]:
    block = {"block": str, "orchard": str, "variety": str, "season": int, "date": str}
    trial = {"treatment": str, "replicate": str} if "tree" in columns else {}
    return block | columns | trial | {"block_id": str}


TABLES = {
    "fruitlets": _declare(
        tree=str, tag=int, number=int, state=str, diameter_mm=float, sd_mm=float,
        rate_mm_per_day=float, measured_by=str,
        match_confidence=float, found_as=int, answer=str, cluster=int, fruit=str,
        is_checked=bool,
    ),
    "detections": _declare(
        tree=str, tag=int, view=int, number=int, diameter_mm=float, sd_mm=float, is_struck=bool,
        flags=str, visible_fraction=float, score=float, range_mm=float, x_px=float, y_px=float,
        detection=int, capture=str,
    ),
    "captures": _declare(
        tree=str, tag=int, view=int, taken_at=str, operator=str, verdict=str, reasons=str,
        decision=str, notes=str, tag_expected=int, tag_read=int, failure=str, retake_of=str,
        method=str, stereo=str, software_version=str, duration_ms=float, pixel_format=str,
        left_serial=str, right_serial=str, left_timestamp_ns=int, right_timestamp_ns=int,
        trigger_ordinal=int, simulated=bool, source=str, calibration=str, left_file=str,
        right_file=str, result=str, capture=str,
    ),
    "visits": _declare(clusters=int, captures=int, calipered=int),
    "corrections": _declare(
        tree=str, tag=int, at=str, operator=str, reason=str, kind=str, text=str, capture=str
    ),
}  # fmt: skip
"""The columns of each table. `block_id` tells apart blocks that have the same name."""
_FORGET_STAMPS = "DELETE FROM progress WHERE name NOT IN ('log_bytes', 'cut_after')"
"""The other rows of that table are the journal's."""
_LISTS = {"block_id": str, "tag": int, "rows_key": str}
"""For each cluster, a hash of what its rows were made from."""
_PER_CLUSTER = ("fruitlets", "detections", "captures", "lists")


def build_fruitlet_rows(season: StoredSeason, tag_id: int) -> Iterator[Row]:
    """Yield a row for each fruitlet of a cluster on each visit whose scan is measured or bare."""
    names = season.get_fruit_names(tag_id)
    for day, scan_list in season.load_lists(tag_id).by_day.items():
        for row in scan_list.fruitlets:
            yield locate_row(season, day, tag_id) | {
                "number": row.number,
                "state": row.presence.value,
                "diameter_mm": row.diameter_mm,
                "sd_mm": row.sd_mm,
                "rate_mm_per_day": row.rate_mm_per_day,
                "measured_by": row.source and row.source.value,
                "match_confidence": row.confidence if row.before and row.refs else None,
                "found_as": row.found_as,
                "answer": row.answer and row.answer.value,
                "cluster": season.cluster_of.get(tag_id, tag_id),
                "fruit": names.get(row.number, str(row.number)),
                "is_checked": scan_list.is_confirmed,
            }


def build_detection_rows(
    season: StoredSeason, capture: Capture, listed: FruitletList
) -> Iterator[Row]:
    """Yield a row for each fruit in an analyzed capture, numbered as in its scan's list.

    Raises:
        CorruptResultError: If the result is unreadable.
    """
    view = season.load_view(capture)
    numbers = listed.numbers
    for fruitlet in view.result.fruitlets:
        yield locate_row(season, capture.day, capture.tag_id) | {
            "view": capture.taken.view,
            "number": numbers.get(DetectionRef(capture.id, fruitlet.id)),
            "diameter_mm": round_optional(fruitlet.diameter_mm, 3),
            "sd_mm": round_optional(fruitlet.sd_mm, 3),
            "is_struck": fruitlet.id in view.struck_out,
            "flags": LIST_SEPARATOR.join(fruitlet.flags),
            "visible_fraction": round_optional(fruitlet.visible_fraction, 3),
            "score": round_optional(fruitlet.score, 3),
            "range_mm": round_optional(fruitlet.range_mm, 1),
            "x_px": round_optional(fruitlet.center_px[0], 1),
            "y_px": round_optional(fruitlet.center_px[1], 1),
            "detection": fruitlet.id,
            "capture": capture.id,
        }


def build_capture_row(season: StoredSeason, capture: Capture) -> Row:
    """Return a capture's row. The columns that are unknown are left out."""
    taken = capture.taken
    result = capture.result
    row: Row = locate_row(season, capture.day, capture.tag_id) | msgspec.to_builtins(taken.exposure)
    row |= {
        "view": taken.view,
        "taken_at": taken.exposure.taken_at.isoformat(),
        "operator": capture.entry.operator or None,
        "decision": _describe_use(season, capture),
        "notes": LIST_SEPARATOR.join(event.text for event in capture.facts.all(events.PhotoNoted)),
        "tag_expected": taken.tag_expected,
        "failure": capture.failure or None,
        "retake_of": taken.retake_of,
        "source": taken.source,
        "calibration": capture.calibration and capture.calibration.name,
        "left_file": taken.left.name,
        "right_file": taken.right.name,
        "capture": capture.id,
    }
    if result is not None:
        row |= {"verdict": result.status.value, "reasons": LIST_SEPARATOR.join(result.reasons)}
        row |= {"tag_read": result.tag_read, "method": result.method, "stereo": result.stereo}
        row |= {"software_version": result.software_version, "duration_ms": result.duration_ms}
        row["result"] = result.file.name
    return row


def _describe_use(season: StoredSeason, capture: Capture) -> str | None:
    """Return whether a capture is used, or None while that or its scan's outcome is unknown."""
    if capture.is_discarded:
        return Action.RETAKE.value
    if capture.tag_id is None or capture.result is None:
        return None
    if (listed := season.load_lists(capture.tag_id).by_day.get(capture.day)) is None:
        return None
    return Action.ACCEPT.value if capture.id in listed.used else Action.RETAKE.value


def build_correction_rows(season: StoredSeason) -> Iterator[Row]:
    """Yield a row for each statement by an operator that was not undone, oldest first."""
    for correction in season.iter_corrections():
        event = correction.statement.event
        entry = correction.statement.entry
        yield locate_row(season, correction.day, correction.tag_id) | {
            "at": entry.moment.at.isoformat(),
            "operator": entry.operator or None,
            "reason": entry.reason or None,
            "kind": type(event).__name__,
            "text": event.describe(),
            "capture": correction.capture,
        }


def _build_visit_row(season: StoredSeason, visit: Visit) -> Row:
    row = locate_row(season, visit.day, None)
    del row["tree"], row["tag"], row["treatment"], row["replicate"]
    return row | {
        "clusters": season.count_known_scans(visit.day),
        "captures": len(visit.captures),
        "calipered": visit.calipered,
    }


def locate_row(season: StoredSeason, day: date, tag_id: int | None) -> Row:
    """Return the columns that say which block, day, tree and tag a row is about."""
    block = season.block
    tree = season.get_tree(None if tag_id is None else season.tree_of.get(tag_id))
    return {
        "block": block.name,
        "orchard": block.orchard,
        "variety": block.variety,
        "season": block.season or None,
        "date": day.isoformat(),
        "tree": tree.name or None,
        "treatment": tree.treatment or None,
        "replicate": tree.replicate or None,
        "tag": tag_id,
        "block_id": block.id,
    }


def update_tables(
    store: Store, only: str | None = None, is_canceled: Callable[[], bool] = bool
) -> None:
    """Bring the tables up to date, for all blocks or `only` the one with this ID.

    Any list that the journal lacks is stored first. Only the clusters whose events have changed are
    written again. Each is one transaction, so the work can be interrupted, or canceled between two
    clusters. If the block gets a new entry meanwhile, the work continues from the new season.
    """
    blocks = store.load_catalog().blocks
    store.transact(_prepare, store.database, [block.id for block in blocks])
    done = {row["name"]: row["value"] for row in store.journal.query("SELECT * FROM progress")}
    for block in blocks:
        if only not in (None, *block.members):
            continue
        tried = done.get(block.id)
        if compute_stamp(store, block) != tried:
            store.save_lists(store.load_season(block.id), is_canceled=is_canceled)
        while (stamp := compute_stamp(store, block)) != tried and not is_canceled():
            _update_block(store, block, stamp, is_canceled)
            tried = stamp


def update_tables_at_once(store: Store) -> None:
    """Bring the tables up to date after an import, without two disk syncs for each cluster."""
    blocks = store.load_catalog().blocks
    store.transact(_prepare, store.database, [block.id for block in blocks])
    done = {row["name"]: row["value"] for row in store.journal.query("SELECT * FROM progress")}
    for block in blocks:
        if compute_stamp(store, block) != done.get(block.id):
            store.transact(store.save_lists, store.load_season(block.id))
            store.transact(_update_block, store, block, compute_stamp(store, block), bool)


def _prepare(database: Database, blocks: list[str]) -> None:
    """Create the tables again if one is missing or outdated, and drop the rows of merged blocks."""
    wanted = TABLES | {"lists": _LISTS}
    if any(list(database[name].columns_dict) != list(wanted[name]) for name in wanted):
        database.execute(_FORGET_STAMPS)
        for name, columns in wanted.items():
            table = database.create_table(name, columns, replace=True)
            table.create_index(["block_id", "tag"] if "tag" in columns else ["block_id"])
    written = database.execute("SELECT block_id FROM lists UNION SELECT block_id FROM visits")
    for (gone,) in [row for row in written if row[0] not in blocks]:
        database.execute("DELETE FROM progress WHERE name = ?", [gone])
        for name in wanted:
            database.table(name).delete_where("block_id = ?", [gone])


def _update_block(store: Store, listed: Block, stamp: str, is_canceled: Callable[[], bool]) -> None:
    """Write a block's changed rows, unless or until its `stamp` is outdated."""
    season = store.load_season(listed.id)
    block = season.block.id
    is_complete = True

    def write_cluster(tag_id: int | None, rows: Mapping[str, list[Row]]) -> bool:
        # Another thread or process may have written newer rows since this season was loaded.
        if compute_stamp(store, listed) != stamp:
            return False
        _replace(store.database, rows, "block_id = ? AND tag IS ?", block, tag_id)
        return True

    sql = "SELECT tag, rows_key FROM lists WHERE block_id = ?"
    written = {row["tag"]: row["rows_key"] for row in store.journal.query(sql, block)}
    captures: dict[int | None, list[Capture]] = {tag: [] for tag in (*written, *season.clusters)}
    for capture in season.captures.values():
        captures.setdefault(capture.tag_id, []).append(capture)
    for tag_id, tag_captures in captures.items():
        if is_canceled():
            return
        if written.get(tag_id) != (key := _compute_rows_key(season, tag_id, tag_captures)):
            rows, is_readable = _build_cluster_rows(season, tag_id, tag_captures, key)
            if not store.transact(write_cluster, tag_id, rows):
                return
            is_complete &= is_readable
    corrections = list(build_correction_rows(season))
    visits = [_build_visit_row(season, visit) for visit in season.visits.values()]
    to_review = tuple(map(len, season.rank_for_review()))

    def finish() -> None:
        if compute_stamp(store, listed) != stamp:
            return
        rows = {"visits": visits, "corrections": corrections}
        _replace(store.database, rows, "block_id = ?", block)
        progress = stamp if is_complete else ""
        store.database.execute("REPLACE INTO progress VALUES (?, ?)", [block, progress])
        save_overview(store, season, stamp, to_review)

    store.transact(finish)


def _compute_rows_key(season: StoredSeason, tag_id: int | None, captures: list[Capture]) -> str:
    lists = None
    if tag_id is not None:
        place = locate_row(season, date.min, tag_id), season.cluster_of.get(tag_id)
        lists = (
            dump_json(season.load_lists(tag_id).stored),
            place,
            season.get_fruit_names(tag_id),
        )
    stated = [(c.day, [statement.entry.id for statement in c.facts.statements]) for c in captures]
    return hash_with_code(season.block, lists, stated)


def _build_cluster_rows(
    season: StoredSeason, tag_id: int | None, captures: list[Capture], key: str
) -> tuple[dict[str, list[Row]], bool]:
    """Return a cluster's rows by table, and whether all of its results could be read."""
    rows: dict[str, list[Row]] = {name: [] for name in _PER_CLUSTER}
    cached: Row = {"block_id": season.block.id, "tag": tag_id}
    lists = None if tag_id is None else season.load_lists(tag_id)
    is_readable = lists is None or not lists.unreadable
    for capture in captures:
        rows["captures"].append(build_capture_row(season, capture))
        listed = (lists.by_day.get(capture.day) if lists else None) or FruitletList()
        try:
            if capture.result:
                rows["detections"] += build_detection_rows(season, capture, listed)
        except CorruptResultError:
            is_readable = False
    if tag_id is not None and lists is not None:
        rows["fruitlets"] += build_fruitlet_rows(season, tag_id)
    rows["lists"].append(cached | {"rows_key": key * is_readable})
    return rows, is_readable


def _replace(
    database: Database, rows: Mapping[str, list[Row]], where: str, *values: object
) -> None:
    for name, new in rows.items():
        database.table(name).delete_where(where, values)
        columns = TABLES.get(name, _LISTS)
        database.table(name).insert_all({key: row.get(key) for key in columns} for row in new)


@contextmanager
def open_with_tables(path: Path, kind: DataKind | None = None) -> Iterator[Store]:
    """Open a data folder like `open_store`, and update its tables before closing it.

    If that fails, it is only logged, because nothing is lost and the next command tries again.
    """
    with open_store(path, kind) as store:
        yield store
        try:
            update_tables(store)
        except FieldcamError as error:
            logging.getLogger(__name__).warning("The SQL tables were not updated: %s", error)


def mark_tables_stale(store: Store) -> None:
    """Make the next update write every row again, in case another program has changed some."""

    def forget() -> None:
        _prepare(store.database, [block.id for block in store.load_catalog().blocks])
        store.database.execute(_FORGET_STAMPS)
        store.database.execute("UPDATE lists SET rows_key = ''")

    store.transact(forget)
