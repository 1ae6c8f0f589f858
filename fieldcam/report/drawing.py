"""Anti-aliased, translucent drawing on RGB images, and label placement.

Each shape is drawn as a coverage mask (0 to 255) in a small window and then blended in, which gives
subpixel edges.

Labels are placed greedily, each at the position of lowest cost given the earlier ones. Costs are in
pixels, so that a slightly longer leader line is preferred to an overlap.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import Ellipse, Floats, ImageU8, Region

Color = tuple[int, int, int]
"""RGB, 0 to 255."""
Point = tuple[float, float]
Coverage = npt.NDArray[np.uint8]
_SHIFT = 4
"""The number of fractional bits in OpenCV's subpixel coordinates."""
_REGULAR, _BOLD = 400, 650
_ANGLES = 24
_OVERLAP_COST = 4.0
"""The cost per pixel of the overlap's side length."""
_OUTSIDE_COST = 10_000.0
_CROSSING_COST = 400.0
_DIRECTION_COST = 45.0
"""The cost of pointing straight inward instead of outward."""
_Floats = npt.NDArray[np.float64]


@dataclass(frozen=True, slots=True)
class Rect:
    """A rectangle with real-valued pixel coordinates."""

    x0: float
    y0: float
    x1: float
    y1: float

    @classmethod
    def around(cls, points: Sequence[Point]) -> Rect:
        """Return the bounding box of points."""
        xs, ys = zip(*points, strict=True)
        return cls(min(xs), min(ys), max(xs), max(ys))

    @property
    def center(self) -> Point:
        """The center point."""
        return (self.x0 + self.x1) / 2, (self.y0 + self.y1) / 2

    @property
    def corners(self) -> list[Point]:
        """The four corners in order."""
        return [(self.x0, self.y0), (self.x1, self.y0), (self.x1, self.y1), (self.x0, self.y1)]

    def expand(self, margin: float) -> Rect:
        """Return the rectangle with a margin on each side."""
        return Rect(self.x0 - margin, self.y0 - margin, self.x1 + margin, self.y1 + margin)


@dataclass(frozen=True, slots=True)
class Typeface:
    """OpenCV's built-in sans serif in one size and weight."""

    size_px: int
    bold: bool = False

    @property
    def weight(self) -> int:
        """The font weight."""
        return _BOLD if self.bold else _REGULAR

    def width_px(self, text: str) -> float:
        """Return the width of the rendered text."""
        if not text:
            return 0.0
        box = cv2.getTextSize((8192, 256), text, (0, 128), _font(), self.size_px, self.weight)
        return float(box[0] + box[2])

    @property
    def cap_height_px(self) -> float:
        """Height of a capital letter."""
        return 0.72 * self.size_px


class Canvas:
    """An RGB image that is drawn on in place."""

    def __init__(self, image: ImageU8) -> None:
        self.image = image

    @property
    def bounds(self) -> Rect:
        """The rectangle of the whole image."""
        height, width = self.image.shape[:2]
        return Rect(0, 0, width, height)

    def text(self, at: Point, text: str, face: Typeface, color: Color) -> None:
        """Draw a line of text whose baseline starts at `at`."""
        width = math.ceil(face.width_px(text)) + 4
        white = np.zeros((2 * face.size_px, width, 3), np.uint8)
        baseline = (2, round(1.4 * face.size_px))
        cv2.putText(white, text, baseline, (255, 255, 255), _font(), face.size_px, face.weight)
        x0, y0 = round(at[0]) - baseline[0], round(at[1]) - baseline[1]
        self.tint(x0, y0, white[..., 0], color, 1.0)

    def panel(self, rect: Rect, color: Color, alpha: float, radius_px: float = 0.0) -> None:
        """Fill a rectangle with rounded corners."""
        radius = min(radius_px, (rect.x1 - rect.x0) / 2, (rect.y1 - rect.y0) / 2)
        self._fill(_rounded_rect(rect, radius) if radius > 0 else rect.corners, color, alpha)

    def polyline(
        self,
        points: Sequence[Point],
        color: Color,
        width_px: float,
        alpha: float = 1.0,
        closed: bool = False,
    ) -> None:
        """Draw connected straight lines."""
        window, x, y = self._window(points, width_px)
        thickness = max(1, round(width_px))
        cv2.polylines(
            window, [_to_fixed_point(points, x, y)], closed, 255, thickness, cv2.LINE_AA, _SHIFT
        )  # fmt: skip
        self.tint(x, y, window, color, alpha)

    def dot(self, at: Point, radius_px: float, color: Color, alpha: float = 1.0) -> None:
        """Fill a small circle."""
        self._fill(circle(at, radius_px), color, alpha)

    def _fill(self, corners: Sequence[Point], color: Color, alpha: float) -> None:
        """Fill the polygon with these corners, anti-aliased and with opacity `alpha`."""
        window, x, y = self._window(corners, 1.0)
        cv2.fillPoly(window, [_to_fixed_point(corners, x, y)], 255, cv2.LINE_AA, _SHIFT)
        self.tint(x, y, window, color, alpha)

    def _window(self, points: Sequence[Point], margin_px: float) -> tuple[Coverage, int, int]:
        """Return an empty mask that covers the points plus a margin, and its origin x and y.

        The mask is clipped to the image.
        """
        grow = math.ceil(margin_px) + 2
        xs, ys = [p[0] for p in points], [p[1] for p in points]
        height, width = self.image.shape[:2]
        x0, y0 = max(0, math.floor(min(xs)) - grow), max(0, math.floor(min(ys)) - grow)
        x1 = min(width, math.ceil(max(xs)) + grow)
        y1 = min(height, math.ceil(max(ys)) + grow)
        # OpenCV cannot draw on an empty array, which a shape outside the image would give.
        return np.zeros((max(1, y1 - y0), max(1, x1 - x0)), np.uint8), x0, y0

    def tint(self, x0: int, y0: int, coverage: Coverage, color: Color, alpha: float) -> None:
        """Blend a color into the image through a 0-255 mask whose top left is at (x0, y0)."""
        height, width = self.image.shape[:2]
        own = Region(x0, y0, x0 + coverage.shape[1], y0 + coverage.shape[0])
        seen = own.intersect(Region.whole(width, height))
        part = coverage[seen.slices_in(own)][..., None].astype(np.float32) * (alpha / 255)
        under = self.image[seen.slices]
        under[:] = np.rint(under + (np.array(color, np.float32) - under) * part).astype(np.uint8)


def circle(center: Point, radius_px: float, corners: int = 24) -> list[Point]:
    """Return a polygon that approximates a circle."""
    around = Ellipse(center, 2 * radius_px, 2 * radius_px, 0.0).points_px(corners)
    return [to_point(xy) for xy in around]


def to_point(xy: Floats) -> Point:
    """Convert a (2,) array to a point."""
    return float(xy[0]), float(xy[1])


def _font() -> cv2.FontFace:
    return cv2.FontFace("sans")


def _to_fixed_point(points: Sequence[Point], x0: int, y0: int) -> npt.NDArray[np.int32]:
    """Convert points to OpenCV's (N, 1, 2) fixed-point format, relative to (x0, y0)."""
    moved = np.asarray(points, np.float64) - (x0, y0)
    return np.rint(moved * (1 << _SHIFT)).astype(np.int32).reshape(-1, 1, 2)


def _rounded_rect(rect: Rect, radius: float) -> list[Point]:
    """Return a polygon that approximates a rectangle with rounded corners."""
    centers = [
        (rect.x1 - radius, rect.y1 - radius, 0.0),
        (rect.x0 + radius, rect.y1 - radius, 0.5),
        (rect.x0 + radius, rect.y0 + radius, 1.0),
        (rect.x1 - radius, rect.y0 + radius, 1.5),
    ]
    return [
        (cx + radius * math.cos(t * math.pi), cy + radius * math.sin(t * math.pi))
        for cx, cy, start in centers
        for t in np.linspace(start, start + 0.5, 9)
    ]


@dataclass(frozen=True, slots=True)
class LabelRequest:
    """A label to be placed."""

    anchor: Point
    """The center of the labeled object."""
    radius_px: float
    """The radius of the labeled object. The leader line starts at its edge."""
    outwards: Point
    """The preferred direction, which need not have unit length."""
    width_px: float
    height_px: float
    reaches_px: tuple[float, ...]
    """The candidate distances between the object's edge and the label."""


@dataclass(frozen=True, slots=True)
class PlacedLabel:
    """A label's rectangle and its leader line."""

    rect: Rect
    leader: tuple[Point, Point]


def place_labels(
    requests: Sequence[LabelRequest], frame: Rect, avoid: Sequence[Rect]
) -> list[PlacedLabel]:
    """Place each label in turn at its best available position.

    Leaving `frame`, overlapping `avoid` or earlier labels, and crossing leader lines are penalized
    but not ruled out.
    """
    taken = [(r.x0, r.y0, r.x1, r.y1) for r in avoid]
    placed: list[PlacedLabel] = []
    for request in requests:
        rects, starts, ends = _candidates(request)
        cost = _shape_cost(request, rects, starts, ends)
        cost += _OVERLAP_COST * _overlap_px(rects, np.array(taken).reshape(-1, 4))
        cost += _OUTSIDE_COST * _outside(rects, frame)
        for other in placed:
            cost += _CROSSING_COST * _crossings(starts, ends, other.leader)
        best = int(np.argmin(cost))
        rect = Rect(*rects[best])
        placed.append(PlacedLabel(rect, (to_point(starts[best]), to_point(ends[best]))))
        taken.append((rect.x0, rect.y0, rect.x1, rect.y1))
    return placed


def _candidates(request: LabelRequest) -> tuple[_Floats, _Floats, _Floats]:
    """Return the candidate placements of a label around its anchor point.

    The tuple holds the (N, 4) label rectangles and the (N, 2) start and end points of the leader
    lines that join them to the anchor.
    """
    angles = np.linspace(0, 2 * math.pi, _ANGLES, endpoint=False)
    directions = np.column_stack([np.cos(angles), np.sin(angles)])
    half = np.array([request.width_px, request.height_px]) / 2
    starts, ends, rects = [], [], []
    for reach in request.reaches_px:
        start = np.array(request.anchor) + directions * request.radius_px
        end = start + directions * reach
        # The leader ends at the label's near edge, so the center is half a label further out.
        center = end + directions * half
        starts.append(start)
        ends.append(end)
        rects.append(np.hstack([center - half, center + half]))
    return np.vstack(rects), np.vstack(starts), np.vstack(ends)


def _shape_cost(request: LabelRequest, rects: _Floats, starts: _Floats, ends: _Floats) -> _Floats:
    """Return a cost per label placement that favors short leader lines pointing outward."""
    length = np.asarray(np.linalg.norm(ends - starts, axis=1), np.float64)
    outwards = np.array(request.outwards, np.float64)
    norm = float(np.linalg.norm(outwards))
    if norm == 0:
        return length
    offset = (rects[:, :2] + rects[:, 2:]) / 2 - np.array(request.anchor)
    cosine = (offset @ outwards) / (norm * np.linalg.norm(offset, axis=1))
    return np.asarray(length + _DIRECTION_COST * (1 - cosine) / 2, np.float64)


def _overlap_px(rects: _Floats, taken: _Floats) -> _Floats:
    """Return the (N,) sums of the square roots of the overlap areas with taken rectangles."""
    low = np.maximum(rects[:, None, :2], taken[None, :, :2])
    high = np.minimum(rects[:, None, 2:], taken[None, :, 2:])
    shared = np.clip(high - low, 0, None).prod(axis=2)
    return np.asarray(np.sqrt(shared).sum(axis=1), np.float64)


def _outside(rects: _Floats, frame: Rect) -> _Floats:
    """Return (N,) values of 1 where a rectangle leaves the frame."""
    inside = (rects[:, :2] >= (frame.x0, frame.y0)).all(axis=1)
    inside &= (rects[:, 2:] <= (frame.x1, frame.y1)).all(axis=1)
    return np.asarray(~inside, np.float64)


def _crossings(starts: _Floats, ends: _Floats, other: tuple[Point, Point]) -> _Floats:
    """Return 1 for each of N line segments that crosses the segment `other`, else 0."""
    a, b = np.array(other[0]), np.array(other[1])
    one = _side(a, b, starts) * _side(a, b, ends) < 0
    two = _side(starts, ends, a) * _side(starts, ends, b) < 0
    return np.asarray(one & two, np.float64)


def _side(a: _Floats, b: _Floats, p: _Floats) -> _Floats:
    """Return a value whose sign gives the side of the line from a to b that p is on."""
    ab, ap = b - a, p - a
    return np.asarray(ab[..., 0] * ap[..., 1] - ab[..., 1] * ap[..., 0], np.float64)
