"""A sheet with one calibration board at true size, and a ruler to prove it."""

from collections.abc import Iterator

import numpy as np

from fieldcam.calibration.boards import SQUARE_CELLS, Board, BoardKind
from fieldcam.errors import InputError
from fieldcam.report.tag_sheets import (
    MARGIN_MM,
    RULER_HEIGHT_MM,
    Paper,
    PaperSheet,
    Rectangle,
    Text,
    find_black_runs,
    ruler_rectangles,
    ruler_texts,
)
from fieldcam.values import ImageU8

TEXT_MM = 3.0


def make_board_sheet(board: Board, paper: Paper) -> PaperSheet:
    """Center a board on a page, rotating it by 90 degrees if it only fits that way."""
    cells, cell_mm = _board_pattern(board)
    free_mm = paper.value[0] - 2 * MARGIN_MM, paper.value[1] - 2 * MARGIN_MM - RULER_HEIGHT_MM
    orientations = [
        oriented for oriented in (cells, np.rot90(cells)) if _fits(oriented, cell_mm, free_mm)
    ]
    if not orientations:
        raise InputError(
            f"A board of {board.columns} x {board.rows} squares of {board.square_mm:g} mm"
            f" does not fit on {paper.name.lower()}.",
            "Choose fewer or smaller squares.",
        )
    return PaperSheet(
        tuple([*_board_rectangles(orientations[0], cell_mm, paper), *ruler_rectangles()]),
        (_board_title(board), *ruler_texts()),
    )


def _board_pattern(board: Board) -> tuple[ImageU8, float]:
    """Return the board's pattern, top row first with 0 for black, and the cell side."""
    if board.kind is BoardKind.CHECKERBOARD:
        odd = np.add.outer(np.arange(board.rows), np.arange(board.columns)) % 2
        return (odd * 255).astype(np.uint8), board.square_mm
    size = board.columns * SQUARE_CELLS, board.rows * SQUARE_CELLS
    drawn = board.charuco.generateImage(size, marginSize=0, borderBits=1)
    return np.asarray(drawn, np.uint8), board.square_mm / SQUARE_CELLS


def _fits(cells: ImageU8, cell_mm: float, free_mm: tuple[float, float]) -> bool:
    rows, columns = cells.shape
    return bool(columns * cell_mm <= free_mm[0] and rows * cell_mm <= free_mm[1])


def _board_rectangles(cells: ImageU8, cell_mm: float, paper: Paper) -> Iterator[Rectangle]:
    rows, columns = cells.shape
    width_mm, height_mm = paper.value
    x0_mm = (width_mm - columns * cell_mm) / 2
    above_mm = (height_mm + RULER_HEIGHT_MM + rows * cell_mm) / 2
    for row, start, length in find_black_runs(cells):
        y_mm = above_mm - (row + 1) * cell_mm
        yield Rectangle(x0_mm + start * cell_mm, y_mm, length * cell_mm, cell_mm)


def _board_title(board: Board) -> Text:
    text = (
        f"{board.kind} {board.columns}x{board.rows}, squares {board.square_mm:g} mm. Print"
        " at 100%: this ruler must be 100 mm long."
    )
    return Text(MARGIN_MM, MARGIN_MM - 1.5, TEXT_MM, text)
