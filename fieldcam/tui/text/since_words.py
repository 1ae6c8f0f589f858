"""What a screen says of a cluster's last visit, and of what became of it since; no widgets."""

from collections.abc import Iterator

from fieldcam.growth.grown import Growth
from fieldcam.growth.second_look import needs_second_view
from fieldcam.session.over_days.last_visit import LastVisit, MissingTrack
from fieldcam.tui.keys import get_key_label
from fieldcam.values import Presence
from fieldcam.values.state import DisplayedCapture
from fieldcam.words import format_count, format_optional


def format_last_heading(last: LastVisit) -> str:
    """Format the heading above the last visit's sizes."""
    count = format_count(last.shown.living or 0, "fruitlet")
    return f"Last visit, {last.shown.record.day:%d %b}: {count}"


def format_last_title(last: LastVisit) -> str:
    """Format the label that distinguishes the last visit's image from a current one."""
    return f"LAST VISIT {last.shown.record.day:%d %b}".upper()


def format_last_sizes(last: LastVisit) -> str:
    """Format two lines, such as "Last visit, 18 May, mm:" and "A 9.1 B 8.7"."""
    result = last.shown.record.result
    if result is None:
        return ""
    sizes = (
        f"{result.letter(seen.id)} {format_optional(seen.diameter_mm, '.1f')}"
        for seen in result.target
        if seen.living
    )
    return f"Last visit, {last.shown.record.day:%d %b}, mm:\n{' '.join(sizes)}"


def format_growth_by_id(last: LastVisit) -> dict[int, str]:
    """Format each current fruitlet's total and daily growth, by ID."""
    return {
        fruitlet: _format_growth(each.growth) + (" ?" if each.uncertain else "")
        for fruitlet, each in last.growth.items()
        if each.growth is not None
    }


def format_missing_lines(last: LastVisit) -> Iterator[str]:
    """Yield a line for each missing fruitlet, labeled as in the image."""
    for each in last.missing:
        size = "no size" if each.diameter_mm is None else f"{each.diameter_mm:5.2f} mm"
        yield f" {format_missing_label(each):>3}  {size}: {_format_fate(each)}"


def format_missing_label(missing: MissingTrack) -> str:
    """Return a missing fruitlet's track number. Letters are for visible fruitlets."""
    return f"{missing.number}?"


def get_reliable_rates(last: LastVisit) -> tuple[float, ...]:
    """Return the growth rates in mm/day of the fruitlets that are not uncertain."""
    reliable = (each.growth for each in last.growth.values() if not each.uncertain)
    return tuple(growth.rate_mm_per_day for growth in reliable if growth is not None)


def format_second_view_hint(last: LastVisit, shown: DisplayedCapture, cutoff: float | None) -> str:
    """Describe what a second view could settle, or return an empty string.

    `cutoff` is the rate in mm/day below which a fruitlet abscises, or None if unknown.
    """
    result = shown.record.result
    asked = shown.record.view == 1 and shown.record.action is None
    if result is None or not asked:
        return ""
    hidden = [
        f"{format_missing_label(each)} hidden"
        for each in last.missing
        if each.answer is None and each.presence is Presence.NOT_SEEN
    ]
    near = [
        f"{result.letter(fruitlet)} near the cutoff"
        for fruitlet, each in last.growth.items()
        if each.growth is not None and needs_second_view(each.growth, each.sd_mm, cutoff)
    ]
    questions = ", ".join(hidden + near)
    return f"A second view ({get_key_label('S')}) may settle: {questions}." if questions else ""


def _format_growth(growth: Growth) -> str:
    return f"{growth.grown_mm:+.2f} mm {growth.rate_mm_per_day:+.2f}/day"


def _format_fate(missing: MissingTrack) -> str:
    if missing.answer is not None:
        return f"{missing.answer}, marked by hand"
    empty = missing.presence is Presence.FALLEN
    return "its spot looks empty" if empty else "it may be hidden"
