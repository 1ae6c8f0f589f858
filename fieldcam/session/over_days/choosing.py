"""Lets other readings of pictures count: of a picture's readings that stand the last one does."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.codec.readings import parse_reading
from fieldcam.session.deciding.learning import learned
from fieldcam.session.over_days.carrying import carried_words
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.reading_words import readings_of
from fieldcam.store.queries.recipes import ReadPicture
from fieldcam.store.rows.judgements import Undo
from fieldcam.store.seals import sealed_document
from fieldcam.store.store import Store
from fieldcam.values import EntryId

WHY = "another reading of the picture was chosen"


@dataclass(frozen=True, slots=True)
class Chosen:
    """The changes made by activating other results."""

    pictures: int = 0
    carried: int = 0
    """The number of annotations transferred to the new results."""
    left: tuple[ReadPicture, ...] = ()
    """The captures with an annotation on a fruitlet that the new result lacks."""


def let_count(store: Store, pictures: Sequence[ReadPicture]) -> Chosen:
    """Make each capture's `made` result its current one, transferring the annotations.

    This is one transaction, so no forecast mixes old and new results.

    Raises:
        CorruptResultError: If a result cannot be loaded.
    """
    return store.together(_choose, store, pictures)


def _choose(store: Store, pictures: Sequence[ReadPicture]) -> Chosen:
    changed = {p.made: p for p in pictures if p.made is not None and p.made != p.result}
    moves = {p.result: made for made, p in changed.items() if p.result is not None}
    carried = carried_words(store.database, moves)
    chosen = {p.id: made for made, p in changed.items()}
    store.append(*_undoing(store.database, chosen), *carried.words, why=WHY)
    for made, picture in changed.items():
        if picture.result is None and picture.visit is not None:
            # A capture's first result may show a new tag.
            reading = parse_reading(sealed_document(store.database, made))
            store.append(*learned(WalkView(store, picture.visit), picture.id, reading))
    left = tuple(p for p in changed.values() if p.result in carried.left)
    return Chosen(len(changed), len(carried.words), left)


def _undoing(database: Database, chosen: Mapping[EntryId, EntryId]) -> Iterator[Undo]:
    """Yield the rows that activate the chosen results and revoke all later ones."""
    passed = set()
    for each in readings_of(database, chosen):
        wanted = each.id == chosen[each.capture]
        if wanted:
            passed.add(each.capture)
        if each.stands != wanted and each.capture in passed:
            yield Undo(each.id, undone=not wanted)
