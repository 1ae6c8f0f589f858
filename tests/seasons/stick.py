"""The crews' USB stick, and what goes wrong in the evenings' syncs."""

import asyncio
import os
import threading
from enum import Enum, auto
from functools import partial
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import pytest
from support.factories.states import AIM
from support.screens import SMALL, AppDriver, drive
from support.sync import Laptop, Office, Ports, content, images
from textual.widgets import Digits

from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.sync.backup import verify_backup
from fieldcam.storage.sync.state import read_trusted_offices
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.workflows import syncing
from seasons.orchard import Orchard

TYPED_KEYS = ("1", "6", "full_stop", "4")


class SyncFault(Enum):
    """A fault that a seed can switch on."""

    PULLED_AT_MESSAGE = auto()
    """The stick is pulled without being unmounted, as soon as the sync has ended."""
    SHARED_STICK = auto()
    """It has the office's folder from last year, and each laptop mounts it under another name."""
    KEY_AT_END = auto()
    """Somebody types a size and a Y while a sync ends with a question."""


class Stick:
    """A FAT32 stick on Linux, where a renamed file is empty until it has been flushed again."""

    def __init__(self, orchard: Orchard, folder: Path, patcher: pytest.MonkeyPatch) -> None:
        self._story = orchard.story
        self._folder = folder
        # With a generator of their own, these faults leave the rest of each seed's story as it is.
        self._rng = Random(f"stick {orchard.seed}")
        self._faults = {fault for fault in SyncFault if self._rng.random() < 0.5}
        self._ports = Ports(folder / "media", patcher)
        self._root = self._ports.plug_in("STICK")
        self._unflushed: dict[int, Path] = {}
        """The renamed files by inode."""
        self._watch_flushes(patcher)
        if SyncFault.SHARED_STICK in self._faults:
            Laptop(folder / "last year").send(self._root / "orchard")

    def sync(self, laptop: Laptop) -> None:
        """Sync as S does, and check that the stick has all that the laptop counts as copied."""
        if SyncFault.SHARED_STICK in self._faults:
            name = self._rng.choice(("STICK", "STICK1", "1A2B-3C4D"))
            self._root = self._ports.plug_in(name, self._ports.unplug(self._root))
        (offered,) = syncing.find_drives(laptop.path)
        self._story.append(f"{laptop.path.name} syncs to {offered.folder}")
        if SyncFault.KEY_AT_END in self._faults and offered.is_known:
            self._faults.remove(SyncFault.KEY_AT_END)
            self._sync_while_typing(laptop, offered.folder)
        else:
            laptop.send(offered.folder)
        if SyncFault.PULLED_AT_MESSAGE in self._faults:
            self._story.append("    and pulls the stick at once")
            for path in filter(Path.is_file, self._unflushed.values()):
                os.truncate(path, 0)
        self._unflushed.clear()
        status = laptop.get_sync_status()
        assert (status.waiting, status.records_waiting) == (0, 0), "a sync left something"
        assert images(offered.folder) >= images(laptop.path), "the stick lacks a photo"
        assert verify_backup(offered.folder).is_ok, "the stick lacks what was reported as sent"
        assert len(list(self._root.iterdir())) == 1, "the stick has two sync folders"

    def exchange(self, computer: Laptop) -> syncing.SyncResult:
        """Sync as the command does, which also fetches a trusted office's corrections."""
        (folder,) = self._root.iterdir()
        with open_read_only(computer.path) as store:
            return syncing.sync_to_remote(store, str(folder), lambda *_: None, lambda _: False)

    def pull(self, laptop: Laptop) -> None:
        (offered,) = syncing.find_drives(laptop.path)
        laptop.pull(offered.folder)

    def ingest(self, office: Office, laptops: list[Laptop]) -> None:
        """Ingest the drive itself, and check that the work of all laptops has arrived."""
        for inbox in syncing.list_inboxes(office.path, str(self._root), lambda line: None):
            office.ingest(inbox)
        for laptop in laptops:
            assert content(office.path) >= content(laptop.path), "the office lacks a record"

    def _watch_flushes(self, patcher: pytest.MonkeyPatch) -> None:
        rename, flush = os.replace, os.fsync

        def watch_rename(source: Path, target: Path) -> None:
            rename(source, target)
            if Path(target).is_relative_to(self._root):
                self._unflushed[Path(target).stat().st_ino] = Path(target)

        def watch_flush(descriptor: int) -> None:
            flush(descriptor)
            self._unflushed.pop(os.fstat(descriptor).st_ino, None)

        patcher.setattr(os, "replace", watch_rename)
        patcher.setattr(os, "fsync", watch_flush)

    def _sync_while_typing(self, laptop: Laptop, folder: Path) -> None:
        early_keys = self._rng.randrange(len(TYPED_KEYS))
        self._story.append(f"    and it ends after {early_keys} keys of a size")
        Office(self._folder / "stranger").ingest(folder)
        may_end = threading.Event()

        def sync_slowly(*arguments: Any, **options: Any) -> syncing.SyncResult:
            may_end.wait()
            return syncing.sync_to_remote(*arguments, **options)

        async def script(driven: AppDriver) -> None:
            assert driven.app.sync is not None
            await driven.send(AIM)
            await driven.press("m", "s", "enter", *TYPED_KEYS[:early_keys])
            assert driven.app.sync_label == "Syncing", "S and Enter started no sync"
            may_end.set()
            while driven.app.sync.is_running:
                await asyncio.sleep(0.02)
            await driven.press(*TYPED_KEYS[early_keys:])
            assert driven.app.screen.query_one(Digits).value == "16.4", "a sync took a digit"
            await driven.press("y")

        with patch("fieldcam.ui.tui.screens.sync_control.sync_to_remote", sync_slowly):
            drive(SMALL, script, create=partial(FieldcamApp, data=laptop.path))
        assert not read_trusted_offices(laptop.path), "a stray key trusted an office"
