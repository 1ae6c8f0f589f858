"""The strip on the screens: what each fruitlet's card shows and says.

`dataset.best_views` chooses the views, and `report.strip` draws the cards.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from math import ceil

from fieldcam.dataset.best_views import Comparison, FruitletPair, FruitletView, FruitletVisit
from fieldcam.dataset.decoder import load_raw_image, load_rectified_region
from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import Rect, Size
from fieldcam.report.growth_warnings import format_day
from fieldcam.report.photos import Ring
from fieldcam.report.strip import Card, Palette, Tile, draw_strip
from fieldcam.tui.appearance import FILLS, Tone
from fieldcam.tui.text.walk import format_remark
from fieldcam.tui.widgets.sketch import PhotoSketch
from fieldcam.types import Ellipse, ImageU8, Region, SavedCapture, SizeSource
from fieldcam.types.images import brighten

FIELD_MARGIN = 1.7
"""A tile's side relative to the largest fruitlet, which leaves room for its calyx and stalk."""
MIN_FIELD_MM = 16.0
CACHED_CLOSE_UPS = 48
"""Enough for two clusters, so that selecting a fruitlet reads no file."""


@dataclass(frozen=True, slots=True, eq=False)
class StripSketch:
    """A cluster's fruitlets, each beside itself on the visit before."""

    comparison: Comparison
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
        return " → ".join(format_day(each) for each in days if each is not None)

    @property
    def units(self) -> str:
        """The units of the captions."""
        return "mm" if self.comparison.day_before is None else "mm, mm/day"

    def render(
        self, size: Size, line_px: int, colors: Mapping[str, str]
    ) -> tuple[ImageU8, dict[int, Rect]]:
        """Read the photos, and return what `draw_strip` does, in a theme's colors."""
        tiles = load_tiles(self.comparison)
        cards = [self._build_card(pair, tiles, colors) for pair in self.comparison.pairs]
        palette = Palette(
            colors["background"], colors["panel"], colors["foreground"], colors["primary"]
        )
        return draw_strip(cards, _compute_field_mm(self.comparison), size, line_px, palette)

    def _build_card(
        self, pair: FruitletPair, tiles: Mapping[FruitletVisit, Tile], colors: Mapping[str, str]
    ) -> Card:
        row = pair.now.row
        shown = [tiles[pair.now]]
        if self.comparison.day_before is not None:
            shown.insert(0, Tile() if pair.before is None else tiles[pair.before])
        sizes = _format_sizes(pair)
        remark = format_remark(row, self.comparison.listed)
        if row.is_uncertain or row.may_be or not row.is_settled:
            tone = Tone.ASK
            color = "warning"
        elif row.diameter_mm is None:
            tone = Tone.PLAIN
            color = "secondary"
        else:
            tone = Tone.GOOD
            color = "primary"
        if row.rate_mm_per_day is not None:
            remark = f"{row.rate_mm_per_day:+.2f}"
        is_chosen = row.number == self.chosen
        return Card(row.number, FILLS[tone], tuple(shown), sizes, remark, colors[color], is_chosen)


def load_tiles(comparison: Comparison) -> dict[FruitletVisit, Tile]:
    """Cut each fruitlet out of its photos. This is slow the first time, and then cached.

    A tile whose photo cannot be read says so, and shows only the size.
    """
    field_mm = _compute_field_mm(comparison)
    # Only the last few photos stay decoded, so the close-ups of each are cut together.
    visits = sorted(comparison.visits, key=lambda each: each.view.photo.id if each.view else "")
    return {each: _build_tile(each, comparison, field_mm) for each in visits}


def _build_tile(visit: FruitletVisit, comparison: Comparison, field_mm: float) -> Tile:
    row = visit.row
    view = visit.view
    is_today = visit.day == comparison.day
    tone = Tone.GOOD if is_today else Tone.BUSY
    notes = []
    if not is_today and visit.day != comparison.day_before:
        notes.append(format_day(visit.day))
    if row.source is SizeSource.CALIPERS:
        notes.append("hand")
    tile = Tile()
    if row.diameter_mm is not None:
        circle = Ellipse((0.0, 0.0), row.diameter_mm, row.diameter_mm, 0.0)
        tile = Tile(ring=Ring(circle, "", FILLS[tone]))
    if view is not None:
        is_unsized = row.diameter_mm is None
        color = FILLS[Tone.ASK if is_unsized else tone]
        try:
            image, outline = _load_close_up(view, field_mm)
            tile = Tile(image, Ring(outline, "", color, is_dashed=is_unsized), view.px_per_mm)
        except FileNotFoundError:
            notes.append("file missing")
        except (OSError, ImageReadError):
            notes.append("unreadable")
    if not row.refs and row.diameter_mm is None:
        notes.append(format_remark(row, comparison.listed))
    return replace(tile, note=", ".join(notes))


def _format_sizes(pair: FruitletPair) -> str:
    before_mm = None if pair.before is None else pair.before.row.diameter_mm
    now_mm = pair.now.row.diameter_mm
    if now_mm is None:
        return "" if before_mm is None else f"was {before_mm:.1f}"
    return f"{now_mm:.1f}" if before_mm is None else f"{before_mm:.1f} > {now_mm:.1f}"


def _compute_field_mm(comparison: Comparison) -> float:
    """Return the side of all tiles, which the longest fruitlet of either visit decides."""
    lengths_mm = [each.row.diameter_mm for each in comparison.visits if each.row.diameter_mm]
    for each in comparison.visits:
        # An outline without a size may be that of a whole leaf, and would shrink all the others.
        if each.view is not None and each.row.diameter_mm is not None:
            lengths_mm.append(each.view.outline.major_px / each.view.px_per_mm)
    return max(MIN_FIELD_MM, FIELD_MARGIN * max(lengths_mm, default=0.0))


def _load_close_up(view: FruitletView, field_mm: float) -> tuple[ImageU8, Ellipse]:
    """Return the (h, w, 3) square around a fruitlet, and its outline in that square's pixels."""
    x, y = view.outline.center_px
    reach_px = ceil(field_mm * view.px_per_mm / 2) + 2
    x0, y0 = round(x) - reach_px, round(y) - reach_px
    region = Region(x0, y0, x0 + 2 * reach_px + 1, y0 + 2 * reach_px + 1)
    return _load_region(view.photo.files, region), replace(view.outline, center_px=(x - x0, y - y0))


@lru_cache(CACHED_CLOSE_UPS)
def _load_region(files: SavedCapture, region: Region) -> ImageU8:
    return brighten(load_rectified_region(files, region), load_raw_image(files))
