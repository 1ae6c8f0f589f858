"""Import of recorded stereo pairs. Each is stored first and then analyzed.

An import can be interrupted and repeated at any time. Pairs are identified by content, and a stored
pair that has no result is analyzed on the next run.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import partial

from fieldcam.errors import AnalysisError, InputError, WorkerStoppedError
from fieldcam.exchange.capture_folder import NO_CHECKSUMS, CaptureFile
from fieldcam.exchange.checksums import Checksums
from fieldcam.exchange.pair_files import PairFiles, read_pair_files
from fieldcam.session.intake import PairWriter, StorageOutcome, StoredPair
from fieldcam.session.reading import CaptureAnalyzer, ResultRecorder, RetryableErrors
from fieldcam.session.set_up.named_block import set_tag_size
from fieldcam.session.viewing import WalkView
from fieldcam.store.captures import check_data_kind
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.rows.judgements import Decision
from fieldcam.store.rows.orchard import Block
from fieldcam.store.store import Store
from fieldcam.values import Action, EntryId, Status, Verdict
from fieldcam.values.events import VerdictReady

OPERATOR = "import"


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

    @property
    def status(self) -> Status | None:
        """The verdict's status, if there is a verdict."""
        return None if self.verdict is None else self.verdict.status


@dataclass(frozen=True, slots=True)
class ImportOptions:
    """The options for importing a folder of pairs."""

    checksums: Checksums = NO_CHECKSUMS
    """The expected checksums of the images."""
    accepting: Collection[Status] = (Status.ACCEPT,)
    """The verdicts that are accepted automatically. Other captures await a decision."""
    tag_size_mm: float | None = None
    """The tag size to store for the block, or None to keep its setting."""


def import_pairs(
    store: Store,
    block: Block,
    reader: CaptureAnalyzer,
    files: Iterable[CaptureFile],
    options: ImportOptions | None = None,
) -> Iterator[ImportOutcome]:
    """Import pairs and yield an outcome for each.

    Pass earlier days first, because later expectations depend on them. Storage errors and a
    permanently stopped worker end the import.
    """
    check_data_kind(store.folder, simulated=False)
    store.sign_in(OPERATOR)
    options = options or ImportOptions()
    if options.tag_size_mm is not None:
        set_tag_size(store, block, options.tag_size_mm)
    intake = PairWriter(store, block)
    analyze = partial(_analyze_pair, intake, reader, options.accepting)
    retries: list[tuple[CaptureFile, StoredPair]] = []
    for file in files:
        try:
            pair = _read_files(file, options.checksums)
        except InputError as error:
            yield ImportOutcome(file, StorageOutcome.SKIPPED, problem=str(error))
            continue
        stored = intake.add(file, pair)
        try:
            yield analyze(file, stored, retryable=(AnalysisError,))
        except WorkerStoppedError:
            raise
        except AnalysisError:
            retries.append((file, stored))
    # Retry the failures, since the machine may have been busy.
    yield from (analyze(file, stored) for file, stored in retries)


def _read_files(file: CaptureFile, checksums: Checksums) -> PairFiles:
    pair = read_pair_files(file)
    for path, content in pair.contents(file):
        checksums.check(path, content)
    return pair


def _analyze_pair(
    intake: PairWriter,
    reader: CaptureAnalyzer,
    accepting: Collection[Status],
    file: CaptureFile,
    stored: StoredPair,
    retryable: RetryableErrors = (),
) -> ImportOutcome:
    """Analyze a stored pair, raising the error types that the caller wants to retry."""
    if stored.pending is None:
        _accept_known(intake.store, stored.analyzed, accepting)
        return ImportOutcome(file, stored.storage, problem=stored.problem, repaired=stored.repaired)
    view = WalkView(intake.store, intake.ensure_visit(file.day))
    recorder = ResultRecorder(
        intake.store,
        view,
        accepts=lambda _, result: result.parsed.verdict.status in accepting,
        deduplicate=True,
    )
    event = recorder.analyze(reader, stored.pending, view.get_expectation(file.tag_id), retryable)
    if isinstance(event, VerdictReady):
        return ImportOutcome(file, stored.storage, event.verdict, repaired=stored.repaired)
    problem = f"It was stored but not analyzed: {event.error.message}"
    failed = isinstance(event.error, AnalysisError)
    return ImportOutcome(
        file, stored.storage, problem=problem, analysis_failed=failed, repaired=stored.repaired
    )


def _accept_known(store: Store, capture: EntryId | None, accepting: Collection[Status]) -> None:
    """Accept an already analyzed, undecided capture if its verdict qualifies."""
    record = None if capture is None else find_capture_record(store.database, capture)
    if record is None or record.result is None or record.action is not None:
        return
    if record.result.status in accepting:
        store.append(Decision(record.id, Action.ACCEPT))
