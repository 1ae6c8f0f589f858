"""`fieldcam recover`: a data folder in order again, after damage or loss."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import can_be_asked, emit_either, narrate, says_yes
from fieldcam.cli.keeping.verifying import verified_lines
from fieldcam.cli.progress import reading
from fieldcam.errors import WHAT_RECOVERING_DOES, BadInput
from fieldcam.words import number_of

if TYPE_CHECKING:
    from fieldcam.session.catching_up import CaughtUp
    from fieldcam.store.recovery.mending import Recovered

MAX_SHOWN = 10
"""The number of problem lines shown before asking for confirmation."""


def register(commands: Subparsers[Parser]) -> None:
    """Register the `recover` command."""
    summary = "repair the data folder: database, missing records and corrupted results"
    parser = add_command(commands, "recover", summary, _recover)
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    add_json(parser)


def _recover(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import data_path
    from fieldcam.store.recovery.mending import recover

    path = data_path(arguments.data)
    if not arguments.yes and not _may_recover(path):
        return
    narrate(f"Checking all files and records in {path}.")
    found = recover(path)
    read = _read(path)
    emit_either(arguments.json, _document(found, read), _lines(found, read))


def _may_recover(path: Path) -> bool:
    """Show the problems and ask for confirmation, since a restore may still be running."""
    if not can_be_asked():
        raise BadInput("Nothing was written. Confirm in a terminal, or pass --yes in a script.")
    lines = list(verified_lines(path))
    for line in lines[:MAX_SHOWN]:
        narrate(line)
    if len(lines) > MAX_SHOWN:
        narrate(f"{len(lines) - MAX_SHOWN} more lines. Run `fieldcam verify` to see all.")
    narrate(f"{WHAT_RECOVERING_DOES} If files are still being copied here, wait for them first.")
    return says_yes(f"Recover {path}?")


def _read(path: Path) -> tuple[CaughtUp, ...]:
    """Analyze all pending captures with the installed networks."""
    from fieldcam.app.analysis import start_analysis
    from fieldcam.session.catching_up import catch_up, simulated_camera
    from fieldcam.store.queries.resuming import waiting_for_analysis
    from fieldcam.store.store import open_unchecked
    from fieldcam.sync.memory import known_targets
    from fieldcam.values.status import Setup

    with open_unchecked(path) as store:
        waiting = len(waiting_for_analysis(store.database))
        if not waiting:
            return ()
        for target in known_targets(path)[:1]:
            narrate(f"It is faster to restore synced results with `fieldcam sync {target} --pull`.")
            narrate("Ctrl+C stops the analysis and keeps what was recovered.")
        setup = Setup(simulated_camera(store), data=path)
        with start_analysis(setup, path) as analysis:
            return tuple(reading(catch_up(store, analysis), waiting))


def _lines(found: Recovered, read: tuple[CaughtUp, ...]) -> Iterator[str]:
    from fieldcam.store.recovery.words import recovery_lines

    yield from recovery_lines(found)
    done = [each for each in read if not each.problem]
    if done:
        yield f"Analyzed {number_of(len(done), 'photo')}."
    for problem in sorted({each.problem for each in read if each.problem}):
        which = sum(each.problem == problem for each in read)
        yield f"Not analyzed: {number_of(which, 'photo')}. {problem}"


def _document(found: Recovered, read: tuple[CaughtUp, ...]) -> dict[str, object]:
    mended = found.mended
    return {
        "kept_as": found.kept_as,
        "rows_salvaged": None if mended is None else mended.salvaged,
        "rows_lost": None if mended is None else mended.lost,
        "pictures_rebuilt": found.pictures,
        "damaged_readings": [each.picture for each in found.report.damaged],
        "read": sum(not each.problem for each in read),
        "unread": sum(bool(each.problem) for each in read),
        "files": [
            {"name": each.name, "fault": each.fault, "belongs_to": each.belongs_to}
            for each in found.files
        ],
    }
