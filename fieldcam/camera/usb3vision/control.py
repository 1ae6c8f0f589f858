"""The control channel, which reads and writes the camera's memory over GenCP.

Only one command is in flight at a time. A lost, late or corrupted acknowledgment causes a retry
with a new request ID, and replies to older IDs are dropped. A write with side effects, such as a
trigger, is sent only once. The little-endian packet layout is that on which the aravis, NI and
Wireshark sources agree.
"""

import random
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import IntEnum
from functools import partial

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.camera.usb3vision.transport import (
    MAX_PACKET_BYTES,
    BulkIn,
    BulkOut,
    EndpointStalledError,
    TransferError,
    TransferTimeoutError,
    round_up,
)
from fieldcam.errors import CameraRefusedError, CameraUnresponsiveError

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
ATTEMPTS = 5
"""The same number as in aravis. A camera that missed them all gets one attempt until it responds.
"""
BUSY_PAUSE_S = 0.02
MAX_PENDING_S = 30.0
"""A camera that keeps asking for more time beyond this has hung."""
_HIGHEST_REQUEST_ID = 0xFFFF
_HIGH_SPEED_PACKET_BYTES = 512
_WORD_BYTES = 4
_MEMORY_END = 1 << 64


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
    """Prefix a payload with a GenCP header that requests an acknowledgment."""
    header = HEADER.pack(COMMAND_PREFIX, _WITH_ACK, command, len(payload), request_id)
    return header + payload


_TRY_AGAIN = (GencpStatus.BUSY, GencpStatus.MESSAGE_TIMEOUT)


@dataclass(frozen=True, slots=True)
class ChannelLimits:
    """A camera's packet size and response time limits."""

    command_bytes: int = WRITE_OVERHEAD_BYTES + 64
    """The maximum command packet size."""
    ack_bytes: int = HEADER_BYTES + 64
    """The maximum acknowledgment packet size."""
    response_s: float = 1.0
    """The response timeout."""


class _AlignmentError(CameraRefusedError):
    """The camera supports only aligned 32-bit reads."""


class ControlChannel:
    """Thread-safe access to one camera's registers."""

    def __init__(self, out: BulkOut, into: BulkIn) -> None:
        self._out = out
        self._in = into
        self._lock = threading.Lock()
        # Start at a random ID, because a crashed program may have left replies with low IDs.
        self._request_id = random.randint(1, _HIGHEST_REQUEST_ID)
        self.limits = ChannelLimits()
        self._write_attempts = ATTEMPTS
        self._unresponsive = False

    @property
    def limits(self) -> ChannelLimits:
        """The limits in use, which are conservative until the camera's own are set."""
        return self._limits

    @limits.setter
    def limits(self, limits: ChannelLimits) -> None:
        """Set the limits and resize the receive buffer."""
        self._limits = limits
        capacity = round_up(max(limits.ack_bytes, PENDING_ACK_BYTES), MAX_PACKET_BYTES)
        self._buffer = np.empty(capacity, np.uint8)

    def read(self, address: int, length: int) -> bytes:
        """Read the camera's memory, using as many commands as needed.

        Raises:
            CameraRefusedError: If the camera rejects the read.
            CameraUnresponsiveError: If it does not respond.
            CameraUnpluggedError: If it is disconnected.
        """
        _check_range(address, length)
        try:
            return self._read_in_chunks(address, length)
        except _AlignmentError:
            start = address - address % _WORD_BYTES
            end = round_up(address + length, _WORD_BYTES)
            if (start, end) == (address, address + length):
                raise
        return self._read_in_chunks(start, end - start)[address - start :][:length]

    def write(self, address: int, data: bytes) -> None:
        """Write to the camera's memory, raising the same errors as `read`."""
        _check_range(address, len(data))
        step = _align_down(self._limits.command_bytes - WRITE_OVERHEAD_BYTES)
        for offset in range(0, len(data), step):
            chunk_address = address + offset
            chunk = data[offset : offset + step]
            command = partial(pack_write, address=chunk_address, data=chunk)
            ack = self._transact(command, PENDING_ACK_BYTES, self._write_attempts)
            if ack.status != GencpStatus.OK:
                raise _make_refusal_error(
                    ack, f"to write {len(chunk)} bytes at 0x{chunk_address:X}"
                )

    @contextmanager
    def without_retries(self) -> Iterator[None]:
        """Send each write in the block only once, so that a lost reply cannot repeat an action.

        After CameraUnresponsiveError, it is unknown whether the camera acted.
        """
        self._write_attempts = 1
        try:
            yield
        finally:
            self._write_attempts = ATTEMPTS

    def _read_in_chunks(self, address: int, length: int) -> bytes:
        """Read camera memory in as many requests as the camera's reply size limit requires."""
        step = _align_down(self._limits.ack_bytes - HEADER_BYTES)
        return b"".join(
            self._read_chunk(address + offset, min(step, length - offset))
            for offset in range(0, length, step)
        )

    def _read_chunk(self, address: int, length: int) -> bytes:
        """Read camera memory in one request, raising CameraRefusedError if it is refused."""
        command = partial(pack_read, address=address, length=length)
        ack = self._transact(command, HEADER_BYTES + length, ATTEMPTS)
        if ack.status != GencpStatus.OK or len(ack.payload) != length:
            raise _make_refusal_error(ack, f"to read {length} bytes at 0x{address:X}")
        return ack.payload

    def _transact(self, command: Callable[[int], bytes], ack_bytes: int, attempts: int) -> Ack:
        """Send a command with retries and return the camera's final acknowledgment.

        `command` builds the packet from a new request ID for each attempt. `attempts` limits only
        unanswered attempts. A busy camera did not execute the command, so that case is retried
        up to `ATTEMPTS` times.
        """
        faults: list[TransferError] = []
        with self._lock:
            attempts = 1 if self._unresponsive else attempts
            for _ in range(ATTEMPTS):
                self._request_id = self._request_id % _HIGHEST_REQUEST_ID + 1  # Never 0.
                try:
                    ack = self._attempt(command(self._request_id), ack_bytes)
                except TransferError as error:
                    faults.append(error)
                    self._recover(error)
                    if len(faults) == attempts:
                        break
                    continue
                self._unresponsive = False
                if ack.status not in _TRY_AGAIN:
                    return ack
                time.sleep(BUSY_PAUSE_S)
        if not faults:
            return ack
        self._unresponsive = self._unresponsive or attempts == ATTEMPTS
        raise CameraUnresponsiveError(
            f"The camera did not respond after {format_count(attempts, 'attempt')}.",
            "Unplug and reconnect it.",
        ) from faults[-1]

    def _attempt(self, packet: bytes, ack_bytes: int) -> Ack:
        """Send one packet and wait for its acknowledgment, longer if the camera asks for time."""
        request_id = self._request_id
        self._out.write(packet, self._limits.response_s)
        start_s = time.monotonic()
        deadline_s = start_s + self._limits.response_s
        while (left_s := deadline_s - time.monotonic()) > 0:
            ack = self._receive(ack_bytes, left_s)
            if ack is None or ack.request_id != request_id:
                continue
            if ack.pending_s is None:
                return ack
            deadline_s = min(time.monotonic() + ack.pending_s, start_s + MAX_PENDING_S)
        raise TransferTimeoutError("The camera did not answer a command in time.")

    def _receive(self, ack_bytes: int, timeout_s: float) -> Ack | None:
        """Receive the next acknowledgment, or return None for other data."""
        # A read ends at a short packet or a full buffer. A reply of only full packets therefore
        # needs an exact buffer. Any other gets room for a stale reply.
        exact = ack_bytes % _HIGH_SPEED_PACKET_BYTES == 0
        window = self._buffer[:ack_bytes] if exact else self._buffer
        count = self._in.read(window, timeout_s)
        return parse_ack(window[:count].tobytes())

    def _recover(self, fault: TransferError) -> None:
        """Clear the halt on both control endpoints if the fault was a stall."""
        if isinstance(fault, EndpointStalledError):
            self._out.clear_halt()
            self._in.clear_halt()


def _check_range(address: int, length: int) -> None:
    """Validate an address range, which a camera's feature file can compute freely."""
    if address < 0 or length < 0 or address + length > _MEMORY_END:
        raise CameraRefusedError(f"Invalid register range: {length} bytes at {address:#x}.")


def _align_down(length: int) -> int:
    """Round down to a multiple of 4, so that every chunk keeps the first one's alignment."""
    return max(_WORD_BYTES, length - length % _WORD_BYTES)


def _make_refusal_error(ack: Ack, action: str) -> CameraRefusedError:
    """Build the error for an acknowledgment with a failure status or the wrong length.

    `action` describes the request, as in "to read 4 bytes at 0x10".
    """
    if ack.status == GencpStatus.OK:
        return CameraRefusedError(f"The camera was asked {action} but returned {len(ack.payload)}.")
    error_type = _AlignmentError if ack.status == GencpStatus.BAD_ALIGNMENT else CameraRefusedError
    reason = describe_status(ack.status)
    return error_type(f"The camera refused {action}: {reason}.", reason=reason)
