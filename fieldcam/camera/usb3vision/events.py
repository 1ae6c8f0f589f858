"""The event channel: what a camera tells by itself, such as a line that went up."""

import struct

import numpy as np

from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.bootstrap import read_u32, write_u32
from fieldcam.camera.usb3vision.gencp import HEADER
from fieldcam.camera.usb3vision.transport import (
    MAX_PACKET_BYTES,
    BulkIn,
    TransferTimeoutError,
    round_up,
)

EVENT_PREFIX = 0x45563355
"""The bytes `U3VE`."""
EVENT_COMMAND = 0x0C00

_EVENT = struct.Struct("<HHQ")
"""An event's header: two reserved bytes, its ID and the camera's timestamp."""
_MAX_EVENT_BYTES = 1 << 16


def is_event(packet: bytes) -> bool:
    """Return whether a transfer is an event of any kind."""
    if len(packet) < HEADER.size:
        return False
    prefix, _, command, length, _ = HEADER.unpack_from(packet)
    fits = _EVENT.size <= length <= len(packet) - HEADER.size
    return fits and (prefix, command) == (EVENT_PREFIX, EVENT_COMMAND)


class EventChannel:
    """The event channel of an open camera, for one waiting thread at a time."""

    def __init__(self, pipe: BulkIn, registers: Registers, address: int) -> None:
        """Use the EIRM at `address`."""
        self._pipe = pipe
        self._registers = registers
        self._address = address
        longest = min(max(read_u32(registers, address + 0x04), 1), _MAX_EVENT_BYTES)
        self._buffer = np.empty(round_up(longest, MAX_PACKET_BYTES), np.uint8)

    def enable(self) -> None:
        """Enable the channel. The camera's features select which events are sent."""
        write_u32(self._registers, self._address, 1)

    def wait_for_event(self, timeout_s: float) -> bool:
        """Wait for a transfer, and return whether a valid event arrived in time."""
        try:
            count = self._pipe.read(self._buffer, timeout_s)
        except TransferTimeoutError:
            return False
        return is_event(self._buffer[:count].tobytes())
