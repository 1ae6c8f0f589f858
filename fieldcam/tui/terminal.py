"""What a terminal can draw: asking it, and replacing the characters that it lacks.

Answers arrive on the same stream as keys, in any order with them, and over a slow connection long
after the question.
"""

import codecs
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self
from unicodedata import normalize

from rich.cells import cell_len

QUERIES = b"\x1b_Gi=31,s=1,v=1,a=q,t=d,f=24;AAAA\x1b\\\x1b[16t\x1b[c"
"""Kitty graphics, the cell size, and last the attributes, which all terminals send."""
TIMEOUT_S = 0.5
DEFAULT_CELL_PX = (10, 20)
ATTRIBUTES = re.compile(r"\x1b\[\?([\d;]*)c")
_CELL_SIZE = re.compile(r"\x1b\[6;(\d{1,4});(\d{1,4})t")
_ANSWER = re.compile(
    rf"{ATTRIBUTES.pattern}|{_CELL_SIZE.pattern}|\x1b(?:P>\||_G)[^\x1b]{{0,200}}\x1b\\"
)
ANSWER_START = re.compile(r"\x1b(?:\[\?[\d;]*|\[6;[\d;]*|(?:P>\||_G)[^\x1b]{0,200}\x1b?)\Z")

_COERCED = ("C.UTF-8", "C.utf8", "UTF-8")
"""The values that Python itself gives LC_CTYPE in the C locale."""
CONSOLE_TABLE = str.maketrans(
    "╭╮╰╯┏┓┗┛┣┫┻╋━╸╺╶╴╷╵╻╹┃✓✗●○◀▶▁▂▃▅▆▇▏▎▊▔…\N{EN DASH}", "┌┐└┘┌┐└┘├┤┴┼─────│││││√x■·◄►_▄▄▄██    .-"
)
"""Replacements from code page 437, which every font of the Linux console has."""
_ASCII_TABLE = str.maketrans("█▀▄▌▐─═│║┌┐└┘├┤┬┴┼←→↑↓▼▲►◄·•√■±°", "#####-=||+++++++++<>^vv^><.*+*~d")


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
        sizes = cell_px, size and (int(size[2]), int(size[1]))
        return cls(
            has_sixel=attributes is not None and "4" in attributes[1].split(";")[1:],
            has_kitty="\x1b_Gi=31;OK" in answers,
            cell_px=next((each for each in sizes if each and all(each)), None),
        )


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


def has_utf8(environ: Mapping[str, str]) -> bool:
    """Return whether the locale uses UTF-8, assuming so if none is set."""
    ctype = environ.get("LC_CTYPE", "")
    lang = environ.get("LANG", "")
    locale = environ.get("LC_ALL") or (ctype if ctype not in _COERCED else lang or ctype) or lang
    return not locale or "utf8" in locale.lower().replace("-", "")


def to_ascii(text: str) -> str:
    """Convert text to the nearest ASCII of the same display width."""
    if text.isascii():
        return text
    return "".join(map(_char_to_ascii, text.translate(CONSOLE_TABLE).translate(_ASCII_TABLE)))


def _char_to_ascii(letter: str) -> str:
    """Strip a letter's accents, or replace each of its cells with a question mark."""
    if letter.isascii():
        return letter
    plain = normalize("NFKD", letter)[0]
    width = cell_len(letter)
    return plain if plain.isascii() and width == 1 else "?" * width
