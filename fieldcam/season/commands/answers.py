"""Parsers for typed answers. Each raises InputError for invalid text."""

import os
import re
import shlex
from collections.abc import Sequence
from contextlib import suppress
from datetime import date, timedelta
from pathlib import Path
from socket import gethostname
from urllib.parse import urlsplit
from urllib.request import url2pathname

from fieldcam._util.paths import expand_user
from fieldcam._util.text import is_valid_name, normalize_name, parse_decimal
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.dates import DateCell, parse_dates
from fieldcam.formats.spreadsheets.sheets import Problems

MAX_NAME_CHARS = 60
YEARLESS_AHEAD = timedelta(days=30)
"""A spray may be entered before it is applied."""
TAG_SIZES_MM = (5.0, 200.0)
"""Smaller tags cannot be decoded at 30 cm."""


def parse_name(text: str, what: str) -> str:
    """Parse a name. `what` is its subject in error messages, such as "The block"."""
    found = normalize_name(text)
    if not is_valid_name(found):
        raise InputError(f"{what} needs a name.")
    if len(found) > MAX_NAME_CHARS:
        raise InputError(f"{what} can have at most {MAX_NAME_CHARS} characters.")
    return found


def parse_text(text: str) -> str:
    """Normalize a possibly empty line of text and drop unprintable characters."""
    return "".join(filter(str.isprintable, normalize_name(text)))


def parse_count(text: str, least: int = 0, most: int = 1_000_000) -> int:
    """Parse an integer between `least` and `most`."""
    written = text.strip()
    digits = written.removeprefix("-")
    if not (digits.isascii() and digits.isdigit()):
        raise InputError(f"{written or 'An empty value'} is not a whole number.")
    # Python refuses to convert very long numbers, and they are out of range anyway.
    found = int(written) if len(digits) <= len(str(most)) else most + 1
    if not least <= found <= most:
        raise InputError(f"The value must be between {least} and {most}.")
    return found


def parse_number(text: str, most: int = 1_000_000) -> float:
    """Parse a number between 0 and `most`."""
    found = parse_decimal(text)
    if not 0 <= found <= most:
        raise InputError(f"The value must be between 0 and {most}.")
    return found


def parse_positive(text: str) -> float:
    """Parse a positive number, such as a count or a target."""
    found = parse_number(text)
    if not found:
        raise InputError("The value must be greater than 0. Leave it empty if it is unknown.")
    return found


def parse_tag_size_mm(text: str) -> float:
    """Parse the measured side length of a tag's black square."""
    found = parse_number(text)
    if not TAG_SIZES_MM[0] <= found <= TAG_SIZES_MM[1]:
        raise InputError(
            "The side of a tag's black square must be {:g} to {:g} mm.".format(*TAG_SIZES_MM)
        )
    return found


def parse_days(texts: Sequence[str], today: date) -> tuple[date, ...]:
    """Parse dates as a table's are, so that one of them can settle the order of day and month."""
    cells = [DateCell(text.strip(), "Date") for text in texts]
    problems = Problems("The entry")
    days = parse_dates(cells, problems, today).days
    problems.raise_if_any()
    return tuple(days[cell.text] for cell in cells)


def parse_day(text: str, today: date | None = None) -> date:
    """Parse a date in any format that a table may use. Only with `today` may it lack a year."""
    if today is not None:
        return parse_days([text], today + YEARLESS_AHEAD)[0]
    one, other = (parse_days([text], date(year, 1, 1))[0] for year in (2030, 2040))
    if one != other:
        raise InputError("Include the year, as in 2026-05-19.")
    return one


def parse_path(text: str) -> Path:
    """Parse a file path, expanding `~` and undoing the quoting of a dragged or copied file.

    Terminals deliver such a file as a file: URI, with backslash escapes, or in the quotes of a
    POSIX shell or of PowerShell.
    """
    written = text.strip().removeprefix("& ")
    if not (name := written.strip("\"'")):
        raise InputError("Enter a file name.")
    if name.lower().startswith("file:"):
        parts = urlsplit(name, allow_fragments=False)
        host = "" if parts.netloc in ("", "localhost", gethostname()) else f"//{parts.netloc}"
        return Path(url2pathname(host + parts.path))
    readings = [text.strip(), name, name.replace("''", "'")]
    readings.append(
        re.sub(r"\\(\W)", r"\1", name)
    )  # Unlike shlex, this keeps Windows's separators.
    with suppress(ValueError):  # A quote is not closed.
        readings.append(" ".join(shlex.split(written)))
    paths = [expand_user(Path(spelling)) for spelling in readings]
    return next(filter(os.path.exists, paths), paths[1])  # Unlike `Path.exists`, it never raises.
