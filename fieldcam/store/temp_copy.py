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

from fieldcam._util.atomic import translate_disk_errors
from fieldcam.store.captures import CorruptResult, revoke_corrupt_results
from fieldcam.store.connection import connect, connect_pristine, get_wal_index_path, get_wal_path
from fieldcam.store.queries.devices import get_local_device
from fieldcam.store.schema import is_schema_current, migrate


def lacks_index(file: Path) -> bool:
    """Return whether a database has a write-ahead log but not the log's index file.

    This happens in a copy made after a crash.
    """
    return file.is_file() and get_wal_path(file).exists() and not get_wal_index_path(file).exists()


def compute_fingerprint(file: Path) -> int:
    """Return a number that changes when a database or its WAL is replaced or modified."""
    log = get_wal_path(file)
    stats = [each.stat() for each in ((file, log) if log.exists() else (file,))]
    return hash(tuple((each.st_ino, each.st_mtime_ns, each.st_size) for each in stats))


@contextmanager
def open_pristine(file: Path) -> Iterator[Database]:
    """Open a database with the current schema without changing or creating any of its files.

    A temporary copy is used if necessary.
    """
    if not lacks_index(file):
        with closing(connect_pristine(file)) as database:
            if is_schema_current(database):
                yield database
                return
    with closing(TempCopy(file)) as copy:
        yield copy.database


class TempCopy:
    """A migrated copy of a database in the system's temporary folder."""

    def __init__(self, file: Path) -> None:
        self._folder = TemporaryDirectory(prefix="fieldcam-")
        copy = Path(self._folder.name) / file.name
        try:
            with translate_disk_errors(copy):
                # Taken first, so that a write during the copy marks the copy as outdated.
                self.source_fingerprint = compute_fingerprint(file)
                shutil.copyfile(file, copy)
                log = get_wal_path(file)
                if log.exists():
                    shutil.copyfile(log, get_wal_path(copy))
            self.database: Database = connect(copy, original=file)
            migrate(self.database, copy, keep_copy=False)
        except BaseException:
            self._folder.cleanup()
            raise

    def revoke(self, corrupt: Sequence[CorruptResult]) -> None:
        """Revoke corrupted results in the copy."""
        revoke_corrupt_results(self.database, get_local_device(self.database), corrupt)

    def close(self) -> None:
        """Close and delete the copy."""
        self.database.close()
        self._folder.cleanup()
