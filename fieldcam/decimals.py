"""Numbers as people type them, on screens and on the command line."""

import math
import re

from fieldcam.errors import BadInput

_THOUSANDS = re.compile(r"[1-9]\d{0,2}(,\d{3})+", re.ASCII)


def decimal(text: str) -> float:
    """Parse a number with a decimal point or a decimal comma.

    Raises:
        InputError: If the text is not a number, or its comma could be a thousands separator.
    """
    written = text.strip()
    if _THOUSANDS.fullmatch(written):
        without = written.replace(",", "")
        raise BadInput(f"{written} could mean {without} or a decimal. Write it without the comma.")
    try:
        found = float(written.replace(",", "."))
    except ValueError:
        found = math.nan
    if math.isnan(found):
        raise BadInput(f"{written or 'An empty value'} is not a number.")
    return found
