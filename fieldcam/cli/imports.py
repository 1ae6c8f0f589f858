"""`fieldcam import` and `fieldcam route import`: captures, videos and routes into the store."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from fieldcam._util.command_line import Json, Switch, create_group
from fieldcam._util.text import format_count
from fieldcam.cli.common import load_verified_models
from fieldcam.cli.console import emit, emit_json, narrate, open_progress
from fieldcam.cli.options import DataFolder, Day, Name, TagSize
from fieldcam.errors import InputError
from fieldcam.types import ReasonCode, Status

if TYPE_CHECKING:
    from fieldcam.dataset.importer import ImportedScan, ImportOptions, ImportOutcome
    from fieldcam.io.capture_folders import FolderProblem
    from fieldcam.store.store import Store
    from fieldcam.vision.model_registry import Models
    from fieldcam.worker.supervisor import Supervisor

    Imported = tuple[Sequence[FolderProblem], Models, Sequence[ImportOutcome | ImportedScan]]
    """The problems of the source itself, the networks, and the results of its pairs and scans."""

DECIDE_HINT = (
    "Their scans do not count yet. Finish them on the app's Cluster screen (V), or run again with"
    " --accept-confirm."
)


def import_captures(
    source: Path,
    /,
    *,
    block: Name,
    calibration: Path | None = None,
    day: Annotated[Day | None, Parameter(name="--date")] = None,
    accept_confirm: Switch = False,
    tag_size_mm: TagSize = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Store and analyze a video of a walk, or a folder of captures.

    Args:
        source: A side-by-side video or a folder of captures.
        block: The block to import into: one variety in one orchard in one season.
        calibration: The calibration of the video's camera (default: the data folder's).
        day: The day on which the video was recorded (default: the date stored in it).
        accept_confirm: Also finish the scans that have a photo with the verdict CONFIRM.
    """
    from fieldcam.dataset.importer import ImportOptions

    if not source.exists():
        raise InputError(f"{source} does not exist.", "Specify a video or a folder of captures.")
    if source.is_dir() and (calibration or day):
        raise InputError(
            "--calibration and --date are only for a video.",
            "A folder of captures holds its own calibration and dates.",
        )
    options = ImportOptions(accept_confirm, tag_size_mm)
    if source.is_file():
        folder = source.parent
        found, models, results = _import_video(source, calibration, day, block, options, data)
    else:
        folder = source
        found, models, results = _import_folder(source, block, options, data)
    outcomes, scans = _split_results(results)
    problems = _collect_problems(found, outcomes)
    again, unsized = _list_unusable(scans, outcomes), _list_unsized(scans)
    questions = [] if accept_confirm else _filter_by_verdict(Status.CONFIRM, outcomes)
    counts = _count_outcomes(found, outcomes, scans)
    if as_json:
        narrate(models.notice)
        listed = {
            "to_confirm": _to_entries(questions),
            "unsized": _to_entries(unsized),
            "to_retake": _to_entries(again),
            "problems": _to_entries(problems),
        }
        emit_json({"block": block, **counts, **listed})
    else:
        lines = [
            *_format_counts(block, counts),
            *_format_section("Need a decision", folder, questions),
        ]
        if questions:
            lines += ["", DECIDE_HINT]
        lines += _format_section("Finished without a size for every fruitlet", folder, unsized)
        lines += _format_section("Need a retake", folder, again)
        lines += _format_section("Problems", folder, problems)
        emit("\n".join([*lines, "", models.notice]))
    if counts["skipped"] == counts["pairs"]:
        raise InputError(f"None of the pairs in {source} could be imported.")


def _import_folder(folder: Path, block: str, options: ImportOptions, data: Path | None) -> Imported:
    """Import a folder into the block, with a progress bar over its pairs."""
    from fieldcam.dataset.importer import ImportOutcome, import_pairs
    from fieldcam.io.capture_folders import read_capture_folder
    from fieldcam.journal.events import BlockCreated

    found, results = read_capture_folder(folder), []
    models, done = load_verified_models(data), 0
    days = {capture.day for capture in found.captures}
    with _open_block(block, days, data) as (store, analysis), open_progress("capture") as update:
        for each in import_pairs(store, BlockCreated(block), analysis, found.captures, options):
            results.append(each)
            done += isinstance(each, ImportOutcome)
            update(done, len(found.captures))
    return found.problems, models, results


def _import_video(
    path: Path,
    calibration: Path | None,
    day: date | None,
    block: str,
    options: ImportOptions,
    data: Path | None,
) -> Imported:
    """Import a video into the block, with a progress bar over its duration."""
    from fieldcam.dataset.videos import check_video, import_video, prepare_chooser
    from fieldcam.io.capture_folders import FolderProblem
    from fieldcam.journal.events import BlockCreated
    from fieldcam.store.folder import resolve_data_path

    created = BlockCreated(block)
    video = check_video(path, calibration, day, resolve_data_path(data))
    models, total_s = load_verified_models(data), int(video.info.duration_s or 0)
    narrate(f"Importing {video.path.name} as the visit of {video.day}.")
    with (
        _open_block(block, {video.day}, data) as (store, analysis),
        open_progress("second") as update,
    ):
        chooser = prepare_chooser(store, created, video, options.tag_size_mm)
        # A video that was not closed properly does not state its duration.
        chooser.on_progress = lambda time_s: update(int(time_s), max(total_s, int(time_s), 1))
        results = list(import_video(store, created, analysis, chooser, options))
    return [FolderProblem(video.path, text) for text in chooser.list_problems()], models, results


@contextmanager
def _open_block(
    block: str, days: set[date], data: Path | None
) -> Iterator[tuple[Store, Supervisor]]:
    """Open the data folder and start the analysis, for captures of these days."""
    from fieldcam.session.walk import start_analysis
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.tables import open_with_tables
    from fieldcam.types import DataKind
    from fieldcam.types.state import WorkerConfig

    path = resolve_data_path(data)
    with (
        open_with_tables(path, DataKind.FIELD) as store,
        start_analysis(WorkerConfig(None, data=path), path) as analysis,
    ):
        _check_dates(store, block, days)
        yield store, analysis


def _split_results(
    results: Sequence[ImportOutcome | ImportedScan],
) -> tuple[list[ImportOutcome], list[ImportedScan]]:
    """Return the outcomes of the pairs, and the last state of each scan."""
    from fieldcam.dataset.importer import ImportedScan, ImportOutcome

    scans = {(e.file.day, e.file.tag_id): e for e in results if isinstance(e, ImportedScan)}
    return [each for each in results if isinstance(each, ImportOutcome)], list(scans.values())


def _check_dates(store: Store, name: str, taken: set[date]) -> None:
    """Check that the captures to import belong to the season of the block `name`.

    Also warns about implausible dates among the days `taken` and the block's existing visits.
    """
    from fieldcam.growth.warnings import check_dates
    from fieldcam.report.growth_warnings import format_warning
    from fieldcam.session.blocks import check_season, get_visit_days

    check_season(store, name, taken)
    days = taken | get_visit_days(store, name)
    for warning in check_dates(sorted(days), date.today()):
        narrate(format_warning(warning))


def _collect_problems(
    found: Sequence[FolderProblem], outcomes: Sequence[ImportOutcome]
) -> tuple[FolderProblem, ...]:
    from fieldcam.io.capture_folders import FolderProblem

    of_pairs = (FolderProblem(each.file.left, each.problem) for each in outcomes if each.problem)
    misfiled = (
        FolderProblem(each.file.left, f"{reason.text} The pair is not used.")
        for each in outcomes
        for reason in (each.verdict.reasons if each.verdict else ())
        if reason.code is ReasonCode.WRONG_TAG
    )
    return tuple(sorted([*found, *of_pairs, *misfiled]))


def _filter_by_verdict(status: Status, outcomes: Sequence[ImportOutcome]) -> list[FolderProblem]:
    """Return the path and reasons of each imported pair whose verdict has this status."""
    from fieldcam.io.capture_folders import FolderProblem

    verdicts = ((each.file.left, each.verdict) for each in outcomes if each.verdict is not None)
    return [
        FolderProblem(path, " ".join(reason.text for reason in verdict.reasons))
        for path, verdict in verdicts
        if verdict.status is status
    ]


def _list_unusable(
    scans: Sequence[ImportedScan], outcomes: Sequence[ImportOutcome]
) -> list[FolderProblem]:
    """Return the pairs of the scans that have no usable view, with the reasons if they are new."""
    from fieldcam.io.capture_folders import FolderProblem

    found = []
    for last in (scan.file for scan in scans if not scan.fruitlets.used):
        own = [e for e in outcomes if (e.file.day, e.file.tag_id) == (last.day, last.tag_id)]
        found += _filter_by_verdict(Status.RETAKE, own)
        if not any(each.verdict or each.problem for each in own):
            found.append(FolderProblem(last.left, f"Tag {last.tag_id} has no usable photo."))
    return found


def _list_unsized(scans: Sequence[ImportedScan]) -> list[FolderProblem]:
    """Return the finished scans that left a fruitlet unsettled, with those fruitlets' numbers."""
    from fieldcam.io.capture_folders import FolderProblem

    return [
        FolderProblem(
            scan.file.left.parent,
            f"Tag {scan.file.tag_id} has no size for fruitlet {', '.join(numbers)}.",
        )
        for scan in scans
        if scan.is_finished and (numbers := [str(each.number) for each in scan.fruitlets.unsettled])
    ]


def _to_entries(problems: Sequence[FolderProblem]) -> list[dict[str, str]]:
    return [{"path": str(problem.path), "text": problem.text} for problem in problems]


def _count_outcomes(
    found: Sequence[FolderProblem], outcomes: Sequence[ImportOutcome], scans: Sequence[ImportedScan]
) -> dict[str, int]:
    """Count the imported pairs by storage outcome, and the scans by state."""
    by_storage = Counter(str(each.storage) for each in outcomes)
    return {
        "pairs": len(outcomes),
        **{key: by_storage[key] for key in ("added", "known", "skipped")},
        "unpaired": sum(problem.unpaired for problem in found),
        "analyzed": sum(each.verdict is not None for each in outcomes),
        "scans": len(scans),
        "finished": sum(scan.is_finished for scan in scans),
        "retakes": sum(not scan.fruitlets.used for scan in scans),
        "unread": sum(each.analysis_failed for each in outcomes),
        "repaired": sum(each.repaired for each in outcomes),
    }


def _format_counts(block: str, counts: dict[str, int]) -> Iterator[str]:
    """Yield summary lines with the numbers of pairs stored and analyzed, and of scans."""
    yield (
        f"Block {block}: {format_count(counts['pairs'], 'pair')}; {counts['added']}"
        f" added, {counts['known']} already stored, {counts['skipped']} skipped."
    )
    yield (
        f"Analyzed: {counts['analyzed']}. Scans: {counts['finished']} finished,"
        f" {counts['scans'] - counts['finished'] - counts['retakes']} undecided,"
        f" {counts['retakes']} without a usable photo."
    )
    if counts["unread"]:
        yield (
            "Stored but not analyzed after two attempts:"
            f" {format_count(counts['unread'], 'pair')}. Import again when the"
            " machine is less busy."
        )
    if counts["repaired"]:
        images = format_count(counts["repaired"], "image")
        yield f"Repaired {images} that had been corrupted in the data folder."
    if counts["unpaired"]:
        yield (
            f"Skipped {format_count(counts['unpaired'], 'image')} without the other half of"
            " the pair."
        )


def _format_section(heading: str, folder: Path, problems: Sequence[FolderProblem]) -> Iterator[str]:
    """Yield a heading and one indented line per problem, or nothing if there are none."""
    if problems:
        yield f"\n{heading}:"
        yield from (f"  {_format_problem(folder, problem)}" for problem in problems)


def _format_problem(folder: Path, problem: FolderProblem) -> str:
    relative, text = problem.path.relative_to(folder), problem.text.replace(f"{folder}{os.sep}", "")
    return text if str(relative) in text else f"{relative}: {text}"


route_app = create_group("route", "Manage the order in which a block is walked.")


@route_app.command(name="import")
def import_planned_route(
    file: Path, /, *, block: Name, replace_trees: Switch = False, data: DataFolder = None
) -> None:
    """Import a planned route from a table.

    Args:
        file: A table with the columns tree and tag, in walking order.
        block: The block, which is created if it is new.
        replace_trees: Remove trees that are not on the route even if they have a bloom count or
            girth.
    """
    from fieldcam.journal.events import BlockCreated
    from fieldcam.session.blocks import check_season, import_route
    from fieldcam.session.errors import SetupConfirmationError
    from fieldcam.spreadsheets.routes import read_route
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.store import open_store
    from fieldcam.types import DataKind

    route = read_route(file)
    with open_store(resolve_data_path(data), DataKind.FIELD) as store:
        check_season(store, block, [date.today()])
        block_id = store.ensure_block(BlockCreated(block))
        try:
            summary = import_route(store, block_id, route, confirmed=replace_trees)
        except SetupConfirmationError as pending:
            raise InputError(
                f"Nothing was imported. {pending}",
                "Use the block's tree names in the route, or add --replace-trees.",
            ) from None
        emit(f"Block {block}: {summary}")
