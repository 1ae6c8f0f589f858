"""The table of fruitlet matches between two captures, and the effects of a manual match."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from fieldcam._util.text import format_sd
from fieldcam.dataset.comparison import Pair
from fieldcam.growth.rates import (
    MIN_MATCH_CONFIDENCE,
    NOISE,
    Growth,
    GrowthFlag,
    flag_growth,
    sd_of_difference,
)
from fieldcam.tracking.tracks import Sized, Track, TrackedVisit
from fieldcam.tui.widgets.sketch import get_living_fruitlets
from fieldcam.types import (
    Answer,
    EntryId,
    Fruitlet,
    FruitletRef,
    MatchAnnotation,
    Presence,
    SizeSource,
)
from fieldcam.types.state import DisplayedCapture

IN_ANOTHER_PHOTO = "in another photo"
NO_FRUITLETS = "Neither photo shows a fruitlet of this cluster."
IMPLAUSIBLE_VERBS = {GrowthFlag.GROWTH: "grows", GrowthFlag.SHRUNK: "shrinks"}
MIN_WIDTH = 9
"""The minimum width of a size column."""
OTHER_DAYS_CHANGED = "fruitlets on other days were rematched"
COUNTS_AS: dict[Presence | None, str] = {
    Presence.FALLEN: "now counts as fallen",
    Presence.NOT_SEEN: "now counts as not seen",
}


@dataclass(frozen=True, slots=True)
class PairRow:
    """One fruitlet in one or both captures of a pair."""

    number: int
    """The track number, as in reports and tables."""
    one: FruitletRef | None
    """The fruitlet in the earlier capture."""
    other: FruitletRef | None
    sizes_mm: tuple[float | None, float | None]
    presences: tuple[Presence | None, Presence | None]
    """Its presence on each day, or None before it was first seen."""
    confidence: float
    """The confidence of the match, if both days' scans show the fruitlet."""
    by_hand: bool
    """Whether the operator made, confirmed or removed the match."""
    answer: Answer | None = None
    """The operator's answer for a fruitlet that the later day's scan did not find."""
    sds_mm: tuple[float | None, float | None] = (None, None)
    """The standard deviations of the two sizes, or None if unknown."""

    @property
    def is_uncertain(self) -> bool:
        """Whether the match has low confidence and was not confirmed."""
        return self.confidence < MIN_MATCH_CONFIDENCE and not self.by_hand

    @property
    def is_missing(self) -> bool:
        """Whether the later day's scan did not find the fruitlet."""
        return self.presences[1] in (Presence.FALLEN, Presence.NOT_SEEN)

    def get_growth(self, elapsed_days: int) -> Growth | None:
        """Return the growth, or None without two sizes from different days that surely match."""
        one, other = self.sizes_mm
        if one is None or other is None or not elapsed_days or self.is_uncertain:
            return None
        return Growth(one, other, elapsed_days, sd_of_difference(*self.sds_mm))


def build_pair_rows(
    tracks: Sequence[Track],
    pair: Pair,
    annotations: Sequence[MatchAnnotation] = (),
) -> tuple[PairRow, ...]:
    """Return a table row for each tracked fruitlet in two captures, in track order.

    `annotations` are the manual matches.
    """
    rows = [row for track in tracks if (row := _build_row(track, pair)) is not None]
    alone = {
        (annotation.one, annotation.not_in)
        for annotation in annotations
        if annotation.other is None
    }
    return tuple(
        replace(
            row,
            by_hand=row.by_hand or _is_unmatched_by_hand(row, pair, alone),
        )
        for row in rows
    )


def find_unmatchable(tracks: Sequence[Track], pair: Pair) -> tuple[tuple[Fruitlet, ...], ...]:
    """Return each capture's fruitlets that its scan could not place, for lack of depth."""
    known = {ref for track in tracks for visit in track.visits.values() for ref in visit.refs}
    return tuple(
        tuple(
            fruitlet
            for fruitlet in get_living_fruitlets(shown)
            if shown.record.result is not None
            and FruitletRef(shown.record.result.id, fruitlet.id) not in known
        )
        for shown in pair
    )


def build_match_annotation(
    rows: Sequence[PairRow], chosen: int, number: int, pair: Pair
) -> MatchAnnotation | None:
    """Build a manual match between the fruitlets with track numbers `chosen` and `number`.

    A `number` of 0 states that the other capture does not show the fruitlet. Returns None if a row
    does not exist or the two are not from different captures.
    """
    selected = next((row for row in rows if row.number == chosen), None)
    partner = next((row for row in rows if row.number == number), None)
    if selected is None or (number and partner is None):
        return None
    if partner is not None:
        one, other = selected.one or partner.one, partner.other if selected.one else selected.other
        return None if one is None or other is None else MatchAnnotation(one, other)
    later, earlier = pair[1].record.result, pair[0].record.result
    if selected.one is not None and later is not None:
        return MatchAnnotation(selected.one, None, later.id)
    if selected.other is not None and earlier is not None:
        return MatchAnnotation(selected.other, None, earlier.id)
    return None


def format_pair_table(
    rows: Sequence[PairRow],
    pair: Pair,
    chosen: int,
    alone: Sequence[Sequence[Fruitlet]] = ((), ()),
) -> Iterator[str]:
    """Yield a table of both days' sizes, the growth and the match confidence.

    `alone` holds each capture's fruitlets without depth.
    """
    if not rows and not any(alone):
        yield NO_FRUITLETS
        return
    days = [f"{shown.record.day:%d %b}" for shown in pair]
    sizes = [_format_sizes(row) for row in rows]
    width = max([MIN_WIDTH, *(len(size) for of_row in sizes for size in of_row)])
    yield f"      {days[0]:>{width}}  {days[1]:>{width}}   mm/day"
    earlier, later = (shown.record.day for shown in pair)
    elapsed = 0 if earlier is None or later is None else (later - earlier).days
    for row, (one, other) in zip(rows, sizes, strict=True):
        mark = ">" if row.number == chosen else " "
        growth = row.get_growth(elapsed)
        remark = _format_remark(row, days[0], growth)
        rate = "" if growth is None else f"{growth.rate_mm_per_day:+.2f}"
        grown = f"{one:>{width}}  {other:>{width}}   {rate:8}"
        yield f"{mark}{row.number:3}  {grown} {remark}".rstrip()
    for day, fruitlets in zip(days, alone, strict=True):
        for _ in fruitlets:
            yield f"   ?  A fruitlet on {day} has no depth data and could be any of these"


def _build_row(track: Track, pair: Pair) -> PairRow | None:
    """Return a track's table row for two captures, or None if neither shows the fruitlet."""
    one, other = (_find_ref(track, shown) for shown in pair)
    if one is None and other is None:
        return None
    earlier, later = (_get_visit(track, shown) for shown in pair)
    sizes: list[Sized | None] = [_get_fruitlet(pair[0], one), _get_fruitlet(pair[1], other)]
    if earlier is not later:  # Growth comes from each day's mean size, as on all other screens.
        sizes = [None if each is None else each.sighting for each in (earlier, later)]
    first, second = sizes
    return PairRow(
        track.number,
        one,
        other,
        (first.diameter_mm if first else None, second.diameter_mm if second else None),
        (
            None if earlier is None else earlier.sighting.presence,
            None if later is None else later.sighting.presence,
        ),
        1.0 if later is None or later is earlier else later.sighting.confidence,
        one is not None and other is not None and later is not None and later.by_hand,
        later.answer if later else None,
        (first.sd_mm if first else None, second.sd_mm if second else None),
    )


def _is_unmatched_by_hand(
    row: PairRow, pair: Pair, alone: Collection[tuple[FruitletRef, EntryId | None]]
) -> bool:
    """Return whether the operator stated that the other capture does not show the fruitlet."""
    earlier, later = (shown.record.result for shown in pair)
    if row.one is None and row.other is not None and earlier is not None:
        return (row.other, earlier.id) in alone
    if row.other is None and row.one is not None and later is not None:
        return (row.one, later.id) in alone
    return False


def _get_visit(track: Track, shown: DisplayedCapture) -> TrackedVisit | None:
    day = shown.record.day
    return None if day is None else track.visits.get(day)


def _find_ref(track: Track, shown: DisplayedCapture) -> FruitletRef | None:
    result, visit = shown.record.result, _get_visit(track, shown)
    if result is None or visit is None:
        return None
    return next((ref for ref in visit.refs if ref.result == result.id), None)


def _get_fruitlet(shown: DisplayedCapture, ref: FruitletRef | None) -> Fruitlet | None:
    if shown.result is None or ref is None:
        return None
    return next((each for each in shown.result.fruitlets if each.id == ref.fruitlet), None)


def _format_sizes(row: PairRow) -> tuple[str, str]:
    one, other = map(_format_size, (row.one, row.other), row.sizes_mm, row.sds_mm)
    return one, other


def _format_size(ref: FruitletRef | None, diameter_mm: float | None, sd_mm: float | None) -> str:
    if ref is None and diameter_mm is None:
        return "-"
    return "no size" if diameter_mm is None else f"{diameter_mm:5.2f}{format_sd(sd_mm)}"


def _format_remark(row: PairRow, first_day: str, growth: Growth | None) -> str:
    """Return a row's remark: implausible growth, a manual or unsure match, or an absence."""
    if row.one is not None and row.other is not None:
        warning = None if growth is None else flag_growth(growth, NOISE[SizeSource.CAMERA])
        if warning in IMPLAUSIBLE_VERBS:
            return f"? {IMPLAUSIBLE_VERBS[warning]} too much"
        if row.by_hand:
            return "by hand"
        return f"? {row.confidence:.0%} sure" if row.is_uncertain else ""
    if row.answer is not None:
        return f"{row.answer}, marked by hand"
    if row.is_uncertain:
        return f"? {row.confidence:.0%} sure"
    by_hand = ", by hand" if row.by_hand else ""
    return f"{_format_absence(row, first_day)}{by_hand}"


def _format_absence(row: PairRow, first_day: str) -> str:
    """Explain why a fruitlet is absent from one of the two captures."""
    annotations = {
        Presence.FALLEN: "fallen",
        Presence.NOT_SEEN: "not seen",
        None: "not seen before",
    }
    if row.one is None:
        missing = annotations.get(row.presences[0], IN_ANOTHER_PHOTO)
        return f"{missing} on {first_day}" if missing == annotations[Presence.NOT_SEEN] else missing
    return annotations.get(row.presences[1], IN_ANOTHER_PHOTO)


def collect_refs(annotations: Iterable[MatchAnnotation]) -> frozenset[FruitletRef]:
    """Return the fruitlets that these annotations reference."""
    return frozenset(
        ref for annotation in annotations for ref in (annotation.one, annotation.other) if ref
    )


def format_side_effects(
    before: Sequence[Track], after: Sequence[Track], pair: Pair, edited: frozenset[FruitletRef]
) -> str:
    """Describe how a manual match changed fruitlets other than those in `edited`.

    `before` and `after` are the tracks without and with the match. Returns an empty string if
    nothing else changed.
    """
    rows = build_pair_rows(before, pair), build_pair_rows(after, pair)
    changes = list(_iter_pair_changes(*rows, edited))
    result_ids = {shown.record.result.id for shown in pair if shown.record.result is not None}
    if _group_outside_pair(before, result_ids) != _group_outside_pair(after, result_ids):
        changes.append(OTHER_DAYS_CHANGED)
    return f"Also changed: {'; '.join(changes)}." if changes else ""


def _iter_pair_changes(
    before: Sequence[PairRow], after: Sequence[PairRow], edited: frozenset[FruitletRef]
) -> Iterator[str]:
    """Yield a description of each row that changed, other than those in `edited`."""
    known = {(row.one, row.other): row for row in before}
    for row in after:
        old = known.get((row.one, row.other))
        shown = [ref for ref in (row.one, row.other) if ref is not None]
        named = f"fruitlet {row.number}"
        if old is None and len(shown) == 2 and not edited.issuperset(shown):
            yield f"{named} has a new match"
        elif old is None and not edited.issuperset(shown):
            yield f"{named} no longer has a match"
        elif old is not None and len(shown) == 1 and old.presences[1] is not row.presences[1]:
            yield f"{named} {COUNTS_AS.get(row.presences[1], 'counts as seen now')}"


def _group_outside_pair(
    tracks: Sequence[Track], result_ids: set[str]
) -> set[frozenset[FruitletRef]]:
    """Return each track's set of fruitlets, leaving out those in the results `result_ids`."""
    return {
        frozenset(
            ref
            for visit in track.visits.values()
            for ref in visit.refs
            if ref.result not in result_ids
        )
        for track in tracks
    } - {frozenset()}
