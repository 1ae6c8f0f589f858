"""Import of recorded stereo pairs. Each is stored first and then analyzed.

An import can be interrupted and repeated at any time. Pairs are identified by content, and a stored
pair that has no result is analyzed on the next run.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import partial

from fieldcam.errors import AnalysisFailed, AnalysisOff, BadInput
from fieldcam.exchange.capture_folder import NO_CHECKSUMS, CaptureFile
from fieldcam.exchange.checksums import Checksums
from fieldcam.exchange.pair_files import PairFiles, read_pair_files
from fieldcam.session.intake import Fate, Intake, StoredPair
from fieldcam.session.reading import Keeping, Pardoned, Reader
from fieldcam.session.set_up.named_block import set_up_cards
from fieldcam.session.viewing import WalkView
from fieldcam.store.captures import refuse_other_kind
from fieldcam.store.queries.history import capture_record
from fieldcam.store.rows.judgements import Decision
from fieldcam.store.rows.orchard import Block
from fieldcam.store.store import Store
from fieldcam.values import Action, EntryId, Status, Verdict
from fieldcam.values.events import VerdictReady

OPERATOR = "import"


@dataclass(frozen=True, slots=True)
class Outcome:
    """The outcome of importing one pair."""

    file: CaptureFile
    fate: Fate
    verdict: Verdict | None = None
    """None if the pair was not analyzed in this run."""
    problem: str = ""
    """The reason why it was skipped or has no result."""
    unread: bool = False
    """Whether it is stored but its analysis failed this time."""
    mended: int = 0
    """The number of its images whose corrupted copy in the data folder was replaced."""

    @property
    def status(self) -> Status | None:
        """The verdict's status, if there is a verdict."""
        return None if self.verdict is None else self.verdict.status


@dataclass(frozen=True, slots=True)
class ImportTerms:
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
    reader: Reader,
    files: Iterable[CaptureFile],
    terms: ImportTerms | None = None,
) -> Iterator[Outcome]:
    """Import pairs and yield an outcome for each.

    Pass earlier days first, because later expectations depend on them. Storage errors and a
    permanently stopped worker end the import.
    """
    refuse_other_kind(store.folder, simulated=False)
    store.sign_in(OPERATOR)
    terms = terms or ImportTerms()
    if terms.tag_size_mm is not None:
        set_up_cards(store, block, terms.tag_size_mm)
    intake = Intake(store, block)
    analysed = partial(_analysed, intake, reader, terms.accepting)
    late: list[tuple[CaptureFile, StoredPair]] = []
    for file in files:
        try:
            pair = _read_files(file, terms.checksums)
        except BadInput as error:
            yield Outcome(file, Fate.SKIPPED, problem=str(error))
            continue
        taken = intake.take(file, pair)
        try:
            yield analysed(file, taken, pardoned=(AnalysisFailed,))
        except AnalysisOff:
            raise
        except AnalysisFailed:
            late.append((file, taken))
    # Retry the failures, since the machine may have been busy.
    yield from (analysed(file, taken) for file, taken in late)


def _read_files(file: CaptureFile, checksums: Checksums) -> PairFiles:
    pair = read_pair_files(file)
    for path, content in pair.contents(file):
        checksums.check(path, content)
    return pair


def _analysed(
    intake: Intake,
    reader: Reader,
    accepting: Collection[Status],
    file: CaptureFile,
    taken: StoredPair,
    pardoned: Pardoned = (),
) -> Outcome:
    """Analyze a stored pair, raising the error types that the caller wants to retry."""
    if taken.unread is None:
        _accept_known(intake.store, taken.read, accepting)
        return Outcome(file, taken.fate, problem=taken.problem, mended=taken.mended)
    view = WalkView(intake.store, intake.visit(file.day))
    keeping = Keeping(
        intake.store,
        view,
        accepts=lambda _, reading: reading.form.verdict.status in accepting,
        once=True,
    )
    event = keeping.read(reader, taken.unread, view.expectation(file.tag_id), pardoned)
    if isinstance(event, VerdictReady):
        return Outcome(file, taken.fate, event.verdict, mended=taken.mended)
    problem = f"It was stored but not analyzed: {event.error.message}"
    unread = isinstance(event.error, AnalysisFailed)
    return Outcome(file, taken.fate, problem=problem, unread=unread, mended=taken.mended)


def _accept_known(store: Store, capture: EntryId | None, accepting: Collection[Status]) -> None:
    """Accept an already analyzed, undecided capture if its verdict qualifies."""
    record = None if capture is None else capture_record(store.database, capture)
    if record is None or record.result is None or record.action is not None:
        return
    if record.result.status in accepting:
        store.append(Decision(record.id, Action.ACCEPT))
