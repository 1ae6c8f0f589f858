"""Unzipping and cleaning of a camera's plain or zipped GenICam XML feature file.

The file comes from an untrusted device, so its packed and unpacked size, element count and nesting
are limited. Otherwise parsing is lenient, because users cannot fix a camera's file.
"""

import re
import struct
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass
from io import StringIO
from itertools import islice
from xml.etree.ElementTree import Element, ParseError, iterparse, tostring

from fieldcam._util.limits import FEATURES, MAX_FEATURE_ELEMENTS, MAX_XML_DEPTH, MIB
from fieldcam._util.text import decode_text
from fieldcam.errors import FeatureFileError

ASK_MANUFACTURER_HINT = (
    "Ask the manufacturer for the camera's GenICam XML file, and set `feature_file` in camera.toml."
)
MAX_MEMBERS = 8
_ROOT_START = b"<RegisterDescription"
_LOCAL_HEADER = re.compile(rb"PK\x03\x04.{26}", re.DOTALL)
_STORED = 0
_DATA_DESCRIPTOR = b"PK\x07\x08"
_CONTROLS = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f]")
"""The characters that XML does not allow."""
_COMMENT_OR_ROOT = re.compile(r"<!--.*?(?:-->|\Z)|(?P<root><RegisterDescription)", re.DOTALL)
_WRAPPER = '<file xmlns:xsi="xsi" xmlns:xi="xi">'
"""An element around the root, with the prefixes that some files use without declaring them."""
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
    # The declaration is skipped, because cameras state the wrong encoding there.
    text = _CONTROLS.sub("", decode_text(extract_xml(data)))
    starts = (found.start() for found in _COMMENT_OR_ROOT.finditer(text) if found["root"])
    if (start := next(starts, None)) is None:
        raise FeatureFileError(
            "The feature file is not valid XML (it has no RegisterDescription).",
            ASK_MANUFACTURER_HINT,
        )
    # Tools print the camera's name before the root. Without a DOCTYPE, no entity can expand.
    text = text[start:]
    try:
        root = _parse_root(text if "<![CDATA[" in text else _STRAY_AMPERSAND.sub("&amp;", text))
    except ParseError as error:
        raise FeatureFileError(
            f"The feature file is not valid XML ({error}).", ASK_MANUFACTURER_HINT
        ) from error
    return _build_feature_file(root)


def extract_xml(data: bytes) -> bytes:
    """Return the XML, unzipping it if necessary, or raise FeatureFileError."""
    plain = _unzip(data) if data.lstrip(b"\0").startswith(b"PK") else data
    if len(plain) > FEATURES.max_bytes:
        raise FeatureFileError(
            f"The feature file is larger than {FEATURES.max_bytes // MIB} MiB.",
            ASK_MANUFACTURER_HINT,
        )
    return plain


def _unzip(archive: bytes) -> bytes:
    """Return the member that is a feature file, or else the first, or raise FeatureFileError.

    `zipfile` refuses the malformed extra field in the directory of some cameras' archives.
    """
    members = []
    for header in islice(_LOCAL_HEADER.finditer(archive), MAX_MEMBERS):
        method, packed_bytes, name_bytes, extra_bytes = struct.unpack("<8xH8xI4xHH", header[0])
        content = archive[header.end() + name_bytes + extra_bytes :][: packed_bytes or None]
        with suppress(zlib.error):
            if method == _STORED:
                content = content.partition(_DATA_DESCRIPTOR)[0]
            else:
                inflater = zlib.decompressobj(-zlib.MAX_WBITS)
                content = inflater.decompress(content, FEATURES.max_bytes + 1)
            # The checksum is in the header or after the data.
            is_intact = zlib.crc32(content).to_bytes(4, "little") in archive
            if is_intact or len(content) > FEATURES.max_bytes:
                members.append(content)
    if not members:
        raise FeatureFileError(
            "The zip archive has no feature file, or it is corrupted or encrypted.",
            ASK_MANUFACTURER_HINT,
        )
    return next((content for content in members if _ROOT_START in content), members[0])


def _parse_root(text: str) -> Element:
    """Return the root element without namespaces, ignoring whatever follows it."""
    depth = elements = -1  # The wrapper does not count.
    for event, element in iterparse(StringIO(_WRAPPER + text), ("start", "end")):
        if event == "start":
            depth += 1
            elements += 1
            if elements > MAX_FEATURE_ELEMENTS or depth > MAX_XML_DEPTH:
                raise FeatureFileError(
                    "The feature file has too many elements or is nested too deeply."
                )
            continue
        element.tag = element.tag.rpartition("}")[2]
        element.attrib = {name: value for name, value in element.items() if "}" not in name}
        element.text = (element.text or "").strip()
        depth -= 1
        if depth == 0:
            break
    root: Element = element
    return root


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
        element.tail = None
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
