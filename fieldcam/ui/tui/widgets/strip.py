"""A cluster's strip as something that a picture on the screen can draw."""

from collections.abc import Mapping
from dataclasses import dataclass

from fieldcam.report.canvas import Rect, Size
from fieldcam.report.growth_warnings import format_day
from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.season.queries.strips import draw_comparison
from fieldcam.types import ImageU8
from fieldcam.ui.tui.widgets.sketch import PhotoSketch


@dataclass(frozen=True, slots=True, eq=False)
class StripSketch:
    """A cluster's fruitlets, each beside itself on the visit before."""

    comparison: VisitComparison
    chosen: int | None = None
    """The number of the fruitlet to frame."""
    fallback: PhotoSketch | None = None
    """The photo whose diagram is shown if the connection turns out too slow for pixels."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return self.comparison, self.chosen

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
        return draw_comparison(self.comparison, size, line_px, colors, self.chosen)
