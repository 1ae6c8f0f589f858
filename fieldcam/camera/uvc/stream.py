"""Streaming from a UVC camera with OpenCV. This module runs in the camera's subprocess.

A thread takes every frame from the kernel, and keeps the latest ones as they came. Only those that
a preview or a photo needs are decoded and checked, so neither waits for the camera.
"""

import errno
import math
import os
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from itertools import islice
from time import monotonic
from typing import Self

import cv2
import numpy as np

from fieldcam._util import system
from fieldcam.camera.interface import MAX_PHOTO_DELAY_S
from fieldcam.camera.uvc.devices import PREVIEW_DOWNSAMPLE, USB3_HINT, UvcDevice, to_device_error
from fieldcam.camera.uvc.mjpeg import decode_complete_jpeg
from fieldcam.camera.uvc.v4l2 import MANUAL_EXPOSURE, Control, Mode, Node, open_node
from fieldcam.errors import (
    CameraRefusedError,
    CaptureTimeoutError,
    IncompleteFrameError,
    LatePhotoError,
)
from fieldcam.storage.formats.images import measure_sharpness
from fieldcam.storage.formats.images_raw import encode_raw
from fieldcam.storage.formats.seams import has_seam
from fieldcam.types import ImageU8, Preview

BUFFERS = 4
BURST_FRAMES, BURST_S = 3, 0.1
"""A photo is chosen from this many frames, which are within this time of its moment."""
MAX_TIMESTAMP_AGE_S = 60.0
"""An older timestamp is not from the monotonic clock."""
DEFAULT_FPS = 30
"""The rate for which frames are kept if a camera lists none."""
MAX_BAD_FRAMES = 6
SEAM_CHECK_S = 1.0
"""How often a preview is checked for a seam, which takes longer than all else. Every photo is."""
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
    """A frame as the kernel delivered it, which may be damaged."""

    data: ImageU8
    """The camera's bytes, (N,) for JPEG and (H, 2 W) for YUYV. Empty if any are missing."""
    timestamp_s: float
    """When it began, on the monotonic clock."""
    number: int
    """The count of frames before it."""

    def encode(self) -> bytes:
        """Return the camera's own bytes as a file: the JPEG itself, or a PGM of the YUYV bytes."""
        return self.data.tobytes() if self.data.ndim == 1 else encode_raw(self.data)


@dataclass(frozen=True, slots=True, eq=False)
class DecodedFrame:
    """A complete frame, which may still be torn."""

    frame: Frame
    pixels: ImageU8
    """(H, W, 2) YUYV or, from a JPEG, (H, W, 3) RGB."""

    @classmethod
    def decode(cls, frame: Frame, mode: Mode) -> Self | None:
        """Decode a frame of this mode, or return None if it is incomplete."""
        if not frame.data.size:
            return None
        if mode.fourcc != "MJPG":
            return cls(frame, frame.data.reshape(mode.height_px, -1, 2))
        pixels = decode_complete_jpeg(frame.data.tobytes(), (mode.width_px, mode.height_px))
        return None if pixels is None else cls(frame, pixels)

    def is_torn(self) -> bool:
        """Return whether it has a seam, which would even look sharp."""
        return has_seam(_to_gray(self.pixels))

    def crop_center(self) -> ImageU8:
        """Return the (h, w) gray center of the first image, where the operator aims."""
        top, left = self.pixels.shape[0] // 4, self.pixels.shape[1] // 8
        return _to_gray(self.pixels[top : 3 * top, left : 3 * left])

    def measure_sharpness(self) -> float:
        """Return the sharpness of that center."""
        return measure_sharpness(self.crop_center())

    def make_preview(self, mode: Mode) -> Preview:
        """Return the small first image, in RGB."""
        step = PREVIEW_DOWNSAMPLE
        rows: cv2.typing.MatLike = self.pixels[::step, : mode.half_px[0]]
        if mode.fourcc != "MJPG":
            rows = cv2.cvtColor(rows, cv2.COLOR_YUV2RGB_YUYV)
        left = np.ascontiguousarray(rows[:, ::step], np.uint8)
        return Preview(left, step, None, mode.half_px, self.frame.timestamp_s)


def _to_gray(pixels: ImageU8) -> ImageU8:
    """Return the brightness of YUYV, or that of a JPEG at half size, which hides its blocks."""
    if pixels.shape[2] == 2:
        return np.asarray(cv2.extractChannel(pixels, 0), np.uint8)
    gray = cv2.cvtColor(pixels, cv2.COLOR_RGB2GRAY)
    return np.asarray(cv2.resize(gray, None, fx=0.5, fy=0.5), np.uint8)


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
        system.reuse_large_buffers()
        self._device = device
        self._mode = mode
        self._exposure: ExposureControl | None = None
        self._settled_number = 0
        """The number of the first frame that has the present exposure."""
        self._intact_s = -math.inf
        """The time of the last preview that was found to have no seam."""
        kept = max(math.ceil(MAX_PHOTO_DELAY_S * (mode.fps or DEFAULT_FPS)), BURST_FRAMES)
        self._frames: deque[Frame] = deque(maxlen=kept)
        self._error: Exception | None = None
        """Why no more frames will arrive."""
        self._arrived = threading.Condition()
        """Guards the frames and the error."""
        self._closing = threading.Event()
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
            reader = threading.Thread(target=self._read, daemon=True)
            reader.start()
            stack.callback(reader.join)
            stack.callback(self._closing.set)
            self.close = stack.pop_all().close

    def preview(self, after_s: float) -> Preview | None:
        """Return the newest complete frame after a `time.monotonic` time, or None.

        This waits until any frame is that new, and also adjusts the exposure.
        """
        for frame in islice(reversed(self._wait_for_frames(after_s)), BURST_FRAMES):
            if (decoded := DecodedFrame.decode(frame, self._mode)) is None:
                continue
            if frame.timestamp_s - self._intact_s > SEAM_CHECK_S:
                if decoded.is_torn():
                    continue
                self._intact_s = frame.timestamp_s
            self._adjust_exposure(decoded)
            return decoded.make_preview(self._mode)
        return None

    def select(self, at_s: float) -> Frame:
        """Return the sharpest undamaged frame around a preview's time, without waiting for any.

        Raises:
            LatePhotoError: If the frames of that time are no longer kept.
            IncompleteFrameError: If they are all damaged.
        """
        with self._arrived:
            near = [frame for frame in self._frames if abs(frame.timestamp_s - at_s) <= BURST_S]
        if not near:
            raise LatePhotoError
        near.sort(key=lambda frame: abs(frame.timestamp_s - at_s))
        complete = filter(None, (DecodedFrame.decode(frame, self._mode) for frame in near))
        while burst := list(islice(complete, BURST_FRAMES)):
            for decoded in sorted(burst, key=DecodedFrame.measure_sharpness, reverse=True):
                if not decoded.is_torn():
                    return decoded.frame
        self._intact_s = -math.inf  # The next photo must be chosen by an intact preview.
        raise self._make_damage_error(len(near))

    def capture(self, after_s: float) -> Frame:
        """Return the sharpest frame of a well-exposed burst after a `time.monotonic` time."""
        frames = self._iter_settled_frames(after_s)
        burst = [next(frames)]
        for _ in range(MAX_ADJUSTMENTS):
            if not self._adjust_exposure(burst[0]):
                break
            burst = [next(frames)]
        ends_s = burst[0].frame.timestamp_s + BURST_S
        with suppress(IncompleteFrameError):  # One good frame is enough.
            while len(burst) < BURST_FRAMES and burst[-1].frame.timestamp_s < ends_s:
                burst.append(next(frames))
        return max(burst, key=DecodedFrame.measure_sharpness).frame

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

    def _wait_for_frames(self, after_s: float) -> list[Frame]:
        """Return the kept frames that began after a time, oldest first, once there is one."""
        with self._arrived:
            while self._error is None:
                if frames := [frame for frame in self._frames if frame.timestamp_s > after_s]:
                    return frames
                self._arrived.wait()  # The reader reports a silent camera.
            raise self._error

    def _iter_settled_frames(self, after_s: float) -> Iterator[DecodedFrame]:
        """Yield the undamaged frames that began after a time and have the present exposure."""
        bad = 0
        while bad < MAX_BAD_FRAMES:
            frame = self._wait_for_frames(after_s)[0]
            after_s = frame.timestamp_s
            if frame.number < self._settled_number:
                continue
            if (decoded := DecodedFrame.decode(frame, self._mode)) is None or decoded.is_torn():
                bad += 1
            else:
                yield decoded
        raise self._make_damage_error(bad)

    def _make_damage_error(self, count: int) -> IncompleteFrameError:
        return IncompleteFrameError(
            f"{self._device.name} sent {count} incomplete or torn frames.",
            "Retake the photo. If this happens often, use a shorter cable and no hub.",
        )

    def _adjust_exposure(self, decoded: DecodedFrame) -> bool:
        """Correct the exposure by a frame's gray level, and return whether it has changed."""
        if self._exposure is None or decoded.frame.number < self._settled_number:
            return False
        try:
            has_changed = self._exposure.adjust(cv2.mean(decoded.crop_center())[0])
        except OSError as error:
            raise to_device_error(self._device.name, error) from error
        if has_changed:
            with self._arrived:  # The frame after the newest is already on its way.
                self._settled_number = self._frames[-1].number + 2 + SETTLING_FRAMES
        return has_changed

    # The remaining methods run on the reader's thread, once the stream is open.

    def _read(self) -> None:
        """Keep each frame that arrives, until the stream is closed or fails."""
        grabbed_s = deque([monotonic()], maxlen=BUFFERS + 1)
        number = 0
        try:
            while not self._closing.is_set():
                timestamp_s = self._grab()
                data = self._retrieve(timestamp_s)
                if not 0 <= monotonic() - timestamp_s < MAX_TIMESTAMP_AGE_S:
                    timestamp_s = grabbed_s[0]  # It cannot have begun before its buffer was free.
                grabbed_s.append(monotonic())
                with self._arrived:
                    self._frames.append(Frame(data, timestamp_s, number))
                    self._arrived.notify_all()
                number += 1
        except Exception as error:  # The next request raises it.
            with self._arrived:
                self._error = error
                self._arrived.notify_all()

    def _grab(self) -> float:
        """Wait for the next frame, and return the kernel's timestamp of it in seconds."""
        if not self._video.grab():
            self.check_connected()
            raise CaptureTimeoutError(
                f"{self._device.name} sends no images.", f"Plug it in again. {USB3_HINT}"
            )
        return self._video.get(cv2.CAP_PROP_POS_MSEC) / 1000

    def _retrieve(self, timestamp_s: float) -> ImageU8:
        """Return the `data` of the grabbed frame, which has this timestamp from the kernel."""
        is_jpeg = self._mode.fourcc == "MJPG"
        received = None
        if not is_jpeg and self._streaming is not None:
            with suppress(OSError):  # OpenCV completes a short YUYV frame with old bytes.
                received = self._streaming.query_frame_bytes(timestamp_s)
        is_retrieved, retrieved = self._video.retrieve()
        data: ImageU8 = np.asarray(retrieved if is_retrieved else (), np.uint8).ravel()
        if is_jpeg:
            return data
        width, height = self._mode.width_px, self._mode.height_px
        if data.size == 2 * width * height and received in (None, data.size):
            return data.reshape(height, -1)
        return np.empty(0, np.uint8)
