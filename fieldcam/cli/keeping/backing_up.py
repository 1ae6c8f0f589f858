"""`fieldcam backup`: a copy of everything, of which each file was read back."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command
from fieldcam.cli.console import emit, narrate
from fieldcam.cli.progress import show_updates
from fieldcam.errors import CorruptDatabaseError, InputError
from fieldcam.words import format_count

if TYPE_CHECKING:
    from fieldcam.sync.backing_up import MissingFromBackup

BACKUP_SUMMARY = "copy all photos and records to a folder, and verify every file"


def register_backup(commands: Subparsers[Parser]) -> None:
    """Register the `backup` command."""
    parser = add_command(commands, "backup", BACKUP_SUMMARY, _run_backup)
    parser.add_argument("folder", metavar="FOLDER", help="a folder on another disk or a USB drive")


def _run_backup(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.store import open_store
    from fieldcam.sync.backing_up import back_up, find_missing_from_backup
    from fieldcam.sync.folder import FolderTransport
    from fieldcam.sync.places import is_on_same_disk
    from fieldcam.sync.targets import normalize_address, open_remote

    data, target = resolve_data_path(arguments.data), normalize_address(arguments.folder)
    if not isinstance(open_remote(target), FolderTransport):
        raise InputError(
            f"{target} is not a folder.", f"Use `fieldcam sync {target}` for this kind of remote."
        )
    with open_store(data) as store:
        files = show_updates(back_up(store.folder, store.database, Path(target)), "file")
        gone = find_missing_from_backup(store.folder, store.database, Path(target))
    what = "all records and the local photos" if gone else "all photos and records"
    emit(f"{target} holds {what}: {format_count(files, 'file')}, all verified.")
    if is_on_same_disk(data, target):
        emit(f"It is on the same disk as {data}, so a disk failure would lose both.")
    if gone:
        emit("\n".join(_format_missing(gone)))
    hint = f"To add them, run `fieldcam --data OFFICE sync {target}` on the office's machine."
    if any(each.was_there for each in gone):
        raise CorruptDatabaseError(
            f"{target} has lost images that are no longer stored here.", hint
        )
    if gone:
        narrate(hint)


def _format_missing(gone: Sequence[MissingFromBackup]) -> Iterator[str]:
    """Format the missing images with one line per tag and day."""
    yield f"{format_count(len(gone), 'image')} stored at the office but not in this backup:"
    for (what, remotes), count in Counter((each.belongs_to, each.held_at) for each in gone).items():
        yield f"  {what}: {format_count(count, 'image')}, at {' and in '.join(remotes)}"
