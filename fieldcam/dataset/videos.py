"""The videos of a walk: finding and checking them, and choosing their views.

The walk's own state machine chooses the views. Its choice depends only on the frames, the
calibration and the planned route.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from datetime import date, datetime, time, timedelta
from hashlib import file_digest
from pathlib import Path

from fieldcam.calibration.formats.readers import load_camera
from fieldcam.calibration.history import find_current_calibration
from fieldcam.camera.recording import RecordedCamera, read_video_info
from fieldcam.dataset.decoder import load_stored_image
from fieldcam.dataset.importer import ImportedScan, ImportOutcome, IncomingPair
from fieldcam.errors import CalibrationError, VideoError
from fieldcam.io.capture_folders import CaptureFile, list_visible, recording_day
from fieldcam.journal.events import VideoFrame
from fieldcam.session.capture import CaptureMachine, MoveTo, PhotoRole, TakePhoto, TakePreview
from fieldcam.session.messages import PassEnded
from fieldcam.store.folder import Objects
from fieldcam.types import (
    TAG_SIZE_MM,
    Preview,
    ReasonCode,
    Settings,
    SideBySideFrame,
    WalkRoute,
)
from fieldcam.types.aiming import Guide, PreviewResult
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import WorkerConfig
from fieldcam.types.videos import PREVIEWS_PER_S, VideoInfo, compute_thumbnail
from fieldcam.worker.previews import PreviewProcess

VIDEO_SUFFIXES = frozenset(
    {".asf", ".avi", ".m2ts", ".m4v", ".mkv", ".mov", ".mp4", ".mts", ".ts", ".webm", ".wmv"}
)
MOMENT = "#t="
"""What separates a video's path from the time of a view, as in a URL."""
MAX_GAP_S = 5.0
"""A video that begins this near the end of another continues it. Recorders split long files."""
MAX_SHORTFALL_S = 1.5
"""A video that ends this long before its stated duration is truncated."""
MIRROR_CHECK_EVERY_S = 1.0
STEREO_FAULTS = {ReasonCode.MISPAIRED, ReasonCode.SWAPPED_CAMERAS}
MAX_STEREO_FAULTS = 3
"""If a video's first views all have one of those faults, the rest would only fill the disk."""
MISSED_BECAUSE = {
    Guide.FOREIGN_TAG: "is not on the block's route",
    Guide.CLOSER: "is too far from the camera",
    Guide.FARTHER: "is too near the camera",
    Guide.OTHER_TAG: "was not aimed at steadily",
}


@dataclass(frozen=True, slots=True)
class Video:
    """A video that fits its calibration and has a date."""

    path: Path
    info: VideoInfo
    calibration: Path
    started_at: datetime
    sha256: str
    is_date_given: bool
    """Whether the user gave its day, which is otherwise the one that the file states."""

    @property
    def day(self) -> date:
        """The day of its visit."""
        return recording_day(self.started_at)

    def continues(self, previous: "Video") -> bool:
        """Return whether it may be the next part of one recording, as far as the files say."""
        if self.day != previous.day:
            return False
        start, earlier_start = self.info.recorded_at, previous.info.recorded_at
        if start is None or earlier_start is None or start == earlier_start:
            return True
        gap_s = (start - earlier_start).total_seconds() - (previous.info.duration_s or 0.0)
        return abs(gap_s) <= MAX_GAP_S


def list_videos(folder: Path) -> list[Path]:
    """Return a folder's videos in natural order, so that part 10 follows part 9."""
    try:
        found = [path for path in list_visible(folder) if path.suffix.lower() in VIDEO_SUFFIXES]
    except OSError as error:
        raise VideoError(f"Cannot read {folder}: {error.strerror}.") from error
    return sorted(found, key=lambda path: re.sub(r"\d+", lambda m: m[0].zfill(20), path.name))


def hash_video(path: Path) -> str:
    """Return a file's SHA-256, or raise VideoError."""
    try:
        with path.open("rb") as stream:
            return file_digest(stream, "sha256").hexdigest()
    except OSError as error:
        raise VideoError(f"Cannot read {path}: {error.strerror}.", "Copy it again.") from error


def sort_videos(videos: Iterable[Video]) -> list[Video]:
    """Return the distinct videos in the order of their recording, or else as given."""
    distinct: dict[str, Video] = {}
    for video in videos:
        distinct.setdefault(video.sha256, video)
    if all(each.info.recorded_at for each in distinct.values()):
        return sorted(distinct.values(), key=lambda each: (each.day, each.info.recorded_at))
    return sorted(distinct.values(), key=lambda each: each.day)


def check_video(path: Path, calibration: Path | None, day: date | None, data: Path) -> Video:
    """Check a video before anything is stored.

    Args:
        path: The video.
        calibration: The camera's calibration file. The default is that of the data folder.
        day: The day of the walk. The default is the date that the container states.
        data: The data folder.

    Raises:
        VideoError: If the video is unreadable, has no date, or does not fit the calibration.
        CalibrationError: If there is no usable calibration.
    """
    info = read_video_info(path)
    (width, height), stated = info.frame_px, info.recorded_at
    if (calibration := calibration or find_current_calibration(data)) is None:
        raise CalibrationError(
            f"There is no calibration for {path.name}.",
            "Give its file with --calibration, or run `fieldcam calibrate` first.",
        )
    half_px = load_camera(calibration, (width // 2, height)).size_px
    if info.frame_px != (2 * half_px[0], half_px[1]):
        is_single = width * half_px[1] == height * half_px[0] or width < 2 * height
        raise VideoError(
            f"{path.name} {'is not side by side. It has' if is_single else 'has'} frames of"
            f" {width} x {height} pixels, but the calibration is for two images of {half_px[0]} x"
            f" {half_px[1]}.",
            f"Record at {2 * half_px[0]} x {half_px[1]}, or calibrate at the video's resolution.",
        )
    if day is not None and (stated is None or recording_day(stated) != day):
        stated = datetime.combine(day, time(12)).astimezone()
    if stated is None:
        raise VideoError(
            f"{path.name} does not state when it was recorded.",
            "Give the day of the walk, as in --date 2026-05-21.",
        )
    if recording_day(stated) > date.today() + timedelta(days=1):  # Time zones may differ.
        raise VideoError(
            f"The date of {path.name}, {recording_day(stated)}, is in the future.",
            "Give the day of the walk with --date, or correct this computer's clock.",
        )
    return Video(path, info, calibration, stated, hash_video(path), day is not None)


@dataclass(slots=True)
class PlayedVideo:
    """What a `ViewChooser` has seen of one video."""

    video: Video
    views: list[IncomingPair] = field(default_factory=list)
    thumbnails: list[bytes] = field(default_factory=list)
    """Those of all of its frames."""
    guides: dict[int, Guide] = field(default_factory=dict)
    """The last guide while the camera pointed at each tag."""
    end_s: float = 0.0
    has_read_tag: bool = False
    mirror_checked_s: float = 0.0


@dataclass(slots=True)
class ViewChooser:
    """One run of a walk's videos through the walk's state machine."""

    route: WalkRoute
    """The route, with every cluster still to do."""
    scratch: Objects
    """Where the views' images wait until they are stored."""
    tag_size_mm: float = TAG_SIZE_MM
    on_progress: Callable[[float], None] = lambda time_s: None
    """Receives the time of each frame that is looked at, from the start of the first video."""
    played: list[PlayedVideo] = field(default_factory=list)
    _views: Counter[tuple[date, int]] = field(default_factory=Counter)
    """The number of views that were chosen, by day and tag."""
    _passes: int = 0
    _current: int | None = None

    def play(self, videos: Sequence[Video]) -> list[PlayedVideo]:
        """Choose the views of videos that are in order and have one calibration.

        Raises:
            VideoError: If a video is mirrored or crashes the decoder, or if none shows a pass.
        """
        config = WorkerConfig(videos[0].calibration, Settings(tag_size_mm=self.tag_size_mm))
        with closing(PreviewProcess(config)) as previews, closing(PreviewProcess(config)) as mirror:
            machine = self._start_machine()
            for video in videos:
                if self.played and not video.continues(self.played[-1].video):
                    machine = self._start_machine()
                self._play_video(video, machine, previews, mirror)
        if not self._views:
            raise self._explain_no_pass()
        return self.played

    def list_problems(self) -> list[tuple[Path, str]]:
        """Return what the run has shown to be wrong with each video."""
        problems = []
        for each in self.played:
            texts = [
                f"Tag {tag_id} has no pass, because it {MISSED_BECAUSE[guide]}."
                for tag_id, guide in sorted(each.guides.items())
                if not self._views[each.video.day, tag_id]
            ]
            if self._views and not each.views:
                texts.append("It shows no pass.")
            duration_s = each.video.info.duration_s
            if duration_s is not None and duration_s - each.end_s > MAX_SHORTFALL_S:
                texts.append(
                    f"The video breaks off after {each.end_s:.0f} of its {duration_s:.0f} seconds."
                    " Copy it again and import it again to add the rest."
                )
            problems += [(each.video.path, text) for text in texts]
        return problems

    def _start_machine(self) -> CaptureMachine:
        self._current = None
        machine = CaptureMachine(self.route)
        machine.note_camera(is_ready=True)
        machine.set_live(True)
        return machine

    def _play_video(
        self,
        video: Video,
        machine: CaptureMachine,
        previews: PreviewProcess,
        mirror: PreviewProcess,
    ) -> None:
        offset_s = sum(each.end_s + 1 / PREVIEWS_PER_S for each in self.played)
        played = PlayedVideo(video)
        self.played.append(played)
        with RecordedCamera(video.path, video.started_at, keeps_thumbnails=True) as camera:
            for order in machine.pop_orders():
                match order:
                    case TakePreview():
                        if machine.subject != self._current:
                            self._note_walk(machine)
                        if (preview := camera.preview(0)) is None:
                            machine.note_preview(None)  # The next part then gets its order.
                            break
                        seen = previews.analyze(preview, None)
                        _check_mirror(played, preview, seen, mirror)
                        cue = machine.note_preview(seen, offset_s + preview.time_s)
                        if cue and seen.aimed and cue.guide in MISSED_BECAUSE:
                            played.guides[seen.aimed.id] = cue.guide
                        played.end_s = preview.time_s
                        self.on_progress(offset_s + preview.time_s)
                    case TakePhoto(int(tag_id)):
                        if machine.role is PhotoRole.STARTS_PASS:
                            self._passes += 1
                        played.views.append(self._save_view(video, tag_id, camera.capture(0)))
                        machine.note_outcome(is_saved=True)
                    case MoveTo(tag_id):
                        self._current = tag_id
                        self._note_walk(machine)
                    case PassEnded(tag_id):
                        # Nobody heard a verdict, so the cluster gets no more until it is left.
                        machine.note_walk(self.route, tag_id, FruitletList(), frozenset([tag_id]))
            played.thumbnails = camera.read_thumbnails()

    def _note_walk(self, machine: CaptureMachine) -> None:
        machine.note_walk(self.route, self._current, FruitletList(), frozenset())

    def _save_view(self, video: Video, tag_id: int, frame: SideBySideFrame) -> IncomingPair:
        self._views[video.day, tag_id] += 1
        view = self._views[video.day, tag_id]
        source = video.path.with_name(f"{video.path.name}{MOMENT}{frame.timestamp_ns / 1e9:.2f}")
        file = CaptureFile(
            video.day, tag_id, view, source, source, video.calibration, frame.taken_at
        )
        image = self.scratch.save(frame.content, frame.suffix)
        origin = VideoFrame(video.sha256, compute_thumbnail(load_stored_image(image)))
        return IncomingPair(file, image, origin, self._passes)

    def _explain_no_pass(self) -> VideoError:
        problems = [text for _, text in self.list_problems()]
        if not problems and any(each.has_read_tag for each in self.played):
            problems.append(
                "No tag was near the center of the left half. Check that it is the left camera's."
            )
        first, *others = (each.video.path.name for each in self.played)
        heading = "None of the videos shows a pass." if others else f"{first} shows no pass."
        return VideoError(
            f"{heading} {' '.join(problems) or 'No tag could be read.'}",
            "Aim at each tag for a second, and then circle its cluster.",
        )


def _check_mirror(
    played: PlayedVideo, preview: Preview, seen: PreviewResult, mirror: PreviewProcess
) -> None:
    """Raise VideoError if a tag is readable in a mirror, before any was readable as it is."""
    played.has_read_tag |= bool(seen.tags)
    if played.has_read_tag or preview.time_s < played.mirror_checked_s + MIRROR_CHECK_EVERY_S:
        return
    played.mirror_checked_s = preview.time_s
    if mirror.analyze(replace(preview, left=preview.left[:, ::-1]), None).tags:
        raise VideoError(
            f"{played.video.path.name} is mirrored.",
            "Turn off mirroring in the camera app, or flip the video horizontally.",
        )


def stop_unless_stereo(
    results: Iterable[ImportOutcome | ImportedScan],
) -> Iterator[ImportOutcome | ImportedScan]:
    """Pass on the results of a video's import.

    Raises:
        VideoError: If the first views show that its halves are not the left and right images.
    """
    faults: list[str] = []
    for outcome in results:
        yield outcome
        if isinstance(outcome, ImportOutcome) and outcome.verdict is not None:
            reasons = (each.text for each in outcome.verdict.reasons if each.code in STEREO_FAULTS)
            faults.append(next(reasons, ""))
            if len(faults) == MAX_STEREO_FAULTS and all(faults):
                name = outcome.file.left.name.rpartition(MOMENT)[0]
                raise VideoError(
                    f"The halves of {name} are not a stereo pair. {faults[0]}",
                    "Take it back with --withdraw, and import the video as the stereo camera"
                    " recorded it.",
                )
