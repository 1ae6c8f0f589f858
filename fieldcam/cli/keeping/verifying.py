"""`fieldcam verify`, `recover` and `backup`: checking, repairing and copying a data folder."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import emit_either
from fieldcam.cli.progress import progress
from fieldcam.errors import StorageDamaged, StorageError
from fieldcam.words import number_of

if TYPE_CHECKING:
    from fieldcam.store.recovery.verifying import Verified

SUMMARY = "check all stored files, records and results without changing them"
TO_DO = (
    "Restore the files from a copy of this data folder. Run `fieldcam recover` to repair"
    " the database."
)


def register(commands: Subparsers[Parser]) -> None:
    """Register the `verify` command."""
    add_json(add_command(commands, "verify", SUMMARY, _verify))


def _verify(arguments: argparse.Namespace) -> None:
    """Verify the data folder, exiting with an error status if it is damaged."""
    from fieldcam.store.folder import data_path
    from fieldcam.sync.suspects import note_suspects

    path = data_path(arguments.data)
    found = _verified(path)
    note_suspects(path, found.problems)
    emit_either(arguments.json, _document(found), _lines(found))
    if not found.is_sound:
        raise StorageDamaged(f"Verification of {path} failed.", TO_DO)


def verified_lines(path: Path) -> Iterator[str]:
    """Yield the output of `fieldcam verify` for a folder, or the error that prevents it."""
    try:
        yield from _lines(_verified(path))
    except StorageError as error:
        yield error.message


def _verified(path: Path) -> Verified:
    from fieldcam.store.recovery.verifying import verify

    return verify(path, lambda files: progress(files, len(files), "file"))


def _lines(found: Verified) -> Iterator[str]:
    for problem in found.problems:
        yield f"{problem.fault}: {problem.name} ({problem.belongs_to})"
    yield from found.sentences
    if found.elsewhere:
        yield f"Stored only at the office: {number_of(found.elsewhere, 'image')}."
    checked = number_of(found.files, "file")
    if found.rows:
        checked += f" and {number_of(found.rows, 'record')}"
    yield f"Checked {checked}. {'All are intact.' if found.is_sound else ''}".rstrip()


def _document(found: Verified) -> dict[str, object]:
    return {
        "ok": found.is_sound,
        "files": found.files,
        "rows": found.rows,
        "kept_elsewhere": found.elsewhere,
        "problems": [
            {"name": each.name, "fault": each.fault, "belongs_to": each.belongs_to}
            for each in found.problems
        ],
        "sentences": list(found.sentences),
    }
