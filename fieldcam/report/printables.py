"""Printable PDF sheets of tags and calibration boards at true size, with a ruler.

Coordinates are in millimeters from the lower left corner of the paper. Tag cards are in rows,
starting at the upper left, with crosses as cut marks.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from functools import cache
from io import BytesIO
from itertools import groupby, product
from pathlib import Path

import numpy as np
from reportlab.lib.units import mm
from reportlab.pdfbase.pdfmetrics import registerFont
from reportlab.pdfbase.ttfonts import TTFont
from reportlab.pdfgen.canvas import FILL_NON_ZERO, Canvas

from fieldcam.errors import InputError
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.boards import SQUARE_CELLS, Board, BoardKind
from fieldcam.vision.tags import CELLS, render_tag_cells

MARGIN_MM = 10.0
"""Printers cannot print to the paper's edge."""
QUIET_CELLS = 2
"""The white margin around a tag. The detector needs one cell."""
LABEL_MM = 4.0
TAB_MM, HOLE_MM = 8.0, 4.0
"""The height of the strip above the white margin, and the width of its hole for the tie."""
CAPTION_MM = 3.5
"""The height of the line for a tag's block and tree."""
RULER_MM = 100
RULER_HEIGHT_MM = 18.0
LINE_MM = 0.15
ARM_MM = 1.5
"""The arm length of the cut marks."""
MIN_TAG_MM = 5.0
TEXT_MM = 3.0
FONT = "Helvetica"


class Paper(Enum):
    """A paper size as width and height in mm."""

    A4 = (210.0, 297.0)
    LETTER = (215.9, 279.4)
    EITHER = (210.0, 279.4)
    """The part that A4 and Letter have in common."""


@dataclass(frozen=True, slots=True)
class SheetLayout:
    """The arrangement of tag cards of one size on a page."""

    paper: Paper
    tag_size_mm: float
    caption_mm: float = 0.0

    @property
    def cell_mm(self) -> float:
        """The side of one tag cell."""
        return self.tag_size_mm / CELLS

    @property
    def card_mm(self) -> tuple[float, float]:
        """The width and height of a card: the tab, the tag, its quiet zone and its number."""
        side = self.tag_size_mm + 2 * QUIET_CELLS * self.cell_mm
        return side, TAB_MM + side + LABEL_MM + self.caption_mm

    @property
    def grid(self) -> tuple[int, int]:
        """The numbers of card columns and rows."""
        width, height = (side - 2 * MARGIN_MM for side in self.paper.value)
        card_width, card_height = self.card_mm
        return int(width // card_width), int((height - RULER_HEIGHT_MM) // card_height)

    @property
    def per_page(self) -> int:
        """The number of tags per page."""
        columns, rows = self.grid
        return columns * rows

    def corner_mm(self, index: int) -> tuple[float, float]:
        """Return the lower left corner of the card at an index on the page."""
        row, column = divmod(index, self.grid[0])
        width, height = self.card_mm
        return MARGIN_MM + column * width, self.paper.value[1] - MARGIN_MM - (row + 1) * height


def make_tag_sheets(captions: Mapping[int, str], layout: SheetLayout) -> bytes:
    """Return a PDF of some tags, each with the caption below its number."""
    if layout.tag_size_mm < MIN_TAG_MM or not layout.per_page:
        raise InputError(
            f"Tags of {layout.tag_size_mm:g} mm cannot be printed on"
            f" {layout.paper.name.lower()} paper.",
            f"Choose a size of at least {MIN_TAG_MM:g} mm that fits the paper's width.",
        )
    canvas = _create_canvas(layout.paper)
    ids = list(captions)
    for first in range(0, len(ids), layout.per_page):
        page = ids[first : first + layout.per_page]
        title = f"tag36h11 {page[0]} to {page[-1]}, black square {layout.tag_size_mm:g} mm"
        _begin_page(canvas, title)
        for index, tag_id in enumerate(page):
            _draw_card(canvas, layout, index, tag_id, captions[tag_id])
        canvas.showPage()
    return bytes(canvas.getpdfdata())


def _create_canvas(paper: Paper) -> Canvas:
    width_mm, height_mm = paper.value
    canvas = Canvas(BytesIO(), (width_mm * mm, height_mm * mm), invariant=True, pdfVersion=(1, 4))
    canvas.setTitle("fieldcam")
    # Some viewers would shrink the page to the printer's margins.
    canvas.setViewerPreference("PrintScaling", "None")
    canvas.setViewerPreference("Duplex", "Simplex")
    return canvas


def _begin_page(canvas: Canvas, title: str) -> None:
    """Switch to millimeters, and draw the ruler and the title."""
    canvas.scale(mm, mm)
    canvas.setLineWidth(LINE_MM)
    canvas.setFont(FONT, 2.5)
    base_mm = MARGIN_MM + 5
    canvas.line(MARGIN_MM, base_mm, MARGIN_MM + RULER_MM, base_mm)
    for tick in range(RULER_MM + 1):
        height_mm = 5.0 if tick % 10 == 0 else 3.5 if tick % 5 == 0 else 2.0
        canvas.line(MARGIN_MM + tick, base_mm, MARGIN_MM + tick, base_mm + height_mm)
        if tick % 10 == 0:
            canvas.drawCentredString(MARGIN_MM + tick, MARGIN_MM + 2, str(tick))
    canvas.setFont(FONT, TEXT_MM)
    text = f"{title}. Print at 100%: this ruler must be {RULER_MM} mm long."
    canvas.drawString(MARGIN_MM, MARGIN_MM - 1.5, text)


def _draw_card(canvas: Canvas, layout: SheetLayout, index: int, tag_id: int, caption: str) -> None:
    """Draw the card at an index on the page: its cut marks, its hole, its tag and its text."""
    x_mm, y_mm = layout.corner_mm(index)
    width_mm, height_mm = layout.card_mm
    for x, y in product((x_mm, x_mm + width_mm), (y_mm, y_mm + height_mm)):
        canvas.line(x - ARM_MM, y, x + ARM_MM, y)
        canvas.line(x, y - ARM_MM, x, y + ARM_MM)
    quiet_mm = QUIET_CELLS * layout.cell_mm
    top_left_mm = x_mm + quiet_mm, y_mm + height_mm - TAB_MM - quiet_mm
    _draw_cells(canvas, render_tag_cells(tag_id), top_left_mm, layout.cell_mm)
    center_mm = x_mm + width_mm / 2
    canvas.circle(center_mm, y_mm + height_mm - TAB_MM / 2, HOLE_MM / 2)
    canvas.setFont(FONT, LABEL_MM)
    canvas.drawCentredString(center_mm, y_mm + layout.caption_mm + 1.5, str(tag_id))
    if caption:
        font = _load_caption_font()
        caption = "".join(k if can_print(k) else "?" for k in caption)
        fitting_mm = (width_mm - 2 * ARM_MM) / font.stringWidth(caption, 1)
        canvas.setFont(font.fontName, min(TEXT_MM, fitting_mm))
        canvas.drawCentredString(center_mm, y_mm + 1.8, caption)


def can_print(caption: str) -> bool:
    """Return whether the font has all of a caption's letters."""
    return all(ord(letter) in _load_caption_font().face.charToGlyph for letter in caption)


@cache
def _load_caption_font() -> TTFont:
    """Register Matplotlib's font, because PDF's own ones have only Western European letters."""
    from matplotlib import get_data_path

    font = TTFont("DejaVuSans", Path(get_data_path(), "fonts/ttf/DejaVuSans.ttf"))
    registerFont(font)
    return font


def _draw_cells(
    canvas: Canvas, cells: ImageU8, top_left_mm: tuple[float, float], cell_mm: float
) -> None:
    """Fill the zeros of an (H, W) pattern. One path for all of them avoids visible seams."""
    left_mm, top_mm = top_left_mm
    path = canvas.beginPath()
    for row, values in enumerate(cells, start=1):
        x_mm = left_mm
        for is_light, run in groupby(values, bool):
            width_mm = len(list(run)) * cell_mm
            if not is_light:
                path.rect(x_mm, top_mm - row * cell_mm, width_mm, cell_mm)
            x_mm += width_mm
    canvas.drawPath(path, stroke=0, fill=1, fillMode=FILL_NON_ZERO)


def make_board_sheet(board: Board, paper: Paper) -> bytes:
    """Return a PDF of a centered board, rotated by 90 degrees if it only fits that way."""
    cells, cell_mm = _board_pattern(board)
    width_mm, height_mm = paper.value
    free_mm = width_mm - 2 * MARGIN_MM, height_mm - 2 * MARGIN_MM - RULER_HEIGHT_MM
    if not _fits(cells, cell_mm, free_mm):
        cells = np.rot90(cells)
    if not _fits(cells, cell_mm, free_mm):
        raise InputError(
            f"A board of {board.columns} x {board.rows} squares of {board.square_mm:g} mm"
            f" does not fit on {paper.name.lower()} paper.",
            "Choose fewer or smaller squares.",
        )
    canvas = _create_canvas(paper)
    title = f"{board.kind} {board.columns}x{board.rows}, squares {board.square_mm:g} mm"
    _begin_page(canvas, title)
    rows, columns = cells.shape
    left_mm = (width_mm - columns * cell_mm) / 2
    top_mm = (height_mm + RULER_HEIGHT_MM + rows * cell_mm) / 2
    _draw_cells(canvas, cells, (left_mm, top_mm), cell_mm)
    return bytes(canvas.getpdfdata())


def _board_pattern(board: Board) -> tuple[ImageU8, float]:
    """Return the board's pattern, top row first with 0 for black, and the cell side."""
    if board.kind is BoardKind.CHECKERBOARD:
        odd = np.add.outer(np.arange(board.rows), np.arange(board.columns)) % 2
        return (odd * 255).astype(np.uint8), board.square_mm
    size = board.columns * SQUARE_CELLS, board.rows * SQUARE_CELLS
    drawn = board.charuco.generateImage(size, marginSize=0, borderBits=1)
    return np.asarray(drawn, np.uint8), board.square_mm / SQUARE_CELLS


def _fits(cells: ImageU8, cell_mm: float, free_mm: tuple[float, float]) -> bool:
    """Return whether a pattern with cells of `cell_mm` fits in the free (width, height)."""
    rows, columns = cells.shape
    return bool(columns * cell_mm <= free_mm[0] and rows * cell_mm <= free_mm[1])
