"""A format-independent sheet of text cells, and a collector of a table's problems."""

import re
import unicodedata
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Set
from contextlib import contextmanager
from dataclasses import dataclass, field
from string import ascii_uppercase
from xml.etree.ElementTree import ParseError
from zipfile import BadZipFile

from fieldcam._util.limits import MAX_COLUMNS, MAX_ROWS
from fieldcam.errors import InputError, OpenPartsError

MAX_LISTED = 100
"""A table with more problems than this has one systematic fault, which the first few show."""
MAX_PER_PART = 5
MAX_QUOTED_CHARS = 40
SAVE_AS_HINT = "Save it as .xlsx, .ods or CSV (UTF-8)."
UNCALCULATED = "#UNCALCULATED"
"""The text of a formula without a computed value, which is an error only where it is used."""
STRUCK = "struck-out"
"""The name of the format of a cell with a line through any of its text."""
FORMULA = "formula"
"""The name of the format of a computed cell. Among typed sizes, it may only repeat an older one."""
_WIDE_NUMBER = re.compile(r"[0-9.,/\uff0c-\uff19-]+")
WORKBOOK_ERRORS = (
    BadZipFile,
    zlib.error,
    ParseError,
    EOFError,
    OSError,
    NotImplementedError,
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
)
"""The exceptions that openpyxl and its dependencies raise for a corrupted workbook."""
Address = tuple[int, int]
"""A cell's row number as displayed, and its zero-based column index."""


@dataclass(frozen=True, slots=True)
class SheetRow:
    """A nonempty row."""

    number: int
    """The row number as displayed, starting at 1."""
    cells: tuple[str, ...]
    """The stripped cell texts, without trailing empty cells."""


@dataclass(frozen=True, slots=True)
class Sheet:
    """A CSV file, or a sheet of a workbook."""

    file: str
    title: str | None
    """The sheet title, or None for a CSV file."""
    rows: tuple[SheetRow, ...]
    real_dates: frozenset[str] = frozenset()
    """The texts of the cells that the spreadsheet program stored as dates."""
    separator: str = ""
    """The separator of a CSV file."""
    formats: Mapping[Address, Set[str]] = field(default_factory=dict, compare=False)
    """The colors and strike of the cells that have any, with names such as "red fill FF0000"."""
    comments: Mapping[Address, str] = field(default_factory=dict, compare=False)
    """The texts of the comments that are attached to cells."""
    texts: tuple[str, ...] = ()
    """The other texts that it shows, as in text boxes and page headers."""
    day: str = ""
    """The date of the whole sheet, if it is one visit."""
    checksum: str = field(default="", compare=False)
    """The SHA-256 of its file."""
    encoding: str = field(default="utf_8", compare=False)

    @property
    def encoding_note(self) -> str:
        """A sentence about the encoding if that is not Unicode, and so may be the wrong one."""
        if self.encoding.startswith(("utf", "ascii")):
            return ""
        return (
            f"{self.file} was read in the encoding {self.encoding}. If its names look wrong, save"
            " it as CSV UTF-8."
        )

    @property
    def name(self) -> str:
        """The file name, with the sheet title if there is one."""
        return self.file if self.title is None else f"{self.file}, sheet {self.title}"

    def row_location(self, number: int) -> str:
        """Return a location such as "gala.csv, line 3" or "gala.xlsx, sheet May, row 3"."""
        return f"{self.name}, {'line' if self.title is None else 'row'} {number}"

    def cell_location(self, number: int, index: int, heading: str) -> str:
        """Return a location such as "gala.csv, line 3, column fruit" or "..., cell C3"."""
        if self.title is None:
            return f"{self.row_location(number)}, column {heading}"
        return f"{self.name}, cell {format_column(index)}{number}"


def collect_rows(name: str, rows: Iterable[tuple[int, Iterable[str]]]) -> tuple[SheetRow, ...]:
    """Return the nonempty rows, raising InputError if there are too many."""
    found: list[SheetRow] = []
    for number, cells in rows:
        stripped = [_narrow_number(cell.strip()) for cell in cells]
        while stripped and not stripped[-1]:
            stripped.pop()
        if not stripped:
            continue
        check_limit(name, len(found) + 1, MAX_ROWS, "rows")
        check_limit(name, len(stripped) - stripped.count(""), MAX_COLUMNS, "columns")
        found.append(SheetRow(number, tuple(stripped)))
    return tuple(found)


def _narrow_number(text: str) -> str:
    """Convert a number or a date that an East Asian keyboard typed in full-width characters."""
    if text.isascii() or not _WIDE_NUMBER.fullmatch(text):
        return text
    return unicodedata.normalize("NFKC", text)


def hide_linked_zero(text: str, is_formula: bool) -> str:
    """Return "" for a formula's 0, because that is how a link to an empty cell appears."""
    return "" if is_formula and text in ("0", "0.0") else text


def check_limit(name: str, count: float, limit: int, unit: str) -> None:
    """Raise InputError if the table `name` has too many of a unit, such as "rows"."""
    if count > limit:
        raise InputError(
            f"{name} has more than {limit:,} {unit}, which is the limit.",
            "Save each block and season in a file of its own, without other data.",
        )


def parse_whole_number(text: str) -> int | None:
    """Parse a whole number of up to nine digits, or return None."""
    digits = _digits(text)
    return int(digits) if 0 < len(digits) < 10 else None


def normalize_label(text: str) -> str:
    """Normalize a tree label, so that "01" becomes "1"."""
    digits = _digits(text)
    return (digits.lstrip("0") or "0") if digits else text


def _digits(text: str) -> str:
    """Return a whole number's digits, allowing 17.0 for 17, or "" for other text."""
    digits = text.removesuffix(".0")
    return digits if digits.isascii() and digits.isdigit() else ""


class Problems:
    """The errors found so far in one file, in the order found and without repeats."""

    def __init__(self, file_name: str) -> None:
        self._file_name = file_name
        self._errors: dict[str, InputError] = {}

    def __bool__(self) -> bool:
        return bool(self._errors)

    def add(self, *errors: InputError) -> None:
        """Record errors, ignoring any whose message was already recorded."""
        for error in errors:
            self._errors.setdefault(error.message, error)

    @contextmanager
    def collect(self) -> Iterator[None]:
        """Record a `InputError` raised in the block, and continue after the block."""
        try:
            yield
        except InputError as error:
            self.add(error)

    def raise_if_any(self) -> None:
        """Raise the only error as it is, or one `InputError` with a line for each error."""
        errors = list(self._errors.values())
        if len(errors) == 1:
            raise errors[0]
        if not errors:
            return
        lines = [f"{self._file_name} has {len(errors):,} problems:"]
        hints_given: set[str] = set()
        of_part: Counter[str] = Counter()
        for error in errors:
            parts = error.parts if isinstance(error, OpenPartsError) else {}
            of_part.update(parts.keys())
            if len(lines) <= MAX_LISTED and all(of_part[part] <= MAX_PER_PART for part in parts):
                text = error.message if error.hint in hints_given else str(error)
                hints_given.add(error.hint)
                lines.append(f"  {text.removeprefix(f'{self._file_name}, ')}")
        if unlisted := len(errors) + 1 - len(lines):
            lines.append(f"  ... and {unlisted:,} more.")
        asking = (error for error in reversed(errors) if isinstance(error, OpenPartsError))
        if parts := {name: text for error in asking for name, text in error.parts.items()}:
            raise OpenPartsError("\n".join(lines), parts=parts)
        raise InputError("\n".join([*lines, "Correct them and try again."]))


def quote(text: str) -> str:
    """Return a cell's text in quotes for an error message, shortened if it is very long."""
    return repr(text if len(text) <= MAX_QUOTED_CHARS else f"{text[:MAX_QUOTED_CHARS]}...")


def format_column(index: int) -> str:
    """Convert a zero-based column index to spreadsheet letters: A, B, ..., Z, AA, AB, ..."""
    rest, last = divmod(index, len(ascii_uppercase))
    return (format_column(rest - 1) if rest else "") + ascii_uppercase[last]
