"""What an import will add and withdraw, checked against the data folder before any of it is done.

Planning writes nothing to the journal. An import that contradicts a stored one must replace it.
Other contradictions are probable mistakes, on which the user may insist.
"""

import shutil
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, date, timedelta
from itertools import groupby, islice
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from fieldcam._util.atomic import translate_disk_errors
from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam.calibration.formats.readers import load_camera
from fieldcam.dataset.importer import ImportOptions, IncomingPair, match_passes, stage_pairs
from fieldcam.dataset.videos import PlayedVideo, Refusal, Video, list_problems
from fieldcam.dataset.view_choice import choose_views
from fieldcam.dataset.withdrawal import (
    ImportedCapture,
    check_whole_passes,
    find_earlier_views,
    hash_pair,
    list_imported,
    match_thumbnails,
)
from fieldcam.errors import AnalysisError, ContradictionError, InputError, WorkerStoppedError
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.io.capture_folders import CaptureFile, FolderProblem, recording_day
from fieldcam.session.blocks import (
    check_season,
    find_season,
    find_tag_size_mm,
    is_tag_size_measured,
)
from fieldcam.session.results import AnalysisService
from fieldcam.store.folder import CALIBRATION_SUFFIX, Objects
from fieldcam.store.store import Store
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import (
    Calibration,
    Expectation,
    ScanState,
    Status,
    Stop,
    WalkRoute,
)
from fieldcam.types.scans import PASS_VIEWS, Ambiguity
from fieldcam.types.videos import TAG_SIZE_REASON

SCRATCH_FOLDER = "incoming"
MAX_AGE = timedelta(days=366)
"""A video that states an earlier date is probably from a recorder whose clock was never set."""
DAYLIGHT_HOURS = range(6, 21)
MAX_SIZE_CHANGE_MM = 0.8
"""The median difference between two passes of one day is about 0.2 mm. This is a day's growth."""

TRIAL_SCANS = 3
"""If this many scans of a replacement are all worse than before, so are the others."""


@contextmanager
def open_scratch(store: Store) -> Iterator[Objects]:
    """Yield a temporary place for images that may never be stored.

    It is in the data folder, because a walk's views can be larger than the system's temporary one.
    """
    parent = store.folder.path / SCRATCH_FOLDER
    with store.lock.try_exclusive() as is_alone:
        if is_alone:  # An import was killed.
            shutil.rmtree(parent, ignore_errors=True)
    with translate_disk_errors(parent):
        parent.mkdir(exist_ok=True)
        folder = TemporaryDirectory(dir=parent, ignore_cleanup_errors=True)
    try:
        yield Objects(Path(folder.name))
    finally:
        folder.cleanup()
        with suppress(OSError):  # Another import may be using it.
            parent.rmdir()


@dataclass(slots=True)
class ImportPlan:
    """One import into the named block. `add_videos` or `add_folder` fills and checks it."""

    store: Store
    block: str
    options: ImportOptions
    analyzer: AnalysisService
    scratch: Objects
    pairs: list[IncomingPair] = field(default_factory=list)
    """The pairs to import, by day and tag, including those that are already stored."""
    replaced: list[ImportedCapture] = field(default_factory=list)
    """The captures to withdraw first."""
    problems: list[FolderProblem] = field(default_factory=list)
    refusals: list[Refusal] = field(default_factory=list)
    """The phone's passes that gave no views."""
    warnings: list[str] = field(default_factory=list)
    """The contradictions on which the user has insisted, and a change of the tag size."""

    def add_videos(
        self, videos: Sequence[Video], on_progress: Callable[[float], None] = lambda time_s: None
    ) -> None:
        """Plan the import of a walk's videos, given as by `sort_videos`.

        Raises:
            ContradictionError: If the import contradicts a stored one, a video's own date or a
                finished scan.
            InputError: If the videos are unusable, or outside the block's season.
        """
        self._check_tag_size()
        is_measured = self.options.tag_size_mm or is_tag_size_measured(self.store, self.block)
        if videos[0].is_phone and not is_measured:
            raise InputError(
                f"The tags of block {self.block} have not been measured. {TAG_SIZE_REASON}",
                "Measure the side of a tag's black square with calipers, and add --tag-size-mm.",
            )
        imported = list_imported(self.store)
        for video in videos:  # These checks come first, because playing takes minutes.
            own = [each for each in imported if each.sha256 == video.sha256]
            if not self.options.replaces:
                self._check_same_import(video.path.name, own, video.day, video.calibration)
            if not any(each.capture.day == video.day for each in own):
                self._check_date(video)
        if not self.options.replaces:
            self.check_season({each.day for each in videos})
        played = choose_views(
            videos, self._build_route(), self.scratch, self._tag_size_mm, on_progress
        )
        self.problems += list_problems(played)
        self.refusals = [each for video in played for each in video.refusals]
        candidates = imported
        if not self.options.replaces:  # Each view of version 0.5.0 costs the decoding of its image.
            tags = {view.file.tag_id for each in played for view in each.views}
            candidates = [e for e in imported if e.sha256 or e.capture.taken.tag_expected in tags]
        for each in played:
            self._drop_repeated_views(each)
            self._add_video(each, candidates)
        if not self.options.is_forced:
            check_whole_passes(imported, self.replaced)
        distinct = {pair.image.name: pair for pair in self.pairs if pair.image}
        self.pairs = sorted(distinct.values(), key=lambda each: each.scan)
        self.check_season({each.day for each in videos})
        stored = {each.images[0] for each in set(imported).difference(self.replaced)}
        self._try_analysis([e for e in self.pairs if e.image and e.image.name not in stored])

    def add_folder(self, files: Iterable[CaptureFile]) -> None:
        """Plan the import of a folder's pairs, raising as `add_videos` does."""
        self._check_tag_size()
        self.pairs = [IncomingPair(each) for each in files]
        by_images: dict[tuple[str, str], list[IncomingPair]] = {}
        for pair in self.pairs:
            with suppress(InputError):  # It is reported when it is skipped, and replaces nothing.
                pair.read()
                by_images.setdefault(hash_pair(self.store, pair), []).append(pair)
        earlier = [each for each in list_imported(self.store) if each.images in by_images]
        if self.options.replaces:
            self.replaced = earlier
        self.check_season({each.file.day for each in self.pairs})
        if not self.options.replaces:
            for each in earlier:
                # The folder itself may have the images twice, of which only the first was stored.
                self._check_same_pair(by_images[each.images], each)
            for each in earlier:
                by_images.pop(each.images, None)
        self._try_analysis([same[0] for same in by_images.values()])

    def check_season(self, days: Collection[date]) -> None:
        """Raise InputError if a day is outside the season of the visits that the block keeps."""
        if (season := find_season(self.store, self.block)) is None:
            return
        replaced = {each.capture.id for each in self.replaced}
        withdrawn_days = {each.day for each in season.withdrawn.values()}
        emptied = []
        for visit in season.visits.values():
            has_only_replaced = all(each.id in replaced for each in visit.captures)
            had_captures = visit.captures or visit.day in withdrawn_days
            if had_captures and has_only_replaced and not visit.calipered:
                emptied.append(visit.day)
        check_season(self.store, self.block, days, emptied)

    @property
    def _tag_size_mm(self) -> float:
        return self.options.tag_size_mm or find_tag_size_mm(self.store, self.block)

    def _build_route(self) -> WalkRoute:
        if (season := find_season(self.store, self.block)) is None:
            return WalkRoute()
        stops = tuple(Stop(tag_id, None, ScanState.TODO) for tag_id in season.route)
        return WalkRoute(stops, season.is_planned)

    def _object(self, contradiction: str, remedy: str) -> None:
        """Stop at a probable mistake, or only note it if the user insists."""
        if not self.options.is_forced:
            raise ContradictionError(
                f"{contradiction} Nothing was changed.", f"{remedy} To insist, add --force."
            )
        self.warnings.append(contradiction)

    def _check_tag_size(self) -> None:
        """Warn that another tag size also applies to the photos that the block already has."""
        season = find_season(self.store, self.block)
        size_mm = self.options.tag_size_mm
        if season is not None and season.captures and size_mm not in (None, season.tag_size_mm):
            self.warnings.append(
                f"The tag size of block {self.block} changes from {season.tag_size_mm:g} to"
                f" {size_mm:g} mm, also for its earlier photos."
            )

    def _check_date(self, video: Video) -> None:
        """Object to a date that the video's own contradicts, or that an unset clock gave."""
        if (recorded_at := video.info.recorded_at) is None:
            return
        stated = recording_day(recorded_at)
        today = date.today()
        # A clock that was reset shows January 1 in some time zone.
        is_new_year = (stated.month, stated.day) in ((12, 31), (1, 1))
        is_credible = today - MAX_AGE <= stated <= today + timedelta(days=1) and not is_new_year
        if not (video.is_date_given or is_credible):
            self._object(
                f"{video.path.name} states that it was recorded on {stated}, so the recorder's"
                " clock may not have been set.",
                "Give the day of the walk with --date.",
            )
        written = recorded_at.astimezone(UTC)
        is_by_night = recorded_at.hour not in DAYLIGHT_HOURS and written.hour in DAYLIGHT_HOURS
        if video.info.is_utc and is_by_night and written.date() != stated:
            if video.is_date_given and video.day == written.date():
                return
            if not video.is_date_given:
                self._object(
                    f"{video.path.name} states that it was recorded at {recorded_at:%H:%M}, which"
                    f" belongs to {stated}. It may mean {written:%H:%M on %Y-%m-%d}.",
                    "Give the day of the walk with --date.",
                )
        is_near = abs(stated - video.day) <= MAX_SEASON and not is_new_year
        if video.day not in (stated, recorded_at.date()) and (is_credible or is_near):
            self._object(
                f"{video.path.name} states that it was recorded on {stated}, not on {video.day}.",
                "Leave out --date, or correct it.",
            )

    def _check_same_import(
        self, name: str, earlier: Iterable[ImportedCapture], day: date, calibration: Path | None
    ) -> None:
        """Raise ContradictionError unless stored captures have the given day and calibration."""
        for each in earlier:
            if not each.is_in(self.block, day):
                difference = f"as {each.place}"
            elif each.capture.taken.is_phone != (calibration is None):
                difference = "with --phone" if calibration else "without --phone"
            elif calibration and not self._has_calibration(each, calibration):
                difference = f"with another calibration than {calibration.name}"
            else:
                continue
            raise ContradictionError(
                f"{name} was already imported {difference}. Nothing was changed.",
                "To insist, add --replace, which withdraws that import and makes this one instead.",
            )

    def _check_same_pair(self, pairs: Sequence[IncomingPair], stored: ImportedCapture) -> None:
        scan = stored.capture.day, stored.capture.taken.tag_expected
        file = next((each for each in pairs if each.scan == scan), pairs[0]).file
        assert file.calibration is not None  # The pair was readable.
        self._check_same_import(file.left.name, [stored], file.day, file.calibration)
        if file.tag_id != stored.capture.taken.tag_expected:
            raise ContradictionError(
                f"{file.left.name} was already imported as {stored.capture.name}. Nothing was"
                " changed.",
                "To insist, add --replace, which withdraws that import and makes this one instead.",
            )

    def _has_calibration(self, stored: ImportedCapture, path: Path) -> bool:
        """Return whether a capture has the calibration of a file, possibly in another format."""
        own = stored.season.locate_files(stored.capture).calibration
        content = read_untrusted(path, CALIBRATION)
        if own is None or own.name == self.scratch.compute_name(content, CALIBRATION_SUFFIX):
            return True
        with suppress(InputError):
            camera = load_camera(own)
            return isinstance(camera, Calibration) and camera == load_camera(path)
        return False

    def _drop_repeated_views(self, played: PlayedVideo) -> None:
        """Take out the clusters in which a video is a copy of an earlier one of this import."""
        # The two parts of a split pass may end and begin with nearly the same frame.
        others = [each for each in self.pairs if each.frame]
        if others and played.views and others[-1].pass_number == played.views[0].pass_number:
            others.pop()
        thumbnails = [each.frame.thumbnail for each in others if each.frame]
        is_shown = match_thumbnails(thumbnails, played.thumbnails)
        shown = [each.file for each, is_match in zip(others, is_shown, strict=True) if is_match]
        if not shown:
            return
        name = played.video.path.name
        day = played.video.day
        if other_day := next((each.day for each in shown if each.day != day), None):
            self._object(
                f"{name}, of {day}, has the same frames as another of the videos, of {other_day}.",
                "Import only the original.",
            )
        if tags := {each.tag_id for each in shown if each.day == day}:
            played.views = [view for view in played.views if view.file.tag_id not in tags]
            text = "It repeats the frames of another of the videos, which are used only once."
            self.problems.append(FolderProblem(played.video.path, text))

    def _add_video(self, played: PlayedVideo, imported: Iterable[ImportedCapture]) -> None:
        """Add a video's views, except for the clusters that it has already given other views of."""
        video = played.video
        earlier = find_earlier_views(imported, video.sha256, played.thumbnails)
        if self.options.replaces:
            self.replaced += [*earlier.own, *earlier.copied]
            self.pairs += played.views
            return
        self._check_same_import(video.path.name, earlier.own, video.day, video.calibration)
        copied = [each for each in earlier.copied if each.is_in(self.block, video.day)]
        if copied:
            text = (
                f"It is a copy of {copied[0].video_name}, whose stored views are used. To use this"
                " file instead, add --replace."
            )
            self.problems.append(FolderProblem(video.path, text))
        elif earlier.copied and not earlier.own:
            original = earlier.copied[0]
            self._object(
                f"{video.path.name} shows the same frames as {original.video_name}, which is part"
                f" of {original.place}.",
                "A copy needs no import. To use it instead of the original, add --replace and"
                " give the day of the walk with --date.",
            )
        # Stored views that this choice has too are the start of an interrupted import.
        chosen = {view.image.name for view in played.views if view.image}
        stored = [*earlier.own, *copied]
        settled = {e.capture.taken.tag_expected for e in stored if e.images[0] not in chosen}
        self.pairs += [view for view in played.views if view.file.tag_id not in settled]
        self.pairs += [
            _to_pair(e, video) for e in stored if e.capture.taken.tag_expected in settled
        ]

    def _try_analysis(self, new: Iterable[IncomingPair]) -> None:
        """Analyze the new pairs that could spoil a finished scan, and object if they would."""
        replaced = {each.capture.id for each in self.replaced}
        sound_tags = {
            each.capture.taken.tag_expected
            for each in self.replaced
            if each.capture.result and each.capture.result.status is Status.ACCEPT
        }
        season = find_season(self.store, self.block)
        trials: list[list[View]] = []
        for (day, tag_id), group in groupby(new, key=lambda each: each.scan):
            finished = None
            if season is not None and season.get_scan(tag_id, day).state.is_finished:
                scans = self.store.load_season(season.block.id).load_scans(tag_id)
                finished = next(each for each in scans if each.day == day)
            kept = tuple(e for e in finished.views if e.id not in replaced) if finished else ()
            is_trial = tag_id in sound_tags and len(trials) < TRIAL_SCANS
            if not (kept or is_trial):
                continue
            views = self._analyze(list(group))
            if is_trial:
                trials.append(views)
            if kept and (difference := _compare_passes(ScanInput(day, kept), views)):
                self._object(
                    f"Tag {tag_id} already has a finished scan on {day}, and {difference}.",
                    "Check the date, the block and the calibration. If the stored scan is wrong,"
                    " take back its import with --withdraw.",
                )
        verdicts = [view.result.verdict for views in trials for view in views]
        if trials and not any(each.status is Status.ACCEPT for each in verdicts):
            reasons = (reason.text for each in verdicts for reason in each.reasons)
            self._object(
                "The earlier import has good views, but the new one would have none."
                f" {next(reasons, 'The analysis failed.')}",
                "Check the calibration and the tag size.",
            )

    def _analyze(self, pairs: Sequence[IncomingPair]) -> list[View]:
        """Analyze a scan's first pairs without storing anything, leaving out any that fail."""
        views = []
        staged = stage_pairs(pairs, self.scratch, self._tag_size_mm)
        for each, saved in islice(zip(pairs, staged, strict=True), PASS_VIEWS):
            expected = Expectation(each.file.tag_id, is_followed=each.image is not None)
            try:
                views.append(
                    View(saved.key, self.analyzer.submit(saved, expected).result().decoded)
                )
            except WorkerStoppedError:
                raise
            except AnalysisError:
                continue  # The import itself tries again, and reports it.
        return views


def _to_pair(stored: ImportedCapture, video: Video) -> IncomingPair:
    """Return a stored view as a pair of a video, so that its analysis and its scan are finished."""
    capture = stored.capture
    files = stored.season.locate_files(capture)
    tag_id = capture.taken.tag_expected
    assert tag_id is not None  # Every import names a tag.
    path = video.path
    file = CaptureFile(capture.day, tag_id, capture.taken.view, path, path, files.calibration)
    return IncomingPair(file, files.left)


def _compare_passes(stored: ScanInput, new: Sequence[View]) -> str:
    """Return how new views contradict those of a finished scan of the same day, or else ""."""
    listed = match_passes(stored, new)
    if listed.ambiguity is Ambiguity.UNLIKE_LAST_VISIT:
        return "the new views show other fruitlets"
    sized = [(e.diameter_mm, e.last_mm) for e in listed.fruitlets if e.diameter_mm and e.last_mm]
    changes_mm = [abs(now_mm - last_mm) for now_mm, last_mm in sized]
    if changes_mm and median(changes_mm) > MAX_SIZE_CHANGE_MM:
        return f"the new sizes differ from its sizes by up to {max(changes_mm):.1f} mm"
    return ""
