"""The files of an import: finding them, telling the videos from the rest, and checking those."""

import glob
import math
import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from hashlib import file_digest
from pathlib import Path

from fieldcam.errors import CalibrationError, InputError, VideoError
from fieldcam.formats.capture_folders import IMAGE_SUFFIXES, recording_day
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.types.videos import VideoInfo
from fieldcam.vision.calibration.formats.readers import load_camera
from fieldcam.workflows.importing.requests import HoldCode, HoldReason, Outcome

VIDEO_SUFFIXES = frozenset(
    {".3gp", ".asf", ".avi", ".flv", ".m2ts", ".m4v", ".mkv", ".mov", ".mp4", ".mts", ".ts"}
    | {".webm", ".wmv"}
)
PHOTO_SUFFIXES = IMAGE_SUFFIXES | {".avif", ".dng", ".gif", ".heic", ".heif", ".webp"}
ARCHIVE_SUFFIXES = frozenset({".7z", ".gz", ".rar", ".tar", ".tgz", ".zip"})
PHOTO_ADVICE = (
    "It is a photo. fieldcam needs a video of one loop around each cluster, or stereo pairs in"
    " folders named left and right, or named by day, tag and photo, as in"
    " 2026-05-10/17_1_left.png."
)
ARCHIVE_ADVICE = "It is an archive. Unpack it, and import the folder."
MAX_GAP_S = 5.0
"""A video that begins this near the end of another continues it. Recorders split long files."""
MAX_AGE = timedelta(days=366)
"""A video that states an earlier date is probably from a recorder whose clock was never set."""
MIN_PHONE_PX = 700
"""The shorter side of 720p is just enough. Messengers reduce videos to less."""
MAX_PHONE_ASPECT = 2.5
PHONE_HINT = "For a phone's video, add --phone."
DATE_HINT = "Give the day of the walk with --date."


@dataclass(frozen=True, slots=True)
class Video:
    """A readable video file, with its metadata and checksum."""

    path: Path
    info: VideoInfo
    sha256: str

    def continues(self, previous: Video) -> bool:
        """Return whether it may be the next part of one recording, as far as the files say."""
        start = self.info.recorded_at
        earlier_start = previous.info.recorded_at
        if start is None or earlier_start is None or start == earlier_start:
            return self.info.frame_px == previous.info.frame_px
        gap_s = (start - earlier_start).total_seconds() - (previous.info.duration_s or 0.0)
        return abs(gap_s) <= MAX_GAP_S

    def start_on(self, day: date | None) -> datetime:
        """Return the recording's start time, moved to `day` if given. An undated one is at noon."""
        stated = self.info.recorded_at or datetime.combine(date.today(), time(12)).astimezone()
        return stated if day is None else stated + (day - recording_day(stated))

    def check_date(self, given: date | None) -> HoldReason | None:
        """Return why the video's recorded or given date is implausible, or None if it is fine."""
        name = self.path.name
        today = date.today()
        latest = today + timedelta(days=1)  # Time zones may differ.
        stated_at = self.info.recorded_at
        day = recording_day(self.start_on(given))
        if stated_at is None and given is None:
            text = f"{name} does not state when it was recorded. {DATE_HINT}"
            return HoldReason(HoldCode.NO_DATE, text, can_override=False)
        if day > latest:
            text = f"Its date, {day}, is in the future. Check this computer's clock. {DATE_HINT}"
            return HoldReason(HoldCode.NO_DATE, text, can_override=False)
        if stated_at is None:
            return None

        stated = recording_day(stated_at)
        other = self.info.other_time
        # A clock that was reset shows January 1 in some time zone.
        is_new_year = (stated.month, stated.day) in ((12, 31), (1, 1))
        is_credible = today - MAX_AGE <= stated <= latest and not is_new_year
        said = f"{name} states that it was recorded on {stated}"
        if given is None and not is_credible:
            return HoldReason(HoldCode.ODD_DATE, f"{said}. Was the clock set? {DATE_HINT}")
        if given is None and other is not None and other.date() != stated:
            text = f"{said}, but it may mean {other:%Y-%m-%d at %H:%M}. {DATE_HINT}"
            return HoldReason(HoldCode.ODD_DATE, text)
        is_near = abs(stated - day) <= MAX_SEASON and not is_new_year
        is_own = day in (stated, stated_at.date(), other and other.date())
        if not is_own and (is_credible or is_near):
            return HoldReason(
                HoldCode.ODD_DATE, f"{said}, not on {day}. Correct --date, or omit it."
            )
        return None


def find_files(sources: Iterable[Path], data: Path | None = None) -> list[Path]:
    """Return the files that some paths name, with those in all subfolders, in natural order.

    A path that does not exist may be a wildcard. Hidden files and the folder `data` are left out.

    Raises:
        InputError: If a path names nothing, or a folder cannot be read.
    """
    paths = []
    for source in sources:
        matches = [str(source)] if source.exists() else glob.glob(str(source), recursive=True)  # noqa: PTH207
        if not matches:
            raise InputError(f"{source} does not exist.", "Choose a video or a folder of videos.")
        source_paths = [path for match in map(Path, matches) for path in _list_files(match, data)]
        paths += sorted(
            source_paths, key=lambda path: re.sub(r"\d+", lambda m: m[0].zfill(20), str(path))
        )
    return list(dict.fromkeys(paths))


def _list_files(path: Path, data: Path | None) -> list[Path]:
    if not path.is_dir():
        return [path]
    try:
        members = [member for member in path.iterdir() if not member.name.startswith(".")]
    except OSError as error:
        raise InputError(f"Cannot read {path}: {error.strerror}.") from error
    files = []
    for member in members:
        # A link to a folder may lead in a circle.
        is_excluded = member.is_symlink() or (
            data is not None and member.resolve() == data.resolve()
        )
        if not (member.is_dir() and is_excluded):
            files += _list_files(member, data)
    return files


def name_files(paths: Sequence[Path]) -> dict[Path, str]:
    """Return each file's path from the deepest folder that holds them all."""
    try:
        top = os.path.commonpath([path.absolute().parent for path in paths])
    except ValueError:  # They are on several drives.
        return {path: str(path) for path in paths}
    return {path: path.absolute().relative_to(top).as_posix() for path in paths}


def explain_non_video(path: Path, is_named: bool) -> tuple[Outcome, str] | None:
    """Return the import outcome and reason for a file that is not a video, or else None.

    A file that the user has named is tried as a video, even if its suffix is unknown.
    """
    suffix = path.suffix.lower()
    if suffix in PHOTO_SUFFIXES:
        return Outcome.UNUSABLE, PHOTO_ADVICE
    if suffix in ARCHIVE_SUFFIXES:
        return Outcome.UNUSABLE, ARCHIVE_ADVICE
    return None if is_named or suffix in VIDEO_SUFFIXES else (Outcome.SKIPPED, "It is not a video.")


def hash_video(path: Path) -> str:
    """Return a file's SHA-256, or raise VideoError."""
    try:
        with path.open("rb") as stream:
            return file_digest(stream, "sha256").hexdigest()
    except OSError as error:
        raise VideoError(f"Cannot read {path}: {error.strerror}.", "Copy it again.") from error


def check_phone_frames(path: Path, info: VideoInfo) -> None:
    """Raise VideoError unless a video's frames are of a size that a phone makes."""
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


def check_stereo_frames(path: Path, info: VideoInfo, calibration: Path | None) -> None:
    """Raise VideoError unless a video's frames fit a calibration, or CalibrationError."""
    width, height = info.frame_px
    if calibration is None:
        remedy = "Give its file with --calibration, or run `fieldcam calibrate` first."
        raise CalibrationError(
            f"There is no calibration for {path.name}.",
            f"{PHONE_HINT} {remedy}" if width < 2 * height else remedy,
        )
    half_width, half_height = load_camera(calibration, (width // 2, height)).size_px
    if info.frame_px == (2 * half_width, half_height):
        return
    wanted = f"{2 * half_width} x {half_height}"
    picture_width, picture_height = info.picture_px
    has_stereo_shape = math.isclose(
        picture_width * half_height, 2 * half_width * picture_height, rel_tol=0.03
    )
    has_bars = picture_width < 0.97 * width or picture_height < 0.97 * height
    if picture_width and has_bars and has_stereo_shape:
        raise VideoError(
            f"{path.name} has black bars around an image that was fitted into {width} x {height}.",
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
