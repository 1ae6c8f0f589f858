"""Reconciling several crews' work: block identity and conflicts.

`storage/journal/fold.py` explains how their events are combined. Every change here is a new entry.
"""

from collections.abc import Iterator
from itertools import combinations

from fieldcam.errors import InputError
from fieldcam.season.commands.undo import filter_undoable, revoke
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Block, Catalog, Conflict
from fieldcam.storage.store.store import Store
from fieldcam.types import EntryId

MIN_ID_CHARS = 6


def rename_block(store: Store, block: Block, name: str) -> None:
    """Rename a block, raising InputError if that would merge it with another."""
    for other in store.load_catalog().blocks:
        if other.id != block.id and (other.name, other.details) == (name, block.details):
            raise InputError(
                f'There is already a block "{name}" with the same details.',
                "Use `fieldcam block merge` if they are the same block.",
            )
    store.append(*(events.BlockRenamed(member, name) for member in block.members))


def merge_blocks(store: Store, source: Block, target: Block) -> None:
    """Count all of one block's data as part of another, whose name and details apply.

    A detail that only the source has is kept.
    """
    if source.id == target.id:
        raise InputError(f'"{source.label}" and "{target.label}" are already one block.')
    changes: list[events.Event] = [
        events.BlockMerged(member, target.id) for member in source.members
    ]
    details = (
        target.orchard or source.orchard,
        target.variety or source.variety,
        target.season or source.season,
    )
    if details != (target.orchard, target.variety, target.season):
        changes += (events.BlockDescribed(member, *details) for member in target.members)
    store.append(*changes)


def split_block(store: Store, block: Block) -> tuple[EntryId, ...]:
    """Separate a merged block into those that the laptops created, and return their IDs."""
    if len(block.members) < 2:
        raise InputError(
            f'"{block.label}" was created once and never merged, so it has no parts.',
            "Run `fieldcam block list` to see the blocks.",
        )
    store.append(*(events.BlockMerged(member, None) for member in block.members))
    return block.members


def undo_block_change(store: Store) -> str:
    """Undo the latest rename, merge or split on any device, and return what it was."""
    if not (changes := filter_undoable(store.load_catalog().entries, [events.UndoScope.BLOCKS])):
        raise InputError("No block has been renamed, merged or split.")
    return revoke(store, changes[-1])


def find_likely_duplicates(catalog: Catalog) -> Iterator[tuple[Block, Block]]:
    """Yield the pairs of blocks that differ only in case, punctuation or missing details."""

    def simplify(block: Block) -> Iterator[str]:
        texts = block.name, block.orchard, block.variety, str(block.season or "")
        return ("".join(filter(str.isalnum, text.casefold())) for text in texts)

    for one, other in combinations(catalog.blocks, 2):
        (name, other_name), *details = zip(simplify(one), simplify(other), strict=True)
        is_alike = name == other_name and all(a == b or not (a and b) for a, b in details)
        if is_alike and not {one.id, other.id} <= catalog.split:
            yield one, other


def resolve_conflict(store: Store, prefix: str) -> list[Conflict]:
    """Settle the conflicts in which an entry is one side, by stating that side again.

    `prefix` is the beginning of the entry's ID. Returns those conflicts.
    """
    sides = [
        (conflict, claim)
        for season in store.iter_seasons()
        for conflict in season.conflicts
        for claim in conflict.claims
        if len(prefix) >= MIN_ID_CHARS and claim.entry.id.startswith(prefix)
    ]
    if len({claim.entry.id for _, claim in sides}) != 1:
        raise InputError(
            f"{prefix!r} does not identify one side of a conflict.",
            "Run `fieldcam office status` to list the conflicts.",
        )
    store.append(*(claim.event for _, claim in sides), why="a conflict was resolved")
    return [conflict for conflict, _ in sides]
