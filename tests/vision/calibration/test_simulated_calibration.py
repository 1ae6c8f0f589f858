"""Captures from a simulated camera store its calibration, like those from a real rig."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.results import CAMERA
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.queries.calibration import store_fixed_calibration
from fieldcam.types import Calibration
from fieldcam.vision.calibration.formats.readers import load_camera
from fieldcam.vision.calibration.rig import format_rectified_calibration


def test_calibration_file_describes_the_camera(tmp_path: Path) -> None:
    file = tmp_path / "calibration.yml"
    file.write_bytes(format_rectified_calibration(CAMERA))
    found = load_camera(file)
    assert isinstance(found, Calibration)
    assert replace(found, baseline_mm=CAMERA.baseline_mm) == CAMERA
    assert found.baseline_mm == pytest.approx(CAMERA.baseline_mm)


def test_calibration_is_stored_with_each_capture(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        known = store_fixed_calibration(store, CAMERA)
        assert known is not None and known.problem == "" and known.check_serials(("L", "R")) == ""
        walk = StoredWalk(store)
        completed = known.attach_to(walk.take(walk.visit(), 11))
        assert completed.calibration == store.objects.path(known.stored.name)
        assert known.attach_to(completed) is completed
        assert store_fixed_calibration(store, CAMERA).stored == known.stored
        assert store_fixed_calibration(store, known.file).stored == known.stored
        assert store_fixed_calibration(store, tmp_path) is None
