"""Import of a side-by-side video of a walk.

The walk's own state machine chooses the views. Its choice depends only on the frames, the
calibration and the planned route, so a repeated import finds the same views and adds nothing.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, field, replace
from datetime import date, datetime, time, timedelta
from pathlib import Path

from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam._util.text import format_count
from fieldcam.calibration.formats.readers import load_camera
from fieldcam.calibration.history import find_current_calibration
from fieldcam.camera.recording import RecordedCamera, read_video_info
from fieldcam.dataset.importer import (
    ImportedScan,
    ImportOptions,
    ImportOutcome,
    IncomingPair,
    import_pairs,
)
from fieldcam.errors import CalibrationError, VideoError
from fieldcam.io.capture_folders import CaptureFile, recording_day
from fieldcam.io.images_raw import validate_image
from fieldcam.io.pair_files import PairFiles
from fieldcam.journal.events import BlockCreated
from fieldcam.session.blocks import find_season
from fieldcam.session.capture import CaptureMachine, MoveTo, TakePhoto, TakePreview
from fieldcam.session.messages import PassEnded
from fieldcam.session.results import CaptureAnalyzer
from fieldcam.store.store import Store
from fieldcam.types import (
    TAG_SIZE_MM,
    Preview,
    ReasonCode,
    ScanState,
    Settings,
    SideBySideFrame,
    Stop,
    WalkRoute,
)
from fieldcam.types.aiming import Guide, PreviewResult
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import WorkerConfig
from fieldcam.types.videos import VideoInfo
from fieldcam.worker.previews import PreviewProcess

MAX_SHORTFALL_S = 1.5
"""A video that ends this long before its stated duration is truncated."""
MIRROR_CHECK_EVERY_S = 1.0
FEW_VIEWS = 3
"""A cluster with fewer views is reported."""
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

    @property
    def day(self) -> date:
        """The day of its visit."""
        return recording_day(self.started_at)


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
    return Video(path, info, calibration, stated)


@dataclass(slots=True)
class ViewChooser:
    """One run of a video through the walk's state machine."""

    video: Video
    route: WalkRoute
    """The route, with every cluster still to do."""
    tag_size_mm: float = TAG_SIZE_MM
    on_progress: Callable[[float], None] = lambda time_s: None
    """Receives the time of each frame that is looked at."""
    views: Counter[int] = field(default_factory=Counter)
    """The number of views that were chosen, by tag."""
    _guides: dict[int, Guide] = field(default_factory=dict)
    """The last guide while the camera pointed at each tag."""
    _end_s: float = 0.0
    _mirror_checked_s: float = 0.0
    has_read_tag: bool = False

    def iter_views(self) -> Iterator[tuple[int, SideBySideFrame]]:
        """Yield the tag and the frame of each view.

        Raises:
            VideoError: If the video is mirrored, or the decoder crashes.
        """
        config = WorkerConfig(self.video.calibration, Settings(tag_size_mm=self.tag_size_mm))
        machine = CaptureMachine(self.route)
        current: int | None = None
        machine.note_camera(is_ready=True)
        machine.set_live(True)
        with (
            RecordedCamera(self.video.path, self.video.started_at) as camera,
            closing(PreviewProcess(config)) as previews,
            closing(PreviewProcess(config)) as mirror,
        ):
            for order in machine.pop_orders():
                match order:
                    case TakePreview():
                        if machine.subject != current:
                            machine.note_walk(self.route, current, FruitletList(), frozenset())
                        if (preview := camera.preview(0)) is None:
                            return
                        seen = previews.analyze(preview, None)
                        self._check_mirror(preview, seen, mirror)
                        self._steer(machine, preview, seen)
                    case TakePhoto(int(tag_id)):
                        self.views[tag_id] += 1
                        yield tag_id, camera.capture(0)
                        machine.note_outcome(is_saved=True)
                    case MoveTo(tag_id):
                        current = tag_id
                        machine.note_walk(self.route, tag_id, FruitletList(), frozenset())
                    case PassEnded(tag_id):
                        # Nobody heard a verdict, so the cluster gets no more until it is left.
                        machine.note_walk(self.route, tag_id, FruitletList(), frozenset([tag_id]))

    def list_problems(self) -> list[str]:
        """Return what the run has shown to be wrong with the video."""
        problems = [
            f"Tag {tag_id} has no pass, because it {MISSED_BECAUSE[guide]}."
            for tag_id, guide in sorted(self._guides.items())
            if not self.views[tag_id]
        ]
        problems += [
            f"Tag {tag_id} has only {format_count(views, 'view')}. The swing was short, or the"
            " video is damaged there."
            for tag_id, views in sorted(self.views.items())
            if views < FEW_VIEWS
        ]
        duration_s = self.video.info.duration_s
        if duration_s is not None and duration_s - self._end_s > MAX_SHORTFALL_S:
            problems.append(
                f"The video breaks off after {self._end_s:.0f} of its {duration_s:.0f} seconds."
                " Copy it again and import it again to add the rest."
            )
        return problems

    def _steer(self, machine: CaptureMachine, preview: Preview, seen: PreviewResult) -> None:
        cue = machine.note_preview(seen, preview.time_s)
        if cue is not None and seen.aimed is not None and cue.guide in MISSED_BECAUSE:
            self._guides[seen.aimed.id] = cue.guide
        self._end_s = preview.time_s
        self.on_progress(preview.time_s)

    def _check_mirror(self, preview: Preview, seen: PreviewResult, mirror: PreviewProcess) -> None:
        """Raise VideoError if a tag is readable in a mirror, before any was readable as it is."""
        self.has_read_tag |= bool(seen.tags)
        if self.has_read_tag or preview.time_s < self._mirror_checked_s + MIRROR_CHECK_EVERY_S:
            return
        self._mirror_checked_s = preview.time_s
        if mirror.analyze(replace(preview, left=preview.left[:, ::-1]), None).tags:
            raise VideoError(
                f"{self.video.path.name} is mirrored.",
                "Turn off mirroring in the camera app, or flip the video horizontally.",
            )


def prepare_chooser(
    store: Store, block: BlockCreated, video: Video, tag_size_mm: float | None = None
) -> ViewChooser:
    """Return a chooser with a block's planned route and, by default, its tag size."""
    if (season := find_season(store, block.name)) is None:
        return ViewChooser(video, WalkRoute(), tag_size_mm or TAG_SIZE_MM)
    stops = tuple(Stop(tag_id, None, ScanState.TODO) for tag_id in season.route)
    return ViewChooser(
        video, WalkRoute(stops, season.is_planned), tag_size_mm or season.tag_size_mm
    )


def import_video(
    store: Store,
    block: BlockCreated,
    analyzer: CaptureAnalyzer,
    chooser: ViewChooser,
    options: ImportOptions,
) -> Iterator[ImportOutcome | ImportedScan]:
    """Store and analyze a video's views, and yield the outcomes as `import_pairs` does.

    Raises:
        VideoError: If the video has no pass, is mirrored or damaged, or if its halves are not the
            left and right images. Whatever was stored until then is kept.
    """
    video, faults = chooser.video, list[str]()
    for outcome in import_pairs(store, block, analyzer, _iter_pairs(chooser), options):
        yield outcome
        if isinstance(outcome, ImportOutcome) and outcome.verdict is not None:
            reasons = (each.text for each in outcome.verdict.reasons if each.code in STEREO_FAULTS)
            faults.append(next(reasons, ""))
            if len(faults) == MAX_STEREO_FAULTS and all(faults):
                raise VideoError(
                    f"The halves of {video.path.name} are not a stereo pair. {faults[0]}",
                    "Import the video as the stereo camera recorded it.",
                )
    if not chooser.views.total():
        unaimed = "No tag was near the center of the left half. Check that it is the left camera's."
        problems = chooser.list_problems() or [
            unaimed if chooser.has_read_tag else "No tag could be read."
        ]
        raise VideoError(
            " ".join((f"{video.path.name} shows no pass.", *problems)),
            "Aim at each tag for a second, and then swing around its cluster.",
        )


def _iter_pairs(chooser: ViewChooser) -> Iterator[IncomingPair]:
    video, calibration = chooser.video, read_untrusted(chooser.video.calibration, CALIBRATION)
    for tag_id, frame in chooser.iter_views():
        # This is how a URL names a moment of a video.
        source = video.path.with_name(f"{video.path.name}#t={frame.timestamp_ns / 1e9:.2f}")
        image = validate_image(frame.content, source.name)
        view = chooser.views[tag_id]
        file = CaptureFile(
            video.day, tag_id, view, source, source, video.calibration, frame.taken_at
        )
        yield IncomingPair(file, PairFiles(image, image, calibration, is_side_by_side=True))
