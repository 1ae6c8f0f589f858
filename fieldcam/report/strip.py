"""The strip: a card for each fruitlet, with its close-ups of two visits at one scale.

Like `photos.py`, whose rings it draws, this takes only arrays, outlines, texts and colors.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import ceil

from fieldcam.report.canvas import Canvas, Color, Rect, Size, measure_pill_px, measure_text_px
from fieldcam.report.photos import Crop, Ring, draw_rings
from fieldcam.types import ImageU8

MAX_TILE_LINES = 13
"""The side of the largest tile in lines of text. A larger one would only show more blur."""
GOOD_FILL, ASK_FILL, EARLIER_FILL, NOTE_FILL = "#4ade80", "#fbbf24", "#7dd3fc", "#d4d4d8"
TEXT_SCALE = 0.8
"""The size of a caption's text relative to its height."""


@dataclass(frozen=True, slots=True, eq=False)
class Tile:
    """A close-up of one fruitlet on one visit."""

    image: ImageU8 | None = None
    """An (H, W, 3) part of a photo, or None for a plain background."""
    ring: Ring | None = None
    """The fruitlet in that image's pixels. The tile is centered on it. Its text is not drawn."""
    px_per_mm: float = 1.0
    note: str = ""


@dataclass(frozen=True, slots=True, eq=False)
class Card:
    """One fruitlet's tiles from left to right, under a caption."""

    number: int
    color: Color
    """The fill behind the number."""
    tiles: tuple[Tile, ...]
    sizes: str
    remark: str
    """The growth, or why there is none."""
    remark_color: Color


@dataclass(frozen=True, slots=True)
class Palette:
    """The colors around the photos."""

    background: Color
    blank: Color
    """The background of a tile without a photo."""
    text: Color


def draw_strip(
    cards: Sequence[Card], field_mm: float, size: Size, line_px: int, palette: Palette
) -> tuple[ImageU8, dict[int, Rect]]:
    """Draw cards in the grid that makes their tiles largest.

    Args:
        cards: At least one card. All have the same number of tiles.
        field_mm: The width and height that every tile shows.
        size: The picture's width and height.
        line_px: The height of a line of ordinary text.
        palette: The colors around the photos.

    Returns:
        The (height, width, 3) uint8 RGB picture, and each card's area in it by number.
    """
    tiles = len(cards[0].tiles)
    grids = (_Grid.fit(len(cards), n, tiles, size, line_px) for n in range(1, len(cards) + 1))
    # Of equally good grids, the widest reads most like a line.
    grid = max(grids, key=lambda grid: (grid.tile_px, grid.columns))
    # One size for all captions keeps them aligned.
    caption_px = grid.caption_px
    while caption_px > 8 and any(
        _measure_caption_px(card, caption_px) > grid.width_px for card in cards
    ):
        caption_px -= 1

    canvas = Canvas.blank(size, palette.background)
    areas = {}
    for index, card in enumerate(cards):
        area = areas[card.number] = grid.locate(index)
        _draw_caption(canvas, card, area, grid.caption_px, caption_px, palette)
        for column, tile in enumerate(card.tiles):
            corner = round(area.x0) + column * (grid.tile_px + 1), round(area.y1) - grid.tile_px
            canvas.paste(draw_tile(tile, field_mm, grid.tile_px, line_px, palette), corner)
    return canvas.to_array(), areas


@dataclass(frozen=True, slots=True)
class _Grid:
    """Rows of equal cards, centered in a picture."""

    size: Size
    columns: int
    rows: int
    tiles: int
    """The number of tiles on a card."""
    tile_px: int
    caption_px: int
    gap_px: int

    @classmethod
    def fit(cls, cards: int, columns: int, tiles: int, size: Size, line_px: int) -> _Grid:
        rows = ceil(cards / columns)
        width_px = size[0] / columns
        # Sixels come in bands of six rows, so up to five at the bottom are not shown.
        height_px = (size[1] - 5) / rows
        gap_px = round(min(0.9 * line_px, 0.07 * width_px, 0.09 * height_px))
        caption_px = round(min(1.4 * line_px, 0.22 * height_px, 0.16 * width_px * 2 / tiles))
        side_px = min((width_px - gap_px) / tiles - 1, height_px - gap_px - caption_px)
        tile_px = max(int(min(side_px, MAX_TILE_LINES * line_px)), 1)
        return cls(size, columns, rows, tiles, tile_px, max(caption_px, 4), gap_px)

    @property
    def width_px(self) -> int:
        return self.tiles * (self.tile_px + 1) - 1

    def locate(self, index: int) -> Rect:
        row, column = divmod(index, self.columns)
        height_px = self.caption_px + self.tile_px
        step_x = self.width_px + self.gap_px
        step_y = height_px + self.gap_px
        x = (self.size[0] - self.columns * step_x + self.gap_px) // 2 + column * step_x
        y = (self.size[1] - 5 - self.rows * step_y + self.gap_px) // 2 + row * step_y
        return Rect(x, y, x + self.width_px, y + height_px)


def _measure_caption_px(card: Card, height_px: int) -> float:
    text_px = measure_text_px(f" {card.sizes}  {card.remark}", TEXT_SCALE * height_px)
    return measure_pill_px(str(card.number), height_px - 2) + text_px


def _draw_caption(
    canvas: Canvas, card: Card, area: Rect, room_px: int, height_px: int, palette: Palette
) -> None:
    """Draw the number, the sizes and the remark at the bottom of the `room_px` above the tiles."""
    number = str(card.number)
    pill_px = measure_pill_px(number, height_px - 2)
    middle = area.y0 + room_px - height_px / 2 - 1
    canvas.draw_pill((area.x0 + pill_px / 2, middle), number, card.color, height_px - 2)
    text_px = TEXT_SCALE * height_px
    baseline = middle + 0.36 * text_px
    canvas.draw_text((area.x0 + pill_px, baseline), f" {card.sizes}", text_px, palette.text)
    remark_x = area.x1 - measure_text_px(card.remark, text_px)
    canvas.draw_text((remark_x, baseline), card.remark, text_px, card.remark_color)


def draw_tile(tile: Tile, field_mm: float, side_px: int, line_px: int, palette: Palette) -> ImageU8:
    """Draw one close-up as (side_px, side_px, 3) uint8 RGB. See `draw_strip` for the arguments."""
    size = side_px, side_px
    canvas = Canvas.blank(size, palette.blank)
    if tile.ring is not None:
        field_px = field_mm * tile.px_per_mm
        x, y = tile.ring.outline.center_px
        crop = Crop(x + 0.5 - field_px / 2, y + 0.5 - field_px / 2, field_px / side_px)
        ring = tile.ring
        if tile.image is None:
            ring = replace(ring, color=palette.text)  # Its own color is too pale by day.
        else:
            canvas = Canvas(crop.cut(tile.image, size))
        draw_rings(canvas, [ring], crop, max(side_px / 70, 1.4))
    if tile.note:
        note_px = round(min(line_px, side_px / 4.5))
        while note_px > 8 and measure_pill_px(tile.note, note_px) > side_px:
            note_px -= 1
        y = side_px / 2 if tile.ring is None else side_px - 0.6 * note_px
        canvas.draw_pill((side_px / 2, y), tile.note, NOTE_FILL, max(note_px, 4))
    return canvas.to_array()
