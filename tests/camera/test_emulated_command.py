"""The emulated camera's command, as the developer guide runs it."""

import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from support.emulated_camera import loops
from support.emulated_camera.plugged_bus import find_unsupported_reason

pytestmark = pytest.mark.integration

PRINT_CALIBRATION = """
import os, pathlib
from fieldcam.vision.calibration.history import find_current_calibration
print(find_current_calibration(pathlib.Path(os.environ["FIELDCAM_DATA"])))
"""


def test_command_gets_a_temporary_data_folder_with_the_calibration() -> None:
    if reason := find_unsupported_reason():
        pytest.skip(reason)
    emulator = [sys.executable, "-m", "tests.support.emulated_camera", "--loops", "--"]
    done = subprocess.run(
        [*emulator, sys.executable, "-c", PRINT_CALIBRATION],
        cwd=Path(__file__).parents[2],
        capture_output=True,
        text=True,
        check=True,
    )
    calibration = Path(done.stdout.strip())
    assert "calibrations" in calibration.parts and not calibration.exists()


def test_loop_begins_with_the_first_photo(monkeypatch: pytest.MonkeyPatch) -> None:
    source = loops.Loops()
    monkeypatch.setattr(loops, "monotonic", lambda: 100.0)
    aimed = source(0)[0]
    monkeypatch.setattr(loops, "monotonic", lambda: 110.0)
    assert np.array_equal(source(1)[0], aimed)
    source.count_flashes = lambda: 1
    monkeypatch.setattr(loops, "monotonic", lambda: 112.0)
    assert not np.array_equal(source(2)[0], aimed)
