"""Parsing of a camera's plain or zipped GenICam XML feature file.

The file comes from an untrusted device, so its packed and unpacked size, element count and nesting
are limited, and entities are not expanded. Otherwise parsing is lenient, because users cannot fix a
camera's file.
"""

from __future__ import annotations

import codecs
import math
import re
import struct
import zlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from xml.parsers import expat

from fieldcam._util.limits import (
    FEATURES,
    MAX_FEATURE_ELEMENTS,
    MAX_FORMULA_TEXT,
    MAX_XML_DEPTH,
    MIB,
)
from fieldcam.camera.genapi.arithmetic import MAX_FLOAT, MAX_INT, MIN_INT, Number
from fieldcam.errors import FeatureFileError

MAX_ADDRESS = 2**64 - 1
FILE_START, LIST_START, EMPTY_START = b"PK\x03\x04", b"PK\x01\x02", b"PK\x05\x06"
MAX_MEMBERS, MAX_TRIED = 64, 4
ROOT = b"RegisterDescription"
_HEADER = struct.Struct("<4xHHHHHIIIHH")
_ENCRYPTED, _HAS_DATA_DESCRIPTOR = 1, 8
_STORED, _DEFLATED = 0, 8
ASK_MANUFACTURER_HINT = (
    "Ask the manufacturer for the camera's GenICam XML file, and set `feature_file` in camera.toml."
)
UTF16_BOMS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_DECLARATION = re.compile(r"<\?xml\s[^<>]{0,400}\?>")
_ENCODING = re.compile(rb"<\?xml\s[^<>]{0,200}?encoding\s{0,9}=\s{0,9}[\"']([-A-Za-z0-9_.]{1,40})")
_TEXT_CODES = ("utf-8", "ascii", "latin", "iso8859", "cp", "gb", "big5", "shift", "euc", "koi8")
"""The prefixes of Python's names for ASCII-compatible encodings."""
_MAX_PREAMBLE = 4000
"""The characters allowed before the XML, where common tools print the camera's name."""
_CONTROLS = re.compile("[\\x00-\\x08\\x0b\\x0c\\x0e-\\x1f\\ufffe\\uffff]")
"""Characters that XML does not allow."""
_STRAY_AMPERSAND = re.compile(r"&(?!(?:amp|lt|gt|quot|apos|#\d{1,7}|#x[0-9A-Fa-f]{1,6});)")
FORMULA_TAGS = ("Formula", "Expression")
"""The tag prefixes of elements that contain a formula."""
_NOT_INHERITED = ("StructEntry", "Extension", "ToolTip", "Description", "DisplayName")
"""The children of a StructReg that its entries do not inherit."""


@dataclass(slots=True, eq=False)
class Element:
    """An XML element without namespaces."""

    tag: str
    attributes: dict[str, str]
    children: list[Element] = field(default_factory=list)
    text: str = ""
    """The element's own text, stripped."""

    @property
    def name(self) -> str:
        """The node's name, or empty if the element is not a node."""
        return self.attributes.get("Name", "")

    def first(self, *tags: str) -> Element | None:
        """Return the first child with one of these tags."""
        return next((child for child in self.children if child.tag in tags), None)

    def all(self, *tags: str) -> Iterator[Element]:
        """Iterate over the children with one of these tags, in file order."""
        return (child for child in self.children if child.tag in tags)

    def child_text(self, tag: str, default: str = "") -> str:
        """Return the text of the first child with this tag."""
        child = self.first(tag)
        return default if child is None else child.text


def parse_integer(element: Element) -> int:
    """Parse an element's text as an integer, clamped to the signed 64-bit range."""
    return max(MIN_INT, min(MAX_INT, _integer(element)))


def parse_address(element: Element) -> int:
    """Parse an element's text as a 64-bit address."""
    return _integer(element) & MAX_ADDRESS


def parse_number(element: Element) -> Number:
    """Parse an element's text as an integer or float, clamping infinity to the largest float."""
    try:
        return parse_integer(element)
    except FeatureFileError:
        return max(-MAX_FLOAT, min(MAX_FLOAT, _float(element)))


def _integer(element: Element) -> int:
    """Parse an element's text as a decimal or hexadecimal integer, without clamping."""
    text = element.text
    if len(text) > 40:
        raise _make_number_error(element)
    try:
        return int(text, 16) if "x" in text.lower() else int(text)
    except ValueError:
        value = _float(element)
    if not value.is_integer():
        raise _make_number_error(element)
    return int(value)  # Some files write integers as 1e+06 or 4.0.


def _float(element: Element) -> float:
    """Parse an element's text as a float, raising FeatureFileError if invalid or NaN."""
    try:
        value = float(element.text)
    except ValueError as error:
        raise _make_number_error(element) from error
    if math.isnan(value):
        raise _make_number_error(element)
    return value


def _make_number_error(element: Element) -> FeatureFileError:
    """Build the error for an XML element whose text should be a number but is not."""
    return FeatureFileError(
        f"The camera's feature file has {element.text[:40]!r} under {element.tag} instead"
        " of a number."
    )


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
    text = _CONTROLS.sub(" ", _decode_bytes(data))
    declaration = _DECLARATION.search(text, 0, _MAX_PREAMBLE)
    if declaration is not None:
        return text[declaration.end() :].strip()
    begin = text.find("<", 0, _MAX_PREAMBLE)
    return text[max(begin, 0) :].strip()


def escape_ampersands(text: str) -> str:
    """Escape stray ampersands and unknown entities."""
    return text if "<![CDATA[" in text else _STRAY_AMPERSAND.sub("&amp;", text)


def _decode_bytes(data: bytes) -> str:
    """Decode XML bytes as UTF-16 if they look like it, or else as declared or as UTF-8."""
    if data.startswith(UTF16_BOMS):
        return data.decode("utf-16", errors="replace")
    if data[:2] in (b"<\0", b"\0<"):
        return data.decode("utf-16-le" if data[0] else "utf-16-be", errors="replace")
    declared = _ENCODING.search(data[:_MAX_PREAMBLE])
    code = "utf-8" if declared is None else declared[1].decode("ascii")
    try:
        known = codecs.lookup(code).name
    except LookupError:
        known = "utf-8"
    if not known.startswith(_TEXT_CODES):
        known = "utf-8"  # For example, UTF-16 declared in a single-byte file.
    try:
        return data.decode("utf-8-sig" if known == "utf-8" else known)
    except UnicodeDecodeError:
        return data.decode("utf-8-sig", errors=_AS_LATIN_1)


def _latin_1(error: UnicodeError) -> tuple[str, int]:
    """Decode invalid UTF-8 bytes as Latin-1, acting as a `codecs` error handler.

    Return the replacement text and the position at which decoding resumes.
    """
    assert isinstance(error, UnicodeDecodeError)
    bad = error.object[error.start : error.end]
    return bad.decode("latin-1"), error.end


_AS_LATIN_1 = "fieldcam.latin-1"
codecs.register_error(_AS_LATIN_1, _latin_1)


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
        self._elements = self._formula_text = 0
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
        element = Element(tag.rpartition(":")[2], attributes)
        if self._open:
            self._open[-1][0].children.append(element)
        else:
            self._root = element
        self._open.append((element, []))

    def _end(self, _tag: str) -> None:
        """Handle a closing XML tag by storing its text, enforcing the formula length limit."""
        element, pieces = self._open.pop()
        element.text = "".join(pieces).strip()
        if element.tag.startswith(FORMULA_TAGS):
            self._formula_text += len(element.text)
            if self._formula_text > MAX_FORMULA_TEXT:
                raise FeatureFileError("The feature file's formulas are too long.")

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
    """The nodes by name. Structure entries become MaskedIntReg nodes, and groups are flattened."""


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
    """Collect the vendor, model, schema version and nodes from the XML root element."""
    attributes = root.attributes
    # The last declaration of a name wins, as in other implementations.
    nodes = {element.name: element for element in _iter_nodes(root)}
    return FeatureFile(
        vendor=attributes.get("VendorName", ""),
        model=attributes.get("ModelName", ""),
        schema_version=".".join(
            attributes.get(f"Schema{part}Version", "?") for part in ("Major", "Minor")
        ),
        nodes=nodes,
    )


def _iter_nodes(parent: Element) -> Iterator[Element]:
    """Yield the named node elements, flattening `Group` and expanding `StructReg`."""
    for element in parent.children:
        if element.tag == "Group":
            yield from _iter_nodes(element)
        elif element.tag == "StructReg":
            yield from _expand_structure(element)
        elif element.name:
            yield element


def _expand_structure(structure: Element) -> Iterator[Element]:
    """Expand a `StructReg` element into one register element per `StructEntry`.

    Each inherits the structure's shared children.
    """
    shared = [child for child in structure.children if child.tag not in _NOT_INHERITED]
    entries = list(structure.all("StructEntry"))
    if len(entries) * len(shared) > MAX_FEATURE_ELEMENTS:
        raise FeatureFileError(
            f"The feature file's structure {structure.name or 'without a name'} is too large."
        )
    for entry in entries:
        own = {child.tag for child in entry.children}
        children = entry.children + [child for child in shared if child.tag not in own]
        yield Element("MaskedIntReg", entry.attributes, children)
