"""Finding the earlier import of some files, and taking it back.

A video's import is found by the hash of its file. Its frames identify it too, which finds a
converted or trimmed copy, and the imports of version 0.5.0, which stored no hash. A folder's import
is found by the hashes of its images.
"""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, datetime
from functools import cached_property
from itertools import groupby
from pathlib import Path, PureWindowsPath

import numpy as np

from fieldcam.camera.recording import RecordedCamera
from fieldcam.dataset.decoder import load_stored_image
from fieldcam.dataset.importer import IncomingPair
from fieldcam.dataset.videos import MOMENT, hash_video
from fieldcam.errors import ContradictionError, ImageReadError, InputError
from fieldcam.io.capture_folders import CaptureFile
from fieldcam.io.images_raw import read_image_file
from fieldcam.journal import events
from fieldcam.journal.entries import IMPORT_OPERATOR
from fieldcam.journal.season import Capture
from fieldcam.store.seasons import StoredSeason
from fieldcam.store.store import Store, StoreReader
from fieldcam.types.videos import THUMBNAIL_BYTES, compute_thumbnail

MIN_COPY_CORRELATION = 0.99
"""Two thumbnails that correlate this well show the same frame.

In the demo's recording, a copy at CRF 32 reaches 0.999, the next frame of an arc 0.95, and the
same cluster on the other day at most 0.46.
"""


@dataclass(frozen=True, eq=False)
class ImportedCapture:
    """A capture that an import has stored, and that counts."""

    season: StoredSeason
    capture: Capture

    @property
    def video(self) -> str:
        """The path of its video at the time, or "" if it is from a folder of pairs."""
        return (self.capture.taken.source or "").rpartition(MOMENT)[0]

    @property
    def video_name(self) -> str:
        """The file name of its video, on whichever system that was imported."""
        return PureWindowsPath(self.video).name

    @property
    def sha256(self) -> str | None:
        """The hash of its video, if that is known."""
        frame = self.capture.taken.frame
        return None if frame is None else frame.sha256

    @property
    def images(self) -> tuple[str, str]:
        """The names of its left and right files."""
        return self.capture.taken.left.name, self.capture.taken.right.name

    @property
    def place(self) -> str:
        """A label such as `the visit of 2026-05-21 in block North`."""
        return f"the visit of {self.capture.day} in block {self.season.block.label}"

    @cached_property
    def thumbnail(self) -> bytes:
        """Its thumbnail. It is blank, and so matches nothing, if it needs an unreadable image."""
        if (frame := self.capture.taken.frame) is not None:
            return frame.thumbnail
        with suppress(OSError, ImageReadError):
            return compute_thumbnail(load_stored_image(self.season.locate_files(self.capture).left))
        return bytes(THUMBNAIL_BYTES)

    def is_in(self, block: str, day: date) -> bool:
        """Return whether it is part of the named block's visit on a day."""
        is_same_block = self.season.block == self.season.catalog.find_block(block)
        return is_same_block and self.capture.day == day


@dataclass(frozen=True, slots=True)
class EarlierViews:
    """The stored views that are frames of one video."""

    own: list[ImportedCapture]
    """Those of the same file, or of one with exactly the same frames."""
    copied: list[ImportedCapture]
    """Those of a video with the same content in another encoding."""


@dataclass(frozen=True, slots=True)
class Withdrawal:
    """What was taken back from one visit."""

    block: str
    day: date
    photos: int
    corrections: int
    """The operators' statements about those photos, which no longer count either."""


def list_imported(store: StoreReader) -> list[ImportedCapture]:
    """Return the imported captures of all blocks."""
    return [
        ImportedCapture(season, capture)
        for season in store.iter_seasons()
        for capture in season.captures.values()
        if capture.taken.source is not None
    ]


def match_thumbnails(views: Sequence[bytes], frames: Sequence[bytes]) -> list[bool]:
    """Return for each view whether it is one of a video's frames, given their thumbnails."""
    normalized = []
    for thumbnails in (views, frames):
        cells = np.frombuffer(b"".join(thumbnails), np.uint8).reshape(-1, THUMBNAIL_BYTES)
        centered = cells - cells.mean(axis=1, keepdims=True, dtype=np.float32)
        normalized.append(centered / np.linalg.norm(centered, axis=1, keepdims=True).clip(min=1))
    in_views, in_frames = normalized
    return [bool((in_frames @ view >= MIN_COPY_CORRELATION).any()) for view in in_views]


def find_earlier_views(
    imported: Iterable[ImportedCapture], sha256: str, thumbnails: Sequence[bytes]
) -> EarlierViews:
    """Find a video's stored views by its hash and by the thumbnails of all of its frames.

    A trimmed copy may show only some views of a cluster. The others are returned with them.
    """
    views = [each for each in imported if each.video]
    is_shown = match_thumbnails([each.thumbnail for each in views], thumbnails)
    exact = set(thumbnails)
    scans: dict[object, list[ImportedCapture]] = {}
    for each in views:
        taken = each.capture.taken
        scans.setdefault((each.video, each.sha256, taken.visit, taken.tag_expected), []).append(
            each
        )
    shown = {each for each, is_match in zip(views, is_shown, strict=True) if is_match}
    found = EarlierViews([], [])
    for scan in scans.values():
        matches = shown.intersection(scan)
        if scan[0].sha256 == sha256 or any(each.thumbnail in exact for each in matches):
            found.own.extend(scan)
        elif matches:
            found.copied.extend(scan)
    return found


def hash_pair(store: StoreReader, pair: IncomingPair) -> tuple[str, str]:
    """Return the names under which a pair's images would be stored, or raise InputError."""
    if pair.image is not None:
        return pair.image.name, pair.image.name
    images = map(read_image_file, (pair.file.left, pair.file.right))
    left, right = (store.objects.compute_name(each.content, each.suffix) for each in images)
    return left, right


def find_folder_import(store: StoreReader, files: Iterable[CaptureFile]) -> list[ImportedCapture]:
    """Return the captures that have the images of these pairs."""
    names = set()
    for file in files:
        with suppress(InputError):  # An unreadable pair was never imported.
            names.add(hash_pair(store, IncomingPair(file)))
    return [each for each in list_imported(store) if each.images in names]


def find_video_import(
    store: StoreReader, paths: Iterable[Path], is_forced: bool = False
) -> list[ImportedCapture]:
    """Return the captures that withdrawing these videos takes back.

    Raises:
        InputError: If one of them has no import that counts.
        ContradictionError: Unless `is_forced`, if one is only a copy of the imported video, or
            shares a pass with a video that is not among them.
    """
    imported = [each for each in list_imported(store) if each.video]
    found: list[ImportedCapture] = []
    for path in paths:
        sha256 = hash_video(path)
        own = [each for each in imported if each.sha256 == sha256]
        visits = {each.capture.taken.visit for each in own}
        if own and sum(each.capture.taken.visit in visits for each in imported) == len(own):
            found += own  # No other file had a part in it, which saves decoding the video.
            continue
        is_phone = all(each.capture.taken.is_phone for each in own or imported)
        now = datetime.now().astimezone()
        with RecordedCamera(path, now, keeps_thumbnails=True, is_phone=is_phone) as camera:
            earlier = find_earlier_views(imported, sha256, camera.read_thumbnails())
        same = earlier.own
        if own or any(each.sha256 is None for each in same):
            found += same
        elif not (originals := [*same, *earlier.copied]):
            raise InputError(
                f"{path.name} was not imported into this data folder, or is already withdrawn.",
                "Nothing was changed.",
            )
        elif is_forced:
            found += originals
        else:
            raise ContradictionError(
                f"{path.name} was not imported itself, but is a copy of {originals[0].video_name},"
                f" which is part of {originals[0].place}. Nothing was changed.",
                "Withdraw that video instead, or add --force to withdraw their shared clusters.",
            )
    if not is_forced:
        check_whole_passes(imported, found)
    return list(dict.fromkeys(found))


def check_whole_passes(
    imported: Iterable[ImportedCapture], withdrawn: Collection[ImportedCapture]
) -> None:
    """Raise ContradictionError if withdrawing some captures would leave a part of a pass behind."""
    passes = {each.capture.pass_key: each for each in withdrawn}
    for each in set(imported).difference(withdrawn):
        taken = each.capture.taken
        if (other := passes.get(each.capture.pass_key)) is not None:
            raise ContradictionError(
                f"A pass of tag {taken.tag_expected} spans {other.video_name} and"
                f" {each.video_name}. Nothing was changed.",
                f"Name both videos, or add --force to keep the views of {each.video_name}.",
            )


def withdraw(store: Store, captures: Iterable[ImportedCapture]) -> list[Withdrawal]:
    """Take back captures, all or none, and return what each visit has lost. No file is deleted."""
    store.operator = IMPORT_OPERATOR

    def get_visit(each: ImportedCapture) -> tuple[str, date]:
        return each.season.block.id, each.capture.day

    by_visit = groupby(sorted(set(captures), key=get_visit), key=get_visit)
    visits = [(*key, [each.capture for each in own]) for key, own in by_visit]
    return store.transact(lambda: [_withdraw_from_visit(store, *visit) for visit in visits])


def _withdraw_from_visit(
    store: Store, block: str, day: date, captures: Sequence[Capture]
) -> Withdrawal:
    before = store.load_season(block)
    ordered = sorted(captures, key=lambda each: each.entry.order)
    store.append(*(events.Withdrawn(each.id) for each in ordered))
    _undo_stranded_work(store, block, day, ordered)
    after = store.load_season(block)
    corrections = _count_corrections(before) - _count_corrections(after)
    # Version 0.5.0 put an imported tag on the route with an entry of its own.
    emptied = {each.tag_id for each in captures} - after.clusters.keys()
    for entry in after.entries:
        match entry.events:
            case [events.TagAssigned(tag_id=tag_id)] if entry.operator == IMPORT_OPERATOR:
                if tag_id in emptied:
                    store.append(events.Undone(entry.id))
    return Withdrawal(after.block.label, day, len(captures), corrections)


def _undo_stranded_work(store: Store, block: str, day: date, withdrawn: Sequence[Capture]) -> None:
    """Undo the sizes and answers of each scan that has lost all its views, except a whole sheet."""
    season = store.load_season(block)
    first_views = {each.tag_id: each for each in reversed(withdrawn)}
    for tag_id, first in first_views.items():
        if tag_id is None:
            continue
        scan = season.get_scan(tag_id, day)
        if scan.kept or scan.is_calipered:
            continue
        # Statements that a later one has replaced would otherwise count again.
        stated = (e for e in season.iter_corrections() if (e.tag_id, e.day) == (tag_id, day))
        about_fruit = (
            e.statement for e in stated if isinstance(e.statement.event, events.FruitletEvent)
        )
        for key in dict.fromkeys(e.entry.id for e in about_fruit if e.entry.knew(first.entry)):
            store.append(events.Undone(key))


def _count_corrections(season: StoredSeason) -> int:
    statements = (each.statement for each in season.iter_corrections())
    on_clusters = (e for e in statements if not isinstance(e.event, events.VisitRedated))
    return len({each.entry.id for each in on_clusters if each.entry.is_by_person})
