"""Numbers as people type them, on screens and on the command line."""

import math
import re

from fieldcam.errors import InputError

_THOUSANDS = re.compile(r"[1-9]\d{0,2}(,\d{3})+", re.ASCII)


def parse_decimal(text: str) -> float:
    """Parse a number with a decimal point or a decimal comma.

    Raises:
        InputError: If the text is not a number, or its comma could be a thousands separator.
    """
    stripped = text.strip()
    if _THOUSANDS.fullmatch(stripped):
        without = stripped.replace(",", "")
        raise InputError(
            f"{stripped} could mean {without} or a decimal. Write it without the comma."
        )
    try:
        value = float(stripped.replace(",", "."))
    except ValueError:
        value = math.nan
    if math.isnan(value):
        raise InputError(f"{stripped or 'An empty value'} is not a number.")
    return value
