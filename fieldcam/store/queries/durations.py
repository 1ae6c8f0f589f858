"""Seconds per cluster, from the times of shutters and decisions."""

from typing import Any

from sqlite_utils import Database

from fieldcam.store.clock import Moment, seconds_between
from fieldcam.store.connection import fetch_rows
from fieldcam.store.rows.row import from_columns
from fieldcam.values import ClusterTime, EntryId, VisitTimes, is_pause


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
