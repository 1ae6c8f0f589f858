"""Finding the earlier import of some files, and taking it back.

A video's import is found by the hash of its file, and a folder's by the hashes of its images.
"""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from datetime import date
from itertools import groupby
from pathlib import Path, PureWindowsPath

from fieldcam.errors import InputError
from fieldcam.formats.capture_folders import CaptureFile
from fieldcam.formats.images_raw import read_image_file
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, group_by_pass
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.workflows.importing.candidates import StoredPass, split_source
from fieldcam.workflows.importing.files import hash_video
from fieldcam.workflows.importing.requests import Withdrawal


def find_imported_captures(
    store: Store, passes: Iterable[StoredPass], files: Iterable[Path | CaptureFile]
) -> dict[Path, list[Capture]]:
    """Return the active captures of each video, and of each pair by its left image's path."""
    by_hash: dict[str, list[Capture]] = {}
    by_images: dict[tuple[str, ...], list[Capture]] = {}
    for capture in (
        capture for stored in passes if stored.is_imported for capture in stored.captures
    ):
        taken = capture.taken
        if taken.frame is not None:
            by_hash.setdefault(taken.frame.sha256, []).append(capture)
        else:
            by_images.setdefault((taken.left.name, taken.right.name), []).append(capture)
    imported = {}
    for file in files:
        with suppress(InputError):  # An unreadable file was never imported.
            if isinstance(file, Path):
                imported[file] = by_hash.get(hash_video(file), [])
            else:
                images = map(read_image_file, (file.left, file.right))
                names = tuple(
                    store.objects.compute_name(file.content, file.suffix) for file in images
                )
                imported[file.left] = by_images.get(names, [])
    return imported


def check_whole_passes(passes: Iterable[StoredPass], withdrawn: Collection[Capture]) -> None:
    """Raise InputError if withdrawing some captures would leave a part of a pass behind."""
    for stored in passes:
        names = {
            capture in withdrawn: PureWindowsPath(split_source(capture.taken.source or "")[0]).name
            for capture in stored.captures
            if capture.taken.pass_id is not None
        }
        if len(names) > 1:
            raise InputError(
                f"A loop of tag {stored.tag_id} spans {names[True]} and {names[False]}. Nothing was"
                " changed.",
                f"Name both videos, or add --force to keep the photos of {names[False]}.",
            )


def withdraw(store: Store, captures: Iterable[Capture]) -> list[Withdrawal]:
    """Take back captures, all or none, and return what each visit has lost. No file is deleted."""

    def get_visit(capture: Capture) -> tuple[str, date]:
        return store.load_season(capture.entry.block or "").block.id, capture.day

    active = {capture for capture in captures if not store.load_capture(capture.id).is_withdrawn}
    by_visit = groupby(sorted(active, key=get_visit), key=get_visit)
    visits = [(*key, list(group)) for key, group in by_visit]
    return store.transact(lambda: [_withdraw_from_visit(store, *visit) for visit in visits])


def withdraw_bare_answers(store: Store, withdrawn: Iterable[Capture]) -> None:
    """Undo an import's answer that a cluster is bare, if the views that it was about are gone."""
    scans = {(capture.entry.block, capture.tag_id, capture.day) for capture in withdrawn}
    for block, tag_id, day in scans:
        scan = store.load_season(block or "").get_scan(tag_id or 0, day)
        if scan.called_bare and not (scan.called_bare.is_by_person or scan.captures):
            store.append(events.Undone(scan.called_bare.id))


def sum_withdrawals(withdrawals: Iterable[Withdrawal]) -> list[Withdrawal]:
    """Return one total for each visit."""
    totals: dict[tuple[str, date], Withdrawal] = {}
    for part in withdrawals:
        visit = part.block, part.day
        total = totals.get(visit, Withdrawal(*visit, photos=0, corrections=0))
        totals[visit] = Withdrawal(
            *visit, total.photos + part.photos, total.corrections + part.corrections
        )
    return [totals[visit] for visit in sorted(totals)]


def _withdraw_from_visit(
    store: Store, block: str, day: date, captures: Sequence[Capture]
) -> Withdrawal:
    before = store.load_season(block)
    ordered = sorted(captures, key=lambda capture: capture.entry.order)
    # Each pass has its own entry, so that one can be imported again.
    for views in group_by_pass(ordered):
        view_ids = tuple(view.id for view in views)
        store.append(events.PassExcluded(block, view_ids, events.Exclusion.WITHDRAWN))
    after = store.load_season(block)
    corrections = _count_corrections(before) - _count_corrections(after)
    return Withdrawal(after.block.label, day, len(captures), corrections)


def _count_corrections(season: StoredSeason) -> int:
    statements = (correction.statement for correction in season.iter_corrections())
    on_clusters = (
        statement
        for statement in statements
        if not isinstance(statement.event, events.VisitRedated)
    )
    return len({statement.entry.id for statement in on_clusters if statement.entry.is_by_person})
