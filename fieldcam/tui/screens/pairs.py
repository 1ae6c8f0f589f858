"""The table of fruitlet matches between two captures, and the effects of a manual match."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from fieldcam.growth.grown import Growth, sd_of_difference
from fieldcam.growth.noise import NOISE
from fieldcam.growth.places import Track, TrackedVisit
from fieldcam.growth.warnings.doubts import SURE, Doubt, growth_doubt
from fieldcam.session.over_days.followed import Pair
from fieldcam.tui.widgets.sketch import letter_in, living
from fieldcam.values import Answer, EntryId, Fruitlet, MatchWord, Place, Presence, SizeSource
from fieldcam.values.state import Shown
from fieldcam.words import give_or_take

IN_ANOTHER = "in another photo"
NOTHING_TOLD: Mapping[Place, Answer] = {}
NEITHER = "Neither photo shows a fruitlet of this cluster."
NO_FRUIT = {Doubt.GROWTH: "grows", Doubt.SHRUNK: "shrinks"}
MIN_WIDTH = 9
"""The minimum width of a size column."""


@dataclass(frozen=True, slots=True)
class PairRow:
    """One fruitlet in one or both captures of a pair."""

    number: int
    """The track number, as in reports and tables."""
    one: Place | None
    """The fruitlet in the earlier capture."""
    other: Place | None
    sizes_mm: tuple[float | None, float | None]
    presences: tuple[Presence | None, Presence | None]
    """Its presence on each day, or None before it was first seen."""
    confidence: float
    """The confidence of the match, if both captures show the fruitlet."""
    by_hand: bool
    """Whether the operator made, confirmed or removed the match."""
    told: Answer | None = None
    """The operator's answer for a fruitlet that the later capture does not show."""
    sds_mm: tuple[float | None, float | None] = (None, None)
    """The standard deviations of the two sizes, or None if unknown."""

    @property
    def doubtful(self) -> bool:
        """Whether the match has low confidence and was not confirmed."""
        return self.confidence < SURE and not self.by_hand

    @property
    def missing(self) -> bool:
        """Whether the later capture does not show the fruitlet."""
        return self.other is None

    def growth(self, elapsed_days: int) -> Growth | None:
        """Return the growth, or None without two sizes from different days."""
        one, other = self.sizes_mm
        if one is None or other is None or not elapsed_days:
            return None
        return Growth(one, other, elapsed_days, sd_of_difference(*self.sds_mm))


def pair_rows(
    tracks: Sequence[Track],
    pair: Pair,
    words: Sequence[MatchWord] = (),
    told: Mapping[Place, Answer] = NOTHING_TOLD,
) -> tuple[PairRow, ...]:
    """Return a row for each fruitlet in either capture, in track order.

    `annotations` are the manual matches, and `given` holds the answers on the later day.
    """
    rows = [row for track in tracks if (row := _row(track, pair)) is not None]
    alone = {(word.one, word.not_in) for word in words if word.other is None}
    return tuple(
        replace(
            row,
            by_hand=row.by_hand or _unmatched(row, pair, alone),
            told=_told(row, tracks, told),
        )
        for row in rows
    )


def unplaced(tracks: Sequence[Track], pair: Pair) -> tuple[tuple[Fruitlet, ...], ...]:
    """Return each capture's fruitlets that have no depth and so cannot be matched."""
    known = {place for track in tracks for visit in track.visits.values() for place in visit.places}
    return tuple(
        tuple(
            fruitlet
            for fruitlet in living(shown)
            if shown.record.result is not None
            and Place(shown.record.result.id, fruitlet.id) not in known
        )
        for shown in pair
    )


def said_word(rows: Sequence[PairRow], chosen: int, number: int, pair: Pair) -> MatchWord | None:
    """Build the annotation that matches row `chosen` to row `number`, or to nothing for 0.

    Returns None if a row does not exist or the two are not from different captures.
    """
    here = next((row for row in rows if row.number == chosen), None)
    there = next((row for row in rows if row.number == number), None)
    if here is None or (number and there is None):
        return None
    if there is not None:
        one, other = here.one or there.one, there.other if here.one else here.other
        return None if one is None or other is None else MatchWord(one, other)
    later, earlier = pair[1].record.result, pair[0].record.result
    if here.one is not None and later is not None:
        return MatchWord(here.one, None, later.id)
    if here.other is not None and earlier is not None:
        return MatchWord(here.other, None, earlier.id)
    return None


def pair_lines(
    rows: Sequence[PairRow],
    pair: Pair,
    chosen: int,
    alone: Sequence[Sequence[Fruitlet]] = ((), ()),
    asked: bool = False,
) -> Iterator[str]:
    """Yield a table of both days' sizes, the growth and the match confidence.

    `alone` holds each capture's fruitlets without depth. `asked` means that the missing fruitlets
    await an answer.
    """
    if not rows and not any(alone):
        yield NEITHER
        return
    days = [f"{shown.record.day:%d %b}" for shown in pair]
    sizes = [_sizes(row, pair) for row in rows]
    width = max([MIN_WIDTH, *(len(size) for of_row in sizes for size in of_row)])
    yield f"      {days[0]:>{width}}  {days[1]:>{width}}   mm/day"
    elapsed = _elapsed(pair)
    for row, (one, other) in zip(rows, sizes, strict=True):
        mark = ">" if row.number == chosen else " "
        growth = row.growth(elapsed)
        said = _asked(row) if asked and row.missing else _said(row, days[0], growth)
        grown = f"{one:>{width}}  {other:>{width}}   {_rate(growth):8}"
        yield f"{mark}{row.number:3}  {grown} {said}".rstrip()
    for day, shown, fruitlets in zip(days, pair, alone, strict=True):
        for fruitlet in fruitlets:
            letter = letter_in(shown, fruitlet.id)
            yield f"   ?  {letter} on {day} has no depth and may be any of these"


def _row(track: Track, pair: Pair) -> PairRow | None:
    one, other = (_place(track, shown) for shown in pair)
    if one is None and other is None:
        return None
    earlier, later = (_visit(track, shown) for shown in pair)
    first, second = _fruitlet(pair[0], one), _fruitlet(pair[1], other)
    return PairRow(
        track.number,
        one,
        other,
        (_diameter(first), _diameter(second)),
        (
            None if earlier is None else earlier.sighting.presence,
            None if later is None else later.sighting.presence,
        ),
        1.0 if later is None or one is None or other is None else later.sighting.confidence,
        one is not None and other is not None and later is not None and later.by_hand,
        sds_mm=(
            None if first is None else first.sd_mm,
            None if second is None else second.sd_mm,
        ),
    )


def _unmatched(row: PairRow, pair: Pair, alone: Collection[tuple[Place, EntryId | None]]) -> bool:
    """Return whether the operator stated that the other capture does not show the fruitlet."""
    earlier, later = (shown.record.result for shown in pair)
    if row.one is None and row.other is not None and earlier is not None:
        return (row.other, earlier.id) in alone
    if row.other is None and row.one is not None and later is not None:
        return (row.one, later.id) in alone
    return False


def _visit(track: Track, shown: Shown) -> TrackedVisit | None:
    day = shown.record.day
    return None if day is None else track.visits.get(day)


def _place(track: Track, shown: Shown) -> Place | None:
    reading, visit = shown.record.result, _visit(track, shown)
    if reading is None or visit is None:
        return None
    return next((place for place in visit.places if place.reading == reading.id), None)


def _fruitlet(shown: Shown, place: Place | None) -> Fruitlet | None:
    if shown.reading is None or place is None:
        return None
    return next((each for each in shown.reading.fruitlets if each.id == place.fruitlet), None)


def _diameter(fruitlet: Fruitlet | None) -> float | None:
    return None if fruitlet is None else fruitlet.diameter_mm


def _elapsed(pair: Pair) -> int:
    one, other = (shown.record.day for shown in pair)
    return 0 if one is None or other is None else (other - one).days


def _sizes(row: PairRow, pair: Pair) -> tuple[str, str]:
    one, other = (
        _size(shown, place, size, sd)
        for shown, place, size, sd in zip(
            pair, (row.one, row.other), row.sizes_mm, row.sds_mm, strict=True
        )
    )
    return one, other


def _size(shown: Shown, place: Place | None, diameter_mm: float | None, sd_mm: float | None) -> str:
    if place is None:
        return "-"
    size = "no size" if diameter_mm is None else f"{diameter_mm:5.2f}{give_or_take(sd_mm)}"
    return f"{letter_in(shown, place.fruitlet)} {size}"


def _rate(growth: Growth | None) -> str:
    return "" if growth is None else f"{growth.rate_mm_per_day:+.2f}"


def _said(row: PairRow, first_day: str, growth: Growth | None) -> str:
    if row.one is not None and row.other is not None:
        doubt = None if growth is None else growth_doubt(growth, NOISE[SizeSource.CAMERA])
        if doubt in NO_FRUIT:
            return f"? {NO_FRUIT[doubt]} too much"
        if row.by_hand:
            return "by hand"
        return f"? {row.confidence:.0%} sure" if row.doubtful else ""
    by_hand = ", by hand" if row.by_hand else ""
    return f"{_missing(row, first_day)}{by_hand}"


def _asked(row: PairRow) -> str:
    """Describe a missing fruitlet by the operator's answer, or else by the image."""
    if row.told is not None:
        return f"{row.told}, marked by hand"
    empty = row.presences[1] is Presence.FALLEN
    looks = "its spot looks empty" if empty else "it may be hidden"
    return f"missing: {looks}"


def _told(row: PairRow, tracks: Sequence[Track], answers: Mapping[Place, Answer]) -> Answer | None:
    """Return the answer given for any earlier capture of the row's track."""
    track = next(track for track in tracks if track.number == row.number)
    places = (place for visit in track.visits.values() for place in visit.places)
    return next((answers[place] for place in places if place in answers), None)


def _missing(row: PairRow, first_day: str) -> str:
    words = {Presence.FALLEN: "fallen", Presence.NOT_SEEN: "not seen", None: "not seen before"}
    if row.one is None:
        missing = words.get(row.presences[0], IN_ANOTHER)
        return f"{missing} on {first_day}" if missing == words[Presence.NOT_SEEN] else missing
    return words.get(row.presences[1], IN_ANOTHER)
