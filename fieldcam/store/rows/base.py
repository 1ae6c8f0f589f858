"""The base class of rows, their timestamps, and conversion between rows and columns.

A row is a frozen dataclass whose fields are its table's columns. Its ID, author, time and reason
are added when it is appended. Class attributes declare the rest: the label for undo messages, the
subject, and the key under which later rows supersede earlier ones.

Subjects are SQL expressions in which the row has the alias `item`.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields
from datetime import UTC, date, datetime
from enum import Enum, StrEnum
from functools import cache, partial
from hashlib import sha256
from socket import gethostname
from types import NoneType
from typing import Any, ClassVar, TypeVar, get_args, get_origin, get_type_hints
from uuid import uuid4

from fieldcam._util import system
from fieldcam.types import EntryId

_CAPTURES_SQL = "(SELECT value FROM json_each(here.captures))"
_RESULTS_SQL = f"(SELECT id FROM result WHERE capture IN {_CAPTURES_SQL})"
_DataclassT = TypeVar("_DataclassT")
NameLookup = Callable[[EntryId, int], str]
"""A function that names a fruitlet of a result, as in "fruitlet 3"."""
_ColumnReader = Callable[[Any], object]
"""A function that converts a column value to its field's type."""


@dataclass(frozen=True, slots=True)
class Moment:
    """A point in time."""

    utc: datetime
    """The timezone-aware wall-clock time."""
    utc_offset_min: int
    """Local time minus UTC."""
    boot: str
    """The kernel's boot ID."""
    boot_ns: int
    """The monotonic time since boot, including suspend."""


def now() -> Moment:
    """Return the current UTC time with the local offset, boot ID and time since boot."""
    local = datetime.now().astimezone()
    offset = local.utcoffset()
    minutes = 0 if offset is None else round(offset.total_seconds() / 60)
    return Moment(local.astimezone(UTC), minutes, system.read_boot_id(), system.get_uptime_ns())


def seconds_between(earlier: Moment, later: Moment) -> float | None:
    """Return the seconds between two moments, using the boot clock if they share a boot.

    Otherwise the wall clock is used, and None is returned if it ran backward.
    """
    if earlier.boot == later.boot:
        return (later.boot_ns - earlier.boot_ns) / 1e9
    seconds = (later.utc - earlier.utc).total_seconds()
    return seconds if seconds >= 0 else None


def format_utc(when: datetime) -> str:
    """Format a time as fixed-width UTC text that sorts chronologically."""
    return when.astimezone(UTC).isoformat(timespec="microseconds")


@cache
def get_machine_id() -> str:
    """Return a hash of the machine ID, which itself must stay confidential."""
    return sha256(f"fieldcam {system.read_machine_id() or gethostname()}".encode()).hexdigest()


@dataclass(frozen=True, slots=True)
class ClusterSubject:
    """The subject of a cluster annotation, which Walk can undo and Cluster lists."""

    tag: str
    """SQL for the cluster's tag, which is NULL if it is no longer known."""
    here: str
    """The SQL condition that the row is about the cluster `here` (captures, block, tag_id)."""
    capture: str = "NULL"
    """SQL for the capture, or NULL if the row is about the cluster on a visit."""

    def __or__(self, other: ClusterSubject) -> ClusterSubject:
        """Combine two subjects, of which a row sets one. The capture is that of the first."""
        return ClusterSubject(
            f"coalesce({other.tag}, {self.tag})", f"{self.here} OR {other.here}", self.capture
        )


@dataclass(frozen=True, slots=True)
class BlockSubject:
    """The subject of a block setup change, which the Setup screen can undo."""

    block: str = "item.block"


def make_capture_subject(column: str = "capture") -> ClusterSubject:
    """Return the SQL fragments that link a row to its cluster through a capture.

    `column` is the row's column that holds the capture ID.
    """
    return ClusterSubject(
        f"(SELECT tag_id FROM current_capture WHERE id = item.{column})",
        f"item.{column} IN {_CAPTURES_SQL}",
        f"item.{column}",
    )


def make_result_subject(column: str = "result") -> ClusterSubject:
    """Return the SQL fragments that link a row to its cluster through a result.

    `column` is the row's column that holds the result ID.
    """
    return ClusterSubject(
        f"(SELECT tag_id FROM current_capture WHERE result = item.{column})",
        f"item.{column} IN {_RESULTS_SQL}",
        f"(SELECT capture FROM result WHERE result.id = item.{column})",
    )


def select_block_members(block: str) -> str:
    """Return a SQL subquery for all blocks that the block in the expression `block` stands for."""
    return f"(SELECT member.block FROM block_group AS member WHERE member.canonical = {block})"


def select_merged_tree(tree: str) -> str:
    """Return a SQL subquery for the tree that stands for the one in the expression `tree`."""
    return f"(SELECT merged.canonical FROM tree_group AS merged WHERE merged.tree = {tree})"


def select_same_day_visits(visit: str) -> str:
    """Return a SQL subquery for all crews' visits to the block and on the day of `visit`."""
    return (
        "(SELECT same.id FROM current_visit AS given JOIN current_visit AS same"
        f" ON same.block = given.block AND same.day = given.day WHERE given.id = {visit})"
    )


VISIT_SUBJECT = ClusterSubject(
    "item.tag_id",
    "(item.tag_id = here.tag_id"
    " AND item.visit IN (SELECT id FROM current_visit WHERE block = here.block))",
)
TAG_SUBJECT = ClusterSubject(
    "item.tag_id",
    f"(item.block IN {select_block_members('here.block')} AND item.tag_id = here.tag_id)",
)


@dataclass(frozen=True, slots=True)
class Row:
    """The base class of all rows."""

    table: ClassVar[str]
    undo_label: ClassVar[str] = ""
    """The label in undo messages, or empty if the row cannot be undone."""
    applies_to: ClassVar[ClusterSubject | BlockSubject | None] = None
    """The subject. With None, the row is undone only together with the rest of its command."""
    key: ClassVar[str] = ""
    """The SQL condition under which the rows `own` and `other` supersede each other."""
    follows_merges: ClassVar[bool] = False
    """Whether the row's `current_` view shows the merged block and tree in their columns."""

    @classmethod
    def get_current_key(cls) -> str:
        """Return `key` for an `own` that is from the `current_` view."""
        if not cls.follows_merges:
            return cls.key
        blocks = f"other.block IN {select_block_members('own.block')}"
        trees = f"coalesce({select_merged_tree('other.tree')}, '') = coalesce(own.tree, '')"
        return cls.key.replace(match_columns("block"), blocks).replace(match_columns("tree"), trees)

    def describe(self, name: NameLookup) -> str:
        """Return the row as text for a cluster's list of annotations.

        `name` maps a result ID and a fruitlet ID to the name of that fruitlet.
        """
        return self.undo_label


class EntryReason(StrEnum):
    """The values of `entry.reason` that queries depend on. Any other value is free text."""

    REBUILT = "rebuilt"
    """Recovery recreated the row from the sidecar file of its images."""
    ADOPTED = "adopted"
    """Recovery found files that had no row."""
    ACTIVATED = "another result was activated for this photo"
    TRANSFERRED = "transferred to the result that had replaced this one"
    COMPARISON = "comparison"
    """The capture was analyzed again, only to compare the results."""
    SCAN_DONE = "the last step completed the scan"
    PHOTO_UNDONE = "the photo was undone"


MIN_LOGICAL_TIME = 0
"""The logical time of a row that any other row with the same key supersedes."""


@dataclass(frozen=True, slots=True)
class Draft:
    """A row with a preassigned ID and, optionally, an earlier time."""

    row: Row
    id: EntryId
    at: Moment | None = None
    """None means the time of writing."""
    logical_time: int | None = None
    """None means after all known rows, so that this row wins."""


def new_id() -> EntryId:
    """Return a new row ID."""
    return str(uuid4())


def match_columns(*names: str) -> str:
    """Return a SQL condition that the rows `own` and `other` agree in the named columns."""
    return " AND ".join(f"other.{name} IS own.{name}" for name in names)


def to_columns(row: Row) -> dict[str, Any]:
    """Convert a row's fields to SQLite values."""
    return {
        field.name: _to_column(getattr(row, field.name))
        for field in fields(row)
        if hasattr(row, field.name)  # A derived field is not set yet during `__post_init__`.
    }


def from_columns(kind: type[_DataclassT], values: Mapping[str, Any]) -> _DataclassT:
    """Build a row or any other dataclass from the columns named by its fields.

    Text is converted to the field's type: an enum, a date or, from JSON, a tuple. A field without a
    column gets its default, and raises TypeError if it has none.
    """
    plain: type = kind  # mypy needs this to treat the class as hashable.
    names, readers = _inspect_columns(plain)
    made = {name: values[name] for name in names if name in values}
    for name, read in readers:
        if name in made:
            made[name] = read(made[name])
    return kind(**made)


@cache
def _inspect_columns(kind: type) -> tuple[tuple[str, ...], tuple[tuple[str, _ColumnReader], ...]]:
    """Return a dataclass's column names, and converters for the columns that need one."""
    hints = get_type_hints(kind)
    names = tuple(field.name for field in fields(kind) if field.init)
    readers = ((name, _make_converter(hints[name])) for name in names)
    return names, tuple((name, read) for name, read in readers if read is not _identity)


def _to_column(value: object) -> object:
    """Convert a field value for SQLite: enums, Booleans, ISO dates and JSON collections."""
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, bool):
        return int(value)
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, tuple | dict):
        return json.dumps(value, separators=(",", ":"), allow_nan=False)
    return value


def _make_converter(hint: object) -> _ColumnReader:
    """Return the inverse of `_to_column` for a type. It leaves other values unchanged."""
    kind = get_args(hint)[0] if NoneType in get_args(hint) else hint
    if get_origin(kind) in (tuple, frozenset, dict):
        return partial(_parse_collection, kind)
    if isinstance(kind, type) and issubclass(kind, date):
        return lambda value: kind.fromisoformat(value) if isinstance(value, str) else value
    if isinstance(kind, type) and issubclass(kind, Enum | bool):
        return lambda value: None if value is None else kind(value)
    return _identity


def _identity(value: object) -> object:
    return value


def _parse_collection(kind: object, value: object) -> object:
    """Parse a tuple, set or mapping from JSON."""
    found = json.loads(value) if isinstance(value, str) else value
    made = get_origin(kind)
    if isinstance(found, list) and made in (tuple, frozenset):
        return made(map(_make_converter(get_args(kind)[0]), found))
    return found
