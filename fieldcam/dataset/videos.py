"""The videos of a walk: finding and checking them, and what can be wrong with them."""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from hashlib import file_digest
from pathlib import Path

from fieldcam.calibration.formats.readers import load_camera
from fieldcam.calibration.history import find_current_calibration
from fieldcam.camera.recording import read_video_info
from fieldcam.dataset.importer import ImportedScan, ImportOutcome, IncomingPair
from fieldcam.errors import CalibrationError, InputError, VideoError
from fieldcam.io.capture_folders import FolderProblem, list_visible, recording_day
from fieldcam.types import (
    Reason,
    ReasonCode,
)
from fieldcam.types.aiming import Guide
from fieldcam.types.videos import VideoInfo

VIDEO_SUFFIXES = frozenset(
    {".asf", ".avi", ".m2ts", ".m4v", ".mkv", ".mov", ".mp4", ".mts", ".ts", ".webm", ".wmv"}
)
MOMENT = "#t="
"""What separates a video's path from the time of a view, as in a URL."""
MAX_GAP_S = 5.0
"""A video that begins this near the end of another continues it. Recorders split long files."""
MAX_SHORTFALL_S = 1.5
"""A video that ends this long before its stated duration is truncated."""
MIN_PHONE_PX = 700
"""The shorter side of 720p is just enough. Messengers reduce videos to less."""
MAX_PHONE_ASPECT = 2.5
PHONE_HINT = "For a phone's video, add --phone."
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
    calibration: Path | None
    """None for a phone's video."""
    started_at: datetime
    sha256: str
    is_date_given: bool
    """Whether the user gave its day, which is otherwise the one that the file states."""

    @property
    def day(self) -> date:
        """The day of its visit."""
        return recording_day(self.started_at)

    @property
    def is_phone(self) -> bool:
        """Whether it is from one uncalibrated camera."""
        return self.calibration is None

    def continues(self, previous: "Video") -> bool:
        """Return whether it may be the next part of one recording, as far as the files say."""
        if self.day != previous.day:
            return False
        start = self.info.recorded_at
        earlier_start = previous.info.recorded_at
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


def check_video(
    path: Path,
    calibration: Path | None,
    day: date | None,
    data: Path,
    is_phone: bool = False,
    undated: date | None = None,
) -> Video:
    """Check a video before anything is stored.

    Args:
        path: The video.
        calibration: The camera's calibration file. The default is that of the data folder.
        day: The day of the walk. The default is the date that the container states.
        data: The data folder.
        is_phone: Whether it is a phone's video, which takes no calibration.
        undated: The day of a video that states none, if that is not an error.

    Raises:
        VideoError: If the video is unreadable, has no date, or does not fit the calibration.
        CalibrationError: If there is no usable calibration.
    """
    info = read_video_info(path, is_phone)
    if is_phone:
        calibration = None
        _check_phone_frames(path, info)
    else:
        calibration = _check_stereo_frames(
            path, info, calibration or find_current_calibration(data)
        )
    stated = info.recorded_at
    if stated is None:
        day = day or undated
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


def find_phone_videos(sources: Sequence[Path]) -> list[Path]:
    """Return the files among some paths and the videos in the folders, or raise InputError.

    A folder without videos may instead hold a folder of them for each visit.
    """
    found = []
    for source in sources:
        if not source.exists():
            raise InputError(f"{source} does not exist.", "Choose a video or a folder of videos.")
        own = list_videos(source) if source.is_dir() else [source]
        if not own:
            folders = sorted(each for each in list_visible(source) if each.is_dir())
            own = [path for each in folders for path in list_videos(each)]
        if not own:
            raise InputError(f"{source} contains no videos.", "Choose the folder that holds them.")
        found += own
    return found


def check_phone_videos(
    paths: Sequence[Path], day: date | None, data: Path
) -> tuple[list[Video], list[str]]:
    """Return the usable videos in order, and what is wrong with the others.

    One bad clip must not hold up a folder of seventy.

    Raises:
        VideoError: If none is usable.
    """
    videos = []
    errors = []
    for path in paths:
        try:
            videos.append(check_video(path, None, day, data, is_phone=True))
        except VideoError as error:
            errors.append(error)
    if not videos:
        raise errors[0]
    return sort_videos(videos), list(map(str, errors))


def _check_phone_frames(path: Path, info: VideoInfo) -> None:
    width, height = info.frame_px
    if width > MAX_PHONE_ASPECT * height:
        raise VideoError(
            f"{path.name} is as wide as a stereo camera's video, with two images side by side.",
            "Leave out --phone, and give its calibration with --calibration.",
        )
    if min(width, height) < MIN_PHONE_PX:
        raise VideoError(
            f"{path.name} has only {width} x {height} pixels. A messenger may have shrunk it.",
            "Copy the original with a cable, or send it as a file. Film in 1080p or 4K.",
        )


def _check_stereo_frames(path: Path, info: VideoInfo, calibration: Path | None) -> Path:
    """Return the calibration, or raise as `check_video` does unless the frames fit it."""
    width, height = info.frame_px
    if calibration is None:
        remedy = "Give its file with --calibration, or run `fieldcam calibrate` first."
        raise CalibrationError(
            f"There is no calibration for {path.name}.",
            f"{PHONE_HINT} {remedy}" if width < 2 * height else remedy,
        )
    half_width, half_height = load_camera(calibration, (width // 2, height)).size_px
    if info.frame_px == (2 * half_width, half_height):
        return calibration
    wanted = f"{2 * half_width} x {half_height}"
    picture_width, picture_height = info.picture_px
    has_stereo_shape = math.isclose(
        picture_width * half_height, 2 * half_width * picture_height, rel_tol=0.03
    )
    has_bars = picture_width < 0.97 * width or picture_height < 0.97 * height
    if picture_width and has_bars and has_stereo_shape:
        raise VideoError(
            f"{path.name} has black bars around a picture that was fitted into {width} x {height}.",
            f"Set the recorder's canvas and its output to {wanted}, and record again.",
        )
    sizes = (
        f"frames of {width} x {height} pixels, but the calibration is for two images of"
        f" {half_width} x {half_height}."
    )
    if width * half_height == height * half_width or width < 2 * height:
        raise VideoError(
            f"{path.name} is not side by side. It has {sizes}",
            f"{PHONE_HINT} Record a stereo camera at {wanted}.",
        )
    raise VideoError(
        f"{path.name} has {sizes}", f"Record at {wanted}, or calibrate at the video's resolution."
    )


@dataclass(frozen=True, slots=True)
class Refusal:
    """Why a cluster should be filmed again."""

    day: date
    tag_id: int
    reason: Reason

    @property
    def label(self) -> str:
        """A line such as `Tag 12, May 21: The card swung. Hold it still.`."""
        return f"Tag {self.tag_id}, {self.day:%b} {self.day.day}: {self.reason.text}"


@dataclass(slots=True)
class PlayedVideo:
    """What choosing its views has shown of one video."""

    video: Video
    views: list[IncomingPair] = field(default_factory=list)
    thumbnails: list[bytes] = field(default_factory=list)
    """Those of all of its frames."""
    guides: dict[int, Guide] = field(default_factory=dict)
    """The last guide while the camera pointed at each tag."""
    refusals: list[Refusal] = field(default_factory=list)
    """A phone's passes that gave no views."""
    end_s: float = 0.0
    is_damaged: bool = False
    has_read_tag: bool = False
    has_mirrored_tag: bool = False
    mirror_checked_s: float = 0.0
    error: VideoError | None = None
    """Why a phone's clip could not be used."""


def list_problems(played: Sequence[PlayedVideo]) -> list[FolderProblem]:
    """Return what choosing their views has shown to be wrong with some videos."""
    passed = {view.scan for each in played for view in each.views}
    problems = []
    for each in played:
        if each.error is not None:
            problems.append(FolderProblem(each.video.path, str(each.error)))
            continue
        texts = [
            f"Tag {tag_id} has no pass, because it {MISSED_BECAUSE[guide]}."
            for tag_id, guide in sorted(each.guides.items())
            if (each.video.day, tag_id) not in passed
        ]
        if each.has_mirrored_tag and not each.has_read_tag:
            texts.append("It is mirrored. Turn off mirroring in the camera app, or flip the video.")
        elif passed and not (each.views or each.refusals):
            texts.append(
                "It shows no pass." if each.has_read_tag else "No tag could be read in it."
            )
        duration_s = each.video.info.duration_s
        if duration_s is not None and duration_s - each.end_s > MAX_SHORTFALL_S:
            texts.append(
                f"The video breaks off after {each.end_s:.0f} of its {duration_s:.0f} seconds."
                " Copy it again and import it again to add the rest."
            )
        elif duration_s is None or each.is_damaged:
            texts.append(
                f"The video was not closed properly or is damaged, and ends after {each.end_s:.0f}"
                " seconds. Check that no cluster is missing."
            )
        problems += [FolderProblem(each.video.path, text) for text in texts]
    return problems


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
