"""A temporary copy of a database whose own file must not or cannot be written.

Reading can require writes: a leftover WAL needs an index, an old schema needs migrations, and a
corrupted result must be revoked.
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
"""The folders that are expected next to the database."""


def lacks_index(file: Path) -> bool:
    """Return whether a WAL exists without its index, as in a copy made after a crash."""
    return file.is_file() and log_of(file).exists() and not log_index_of(file).exists()


@contextmanager
def untouched(file: Path) -> Iterator[Database]:
    """Open a database with the current schema without changing or creating any of its files.

    A temporary copy is used if necessary.
    """
    if not lacks_index(file):
        with closing(connect_untouched(file)) as database:
            if is_present(database):
                yield database
                return
    with closing(PrivateCopy(file)) as copy:
        yield copy.database


class PrivateCopy:
    """A migrated copy of a database in the system's temporary folder."""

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
        """Revoke corrupted results in the copy."""
        leave_out(self.database, this_device(self.database), damaged)

    def close(self) -> None:
        """Close and delete the copy."""
        self.database.close()
        self._folder.cleanup()
