"""What single cells of a caliper table say; each complaint names the cell's place."""

import math
import re
from contextlib import suppress
from dataclasses import dataclass, replace

from fieldcam.errors import BadInput
from fieldcam.exchange.tables.problems import quote
from fieldcam.values import Presence

FALLEN = frozenset({"fallen", "fell", "dropped", "drop", "abscised", "shed", "gone", "thinned"})
NOT_MEASURED = frozenset(
    {"not_measured", "nm", "n.m.", "not_seen", "hidden", "missed", "missing", "skipped", "?"}
    | {"not_found", "not_recorded", "nr", "n.r.", "unknown"}
)
NOTHING = frozenset({"na", "n/a", "nan", "#n/a", "null", "none", "n.a."})
"""What programs write for an empty cell, and people for what they did not measure."""
_DECIMAL = re.compile(r"([+-]?(?:\d+(?:[.,]\d*)?|[.,]\d+))(?:\s?mm)?", re.IGNORECASE)
WORDS = "Leave the cell empty, or write fallen or not measured."


@dataclass(frozen=True, slots=True)
class SizeCell:
    """A size, or what stands in its stead."""

    diameter_mm: float | None = None
    presence: Presence | None = None
    """What a word says: FALLEN or NOT_SEEN."""
    nothing: bool = False
    """A word of NOTHING, which only the whole table can explain."""


def size_of(text: str, place: str) -> SizeCell:
    """Millimetres with a point or a comma, a word, or an empty cell."""
    word = "_".join(text.lower().split())
    if not word:
        return SizeCell()
    if word in NOTHING:
        return SizeCell(nothing=True)
    if word in FALLEN:
        return SizeCell(presence=Presence.FALLEN)
    if word in NOT_MEASURED:
        return SizeCell(presence=Presence.NOT_SEEN)
    return SizeCell(_diameter_mm(text, place))


def stated(size: SizeCell, text: str, place: str) -> SizeCell:
    """The same where a column of states says what became of the fruit."""
    if text not in list(Presence):
        raise BadInput(f"{place}: {text!r} is none of {', '.join(Presence)}.")
    if (text == Presence.SIZED) != (size.diameter_mm is not None):
        raise BadInput(f"{place}: a fruit has a size exactly where it is {Presence.SIZED}.")
    return replace(size, presence=Presence(text))


def certainty_of(text: str, place: str) -> float:
    """That a fruit is the one of the visits before."""
    with suppress(ValueError):
        if 0.0 <= (value := float(text)) <= 1.0:
            return value
    raise BadInput(f"{place}: {text!r} is no certainty from 0 to 1.")


def _diameter_mm(text: str, place: str) -> float:
    """Millimetres, with a point or a comma."""
    written = _DECIMAL.fullmatch(text)
    if written is None:
        raise BadInput(f"{place}: {quote(text)} is not a diameter in mm.", WORDS)
    value = float(written[1].replace(",", "."))
    if value <= 0 or not math.isfinite(value):
        raise BadInput(f"{place}: {quote(text)} is not a possible diameter.", WORDS)
    return value
