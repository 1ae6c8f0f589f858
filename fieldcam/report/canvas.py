"""Anti-aliased lines, patches and text on RGB images.

This uses only Pillow, because the UI process must not load OpenCV. Coordinates are continuous: the
top left pixel reaches from (0, 0) to (1, 1).
"""

import io
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache

import numpy as np
import numpy.typing as npt
from PIL import Image, ImageColor, ImageDraw, ImageFont

from fieldcam.types import Ellipse, Floats, ImageU8

Color = str
"""A color such as "#ffc828"."""
Point = tuple[float, float]
Size = tuple[int, int]
"""A width and height in pixels."""
INK = "#0b0e14"
"""The color of the text on a pill."""
OVERSAMPLE = 3
"""Pillow draws hard edges, so shapes are drawn this much larger and then reduced."""
_SYMBOLS = {
    "◀": ((0, 0.5), (1, 0), (1, 1)),
    "▶": ((1, 0.5), (0, 0), (0, 1)),
    "▲": ((0.5, 0), (0, 1), (1, 1)),
    "▼": ((0.5, 1), (0, 0), (1, 0)),
    "✓": ((0, 0.6), (0.14, 0.46), (0.36, 0.7), (0.85, 0.02), (1, 0.14), (0.38, 1)),
}
"""The symbols of pills as polygons in a unit square, because Pillow's font lacks them."""


@dataclass(frozen=True, slots=True)
class Rect:
    """A rectangle with real-valued pixel coordinates."""

    x0: float
    y0: float
    x1: float
    y1: float

    @property
    def center(self) -> Point:
        """The center point."""
        return (self.x0 + self.x1) / 2, (self.y0 + self.y1) / 2

    def contains(self, point: Point) -> bool:
        """Return whether a point is inside or on the edge."""
        return self.x0 <= point[0] <= self.x1 and self.y0 <= point[1] <= self.y1

    @property
    def corners(self) -> list[Point]:
        """The four corners in order."""
        return [(self.x0, self.y0), (self.x1, self.y0), (self.x1, self.y1), (self.x0, self.y1)]


class Canvas:
    """A copy of an (H, W, 3) RGB image to draw on. Whatever lies outside it is clipped."""

    def __init__(self, image: ImageU8) -> None:
        self._picture = Image.fromarray(image)

    @classmethod
    def blank(cls, size: Size, color: Color) -> Canvas:
        """Return a canvas of one color."""
        return cls(np.asarray(Image.new("RGB", size, color)))

    @property
    def size(self) -> Size:
        """The width and height."""
        return self._picture.size

    def to_array(self) -> ImageU8:
        """Return the drawing as (H, W, 3) uint8 RGB."""
        return np.array(self._picture)

    def paste(self, image: ImageU8, corner: tuple[int, int]) -> None:
        """Copy an (h, w, 3) RGB image onto the canvas, with its top left at `corner`."""
        self._picture.paste(Image.fromarray(image), corner)

    def draw_lines(
        self, paths: Sequence[npt.ArrayLike], color: Color, width_px: float, alpha: float = 1.0
    ) -> None:
        """Draw a line through each path's (N, 2) points."""
        lines = [np.asarray(path, np.float64) for path in paths]
        mask, corner = self._make_mask(np.vstack(lines), width_px)
        pen = ImageDraw.Draw(mask)
        for line in lines:
            ends = ((line - corner) * OVERSAMPLE).ravel().tolist()
            pen.line(ends, round(255 * alpha), round(width_px * OVERSAMPLE))
        self._paint_mask(mask, corner, color)

    def draw_polygon(self, corners: npt.ArrayLike, color: Color, width_px: float) -> None:
        """Draw the closed outline through (N, 2) corners."""
        points = np.asarray(corners)
        self.draw_lines([np.vstack([points, points[:1]])], color, width_px)

    def fill_polygon(self, corners: npt.ArrayLike, color: Color, alpha: float = 1.0) -> None:
        """Fill the polygon with (N, 2) corners."""
        points = np.asarray(corners, np.float64)
        mask, corner = self._make_mask(points, 1.0)
        scaled = ((points - corner) * OVERSAMPLE).ravel().tolist()
        ImageDraw.Draw(mask).polygon(scaled, round(255 * alpha))
        self._paint_mask(mask, corner, color)

    def draw_text(self, at: Point, text: str, size_px: float, color: Color) -> None:
        """Draw a line of text whose baseline starts at `at`."""
        pen = ImageDraw.Draw(self._picture)
        pen.text(at, _simplify(text), color, _load_font(size_px), anchor="ls")

    def draw_pill(
        self, center: Point, text: str, color: Color, height_px: int, roundness: float = 0.5
    ) -> None:
        """Draw dark text on a rounded patch of color.

        The text may begin with an arrow or a check mark. `roundness` is the radius of the corners
        as a fraction of the height.
        """
        pill = _render_pill(text, color, height_px, roundness)
        corner = round(center[0] - pill.width / 2), round(center[1] - pill.height / 2)
        self._picture.paste(pill, corner, pill)

    def _make_mask(self, points: Floats, margin_px: float) -> tuple[Image.Image, tuple[int, int]]:
        """Return an empty, oversampled mask around the visible points, and its top left corner."""
        x0, y0 = np.floor(points.min(axis=0) - margin_px).astype(int).clip(0, self.size).tolist()
        x1, y1 = np.ceil(points.max(axis=0) + margin_px).astype(int).clip(0, self.size).tolist()
        return Image.new("L", ((x1 - x0) * OVERSAMPLE, (y1 - y0) * OVERSAMPLE)), (x0, y0)

    def _paint_mask(self, mask: Image.Image, corner: tuple[int, int], color: Color) -> None:
        if mask.width and mask.height:
            self._picture.paste(color, corner, mask.reduce(OVERSAMPLE))


def encode_jpeg(image: ImageU8, quality: int = 80) -> bytes:
    """Encode an (H, W, 3) RGB image for display, with a quality from 1 to 95."""
    jpeg = io.BytesIO()
    Image.fromarray(image).save(jpeg, "JPEG", quality=quality)
    return jpeg.getvalue()


def trace_circle(center: Point, radius_px: float) -> Floats:
    """Return the (72, 2) corners of a polygon that approximates a circle."""
    return Ellipse(center, 2 * radius_px, 2 * radius_px, 0.0).points_px(72)


def measure_text_px(text: str, size_px: float) -> float:
    """Return the width that `Canvas.draw_text` needs."""
    return _load_font(size_px).getlength(_simplify(text))


def measure_pill_px(text: str, height_px: int, roundness: float = 0.5) -> int:
    """Return the width that `Canvas.draw_pill` needs."""
    return _render_pill(text, INK, height_px, roundness).width


@lru_cache(maxsize=128)
def _render_pill(text: str, color: Color, height_px: int, roundness: float) -> Image.Image:
    tall = height_px * OVERSAMPLE
    symbol = _SYMBOLS.get(text[:1])
    if not text[:1].isascii():
        text = text[1:].strip()
    font = _load_font(0.62 * tall)
    indent = 0.0 if symbol is None else 0.62 * tall
    padding = 0.9 * tall * (1 - 1.1 * roundness)
    width_px = round((font.getlength(text) + indent + padding) / OVERSAMPLE)
    wide = max(width_px, height_px) * OVERSAMPLE
    pill = Image.new("RGBA", (wide, tall), (*ImageColor.getrgb(color)[:3], 0))
    pen = ImageDraw.Draw(pill)
    pen.rounded_rectangle((0, 0, wide - 1, tall - 1), roundness * tall, color)
    pen.text(((wide + indent) / 2, tall / 2), text, INK, font, "mm", stroke_width=round(tall / 55))
    if symbol is not None:
        corners = [(padding / 2 + 0.44 * tall * x, tall * (0.28 + 0.44 * y)) for x, y in symbol]
        pen.polygon(corners, INK)
    return pill.reduce(OVERSAMPLE)


@lru_cache(maxsize=16)
def _load_font(size_px: float) -> ImageFont.FreeTypeFont | ImageFont.ImageFont:
    return ImageFont.load_default(size_px)


def _simplify(text: str) -> str:
    """Replace the dashes and drop the accents that Pillow's font lacks."""
    text = text.replace("\N{EN DASH}", "-").replace("\N{MINUS SIGN}", "-")
    return "".join(c for c in unicodedata.normalize("NFKD", text) if not unicodedata.combining(c))
