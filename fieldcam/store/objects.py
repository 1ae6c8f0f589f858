"""Content-addressed files under `objects/`, and the record of offloaded images.

An offloaded image was deleted locally by an earlier version because a remote holds it. The
immutable files `elsewhere/<id>.json` list these images. They are kept outside the database because
they describe only this disk and must survive a lost database.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from hashlib import file_digest, sha256
from pathlib import Path
from typing import Any

from sqlite_utils import Database

from fieldcam.disk.durable import fsync_folder, translate_disk_errors, write_durably
from fieldcam.store.connection import get_database_path
from fieldcam.values import SavedCapture

CALIBRATION_SUFFIX = ".yml"
SIDECAR_SUFFIX = ".json"
"""The suffix of capture sidecars. Files with neither suffix are images."""


@dataclass(frozen=True, slots=True)
class Objects:
    """The content-addressed files of a data folder."""

    folder: Path
    """The data folder."""

    def save(self, content: bytes, suffix: str) -> Path:
        """Durably save content and return its path, rewriting an existing corrupted file."""
        path = self.path(self.compute_name(content, suffix))
        if self.is_intact(path.name):
            # The earlier writer may have crashed before syncing the folder.
            with translate_disk_errors(path):
                fsync_folder(path.parent)
        else:
            write_durably(path, content)
        return path

    def compute_name(self, content: bytes, suffix: str) -> str:
        """Return the file name for this content."""
        return sha256(content).hexdigest() + suffix

    def path(self, name: str) -> Path:
        """Return the path for a file name."""
        return self.folder / "objects" / name[:2] / name

    def iter_paths(self) -> Iterator[Path]:
        """Iterate over all objects, skipping temporary and unrelated files."""
        found = self.folder.glob("objects/*/*")
        return (path for path in found if path.parent.name == path.name[:2] and path.is_file())

    def is_intact(self, name: str) -> bool:
        """Return whether the file exists and matches its hash."""
        try:
            with self.path(name).open("rb") as stream:
                return file_digest(stream, "sha256").hexdigest() == name.partition(".")[0]
        except OSError:
            return False

    def is_corrupt(self, name: str) -> bool:
        """Return whether the file exists but does not match its hash."""
        return self.path(name).exists() and not self.is_intact(name)


def locate_capture(database: Path, capture: Mapping[str, Any]) -> SavedCapture:
    """Return the file paths of a capture, given its row."""
    objects, calibration = Objects(database.parent), capture["calibration"]
    return SavedCapture(
        capture["id"],
        objects.path(capture["left_file"]),
        objects.path(capture["right_file"]),
        database,
        None if calibration is None else objects.path(calibration),
    )


def get_objects(database: Database) -> Objects:
    """Return the object store that belongs to a database."""
    return Objects(get_database_path(database).parent)
