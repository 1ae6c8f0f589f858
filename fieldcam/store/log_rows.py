"""The format and validation of rows that are synced between machines."""

from collections.abc import Mapping
from dataclasses import fields, replace
from datetime import date, datetime
from functools import cache
from time import time_ns
from typing import Annotated, Any
from uuid import UUID

import msgspec

from fieldcam._util.text import is_valid_name
from fieldcam.errors import InvalidResultError
from fieldcam.store.rows.base import Row, from_columns
from fieldcam.store.rows.fruit import FIRST_MANUAL_ID, ManualFruitlet
from fieldcam.store.rows.orchard import Block, BlockDetails, BlockName, DeviceName, Operator, Route
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.rows.walk import CHECKSUM_COLUMNS, Capture, ResultRow, compute_checksum
from fieldcam.types import EntryId, PixelFormat
from fieldcam.types.serialization import parse_fruitlet, parse_result

MIN_TIME_LIMIT = 17 * 10**14
"""Logical times are limited to the microseconds since 1970, or to this if the clock is wrong.

With a fixed limit, a row just below it would push every later row of its receiver above it.
"""
MAX_NUMBER = 10**12
LIMITS = {
    "count": (1, 1000),
    "target_count": (0, 10_000),
    "view": (1, 10**6),
    "season": (0, 9999),
    "diameter_mm": (0, 10_000),
    "sd_mm": (0, 10_000),
    "value": (0, 10**9),
    "bytes": (0, MAX_NUMBER),
    "tag_id": (0, MAX_NUMBER),
    "left_timestamp_ns": (-(2**63), 2**63 - 1),
    "right_timestamp_ns": (-(2**63), 2**63 - 1),
}
"""The lowest and highest value of a numeric column, if these are not ±`MAX_NUMBER`."""
MAX_TEXT_CHARS = 100_000
"""The length limit of text from users and cameras. Notes are the longest."""
YEARS = range(1900, 3000)
"""Allows a clock that was reset to 1970, but not dates that overflow in other time zones."""
DAY_MIN = 24 * 60
_OBJECT_COLUMNS = {
    "capture": ("left_file", "right_file", "calibration"),
    "object_file": ("file",),
}
_NAMED_ROWS = (Block, BlockDetails, BlockName, DeviceName, Operator)
Value = str | int | float | None
_Count = Annotated[int, msgspec.Meta(ge=0, le=MAX_NUMBER)]
_Length = Annotated[float, msgspec.Meta(ge=0, le=MAX_NUMBER)]


class LogRow(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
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
    vector_clock: str | None = None
    signature: str | None = None
    """None in the logs of version 0.1.0."""

    def to_entry(self, device: EntryId) -> dict[str, Any]:
        """Return the columns of the row's journal entry, without its checksum."""
        names = (name for name in self.__struct_fields__ if name != "row")
        return {"device": device, **{name: getattr(self, name) for name in names}}

    @property
    def objects(self) -> tuple[str, ...]:
        """The names of the object files that the row references."""
        if self.kind not in _OBJECT_COLUMNS:
            return ()
        named = map(self.row.get, _OBJECT_COLUMNS[self.kind])
        return tuple(name for name in named if isinstance(name, str))


class _Size(msgspec.Struct, frozen=True):
    """The fields of a result's `sizes` entry that views and reports use."""

    id: _Count
    in_target: bool
    cluster: _Count | None = None
    diameter_mm: _Length | None = None
    sd_mm: _Length | None = None
    area_px: _Count | None = None


def is_valid_row(device: EntryId, row: LogRow) -> bool:
    """Return whether fieldcam could have written this row on this device.

    This rejects values that would otherwise break a screen or report later.
    """
    try:
        UUID(row.id)
        parsed = _parse_row(row)
        _check_values(row, parsed)
        if isinstance(parsed, ResultRow):
            _check_result(parsed, row.row)
        if isinstance(parsed, ManualFruitlet):
            _check_manual_fruitlet(parsed)
    except (
        ValueError,
        KeyError,
        TypeError,
        OverflowError,
        RecursionError,
        InvalidResultError,
        msgspec.DecodeError,
    ):
        return False
    # A device's first row describes the device itself.
    is_device = {row.id == device, row.seq == 1, row.kind == "device"}
    return len(is_device) == 1 and 0 <= row.logical_time <= max(MIN_TIME_LIMIT, time_ns() // 1000)


def _parse_row(row: LogRow) -> Row:
    """Convert to a typed row, raising if a column is unknown, missing or of the wrong type."""
    kind = KIND_BY_TABLE[row.kind]
    if not row.row.keys() <= set(_get_column_names(row.kind)):
        raise KeyError(row.kind)
    return msgspec.convert(_to_dict(from_columns(kind, row.row)), kind)


@cache
def _get_column_names(table: str) -> tuple[str, ...]:
    return tuple(each.name for each in fields(KIND_BY_TABLE[table]))


def _to_dict(row: Row) -> dict[str, Any]:
    return {name: getattr(row, name) for name in _get_column_names(row.table)}


def _check_values(row: LogRow, parsed: Row) -> None:
    """Raise ValueError for out-of-range dates and numbers, overlong text and unprintable names."""
    written = datetime.fromisoformat(row.at_utc)
    if written.utcoffset() is None or abs(row.utc_offset_min) > DAY_MIN:
        raise ValueError(row.at_utc)
    values = _to_dict(parsed)
    taken = [datetime.fromisoformat(values["taken_at"])] if isinstance(parsed, Capture) else []
    days = (value for value in values.values() if isinstance(value, date))
    if any(each.year not in YEARS for each in (written, *taken, *days)):
        raise ValueError(row.at_utc)
    for name, value in values.items():
        lowest, highest = LIMITS.get(name, (-MAX_NUMBER, MAX_NUMBER))
        if isinstance(value, int | float) and not lowest <= value <= highest:
            raise ValueError(name)
    if row.vector_clock is not None:
        msgspec.json.decode(row.vector_clock, type=dict[str, int])
    if isinstance(parsed, Route):
        msgspec.convert(parsed.tag_ids, tuple[_Count, ...])
    if isinstance(parsed, Capture):
        PixelFormat(parsed.pixel_format)
    texts = (
        row.reason,
        row.boot,
        row.vector_clock,
        *(values[name] for name in values if name != "document"),
    )
    if any(len(each) > MAX_TEXT_CHARS for each in texts if isinstance(each, str)):
        raise ValueError(row.kind)
    is_printable = all(each.isprintable() for each in values.values() if isinstance(each, str))
    if isinstance(parsed, _NAMED_ROWS) and not (
        is_printable and is_valid_name(values.get("name", "-"))
    ):
        raise ValueError(row.kind)


def _check_result(parsed: ResultRow, columns: Mapping[str, Value]) -> None:
    """Validate a result row. Rows from earlier versions have no checksum."""
    # The signature covers only this checksum, so it must match the very text that is stored.
    if columns["sha256"] not in (
        None,
        compute_checksum(columns[name] for name in CHECKSUM_COLUMNS),
    ):
        raise ValueError(columns["sha256"])
    parse_result(parsed.document)
    msgspec.convert(parsed.sizes, tuple[_Size, ...])


def _check_manual_fruitlet(parsed: ManualFruitlet) -> None:
    """Validate a manual fruitlet, whose columns must agree with its details."""
    index, fruitlet = parsed.fruitlet - FIRST_MANUAL_ID, parse_fruitlet(parsed.details).to_value()
    expected = ManualFruitlet.from_fruitlet(parsed.capture, index, fruitlet)
    if not 0 <= index < FIRST_MANUAL_ID or parsed != replace(expected, details=parsed.details):
        raise ValueError(parsed.fruitlet)
    if fruitlet.id != parsed.fruitlet:
        raise ValueError(fruitlet.id)
