"""Whether the rest of a route will fit on the disk."""

from fieldcam.storage.journal import events
from fieldcam.storage.store.store import StoreReader
from fieldcam.types import WalkRoute
from fieldcam.types.fruitlet_lists import MAX_VIEWS

TYPICAL_CAPTURE_BYTES = 3.3e6
"""The size of a raw 1440x1080 pair with its result, which is assumed until there is a capture."""
RECENT_CAPTURES = 20


def estimate_capture_bytes(store: StoreReader) -> float | None:
    """Estimate the disk space that one capture takes, or return None if there is none yet.

    It is the mean size of the newest captures' files plus that of the newest results.
    """
    capture_bytes = 0.0
    for kind in events.Captured, events.Analyzed:
        newest = store.journal.read_newest(kind, RECENT_CAPTURES)
        if newest:
            files = [file for entry in newest for file in entry.events[0].files]
            capture_bytes += sum(file.bytes for file in files) / len(newest)
    return capture_bytes or None


def check_space(store: StoreReader, route: WalkRoute) -> str:
    """Return a warning if the scans that are left will not fit on the disk, or else ""."""
    due = sum(stop.state.is_due for stop in route.stops)
    capture_bytes = estimate_capture_bytes(store) or TYPICAL_CAPTURE_BYTES
    fitting = int(store.space.captures_left(capture_bytes) / MAX_VIEWS)
    if fitting >= due:
        return ""
    lacking_mb = (due - fitting) * MAX_VIEWS * capture_bytes / 1e6
    return (
        f"The disk has room for about {fitting} of the {due} clusters left."
        f" Free {lacking_mb:,.0f} MB before you walk."
    )
