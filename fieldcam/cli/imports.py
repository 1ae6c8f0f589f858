"""`fieldcam import` and `fieldcam route import`: captures, videos and routes into the store."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import date
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from fieldcam._util.command_line import Json, Switch, create_group
from fieldcam._util.text import format_count, parse_decimal
from fieldcam.cli.common import load_verified_models
from fieldcam.cli.console import ask, emit, emit_json, is_interactive, narrate, open_progress
from fieldcam.cli.options import DataFolder, Day, Name, TagSize
from fieldcam.errors import InputError
from fieldcam.types import Presence, ReasonCode, ScanState, Setting, Status
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.scans import FIRST_VISIT_VIEWS, Ambiguity
from fieldcam.types.videos import PHONE_NOTICE, TAG_SIZE_REASON

if TYPE_CHECKING:
    from fieldcam.dataset.import_plans import ImportPlan
    from fieldcam.dataset.importer import ImportedScan, ImportOptions, ImportOutcome
    from fieldcam.dataset.videos import Refusal, Video
    from fieldcam.dataset.withdrawal import Withdrawal
    from fieldcam.io.capture_folders import CaptureFolder, FolderProblem

DECIDE_HINT = (
    "Their scans do not count yet. Finish them on the app's Cluster screen (V), or run again with"
    " --accept-confirm."
)
STATE_LABELS = {
    ScanState.WAITING: "not analyzed",
    ScanState.OPEN: "undecided",
    ScanState.EXTENDED: "new views undecided",
    ScanState.BY_CALIPERS: "measured with calipers",
    ScanState.SKIPPED: "skipped",
}
AMBIGUITY_NOTES = {
    Ambiguity.WHICH_CLUSTER: "The tag may belong to another cluster, so there are no growth rates.",
    Ambiguity.UNLIKE_LAST_VISIT: "The fruitlets do not fit the last visit's, so there are no growth"
    " rates.",
    Ambiguity.MIXED_VIEWS: "A view shows the tag beside other fruitlets.",
}
UNSIZED_BECAUSE = {
    Presence.SEEN: "no usable view shows enough of its outline",
    Presence.NOT_SEEN: "no usable view shows it",
}


def import_captures(
    source: Path,
    /,
    *more: Path,
    block: Name | None = None,
    phone: Switch = False,
    calibration: Path | None = None,
    day: Annotated[Day | None, Parameter(name="--date")] = None,
    replace: Switch = False,
    withdraw: Switch = False,
    force: Switch = False,
    accept_confirm: Switch = False,
    tag_size_mm: TagSize = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Store and analyze the videos of a walk, or a folder of captures.

    Args:
        source: A video, a folder of videos, or a folder of captures.
        more: More videos or folders of videos.
        block: The block to import into: one variety in one orchard in one season. Only --withdraw
            needs none.
        phone: The videos are from a phone, and not side by side. A block's first such import needs
            the measured size of its tags. This mode is experimental.
        calibration: The calibration of the stereo camera (default: the data folder's).
        day: The day on which the videos were recorded (default: the date stored in each).
        replace: Withdraw the earlier import of these files, and import them as the options say now.
        withdraw: Only take back the earlier import of these files. Its photos stay on disk.
        force: Go on although the import contradicts a video's own date or a finished scan, or a
            video is a copy of an imported one.
        accept_confirm: Also finish the scans that have a photo with the verdict CONFIRM.
    """
    from fieldcam.dataset.importer import ImportOptions
    from fieldcam.dataset.videos import (
        check_phone_videos,
        check_video,
        find_phone_videos,
        sort_videos,
    )
    from fieldcam.session.blocks import needs_tag_size
    from fieldcam.store.folder import remember_camera, resolve_data_path

    if replace and withdraw:
        raise InputError("--replace and --withdraw exclude each other.", "Give one of them.")
    if phone and calibration:
        raise InputError("--phone and --calibration exclude each other.", "A phone needs none.")
    found = find_phone_videos([source, *more]) if phone else _find_sources([source, *more])
    path = resolve_data_path(data)
    if withdraw:
        _withdraw(found, block, force, as_json, path)
        return
    if block is None:
        raise InputError("The import needs a block.", "Name it, as in --block North.")
    options = ImportOptions(accept_confirm, tag_size_mm, replace, force)
    folder = source if source.is_dir() else source.parent
    if isinstance(found, list) and phone:
        videos, unusable = check_phone_videos(found, day, path)
        for each in unusable:
            narrate(f"Skipped a video. {each}")
        if tag_size_mm is None and is_interactive() and needs_tag_size(path, block):
            options = ImportOptions(accept_confirm, _ask_for_tag_size_mm(), replace, force)
        _import(videos, folder, block, options, as_json, path, unusable)
        remember_camera(path, has_camera=False)
    elif isinstance(found, list):
        videos = sort_videos(check_video(each, calibration, day, path) for each in found)
        _import(videos, folder, block, options, as_json, path)
    elif calibration or day:
        raise InputError(
            "--calibration and --date are only for a video.",
            "A folder of captures holds its own calibration and dates.",
        )
    else:
        _import(found, source, block, options, as_json, path)


def _ask_for_tag_size_mm() -> float:
    narrate(f"Measure the side of a tag's black square with calipers. {TAG_SIZE_REASON}")
    plausible = SETTING_RANGES[Setting.TAG_SIZE_MM]
    while answer := ask("Its length in mm:"):
        with suppress(InputError):
            if not (warning := plausible.format_warning(size_mm := parse_decimal(answer))):
                return size_mm
            narrate(warning)
    raise InputError("Nothing was imported.", "Measure a tag, and run this again.")


def _find_sources(sources: Sequence[Path]) -> CaptureFolder | list[Path]:
    """Return the one folder of captures, or else the videos among the files and in the folders."""
    from fieldcam.dataset.videos import list_videos
    from fieldcam.io.capture_folders import read_capture_folder

    videos = []
    for source in sources:
        if not source.exists():
            raise InputError(
                f"{source} does not exist.", "Specify a video or a folder of captures."
            )
        if not source.is_dir():
            videos.append(source)
            continue
        try:
            captures = read_capture_folder(source)
        except InputError:
            if not (own := list_videos(source)):
                raise
            videos += own
            continue
        if len(sources) > 1:
            raise InputError(f"{source} is a folder of captures.", "Import it by itself.")
        return captures
    return videos


def _withdraw(
    found: CaptureFolder | list[Path], block: str | None, is_forced: bool, as_json: bool, data: Path
) -> None:
    """Take back the import of a folder of captures or of videos, and print what that removed."""
    from fieldcam.dataset.withdrawal import find_folder_import, find_video_import, withdraw
    from fieldcam.store.tables import open_with_tables

    with open_with_tables(data) as store:
        if isinstance(found, list):
            captures = find_video_import(store, found, is_forced)
        elif not (captures := find_folder_import(store, found.captures)):
            raise InputError(
                "These pairs were not imported into this data folder, or are already withdrawn.",
                "Nothing was changed.",
            )
        for each in captures:
            if block is not None and not each.is_in(block, each.capture.day):
                raise InputError(
                    f"These files are part of {each.place}, not of {block}. Nothing was changed.",
                    "To withdraw them all the same, leave out --block.",
                )
        withdrawals = withdraw(store, captures)
    if as_json:
        emit_json({"withdrawn": list(map(_describe_withdrawal, withdrawals))})
    else:
        lines = map(_format_withdrawal, withdrawals)
        emit("\n".join([*lines, "The photos stay on disk. To use them, import the files again."]))


def _import(
    found: CaptureFolder | list[Video],
    folder: Path,
    block: str,
    options: ImportOptions,
    as_json: bool,
    data: Path,
    unusable: Sequence[str] = (),
) -> None:
    """Plan an import, carry it out and print its summary, with paths relative to `folder`.

    `unusable` says what is wrong with the videos that were left out.
    """
    from fieldcam.dataset.import_plans import ImportPlan, open_scratch
    from fieldcam.dataset.phone_import import list_refusals
    from fieldcam.dataset.withdrawal import withdraw
    from fieldcam.io.capture_folders import FolderProblem
    from fieldcam.session.walk import start_analysis
    from fieldcam.store.tables import open_with_tables
    from fieldcam.types import DataKind
    from fieldcam.types.state import WorkerConfig

    models = load_verified_models(data)
    with (
        open_with_tables(data, DataKind.FIELD) as store,
        start_analysis(WorkerConfig(None, data=data), data) as analysis,
        open_scratch(store) as scratch,
    ):
        plan = ImportPlan(store, block, options, analysis, scratch)
        _fill_plan(plan, found)
        withdrawals = withdraw(store, plan.replaced)
        for each in withdrawals:
            narrate(_format_withdrawal(each))
        if options.replaces and not withdrawals:
            narrate("There is no earlier import to replace.")
        outcomes, scans = _split_results(_run_plan(plan, is_video=isinstance(found, list)))
        is_phone = isinstance(found, list) and found[0].is_phone
        refusals = list_refusals(plan, scans) if is_phone else []
    plan.problems += [FolderProblem(folder, text) for text in unusable]
    problems = _collect_problems(plan.problems, outcomes)
    again = [] if is_phone else _list_unusable(scans, outcomes)
    notice = f"{PHONE_NOTICE} {models.notice}" if is_phone else models.notice
    questions = [] if options.accepts_confirm else _filter_by_verdict(Status.CONFIRM, outcomes)
    counts = _count_outcomes(plan.problems, outcomes, scans)
    if as_json:
        narrate(notice)
        listed = {
            "clusters": list(map(_describe_scan, scans)),
            "withdrawn": list(map(_describe_withdrawal, withdrawals)),
            "to_confirm": _to_entries(questions),
            "unsized": _to_entries(_list_unsized(scans)),
            "to_retake": _to_entries(again),
            "to_film_again": list(map(_describe_refusal, refusals)),
            "problems": _to_entries(problems),
        }
        emit_json({"block": block, **counts, **listed})
    else:
        lines = [
            *_format_counts(block, counts, "view" if is_phone else "pair"),
            *_format_scans(scans),
        ]
        lines += _format_section("Need a decision", folder, questions)
        if questions:
            lines += ["", DECIDE_HINT]
        lines += _format_section("Need a retake", folder, again)
        lines += _format_section("Problems", folder, problems)
        if refusals:
            lines += ["", "Film again:", *(f"  {each.label}" for each in refusals)]
        emit("\n".join([*lines, "", notice]))
    if not outcomes and refusals:
        raise InputError("No cluster could be measured.", "Film them again as the list says.")
    if counts["skipped"] == counts["pairs"]:
        raise InputError(f"None of the pairs in {folder} could be imported.")


def _fill_plan(plan: ImportPlan, found: CaptureFolder | list[Video]) -> None:
    """Plan an import, and warn about implausible dates and the contradictions that were forced."""
    from fieldcam.growth.warnings import check_dates
    from fieldcam.report.growth_warnings import format_warning
    from fieldcam.session.blocks import get_visit_days

    if isinstance(found, list):
        total_s = int(sum(each.info.duration_s or 0 for each in found))
        for day, group in groupby(found, key=lambda each: each.day):
            first, *others = (each.path.name for each in group)
            more = f" and {format_count(len(others), 'other video')}" if others else ""
            narrate(f"Reading {first}{more} for the visit of {day}.")
        with open_progress("second") as update:
            # A video that was not closed properly does not state its duration.
            plan.add_videos(found, lambda time_s: update(int(time_s), max(total_s, int(time_s), 1)))
        days = {each.day for each in found}
    else:
        days = {each.day for each in found.captures}
    if not plan.options.replaces:  # The visits that are replaced may be the implausible ones.
        days |= get_visit_days(plan.store, plan.block)
    for warning in check_dates(sorted(days), date.today()):
        narrate(format_warning(warning))
    if not isinstance(found, list):
        plan.problems += found.problems
        plan.add_folder(found.captures)
    for contradiction in plan.warnings:
        narrate(f"Warning: {contradiction}")


def _run_plan(plan: ImportPlan, is_video: bool) -> list[ImportOutcome | ImportedScan]:
    """Store and analyze a plan's pairs, with a progress bar."""
    from fieldcam.dataset.importer import ImportOutcome, import_pairs
    from fieldcam.dataset.videos import stop_unless_stereo
    from fieldcam.journal.events import BlockCreated

    steps = import_pairs(
        plan.store, BlockCreated(plan.block), plan.analyzer, plan.pairs, plan.options
    )
    if is_video:
        steps = stop_unless_stereo(steps)
    results = []
    done = 0
    with open_progress("capture") as update:
        for each in steps:
            results.append(each)
            done += isinstance(each, ImportOutcome)
            update(done, len(plan.pairs))
    return results


def _split_results(
    results: Sequence[ImportOutcome | ImportedScan],
) -> tuple[list[ImportOutcome], list[ImportedScan]]:
    """Return the outcomes of the pairs, and the last state of each scan."""
    from fieldcam.dataset.importer import ImportedScan, ImportOutcome

    scans = {(e.file.day, e.file.tag_id): e for e in results if isinstance(e, ImportedScan)}
    return [each for each in results if isinstance(each, ImportOutcome)], list(scans.values())


def _collect_problems(
    found: Sequence[FolderProblem], outcomes: Sequence[ImportOutcome]
) -> tuple[FolderProblem, ...]:
    from fieldcam.io.capture_folders import FolderProblem

    of_pairs = (FolderProblem(each.file.left, each.problem) for each in outcomes if each.problem)
    misfiled = (
        FolderProblem(each.file.left, f"{reason.text} The pair is not used.")
        for each in outcomes
        if each.verdict is not None
        for reason in each.verdict.reasons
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


def _needs_retake(scan: ImportedScan) -> bool:
    return not (scan.fruitlets.used or scan.state.is_finished)


def _list_unusable(
    scans: Sequence[ImportedScan], outcomes: Sequence[ImportOutcome]
) -> list[FolderProblem]:
    """Return the pairs of the scans that have no usable view, with the reasons if they are new."""
    from fieldcam.io.capture_folders import FolderProblem

    found = []
    for last in (scan.file for scan in scans if _needs_retake(scan)):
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
        if scan.state.is_finished
        if (numbers := [str(each.number) for each in scan.fruitlets.unsettled])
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
        "finished": sum(scan.state.is_finished for scan in scans),
        "retakes": sum(map(_needs_retake, scans)),
        "unread": sum(each.analysis_failed for each in outcomes),
        "repaired": sum(each.repaired for each in outcomes),
    }


def _format_counts(block: str, counts: dict[str, int], noun: str) -> Iterator[str]:
    """Yield summary lines with the numbers of pairs stored and analyzed, and of scans."""
    yield (
        f"Block {block}: {format_count(counts['pairs'], noun)}; {counts['added']}"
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
            f" {format_count(counts['unread'], noun)}. Import again when the"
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


def _list_notes(scan: ImportedScan) -> list[str]:
    """Return why a scan lacks views, sizes or growth rates."""
    listed = scan.fruitlets
    if scan.state in (ScanState.SKIPPED, ScanState.BY_CALIPERS):
        return []
    notes = [
        f"{format_count(count, 'view')} left out: {reason}"
        for reason, count in scan.left_out.most_common()
    ]
    if not listed.used:
        return notes
    if len(listed.used) < FIRST_VISIT_VIEWS:
        views = format_count(len(listed.used), "usable view")
        notes.append(f"With only {views}, hidden fruitlets may be missing.")
    notes += [
        f"Fruitlet {each.number} has no size, because {UNSIZED_BECAUSE[each.presence]}."
        for each in listed.unsettled
    ]
    if listed.ambiguity is not None:
        notes.append(f"{AMBIGUITY_NOTES[listed.ambiguity]} Check it on the Cluster screen.")
    return notes


def _describe_scan(scan: ImportedScan) -> dict[str, object]:
    fruitlets = [
        {"number": each.number, "state": each.presence.value, "diameter_mm": each.diameter_mm}
        for each in scan.fruitlets.fruitlets
    ]
    return {
        "date": scan.file.day.isoformat(),
        "tag": scan.file.tag_id,
        "state": scan.state.value,
        "views": scan.views,
        "usable_views": len(scan.fruitlets.used),
        "fruitlets": fruitlets,
        "notes": _list_notes(scan),
    }


def _format_scans(scans: Sequence[ImportedScan]) -> Iterator[str]:
    """Yield a heading for each day, and each cluster's views, sizes and notes below it."""
    for day, own in groupby(scans, key=lambda each: each.file.day):
        yield f"\nClusters on {day}:"
        for scan in own:
            listed = scan.fruitlets
            parts = [f"{len(listed.used)} of {format_count(scan.views, 'view')} usable"]
            if sizes := [
                f"{each.diameter_mm:.2f}" for each in listed.fruitlets if each.diameter_mm
            ]:
                on_tree = format_count(listed.on_tree, "fruitlet")
                parts.append(f"{len(sizes)} of {on_tree} sized ({', '.join(sizes)} mm)")
            else:
                parts.append("no sizes")
            if scan.state in STATE_LABELS:
                parts.append(STATE_LABELS[scan.state])
            yield f"  Tag {scan.file.tag_id}: {', '.join(parts)}"
            yield from (f"    {note}" for note in _list_notes(scan))


def _describe_refusal(refusal: Refusal) -> dict[str, object]:
    reason = refusal.reason
    return {
        "date": refusal.day.isoformat(),
        "tag": refusal.tag_id,
        "code": reason.code.value,
        "text": reason.text,
    }


def _describe_withdrawal(withdrawal: Withdrawal) -> dict[str, object]:
    return {
        "block": withdrawal.block,
        "date": withdrawal.day.isoformat(),
        "photos": withdrawal.photos,
        "corrections": withdrawal.corrections,
    }


def _format_withdrawal(withdrawal: Withdrawal) -> str:
    lost = format_count(withdrawal.photos, "photo")
    if withdrawal.corrections:
        lost += f" and {format_count(withdrawal.corrections, 'correction')} to them"
    return f"Withdrew {lost} from the visit of {withdrawal.day} in block {withdrawal.block}."


def _format_section(heading: str, folder: Path, problems: Sequence[FolderProblem]) -> Iterator[str]:
    """Yield a heading and one indented line per problem, or nothing if there are none."""
    if problems:
        yield f"\n{heading}:"
        yield from (f"  {_format_problem(folder, problem)}" for problem in problems)


def _format_problem(folder: Path, problem: FolderProblem) -> str:
    path = problem.path
    relative = path.relative_to(folder) if path.is_relative_to(folder) else path
    text = problem.text.replace(f"{folder}{os.sep}", "") if folder.parts else problem.text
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
