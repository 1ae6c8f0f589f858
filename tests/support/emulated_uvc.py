"""UVC cameras as the kernel's V4L2 interface shows them, for processes under umockdev's preload.

    python -m tests.support.emulated_uvc [--camera PRESET] -- COMMAND ...

runs a command with a side-by-side camera that looks at a simulated cluster. The emulator shares no
code with the driver. Like the kernel, it fills each queued buffer with the next frame and drops
frames while no buffer is queued, so a reader that pauses gets stale frames.
"""

import argparse
import errno
import math
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from time import monotonic, sleep
from typing import NamedTuple, Self

import cv2
import numpy as np

from fieldcam.types import ImageU8

from .emulated_camera.plugged_bus import build_environment
from .emulated_camera.sysfs import UNREADABLE

GAIN, EXPOSURE_MODE, EXPOSURE = 0x00980913, 0x009A0901, 0x009A0902
MANUAL, AUTOMATIC = 1, 3
CONTROLS = {GAIN: (0, 100, 0), EXPOSURE_MODE: (0, 3, AUTOMATIC), EXPOSURE: (1, 5000, 156)}
"""The minimum, maximum and default of each control."""
SLOT_BYTES, SLOTS = 12 << 20, 8
_WORDS = struct.Struct("<QQQ")
_IOCTL, _DONE, _READ_MEMORY, _WRITE_MEMORY = 1, 3, 5, 6
_NOT_HANDLED, _FAILED = -100 % 2**64, 2**64 - 1
_CAPTURE, _METADATA, _STREAMING = 0x1, 0x800000, 0x4000000
_HAS_ERROR = 0x40


class Format(NamedTuple):
    fourcc: bytes
    width: int
    height: int
    fps: int


MODULE = (
    Format(b"MJPG", 3200, 1200, 60),
    Format(b"MJPG", 1600, 1200, 60),
    Format(b"MJPG", 1280, 480, 60),
    Format(b"YUYV", 3200, 1200, 2),
)
ZED = (
    Format(b"YUYV", 4416, 1242, 15),
    Format(b"YUYV", 3840, 1080, 30),
    Format(b"YUYV", 1344, 376, 60),
)
WEBCAM = (Format(b"MJPG", 1920, 1080, 30), Format(b"YUYV", 640, 240, 30))


@dataclass(eq=False)
class Camera:
    """An emulated camera. Tests may change its fields at any time."""

    formats: tuple[Format, ...] = MODULE
    name: str = "3D USB Camera"
    serial: str = "01.00.00"
    speed_mbps: int = 480
    usb_id: str = "32e4:2b10"
    is_permitted: bool = True
    has_controls: bool = True
    has_timestamps: bool = True
    refused: tuple[Format, ...] = ()
    """Formats that are listed, but that the camera silently replaces with another."""
    damage: Callable[[int, bytes], bytes] = lambda sequence, content: content
    flags_errors: bool = False
    """Whether the kernel marks each frame as corrupt."""
    refused_writes: int = 0
    """The number of coming control writes that the camera answers with "not ready"."""
    light: float | None = None
    """The exposure at which the scene appears as given, or None if exposure has no effect."""
    controls: dict[int, int] = field(default_factory=lambda: {k: v[2] for k, v in CONTROLS.items()})
    owner: object = None
    """The open file that holds the buffers."""
    number: int | None = None
    """The N of /dev/videoN while the camera is plugged in."""
    _scenes: list[tuple[float, tuple[ImageU8, ...]]] = field(default_factory=list)
    _encoded: dict[tuple[int, Format, float], bytes] = field(default_factory=dict)

    def show(self, *frames: ImageU8) -> None:
        """From now on, send these side-by-side RGB frames in turn."""
        for frame in frames:
            self.encode(frame, self.formats[0])
        self._scenes.append((monotonic(), frames))

    def expose(self, time_s: float, sequence: int, mode: Format) -> bytes:
        """Return the frame that was taken at a time."""
        if not self._scenes:
            self.show(np.full((8, 16, 3), 110, np.uint8))
        earlier = [frames for start_s, frames in self._scenes if start_s <= time_s]
        frames = earlier[-1] if earlier else self._scenes[0][1]
        return self.damage(sequence, self.encode(frames[sequence % len(frames)], mode))

    def encode(self, frame: ImageU8, mode: Format) -> bytes:
        exposure = self.controls[EXPOSURE] * 2 ** (self.controls[GAIN] / 25)
        factor = 1.0 if self.light is None else (exposure / self.light) ** (1 / 2.2)
        if (key := (id(frame), mode, factor)) not in self._encoded:
            image = cv2.convertScaleAbs(cv2.resize(frame, mode[1:3]), alpha=factor)
            if mode.fourcc == b"MJPG":
                self._encoded[key] = cv2.imencode(".jpg", image[..., ::-1])[1].tobytes()
            else:
                self._encoded[key] = cv2.cvtColor(image, cv2.COLOR_RGB2YUV_YUYV).tobytes()
        return self._encoded[key]


class VideoFile:
    """The kernel's side of one open device file. Each handler edits its argument in place."""

    def __init__(self, camera: Camera, memory: Path, is_metadata: bool) -> None:
        self._camera, self._number, self._memory = camera, camera.number, memory
        self._is_metadata, self._mode = is_metadata, camera.formats[-1]
        self._queue: deque[tuple[int, float]] = deque()
        self._sequence = 0
        self._filled: dict[int, bytes] = {}
        """The start of each allocated buffer's description."""

    def serve(self, connection: socket.socket) -> None:
        with connection, suppress(OSError, struct.error):
            while True:
                kind, request, address = _WORDS.unpack(connection.recv(24, socket.MSG_WAITALL))
                if kind != _IOCTL:
                    connection.sendall(_WORDS.pack(_DONE, _NOT_HANDLED, 0))
                    continue
                size = request >> 16 & 0x3FFF
                argument = bytearray()
                if size:
                    connection.sendall(_WORDS.pack(_READ_MEMORY, address, size))
                    argument += connection.recv(size, socket.MSG_WAITALL)
                if len(argument) < size:  # The driver's process has ended.
                    return
                if error := self._answer(request & 0xFF, argument):
                    connection.sendall(_WORDS.pack(_DONE, _FAILED, error))
                else:
                    connection.sendall(_WORDS.pack(_WRITE_MEMORY, address, size) + argument)
                    connection.sendall(_WORDS.pack(_DONE, 0, 0))
        if self._camera.owner is self:
            self._camera.owner = None

    def _answer(self, number: int, argument: bytearray) -> int | None:
        """Carry out a request, and return its errno if it fails."""
        if self._camera.number != self._number:
            return errno.ENODEV
        if number == 0:
            own = _STREAMING | (_METADATA if self._is_metadata else _CAPTURE)
            every = own | _CAPTURE | _METADATA | 1 << 31
            struct.pack_into("<16s64xIII", argument, 0, b"uvcvideo", 0x60100, every, own)
            return None
        if self._is_metadata:
            return errno.EINVAL
        if number in (5, 8) and self._camera.owner not in (None, self):
            return errno.EBUSY
        handlers: dict[int, Callable[[bytearray], int | None]] = {
            2: self._list_format, 4: self._get_format, 5: self._set_format, 8: self._allocate,
            9: self._describe_buffer, 15: self._enqueue, 17: self._dequeue, 18: self._start,
            19: lambda _: self._queue.clear(), 21: self._get_rate, 22: self._get_rate,
            27: self._get_control, 28: self._set_control, 36: self._describe_control,
            74: self._list_size, 75: self._list_rate,
        }  # fmt: skip
        return handlers[number](argument) if number in handlers else errno.ENOTTY

    def _list_format(self, argument: bytearray) -> int | None:
        codes = list(dict.fromkeys(each.fourcc for each in self._camera.formats))
        if argument[0] >= len(codes):
            return errno.EINVAL
        argument[44:48] = codes[argument[0]]
        return None

    def _list_size(self, argument: bytearray) -> int | None:
        found = [each for each in self._camera.formats if each.fourcc == argument[4:8]]
        if argument[0] >= len(found):
            return errno.EINVAL
        struct.pack_into("<III", argument, 8, 1, *found[argument[0]][1:3])
        return None

    def _list_rate(self, argument: bytearray) -> int | None:
        if argument[0]:
            return errno.EINVAL
        wanted = struct.unpack_from("<4sII", argument, 4)
        fps = next(each.fps for each in self._camera.formats if each[:3] == wanted)
        struct.pack_into("<III", argument, 16, 1, 1, fps)
        return None

    def _get_format(self, argument: bytearray) -> None:
        fourcc, width, height, _ = self._mode
        sizes = 2 * width * (fourcc == b"YUYV"), 2 * width * height
        struct.pack_into("<II4sIII", argument, 8, width, height, fourcc, 1, *sizes)

    def _set_format(self, argument: bytearray) -> None:
        width, height, fourcc = struct.unpack_from("<II4s", argument, 8)
        self._mode = min(
            (each for each in self._camera.formats if each not in self._camera.refused),
            key=lambda each: (each.fourcc != fourcc, math.dist(each[1:3], (width, height))),
        )
        self._get_format(argument)

    def _get_rate(self, argument: bytearray) -> None:
        struct.pack_into("<IIII", argument, 4, 0x1000, 0, 1, self._mode.fps)

    def _allocate(self, argument: bytearray) -> None:
        argument[0] = min(argument[0], SLOTS)
        self._filled = {n: struct.pack("<II32x", n, 1) for n in range(argument[0])}
        self._camera.owner = self if argument[0] else None

    def _describe_buffer(self, argument: bytearray) -> int | None:
        if argument[0] not in self._filled:
            return errno.EINVAL
        argument[:40] = self._filled[argument[0]]
        length = 2 * self._mode.width * self._mode.height
        struct.pack_into("<IQI", argument, 60, 1, argument[0] * SLOT_BYTES, length)
        return None

    def _enqueue(self, argument: bytearray) -> None:
        self._queue.append((argument[0], monotonic()))

    def _start(self, argument: bytearray) -> None:
        self._sequence = math.floor(monotonic() * self._mode.fps)

    def _dequeue(self, argument: bytearray) -> int | None:
        if not self._queue:
            return errno.EINVAL
        (index, queued_s), fps = self._queue.popleft(), self._mode.fps
        self._sequence = max(self._sequence + 1, math.ceil(queued_s * fps))
        time_s = self._sequence / fps
        sleep(max(0, time_s + 1 / fps - monotonic()))  # The transfer takes one frame period.
        content = self._camera.expose(time_s, self._sequence, self._mode)
        if self._camera.number != self._number:
            return errno.ENODEV
        with self._memory.open("r+b") as memory:
            os.pwrite(memory.fileno(), content, index * SLOT_BYTES)
        stamp = divmod(round(time_s * 1e6) * self._camera.has_timestamps, 10**6)
        self._filled[index] = struct.pack("<IIIII4xqq", index, 1, len(content), 0x2001, 1, *stamp)
        argument[0] = index
        self._describe_buffer(argument)
        if self._camera.flags_errors:  # As in the kernel, no later query shows this flag.
            argument[12] |= _HAS_ERROR
        return None

    def _describe_control(self, argument: bytearray) -> int | None:
        (control,) = struct.unpack_from("<I", argument)
        if control not in CONTROLS or not self._camera.has_controls:
            return errno.EINVAL
        lowest, highest, default = CONTROLS[control]
        struct.pack_into("<iiiiI", argument, 40, lowest, highest, 1, default, 0)
        return None

    def _get_control(self, argument: bytearray) -> None:
        (control,) = struct.unpack_from("<I", argument)
        struct.pack_into("<i", argument, 4, self._camera.controls[control])

    def _set_control(self, argument: bytearray) -> int | None:
        if self._camera.refused_writes:
            self._camera.refused_writes -= 1
            return errno.EBUSY
        control, value = struct.unpack("<Ii", argument)
        if control == EXPOSURE and self._camera.controls[EXPOSURE_MODE] != MANUAL:
            return errno.EACCES
        self._camera.controls[control] = value
        return None


class VideoBus:
    """The sysfs entries and device files that processes started with `environment` see."""

    def __init__(self) -> None:
        self.root = Path(tempfile.mkdtemp(prefix="uvc-", dir="/tmp"))  # Socket paths must be short.
        for folder in ("sys/class/video4linux", "sys/bus/usb/devices", "dev/bus/usb", "ioctl/dev"):
            (self.root / folder).mkdir(parents=True)
        (self.root / "dev/v4l/by-id").mkdir(parents=True)
        self._listeners: list[socket.socket] = []
        self._links: dict[Camera, list[Path]] = {}

    @property
    def environment(self) -> dict[str, str]:
        return build_environment(self.root)

    def add_usb_device(self, port: str, usb_id: str, **attributes: object) -> Path:
        """Make a device appear in sysfs, and return its folder."""
        usb = self.root / "sys/devices/usb1" / port
        usb.mkdir(parents=True)
        vendor, product = usb_id.split(":")
        for name, value in {"idVendor": vendor, "idProduct": product, **attributes}.items():
            (usb / name).write_text(f"{value}\n")
        (self.root / "sys/bus/usb/devices" / port).symlink_to(f"../../../devices/usb1/{port}")
        return usb

    def plug(self, camera: Camera) -> Camera:
        """Attach a camera with a video node and a metadata node, under new numbers."""
        camera.number, camera.owner = len(self._listeners), None
        port = f"1-{camera.number + 1}"
        usb = self.add_usb_device(
            port, camera.usb_id, speed=camera.speed_mbps, product=camera.name, serial=camera.serial
        )
        self._links[camera] = [self.root / "sys/bus/usb/devices" / port]
        for index in range(2):
            name = f"video{camera.number + index}"
            entry, node = usb / f"1.0/video4linux/{name}", self.root / "dev" / name
            entry.mkdir(parents=True)
            (entry / "index").write_text(f"{index}\n")
            (entry / "device").symlink_to("../../../1.0")
            if camera.is_permitted:
                with node.open("wb") as memory:
                    memory.truncate(SLOTS * SLOT_BYTES)
            else:
                node.symlink_to(UNREADABLE)
            self._listen(camera, node, is_metadata=bool(index))
            stable = f"dev/v4l/by-id/usb-{camera.name}_{camera.serial}-video-index{index}"
            for link, target in (
                (stable.replace(" ", "_"), node),
                (f"sys/class/video4linux/{name}", entry),
            ):
                path = self.root / link
                path.unlink(missing_ok=True)
                path.symlink_to(os.path.relpath(target, path.parent))
                self._links[camera].append(path)
            self._links[camera].append(node)
        return camera

    def unplug(self, camera: Camera) -> None:
        camera.number = None
        for path in self._links.pop(camera):
            path.unlink(missing_ok=True)

    def _listen(self, camera: Camera, node: Path, is_metadata: bool) -> None:
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(self.root / "ioctl/dev" / node.name))
        listener.listen()
        self._listeners.append(listener)

        def accept() -> None:
            with suppress(OSError):
                while True:
                    connection = listener.accept()[0]
                    serve = VideoFile(camera, node, is_metadata).serve
                    threading.Thread(target=serve, args=[connection], daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
        shutil.rmtree(self.root)


def main() -> int:
    from export.simulator import BlockPlan, render_capture
    from export.simulator.cameras import DAYLIGHT_CALIBRATIONS, CameraPreset
    from fieldcam.vision.calibration.rig import format_rectified_calibration

    parser = argparse.ArgumentParser(prog="python -m tests.support.emulated_uvc")
    parser.add_argument(
        "--camera", type=CameraPreset, choices=DAYLIGHT_CALIBRATIONS, default="usb-module"
    )
    parser.add_argument("command", nargs="+", metavar="COMMAND")
    options = parser.parse_args()
    capture = render_capture(replace(BlockPlan.plan(5, 1), camera=options.camera), 0, 0)
    camera = Camera() if options.camera is CameraPreset.USB_MODULE else Camera(ZED, "ZED", "", 5000)
    camera.show(np.hstack([capture.raw.left, capture.raw.right]))
    with VideoBus() as bus:
        bus.plug(camera)
        factory = bus.root / "factory.yml"
        factory.write_bytes(format_rectified_calibration(capture.calibration))
        sys.stderr.write(f"emulated camera: its calibration is {factory}\n")
        return subprocess.run(options.command, env=bus.environment).returncode


if __name__ == "__main__":
    sys.exit(main())
