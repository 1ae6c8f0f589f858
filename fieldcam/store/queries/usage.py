"""What pictures cost, which camera took them, and the newest of their readings."""

from sqlite_utils import Database

from fieldcam.store.connection import rows, rows_as
from fieldcam.values import EntryId, LastCamera

NEWEST = 20
"""Pictures whose mean is taken."""


def bytes_per_capture(database: Database) -> float | None:
    """What the last pictures took on the disk, readings included; None before the first."""
    sql = (
        "SELECT avg(bytes) AS mean FROM (SELECT left_bytes + right_bytes"
        " + coalesce((SELECT max(length(document)) FROM result WHERE capture = capture.id), 0)"
        " AS bytes FROM capture JOIN entry USING (id) ORDER BY logical_time DESC LIMIT ?)"
    )
    mean: float | None = rows(database, sql, NEWEST)[0]["mean"]
    return mean


def last_camera(database: Database) -> LastCamera | None:
    """None where no picture came from a camera that says its serial numbers."""
    sql = (
        "SELECT left_serial, right_serial, taken_at FROM capture JOIN entry USING (id)"
        " WHERE left_serial <> '' ORDER BY logical_time DESC LIMIT 1"
    )
    return next(iter(rows_as(database, LastCamera, sql)), None)


def standing_readings(database: Database) -> tuple[EntryId, ...]:
    """All that were not undone, the newest first."""
    sql = "SELECT id FROM result JOIN active_entry USING (id) ORDER BY logical_time DESC"
    return tuple(row["id"] for row in rows(database, sql))


def newest_readings(database: Database, count: int) -> tuple[EntryId, ...]:
    """The last readings in which a tag was read, the newest first."""
    sql = (
        "SELECT result.id FROM result JOIN entry USING (id) WHERE tag_read IS NOT NULL"
        " ORDER BY logical_time DESC LIMIT ?"
    )
    return tuple(row["id"] for row in rows(database, sql, count))
