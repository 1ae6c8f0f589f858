"""What a word on one match has changed for other fruitlets; no widgets."""

from collections.abc import Iterable, Iterator, Sequence

from fieldcam.growth.places import Track
from fieldcam.session.over_days.followed import Pair
from fieldcam.tui.screens.pairs import PairRow, build_pair_rows
from fieldcam.tui.widgets.sketch import get_letter
from fieldcam.values import FruitletRef, MatchAnnotation, Presence

OTHER_DAYS_CHANGED = "fruitlets on other days were rematched"
COUNTS_AS: dict[Presence | None, str] = {
    Presence.FALLEN: "now counts as fallen",
    Presence.NOT_SEEN: "now counts as not seen",
}


def collect_refs(annotations: Iterable[MatchAnnotation]) -> frozenset[FruitletRef]:
    """Return the fruitlets that these annotations reference."""
    return frozenset(
        ref for annotation in annotations for ref in (annotation.one, annotation.other) if ref
    )


def format_side_effects(
    before: Sequence[Track], after: Sequence[Track], pair: Pair, edited: frozenset[FruitletRef]
) -> str:
    """Describe the side effects of a match on fruitlets not in `edited`, if there are any."""
    rows = build_pair_rows(before, pair), build_pair_rows(after, pair)
    changes = list(_iter_pair_changes(*rows, pair, edited))
    result_ids = {shown.record.result.id for shown in pair if shown.record.result is not None}
    if _group_outside_pair(before, result_ids) != _group_outside_pair(after, result_ids):
        changes.append(OTHER_DAYS_CHANGED)
    return f"Also changed: {'; '.join(changes)}." if changes else ""


def _iter_pair_changes(
    before: Sequence[PairRow], after: Sequence[PairRow], pair: Pair, edited: frozenset[FruitletRef]
) -> Iterator[str]:
    known = {(row.one, row.other): row for row in before}
    for row in after:
        old = known.get((row.one, row.other))
        shown = [ref for ref in (row.one, row.other) if ref is not None]
        letters = [
            get_letter(capture, ref.fruitlet)
            for capture, ref in zip(pair, (row.one, row.other), strict=True)
            if ref is not None
        ]
        named = f"{row.number} ({letters[0]})"
        if old is None and len(shown) == 2 and not edited.issuperset(shown):
            yield f"{named} is now matched with {letters[1]}"
        elif old is None and not edited.issuperset(shown):
            yield f"{named} no longer has a match"
        elif old is not None and len(shown) == 1 and old.presences[1] is not row.presences[1]:
            yield f"{named} {COUNTS_AS.get(row.presences[1], 'counts as seen now')}"


def _group_outside_pair(
    tracks: Sequence[Track], result_ids: set[str]
) -> set[frozenset[FruitletRef]]:
    """Return the grouping into tracks of the fruitlets in all other captures."""
    return {
        frozenset(
            ref
            for visit in track.visits.values()
            for ref in visit.refs
            if ref.reading not in result_ids
        )
        for track in tracks
    } - {frozenset()}
