"""Asking a terminal what it can draw, and keeping its answers apart from the keys.

Answers arrive on the same stream as keys, in any order with them, and over a slow connection long
after the question. textual-image's own queries fail in those cases, so they are never run.
"""

import codecs
import io
import re
import sys
from dataclasses import dataclass
from importlib import import_module
from typing import Self

QUERIES = b"\x1b[>q\x1b_Gi=31,s=1,v=1,a=q,t=d,f=24;AAAA\x1b\\\x1b[16t\x1b[c"
"""The version, kitty graphics, the cell size, and last the attributes, which all terminals send."""
TIMEOUT_S = 0.5
MIN_KITTY_VERSION = (0, 28)
"""Older versions, such as Debian 12's, report graphics but can't place images in text cells."""
DEFAULT_CELL_PX = (10, 20)
ATTRIBUTES = re.compile(r"\x1b\[\?([\d;]*)c")
_CELL_SIZE = re.compile(r"\x1b\[6;(\d{1,4});(\d{1,4})t")
_ANSWER = re.compile(
    rf"{ATTRIBUTES.pattern}|{_CELL_SIZE.pattern}|\x1b(?:P>\||_G)[^\x1b]{{0,200}}\x1b\\"
)
ANSWER_START = re.compile(r"\x1b(?:\[\?[\d;]*|\[6;[\d;]*|(?:P>\||_G)[^\x1b]{0,200}\x1b?)\Z")


@dataclass(frozen=True, slots=True)
class Graphics:
    """The pixel graphics that a terminal supports."""

    has_sixel: bool = False
    has_kitty: bool = False
    cell_px: tuple[int, int] | None = None
    """The width and height of a character cell, if known."""

    @classmethod
    def parse(cls, answers: str, cell_px: tuple[int, int] | None = None) -> Self:
        """Read the answers to `QUERIES`, ignoring keys. `cell_px` is the kernel's cell size."""
        attributes, size = ATTRIBUTES.search(answers), _CELL_SIZE.search(answers)
        kitty = re.search(r"kitty\((\d{1,9})\.(\d{1,9})", answers)
        is_old = kitty is not None and (int(kitty[1]), int(kitty[2])) < MIN_KITTY_VERSION
        sizes = cell_px, size and (int(size[2]), int(size[1]))
        return cls(
            has_sixel=attributes is not None and "4" in attributes[1].split(";")[1:],
            has_kitty="\x1b_Gi=31;OK" in answers and not is_old,
            cell_px=next((each for each in sizes if each and all(each)), None),
        )


def load_image_widgets(cell_px: tuple[int, int] | None) -> None:
    """Import textual-image without the queries that it makes when its output is a terminal."""
    terminal = import_module("textual_image._terminal")
    vars(terminal.get_cell_size)["_result"] = terminal.CellSize(*(cell_px or DEFAULT_CELL_PX))
    output, vars(sys)["__stdout__"] = sys.__stdout__, io.StringIO()
    try:
        import_module("textual_image.widget")
    finally:
        vars(sys)["__stdout__"] = output


class KeyDecoder:
    """A UTF-8 decoder for a terminal's input that drops late answers and never raises."""

    def __init__(self) -> None:
        self._utf8 = codecs.getincrementaldecoder("utf-8")("replace")
        self._held = ""

    def decode(self, received: bytes, final: bool = False) -> str:
        """Decode more bytes, holding back the beginning of an answer."""
        text = _ANSWER.sub("", self._held + self._utf8.decode(received, final))
        start = ANSWER_START.search(text)
        self._held = start[0] if start else ""
        return text.removesuffix(self._held)
