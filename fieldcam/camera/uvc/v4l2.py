"""The Video4Linux2 interface: a camera's modes, its controls and its queue of frames.

OpenCV's capture is not used, because it hides a frame's length, the kernel's error flag and why a
request failed. The numbers and layouts are those of `linux/videodev2.h`.
"""

import errno
import mmap
import os
import select
import struct
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from enum import IntEnum
from time import sleep

_CAPABILITY = struct.Struct("=16s32s32sIII12x")
_FORMAT = struct.Struct("=III32sI16x")
_FRAME_SIZE = struct.Struct("=IIIII24x")
_FRAME_INTERVAL = struct.Struct("=IIIIIII24x")
_QUERY_CONTROL = struct.Struct("=II32siiiiI8x")
_CONTROL = struct.Struct("=Ii")
_PIXEL_FORMAT = struct.Struct("@I0PII4s188x")
_STREAM_PARAMETERS = struct.Struct("=I8xII184x")
_REQUEST_BUFFERS = struct.Struct("=III8x")
_BUFFER = struct.Struct("@5I2l16x2ILIIi0l")
_WRITE, _READ, _READ_WRITE = 1, 2, 3
_VIDEO_CAPTURE = _MEMORY_MAPPED = _DISCRETE = _DISABLED = 1
_HAS_DEVICE_CAPABILITIES = 1 << 31
_BUFFER_HAS_ERROR = 0x40
_CONTROL_ATTEMPTS, _CONTROL_PAUSE_S = 3, 0.02
_MAX_ENTRIES = 256
"""A limit on each enumeration, in case a faulty camera never ends it."""


class _Request(IntEnum):
    """The numbers of the `VIDIOC_` requests."""

    QUERYCAP = 0
    ENUM_FMT = 2
    S_FMT = 5
    REQBUFS = 8
    QUERYBUF = 9
    QBUF = 15
    DQBUF = 17
    STREAMON = 18
    S_PARM = 22
    G_CTRL = 27
    S_CTRL = 28
    QUERYCTRL = 36
    ENUM_FRAMESIZES = 74
    ENUM_FRAMEINTERVALS = 75


class Control(IntEnum):
    """The IDs of the standard controls that change the image."""

    BRIGHTNESS = 0x00980900
    CONTRAST = 0x00980901
    SATURATION = 0x00980902
    HUE = 0x00980903
    AUTO_WHITE_BALANCE = 0x0098090C
    GAMMA = 0x00980910
    GAIN = 0x00980913
    WHITE_BALANCE = 0x0098091A
    SHARPNESS = 0x0098091B
    BACKLIGHT_COMPENSATION = 0x0098091C
    EXPOSURE_MODE = 0x009A0901
    EXPOSURE = 0x009A0902
    """The exposure time in units of 100 µs."""


MANUAL_EXPOSURE = 1


@dataclass(frozen=True, slots=True)
class Mode:
    """A pixel format and frame size that a camera offers."""

    fourcc: str
    width_px: int
    """The width of the whole frame."""
    height_px: int
    fps: float | None
    """The highest frame rate, or None if the camera lists none."""

    @property
    def half_px(self) -> tuple[int, int]:
        """The width and height of each half of a side-by-side frame."""
        return self.width_px // 2, self.height_px

    @property
    def label(self) -> str:
        """A description such as `3200 x 1200 MJPG at 60 fps`."""
        rate = "" if self.fps is None else f" at {self.fps:.0f} fps"
        return f"{self.width_px} x {self.height_px} {self.fourcc}{rate}"


@dataclass(frozen=True, slots=True)
class ControlRange:
    """The limits and the default of a control."""

    minimum: int
    maximum: int
    default: int


@dataclass(frozen=True, slots=True)
class Buffer:
    """A copy of one frame that the kernel has received."""

    content: bytes
    has_error: bool
    """Whether the camera or the USB controller reported an error. Old kernels drop such frames."""
    timestamp_s: float
    """When it began. Not every driver uses the monotonic clock."""


class Node:
    """An open `/dev/video*` file. Its methods raise OSError if the device fails."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._buffers: list[mmap.mmap] = []

    def is_video_capture(self) -> bool:
        """Return whether the node delivers images. Each UVC camera also has a metadata node."""
        reply = self._call(_Request.QUERYCAP, bytes(_CAPABILITY.size), _READ)
        *_, of_camera, of_node = _CAPABILITY.unpack(reply)
        return bool((of_node if of_camera & _HAS_DEVICE_CAPABILITIES else of_camera) & 1)

    def iter_modes(self) -> Iterator[Mode]:
        """Yield every discrete frame size of every pixel format."""
        for *_, code in self._enumerate(_Request.ENUM_FMT, _FORMAT, _VIDEO_CAPTURE):
            fourcc = code.to_bytes(4, "little").decode("ascii", "replace")
            sizes = self._enumerate(_Request.ENUM_FRAMESIZES, _FRAME_SIZE, code)
            for _, _, kind, width, height in sizes:
                if kind == _DISCRETE:
                    intervals = self._enumerate(
                        _Request.ENUM_FRAMEINTERVALS, _FRAME_INTERVAL, code, width, height
                    )
                    rates = (frames / seconds for *_, seconds, frames in intervals if seconds)
                    yield Mode(fourcc, width, height, max(rates, default=None))

    def is_busy(self) -> bool:
        """Return whether another process streams from the node, without disturbing it."""
        try:
            self._call(_Request.REQBUFS, _REQUEST_BUFFERS.pack(0, _VIDEO_CAPTURE, _MEMORY_MAPPED))
        except OSError as error:
            return error.errno == errno.EBUSY
        return False

    def set_mode(self, mode: Mode) -> Mode:
        """Ask for a mode, and return the format and size that the driver silently chose for it."""
        wanted = _VIDEO_CAPTURE, mode.width_px, mode.height_px, mode.fourcc.encode()
        reply = self._call(_Request.S_FMT, _PIXEL_FORMAT.pack(*wanted))
        _, width, height, fourcc = _PIXEL_FORMAT.unpack(reply)
        if mode.fps is not None:
            interval = _STREAM_PARAMETERS.pack(_VIDEO_CAPTURE, 1000, round(1000 * mode.fps))
            with suppress(OSError):  # The camera then keeps its default rate.
                self._call(_Request.S_PARM, interval)
        return Mode(fourcc.decode("ascii", "replace"), width, height, None)

    @contextmanager
    def stream(self, buffers: int) -> Iterator[None]:
        """Start the camera with about this many buffers. It stops when the node is closed."""
        wanted = _REQUEST_BUFFERS.pack(buffers, _VIDEO_CAPTURE, _MEMORY_MAPPED)
        count, *_ = _REQUEST_BUFFERS.unpack(self._call(_Request.REQBUFS, wanted))
        with ExitStack() as stack:
            for index in range(count):
                *_, offset, length, _, _ = self._call_for_buffer(_Request.QUERYBUF, index)
                memory = mmap.mmap(self._descriptor, length, offset=offset)
                self._buffers.append(stack.enter_context(memory))
                self._call_for_buffer(_Request.QBUF, index)
            self._call(_Request.STREAMON, struct.pack("=I", _VIDEO_CAPTURE), _WRITE)
            yield

    def read_buffer(self, timeout_s: float) -> Buffer:
        """Return the oldest frame that the stream has received, or raise TimeoutError."""
        is_ready, _, _ = select.select([self._descriptor], [], [], timeout_s)
        if not is_ready:
            raise TimeoutError
        index, _, used, flags, _, seconds, microseconds, *_ = self._call_for_buffer(_Request.DQBUF)
        content = self._buffers[index][:used]
        self._call_for_buffer(_Request.QBUF, index)
        return Buffer(content, bool(flags & _BUFFER_HAS_ERROR), seconds + microseconds / 1e6)

    def query_control(self, control: Control) -> ControlRange | None:
        """Return a control's range, or None if the camera lacks the control."""
        request = struct.pack("=I", control).ljust(_QUERY_CONTROL.size, b"\0")
        try:
            reply = self._call(_Request.QUERYCTRL, request)
        except OSError:
            return None
        *_, minimum, maximum, _step, default, flags = _QUERY_CONTROL.unpack(reply)
        return None if flags & _DISABLED else ControlRange(minimum, maximum, default)

    def read_control(self, control: Control) -> int:
        """Return a control's present value."""
        _, value = _CONTROL.unpack(self._call(_Request.G_CTRL, _CONTROL.pack(control, 0)))
        return int(value)

    def set_control(self, control: Control, value: int) -> None:
        """Set a control. It keeps its value until the camera is unplugged."""
        for attempts_left in reversed(range(_CONTROL_ATTEMPTS)):
            try:
                self._call(_Request.S_CTRL, _CONTROL.pack(control, value))
                return
            except OSError as error:
                # This is how the kernel reports a camera's answer "not ready".
                if error.errno != errno.EBUSY or not attempts_left:
                    raise
            sleep(_CONTROL_PAUSE_S)

    def _call_for_buffer(self, number: _Request, index: int = 0) -> tuple[int, ...]:
        request = _BUFFER.pack(index, _VIDEO_CAPTURE, *[0] * 6, _MEMORY_MAPPED, *[0] * 4)
        return _BUFFER.unpack(self._call(number, request))

    def _enumerate(
        self, number: _Request, layout: struct.Struct, *key: int
    ) -> Iterator[tuple[int, ...]]:
        """Yield the replies to a request that starts with an index, followed by `key`."""
        for index in range(_MAX_ENTRIES):
            request = struct.pack(f"={1 + len(key)}I", index, *key).ljust(layout.size, b"\0")
            try:
                yield layout.unpack(self._call(number, request))
            except OSError as error:
                if error.errno in (errno.EINVAL, errno.ENOTTY):
                    return
                raise

    def _call(self, number: _Request, argument: bytes, direction: int = _READ_WRITE) -> bytes:
        request = direction << 30 | len(argument) << 16 | ord("V") << 8 | number
        import fcntl  # Windows lacks it, but imports this module for its types.

        return fcntl.ioctl(self._descriptor, request, argument)


@contextmanager
def open_node(path: str) -> Iterator[Node]:
    """Open a video device without starting it, or raise OSError."""
    descriptor = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    try:
        yield Node(descriptor)
    finally:
        os.close(descriptor)
