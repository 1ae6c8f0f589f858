"""Helpers for formatting and parsing names, numbers, days and tables."""

import locale
import math
import re
import unicodedata
from collections.abc import Iterable, Sequence
from datetime import date

from fieldcam.errors import InputError

MIN_ETA_S = 10.0
"""A remaining time below this is not shown."""
_NO_BREAK = "\N{NO-BREAK SPACE}"
_THOUSANDS = re.compile(r"[1-9]\d{0,2}(,\d{3})+", re.ASCII)


def format_count(count: int, noun: str) -> str:
    """Format a count such as "1 tag" or "2 tags", for nouns with a regular plural."""
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def format_day(day: date) -> str:
    """Return a day without its year, such as "May 7"."""
    return f"{day:%b} {day.day}"


def is_valid_name(text: str) -> bool:
    """Return whether text is a valid name: nonempty, trimmed and printable."""
    return bool(text) and text == text.strip() and text.isprintable()


def normalize_name(text: str) -> str:
    """Return the form of a name in which names that look the same compare equal.

    Removes invisible format characters (zero-width spaces, byte order marks, soft hyphens,
    direction marks), collapses each run of whitespace to one space, trims both ends and
    composes accents (Unicode NFC). Case is kept.

    Args:
        text: The name of a block, tree or operator, as typed, pasted or stored.
    """
    # Composing comes last, because a format character can separate a letter from its accent.
    visible = "".join(char for char in text if unicodedata.category(char) != "Cf")
    return unicodedata.normalize("NFC", " ".join(visible.split()))


def fold_name(text: str) -> str:
    """Return a key for comparing names that ignores case, character width and a final period."""
    return unicodedata.normalize("NFKC", normalize_name(text)).casefold().removesuffix(".")


def choose_spelling(name: str, known: Iterable[str]) -> str:
    """Return the known spelling of a name, or the name itself if it is new."""
    spellings = {fold_name(spelling): spelling for spelling in known}
    return spellings.get(fold_name(name), name)


def format_optional(value: float | None, spec: str) -> str:
    """Format a number with a format spec, or return a dash for None."""
    return "-" if value is None else f"{value:{spec}}"


def format_interval(interval: tuple[float, float], spec: str = ".0f") -> str:
    """Format an interval such as "38–49", applying the format spec to both limits."""
    low, high = interval
    return f"{low:{spec}}{'–' if low >= 0 else ' to '}{high:{spec}}"


def format_signed(value: float) -> str:
    """Format a signed number with a typographic minus, for HTML rather than terminals."""
    return f"{value:+z.2f}".replace("-", "\N{MINUS SIGN}")


def format_sd(sd_mm: float | None) -> str:
    """Format a standard deviation as a suffix such as " ±0.11", or "" for None."""
    return "" if sd_mm is None else f" ±{sd_mm:.2f}"


def decode_text(content: bytes) -> str:
    """Decode a text file that a person saved, without its byte order mark."""
    return decode_with_encoding(content)[0]


def decode_with_encoding(content: bytes) -> tuple[str, str]:
    """Return the same, and the name of the encoding, such as "utf_8" or "cp1251".

    The first encoding that fits is used, because the detector's ranking prefers Windows-1252 for
    some UTF-8 tables. Excel saves in the computer's own code page, so that precedes Windows-1252.
    Latin-1 fits any bytes, so a binary file is left for its parser to refuse.
    """
    from charset_normalizer import from_bytes
    from charset_normalizer.utils import iana_name

    own = iana_name(locale.getencoding(), strict=False)
    encodings = ["utf_8", "utf_16", own, "cp1252", "latin_1"]
    # By default, the detector obeys a text such as "encoding: cp1252" anywhere in the file.
    matches = from_bytes(
        content, cp_isolation=encodings, threshold=math.inf, preemptive_behaviour=False
    )
    fitting = {name: match for match in matches for name in match.could_be_from_charset}
    encoding = min(fitting, key=encodings.index)
    return str(fitting[encoding]), encoding


def escape_surrogates(text: str) -> str:
    """Escape the non-UTF-8 bytes of a file name (PEP 383) so that it can be stored."""
    return text.encode("utf-8", "backslashreplace").decode("utf-8")


def parse_decimal(text: str) -> float:
    """Parse a number with a decimal point or a decimal comma.

    Raises:
        InputError: If the text is not a number, or its comma could be a thousands separator.
    """
    stripped = text.strip()
    if _THOUSANDS.fullmatch(stripped):
        without = stripped.replace(",", "")
        raise InputError(
            f"{stripped} could mean {without} or a decimal number. Write it without the comma."
        )
    try:
        value = float(stripped.replace(",", "."))
    except ValueError:
        value = math.nan
    if math.isnan(value):
        raise InputError(f"{stripped or 'An empty value'} is not a number.")
    return value


def sanitize(text: str) -> str:
    """Replace control characters in a line of untrusted text, such as a device name."""
    return "".join(char if char.isprintable() or char == _NO_BREAK else "?" for char in text)


def format_table(rows: Sequence[Sequence[str]], alignment: str) -> list[str]:
    """Format a table. `alignment` has a < or > for each column."""
    # rich is imported on demand, because most commands print no table.
    from rich.console import Console
    from rich.table import Table
    from rich.text import Text

    table = Table.grid(padding=(0, 2))
    for side in alignment:
        table.add_column(justify="left" if side == "<" else "right")
    for row in rows:
        table.add_row(*(Text(sanitize(cell)) for cell in row))
    # Never wrap: scripts read one row per line.
    lines = Console(width=100_000).render_lines(table, pad=False)
    return ["".join(segment.text for segment in line).rstrip() for line in lines]


def format_time_left(seconds: float) -> str:
    """Format a remaining time as in ", 12 min left", or as an empty string if it is short."""
    if seconds < MIN_ETA_S:
        return ""
    minutes = round(seconds / 60)
    if minutes < 2:
        return f", {seconds:.0f} s left"
    return f", {minutes} min left" if minutes < 120 else f", {minutes / 60:.0f} h left"
