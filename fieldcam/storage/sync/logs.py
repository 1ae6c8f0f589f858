"""Sync logs: bounded batches of one device's entries as JSON Lines, after a header line.

Logs are untrusted. Each entry carries its own signature, and is validated before it is stored.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from hashlib import sha256
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from time import time_ns

import msgspec

from fieldcam._util.limits import LOG, open_untrusted, read_untrusted
from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import FORMAT, InvalidEntryError
from fieldcam.storage.store.connection import make_version_error
from fieldcam.storage.store.journal import Journal, VerifiedEntry
from fieldcam.storage.store.signing import ForgedEntryError, SignedEntry
from fieldcam.storage.sync.layout import LOG_FOLDER, OLD_LOG_FOLDER, LogName, SeqRanges
from fieldcam.storage.sync.transport import Transport
from fieldcam.types import DataKind, EntryId

LOG_FORMAT = FORMAT + 1
"""Logs are numbered one higher than the formats of their entries."""
MAX_PROBED_LOGS = 5
MAX_HEADER_BYTES = 1000
CORRUPT_LOG = "it is corrupted: its checksum does not match"
INCOMPLETE_LOG = "it is incomplete, and will be read again"
MAX_ENTRIES = 100
"""About 40 captures. An interrupted transfer resumes after the last complete log."""
MIN_TIME_LIMIT = 17 * 10**14
"""Logical times are limited to the microseconds since 1970, or to this if the clock is wrong.

With a fixed limit, an entry just below it would push every later entry of its receiver above it.
"""


class InvalidLogError(ValueError):
    """A log file is rejected. The message gives the reason."""


class Rejection(Enum):
    """Why one entry of a log is not stored."""

    FORGED = "with an invalid signature, which means tampering or corruption"
    INVALID = "with invalid values"


class LogHeader(msgspec.Struct, frozen=True):
    """The first line of a log file."""

    form: int
    data: DataKind
    device: EntryId


@dataclass(frozen=True, slots=True)
class LogFile:
    """A serialized log file and its name."""

    name: LogName
    content: bytes
    objects: tuple[str, ...]
    """The distinct files that its entries refer to."""
    captures: int
    """The number of captures in it."""


@dataclass(frozen=True, slots=True)
class ParsedLog:
    """The entries of a log that may be stored, and the count of the others."""

    entries: list[VerifiedEntry]
    rejected: Counter[Rejection]

    @property
    def skipped(self) -> str:
        """A description of the rejected entries, or an empty string if there are none."""
        counts = self.rejected.items()
        return "; ".join(f"{format_count(n, 'record')} {why.value}" for why, n in counts)


def detect_data_kind(transport: Transport, target: str) -> DataKind | None:
    """Return a remote's kind of data, or None if it has no readable log.

    Raises:
        DatabaseVersionError: If it has only the logs of format 1. The message calls it `target`.
    """
    names = list(filter(None, map(LogName.parse, transport.list(LOG_FOLDER))))
    if not names and transport.list(OLD_LOG_FOLDER):
        raise make_version_error(target, is_newer=False)
    names.sort(key=lambda name: name.first)  # Each device's first log comes before the others.
    headers = []
    with TemporaryDirectory() as folder:
        for path in transport.get([name.path for name in names[:MAX_PROBED_LOGS]], Path(folder)):
            with suppress(InvalidLogError, InputError):
                headers.append(_parse_header(read_untrusted(Path(folder) / path, LOG)))
    return next((header.data for header in headers), None)


def peek_data_kind(folder: Path) -> DataKind | None:
    """Return the kind of data in a folder's first readable log, or None if it has none."""
    for path in islice(folder.glob(f"{LOG_FOLDER}/*/*.jsonl"), MAX_PROBED_LOGS):
        with suppress(InvalidLogError, InputError), open_untrusted(path, LOG) as log:
            return _parse_header(log.readline(MAX_HEADER_BYTES)).data
    return None


def dump_log(data: DataKind, entries: Sequence[VerifiedEntry]) -> LogFile:
    """Serialize consecutive entries of one device. `data` says whether they are simulated."""
    first, last = entries[0].entry, entries[-1].entry
    header = msgspec.json.encode(LogHeader(LOG_FORMAT, data, first.device)) + b"\n"
    content = header + b"".join(verified.signed.line for verified in entries)
    stated = [event for verified in entries for event in verified.entry.events]
    return LogFile(
        LogName(first.device, first.seq, last.seq, sha256(content).hexdigest()),
        content,
        tuple(dict.fromkeys(file.name for event in stated for file in event.files)),
        sum(isinstance(event, events.Captured) for event in stated),
    )


def _parse_header(content: bytes) -> LogHeader:
    try:
        return msgspec.json.decode(content.partition(b"\n")[0], type=LogHeader)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise InvalidLogError("it is not a log file") from error


def parse_log(name: LogName, content: bytes, data: DataKind) -> ParsedLog:
    """Verify a log's entries, raising InvalidLogError unless it fits its name and the data kind."""
    if sha256(content).hexdigest() != name.sha256:
        is_complete = content.count(b"\n") >= name.last - name.first + 2
        raise InvalidLogError(CORRUPT_LOG if is_complete else INCOMPLETE_LOG)
    header = _parse_header(content)
    if header.form > LOG_FORMAT:
        # A receipt carries this to the laptop, where "here" would be the wrong computer.
        raise InvalidLogError(
            "it was written by a newer version of fieldcam; update the computer that receives it"
        )
    if header.data is not data:
        raise InvalidLogError(
            f"it is {header.data} data, which cannot be mixed with {data} data and needs another"
            " data folder (--data)"
        )
    parsed = ParsedLog([], Counter())
    time_limit = max(MIN_TIME_LIMIT, time_ns() // 1000)
    for line in content.splitlines()[1:]:
        try:
            entry = (signed := SignedEntry.parse(line)).verify()
        except InvalidEntryError as error:
            is_forged = isinstance(error, ForgedEntryError)
            parsed.rejected[Rejection.FORGED if is_forged else Rejection.INVALID] += 1
            continue
        # The receiver admits devices by the log's name, so nobody else's entry may be in it.
        if entry.device != name.device:
            parsed.rejected[Rejection.FORGED] += 1
        elif entry.logical_time > time_limit:
            parsed.rejected[Rejection.INVALID] += 1
        else:
            parsed.entries.append(VerifiedEntry(signed, entry))
    seqs = {verified.entry.seq for verified in parsed.entries}
    is_inside = all(name.first <= seq <= name.last for seq in seqs)
    is_full = len(seqs) + parsed.rejected.total() > name.last - name.first
    if header.device != name.device or not (is_inside and is_full):
        raise InvalidLogError("its records do not match its file name")
    return parsed


def iter_unsent_logs(journal: Journal, data: DataKind, sent: frozenset[str]) -> Iterator[LogFile]:
    """Yield logs with the entries that are not in the logs at the paths `sent`, oldest first."""
    ranges = SeqRanges.from_logs(sent)
    for device, summary in journal.list_devices().items():
        for first, last in (
            *ranges.find_gaps(device),
            (ranges.get_last(device) + 1, summary.last_seq),
        ):
            for run in _iter_runs(journal, device, first, last):
                yield dump_log(data, run)
        # If two machines share a key, a number that was sent may have gained a second entry since.
        if summary.is_cloned:
            for seq in journal.list_repeated_seqs(device):
                log = dump_log(data, list(journal.read_range(device, seq, seq)))
                if (device, seq) in ranges and log.name.path not in sent:
                    yield log


def _iter_runs(
    journal: Journal, device: EntryId, first: int, last: int
) -> Iterator[list[VerifiedEntry]]:
    """Yield a device's entries in a range, split at gaps so that no log claims what it lacks."""
    run: list[VerifiedEntry] = []
    for verified in journal.read_range(device, first, last):
        step = verified.entry.seq - run[-1].entry.seq if run else 0
        if step > 1 or (step and len(run) >= MAX_ENTRIES):
            yield run
            run = []
        run.append(verified)
    yield from filter(None, [run])
