"""Choosing the views of a walk's videos, which depends only on their frames and the planned route.

A stereo camera's views are chosen by the walk's own state machine, as if the video were live. A
phone's are chosen from all of a video's frames at once, and then fetched in a second run.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from pathlib import Path

from msgspec import structs

from fieldcam._util import system
from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.camera.recording import MEMORY_BYTES, TIMEOUT_S, RecordedCamera
from fieldcam.dataset.decoder import load_stored_image
from fieldcam.dataset.importer import IncomingPair
from fieldcam.dataset.videos import (
    MISSED_BECAUSE,
    MOMENT,
    PlayedVideo,
    Refusal,
    Video,
    list_problems,
)
from fieldcam.errors import VideoError
from fieldcam.io.capture_folders import CaptureFile
from fieldcam.journal.events import StoredFile, VideoFrame
from fieldcam.phone.passes import REMEDIES
from fieldcam.session.capture import CaptureMachine, MoveTo, PhotoRole, TakePhoto, TakePreview
from fieldcam.session.messages import PassEnded
from fieldcam.store.folder import Objects
from fieldcam.types import (
    TAG_SIZE_MM,
    Calibration,
    Preview,
    Reason,
    Settings,
    WalkRoute,
)
from fieldcam.types.aiming import Guide, PreviewResult
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import WorkerConfig
from fieldcam.types.videos import PREVIEWS_PER_S, ReadClip, compute_thumbnail
from fieldcam.worker.previews import PreviewProcess

MIRROR_CHECK_EVERY_S = 1.0
MAX_DOUBLED_FRACTION = 0.5
"""If a tag is in view twice in more of its frames, the video is a stereo camera's."""


def choose_views(
    videos: Sequence[Video],
    route: WalkRoute,
    scratch: Objects,
    tag_size_mm: float = TAG_SIZE_MM,
    on_progress: Callable[[float], None] = lambda time_s: None,
) -> list[PlayedVideo]:
    """Choose the views of videos that are in order and from one camera.

    Args:
        videos: At least one video.
        route: The route, with every cluster still to do.
        scratch: Where the views' images wait until they are stored.
        tag_size_mm: The side of a tag's black square.
        on_progress: Receives the time of each frame that is looked at, from the very first.

    Raises:
        VideoError: If no video shows a pass, or a stereo video crashes the decoder.
    """
    config = WorkerConfig(videos[0].calibration, Settings(tag_size_mm=tag_size_mm))
    with (
        closing(PreviewProcess(config, finds_motion=not videos[0].is_phone)) as previews,
        closing(PreviewProcess(WorkerConfig(None), finds_motion=False)) as mirror,
    ):
        chooser = _Chooser(route, scratch, previews, mirror, on_progress, tag_size_mm)
        for video in videos:
            chooser.play(video)
    if not any(each.views or each.refusals for each in chooser.played):
        raise _explain_no_pass(chooser.played)
    return chooser.played


@dataclass(slots=True)
class _Chooser:
    """One run through a walk's videos."""

    route: WalkRoute
    scratch: Objects
    previews: PreviewProcess
    mirror: PreviewProcess
    on_progress: Callable[[float], None]
    tag_size_mm: float
    played: list[PlayedVideo] = field(default_factory=list)
    _machine: CaptureMachine | None = None
    _views: Counter[tuple[date, int]] = field(default_factory=Counter)
    """The number of views that were chosen, by day and tag."""
    _passes: int = 0
    _current: int | None = None
    _offset_s: float = 0.0
    """The length of the videos before the current one."""

    def play(self, video: Video) -> None:
        if self.played and not video.continues(self.played[-1].video):
            self._machine = None
        played = PlayedVideo(video)
        self.played.append(played)
        if video.is_phone:
            try:
                self._play_phone(played)
            except VideoError as error:  # One bad clip must not hold up the others.
                played.error = error
        else:
            with RecordedCamera(video.path, video.started_at, keeps_thumbnails=True) as camera:
                self._play_stereo(played, camera)
        self._offset_s += played.end_s + 1 / PREVIEWS_PER_S

    def _play_stereo(self, played: PlayedVideo, camera: RecordedCamera) -> None:
        machine = self._machine = self._machine or self._start_machine()
        for order in machine.pop_orders():
            match order:
                case TakePreview():
                    if machine.subject != self._current:
                        self._note_walk(machine)
                    if (preview := camera.preview(0)) is None:
                        machine.note_preview(None)  # The next part then gets its order.
                        break
                    seen = self._look_at(played, preview, None)
                    cue = machine.note_preview(seen, self._offset_s + preview.time_s)
                    if cue and seen.aimed and cue.guide in MISSED_BECAUSE:
                        played.guides[seen.aimed.id] = cue.guide
                case TakePhoto(int(tag_id)):
                    if machine.role is PhotoRole.STARTS_PASS:
                        self._passes += 1
                    frame = camera.capture(0)
                    image = self.scratch.save(frame.content, frame.suffix)
                    self._add_view(played, tag_id, image, frame.timestamp_ns / 1e9)
                    machine.note_outcome(is_saved=True)
                case MoveTo(tag_id):
                    self._current = tag_id
                    self._note_walk(machine)
                case PassEnded(tag_id):
                    # Nobody heard a verdict, so the cluster gets no more until it is left.
                    machine.note_walk(self.route, tag_id, FruitletList(), frozenset([tag_id]))
        played.thumbnails = camera.read_thumbnails()
        played.is_damaged = camera.is_damaged()

    def _start_machine(self) -> CaptureMachine:
        self._current = None
        machine = CaptureMachine(self.route)
        machine.note_camera(is_ready=True)
        machine.set_live(True)
        return machine

    def _note_walk(self, machine: CaptureMachine) -> None:
        machine.note_walk(self.route, self._current, FruitletList(), frozenset())

    def _play_phone(self, played: PlayedVideo) -> None:
        video = played.video
        for step in iter_clip(video.path, self.scratch, self.tag_size_mm):
            if isinstance(step, ReadClip):
                clip = step
            else:
                played.end_s = step
                self.on_progress(self._offset_s + step)
        _check_single(video, clip.seen)
        played.thumbnails = clip.thumbnails
        played.is_damaged = clip.is_damaged
        played.has_read_tag = any(each.tags for each in clip.seen)
        played.has_mirrored_tag = clip.is_mirrored
        for tag_id, flaw in clip.flaws:
            played.refusals.append(Refusal(video.day, tag_id, Reason(flaw, REMEDIES[flaw])))
        for each in clip.passes:
            assert each.tag_id is not None and each.loop is not None
            self._passes += 1
            if self.route.planned and self.route.find_stop(each.tag_id) is None:
                played.guides[each.tag_id] = Guide.FOREIGN_TAG
                continue
            loop = StoredFile(each.loop.name, each.loop.stat().st_size)
            for frame in each.frames:
                view = self._add_view(played, each.tag_id, frame.image, frame.time_s)
                assert view.frame is not None
                origin = structs.replace(
                    view.frame,
                    attitude_deg=frame.attitude_deg,
                    loop_frame=frame.loop_frame,
                    loop=loop,
                )
                played.views[-1] = replace(view, frame=origin, loop=each.loop)

    def _look_at(
        self, played: PlayedVideo, preview: Preview, camera: Calibration | None
    ) -> PreviewResult:
        seen = self.previews.analyze(preview, camera)
        _check_mirror(played, preview, seen, self.mirror)
        played.end_s = preview.time_s
        self.on_progress(self._offset_s + preview.time_s)
        return seen

    def _add_view(
        self, played: PlayedVideo, tag_id: int, image: Path, time_s: float
    ) -> IncomingPair:
        video = played.video
        self._views[video.day, tag_id] += 1
        view = self._views[video.day, tag_id]
        source = video.path.with_name(f"{video.path.name}{MOMENT}{time_s:.2f}")
        taken_at = video.started_at + timedelta(seconds=time_s)
        file = CaptureFile(video.day, tag_id, view, source, source, video.calibration, taken_at)
        origin = VideoFrame(video.sha256, compute_thumbnail(load_stored_image(image)))
        played.views.append(IncomingPair(file, image, origin, self._passes))
        return played.views[-1]


def iter_clip(path: Path, scratch: Objects, tag_size_mm: float) -> Iterator[float | ReadClip]:
    """Run `read_clip` in a subprocess, and raise VideoError if that crashes."""
    try:
        with FunctionProcess() as process:
            yield from process.iterate(_read_clip, path, scratch, tag_size_mm, timeout_s=TIMEOUT_S)
    except (SubprocessExitedError, TimeoutError, MemoryError) as error:
        raise VideoError(
            f"The decoder failed on {path.name}.",
            "The file is probably damaged. Copy it again, or export it as MP4.",
        ) from error


def _read_clip(path: Path, scratch: Objects, tag_size_mm: float) -> Iterator[float | ReadClip]:
    system.limit_resources(MEMORY_BYTES)
    from fieldcam.worker.clips import read_clip

    return read_clip(path, scratch, tag_size_mm)


def _explain_no_pass(played: Sequence[PlayedVideo]) -> VideoError:
    if len(played) == 1 and played[0].error is not None:
        return played[0].error
    problems = [each.text for each in list_problems(played)]
    is_phone = played[0].video.is_phone
    if not problems and any(each.has_read_tag for each in played):
        problems.append(
            "No tag stayed near the center of the picture."
            if is_phone
            else "No tag was near the center of the left half. Check that it is the left camera's."
        )
    first, *others = (each.video.path.name for each in played)
    heading = "None of the videos shows a pass." if others else f"{first} shows no pass."
    remedy = "Aim at each tag for a second, and then circle its cluster."
    if is_phone:
        remedy = "Circle each cluster at 20 to 30 cm, with all of its tag in the picture."
    return VideoError(f"{heading} {' '.join(problems) or 'No tag could be read.'}", remedy)


def _check_single(video: Video, seen: Sequence[PreviewResult]) -> None:
    """Raise VideoError if a video that is said to be a phone's shows its tags twice."""
    ids = [[tag.id for tag in each.tags] for each in seen if each.tags]
    doubled = sum(len(set(each)) < len(each) for each in ids)
    if doubled > MAX_DOUBLED_FRACTION * len(ids):
        raise VideoError(
            f"{video.path.name} shows each tag twice, so it is a stereo camera's video.",
            "Leave out --phone, and give its calibration with --calibration.",
        )


def _check_mirror(
    played: PlayedVideo, preview: Preview, seen: PreviewResult, mirror: PreviewProcess
) -> None:
    """Note whether a tag is readable in a mirror, until any is readable as it is.

    One such frame proves nothing, because a tag also shows through its card from behind.
    """
    played.has_read_tag |= bool(seen.tags)
    if played.has_read_tag or preview.time_s < played.mirror_checked_s + MIRROR_CHECK_EVERY_S:
        return
    played.mirror_checked_s = preview.time_s
    if mirror.analyze(replace(preview, left=preview.left[:, ::-1]), None).tags:
        played.has_mirrored_tag = True
