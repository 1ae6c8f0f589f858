"""Parsing and validation of trunk sizes and of crop loads per trunk area."""

import math
import re

from fieldcam.errors import InputError
from fieldcam.types.blocks import Setting
from fieldcam.types.plausibility import SETTING_RANGES

UNITS_MM = {"mm": 1.0, "cm": 10.0, "in": 25.4, "inch": 25.4, "inches": 25.4, '"': 25.4}
_GIRTH_PATTERN = re.compile(
    r"(?P<across>d|diameter|ø)?\s*"
    r"(?P<number>\d+(?:[.,]\d+)?)\s*(?P<unit>[a-z\"]*)",
    re.ASCII | re.IGNORECASE,
)
_GIRTH_HINT = "Enter the girth with its unit, such as 12.6 cm, or the diameter, such as d 4 cm."


def parse_girth_mm(text: str) -> float:
    """Parse a trunk girth or diameter into a girth in mm. The unit is required.

    Raises:
        InputError: If the text is invalid or the size is implausible.
    """
    parsed = _GIRTH_PATTERN.fullmatch(" ".join(text.split()))
    if parsed is None:
        raise InputError(f"{text.strip() or 'An empty value'} is not a trunk size. {_GIRTH_HINT}")
    if not parsed["unit"]:
        raise InputError(f"{text.strip()} needs a unit: mm, cm or in. {_GIRTH_HINT}")
    if (unit := UNITS_MM.get(parsed["unit"].lower())) is None:
        raise InputError(f"{parsed['unit']} is not a valid unit. Use mm, cm or in. {_GIRTH_HINT}")
    size_mm = float(parsed["number"].replace(",", ".")) * unit
    girth = size_mm * math.pi if parsed["across"] else size_mm
    if not SETTING_RANGES[Setting.TRUNK_GIRTH_MM].is_possible(girth):
        raise InputError(f"A girth of {girth / 10:.1f} cm is implausible. {_GIRTH_HINT}")
    return girth


def check_load(per_cm2: float) -> float:
    """Validate and return a crop load target in fruit per cm² of trunk cross section.

    Raises:
        InputError: If it is implausibly high.
    """
    if not SETTING_RANGES[Setting.TARGET_FRUIT_PER_CM2].is_possible(per_cm2):
        raise InputError(
            f"{per_cm2:g} fruit/cm² TCSA is implausibly high. Is that the number for a whole tree?"
        )
    return per_cm2
