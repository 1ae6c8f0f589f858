"""Import of recorded stereo pairs. Each is stored first and then analyzed.

An import can be interrupted and repeated at any time. Pairs are identified by content, and a stored
pair that has no result is analyzed on the next run.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum
from itertools import groupby

from fieldcam._util.text import escape_surrogates
from fieldcam.errors import AnalysisError, InputError, WorkerStoppedError
from fieldcam.io.capture_folders import CaptureFile
from fieldcam.io.pair_files import PairFiles, read_pair_files
from fieldcam.journal import events
from fieldcam.session.actions.scans import record_finish
from fieldcam.session.blocks import set_tag_size
from fieldcam.session.messages import VerdictReady
from fieldcam.session.results import CaptureAnalyzer, RetryableErrors, analyze_capture
from fieldcam.session.visit import OpenVisit
from fieldcam.store.captures import check_data_kind, save_file
from fieldcam.store.store import Store
from fieldcam.types import Expectation, Exposure, SavedCapture, Status, Verdict, cluster_name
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
    block: events.BlockCreated

    def add(self, file: CaptureFile, pair: PairFiles) -> StoredPair:
        """Durably store a pair unless it is already known."""
        self.store.space.check()
        objects = self.store.objects
        names = {
            objects.compute_name(each.content, each.suffix) for each in (pair.left, pair.right)
        }
        repaired = sum(map(objects.is_corrupt, names))
        left, right = (
            save_file(objects, each.content, each.suffix) for each in (pair.left, pair.right)
        )
        # Hold the write lock, so that concurrent imports add each pair only once.
        stored = self.store.transact(self._record, file, pair, left, right)
        return replace(stored, repaired=repaired)

    def open_visit(self, day: date) -> OpenVisit:
        """Return the block's visit on this day, creating both if necessary."""
        return OpenVisit(
            self.store, self.store.ensure_visit(self.store.ensure_block(self.block), day)
        )

    def _record(
        self, file: CaptureFile, pair: PairFiles, left: events.StoredFile, right: events.StoredFile
    ) -> StoredPair:
        """Record a pair whose files are saved, unless a capture has the same two."""
        if (key := self.store.journal.find_capture(left.name, right.name)) is not None:
            season, known = (
                self.store.load_season(self.store.find_block_of(key) or ""),
                self.store.load_capture(key),
            )
            is_same_block = season.block == season.catalog.find_block(self.block.name)
            if is_same_block and (known.day, known.taken.tag_expected) == (file.day, file.tag_id):
                pending = None if known.result else season.locate_files(known)
                return StoredPair(StorageOutcome.KNOWN, pending)
            where = f"{cluster_name(known.tag_id)} on {known.day} in block {season.block.name}"
            names = f"{file.left.name} and {file.right.name} are"
            names = f"{file.left.name} is" if pair.is_side_by_side else names
            return StoredPair(StorageOutcome.SKIPPED, problem=f"{names} already stored as {where}.")
        visit = self.open_visit(file.day)
        if file.tag_id not in (season := visit.now.season).tree_of:
            self.store.append(events.TagAssigned(season.block.id, file.tag_id))
        taken = events.Captured(
            visit.id,
            left,
            right,
            Exposure(pair.pixel_format, file.local_time),
            file.tag_id,
            file.view,
            calibration=self.store.save_calibration(pair.calibration),
            source=escape_surrogates(str(file.left.absolute())),
        )
        return StoredPair(StorageOutcome.ADDED, self.store.add_capture(taken))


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
    block: events.BlockCreated,
    reader: CaptureAnalyzer,
    files: Iterable[CaptureFile | IncomingPair],
    options: ImportOptions | None = None,
) -> Iterator[ImportOutcome | ImportedScan]:
    """Store and analyze stereo pairs from files, and yield an outcome for each pair and scan.

    Pass them ordered by day and tag, because a scan is matched to the cluster's earlier visits.
    Storage errors and a permanently stopped worker end the import.
    """
    check_data_kind(store.folder, simulated=False)
    store.operator = OPERATOR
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
    visit = intake.open_visit(file.day)
    listed, scan = (
        visit.now.load_list(file.tag_id),
        visit.now.season.get_scan(file.tag_id, file.day),
    )
    statuses = [each.result.status for each in scan.undecided if each.result]
    has_warning = Status.CONFIRM in statuses and not accepts_confirm
    if not has_warning:
        intake.store.transact(record_finish, visit, file.tag_id, file.day)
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
    cluster_mm = intake.open_visit(file.day).now.load_list(file.tag_id).cluster_mm
    expected = Expectation(file.tag_id, cluster_mm=cluster_mm, is_followed=is_followed)
    outcome = analyze_capture(intake.store, reader, stored.pending, expected, retryable)
    if isinstance(outcome, VerdictReady):
        return ImportOutcome(file, stored.storage, outcome.verdict, repaired=stored.repaired)
    problem = f"The pair was stored but not analyzed: {outcome.error.message}"
    failed = isinstance(outcome.error, AnalysisError)
    return ImportOutcome(
        file, stored.storage, problem=problem, analysis_failed=failed, repaired=stored.repaired
    )
