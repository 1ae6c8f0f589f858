"""`fieldcam verify`, `recover` and `backup`: checking, repairing and copying a data folder."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import emit_either
from fieldcam.cli.progress import show_progress
from fieldcam.errors import CorruptDatabaseError, StorageError
from fieldcam.words import format_count

if TYPE_CHECKING:
    from fieldcam.store.recovery.verifying import VerifyReport

VERIFY_SUMMARY = "check all stored files, records and results without changing them"
REPAIR_HINT = (
    "Restore the files from a copy of this data folder. Run `fieldcam recover` to repair"
    " the database."
)


def register_verify(commands: Subparsers[Parser]) -> None:
    """Register the `verify_folder` command."""
    add_json(add_command(commands, "verify", VERIFY_SUMMARY, _run_verify))


def _run_verify(arguments: argparse.Namespace) -> None:
    """Verify the data folder, exiting with an error status if it is damaged."""
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.sync.suspects import record_suspects

    path = resolve_data_path(arguments.data)
    found = _verify_with_progress(path)
    record_suspects(path, found.problems)
    emit_either(arguments.json, _verification_to_dict(found), _format_verification(found))
    if not found.is_ok:
        raise CorruptDatabaseError(f"Verification of {path} failed.", REPAIR_HINT)


def describe_problems(path: Path) -> Iterator[str]:
    """Yield the output of `fieldcam verify` for a folder, or the error that prevents it."""
    try:
        yield from _format_verification(_verify_with_progress(path))
    except StorageError as error:
        yield error.message


def _verify_with_progress(path: Path) -> VerifyReport:
    from fieldcam.store.recovery.verifying import verify_folder

    return verify_folder(path, lambda files: show_progress(files, len(files), "file"))


def _format_verification(found: VerifyReport) -> Iterator[str]:
    for problem in found.problems:
        yield f"{problem.fault}: {problem.name} ({problem.belongs_to})"
    yield from found.messages
    if found.offloaded:
        yield f"Stored only at the office: {format_count(found.offloaded, 'image')}."
    checked = format_count(found.files, "file")
    if found.rows:
        checked += f" and {format_count(found.rows, 'record')}"
    yield f"Checked {checked}. {'All are intact.' if found.is_ok else ''}".rstrip()


def _verification_to_dict(found: VerifyReport) -> dict[str, object]:
    return {
        "ok": found.is_ok,
        "files": found.files,
        "rows": found.rows,
        "kept_elsewhere": found.offloaded,
        "problems": [
            {"name": each.name, "fault": each.fault, "belongs_to": each.belongs_to}
            for each in found.problems
        ],
        "sentences": list(found.messages),
    }
