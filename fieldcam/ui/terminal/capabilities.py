"""What a terminal can draw: asking it, and replacing the characters that it lacks.

Answers arrive on the same stream as keys, in any order with them, and over a slow connection long
after the question.
"""

import codecs
import re
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from queue import Queue
from time import monotonic
from typing import Self
from unicodedata import normalize

from rich.cells import cell_len

STATUS, STATUS_OK = "\x1b[5n", "\x1b[0n"
QUERIES = (
    "\x1b_Gi=31,s=1,v=1,a=q,t=d,f=24;AAAA\x1b\\"  # kitty graphics
    "\x1b[?1;1;0S\x1b[?2;1;0S\x1b[?2;4;0S"  # sixel colors, and the current and the largest size
    f"\x1b[16t{STATUS}\x1b[c"  # the cell size, and last the attributes, which all terminals send
).encode()
TIMEOUT_S = 0.5
DEFAULT_CELL_PX = (10, 20)
ATTRIBUTES = re.compile(r"\x1b\[\?([\d;]*)c")
_CELL_SIZE = re.compile(r"\x1b\[6;(\d{1,4});(\d{1,4})t")
_SIXEL_COLORS = re.compile(r"\x1b\[\?1;0;(\d{1,5})S")
_SIXEL_SIZE = re.compile(r"\x1b\[\?2;0;(\d{1,5});(\d{1,5})S")
_ANSWER = re.compile(
    rf"\x1b\[(?:\?[\d;]*[cS]|0n)|{_CELL_SIZE.pattern}|\x1b(?:P>\||_G)[^\x1b]{{0,200}}\x1b\\"
)
ANSWER_START = re.compile(r"\x1b(?:\[\?[\d;]*|\[0|\[6;[\d;]*|(?:P>\||_G)[^\x1b]{0,200}\x1b?)\Z")
SLOW_S, FAST_S = 0.9, 0.4
"""Pictures stop if one takes the first time, and resume once they would take the second."""
PROBE, PROBE_EVERY_S = "\x1b[0m" * 10_000, 10.0
"""What is sent in place of pictures, to notice when the link has recovered."""
MIN_TIMED_CHARS = 8_000
MAX_WAITING_WRITES = 30
"""With more, the terminal has stopped reading, and gets no frames until it has caught up."""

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
    max_px: tuple[int, int] | None = None
    """The largest sixel picture, if the terminal has said. xterm draws nothing of a larger one."""
    sixel_colors: int | None = None

    @classmethod
    def parse(cls, answers: str, cell_px: tuple[int, int] | None = None) -> Self:
        """Read the answers to `QUERIES`, ignoring keys. `cell_px` is the kernel's cell size."""
        attributes = ATTRIBUTES.search(answers)
        size = _CELL_SIZE.search(answers)
        sizes = cell_px, size and (int(size[2]), int(size[1]))
        limits = [(int(width), int(height)) for width, height in _SIXEL_SIZE.findall(answers)]
        colors = _SIXEL_COLORS.search(answers)
        return cls(
            has_sixel=attributes is not None and "4" in attributes[1].split(";")[1:],
            has_kitty="\x1b_Gi=31;OK" in answers,
            cell_px=next((size for size in sizes if size and all(size)), None),
            max_px=max(filter(all, limits), default=None),
            sixel_colors=int(colors[1]) if colors else None,
        )


class Link:
    """The time that pictures take to reach the terminal, during which all text has to wait.

    ssh buffers megabytes, so a write returns long before that. Each picture is therefore followed
    by a status request. If the terminal doesn't answer those, the end of the write has to do.
    """

    def __init__(self) -> None:
        self.has_answers = self.is_slow = False
        self._under_way: deque[tuple[float, int]] = deque()
        """When each picture was sent, and its length."""
        self._picture_chars = 0
        self._arrived_s = 0.0
        self.writes: Queue[str | None] = Queue()
        """The text that the terminal has not taken yet. None ends the thread that writes it."""

    @property
    def is_stalled(self) -> bool:
        """Whether the terminal has stopped reading, as when an ssh connection hangs."""
        return self.writes.qsize() > MAX_WAITING_WRITES

    @property
    def needs_probe(self) -> bool:
        """Whether it is time to check if a slow link has recovered."""
        return self.is_slow and monotonic() > self._arrived_s + PROBE_EVERY_S

    @property
    def is_busy(self) -> bool:
        """Whether a picture is under way. One whose answer was lost must not stop the video."""
        with suppress(IndexError):  # Another thread may empty the queue.
            if monotonic() - self._under_way[-1][0] < PROBE_EVERY_S:
                return True
            self._under_way.clear()
        return False

    def stamp(self, text: str) -> str:
        """Record that some graphics are being sent, and return them with the request."""
        if len(text) < MIN_TIMED_CHARS:
            return text
        self._under_way.append((monotonic(), len(text)))
        return text + STATUS

    def arrive(self) -> None:
        """Record that the oldest picture has arrived."""
        with suppress(IndexError):
            sent_s, chars = self._under_way.popleft()
            self._arrived_s = monotonic()
            took_s = self._arrived_s - sent_s
            if not self.is_slow:
                self.is_slow = took_s > SLOW_S
                self._picture_chars = chars
            elif took_s * self._picture_chars / chars < FAST_S:
                self.is_slow = False


LINK = Link()
"""The link to this process's terminal."""


class KeyDecoder:
    """A UTF-8 decoder for a terminal's input that drops late answers and never raises."""

    def __init__(self) -> None:
        self._utf8 = codecs.getincrementaldecoder("utf-8")("replace")
        self._held = ""

    def decode(self, received: bytes, final: bool = False) -> str:
        """Decode more bytes, holding back the beginning of an answer."""
        text = self._held + self._utf8.decode(received, final)
        for _ in range(text.count(STATUS_OK) * LINK.has_answers):
            LINK.arrive()
        text = _ANSWER.sub("", text)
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
