"""ZED and depthai factory calibrations give the geometry that their makers intend."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.cli import Capture, run

from export.simulator import BlockPlan, render_capture
from export.simulator.cameras import CameraPreset
from fieldcam.errors import CalibrationError, ExitCode
from fieldcam.types import Calibration, ImageU8, StereoPair
from fieldcam.ui.cli.doctor import check_calibration
from fieldcam.vision.calibration.formats.document import SUPPORTED_FORMATS
from fieldcam.vision.calibration.formats.readers import (
    EQUIDISTANT_WARNING,
    load_camera,
    load_raw_camera,
    load_stereo_rig,
)
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.calibration.rectification import load_calibrated_camera
from fieldcam.vision.calibration.rig import RigLens, StereoRig, format_rectified_calibration

ZED = Path(__file__).parents[2] / "samples" / "calibration" / "zed.conf"
POINT_MM = np.array([[40.0, -70.0, 400.0]])


def triangulate_mm(rig: StereoRig, angles: list[float], translation_mm: list[float]) -> float:
    """Photograph `POINT_MM` with the given pose of the right camera, and return its distance."""
    rectified = []
    for lens, pose in ((rig.left, ([0.0] * 3, [0.0] * 3)), (rig.right, (angles, translation_mm))):
        lens_model = lens.camera_matrix, lens.distortion
        raw = cv2.projectPoints(POINT_MM, np.array(pose[0]), np.array(pose[1], float), *lens_model)[
            0
        ]
        moved = cv2.undistortPoints(raw, *lens_model, R=lens.rotation, P=rig.projection)
        rectified.append(np.asarray(moved, np.float64).ravel())
    left, right = rectified
    assert left[1] == pytest.approx(right[1], abs=0.02)
    depth_mm = np.array(rig.rectified.range_mm(float(left[0] - right[0])))
    return float(np.linalg.norm(rig.rectified.back_project(left, depth_mm)))


def write(tmp_path: Path, text: str) -> Path:
    (path := tmp_path / "factory").write_text(text)
    return path


@pytest.mark.parametrize("size_px", [None, (672, 376)])
def test_zed_file_is_read_at_the_images_resolution(size_px: tuple[int, int] | None) -> None:
    rig = load_stereo_rig(ZED, size_px)
    assert rig.size_px == (size_px or (2208, 1242))
    distance_mm = triangulate_mm(rig, [-0.003, 0.02, 0.001], [-63, 0, 0])
    assert distance_mm == pytest.approx(np.linalg.norm(POINT_MM), rel=2e-4)


def test_zed_offsets_and_rational_distortion_are_used(tmp_path: Path) -> None:
    terms = "k1=0.1\nk2=0.02\nk3=0\nk4=0.27\nk5=0\nk6=0\np1=0.001\np2=0\n"
    text = f"{ZED.read_text()}TY=0.4\nTZ=-0.7\n[LEFT_DISTO]\n{terms}[RIGHT_DISTO]\n{terms}"
    rig = load_stereo_rig(write(tmp_path, "\ufeff" + text.replace("\n", "\r\n")))
    assert rig.right.distortion.tolist() == [0.1, 0.02, 0.001, 0, 0, 0.27, 0, 0]
    distance_mm = triangulate_mm(rig, [-0.003, 0.02, 0.001], [-63, 0.4, -0.7])
    assert distance_mm == pytest.approx(np.linalg.norm(POINT_MM), rel=2e-4)


def test_newer_zed_minis_lens_is_opencvs_equidistant_model(tmp_path: Path) -> None:
    """The lens is that of a real Mini, from issue 16 of Stereolabs' zed-opencv-native."""
    terms = {"k1": -0.0386674, "k2": 0.0304795, "k3": -0.0237575, "k4": 0.0167972}
    values = {"fx": 1547.39, "fy": 1546.96, "cx": 1116.98, "cy": 613.638, **terms}
    lens = "".join(f"{key}={value}\n" for key, value in values.items())
    stereo = ZED.read_text().partition("[STEREO]")[2]
    path = write(tmp_path, f"[LEFT_CAM_2K]\n{lens}[RIGHT_CAM_2K]\n{lens}[STEREO]{stereo}")
    rig, warnings = load_raw_camera(path)
    assert isinstance(rig, StereoRig) and warnings == [EQUIDISTANT_WARNING]
    to_corner = np.linspace((0, 0, 1), (0.97, 0.54, 1), 50)[:, None]
    arguments = to_corner, np.zeros(3), np.zeros(3), rig.left.camera_matrix
    expected_px, _ = cv2.fisheye.projectPoints(*arguments, np.array([*terms.values()]))
    assert cv2.projectPoints(*arguments, rig.left.distortion)[0] == pytest.approx(
        expected_px, abs=0.05
    )
    distance_mm = triangulate_mm(rig, [-0.003, 0.02, 0.001], [-63, 0, 0])
    assert distance_mm == pytest.approx(np.linalg.norm(POINT_MM), rel=2e-4)


@pytest.mark.parametrize(
    ("old", "new", "size_px", "message"),
    [
        ("k2=0.026", "k2=0.026\nk3=0.01\nk4=-0.9", None, "fisheye.*fieldcam calibrate"),
        ("Baseline=63", "", None, "no entry baseline"),
        ("fx=1400", "fx=", None, "fx"),
        ("[STEREO]", "[STEREO", None, "not a valid ZED"),
        ("", "", (4416, 1242), "--side-by-side"),
    ],
)
def test_unusable_zed_file_is_explained(
    tmp_path: Path, old: str, new: str, size_px: tuple[int, int] | None, message: str
) -> None:
    with pytest.raises(CalibrationError, match=message):
        load_camera(write(tmp_path, ZED.read_text().replace(old, new)), size_px)


def make_depthai(links: dict[int, tuple[int, float]], camera_type: int = 0) -> str:
    """Return a file whose sockets each link to another, with a translation in cm along x."""
    cameras = [
        [socket, {
            "cameraType": camera_type, "width": 1280, "height": 800, "distortionCoeff": [0.0] * 14,
            "intrinsicMatrix": [[800, 0, 639.5], [0, 800, 399.5], [0, 0, 1]],
            "extrinsics": {
                "toCameraSocket": target, "rotationMatrix": np.eye(3).tolist() if x_cm else [],
                "translation": {"x": x_cm, "y": 0, "z": 0}, "specTranslation": {"x": -7.5},
            },
        }]
        for socket, (target, x_cm) in links.items()
    ]  # fmt: skip
    stereo = {"leftCameraSocket": 1, "rightCameraSocket": 2}
    return json.dumps({"cameraData": cameras, "stereoRectificationData": stereo}, indent=4)


@pytest.mark.parametrize(
    "links",
    [
        {1: (2, -7.4), 2: (-1, 0)},
        {2: (1, 7.4), 1: (-1, 0)},
        {1: (0, -3.0), 0: (2, -4.4), 2: (-1, 0)},
        {1: (0, -3.0), 2: (0, 4.4), 0: (-1, 0)},
    ],
)
def test_depthai_baseline_follows_the_chain_of_sockets(
    tmp_path: Path, links: dict[int, tuple[int, float]]
) -> None:
    camera = load_stereo_rig(write(tmp_path, make_depthai(links)), (640, 400)).rectified
    assert (camera.baseline_mm, camera.focal_px) == pytest.approx((74, 400), rel=2e-3)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (make_depthai({1: (2, -7.4), 2: (-1, 0)}, camera_type=1), "fisheye"),
        (make_depthai({1: (2, -7.4), 2: (1, 7.4)}), "circle"),
        (make_depthai({1: (-1, 0), 2: (-1, 0)}), "does not link"),
        (make_depthai({0: (-1, 0)}), "no calibrated stereo pair"),
        ('{"baseline": "-18", "rectified.0.fx": "650"}', SUPPORTED_FORMATS[:30]),
        ("cam0=[1758 0 953; 0 1758 552; 0 0 1]\nbaseline=111", SUPPORTED_FORMATS[:30]),
        ("MATLAB 5.0 MAT-file", SUPPORTED_FORMATS[:30]),
    ],
    ids=lambda text: text[:12],
)
def test_other_files_are_explained(tmp_path: Path, text: str, message: str) -> None:
    for load in (load_camera, load_stereo_rig):
        with pytest.raises(CalibrationError, match=message):
            load(write(tmp_path, text))


@pytest.mark.real
@pytest.mark.parametrize(
    ("name", "baseline_mm"),
    [("SN1267.conf", 120), ("zed-cam-sn-1010.conf", 120), ("depthai_calib.json", 73.79)],
)
def test_real_file_is_installed_without_loss(
    capsys: Capture, real: Path, tmp_path: Path, name: str, baseline_mm: float
) -> None:
    path = real / "calibration" / name
    assert run(capsys, "--data", tmp_path, "calibrate", path)[0] == ExitCode.OK
    installed = find_current_calibration(tmp_path)
    assert installed is not None
    original, copy = load_stereo_rig(path), load_stereo_rig(installed)
    assert copy.rectified.baseline_mm == pytest.approx(baseline_mm, abs=0.01)
    assert copy.projection == pytest.approx(original.projection)
    assert copy.right.distortion == pytest.approx(original.right.distortion)
    assert copy.right.rotation == pytest.approx(original.right.rotation)


def test_depthai_720p_is_a_centered_crop() -> None:
    path = ZED.with_name("oak.json")
    matrix = load_stereo_rig(path, (1280, 720)).left.camera_matrix
    assert matrix.tolist() == [[850, 0, 641], [0, 850, 362], [0, 0, 1]]
    with pytest.raises(CalibrationError, match="side-by-side"):
        load_stereo_rig(path, (2560, 800))


@pytest.mark.parametrize(
    ("name", "is_rig", "warnings"),
    [
        ("zed.conf", True, 0),
        ("zed_placeholder.conf", True, 1),
        ("ros_module", True, 0),
        ("ros_module/left.yaml", True, 0),
        ("ros_module/right.yaml", True, 0),
        ("lone.yaml", False, 1),
    ],
)
def test_a_calibration_that_may_not_fit_is_installed_only_once_accepted(
    capsys: Capture, tmp_path: Path, name: str, is_rig: bool, warnings: int
) -> None:
    samples = Path(shutil.copytree(ZED.parent, tmp_path / "samples"))
    shutil.copy(samples / "ros_module" / "right.yaml", samples / "lone.yaml")
    code, out, _ = run(capsys, "--data", tmp_path / "data", "calibrate", samples / name, "--json")
    assert (code, len(json.loads(out)["warnings"])) == (ExitCode.OK, warnings)
    assert (find_current_calibration(tmp_path / "data") is None) == bool(warnings)
    kept = Path(json.loads(out)["out"], "calibration.yml")
    run(capsys, "--data", tmp_path / "data", "calibrate", kept, "--accept")
    installed = find_current_calibration(tmp_path / "data")
    assert installed is not None and isinstance(load_camera(installed), StereoRig) == is_rig


def test_opencv_file_of_the_zed_tool_is_read(tmp_path: Path) -> None:
    angles, translation_mm = [0.002, 0.004, -0.0005], [-62.9, 0.1, -0.3]
    path = tmp_path / "camera.yml"
    path.write_text(
        "%YAML:1.0\n---\nSize: [ 2208, 1242 ]\nunits: mm\n"
        "K_LEFT: [1400.2, 0, 1104.3, 0, 1400.6, 620.8, 0, 0, 1]\n"
        "K_RIGHT: [1401.1, 0, 1111.5, 0, 1401.4, 616.9, 0, 0, 1]\n"
        "D_LEFT: [-0.17, 0.025, 0.0003, -0.0002, 0.001]\n"
        "D_RIGHT: [-0.171, 0.026, 0.0002, -0.0001, 0.001]\n"
        f"R: {angles}\nT: {translation_mm}\n"
    )
    rig = load_stereo_rig(path)
    assert rig.size_px == (2208, 1242)
    distance_mm = triangulate_mm(rig, angles, translation_mm)
    assert distance_mm == pytest.approx(np.linalg.norm(POINT_MM), abs=0.1)


@pytest.mark.parametrize(("focal_px", "baseline_mm"), [(740, 500), (740, 150), (5000, 300)])
def test_camera_without_a_working_range_is_not_put_to_use(
    capsys: Capture, tmp_path: Path, focal_px: float, baseline_mm: float
) -> None:
    path, data = tmp_path / "right.yaml", tmp_path / "data"
    camera = Calibration(1280, 720, focal_px, 641.5, 358.2, baseline_mm)
    path.write_bytes(format_rectified_calibration(camera))
    _, out, _ = run(capsys, "--data", data, "calibrate", path)
    assert "Working range: none." in out and "too far apart" in out
    assert find_current_calibration(data) is None
    run(capsys, "--data", data, "calibrate", path, "--accept")
    assert "no working range" in check_calibration(data).text


@pytest.mark.integration
def test_only_raw_frames_are_rectified() -> None:
    camera = load_calibrated_camera(ZED.with_name("zed_barrel.conf"))
    shot = render_capture(replace(BlockPlan.plan(1, 70), camera=CameraPreset.ZED_MINI), 0, 4).pair
    kept = camera.rectify(StereoPair(shot.left, shot.right))
    assert kept.was_rectified and kept.left is shot.left
    assert camera.rectifier is not None
    rig, (height, width) = camera.rectifier.rig, shot.left.shape[:2]
    grid = np.mgrid[:width, :height].T.reshape(-1, 1, 2).astype(np.float32)

    def distort(image: ImageU8, lens: RigLens) -> ImageU8:
        model = lens.camera_matrix, lens.distortion
        source = cv2.undistortPoints(grid, *model, R=lens.rotation, P=rig.projection)
        x, y = source.reshape(height, width, 2).transpose(2, 0, 1).copy()
        return np.asarray(cv2.remap(image, x, y, cv2.INTER_LINEAR), np.uint8)

    raw = StereoPair(distort(shot.left, rig.left), distort(shot.right, rig.right))
    assert not camera.rectify(raw).was_rectified
