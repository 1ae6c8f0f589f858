"""What a screen says of a cluster's last visit, and of what became of it since; no widgets."""

from collections.abc import Iterator

from fieldcam.growth.grown import Growth
from fieldcam.growth.second_look import worth_another_size
from fieldcam.session.over_days.last_visit import LastVisit, MissingSince
from fieldcam.tui.keys import key
from fieldcam.values import Presence
from fieldcam.values.state import Shown
from fieldcam.words import number_of, or_dash


def last_heading(last: LastVisit) -> str:
    """Format the heading above the last visit's sizes."""
    count = number_of(last.shown.living or 0, "fruitlet")
    return f"Last visit, {last.shown.record.day:%d %b}: {count}"


def last_title(last: LastVisit) -> str:
    """Format the label that distinguishes the last visit's image from a current one."""
    return f"LAST VISIT {last.shown.record.day:%d %b}".upper()


def last_sizes(last: LastVisit) -> str:
    """Format two lines, such as "Last visit, 18 May, mm:" and "A 9.1 B 8.7"."""
    reading = last.shown.record.result
    if reading is None:
        return ""
    sizes = (
        f"{reading.letter(seen.id)} {or_dash(seen.diameter_mm, '.1f')}"
        for seen in reading.target
        if seen.living
    )
    return f"Last visit, {last.shown.record.day:%d %b}, mm:\n{' '.join(sizes)}"


def grown_words(last: LastVisit) -> dict[int, str]:
    """Format each current fruitlet's total and daily growth, by ID."""
    return {
        fruitlet: _grown(each.growth) + (" ?" if each.doubtful else "")
        for fruitlet, each in last.grown.items()
        if each.growth is not None
    }


def missing_lines(last: LastVisit) -> Iterator[str]:
    """Yield a line for each missing fruitlet, labeled as in the image."""
    for each in last.missing:
        size = "no size" if each.diameter_mm is None else f"{each.diameter_mm:5.2f} mm"
        yield f" {missing_label(each):>3}  {size}: {_became(each)}"


def missing_label(missing: MissingSince) -> str:
    """Return a missing fruitlet's track number. Letters are for visible fruitlets."""
    return f"{missing.number}?"


def sure_rates(last: LastVisit) -> tuple[float, ...]:
    """Return the growth rates in mm/day of the fruitlets that are not uncertain."""
    sure = (each.growth for each in last.grown.values() if not each.doubtful)
    return tuple(growth.rate_mm_per_day for growth in sure if growth is not None)


def second_view_words(last: LastVisit, shown: Shown, cutoff: float | None) -> str:
    """Describe what a second view could settle, or return an empty string.

    `cutoff` is the rate in mm/day below which a fruitlet abscises, or None if unknown.
    """
    reading = shown.record.result
    asked = shown.record.view == 1 and shown.record.action is None
    if reading is None or not asked:
        return ""
    hidden = [
        f"{missing_label(each)} hidden"
        for each in last.missing
        if each.told is None and each.presence is Presence.NOT_SEEN
    ]
    near = [
        f"{reading.letter(fruitlet)} near the cutoff"
        for fruitlet, each in last.grown.items()
        if each.growth is not None and worth_another_size(each.growth, each.sd_mm, cutoff)
    ]
    open_ = ", ".join(hidden + near)
    return f"A second view ({key('S')}) may settle: {open_}." if open_ else ""


def _grown(growth: Growth) -> str:
    return f"{growth.grown_mm:+.2f} mm {growth.rate_mm_per_day:+.2f}/day"


def _became(missing: MissingSince) -> str:
    if missing.told is not None:
        return f"{missing.told}, marked by hand"
    empty = missing.presence is Presence.FALLEN
    return "its spot looks empty" if empty else "it may be hidden"
