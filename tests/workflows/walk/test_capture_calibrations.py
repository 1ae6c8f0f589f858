"""Every capture is stored with the calibration of the camera that took it."""

import os
import re
from collections.abc import Iterator
from datetime import date
from errno import EACCES
from pathlib import Path

import pytest
from support.recorded_pairs import write_calibration
from support.requests import SHOOT, START_PREVIEW, WALK_ON
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness

from fieldcam._util.limits import CALIBRATION
from fieldcam.season.queries.calibration import UNCALIBRATED_MESSAGE, LatestCalibration
from fieldcam.types.state import CameraState
from fieldcam.ui.cli.checks import Health
from fieldcam.ui.cli.doctor import check_calibration
from fieldcam.vision.calibration.history import get_next_calibration_path
from fieldcam.workflows.walk.messages import CameraReady, Previewed, Saved


def calibrate(walk: WalkHarness, comment: str = "") -> bytes:
    """Activate a new calibration in the data folder and return its content."""
    folder = get_next_calibration_path(walk.store.folder.path, date(2026, 5, 21))
    folder.mkdir(parents=True)
    path = write_calibration(folder / "calibration.yml")
    path.write_text(f"{path.read_text()}\n# {comment}\n")
    return path.read_bytes()


def capture_and_get_calibration(walk: WalkHarness) -> bytes | None:
    """Take a capture and return its calibration file, as a later start would find it."""
    walk.analysis.outcomes.append(make_walk_result(11))
    saved, _ = walk.after(SHOOT, Saved)
    found = walk.now.season.locate_files(walk.store.load_capture(saved.capture.key))
    assert found.calibration == saved.capture.calibration
    return None if found.calibration is None else found.calibration.read_bytes()


def test_capture_records_active_calibration(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        first = calibrate(walk)
        walk.start(LatestCalibration(walk.store))
        assert capture_and_get_calibration(walk) == first
        second = calibrate(walk, "made while the app runs")
        walk.send(WALK_ON)
        assert capture_and_get_calibration(walk) == second
        assert len({each.taken.calibration for each in walk.captures}) == 2


def test_uncalibrated_capture_records_none(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        state = walk.start(LatestCalibration(walk.store))
        assert state.uncalibrated == UNCALIBRATED_MESSAGE
        assert capture_and_get_calibration(walk) is None


def test_aiming_picks_up_first_calibration_without_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with open_walk_harness(tmp_path) as walk:
        own = LatestCalibration(walk.store)
        walk.start(own)
        walk.send(START_PREVIEW)
        walk.listener.next(Previewed)
        assert set(walk.previews.calibrations) == {None}
        calibrate(walk)
        while walk.previews.calibrations[-1] is None:
            walk.listener.next(Previewed)
        assert walk.previews.calibrations[-1] == own.file is not None


def test_unreadable_calibrations_block_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with open_walk_harness(tmp_path) as walk:
        first = calibrate(walk)
        monkeypatch.setattr(Path, "iterdir", unreadable)
        state = walk.start(LatestCalibration(walk.store))
        assert re.search(r"Cannot read \S+/calibrations: Permission denied\.", state.uncalibrated)
        walk.after(SHOOT, Saved)
        monkeypatch.undo()
        assert capture_and_get_calibration(walk) == first


def unreadable(path: Path) -> Iterator[Path]:
    raise PermissionError(EACCES, "Permission denied")


def test_the_doctor_and_the_app_agree_on_a_calibration(tmp_path: Path) -> None:
    """The test covers a calibration for rectified images and a corrupted one."""
    with open_walk_harness(tmp_path) as walk:
        calibrate(walk)
        data = walk.store.folder.path
        (file,) = data.glob("calibrations/*/calibration.yml")
        assert LatestCalibration(walk.store).problem == ""
        checked = check_calibration(data)
        # The file loads, but its camera is a toy that could measure at no range.
        assert checked.health is Health.WARNING and "no working range" in checked.text
        assert (
            "baseline 60.00 mm" in checked.text
            and "for images that are already rectified" in checked.text
        )
        file.write_text("P: [")
        assert LatestCalibration(walk.store).problem
        assert check_calibration(data).health is Health.BAD


def test_unreadable_calibration_is_not_called_missing(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        calibrate(walk)
        (file,) = walk.store.folder.path.glob("calibrations/*/calibration.yml")
        os.truncate(file, CALIBRATION.max_bytes + 1)
        assert LatestCalibration(walk.store).problem not in ("", UNCALIBRATED_MESSAGE)


@pytest.mark.parametrize(
    ("serials", "phrase"),
    [
        (("L", "R"), ""),
        (("R", "L"), "The left and right cameras were swapped after calibration. Calibrate"),
        (("L", "9"), "The calibration is for another camera (L and 9"),
        (None, ""),
    ],
)
def test_calibration_of_another_rig_is_reported(
    tmp_path: Path, serials: tuple[str, str] | None, phrase: str
) -> None:
    with open_walk_harness(tmp_path) as walk:
        calibrate(walk)
        (file,) = walk.store.folder.path.glob("calibrations/*/calibration.yml")
        if serials is not None:
            named = f'left_serial: "{serials[0]}"\nright_serial: "{serials[1]}"\n'
            file.write_text(file.read_text() + named)
        if walk.start(LatestCalibration(walk.store)).camera is not CameraState.READY:
            walk.listener.until(lambda state: state.camera is CameraState.READY)
        (ready,) = (event for event in walk.listener.events if isinstance(event, CameraReady))
        notes = ready.notes
        assert len(notes) == bool(phrase) and phrase in "".join(notes)
        assert capture_and_get_calibration(walk) == file.read_bytes()


def test_corrupt_calibration_is_reported_and_not_used(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        calibrate(walk)
        (file,) = walk.store.folder.path.glob("calibrations/*/calibration.yml")
        file.write_text("P: [")
        own = LatestCalibration(walk.store)
        assert own.stored is None
        assert own.problem.startswith(f"Photos are saved but not analyzed: {file}")
