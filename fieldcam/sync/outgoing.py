"""The rows of a database as files, a bounded number in each."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from sqlite_utils import Database

from fieldcam.store.logged_rows import LoggedRow
from fieldcam.store.queries.devices import rows_between
from fieldcam.sync.log_text import LogFile, dump_log
from fieldcam.sync.names import RowNumbers
from fieldcam.values import DataKind, EntryId

MAX_ROWS, MAX_READINGS = 2000, 25
"""A result takes about 100 KB, and an interrupted transfer resumes after the last file."""
_NO_END = 2**62


def logs_beside(
    database: Database, data: DataKind, device: EntryId, sent: RowNumbers
) -> Iterator[LogFile]:
    """Yield log files with a device's rows that are not in `sent`, oldest first."""
    for first, last in (*sent.gaps(device), (sent.last(device) + 1, _NO_END)):
        after = first - 1
        while found := rows_between(database, device, after, last, MAX_ROWS, MAX_READINGS):
            after = found[-1].seq
            for together in _without_gap(found):
                yield dump_log(device, data, together)


def _without_gap(found: Sequence[LoggedRow]) -> Iterator[list[LoggedRow]]:
    """Split rows into consecutive runs, so that no log claims rows that it lacks."""
    for _, together in groupby(enumerate(found), key=lambda each: each[1].seq - each[0]):
        yield [row for _, row in together]
