"""Calibration accuracy on rendered boards (`make run-benchmark SCRIPT=sweep_calibrations`).

Rigs are sampled from the range of the published calibrations and rendered at full size under
several conditions. The exit status is 1 if a goal is missed.
"""

import sys
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from itertools import product
from statistics import median

import numpy as np
from support.calibration_boards import (
    Pose,
    PrintedBoard,
    Rig,
    photograph,
    printed_charuco,
    printed_checkerboard,
    random_poses,
    random_rig,
)

from fieldcam.calibration.boards import Board, BoardKind
from fieldcam.calibration.procedure import BoardPair, calibrate, detect_boards

GOAL_FOCAL, GOAL_BASELINE_MM = 0.002, 0.1
COLUMNS, ROWS, SQUARE_MM = 9, 6, 20.0
HEADS, VIEWS = 4, 20
TABLE_HEAD = (
    "| rendered boards | f off | baseline off | rows apart | views used |",
    "| --- | --- | --- | --- | --- |",
)
PRINTED = {BoardKind.CHECKERBOARD: printed_checkerboard, BoardKind.CHARUCO: printed_charuco}


@dataclass(frozen=True, slots=True)
class Condition:
    """The imaging conditions."""

    name: str
    kind: BoardKind
    blur_px: float = 0.8
    noise: float = 2.0
    spoiled: int = 0
    """The number of views in which the board moved between the left and right exposures."""


CONDITIONS = (
    Condition("checkerboard", BoardKind.CHECKERBOARD),
    Condition("ChArUco", BoardKind.CHARUCO),
    Condition("checkerboard, soft and noisy", BoardKind.CHECKERBOARD, 1.6, 8.0),
    Condition("ChArUco, soft and noisy", BoardKind.CHARUCO, 1.6, 8.0),
    Condition("checkerboard, 4 of 20 spoiled", BoardKind.CHECKERBOARD, spoiled=4),
)


@dataclass(frozen=True, slots=True)
class Outcome:
    """The errors of one calibration."""

    focal: float
    """The relative focal length error of the worse camera."""
    baseline_mm: float
    rows_px: float
    used: int
    wrongly_used: int


def outcome(condition: Condition, seed: int) -> Outcome:
    """Calibrate one random rig."""
    rng = np.random.default_rng(seed)
    rig, printed = random_rig(rng), PRINTED[condition.kind](COLUMNS, ROWS, SQUARE_MM)
    board = Board(condition.kind, COLUMNS, ROWS, SQUARE_MM)
    result = calibrate(board, detect_boards(board, _pairs(rng, rig, printed, condition)))
    sides = (rig.left, result.camera.left), (rig.right, result.camera.right)
    used = [each.fit.view.name for each in result.kept]
    return Outcome(
        max(abs(found.camera_matrix[0, 0] / true.fx - 1) for true, found in sides),
        abs(result.camera.baseline_mm - rig.baseline_mm),
        result.rows_px,
        len(used),
        sum(name.startswith("spoiled") for name in used),
    )


def _pairs(
    rng: np.random.Generator, head: Rig, printed: PrintedBoard, condition: Condition
) -> Iterator[BoardPair]:
    whole = condition.kind is BoardKind.CHECKERBOARD
    for i, pose in enumerate(random_poses(rng, head, printed, VIEWS, whole)):
        spoiled = i < condition.spoiled
        moved = Pose(pose.rotation, pose.place_mm + rng.normal(0, 4, 3)) if spoiled else None
        left, right = photograph(
            head, printed, pose, rng, right=moved, blur_px=condition.blur_px, noise=condition.noise
        )
        yield BoardPair(f"{'spoiled' if spoiled else 'view'} {i}", left, right)


def main() -> int:
    """Print one row of a table for each condition."""
    cases = list(product(CONDITIONS, range(HEADS)))
    with ProcessPoolExecutor(2) as pool:
        outcomes = list(pool.map(outcome, *zip(*cases, strict=True)))
    rows = [_row(c, outcomes[i * HEADS : (i + 1) * HEADS]) for i, c in enumerate(CONDITIONS)]
    met = all(
        each.focal <= GOAL_FOCAL and each.baseline_mm <= GOAL_BASELINE_MM for each in outcomes
    )
    goals = f"Goals (0.2 %, 0.1 mm) {'met' if met else 'MISSED'}; medians, worst of {HEADS} heads."
    sys.stdout.write("\n".join([*TABLE_HEAD, *rows, goals, ""]))
    return 0 if met else 1


def _row(condition: Condition, outcomes: list[Outcome]) -> str:
    focal = [100 * each.focal for each in outcomes]
    baseline = [each.baseline_mm for each in outcomes]
    used = " to ".join(
        map(str, sorted({min(o.used for o in outcomes), max(o.used for o in outcomes)}))
    )
    wrongly = sum(each.wrongly_used for each in outcomes)
    return (
        f"| {condition.name} | {median(focal):.3f}, {max(focal):.3f} %"
        f" | {median(baseline):.3f}, {max(baseline):.3f} mm"
        f" | {median(o.rows_px for o in outcomes):.3f} px"
        f" | {used} of {VIEWS}{f', {wrongly} spoiled ones' if condition.spoiled else ''} |"
    )


if __name__ == "__main__":
    sys.exit(main())
