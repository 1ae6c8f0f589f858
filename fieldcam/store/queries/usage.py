"""What pictures cost, which camera took them, and the newest of their readings."""

from sqlite_utils import Database

from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.values import EntryId, LastCamera

RECENT_CAPTURES = 20
"""The number of recent captures to average."""


def estimate_bytes_per_capture(database: Database) -> float | None:
    """Return the mean disk usage of recent captures with results, or None if there are none."""
    sql = (
        "SELECT avg(bytes) AS mean FROM (SELECT left_bytes + right_bytes"
        " + coalesce((SELECT max(length(document)) FROM result WHERE capture = capture.id), 0)"
        " AS bytes FROM capture JOIN entry USING (id) ORDER BY logical_time DESC LIMIT ?)"
    )
    mean: float | None = fetch_rows(database, sql, RECENT_CAPTURES)[0]["mean"]
    return mean


def find_last_camera(database: Database) -> LastCamera | None:
    """Return the last camera that reported serial numbers, or None if there is none."""
    sql = (
        "SELECT left_serial, right_serial, taken_at FROM capture JOIN entry USING (id)"
        " WHERE left_serial <> '' ORDER BY logical_time DESC LIMIT 1"
    )
    return next(iter(fetch_as(database, LastCamera, sql)), None)


def list_active_results(database: Database) -> tuple[EntryId, ...]:
    """Return the IDs of all active results, newest first."""
    sql = "SELECT id FROM result JOIN active_entry USING (id) ORDER BY logical_time DESC"
    return tuple(row["id"] for row in fetch_rows(database, sql))


def list_recent_results(database: Database, count: int) -> tuple[EntryId, ...]:
    """Return the IDs of the latest results with a decoded tag, newest first."""
    sql = (
        "SELECT result.id FROM result JOIN entry USING (id) WHERE tag_read IS NOT NULL"
        " ORDER BY logical_time DESC LIMIT ?"
    )
    return tuple(row["id"] for row in fetch_rows(database, sql, count))
