"""Unzipping and cleaning of a camera's plain or zipped GenICam XML feature file.

The file comes from an untrusted device, so its packed and unpacked size, element count and nesting
are limited, and entities are not expanded. Otherwise parsing is lenient, because users cannot fix a
camera's file.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass
from xml.etree.ElementTree import Element, tostring
from xml.parsers import expat

from fieldcam._util.limits import FEATURES, MAX_FEATURE_ELEMENTS, MAX_XML_DEPTH, MIB
from fieldcam._util.text import decode_text
from fieldcam.errors import FeatureFileError

FILE_START, LIST_START, EMPTY_START = b"PK\x03\x04", b"PK\x01\x02", b"PK\x05\x06"
MAX_MEMBERS, MAX_TRIED = 64, 4
ROOT = b"RegisterDescription"
_HEADER = struct.Struct("<4xHHHHHIIIHH")
_ENCRYPTED, _HAS_DATA_DESCRIPTOR = 1, 8
_STORED, _DEFLATED = 0, 8
ASK_MANUFACTURER_HINT = (
    "Ask the manufacturer for the camera's GenICam XML file, and set `feature_file` in camera.toml."
)
_DECLARATION = re.compile(r"<\?xml\s[^<>]{0,400}\?>")
_MAX_PREAMBLE = 4000
"""The characters allowed before the XML, where common tools print the camera's name."""
_CONTROLS = re.compile("[\\x00-\\x08\\x0b\\x0c\\x0e-\\x1f\\ufffe\\uffff]")
"""Characters that XML does not allow."""
_STRAY_AMPERSAND = re.compile(r"&(?!(?:amp|lt|gt|quot|apos|#\d{1,7}|#x[0-9A-Fa-f]{1,6});)")
_NULL_GUID = "00000000-0000-0000-0000-000000000000"
_ROOT_ATTRIBUTES = {
    **dict.fromkeys(("ModelName", "VendorName", "StandardNameSpace"), "None"),
    **dict.fromkeys(("SchemaMajorVersion", "MajorVersion"), "1"),
    **dict.fromkeys(("SchemaSubMinorVersion", "MinorVersion", "SubMinorVersion"), "0"),
    **dict.fromkeys(("ProductGuid", "VersionGuid"), _NULL_GUID),
}
"""Valid values for the attributes that the schema requires, but that affect no feature."""
_UNEVALUATED_TAGS = ("pFeature", "Extension", "ToolTip", "Description", "DisplayName", "Visibility")
"""Only listings need these elements, so a fault in them need not reach the strict library."""
ZIP_SIGNATURES = (FILE_START, EMPTY_START)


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
        """Whether this zip member is an XML file other than macOS metadata."""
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
    """Yield the members of a zip archive by walking their local headers."""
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
    """Return a zip member's uncompressed bytes.

    Raise FeatureFileError if it is encrypted, corrupted or compressed by an unsupported method.
    """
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


def decode_xml(data: bytes) -> str:
    """Decode a feature file leniently, dropping padding and any text before the XML.

    Invalid bytes can only affect descriptions, because feature names are ASCII.
    """
    text = _CONTROLS.sub("", decode_text(data.replace(b"\0", b"")))
    declaration = _DECLARATION.search(text, 0, _MAX_PREAMBLE)
    if declaration is not None:
        return text[declaration.end() :].strip()
    begin = text.find("<", 0, _MAX_PREAMBLE)
    return text[max(begin, 0) :].strip()


def escape_ampersands(text: str) -> str:
    """Escape stray ampersands and unknown entities."""
    return text if "<![CDATA[" in text else _STRAY_AMPERSAND.sub("&amp;", text)


def parse_xml(text: str) -> Element:
    """Return the root element, ignoring trailing data, or raise FeatureFileError."""
    try:
        return _TreeBuilder().parse(text)
    except expat.ExpatError as strict:
        escaped = escape_ampersands(text)
        if escaped != text:
            try:
                return _TreeBuilder().parse(escaped)
            except expat.ExpatError:
                pass  # Report the error for the original text.
        raise FeatureFileError(
            f"The feature file is not valid XML ({strict}).", ASK_MANUFACTURER_HINT
        ) from strict


class _TreeBuilder:
    """A builder of elements from parser events, which drops namespace prefixes."""

    def __init__(self) -> None:
        self._root: Element | None = None
        self._open: list[tuple[Element, list[str]]] = []
        self._elements = 0
        self._parser = expat.ParserCreate("utf-8")
        self._parser.buffer_text = True
        # A DOCTYPE is allowed, but declarations would enable entity expansion.
        self._parser.EntityDeclHandler = self._reject_declaration
        self._parser.AttlistDeclHandler = self._reject_declaration
        self._parser.StartElementHandler = self._start
        self._parser.EndElementHandler = self._end
        self._parser.CharacterDataHandler = self._text

    def parse(self, text: str) -> Element:
        """Parse XML and return its root element, ignoring errors after the root has closed."""
        try:
            self._parser.Parse(text.encode("utf-8", errors="replace"), True)
        except expat.ExpatError:
            if self._root is None or self._open:
                raise
        assert self._root is not None  # The parser rejects a document without a root.
        return self._root

    def _reject_declaration(self, *_declared: object) -> None:
        """Raise FeatureFileError when the XML parser meets a declaration in the DOCTYPE."""
        raise FeatureFileError(
            "The feature file's DOCTYPE contains declarations, which are not allowed.",
            ASK_MANUFACTURER_HINT,
        )

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
        """Handle an opening XML tag by adding an element, enforcing count and depth limits."""
        self._elements += 1
        if self._elements > MAX_FEATURE_ELEMENTS or len(self._open) >= MAX_XML_DEPTH:
            raise FeatureFileError(
                "The feature file has too many elements or is nested too deeply."
            )
        plain = {k: v for k, v in attributes.items() if ":" not in k and k != "xmlns"}
        element = Element(tag.rpartition(":")[2], plain)
        if self._open:
            self._open[-1][0].append(element)
        else:
            self._root = element
        self._open.append((element, []))

    def _end(self, _tag: str) -> None:
        element, pieces = self._open.pop()
        element.text = "".join(pieces).strip()

    def _text(self, text: str) -> None:
        self._open[-1][1].append(text)


@dataclass(frozen=True, slots=True, eq=False)
class FeatureFile:
    """The contents of a feature file."""

    vendor: str
    model: str
    schema_version: str
    """The GenApi schema version, such as 1.1."""
    nodes: Mapping[str, Element]
    """The nodes by name, including those in groups and structures."""
    device_ports: tuple[str, ...]
    """The ports that stand for the camera's registers, and not for chunks or events."""
    xml: str
    """The file without the flaws that cameras are known to have, for the `genicam` library."""


def load_feature_file(data: bytes) -> FeatureFile:
    """Parse a plain or zipped feature file, or raise FeatureFileError."""
    root = parse_xml(decode_xml(extract_xml(data)))
    if root.tag != "RegisterDescription":
        raise FeatureFileError(
            f"The XML root element is {root.tag[:40]} instead of RegisterDescription.",
            ASK_MANUFACTURER_HINT,
        )
    return _build_feature_file(root)


def extract_xml(data: bytes) -> bytes:
    """Return the XML, unzipping it if necessary, or raise FeatureFileError."""
    padded = data.lstrip(b"\0")
    plain = unzip_xml(padded) if padded.startswith(ZIP_SIGNATURES) else data
    if len(plain) > FEATURES.max_bytes:
        raise FeatureFileError(
            f"The feature file is larger than {FEATURES.max_bytes // MIB} MiB.",
            ASK_MANUFACTURER_HINT,
        )
    return plain


def _build_feature_file(root: Element) -> FeatureFile:
    # The last declaration of a name wins, as in other implementations. Structures have no name.
    declared = {element.get("Name", str(id(element))): element for element in _iter_ungrouped(root)}
    major, minor = (root.get(f"Schema{part}Version", "?") for part in ("Major", "Minor"))
    known_minor = "0" if minor == "0" else "1"
    namespace = f"http://www.genicam.org/GenApi/Version_1_{known_minor}"
    clean = Element(root.tag, _ROOT_ATTRIBUTES, SchemaMinorVersion=known_minor, xmlns=namespace)
    clean.extend(deepcopy(list(declared.values())))
    for element in list(clean.iter()):
        element[:] = [child for child in element if child.tag not in _UNEVALUATED_TAGS]
    for entry in clean.iter("EnumEntry"):  # One camera has entries such as "GMT+01:00".
        entry.set(
            "Name",
            re.sub(r"\W", lambda k: f"_{ord(k[0]):x}", entry.get("Name", ""), flags=re.ASCII),
        )
    clean.text = "\n"
    for element in clean:
        element.tail = "\n"  # `remove_faults` splits the lines.
    nodes = {name: element for name, element in declared.items() if element.tag != "StructReg"}
    for structure in (element for element in declared.values() if element.tag == "StructReg"):
        access = structure.findall("AccessMode")[:1]
        for entry in structure.findall("StructEntry"):
            entry.extend(access if entry.find("AccessMode") is None else [])
            nodes[entry.get("Name", "")] = entry
    ports = (
        name
        for name, node in nodes.items()
        if node.tag == "Port" and not any(element.tag.endswith("ID") for element in node)
    )
    vendor = root.get("VendorName", "")
    model = root.get("ModelName", "")
    xml = tostring(clean, "us-ascii").decode()
    return FeatureFile(vendor, model, f"{major}.{minor}", nodes, tuple(ports), xml)


def _iter_ungrouped(parent: Element) -> Iterator[Element]:
    for element in parent:
        if element.tag == "Group":
            yield from _iter_ungrouped(element)
        else:
            yield element
