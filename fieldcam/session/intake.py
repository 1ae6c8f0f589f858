"""Keeps the files of recorded pairs, each under its cluster's name and once only."""

from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum

from fieldcam.exchange.capture_folder import CaptureFile
from fieldcam.exchange.pair_files import PairFiles
from fieldcam.store.connection import write_transaction
from fieldcam.store.queries.blocks import find_block
from fieldcam.store.queries.imports import (
    KnownPair,
    find_known_pairs,
    has_cluster,
    is_visit_empty,
)
from fieldcam.store.queries.resuming import find_saved_capture
from fieldcam.store.rows.judgements import Decision
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.rows.walk import Capture, Event, EventKind
from fieldcam.store.store import Store
from fieldcam.values import Action, EntryId, SavedCapture


class StorageOutcome(StrEnum):
    """The outcome of storing a pair's files."""

    ADDED = "added"
    KNOWN = "known"
    """The files were already in the store."""
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class StoredPair:
    """A pair's state in the store."""

    storage: StorageOutcome
    pending: SavedCapture | None = None
    """The capture, if it has no result yet."""
    problem: str = ""
    """The reason why it was skipped."""
    repaired: int = 0
    """The number of images whose corrupted copy in the data folder was replaced."""
    analyzed: EntryId | None = None
    """The capture's ID, if it has a result."""


@dataclass(frozen=True, slots=True)
class PairWriter:
    """A writer of pairs to one block, which is created when the first pair is added."""

    store: Store
    block: Block

    def add(self, file: CaptureFile, pair: PairFiles) -> StoredPair:
        """Durably store a pair unless it is already known."""
        self.store.space.check()
        objects = self.store.objects
        images = [
            (objects.compute_name(image.content, image.suffix), image)
            for image in (pair.left, pair.right)
        ]
        repaired = sum(objects.is_corrupt(name) for name, _ in images)
        left, right = (objects.save(image.content, image.suffix).name for _, image in images)
        return replace(self._add_rows(file, pair, left, right), repaired=repaired)

    def _add_rows(self, file: CaptureFile, pair: PairFiles, left: str, right: str) -> StoredPair:
        # Hold the write lock, so that concurrent imports add each pair only once.
        with write_transaction(self.store.database):
            known = find_known_pairs(self.store.database, left, right)
            block = find_block(self.store.database, self.block.name)
            for each in known:
                if block and each.belongs_to(block.id, file.day, file.tag_id):
                    return self._describe_known(each)
            for each in known:
                if each.is_active:
                    return StoredPair(StorageOutcome.SKIPPED, problem=_format_duplicate(file, each))
            self._discard_orphans(known)
            self._ensure_cluster(file.tag_id)
            capture = self._build_capture(file, pair, left, right)
            return StoredPair(StorageOutcome.ADDED, self.store.add_capture(capture))

    def ensure_visit(self, day: date) -> EntryId:
        """Return the block's visit on this day. A visit created by the import is ended at once."""
        visit = self.store.ensure_visit(self.store.ensure_block(self.block), day)
        if is_visit_empty(self.store.database, visit):
            self.store.append(Event(EventKind.VISIT_ENDED, visit))
        return visit

    def _describe_known(self, pair: KnownPair) -> StoredPair:
        if pair.analysed or pair.discarded:
            return StoredPair(
                StorageOutcome.KNOWN, analyzed=pair.capture if pair.analysed else None
            )
        return StoredPair(
            StorageOutcome.KNOWN, find_saved_capture(self.store.database, pair.capture)
        )

    def _discard_orphans(self, known: tuple[KnownPair, ...]) -> None:
        """Discard the untagged captures that crash recovery created from these files."""
        left_over = (each.capture for each in known if not each.discarded)
        for capture in left_over:
            self.store.append(Decision(capture, Action.DISCARD), why="it was imported")

    def _ensure_cluster(self, tag_id: int) -> None:
        """Add a tag to the block if it is new."""
        block = self.store.ensure_block(self.block)
        if not has_cluster(self.store.database, block, tag_id):
            self.store.append(Cluster(block, tag_id))

    def _build_capture(self, file: CaptureFile, pair: PairFiles, left: str, right: str) -> Capture:
        return Capture(
            visit=self.ensure_visit(file.day),
            tag_expected=file.tag_id,
            view=file.view,
            retake_of=None,
            left_file=left,
            right_file=right,
            left_bytes=len(pair.left.content),
            right_bytes=len(pair.right.content),
            pixel_format=pair.pixel_format.value,
            taken_at=file.local_time.isoformat(),
            left_timestamp_ns=0,
            right_timestamp_ns=0,
            left_serial="",
            right_serial="",
            trigger_ordinal=0,
            simulated=False,
            source=str(file.left.absolute()),
            calibration=self.store.save_calibration(pair.calibration),
        )


def _format_duplicate(file: CaptureFile, pair: KnownPair) -> str:
    where = f"tag {pair.tag_expected} on {pair.day} in block {pair.block_name}"
    return f"{file.left.name} and {file.right.name} are already stored as {where}."
