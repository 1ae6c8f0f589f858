"""Locations of the user's files, including for a service user with no home directory."""

import errno
import os
import pwd
from pathlib import Path

import pytest

from fieldcam.camera.rig.settings import settings_paths
from fieldcam.camera.usb3vision.devices import get_cache_folder
from fieldcam.errors import ExitCode, InputError, StorageError
from fieldcam.season.commands import answers
from fieldcam.storage.store.folder import find_data_path, open_data_folder, resolve_data_path
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind
from fieldcam.ui.cli.checks import Health
from fieldcam.ui.cli.doctor import check_data_folder
from fieldcam.ui.cli.main import main

Capture = pytest.CaptureFixture[str]
NO_FOLDERS = ("XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME")


@pytest.fixture
def homeless(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate `env -u HOME` for a user who is not in /etc/passwd."""

    def unknown(uid: int) -> pwd.struct_passwd:
        raise KeyError(uid)

    for name in (*NO_FOLDERS, "HOME", "FIELDCAM_DATA"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(pwd, "getpwuid", unknown)


@pytest.mark.usefixtures("homeless")
@pytest.mark.parametrize("kind", list(DataKind))
def test_no_user_directory_requires_explicit_data_folder(tmp_path: Path, kind: DataKind) -> None:
    with pytest.raises(StorageError, match=r"no home folder.*--data"):
        resolve_data_path(None, kind)
    assert find_data_path(None, kind) is None
    assert resolve_data_path(tmp_path / "data", kind) == tmp_path / "data"


@pytest.mark.parametrize(
    ("variable", "expected"),
    [
        ("snap/code/200/.local/share", ".local/share"),
        (".var/app/com.visualstudio.code/data", ".local/share"),
        ("snapshots/data", "snapshots/data"),
    ],
)
def test_data_is_not_in_the_folder_of_a_sandboxed_editor(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variable: str, expected: str
) -> None:
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / variable))
    assert find_data_path(None) == tmp_path / expected / "fieldcam"


def test_sandboxed_editor_is_recognized_through_a_linked_home(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (home := tmp_path / "home").symlink_to(tmp_path / "disk")
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "disk/snap/code/200/.local/share"))
    assert find_data_path(None) == home / ".local/share/fieldcam"


def test_new_data_folder_is_private(tmp_path: Path) -> None:
    made = tmp_path / "made"
    made.mkdir(mode=0o750)
    for folder, mode in ((tmp_path / "new/data", 0o700), (made, 0o750)):
        open_data_folder(folder, DataKind.FIELD)
        assert folder.stat().st_mode & 0o777 == mode


@pytest.mark.usefixtures("homeless")
def test_no_user_directory_still_finds_cameras(tmp_path: Path) -> None:
    assert settings_paths(None) == ()
    assert settings_paths(tmp_path) == (tmp_path / "camera.toml",)
    assert get_cache_folder().is_absolute()


@pytest.mark.usefixtures("homeless")
@pytest.mark.parametrize(
    ("command", "code"),
    [
        (["models", "list"], ExitCode.OK),
        (["forecast"], ExitCode.STORAGE),
        (["doctor"], ExitCode.STORAGE),
        (["demo", "--headless"], ExitCode.STORAGE),
    ],
)
def test_no_user_directory_gives_one_line_errors(
    capsys: Capture, command: list[str], code: ExitCode
) -> None:
    assert main(command) == code
    stderr = capsys.readouterr().err
    assert "Traceback" not in stderr and ("no home folder" in stderr) is (code is ExitCode.STORAGE)


@pytest.mark.parametrize("kind", list(DataKind))
def test_invalid_user_folder_is_reported(monkeypatch: pytest.MonkeyPatch, kind: DataKind) -> None:
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)
    monkeypatch.setenv("XDG_DATA_HOME", "/dev/null")
    with pytest.raises(StorageError, match="/dev/null is a file, not a folder") as refused:
        resolve_data_path(None, kind)
    assert "--data" in refused.value.hint


@pytest.mark.parametrize("command", [["--data", "", "forecast"], ["forecast", "--data", ""]])
def test_an_empty_name_is_not_the_current_folder(capsys: Capture, command: list[str]) -> None:
    assert main(command) == ExitCode.BAD_INPUT
    assert "Invalid value for --data: the folder name is empty" in capsys.readouterr().err


@pytest.mark.usefixtures("homeless")
def test_no_user_directory_still_logs_internal_error(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def fail(data: Path | None) -> None:
        raise ZeroDivisionError

    monkeypatch.setattr("fieldcam.ui.cli.models.find_models", fail)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    assert main(["models", "list"]) == ExitCode.INTERNAL
    assert "ZeroDivisionError" in (tmp_path / "fieldcam.log").read_text()
    assert str(tmp_path) in capsys.readouterr().err


@pytest.mark.parametrize("of", ["option", "variable"])
@pytest.mark.parametrize(
    ("named", "why"),
    [
        ("~nosuchuser/x", "Cannot find the home directory for ~nosuchuser"),
        ("loop/x", "is a symbolic link loop"),
        ("x" * 300, "too long"),
    ],
)
def test_invalid_folder_gives_one_line_error(
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    of: str,
    named: str,
    why: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "loop").symlink_to("loop")
    monkeypatch.setenv("FIELDCAM_DATA", named if of == "variable" else "elsewhere")
    option = ["--data", named] if of == "option" else []
    assert main([*option, "models", "list"]) == ExitCode.BAD_INPUT
    assert why in capsys.readouterr().err


def test_path_of_unknown_user_is_asked_for_again() -> None:
    with pytest.raises(InputError, match="nosuchuser"):
        answers.parse_path("~nosuchuser/route.csv")


def test_doctor_warns_against_a_cloud_drive(tmp_path: Path) -> None:
    assert check_data_folder(tmp_path / "Dropbox" / "orchard").health is Health.BAD
    assert check_data_folder(tmp_path).health is Health.GOOD


@pytest.mark.skipif(os.name == "nt", reason="A link needs privileges.")
def test_doctor_follows_a_link_into_a_cloud_drive(tmp_path: Path) -> None:
    (tmp_path / "pCloudDrive").mkdir()
    (tmp_path / "orchard").symlink_to(tmp_path / "pCloudDrive")
    assert check_data_folder(tmp_path / "orchard").health is Health.BAD


def test_root_is_refused_in_the_data_folder_of_a_user(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_store(tmp_path, DataKind.FIELD).close()
    if os.geteuid() == 0:
        os.chown(tmp_path, 65534, 65534)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(StorageError, match="without sudo"):
        open_store(tmp_path, DataKind.FIELD)
    assert check_data_folder(tmp_path).health is Health.BAD


def test_root_leaves_nothing_in_the_empty_folder_of_a_user(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if os.geteuid() == 0:
        os.chown(tmp_path, 65534, 65534)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(StorageError, match="without sudo"):
        open_store(tmp_path, DataKind.FIELD)
    assert not list(tmp_path.iterdir())


def test_folder_that_root_created_is_refused_with_a_remedy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def deny(path: Path) -> bytes:  # Permissions would not stop root, who may run this test.
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr(Path, "read_bytes", deny)
    with pytest.raises(StorageError, match="chown"):
        open_store(tmp_path, DataKind.FIELD)


def test_unwritable_folder_of_photos_is_found_before_the_walk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_store(tmp_path, DataKind.FIELD).close()
    (locked := tmp_path / "objects" / "a7").mkdir(parents=True)
    # Permissions would not stop root, who may run this test.
    monkeypatch.setattr(os, "access", lambda path, *_, **__: path != locked)
    with pytest.raises(StorageError, match="chown"):
        open_store(tmp_path, DataKind.FIELD)
    assert check_data_folder(tmp_path).health is Health.BAD
