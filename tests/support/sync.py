"""Laptops and an office in temporary folders, for sync tests."""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from uuid import uuid4
from zlib import crc32

from pytest import MonkeyPatch

from fieldcam._util import system
from fieldcam.storage.journal.events import DeviceNamed
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import Store, open_read_only
from fieldcam.storage.sync.office import ingest_inbox
from fieldcam.storage.sync.pull import PullResult, pull_remote
from fieldcam.storage.sync.push import PushProgress, push_folder
from fieldcam.storage.sync.remotes import open_inbox, open_remote
from fieldcam.storage.sync.state import trust_office
from fieldcam.storage.sync.status import SyncStatus, compute_sync_status
from support.walks.stored import SteppingClock, StoredWalk, select, small_store


def give_each_folder_its_disk(patch: MonkeyPatch) -> None:
    """Make each folder appear to be on a separate disk, as real remotes are."""
    give_disks(patch, str)


def give_disks(patch: MonkeyPatch, disk_of: Callable[[Path], str]) -> None:
    """Patch every lookup of the disk that a folder is on."""
    patch.setattr("fieldcam.storage.sync.remotes.identify_disk", disk_of)


class Laptop:
    """A data folder with a synthetic block, opened for each use as the commands do."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.clock = SteppingClock()
        self._seeds = count(crc32(path.name.encode()))

    @contextmanager
    def opened(self) -> Iterator[Store]:
        with small_store(self.path, self.clock) as store:
            yield store

    def walk(self, *tags: int, days_later: int = 0) -> list[str]:
        """Add accepted captures of these tags and return their IDs."""
        with self.opened() as store:
            made = StoredWalk(store, self._seeds)
            visit = made.visit(days_later)
            return [made.accept(visit, tag) for tag in tags]

    def send(self, target: Path | str) -> list[PushProgress]:
        with self.opened() as store:
            steps = push_folder(store, open_remote(str(target)), str(target))
            return list(steps)

    def pull(self, target: Path | str) -> PullResult:
        with self.opened() as store:
            return pull_remote(store, open_remote(str(target)), lambda device: True)

    def get_sync_status(self) -> SyncStatus:
        with self.opened() as store:
            return compute_sync_status(store)

    @property
    def device(self) -> str:
        with self.opened() as store:
            return store.identity.device

    @property
    def fingerprint(self) -> str:
        return format_fingerprint(self.device)


class Office(Laptop):
    """An office server that accepts the devices registered with it."""

    def admit(self, *laptops: Laptop) -> None:
        with self.opened() as store:
            store.append(*(DeviceNamed(each.device, each.path.name) for each in laptops))
        for each in laptops:
            trust_office(each.path, self.fingerprint)

    def ingest(self, inbox: Path | str) -> PullResult:
        with self.opened() as store:
            return ingest_inbox(store, open_inbox(str(inbox)))


def content(folder: Path) -> set[str]:
    """Return the IDs of the entries that hold somebody's work. An ID is the hash of its entry."""
    with open_read_only(folder) as store:
        return {
            key for (key,) in select(store, "SELECT id FROM journal WHERE kind <> 'DeviceAdded'")
        }


def images(folder: Path) -> set[str]:
    """Return the names of the image files in a data folder or tree."""
    return {path.name for path in folder.glob("objects/*/*") if path.suffix in (".pgm", ".ppm")}


class Ports:
    """USB ports whose drives are folders. Only the system's list of mounts is made up."""

    def __init__(self, media: Path, patch: MonkeyPatch) -> None:
        self._media = media
        self._roots: list[Path] = []
        is_mount = os.path.ismount
        patch.setattr(system.drives, "MEDIA_FOLDERS", (media,))
        patch.setattr(system, "list_media_drives", lambda: sorted(self._roots))
        patch.setattr("os.path.ismount", lambda path: Path(path) in self._roots or is_mount(path))
        give_disks(patch, self._identify_disk)

    def plug_in(self, name: str, drive: Path | None = None) -> Path:
        """Mount a new drive, or one that `unplug` returned, and return its mount point."""
        root = self._media / name
        root.mkdir(parents=True, exist_ok=True)
        if drive is not None:
            drive.replace(root)
        self._roots.append(root)
        return root

    def unplug(self, root: Path) -> Path:
        """Leave an empty mount point, and return where the drive's files are meanwhile."""
        self._roots.remove(root)
        drive = root.rename(self._media.with_name(f"unplugged-{uuid4()}"))
        root.mkdir()
        return drive

    def _identify_disk(self, path: Path) -> str:
        return next((root.name for root in self._roots if path.is_relative_to(root)), "internal")
