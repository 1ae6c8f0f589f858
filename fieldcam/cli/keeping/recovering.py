"""`fieldcam recover`: a data folder in order again, after damage or loss."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import confirm, emit_either, is_interactive, narrate
from fieldcam.cli.keeping.verifying import describe_problems
from fieldcam.cli.progress import show_analysis_progress
from fieldcam.errors import RECOVERY_EXPLANATION, InputError
from fieldcam.words import format_count

if TYPE_CHECKING:
    from fieldcam.session.catching_up import BacklogOutcome
    from fieldcam.store.recovery.mending import RecoveryResult

MAX_SHOWN = 10
"""The number of problem lines shown before asking for confirmation."""


def register_recover(commands: Subparsers[Parser]) -> None:
    """Register the `recover` command."""
    summary = "repair the data folder: database, missing records and corrupted results"
    parser = add_command(commands, "recover", summary, _run_recover)
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    add_json(parser)


def _run_recover(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.recovery.mending import recover

    path = resolve_data_path(arguments.data)
    if not arguments.yes and not _confirm_recovery(path):
        return
    narrate(f"Checking all files and records in {path}.")
    found = recover(path)
    outcomes = _analyze_pending(path)
    emit_either(
        arguments.json, _recovery_to_dict(found, outcomes), _format_recovery_result(found, outcomes)
    )


def _confirm_recovery(path: Path) -> bool:
    """Show the problems and ask for confirmation, since a restore may still be running."""
    if not is_interactive():
        raise InputError("Nothing was written. Confirm in a terminal, or pass --yes in a script.")
    lines = list(describe_problems(path))
    for line in lines[:MAX_SHOWN]:
        narrate(line)
    if len(lines) > MAX_SHOWN:
        narrate(f"{len(lines) - MAX_SHOWN} more lines. Run `fieldcam verify` to see all.")
    narrate(f"{RECOVERY_EXPLANATION} If files are still being copied here, wait for them first.")
    return confirm(f"Recover {path}?")


def _analyze_pending(path: Path) -> tuple[BacklogOutcome, ...]:
    """Analyze all pending captures with the installed networks."""
    from fieldcam.app.analysis import start_analysis
    from fieldcam.session.catching_up import analyze_backlog, find_simulated_calibration
    from fieldcam.store.queries.resuming import list_pending_captures
    from fieldcam.store.store import open_unchecked
    from fieldcam.sync.memory import list_remotes
    from fieldcam.values.status import WorkerConfig

    with open_unchecked(path) as store:
        waiting = len(list_pending_captures(store.database))
        if not waiting:
            return ()
        for target in list_remotes(path)[:1]:
            narrate(f"It is faster to restore synced results with `fieldcam sync {target} --pull`.")
            narrate("Ctrl+C stops the analysis and keeps what was recovered.")
        setup = WorkerConfig(find_simulated_calibration(store), data=path)
        with start_analysis(setup, path) as analysis:
            return tuple(show_analysis_progress(analyze_backlog(store, analysis), waiting))


def _format_recovery_result(
    found: RecoveryResult, outcomes: tuple[BacklogOutcome, ...]
) -> Iterator[str]:
    from fieldcam.store.recovery.words import format_recovery

    yield from format_recovery(found)
    done = [each for each in outcomes if not each.problem]
    if done:
        yield f"Analyzed {format_count(len(done), 'photo')}."
    for problem in sorted({each.problem for each in outcomes if each.problem}):
        which = sum(each.problem == problem for each in outcomes)
        yield f"Not analyzed: {format_count(which, 'photo')}. {problem}"


def _recovery_to_dict(
    found: RecoveryResult, outcomes: tuple[BacklogOutcome, ...]
) -> dict[str, object]:
    repair = found.repair
    return {
        "kept_as": found.backup_name,
        "rows_salvaged": None if repair is None else repair.salvaged,
        "rows_lost": None if repair is None else repair.lost,
        "pictures_rebuilt": found.capture_count,
        "damaged_readings": [each.label for each in found.report.corrupt_results],
        "read": sum(not each.problem for each in outcomes),
        "unread": sum(bool(each.problem) for each in outcomes),
        "files": [
            {"name": each.name, "fault": each.fault, "belongs_to": each.belongs_to}
            for each in found.files
        ],
    }
