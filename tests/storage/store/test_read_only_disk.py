"""A data folder on a read-only disk can be opened for reading."""

import shutil
from pathlib import Path

import pytest
from support.read_only_folders import read_only
from support.walks.grown import grown_field
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import StorageError
from fieldcam.storage.store.connection import connect_read_only
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.types import DataKind


def count_captures(folder: Path) -> int:
    with open_read_only(folder) as store:
        return len(store.choose_season(None).captures)


def test_intact_folder_is_readable(tmp_path: Path) -> None:
    folder = grown_field(tmp_path / "data")
    with read_only(folder) as place:
        assert count_captures(place) == 4
        with pytest.raises(StorageError, match="`fieldcam forecast`"):
            open_store(place, DataKind.FIELD)


def test_wal_left_by_crash_is_read(tmp_path: Path) -> None:
    with small_store(tmp_path / "data") as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
        left = shutil.ignore_patterns("*-shm")
        shutil.copytree(tmp_path / "data", tmp_path / "card", ignore=left)
    with read_only(tmp_path / "card") as place:
        with pytest.raises(StorageError):
            connect_read_only(place / "fieldcam.db")
        assert count_captures(place) == 1
