"""The event channel: what a camera tells by itself, such as a line that went up."""

import struct

import numpy as np

from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.bootstrap import read_u32, write_u32
from fieldcam.camera.usb3vision.gencp import HEADER
from fieldcam.camera.usb3vision.transport import (
    MAX_PACKET_BYTES,
    BulkIn,
    TransferTimeout,
    round_up,
)

EVENT_PREFIX = 0x45563355
"""The bytes `U3VE`."""
EVENT_COMMAND = 0x0C00

_EVENT = struct.Struct("<HHQ")
"""What each event begins with: its number and the camera's time, behind two unused bytes."""
_MAX_EVENT_BYTES = 1 << 16


def is_event(packet: bytes) -> bool:
    """Whether one received transfer is an event, whatever it tells."""
    if len(packet) < HEADER.size:
        return False
    prefix, _, command, length, _ = HEADER.unpack_from(packet)
    fits = _EVENT.size <= length <= len(packet) - HEADER.size
    return fits and (prefix, command) == (EVENT_PREFIX, EVENT_COMMAND)


class EventChannel:
    """The events of one open camera; one thread at a time waits for them."""

    def __init__(self, pipe: BulkIn, registers: Registers, address: int) -> None:
        """`address` is that of the EIRM."""
        self._pipe = pipe
        self._registers = registers
        self._address = address
        longest = min(max(read_u32(registers, address + 0x04), 1), _MAX_EVENT_BYTES)
        self._buffer = np.empty(round_up(longest, MAX_PACKET_BYTES), np.uint8)

    def enable(self) -> None:
        """Which events are sent is set through the camera's features."""
        write_u32(self._registers, self._address, 1)

    def came(self, timeout_s: float) -> bool:
        """Whether an event came in this time; not for bytes that are none."""
        try:
            count = self._pipe.read(self._buffer, timeout_s)
        except TransferTimeout:
            return False
        return is_event(self._buffer[:count].tobytes())
