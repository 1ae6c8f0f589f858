"""A writer is killed after writing the write-ahead log's header but before its first page."""

import shutil
from pathlib import Path

import pytest
from support.walks.stored import small_store

from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.recovery import verify_folder


@pytest.mark.parametrize("written_bytes", [0, 31, 32, 56])
def test_folder_opens_with_all_committed_rows(tmp_path: Path, written_bytes: int) -> None:
    running, killed = tmp_path / "running", tmp_path / "killed"
    with small_store(running) as store:
        north = store.ensure_block(BlockCreated("North"))
    shutil.copytree(running, killed)
    with small_store(running) as store:
        store.ensure_block(BlockCreated("South"))
        log = (running / "fieldcam.db-wal").read_bytes()
    (killed / "fieldcam.db-wal").write_bytes(log[:written_bytes])
    (killed / "fieldcam.db-shm").write_bytes(bytes(32_768))
    assert verify_folder(killed).is_ok
    with small_store(killed) as store:
        assert store.ensure_block(BlockCreated("North")) == north
