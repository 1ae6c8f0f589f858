"""The rows of a database as files, a bounded number in each."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from sqlite_utils import Database

from fieldcam.store.logged_rows import LogRow
from fieldcam.store.queries.devices import fetch_log_rows
from fieldcam.sync.log_text import LogFile, dump_log
from fieldcam.sync.names import SeqRanges
from fieldcam.values import DataKind, EntryId

MAX_ROWS, MAX_RESULTS = 2000, 25
"""A result takes about 100 KB, and an interrupted transfer resumes after the last file."""
_NO_END = 2**62


def iter_unsent_logs(
    database: Database, data: DataKind, device: EntryId, sent: SeqRanges
) -> Iterator[LogFile]:
    """Yield log files with a device's rows that are not in `sent`, oldest first."""
    for first, last in (*sent.find_gaps(device), (sent.get_last(device) + 1, _NO_END)):
        after = first - 1
        while found := fetch_log_rows(database, device, after, last, MAX_ROWS, MAX_RESULTS):
            after = found[-1].seq
            for run in _split_at_gaps(found):
                yield dump_log(device, data, run)


def _split_at_gaps(found: Sequence[LogRow]) -> Iterator[list[LogRow]]:
    """Split rows into consecutive runs, so that no log claims rows that it lacks."""
    for _, run in groupby(enumerate(found), key=lambda each: each[1].seq - each[0]):
        yield [row for _, row in run]
