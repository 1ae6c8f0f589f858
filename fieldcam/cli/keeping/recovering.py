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
    summary = "mend the data folder: database, rows of pictures, damaged readings"
    parser = add_command(commands, "recover", summary, _recover)
    parser.add_argument(
        "--yes", action="store_true", help="write without asking; else only a typed yes does"
    )
    add_json(parser)


def _recover(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import data_path
    from fieldcam.store.recovery.mending import recover

    path = data_path(arguments.data)
    if not arguments.yes and not _may_recover(path):
        return
    narrate(f"Looking at every file and row of {path}.")
    found = recover(path)
    read = _read(path)
    emit_either(arguments.json, _document(found, read), _lines(found, read))


def _may_recover(path: Path) -> bool:
    """Show the problems and ask for confirmation, since a restore may still be running."""
    if not can_be_asked():
        raise BadInput("Nothing was written: only a typed yes, or --yes in a script, recovers.")
    lines = list(verified_lines(path))
    for line in lines[:MAX_SHOWN]:
        narrate(line)
    if len(lines) > MAX_SHOWN:
        narrate(f"And {len(lines) - MAX_SHOWN} more lines: `fieldcam verify` prints all.")
    narrate(f"{WHAT_RECOVERING_DOES} Where files are still being copied here, wait for them first.")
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
            narrate(f"Rows that were sent come back sooner by `fieldcam sync {target} --pull`:")
            narrate("Ctrl+C stops the reading, and what was recovered stays.")
        setup = Setup(simulated_camera(store), data=path)
        with start_analysis(setup, path) as analysis:
            return tuple(reading(catch_up(store, analysis), waiting))


def _lines(found: Recovered, read: tuple[CaughtUp, ...]) -> Iterator[str]:
    from fieldcam.store.recovery.words import recovery_lines

    yield from recovery_lines(found)
    done = [each for each in read if not each.problem]
    if done:
        yield f"Read: {number_of(len(done), 'picture')}."
    for problem in sorted({each.problem for each in read if each.problem}):
        which = sum(each.problem == problem for each in read)
        yield f"Not read: {number_of(which, 'picture')}. {problem}"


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
