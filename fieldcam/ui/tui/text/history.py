"""The text of a cluster's history: its visits and corrections."""

from collections import Counter
from statistics import mean

from fieldcam._util.text import format_day
from fieldcam.season.queries.strips import PRESENCE_LABELS
from fieldcam.storage.journal.season import Correction, Scan
from fieldcam.types import Presence
from fieldcam.types.fruitlet_lists import FruitletList

DAY_HEADINGS = ("<visit", "photos", "fruitlets", "mean mm", "<sizes, mm")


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
    notes = [f"{n} {PRESENCE_LABELS[state]}" for state, n in absent.items()]
    if listed.revised_on:
        notes.append(f"revised on {format_day(listed.revised_on)}")
    return (
        when,
        photos,
        str(listed.count(*present)),
        f"{mean(sizes_mm):.1f}" if sizes else "",
        "  ".join([*sizes, *notes]),
    )


def format_correction(correction: Correction) -> str:
    """Say who changed what and when, and on which visit if that was another day's."""
    entry = correction.statement.entry
    at = entry.moment.at
    who = f" {entry.operator}" if entry.operator else ""
    visit = "" if correction.day == at.date() else f", visit of {format_day(correction.day)}"
    reason = f" ({entry.reason})" if entry.reason else ""
    change = correction.statement.event.describe()
    return f"{format_day(at)} {at:%H:%M}{who}{visit}: {change}{reason}"
