"""Every command gives the same error for an empty log and database, as a pulled card leaves."""

from pathlib import Path

import pytest
from support.sync import Laptop

from fieldcam.errors import ExitCode
from fieldcam.storage.store.folder import DATABASE_NAME, LOG_NAME
from fieldcam.ui.cli.main import main

COMMANDS = """
sync
sync --status
sync {other}
sync --pull {other}
backup {other}
forecast
export csv {other}/sizes.csv
reprocess
office status
office name 00 Crew
office ingest {other}
office mirror postgresql://nowhere/orchard
tags-print {other}/tags.pdf --block Hollow
""".strip().splitlines()


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A data folder with captures."""
    laptop = Laptop(tmp_path_factory.mktemp("empty") / "one")
    laptop.walk(11, 12)
    for name in (DATABASE_NAME, LOG_NAME):
        (laptop.path / name).write_bytes(b"")
    return laptop.path


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_gives_same_error(
    folder: Path, tmp_path: Path, command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    given = command.format(other=tmp_path).split()
    assert main(["--data", str(folder), *given]) == ExitCode.STORAGE
    assert "contains photos, but neither" in capsys.readouterr().err
    assert not (folder / DATABASE_NAME).stat().st_size


@pytest.mark.parametrize("command", ["sync --status", "export csv {}/sizes.csv"])
def test_log_stands_in_for_an_empty_database(tmp_path: Path, command: str) -> None:
    laptop = Laptop(tmp_path / "data")
    laptop.walk(11)
    (laptop.path / DATABASE_NAME).write_bytes(b"")
    assert main(["--data", str(laptop.path), *command.format(tmp_path).split()]) == ExitCode.OK
