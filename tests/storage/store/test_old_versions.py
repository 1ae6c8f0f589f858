"""The data folders, backups and inboxes of earlier versions are refused, and left untouched."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.grown import grown_field
from support.walks.stored import read_files

from fieldcam._util.atomic import write_durably
from fieldcam.errors import DatabaseVersionError, ExitCode
from fieldcam.storage.store.connection import APPLICATION_ID
from fieldcam.storage.store.folder import DATABASE_NAME, MARKER_NAME, Objects
from fieldcam.storage.store.recovery import recover

OLD_LOG = f"log/00000000-0000-8000-8000-000000000000/1-9-{'a' * 64}.jsonl"


def write_old_folder(folder: Path, has_marker: bool) -> None:
    Objects(folder).save(b"an image", ".pgm")
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
        database.execute("CREATE TABLE entry (id)")
        database.execute(f"PRAGMA application_id={APPLICATION_ID}")
        database.execute("PRAGMA user_version=12")
    if has_marker:
        (folder / MARKER_NAME).write_text('{"schema": 1, "kind": "field"}')


@pytest.mark.parametrize(
    "command",
    [
        "growth",
        "verify",
        "recover --yes",
        "sync --status",
        "block list",
        "office status",
        "reprocess",
    ],
)
def test_old_data_folder_is_refused(tmp_path: Path, capsys: Capture, command: str) -> None:
    write_old_folder(tmp_path, has_marker=True)
    before = read_files(tmp_path)
    code, _, err = run(capsys, "--data", tmp_path, *command.split())
    assert code == ExitCode.STORAGE and "0.4.0" in err and read_files(tmp_path) == before


def test_old_data_folder_without_marker_is_not_recovered(tmp_path: Path) -> None:
    write_old_folder(tmp_path, has_marker=False)
    before = read_files(tmp_path)
    with pytest.raises(DatabaseVersionError):
        recover(tmp_path)
    assert read_files(tmp_path) == before


@pytest.mark.parametrize("command", ["sync", "sync --pull", "backup", "office ingest", "verify"])
@pytest.mark.parametrize("is_new", [False, True])
def test_old_remote_is_refused(tmp_path: Path, capsys: Capture, command: str, is_new: bool) -> None:
    remote, data = tmp_path / "remote", tmp_path / "data"
    write_durably(remote / OLD_LOG, b'{"form": 2}')
    if not is_new:
        grown_field(data)
    before = read_files(remote)
    code, _, err = run(capsys, "--data", data, *command.split(), remote)
    assert code == ExitCode.STORAGE and ("0.4.0" in err or "no data folder" in err)
    assert read_files(remote) == before and data.exists() is not is_new


def test_old_demo_folder_is_set_aside(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FIELDCAM_DATA", str(tmp_path / "data"))
    monkeypatch.setattr("fieldcam.ui.demo.headless.write_season", lambda *_: None)
    write_old_folder(tmp_path / "data-demo-season", has_marker=True)
    assert run(capsys, "demo", "--season", "--headless")[0] == 0
    assert [each.name for each in tmp_path.glob("data*")] == ["data-demo-season-old"]
