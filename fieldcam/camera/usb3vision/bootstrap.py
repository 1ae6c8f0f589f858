"""The bootstrap registers of a USB3 Vision camera, its manifest and its clock.

The ABRM identifies the camera, the SBRM describes its USB3 Vision capabilities, the SIRM configures
its stream and the EIRM its event channel. All but the ABRM are found through vendor-specific
pointers. Offsets follow the aravis and NI sources.
"""

import struct
import time
from collections.abc import Callable
from dataclasses import dataclass

from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.channel import ChannelLimits
from fieldcam.camera.usb3vision.gencp import HEADER_BYTES, WRITE_OVERHEAD_BYTES
from fieldcam.errors import CameraRefusedError, UnsupportedCameraError

_TEXT_BYTES = 64
_TIMESTAMP = 0x1F0
_TIMESTAMP_LATCH = 0x1F8
_HAS_SIRM = 1 << 0
_HAS_EIRM = 1 << 1
_MIN_RESPONSE_S = 1.0
"""Some cameras respond later than they claim to."""
_MAX_PACKET_BYTES = 1 << 16
_MAX_ALIGNMENT_LOG2 = 16


@dataclass(frozen=True, slots=True)
class Bootstrap:
    """The bootstrap values that a driver needs. An address is 0 if that block is absent."""

    serial: str
    limits: ChannelLimits
    manifest_address: int
    sirm_address: int
    eirm_address: int


@dataclass(frozen=True, slots=True)
class Sirm:
    """The stream's requirements with the current feature settings."""

    alignment_bytes: int
    payload_bytes: int
    leader_bytes: int
    trailer_bytes: int


@dataclass(frozen=True, slots=True)
class ClockSample:
    """Simultaneous values of the camera's clock and the host's monotonic clock."""

    device_ns: int
    host_ns: int
    uncertainty_ns: int
    """Half the round-trip time."""


def read_bootstrap(registers: Registers) -> Bootstrap:
    """Read the bootstrap registers.

    Raises:
        CameraRefusedError: If a mandatory register is missing.
        UnsupportedCameraError: If a register has an implausible value.
    """
    sbrm = read_u64(registers, 0x1D8)
    capability = read_u64(registers, sbrm + 0x04)
    command_bytes, ack_bytes = read_u32(registers, sbrm + 0x14), read_u32(registers, sbrm + 0x18)
    for length, overhead in ((command_bytes, WRITE_OVERHEAD_BYTES), (ack_bytes, HEADER_BYTES)):
        if length < overhead + 4:
            raise UnsupportedCameraError(
                f"The camera reports an implausible packet size of {length} bytes."
            )
    limits = ChannelLimits(
        min(command_bytes, _MAX_PACKET_BYTES),
        min(ack_bytes, _MAX_PACKET_BYTES),
        max(read_u32(registers, 0x1CC) / 1000, _MIN_RESPONSE_S),
    )
    return Bootstrap(
        _read_string(registers, 0x144),
        limits,
        manifest_address=read_u64(registers, 0x1D0),
        sirm_address=read_u64(registers, sbrm + 0x20) if capability & _HAS_SIRM else 0,
        eirm_address=read_u64(registers, sbrm + 0x2C) if capability & _HAS_EIRM else 0,
    )


def read_sirm(registers: Registers, address: int) -> Sirm:
    """Read the SIRM, which must be repeated after any change to the image size."""
    alignment_log2 = read_u32(registers, address) >> 24
    if alignment_log2 > _MAX_ALIGNMENT_LOG2:
        raise UnsupportedCameraError(
            f"The camera reports an implausible transfer alignment of 2^{alignment_log2} bytes."
        )
    return Sirm(
        1 << alignment_log2,
        read_u64(registers, address + 0x08),
        read_u32(registers, address + 0x10),
        read_u32(registers, address + 0x14),
    )


def latch_clock(registers: Registers) -> ClockSample:
    """Sample both clocks, raising CameraRefusedError if the camera cannot latch its own."""
    return sample_clock(
        lambda: write_u32(registers, _TIMESTAMP_LATCH, 1),
        lambda: read_u64(registers, _TIMESTAMP),
    )


def sample_clock(latch: Callable[[], None], read_ns: Callable[[], int]) -> ClockSample:
    """Sample both clocks using the given functions to latch and read the camera's."""
    before_ns = time.monotonic_ns()
    latch()
    after_ns = time.monotonic_ns()
    return ClockSample(read_ns(), (before_ns + after_ns) // 2, (after_ns - before_ns) // 2)


def read_u32(registers: Registers, address: int) -> int:
    """Read a little-endian 32-bit register."""
    return int.from_bytes(registers.read(address, 4), "little")


def read_u64(registers: Registers, address: int) -> int:
    """Read a little-endian 64-bit register."""
    return int.from_bytes(registers.read(address, 8), "little")


def write_u32(registers: Registers, address: int, value: int) -> None:
    """Write a little-endian 32-bit register."""
    registers.write(address, struct.pack("<I", value))


def _read_string(registers: Registers, address: int) -> str:
    """Read a string register, or return "" if the camera omits it."""
    try:
        content = registers.read(address, _TEXT_BYTES)
    except CameraRefusedError:
        return ""
    return content.split(b"\0", 1)[0].decode("utf-8", "replace").strip()
