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
    """Above the sizes of the last visit."""
    count = number_of(last.shown.living or 0, "fruitlet")
    return f"Last visit, {last.shown.record.day:%d %b}: {count}"


def last_title(last: LastVisit) -> str:
    """On its picture, which must not look like one of now."""
    return f"LAST VISIT {last.shown.record.day:%d %b}".upper()


def last_sizes(last: LastVisit) -> str:
    """Two lines, such as "Last visit, 18 May, mm:" and "A 9.1 B 8.7"."""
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
    """What each fruitlet of the picture of now grew since, and a day; by its id."""
    return {
        fruitlet: _grown(each.growth) + (" ?" if each.doubtful else "")
        for fruitlet, each in last.grown.items()
        if each.growth is not None
    }


def missing_lines(last: LastVisit) -> Iterator[str]:
    """A line for each fruitlet that is missing, with its number as in the picture."""
    for each in last.missing:
        size = "no size" if each.diameter_mm is None else f"{each.diameter_mm:5.2f} mm"
        yield f" {missing_label(each):>3}  {size}: {_became(each)}"


def missing_label(missing: MissingSince) -> str:
    """Its number on Two days; letters are those of fruitlets that can be seen."""
    return f"{missing.number}?"


def sure_rates(last: LastVisit) -> tuple[float, ...]:
    """What its fruitlets grew in mm a day, as far as nothing speaks against it."""
    sure = (each.growth for each in last.grown.values() if not each.doubtful)
    return tuple(growth.rate_mm_per_day for growth in sure if growth is not None)


def second_view_words(last: LastVisit, shown: Shown, cutoff: float | None) -> str:
    """What another picture of the cluster may decide; empty where that is nothing.

    `cutoff` is the rate in mm a day below which a fruitlet falls, None where it is not known.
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
    return f"{key('S')}, a second view, may decide: {open_}." if open_ else ""


def _grown(growth: Growth) -> str:
    return f"{growth.grown_mm:+.2f} mm {growth.rate_mm_per_day:+.2f}/day"


def _became(missing: MissingSince) -> str:
    if missing.told is not None:
        return f"{missing.told}, told by hand"
    empty = missing.presence is Presence.FALLEN
    return "its place looks empty" if empty else "something may hide it"
