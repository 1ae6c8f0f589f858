"""GenCP packets over USB: commands packed, acknowledgements parsed. Pure.

Little-endian. The layout is that which the aravis, NI and Wireshark sources agree on.
"""

import struct
from dataclasses import dataclass
from enum import IntEnum

COMMAND_PREFIX = 0x43563355
"""The bytes `U3VC`."""

HEADER = struct.Struct("<IHHHH")
"""Prefix, flags or status, command, length of the payload, request id."""
_READ = struct.Struct("<QHH")
_ADDRESS = struct.Struct("<Q")
_PENDING = struct.Struct("<HH")

HEADER_BYTES = HEADER.size
WRITE_OVERHEAD_BYTES = HEADER_BYTES + _ADDRESS.size
"""The size of a write command without its data."""
PENDING_ACK_BYTES = HEADER_BYTES + _PENDING.size

_WITH_ACK = 0x4000
_PENDING_ACK = 0x0805


class GencpCommand(IntEnum):
    """A command code. Its acknowledgment has the next higher code."""

    READ = 0x0800
    WRITE = 0x0802


class GencpStatus(IntEnum):
    """The status code of an acknowledgment."""

    OK = 0x0000
    NOT_IMPLEMENTED = 0x8001
    INVALID_PARAMETER = 0x8002
    INVALID_ADDRESS = 0x8003
    WRITE_PROTECTED = 0x8004
    BAD_ALIGNMENT = 0x8005
    ACCESS_DENIED = 0x8006
    BUSY = 0x8007
    MESSAGE_TIMEOUT = 0x800B
    INVALID_HEADER = 0x800E
    WRONG_CONFIGURATION = 0x800F
    GENERIC_ERROR = 0x8FFF
    RESEND_NOT_SUPPORTED = 0xA001
    ENDPOINT_HALTED = 0xA002
    PAYLOAD_NOT_ALIGNED = 0xA003
    STREAM_REGISTERS_INCONSISTENT = 0xA004
    DATA_DISCARDED = 0xA100
    DATA_OVERRUN = 0xA101


@dataclass(frozen=True, slots=True)
class Ack:
    """A camera's acknowledgment of a command."""

    status: int
    request_id: int
    payload: bytes
    pending_s: float | None = None
    """The extra time to wait if the command is still pending, or None if this is the final reply.
    """


def pack_read(request_id: int, address: int, length: int) -> bytes:
    """Pack a command that reads up to 65,535 bytes of the camera's memory."""
    return _pack_command(GencpCommand.READ, request_id, _READ.pack(address, 0, length))


def pack_write(request_id: int, address: int, data: bytes) -> bytes:
    """Pack a command that writes `data` to the camera's memory."""
    return _pack_command(GencpCommand.WRITE, request_id, _ADDRESS.pack(address) + data)


def parse_ack(packet: bytes) -> Ack | None:
    """Parse the acknowledgment at the start of a transfer, or return None if there is none."""
    if len(packet) < HEADER_BYTES:
        return None
    prefix, status, command, length, request_id = HEADER.unpack_from(packet)
    payload = packet[HEADER_BYTES : HEADER_BYTES + length]
    if prefix != COMMAND_PREFIX or len(payload) < length:
        return None
    if command != _PENDING_ACK:
        return Ack(status, request_id, payload)
    if length < _PENDING.size:
        return None
    _, timeout_ms = _PENDING.unpack_from(payload)
    return Ack(status, request_id, payload, timeout_ms / 1000)


def describe_status(status: int) -> str:
    """Format a status code, as in `access denied (0x8006)`."""
    try:
        name = GencpStatus(status).name.lower().replace("_", " ")
    except ValueError:
        name = "unknown status"
    return f"{name} (0x{status:04X})"


def _pack_command(command: GencpCommand, request_id: int, payload: bytes) -> bytes:
    header = HEADER.pack(COMMAND_PREFIX, _WITH_ACK, command, len(payload), request_id)
    return header + payload
