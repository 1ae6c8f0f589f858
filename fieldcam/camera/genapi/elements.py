"""A feature file's nodes as plain trees, with the text of numbers turned into numbers."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, field

from fieldcam.camera.genapi.arithmetic import MAX_FLOAT, MAX_INT, MIN_INT, Number
from fieldcam.errors import FeatureFileError

MAX_ADDRESS = 2**64 - 1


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
    try:
        value = float(element.text)
    except ValueError as error:
        raise _make_number_error(element) from error
    if math.isnan(value):
        raise _make_number_error(element)
    return value


def _make_number_error(element: Element) -> FeatureFileError:
    return FeatureFileError(
        f"The camera's feature file has {element.text[:40]!r} under {element.tag} instead"
        " of a number."
    )
