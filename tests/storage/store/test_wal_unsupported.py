"""A disk that does not support SQLite's write-ahead log is reported on first open."""

import json
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from fieldcam.errors import ExitCode, StorageError
from fieldcam.storage.store.connection import check_disk, translate_sqlite_errors
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind
from fieldcam.ui.cli import doctor
from fieldcam.ui.cli.main import main


class CardConnection(sqlite3.Connection):
    """A connection that fails like one on a card whose driver lacks shared memory."""

    def execute(self, sql: str, *parameters: object) -> sqlite3.Cursor:
        if "journal_mode=WAL" in sql:
            error = sqlite3.OperationalError("disk I/O error")
            error.sqlite_errorcode = sqlite3.SQLITE_IOERR_SHMMAP
            raise error
        return super().execute(sql, *parameters)


@pytest.fixture
def card(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    connect = sqlite3.connect
    monkeypatch.setattr(
        "fieldcam.storage.store.connection.sqlite3.connect",
        lambda *given, **named: connect(*given, **named, factory=CardConnection),
    )
    yield tmp_path


@pytest.mark.parametrize(
    "code",
    [
        sqlite3.SQLITE_IOERR_SHMOPEN,
        sqlite3.SQLITE_IOERR_SHMLOCK,
        sqlite3.SQLITE_IOERR_SHMMAP,
        sqlite3.SQLITE_PROTOCOL,
    ],
)
def test_the_cause_is_named(tmp_path: Path, code: int) -> None:
    error = sqlite3.OperationalError("disk I/O error")
    error.sqlite_errorcode = code
    with (
        pytest.raises(StorageError, match="does not support SQLite's write-ahead log"),
        translate_sqlite_errors(tmp_path),
    ):
        raise error


def test_first_open_reports_unsupported_disk(card: Path) -> None:
    with pytest.raises(StorageError, match="does not support SQLite's write-ahead log"):
        open_store(card, DataKind.FIELD)
    with pytest.raises(StorageError, match="this computer's own disk"):
        check_disk(card)
    assert not list(card.glob(".probe-*"))


def test_doctor_reports_unsupported_disk(
    card: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(doctor, "run_checks", lambda data: iter([doctor.check_data_folder(data)]))
    assert main(["--data", str(card), "doctor", "--json"]) == ExitCode.OK
    (check,) = json.loads(capsys.readouterr().out)["checks"]
    assert check["health"] == "bad" and "write-ahead log" in check["text"]


def test_supported_disk_is_unchanged(tmp_path: Path) -> None:
    check_disk(tmp_path)
    assert list(tmp_path.iterdir()) == []
