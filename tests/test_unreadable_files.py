"""A file that cannot be looked up is not taken for one that is absent."""

import errno
import os
from pathlib import Path

import pytest

from fieldcam.errors import StorageError
from fieldcam.formats.capture_folders import read_capture_folder, read_rig_serials
from fieldcam.season.commands.blocks import load_block
from fieldcam.storage.store.signing import KEY_NAME, SigningKey
from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.model_registry import find_models

OLD, NEW = (f"calibrations/000{number}-2026-05-21/{CALIBRATION_NAMES[0]}" for number in (1, 2))
LEFT, RIGHT = (f"2026-05-21/7_1_{side}.png" for side in ("left", "right"))


def create(folder: Path, *names: str) -> None:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("content")


def deny(monkeypatch: pytest.MonkeyPatch, denied: Path) -> None:
    """Deny access to a path. Permissions would not, if the tests run as root."""
    real_stat = os.stat

    def stat(path, *arguments, **options):
        if str(path) == str(denied):
            raise PermissionError(errno.EACCES, "Permission denied")
        return real_stat(path, *arguments, **options)

    monkeypatch.setattr(os, "stat", stat)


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


def test_an_old_calibration_need_not_be_readable(tmp_path, monkeypatch) -> None:
    create(tmp_path, OLD, NEW)
    deny(monkeypatch, tmp_path / OLD)
    assert find_current_calibration(tmp_path) == tmp_path / NEW
