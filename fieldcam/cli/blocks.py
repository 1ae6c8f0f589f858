"""`fieldcam block`: listing, renaming, merging and splitting blocks."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from contextlib import AbstractContextManager
from shlex import quote
from typing import TYPE_CHECKING

from fieldcam._util.text import format_table
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json, parse_name
from fieldcam.cli.common import open_data
from fieldcam.cli.console import emit, emit_either
from fieldcam.store.folder import resolve_data_path

if TYPE_CHECKING:
    from fieldcam.journal.season import Catalog
    from fieldcam.store.store import Store

UNDO_HINT = "`fieldcam block undo` reverses this."


def register(commands: Subparsers[Parser]) -> None:
    """Register the `block` commands."""
    actions = add_group(commands, "block", "list, rename, merge and split blocks")
    add_json(add_command(actions, "list", "list the blocks and likely duplicates", _run_list))
    rename = add_command(actions, "rename", "give a block another name", _run_rename)
    rename.add_argument("block", metavar="BLOCK", help="its name, as listed")
    rename.add_argument("name", type=parse_name, metavar="NAME", help="the new name")
    merge = add_command(actions, "merge", "count one block as part of another", _run_merge)
    merge.add_argument("block", metavar="BLOCK", help="the duplicate")
    merge.add_argument("target", metavar="INTO", help="the block whose name and details are kept")
    split = add_command(actions, "split", "separate the parts of a merged block", _run_split)
    split.add_argument("block", metavar="BLOCK", help="its name, as listed")
    add_command(actions, "undo", "undo the latest rename, merge or split", _run_undo)


def format_likely_duplicates(catalog: Catalog) -> Iterator[str]:
    """Yield a question about each pair of similar blocks, with the command that merges them."""
    from fieldcam.dataset.teamwork import find_likely_duplicates

    for one, other in find_likely_duplicates(catalog):
        yield f'Are "{one.label}" and "{other.label}" the same block? If so, run:'
        yield f"  fieldcam block merge {quote(other.label)} {quote(one.label)}"


def _run_list(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import find_likely_duplicates

    with open_data(arguments.data) as store:
        catalog = store.load_catalog()
        blocks = [
            {
                "id": season.block.id,
                "name": season.block.label,
                "orchard": season.block.orchard,
                "variety": season.block.variety,
                "season": season.block.season,
                "trees": len(season.trees),
                "clusters": len(season.tree_of),
                "visits": len(season.visits),
                "parts": len(season.block.members),
            }
            for season in store.iter_seasons()
        ]
    pairs = [(one.label, other.label) for one, other in find_likely_duplicates(catalog)]
    questions = format_likely_duplicates(catalog)
    columns = "name", "orchard", "variety", "season", "clusters", "visits", "parts"
    rows = [[str(block[name] or "-") for name in columns] for block in blocks]
    lines = format_table([columns, *rows], "<<<>>>>") if rows else ["There are no blocks yet."]
    emit_either(
        arguments.json, {"blocks": blocks, "likely_duplicates": pairs}, [*lines, *questions]
    )


def _run_rename(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import rename_block

    with _open(arguments) as store:
        block = store.choose_season(arguments.block).block
        rename_block(store, block, arguments.name)
    emit(f'"{block.label}" is now "{arguments.name}". {UNDO_HINT}')


def _run_merge(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import merge_blocks

    with _open(arguments) as store:
        source, target = (store.choose_season(n).block for n in (arguments.block, arguments.target))
        merge_blocks(store, source, target)
    emit(f'"{source.label}" is now part of "{target.label}". {UNDO_HINT}')


def _run_split(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import split_block

    with _open(arguments) as store:
        parts = split_block(store, store.choose_season(arguments.block).block)
        names = [f'  "{store.load_season(each).block.label}"' for each in parts]
    emit("\n".join(["The block is now:", *names, UNDO_HINT]))


def _run_undo(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import undo_block_change

    with _open(arguments) as store:
        emit(f"Undid {undo_block_change(store)}.")


def _open(arguments: argparse.Namespace) -> AbstractContextManager[Store]:
    from fieldcam.store.tables import open_with_tables

    return open_with_tables(resolve_data_path(arguments.data))
