"""Keeps the files of recorded pairs, each under its cluster's name and once only."""

from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum

from fieldcam.exchange.capture_folder import CaptureFile
from fieldcam.exchange.pair_files import PairFiles
from fieldcam.store.connection import writing
from fieldcam.store.queries.blocks import block_named
from fieldcam.store.queries.imports import (
    KnownPair,
    has_cluster,
    is_untouched,
    known_pairs,
)
from fieldcam.store.queries.resuming import saved_capture
from fieldcam.store.rows.judgements import Decision
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.rows.walk import Capture, Event, EventKind
from fieldcam.store.store import Store
from fieldcam.values import Action, EntryId, SavedCapture


class Fate(StrEnum):
    """The outcome of storing a pair's files."""

    ADDED = "added"
    KNOWN = "known"
    """The files were already in the store."""
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class StoredPair:
    """A pair's state in the store."""

    fate: Fate
    unread: SavedCapture | None = None
    """The capture, if it has no result yet."""
    problem: str = ""
    """The reason why it was skipped."""
    mended: int = 0
    """The number of images whose corrupted copy in the data folder was replaced."""
    read: EntryId | None = None
    """The capture's ID, if it has a result."""


@dataclass(frozen=True, slots=True)
class Intake:
    """A writer of pairs to one block, which is created when the first pair is added."""

    store: Store
    block: Block

    def take(self, file: CaptureFile, pair: PairFiles) -> StoredPair:
        """Durably store a pair unless it is already known."""
        self.store.space.check()
        objects = self.store.objects
        eyes = [(objects.name(eye.content, eye.suffix), eye) for eye in (pair.left, pair.right)]
        mended = sum(objects.is_damaged(name) for name, _ in eyes)
        left, right = (objects.keep(eye.content, eye.suffix).name for _, eye in eyes)
        return replace(self._taken(file, pair, left, right), mended=mended)

    def _taken(self, file: CaptureFile, pair: PairFiles, left: str, right: str) -> StoredPair:
        # Hold the write lock, so that concurrent imports add each pair only once.
        with writing(self.store.database):
            known = known_pairs(self.store.database, left, right)
            block = block_named(self.store.database, self.block.name)
            for each in known:
                if block and each.is_of(block.id, file.day, file.tag_id):
                    return self._known(each)
            for each in known:
                if each.stands:
                    return StoredPair(Fate.SKIPPED, problem=_stored_as(file, each))
            self._tidy(known)
            self._learn(file.tag_id)
            capture = self._capture(file, pair, left, right)
            return StoredPair(Fate.ADDED, self.store.add_capture(capture))

    def visit(self, day: date) -> EntryId:
        """Return the block's visit on this day. A visit created by the import is ended at once."""
        visit = self.store.visit(self.store.block(self.block), day)
        if is_untouched(self.store.database, visit):
            self.store.append(Event(EventKind.VISIT_ENDED, visit))
        return visit

    def _known(self, pair: KnownPair) -> StoredPair:
        if pair.analysed or pair.discarded:
            return StoredPair(Fate.KNOWN, read=pair.capture if pair.analysed else None)
        return StoredPair(Fate.KNOWN, saved_capture(self.store.database, pair.capture))

    def _tidy(self, known: tuple[KnownPair, ...]) -> None:
        """Discard the untagged captures that crash recovery created from these files."""
        left_over = (each.capture for each in known if not each.discarded)
        for capture in left_over:
            self.store.append(Decision(capture, Action.DISCARD), why="it was imported")

    def _learn(self, tag_id: int) -> None:
        """Add a tag to the block if it is new."""
        block = self.store.block(self.block)
        if not has_cluster(self.store.database, block, tag_id):
            self.store.append(Cluster(block, tag_id))

    def _capture(self, file: CaptureFile, pair: PairFiles, left: str, right: str) -> Capture:
        return Capture(
            visit=self.visit(file.day),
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
            calibration=self.store.keep_calibration(pair.calibration),
        )


def _stored_as(file: CaptureFile, pair: KnownPair) -> str:
    where = f"tag {pair.tag_expected} on {pair.day} in block {pair.block_name}"
    return f"{file.left.name} and {file.right.name} are already stored as {where}."
