"""What every row of the database has in common, and how it is written and read.

A row is a frozen dataclass whose fields are the columns of its table. Its id and
its who, when and why are added when it is appended. All that is particular to a kind
of rows is said on its class: how undoing names it, what it is about, and of which rows
only the last one counts.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields
from datetime import date
from enum import Enum, StrEnum
from functools import cache, partial
from types import NoneType
from typing import Any, ClassVar, TypeVar, get_args, get_origin, get_type_hints
from uuid import uuid4

from fieldcam.store.clock import Moment
from fieldcam.store.rows.subjects import OfBlock, OfCluster
from fieldcam.values import EntryId

_Made = TypeVar("_Made")
Letters = Callable[[EntryId, int], str]
"""What screens call a fruitlet of a reading."""
_ColumnReader = Callable[[Any], object]
"""Makes of a column's value what the field is."""


@dataclass(frozen=True, slots=True)
class Row:
    """Base of all rows."""

    table: ClassVar[str]
    named: ClassVar[str] = ""
    """What the operator is told was undone; empty: such a row cannot be undone."""
    about: ClassVar[OfCluster | OfBlock | None] = None
    """None: undone only with a row that was written together with it."""
    key: ClassVar[str] = ""
    """When two rows, `said` and `other`, say the same thing anew: the last one counts."""

    def told(self, letter: Letters) -> str:
        """What it says, for the list of all that was said of a cluster."""
        return self.named


class EntryReason(StrEnum):
    """The values of `entry.reason` that queries depend on. Any other value is free text."""

    REBUILT = "rebuilt"
    """Recovery recreated the row from the sidecar file of its images."""
    ADOPTED = "adopted"
    """Recovery found files that had no row."""
    COMPARISON = "comparison"
    """The capture was analyzed again, only to compare the results."""


FIRST_TURN = 0
"""Of a row that gives way to all others which say the same thing, whenever these come."""


@dataclass(frozen=True, slots=True)
class Draft:
    """A row whose id others need before it is written, or which happened earlier."""

    row: Row
    id: EntryId
    at: Moment | None = None
    """None: the moment of writing."""
    logical_time: int | None = None
    """None: after all rows that are known here, so that it has the last word."""


def new_id() -> EntryId:
    """A fresh row id."""
    return str(uuid4())


def same(*names: str) -> str:
    """The key of rows that agree in these columns."""
    return " AND ".join(f"other.{name} IS own.{name}" for name in names)


def columns(row: Row) -> dict[str, Any]:
    """The row's fields as values that SQLite knows."""
    return {
        field.name: _stored(getattr(row, field.name))
        for field in fields(row)
        if hasattr(row, field.name)  # one that is made of the others comes last
    }


def from_columns(kind: type[_Made], values: Mapping[str, Any]) -> _Made:
    """A row, or any other dataclass, of the columns that its fields name.

    Texts become what the fields are: enums, dates and, of JSON, tuples.
    """
    plain: type = kind  # which is hashable, as mypy sees it
    names, readers = _form(plain)
    made = {name: values[name] for name in names}
    for name, read in readers:
        made[name] = read(made[name])
    return kind(**made)


@cache
def _form(kind: type) -> tuple[tuple[str, ...], tuple[tuple[str, _ColumnReader], ...]]:
    """The columns, and what those are read by that are not taken as they are."""
    hints = get_type_hints(kind)
    names = tuple(field.name for field in fields(kind) if field.init)
    readers = ((name, _reader(hints[name])) for name in names)
    return names, tuple((name, read) for name, read in readers if read is not _as_it_is)


def _stored(value: object) -> object:
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, bool):
        return int(value)
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, tuple | dict):
        return json.dumps(value, separators=(",", ":"), allow_nan=False)
    return value


def _reader(hint: object) -> _ColumnReader:
    """What makes of a value that `_stored` gave one of this type; anything else it leaves."""
    kind = get_args(hint)[0] if NoneType in get_args(hint) else hint
    if get_origin(kind) in (tuple, frozenset, dict):
        return partial(_unpacked, kind)
    if isinstance(kind, type) and issubclass(kind, date):
        return lambda value: kind.fromisoformat(value) if isinstance(value, str) else value
    if isinstance(kind, type) and issubclass(kind, Enum | bool):
        return lambda value: None if value is None else kind(value)
    return _as_it_is


def _as_it_is(value: object) -> object:
    return value


def _unpacked(kind: object, value: object) -> object:
    """A tuple, set or mapping out of its JSON."""
    found = json.loads(value) if isinstance(value, str) else value
    made = get_origin(kind)
    if isinstance(found, list) and made in (tuple, frozenset):
        return made(map(_reader(get_args(kind)[0]), found))
    return found
