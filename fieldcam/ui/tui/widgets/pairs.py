"""A check's close-ups as one picture, with as many pairs as stay large enough to compare."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import INK, Canvas, Rect, Size, measure_pill_px
from fieldcam.report.photos import CHOSEN
from fieldcam.types import ImageU8
from fieldcam.ui.terminal.mosaic import stretch_contrast
from fieldcam.ui.tui.widgets.strip import Label
from fieldcam.ui.views.check.view import Pair
from fieldcam.ui.views.sketch import PhotoSketch, draw_sketch

MIN_TILE_CELLS = 36, 13
"""The columns and rows of a close-up among several. In a smaller one, the calyx is lost."""
MAX_ASPECT = 1.5
"""The greatest ratio of a close-up's width to its height."""
PAIR_GAP_CELLS = 3, 1
OTHER_FILL = "#8b9099"
"""The fill of the captions of the pairs that the question is not about."""


@dataclass(frozen=True, slots=True, eq=False)
class PairSheet:
    """The page of close-ups that has one chosen pair."""

    pairs: tuple[Pair, ...]
    chosen: int | None
    """The number of the fruitlet that the question is about."""
    fallback: PhotoSketch
    """The photo whose diagram is shown in a terminal without color."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sheet must be redrawn."""
        sides = (side for pair in self.pairs for side in pair.sides)
        keys = [(side.caption, side.sketch and side.sketch.key) for side in sides]
        return self.chosen, [pair.number for pair in self.pairs], keys

    def render(
        self, size: Size, line_px: int, colors: Mapping[str, str]
    ) -> tuple[ImageU8, dict[int, Rect]]:
        """Return the (h, w, 3) picture with its rings and captions, and each pair's area."""
        canvas = Canvas.blank(size, colors["background"])
        cards, labels = self._draw(
            canvas, line_px / 2, lambda sketch, tile: draw_sketch(sketch, tile, line_px)[0]
        )
        for label in labels:
            half_px = measure_pill_px(label.text, line_px) / 2
            center = label.x + half_px + 2, label.y + line_px / 2 + 2
            canvas.draw_pill(center, label.text, label.fill, line_px)
        return canvas.to_array(), cards

    def render_coarse(self, size: Size) -> tuple[ImageU8, dict[int, Rect], list[Label]]:
        """Return the picture at two pixels per cell, where a ring would hide the fruit's edge."""
        canvas = Canvas.blank(size, INK)
        cards, labels = self._draw(
            canvas, 1, lambda sketch, tile: stretch_contrast(sketch.render(tile)[0])
        )
        return canvas.to_array(), cards, labels

    def _draw(
        self, canvas: Canvas, column_px: float, render: Callable[[PhotoSketch, Size], ImageU8]
    ) -> tuple[dict[int, Rect], list[Label]]:
        """Paste the photos, and return the pairs' areas and captions. A row is two columns high."""
        cells = int(canvas.size[0] / column_px), int(canvas.size[1] / column_px / 2)
        corners, (columns, rows) = _lay_out(len(self.pairs), cells)
        width_px, height_px = round(columns * column_px), round(2 * rows * column_px)
        index = [pair.number for pair in self.pairs].index(self.chosen or self.pairs[0].number)
        page = self.pairs[index - index % len(corners) :]
        cards = {}
        labels = []
        for pair, (column, row) in zip(page, corners, strict=False):
            x0, y0 = round(column * column_px), round(2 * row * column_px)
            step_px = width_px + round(column_px)
            cards[pair.number] = Rect(x0, y0, x0 + step_px + width_px, y0 + height_px)
            fill = CHOSEN if pair.number == self.chosen else OTHER_FILL
            for x, side in zip((x0, x0 + step_px)[-len(pair.sides) :], pair.sides, strict=True):
                problem = "no photo"
                try:
                    if side.sketch is not None:
                        canvas.paste(render(side.sketch, (width_px, height_px)), (x, y0))
                        problem = ""
                except OSError, ImageReadError:
                    problem = "unreadable"
                text = ", ".join(filter(None, (f"#{pair.number}", side.caption, problem)))
                labels.append(Label(text, x, y0, fill))
        return cards, labels


def _lay_out(pairs: int, cells: Size) -> tuple[list[Size], Size]:
    """Return the first cell of each pair on a page, and the columns and rows of one close-up."""
    gap_x, gap_y = PAIR_GAP_CELLS
    least_columns, least_rows = MIN_TILE_CELLS
    across = min(max((cells[0] + gap_x) // (2 * least_columns + 1 + gap_x), 1), pairs)
    down = min(max((cells[1] + gap_y) // (least_rows + gap_y), 1), -(-pairs // across))
    rows = max((cells[1] + gap_y) // down - gap_y, 1)
    columns = min(((cells[0] + gap_x) // across - gap_x - 1) // 2, int(2 * MAX_ASPECT * rows))
    step_x = 2 * columns + 1 + gap_x
    left = (cells[0] + gap_x - across * step_x) // 2
    corners = [(left + x * step_x, y * (rows + gap_y)) for y in range(down) for x in range(across)]
    return corners, (max(columns, 1), rows)
