"""The camera interface for a video, which is decoded in a subprocess.

The video advances only when a preview is asked for. A slow computer therefore plays it more slowly,
but sees the same frames.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Self

from fieldcam._util import system
from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.errors import IncompleteFrameError, VideoError
from fieldcam.types import Calibration, ImageU8, PixelFormat, Preview, SideBySideFrame
from fieldcam.types.videos import VideoInfo

if TYPE_CHECKING:
    from fieldcam.formats.video import VideoReader

PREVIEW_STEP = 2
TIMEOUT_S = 60.0
MEMORY_BYTES = 3 << 30
CRASHES = SubprocessExitedError, TimeoutError, MemoryError
MAX_LAG_S, MAX_WAIT_S = 0.5, 0.5
"""Playback catches up on no more than this delay, and sits out no longer a gap in the video."""
HELD_FRAME_S = 0.25
"""The time between previews while the video is held, which leaves the cores to the analysis."""
IDLE_S = 0.1
"""The time between previews while the video is paused or has ended."""


@dataclass(slots=True)
class Playback:
    """The controls of a video that plays into a walk. Any thread may pause it."""

    on_end: Callable[[], object] = lambda: None
    """Is called for each preview after the last frame."""
    is_paused: bool = False
    is_real_time: bool = True
    held_until_s: float = -float("inf")
    """The time on the monotonic clock until which the video stands still, as in a pause."""

    @property
    def is_still(self) -> bool:
        """Whether it is paused or held."""
        return self.is_paused or time.monotonic() < self.held_until_s


class RecordedCamera:
    """An open video. The thread that opens it must outlive it."""

    calibration: Calibration | None = None
    notes: tuple[str, ...] = ()
    serials = "", ""

    def __init__(
        self,
        path: Path,
        started_at: datetime,
        playback: Playback | None = None,
        simulated: bool = False,
    ) -> None:
        """Open a side-by-side video whose first frame was taken at `started_at`.

        Without `playback`, previews come as fast as they are asked for, also after the end.

        Raises:
            VideoError: If the file cannot be read. Every other method raises it too if the decoder
                crashes.
        """
        if not path.is_file():
            raise VideoError(f"{path} is not a file.", "Give the path of a video.")
        self._path = path
        self._started_at = started_at
        self._simulated = simulated
        self._playback = playback
        self._photos = 0
        self._last: Preview | None = None
        self._origin_s = -float("inf")
        """The time on the monotonic clock at which the video would have begun."""
        self._process = FunctionProcess()
        try:
            self.info = self._call(_open, path)
        except BaseException:
            self.close()
            raise

    @property
    def time_s(self) -> float:
        """The time of the last preview, from the start of the video."""
        return 0.0 if self._last is None else self._last.time_s

    def preview(self, deadline_s: float) -> Preview | None:
        """Return the next frame to look at, or None at the end.

        A playback repeats its last frame instead, as in a pause, because a walk takes missing
        frames for a fault of the camera.
        """
        playback = self._playback
        if playback is not None and playback.is_still and self._last is not None:
            time.sleep(IDLE_S if playback.is_paused else HELD_FRAME_S)
            return self._last
        width, height = self.info.frame_px
        if (found := self.read_frame()) is None:
            if playback is None:
                return None
            playback.on_end()
            time.sleep(IDLE_S)
            return self._last
        time_s, left = found
        if playback is not None and playback.is_real_time:
            due_s = time.monotonic() - time_s
            if not -MAX_WAIT_S < due_s - self._origin_s < MAX_LAG_S:
                self._origin_s = due_s
            time.sleep(max(self._origin_s - due_s, 0.0))
        self._last = Preview(left, PREVIEW_STEP, None, (width // 2, height), time_s)
        return self._last

    def read_frame(self) -> tuple[float, ImageU8] | None:
        """Decode the next preview, and return its time and (h, w, 3) image, or None at the end."""
        return self._call(_read_preview, PREVIEW_STEP)

    def rewind(self) -> None:
        """Go back to the beginning."""
        self._call(_open, self._path)

    def capture(self, deadline_s: float, at_s: float | None = None) -> SideBySideFrame:
        """Return the sharpest of the frames from the last preview to the next, as a file."""
        if (found := self._call(_read_photo)) is None:
            raise IncompleteFrameError("The video has not started yet.")
        self._photos += 1
        return SideBySideFrame(
            found[1],
            ".jpg",
            PixelFormat.RGB8_SIDE_BY_SIDE,
            taken_at=self._started_at + timedelta(seconds=found[0]),
            timestamp_ns=round(found[0] * 1e9),
            serial="",
            trigger_ordinal=self._photos,
            simulated=self._simulated,
        )

    def is_damaged(self) -> bool:
        """Return whether a part of what has been played could not be decoded."""
        return self._call(_is_damaged)

    def check_connected(self) -> None:
        """Do nothing, because a video has no cable."""

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Do nothing, because a video has no shutter button."""

    def close(self) -> None:
        """End the subprocess."""
        self._process.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call[*Arguments, Result](
        self, function: Callable[[*Arguments], Result], *arguments: *Arguments
    ) -> Result:
        try:
            return self._process.call(function, *arguments, timeout_s=TIMEOUT_S)
        except CRASHES as error:
            raise explain_crash(self._path, self.time_s) from error


def explain_crash(path: Path, time_s: float) -> VideoError:
    """Return the error for a decoder that has crashed or hung at some time of a video."""
    return VideoError(
        f"The decoder failed on {path.name}, {time_s:.0f} s into the video.",
        "The file is probably damaged. Copy it again, or export it as MP4.",
    )


# The remaining code runs in the subprocess.

_readers: list[VideoReader] = []
"""The subprocess's one video."""


def _open(path: Path) -> VideoInfo:
    system.limit_resources(MEMORY_BYTES)
    system.reuse_large_buffers()
    from fieldcam.formats.video import VideoReader

    _readers[:] = [VideoReader(path)]
    return _readers[0].info


def _read_preview(step: int) -> tuple[float, ImageU8] | None:
    return _readers[0].read_preview(step)


def _is_damaged() -> bool:
    return _readers[0].is_damaged


def _read_photo() -> tuple[float, bytes] | None:
    return _readers[0].read_photo()
