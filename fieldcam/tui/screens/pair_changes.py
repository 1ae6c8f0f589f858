"""What a word on one match has changed for other fruitlets; no widgets."""

from collections.abc import Iterable, Iterator, Sequence

from fieldcam.growth.places import Track
from fieldcam.session.over_days.followed import Pair
from fieldcam.tui.screens.pairs import PairRow, pair_rows
from fieldcam.tui.widgets.sketch import letter_in
from fieldcam.values import MatchWord, Place, Presence

ELSEWHERE = "fruitlets on other days were rematched"
COUNTS_AS: dict[Presence | None, str] = {
    Presence.FALLEN: "now counts as fallen",
    Presence.NOT_SEEN: "now counts as not seen",
}


def places_of(words: Iterable[MatchWord]) -> frozenset[Place]:
    """Return the fruitlets that these annotations reference."""
    return frozenset(place for word in words for place in (word.one, word.other) if place)


def told_changes(
    before: Sequence[Track], after: Sequence[Track], pair: Pair, said: frozenset[Place]
) -> str:
    """Describe the side effects of a match on fruitlets not in `edited`, if there are any."""
    rows = pair_rows(before, pair), pair_rows(after, pair)
    told = list(_in_pair(*rows, pair, said))
    readings = {shown.record.result.id for shown in pair if shown.record.result is not None}
    if _outside(before, readings) != _outside(after, readings):
        told.append(ELSEWHERE)
    return f"Also changed: {'; '.join(told)}." if told else ""


def _in_pair(
    before: Sequence[PairRow], after: Sequence[PairRow], pair: Pair, said: frozenset[Place]
) -> Iterator[str]:
    known = {(row.one, row.other): row for row in before}
    for row in after:
        old = known.get((row.one, row.other))
        shown = [place for place in (row.one, row.other) if place is not None]
        letters = [
            letter_in(picture, place.fruitlet)
            for picture, place in zip(pair, (row.one, row.other), strict=True)
            if place is not None
        ]
        named = f"{row.number} ({letters[0]})"
        if old is None and len(shown) == 2 and not said.issuperset(shown):
            yield f"{named} is now matched with {letters[1]}"
        elif old is None and not said.issuperset(shown):
            yield f"{named} no longer has a match"
        elif old is not None and len(shown) == 1 and old.presences[1] is not row.presences[1]:
            yield f"{named} {COUNTS_AS.get(row.presences[1], 'counts as seen now')}"


def _outside(tracks: Sequence[Track], readings: set[str]) -> set[frozenset[Place]]:
    """Return the grouping into tracks of the fruitlets in all other captures."""
    return {
        frozenset(
            place
            for visit in track.visits.values()
            for place in visit.places
            if place.reading not in readings
        )
        for track in tracks
    } - {frozenset()}
