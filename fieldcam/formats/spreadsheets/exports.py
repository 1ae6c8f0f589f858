"""The columns with which `export wide` and `export fruitlets` are read back as they were meant."""

from contextlib import suppress
from dataclasses import dataclass, replace

from fieldcam._util.text import fold_name, parse_decimal
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.cells import Placeholder, SizeCell
from fieldcam.formats.spreadsheets.headers import HeadedTable, TableRow
from fieldcam.formats.spreadsheets.instruments import MEASURED_BY
from fieldcam.types import Presence

DIAM, STATE, CERTAINTY, INSTRUMENT = "diam.", "state.", "sure.", f"{MEASURED_BY}."
"""The prefixes of the dates in the headings of the wide table."""
ASSUMED = "assumed"
"""The column that says whether a state is only the likeliest meaning of a blank cell."""
YES, NO = "yes", "no"
MATCHED_BY, SIZE_ORDER = "matched_by", "size order"
"""The column and the text that say that the fruitlets' numbers are only their size ranks."""
FLAGS_COLUMN = "flags"
FATE_COLUMN = "predicted_fate"
"""Only `export fruitlets` has it. The columns before it are those of the SQL table."""


@dataclass(frozen=True, slots=True)
class StateColumns:
    """The columns that say more about one size, as far as the table has them."""

    state: str | None = None
    certainty: str | None = None
    instrument: str | None = None
    assumed: str | None = None

    def apply(self, size: SizeCell, row: TableRow) -> tuple[SizeCell, float]:
        """Return a size cell with its state, and its match confidence, or raise InputError."""
        if self.state:
            size = _apply_state(
                size, fold_name(row.cells[self.state]), row.cell_location(self.state)
            )
        if self.assumed and (assumed := row.cells[self.assumed]):
            # The sizes are from a table with blanks, so they are read by the rules for one.
            if size.diameter_mm is not None:
                size = SizeCell(size.diameter_mm)
            elif fold_name(assumed) == YES:
                size = SizeCell(placeholder=Placeholder.EMPTY)
        if self.certainty and (text := row.cells[self.certainty]):
            return size, _parse_confidence(text, row.cell_location(self.certainty))
        return size, 1.0


def find_wide_columns(table: HeadedTable, day: str) -> StateColumns:
    """Return the columns of a wide table that belong to the sizes of one date."""
    names = (f"{prefix}{day}" for prefix in (STATE, CERTAINTY, INSTRUMENT, f"{ASSUMED}."))
    return StateColumns(*(name if name in table.columns else None for name in names))


def find_long_columns(table: HeadedTable) -> StateColumns:
    """Return the same for a long table, or raise InputError if two rows are one fruitlet."""
    if FATE_COLUMN not in table.columns:
        return StateColumns()
    if joined := next((row for row in table.rows if row.cells.get("found_as")), None):
        raise InputError(
            f"{joined.location}: this fruitlet may be one that has another number.",
            "Forecast the block in its data folder, or use `fieldcam export wide`.",
        )
    state, certainty, assumed = (table.column([k]) for k in ("state", "match_confidence", ASSUMED))
    return StateColumns(state, certainty, None, assumed)


def list_exported_columns(table: HeadedTable) -> set[int]:
    """Return the indices of the columns of an export, and not of those that the user appended."""
    last = table.columns.get(FATE_COLUMN, -1)
    marked = (index for name, index in table.columns.items() if name == ASSUMED and last > 0)
    return {*range(last + 1), *marked}


def is_exported(name: str) -> bool:
    """Return whether a heading is one that only an export has."""
    is_dated = name.startswith((STATE, CERTAINTY, INSTRUMENT, f"{ASSUMED}."))
    return is_dated or name in (MEASURED_BY, FLAGS_COLUMN, MATCHED_BY)


def is_matched_by_size(table: HeadedTable) -> bool:
    """Return whether an export says that its fruitlets had no names."""
    return any(row.cells.get(MATCHED_BY) == SIZE_ORDER for row in table.rows)


def _apply_state(size: SizeCell, text: str, location: str) -> SizeCell:
    """Return a size cell combined with `text`, the fruitlet's state from a state column.

    Raise InputError, citing `location`, if the state is unknown or contradicts the size.
    """
    if text not in list(Presence):
        raise InputError(f"{location}: {text!r} is not one of {', '.join(Presence)}.")
    if (text == Presence.SIZED) != (size.diameter_mm is not None):
        raise InputError(
            f"{location}: a fruit needs a size if its state is {Presence.SIZED}, and must not"
            " have one otherwise."
        )
    return replace(size, presence=Presence(text))


def _parse_confidence(text: str, location: str) -> float:
    """Parse a match confidence from 0 to 1, or raise InputError citing `location`."""
    with suppress(InputError):
        if 0.0 <= (value := parse_decimal(text)) <= 1.0:
            return value
    raise InputError(f"{location}: {text!r} is not a confidence from 0 to 1.")
