"""Builds a feature file's elements, within bounds and without entities."""

from xml.parsers import expat

from fieldcam.camera.genapi.elements import Element
from fieldcam.camera.genapi.unpacking import ASK_MANUFACTURER_HINT
from fieldcam.camera.genapi.xml_text import escape_ampersands
from fieldcam.errors import FeatureFileError
from fieldcam.foreign.bounds import MAX_FEATURE_ELEMENTS, MAX_FORMULA_TEXT, MAX_XML_DEPTH

FORMULA_TAGS = ("Formula", "Expression")
"""The tag prefixes of elements that contain a formula."""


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
        try:
            self._parser.Parse(text.encode("utf-8", errors="replace"), True)
        except expat.ExpatError:
            if self._root is None or self._open:
                raise
        assert self._root is not None  # The parser rejects a document without a root.
        return self._root

    def _reject_declaration(self, *_declared: object) -> None:
        raise FeatureFileError(
            "The feature file's DOCTYPE contains declarations, which are not allowed.",
            ASK_MANUFACTURER_HINT,
        )

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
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
        element, pieces = self._open.pop()
        element.text = "".join(pieces).strip()
        if element.tag.startswith(FORMULA_TAGS):
            self._formula_text += len(element.text)
            if self._formula_text > MAX_FORMULA_TEXT:
                raise FeatureFileError("The feature file's formulas are too long.")

    def _text(self, text: str) -> None:
        self._open[-1][1].append(text)
