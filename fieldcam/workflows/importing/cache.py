"""The on-disk cache of an import's extracted frames and analysis results.

It is kept in the data folder, so that an interrupted import goes on where it stopped, and a pass
that was held back is asked about again at once. Everything in it can be made again from the videos.
"""

import os
import shutil
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import translate_disk_errors, write_durably
from fieldcam._version import __version__
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.storage.store.folder import Objects

FOLDER_NAME = "incoming"
WAIT_S = 0.2


@dataclass(frozen=True, slots=True)
class Cache:
    """An import's on-disk cache of content-addressed files and of key-value pairs."""

    objects: Objects
    stored: Objects
    """The data folder's own files, which need no second copy."""

    def locate(self, name: str) -> Path:
        """Return a file's path in the cache, or else in the data folder."""
        path = self.objects.path(name)
        return path if path.exists() else self.stored.path(name)

    def has(self, name: str) -> bool:
        """Return whether the cache, or else the data folder, has an intact copy of a file."""
        is_here = self.objects.path(name).exists()
        return (self.objects if is_here else self.stored).is_intact(name)

    def save(self, content: bytes, suffix: str) -> str:
        """Keep a file unless the data folder has it, and return its name."""
        name = self.objects.compute_name(content, suffix)
        if not self.has(name):
            self.objects.save(content, suffix)
        return name

    def get(self, key: object) -> bytes | None:
        """Return the value that is stored under a key with the same `repr`, if there is one."""
        with suppress(OSError):
            return self._locate_value(key).read_bytes()
        return None

    def put(self, key: object, value: bytes) -> None:
        """Store a value under a key."""
        write_durably(self._locate_value(key), value)

    def discard(self, names: Iterable[str], keys: Iterable[object] = ()) -> None:
        """Delete files and values that are no longer needed. Stored files are not touched."""
        for path in (*map(self.objects.path, names), *map(self._locate_value, keys)):
            with suppress(OSError):
                path.unlink()

    def _locate_value(self, key: object) -> Path:
        name = sha256(repr((__version__, key)).encode()).hexdigest()
        return self.objects.folder / "answers" / name


@contextmanager
def open_cache(data: Path, on_wait: Callable[[], None]) -> Iterator[Cache]:
    """Yield a data folder's cache, once no other import uses it. `on_wait` is called meanwhile."""
    folder = data / FOLDER_NAME
    with translate_disk_errors(folder):
        folder.mkdir(exist_ok=True)
        lock = system.open_descriptor(folder / "import.lock", os.O_RDWR | os.O_CREAT)
    try:
        while not system.lock_file(lock, exclusive=True):
            on_wait()
            time.sleep(WAIT_S)
        for path in folder.glob("tmp*"):  # A reader was killed.
            shutil.rmtree(path, ignore_errors=True)
        for path in (*folder.glob("objects/*/*"), *folder.glob("answers/*")):
            with suppress(OSError):
                if time.time() - path.stat().st_mtime > MAX_SEASON.total_seconds():
                    path.unlink()
        yield Cache(Objects(folder), Objects(data))
    finally:
        os.close(lock)
