"""Streaming from a UVC camera with OpenCV. This module runs in the camera's subprocess.

The camera streams all the time. While nobody reads, the kernel keeps the oldest frames and drops
newer ones, so the first frames after a pause show the previous cluster and must be discarded.
"""

import errno
import math
import os
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from time import monotonic

import cv2
import numpy as np

from fieldcam.camera.uvc.devices import PREVIEW_DOWNSAMPLE, USB3_HINT, UvcDevice, to_device_error
from fieldcam.camera.uvc.mjpeg import decode_complete_jpeg
from fieldcam.camera.uvc.v4l2 import MANUAL_EXPOSURE, Control, Mode, Node, open_node
from fieldcam.errors import (
    CameraRefusedError,
    CaptureTimeoutError,
    IncompleteFrameError,
)
from fieldcam.storage.formats.images import measure_sharpness
from fieldcam.storage.formats.images_raw import encode_raw
from fieldcam.storage.formats.seams import has_seam
from fieldcam.types import ImageU8

BUFFERS = 4
BURST_FRAMES, BURST_S = 3, 0.06
"""A burst ends after this many frames, or with the first that is this much later than the first."""
MAX_BAD_FRAMES = 6
FRAME_TIMEOUT_S = 3
TARGET_LEVEL, LEVEL_TOLERANCE = 110.0, 1.35
"""The mean gray level of the image center, and the factor by which it may be off."""
GAMMA = 2.2
MAX_EXPOSURE_STEP, MAX_ADJUSTMENTS = 8.0, 3
GAIN_STOPS = 5
"""UVC gives gain no unit. Its whole range is taken to double the brightness this many times."""
SETTLING_FRAMES = 3
"""The number of frames that a sensor needs to apply a new exposure."""
EXPOSURE_UNIT_US = 100


@dataclass(frozen=True, slots=True, eq=False)
class Frame:
    """A complete frame."""

    data: ImageU8
    """The camera's bytes, (N,) for JPEG and (H, 2 W) for YUYV."""
    timestamp_s: float
    center: ImageU8
    """The (h, w) gray center of the first image, where the operator aims."""

    def encode(self) -> bytes:
        """Return the camera's own bytes as a file: the JPEG itself, or a PGM of the YUYV bytes."""
        return self.data.tobytes() if self.data.ndim == 1 else encode_raw(self.data)


class ExposureControl:
    """Automatic exposure with a limit on the exposure time, which UVC's own does not have."""

    def __init__(self, node: Node, limit_us: float) -> None:
        """Switch to manual exposure, or raise OSError if the camera does not allow that."""
        times, self._gains = map(node.query_control, (Control.EXPOSURE, Control.GAIN))
        modes = node.query_control(Control.EXPOSURE_MODE)
        if times is None or modes is None:
            raise OSError(errno.EINVAL, "The camera has no exposure control.")
        self._node = node
        self._default_mode = modes.default
        self._shortest = max(times.minimum, 1)
        self._longest = max(self._shortest, min(times.maximum, limit_us // EXPOSURE_UNIT_US))
        self._light = self._longest / 2
        """The exposure time that would be needed without gain, in the control's units."""
        node.set_control(Control.EXPOSURE_MODE, MANUAL_EXPOSURE)
        try:
            self._apply()
        except OSError:
            self.restore()
            raise

    def adjust(self, level: float) -> bool:
        """Correct the exposure of a frame with this mean gray level; return whether it changed."""
        ratio = TARGET_LEVEL / max(level, 1.0)
        if 1 / LEVEL_TOLERANCE < ratio < LEVEL_TOLERANCE:
            return False
        step = min(max(ratio**GAMMA, 1 / MAX_EXPOSURE_STEP), MAX_EXPOSURE_STEP)
        most = self._longest * (1 if self._gains is None else 2**GAIN_STOPS)
        before = self._light
        self._light = min(max(self._light * step, self._shortest), most)
        if self._light != before:
            self._apply()
        return self._light != before

    def restore(self) -> None:
        """Give the camera back its defaults, because other programs would inherit the settings."""
        with suppress(OSError):
            if self._gains is not None:
                self._node.set_control(Control.GAIN, self._gains.default)
            self._node.set_control(Control.EXPOSURE_MODE, self._default_mode)

    def _apply(self) -> None:
        self._node.set_control(Control.EXPOSURE, round(min(self._light, self._longest)))
        if (gains := self._gains) is not None:
            fraction = math.log2(max(self._light / self._longest, 1)) / GAIN_STOPS
            gain = gains.minimum + fraction * (gains.maximum - gains.minimum)
            self._node.set_control(Control.GAIN, round(gain))


class Stream:
    """A streaming camera. Its methods raise DeviceError."""

    def __init__(self, device: UvcDevice, mode: Mode, max_exposure_us: float) -> None:
        os.environ["OPENCV_VIDEOIO_V4L_SELECT_TIMEOUT"] = str(FRAME_TIMEOUT_S)
        cv2.setNumThreads(1)  # The analysis needs the cores.
        self._device = device
        self._mode = mode
        self._exposure: ExposureControl | None = None
        with ExitStack() as stack:
            try:
                self._node = stack.enter_context(open_node(device.node))
                if self._node.is_busy():  # OpenCV would only report that it failed.
                    raise OSError(errno.EBUSY, os.strerror(errno.EBUSY))
            except OSError as error:
                raise to_device_error(device.name, error) from error
            self._video = cv2.VideoCapture(device.node, cv2.CAP_V4L2)
            stack.callback(self._video.release)
            self._set_mode()
            with suppress(OSError):
                self._exposure = ExposureControl(self._node, max_exposure_us)
                stack.callback(self._exposure.restore)
            self._grab()
            self._streaming = self._node.find_other_handle()
            self.close = stack.pop_all().close

    def capture(self, after_s: float) -> Frame:
        """Return the sharpest frame of a burst that began after a `time.monotonic` time."""
        frames = self._iter_frames(after_s)
        burst = [next(frames)]
        for _ in range(MAX_ADJUSTMENTS):
            if not self._adjust_exposure(burst[0]):
                break
            for _ in range(SETTLING_FRAMES):
                self._grab()
            burst = [next(frames)]
        with suppress(IncompleteFrameError):  # One good frame is enough.
            while (
                len(burst) < BURST_FRAMES and burst[-1].timestamp_s < burst[0].timestamp_s + BURST_S
            ):
                burst.append(next(frames))
        return max(burst, key=lambda frame: measure_sharpness(frame.center))

    def preview(self, after_s: float) -> ImageU8:
        """Return the small first image, in RGB, of a frame that began after that time.

        This also adjusts the exposure.
        """
        frame = next(self._iter_frames(after_s))
        self._adjust_exposure(frame)
        width = self._mode.half_px[0]
        step = PREVIEW_DOWNSAMPLE
        if frame.data.ndim == 1:
            image = np.asarray(cv2.imdecode(frame.data, cv2.IMREAD_COLOR_RGB))[::step, :width]
        else:
            rows = frame.data[::step, : 2 * width].reshape(-1, width, 2)
            image = cv2.cvtColor(rows, cv2.COLOR_YUV2RGB_YUYV)
        return np.ascontiguousarray(image[:, ::step], np.uint8)

    def check_connected(self) -> None:
        """Raise if the camera is gone. OpenCV does not notice that, nor report why it fails."""
        try:
            self._node.is_video_capture()
        except OSError as error:
            raise to_device_error(self._device.name, error) from error

    def _set_mode(self) -> None:
        """Set the mode and read it back, because a driver silently picks the nearest one."""
        mode = self._mode
        video = self._video
        if not video.isOpened():
            self.check_connected()
            raise CameraRefusedError(f"Cannot open {self._device.name}.", "Plug it in again.")
        wanted = {
            cv2.CAP_PROP_FOURCC: int.from_bytes(mode.fourcc.encode(), "little"),
            cv2.CAP_PROP_FRAME_WIDTH: mode.width_px,
            cv2.CAP_PROP_FRAME_HEIGHT: mode.height_px,
        }
        for name, value in wanted.items():
            video.set(name, value)
        if mode.fps is not None:
            video.set(cv2.CAP_PROP_FPS, round(mode.fps))
        video.set(cv2.CAP_PROP_BUFFERSIZE, BUFFERS)
        video.set(cv2.CAP_PROP_CONVERT_RGB, 0)
        code, width, height = actual = [round(video.get(name)) for name in wanted]
        if actual != list(wanted.values()):
            fourcc = max(code, 0).to_bytes(4, "little").decode("ascii", "replace")
            chosen = Mode(fourcc, width, height, None)
            message = f"{self._device.name} refused {mode.label} and chose {chosen.label}."
            self.check_connected()
            raise CameraRefusedError(message, USB3_HINT)

    def _iter_frames(self, after_s: float) -> Iterator[Frame]:
        """Yield the complete frames that began after a `time.monotonic` time."""
        # Once the queue has been emptied, frames are new even if their timestamps are useless.
        for _ in range(BUFFERS + 1):
            if after_s <= (timestamp_s := self._grab()) <= monotonic():
                break
        else:
            timestamp_s = self._grab()
        bad = 0
        while bad < MAX_BAD_FRAMES:
            is_valid = after_s <= timestamp_s <= monotonic()
            if (frame := self._retrieve(timestamp_s if is_valid else monotonic())) is None:
                bad += 1
            else:
                yield frame
            timestamp_s = self._grab()
        raise IncompleteFrameError(
            f"{self._device.name} sent {bad} incomplete or torn frames.",
            "Retake the photo. If this happens often, use a shorter cable and no hub.",
        )

    def _grab(self) -> float:
        """Wait for the next frame, and return the kernel's timestamp of it in seconds."""
        if not self._video.grab():
            self.check_connected()
            raise CaptureTimeoutError(
                f"{self._device.name} sends no images.", f"Plug it in again. {USB3_HINT}"
            )
        return self._video.get(cv2.CAP_PROP_POS_MSEC) / 1000

    def _retrieve(self, timestamp_s: float) -> Frame | None:
        """Return the grabbed frame, or None if it is incomplete or torn."""
        width, height = self._mode.width_px, self._mode.height_px
        received = self._count_received_bytes()
        is_retrieved, retrieved = self._video.retrieve()
        if not is_retrieved:
            return None
        data: ImageU8 = np.asarray(retrieved, np.uint8).ravel()
        if self._mode.fourcc == "MJPG":
            gray = decode_complete_jpeg(data.tobytes(), (width, height))
        elif data.size == 2 * width * height and received in (None, data.size):
            data = data.reshape(height, -1)
            gray = data[:, ::2]
        else:
            gray = None
        if gray is None or has_seam(gray):  # A seam would even look sharp.
            return None
        rows, columns = gray.shape[0] // 4, gray.shape[1] // 8
        center = np.ascontiguousarray(gray[rows : 3 * rows, columns : 3 * columns])
        return Frame(data, timestamp_s, center)

    def _count_received_bytes(self) -> int | None:
        """Ask the kernel, because OpenCV completes a short YUYV frame with old bytes."""
        with suppress(OSError):
            if self._streaming is not None:
                timestamp_s = self._video.get(cv2.CAP_PROP_POS_MSEC) / 1000
                return self._streaming.query_frame_bytes(timestamp_s)
        return None

    def _adjust_exposure(self, frame: Frame) -> bool:
        try:
            return self._exposure is not None and self._exposure.adjust(cv2.mean(frame.center)[0])
        except OSError as error:
            raise to_device_error(self._device.name, error) from error
