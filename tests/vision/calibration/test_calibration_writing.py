"""Written calibrations are read back unchanged by fieldcam and by OpenCV."""

import os
from dataclasses import astuple
from datetime import date
from pathlib import Path

import cv2
import numpy as np
import pytest
import yaml
from hypothesis import example, given, settings
from hypothesis import strategies as st
from support.calibration_boards import Rig, random_rig
from support.recorded_pairs import write_calibration

from fieldcam._util.atomic import write_folder_durably
from fieldcam.errors import StorageError
from fieldcam.types import Calibration
from fieldcam.vision.calibration.formats.readers import load_camera, load_rectified, load_stereo_rig
from fieldcam.vision.calibration.formats.sources import WHOLE, open_documents
from fieldcam.vision.calibration.history import find_current_calibration, get_next_calibration_path
from fieldcam.vision.calibration.procedure import format_calibration_files
from fieldcam.vision.calibration.rig import RigLens, StereoRig
from fieldcam.vision.calibration.solver import Lens, RawStereo, compute_rectified_rig


def camera_of(head: Rig) -> RawStereo:
    """Return the rig's parameters as an exact calibration."""
    lenses = [
        Lens(
            np.array([(lens.fx, 0, lens.cx), (0, lens.fy, lens.cy), (0, 0, 1)]),
            np.array(lens.distortion),
            0.5,
        )
        for lens in (head.left, head.right)
    ]
    return RawStereo(lenses[0], lenses[1], head.rotation, head.translation_mm, head.size_px)


def write(folder: Path, seed: int) -> StereoRig:
    camera = camera_of(random_rig(np.random.default_rng(seed)))
    rig = compute_rectified_rig(camera)
    for name, content in format_calibration_files(rig).items():
        (folder / name).write_bytes(content)
    return rig


def assert_same_side(found: RigLens, expected: RigLens) -> None:
    assert np.allclose(found.camera_matrix, expected.camera_matrix, rtol=1e-12)
    assert np.allclose(found.distortion, expected.distortion, rtol=1e-12)
    assert np.allclose(found.rotation, expected.rotation, atol=1e-12)


def assert_same_camera(found: Calibration, expected: Calibration) -> None:
    assert astuple(found) == pytest.approx(astuple(expected), rel=1e-9)


SERIAL = st.text(st.characters(min_codepoint=33, max_codepoint=126), min_size=1, max_size=32)


@pytest.mark.integration
@given(left=SERIAL, right=SERIAL)
@example(left="0", right="'")
@example(left='"', right="\\")
@example(left="DS", right="KB4")  # These are also the names of lens models.
def test_serial_numbers_round_trip(
    tmp_path_factory: pytest.TempPathFactory, left: str, right: str
) -> None:
    camera = camera_of(random_rig(np.random.default_rng(1)))
    path = tmp_path_factory.mktemp("calibration") / "calibration.yml"
    files = format_calibration_files(compute_rectified_rig(camera), (left, right))
    path.write_bytes(files["calibration.yml"])
    assert open_documents(path)[WHOLE].serials() == (left, right)
    assert isinstance(load_camera(path), StereoRig)
    storage = cv2.FileStorage(str(path), cv2.FILE_STORAGE_READ)
    assert storage.getNode("right_serial").string() == right
    assert storage.getNode("P2").mat().shape == (3, 4)


@pytest.mark.integration
@settings(max_examples=20)
@given(seed=st.integers(0, 10_000))
def test_every_layout_round_trips(tmp_path_factory: pytest.TempPathFactory, seed: int) -> None:
    folder = tmp_path_factory.mktemp("calibration")
    written = write(folder, seed)
    assert_same_camera(load_rectified(folder / "right.yml"), written.rectified)
    rigs = [load_stereo_rig(folder), load_camera(folder / "calibration.yml")]
    (folder / "intrinsics.yml").unlink()
    rigs.append(load_stereo_rig(folder))  # Now left.yml and right.yml are used.
    for rig in rigs:
        assert isinstance(rig, StereoRig)
        assert_same_camera(rig.rectified, written.rectified)
        assert_same_side(rig.left, written.left)
        assert_same_side(rig.right, written.right)


def test_opencv_reads_its_own_layout(tmp_path: Path) -> None:
    rig = write(tmp_path, 1)
    storage = cv2.FileStorage(str(tmp_path / "extrinsics.yml"), cv2.FILE_STORAGE_READ)
    translation_m = storage.getNode("T").mat()
    assert np.linalg.norm(translation_m) * 1000 == pytest.approx(rig.rectified.baseline_mm)
    assert storage.getNode("P2").mat()[0, 3] < 0


def test_right_camera_file_stores_the_baseline_in_meters(tmp_path: Path) -> None:
    rig = write(tmp_path, 1)
    left, right = (
        yaml.safe_load((tmp_path / f"{side}.yml").read_text()) for side in ("left", "right")
    )
    assert left["P"][3] == 0
    assert -right["P"][3] / right["P"][0] * 1000 == pytest.approx(rig.rectified.baseline_mm)
    assert (left["width"], left["height"]) == rig.size_px


def test_folder_is_written_atomically(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    target = tmp_path / "deep" / "calibration"
    files = {"left.yml": b"left", "right.yml": b"right"}
    synced: list[int] = []
    real_fsync = os.fsync

    def fails_at_the_second(descriptor: int) -> None:
        synced.append(descriptor)
        if len(synced) == 4:  # Two folders are created and one file is written before this call.
            raise OSError(28, "No space left on device")
        real_fsync(descriptor)

    monkeypatch.setattr(os, "fsync", fails_at_the_second)
    with pytest.raises(StorageError, match="not enough disk space"):
        write_folder_durably(target, files)
    monkeypatch.undo()
    assert list(target.parent.iterdir()) == []
    write_folder_durably(target, files)
    assert {path.name: path.read_bytes() for path in target.iterdir()} == files
    with pytest.raises(StorageError):
        write_folder_durably(target, {"left.yml": b"another"})
    assert (target / "left.yml").read_bytes() == b"left"


def test_highest_number_is_active_regardless_of_timestamp(tmp_path: Path) -> None:
    assert find_current_calibration(tmp_path) is None
    for number, day in ((1, "2026-05-01"), (2, "2026-05-09"), (10, "2019-01-01")):
        write_calibration(tmp_path / "calibrations" / f"{number:04d}-{day}" / "calibration.yml")
    (tmp_path / "calibrations" / "0010-2026-05-11").mkdir()
    (tmp_path / "calibrations" / ".0011-2026-05-10.abc.part").mkdir()
    (tmp_path / "calibrations" / "notes").mkdir()
    newest = tmp_path / "calibrations" / "0010-2019-01-01"
    assert find_current_calibration(tmp_path) == newest / "calibration.yml"
    assert get_next_calibration_path(tmp_path, date(2026, 5, 10)).name.startswith("0011-")
