"""A UVC 1.0 bulk camera that the real kernel attaches through USB/IP's virtual host controller.

It needs root and the modules vhci-hcd and uvcvideo, so tests use it only inside a virtual machine.
The descriptors follow the UVC 1.1 specification, and the messages the kernel's usbip_protocol.rst.
"""

import socket
import struct
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from time import sleep

WIDTH, HEIGHT, FPS = 640, 240, 10
_INTERVAL, _MAX_BYTES = 10**7 // FPS, 2 * WIDTH * HEIGHT
_CONTROLLER = Path("/sys/devices/platform/vhci_hcd.0")
_SUBMIT, _STALL, _RESET = 1, -32, -104
_SET_CUR, _GET_CUR, _GET_MIN, _GET_MAX, _GET_RES, _GET_INFO, _GET_DEF = (
    1,
    129,
    130,
    131,
    132,
    134,
    135,
)
EXPOSURE_MODE, EXPOSURE = 2, 4
"""The selectors of the camera terminal's controls."""


def _descriptor(kind: int, layout: str, *values: int | bytes) -> bytes:
    body = struct.pack(f"<{layout}", *values)
    return bytes([2 + len(body), kind]) + body


def _configuration() -> bytes:
    terminals = _descriptor(0x24, "BBHBB3HB3s", 2, 1, 0x201, 0, 0, 0, 0, 0, 3, b"\x0a")
    terminals += _descriptor(0x24, "BBHBBB", 3, 2, 0x101, 0, 1, 0)
    formats = _descriptor(0x24, "9B", 6, 1, 1, 1, 1, 0, 0, 0, 0)
    rates = 10**6, 10**8, _MAX_BYTES, _INTERVAL, 1, _INTERVAL
    formats += _descriptor(0x24, "BBBHH4IBI", 7, 1, 0, WIDTH, HEIGHT, *rates)
    body = b"".join((
        _descriptor(11, "6B", 0, 2, 14, 3, 0, 0),
        _descriptor(4, "7B", 0, 0, 0, 14, 1, 0, 0),
        _descriptor(0x24, "BHHIBB", 1, 0x100, 13 + len(terminals), 48_000_000, 1, 1),
        terminals,
        _descriptor(4, "7B", 1, 0, 1, 14, 2, 0, 0),
        _descriptor(0x24, "BBH8B", 1, 1, 14 + len(formats), 0x81, 0, 2, 0, 0, 0, 1, 0),
        formats,
        _descriptor(5, "BBHB", 0x81, 2, 512, 0),
    ))  # fmt: skip
    return _descriptor(2, "H5B", 9 + len(body), 2, 1, 0, 0x80, 250) + body


class UsbipCamera:
    """A plugged-in camera that sends whatever JPEG `get_frame` returns, of at most 16 KiB."""

    def __init__(self, get_frame: Callable[[], bytes]) -> None:
        self.controls = {EXPOSURE_MODE: b"\x08", EXPOSURE: struct.pack("<I", 156)}
        self.reports_errors = False
        """Whether each payload header has the error bit."""
        self._get_frame, self._lock = get_frame, threading.RLock()
        self._waiting: deque[int] = deque()
        self._socket, kernel = socket.socketpair()
        with kernel:
            (_CONTROLLER / "attach").write_text(f"0 {kernel.fileno()} 1 3")
        for target in (self._serve, self._stream):
            threading.Thread(target=target, daemon=True).start()

    def unplug(self) -> None:
        (_CONTROLLER / "detach").write_text("0")
        self._socket.close()

    def _serve(self) -> None:
        with suppress(OSError, struct.error):
            while True:
                header = self._socket.recv(48, socket.MSG_WAITALL)
                command, number, _, is_in, endpoint, other, length = struct.unpack_from(
                    ">7I", header
                )
                with self._lock:
                    if command != _SUBMIT:
                        self._unlink(number, other)
                    elif endpoint:
                        self._waiting.append(number)
                    else:
                        sent = (
                            b""
                            if is_in or not length
                            else self._socket.recv(length, socket.MSG_WAITALL)
                        )
                        answer = self._control(header[40:46], sent)
                        self._reply(number, None if answer is None else answer[:length], len(sent))

    def _unlink(self, number: int, canceled: int) -> None:
        if is_waiting := canceled in self._waiting:
            self._waiting.remove(canceled)
        self._socket.sendall(struct.pack(">5Ii24x", 4, number, 0, 0, 0, _RESET * is_waiting))

    def _reply(self, number: int, data: bytes | None, received: int = 0) -> None:
        status, data = (_STALL, b"") if data is None else (0, data)
        header = struct.pack(">5IiI20x", 3, number, 0, 0, 0, status, len(data) or received)
        self._socket.sendall(header + data)

    def _control(self, setup: bytes, sent: bytes) -> bytes | None:
        """Answer a control request, or return None to stall."""
        kind, request, value, index = struct.unpack("<BBHH", setup)
        if not kind & 0x60:  # A standard request.
            device = _descriptor(1, "H4B3H4B", 0x200, 0xEF, 2, 1, 64, 0x1209, 1, 1, 0, 1, 0, 1)
            name = b"\x09\x04" if value == 0x300 else "Stereo".encode("utf-16-le")
            described = {1: device, 2: _configuration(), 3: _descriptor(3, f"{len(name)}s", name)}
            return described.get(value >> 8) if request == 6 else bytes(2 * (kind >> 7))
        if index == 1:  # Probing or committing the one format.
            return struct.pack("<HBBI10xII", 1, 1, 1, _INTERVAL, _MAX_BYTES, 1 << 14) * int(
                kind >> 7
            )
        if (selector := value >> 8) not in self.controls:
            return None
        if request == _SET_CUR:
            self.controls[selector] = sent
            return b""
        limits = {_GET_MIN: 1, _GET_MAX: 5000, _GET_RES: 1, _GET_DEF: 156, _GET_INFO: 3}
        if selector == EXPOSURE_MODE:
            limits |= {_GET_RES: 0b1001, _GET_DEF: 8}
        return struct.pack("<I", limits[request]) if request in limits else self.controls[selector]

    def _stream(self) -> None:
        frame_id = 0
        with suppress(OSError):
            while self._socket.fileno() >= 0:
                sleep(1 / FPS)
                with self._lock:
                    if self._waiting:
                        frame_id ^= 1
                        payload = (
                            bytes([2, 0x82 | frame_id | 0x40 * self.reports_errors])
                            + self._get_frame()
                        )
                        self._reply(self._waiting.popleft(), payload)
