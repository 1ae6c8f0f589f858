"""The text of the Cluster screen: captures, visits and corrections."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import timedelta
from statistics import mean

from fieldcam._util.text import format_count, format_interval
from fieldcam.report.growth_warnings import format_day
from fieldcam.season.queries.history import ClusterHistory
from fieldcam.season.queries.strips import PRESENCE_LABELS
from fieldcam.storage.journal.season import Capture, Correction, Scan
from fieldcam.types import EntryId, Presence
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.workflows.evaluation.agreement import MIN_PAIRS_FOR_LIMITS, compute_agreement

DAY_HEADINGS = ("<visit", "photos", "fruitlets", "mean mm", "<sizes, mm")


def format_caption(capture: Capture, number: int, count: int, listed: FruitletList) -> str:
    """Format a capture's time, its `number` among the cluster's photos, and its use in a list."""
    fate = ""
    if capture.result is None:
        fate = "no sizes"
    elif capture.id not in listed.used:
        fate = "not used"
    at = capture.taken.exposure.taken_at
    is_clock_right = timedelta(0) <= at.date() - capture.day <= timedelta(days=1)
    when = f"{format_day(at.date() if is_clock_right else capture.day)} {at:%H:%M}"
    return ", ".join(filter(None, (when, f"{number} of {count}", fate)))


def format_list_title(history: ClusterHistory) -> str:
    """Return the title of a fruitlet list, with its count by eye if it has or needs one."""
    if history.count is not None:
        return f"Fruitlets ({history.count.fruitlets} counted)"
    return "Fruitlets (# to count)" if history.is_to_count else "Fruitlets"


def format_day_row(scan: Scan, listed: FruitletList | None) -> tuple[str, ...]:
    """Return a scan's cells under `DAY_HEADINGS`. It has a list if it is measured or bare."""
    when = format_day(scan.day)
    photos = str(len(scan.captures))
    if listed is None:
        return when, photos, "", "", "unknown"
    rows = [row for row in listed.fruitlets if row.is_listed]
    present = (Presence.SIZED, Presence.SEEN)
    absent = Counter(row.presence for row in rows if row.presence not in present)
    sizes_mm = sorted(row.diameter_mm for row in rows if row.diameter_mm)
    sizes = [f"{size_mm:.1f}" for size_mm in sizes_mm]
    return (
        when,
        photos,
        str(listed.count(*present)),
        f"{mean(sizes_mm):.1f}" if sizes else "",
        "  ".join([*sizes, *(f"{n} {PRESENCE_LABELS[state]}" for state, n in absent.items())]),
    )


def format_correction(correction: Correction, numbers: Mapping[EntryId, int]) -> str:
    """Format a correction. `numbers` holds each capture's number, counted from 1."""
    event = correction.statement.event
    entry = correction.statement.entry
    who = f" {entry.operator}" if entry.operator else ""
    number = numbers.get(correction.capture or "")
    capture = "" if number is None else f", photo {number}"
    reason = f" ({entry.reason})" if entry.reason else ""
    when = f"{format_day(entry.moment.at)} {entry.moment.at:%H:%M}"
    return f"{when}{who}{capture}: {event.describe()}{reason}"


def format_agreement(paired_mm: Sequence[tuple[float, float]]) -> str:
    """Format the block's camera-minus-caliper bias, or an empty string without paired data."""
    found = compute_agreement([mm for mm, _ in paired_mm], [mm for _, mm in paired_mm])
    if found is None:
        return ""
    bias = f"Camera minus caliper, {format_count(found.n, 'fruitlet')}: {found.bias_mm:+.2f} mm"
    if found.limits_mm is None:
        return f"{bias} ({MIN_PAIRS_FOR_LIMITS - found.n} more needed to be reliable)"
    return f"{bias}, SD {found.sd_mm:.2f}, 95% {format_interval(found.limits_mm, '+.2f')}"
