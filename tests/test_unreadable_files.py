"""A file that cannot be looked up is not taken for one that is absent."""

import errno
import os
from pathlib import Path

import pytest

from fieldcam._util import system
from fieldcam.errors import InputError, StorageError
from fieldcam.formats.capture_folders import read_capture_folder, read_rig_serials
from fieldcam.season.commands.blocks import load_block
from fieldcam.storage.store.folder import open_data_folder
from fieldcam.storage.store.recovery import verify_folder
from fieldcam.storage.store.signing import KEY_NAME, SigningKey
from fieldcam.types import DataKind
from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.model_registry import find_models

OLD, NEW = (f"calibrations/000{number}-2026-05-21/{CALIBRATION_NAMES[0]}" for number in (1, 2))
LEFT, RIGHT = (f"2026-05-21/7_1_{side}.png" for side in ("left", "right"))


def create(folder: Path, *names: str) -> None:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("content")


def deny(monkeypatch: pytest.MonkeyPatch, denied: Path, function: str = "stat") -> None:
    """Deny access to a path. Permissions would not, if the tests run as root."""
    real = getattr(os, function)

    def refuse(path, *arguments, **options):
        if str(path) == str(denied):
            raise PermissionError(errno.EACCES, "Permission denied", str(path))
        return real(path, *arguments, **options)

    monkeypatch.setattr(os, function, refuse)


@pytest.mark.parametrize(
    ("name", "read"),
    [
        (NEW, find_current_calibration),
        ("calibrations", find_current_calibration),
        ("models/manifest.json", find_models),
        (KEY_NAME, SigningKey.create),
        ("journal.jsonl", lambda data: load_block(data, "Gala")),
        ("head.json", read_rig_serials),
        (LEFT, read_capture_folder),
    ],
)
def test_no_other_file_or_default_takes_its_place(tmp_path, monkeypatch, name, read) -> None:
    create(tmp_path, OLD, NEW, LEFT, RIGHT, "models/manifest.json", KEY_NAME, "head.json")
    deny(monkeypatch, tmp_path / name)
    with pytest.raises(StorageError, match=f"{Path(name).name}: Permission denied"):
        read(tmp_path)


def test_a_days_calibration_is_not_replaced_by_the_folders(tmp_path, monkeypatch) -> None:
    own = f"2026-05-21/{CALIBRATION_NAMES[0]}"
    create(tmp_path, LEFT, RIGHT, own, CALIBRATION_NAMES[0])
    deny(monkeypatch, tmp_path / own)
    with pytest.raises(StorageError, match="Permission denied"):
        read_capture_folder(tmp_path)


def test_dated_calibrations_are_not_replaced_by_the_folders(tmp_path, monkeypatch) -> None:
    create(tmp_path, LEFT, RIGHT, "camera_info/2026_05_21.yml", CALIBRATION_NAMES[0])
    deny(monkeypatch, tmp_path / "camera_info", "scandir")
    with pytest.raises(InputError, match="camera_info: Permission denied"):
        read_capture_folder(tmp_path)


@pytest.mark.parametrize("levels_up", [0, 1, 2], ids=["file", "subfolder", "objects"])
def test_verification_does_not_call_it_lost(tmp_path, monkeypatch, levels_up: int) -> None:
    folder = open_data_folder(tmp_path / "data", DataKind.FIELD)
    saved = folder.objects.save(b"photo", ".png")
    denied = (saved, *saved.parents)[levels_up]
    saved.write_bytes(b"")  # To the checksum, that is the same as a file that it cannot open.
    monkeypatch.setattr(system, "is_readable", lambda path: path != denied)
    with pytest.raises(StorageError, match=f"may not read .*{denied.name}.*chown"):
        verify_folder(folder.path)


def test_an_old_calibration_need_not_be_readable(tmp_path, monkeypatch) -> None:
    create(tmp_path, OLD, NEW)
    deny(monkeypatch, tmp_path / OLD)
    assert find_current_calibration(tmp_path) == tmp_path / NEW
