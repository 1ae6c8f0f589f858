"""A cluster's strip as something that a picture on the screen can draw."""

from collections.abc import Mapping
from dataclasses import dataclass
from math import ceil

import numpy as np
from PIL import Image

from fieldcam._util.text import format_day
from fieldcam.report.canvas import INK, Canvas, Color, Rect, Size
from fieldcam.report.strip import GOOD_FILL
from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.season.queries.strips import draw_close_up, draw_comparison
from fieldcam.types import ImageU8
from fieldcam.ui.views.sketch import PhotoSketch

GAP_PX = 2
SHARP_PX = 128
"""A coarse tile is reduced from this size, so that its ring does not hide the fruit."""


@dataclass(frozen=True, slots=True)
class Label:
    """A text over a picture, with the pixel of its top left corner."""

    text: str
    x: int
    y: int
    fill: Color


@dataclass(frozen=True, slots=True, eq=False)
class StripSketch:
    """A cluster's fruitlets, each beside itself on the visit before."""

    comparison: VisitComparison
    fallback: PhotoSketch | None = None
    """The photo whose diagram is shown if the connection turns out too slow for pixels."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return self.comparison

    @property
    def title(self) -> str:
        """The days of the left and the right close-ups."""
        days = self.comparison.day_before, self.comparison.day
        return " → ".join(format_day(day) for day in days if day is not None)

    @property
    def units(self) -> str:
        """The units of the captions."""
        return "mm" if self.comparison.day_before is None else "mm, mm/day"

    def render(
        self, size: Size, line_px: int, colors: Mapping[str, str]
    ) -> tuple[ImageU8, dict[int, Rect]]:
        """Read the photos, and return what `draw_strip` does, in a theme's colors."""
        return draw_comparison(self.comparison, size, line_px, colors)

    def render_coarse(self, size: Size) -> tuple[ImageU8, dict[int, Rect], list[Label]]:
        """Return what `render` does for very few pixels, with numbers in place of the captions."""
        pairs = self.comparison.pairs
        tiles = 1 if self.comparison.day_before is None else 2
        sides_px = {}
        for columns in range(1, len(pairs) + 1):
            rows = ceil(len(pairs) / columns)
            sides_px[columns] = min((size[0] // columns - GAP_PX) // tiles, size[1] // rows)
        columns = max(sides_px, key=sides_px.__getitem__)
        side_px = max(sides_px[columns], 1)
        canvas = Canvas.blank(size, INK)
        cards = {}
        labels = []
        for index, pair in enumerate(pairs):
            row, column = divmod(index, columns)
            x = column * (tiles * side_px + GAP_PX)
            y = row * side_px
            for offset, visit in enumerate((pair.before, pair.now)[-tiles:]):
                sharp = Image.fromarray(draw_close_up(self.comparison, visit, SHARP_PX))
                tile = np.asarray(sharp.resize((side_px, side_px)))
                canvas.paste(tile, (x + offset * side_px, y))
            cards[pair.now.row.number] = Rect(x, y, x + tiles * side_px, y + side_px)
            labels.append(Label(str(pair.now.row.number), x, y, GOOD_FILL))
        return canvas.to_array(), cards, labels
