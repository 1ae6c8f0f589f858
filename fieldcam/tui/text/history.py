"""The text of the Cluster screen: captures, days and annotations."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from statistics import mean

from fieldcam._util.text import format_count, format_interval
from fieldcam.dataset.history import ClusterDay, FruitName
from fieldcam.growth.agreement import MIN_PAIRS_FOR_LIMITS, Agreement
from fieldcam.growth.rates import MAX_MM_PER_DAY
from fieldcam.tui.text.walk import PRESENCE_LABELS
from fieldcam.types import ActiveAnnotation, CaptureRecord, EntryId, parse_fruit_number

UNDECIDED = "unfinished (press Enter to finish)"


def format_caption(record: CaptureRecord, number: int, count: int) -> str:
    """Format a capture's caption. `number` counts from 1."""
    verdict = "no sizes" if record.result is None else record.result.status.upper()
    # The important parts come first because a small terminal clips the end.
    decided = UNDECIDED if record.action is None else record.action.label
    parts = [f"Photo {number}/{count}", verdict, decided, _format_time(record)]
    if record.retake_of is not None:
        parts.append("retake")
    if record.view > 1:
        parts.append(f"view {record.view}")
    return "   ".join(parts)


def _format_time(record: CaptureRecord) -> str:
    """Format a capture's time, using the visit's date if the clock was wrong."""
    taken, visit_date = record.taken_at.date(), record.day
    wrong = visit_date is not None and not timedelta(0) <= taken - visit_date <= timedelta(days=1)
    return f"{visit_date if wrong else taken:%d %b} {record.taken_at:%H:%M}"


def format_capture_heading(record: CaptureRecord) -> str:
    """Format the heading above a capture's sizes."""
    result = record.result
    return "No sizes yet" if result is None else format_count(result.living, "fruitlet")


def format_days(days: Sequence[ClusterDay]) -> Iterator[str]:
    """Yield each day's count, mean size and growth, followed by its sizes and absences."""
    if days:
        yield "Daily mean (~ if the count changed)"
    before: ClusterDay | None = None
    for day in days:
        growth = "" if before is None else _format_growth(before, day)
        yield f"{day.day:%d %b}  {_format_count(day)}{growth}"
        sizes = [" ".join(f"{size:.1f}" for size in day.sizes_mm)] if day.sizes_mm else []
        absent = Counter(
            each.sighting.presence for each in day.fruitlets or () if not each.is_present
        )
        details = "  ".join(
            [*sizes, *(f"{n} {PRESENCE_LABELS[state]}" for state, n in absent.items())]
        )
        if details:
            yield f"  {details}"
        if day.sizes_mm:
            before = day


def format_annotation(annotation: ActiveAnnotation, numbers: Mapping[EntryId, int]) -> str:
    """Format an annotation. `numbers` holds each capture's number, counted from 1."""
    who = f" {annotation.who}" if annotation.who else ""
    number = numbers.get(annotation.capture or "")
    capture = "" if number is None else f", photo {number}"
    reason = f" ({annotation.why})" if annotation.why else ""
    return f"{annotation.at:%d %b %H:%M}{who}{capture}: {annotation.text}{reason}"


def _format_count(day: ClusterDay) -> str:
    """Format a day's fruitlet count and mean size, or say that its scan is not finished."""
    if day.fruitlets is None:
        return "not finished"
    count, sizes = sum(each.is_present for each in day.fruitlets), day.sizes_mm
    return f"{count}: {mean(sizes):.2f} mm" if sizes else f"{count}: no sizes"


def _format_growth(before: ClusterDay, day: ClusterDay) -> str:
    """Format the daily growth of the mean size between two visits.

    A "~" marks it as approximate if the counts differ, because the small fruit tend to drop.
    """
    elapsed = (day.day - before.day).days
    if not day.sizes_mm or not elapsed:
        return ""
    roughly = "" if len(day.sizes_mm) == len(before.sizes_mm) else "~"
    rate = (mean(day.sizes_mm) - mean(before.sizes_mm)) / elapsed
    odd = " (implausibly fast)" if rate > MAX_MM_PER_DAY else ""
    return f", {roughly}{rate:+.2f}/day{odd}"


def format_fruit_name(fruit: FruitName) -> str:
    """Format a fruit's caliper size, and its name unless that is its number."""
    name = "" if parse_fruit_number(fruit.fruit) else f'"{fruit.fruit}"'
    measured = "" if fruit.calipers_mm is None else f"caliper {fruit.calipers_mm:.2f}"
    return f"{name} {measured}".strip()


def format_agreement(found: Agreement | None) -> str:
    """Format the block's camera-minus-caliper bias, or an empty string without paired data."""
    if found is None:
        return ""
    bias = f"Camera minus caliper, {format_count(found.n, 'fruitlet')}: {found.bias_mm:+.2f} mm"
    if found.limits_mm is None:
        return f"{bias} ({MIN_PAIRS_FOR_LIMITS - found.n} more needed to be reliable)"
    return f"{bias}, SD {found.sd_mm:.2f}, 95% {format_interval(found.limits_mm, '+.2f')}"
