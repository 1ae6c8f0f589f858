"""Listings of a camera's features, in the order of its category tree.

A problem with one feature is reported in its entry, so that the others are still listed.
"""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from xml.etree.ElementTree import Element

from fieldcam._util.limits import MAX_LISTING_S, MAX_XML_DEPTH
from fieldcam.camera.genapi.feature_file import ASK_MANUFACTURER_HINT, FeatureFile
from fieldcam.camera.genapi.node_map import Entry, NodeMap
from fieldcam.errors import (
    CameraRefusedError,
    FeatureAccessError,
    FeatureFileError,
    MissingFeatureError,
)

_INTEGERS = ("Integer", "IntReg", "MaskedIntReg", "StructEntry", "IntConverter", "IntSwissKnife")
KINDS = {
    **dict.fromkeys(_INTEGERS, "integer"),
    **dict.fromkeys(("Float", "FloatReg", "Converter", "SwissKnife"), "float"),
    **dict.fromkeys(("String", "StringReg"), "string"),
    **{tag: tag.lower() for tag in ("Boolean", "Category", "Command", "Enumeration", "Register")},
    "Missing": "missing",
}
"""The type of a feature by its XML tag. Ports and similar nodes are not features."""


def list_declared(document: FeatureFile) -> Iterator[Entry]:
    """List the features with the constants that the file declares, without a camera."""
    return _list_features(document, lambda name: _describe_declared(document, name))


def list_current(features: NodeMap) -> Iterator[Entry]:
    """List the features with the camera's current values.

    Raises:
        CameraUnpluggedError: If the camera is disconnected while listing.
        CameraUnresponsiveError: If it stops responding.
    """
    return _list_features(features.document, features.describe)


def _list_features(document: FeatureFile, describe: Callable[[str], Entry]) -> Iterator[Entry]:
    if "Root" not in document.nodes:
        raise FeatureFileError("The feature file has no category Root.", ASK_MANUFACTURER_HINT)
    ends_s = time.monotonic() + MAX_LISTING_S
    for depth, name, node in _walk(document, "Root", 0, set()):
        if time.monotonic() >= ends_s:
            raise FeatureFileError("Listing the features takes too long.", ASK_MANUFACTURER_HINT)
        entry: Entry = {
            "name": name,
            "depth": depth,
            "type": KINDS[node.tag],
            "display_name": node.findtext("DisplayName", name),
            "description": node.findtext("Description") or node.findtext("ToolTip", ""),
            "visibility": node.findtext("Visibility", "Beginner"),
            "selects": [element.text for element in node.findall("pSelected")],
        }
        try:
            if name not in document.nodes:
                raise MissingFeatureError("The file lists this feature, but does not declare it.")
            if node.tag == "Category":
                entry["access"] = "RO"
            else:
                entry |= describe(name)
        except (MissingFeatureError, FeatureAccessError, CameraRefusedError) as error:
            entry |= {"access": None, "problem": error.message}
        yield entry


def _walk(
    document: FeatureFile, category: str, depth: int, visited: set[str]
) -> Iterator[tuple[int, str, Element]]:
    """Yield the depth, name and node of each feature below a category, expanding each only once."""
    visited.add(category)
    for member in document.nodes[category].findall("pFeature"):
        name = member.text or ""
        node = document.nodes.get(name, Element("Missing"))
        if node.tag in KINDS:
            yield depth, name, node
        if node.tag == "Category" and name not in visited and depth < MAX_XML_DEPTH:
            yield from _walk(document, name, depth + 1, visited)


def _describe_declared(document: FeatureFile, name: str) -> Entry:
    """Return the access mode and constants of a feature and of the nodes that hold its value."""
    chain: list[Element] = []
    while name in document.nodes and len(chain) < MAX_XML_DEPTH:
        chain.append(document.nodes[name])
        name = chain[-1].findtext("pValue", "")
    node = chain[0]
    children = [child for element in chain for child in element]
    for element in children:
        if element.tag.startswith("p") and element.text not in document.nodes:
            raise MissingFeatureError(f"This feature refers to the missing node {element.text}.")
    modes = {element.text for element in children if element.tag.endswith("AccessMode")}
    is_read_only = "RO" in modes or chain[-1].tag.endswith("SwissKnife")
    entry: Entry = {
        "access": "RO" if is_read_only else "WO" if "WO" in modes else "RW",
        "conditional": any(element.tag.startswith("pIs") for element in children),
    }
    if node.tag != "Command":
        entry["value"] = node.findtext("Value") if node.tag == "String" else None
    if KINDS[node.tag] in ("integer", "float"):
        entry["unit"] = node.findtext("Unit", "")
        for key, tag in (("value", "Value"), ("min", "Min"), ("max", "Max"), ("increment", "Inc")):
            entry[key] = _find_constant(document, node, tag)
    if node.tag == "Enumeration":
        entry["entries"] = [
            {
                "name": element.get("Name", ""),
                "code": _find_constant(document, element),
                "available": None,
            }
            for element in node.findall("EnumEntry")
        ]
        if (code := _find_constant(document, node)) is not None:
            entry["value"] = {choice["code"]: choice["name"] for choice in entry["entries"]}.get(
                code
            )
    return entry


def _find_constant(document: FeatureFile, node: Element, tag: str = "Value") -> float | None:
    """Return a node's numeric property, or None if it depends on a register or a formula."""
    for _ in range(MAX_XML_DEPTH):
        holder = document.nodes.get(node.findtext(f"p{tag}", ""))
        if holder is None or node.tag.endswith("Converter"):
            break
        node = holder
        tag = "Value"
    text = node.findtext(tag, "")[:40]
    with suppress(ValueError):
        return int(text, 0)
    with suppress(ValueError):
        return float(text) if math.isfinite(float(text)) else None
    return None
