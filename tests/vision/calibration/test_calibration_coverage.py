"""The calibration guide asks for missing board poses until coverage is complete."""

import numpy as np
import pytest
from support.calibration_boards import Lens, Pose, Rig

from fieldcam.vision.calibration.boards import Board, BoardKind, BoardView
from fieldcam.vision.calibration.coverage import (
    COLUMN_NAMES,
    ROW_NAMES,
    BoardGuide,
    PosedView,
    Tilt,
    compute_coverage,
    estimate_rough_pose,
)

BOARD = Board(BoardKind.CHECKERBOARD, 9, 6, 20.0)
SIZE = (1440, 1080)
CENTER_MM = np.array([90.0, 60.0, 0.0])
LENS = Lens(1728.0, 1728.0, 719.5, 539.5, (0.0, 0.0, 0.0, 0.0, 0.0))
HEAD = Rig(LENS, LENS, np.eye(3), np.array([-60.0, 0.0, 0.0]))
TILTED_DEG = 30.0
AXES = {
    Tilt.UPPER: (1.0, 0.0),
    Tilt.LOWER: (-1.0, 0.0),
    Tilt.LEFT: (0.0, -1.0),
    Tilt.RIGHT: (0.0, 1.0),
    Tilt.FLAT: (0.0, 0.0),
}
"""The board's rotation about the (x, y) axes for each tilt, by the right-hand rule."""


def held(tilt: Tilt, range_mm: float, left_x_px: float, y_px: float) -> BoardView:
    """Return a view of the board centered at this position in the left image."""
    turn = np.radians(TILTED_DEG) * np.array([*AXES[tilt], 0.0])
    angle = float(np.linalg.norm(turn))
    x, y, z = turn / angle if angle else turn
    cross = np.array([(0, -z, y), (z, 0, -x), (-y, x, 0)])
    rotation = np.eye(3) + np.sin(angle) * cross + (1 - np.cos(angle)) * cross @ cross
    away = np.array([(left_x_px - LENS.cx) / LENS.fx, (y_px - LENS.cy) / LENS.fy, 1.0]) * range_mm
    pose = Pose(rotation, away - rotation @ CENTER_MM)
    right = HEAD.right_pose(pose)
    return BoardView(
        "1",
        BOARD.corners_mm,
        LENS.project(BOARD.corners_mm @ pose.rotation.T + pose.place_mm).astype(np.float32),
        LENS.project(BOARD.corners_mm @ right.rotation.T + right.place_mm).astype(np.float32),
    )


@pytest.mark.parametrize("tilt", list(AXES))
@pytest.mark.parametrize("range_mm", [320.0, 450.0, 600.0])
def test_tilt_and_range_are_estimated_without_calibration(tilt: Tilt, range_mm: float) -> None:
    view = held(tilt, range_mm, 800.0, 540.0)
    pose = estimate_rough_pose(view.board_mm, view.left_px, SIZE)
    assert pose is not None and pose.tilt is tilt
    assert pose.range_mm == pytest.approx(range_mm, rel=0.01)
    assert pose.tilt_deg == pytest.approx(0 if tilt is Tilt.FLAT else TILTED_DEG, abs=0.5)


def test_nothing_is_covered_before_the_first_view() -> None:
    found = compute_coverage([], SIZE)
    shared = 2 * (len(COLUMN_NAMES) - 1) * len(ROW_NAMES)
    assert len(found.missing_cells) == shared
    assert len(found.missing_hints) == shared + 2 + 4
    assert len(found.next_hints) == 3


def test_one_view_covers_its_own_cells() -> None:
    view = held(Tilt.LEFT, 420.0, 900.0, 540.0)
    pose = estimate_rough_pose(view.board_mm, view.left_px, SIZE)
    assert pose is not None
    found = compute_coverage([PosedView(view.left_px, view.right_px, pose)], SIZE)
    assert found.left.sum() == found.right.sum() == 40
    assert found.left[:, 0].sum() == 0, "the board is right of the middle"
    missing = {cell[1:] for cell in found.missing_cells if cell.side == "left"}
    assert (1, 2) not in missing and (0, 3) in missing
    assert set(found.missing_tilts) == set(AXES) - {Tilt.LEFT, Tilt.FLAT}
    assert len(found.missing_distances) == 2


def test_duplicate_view_is_not_kept() -> None:
    guide = BoardGuide(SIZE, enough=20)
    first = guide.consider(held(Tilt.LEFT, 420.0, 900.0, 540.0))
    again = guide.consider(held(Tilt.LEFT, 421.0, 902.0, 540.0))
    elsewhere = guide.consider(held(Tilt.LEFT, 420.0, 800.0, 640.0))
    assert (first.keep, again.keep, elsewhere.keep) == (True, False, True)
    assert guide.kept == 2 and again.text.startswith(
        "This photo is too similar to an earlier one. Hold the board in the "
    )


def test_following_the_guide_completes_coverage() -> None:
    """The board is held exactly as each instruction says."""
    guide = BoardGuide(SIZE, enough=16)
    rng = np.random.default_rng(5)
    tilts = {tilt.value: tilt for tilt in AXES}
    for _ in range(60):
        wish = guide.instruction
        if guide.done:
            break
        tilt = next((t for word, t in tilts.items() if word in wish), Tilt.FLAT)
        range_mm = 350.0 if "closer" in wish else 560.0
        x_px, y_px = rng.uniform(500, 1150), rng.uniform(250, 830)
        disparity_px = LENS.fx * 60.0 / range_mm
        if "of the left image" in wish or "of the right image" in wish:
            column = next(
                i
                for i, word in ((1, "center left"), (2, "center right"), (0, "left"), (3, "right"))
                if f"{word} part" in wish or f"{word} corner" in wish
            )
            x_px = (0.1, 0.35, 0.65, 0.9)[column] * SIZE[0]
            x_px += disparity_px if "of the right image" in wish else 0
            row = 0 if "in the upper" in wish else 2 if "in the lower" in wish else 1
            y_px = (0.12, 0.5, 0.88)[row] * SIZE[1]
        reach_px = LENS.fx * 90 / range_mm, LENS.fx * 60 / range_mm
        view = held(
            tilt,
            range_mm,
            float(np.clip(x_px, disparity_px + reach_px[0], SIZE[0] - reach_px[0])),
            float(np.clip(y_px, reach_px[1], SIZE[1] - reach_px[1])),
        )
        guide.consider(view)
    assert guide.done, guide.instruction
    assert guide.instruction == "There are enough photos."


def test_swapped_images_need_only_the_parts_that_both_lenses_see() -> None:
    corners_mm = np.array(
        [(x, y, 0) for y in range(0, 100, 20) for x in range(0, 160, 20)], np.float32
    )
    left_px, right_px = (
        LENS.project(corners_mm + np.array([x_mm, -40, 500])).astype(np.float32)
        for x_mm in (-40, -100)
    )
    guide = BoardGuide(SIZE)
    assert guide.consider(BoardView("1", corners_mm, right_px, left_px)).keep
    columns = {(cell.side, cell.column) for cell in guide.coverage.missing_cells}
    assert ("left", 0) in columns and columns.isdisjoint({("left", 3), ("right", 0)})
