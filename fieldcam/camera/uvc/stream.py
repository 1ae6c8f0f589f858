"""Streaming from a UVC camera. This module runs in the camera's subprocess.

A thread takes every frame from the kernel, and keeps the latest ones as they came. Only those that
a preview or a photo needs are decoded and checked, so neither waits for the camera.
"""

import errno
import math
import threading
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import islice
from time import monotonic

import cv2
import numpy as np

from fieldcam._util import system
from fieldcam.camera.interface import MAX_PHOTO_DELAY_S, StreamStatus
from fieldcam.camera.uvc.devices import PREVIEW_DOWNSAMPLE, USB3_HINT, UvcDevice, to_device_error
from fieldcam.camera.uvc.v4l2 import MANUAL_EXPOSURE, Buffer, Control, Mode, Node, open_node
from fieldcam.errors import (
    CameraRefusedError,
    CaptureTimeoutError,
    DeviceError,
    IncompleteFrameError,
    LatePhotoError,
)
from fieldcam.formats.images import measure_sharpness
from fieldcam.formats.images_raw import encode_raw
from fieldcam.formats.jpeg import decode_complete_jpeg
from fieldcam.formats.seams import has_seam
from fieldcam.formats.yuyv import has_zero_fill, is_shifted
from fieldcam.types import ImageU8, Preview

BUFFERS = 4
BURST_FRAMES, BURST_S = 3, 0.1
"""A photo is chosen from this many frames, which are within this time of its moment."""
MAX_TIMESTAMP_AGE_S = 60.0
"""An older timestamp is not from the monotonic clock."""
DEFAULT_FPS = 30
"""The rate for which frames are kept if a camera lists none."""
MAX_BAD_FRAMES = 6
CONTENT_CHECK_S = 1.0
"""How often a preview gets the slow check for shifts and tears. Every photo gets it."""
SUSPECT_S = 3.0
"""For this long after that check has refused a frame, every preview gets it too."""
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


class Damage(StrEnum):
    """Why a frame is refused."""

    FLAGGED = "marked as corrupt by the kernel"
    INCOMPLETE = "incomplete"
    ZERO_FILL = "partly filled with zeros"
    SHIFTED = "shifted by lost bytes"
    TORN = "torn"


@dataclass(frozen=True, slots=True, eq=False)
class Frame:
    """A frame as the kernel delivered it, which may be damaged."""

    buffer: Buffer
    mode: Mode
    timestamp_s: float
    """When it began, on the monotonic clock."""
    controls_s: float
    """The latest time at which a change of the exposure would have affected this frame."""

    def decode(self) -> ImageU8 | None:
        """Return (H, W, 2) YUYV or, from a JPEG, (H, W, 3) RGB; or None if it is incomplete."""
        content = self.buffer.content
        width, height = self.mode.width_px, self.mode.height_px
        if self.mode.fourcc == "MJPG":
            image = decode_complete_jpeg(content)
            return image if image is not None and image.shape[:2] == (height, width) else None
        if len(content) != 2 * width * height:
            return None
        return np.frombuffer(content, np.uint8).reshape(height, width, 2)

    def encode(self) -> bytes:
        """Return the camera's own bytes as a file: the JPEG itself, or a PGM of the YUYV bytes."""
        content = self.buffer.content
        if self.mode.fourcc == "MJPG":
            return content
        return encode_raw(np.frombuffer(content, np.uint8).reshape(self.mode.height_px, -1))


@dataclass(frozen=True, slots=True, eq=False)
class DecodedFrame:
    """A frame of the right length, whose content may still be damaged."""

    frame: Frame
    pixels: ImageU8
    """As from `Frame.decode`."""

    def crop_center(self) -> ImageU8:
        """Return the (h, w) gray center of the first image, where the operator aims."""
        top, left = self.pixels.shape[0] // 4, self.pixels.shape[1] // 8
        return _to_gray(self.pixels[top : 3 * top, left : 3 * left])

    def measure_sharpness(self) -> float:
        """Return the sharpness of that center."""
        return measure_sharpness(self.crop_center())

    def make_preview(self) -> Preview:
        """Return the small first image, in RGB."""
        mode = self.frame.mode
        step = PREVIEW_DOWNSAMPLE
        rows: cv2.typing.MatLike = self.pixels[::step, : mode.half_px[0]]
        if mode.fourcc != "MJPG":
            rows = cv2.cvtColor(rows, cv2.COLOR_YUV2RGB_YUYV)
        # NumPy would take four times as long to copy every third pixel.
        columns = cv2.resize(rows, None, fx=1 / step, fy=1, interpolation=cv2.INTER_NEAREST)
        left = np.asarray(columns, np.uint8)
        return Preview(left, step, None, mode.half_px, self.frame.timestamp_s)


def _to_gray(pixels: ImageU8) -> ImageU8:
    """Return the brightness of YUYV, or that of a JPEG at half size, which hides its blocks."""
    if pixels.shape[2] == 2:
        return np.asarray(cv2.extractChannel(pixels, 0), np.uint8)
    gray = cv2.cvtColor(pixels, cv2.COLOR_RGB2GRAY)
    return np.asarray(cv2.resize(gray, None, fx=0.5, fy=0.5), np.uint8)


class FrameChecker:
    """The checks for damage, with a count of what they have refused."""

    def __init__(self) -> None:
        self.allows_seams = False
        self.checked = 0
        self.refused = Counter[Damage]()
        self.last_refusal: tuple[Frame, Damage] | None = None
        self._intact_s = -math.inf
        self._damaged_s = -math.inf
        """The times of the last frames whose content passed and failed its check."""

    def decode(self, frame: Frame) -> DecodedFrame | None:
        """Decode a frame, or refuse it if it has not arrived whole."""
        self.checked += 1
        if frame.buffer.has_error:
            self._refuse(frame, Damage.FLAGGED)
        elif (pixels := frame.decode()) is None:
            self._refuse(frame, Damage.INCOMPLETE)
        elif frame.mode.fourcc == "YUYV" and has_zero_fill(pixels):
            self._refuse(frame, Damage.ZERO_FILL)
        else:
            return DecodedFrame(frame, pixels)
        return None

    def is_content_due(self, frame: Frame) -> bool:
        """Return whether a preview needs `check_content`."""
        is_suspect = frame.timestamp_s - self._damaged_s < SUSPECT_S
        return is_suspect or frame.timestamp_s - self._intact_s > CONTENT_CHECK_S

    def check_content(self, decoded: DecodedFrame) -> bool:
        """Return whether all parts of a frame are in their places, and otherwise refuse it."""
        if decoded.frame.mode.fourcc == "YUYV" and is_shifted(decoded.pixels):
            self._refuse(decoded.frame, Damage.SHIFTED)
        elif not self.allows_seams and has_seam(_to_gray(decoded.pixels)):
            self._refuse(decoded.frame, Damage.TORN)
        else:
            self._intact_s = decoded.frame.timestamp_s
            return True
        self._damaged_s = decoded.frame.timestamp_s
        return False

    def make_error(self, camera_name: str) -> IncompleteFrameError:
        """Explain the last refusal."""
        assert self.last_refusal is not None
        _, damage = self.last_refusal
        return IncompleteFrameError(
            f"{camera_name} sends frames that are {damage}.",
            "If this happens often, use a shorter cable and no hub, and run `fieldcam doctor`.",
        )

    def _refuse(self, frame: Frame, damage: Damage) -> None:
        self.refused[damage] += 1
        self.last_refusal = frame, damage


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
        self.changed_s = -math.inf
        """When the controls were last written, on the monotonic clock."""
        self.refusals = 0
        """The number of corrections that the camera did not accept."""
        node.set_control(Control.EXPOSURE_MODE, MANUAL_EXPOSURE)
        try:
            self._apply()
        except OSError:
            self.restore()
            raise

    def adjust(self, level: float) -> bool:
        """Correct the exposure of a frame of this mean gray level; return whether it needed it."""
        ratio = TARGET_LEVEL / max(level, 1.0)
        if 1 / LEVEL_TOLERANCE < ratio < LEVEL_TOLERANCE:
            return False
        step = min(max(ratio**GAMMA, 1 / MAX_EXPOSURE_STEP), MAX_EXPOSURE_STEP)
        most = self._longest * (1 if self._gains is None else 2**GAIN_STOPS)
        before = self._light
        self._light = min(max(self._light * step, self._shortest), most)
        if self._light == before:
            return False
        try:
            self._apply()
        except OSError:  # The next frame tries again. The stream notices a camera that is gone.
            self._light = before
            self.refusals += 1
        return True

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
        self.changed_s = monotonic()


class Stream:
    """A streaming camera. Its methods raise DeviceError."""

    def __init__(self, device: UvcDevice, mode: Mode, max_exposure_us: float) -> None:
        cv2.setNumThreads(1)  # The analysis needs the cores.
        system.reuse_large_buffers()
        self._device = device
        self._mode = mode
        self._exposure: ExposureControl | None = None
        self.checker = FrameChecker()
        kept = max(math.ceil(MAX_PHOTO_DELAY_S * (mode.fps or DEFAULT_FPS)), BURST_FRAMES)
        self._frames: deque[Frame] = deque(maxlen=kept)
        self._delivered = 0
        self._error: Exception | None = None
        """Why no more frames will arrive."""
        self._arrived = threading.Condition()
        """Guards the frames and the error."""
        self._closing = threading.Event()
        with ExitStack() as stack:
            try:
                self._node = stack.enter_context(open_node(device.node))
                self._video = stack.enter_context(open_node(device.node))
                """The reader's own handle, so that it never delays a control."""
                self._set_mode()
                stack.enter_context(self._video.stream(BUFFERS))
                with suppress(OSError):
                    self._exposure = ExposureControl(self._node, max_exposure_us)
                    stack.callback(self._exposure.restore)
                self._video.read_buffer(FRAME_TIMEOUT_S)
            except OSError as error:
                raise self._explain(error) from error
            reader = threading.Thread(target=self._read, daemon=True)
            reader.start()
            stack.callback(reader.join)
            stack.callback(self._closing.set)
            self.close = stack.pop_all().close

    def preview(self, after_s: float) -> Preview:
        """Return the newest complete frame after a `time.monotonic` time.

        This waits until any frame is that new, and also adjusts the exposure.

        Raises:
            IncompleteFrameError: If the newest few are all damaged.
        """
        for frame in islice(reversed(self._wait_for_frames(after_s)), BURST_FRAMES):
            if (decoded := self.checker.decode(frame)) is None:
                continue
            if self.checker.is_content_due(frame) and not self.checker.check_content(decoded):
                continue
            self._adjust_exposure(decoded)
            return decoded.make_preview()
        raise self.checker.make_error(self._device.name)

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
        complete = filter(None, map(self.checker.decode, near))
        while burst := list(islice(complete, BURST_FRAMES)):
            for decoded in sorted(burst, key=DecodedFrame.measure_sharpness, reverse=True):
                if self.checker.check_content(decoded):
                    return decoded.frame
        raise self.checker.make_error(self._device.name)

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
        """Raise if the camera is gone."""
        try:
            self._node.is_video_capture()
        except OSError as error:
            raise to_device_error(self._device.name, error) from error

    def read_status(self) -> StreamStatus:
        """Return the counts of frames since the start, and the camera's controls."""
        status = self.summarize()
        details = dict(status.details)
        for control in Control:
            if (limits := self._node.query_control(control)) is not None:
                with suppress(OSError):
                    details[control.name.lower()] = (
                        f"{self._node.read_control(control)} ({limits.minimum} to"
                        f" {limits.maximum}, default {limits.default})"
                    )
        return replace(status, details=details)

    def summarize(self) -> StreamStatus:
        """Return the part of the status that needs no answer from the camera."""
        details = {"mode": self._mode.label, "exposure control": "the camera's own"}
        if self._exposure is not None:
            details["exposure control"] = f"fieldcam's, {self._exposure.refusals} writes refused"
        with self._arrived:
            if lengths := [len(frame.buffer.content) for frame in self._frames]:
                details["frame length"] = f"{min(lengths)} to {max(lengths)} bytes"
        checker = self.checker
        refused = {damage.value: count for damage, count in checker.refused.items()}
        content = b"" if checker.last_refusal is None else checker.last_refusal[0].buffer.content
        return StreamStatus(self._delivered, checker.checked, refused, details, content)

    def _set_mode(self) -> None:
        mode = self._mode
        if (chosen := self._video.set_mode(mode)) != replace(mode, fps=None):
            message = f"{self._device.name} refused {mode.label} and chose {chosen.label}."
            raise CameraRefusedError(message, USB3_HINT)

    def _explain(self, error: OSError) -> DeviceError:
        if not isinstance(error, TimeoutError):
            return to_device_error(self._device.name, error)
        # Old kernels drop damaged frames, so this is also what a bad cable looks like.
        return CaptureTimeoutError(
            f"{self._device.name} sends no images.",
            "Plug it in again, with a short cable and no hub.",
        )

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
            if not self._is_settled(frame):
                continue
            decoded = self.checker.decode(frame)
            if decoded is not None and self.checker.check_content(decoded):
                yield decoded
            else:
                bad += 1
        raise self.checker.make_error(self._device.name)

    def _is_settled(self, frame: Frame) -> bool:
        return self._exposure is None or frame.controls_s > self._exposure.changed_s

    def _adjust_exposure(self, decoded: DecodedFrame) -> bool:
        """Correct the exposure by a frame's gray level, and return whether that was needed."""
        if self._exposure is None or not self._is_settled(decoded.frame):
            return False
        return self._exposure.adjust(cv2.mean(decoded.crop_center())[0])

    def _read(self) -> None:
        """Keep each frame that arrives, on the reader's thread, until the stream ends or fails."""
        read_s = deque([monotonic()], maxlen=BUFFERS + 1)
        began_s = deque([-math.inf], maxlen=SETTLING_FRAMES + 1)
        try:
            while not self._closing.is_set():
                buffer = self._video.read_buffer(FRAME_TIMEOUT_S)
                timestamp_s = buffer.timestamp_s
                if not 0 <= monotonic() - timestamp_s < MAX_TIMESTAMP_AGE_S:
                    timestamp_s = read_s[0]  # It cannot have begun before its buffer was free.
                read_s.append(monotonic())
                began_s.append(timestamp_s)
                with self._arrived:
                    self._frames.append(Frame(buffer, self._mode, timestamp_s, began_s[0]))
                    self._delivered += 1
                    self._arrived.notify_all()
        except Exception as error:  # The next request raises it.
            with self._arrived:
                self._error = self._explain(error) if isinstance(error, OSError) else error
                self._arrived.notify_all()
