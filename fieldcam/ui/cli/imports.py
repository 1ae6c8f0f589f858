"""`fieldcam import` and `fieldcam route import`: captures, videos and routes into the store."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import date
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from fieldcam._util.command_line import Json, Switch, create_group, parse_with
from fieldcam._util.text import format_count, parse_decimal
from fieldcam.errors import CheckFailedError, InputError
from fieldcam.growth.assumptions import Question
from fieldcam.types import Presence, ScanState, Setting
from fieldcam.types.fruitlet_lists import FIRST_VISIT_VIEWS, Ambiguity
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.videos import PHONE_NOTICE, TAG_SIZE_REASON
from fieldcam.ui.cli.common import load_verified_models
from fieldcam.ui.cli.console import (
    ask,
    ask_yes,
    emit,
    emit_either,
    is_interactive,
    narrate,
    open_progress,
)
from fieldcam.ui.cli.import_table import TABLE_SUFFIXES, store_table, withdraw_stored_table
from fieldcam.ui.cli.options import DataFolder, Day, Name, TagSize, answer_to
from fieldcam.ui.cli.table_options import NO_TABLE_OPTIONS, TableOptions

if TYPE_CHECKING:
    from fieldcam.workflows.importing.requests import (
        ImportedScan,
        ImportReport,
        ImportRequest,
        Progress,
        Retake,
        Withdrawal,
    )

DECIDE_HINT = "Confirm the list in the app's check, or add --accept-confirm."
STATE_LABELS = {
    ScanState.TODO: "still to do",
    ScanState.WAITING: "not analyzed",
    ScanState.SKIPPED: "skipped",
    ScanState.BARE: "bare",
}
AMBIGUITY_NOTES = {
    Ambiguity.WHICH_CLUSTER: "The tag may belong to another cluster, so its list is not used.",
    Ambiguity.OTHER_CLUSTER: "Its list was marked as another cluster's, so it is not used.",
    Ambiguity.AFTER_BARE: "The cluster was called bare, so its list is not used.",
    Ambiguity.UNLIKE_LAST_VISIT: "The fruitlets do not fit the last visit's, so they are not used.",
    Ambiguity.MIXED_VIEWS: "A photo shows the tag beside other fruitlets.",
}
UNSIZED_BECAUSE = {
    Presence.SEEN: "no usable photo shows enough of its outline",
    Presence.NOT_SEEN: "no usable photo shows it",
}


def _parse_tags(text: str) -> tuple[int, ...]:
    parts = [part.strip() for part in text.split(",")]
    if not all(part.isdecimal() for part in parts):
        raise InputError(f'"{text}" is not a list of tags.', "Give their numbers, as in 8,12.")
    return tuple(map(int, parts))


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
    bare: Annotated[tuple[int, ...] | None, parse_with(_parse_tags, "TAG,TAG,...")] = None,
    force: Switch = False,
    accept_confirm: Switch = False,
    tag_size_mm: TagSize = None,
    table_options: TableOptions = NO_TABLE_OPTIONS,
    blank: Annotated[str | None, answer_to(Question.BLANK)] = None,
    skipped: Annotated[str | None, answer_to(Question.SKIPPED)] = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Analyze and store the videos of a walk, a folder of photos, or a caliper table.

    A loop that is in doubt is held back, and the exit status is then 1. The others go in.

    Args:
        source: A video, a folder with videos at any depth, a wildcard, a folder of photos, or a
            caliper table.
        more: More videos or folders of videos.
        block: The block to import into: one variety in one orchard in one season. Only --withdraw
            needs none.
        phone: The videos are from a phone, and not side by side. A block's first such import needs
            the measured size of its tags. This mode is experimental.
        calibration: The calibration of the stereo camera (default: the one beside the photos, or
            for a video the data folder's).
        day: The day on which the videos were recorded (default: the date stored in each).
        replace: Import these files as the options say now, in place of their earlier import. This
            also uses loops that were withdrawn or left out.
        withdraw: Only take back the earlier import of these files. Its photos stay on disk.
        bare: These clusters have no fruit, which explains their latest loops that found none.
        force: Import a loop despite an odd date or tag size, or although it contradicts or copies
            another.
        accept_confirm: Also use the lists that have a photo with the verdict CONFIRM.
    """
    from fieldcam.storage.store.folder import resolve_data_path

    if replace and withdraw:
        raise InputError("--replace and --withdraw exclude each other.", "Give one of them.")
    if phone and calibration:
        raise InputError("--phone and --calibration exclude each other.", "A phone needs none.")
    if block is None and not withdraw:
        raise InputError("The import needs a block.", "Name it, as in --block North.")
    if source.suffix.lower() in TABLE_SUFFIXES and not source.is_dir():
        if any((more, phone, calibration, day, bare, force, accept_confirm, tag_size_mm)):
            raise InputError(
                "A table is imported alone, and without the options for videos.", "Leave those out."
            )
        if block is None or withdraw:
            return withdraw_stored_table(source, resolve_data_path(data), block, as_json)
        answers = {name: k for name, k in (("blank", blank), ("skipped", skipped)) if k}
        folder = resolve_data_path(data)
        return store_table(source, folder, block, table_options, answers, replace, as_json)
    if table_options != NO_TABLE_OPTIONS or blank or skipped:
        raise InputError(f"{source} is not a caliper table.", "Leave out the options for one.")
    from fieldcam.workflows.importing.requests import ImportRequest
    from fieldcam.workflows.importing.run import withdraw_import

    request = ImportRequest(
        (source, *more),
        resolve_data_path(data),
        block,
        is_phone=phone,
        calibration=calibration,
        day=day,
        tag_size_mm=tag_size_mm,
        accepts_confirm=accept_confirm,
        replaces=replace,
        bare_tags=frozenset(bare or ()),
        is_forced=force,
    )
    if block is None or withdraw:
        withdrawals = withdraw_import(request)
        lines = [withdrawal.label for withdrawal in withdrawals]
        lines.append("The photos stay on disk. To use them, import the files with --replace.")
        emit_either(as_json, {"withdrawn": list(map(_describe_withdrawal, withdrawals))}, lines)
    else:
        _import(_ask_for_tag_size(request, block) if is_interactive() else request, as_json)


def _ask_for_tag_size(request: ImportRequest, block: str) -> ImportRequest:
    """Return a request with the tags' size, if a phone needs it, and ask about any warning."""
    from fieldcam.season.commands.blocks import (
        check_tag_size_change,
        find_measured_tag_size_mm,
        load_block,
    )

    season = load_block(request.data, block)
    size_mm = request.tag_size_mm
    if size_mm is None and request.is_phone and find_measured_tag_size_mm(season) is None:
        narrate(f"Measure the side of a tag's black square with calipers. {TAG_SIZE_REASON}")
        size_mm = _ask_for_length_mm()
    while (
        size_mm and not request.is_forced and (question := check_tag_size_change(size_mm, season))
    ):
        if ask_yes(question):
            break
        size_mm = _ask_for_length_mm()
    return dataclasses.replace(request, tag_size_mm=size_mm, is_size_approved=True)


def _ask_for_length_mm() -> float:
    plausible = SETTING_RANGES[Setting.TAG_SIZE_MM]
    while answer := ask("The side of the black square in mm:"):
        with suppress(InputError):
            if not (warning := plausible.format_warning(size_mm := parse_decimal(answer))):
                return size_mm
            narrate(warning)
    raise InputError("Nothing was imported.", "Measure a tag, and run this again.")


def _import(request: ImportRequest, as_json: bool) -> None:
    """Run an import, print its summary, and raise unless all that could go in did."""
    from fieldcam.workflows.importing.requests import Outcome

    notice = load_verified_models(request.data).notice
    from fieldcam.workflows.importing.pair_folders import UNTAGGED

    report = _run_with_progress(request)
    if request.is_phone:
        notice = f"{PHONE_NOTICE} {notice}"
    for warning in report.warnings:
        narrate(f"Warning: {warning}")
    if request.replaces and not (report.withdrawals or report.held or report.warnings):
        narrate("There was no earlier import to replace.")
    if as_json:
        narrate(notice)
    document = {
        "block": request.block,
        "files": [
            {"name": file.name, "outcome": file.outcome, "reason": file.reason}
            for file in report.files
        ],
        "added": report.added,
        "known": report.known,
        "finished": sum(scan.state.is_known for scan in report.scans),
        "clusters": list(map(_describe_scan, report.scans)),
        "withdrawn": list(map(_describe_withdrawal, report.withdrawals)),
        "to_film_again": list(map(_describe_retake, report.retakes)),
    }
    lines = [*(withdrawal.label for withdrawal in report.withdrawals), *report.format_files()]
    lines += _format_scans(report.scans)
    if unchecked := sorted({scan.tag_id for scan in report.scans if scan.listed.needs_check}):
        tags = ", ".join(map(str, unchecked))
        lines += ["", f"To check (run `fieldcam`, and press Tab on the Route screen): tag {tags}"]
    if report.retakes:
        lines += ["", "Film again:", *(f"  {retake.label}" for retake in report.retakes)]
    emit_either(as_json, document, [*lines, "", notice])
    if report.held:
        passes = "1 loop was" if len(report.held) == 1 else f"{len(report.held)} loops were"
        raise CheckFailedError(f"{passes} held back.", report.held[0].note)
    is_untagged = all(file.reason.endswith(UNTAGGED.text) for file in report.files)
    if is_untagged or not report.scans:
        first = min(report.files, key=lambda file: file.outcome is Outcome.SKIPPED)
        raise InputError("No cluster could be measured.", f"{first.name}: {first.reason}")


def _run_with_progress(request: ImportRequest) -> ImportReport:
    """Run an import, and print each pass when it is measured and whenever its outcome changes."""
    from fieldcam.workflows.importing.requests import format_sizes
    from fieldcam.workflows.importing.run import run_import

    printed: dict[tuple[str, str], object] = {}
    with open_progress(None) as update:

        def show(progress: Progress) -> None:
            for row in progress.rows:
                if printed.get((row.name, row.key)) is not row.outcome:
                    printed[row.name, row.key] = row.outcome
                    sizes = format_sizes(row.strip) or "no sizes"
                    place = f"Tag {row.strip.tag_id:<3}  {row.name}  {row.strip.day}"
                    narrate(f"{place}  {sizes}  {row.outcome.label}")
            update(round(100 * progress.done), 100)

        return run_import(request, show)


def _list_notes(scan: ImportedScan) -> list[str]:
    """Return why a scan lacks views, sizes or growth rates."""
    listed = scan.listed
    if scan.state in (ScanState.SKIPPED, ScanState.BARE) or not listed.source.is_camera:
        return []
    notes = [
        f"{format_count(count, 'photo')} left out: {reason}"
        for reason, count in scan.left_out.most_common()
    ]
    if not listed.used:
        return notes
    if listed.is_empty:
        return [*notes, f"No fruitlet was found. If it is bare, add --bare {scan.tag_id}."]
    if scan.question:
        notes.append(f"{scan.question} {DECIDE_HINT}")
    if len(listed.used) < FIRST_VISIT_VIEWS:
        views = format_count(len(listed.used), "usable photo")
        notes.append(f"With only {views}, hidden fruitlets may be missing.")
    notes += [
        f"Fruitlet {row.number} has no size, because {UNSIZED_BECAUSE[row.presence]}."
        for row in listed.unsettled
    ]
    if listed.ambiguity is not None:
        notes.append(AMBIGUITY_NOTES[listed.ambiguity])
    return notes


def _describe_scan(scan: ImportedScan) -> dict[str, object]:
    fruitlets = [
        {"number": row.number, "state": row.presence.value, "diameter_mm": row.diameter_mm}
        for row in scan.listed.fruitlets
    ]
    return {
        "block": scan.block,
        "date": scan.day.isoformat(),
        "tag": scan.tag_id,
        "state": scan.state.value,
        "outcome": scan.listed.outcome.value,
        "needs_check": scan.listed.needs_check,
        "views": scan.views,
        "usable_views": len(scan.listed.used),
        "fruitlets": fruitlets,
        "notes": _list_notes(scan),
    }


def _format_scans(scans: Sequence[ImportedScan]) -> Iterator[str]:
    """Yield a heading for each day, and each cluster's views, sizes and notes below it."""
    for day, day_scans in groupby(scans, key=lambda scan: scan.day):
        yield f"\nClusters on {day}:"
        for scan in day_scans:
            listed = scan.listed
            parts = [f"{len(listed.used)} of {format_count(scan.views, 'photo')} usable"]
            if sizes := [f"{row.diameter_mm:.2f}" for row in listed.fruitlets if row.diameter_mm]:
                on_tree = format_count(listed.on_tree, "fruitlet")
                parts.append(f"{len(sizes)} of {on_tree} sized ({', '.join(sizes)} mm)")
            else:
                parts.append("no sizes")
            if scan.state in STATE_LABELS:
                parts.append(STATE_LABELS[scan.state])
            elif not listed.source.is_camera:
                parts.append("measured with calipers")
            yield f"  Tag {scan.tag_id}: {', '.join(parts)}"
            yield from (f"    {note}" for note in _list_notes(scan))


def _describe_retake(retake: Retake) -> dict[str, object]:
    reason = retake.reason
    return {
        "date": retake.day.isoformat(),
        "tag": retake.tag_id,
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
    from fieldcam.formats.spreadsheets.routes import read_route
    from fieldcam.season.commands.blocks import check_season, import_route
    from fieldcam.season.commands.errors import SetupApprovalError
    from fieldcam.storage.journal.events import BlockCreated
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.store.store import open_store
    from fieldcam.types import DataKind

    route = read_route(file)
    with open_store(resolve_data_path(data), DataKind.FIELD) as store:
        check_season(store, block, [date.today()])
        block_id = store.ensure_block(BlockCreated(block))
        try:
            summary = import_route(store, block_id, route, is_approved=replace_trees)
        except SetupApprovalError as pending:
            raise InputError(
                f"Nothing was imported. {pending}",
                "Use the block's tree names in the route, or add --replace-trees.",
            ) from None
        emit(f"Block {block}: {summary}")
