"""`fieldcam backup`: a copy of everything, of which each file was read back."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command
from fieldcam.cli.console import emit, narrate
from fieldcam.cli.progress import follow
from fieldcam.errors import BadInput, StorageDamaged
from fieldcam.words import number_of

if TYPE_CHECKING:
    from fieldcam.sync.backing_up import NotCopied

SUMMARY = "copy all photos and records to a folder, and verify every file"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `backup` command."""
    parser = add_command(commands, "backup", SUMMARY, _back_up)
    parser.add_argument("folder", metavar="FOLDER", help="a folder on another disk or a USB drive")


def _back_up(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import data_path
    from fieldcam.store.store import open_store
    from fieldcam.sync.backing_up import back_up, not_in_copy
    from fieldcam.sync.folder import FolderTransport
    from fieldcam.sync.places import shares_disk
    from fieldcam.sync.targets import full_name, open_target

    data, target = data_path(arguments.data), full_name(arguments.folder)
    if not isinstance(open_target(target), FolderTransport):
        raise BadInput(
            f"{target} is not a folder.", f"Use `fieldcam sync {target}` for this kind of remote."
        )
    with open_store(data) as store:
        files = follow(back_up(store.folder, store.database, Path(target)), "file")
        gone = not_in_copy(store.folder, store.database, Path(target))
    what = "all records and the local photos" if gone else "all photos and records"
    emit(f"{target} holds {what}: {number_of(files, 'file')}, all verified.")
    if shares_disk(data, target):
        emit(f"It is on the same disk as {data}, so a disk failure would lose both.")
    if gone:
        emit("\n".join(_lines(gone)))
    bring_back = f"To add them, run `fieldcam --data OFFICE sync {target}` on the office's machine."
    if any(each.was_there for each in gone):
        raise StorageDamaged(
            f"{target} has lost images that are no longer stored here.", bring_back
        )
    if gone:
        narrate(bring_back)


def _lines(gone: Sequence[NotCopied]) -> Iterator[str]:
    """Format the missing images with one line per tag and day."""
    yield f"{number_of(len(gone), 'image')} stored at the office but not in this backup:"
    for (what, places), count in Counter((each.belongs_to, each.held_at) for each in gone).items():
        yield f"  {what}: {number_of(count, 'image')}, at {' and in '.join(places)}"
