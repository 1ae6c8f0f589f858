"""The passes that an import compares: the new ones, which it analyzes, and the stored ones."""

from collections.abc import Callable, Hashable, Iterable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date, datetime
from functools import cached_property
from pathlib import Path, PureWindowsPath

from fieldcam.errors import AnalysisError, VideoError, WorkerStoppedError
from fieldcam.season.queries.best_views import VisitComparison, find_best_views
from fieldcam.storage.journal.events import Footage, PassExcluded
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.captures import read_result_file
from fieldcam.storage.store.folder import RESULT_SUFFIX
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import StoreReader
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import Exposure, Presence, Reason, ReasonCode, SavedCapture, Status
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.pass_results import FittedView
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.videos import FoundPass, Shot
from fieldcam.vision.providers import describe_fallback
from fieldcam.worker.submission import MAX_ATTEMPTS, AnalysisService
from fieldcam.workflows.importing.cache import Cache
from fieldcam.workflows.importing.requests import HoldReason

TIME_SEPARATOR = "#t="
"""What separates a video's path from the time of a view, as in a URL."""
MAX_TIME_GAP_S = 0.5
"""Another version may have chosen other views of a pass, but none that is farther from these."""
INCOMPLETE = Reason(
    ReasonCode.TOO_LITTLE_MOVEMENT, "The loop is incomplete. Take the camera around the cluster."
)
STEREO_FAULTS = {ReasonCode.MISPAIRED, ReasonCode.SWAPPED_CAMERAS}
MAX_STEREO_FAULTS = 3
"""If the first views of a video all have one of those faults, the rest would too."""


@dataclass(frozen=True, slots=True)
class ViewOrigin:
    """Where and when one view was taken."""

    path: Path
    """Its video, or its left image."""
    taken_at: datetime
    view: int | None = None
    """Its number in the name of that image."""


@dataclass(frozen=True, eq=False)
class NewPass:
    """One pass around a cluster that an import has found, but has not stored yet."""

    found: FoundPass
    origins: tuple[ViewOrigin, ...]
    """One for each of its shots."""
    name: str
    block: str
    day: date
    calibration: str | None
    """The calibration file's name, or None for a phone."""
    tag_size_mm: float
    cache: Cache
    hold_reason: HoldReason | None = None
    """Why its date is implausible, if it is."""
    results: tuple[str, ...] = ()
    """Once it is analyzed, the name of each view's result file, or of a phone's one."""

    @property
    def key(self) -> str:
        """The ID that the pass has in any import of the same file."""
        return self.found.key

    @property
    def tag_id(self) -> int:
        """The tag of its cluster."""
        return self.found.tag_id

    @property
    def is_filmed(self) -> bool:
        """Whether it is from a video, and not from a folder of pairs."""
        return self.found.shots[0].video is not None

    @property
    def footage(self) -> list[Footage]:
        """The pass's time span in each of its source videos or pairs."""
        times_s: dict[str, list[float]] = {}
        for shot in self.found.shots:
            times_s.setdefault(shot.video or shot.left, []).append(shot.time_s)
        return [Footage(key, self.tag_id, min(span), max(span)) for key, span in times_s.items()]

    def overlaps(self, other: Footage) -> bool:
        """Return whether it shows the same tag in the same part of a file."""
        for footage in self.footage:
            gap_s = max(footage.start_s - other.end_s, other.start_s - footage.end_s)
            if (footage.source, footage.tag_id) == (
                other.source,
                other.tag_id,
            ) and gap_s <= MAX_TIME_GAP_S:
                return True
        return False

    @cached_property
    def files(self) -> tuple[SavedCapture, ...]:
        """The files of each view, as the analysis takes them."""
        locate = self.cache.locate
        whole = None
        if (loop := self.found.loop) is not None:
            frames = (
                PassFrame(locate(shot.left), shot.time_s, shot.attitude_deg, shot.loop_frame)
                for shot in self.found.shots
                if shot.attitude_deg is not None
            )
            whole = SavedPass(self.tag_id, tuple(frames), locate(loop))
        return tuple(
            SavedCapture(
                f"{shot.left[:16]}{shot.right[:16]}",
                locate(shot.left),
                locate(shot.right),
                Exposure(shot.pixel_format, origin.taken_at),
                None if self.calibration is None else locate(self.calibration),
                self.tag_size_mm,
                phone_pass=whole,
            )
            for shot, origin in zip(self.found.shots, self.origins, strict=True)
        )

    def load_views(self) -> dict[View, SavedCapture]:
        """Load its analyzed views. They are too large for all of an import's to stay in memory."""
        results = [read_result_file(self.cache.locate(name)) for name in self.results]
        if not results or results[0].whole_pass is None:
            return {
                View(k.key, result.decoded): k
                for k, result in zip(self.files, results, strict=False)
            }
        whole = results[0].whole_pass.correct_tag_size(self.tag_size_mm)
        return {
            View.from_part(capture.key, FittedView(whole, k)): capture
            for k, capture in enumerate(self.files)
        }

    @cached_property
    def strip(self) -> VisitComparison:
        """The pass's fruitlet list, with the best view of each fruitlet for display."""
        return _build_strip(self)


@dataclass(frozen=True, eq=False)
class StoredPass:
    """A pass in the journal, or else the single photos of one scan that have the same origin."""

    season: StoredSeason
    captures: tuple[Capture, ...]

    @property
    def block(self) -> str:
        """The label of its block."""
        return self.season.block.label

    @property
    def day(self) -> date:
        """The day of its visit."""
        return self.captures[0].day

    @property
    def tag_id(self) -> int:
        """The tag of its cluster."""
        return self.captures[0].tag_id or 0

    @property
    def key(self) -> str:
        """The ID that the pass has in any import of the same file."""
        taken = self.captures[0].taken
        return f"{taken.frame.sha256 if taken.frame else None} {taken.left.name}"

    @property
    def is_imported(self) -> bool:
        """Whether the pass was imported from a file, and not captured on a live walk."""
        return self.captures[0].taken.source is not None

    @property
    def is_retaken(self) -> bool:
        """Whether it was excluded by a retake."""
        return all(capture.facts.last(PassExcluded) for capture in self.captures)

    @property
    def name(self) -> str:
        """The name of its first file, on whichever system that was imported."""
        source = self.captures[0].taken.source
        return (
            "the walk's loop" if source is None else PureWindowsPath(split_source(source)[0]).name
        )

    def load_views(self) -> dict[View, SavedCapture]:
        """Load its views that have a readable result and were not set aside."""
        current = {view.id: view for k in self.season.load_scans(self.tag_id) for view in k.views}
        captures = (capture for capture in self.captures if capture.id in current)
        return {current[capture.id]: self.season.locate_files(capture) for capture in captures}

    @cached_property
    def strip(self) -> VisitComparison:
        """The pass's fruitlet list, with the best view of each fruitlet for display."""
        return _build_strip(self)


def find_flaw(checked: NewPass | StoredPass) -> Reason | None:
    """Return the last view's RETAKE reason if a pass has no sized fruitlet, or else None."""
    if checked.strip.listed.count(Presence.SIZED):
        return None
    verdicts = [view.result.verdict for view in checked.load_views()]
    return verdicts[-1].reasons[0] if verdicts and verdicts[-1].status is Status.RETAKE else None


def _build_strip(shown: NewPass | StoredPass) -> VisitComparison:
    """List a pass's fruitlets, and choose the best view of each for display."""
    views = shown.load_views()
    return find_best_views(
        shown.tag_id, shown.day, _list_without_history(views, shown.day).conclude(), views
    )


def _list_without_history(views: Iterable[View], day: date) -> FruitletList:
    return list_fruitlets(track_fruitlets([ScanInput(day, tuple(views))]), day)


def split_source(source: str) -> tuple[str, float | None]:
    """Return the path in `Captured.source`, and the time in it if it is a video."""
    path, _, moment = source.rpartition(TIME_SEPARATOR)
    with suppress(ValueError):
        if path:
            return path, float(moment)
    return source, None


def locate_footage(capture: Capture) -> Footage:
    """Return the moment of a video, or the pair, that a capture was imported from."""
    taken = capture.taken
    _, time_s = split_source(taken.source or "")
    source = taken.frame.sha256 if taken.frame else taken.left.name
    return Footage(source, taken.tag_expected or 0, time_s or 0.0, time_s or 0.0)


def list_stored_passes(store: StoreReader) -> list[StoredPass]:
    """Return the passes of all blocks."""
    stored = []
    for season in store.iter_seasons():
        passes: dict[Hashable, list[Capture]] = {}
        for capture in season.captures.values():
            taken = capture.taken
            key = taken.source is None if taken.pass_id is None else capture.pass_key
            if capture.tag_id is not None:
                passes.setdefault((capture.day, capture.tag_id, key), []).append(capture)
        stored += [StoredPass(season, tuple(captures)) for captures in passes.values()]
    return stored


@dataclass(frozen=True, slots=True)
class PassAnalyzer:
    """A client that submits the views of new passes for analysis, and caches the results."""

    service: AnalysisService
    models: dict[str, str]
    """The hashes of the service's networks."""
    wait: Callable[[Future[EncodedResult]], EncodedResult]
    warnings: set[str] = field(default_factory=set)
    """The warnings about execution providers so far."""

    def analyze(self, new: NewPass) -> NewPass:
        """Return a pass with its results, and without any view whose analysis keeps failing.

        Raises:
            AnalysisError: If that leaves no view, or the worker has stopped.
            VideoError: If the halves of a video are not a stereo pair.
        """
        done = replace(new, found=replace(new.found, shots=()), origins=())
        if new.found.loop is not None:  # A phone's pass is analyzed whole.
            return replace(new, results=(self._analyze_view(new, 0, FruitletList()),))
        failure = None
        for index, shot in enumerate(new.found.shots):
            views = done.load_views()
            _check_halves(new, list(views))
            try:
                name = self._analyze_view(new, index, _list_without_history(views, new.day))
            except WorkerStoppedError:
                raise
            except AnalysisError as error:
                failure = error
                continue
            found_pass = replace(done.found, shots=(*done.found.shots, shot))
            origins = *done.origins, new.origins[index]
            done = replace(done, found=found_pass, origins=origins, results=(*done.results, name))
        if failure is not None and not done.results:
            raise failure
        return done

    def _analyze_view(self, new: NewPass, index: int, listed: FruitletList) -> str:
        """Analyze one view unless its result is cached, and return the result file's name."""
        shot = new.found.shots[index]
        key = self.build_cache_key(new, shot)
        name = (new.cache.get(key) or b"").decode(errors="replace")
        if name and new.cache.has(name):
            return name
        expected = listed.build_expectation(new.tag_id, is_followed=new.is_filmed)
        for attempt in range(1, MAX_ATTEMPTS + 1):
            try:
                result = self.wait(self.service.submit(new.files[index], expected))
                break
            except AnalysisError as error:  # The machine may have been busy.
                if attempt == MAX_ATTEMPTS or isinstance(error, WorkerStoppedError):
                    raise
        if warning := describe_fallback(result.decoded.providers):
            self.warnings.add(warning)
        name = new.cache.save(result.content, RESULT_SUFFIX)
        new.cache.put(key, name.encode())
        return name

    def build_cache_key(self, new: NewPass, shot: Shot) -> object:
        """Return all that a view's result depends on, under which it is cached."""
        camera = new.calibration and (new.calibration, new.tag_size_mm)  # A phone's is rescaled.
        return shot.left, shot.right, new.tag_id, camera, self.models


def _check_halves(new: NewPass, views: Sequence[View]) -> None:
    """Raise VideoError if a video's first views all show mismatched left and right images."""
    if len(views) != MAX_STEREO_FAULTS or not new.is_filmed:
        return
    faults = [
        [reason for reason in v.result.verdict.reasons if reason.code in STEREO_FAULTS]
        for v in views
    ]
    if all(faults):
        raise VideoError(
            f"The halves of {new.name} are not a stereo pair. {faults[0][0].text}",
            "Import the video as the stereo camera recorded it.",
        )
