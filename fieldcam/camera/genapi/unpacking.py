"""The XML in a zipped feature file, as leniently as cameras pack it.

Cameras carry archives with extra fields of odd lengths, padding, and lists of contents
that are cut off, which zip libraries refuse. Here each file is read where it begins, by
its own header, and only as long as its data need it.
"""

import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass

from fieldcam.errors import FeatureFileError
from fieldcam.foreign.bounds import FEATURES

FILE_START, LIST_START, EMPTY_START = b"PK\x03\x04", b"PK\x01\x02", b"PK\x05\x06"
ZIP_SIGNATURES = (FILE_START, EMPTY_START)
MAX_MEMBERS, MAX_TRIED = 64, 4
ROOT = b"RegisterDescription"
_HEADER = struct.Struct("<4xHHHHHIIIHH")
_ENCRYPTED, _HAS_DATA_DESCRIPTOR = 1, 8
_STORED, _DEFLATED = 0, 8
ASK_MANUFACTURER_HINT = (
    "Ask the manufacturer for the camera's GenICam XML file, and set `feature_file` in camera.toml."
)


@dataclass(frozen=True, slots=True)
class _Member:
    name: str
    flags: int
    method: int
    checksum: int
    """0 if it is stored after the data."""
    data: memoryview
    """The bytes from the member's data to the end of the archive."""
    packed_bytes: int
    """0 if it is stored after the data."""

    @property
    def is_xml(self) -> bool:
        return self.name.lower().endswith(".xml") and not self.name.startswith("__MACOSX/")

    @property
    def is_folder(self) -> bool:
        return self.name.endswith("/")


def unzip_xml(data: bytes) -> bytes:
    """Extract the feature file from a zip archive, or raise FeatureFileError.

    Cameras' archives have odd extra fields, padding and truncated directories that zip libraries
    reject, so each member is read from its local header. If no member is named .xml, the first one
    is used, because some cameras leave it unnamed.
    """
    members = [member for member in _members(data) if not member.is_folder]
    if not members:
        raise FeatureFileError("The zip archive is empty.", ASK_MANUFACTURER_HINT)
    named = [member for member in members if member.is_xml][:MAX_TRIED] or members[:1]
    found = [_extract_member(member) for member in named]
    return next((content for content in found if ROOT in content), found[0])


def _members(data: bytes) -> Iterator[_Member]:
    position = 0
    for _ in range(MAX_MEMBERS):
        if not data.startswith(FILE_START, position):
            return
        if position + _HEADER.size > len(data):
            raise _make_corrupt_zip_error()
        _version, flags, method, _time, _date, checksum, packed, _size, name, extra = (
            _HEADER.unpack_from(data, position)
        )
        begin = position + _HEADER.size
        text = data[begin : begin + name].decode("cp437")
        if flags & _HAS_DATA_DESCRIPTOR:
            checksum = packed = 0
        content = memoryview(data)[begin + name + extra :]
        yield _Member(text, flags, method, checksum, content, packed)
        # Skip to the next local header, if there is one.
        position = data.find(FILE_START, begin + name + extra + packed)
        if position < 0:
            return


def _extract_member(member: _Member) -> bytes:
    if member.flags & _ENCRYPTED or member.method not in (_STORED, _DEFLATED):
        raise FeatureFileError(
            "The zip archive is encrypted or uses an unsupported compression method.",
            ASK_MANUFACTURER_HINT,
        )
    if member.method == _STORED:
        found = _read_stored(member)
    else:
        inflater = zlib.decompressobj(-zlib.MAX_WBITS)
        try:
            found = inflater.decompress(member.data, FEATURES.max_bytes + 1)
        except zlib.error as error:
            raise _make_corrupt_zip_error() from error
        if not inflater.eof and len(found) <= FEATURES.max_bytes:
            raise _make_corrupt_zip_error()
    if len(found) <= FEATURES.max_bytes and member.checksum not in (0, zlib.crc32(found)):
        raise _make_corrupt_zip_error()
    return found


def _read_stored(member: _Member) -> bytes:
    """Return an uncompressed member, which ends at the directory if its size is unknown."""
    data = member.data.tobytes()
    if member.packed_bytes:
        if member.packed_bytes > len(data):
            raise _make_corrupt_zip_error()
        return data[: member.packed_bytes]
    end = data.find(LIST_START)
    return data if end < 0 else data[:end]


def _make_corrupt_zip_error() -> FeatureFileError:
    return FeatureFileError("The zipped feature file is corrupted.", ASK_MANUFACTURER_HINT)
