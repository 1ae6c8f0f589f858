"""The bootstrap registers of a USB3 Vision camera, its manifest and its clock.

The ABRM identifies the camera, the SBRM describes its USB3 Vision capabilities, the SIRM configures
its stream and the EIRM its event channel. All but the ABRM are found through vendor-specific
pointers. Offsets follow the aravis and NI sources.
"""

import struct
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.camera.genapi.node_map import Registers
from fieldcam.camera.usb3vision.control import HEADER_BYTES, WRITE_OVERHEAD_BYTES, ChannelLimits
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
STEADY_DRIFT = 1e-4
"""Crystals agree to within 100 ppm."""
MAX_ENTRIES = 64
"""Real cameras have one to three."""
_ENTRY = struct.Struct("<HBB I Q Q 20s 20x")
_FORMAT_SHIFT, _FORMAT_MASK = 10, 0x3F
_KNOWN_FORMATS = (0, 1)
"""XML, plain and zipped."""
_CONTENT_MASK = 0x7
_DEVICE_CONTENT = 0
"""The content type that describes the device rather than its buffers."""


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
    """Read the standard USB3 Vision registers that give channel limits and table addresses.

    Raises:
        CameraRefusedError: If a mandatory register is missing.
        UnsupportedCameraError: If a register has an implausible value.
    """
    sbrm = read_u64(registers, 0x1D8)
    capability = read_u64(registers, sbrm + 0x04)
    command_bytes = read_u32(registers, sbrm + 0x14)
    ack_bytes = read_u32(registers, sbrm + 0x18)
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
    """Read the alignment and transfer sizes from the streaming interface register map.

    Call this again after any change to the image size.
    """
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
    """Read the camera's timestamp register together with the host's monotonic clock.

    Raises:
        CameraRefusedError: If the camera cannot latch (freeze) its timestamp.
    """
    return sample_clock(
        lambda: write_u32(registers, _TIMESTAMP_LATCH, 1),
        lambda: read_u64(registers, _TIMESTAMP),
    )


def sample_clock(latch: Callable[[], None], read_ns: Callable[[], int]) -> ClockSample:
    """Return a simultaneous reading of the camera's and host's clocks, with uncertainty.

    `latch` makes the camera freeze its current timestamp, and `read_ns` reads that value.
    """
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


@dataclass(frozen=True, slots=True)
class DeviceClock:
    """A linear mapping from device time to host time."""

    device_ns: int
    host_ns: int
    """The host's time at `device_ns`."""
    drift: float
    """Host seconds per device second, minus one."""

    def to_host_ns(self, device_ns: int) -> int:
        """Convert a device timestamp to host time."""
        elapsed_ns = device_ns - self.device_ns
        return self.host_ns + elapsed_ns + round(elapsed_ns * self.drift)


def fit_clock(samples: Sequence[ClockSample]) -> DeviceClock:
    """Fit the offset and drift that convert camera timestamps to host time.

    The one or more samples are weighted by their uncertainty. If they span too little time to
    improve on a crystal's known drift, only the offset is fitted.
    """
    weight = np.array([1.0 / (sample.uncertainty_ns + 1_000) ** 2 for sample in samples])
    weight /= weight.sum()
    # Work relative to the first sample, because a float cannot hold years in nanoseconds.
    first = samples[0]
    device = np.array([float(sample.device_ns - first.device_ns) for sample in samples])
    host = np.array([float(sample.host_ns - first.host_ns) for sample in samples])
    center = float(weight @ device)
    offset = float(weight @ (host - device))
    drift = 0.0
    spread = device - center
    uncertainty_ns = max(sample.uncertainty_ns for sample in samples) + 1_000
    if np.ptp(device) * STEADY_DRIFT > 2 * uncertainty_ns:
        slope = float(weight @ (spread * (host - device - offset)) / (weight @ spread**2))
        drift = min(max(slope, -2 * STEADY_DRIFT), 2 * STEADY_DRIFT)
    center_ns = round(center)
    return DeviceClock(
        first.device_ns + center_ns, first.host_ns + center_ns + round(offset), drift
    )


@dataclass(frozen=True, slots=True)
class ManifestEntry:
    """The manifest entry of one description file."""

    file_version: tuple[int, int, int]
    """Major, minor, subminor."""
    schema_version: tuple[int, int]
    file_format: int
    """The declared format. The actual format is detected from the content."""
    describes_device: bool
    address: int
    length: int
    sha1: bytes | None
    """The 20-byte hash, or None if the camera provides none."""


def parse_manifest_entry(content: bytes) -> ManifestEntry:
    """Parse a 64-byte manifest entry."""
    subminor, minor, major, schema, address, length, sha1 = _ENTRY.unpack(content)
    return ManifestEntry(
        (major, minor, subminor),
        (schema >> 24, schema >> 16 & 0xFF),
        schema >> _FORMAT_SHIFT & _FORMAT_MASK,
        schema & _CONTENT_MASK == _DEVICE_CONTENT,
        address,
        length,
        sha1 if any(sha1) else None,
    )


def read_manifest(registers: Registers, address: int) -> tuple[ManifestEntry, ...]:
    """Read the camera's manifest, the table that lists its one or more feature files."""
    count = read_u64(registers, address)
    if not 1 <= count <= MAX_ENTRIES:
        raise UnsupportedCameraError(
            f"The camera reports an implausible number of description files: {count}."
        )
    return tuple(
        parse_manifest_entry(registers.read(address + 8 + index * _ENTRY.size, _ENTRY.size))
        for index in range(count)
    )


def sort_newest_first(entries: tuple[ManifestEntry, ...]) -> list[ManifestEntry]:
    """Sort the device descriptions by schema and file version, newest first.

    Unknown formats come last. If no entry claims to describe the device, all entries are used.
    """
    about_device = [entry for entry in entries if entry.describes_device]
    return sorted(
        about_device or entries,
        key=lambda entry: (
            entry.file_format in _KNOWN_FORMATS,
            entry.schema_version,
            entry.file_version,
        ),
        reverse=True,
    )
