"""Import of recorded stereo pairs. Each is stored first and then analyzed.

An import can be interrupted and repeated at any time. Pairs are identified by content, and a stored
pair that has no result is analyzed on the next run.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum
from itertools import groupby

from fieldcam.errors import AnalysisError, InputError, WorkerStoppedError
from fieldcam.io.capture_folders import CaptureFile
from fieldcam.io.pair_files import PairFiles, read_pair_files
from fieldcam.session.actions.scans import StoredScan
from fieldcam.session.blocks import set_tag_size
from fieldcam.session.results import CaptureAnalyzer, ResultRecorder, RetryableErrors
from fieldcam.session.view import WalkView
from fieldcam.store.captures import check_data_kind
from fieldcam.store.connection import write_transaction
from fieldcam.store.queries.blocks import find_block
from fieldcam.store.queries.captures import KnownPair, find_known_pairs, has_cluster, is_visit_empty
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.rows.walk import Capture, Event, EventKind
from fieldcam.store.store import Store
from fieldcam.types import Action, EntryId, Expectation, SavedCapture, Status, Verdict
from fieldcam.types.events import VerdictReady
from fieldcam.types.scans import FruitletList

OPERATOR = "import"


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
        repaired = sum(objects.is_corrupt(name) for name in dict(images))
        left, right = (objects.save(image.content, image.suffix).name for _, image in images)
        return replace(self._add_rows(file, pair, left, right), repaired=repaired)

    def _add_rows(self, file: CaptureFile, pair: PairFiles, left: str, right: str) -> StoredPair:
        """Record a pair in the database unless it is already stored.

        `left` and `right` are the names of its saved image files.
        """
        # Hold the write lock, so that concurrent imports add each pair only once.
        with write_transaction(self.store.database):
            known = find_known_pairs(self.store.database, left, right)
            block = find_block(self.store.database, self.block.name)
            for each in known:
                if block and each.belongs_to(block.id, file.day, file.tag_id):
                    return self._describe_known(each)
            for each in known:
                if each.is_active:
                    where = f"tag {each.tag_expected} on {each.day} in block {each.block_name}"
                    names = f"{file.left.name} and {file.right.name} are"
                    names = f"{file.left.name} is" if pair.is_side_by_side else names
                    problem = f"{names} already stored as {where}."
                    return StoredPair(StorageOutcome.SKIPPED, problem=problem)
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
        """Return the outcome for an already stored pair, noting if it still needs analysis."""
        if pair.analyzed or pair.discarded:
            return StoredPair(StorageOutcome.KNOWN)
        return StoredPair(
            StorageOutcome.KNOWN, find_saved_capture(self.store.database, pair.capture)
        )

    def _discard_orphans(self, known: tuple[KnownPair, ...]) -> None:
        """Discard the untagged captures that crash recovery created from these files."""
        left_over = (each.capture for each in known if not each.discarded)
        for capture in left_over:
            self.store.append(Decision(capture, Action.DISCARD), why="it was imported")

    def _ensure_cluster(self, tag_id: int) -> None:
        block = self.store.ensure_block(self.block)
        if not has_cluster(self.store.database, block, tag_id):
            self.store.append(Cluster(block, tag_id))

    def _build_capture(self, file: CaptureFile, pair: PairFiles, left: str, right: str) -> Capture:
        """Build the database row for an imported pair, creating its day's visit if needed.

        `left` and `right` are the names of its saved image files.
        """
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


@dataclass(frozen=True, slots=True)
class ImportOutcome:
    """The outcome of importing one pair."""

    file: CaptureFile
    storage: StorageOutcome
    verdict: Verdict | None = None
    """None if the pair was not analyzed in this run."""
    problem: str = ""
    """The reason why it was skipped or has no result."""
    analysis_failed: bool = False
    """Whether it is stored but its analysis failed this time."""
    repaired: int = 0
    """The number of its images whose corrupted copy in the data folder was replaced."""


@dataclass(frozen=True, slots=True)
class ImportedScan:
    """The state of a cluster's scan after all its pairs were imported."""

    file: CaptureFile
    """Its last pair."""
    fruitlets: FruitletList
    is_finished: bool
    """False if it has no usable view, or one with a warning that a person should judge."""


@dataclass(frozen=True, slots=True)
class ImportOptions:
    """The options for importing a folder of pairs."""

    accepts_confirm: bool = False
    """Whether to finish a scan although one of its photos has the verdict CONFIRM."""
    tag_size_mm: float | None = None
    """The tag size to store for the block, or None to keep its setting."""


@dataclass(frozen=True, slots=True)
class IncomingPair:
    """A view of a video, which has no file of its own."""

    file: CaptureFile
    content: PairFiles


def import_pairs(
    store: Store,
    block: Block,
    reader: CaptureAnalyzer,
    files: Iterable[CaptureFile | IncomingPair],
    options: ImportOptions | None = None,
) -> Iterator[ImportOutcome | ImportedScan]:
    """Store and analyze stereo pairs from files, and yield an outcome for each pair and scan.

    Pass them ordered by day and tag, because a scan is matched to the cluster's earlier visits.
    Storage errors and a permanently stopped worker end the import.
    """
    check_data_kind(store.folder, simulated=False)
    store.sign_in(OPERATOR)
    options = options or ImportOptions()
    if options.tag_size_mm is not None:
        set_tag_size(store, block, options.tag_size_mm)
    intake = PairWriter(store, block)
    for _, group in groupby(files, key=_get_scan):
        last = None
        for outcome in _import_views(intake, reader, group):
            last = last if outcome.storage is StorageOutcome.SKIPPED else outcome.file
            yield outcome
        if last is not None:
            yield _finish_scan(intake, last, options.accepts_confirm)


def _get_scan(source: CaptureFile | IncomingPair) -> tuple[date, int]:
    file = source.file if isinstance(source, IncomingPair) else source
    return file.day, file.tag_id


def _import_views(
    intake: PairWriter, reader: CaptureAnalyzer, sources: Iterable[CaptureFile | IncomingPair]
) -> Iterator[ImportOutcome]:
    """Store and analyze the pairs of one scan."""
    for source in sources:
        is_followed = isinstance(source, IncomingPair)
        file = source.file if isinstance(source, IncomingPair) else source
        try:
            pair = source.content if isinstance(source, IncomingPair) else read_pair_files(file)
        except InputError as error:
            yield ImportOutcome(file, StorageOutcome.SKIPPED, problem=str(error))
            continue
        stored = intake.add(file, pair)
        try:
            yield _analyze_pair(intake, reader, file, stored, is_followed, (AnalysisError,))
        except WorkerStoppedError:
            raise
        except AnalysisError:  # The machine may have been busy.
            yield _analyze_pair(intake, reader, file, stored, is_followed)


def _finish_scan(intake: PairWriter, file: CaptureFile, accepts_confirm: bool) -> ImportedScan:
    """Finish a scan, since no further view can come, unless a photo's warning needs a decision."""
    scan = StoredScan.at(WalkView(intake.store, intake.ensure_visit(file.day)), file.tag_id)
    listed, statuses = (
        scan.load_list(),
        [r.result and r.result.status for r in scan.list_undecided()],
    )
    has_warning = Status.CONFIRM in statuses and not accepts_confirm
    if not has_warning:
        intake.store.transact(scan.finish)
    return ImportedScan(file, listed, bool(listed.used) and not has_warning)


def _analyze_pair(
    intake: PairWriter,
    reader: CaptureAnalyzer,
    file: CaptureFile,
    stored: StoredPair,
    is_followed: bool,
    retryable: RetryableErrors = (),
) -> ImportOutcome:
    """Analyze a stored pair if it has no result yet, and return its import outcome.

    Errors of the `retryable` types are raised so that the caller can retry.
    """
    if stored.pending is None:
        return ImportOutcome(file, stored.storage, problem=stored.problem, repaired=stored.repaired)
    view = WalkView(intake.store, intake.ensure_visit(file.day))
    cluster_mm = view.get_list(file.tag_id).cluster_mm
    expected = Expectation(file.tag_id, cluster_mm=cluster_mm, is_followed=is_followed)
    recorder = ResultRecorder(intake.store, view, deduplicate=True)
    event = recorder.analyze(reader, stored.pending, expected, retryable)
    if isinstance(event, VerdictReady):
        return ImportOutcome(file, stored.storage, event.verdict, repaired=stored.repaired)
    problem = f"The pair was stored but not analyzed: {event.error.message}"
    failed = isinstance(event.error, AnalysisError)
    return ImportOutcome(
        file, stored.storage, problem=problem, analysis_failed=failed, repaired=stored.repaired
    )
