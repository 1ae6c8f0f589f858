"""What the XML of a workbook costs to read, found out before its sheets are built of it.

The libraries that build them take some 20 microseconds for each element; this takes one.
"""

from contextlib import suppress
from typing import IO
from xml.parsers import expat
from zipfile import ZipFile

from fieldcam.errors import InputError
from fieldcam.exchange.tables.sheets import make_table_size_error
from fieldcam.foreign.bounds import MAX_EMPTY_ELEMENTS, MAX_WORKBOOK_ELEMENTS, MAX_XML_DEPTH

_COPY_CELLS_HINT = "Copy the filled cells into a new workbook and save it."


def check_markup(name: str, archive: ZipFile) -> None:
    """Raise InputError if a workbook's XML has too many elements or is nested too deeply.

    Parts that are not XML, such as images, are ignored.
    """
    count = _ElementCounter(name)
    for part in archive.infolist():
        with archive.open(part) as content, suppress(expat.ExpatError, LookupError):
            count.add(content)


class _ElementCounter:
    """A streaming counter of a workbook's XML elements."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._elements = self._empty = self._depth = 0
        self._is_empty_so_far = False

    def add(self, content: IO[bytes]) -> None:
        parser = expat.ParserCreate()
        parser.buffer_text = True
        parser.StartElementHandler = self._start
        parser.EndElementHandler = self._end
        parser.CharacterDataHandler = self._text
        parser.EntityDeclHandler = _stop_at_entity
        self._depth = 0
        parser.ParseFile(content)

    def _start(self, _tag: str, _attributes: dict[str, str]) -> None:
        self._elements += 1
        self._depth += 1
        self._is_empty_so_far = True
        if self._elements > MAX_WORKBOOK_ELEMENTS:
            raise make_table_size_error(
                self._name, f"more than {MAX_WORKBOOK_ELEMENTS:,} rows, cells and values"
            )
        if self._depth > MAX_XML_DEPTH:
            raise InputError(
                f"{self._name} is corrupted: its XML is nested too deeply.", _COPY_CELLS_HINT
            )

    def _end(self, _tag: str) -> None:
        self._depth -= 1
        self._empty += self._is_empty_so_far
        self._is_empty_so_far = False
        if self._empty > MAX_EMPTY_ELEMENTS:
            raise InputError(
                f"{self._name} has more than {MAX_EMPTY_ELEMENTS:,} empty rows and cells.",
                _COPY_CELLS_HINT,
            )

    def _text(self, text: str) -> None:
        self._is_empty_so_far = self._is_empty_so_far and text.isspace()


def _stop_at_entity(*_declared: object) -> None:
    """Stop at an entity declaration, which could expand without limit. The reader rejects it."""
    raise expat.ExpatError
