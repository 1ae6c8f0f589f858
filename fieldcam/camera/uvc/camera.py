"""The camera interface for a UVC side-by-side camera, whose stream runs in a subprocess."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime, timedelta
from time import monotonic
from typing import TYPE_CHECKING, Self

from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.camera.interface import StreamStatus
from fieldcam.camera.uvc.devices import UvcDevice
from fieldcam.camera.uvc.v4l2 import Mode
from fieldcam.errors import (
    CameraUnresponsiveError,
    CaptureTimeoutError,
    DeviceError,
)
from fieldcam.types import Calibration, PixelFormat, Preview, SideBySideFrame

if TYPE_CHECKING:
    from fieldcam.camera.uvc.stream import Stream

OPEN_TIMEOUT_S = 30.0
"""Opening includes loading OpenCV, while the analysis process loads its networks."""
CLOSE_TIMEOUT_S = 2.0
MIN_TIMEOUT_S = 5.0
"""The stream notices a silent camera sooner than this, and can then tell why it is silent."""
log = logging.getLogger(__name__)


class UvcCamera:
    """An open side-by-side camera. The thread that opens it must outlive it."""

    calibration: Calibration | None = None

    def __init__(self, device: UvcDevice, mode: Mode, max_exposure_us: float) -> None:
        """Start streaming in this mode, or raise DeviceError."""
        self.device = device
        self.mode = mode
        self.serials = device.serial, device.serial
        self.notes = tuple(filter(None, [device.format_warning(mode)]))
        self._process = FunctionProcess()
        self._captures = 0
        self._previewed_s = 0.0
        self._logged_error = ""
        log.info("opening %s %s as %s", device.name, device.serial, mode.label)
        try:
            self._call(OPEN_TIMEOUT_S, _open, device, mode, max_exposure_us)
        except BaseException:
            self._process.close()
            raise

    def capture(self, deadline_s: float, at_s: float | None = None) -> SideBySideFrame:
        """Return the sharpest frame around `at_s`, or else of a short burst that starts now."""
        content, timestamp_s = self._call(deadline_s, _capture, at_s)
        self._captures += 1
        return self._make_frame(content, timestamp_s)

    def preview(self, deadline_s: float) -> Preview:
        """Return the newest frame that was not returned yet."""
        preview = self._call(deadline_s, _preview, self._previewed_s)
        self._previewed_s = preview.time_s
        return preview

    def allow_seams(self) -> None:
        """Keep frames that look torn, because the scene itself has such an edge along a row."""
        self._call(MIN_TIMEOUT_S, _allow_seams)

    def read_status(self) -> StreamStatus:
        """Return the counts of frames, and the camera's controls."""
        return self._call(MIN_TIMEOUT_S, _read_status)

    def check_connected(self) -> None:
        """Raise CameraUnpluggedError if the camera was unplugged, even if it is back."""
        self._call(MIN_TIMEOUT_S, _check_connected)

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Do nothing, because these cameras have no shutter button."""

    def close(self) -> None:
        """Restore the camera's settings if it still responds, and end the subprocess."""
        with suppress(DeviceError, SubprocessExitedError, TimeoutError):
            log.info("closed: %s", self._process.call(_close, timeout_s=CLOSE_TIMEOUT_S))
        self._process.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _make_frame(self, content: bytes, timestamp_s: float) -> SideBySideFrame:
        is_jpeg = self.mode.fourcc == "MJPG"
        return SideBySideFrame(
            content,
            ".jpg" if is_jpeg else ".pgm",
            PixelFormat.RGB8_SIDE_BY_SIDE if is_jpeg else PixelFormat.YUYV_SIDE_BY_SIDE,
            taken_at=datetime.now().astimezone() - timedelta(seconds=monotonic() - timestamp_s),
            timestamp_ns=round(timestamp_s * 1e9),
            serial=self.device.serial,
            trigger_ordinal=self._captures,
        )

    def _call[*Arguments, Result](
        self, timeout_s: float, function: Callable[[*Arguments], Result], *arguments: *Arguments
    ) -> Result:
        name = self.device.name
        try:
            return self._process.call(function, *arguments, timeout_s=max(timeout_s, MIN_TIMEOUT_S))
        except DeviceError as error:
            if error.message != self._logged_error:
                log.info("%s: %s", type(error).__name__, error.message)
            self._logged_error = error.message
            raise
        except TimeoutError as error:
            raise CaptureTimeoutError(f"{name} does not respond.", "Plug it in again.") from error
        except SubprocessExitedError as error:
            raise CameraUnresponsiveError(
                f"The driver of {name} stopped ({error}).", "Plug the camera in again."
            ) from error


# The remaining code runs in the subprocess.

_streams: list[Stream] = []
"""The subprocess's one stream."""


def _open(device: UvcDevice, mode: Mode, max_exposure_us: float) -> None:
    from fieldcam.camera.uvc.stream import Stream

    _streams[:] = [Stream(device, mode, max_exposure_us)]


def _capture(at_s: float | None) -> tuple[bytes, float]:
    frame = _streams[0].capture(monotonic()) if at_s is None else _streams[0].select(at_s)
    return frame.encode(), frame.timestamp_s


def _preview(after_s: float) -> Preview:
    return _streams[0].preview(after_s)


def _allow_seams() -> None:
    _streams[0].checker.allows_seams = True


def _read_status() -> StreamStatus:
    return _streams[0].read_status()


def _check_connected() -> None:
    _streams[0].check_connected()


def _close() -> StreamStatus:
    stream = _streams.pop()
    stream.close()
    return stream.summarize()
