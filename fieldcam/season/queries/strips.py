"""A cluster's strip: a picture with a card of close-ups and sizes for each fruitlet.

`best_views.py` chooses the views, and `report.strip` draws the cards.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from datetime import date
from functools import lru_cache
from math import ceil

from fieldcam._util.text import format_day
from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import Rect, Size, encode_jpeg
from fieldcam.report.photos import Ring
from fieldcam.report.strip import (
    ASK_FILL,
    EARLIER_FILL,
    GOOD_FILL,
    NOTE_FILL,
    Card,
    Palette,
    Tile,
    draw_strip,
    draw_tile,
)
from fieldcam.season.queries.best_views import (
    FruitletPair,
    FruitletView,
    FruitletVisit,
    VisitComparison,
    load_comparison,
)
from fieldcam.season.queries.decoder import load_raw_image, load_rectified_region
from fieldcam.storage.journal.lists import ClusterLists
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Ellipse, ImageU8, Presence, Region, SavedCapture
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.types.images import brighten

FIELD_MARGIN = 1.7
"""A tile's side relative to the largest fruitlet, which leaves room for its calyx and stalk."""
MIN_FIELD_MM = 16.0
CACHED_CLOSE_UPS = 48
"""Enough for two clusters, so that selecting a fruitlet reads no file."""
PRESENCE_LABELS = {
    Presence.SEEN: "no size",
    Presence.FALLEN: "fallen",
    Presence.NOT_SEEN: "not seen",
}
PAPER_COLORS = {
    "background": "#ffffff",
    "panel": "#e4e4e7",
    "foreground": "#18181b",
    "primary": "#166534",
    "secondary": "#52525b",
    "warning": "#92400e",
}
PAPER_CARD_PX, PAPER_LINE_PX, PAPER_COLUMNS = (300, 190), 22, 3


def draw_comparison(
    comparison: VisitComparison, size: Size, line_px: int, colors: Mapping[str, str]
) -> tuple[ImageU8, dict[int, Rect]]:
    """Draw a cluster's strip, and return the RGB image and each fruitlet's rectangle in it.

    `colors` has the keys of `PAPER_COLORS`.
    """
    tiles = load_tiles(comparison)
    cards = [_build_card(pair, comparison, tiles, colors) for pair in comparison.pairs]
    return draw_strip(cards, _compute_field_mm(comparison), size, line_px, _to_palette(colors))


def draw_close_up(
    comparison: VisitComparison, visit: FruitletVisit | None, side_px: int
) -> ImageU8:
    """Draw one tile of a strip as (side_px, side_px, 3) uint8 RGB. It is blank without a visit."""
    field_mm = _compute_field_mm(comparison)
    tile = Tile() if visit is None else _build_tile(visit, comparison, field_mm)
    return draw_tile(tile, field_mm, side_px, side_px // 4, _to_palette(PAPER_COLORS))


def _to_palette(colors: Mapping[str, str]) -> Palette:
    return Palette(colors["background"], colors["panel"], colors["foreground"])


def iter_strips(
    season: StoredSeason, clusters: Mapping[int, ClusterLists], until: date
) -> Iterator[tuple[int, bytes]]:
    """Yield each cluster's tag and a JPEG of the strip of its last scan with photos up to a day."""
    for tag_id, lists in clusters.items():
        days = [
            day
            for day, fruitlet_list in lists.by_day.items()
            if day <= until and fruitlet_list.used
        ]
        if not days:
            continue
        comparison = load_comparison(season, tag_id, max(days), lists.by_day[max(days)])
        if not comparison.pairs:
            continue
        width_px, height_px = PAPER_CARD_PX
        size = PAPER_COLUMNS * width_px, ceil(len(comparison.pairs) / PAPER_COLUMNS) * height_px
        picture, _ = draw_comparison(comparison, size, PAPER_LINE_PX, PAPER_COLORS)
        yield tag_id, encode_jpeg(picture)


def format_remark(row: ListedFruitlet, fruitlet_list: FruitletList) -> str:
    """Say in a word or two why a row of a list has no growth rate, or return ""."""
    if row.diameter_mm is not None:
        if row.is_uncertain:
            return "match?"
        return "new" if row.before is None and fruitlet_list.count_before is not None else ""
    if not row.is_settled and row.found_as is not None:
        return f"may be {row.found_as}"
    return str(row.answer or PRESENCE_LABELS[row.presence])


def _build_card(
    pair: FruitletPair,
    comparison: VisitComparison,
    tiles: Mapping[FruitletVisit, Tile],
    colors: Mapping[str, str],
) -> Card:
    row = pair.now.row
    shown = [tiles[pair.now]]
    if comparison.day_before is not None:
        shown.insert(0, Tile() if pair.before is None else tiles[pair.before])
    sizes = _format_sizes(pair)
    remark = format_remark(row, comparison.listed)
    if row.is_uncertain or not row.is_settled:
        fill = ASK_FILL
        color = "warning"
    elif row.diameter_mm is None:
        fill = NOTE_FILL
        color = "secondary"
    else:
        fill = GOOD_FILL
        color = "primary"
    if row.rate_mm_per_day is not None:
        remark = f"{row.rate_mm_per_day:+.2f}"
    return Card(row.number, fill, tuple(shown), sizes, remark, colors[color])


def load_tiles(comparison: VisitComparison) -> dict[FruitletVisit, Tile]:
    """Cut each fruitlet out of its photos. This is slow the first time, and then cached.

    A tile whose photo cannot be read says so, and shows only the size.
    """
    field_mm = _compute_field_mm(comparison)
    # Only the last few photos stay decoded, so the close-ups of each are cut together.
    visits = sorted(comparison.visits, key=lambda visit: visit.view.files.key if visit.view else "")
    return {visit: _build_tile(visit, comparison, field_mm) for visit in visits}


def _build_tile(visit: FruitletVisit, comparison: VisitComparison, field_mm: float) -> Tile:
    row = visit.row
    view = visit.view
    is_today = visit.day == comparison.day
    fill = GOOD_FILL if is_today else EARLIER_FILL
    notes = []
    if not is_today and visit.day != comparison.day_before:
        notes.append(format_day(visit.day))
    if row.diameter_mm is not None and not row.refs:
        notes.append("hand")
    tile = Tile()
    if row.diameter_mm is not None:
        circle = Ellipse((0.0, 0.0), row.diameter_mm, row.diameter_mm, 0.0)
        tile = Tile(ring=Ring(circle, "", fill))
    if view is not None:
        is_unsized = row.diameter_mm is None
        color = ASK_FILL if is_unsized else fill
        try:
            image, outline = _load_close_up(view, field_mm)
            tile = Tile(image, Ring(outline, "", color, is_dashed=is_unsized), view.px_per_mm)
        except FileNotFoundError:
            notes.append("file missing")
        except OSError, ImageReadError:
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


def _compute_field_mm(comparison: VisitComparison) -> float:
    """Return the side of all tiles, which the longest fruitlet of either visit decides."""
    lengths_mm = [visit.row.diameter_mm for visit in comparison.visits if visit.row.diameter_mm]
    for visit in comparison.visits:
        # An outline without a size may be that of a whole leaf, and would shrink all the others.
        if visit.view is not None and visit.row.diameter_mm is not None:
            lengths_mm.append(visit.view.outline.major_px / visit.view.px_per_mm)
    return max(MIN_FIELD_MM, FIELD_MARGIN * max(lengths_mm, default=0.0))


def _load_close_up(view: FruitletView, field_mm: float) -> tuple[ImageU8, Ellipse]:
    """Return the (h, w, 3) square around a fruitlet, and its outline in that square's pixels."""
    x, y = view.outline.center_px
    reach_px = ceil(field_mm * view.px_per_mm / 2) + 2
    x0, y0 = round(x) - reach_px, round(y) - reach_px
    region = Region(x0, y0, x0 + 2 * reach_px + 1, y0 + 2 * reach_px + 1)
    return _load_region(view.files, region), replace(view.outline, center_px=(x - x0, y - y0))


@lru_cache(CACHED_CLOSE_UPS)
def _load_region(files: SavedCapture, region: Region) -> ImageU8:
    return brighten(load_rectified_region(files, region), load_raw_image(files))
