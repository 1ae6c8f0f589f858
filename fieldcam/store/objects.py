"""Content-addressed files under `objects/`, and the record of offloaded images.

An offloaded image was deleted locally by an earlier version because a remote holds it. The
immutable files `elsewhere/<id>.json` list these images. They are kept outside the database because
they describe only this disk and must survive a lost database.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from hashlib import file_digest, sha256
from pathlib import Path
from typing import Any

import msgspec
from sqlite_utils import Database

from fieldcam.errors import ImageOffloadedError
from fieldcam.io.atomic import fsync_folder, translate_disk_errors, write_durably
from fieldcam.store.connection import get_database_path
from fieldcam.types import SavedCapture

CALIBRATION_SUFFIX = ".yml"
SIDECAR_SUFFIX = ".json"
"""The suffix of capture sidecars. Files with neither suffix are images."""
OFFLOADED_FOLDER = "elsewhere"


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
    """Return a capture's file paths, given the database file's path and the capture's row."""
    objects, calibration = Objects(database.parent), capture["calibration"]
    return SavedCapture(
        capture["id"],
        objects.path(capture["left_file"]),
        objects.path(capture["right_file"]),
        database,
        None if calibration is None else objects.path(calibration),
    )


def get_objects(database: Database) -> Objects:
    """Return the content-addressed file store in a database's data folder."""
    return Objects(get_database_path(database).parent)


class OffloadRecord(msgspec.Struct, frozen=True):
    """A group of images that were offloaded together."""

    places: tuple[str, ...]
    """The labels of the remotes that hold them, such as `the office packhouse`."""
    images: tuple[str, ...]


def read_offloaded_images(data: Path) -> Mapping[str, tuple[str, ...]]:
    """Map the name of each image that was offloaded to the remotes that hold it.

    An offloaded image was deleted locally after being synced. Some may have been restored since.
    """
    return _read_offload_records(tuple(sorted((data / OFFLOADED_FOLDER).glob("*.json"))))


def check_not_offloaded(*images: Path) -> None:
    """Raise ImageOffloadedError if one of these images exists only on a remote."""
    for image in images:
        if not image.exists() and (
            remotes := read_offloaded_images(image.parents[2]).get(image.name)
        ):
            raise ImageOffloadedError(
                f"This photo is stored at {' and in '.join(remotes)}.",
                "Its sizes are still available here.",
            )


@lru_cache(maxsize=2)
def _read_offload_records(files: Iterable[Path]) -> Mapping[str, tuple[str, ...]]:
    """Map image names to the remotes that hold them, skipping unreadable record files."""
    found: dict[str, tuple[str, ...]] = {}
    for file in files:
        try:
            record = msgspec.json.decode(file.read_bytes(), type=OffloadRecord)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError):
            continue  # Its images are then reported as missing.
        found |= dict.fromkeys(record.images, record.places)
    return found
