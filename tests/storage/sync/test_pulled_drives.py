"""A drive that is pulled once a command has ended has everything that the command wrote."""

from pathlib import Path

import pytest
from torture.pulled_drives import CONTROL, find_skip_reason, run_pulls


@pytest.mark.kernel
def test_fat32_and_exfat_drives_lose_nothing(tmp_path: Path) -> None:
    if reason := find_skip_reason():
        pytest.skip(reason)
    pulls = run_pulls(tmp_path)
    assert all(pull.files for pull in pulls)
    losses = {(pull.file_system, pull.action) for pull in pulls if pull.lost_files}
    assert losses - {("exfat", CONTROL)} == {("vfat", CONTROL)}
