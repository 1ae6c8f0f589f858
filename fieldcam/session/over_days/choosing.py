"""Lets other readings of pictures count: of a picture's readings that stand the last one does."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.codec.readings import parse_result
from fieldcam.session.deciding.learning import learn_cluster
from fieldcam.session.over_days.carrying import transfer_annotations
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.reading_words import list_results
from fieldcam.store.queries.recipes import CaptureResults
from fieldcam.store.rows.judgements import Undo
from fieldcam.store.seals import fetch_verified_document
from fieldcam.store.store import Store
from fieldcam.values import EntryId

ACTIVATION_REASON = "another reading of the picture was chosen"


@dataclass(frozen=True, slots=True)
class Activation:
    """The changes made by activating other results."""

    captures: int = 0
    transferred: int = 0
    """The number of annotations transferred to the new results."""
    unmatched: tuple[CaptureResults, ...] = ()
    """The captures with an annotation on a fruitlet that the new result lacks."""


def activate_results(store: Store, captures: Sequence[CaptureResults]) -> Activation:
    """Make each capture's `made` result its current one, transferring the annotations.

    This is one transaction, so no forecast mixes old and new results.

    Raises:
        CorruptResultError: If a result cannot be loaded.
    """
    return store.transact(_activate, store, captures)


def _activate(store: Store, captures: Sequence[CaptureResults]) -> Activation:
    changed = {p.made: p for p in captures if p.made is not None and p.made != p.result}
    moves = {p.result: made for made, p in changed.items() if p.result is not None}
    transferred = transfer_annotations(store.database, moves)
    chosen = {p.id: made for made, p in changed.items()}
    store.append(*_iter_undo_rows(store.database, chosen), *transferred.rows, why=ACTIVATION_REASON)
    for made, capture in changed.items():
        if capture.result is None and capture.visit is not None:
            # A capture's first result may show a new tag.
            result = parse_result(fetch_verified_document(store.database, made))
            store.append(*learn_cluster(WalkView(store, capture.visit), capture.id, result))
    left = tuple(p for p in changed.values() if p.result in transferred.unmatched)
    return Activation(len(changed), len(transferred.rows), left)


def _iter_undo_rows(database: Database, chosen: Mapping[EntryId, EntryId]) -> Iterator[Undo]:
    """Yield the rows that activate the chosen results and revoke all later ones."""
    passed = set()
    for each in list_results(database, chosen):
        wanted = each.id == chosen[each.capture]
        if wanted:
            passed.add(each.capture)
        if each.stands != wanted and each.capture in passed:
            yield Undo(each.id, undone=not wanted)
