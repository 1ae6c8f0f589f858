"""`fieldcam block`: listing, renaming, merging and splitting blocks."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import asdict
from shlex import quote
from typing import TYPE_CHECKING

from fieldcam._util.text import format_table
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json, parse_name
from fieldcam.cli.common import choose_block, open_data
from fieldcam.cli.console import emit, emit_either
from fieldcam.store.folder import resolve_data_path

if TYPE_CHECKING:
    from sqlite_utils import Database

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


def format_likely_duplicates(database: Database) -> Iterator[str]:
    """Yield a question about each pair of similar blocks, with the command that merges them."""
    from fieldcam.dataset.teamwork import find_likely_duplicates

    for one, other in find_likely_duplicates(database):
        yield f'Are "{one.name}" and "{other.name}" the same block? If so, run:'
        yield f"  fieldcam block merge {quote(other.name)} {quote(one.name)}"


def _run_list(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import find_likely_duplicates
    from fieldcam.store.queries.blocks import get_block_members, list_blocks

    with open_data(arguments.data) as store:
        database = store.database
        blocks = [
            asdict(each) | {"parts": len(get_block_members(database, each.id))}
            for each in list_blocks(database)
        ]
        pairs = [(one.name, other.name) for one, other in find_likely_duplicates(database)]
        questions = list(format_likely_duplicates(database))
    columns = "name", "orchard", "variety", "season", "clusters", "visits", "parts"
    rows = [[str(block[name] or "-") for name in columns] for block in blocks]
    lines = format_table([columns, *rows], "<<<>>>>") if rows else ["There are no blocks yet."]
    emit_either(
        arguments.json, {"blocks": blocks, "likely_duplicates": pairs}, [*lines, *questions]
    )


def _run_rename(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import rename_block

    with _open(arguments) as store:
        rename_block(store, block := choose_block(store.database, arguments.block), arguments.name)
    emit(f'"{block.name}" is now "{arguments.name}". {UNDO_HINT}')


def _run_merge(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import merge_blocks

    with _open(arguments) as store:
        source, target = (
            choose_block(store.database, n) for n in (arguments.block, arguments.target)
        )
        merge_blocks(store, source, target)
    emit(f'"{source.name}" is now part of "{target.name}". {UNDO_HINT}')


def _run_split(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import split_block
    from fieldcam.store.queries.blocks import get_block_name

    with _open(arguments) as store:
        parts = split_block(store, choose_block(store.database, arguments.block))
        names = [f'  "{get_block_name(store.database, each)}"' for each in parts]
    emit("\n".join(["The block is now:", *names, UNDO_HINT]))


def _run_undo(arguments: argparse.Namespace) -> None:
    from fieldcam.dataset.teamwork import undo_block_change

    with _open(arguments) as store:
        emit(f"Undid {undo_block_change(store)}.")


def _open(arguments: argparse.Namespace) -> AbstractContextManager[Store]:
    from fieldcam.dataset.numbers import open_numbered_store

    return open_numbered_store(resolve_data_path(arguments.data))
