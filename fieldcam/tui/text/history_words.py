"""The text of the Cluster screen: captures, days and annotations."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from statistics import mean

from fieldcam.growth.agreement import ENOUGH, Agreement
from fieldcam.growth.warnings.doubts import MAX_MM_PER_DAY
from fieldcam.session.over_days.cluster_history import Called
from fieldcam.session.over_days.days import ClusterDay
from fieldcam.values import CaptureRecord, EntryId, MarkKind, StandingWord
from fieldcam.words import number_of, span

UNDECIDED = "undecided: Enter goes to Walk"


def picture_line(record: CaptureRecord, place: int, count: int) -> str:
    """Format a capture's caption. `number` counts from 1."""
    verdict = "no sizes" if record.result is None else record.result.status.upper()
    # The important parts come first because a small terminal clips the end.
    decided = UNDECIDED if record.action is None else record.action.done
    parts = [f"Photo {place}/{count}", verdict, decided, _when(record)]
    if record.retake_of is not None:
        parts.append("retake")
    if record.view > 1:
        parts.append(f"view {record.view}")
    return "   ".join(parts)


def _when(record: CaptureRecord) -> str:
    """Format a capture's time, using the visit's date if the clock was wrong."""
    taken, of_visit = record.taken_at.date(), record.day
    wrong = of_visit is not None and not timedelta(0) <= taken - of_visit <= timedelta(days=1)
    return f"{of_visit if wrong else taken:%d %b} {record.taken_at:%H:%M}"


def picture_heading(record: CaptureRecord) -> str:
    """Format the heading above a capture's sizes."""
    reading = record.result
    return "No sizes yet" if reading is None else number_of(reading.living, "fruitlet")


def day_lines(days: Sequence[ClusterDay]) -> Iterator[str]:
    """Yield each day's count, mean size and growth, followed by its sizes and marks."""
    if days:
        yield "Mean by day (~: counts differ)"
    before: ClusterDay | None = None
    for day in days:
        growth = "" if before is None else _growth(before, day)
        yield f"{day.day:%d %b}  {_counted(day)}{growth}"
        details = "  ".join([*_sizes(day), *_marks(day)])
        if details:
            yield f"  {details}"
        if day.sizes_mm:
            before = day


def word_line(word: StandingWord, places: Mapping[EntryId, int]) -> str:
    """Format an annotation. `numbers` holds each capture's number, counted from 1."""
    who = f" {word.who}" if word.who else ""
    place = places.get(word.capture or "")
    picture = "" if place is None else f", photo {place}"
    why = f" ({word.why})" if word.why else ""
    return f"{word.at:%d %b %H:%M}{who}{picture}: {word.text}{why}"


def _counted(day: ClusterDay) -> str:
    if not day.counted:
        return "no accepted photo"
    sizes = day.sizes_mm
    return f"{day.fruitlets}: {mean(sizes):.2f} mm" if sizes else f"{day.fruitlets}: no sizes"


def _growth(before: ClusterDay, day: ClusterDay) -> str:
    """Format the mean growth, which is approximate if counts differ since small fruit drop."""
    elapsed = (day.day - before.day).days
    if not day.sizes_mm or not elapsed:
        return ""
    roughly = "" if len(day.sizes_mm) == len(before.sizes_mm) else "~"
    rate = (mean(day.sizes_mm) - mean(before.sizes_mm)) / elapsed
    odd = " (implausibly fast)" if rate > MAX_MM_PER_DAY else ""
    return f", {roughly}{rate:+.2f}/day{odd}"


def _sizes(day: ClusterDay) -> list[str]:
    return [" ".join(f"{size:.1f}" for size in day.sizes_mm)] if day.sizes_mm else []


def _marks(day: ClusterDay) -> list[str]:
    """Format the marks on the cluster, then those on fruitlets in its accepted captures."""
    found = [f"{mark.count} {mark.mark.told}" for mark in day.marks]
    most: Counter[MarkKind] = Counter()
    for picture in day.counted:
        if (reading := picture.result) is not None:
            marks = Counter(mark for fruitlet in reading.fruitlets for mark in fruitlet.marks)
            # Two views show the same fruitlets.
            most |= marks + Counter({MarkKind.ADDED_BY_HAND: len(reading.by_hand_mm)})
    return [*found, *(f"{count} {mark.told}" for mark, count in most.items())]


def named(fruit: Called) -> str:
    """Format a fruit's name and caliper size."""
    measured = "" if fruit.calipers_mm is None else f" {fruit.calipers_mm:.2f}"
    return f'"{fruit.fruit}"{measured}'


def agreement_line(found: Agreement | None) -> str:
    """Format the block's camera-minus-caliper bias, or an empty string without paired data."""
    if found is None:
        return ""
    told = f"Camera minus caliper, {number_of(found.n, 'fruitlet')}: {found.bias_mm:+.2f} mm"
    if found.limits_mm is None:
        return f"{told}; needs {ENOUGH - found.n} more to be reliable"
    return f"{told}, SD {found.sd_mm:.2f}, 95% {span(found.limits_mm, '+.2f')}"
