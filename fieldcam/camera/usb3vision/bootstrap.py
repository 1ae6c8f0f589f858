"""The registers that every USB3 Vision camera has, read through the channel. Pure values.

ABRM: what the camera is. SBRM: what its USB3 Vision part can do. SIRM: what its stream
needs. EIRM: its event channel. Addresses beyond the ABRM are pointers, which differ
between makers. Offsets as in the aravis and NI sources; `register_blocks` has them all.
"""

import struct
import time
from collections.abc import Callable
from dataclasses import dataclass

from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.channel import ChannelLimits
from fieldcam.camera.usb3vision.gencp import HEADER_BYTES, WRITE_OVERHEAD_BYTES
from fieldcam.errors import CameraRefused, CameraUnsupported

_TEXT_BYTES = 64
_TIMESTAMP = 0x1F0
_TIMESTAMP_LATCH = 0x1F8
_HAS_SIRM = 1 << 0
_HAS_EIRM = 1 << 1
_MIN_RESPONSE_S = 1.0
"""Some cameras answer later than they say."""
_MAX_PACKET_BYTES = 1 << 16
_MAX_ALIGNMENT_LOG2 = 16


@dataclass(frozen=True, slots=True)
class Bootstrap:
    """What a driver has to know of a camera; addresses are 0 where a part is absent."""

    serial: str
    limits: ChannelLimits
    manifest_address: int
    sirm_address: int
    eirm_address: int


@dataclass(frozen=True, slots=True)
class Sirm:
    """What the stream needs with the features as they are now set."""

    alignment_bytes: int
    payload_bytes: int
    leader_bytes: int
    trailer_bytes: int


@dataclass(frozen=True, slots=True)
class ClockSample:
    """The camera's clock and the host's monotonic one at the same moment."""

    device_ns: int
    host_ns: int
    uncertainty_ns: int
    """Half the time that the question took."""


def read_bootstrap(registers: Registers) -> Bootstrap:
    """Raises CameraRefused where a register is missing that no camera may leave out, and
    CameraUnsupported where one holds nonsense.
    """
    sbrm = read_u64(registers, 0x1D8)
    capability = read_u64(registers, sbrm + 0x04)
    command_bytes, ack_bytes = read_u32(registers, sbrm + 0x14), read_u32(registers, sbrm + 0x18)
    for length, overhead in ((command_bytes, WRITE_OVERHEAD_BYTES), (ack_bytes, HEADER_BYTES)):
        if length < overhead + 4:
            raise CameraUnsupported(f"The camera says that its packets hold {length} bytes.")
    limits = ChannelLimits(
        min(command_bytes, _MAX_PACKET_BYTES),
        min(ack_bytes, _MAX_PACKET_BYTES),
        max(read_u32(registers, 0x1CC) / 1000, _MIN_RESPONSE_S),
    )
    return Bootstrap(
        _text(registers, 0x144),
        limits,
        manifest_address=read_u64(registers, 0x1D0),
        sirm_address=read_u64(registers, sbrm + 0x20) if capability & _HAS_SIRM else 0,
        eirm_address=read_u64(registers, sbrm + 0x2C) if capability & _HAS_EIRM else 0,
    )


def read_sirm(registers: Registers, address: int) -> Sirm:
    """Read anew whenever a feature that changes the image's size was set."""
    alignment_log2 = read_u32(registers, address) >> 24
    if alignment_log2 > _MAX_ALIGNMENT_LOG2:
        raise CameraUnsupported(f"The camera aligns its transfers to 2^{alignment_log2} bytes.")
    return Sirm(
        1 << alignment_log2,
        read_u64(registers, address + 0x08),
        read_u32(registers, address + 0x10),
        read_u32(registers, address + 0x14),
    )


def latch_clock(registers: Registers) -> ClockSample:
    """Both clocks at one moment; raises CameraRefused where the camera cannot latch its own."""
    return latched(
        lambda: write_u32(registers, _TIMESTAMP_LATCH, 1),
        lambda: read_u64(registers, _TIMESTAMP),
    )


def latched(latch: Callable[[], None], read_ns: Callable[[], int]) -> ClockSample:
    """By whatever latches the camera's clock, and reads what was latched."""
    before_ns = time.monotonic_ns()
    latch()
    after_ns = time.monotonic_ns()
    return ClockSample(read_ns(), (before_ns + after_ns) // 2, (after_ns - before_ns) // 2)


def read_u32(registers: Registers, address: int) -> int:
    """Little-endian, as all registers of the bootstrap."""
    return int.from_bytes(registers.read(address, 4), "little")


def read_u64(registers: Registers, address: int) -> int:
    """As `read_u32`."""
    return int.from_bytes(registers.read(address, 8), "little")


def write_u32(registers: Registers, address: int, value: int) -> None:
    """As `read_u32`."""
    registers.write(address, struct.pack("<I", value))


def _text(registers: Registers, address: int) -> str:
    """Empty where the camera leaves this register out."""
    try:
        content = registers.read(address, _TEXT_BYTES)
    except CameraRefused:
        return ""
    return content.split(b"\0", 1)[0].decode("utf-8", "replace").strip()
