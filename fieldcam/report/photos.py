"""A photo with its fruitlets: the crop, a ring around each fruitlet, and its label.

The screens, the reports and the overlay all draw with this module. It takes only arrays, outlines,
texts and colors, so it needs neither depth nor an analysis result. `draw_photo` does everything in
one call, and its steps are public for pictures that have more on them.

Image pixels are those of the photo, with their centers at whole numbers. Picture pixels are those
of the drawing.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from math import ceil, cos, floor, hypot, pi, sin

import numpy as np
from PIL import Image

from fieldcam.report.canvas import Canvas, Color, Point, Size, measure_pill_px
from fieldcam.types import Ellipse, Floats, ImageU8, Region
from fieldcam.types.images import as_rgb

CHOSEN = "#ffffff"
CASING = "#000000"
"""The edge of a ring's line. Without it, a green ring is lost among sunlit leaves."""
MARGIN = 1.45
"""The size of a crop relative to the cluster's extent, which leaves room for the labels."""
MIN_PX = 130.0
"""The smallest crop's shorter side, which shows one fruitlet with its surroundings."""
MINOR_SCALE = 0.65
"""The size of a minor ring's line and label, relative to the others."""
RING_POINTS = 48


@dataclass(frozen=True, slots=True)
class Ring:
    """A mark around a fruitlet, in image pixels."""

    outline: Ellipse
    text: str
    color: Color
    is_clickable: bool = False
    """Whether a click on it or on its label stands for its center."""
    is_dashed: bool = False
    """Whether the fruitlet has no size, or is only expected there."""
    is_chosen: bool = False
    """Whether the ring is selected, which makes it bold and white."""
    is_minor: bool = False
    """Whether the fruitlet is only context, which makes its line thin and its label small."""
    contour: tuple[Point, ...] = ()
    """The closed path to draw in place of the ellipse, which still positions the label."""
    label_color: Color | None = None
    """The color of the label, if it differs from that of the line."""
    spur_px: Point | None = None
    """The end of a thin line: where its stalk leads or, if that is hidden, where the others do."""

    @property
    def shown_color(self) -> Color:
        """The color of the line, and by default of the label."""
        return CHOSEN if self.is_chosen else self.color

    def trace(self) -> Floats:
        """Return (RING_POINTS, 2) points around the fruitlet."""
        if not self.contour:
            return self.outline.points_px(RING_POINTS)
        steps = np.arange(RING_POINTS) * len(self.contour) // RING_POINTS
        return np.array(self.contour)[steps]


@dataclass(frozen=True, slots=True)
class Crop:
    """The displayed part of an image, in image pixels."""

    x0: float
    y0: float
    scale: float
    """The number of image pixels per picture pixel."""

    @classmethod
    def around(cls, points: Sequence[Point], size: Size, margin: float = MARGIN) -> Crop:
        """Return the centered crop that shows all points in a picture of this size."""
        low, high = np.min(points, axis=0), np.max(points, axis=0)
        scale = float(max(*((high - low) * margin / size), MIN_PX / min(size)))
        x0, y0 = (low + high) / 2 - scale * np.array(size) / 2
        return cls(float(x0), float(y0), scale)

    @classmethod
    def centered(cls, window: tuple[Point, float], size: Size) -> Crop:
        """Return the crop that shows a square, given by its center and side, in such a picture."""
        (x, y), side_px = window
        scale = side_px / min(size)
        return cls(x + 0.5 - scale * size[0] / 2, y + 0.5 - scale * size[1] / 2, scale)

    def to_picture(self, point_px: Point | Floats) -> Point:
        """Convert image coordinates to picture coordinates."""
        x, y = point_px
        return (x + 0.5 - self.x0) / self.scale, (y + 0.5 - self.y0) / self.scale

    def to_image(self, x: float, y: float) -> Point:
        """Convert picture coordinates to image coordinates."""
        return self.x0 + x * self.scale - 0.5, self.y0 + y * self.scale - 0.5

    def find_region(self, size: Size) -> Region:
        """Return the image pixels that a picture of this size needs. Some may be outside."""
        x0, y0 = floor(self.x0), floor(self.y0)
        _, _, right, bottom = self._find_box(size)
        return Region(x0, y0, x0 + ceil(right), y0 + ceil(bottom))

    def resample(self, part: ImageU8, size: Size) -> ImageU8:
        """Scale the (h, w, 3) pixels of `find_region` to a picture of this size."""
        box = self._find_box(size)
        return np.array(Image.fromarray(part).resize(size, Image.Resampling.BICUBIC, box))

    def cut(self, image: ImageU8, size: Size) -> ImageU8:
        """Return this part of a whole (H, W, 3) or (H, W) image as RGB, black beyond its edges."""
        region = self.find_region(size)
        part = Image.fromarray(image).crop((region.x0, region.y0, region.x1, region.y1))
        return self.resample(as_rgb(np.asarray(part)), size)

    def _find_box(self, size: Size) -> tuple[float, float, float, float]:
        """Return the crop's left, top, right and bottom within the pixels of `find_region`."""
        left, top = self.x0 - floor(self.x0), self.y0 - floor(self.y0)
        return left, top, left + size[0] * self.scale, top + size[1] * self.scale


@dataclass(frozen=True, slots=True)
class Patch:
    """The area of a fruit or a label in picture pixels: a disk, or a pill if it is stretched."""

    x: float
    y: float
    radius: float
    stretch: float = 0.0
    """The distance from its center to the centers of its round left and right ends."""

    def measure_gap(self, other: Patch) -> float:
        """Return the distance between the edges of two patches. It is negative if they overlap."""
        across = max(abs(self.x - other.x) - self.stretch - other.stretch, 0.0)
        return hypot(across, self.y - other.y) - self.radius - other.radius


@dataclass(frozen=True, slots=True)
class Placed:
    """A ring with the areas of its fruit and its label."""

    ring: Ring
    fruit: Patch
    label: Patch

    def measure_miss(self, point: Point) -> float:
        """Return how far a point is outside the ring and its label. It is negative inside."""
        spot = Patch(*point, radius=0.0)
        return min(self.fruit.measure_gap(spot), self.label.measure_gap(spot))


def draw_photo(
    image: ImageU8,
    rings: Sequence[Ring],
    size: Size,
    label_px: float,
    line_px: float = 3.0,
    margin: float = MARGIN,
) -> ImageU8:
    """Draw the part of a photo that holds some fruitlets, with their rings and labels.

    Args:
        image: The (H, W, 3) RGB or (H, W) gray uint8 photo.
        rings: The fruitlets. Without any, the picture shows the middle of the photo.
        size: The picture's width and height.
        label_px: The height of the labels.
        line_px: The width of the rings' lines.
        margin: The size of the part relative to the extent of the rings.

    Returns:
        The (height, width, 3) uint8 RGB picture.
    """
    if rings:
        crop = Crop.around(list_extremes(rings), size, margin)
    else:
        height, width = image.shape[:2]
        scale = min(width / size[0], height / size[1])
        crop = Crop((width - scale * size[0]) / 2, (height - scale * size[1]) / 2, scale)
    canvas = Canvas(crop.cut(image, size))
    draw_rings(canvas, rings, crop, line_px)
    distances_px = 0.0, label_px / 2, label_px
    draw_labels(canvas, place_labels(rings, crop, size, label_px, distances_px=distances_px))
    return canvas.to_array()


def list_extremes(rings: Iterable[Ring]) -> list[Point]:
    """Return two opposite corners of the square around each ring, in image pixels."""
    corners = []
    for ring in rings:
        x, y = ring.outline.center_px
        radius = ring.outline.major_px / 2
        corners += [(x - radius, y - radius), (x + radius, y + radius)]
    return corners


def draw_stalks(canvas: Canvas, rings: Iterable[Ring], crop: Crop, line_px: float) -> None:
    """Draw a line from each ring's edge to its spur, half as wide as the ring's own `line_px`."""
    for ring in rings:
        if ring.spur_px is None:
            continue
        center = crop.to_picture(ring.outline.center_px)
        stalk = np.subtract(crop.to_picture(ring.spur_px), center)
        radius = ring.outline.major_px / 2 / crop.scale
        if (length := np.linalg.norm(stalk)) > radius:
            ends = [center + stalk * radius / length, center + stalk]
            canvas.draw_lines([ends], CASING, 1.2 * line_px, alpha=0.6)
            canvas.draw_lines([ends], ring.shown_color, line_px / 2)


def draw_rings(canvas: Canvas, rings: Iterable[Ring], crop: Crop, line_px: float) -> None:
    """Draw the rings' lines on a picture of the crop."""
    for ring in rings:
        width_px = line_px
        if ring.is_chosen:
            width_px *= 1.5
        elif ring.is_minor:
            width_px *= MINOR_SCALE
        center = crop.to_picture(ring.outline.center_px)
        spokes = np.array([crop.to_picture(point_px) for point_px in ring.trace()]) - center
        # The line lies just outside the fruit, so that it does not hide the edge.
        spokes *= 1 + width_px / np.linalg.norm(spokes, axis=1, keepdims=True).clip(1e-6)
        path = center + np.vstack([spokes, spokes[:1]])
        parts = [path[k : k + 3] for k in range(0, RING_POINTS, 4)] if ring.is_dashed else [path]
        canvas.draw_lines(parts, CASING, 2 * width_px)
        canvas.draw_lines(parts, ring.shown_color, width_px)


def place_labels(
    rings: Sequence[Ring],
    crop: Crop,
    size: Size,
    label_px: float,
    avoid: Iterable[Patch] = (),
    distances_px: Sequence[float] = (0.0,),
) -> list[Placed]:
    """Put a label beside each ring that has one and is in the picture, where it covers least.

    Args:
        rings: The rings. Earlier ones get the better positions.
        crop: The part of the image that the picture shows.
        size: The picture's width and height.
        label_px: The height of the labels.
        avoid: Further areas that labels should not cover.
        distances_px: How far a label may move away from its ring. The first distance at which it
            covers nothing is used, or else the one at which it covers least.
    """
    fruits = [
        Patch(*crop.to_picture(ring.outline.center_px), ring.outline.major_px / 2 / crop.scale)
        for ring in rings
    ]
    covered = [*fruits, *avoid]
    placed = []
    for ring, fruit in zip(rings, fruits, strict=True):
        if not (ring.text and 0 <= fruit.x < size[0] and 0 <= fruit.y < size[1]):
            continue
        height_px = label_px * MINOR_SCALE if ring.is_minor else label_px
        stretch = (measure_pill_px(ring.text, round(height_px)) - round(height_px)) / 2
        others = [patch for patch in covered if patch is not fruit]
        label = _place_beside(fruit, height_px / 2, stretch, others, size, distances_px)
        covered.append(label)
        placed.append(Placed(ring, fruit, label))
    return placed


def find_placed(placed: Sequence[Placed], point: Point, slack_px: float) -> Ring | None:
    """Return the ring whose fruit or label is at a picture pixel, give or take some, or None."""
    nearest = min(placed, key=lambda placement: placement.measure_miss(point), default=None)
    if nearest is None or nearest.measure_miss(point) > slack_px:
        return None
    return nearest.ring


def _place_beside(
    fruit: Patch,
    radius: float,
    stretch: float,
    others: Sequence[Patch],
    size: Size,
    distances_px: Sequence[float],
) -> Patch:
    """Return the best of eight positions around a fruit, at the nearest distance that is clear."""
    beside = fruit.radius + 1.2 * radius

    def measure_clearance(label: Patch) -> float:
        # Beyond some distance, more room is no better, and the first direction wins.
        gap = min([2 * beside - radius, *(label.measure_gap(patch) for patch in others)])
        border = min(label.x - stretch, label.y, size[0] - label.x - stretch, size[1] - label.y)
        return gap + 4 * min(border - radius, 0)

    candidates = []
    for distance in distances_px:
        for step in range(8):
            angle = (step - 3) * pi / 4
            x = fruit.x + (beside + distance) * cos(angle) + stretch * round(cos(angle))
            y = fruit.y + (beside + distance) * sin(angle)
            candidates.append(Patch(x, y, radius, stretch))
        best = max(candidates, key=measure_clearance)
        if measure_clearance(best) >= 0:
            break
    return best


def draw_labels(canvas: Canvas, placed: Sequence[Placed]) -> None:
    """Draw the labels, with a leader line to each one that does not lie beside its ring."""
    for placement in placed:
        fruit = placement.fruit
        label = placement.label
        if fruit.measure_gap(label) > label.radius / 2:
            nearest_x = np.clip(fruit.x, label.x - label.stretch, label.x + label.stretch)
            end = np.array([nearest_x, label.y])
            middle = np.array([fruit.x, fruit.y])
            start = middle + (end - middle) * fruit.radius / np.linalg.norm(end - middle)
            canvas.draw_lines([[start, end]], placement.ring.shown_color, label.radius / 8)
    for placement in placed:
        center = placement.label.x, placement.label.y
        height_px = round(2 * placement.label.radius)
        color = placement.ring.label_color or placement.ring.shown_color
        canvas.draw_pill(center, placement.ring.text, color, height_px)
