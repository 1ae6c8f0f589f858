"""The format and validation of rows that are synced between machines."""

from dataclasses import fields
from datetime import date, datetime
from functools import cache
from typing import Any
from uuid import UUID

import msgspec

from fieldcam.codec.readings import parse_reading
from fieldcam.errors import ReadingInvalid
from fieldcam.store.rows.kinds import KIND_OF
from fieldcam.store.rows.orchard import Block, BlockFacts, DeviceName, Operator
from fieldcam.store.rows.row import Row, from_columns
from fieldcam.store.rows.walk import Capture, Reading
from fieldcam.values import EntryId
from fieldcam.words import is_name

HIGHEST_TURN = 10**15
"""A logical time near SQLite's integer limit would leave no room for later rows."""
MAX_TEXT_CHARS = 100_000
"""The length limit of text from users and cameras. Notes are the longest."""
YEARS = range(1900, 3000)
"""Allows a clock that was reset to 1970, but not dates that overflow in other time zones."""
DAY_MIN = 24 * 60
_OBJECT_COLUMNS = {
    "capture": ("left_file", "right_file", "calibration"),
    "object_file": ("file",),
}
_NAMING = (Block, BlockFacts, DeviceName, Operator)
Value = str | int | float | None


class LoggedRow(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A row with its author, time and reason. The fields match the columns of `entry`."""

    id: EntryId
    kind: str
    seq: int
    logical_time: int
    operator: EntryId | None
    reason: str | None
    at_utc: str
    utc_offset_min: int
    boot: str
    boot_ns: int
    row: dict[str, Value]
    """The columns of the row's own table, except `id`."""

    @property
    def objects(self) -> tuple[str, ...]:
        """The names of the object files that the row references."""
        if self.kind not in _OBJECT_COLUMNS:
            return ()
        named = map(self.row.get, _OBJECT_COLUMNS[self.kind])
        return tuple(name for name in named if isinstance(name, str))


class _Size(msgspec.Struct, frozen=True):
    """The fields of a result's `sizes` entry that views and reports use."""

    id: int
    in_target: bool
    cluster: int | None
    diameter_mm: float | None
    sd_mm: float | None


def is_ours(device: EntryId, row: LoggedRow) -> bool:
    """Return whether fieldcam could have written this row on this device.

    This rejects values that would otherwise break a screen or report later.
    """
    try:
        UUID(row.id)
        made = _made(row)
        _check_values(row, made)
        if isinstance(made, Reading):
            _check_reading(made, row.row["sha256"])
    except (ValueError, KeyError, TypeError, OverflowError, RecursionError, ReadingInvalid):
        return False
    # A device's first row describes the device itself.
    is_device = {row.id == device, row.seq == 1, row.kind == "device"}
    return len(is_device) == 1 and 0 <= row.logical_time <= HIGHEST_TURN


def _made(row: LoggedRow) -> Row:
    """Convert to a typed row, raising if a column is unknown, missing or of the wrong type."""
    kind = KIND_OF[row.kind]
    if not row.row.keys() <= set(_columns(row.kind)):
        raise KeyError(row.kind)
    return msgspec.convert(_said(from_columns(kind, row.row)), kind)


@cache
def _columns(table: str) -> tuple[str, ...]:
    return tuple(each.name for each in fields(KIND_OF[table]))


def _said(row: Row) -> dict[str, Any]:
    return {name: getattr(row, name) for name in _columns(row.table)}


def _check_values(row: LoggedRow, made: Row) -> None:
    """Raise ValueError for out-of-range dates, overlong text and unprintable names."""
    written = datetime.fromisoformat(row.at_utc)
    if written.utcoffset() is None or abs(row.utc_offset_min) > DAY_MIN:
        raise ValueError(row.at_utc)
    said = _said(made)
    taken = [datetime.fromisoformat(said["taken_at"])] if isinstance(made, Capture) else []
    days = (value for value in said.values() if isinstance(value, date))
    if any(each.year not in YEARS for each in (written, *taken, *days)):
        raise ValueError(row.at_utc)
    texts = (row.reason, row.boot, *(said[name] for name in said if name != "document"))
    if any(len(each) > MAX_TEXT_CHARS for each in texts if isinstance(each, str)):
        raise ValueError(row.kind)
    if isinstance(made, _NAMING) and not _can_be_typed(said):
        raise ValueError(row.kind)


def _can_be_typed(said: dict[str, Any]) -> bool:
    """Return whether the name, and the details that disambiguate it, can be typed."""
    texts = (each for each in said.values() if isinstance(each, str))
    return is_name(said.get("name", "-")) and all(map(str.isprintable, texts))


def _check_reading(made: Reading, sha256: Value) -> None:
    """Validate a result row. Rows from earlier versions have no checksum."""
    if sha256 not in (None, made.sha256):
        raise ValueError(sha256)
    parse_reading(made.document)
    msgspec.convert(made.sizes, tuple[_Size, ...])
