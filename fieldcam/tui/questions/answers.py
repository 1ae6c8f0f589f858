"""Parsers for typed answers. Each raises InputError for invalid text."""

from datetime import date
from pathlib import Path

from fieldcam.decimals import decimal
from fieldcam.errors import BadInput
from fieldcam.user_folders import expanded
from fieldcam.words import is_name, normalize_name

MAX_NAME_CHARS = 60
TAG_SIZES_MM = (5.0, 200.0)
"""Smaller tags cannot be decoded at 30 cm."""


def name(text: str, what: str) -> str:
    """Parse a name. `what` is its subject in error messages, such as "The block"."""
    found = normalize_name(text)
    if not is_name(found):
        raise BadInput(f"{what} needs a name.")
    if len(found) > MAX_NAME_CHARS:
        raise BadInput(f"{what}: at most {MAX_NAME_CHARS} characters.")
    return found


def words(text: str) -> str:
    """Normalize a possibly empty line of text and drop unprintable characters."""
    return "".join(filter(str.isprintable, normalize_name(text)))


def count(text: str, least: int = 0, most: int = 1_000_000) -> int:
    """Parse an integer between `least` and `most`."""
    written = text.strip()
    digits = written.removeprefix("-")
    if not (digits.isascii() and digits.isdigit()):
        raise BadInput(f"{written or 'An empty value'} is not a whole number.")
    # Python refuses to convert very long numbers, and they are out of range anyway.
    found = int(written) if len(digits) <= len(str(most)) else most + 1
    if not least <= found <= most:
        raise BadInput(f"The value must be between {least} and {most}.")
    return found


def number(text: str, most: int = 1_000_000) -> float:
    """Parse a number between 0 and `most`."""
    found = decimal(text)
    if not 0 <= found <= most:
        raise BadInput(f"The value must be between 0 and {most}.")
    return found


def above_zero(text: str) -> float:
    """Parse a positive number, such as a count, target or price."""
    found = number(text)
    if not found:
        raise BadInput("The value must be greater than 0. Leave it empty if it is unknown.")
    return found


def tag_size_mm(text: str) -> float:
    """Parse the measured side length of a tag's black square."""
    found = number(text)
    if not TAG_SIZES_MM[0] <= found <= TAG_SIZES_MM[1]:
        raise BadInput(
            "The side of a tag's black square must be {:g} to {:g} mm.".format(*TAG_SIZES_MM)
        )
    return found


def size_mm(text: str) -> float | None:
    """Parse a caliper diameter, or return None for empty text."""
    return number(text, most=100) if text.strip() else None


def day(text: str) -> date:
    """Parse an ISO 8601 date."""
    try:
        return date.fromisoformat(text.strip())
    except ValueError as error:
        raise BadInput("Enter the date as year-month-day, such as 2026-05-19.") from error


def file(text: str) -> Path:
    """Parse a file path, expanding `~`."""
    if not text.strip():
        raise BadInput("Enter a file name.")
    return expanded(Path(text.strip()))
