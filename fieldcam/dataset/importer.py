"""Import of recorded stereo pairs. Each is stored first and then analyzed.

An import can be interrupted and repeated at any time. Pairs are identified by content, and a stored
pair that has no result is analyzed on the next run. `import_plans.py` checks an import beforehand.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from enum import StrEnum
from itertools import groupby
from pathlib import Path

from fieldcam._util.text import escape_surrogates
from fieldcam.errors import AnalysisError, CorruptResultError, InputError, WorkerStoppedError
from fieldcam.io.capture_folders import CaptureFile
from fieldcam.io.images_raw import read_image_file
from fieldcam.io.pair_files import PairFiles, read_pair_files
from fieldcam.journal import events
from fieldcam.journal.entries import IMPORT_OPERATOR
from fieldcam.journal.lists import build_scan_input
from fieldcam.journal.season import Capture, Scan
from fieldcam.session.actions.scans import locate_detection, record_finish
from fieldcam.session.blocks import set_tag_size
from fieldcam.session.messages import VerdictReady
from fieldcam.session.results import (
    AnalysisService,
    RetryableErrors,
    analyze_capture,
    plan_analysis,
)
from fieldcam.session.visit import OpenVisit
from fieldcam.store.captures import check_data_kind, save_file
from fieldcam.store.folder import CALIBRATION_SUFFIX, Objects
from fieldcam.store.seasons import StoredSeason
from fieldcam.store.store import Store
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import (
    Exposure,
    Reason,
    SavedCapture,
    ScanState,
    Status,
    Verdict,
    cluster_name,
)
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.scans import Ambiguity, FruitletList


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
class IncomingPair:
    """A pair to import, which is either files in a folder or a view of a video."""

    file: CaptureFile
    """The paths of a view name its moment in the video, and do not exist."""
    image: Path | None = None
    """The image of a view, which is named by its hash."""
    frame: events.VideoFrame | None = None
    pass_number: int | None = None
    """What the views of one pass share within this import."""
    loop: Path | None = None
    """As in `SavedPass`."""

    def read(self) -> PairFiles:
        """Load its files, raising InputError if it could not be analyzed."""
        if self.image is None:
            return read_pair_files(self.file)
        if self.is_phone:
            frame = read_image_file(self.image)
            return PairFiles(frame, frame, None)
        return read_pair_files(replace(self.file, left=self.image, right=self.image))

    @property
    def is_phone(self) -> bool:
        """Whether it is a view of a phone's video, which alone has no calibration."""
        return self.image is not None and self.file.calibration is None

    @property
    def scan(self) -> tuple[date, int]:
        """Its day and tag."""
        return self.file.day, self.file.tag_id


@dataclass(frozen=True, slots=True)
class PairWriter:
    """A writer of pairs to one block, which is created when the first pair is added."""

    store: Store
    block: events.BlockCreated
    _pass_ids: dict[int, int] = field(default_factory=dict)
    """The `Captured.pass_id` of each `IncomingPair.pass_number`."""

    def add(self, incoming: IncomingPair, pair: PairFiles) -> StoredPair:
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
        if incoming.loop is not None:
            save_file(objects, incoming.loop.read_bytes(), incoming.loop.suffix)
        # Hold the write lock, so that concurrent imports add each pair only once.
        stored = self.store.transact(self._record, incoming, pair, left, right)
        return replace(stored, repaired=repaired)

    def open_visit(self, day: date) -> OpenVisit:
        """Return the block's visit on this day, creating both if necessary."""
        return OpenVisit(
            self.store, self.store.ensure_visit(self.store.ensure_block(self.block), day)
        )

    def _record(
        self,
        incoming: IncomingPair,
        pair: PairFiles,
        left: events.StoredFile,
        right: events.StoredFile,
    ) -> StoredPair:
        """Record a pair whose files are saved, unless a capture that counts has the same two."""
        file = incoming.file
        for key in self.store.journal.find_captures(left.name, right.name):
            season = self.store.load_season(self.store.find_block_of(key) or "")
            if key in season.captures:
                return self._recognize(incoming, season, season.captures[key])
        visit = self.open_visit(file.day)
        view = file.view
        if incoming.frame is not None:  # It may follow the views of another video.
            view = len(visit.now.season.get_scan(file.tag_id, file.day).captures) + 1
        taken = events.Captured(
            visit.id,
            left,
            right,
            Exposure(pair.pixel_format, file.local_time),
            file.tag_id,
            view,
            calibration=None
            if pair.calibration is None
            else self.store.save_calibration(pair.calibration),
            source=escape_surrogates(str(file.left.absolute())),
            pass_id=self._choose_pass_id(incoming.pass_number),
            frame=incoming.frame,
            is_followed=incoming.frame is not None,
        )
        return StoredPair(StorageOutcome.ADDED, self.store.add_capture(taken))

    def _recognize(
        self, incoming: IncomingPair, season: StoredSeason, known: Capture
    ) -> StoredPair:
        """Return the state of a pair whose images a capture already has."""
        is_same_block = season.block == season.catalog.find_block(self.block.name)
        if is_same_block and (known.day, known.taken.tag_expected) == incoming.scan:
            if incoming.pass_number is not None and known.taken.pass_id is not None:
                self._pass_ids[incoming.pass_number] = known.taken.pass_id
            pending = None if known.result else season.locate_files(known)
            return StoredPair(StorageOutcome.KNOWN, pending)
        left, right = incoming.file.left, incoming.file.right
        names = f"{left.name} is" if left == right else f"{left.name} and {right.name} are"
        where = f"{cluster_name(known.tag_id)} on {known.day} in block {season.block.name}"
        return StoredPair(StorageOutcome.SKIPPED, problem=f"{names} already stored as {where}.")

    def _choose_pass_id(self, pass_number: int | None) -> int | None:
        """Return the logical time at which a pass's first view was stored."""
        if pass_number is None:
            return None
        now = max(each.logical_time for each in self.store.journal.list_devices().values())
        return self._pass_ids.setdefault(pass_number, now)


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
    state: ScanState
    views: int
    """The number of its photos, including those of other imports and the rejected ones."""
    left_out: Counter[str]
    """How many of them do not count, by the reason."""
    flaw: Reason | None = None
    """What is wrong with its last photo, if the verdict on that is RETAKE."""


@dataclass(frozen=True, slots=True)
class ImportOptions:
    """The options of an import."""

    accepts_confirm: bool = False
    """Whether to finish a scan although one of its photos has the verdict CONFIRM."""
    tag_size_mm: float | None = None
    """The tag size to store for the block, or None to keep its setting."""
    replaces: bool = False
    """Whether to withdraw the earlier import of the same files."""
    is_forced: bool = False
    """Whether a contradiction is only a warning."""


def import_pairs(
    store: Store,
    block: events.BlockCreated,
    reader: AnalysisService,
    files: Iterable[CaptureFile | IncomingPair],
    options: ImportOptions | None = None,
) -> Iterator[ImportOutcome | ImportedScan]:
    """Store and analyze stereo pairs from files, and yield an outcome for each pair and scan.

    Pass them ordered by day and tag, because a scan is matched to the cluster's earlier visits.
    Storage errors and a permanently stopped worker end the import.
    """
    check_data_kind(store.folder, simulated=False)
    store.operator = IMPORT_OPERATOR
    options = options or ImportOptions()
    if options.tag_size_mm is not None:
        set_tag_size(store, block, options.tag_size_mm)
    intake = PairWriter(store, block)
    pairs = (IncomingPair(each) if isinstance(each, CaptureFile) else each for each in files)
    for _, group in groupby(pairs, key=lambda each: each.scan):
        last = None
        for outcome in _import_views(intake, reader, group):
            last = last if outcome.storage is StorageOutcome.SKIPPED else outcome.file
            yield outcome
        if last is not None:
            yield _finish_scan(intake, last, options.accepts_confirm)


def _import_views(
    intake: PairWriter, reader: AnalysisService, sources: Iterable[IncomingPair]
) -> Iterator[ImportOutcome]:
    """Store and analyze the pairs of one scan."""
    for source, stored in _store_views(intake, sources):
        try:
            yield _analyze_pair(intake, reader, source.file, stored, (AnalysisError,))
        except WorkerStoppedError:
            raise
        except AnalysisError:  # The machine may have been busy.
            yield _analyze_pair(intake, reader, source.file, stored)


def _store_views(
    intake: PairWriter, sources: Iterable[IncomingPair]
) -> Iterator[tuple[IncomingPair, StoredPair]]:
    """Store each stereo pair when it is asked for, and a phone's pass whole or not at all."""

    def store(source: IncomingPair) -> tuple[IncomingPair, StoredPair]:
        try:
            pair = source.read()
        except InputError as error:
            return source, StoredPair(StorageOutcome.SKIPPED, problem=str(error))
        return source, intake.add(source, pair)

    def store_all(together: Sequence[IncomingPair]) -> list[tuple[IncomingPair, StoredPair]]:
        return list(map(store, together))

    for (is_phone, _), group in groupby(sources, lambda each: (each.is_phone, each.pass_number)):
        if is_phone:
            yield from intake.store.transact(store_all, list(group))
        else:
            yield from map(store, group)


def stage_pairs(
    pairs: Sequence[IncomingPair], scratch: Objects, tag_size_mm: float
) -> list[SavedCapture]:
    """Put pairs into a temporary place from which they can be analyzed without being stored."""
    frames: dict[int | None, list[PassFrame]] = {}
    for each in pairs:
        if each.image and each.frame and each.frame.attitude_deg:
            frame = PassFrame(
                each.image,
                each.file.local_time.timestamp(),
                each.frame.attitude_deg,
                each.frame.loop_frame,
            )
            frames.setdefault(each.pass_number, []).append(frame)
    staged = []
    for each in pairs:
        files = each.read()
        left = scratch.save(files.left.content, files.left.suffix)
        right = scratch.save(files.right.content, files.right.suffix)
        exposure = Exposure(files.pixel_format, each.file.local_time)
        saved = SavedCapture(left.stem, left, right, exposure, tag_size_mm=tag_size_mm)
        if files.calibration is None:
            whole = SavedPass(each.file.tag_id, tuple(frames[each.pass_number]), each.loop)
            staged.append(replace(saved, phone_pass=whole))
        else:
            calibration = scratch.save(files.calibration, CALIBRATION_SUFFIX)
            staged.append(replace(saved, calibration=calibration))
    return staged


def _finish_scan(intake: PairWriter, file: CaptureFile, accepts_confirm: bool) -> ImportedScan:
    """Finish a scan, since no further view can come, unless a photo's warning needs a decision."""
    visit = intake.open_visit(file.day)
    if numbers := _inherit_numbers(visit.now.season, file.tag_id, file.day):
        intake.store.append(*numbers)
    undecided = visit.now.season.get_scan(file.tag_id, file.day).undecided
    statuses = [each.result.status for each in undecided if each.result]
    if accepts_confirm or Status.CONFIRM not in statuses:
        intake.store.transact(record_finish, visit, file.tag_id, file.day)
    season = visit.now.season
    scan = season.get_scan(file.tag_id, file.day)
    listed = season.load_list(file.tag_id, file.day)
    left_out = Counter[str]()
    texts: dict[object, str] = {}
    for each in scan.captures:
        if each.id not in listed.used:
            text = _explain_left_out(season, each)
            # The texts of one flaw differ in their figures, so the first stands for all.
            cause = each.result.reasons if each.result and each.is_flawed else text
            left_out[texts.setdefault(cause, text)] += 1
    flaw = None
    if scan.captures and (last := scan.captures[-1].result) and last.status is Status.RETAKE:
        with suppress(CorruptResultError):
            flaw = next(iter(season.load_result(last).verdict.reasons), None)
    return ImportedScan(file, listed, scan.state, len(scan.captures), left_out, flaw)


def _inherit_numbers(season: StoredSeason, tag_id: int, day: date) -> list[events.Numbered]:
    """Return the events that give a new scan the numbers of a withdrawn one, if others need them.

    Tracking links a scan to the other visits' photos by itself. A caliper sheet has no photo, so
    only its numbers link it.
    """
    cluster = season.get_cluster(tag_id)
    stated = (e for scan in cluster.scans.values() for e in scan.facts.all(events.FruitletEvent))
    orphans = {each.number for each in stated} - {each.number for each in cluster.numbers}
    numbered = [
        each
        for each in season.withdrawn.values()
        if each.tag_id == tag_id and each.result is not None
        if any(stored.number in orphans for stored in each.facts.all(events.Numbered))
    ]
    scan = season.get_scan(tag_id, day)
    if not numbered or any(each.facts.last(events.Numbered) for each in scan.captures):
        return []
    # Those that were accepted together are the last scan that had the numbers.
    earlier = [each for each in numbered if each.decision is numbered[-1].decision]
    try:
        views = {each.id: season.load_view(each) for each in (*earlier, *scan.views)}
    except CorruptResultError:
        return []
    stored = [number for each in earlier for number in each.facts.all(events.Numbered)]
    before = build_scan_input(Scan(tag_id, day, tuple(earlier)), views, stored)
    listed = match_passes(before, [views[each.id] for each in scan.views])
    if listed.ambiguity is Ambiguity.UNLIKE_LAST_VISIT:
        return []
    return [
        events.Numbered(*locate_detection(season, ref), tag_id, each.number)
        for each in listed.fruitlets
        if each.before is not None and each.number in orphans
        for ref in each.refs
    ]


def match_passes(earlier: ScanInput, views: Sequence[View]) -> FruitletList:
    """List the fruitlets of new views beside those of another scan of the same cluster and day.

    The views are tracked as if they were the next day's, so `last_mm` is the other scan's size.
    """
    from fieldcam.tracking.scans import list_fruitlets
    from fieldcam.tracking.tracker import track_fruitlets

    later = ScanInput(earlier.day + timedelta(days=1), tuple(views))
    return list_fruitlets(track_fruitlets([earlier, later]), later.day)


def _explain_left_out(season: StoredSeason, capture: Capture) -> str:
    """Return why a capture is not one of the views that its fruitlet list is made from."""
    if capture.result is None:
        return "The analysis failed."
    try:
        verdict = season.load_result(capture.result).verdict
    except CorruptResultError as error:
        return str(error)
    if verdict.status is Status.RETAKE:
        return " ".join(reason.text for reason in verdict.reasons)
    if capture.decision is not None and capture.decision.is_by_person:
        return "The operator set it aside."
    return "It repeats another view, or does not show the same fruitlets."


def _analyze_pair(
    intake: PairWriter,
    reader: AnalysisService,
    file: CaptureFile,
    stored: StoredPair,
    retryable: RetryableErrors = (),
) -> ImportOutcome:
    """Analyze a stored pair if it has no result yet, and return its import outcome.

    Errors of the `retryable` types are raised so that the caller can retry.
    """
    if stored.pending is None:
        return ImportOutcome(file, stored.storage, problem=stored.problem, repaired=stored.repaired)
    season = intake.open_visit(file.day).now.season
    capture = season.captures[stored.pending.key]
    if capture.result is not None:  # It came with that of its pass.
        verdict = season.load_result(capture.result).verdict
        return ImportOutcome(file, stored.storage, verdict, repaired=stored.repaired)
    request = plan_analysis(season, capture, is_next_view=True)
    outcome = analyze_capture(intake.store, reader, request, retryable)
    if isinstance(outcome, VerdictReady):
        return ImportOutcome(file, stored.storage, outcome.verdict, repaired=stored.repaired)
    problem = f"The pair was stored but not analyzed: {outcome.error.message}"
    failed = isinstance(outcome.error, AnalysisError)
    return ImportOutcome(
        file, stored.storage, problem=problem, analysis_failed=failed, repaired=stored.repaired
    )
