"""Parsing single cells of a caliper table."""

import math
import re
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import IntEnum

from fieldcam.errors import InputError
from fieldcam.exchange.tables.problems import quote
from fieldcam.values import Presence


class Placeholder(IntEnum):
    """A kind of cell that may stand for a fallen fruitlet, from least to most explicit."""

    MISSING = 0
    EMPTY = 1
    DASH = 2
    MARK = 3
    FALLEN_TEXT = 4

    @property
    def description(self) -> str:
        """The kind in words, for messages."""
        return ("NA or missing", "empty cells", "a dash", "x, 0 or off", "a word for fallen")[self]


FALLEN = frozenset({"fallen", "fell", "dropped", "drop", "abscised", "shed", "gone", "thinned"})
NOT_MEASURED = frozenset(
    {"not_measured", "nm", "n.m.", "not_seen", "hidden", "missed", "skipped", "?"}
    | {"not_recorded", "nr", "n.r.", "unknown", "unmeasured"}
)
PLACEHOLDERS = {
    **dict.fromkeys(
        ("na", "n/a", "nan", "#n/a", "null", "none", "n.a.", "missing", "not_found"),
        Placeholder.MISSING,
    ),
    "": Placeholder.EMPTY,
    **dict.fromkeys(
        ("-", "--", "---", ".", "\N{EN DASH}", "\N{EM DASH}", "\N{MINUS SIGN}"), Placeholder.DASH
    ),
    **dict.fromkeys(("x", "xx", "\N{MULTIPLICATION SIGN}", "off"), Placeholder.MARK),
}
_DECIMAL = re.compile(r"([+-]?(?:\d+(?:[.,]\d*)?|[.,]\d+))(?:\s?mm)?", re.IGNORECASE)
_SIZE_HINT = 'Enter a diameter in mm, "fallen" or "not measured".'


@dataclass(frozen=True, slots=True)
class SizeCell:
    """The content of a size cell: a diameter, a word or a placeholder."""

    diameter_mm: float | None = None
    presence: Presence | None = None
    """The state that a word or a state column gives."""
    placeholder: Placeholder | None = None


def parse_size_cell(text: str, location: str) -> SizeCell:
    """Parse a size cell; a diameter may have a decimal point or comma.

    Raises:
        InputError: If the text is not a diameter, a known word or a placeholder. The message starts
            with `location`.
    """
    token = "_".join(text.lower().split())
    if token in PLACEHOLDERS:
        return SizeCell(placeholder=PLACEHOLDERS[token])
    if token in FALLEN:
        return SizeCell(presence=Presence.FALLEN, placeholder=Placeholder.FALLEN_TEXT)
    if token in NOT_MEASURED:
        return SizeCell(presence=Presence.NOT_SEEN)
    number = _DECIMAL.fullmatch(text)
    if number is None:
        raise InputError(f"{location}: {quote(text)} is not a diameter in mm.", _SIZE_HINT)
    diameter_mm = float(number[1].replace(",", "."))
    if diameter_mm < 0 or not math.isfinite(diameter_mm):
        raise InputError(f"{location}: {quote(text)} is not a possible diameter.", _SIZE_HINT)
    return SizeCell(diameter_mm) if diameter_mm else SizeCell(placeholder=Placeholder.MARK)


def apply_state(size: SizeCell, text: str, location: str) -> SizeCell:
    """Apply the value of a state column to a size cell."""
    if text not in list(Presence):
        raise InputError(f"{location}: {text!r} is not one of {', '.join(Presence)}.")
    if (text == Presence.SIZED) != (size.diameter_mm is not None):
        raise InputError(
            f"{location}: a fruit must have a size if and only if its state is {Presence.SIZED}."
        )
    return replace(size, presence=Presence(text))


def parse_confidence(text: str, location: str) -> float:
    """Parse a match confidence from 0 to 1."""
    with suppress(ValueError):
        if 0.0 <= (value := float(text)) <= 1.0:
            return value
    raise InputError(f"{location}: {text!r} is not a confidence from 0 to 1.")
