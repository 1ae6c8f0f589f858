"""What one size cell of a caliper table says: a diameter, a word or a placeholder."""

import re
from dataclasses import dataclass
from enum import IntEnum

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.ledger import IGNORE, ask_for_role
from fieldcam.formats.spreadsheets.sheets import MAX_QUOTED_CHARS, UNCALCULATED, quote
from fieldcam.types import Presence


class Placeholder(IntEnum):
    """A kind of cell that may stand for a fallen fruitlet, from least to most explicit."""

    MISSING = 0
    EMPTY = 1
    DASH = 2
    MARK = 3
    FALLEN_TEXT = 4


FALLEN = frozenset(
    {"fallen", "fell", "fell_off", "dropped", "drop", "abscised", "shed", "gone", "thinned"}
)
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
DECIMAL = re.compile(r"([+-]?(?:\d{1,30}(?:[.,]\d*)?|[.,]\d+))(?:\s?mm)?", re.IGNORECASE)
FOOTNOTE = re.compile(r"(\d{1,2}(?:[.,]\d+)?) ?([^\d.,]\D*)")
"""A size followed by a remark, such as an asterisk."""


@dataclass(frozen=True, slots=True)
class SizeCell:
    """The content of a size cell: a diameter, a word or a placeholder."""

    diameter_mm: float | None = None
    presence: Presence | None = None
    """The state that a word or a state column gives."""
    placeholder: Placeholder | None = None


def parse_size_cell(text: str, location: str) -> SizeCell:
    """Parse a size cell; a diameter may have a decimal point or comma, and may be impossible.

    Raises:
        InputError: If the text is not a number, a known word or a placeholder. The message starts
            with `location`.
    """
    token = "_".join(text.lower().split())
    if token in PLACEHOLDERS:
        return SizeCell(placeholder=PLACEHOLDERS[token])
    if token in FALLEN:
        return SizeCell(presence=Presence.FALLEN, placeholder=Placeholder.FALLEN_TEXT)
    if token in NOT_MEASURED:
        return SizeCell(presence=Presence.NOT_SEEN)
    if text == UNCALCULATED:
        raise InputError(
            f"{location}: the formula has no computed value.",
            "Open the workbook in a spreadsheet program and save it as .xlsx.",
        )
    if (number := DECIMAL.fullmatch(text)) is None:
        problem = f"{quote(text)} is not a diameter in mm."
        if note := FOOTNOTE.fullmatch(text):
            part = f"remark {note[2][:MAX_QUOTED_CHARS]}"
            raise ask_for_role(location, problem, part, "fallen", "unmeasured", IGNORE)
        raise ask_for_role(
            location, problem, f"text {text[:MAX_QUOTED_CHARS]}", "fallen", "unmeasured", "SIZE"
        )
    diameter_mm = float(number[1].replace(",", "."))
    return SizeCell(diameter_mm) if diameter_mm else SizeCell(placeholder=Placeholder.MARK)
