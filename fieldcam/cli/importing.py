"""`fieldcam import` and `fieldcam route import`: captures and routes into the store."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_block, add_command, add_json
from fieldcam.cli.card_size import add_tag_size
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.networks import checked_models
from fieldcam.cli.progress import progress
from fieldcam.errors import BadInput
from fieldcam.values import Status
from fieldcam.words import number_of

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.exchange.capture_folder import CaptureFolder, FolderProblem
    from fieldcam.session.importing import Outcome

HOW_TO_DECIDE = (
    "Decide on them in the app's Two days screen (V, then T). Or run again with"
    " --accept-confirm to accept them all and let the forecast infer from the photos"
    " which fruitlets fell."
)


def register(commands: Subparsers[Parser]) -> None:
    """Register the `import` command."""
    parser = add_command(commands, "import", "store and analyze a folder of captures", _import)
    parser.add_argument("folder", type=Path, metavar="DIR", help="the folder of captures")
    whose = "the block to import into: one variety of one orchard in one season"
    add_block(parser, whose, required=True)
    parser.add_argument(
        "--accept-confirm",
        action="store_true",
        help="also accept CONFIRM photos; the forecast then infers from the photos which"
        " fruitlets fell",
    )
    add_tag_size(parser)
    add_json(parser)


def _import(arguments: argparse.Namespace) -> None:
    from fieldcam.exchange.capture_folder import read_capture_folder

    found = read_capture_folder(arguments.folder)
    models = checked_models(arguments.data)
    outcomes = tuple(progress(_outcomes(arguments, found), len(found.captures), "capture"))
    problems = _problems(found, outcomes)
    again = _of_verdict(Status.RETAKE, outcomes)
    questions = [] if arguments.accept_confirm else _of_verdict(Status.CONFIRM, outcomes)
    counts = _counts(found, outcomes, len(questions))
    if arguments.json:
        narrate(models.honesty)
        listed = {
            "to_confirm": _entries(questions),
            "to_retake": _entries(again),
            "problems": _entries(problems),
        }
        emit_json({"block": arguments.block, **counts, **listed})
    else:
        lines = [*_lines(arguments, counts), *_listed("Need a decision", arguments, questions)]
        if questions:
            lines += ["", HOW_TO_DECIDE]
        lines += _listed("Need a retake", arguments, again)
        lines += _listed("Problems", arguments, problems)
        emit("\n".join([*lines, "", models.honesty]))
    if counts["skipped"] == counts["pairs"]:
        raise BadInput(f"None of the pairs in {arguments.folder} could be imported.")


def _outcomes(arguments: argparse.Namespace, found: CaptureFolder) -> Iterator[Outcome]:
    from fieldcam.app.analysis import start_analysis
    from fieldcam.session.importing import ImportTerms, import_pairs
    from fieldcam.store.folder import data_path
    from fieldcam.store.rows.orchard import Block
    from fieldcam.store.store import open_store
    from fieldcam.values import DataKind
    from fieldcam.values.status import Setup

    path = data_path(arguments.data)
    with (
        open_store(path, DataKind.FIELD) as store,
        start_analysis(Setup(None, data=path), path) as analysis,
    ):
        _doubt_the_days(store.database, arguments.block, found)
        accepting = (Status.ACCEPT, Status.CONFIRM)[: 2 if arguments.accept_confirm else 1]
        terms = ImportTerms(found.checksums, accepting, arguments.tag_size_mm)
        yield from import_pairs(store, Block(arguments.block), analysis, found.captures, terms)


def _doubt_the_days(database: Database, name: str, found: CaptureFolder) -> None:
    """Check the season, and warn about implausible dates among the folder's and the block's."""
    from fieldcam.growth.warnings.dates import doubtful_dates
    from fieldcam.session.set_up.named_block import check_season, days_walked

    taken = {capture.day for capture in found.captures}
    check_season(database, name, taken)
    days = taken | days_walked(database, name)
    for doubt in doubtful_dates(sorted(days), date.today()):
        narrate(doubt.text)


def _problems(found: CaptureFolder, outcomes: Sequence[Outcome]) -> tuple[FolderProblem, ...]:
    """Return the problems of the folder and of its pairs."""
    from fieldcam.exchange.capture_folder import FolderProblem

    of_pairs = (FolderProblem(each.file.left, each.problem) for each in outcomes if each.problem)
    return tuple(sorted([*found.problems, *of_pairs]))


def _of_verdict(status: Status, outcomes: Sequence[Outcome]) -> list[FolderProblem]:
    """Return the stored pairs that have this verdict, with their reasons."""
    from fieldcam.exchange.capture_folder import FolderProblem

    verdicts = ((each.file.left, each.verdict) for each in outcomes if each.verdict is not None)
    return [
        FolderProblem(path, " ".join(reason.text for reason in verdict.reasons))
        for path, verdict in verdicts
        if verdict.status is status
    ]


def _entries(problems: Sequence[FolderProblem]) -> list[dict[str, str]]:
    return [{"path": str(problem.path), "text": problem.text} for problem in problems]


def _counts(found: CaptureFolder, outcomes: Sequence[Outcome], questions: int) -> dict[str, int]:
    fates = Counter(str(each.fate) for each in outcomes)
    read = [each.status for each in outcomes if each.status is not None]
    retakes = read.count(Status.RETAKE)
    return {
        "pairs": len(outcomes),
        **{fate: fates[fate] for fate in ("added", "known", "skipped")},
        "unpaired": sum(problem.unpaired for problem in found.problems),
        "analysed": len(read),
        "accepted": len(read) - retakes - questions,
        "retakes": retakes,
        "unread": sum(each.unread for each in outcomes),
        "mended": sum(each.mended for each in outcomes),
    }


def _lines(arguments: argparse.Namespace, counts: dict[str, int]) -> Iterator[str]:
    yield (
        f"Block {arguments.block}: {number_of(counts['pairs'], 'pair')}; {counts['added']}"
        f" added, {counts['known']} already stored, {counts['skipped']} skipped."
    )
    yield (
        f"Analyzed: {counts['analysed']}; {counts['accepted']} accepted,"
        f" {counts['analysed'] - counts['accepted'] - counts['retakes']} undecided,"
        f" {counts['retakes']} to retake."
    )
    if counts["unread"]:
        yield (
            "Stored but not analyzed after two attempts:"
            f" {number_of(counts['unread'], 'pair')}. Import the folder again when the"
            " machine is less busy."
        )
    if counts["mended"]:
        images = number_of(counts["mended"], "image")
        yield f"Repaired {images} whose copy in the data folder was corrupted."
    if counts["unpaired"]:
        yield (
            f"Skipped {number_of(counts['unpaired'], 'image')} without the other half of the pair."
        )


def _listed(
    heading: str, arguments: argparse.Namespace, problems: Sequence[FolderProblem]
) -> Iterator[str]:
    if problems:
        yield f"\n{heading}:"
        yield from (f"  {_shown(arguments.folder, problem)}" for problem in problems)


def _shown(folder: Path, problem: FolderProblem) -> str:
    """Format a problem with its path, both relative to the folder."""
    place, text = problem.path.relative_to(folder), problem.text.replace(f"{folder}/", "")
    return text if str(place) in text else f"{place}: {text}"
