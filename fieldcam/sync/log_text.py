"""A file of rows: JSON, one object a line; the first says whose rows they are.

Whoever reads one takes nothing on trust: kinds and columns are looked up in what this
version knows, never taken from the text.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

import msgspec

from fieldcam.store.arrivals import RowBatch
from fieldcam.store.logged_rows import LoggedRow
from fieldcam.store.migrations import SCHEMA_VERSION
from fieldcam.store.upgrade import upgrade_row
from fieldcam.sync.names import LogName, is_object
from fieldcam.values import DataKind, EntryId

FORM = 1
DAMAGED = "it is damaged: its content is not what its name says"
_UNREADABLE = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)


class RowsRefused(ValueError):
    """Why a file of rows is left out, in a sentence for the office."""


class LogHeader(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The first line."""

    form: int
    schema: int
    """How many steps the tables of the writer had been through."""
    data: DataKind
    device: EntryId


@dataclass(frozen=True, slots=True)
class LogFile:
    """A file of rows with its name."""

    name: LogName
    content: bytes
    objects: tuple[str, ...]
    """Names of the files that its rows rest on, each once."""
    pictures: int
    """That it has rows of."""


def dump_log(device: EntryId, data: DataKind, rows: Sequence[LoggedRow]) -> LogFile:
    """Rows of a device that follow each other."""
    encoder = msgspec.json.Encoder()
    header = LogHeader(FORM, SCHEMA_VERSION, data, device)
    content = b"".join(encoder.encode(line) + b"\n" for line in (header, *rows))
    name = LogName(device, rows[0].seq, rows[-1].seq, sha256(content).hexdigest())
    objects = tuple(dict.fromkeys(name for row in rows for name in row.objects))
    return LogFile(name, content, objects, sum(row.kind == "capture" for row in rows))


def header_of(content: bytes) -> LogHeader:
    """Raises RowsRefused where it is no file of rows, or one of a newer fieldcam."""
    try:
        header = msgspec.json.decode(content.partition(b"\n")[0], type=LogHeader)
    except _UNREADABLE as error:
        raise RowsRefused("it is no file of rows") from error
    if header.form > FORM or header.schema > SCHEMA_VERSION:
        raise RowsRefused("a newer fieldcam wrote it: update fieldcam on this machine")
    return header


def parse_log(name: LogName, content: bytes, data: DataKind) -> RowBatch:
    """Raises RowsRefused where it is not what its name says, or not for data of this kind."""
    if sha256(content).hexdigest() != name.sha256:
        raise RowsRefused(DAMAGED)
    header = header_of(content)
    if header.data is not data:
        raise RowsRefused(f"it holds {header.data} pictures, which are kept apart from {data} ones")
    try:
        rows = _decode_rows(content.partition(b"\n")[2], header.schema)
    except _UNREADABLE as error:
        raise RowsRefused("it holds something else than rows") from error
    if header.device != name.device or not _are_counted(name, rows):
        raise RowsRefused("its rows are not those that its name says")
    if not all(is_object(each) for row in rows for each in row.objects):
        raise RowsRefused("it names files that no data folder has")
    return RowBatch(name.path, name.device, rows)


def _decode_rows(lines: bytes, schema: int) -> tuple[LoggedRow, ...]:
    if schema == SCHEMA_VERSION:
        return tuple(msgspec.json.Decoder(LoggedRow).decode_lines(lines))
    old_rows = msgspec.json.Decoder(dict[str, Any]).decode_lines(lines)
    return tuple(msgspec.convert(upgrade_row(row), LoggedRow) for row in old_rows)


def _are_counted(name: LogName, rows: Sequence[LoggedRow]) -> bool:
    """Every number that the name stands for, and no other."""
    return len(rows) == name.last - name.first + 1 and all(
        row.seq == seq for seq, row in enumerate(rows, name.first)
    )
