"""The readings of USB calipers, which type a number much faster than a person can.

Models differ in their sign, decimal mark, unit and terminators: `+008,520`, `0.3350 in`, or `8.52`
followed by Enter and Tab.
"""

import re
from dataclasses import dataclass

from fieldcam.errors import InputError

BURST_GAP_S = 0.04
"""Keys that follow each other within this time come from one device, not from a hand."""
TERMINATORS = frozenset({"enter", "tab", "ctrl+j"})
CURSOR_KEYS = frozenset({"up", "down", "left", "right", "home"})
"""Calipers made for spreadsheets end a reading with these, to move to the next cell."""
MM_PER_INCH = 25.4
MAX_INCHES = 2.0
_DECIMAL = re.compile(r"\d[.,]\d")
_READING = re.compile(r"([+-]?(?:\d+[.,]?\d*|[.,]\d+))(mm|in|inch|inches|\"|)", re.IGNORECASE)


@dataclass(slots=True)
class KeyBurst:
    """Keys that arrived in quick succession, up to and including their terminators."""

    text: str = ""
    terminators: int = 0
    last_s: float = 0.0

    @property
    def is_reading(self) -> bool:
        """Whether it contains a decimal number."""
        return _DECIMAL.search(self.text) is not None

    def extend(self, key: str, character: str | None, time_s: float) -> KeyBurst:
        """Add a key to this burst or to a new one, and return the burst that has it."""
        is_late = time_s - self.last_s > BURST_GAP_S
        is_terminator = key in TERMINATORS or (
            key in CURSOR_KEYS and self.is_reading and not is_late
        )
        is_over = is_late or (self.terminators and not is_terminator)
        burst = KeyBurst() if is_over else self
        if not is_terminator:
            burst.text += character or ""
        burst.terminators += is_terminator
        burst.last_s = time_s
        return burst


def parse_reading(number: str, unit: str) -> tuple[float, bool]:
    """Return a reading in mm, and whether it was in inches.

    A comma is always a decimal mark. Calipers show at least three decimals of an inch, and no
    fruitlet is that small in mm, so such a number needs no unit.

    Raises:
        InputError: If it is not a number, or has an unknown unit.
    """
    found = _READING.fullmatch(number + unit)
    if found is None:
        raise InputError(f"{number} {unit}".strip() + " is not a diameter in mm.")
    digits = found[1].replace(",", ".")
    value = float(digits)
    decimals = len(digits.partition(".")[2])
    is_inches = unit.lower() != "mm" if unit else 0 < value < MAX_INCHES and decimals >= 3
    return (round(value * MM_PER_INCH, 2) if is_inches else value), is_inches
