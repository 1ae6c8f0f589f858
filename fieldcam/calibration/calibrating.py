"""The calibration procedure, from board images to a report and calibration files.

`left.yml` and `right.yml` are ROS CameraInfo files. `intrinsics.yml` and `extrinsics.yml` follow
OpenCV's stereo sample. `calibration.yml` combines those two and is stored with the captures. By
convention, lengths in all of these files are in meters.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from statistics import median

import numpy as np

from fieldcam.calibration.boards import (
    MARKER_FAMILY,
    Board,
    BoardView,
    Kind,
    find_corners,
    match_eyes,
    seen_markers,
)
from fieldcam.calibration.coverage import Coverage, SeenBoard, coverage
from fieldcam.calibration.rectifying import rectified_rig, rows_off_px
from fieldcam.calibration.rig import StereoRig
from fieldcam.calibration.solving import Judged, RawStereo, solve
from fieldcam.errors import CalibrationInvalid
from fieldcam.values import ImageU8

POOR_PX, POOR_ROWS_PX = 0.5, 0.5
"""A good calibration is several times more accurate than this."""


@dataclass(frozen=True, slots=True, eq=False)
class BoardPair:
    """An unrectified stereo pair of a board."""

    name: str
    left: ImageU8
    right: ImageU8

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.left.shape[1], self.left.shape[0]


@dataclass(frozen=True, slots=True)
class UnseenBoard:
    """A pair in which the board was not detected in both images."""

    name: str
    by_left: bool
    """Whether any part of the board was detected in the left image."""
    by_right: bool
    markers: str = ""
    """The marker family in the left image, if a ChArUco board was expected and not found."""

    @property
    def why(self) -> str:
        """The reason for the failure, such as `only the left camera sees the board`."""
        if self.by_left and self.by_right:
            return "the two images have too few corners in common"
        if self.by_left or self.by_right:
            return f"only the {'left' if self.by_left else 'right'} camera sees the board"
        return "neither camera sees the board"


@dataclass(frozen=True, slots=True)
class Looked:
    """The board detections in all pairs."""

    views: tuple[BoardView, ...]
    unseen: tuple[UnseenBoard, ...]
    size_px: tuple[int, int]


@dataclass(frozen=True, slots=True, eq=False)
class ViewReport:
    """One view of the board with its reprojection and epipolar errors."""

    judged: Judged
    rows_px: float
    """The RMS row difference between the rectified images."""


@dataclass(frozen=True, slots=True, eq=False)
class Calibrated:
    """A solved calibration with its quality measures."""

    board: Board
    camera: RawStereo
    rig: StereoRig
    views: tuple[ViewReport, ...]
    unseen: tuple[UnseenBoard, ...]
    coverage: Coverage
    """The coverage of the views that were used."""

    @property
    def kept(self) -> tuple[ViewReport, ...]:
        """The views used in the solution."""
        return tuple(each for each in self.views if not each.judged.why_dropped)

    @property
    def rms_px(self) -> float:
        """The median over views of the worse camera's RMS reprojection error."""
        return median(each.judged.worst_px for each in self.kept)

    @property
    def rows_px(self) -> float:
        """The median epipolar error over views."""
        return median(each.rows_px for each in self.kept)

    @property
    def warnings(self) -> tuple[str, ...]:
        """Warnings about the calibration's quality. Empty if it is good."""
        return tuple(self._warnings())

    def _warnings(self) -> Iterator[str]:
        if self.rms_px > POOR_PX:
            yield (
                f"The reprojection error is {self.rms_px:.2f} px. Is the board flat, and are"
                " the images sharp?"
            )
        if self.rows_px > POOR_ROWS_PX:
            yield f"The epipolar error is {self.rows_px:.2f} px. Are the pairs synchronized?"
        missing = self.coverage.missing_words
        if missing:
            yield f"No view shows the board {'; '.join(missing)}."


def see(board: Board, pair: BoardPair) -> BoardView | UnseenBoard:
    """Detect the board in one pair."""
    left, right = find_corners(board, pair.left), find_corners(board, pair.right)
    if view := match_eyes(board, pair.name, left, right):
        return view
    by_left, by_right = bool(len(left.ids)), bool(len(right.ids))
    no_board = board.kind is Kind.CHARUCO and not (by_left or by_right)
    return UnseenBoard(pair.name, by_left, by_right, seen_markers(pair.left) if no_board else "")


def look(board: Board, pairs: Iterable[BoardPair]) -> Looked:
    """Detect the board in all pairs, raising CalibrationError if their sizes differ."""
    found: list[BoardView | UnseenBoard] = []
    size_px: tuple[int, int] | None = None
    for pair in pairs:
        if size_px is not None and pair.size_px != size_px:
            raise CalibrationInvalid(
                f"{pair.name} is {pair.size_px[0]} x {pair.size_px[1]} pixels, but the"
                f" previous pairs are {size_px[0]} x {size_px[1]}.",
                "Use images from one camera with the same settings.",
            )
        size_px = pair.size_px
        found.append(see(board, pair))
    if size_px is None:
        raise CalibrationInvalid("There are no pairs.")
    return Looked(
        tuple(each for each in found if isinstance(each, BoardView)),
        tuple(each for each in found if isinstance(each, UnseenBoard)),
        size_px,
    )


def calibrate(board: Board, looked: Looked) -> Calibrated:
    """Calibrate from the detections, raising CalibrationError if they are insufficient."""
    if not looked.views:
        _refuse_unseen(board, looked.unseen)
    solution = solve(looked.views, looked.size_px)
    rig = rectified_rig(solution.camera)
    views = tuple(
        ViewReport(judged, float(np.sqrt((rows_off_px(rig, judged.view) ** 2).mean())))
        for judged in solution.views
    )
    seen = [SeenBoard(each.view.left_px, each.view.right_px, each.pose) for each in solution.kept]
    covered = coverage(seen, looked.size_px)
    return Calibrated(board, solution.camera, rig, views, looked.unseen, covered)


def _refuse_unseen(board: Board, unseen: tuple[UnseenBoard, ...]) -> None:
    ever = UnseenBoard("", any(e.by_left for e in unseen), any(e.by_right for e in unseen))
    raise CalibrationInvalid(f"No pair can be used: {ever.why}.", _looked_for(board, unseen))


def _looked_for(board: Board, unseen: tuple[UnseenBoard, ...]) -> str:
    wanted = (
        f"Expected a {board.kind} board of {board.columns} x {board.rows} squares (not"
        " corners). Specify another with --board and --squares."
    )
    families = {each.markers for each in unseen if each.markers}
    if not families or families == {MARKER_FAMILY}:
        return wanted
    return (
        f"The board has {' and '.join(sorted(families))} markers, but only {MARKER_FAMILY}"
        " is supported. Print a board with --print-board, or use a checkerboard."
    )
