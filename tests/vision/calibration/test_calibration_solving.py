"""The solver recovers the camera, drops outlier views and rejects unusable input."""

from collections.abc import Iterator
from dataclasses import replace

import cv2
import numpy as np
import pytest
from support.calibration_boards import (
    Array,
    Pose,
    Rig,
    printed_checkerboard,
    random_poses,
    random_rig,
)

from fieldcam.errors import CalibrationError
from fieldcam.vision.calibration.boards import Board, BoardKind, BoardView, Pixels
from fieldcam.vision.calibration.procedure import BoardDetections, CalibrationResult, calibrate

BOARD = Board(BoardKind.CHECKERBOARD, 9, 6, 20.0)
NOISE_PX = 0.05
STEP_MM = np.array([3.0, 0.0, 8.0])


def view(
    rng: np.random.Generator, head: Rig, pose: Pose, name: str, right: Pose | None = None
) -> BoardView:
    """Return the board's corners as both cameras would detect them."""
    other = head.right_pose(right or pose)
    return BoardView(
        name,
        BOARD.corners_mm,
        _found(rng, head.left.project(BOARD.corners_mm @ pose.rotation.T + pose.place_mm)),
        _found(rng, head.right.project(BOARD.corners_mm @ other.rotation.T + other.place_mm)),
    )


def _found(rng: np.random.Generator, places: Array) -> Pixels:
    return (places + rng.normal(0, NOISE_PX, places.shape)).astype(np.float32)


def views(rng: np.random.Generator, head: Rig, count: int = 16) -> Iterator[BoardView]:
    poses = random_poses(rng, head, printed_checkerboard(9, 6, 20.0), count)
    yield from (view(rng, head, pose, str(i)) for i, pose in enumerate(poses, 1))


def solved(found: Iterator[BoardView] | list[BoardView]) -> CalibrationResult:
    return calibrate(BOARD, BoardDetections(tuple(found), (), (1440, 1080)))


def assert_is(result: CalibrationResult, head: Rig) -> None:
    for lens, true in ((result.camera.left, head.left), (result.camera.right, head.right)):
        assert lens.camera_matrix[0, 0] == pytest.approx(true.fx, rel=2e-3)
        assert lens.camera_matrix[1, 1] == pytest.approx(true.fy, rel=2e-3)
        assert lens.distortion[0] == pytest.approx(true.distortion[0], abs=0.02)
        assert lens.distortion[4] == 0
    assert result.camera.baseline_mm == pytest.approx(head.baseline_mm, abs=0.1)
    assert np.allclose(result.camera.rotation, head.rotation, atol=1e-3)
    assert result.rms_px < 3 * NOISE_PX and result.rows_px < 3 * NOISE_PX


@pytest.mark.parametrize("seed", range(3))
def test_camera_parameters_are_recovered(seed: int) -> None:
    rng = np.random.default_rng(seed)
    rig = random_rig(rng)
    result = solved(views(rng, rig))
    assert_is(result, rig)
    assert len(result.kept) == 16
    pose = next(iter(random_poses(rng, rig, printed_checkerboard(9, 6, 20.0), 1)))
    probe = result.rig.rectified
    assert probe.baseline_mm == result.camera.baseline_mm
    assert probe.range_mm(probe.disparity_px(pose.place_mm[2])) == pytest.approx(pose.place_mm[2])


@pytest.mark.integration
def test_outlier_views_are_dropped() -> None:
    rng = np.random.default_rng(11)
    rig = random_rig(rng)
    good = list(views(rng, rig, 14))
    pose = Pose(np.eye(3), np.array([-70.0, -50.0, 430.0]))
    moved = view(
        rng, rig, pose, "moved", Pose(pose.rotation, pose.place_mm + np.array([2.0, 1.0, -3.0]))
    )
    smeared = view(rng, rig, pose, "smeared")
    smeared = replace(smeared, left_px=smeared.left_px + rng.normal(0, 1.5, (40, 2)).astype("f4"))
    turned = view(rng, rig, pose, "turned")
    turned = replace(turned, right_px=turned.right_px[::-1].copy())
    result = solved([*good[:5], moved, *good[5:9], smeared, turned, *good[9:]])
    assert_is(result, rig)
    dropped = {
        each.fit.view.name: each.fit.drop_reason for each in result.views if each.fit.drop_reason
    }
    assert dropped.keys() == {"moved", "smeared", "turned"}
    assert (
        "moved between the left and right image" in dropped["moved"]
        and "moved between the left and right image" in dropped["turned"]
    )
    assert "blurred" in dropped["smeared"]


def refused(found: list[BoardView]) -> str:
    with pytest.raises(CalibrationError) as refusal:
        solved(found)
    assert refusal.value.hint
    return str(refusal.value)


def test_too_few_views_are_rejected() -> None:
    rng = np.random.default_rng(2)
    assert "in 7 of the pairs" in refused(list(views(rng, random_rig(rng), 7)))


def test_repeated_pose_is_rejected() -> None:
    rng = np.random.default_rng(2)
    rig = random_rig(rng)
    tilted = next(iter(random_poses(rng, rig, printed_checkerboard(9, 6, 20.0), 1)))
    for pose in (tilted, Pose(np.eye(3), np.array([-70.0, -50.0, 430.0]))):
        held = [replace(pose, place_mm=pose.place_mm + i * STEP_MM) for i in range(12)]
        found = [view(rng, rig, each, str(i)) for i, each in enumerate(held)]
        assert "tilted the same way" in refused(found)


def test_swapped_cameras_are_rejected() -> None:
    rng = np.random.default_rng(2)
    swapped = [
        replace(each, left_px=each.right_px, right_px=each.left_px)
        for each in views(rng, random_rig(rng))
    ]
    assert "cameras are swapped" in refused(swapped)


def test_vertically_stacked_cameras_are_rejected() -> None:
    rng = np.random.default_rng(2)
    rig = random_rig(rng)
    stacked = replace(rig, translation_mm=np.array([1.0, -60.0, 0.5]))
    assert "side by side" in refused(list(views(rng, stacked)))


@pytest.mark.parametrize("factor", [0.1, 20.0])
def test_an_implausible_square_is_rejected(factor: float) -> None:
    rng = np.random.default_rng(2)
    scaled = [
        replace(each, board_mm=each.board_mm * np.float32(factor))
        for each in views(rng, random_rig(rng))
    ]
    assert "--square-mm" in refused(scaled)


def test_inconsistent_views_are_rejected() -> None:
    rng = np.random.default_rng(2)
    rig = random_rig(rng)
    found = list(views(rng, rig, 12))
    spoiled = [
        replace(each, right_px=each.right_px + rng.normal(0, 40, 2).astype("f4")) if i % 2 else each
        for i, each in enumerate(found)
    ]
    assert "The photos are inconsistent: the best reprojection error is" in refused(spoiled)


def fisheye_views(
    rng: np.random.Generator, focal_px: float, count: int = 14
) -> Iterator[BoardView]:
    """Yield close views of the board from two fisheye lenses 60 mm apart."""
    camera = np.array([(focal_px, 0, 719.5), (0, focal_px, 539.5), (0, 0, 1.0)])
    still, bend = np.zeros(3), np.array([0.02, -0.01, 0.0, 0.0])
    board = BOARD.corners_mm.astype(np.float64)
    for name in range(count):
        turn = cv2.Rodrigues(rng.uniform(-0.6, 0.6, 3) * (1, 1, 0.5))[0]
        z_mm = rng.uniform(70, 150)
        place = np.array([rng.uniform(-0.4, 0.4) * z_mm, rng.uniform(-0.3, 0.3) * z_mm, z_mm])
        points = (board - board.mean(axis=0)) @ turn.T + place
        of_right = points - np.array([60.0, 0.0, 0.0])
        sides = (
            cv2.fisheye.projectPoints(own[None], still, still, camera, bend)[0]
            for own in (points, of_right)
        )
        left, right = (_found(rng, np.asarray(side, np.float64)[0]) for side in sides)
        yield BoardView(str(name), BOARD.corners_mm, left, right)


@pytest.mark.integration
@pytest.mark.parametrize("focal_px", [450.0, 600.0])
def test_fisheye_lens_is_reported_without_asking_for_more_views(focal_px: float) -> None:
    with pytest.raises(CalibrationError, match="has fisheye distortion") as caught:
        solved(fisheye_views(np.random.default_rng(2), focal_px))
    assert caught.value.hint.startswith("More images will not help")
