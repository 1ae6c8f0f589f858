"""`fieldcam verify`, `recover` and `backup`: checking, repairing and copying a data folder."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.command_line import Json, Switch
from fieldcam._util.text import format_count
from fieldcam.errors import RECOVERY_EXPLANATION, CorruptDatabaseError, InputError, StorageError
from fieldcam.storage.store.folder import check_not_remote, is_remote
from fieldcam.ui.cli.console import (
    ask_yes,
    emit,
    emit_either,
    is_interactive,
    narrate,
    show_analysis_progress,
    show_progress,
    show_updates,
)
from fieldcam.ui.cli.options import DataFolder

if TYPE_CHECKING:
    from fieldcam.storage.store.recovery import VerifyReport
    from fieldcam.workflows.reprocessing.backlog import BacklogOutcome

REPAIR_HINT = (
    "Run `fieldcam recover` to repair the log and the database. Restore other files from a copy"
    " of this data folder."
)
BACKUP_HINT = "Run `fieldcam backup` to this folder again, on the machine that has the data."
MAX_SHOWN = 10
"""The number of problem lines shown before asking for approval."""


def verify(
    folder: Path | None = None, /, *, as_json: Json = False, data: DataFolder = None
) -> None:
    """Check all stored files, records and results without changing them.

    Args:
        folder: A data folder or a backup (default: the data folder).
    """
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.sync.pull import record_suspects

    path = resolve_data_path(folder or data)
    found = _verify_with_progress(path)
    record_suspects(path, found.problems)
    emit_either(as_json, _verification_to_dict(found), _format_verification(found))
    if not found.is_ok:
        hint = BACKUP_HINT if is_remote(path) else REPAIR_HINT
        raise CorruptDatabaseError(f"Verification of {path} failed.", hint)


def describe_problems(path: Path) -> Iterator[str]:
    """Yield the output of `fieldcam verify` for a folder, or the error that prevents it."""
    try:
        yield from _format_verification(_verify_with_progress(path))
    except StorageError as error:
        yield error.message


def _verify_with_progress(path: Path) -> VerifyReport:
    """Check the data folder's files and records while showing progress on stderr."""
    from fieldcam.storage.store.recovery import verify_folder
    from fieldcam.storage.sync.backup import verify_backup

    check = verify_backup if is_remote(path) else verify_folder
    return check(path, lambda files: show_progress(files, len(files), "file"))


def _format_verification(found: VerifyReport) -> Iterator[str]:
    """Yield one line per problem found in the data folder, followed by the totals."""
    for problem in found.problems:
        yield f"{problem.fault}: {problem.name} ({problem.belongs_to})"
    yield from found.messages
    yield from found.notes
    checked = format_count(found.files, "file")
    if found.entries:
        checked += f" and {format_count(found.entries, 'record')}"
    if found.is_ok and not found.notes:
        yield f"Checked {checked}. All are intact."
    else:
        yield f"Checked {checked}."


def _verification_to_dict(found: VerifyReport) -> dict[str, object]:
    return {
        "ok": found.is_ok,
        "files": found.files,
        "rows": found.entries,
        "problems": [
            {"name": problem.name, "fault": problem.fault, "belongs_to": problem.belongs_to}
            for problem in found.problems
        ],
        "sentences": list(found.messages),
        "notes": list(found.notes),
    }


def recover(*, yes: Switch = False, as_json: Json = False, data: DataFolder = None) -> None:
    """Repair the data folder: its database, its log and corrupted results.

    Args:
        yes: Do not ask for approval.
    """
    from fieldcam.storage.store import recovery
    from fieldcam.storage.store.folder import resolve_data_path

    path = resolve_data_path(data)
    check_not_remote(path)
    if not yes and not _ask_to_recover(path):
        return
    narrate(f"Checking all files and records in {path}.")
    messages = recovery.recover(path)
    outcomes = _analyze_pending(path)
    failed = sum(bool(outcome.problem) for outcome in outcomes)
    document = {"messages": messages, "read": len(outcomes) - failed, "unread": failed}
    emit_either(as_json, document, [*messages, *_format_analyzed(outcomes)])


def upgrade(old: Path, new: Path, /, *, as_json: Json = False) -> None:
    """Copy a data folder of fieldcam 0.4.0 into a new one.

    Later versions' folders open as they are.

    Args:
        old: The old folder, which is left untouched.
        new: The new folder.
    """
    from fieldcam.storage.store.format1_folder import carry_folder

    conversion = carry_folder(old, new)
    carried, lost = +conversion.carried, +conversion.lost
    lines = [f"Carried {name}: {count}." for name, count in carried.items()]
    lines += [f"Not carried, and only in {old}: {name}: {count}." for name, count in lost.items()]
    if carried["photos"]:
        command = shlex.join(["fieldcam", "--data", str(new), "reprocess"])
        lines.append(f"The old results were not carried. Run `{command}` to analyze the photos.")
    emit_either(as_json, {"carried": dict(carried), "not_carried": dict(lost)}, lines)


def _ask_to_recover(path: Path) -> bool:
    """Show the problems and ask for approval, since a restore may still be running."""
    if not is_interactive():
        raise InputError("Nothing was written. Run this in a terminal, or pass --yes in a script.")
    lines = list(describe_problems(path))
    for line in lines[:MAX_SHOWN]:
        narrate(line)
    if len(lines) > MAX_SHOWN:
        narrate(
            f"{len(lines) - MAX_SHOWN} more lines are not shown. Run `fieldcam verify` to see"
            " them all."
        )
    narrate(
        f"{RECOVERY_EXPLANATION} If files are still being copied here, wait for the copy to finish."
    )
    return ask_yes(f"Recover {path}?")


def _analyze_pending(path: Path) -> tuple[BacklogOutcome, ...]:
    """Analyze the data folder's unanalyzed captures with the installed networks."""
    from fieldcam.storage.store.tables import open_with_tables
    from fieldcam.storage.sync.state import list_remotes
    from fieldcam.types.state import WorkerConfig
    from fieldcam.worker.submission import start_analysis
    from fieldcam.workflows.reprocessing.backlog import analyze_backlog, list_backlog

    with open_with_tables(path) as store:
        if not (waiting := len(list_backlog(store))):
            return ()
        for target in list_remotes(path)[:1]:
            narrate(f"It is faster to restore synced results with `fieldcam sync {target} --pull`.")
            narrate("Ctrl+C stops the analysis and keeps what was recovered.")
        with start_analysis(WorkerConfig(None, data=path), path) as analysis:
            return tuple(show_analysis_progress(analyze_backlog(store, analysis), waiting))


def _format_analyzed(outcomes: Sequence[BacklogOutcome]) -> Iterator[str]:
    """Yield lines on how many photos were or were not analyzed."""
    done = [outcome for outcome in outcomes if not outcome.problem]
    if done:
        yield f"Analyzed {format_count(len(done), 'photo')}."
    for problem in sorted({outcome.problem for outcome in outcomes if outcome.problem}):
        which = sum(outcome.problem == problem for outcome in outcomes)
        yield f"Not analyzed: {format_count(which, 'photo')}. {problem}"


def backup(folder: str, /, *, known_only: Switch = False, data: DataFolder = None) -> None:
    """Copy all photos and records to a folder, and verify every file.

    Args:
        folder: A folder on another disk or a USB drive.
        known_only: Write only to a folder in FOLDER that this laptop has synced or backed up to.
    """
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.store.signing import format_fingerprint
    from fieldcam.storage.store.store import open_store
    from fieldcam.storage.sync.backup import back_up
    from fieldcam.storage.sync.drives import find_known_folder
    from fieldcam.storage.sync.remotes import is_on_same_disk, normalize_address, open_remote
    from fieldcam.storage.sync.transport import FolderTransport

    data = resolve_data_path(data)
    target = normalize_address(folder)
    if not isinstance(open_remote(target), FolderTransport):
        raise InputError(
            f"{target} is not a folder.", f"Use `fieldcam sync {target}` for this kind of remote."
        )
    if known_only:
        target = str(find_known_folder(data, Path(target)))
    with open_store(data) as store:
        files = show_updates(back_up(store, Path(target)), "file")
        fingerprints = ", ".join(map(format_fingerprint, store.journal.list_devices()))
    narrate(f"Note these fingerprints, which a restore will ask about: {fingerprints}.")
    kept = f"photos and records: {format_count(files, 'file')}" if files else "records"
    emit(f"{target} holds all {kept}, all verified.")
    if is_on_same_disk(data, target):
        emit(f"It may be on the same disk as {data} or in memory, so it is not a safe copy.")
