"""The Video4Linux2 requests that OpenCV does not offer: modes, control ranges and frame lengths.

The numbers and layouts are those of `linux/videodev2.h`.
"""

import errno
import os
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path

_CAPABILITY = struct.Struct("=16s32s32sIII12x")
_FORMAT = struct.Struct("=III32sI16x")
_FRAME_SIZE = struct.Struct("=IIIII24x")
_FRAME_INTERVAL = struct.Struct("=IIIIIII24x")
_QUERY_CONTROL = struct.Struct("=II32siiiiI8x")
_CONTROL = struct.Struct("=Ii")
_REQUEST_BUFFERS = struct.Struct("=III8x")
_BUFFER = struct.Struct("@5I2l16x2ILIIi0l")
_READ, _READ_WRITE = 2, 3
_VIDEO_CAPTURE = _MEMORY_MAPPED = _DISCRETE = _DISABLED = 1
_HAS_DEVICE_CAPABILITIES = 1 << 31
_MAX_ENTRIES = 256
"""A limit on each enumeration, in case a faulty camera never ends it."""


class Control(IntEnum):
    """The IDs of the controls that the driver uses."""

    GAIN = 0x00980913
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


class Node:
    """An open `/dev/video*` file. Its methods raise OSError if the device fails."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def is_video_capture(self) -> bool:
        """Return whether the node delivers images. Each UVC camera also has a metadata node."""
        *_, of_camera, of_node = _CAPABILITY.unpack(self._call(0, bytes(_CAPABILITY.size), _READ))
        return bool((of_node if of_camera & _HAS_DEVICE_CAPABILITIES else of_camera) & 1)

    def iter_modes(self) -> Iterator[Mode]:
        """Yield every discrete frame size of every pixel format."""
        for *_, code in self._enumerate(2, _FORMAT, _VIDEO_CAPTURE):
            fourcc = code.to_bytes(4, "little").decode("ascii", "replace")
            for _, _, kind, width, height in self._enumerate(74, _FRAME_SIZE, code):
                if kind == _DISCRETE:
                    intervals = self._enumerate(75, _FRAME_INTERVAL, code, width, height)
                    rates = (frames / seconds for *_, seconds, frames in intervals if seconds)
                    yield Mode(fourcc, width, height, max(rates, default=None))

    def is_busy(self) -> bool:
        """Return whether another process streams from the node, without disturbing it."""
        try:
            self._call(8, _REQUEST_BUFFERS.pack(0, _VIDEO_CAPTURE, _MEMORY_MAPPED))
        except OSError as error:
            return error.errno == errno.EBUSY
        return False

    def find_other_handle(self) -> "Node | None":
        """Return the descriptor with which a library in this process has opened the same device."""
        own = os.fstat(self._descriptor)
        for descriptor in (int(path.name) for path in Path("/proc/self/fd").iterdir()):
            with suppress(OSError):  # The descriptor of the listing itself is closed by now.
                if descriptor != self._descriptor and os.path.samestat(os.fstat(descriptor), own):
                    return Node(descriptor)
        return None

    def query_frame_bytes(self, timestamp_s: float) -> int | None:
        """Return how many bytes of the frame with this timestamp arrived, or None if unknown.

        Only the handle that streams can ask this.
        """
        for _, _, used, _, _, seconds, microseconds, *_ in self._enumerate(
            9, _BUFFER, _VIDEO_CAPTURE
        ):
            if used and timestamp_s and abs(seconds + microseconds / 1e6 - timestamp_s) < 1e-3:
                return used
        return None

    def query_control(self, control: Control) -> ControlRange | None:
        """Return a control's range, or None if the camera lacks the control."""
        try:
            reply = self._call(36, struct.pack("=I", control).ljust(_QUERY_CONTROL.size, b"\0"))
        except OSError:
            return None
        *_, minimum, maximum, _step, default, flags = _QUERY_CONTROL.unpack(reply)
        return None if flags & _DISABLED else ControlRange(minimum, maximum, default)

    def set_control(self, control: Control, value: int) -> None:
        """Set a control. It keeps its value until the camera is unplugged."""
        self._call(28, _CONTROL.pack(control, value))

    def _enumerate(
        self, number: int, layout: struct.Struct, *key: int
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

    def _call(self, number: int, argument: bytes, direction: int = _READ_WRITE) -> bytes:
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
