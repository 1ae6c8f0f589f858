"""Log files: bounded batches of one device's rows as JSON Lines, after a header line.

Each row carries its own signature (see `fieldcam.store.signing`).

Logs are untrusted. Tables and columns are looked up in this version's registry and never taken from
the file.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from itertools import groupby

import msgspec
from sqlite_utils import Database

from fieldcam.store.ingest import RowBatch
from fieldcam.store.log_rows import LogRow
from fieldcam.store.queries.devices import fetch_log_rows
from fieldcam.store.schema import OLDEST_SCHEMA_VERSION, SCHEMA_VERSION
from fieldcam.sync.layout import LogName, SeqRanges, is_object_name
from fieldcam.types import DataKind, EntryId

LOG_FORMAT = 2
CORRUPT_LOG = "it is corrupted: its checksum does not match"
INCOMPLETE_LOG = "it is incomplete, and will be read again"
OLD_LOG = "it was written by fieldcam 0.1.0; pull it with 0.3.0 and --accept-unsigned first"
_UNREADABLE = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
MAX_ROWS, MAX_RESULTS = 2000, 25
"""A result takes about 100 KB, and an interrupted transfer resumes after the last file."""
_NO_END = 2**62


class InvalidLogError(ValueError):
    """A log file is rejected. The message gives the reason."""


class LogHeader(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The first line of a log file."""

    form: int
    schema: int
    """The schema version of the writer's database."""
    data: DataKind
    device: EntryId


@dataclass(frozen=True, slots=True)
class LogFile:
    """A serialized log file and its name."""

    name: LogName
    content: bytes
    objects: tuple[str, ...]
    """The distinct object files that its rows reference."""
    captures: int
    """The number of captures in it."""


def dump_log(device: EntryId, data: DataKind, rows: Sequence[LogRow]) -> LogFile:
    """Serialize consecutive rows of one device as a JSON Lines log file for syncing.

    `data` says whether the data is from the field or simulated.
    """
    encoder = msgspec.json.Encoder()
    header = LogHeader(LOG_FORMAT, SCHEMA_VERSION, data, device)
    content = b"".join(encoder.encode(line) + b"\n" for line in (header, *rows))
    name = LogName(device, rows[0].seq, rows[-1].seq, sha256(content).hexdigest())
    objects = tuple(dict.fromkeys(name for row in rows for name in row.objects))
    return LogFile(name, content, objects, sum(row.kind == "capture" for row in rows))


def parse_header(content: bytes) -> LogHeader:
    """Parse a log's header, raising InvalidLogError if it is invalid or too new."""
    try:
        header = msgspec.json.decode(content.partition(b"\n")[0], type=LogHeader)
    except _UNREADABLE as error:
        raise InvalidLogError("it is not a log file") from error
    if header.form > LOG_FORMAT or header.schema > SCHEMA_VERSION:
        raise InvalidLogError(
            "it was written by a newer version of fieldcam; update fieldcam on this machine"
        )
    return header


def parse_log(name: LogName, content: bytes, data: DataKind) -> RowBatch:
    """Parse a log, raising InvalidLogError unless it matches its name and the data kind."""
    if sha256(content).hexdigest() != name.sha256:
        is_complete = content.count(b"\n") >= name.last - name.first + 2
        raise InvalidLogError(CORRUPT_LOG if is_complete else INCOMPLETE_LOG)
    header = parse_header(content)
    if header.schema < OLDEST_SCHEMA_VERSION:
        raise InvalidLogError(OLD_LOG)
    if header.data is not data:
        raise InvalidLogError(
            f"it contains {header.data} photos, which cannot be mixed with {data} ones"
        )
    try:
        rows = tuple(msgspec.json.Decoder(LogRow).decode_lines(content.partition(b"\n")[2]))
    except _UNREADABLE as error:
        raise InvalidLogError("it contains invalid records") from error
    if header.device != name.device or not _has_expected_seqs(name, rows):
        raise InvalidLogError("its records do not match its file name")
    if not all(is_object_name(each) for row in rows for each in row.objects):
        raise InvalidLogError("it references invalid file names")
    return RowBatch(name.path, name.device, rows)


def drop_superseded(
    refused: Mapping[LogName, str], listed: Iterable[LogName]
) -> dict[LogName, str]:
    """Return the refusals, except of 0.1.0 logs whose rows the upgraded laptop has sent again."""
    newer = [name for name in listed if name not in refused]

    def is_superseded(old: LogName) -> bool:
        next_seq = old.first
        for name in sorted(each for each in newer if each.device == old.device):
            next_seq = max(next_seq, name.last + 1) if name.first <= next_seq else next_seq
        return next_seq > old.last

    return {name: why for name, why in refused.items() if why != OLD_LOG or not is_superseded(name)}


def _has_expected_seqs(name: LogName, rows: Sequence[LogRow]) -> bool:
    return len(rows) == name.last - name.first + 1 and all(
        row.seq == seq for seq, row in enumerate(rows, name.first)
    )


def iter_unsent_logs(
    database: Database, data: DataKind, device: EntryId, sent: SeqRanges
) -> Iterator[LogFile]:
    """Yield log files with a device's rows that are not in `sent`, oldest first."""
    for first, last in (*sent.find_gaps(device), (sent.get_last(device) + 1, _NO_END)):
        after = first - 1
        while found := fetch_log_rows(database, device, after, last, MAX_ROWS, MAX_RESULTS):
            after = found[-1].seq
            # Split at gaps, so that no log claims rows that it lacks.
            for _, run in groupby(enumerate(found), key=lambda each: each[1].seq - each[0]):
                yield dump_log(device, data, [row for _, row in run])
