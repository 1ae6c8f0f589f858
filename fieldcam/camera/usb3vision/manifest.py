"""The manifest: where in the camera's memory its description files lie."""

import struct
from dataclasses import dataclass

from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.bootstrap import read_u64
from fieldcam.errors import UnsupportedCameraError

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
    """Read the camera's one or more manifest entries."""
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
