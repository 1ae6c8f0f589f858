"""Parsing of a camera's plain or zipped GenICam XML feature file.

The file comes from an untrusted device, so its packed and unpacked size, element count and nesting
are limited, and entities are not expanded. Otherwise parsing is lenient, because users cannot fix a
camera's file.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from fieldcam.camera.genapi.elements import Element
from fieldcam.camera.genapi.unpacking import ASK_MANUFACTURER_HINT, ZIP_SIGNATURES, unzip_xml
from fieldcam.camera.genapi.xml_text import decode_xml
from fieldcam.camera.genapi.xml_tree import parse_xml
from fieldcam.errors import FeatureFileError
from fieldcam.foreign.bounds import FEATURES, MAX_FEATURE_ELEMENTS, MIB

_NOT_INHERITED = ("StructEntry", "Extension", "ToolTip", "Description", "DisplayName")
"""The children of a StructReg that its entries do not inherit."""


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
    for element in parent.children:
        if element.tag == "Group":
            yield from _iter_nodes(element)
        elif element.tag == "StructReg":
            yield from _expand_structure(element)
        elif element.name:
            yield element


def _expand_structure(structure: Element) -> Iterator[Element]:
    """Expand a structure into one register per entry, each with the shared children."""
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
