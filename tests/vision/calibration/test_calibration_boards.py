"""Calibration boards are detected in both images with accurate corners."""

import cv2
import numpy as np
import pytest
from support.calibration_boards import (
    Pose,
    Rig,
    photograph,
    printed_charuco,
    printed_checkerboard,
    random_rig,
)
from support.pdf import render_pages

from fieldcam.errors import CalibrationError, InputError
from fieldcam.report.printables import MARGIN_MM, Paper, make_board_sheet
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.boards import (
    DETECTION_FLAGS,
    Board,
    BoardKind,
    Corners,
    find_corners,
    match_corners,
)
from fieldcam.vision.calibration.procedure import (
    BoardPair,
    FailedDetection,
    calibrate,
    detect_board,
    detect_boards,
)

CHECKERBOARD = Board(BoardKind.CHECKERBOARD, 9, 6, 20.0)
CHARUCO = Board(BoardKind.CHARUCO, 9, 6, 20.0)
PRINTED = {CHECKERBOARD: printed_checkerboard(9, 6, 20.0), CHARUCO: printed_charuco(9, 6, 20.0)}
PX_PER_MM = 4

Images = dict[Board, tuple[ImageU8, ImageU8]]


@pytest.fixture(scope="module")
def head() -> Rig:
    return random_rig(np.random.default_rng(3)).shrunk(2)


def held(range_mm: float = 420.0, x_mm: float = -50.0, turn_deg: float = 8.0) -> Pose:
    """Return a slightly rolled pose left of the left camera's axis, with its left edge nearer."""
    cos, sin = np.cos(np.radians(turn_deg)), np.sin(np.radians(turn_deg))
    yaw = np.array([(0.9, 0, -0.436), (0, 1, 0), (0.436, 0, 0.9)])
    roll = np.array([(cos, -sin, 0), (sin, cos, 0), (0, 0, 1)])
    return Pose(np.asarray(yaw @ roll), np.array([x_mm, -60.0, range_mm]))


@pytest.fixture(scope="module")
def board_images(head: Rig) -> Images:
    """The left and right images of each board."""
    rng = np.random.default_rng(1)
    return {board: photograph(head, printed, held(), rng) for board, printed in PRINTED.items()}


@pytest.mark.integration
@pytest.mark.parametrize("board", [CHECKERBOARD, CHARUCO], ids=lambda board: str(board.kind))
def test_corners_are_accurate(head: Rig, board_images: Images, board: Board) -> None:
    view = detect_board(board, BoardPair("1", *board_images[board]))
    assert not isinstance(view, FailedDetection) and len(view.board_mm) == 40
    pose, right = held(), head.right_pose(held())
    # OpenCV may number the corners of a checkerboard from either end.
    counted = (view.board_mm, view.board_mm[::-1])
    true = [head.left.project(at @ pose.rotation.T + pose.place_mm) for at in counted]
    board_mm = min(
        zip(true, counted, strict=True), key=lambda c: np.abs(c[0] - view.left_px).max()
    )[1]
    for places, lens, own in (
        (view.left_px, head.left, pose),
        (view.right_px, head.right, right),
    ):
        off = places - lens.project(board_mm @ own.rotation.T + own.place_mm)
        assert np.sqrt((off**2).mean()) < 0.06
        assert np.abs(off).max() < 0.25


@pytest.mark.integration
def test_partial_charuco_board_is_enough(head: Rig) -> None:
    left, right = photograph(head, PRINTED[CHARUCO], held(x_mm=-190.0), np.random.default_rng(1))
    view = detect_board(CHARUCO, BoardPair("1", left, right))
    assert not isinstance(view, FailedDetection) and 9 <= len(view.board_mm) < 40


@pytest.mark.integration
def test_legacy_charuco_layout_is_detected(head: Rig, board_images: Images) -> None:
    older = printed_charuco(9, 6, 20.0, older=True)
    view = detect_board(
        CHARUCO, BoardPair("1", *photograph(head, older, held(), np.random.default_rng(1)))
    )
    now = detect_board(CHARUCO, BoardPair("1", *board_images[CHARUCO]))
    assert not isinstance(view, FailedDetection) and not isinstance(now, FailedDetection)
    assert np.abs(view.left_px - now.left_px).max() < 0.3


@pytest.mark.integration
def test_wrong_marker_family_is_named(head: Rig) -> None:
    other = printed_charuco(4, 4, 30.0, cv2.aruco.DICT_ARUCO_ORIGINAL)
    pair = BoardPair("1", *photograph(head, other, held(), np.random.default_rng(1)))
    with pytest.raises(CalibrationError) as refused:
        calibrate(CHARUCO, detect_boards(CHARUCO, [pair]))
    assert (
        "The board has ArUco original markers, but only ArUco 5x5 is supported"
        in refused.value.hint
    )


@pytest.mark.integration
@pytest.mark.parametrize("blind_to", DETECTION_FLAGS)
def test_checkerboard_detection_tries_several_flags(
    board_images: Images, monkeypatch: pytest.MonkeyPatch, blind_to: int
) -> None:
    """OpenCV finds some boards only with this flag, others only without."""
    find = cv2.findChessboardCornersSB

    def found(gray: ImageU8, grid: tuple[int, int], flags: int) -> object:
        return (False, None) if flags == blind_to else find(gray, grid, flags=flags)

    monkeypatch.setattr(cv2, "findChessboardCornersSB", found)
    assert len(find_corners(CHECKERBOARD, board_images[CHECKERBOARD][0]).ids) == 40


def test_reversed_checkerboard_corners_are_reordered(board_images: Images) -> None:
    left, right = board_images[CHECKERBOARD]
    found = find_corners(CHECKERBOARD, left), find_corners(CHECKERBOARD, right)
    turned = Corners(found[1].ids, found[1].positions_px[::-1].copy())
    straight = match_corners(CHECKERBOARD, "1", *found)
    back = match_corners(CHECKERBOARD, "1", found[0], turned)
    assert straight is not None and back is not None
    assert np.array_equal(straight.right_px, back.right_px)


@pytest.mark.parametrize(
    ("blind", "why"),
    [
        ((), ""),
        ((1,), "only the left camera sees the board"),
        ((0,), "only the right camera sees the board"),
        ((0, 1), "neither camera sees the board"),
    ],
)
def test_camera_that_misses_the_board_is_reported(
    board_images: Images, blind: tuple[int, ...], why: str
) -> None:
    sides = list(board_images[CHARUCO])
    for side in blind:
        sides[side] = np.full_like(sides[side], 90)
    found = detect_board(CHARUCO, BoardPair("1", *sides))
    assert (found.reason if isinstance(found, FailedDetection) else "") == why


@pytest.mark.parametrize(
    ("kind", "columns", "rows", "phrase"),
    [
        (BoardKind.CHECKERBOARD, 7, 7, "has an ambiguous orientation"),
        (BoardKind.CHECKERBOARD, 3, 6, "cannot be used"),
        (BoardKind.CHARUCO, 9, 41, "cannot be used"),
    ],
)
def test_invalid_board_is_rejected(kind: BoardKind, columns: int, rows: int, phrase: str) -> None:
    with pytest.raises(InputError, match=phrase):
        Board(kind, columns, rows, 20.0)


def printed(board: Board, paper: Paper) -> ImageU8:
    """Rasterize the board's file at PX_PER_MM."""
    (image,) = render_pages(make_board_sheet(board, paper), PX_PER_MM)
    margin_px = round((MARGIN_MM - 0.5) * PX_PER_MM)
    above_ruler = image[: -2 * margin_px]
    assert above_ruler[:, :margin_px].all() and above_ruler[:, -margin_px:].all()
    return image


@pytest.mark.parametrize(
    ("board", "paper"),
    [
        (CHECKERBOARD, Paper.A4),
        (CHARUCO, Paper.LETTER),
        (Board(BoardKind.CHARUCO, 12, 8, 20.0), Paper.A4),  # Fits only when rotated.
        (Board(BoardKind.CHARUCO, 5, 8, 30.0), Paper.A4),
    ],
    ids=["checkerboard", "charuco", "turned", "upright"],
)
def test_printed_board_has_the_right_size(board: Board, paper: Paper) -> None:
    corners = find_corners(board, printed(board, paper))
    assert len(corners.ids) == len(board.corners_mm)
    spots, expected_mm = corners.positions_px / PX_PER_MM, board.corners_mm[corners.ids]
    for other in (1, len(spots) // 2, len(spots) - 1):
        found_mm = np.linalg.norm(spots[other] - spots[0])
        assert found_mm == pytest.approx(
            np.linalg.norm(expected_mm[other] - expected_mm[0]), abs=0.1
        )


def test_board_larger_than_the_paper_is_rejected() -> None:
    with pytest.raises(InputError, match="does not fit on a4"):
        make_board_sheet(Board(BoardKind.CHARUCO, 12, 9, 30.0), Paper.A4)
