"""Reading of a side-by-side video, frame by frame.

A decoder can crash on a damaged file, so this module runs in a subprocess. Which frames it returns
depends only on their timestamps.
"""

import math
import os
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import cv2
import numpy as np
from pymediainfo import MediaInfo

from fieldcam._util.limits import MAX_PIXELS
from fieldcam.errors import VideoError
from fieldcam.io.images import encode_png, measure_sharpness
from fieldcam.types import ImageU8
from fieldcam.types.videos import PREVIEWS_PER_S, VideoInfo, compute_thumbnail

MAX_BURST_FRAMES = 4
MAX_BAD_PACKETS = 30
"""The decoder reports a damaged frame as it does the end of the file."""
FFMPEG_OPTIONS = "protocol_whitelist;file|format_whitelist;mov,matroska,avi,asf,mpegts"
"""Without these, a playlist that is named like a video would open other files and URLs."""
DECODER_THREADS = 2
FIRST_YEAR = 2000
"""A container without a date holds zero, which is a day of 1904 or 1970."""


class VideoReader:
    """An open video, whose times are in seconds from its first frame."""

    def __init__(self, path: Path, keeps_thumbnails: bool = False) -> None:
        """Open a video, or raise VideoError."""
        self._keeps_thumbnails = keeps_thumbnails
        self.thumbnails: list[bytes] = []
        """If they are kept, those of all frames so far, even of the frames that were skipped."""
        os.environ["OPENCV_FFMPEG_CAPTURE_OPTIONS"] = FFMPEG_OPTIONS
        options = [cv2.CAP_PROP_N_THREADS, DECODER_THREADS]
        self._video = video = cv2.VideoCapture(str(path.absolute()), cv2.CAP_FFMPEG, options)
        # A calibration describes the sensor's pixels, so a rotation flag is ignored unless the
        # frames were stored on their side.
        video.set(cv2.CAP_PROP_ORIENTATION_AUTO, 0)
        width, height = video.get(cv2.CAP_PROP_FRAME_WIDTH), video.get(cv2.CAP_PROP_FRAME_HEIGHT)
        video.set(cv2.CAP_PROP_ORIENTATION_AUTO, int(height > width))
        self._frame: tuple[float, ImageU8] | None = None
        """The last frame that was returned, in OpenCV's BGR order."""
        self._next_s = self._first_s = self._grab() if 0 < width * height <= MAX_PIXELS else None
        if self._next_s is None or (first := self._retrieve()) is None:
            raise VideoError(
                f"{path.name} is not a video that can be read, or its end is missing.",
                "Copy it again, or export it as MP4.",
            )
        self.info = VideoInfo((first.shape[1], len(first)), *_read_container(path))

    def read_preview(self, step: int) -> tuple[float, ImageU8] | None:
        """Advance to the next interval, and return its time and small (h, w, 3) RGB left image.

        The image has every `step`th pixel. Returns None at the end of the video.
        """
        while self._next_s is not None:
            frame, time_s = None if self._is_in_interval() else self._retrieve(), self._get_time_s()
            self._next_s = self._grab()
            if frame is not None:
                self._frame = time_s, frame
                left = frame[::step, : frame.shape[1] // 2 : step, ::-1]
                return time_s, np.ascontiguousarray(left)
        return None

    def read_photo(self) -> tuple[float, bytes] | None:
        """Return the time and the PNG file of the sharpest frame in the current interval.

        Returns None before the first preview.
        """
        if self._frame is None:
            return None
        burst = [self._frame]
        while self._is_in_interval() and len(burst) < MAX_BURST_FRAMES:
            if (frame := self._retrieve()) is not None:
                burst.append((self._get_time_s(), frame))
            self._next_s = self._grab()
        rows, columns = self.info.frame_px[1] // 4, self.info.frame_px[0] // 8
        center = np.s_[rows : 3 * rows, columns : 3 * columns, 1]
        time_s, sharpest = max(burst, key=lambda each: measure_sharpness(each[1][center]))
        return time_s, encode_png(sharpest[..., ::-1])

    def _is_in_interval(self) -> bool:
        """Return whether the next frame is no later than the interval of the last preview."""
        if self._frame is None or self._next_s is None:
            return False
        return _get_interval(self._get_time_s()) <= _get_interval(self._frame[0])

    def _get_time_s(self) -> float:
        assert self._next_s is not None and self._first_s is not None
        return round(self._next_s - self._first_s, 6)

    def _grab(self) -> float | None:
        """Decode the next frame and return its timestamp, or None at the end."""
        if not any(self._video.grab() for _ in range(MAX_BAD_PACKETS)):
            return None
        if self._keeps_thumbnails and (frame := self._retrieve()) is not None:
            self.thumbnails.append(compute_thumbnail(frame))
        return self._video.get(cv2.CAP_PROP_POS_MSEC) / 1000

    def _retrieve(self) -> ImageU8 | None:
        is_retrieved, frame = self._video.retrieve()
        return np.asarray(frame, np.uint8) if is_retrieved else None


def _get_interval(time_s: float) -> int:
    # Some containers round their timestamps to milliseconds.
    return math.floor((time_s + 0.002) * PREVIEWS_PER_S)


def _read_container(path: Path) -> tuple[float | None, datetime | None]:
    """Return the duration in seconds and the time of recording, as far as the file states them."""
    parsed = MediaInfo.parse(path)
    general, videos = parsed.general_tracks[0], parsed.video_tracks
    duration_s = recorded_at = None
    with suppress(TypeError, ValueError, IndexError):
        duration_s = float(videos[0].duration or general.duration) / 1000
    # Apple's own tag comes first, because it has the time zone of the orchard.
    for text in filter(None, (general.comapplequicktimecreationdate, general.encoded_date)):
        with suppress(ValueError, OverflowError, OSError):
            found = datetime.fromisoformat(str(text).split(" / ")[0].replace(" UTC", "Z"))
            found = found.astimezone() if "UTC" in str(text) or not found.tzinfo else found
            recorded_at = recorded_at or (found if found.year >= FIRST_YEAR else None)
    return duration_s, recorded_at
