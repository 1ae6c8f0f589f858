"""Everything needed to go on where a walk stopped, after a crash or a reboot."""

from dataclasses import dataclass
from datetime import date
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows, get_database_path
from fieldcam.store.objects import locate_capture
from fieldcam.store.queries.lookups import get_row
from fieldcam.store.queries.walks import find_retaken_captures, load_route
from fieldcam.store.rows.walk import EventKind
from fieldcam.values import EntryId, SavedCapture, WalkRoute
from fieldcam.words import normalize_name

_MAX_LOGICAL_TIME = 1 << 62
"""Larger than any logical time."""


@dataclass(frozen=True, slots=True)
class ResumeState:
    """The state of a visit that has not ended."""

    block: EntryId
    visit: EntryId
    day: date
    tag_id: int | None
    """The current cluster, which is that of the last capture until it is decided."""
    tree: EntryId | None
    """The current tree, to which new clusters are assigned."""
    undecided: tuple[EntryId, ...]
    """The captures that await a decision, oldest first."""


@dataclass(frozen=True, slots=True)
class PendingCapture:
    """A saved capture that has no result."""

    saved: SavedCapture
    visit: EntryId | None
    tag_expected: int | None
    failures: int
    """The number of failed analysis attempts."""


def load_resume_state(database: Database, visit: EntryId | None = None) -> ResumeState | None:
    """Return the state of the given visit, or of the latest visit that has not ended."""
    where = "visit.id = ?" if visit else f"? IS NULL AND NOT EXISTS ({_ENDED})"
    sql = (
        "SELECT visit.* FROM current_visit AS visit JOIN entry USING (id)"
        f" WHERE {where} ORDER BY ({_LAST_ACTIVITY}) DESC LIMIT 1"
    )
    found = fetch_rows(database, sql, visit)
    if not found:
        return None
    row = found[0]
    tag_id, tree = find_current_stop(database, load_route(database, row["id"]))
    undecided = (
        "SELECT id FROM current_capture WHERE visit = ? AND action IS NULL ORDER BY logical_time"
    )
    return ResumeState(
        block=row["block"],
        visit=row["id"],
        day=date.fromisoformat(row["day"]),
        tag_id=tag_id,
        tree=tree,
        undecided=tuple(capture["id"] for capture in fetch_rows(database, undecided, row["id"])),
    )


_ENDED = (
    "SELECT 1 FROM event JOIN active_entry USING (id)"
    f" WHERE event.visit = visit.id AND event.event = '{EventKind.VISIT_ENDED}'"
)
_LAST_ACTIVITY = (
    "SELECT coalesce(max(other.logical_time), entry.logical_time) FROM entry AS other WHERE"
    " other.id IN (SELECT id FROM capture WHERE capture.visit = visit.id UNION ALL"
    f" SELECT id FROM event WHERE event.visit = visit.id AND event = '{EventKind.VISIT_OPENED}')"
)


_UNANALYZED = "FROM current_capture WHERE result IS NULL AND action IS NOT 'discard'"


_FAILED = "EXISTS (SELECT 1 FROM analysis_failure WHERE capture = current_capture.id)"


def count_pending(database: Database, visit: EntryId) -> int:
    """Count a visit's captures that await analysis, excluding failed ones."""
    sql = f"SELECT count(*) AS pictures {_UNANALYZED} AND visit = ? AND NOT {_FAILED}"
    return int(fetch_rows(database, sql, visit)[0]["pictures"])


def count_failed(database: Database, visit: EntryId) -> int:
    """Count a visit's captures whose analysis failed and that were not retaken."""
    found = fetch_rows(database, f"SELECT id {_UNANALYZED} AND visit = ? AND {_FAILED}", visit)
    failed = {row["id"] for row in found}
    return len(failed - find_retaken_captures(database, visit)) if failed else 0


def list_pending_captures(database: Database) -> tuple[PendingCapture, ...]:
    """Return the captures without a result, oldest first, excluding discarded ones."""
    failures = "(SELECT count(*) FROM analysis_failure WHERE capture = current_capture.id)"
    found = fetch_rows(
        database, f"SELECT *, {failures} AS failures {_UNANALYZED} ORDER BY logical_time"
    )
    path = get_database_path(database)
    return tuple(
        PendingCapture(
            saved=locate_capture(path, row),
            visit=row["visit"],
            tag_expected=row["tag_expected"],
            failures=row["failures"],
        )
        for row in found
    )


def find_saved_capture(database: Database, capture: EntryId) -> SavedCapture | None:
    """Return a capture's file paths for analysis, or None if it does not exist."""
    found = fetch_rows(database, "SELECT * FROM capture WHERE id = ?", capture)
    return locate_capture(get_database_path(database), found[0]) if found else None


def find_capture_without_tag(database: Database, visit: EntryId) -> EntryId | None:
    """Return the visit's last capture if its tag is unknown and the operator has not moved on."""
    sql = (
        "SELECT id, tag_id FROM current_capture WHERE visit = ? AND action IS NOT 'discard' AND"
        " logical_time > (SELECT coalesce(max(logical_time), 0) FROM event JOIN active_entry"
        f" USING (id) WHERE visit = ? AND event = '{EventKind.WENT_TO}') ORDER BY logical_time"
        " DESC LIMIT 1"
    )
    found = fetch_rows(database, sql, visit, visit)
    return found[0]["id"] if found and found[0]["tag_id"] is None else None


def find_tree_at_capture(database: Database, visit: EntryId, capture: EntryId) -> EntryId | None:
    """Return the tree that was current when a capture was requested."""
    fired = fetch_rows(
        database,
        f"SELECT tree FROM event WHERE capture = ? AND event = '{EventKind.SHUTTER}'"
        " AND tree IS NOT NULL",
        capture,
    )
    if fired:
        tree: EntryId = fired[0]["tree"]
        return tree
    last = _find_last_location(
        database, visit, before=get_row(database, "entry", capture)["logical_time"]
    )
    return None if last is None else _get_tree_at(load_route(database, visit), last)


def find_current_stop(database: Database, route: WalkRoute) -> tuple[int | None, EntryId | None]:
    """Return the operator's current tag and tree on a visit.

    They come from the last capture or the last move to another tag or tree, whichever is later.
    """
    last = _find_last_location(database, route.visit)
    if last is not None and last["action"] in (None, "retake"):
        tag_id = last["tag_id"]
    else:
        tag_id = route.next_tag(None if last is None else last["tag_id"])
    stop = None if tag_id is None else route.find_stop(tag_id)
    if stop is not None and stop.tree is not None:
        return tag_id, stop.tree
    return tag_id, None if last is None else _get_tree_at(route, last)


def _find_last_location(
    database: Database, visit: EntryId, before: int = _MAX_LOGICAL_TIME
) -> dict[str, Any] | None:
    """Return the latest move or capture with a known tag."""
    sql = (
        "SELECT tag_id, tree, NULL AS action, logical_time FROM event JOIN active_entry USING (id)"
        f" WHERE visit = ?1 AND event = '{EventKind.WENT_TO}' AND logical_time < ?2"
        " UNION ALL SELECT tag_id, NULL, action, logical_time FROM current_capture"
        " WHERE visit = ?1 AND tag_id IS NOT NULL AND logical_time < ?2 ORDER BY logical_time DESC"
        " LIMIT 1"
    )
    return next(iter(fetch_rows(database, sql, visit, before)), None)


def _get_tree_at(route: WalkRoute, location: dict[str, Any]) -> EntryId | None:
    """Return the tree that a move names, or else the tree of the move's or capture's tag."""
    stop = None if location["tag_id"] is None else route.find_stop(location["tag_id"])
    return location.get("tree") or (None if stop is None else stop.tree)


_SIGNED_IN = (
    "SELECT operator.name, active_entry.device, active_entry.logical_time FROM event JOIN"
    " active_entry USING (id) JOIN operator ON operator.id = active_entry.operator WHERE"
    f" event.event = '{EventKind.SIGNED_IN}'"
)


def list_operators(database: Database) -> tuple[str, ...]:
    """Return the distinct operator names in alphabetical order."""
    found = fetch_rows(database, f"SELECT DISTINCT name FROM ({_SIGNED_IN})")
    return tuple(sorted({normalize_name(row["name"]) for row in found}))


def find_last_operator(database: Database, device: EntryId) -> str | None:
    """Return the operator who last signed in on this device."""
    sql = f"SELECT name FROM ({_SIGNED_IN}) WHERE device = ? ORDER BY logical_time DESC LIMIT 1"
    found = fetch_rows(database, sql, device)
    return normalize_name(found[0]["name"]) if found else None
