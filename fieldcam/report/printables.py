"""Printable PDF sheets of tags and calibration boards at true size, with a ruler.

Coordinates are in millimeters from the lower left corner of the paper. Tag cards are in rows,
starting at the upper left, with crosses as cut marks. The PDF writer supports only black rectangles
and Helvetica text.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import groupby, product

import numpy as np

from fieldcam.errors import InputError
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.boards import SQUARE_CELLS, Board, BoardKind
from fieldcam.vision.tags import CELLS, render_tag_cells

MARGIN_MM = 10.0
"""Printers cannot print to the paper's edge."""
QUIET_CELLS = 2
"""The white margin around a tag. The detector needs one cell."""
LABEL_MM = 4.0
CAPTION_MM = 3.5
"""The height of the line for a tag's block and tree."""
RULER_MM = 100
RULER_HEIGHT_MM = 18.0
LINE_MM = 0.15
ARM_MM = 1.5
"""The arm length of the cut marks."""
MIN_TAG_MM = 5.0
TEXT_MM = 3.0
POINTS_PER_MM = 72 / 25.4
_CATALOG, _PAGES, _FONT, _FIRST_PAGE = 1, 2, 3, 4


class Paper(Enum):
    """A paper size as width and height in mm."""

    A4 = (210.0, 297.0)
    LETTER = (215.9, 279.4)
    EITHER = (210.0, 279.4)
    """The part that A4 and Letter have in common."""


@dataclass(frozen=True, slots=True)
class Rectangle:
    """A black rectangle, positioned by its lower left corner."""

    x_mm: float
    y_mm: float
    width_mm: float
    height_mm: float


@dataclass(frozen=True, slots=True)
class Text:
    """A line of text, positioned by the start of its baseline."""

    x_mm: float
    y_mm: float
    height_mm: float
    """The font size."""
    text: str


@dataclass(frozen=True, slots=True)
class PaperSheet:
    """One page."""

    rectangles: tuple[Rectangle, ...]
    texts: tuple[Text, ...]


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
        """The width and height of a card: the tag, its quiet zone and the number below."""
        side = self.tag_size_mm + 2 * QUIET_CELLS * self.cell_mm
        return side, side + LABEL_MM + self.caption_mm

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


def make_tag_sheets(captions: Mapping[int, str], layout: SheetLayout) -> tuple[PaperSheet, ...]:
    """Lay out some tags, each with the caption below its number, on as many pages as needed."""
    if layout.tag_size_mm < MIN_TAG_MM or not layout.per_page:
        raise InputError(
            f"Tags of {layout.tag_size_mm:g} mm cannot be printed on"
            f" {layout.paper.name.lower()} paper.",
            f"Choose a size of at least {MIN_TAG_MM:g} mm that fits the paper's width.",
        )
    ids = list(captions)
    pages = (ids[step : step + layout.per_page] for step in range(0, len(ids), layout.per_page))
    return tuple(_make_tag_sheet(page, captions, layout) for page in pages)


def _make_tag_sheet(
    ids: Sequence[int], captions: Mapping[int, str], layout: SheetLayout
) -> PaperSheet:
    """Lay out one page of numbered tags with cut marks, a title and a ruler."""
    rectangles = [*_cut_marks(len(ids), layout), *ruler_rectangles()]
    texts = [_tag_title(ids, layout), *ruler_texts()]
    for index, tag_id in enumerate(ids):
        x_mm, y_mm = layout.corner_mm(index)
        if caption := captions[tag_id]:
            # Helvetica's letters are rarely wider on average than 0.62 times the font size.
            size_mm = min(TEXT_MM, (layout.card_mm[0] - 2 * ARM_MM) / (0.62 * len(caption)))
            texts.append(_center_digits(x_mm + layout.card_mm[0] / 2, y_mm + 1.8, size_mm, caption))
        y_mm += layout.caption_mm
        rectangles += _tag_rectangles(tag_id, x_mm, y_mm + LABEL_MM, layout.cell_mm)
        center_mm = x_mm + layout.card_mm[0] / 2
        texts.append(_center_digits(center_mm, y_mm + 1.5, LABEL_MM, str(tag_id)))
    return PaperSheet(tuple(rectangles), tuple(texts))


def _tag_rectangles(tag_id: int, x_mm: float, y_mm: float, cell_mm: float) -> Iterator[Rectangle]:
    """Yield the black rectangles that print an AprilTag upright at (x_mm, y_mm)."""
    for row, start, length in find_black_runs(render_tag_cells(tag_id)):
        yield Rectangle(
            x_mm + (QUIET_CELLS + start) * cell_mm,
            y_mm + (QUIET_CELLS + CELLS - 1 - row) * cell_mm,
            length * cell_mm,
            cell_mm,
        )


def find_black_runs(cells: ImageU8) -> Iterator[tuple[int, int, int]]:
    """Yield the row, start column and length of each black run in an (H, W) pattern."""
    for row, values in enumerate(cells):
        column = 0
        for light, run in groupby(bool(value) for value in values):
            length = len(list(run))
            if not light:
                yield row, column, length
            column += length


def _cut_marks(cards: int, layout: SheetLayout) -> Iterator[Rectangle]:
    columns, _ = layout.grid
    width, height = layout.card_mm
    corners = {
        (column + right, row + below)
        for row, column in (divmod(index, columns) for index in range(cards))
        for right, below in product((0, 1), (0, 1))
    }
    left_mm, bottom_mm = layout.corner_mm(0)
    for column, row in sorted(corners):
        x_mm, y_mm = left_mm + column * width, bottom_mm + (1 - row) * height
        yield Rectangle(x_mm - ARM_MM, y_mm - LINE_MM / 2, 2 * ARM_MM, LINE_MM)
        yield Rectangle(x_mm - LINE_MM / 2, y_mm - ARM_MM, LINE_MM, 2 * ARM_MM)


def ruler_rectangles() -> Iterator[Rectangle]:
    """Yield a ruler whose tick marks are centered on whole millimeters."""
    yield Rectangle(MARGIN_MM, MARGIN_MM + 5, RULER_MM, LINE_MM)
    for mm in range(RULER_MM + 1):
        height_mm = 5.0 if mm % 10 == 0 else 3.5 if mm % 5 == 0 else 2.0
        yield Rectangle(MARGIN_MM + mm - LINE_MM / 2, MARGIN_MM + 5, LINE_MM, height_mm)


def ruler_texts() -> Iterator[Text]:
    """Yield the numbers below the ruler."""
    for mm in range(0, RULER_MM + 1, 10):
        yield _center_digits(MARGIN_MM + mm, MARGIN_MM + 2, 2.5, str(mm))


def _tag_title(ids: Sequence[int], layout: SheetLayout) -> Text:
    """Return the page caption with the tag IDs, their size and the printing instruction."""
    text = (
        f"tag36h11 {ids[0]} to {ids[-1]}, black square {layout.tag_size_mm:g} mm. Print at"
        " 100%: this ruler must be 100 mm long."
    )
    return Text(MARGIN_MM, MARGIN_MM - 1.5, 3.0, text)


def _center_digits(x_mm: float, y_mm: float, height_mm: float, digits: str) -> Text:
    """Return a text item with `digits` centered horizontally on `x_mm`.

    All Helvetica digits are 0.556 times the font size wide.
    """
    return Text(x_mm - 0.278 * height_mm * len(digits), y_mm, height_mm, digits)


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
            f" does not fit on {paper.name.lower()} paper.",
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
    """Return whether a pattern with cells of `cell_mm` fits in the free (width, height)."""
    rows, columns = cells.shape
    return bool(columns * cell_mm <= free_mm[0] and rows * cell_mm <= free_mm[1])


def _board_rectangles(cells: ImageU8, cell_mm: float, paper: Paper) -> Iterator[Rectangle]:
    """Yield the black rectangles of a board pattern, centered on the page above the ruler."""
    rows, columns = cells.shape
    width_mm, height_mm = paper.value
    x0_mm = (width_mm - columns * cell_mm) / 2
    above_mm = (height_mm + RULER_HEIGHT_MM + rows * cell_mm) / 2
    for row, start, length in find_black_runs(cells):
        y_mm = above_mm - (row + 1) * cell_mm
        yield Rectangle(x0_mm + start * cell_mm, y_mm, length * cell_mm, cell_mm)


def _board_title(board: Board) -> Text:
    """Return the page caption with the board's type, size and the printing instruction."""
    text = (
        f"{board.kind} {board.columns}x{board.rows}, squares {board.square_mm:g} mm. Print"
        " at 100%: this ruler must be 100 mm long."
    )
    return Text(MARGIN_MM, MARGIN_MM - 1.5, TEXT_MM, text)


def encode_pdf(sheets: Sequence[PaperSheet], paper: Paper) -> bytes:
    """Encode sheets as a PDF file with one page each."""
    numbers = range(_FIRST_PAGE, _FIRST_PAGE + 2 * len(sheets), 2)
    kids = " ".join(f"{number} 0 R" for number in numbers)
    # Without PrintScaling some viewers shrink the page to the printer's margins.
    preferences = "<< /PrintScaling /None /Duplex /Simplex >>"
    bodies = [
        f"<< /Type /Catalog /Pages {_PAGES} 0 R /ViewerPreferences {preferences} >>",
        f"<< /Type /Pages /Kids [{kids}] /Count {len(sheets)} >>",
        "<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica /Encoding /WinAnsiEncoding >>",
    ]
    for number, sheet in zip(numbers, sheets, strict=True):
        content = "\n".join(_pdf_content(sheet))
        stream = f"<< /Length {len(content)} >>\nstream\n{content}\nendstream"
        bodies += [_pdf_page(number + 1, paper), stream]
    return _pdf_file(bodies)


def _pdf_page(content: int, paper: Paper) -> str:
    """Return the PDF page object whose content stream has the object number `content`."""
    width, height = (side * POINTS_PER_MM for side in paper.value)
    return (
        f"<< /Type /Page /Parent {_PAGES} 0 R /MediaBox [0 0 {width:.4f} {height:.4f}]"
        f" /Resources << /Font << /F {_FONT} 0 R >> >> /Contents {content} 0 R >>"
    )


def _pdf_content(sheet: PaperSheet) -> Iterator[str]:
    """Yield drawing commands in mm. One path for all rectangles avoids visible seams."""
    scale = f"{POINTS_PER_MM:.8f}"
    yield f"{scale} 0 0 {scale} 0 0 cm"
    yield from map(_pdf_rectangle, sheet.rectangles)
    yield "f"
    yield from map(_pdf_text, sheet.texts)


def _pdf_rectangle(box: Rectangle) -> str:
    return f"{box.x_mm:.4f} {box.y_mm:.4f} {box.width_mm:.4f} {box.height_mm:.4f} re"


def _pdf_text(line: Text) -> str:
    escaped = line.text.replace("\\", r"\\").replace("(", r"\(").replace(")", r"\)")
    codes = escaped.encode("cp1252", "replace")
    escaped = "".join(chr(code) if code < 128 else f"\\{code:03o}" for code in codes)
    position = f"{line.x_mm:.4f} {line.y_mm:.4f}"
    return f"BT /F {line.height_mm:g} Tf {position} Td ({escaped}) Tj ET"


def _pdf_file(bodies: Sequence[str]) -> bytes:
    """Assemble the objects, numbered from 1, and their cross-reference table."""
    written = b"%PDF-1.4\n%\xe2\xe3\xcf\xd3\n"
    entries = [b"0000000000 65535 f \n"]
    for number, body in enumerate(bodies, 1):
        entries.append(b"%010d 00000 n \n" % len(written))
        written += b"%d 0 obj\n%s\nendobj\n" % (number, body.encode("ascii"))
    trailer = b"trailer\n<< /Size %d /Root %d 0 R >>\n" % (len(entries), _CATALOG)
    table = b"xref\n0 %d\n%s" % (len(entries), b"".join(entries))
    return written + table + trailer + b"startxref\n%d\n%%%%EOF\n" % len(written)
