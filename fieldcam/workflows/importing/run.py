"""One import from its files to its report, for the app, the command line, the API and `scan`."""

import os
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError, Future, wait
from contextlib import ExitStack, closing
from dataclasses import replace
from datetime import date, timedelta
from functools import partial
from itertools import groupby
from pathlib import Path
from threading import Event

from fieldcam._util.cores import allocate_import
from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam._util.text import normalize_name
from fieldcam.errors import AnalysisError, InputError, VideoError, WorkerStoppedError
from fieldcam.formats.capture_folders import CaptureFile, CaptureFolder, recording_day
from fieldcam.formats.pair_files import read_pair_files
from fieldcam.season.commands.blocks import (
    check_tag_size_change,
    find_measured_tag_size_mm,
    find_season,
)
from fieldcam.season.commands.foreign_tags import OtherBlocks
from fieldcam.storage.journal.entries import IMPORT_OPERATOR
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.folder import CALIBRATION_SUFFIX
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import open_with_tables
from fieldcam.types import TAG_SIZE_MM, DataKind, Reason, ScanState, Stop, WalkRoute
from fieldcam.types.state import WorkerConfig
from fieldcam.types.videos import TAG_SIZE_REASON, FoundPass, Shot, VideoContents
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.monocular.view_selection import REMEDIES
from fieldcam.worker import submission
from fieldcam.worker.submission import AnalysisService
from fieldcam.workflows.importing.cache import Cache, open_cache
from fieldcam.workflows.importing.candidates import (
    NewPass,
    PassAnalyzer,
    ViewOrigin,
    list_stored_passes,
)
from fieldcam.workflows.importing.conclusion import Conclusion
from fieldcam.workflows.importing.files import (
    Video,
    check_stereo_frames,
    explain_non_video,
    find_files,
    name_files,
)
from fieldcam.workflows.importing.pair_folders import find_pair_folder
from fieldcam.workflows.importing.pool import WorkerPool
from fieldcam.workflows.importing.reporting import FileLog, PassDescriber, check_block, list_retakes
from fieldcam.workflows.importing.requests import (
    ImportReport,
    ImportRequest,
    Outcome,
    Progress,
    Retake,
    Withdrawal,
)
from fieldcam.workflows.importing.validation import Validator
from fieldcam.workflows.importing.view_selection import Decoder, PassExtractor
from fieldcam.workflows.importing.withdrawal import (
    check_whole_passes,
    find_imported_captures,
    sum_withdrawals,
    withdraw,
    withdraw_bare_answers,
)

_PendingRead = tuple[list[VideoContents], dict[NewPass, Future[NewPass]]]
"""What each part of a recording shows, and the analysis of each of its passes."""
POLL_S = 0.25
NO_TAG = "No tag could be read in it."


def run_import(
    request: ImportRequest,
    notify: Callable[[Progress], None] = lambda progress: None,
    service: AnalysisService | None = None,
) -> ImportReport:
    """Find and analyze the passes in a request's files, and store those that pass validation.

    Args:
        request: The import.
        notify: Is called several times a second. It may raise to stop the import, which goes on
            from there when it is run again.
        service: What analyzes the views. The default is a new worker process for each worker.

    Raises:
        InputError: If no file is a video that can be opened, or the tags' size is in question.
        StorageError: If the data folder cannot be written.
        WorkerStoppedError: If the analysis cannot go on.
    """
    files = FileLog()
    folder = find_pair_folder(request)
    videos = [] if folder else _open_videos(request, files)
    with ExitStack() as stack:
        store = None
        if request.block is not None:
            store = stack.enter_context(open_with_tables(request.data, DataKind.FIELD))
            store.operator = IMPORT_OPERATOR
        cache = stack.enter_context(open_cache(request.data, lambda: notify(Progress(0.0, ()))))
        services = [] if service is None else [service]
        allocation = allocate_import(len(videos))
        config = WorkerConfig(None, data=request.data, threads=allocation.threads)
        for _ in range(0 if services else allocation.workers):
            services.append(stack.enter_context(submission.start_analysis(config, request.data)))
        run = stack.enter_context(
            closing(_ImportJob(request, store, cache, services, files, notify))
        )
        if folder is None:
            run.measure_videos(videos)
        else:
            run.measure_folder(folder)
        return run.finish()


def withdraw_import(request: ImportRequest) -> list[Withdrawal]:
    """Take back the import of a request's files. If it names a block, they must be of that block.

    Raises:
        InputError: If none of them has an active import, or only a part of a pass would go.
    """
    folder = find_pair_folder(request, default_day=date.min)  # Only the images matter.
    files: Sequence[Path | CaptureFile]
    if folder:
        files = folder.captures
    else:
        paths = find_files(request.sources, request.data)
        files = [path for path in paths if explain_non_video(path, path in request.sources) is None]
    with open_with_tables(request.data) as store:
        store.operator = IMPORT_OPERATOR
        stored = list_stored_passes(store)
        captures = {
            capture
            for group in find_imported_captures(store, stored, files).values()
            for capture in group
        }
        if not captures:
            raise InputError(
                "These files were not imported into this data folder, or are already withdrawn.",
                "Nothing was changed. A copy cannot stand for its original.",
            )
        named = None if request.block is None else _get_label(store, request.block)
        for stored_pass in stored:
            if named not in (None, stored_pass.block) and not captures.isdisjoint(
                stored_pass.captures
            ):
                raise InputError(
                    f"These files are part of block {stored_pass.block}. Nothing was changed.",
                    "To withdraw them all the same, leave out --block.",
                )
        if not request.is_forced:
            check_whole_passes(stored, captures)
        withdrawals = withdraw(store, captures)
        withdraw_bare_answers(store, captures)
        return withdrawals


def _get_label(store: Store | None, name: str) -> str:
    block = store and store.load_catalog().find_block(name)
    return block.label if block else normalize_name(name)


def _open_videos(request: ImportRequest, files: FileLog) -> list[Video]:
    """Return the distinct videos in the order of their recording, and account for the rest."""
    paths = find_files(request.sources, request.data)
    files.names = name_files(paths)
    videos: dict[str, Video] = {}
    with closing(Decoder()) as decoder:
        for path in paths:
            if (other := explain_non_video(path, path in request.sources)) is not None:
                files.record(path, *other)
                continue
            try:
                video = decoder.open_video(path, request.is_phone)
            except VideoError as error:
                files.record(path, Outcome.UNUSABLE, str(error))
                continue
            if (first := videos.setdefault(video.sha256, video)) is not video:
                files.record(
                    path, Outcome.KNOWN, f"It is the same file as {files.names[first.path]}."
                )
    if not videos:
        unusable = (path for path in paths if files.outcomes[path] is Outcome.UNUSABLE)
        if (bad := next(unusable, None)) is not None:
            text = files.notes[bad][0]
            raise InputError(text if bad.name in text else f"{files.names[bad]}: {text}")
        raise InputError(
            f"{request.sources[0]} contains no photos and no videos.",
            "Choose the folder that holds them.",
        )
    return sorted(videos.values(), key=lambda video: video.start_on(None))


class _ImportJob:
    """The state of a running import, which reads, analyzes, validates and stores passes."""

    def __init__(
        self,
        request: ImportRequest,
        store: Store | None,
        cache: Cache,
        services: Sequence[AnalysisService],
        files: FileLog,
        notify: Callable[[Progress], None],
    ) -> None:
        self._request = request
        self._store = store
        self._cache = cache
        self._files = files
        self._notify = notify
        self._block = _get_label(store, request.block or "")
        self._season = find_season(store, self._block) if store else None
        self._measured_mm = self._resolve_tag_size()
        self._tag_size_mm = self._measured_mm or (
            self._season.tag_size_mm if self._season else TAG_SIZE_MM
        )
        models = find_models(request.data).hashes
        self._analyzers = [
            PassAnalyzer(service, models, self._wait_for_worker) for service in services
        ]
        self._analysis = WorkerPool(self._analyzers)
        self._decoder = Decoder()
        self._is_stopped = Event()
        stored = list_stored_passes(store) if store else []
        seasons = {season.block.label: season for season in store.iter_seasons()} if store else {}
        self._validator = Validator(request, stored, seasons, set(), self._load_blocks)
        self._earlier: dict[Path, list[Capture]] = {}
        self._flaws: dict[tuple[date, int], Reason] = {}
        self._describer = PassDescriber(self._validator)
        self._read: dict[Video, float] = {}
        self._done = 0.0
        """Both are fractions of the whole: what is read of each video, and what is analyzed."""

    def close(self) -> None:
        """Stop the work in the background."""
        self._is_stopped.set()
        self._analysis.close()
        self._decoder.close()

    def _load_blocks(self, day: date) -> OtherBlocks:
        return OtherBlocks.load(self._store, None, day) if self._store else OtherBlocks()

    def _resolve_tag_size(self) -> float | None:
        """Return the tags' measured size, or None if a stereo camera does without it."""
        request = self._request
        known_mm = find_measured_tag_size_mm(self._season)
        if request.tag_size_mm is None and known_mm is None and request.is_phone:
            raise InputError(
                f"The tags of block {self._block} have not been measured. {TAG_SIZE_REASON}",
                "Measure the side of a tag's black square with calipers, and add --tag-size-mm.",
            )
        if request.tag_size_mm is None or request.block is None:
            return request.tag_size_mm or known_mm
        question = check_tag_size_change(request.tag_size_mm, self._season)
        if question and not (request.is_forced or request.is_size_approved):
            raise InputError(question, "Measure only the black square. To insist, add --force.")
        return request.tag_size_mm

    def measure_videos(self, videos: Sequence[Video]) -> None:
        """Analyze and validate the passes of each recording, while the next ones are read."""
        request = self._request
        calibration = None
        if not request.is_phone:
            calibration = request.calibration or find_current_calibration(request.data)
            if calibration is None:
                check_stereo_frames(videos[0].path, videos[0].info, None)
        name = calibration and self._cache.save(
            read_untrusted(calibration, CALIBRATION), CALIBRATION_SUFFIX
        )
        self._find_replaced([video.path for video in videos])
        recordings: list[list[Video]] = []
        for video in videos:
            if recordings and not request.is_phone and video.continues(recordings[-1][-1]):
                recordings[-1].append(video)
            else:
                recordings.append([video])

        # A video that was not closed properly does not state its duration.
        total_s = sum(video.info.duration_s or 1.0 for video in videos)

        def on_frame(video: Video, time_s: float) -> None:
            if self._is_stopped.is_set():
                raise CancelledError
            self._read[video] = min(time_s, video.info.duration_s or 1.0) / total_s

        route = WalkRoute()
        if self._season and self._season.is_planned and not request.is_phone:
            route = WalkRoute(
                tuple(Stop(k, None, ScanState.TODO) for k in self._season.route), True
            )
        options = self._cache, request.is_phone, calibration, self._tag_size_mm, route, on_frame
        readers = [PassExtractor(*options) for _ in self._analyzers]
        with ExitStack() as stack:
            for reader in readers:
                stack.callback(reader.decoder.close)
            reader_pool = stack.enter_context(closing(WorkerPool(readers)))
            stack.callback(self._is_stopped.set)
            futures = [
                reader_pool.submit(partial(self._start_reading, parts, name or None))
                for parts in recordings
            ]
            for parts, future in zip(recordings, futures, strict=True):
                fraction = sum(video.info.duration_s or 1.0 for video in parts) / total_s
                self._measure_recording(parts, future, fraction)

    def _start_reading(
        self, parts: Sequence[Video], calibration: str | None, reader: PassExtractor
    ) -> _PendingRead:
        """Read a recording, and queue the analysis of its passes. This runs in the background."""
        part_contents = reader.read(parts)
        passes = [
            self._build_pass(found_pass, parts, calibration)
            for contents in part_contents
            for found_pass in contents.passes
        ]
        return part_contents, {new_pass: self._queue_analysis(new_pass) for new_pass in passes}

    def _measure_recording(
        self, parts: Sequence[Video], future: Future[_PendingRead], fraction: float
    ) -> None:
        """Wait for a recording's passes, validate each, and record its files' problems."""
        done = self._done + fraction
        analyses: dict[NewPass, Future[NewPass]] = {}
        try:
            part_contents, analyses = self._wait(future)
            for video, contents in zip(parts, part_contents, strict=True):
                is_blank = not (contents.has_tag or contents.notes)
                outcome = Outcome.SKIPPED if is_blank else Outcome.UNUSABLE
                self._files.record(video.path, outcome, *([NO_TAG] if is_blank else contents.notes))
                for tag_id, code in contents.flaws:
                    day = recording_day(video.start_on(self._request.day))
                    self._flaws[day, tag_id] = Reason(code, REMEDIES[code])
                    notes = self._files.cluster_notes.setdefault(video.path, [])
                    notes.append(f"Tag {tag_id}: {REMEDIES[code]}")
            for new, pending in analyses.items():
                self._validate_when_analyzed(new, pending)
                self._done += fraction / len(analyses)
        except InputError as error:  # One bad video must not hold up the others.
            for pending in analyses.values():
                pending.cancel()
            for video in parts:
                self._files.record(video.path, Outcome.UNUSABLE, str(error))
        self._done = done

    def _build_pass(
        self, found_pass: FoundPass, parts: Sequence[Video], calibration: str | None
    ) -> NewPass:
        """Build a `NewPass` from a video's pass, resolving its date, block and tag size."""
        answer = self._request.get_answer(found_pass.key)
        videos = {video.sha256: video for video in parts}
        first = videos[found_pass.shots[0].video or ""]
        given = answer.day or self._request.day
        origins = []
        for shot in found_pass.shots:
            video = videos[shot.video or ""]
            taken_at = video.start_on(given) + timedelta(seconds=shot.time_s)
            origins.append(ViewOrigin(video.path, taken_at))
        block = _get_label(self._store, answer.block) if answer.block else self._block
        # Another block's tags may be from another printer.
        elsewhere = None if block == self._block else self._validator.seasons.get(block)
        return NewPass(
            found_pass,
            tuple(origins),
            self._files.names[first.path],
            block,
            recording_day(first.start_on(given)),
            calibration,
            find_measured_tag_size_mm(elsewhere) or self._tag_size_mm,
            self._cache,
            None if answer.day else first.check_date(given),
        )

    def measure_folder(self, folder: CaptureFolder) -> None:
        """Analyze and validate the pairs of each tag and day, as one pass."""
        paths = [file.left for file in folder.captures] + [
            problem.path for problem in folder.problems
        ]
        top = self._request.sources[0]
        self._files.names = {path: path.relative_to(top).as_posix() for path in sorted(paths)}
        for problem in folder.problems:
            self._files.record(problem.path, Outcome.UNUSABLE, problem.text)
        self._find_replaced(folder.captures)
        seen: dict[Shot, Path] = {}
        for _, files in groupby(folder.captures, lambda file: (file.day, file.tag_id)):
            # The pairs that are stored already are a pass of their own, and so are the new ones.
            groups: dict[object, list[NewPass]] = {}
            for file in files:
                self._done += 1 / len(folder.captures)
                try:
                    pair = self._read_pair(file, seen)
                except InputError as error:
                    text = str(error).replace(f"{file.left.parent}{os.sep}", "")
                    self._files.record(file.left, Outcome.UNUSABLE, text)
                    continue
                stored = self._validator.find_stored(pair)
                place = stored and (stored.block, stored.day, stored.tag_id)
                groups.setdefault(
                    (place, pair.calibration, self._validator.is_excluded(pair)), []
                ).append(pair)
            for pairs in groups.values():
                found_pass = FoundPass(
                    pairs[0].tag_id, tuple(new_pass.found.shots[0] for new_pass in pairs)
                )
                origins = tuple(new_pass.origins[0] for new_pass in pairs)
                new = replace(pairs[0], found=found_pass, origins=origins)
                self._validate_when_analyzed(new, self._queue_analysis(new))

    def _read_pair(self, file: CaptureFile, seen: dict[Shot, Path]) -> NewPass:
        pair = read_pair_files(file)
        # Only decoding reveals damage in these formats.
        if not {pair.left.suffix, pair.right.suffix}.isdisjoint((".jpg", ".tif")):
            next(self._decoder.run("check_pair", file.left, file.right))
        left, right = (
            self._cache.save(image_file.content, image_file.suffix)
            for image_file in (pair.left, pair.right)
        )
        shot = Shot(left, right, pair.pixel_format)
        if (first := seen.setdefault(shot, file.left)) != file.left:
            raise InputError(f"It has the same images as {self._files.names[first]}.")
        return NewPass(
            FoundPass(file.tag_id, (shot,)),
            (ViewOrigin(file.left, file.local_time, file.view),),
            self._files.names[file.left],
            self._block,
            file.day,
            self._cache.save(pair.calibration, CALIBRATION_SUFFIX),
            self._tag_size_mm,
            self._cache,
        )

    def _find_replaced(self, files: Sequence[Path | CaptureFile]) -> None:
        """Find the stored captures of these files that `--replace` is to replace."""
        if self._store is not None and self._request.replaces:
            self._earlier = find_imported_captures(self._store, self._validator.stored, files)
            self._validator.replaced.update(
                capture for group in self._earlier.values() for capture in group
            )
            if not self._request.is_forced:
                check_whole_passes(self._validator.stored, self._validator.replaced)

    def _queue_analysis(self, new: NewPass) -> Future[NewPass]:
        """Return a future for a pass with its results, or as it is if it is stored already."""

        def analyze(analyzer: PassAnalyzer) -> NewPass:
            if self._store is not None:
                self._store.space.check()
            return analyzer.analyze(new) if self._validator.needs_analysis(new) else new

        return self._analysis.submit(analyze)

    def _validate_when_analyzed(self, new: NewPass, pending: Future[NewPass]) -> None:
        """Validate a pass once it is analyzed, and account for the views whose analysis failed."""
        try:
            analyzed = self._wait(pending)
        except WorkerStoppedError:
            raise
        except AnalysisError as error:
            text = f"{error.message} Import it again when the computer is less busy."
            for origin in new.origins:
                self._files.record(origin.path, Outcome.UNUSABLE, f"Tag {new.tag_id}: {text}")
            return
        for origin in set(new.origins).difference(analyzed.origins):
            self._files.record(
                origin.path, Outcome.UNUSABLE, f"Tag {new.tag_id}: Its analysis failed."
            )
        self._validator.add(analyzed)
        self._show_progress()

    def _wait_for_worker[Result](self, future: Future[Result]) -> Result:
        while not wait([future], POLL_S).done:
            if self._is_stopped.is_set():
                raise CancelledError
        return future.result()

    def _wait[Result](self, future: Future[Result]) -> Result:
        while not wait([future], POLL_S).done:
            self._show_progress()
        return future.result()

    def _show_progress(self) -> None:
        # The videos are read ahead, which takes less time than their analysis.
        done = (max(sum(self._read.copy().values()), self._done) + 3 * self._done) / 4
        self._notify(
            Progress(
                min(done, 1.0), tuple(map(self._describer.describe, self._validator.decisions))
            )
        )

    def finish(self) -> ImportReport:
        """Store the passes that are accepted, and return the report."""
        report = ImportReport()
        rows = {new: self._describer.describe(new) for new in self._validator.decisions}
        for new in rows:
            report.warnings += self._validator.decisions[new].warnings
            if flaw := self._describer.find_flaw(new):
                self._flaws[self._describer.get_analyzed(new).day, new.tag_id] = flaw
        if self._store is None:
            report.views = {new.key: new.load_views() for new in rows}
            report.retakes = [Retake(*key, flaw) for key, flaw in sorted(self._flaws.items())]
        else:
            conclusion = Conclusion(
                self._store,
                self._request,
                self._block,
                self._validator,
                self._earlier,
                self._measured_mm is not None,
                self._analyzers[0].build_cache_key,
                self._notify,
                report,
            )
            conclusion.store_passes(rows)
            self._store.transact(conclusion.record_exclusions)
            report.withdrawals = sum_withdrawals(report.withdrawals)
            report.warnings += conclusion.list_unmet_options()
            retakes = list_retakes(
                self._store, self._request, self._block, report.scans, rows.values(), self._flaws
            )
            report.retakes = list(retakes)
            report.warnings += check_block(find_season(self._store, self._block))
        for analyzer in self._analyzers:
            report.warnings += sorted(analyzer.warnings)
        report.files = list(self._files.report(rows))
        report.warnings = list(dict.fromkeys(report.warnings))
        report.rows = list(rows.values())
        return report
