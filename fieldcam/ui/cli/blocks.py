"""`fieldcam block`: listing, renaming, merging and splitting blocks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

from fieldcam._util.command_line import Json, create_group
from fieldcam._util.text import format_count, format_table
from fieldcam.storage.store.folder import resolve_data_path
from fieldcam.ui.cli.common import open_data
from fieldcam.ui.cli.console import emit, emit_either, narrate
from fieldcam.ui.cli.options import DataFolder, Name

if TYPE_CHECKING:
    from fieldcam.storage.journal.season import Catalog
    from fieldcam.storage.store.store import Store

UNDO_HINT = "`fieldcam block undo` reverses this."


app = create_group("block", "List, rename, merge and split blocks.")


def format_likely_duplicates(catalog: Catalog) -> Iterator[str]:
    """Yield a question about each pair of similar blocks, with the command that merges them."""
    from fieldcam.season.commands.teamwork import find_likely_duplicates

    for one, other in find_likely_duplicates(catalog):
        yield f'Are "{one.label}" and "{other.label}" the same block? If so, run:'
        yield f"  fieldcam block merge {quote(other.label)} {quote(one.label)}"


@app.command(name="list")
def list_blocks(*, as_json: Json = False, data: DataFolder = None) -> None:
    """List the blocks and likely duplicates."""
    from fieldcam.season.commands.teamwork import find_likely_duplicates
    from fieldcam.storage.store.overviews import load_overview

    with open_data(data) as store:
        catalog = store.load_catalog()
        overviews = {block: load_overview(store, block) for block in catalog.blocks}
    blocks = [
        {
            "id": block.id,
            "name": block.label,
            "orchard": block.orchard,
            "variety": block.variety,
            "season": block.season,
            "trees": overview.trees,
            "clusters": overview.clusters,
            "visits": len(overview.days),
            "parts": len(block.members),
        }
        for block, overview in overviews.items()
    ]
    pairs = [(one.label, other.label) for one, other in find_likely_duplicates(catalog)]
    questions = format_likely_duplicates(catalog)
    columns = "name", "orchard", "variety", "season", "clusters", "visits", "parts"
    rows = [[str(block[name] or "-") for name in columns] for block in blocks]
    lines = format_table([columns, *rows], "<<<>>>>") if rows else ["There are no blocks yet."]
    emit_either(as_json, {"blocks": blocks, "likely_duplicates": pairs}, [*lines, *questions])


@app.command
def rename(block: str, name: Name, /, *, data: DataFolder = None) -> None:
    """Give a block another name.

    Args:
        block: Its name, as listed.
        name: The new name.
    """
    from fieldcam.season.commands.teamwork import rename_block

    with _open(data) as store:
        chosen = store.choose_season(block).block
        rename_block(store, chosen, name)
    emit(f'"{chosen.label}" is now "{name}". {UNDO_HINT}')


@app.command
def merge(block: str, into: str, /, *, data: DataFolder = None) -> None:
    """Count one block as part of another.

    Args:
        block: The duplicate.
        into: The block whose name and details are kept.
    """
    from fieldcam.season.commands.teamwork import merge_blocks

    with _open(data) as store:
        source = store.choose_season(block)
        target = store.choose_season(into)
        merge_blocks(store, source.block, target.block)
        if shared := source.clusters.keys() & target.clusters.keys():
            tags = format_count(len(shared), "tag")
            narrate(f"The blocks share {tags}. Joining their lists can take a minute.")
    emit(f'"{source.block.label}" is now part of "{target.block.label}". {UNDO_HINT}')


@app.command
def split(block: str, /, *, data: DataFolder = None) -> None:
    """Separate the parts of a merged block.

    Args:
        block: Its name, as listed.
    """
    from fieldcam.season.commands.teamwork import split_block

    with _open(data) as store:
        parts = split_block(store, store.choose_season(block).block)
        names = [f'  "{store.load_season(block_id).block.label}"' for block_id in parts]
    emit("\n".join(["The block is now:", *names, UNDO_HINT]))


@app.command
def undo(*, data: DataFolder = None) -> None:
    """Undo the latest rename, merge or split."""
    from fieldcam.season.commands.teamwork import undo_block_change

    with _open(data) as store:
        emit(f"Undid {undo_block_change(store)}.")


def _open(data: Path | None) -> AbstractContextManager[Store]:
    from fieldcam.storage.store.tables import open_with_tables

    return open_with_tables(resolve_data_path(data))
