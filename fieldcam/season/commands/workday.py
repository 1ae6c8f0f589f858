"""What is left of a day's work in several blocks, and when it will be done."""

from datetime import date, datetime, timedelta
from statistics import median

from fieldcam.storage.journal.season import Season, Visit
from fieldcam.storage.store.overviews import Overview
from fieldcam.types.blocks import is_pause

MIN_PACED, MAX_PACED = 3, 15
"""The present pace is the median time of at least, and at most, this many of the last clusters."""


def count_left_in(other: Overview, own: Season, day: date) -> int:
    """Count the clusters of another block that belong to the work of a day.

    A block belongs to it if it was begun that day, or was last measured together with `own`.
    """
    if other.last_measured == day:
        return other.unfinished
    earlier = (on for on, visit in own.visits.items() if on < day and visit.scanned)
    is_due_too = other.last_measured and other.last_measured == max(earlier, default=None)
    return len(other.route) if is_due_too else 0


def estimate_finish(visit: Visit, clusters: int, now: datetime) -> datetime | None:
    """Return when some clusters will be done at a visit's present pace, or None if it has none."""
    gaps_s = (cluster.since_last_s for cluster in visit.compute_times().clusters)
    paced_s = [gap_s for gap_s in gaps_s if gap_s is not None and not is_pause(gap_s)]
    if not clusters or len(paced_s) < MIN_PACED:
        return None
    return now + timedelta(seconds=clusters * median(paced_s[-MAX_PACED:]))
