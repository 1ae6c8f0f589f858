"""Drawing a sketch's marks on its picture: rings, numbers, the badge and the crosshair."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from math import cos, dist, pi, sin

import numpy as np
from PIL import Image, ImageColor, ImageDraw, ImageFont

from fieldcam.tui.appearance import FILLS, Tone
from fieldcam.tui.widgets.sketch import Crop, Marks, Point, Ring, Size
from fieldcam.types import ImageU8

Disk = tuple[float, float, float]
"""The x, y and radius of something in sketch pixels."""
INK, CHOSEN = "#0b0e14", "#ffffff"
OVERSAMPLE = 3
_SHAPES = {
    "◀": ((0, 0.5), (1, 0), (1, 1)),
    "▶": ((1, 0.5), (0, 0), (0, 1)),
    "▲": ((0.5, 0), (0, 1), (1, 1)),
    "▼": ((0.5, 1), (0, 0), (1, 0)),
    "✓": ((0, 0.6), (0.14, 0.46), (0.36, 0.7), (0.85, 0.02), (1, 0.14), (0.38, 1)),
}
"""The symbols of badges as polygons in a unit square, because Pillow's font lacks them."""


@dataclass(frozen=True, slots=True)
class Placed:
    """A ring and its label in sketch pixels."""

    ring: Ring
    disk: Disk
    label: Disk

    def measure_miss(self, point: Point) -> float:
        """Return how far a point is outside the ring and its label. It is negative inside."""
        return min(dist(point, each[:2]) - each[2] for each in (self.disk, self.label))


def get_color(ring: Ring) -> str:
    """Return the color of a ring and its label."""
    return CHOSEN if ring.is_chosen else FILLS[ring.tone]


def place_labels(rings: Sequence[Ring], crop: Crop, size: Size, radius: float) -> list[Placed]:
    """Put a label of this radius beside each ring that is in the crop, where it covers least."""
    disks = [
        (*crop.to_sketch(e.outline.center_px), e.outline.major_px / 2 / crop.scale) for e in rings
    ]
    covered, placed = list(disks), []
    for ring, disk in zip(rings, disks, strict=True):
        if 0 <= disk[0] < size[0] and 0 <= disk[1] < size[1]:
            covered.append(_place_beside(disk, radius, covered, size))
            placed.append(Placed(ring, disk, covered[-1]))
    return placed


def _place_beside(fruit: Disk, radius: float, covered: Sequence[Disk], size: Size) -> Disk:
    x, y, reach = fruit[0], fruit[1], fruit[2] + 1.2 * radius

    def clearance(place: Disk) -> float:
        gaps = (dist(place[:2], each[:2]) - each[2] for each in covered if each is not fruit)
        border = min(place[0], place[1], size[0] - place[0], size[1] - place[1])
        return min(min(gaps, default=2 * reach), 2 * reach) + 4 * min(border - radius, 0)

    angles = (step * pi / 4 - 3 * pi / 4 for step in range(8))
    return max(((x + reach * cos(a), y + reach * sin(a), radius) for a in angles), key=clearance)


def draw_lines(image: ImageU8, marks: Marks, crop: Crop, width: float) -> None:
    """Draw the rings and the crosshair on an (h, w, 3) picture, with lines of this width."""
    for ring in marks.rings:
        # The line lies just outside the fruit, so that it does not hide the edge.
        center, own = crop.to_sketch(ring.outline.center_px), width * (1 + ring.is_chosen / 2)
        outline = (np.array([crop.to_sketch(each) for each in ring.outline.points_px(48)])) - center
        outline *= 1 + own / np.linalg.norm(outline, axis=1, keepdims=True).clip(1e-6)
        path = center + np.vstack([outline, outline[:1]])
        parts = [path[k : k + 3] for k in range(0, 48, 4)] if ring.is_dashed else [path]
        _draw_paths(image, parts, get_color(ring), own)
    middle = np.array(image.shape[1::-1]) // 2 + 0.5
    if marks.line_from is not None:
        line = np.array([crop.to_sketch(marks.line_from), middle])
        _draw_paths(image, [line], FILLS[Tone.ASK], width)
    if marks.has_crosshair:
        arms = ([middle + r * width * way for r in (2, 8)] for way in (*np.eye(2), *-np.eye(2)))
        _draw_paths(image, [np.array(each) for each in arms], FILLS[Tone.BUSY], width)


def _draw_paths(image: ImageU8, paths: Sequence[np.ndarray], color: str, width: float) -> None:
    """Draw anti-aliased lines through (N, 2) points."""
    points, size = np.vstack(paths), image.shape[1::-1]
    x0, y0 = low = np.floor(points.min(axis=0) - width).astype(int).clip(0, size)
    x1, y1 = np.ceil(points.max(axis=0) + width).astype(int).clip(0, size)
    if x1 <= x0 or y1 <= y0:
        return
    mask = Image.new("L", ((x1 - x0) * OVERSAMPLE, (y1 - y0) * OVERSAMPLE))
    for path in paths:
        ends = ((path - low) * OVERSAMPLE).ravel().tolist()
        ImageDraw.Draw(mask).line(ends, 255, round(width * OVERSAMPLE))
    part = Image.fromarray(image[y0:y1, x0:x1])
    part.paste(ImageColor.getrgb(color), mask=mask.reduce(OVERSAMPLE))
    image[y0:y1, x0:x1] = np.asarray(part)


def draw_labels(
    image: ImageU8, placed: Sequence[Placed], badge: tuple[str, Tone] | None
) -> ImageU8:
    """Return an (h, w, 3) picture with the rings' labels, and the badge above the tag."""
    picture = Image.fromarray(image)
    for each in placed:
        x, y, radius = each.label
        pill = _render_pill(each.ring.text, get_color(each.ring), round(2 * radius), 0.5)
        picture.paste(pill, (round(x - pill.width / 2), round(y - pill.height / 2)), pill)
    if badge is not None:
        height = max(min(picture.height // 8, picture.width // 7), 12)
        pill = _render_pill(badge[0], FILLS[badge[1]], height, 0.22)
        corner = picture.width - pill.width - height // 4, height // 4
        picture.paste(pill, corner, pill)
    return np.asarray(picture)


@lru_cache(maxsize=128)
def _render_pill(text: str, color: str, height: int, roundness: float) -> Image.Image:
    """Render text, which may begin with a symbol, on a rounded patch of color."""
    tall, shape = height * OVERSAMPLE, _SHAPES.get(text[0])
    text = text if text.isascii() else text[1:].strip()
    font, stroke = ImageFont.load_default(0.62 * tall), round(tall / 55)
    indent, padding = 0.62 * tall * bool(shape), 0.9 * tall * (1 - 1.1 * roundness)
    wide = max(round((font.getlength(text) + indent + padding) / OVERSAMPLE), height) * OVERSAMPLE
    pill = Image.new("RGBA", (wide, tall), (*ImageColor.getrgb(color)[:3], 0))
    pen = ImageDraw.Draw(pill)
    pen.rounded_rectangle((0, 0, wide - 1, tall - 1), roundness * tall, color)
    pen.text(((wide + indent) / 2, tall / 2), text, INK, font, "mm", stroke_width=stroke)
    if shape is not None:
        pen.polygon(
            [(padding / 2 + 0.44 * tall * x, tall * (0.28 + 0.44 * y)) for x, y in shape], INK
        )
    return pill.reduce(OVERSAMPLE)
