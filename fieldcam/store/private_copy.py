"""A copy of a database to look at, where the file itself is not to be, or cannot be, written.

SQLite needs a file beside a write-ahead log that was left over, an old file its
migrations, and a damaged reading the word that it does not count.
"""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from sqlite_utils import Database

from fieldcam.disk.durable import disk_errors
from fieldcam.store.connection import connect, connect_untouched, log_index_of, log_of
from fieldcam.store.migrations import is_present, migrate
from fieldcam.store.queries.devices import this_device
from fieldcam.store.seals import DamagedReading, leave_out

_FOUND_BESIDE = ("objects", "elsewhere", "calibrations")
"""Folders that are looked for where the database lies."""


def lacks_index(file: Path) -> bool:
    """Whether SQLite would make one of the log beside a database, as in a copy after a crash."""
    return file.is_file() and log_of(file).exists() and not log_index_of(file).exists()


@contextmanager
def untouched(file: Path) -> Iterator[Database]:
    """A database of this version's form to read, of which no file is written or made.

    It is a copy where that cannot be had otherwise.
    """
    if not lacks_index(file):
        with closing(connect_untouched(file)) as database:
            if is_present(database):
                yield database
                return
    with closing(PrivateCopy(file)) as copy:
        yield copy.database


class PrivateCopy:
    """Lies in the system's folder for temporary files until it is closed."""

    def __init__(self, file: Path) -> None:
        self._folder = TemporaryDirectory(prefix="fieldcam-")
        copy = Path(self._folder.name) / file.name
        try:
            with disk_errors(copy):
                shutil.copyfile(file, copy)
                log = log_of(file)
                if log.exists():
                    shutil.copyfile(log, log_of(copy))
                for name in _FOUND_BESIDE:
                    copy.with_name(name).symlink_to(file.parent.resolve() / name)
            self.database: Database = connect(copy)
            migrate(self.database, copy, keep_copy=False)
        except BaseException:
            self._folder.cleanup()
            raise

    def leave_out(self, damaged: Sequence[DamagedReading]) -> None:
        """Let these readings count no more."""
        leave_out(self.database, this_device(self.database), damaged)

    def close(self) -> None:
        self.database.close()
        self._folder.cleanup()
