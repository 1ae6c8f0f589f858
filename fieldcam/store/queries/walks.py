"""Queries for a walk: its route, progress, timing and the state needed to resume it."""

import json
from dataclasses import dataclass
from datetime import date
from itertools import chain
from typing import Any

from sqlite_utils import Database

from fieldcam._util.text import normalize_name
from fieldcam.store.connection import fetch_rows, get_database_path
from fieldcam.store.folder import locate_capture
from fieldcam.store.merging import filter_latest, knew
from fieldcam.store.queries.captures import get_row
from fieldcam.store.rows.base import (
    Moment,
    from_columns,
    seconds_between,
    select_block_members,
    select_merged_tree,
    select_same_day_visits,
)
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.types import (
    FIRST_UNTAGGED_ID,
    ClusterState,
    ClusterTime,
    EntryId,
    SavedCapture,
    Status,
    Stop,
    VisitTimes,
    WalkRoute,
    is_pause,
)

_MAX_LOGICAL_TIME = 1 << 62
"""Larger than any logical time."""
_TREE_AT_SHUTTER = (
    f"SELECT {select_merged_tree('event.tree')} AS tree FROM event"
    f" WHERE capture = {{}} AND event = '{EventKind.SHUTTER}' AND tree IS NOT NULL"
)
"""Selects the tree that was current when a capture was requested, given its ID as SQL."""


def load_route(database: Database, visit: EntryId) -> WalkRoute:
    """Return a visit's route with the state of each cluster, including other crews' work."""
    block = get_row(database, "current_visit", visit)["block"]
    captures = _group_captures_by_tag(database, visit)
    skipped = _get_latest_times(database, "current_skip", visit)
    calipered = _get_latest_times(database, "current_calipered_cluster", visit)
    stops = []
    for entry in _order_clusters(database, block):
        tag_id = entry["tag_id"]
        taken = captures.get(tag_id, [])
        state = _derive_state(taken, skipped.get(tag_id, 0), calipered.get(tag_id, 0))
        ids = tuple(row["id"] for row in taken)
        stops.append(
            Stop(tag_id, entry["tree"], entry["label"] or "", state, ids, tag_id in calipered)
        )
    return WalkRoute(block, visit, tuple(stops), is_planned(database, block))


def is_planned(database: Database, block: EntryId) -> bool:
    """Return whether the block has a planned route."""
    return bool(fetch_rows(database, "SELECT 1 FROM current_route WHERE block = ?", block))


def find_retaken_captures(database: Database, visit: EntryId) -> frozenset[EntryId]:
    """Return the IDs of a visit's captures that were rejected or replaced by a later one."""
    sql = (
        "WITH here AS MATERIALIZED (SELECT id, tag_id, action, retake_of"
        " FROM current_capture WHERE visit = ? AND action IS NOT 'discard')"
        " SELECT id FROM here AS old WHERE action = 'retake' OR EXISTS ("
        # The link is void if the new capture turned out to show another tag.
        " SELECT 1 FROM here AS new"
        " WHERE new.retake_of = old.id AND coalesce(new.tag_id = old.tag_id, 1))"
    )
    return frozenset(row["id"] for row in fetch_rows(database, sql, visit))


def list_route_clusters(database: Database, block: EntryId) -> tuple[tuple[str, int], ...]:
    """Return each cluster's tree label and tag in walking order. An unknown label is empty."""
    return tuple((each["label"] or "", each["tag_id"]) for each in _order_clusters(database, block))


def _order_clusters(database: Database, block: EntryId) -> list[dict[str, Any]]:
    """Return tags, trees and labels in walking order: planned ones, then those learned later.

    A route replaces the routes and clusters that its device knew. Concurrent routes are joined.
    """
    clusters = fetch_rows(
        database,
        "SELECT cluster.tag_id, cluster.tree, tree.label, device, seq"
        " FROM current_cluster AS cluster JOIN entry ON entry.id = cluster.id"
        " LEFT JOIN tree ON tree.id = cluster.tree WHERE cluster.block = ?"
        " ORDER BY cluster.logical_time, cluster.tag_id",
        block,
    )
    sql = (
        "SELECT tag_ids, device, seq, vector_clock FROM route JOIN active_entry USING (id)"
        f" WHERE block IN {select_block_members('?')}"
    )
    routes = filter_latest(fetch_rows(database, sql, block))
    known = {cluster["tag_id"]: cluster for cluster in clusters}
    tags = dict.fromkeys(chain(*sorted(json.loads(route["tag_ids"]) for route in routes)))
    entries = [known.get(tag, {"tag_id": tag, "tree": None, "label": None}) for tag in tags]
    for learned in clusters:
        if learned["tag_id"] not in tags and not any(knew(route, learned) for route in routes):
            same = [
                index for index, entry in enumerate(entries) if entry["tree"] == learned["tree"]
            ]
            entries.insert(same[-1] + 1 if same else len(entries), learned)
    return entries


def _group_captures_by_tag(database: Database, visit: EntryId) -> dict[int, list[dict[str, Any]]]:
    """Return a visit's capture rows by tag, oldest first, without discarded ones.

    Captures with an unknown tag are omitted.
    """
    found = fetch_rows(
        database,
        "SELECT id, tag_id, action, result, logical_time,"
        " (SELECT status FROM result WHERE id = current_capture.result) AS status FROM"
        f" current_capture WHERE visit IN {select_same_day_visits('?')} AND tag_id IS NOT NULL"
        " AND action IS NOT 'discard' ORDER BY logical_time",
        visit,
    )
    by_tag: dict[int, list[dict[str, Any]]] = {}
    for row in found:
        by_tag.setdefault(row["tag_id"], []).append(row)
    return by_tag


def _get_latest_times(database: Database, view: str, visit: EntryId) -> dict[int, int]:
    """Return the logical time of each cluster's latest row of a view on a visit, by tag."""
    sql = (
        f"SELECT tag_id, max(logical_time) AS latest FROM {view}"
        f" WHERE visit IN {select_same_day_visits('?')} GROUP BY tag_id"
    )
    return {row["tag_id"]: row["latest"] for row in fetch_rows(database, sql, visit)}


def _derive_state(taken: list[dict[str, Any]], skipped_at: int, calipered_at: int) -> ClusterState:
    """Return a cluster's state from its captures, or a later skip or caliper measurement.

    `taken` holds its capture rows in order. The other two are logical times, or 0 for never.
    """
    if calipered_at > max(skipped_at, taken[-1]["logical_time"] if taken else 0):
        return ClusterState.ACCEPTED
    if not taken or skipped_at > taken[-1]["logical_time"]:
        return ClusterState.SKIPPED if skipped_at else ClusterState.TODO
    accepted = max((k for k, row in enumerate(taken) if row["action"] == "accept"), default=-1)
    open_ = [row for row in taken[accepted + 1 :] if row["action"] is None]
    if open_ and open_[-1]["result"] is None:
        return ClusterState.WAITING
    if any(row["status"] not in (None, Status.RETAKE) for row in open_):
        return ClusterState.UNDECIDED
    return ClusterState.RETAKE if accepted < 0 else ClusterState.ACCEPTED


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
    """Return where to resume the given visit, or the latest visit that has not ended.

    Returns None if there is no such visit.
    """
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
    sql = f"SELECT count(*) AS captures {_UNANALYZED} AND visit = ? AND NOT {_FAILED}"
    return int(fetch_rows(database, sql, visit)[0]["captures"])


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
    fired = fetch_rows(database, _TREE_AT_SHUTTER.format("?"), capture)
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


def find_move_after(
    database: Database, visit: EntryId, device: EntryId, logical_time: int
) -> Event | None:
    """Return a device's last move on a visit, or None if it has made none since a logical time."""
    sql = (
        "SELECT tag_id, tree FROM event JOIN active_entry USING (id) WHERE visit = ? AND device = ?"
        f" AND event = '{EventKind.WENT_TO}' AND logical_time > ?"
        " ORDER BY logical_time DESC LIMIT 1"
    )
    found = fetch_rows(database, sql, visit, device, logical_time)
    return Event(EventKind.WENT_TO, visit, **found[0]) if found else None


def _find_last_location(
    database: Database, visit: EntryId, before: int = _MAX_LOGICAL_TIME
) -> dict[str, Any] | None:
    """Return the row of a visit's latest move or capture with a known tag, or None.

    Only rows with a logical time less than `before` are considered. This machine's own rows come
    first, so that a pull does not move the operator to where another crew is.
    """
    visits = select_same_day_visits("?1")
    sql = (
        f"SELECT * FROM (SELECT tag_id, {select_merged_tree('event.tree')} AS tree, NULL AS action,"
        " logical_time, device FROM event JOIN active_entry USING (id)"
        f" WHERE visit IN {visits} AND event = '{EventKind.WENT_TO}'"
        f" UNION ALL SELECT tag_id, ({_TREE_AT_SHUTTER.format('current_capture.id')}), action,"
        " entry.logical_time, device FROM current_capture"
        f" JOIN entry USING (id) WHERE visit IN {visits} AND tag_id IS NOT NULL)"
        f" WHERE logical_time < ?2 AND coalesce(tag_id, 0) < {FIRST_UNTAGGED_ID}"
        " ORDER BY device IN (SELECT device FROM local_device) DESC, logical_time DESC LIMIT 1"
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
    """Return the name of the operator who last signed in on this device, or None."""
    sql = f"SELECT name FROM ({_SIGNED_IN}) WHERE device = ? ORDER BY logical_time DESC LIMIT 1"
    found = fetch_rows(database, sql, device)
    return normalize_name(found[0]["name"]) if found else None


def compute_visit_times(database: Database, visit: EntryId) -> VisitTimes:
    """Compute the time per cluster of a visit from its shutter and decision timestamps."""
    accepted = _get_accept_times(database, visit)
    first_shutter = _get_first_shutter_times(database, visit)
    clusters = []
    before: Moment | None = None
    for tag_id, moment in accepted.items():
        shutter = first_shutter.get(tag_id)
        at_cluster = None if shutter is None else seconds_between(shutter, moment)
        since = None if before is None else seconds_between(before, moment)
        clusters.append(ClusterTime(tag_id, at_cluster, since))
        before = moment
    first = next(iter(first_shutter.values()), None)
    duration = None if first is None or before is None else seconds_between(first, before)
    if duration is not None:
        times = (cluster.since_last_s or 0.0 for cluster in clusters)
        duration -= sum(time_s for time_s in times if is_pause(time_s))
    return VisitTimes(tuple(clusters), duration)


def _get_accept_times(database: Database, visit: EntryId) -> dict[int, Moment]:
    """Return the time of each cluster's first acceptance, in that order."""
    found = fetch_rows(
        database,
        "SELECT capture.tag_id, entry.* FROM current_capture AS capture"
        " JOIN entry ON entry.id = capture.decision"
        " WHERE capture.visit = ? AND capture.action = 'accept' AND capture.tag_id IS NOT NULL"
        " ORDER BY entry.logical_time",
        visit,
    )
    return _take_first_per_tag(found)


def _get_first_shutter_times(database: Database, visit: EntryId) -> dict[int, Moment]:
    """Return each cluster's first shutter time, falling back to the time of saving."""
    found = fetch_rows(
        database,
        "SELECT capture.tag_id, entry.* FROM current_capture AS capture"
        " LEFT JOIN event ON event.capture = capture.id AND event.event = 'shutter'"
        " JOIN entry ON entry.id = coalesce(event.id, capture.id)"
        " WHERE capture.visit = ? AND capture.tag_id IS NOT NULL ORDER BY entry.logical_time",
        visit,
    )
    return _take_first_per_tag(found)


def _take_first_per_tag(found: list[dict[str, Any]]) -> dict[int, Moment]:
    first: dict[int, Moment] = {}
    for row in found:
        at = from_columns(Moment, {**row, "utc": row["at_utc"]})
        first.setdefault(row["tag_id"], at)
    return first
