"""The text of the Cluster screen: captures, days and annotations."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import timedelta
from statistics import mean

from fieldcam._util.text import format_count, format_interval
from fieldcam.dataset.history import ClusterDay, FruitName
from fieldcam.evaluation.agreement import MIN_PAIRS_FOR_LIMITS, compute_agreement
from fieldcam.report.growth_warnings import format_day
from fieldcam.tui.text.walk import PRESENCE_LABELS
from fieldcam.types import Action, ActiveAnnotation, CaptureRecord, EntryId, parse_fruit_number

DAY_HEADINGS = ("<visit", "photos", "fruitlets", "mean mm", "<sizes, mm")


def format_caption(record: CaptureRecord, number: int, count: int) -> str:
    """Format a capture's time, `number` among the cluster's photos, counted from 1, and fate."""
    fates = {None: "unfinished", Action.ACCEPT: ""}
    fate = fates.get(record.action, "not used") if record.result else "no sizes"
    return ", ".join(filter(None, (_format_time(record), f"{number} of {count}", fate)))


def _format_time(record: CaptureRecord) -> str:
    """Format a capture's time, using the visit's date if the clock was wrong."""
    taken, visit_date = record.taken_at.date(), record.day
    wrong = visit_date is not None and not timedelta(0) <= taken - visit_date <= timedelta(days=1)
    return f"{format_day(visit_date if visit_date and wrong else taken)} {record.taken_at:%H:%M}"


def format_day_row(day: ClusterDay) -> tuple[str, ...]:
    """Return a visit's cells under `DAY_HEADINGS`."""
    when, photos = format_day(day.day), str(len(day.captures))
    if day.fruitlets is None:
        return when, photos, "", "", "not finished"
    absent = Counter(each.sighting.presence for each in day.fruitlets if not each.is_present)
    sizes = [f"{size_mm:.1f}" for size_mm in day.sizes_mm]
    return (
        when,
        photos,
        str(sum(each.is_present for each in day.fruitlets)),
        f"{mean(day.sizes_mm):.1f}" if sizes else "",
        "  ".join([*sizes, *(f"{n} {PRESENCE_LABELS[state]}" for state, n in absent.items())]),
    )


def format_annotation(annotation: ActiveAnnotation, numbers: Mapping[EntryId, int]) -> str:
    """Format an annotation. `numbers` holds each capture's number, counted from 1."""
    who = f" {annotation.who}" if annotation.who else ""
    number = numbers.get(annotation.capture or "")
    capture = "" if number is None else f", photo {number}"
    reason = f" ({annotation.why})" if annotation.why else ""
    when = f"{format_day(annotation.at)} {annotation.at:%H:%M}"
    return f"{when}{who}{capture}: {annotation.text}{reason}"


def format_fruit_name(fruit: FruitName) -> str:
    """Format a fruit's caliper size, and its name unless that is its number."""
    name = "" if parse_fruit_number(fruit.fruit) else f'"{fruit.fruit}"'
    measured = "" if fruit.calipers_mm is None else f"caliper {fruit.calipers_mm:.2f}"
    return f"{name} {measured}".strip()


def format_agreement(paired_mm: Sequence[tuple[float, float]]) -> str:
    """Format the block's camera-minus-caliper bias, or an empty string without paired data."""
    found = compute_agreement([mm for mm, _ in paired_mm], [mm for _, mm in paired_mm])
    if found is None:
        return ""
    bias = f"Camera minus caliper, {format_count(found.n, 'fruitlet')}: {found.bias_mm:+.2f} mm"
    if found.limits_mm is None:
        return f"{bias} ({MIN_PAIRS_FOR_LIMITS - found.n} more needed to be reliable)"
    return f"{bias}, SD {found.sd_mm:.2f}, 95% {format_interval(found.limits_mm, '+.2f')}"
