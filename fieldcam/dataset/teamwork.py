"""Reconciling several crews' work: block identity and conflicts.

`fieldcam.store.merging` explains how their rows are combined. Every change here is a new row.
"""

from collections.abc import Iterator
from itertools import combinations

from sqlite_utils import Database

from fieldcam.errors import InputError
from fieldcam.store.merging import Conflict, find_conflicts
from fieldcam.store.queries.blocks import get_block_members, list_blocks, list_stored_blocks
from fieldcam.store.queries.calipers import find_stranded_sizes
from fieldcam.store.queries.teamwork import (
    find_last_block_change,
    get_split_blocks,
    list_answers_of_mark,
)
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.orchard import BlockMerge, BlockName
from fieldcam.store.store import Store
from fieldcam.store.undo import revoke_command
from fieldcam.types import BlockSummary, EntryId

MIN_ID_CHARS = 6


def rename_block(store: Store, block: BlockSummary, name: str) -> None:
    """Rename a block, raising InputError if that would merge it with another."""
    wanted = name, block.orchard, block.variety, block.season
    for other in list_stored_blocks(store.database):
        if (
            other.id != block.id
            and (other.name, other.orchard, other.variety, other.season) == wanted
        ):
            raise InputError(
                f'There is already a block "{name}" with the same details.',
                "Use `fieldcam block merge` if they are the same block.",
            )
    store.append(*(BlockName(each, name) for each in get_block_members(store.database, block.id)))


def merge_blocks(store: Store, source: BlockSummary, target: BlockSummary) -> None:
    """Count all of one block's data as part of another, whose name and details apply."""
    if source.id == target.id:
        raise InputError(f'"{source.name}" and "{target.name}" are already one block.')
    members = get_block_members(store.database, source.id)
    store.append(*(BlockMerge(each, target.id) for each in members))


def split_block(store: Store, block: BlockSummary) -> tuple[EntryId, ...]:
    """Separate a merged block into those that the laptops created, and return their IDs."""
    members = get_block_members(store.database, block.id)
    if len(members) < 2:
        raise InputError(
            f'"{block.name}" was created once and never merged, so it has no parts.',
            "Run `fieldcam block list` to see the blocks.",
        )
    store.append(*(BlockMerge(each, None) for each in members))
    return members


def undo_block_change(store: Store) -> str:
    """Undo the latest rename, merge or split on any device, and return what it was."""
    if (change := find_last_block_change(store.database)) is None:
        raise InputError("No block has been renamed, merged or split.")
    return revoke_command(store, change)


def find_likely_duplicates(database: Database) -> Iterator[tuple[BlockSummary, BlockSummary]]:
    """Yield the pairs of blocks that differ only in case, punctuation or missing details."""
    split = get_split_blocks(database)
    shown = {block.id: block for block in list_blocks(database)}

    def simplify(block: BlockSummary) -> Iterator[str]:
        texts = block.name, block.orchard, block.variety, str(block.season or "")
        return ("".join(filter(str.isalnum, text.casefold())) for text in texts)

    for one, other in combinations(list_stored_blocks(database), 2):
        (name, other_name), *details = zip(simplify(one), simplify(other), strict=True)
        is_alike = name == other_name and all(a == b or not (a and b) for a, b in details)
        if is_alike and not {one.id, other.id} <= split:
            yield shown[one.id], shown[other.id]


def redate_late_sizes(store: Store) -> int:
    """Move the caliper sizes that arrived after their visit was redated, and return how many."""
    if sizes := find_stranded_sizes(store.database):
        store.append(*sizes.values(), *map(Undo, sizes), why="the visit's date was corrected")
    return len(sizes)


def resolve_conflict(store: Store, prefix: str) -> Conflict:
    """Keep the side of a conflict whose row ID starts with `prefix`, and revoke the other sides."""
    matches = {
        (conflict, claim)
        for conflict in find_conflicts(store.database)
        for claim in conflict.claims
        if len(prefix) >= MIN_ID_CHARS and claim.id.startswith(prefix)
    }
    if len(matches) != 1:
        raise InputError(
            f"{prefix!r} does not identify one side of a conflict.",
            "Run `fieldcam office status` to list the conflicts.",
        )
    ((conflict, kept),) = matches
    losers = [claim.id for claim in conflict.claims if claim.value != kept.value]
    store.transact(_revoke_sides, store, losers)
    return conflict


def _revoke_sides(store: Store, losers: list[EntryId]) -> None:
    """Revoke rows, with the answers that name the fruitlets which they count."""
    answers = [each for key in losers for each in list_answers_of_mark(store.database, key)]
    store.append(*map(Undo, (*losers, *answers)), why="a conflict was resolved")
