"""The data folders, backups and inboxes of format 1 or a newer format are left untouched."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.grown import grown_field
from support.walks.stored import read_files

from fieldcam._util.atomic import write_durably
from fieldcam.errors import ExitCode
from fieldcam.storage.store.connection import APPLICATION_ID
from fieldcam.storage.store.folder import DATABASE_NAME, MARKER_NAME, Objects
from fieldcam.ui.cli.doctor import check_data_folder

REMOTE_LOG = f"00000000-0000-8000-8000-000000000000/1-9-{'a' * 64}.jsonl"
FOLDER_FORMATS = [("0.4.0", 1, 12), ("newer version", 6, 16)]
"""What the refusal says, and the formats of a folder's marker and of its database."""


def write_old_folder(folder: Path, marker_format: int, database_format: int) -> None:
    Objects(folder).save(b"an image", ".pgm")
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
        database.execute("CREATE TABLE entry (id)")
        database.execute(f"PRAGMA application_id={APPLICATION_ID}")
        database.execute(f"PRAGMA user_version={database_format}")
    (folder / MARKER_NAME).write_text(json.dumps({"schema": marker_format, "kind": "field"}))


@pytest.mark.parametrize(("reader", "marker_format", "database_format"), FOLDER_FORMATS)
@pytest.mark.parametrize(
    "command",
    [
        "forecast",
        "verify",
        "recover --yes",
        "sync --status",
        "block list",
        "office status",
        "reprocess",
    ],
)
def test_old_data_folder_is_refused(
    tmp_path: Path,
    capsys: Capture,
    command: str,
    reader: str,
    marker_format: int,
    database_format: int,
) -> None:
    write_old_folder(tmp_path, marker_format, database_format)
    before = read_files(tmp_path)
    code, _, err = run(capsys, "--data", tmp_path, *command.split())
    assert code == ExitCode.STORAGE and reader in err and read_files(tmp_path) == before
    assert err.count("fieldcam: ") == 1


@pytest.mark.parametrize("command", ["sync", "sync --pull", "backup", "office ingest", "verify"])
@pytest.mark.parametrize("is_new", [False, True])
def test_old_remote_is_refused(tmp_path: Path, capsys: Capture, command: str, is_new: bool) -> None:
    reader, log_folder, form = "0.4.0", "log", 2
    remote, data = tmp_path / "remote", tmp_path / "data"
    header = {"form": form, "data": "field", "device": REMOTE_LOG.partition("/")[0]}
    write_durably(remote / log_folder / REMOTE_LOG, json.dumps(header).encode())
    if not is_new:
        grown_field(data)
    before = read_files(remote)
    code, _, err = run(capsys, "--data", data, *command.split(), remote)
    assert code == ExitCode.STORAGE and (reader in err or "no data folder" in err)
    assert read_files(remote) == before and data.exists() is not is_new


@pytest.mark.parametrize("command", ["block list", "verify", "recover --yes", "forecast"])
def test_old_sqlite_is_named(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    grown_field(data := tmp_path / "data")
    before = read_files(data)
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 36, 0))
    code, _, err = run(capsys, "--data", data, *command.split())
    assert code == ExitCode.STORAGE and "needs SQLite 3.37" in err
    assert "needs SQLite 3.37" in check_data_folder(data).text
    assert read_files(data) == before
