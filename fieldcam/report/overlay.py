"""Annotated left images: the full result overlay and cluster thumbnails."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from statistics import median

import cv2
import numpy as np

from fieldcam.report.drawing import (
    Canvas,
    Color,
    LabelRequest,
    PlacedLabel,
    Point,
    Rect,
    Typeface,
    circle,
    place_labels,
    to_point,
)
from fieldcam.types import AnalysisResult, Detection, Flag, ImageU8, Status
from fieldcam.types.images import as_rgb, brighten
from fieldcam.vision.outline import trace_pixel_outline

NEIGHBOR_COLORS: tuple[Color, ...] = ((86, 180, 233), (204, 121, 167), (213, 94, 0), (0, 158, 115))
UNASSIGNED: Color = (200, 200, 200)
INK: Color = (16, 18, 22)
PAPER: Color = (246, 246, 242)
MUTED: Color = (176, 180, 186)
STATUS_COLORS: dict[Status, Color] = {
    Status.ACCEPT: (0, 158, 115),
    Status.CONFIRM: (230, 159, 0),
    Status.RETAKE: (213, 94, 0),
}
STATUS_INKS: dict[Status, Color] = {
    Status.ACCEPT: PAPER,
    Status.CONFIRM: INK,
    Status.RETAKE: PAPER,
}
_DESIGN_WIDTH_PX = 1440
_SCALE_BAR_MM = 10.0
THUMBNAIL_PX = 360
"""The side of a square thumbnail."""
JPEG_QUALITY = 85
"""The JPEG quality."""
_MARGIN = 0.15
"""The margin around the fruitlets, as a fraction of their extent."""
_LINE: Color = (255, 200, 40)
_INK: Color = (16, 18, 22)
_FACE = Typeface(22, bold=True)


# Okabe and Ito's colorblind-safe palette.
TARGET: Color = (255, 200, 40)


def draw_overlay(left: ImageU8, result: AnalysisResult, footnote: str) -> ImageU8:
    """Draw a result over its rectified (H, W, 3) or (H, W) left image.

    `footnote` is the notice about the networks, from `Models.notice`.
    """
    return _Overlay(brighten(left), result).draw(footnote)


@dataclass(frozen=True, slots=True)
class _Styled:
    """A fruitlet with its drawing style."""

    fruitlet: Detection
    color: Color
    zoom: float

    @property
    def outline(self) -> list[Point]:
        """The closed outline in canvas pixels: the ellipse, or the mask's if that fits badly."""
        ellipse = self.fruitlet.outline
        fits = not {Flag.BAD_OUTLINE, Flag.OUTLIER} & set(self.fruitlet.flags)
        if ellipse is not None and (fits or self.fruitlet.mask.area_px == 0):
            return [_to_canvas((x, y), self.zoom) for x, y in ellipse.points_px(72).tolist()]
        return [_to_canvas((x, y), self.zoom) for x, y in trace_pixel_outline(self.fruitlet.mask)]

    @property
    def center(self) -> Point:
        """The fruitlet's center in canvas pixels."""
        return _to_canvas(self.fruitlet.center_px, self.zoom)

    @property
    def bounds(self) -> Rect:
        """The bounding box of the fruitlet's outline in canvas pixels."""
        return Rect.around(self.outline)


class _Overlay:
    """A renderer that draws the overlay's layers from back to front."""

    def __init__(self, left: ImageU8, result: AnalysisResult) -> None:
        rgb = as_rgb(left)
        self._zoom = max(1.0, _DESIGN_WIDTH_PX / rgb.shape[1])
        self._result = result
        self._canvas = Canvas(_upscale(rgb, self._zoom))
        self._unit: float = self._canvas.image.shape[1] / _DESIGN_WIDTH_PX
        self._banner_px = 60 * self._unit
        self._footer_px = 30 * self._unit
        self._styled = [
            _Styled(f, _fruitlet_color(f, result), self._zoom)
            for f in sorted(result.fruitlets, key=lambda f: f.in_target)
            if f.mask.area_px or f.outline
        ]

    def draw(self, footnote: str) -> ImageU8:
        """Paint all annotations and return the (H, W, 3) image, with `footnote` in its footer.

        The image is at least as wide as the reference layout.
        """
        self._dim_surroundings()
        for styled in self._styled:
            self._paint_mask(styled)
        for styled in self._styled:
            self._paint_outline(styled)
        self._paint_uncertain()
        tag_rect = self._paint_tag()
        self._paint_labels([] if tag_rect is None else [tag_rect])
        self._paint_scale_bar()
        self._paint_banner()
        self._paint_footer(footnote)
        return self._canvas.image

    def _px(self, design_px: float) -> float:
        """Scale a length from the overlay's reference layout to canvas pixels."""
        return design_px * self._unit

    def _face(self, size_px: float, bold: bool = False) -> Typeface:
        return Typeface(max(9, round(self._px(size_px))), bold)

    def _dim_surroundings(self) -> None:
        """Darken and desaturate everything except the target, with a soft edge."""
        target = [styled for styled in self._styled if styled.fruitlet.in_target]
        if not target:
            return
        image = self._canvas.image
        spot = np.zeros(image.shape[:2], np.uint8)
        points = np.rint([p for styled in target for p in styled.outline]).astype(np.int32)
        cv2.fillConvexPoly(spot, cv2.convexHull(points.reshape(-1, 1, 2)), 255)
        # Quarter resolution is enough for such a wide blur, and 16 times faster.
        small = cv2.resize(spot, None, fx=0.25, fy=0.25, interpolation=cv2.INTER_AREA)
        reach = max(1, round(self._px(9)))
        small = cv2.dilate(small, np.ones((reach, reach), np.uint8))
        small = cv2.GaussianBlur(small, (0, 0), self._px(9))
        weight = cv2.resize(small, image.shape[1::-1]).astype(np.float32)[..., None] / 255
        gray = image.mean(axis=2, keepdims=True, dtype=np.float32)
        dimmed = (0.6 * image + 0.4 * gray) * 0.6
        image[:] = np.rint(weight * image + (1 - weight) * dimmed).astype(np.uint8)

    def _paint_mask(self, styled: _Styled) -> None:
        """Tint a fruitlet's pixels with its color, more strongly in the target cluster."""
        mask = styled.fruitlet.mask
        if mask.area_px == 0:
            return
        padded = np.pad(mask.window.astype(np.uint8) * 255, 2)
        soft = cv2.GaussianBlur(_upscale(padded, self._zoom), (0, 0), 0.8 * self._zoom)
        corner = (round((mask.x0 - 2) * self._zoom), round((mask.y0 - 2) * self._zoom))
        alpha = 0.3 if styled.fruitlet.in_target else 0.22
        self._canvas.tint(*corner, np.asarray(soft, np.uint8), styled.color, alpha)

    def _paint_outline(self, styled: _Styled) -> None:
        """Outline a fruitlet: dashed if unsized, else bold in the target cluster, else thin."""
        outline = styled.outline
        if styled.fruitlet.diameter_mm is None:
            for dash in _dashes(outline, self._px(6)):
                self._canvas.polyline(dash, styled.color, self._px(1.4), alpha=0.9)
            return
        if not styled.fruitlet.in_target:
            self._canvas.polyline(outline, styled.color, self._px(1), alpha=0.8, closed=True)
            return
        self._canvas.polyline(outline, INK, self._px(4), alpha=0.35, closed=True)
        self._canvas.polyline(outline, styled.color, self._px(2), closed=True)

    def _paint_uncertain(self) -> None:
        """Mark possibly unmeasured fruit with a question mark."""
        face, radius = self._face(17, bold=True), self._px(13)
        for placement in self._result.unsure_px:
            x, y = _to_canvas(placement, self._zoom)
            ring = circle((x, y), radius)
            self._canvas.polyline(ring, INK, self._px(4), alpha=0.4, closed=True)
            self._canvas.polyline(ring, PAPER, self._px(1.6), closed=True)
            self._chip(Rect(x - radius, y - radius, x + radius, y + radius), "?", face, PAPER, 0.0)

    def _paint_tag(self) -> Rect | None:
        """Outline and label the tag, and return the rectangle that both occupy."""
        tag = self._result.tag
        if tag is None:
            return None
        corners = [_to_canvas(p, self._zoom) for p in tag.corners_px]
        self._canvas.polyline(corners, INK, self._px(5), alpha=0.4, closed=True)
        self._canvas.polyline(corners, PAPER, self._px(2), closed=True)
        drawn = Rect.around(corners)
        distance = "" if tag.range_mm is None else f"  ·  {tag.range_mm:.0f} mm"
        name, face = f"tag {tag.id}{distance}", self._face(17, bold=True)
        chip = Rect(0, 0, face.width_px(name) + self._px(18), self._px(27))
        x = min(max(drawn.x0, self._px(8)), self._canvas.bounds.x1 - chip.x1 - self._px(8))
        y = min(drawn.y1 + self._px(7), self._canvas.bounds.y1 - self._footer_px - chip.y1)
        placed = Rect(x, y, x + chip.x1, y + chip.y1)
        self._chip(placed, name, face, PAPER, 0.78)
        return Rect(min(drawn.x0, x), drawn.y0, max(drawn.x1, placed.x1), placed.y1)

    def _paint_labels(self, avoid: Sequence[Rect]) -> None:
        """Lay out and draw all fruitlet labels, keeping them clear of the `avoid` rectangles."""
        target = [styled for styled in self._styled if styled.fruitlet.in_target]
        others = [styled for styled in self._styled if not styled.fruitlet.in_target]
        bounds, edge = self._canvas.bounds, self._px(8)
        frame = Rect(
            edge, self._banner_px + edge, bounds.x1 - edge, bounds.y1 - self._footer_px - edge
        )
        # Place the target's labels first, so that the neighbors' small ones yield to them.
        fruits = [styled.bounds for styled in self._styled]
        requests = [
            self._request_label(styled, _centroid(target), 21, (14, 26, 42, 62, 90))
            for styled in target
        ]
        requests += [
            self._request_label(styled, styled.center, 14, (3, 14, 30)) for styled in others
        ]
        placements = place_labels(requests, frame, [*avoid, *fruits])
        for styled, placement in zip([*target, *others], placements, strict=True):
            self._paint_label(styled, placement)

    def _request_label(
        self, styled: _Styled, centroid: Point, size_px: float, reaches: Iterable[float]
    ) -> LabelRequest:
        """Describe a fruitlet's label for `place_labels`, pointing away from `centroid`.

        `size_px` is the font size, and `reaches` holds the leader line lengths to try.
        """
        text, face = _label(styled.fruitlet), self._face(size_px, bold=styled.fruitlet.in_target)
        bounds, center = styled.bounds, styled.center
        return LabelRequest(
            anchor=center,
            radius_px=max(bounds.x1 - bounds.x0, bounds.y1 - bounds.y0) / 2,
            outwards=(center[0] - centroid[0], center[1] - centroid[1]),
            width_px=face.width_px(text) + self._px(18 if styled.fruitlet.in_target else 8),
            height_px=self._px(size_px * 1.5),
            reaches_px=tuple(self._px(r) for r in reaches),
        )

    def _paint_label(self, styled: _Styled, placement: PlacedLabel) -> None:
        """Draw a fruitlet's size label, with a leader line if it is in the target cluster."""
        text = _label(styled.fruitlet)
        if not styled.fruitlet.in_target:
            self._chip(placement.rect, text, self._face(14), styled.color, 0.35)
            return
        start, end = placement.leader
        self._canvas.polyline([start, end], INK, self._px(3.4), alpha=0.35)
        self._canvas.polyline([start, end], styled.color, self._px(1.4))
        self._canvas.dot(start, self._px(3), styled.color)
        sized = styled.fruitlet.diameter_mm is not None
        self._chip(
            placement.rect, text, self._face(21, bold=True), styled.color if sized else MUTED, 0.8
        )  # fmt: skip

    def _chip(self, rect: Rect, text: str, face: Typeface, color: Color, alpha: float) -> None:
        """Draw text on a dark rounded background."""
        self._canvas.panel(rect, INK, alpha, self._px(6))
        x, y = rect.center
        at = (x - face.width_px(text) / 2, y + face.cap_height_px / 2)
        self._canvas.text(at, text, face, color)

    def _paint_scale_bar(self) -> None:
        """Draw a 10 mm scale bar for the target cluster's distance, if that is known."""
        range_mm = _target_range_mm(self._result)
        if range_mm is None:
            return
        length = self._result.calibration.px_per_mm(range_mm) * _SCALE_BAR_MM * self._zoom
        text = f"10 mm at {range_mm:.0f} mm"
        face, pad = self._face(15), self._px(12)
        x0, y1 = self._px(16), self._canvas.bounds.y1 - self._footer_px - self._px(14)
        width = max(length, face.width_px(text)) + 2 * pad
        self._canvas.panel(Rect(x0, y1 - self._px(48), x0 + width, y1), INK, 0.62, self._px(6))
        self._canvas.text((x0 + pad, y1 - self._px(27)), text, face, PAPER)
        y, tick = y1 - self._px(13), self._px(5)
        ends = [(x0 + pad, y), (x0 + pad + length, y)]
        self._canvas.polyline(ends, PAPER, self._px(2))
        for x, _ in ends:
            self._canvas.polyline([(x, y - tick), (x, y + tick)], PAPER, self._px(2))

    def _paint_banner(self) -> None:
        """Draw the banner with the verdict across the top of the image."""
        bounds, verdict = self._canvas.bounds, self._result.verdict
        self._canvas.panel(Rect(0, 0, bounds.x1, self._banner_px), INK, 0.82)
        face, pad = self._face(24, bold=True), self._px(14)
        status = verdict.status.upper()
        pill = Rect(
            pad, self._px(11), pad + face.width_px(status) + 2 * pad, self._banner_px - self._px(11)
        )
        self._canvas.panel(pill, STATUS_COLORS[verdict.status], 1.0, self._px(8))
        baseline = self._banner_px / 2 + face.cap_height_px / 2
        self._canvas.text((pill.x0 + pad, baseline), status, face, STATUS_INKS[verdict.status])
        counts, small = _counts(self._result), self._face(19)
        right = bounds.x1 - pad - small.width_px(counts)
        self._canvas.text((right, baseline), counts, small, MUTED)
        reasons = "   ".join(reason.text for reason in verdict.reasons)
        space = right - pill.x1 - 2 * self._px(18)
        self._canvas.text(
            (pill.x1 + self._px(18), baseline), _truncate(reasons, small, space), small, PAPER
        )  # fmt: skip

    def _paint_footer(self, footnote: str) -> None:
        """Draw the bottom strip with `footnote`, the analysis settings and the version."""
        bounds = self._canvas.bounds
        top, pad, face = bounds.y1 - self._footer_px, self._px(14), self._face(14)
        self._canvas.panel(Rect(0, top, bounds.x1, bounds.y1), INK, 0.82)
        baseline = top + self._footer_px / 2 + face.cap_height_px / 2
        settings = self._result.settings
        made = f"method {settings.method}, stereo {settings.stereo}"
        if self._result.software_version:
            made += f", fieldcam {self._result.software_version}"
        right = bounds.x1 - pad - face.width_px(made)
        self._canvas.text((right, baseline), made, face, MUTED)
        self._canvas.text((pad, baseline), _truncate(footnote, face, right - 2 * pad), face, PAPER)


def _upscale(image: ImageU8, zoom: float) -> ImageU8:
    """Return a copy of the image resized by the factor `zoom` with bicubic interpolation."""
    if zoom == 1.0:
        return image.copy()
    size = (round(image.shape[1] * zoom), round(image.shape[0] * zoom))
    return np.asarray(cv2.resize(image, size, interpolation=cv2.INTER_CUBIC), np.uint8)


def _to_canvas(point: Point, zoom: float) -> Point:
    """Convert an image position to the canvas, keeping pixel centers aligned."""
    return (point[0] + 0.5) * zoom - 0.5, (point[1] + 0.5) * zoom - 0.5


def _fruitlet_color(fruitlet: Detection, result: AnalysisResult) -> Color:
    """Return a fruitlet's drawing color: target cluster, neighboring cluster or neither."""
    if fruitlet.in_target:
        return TARGET
    if fruitlet.cluster is None:
        return UNASSIGNED
    neighbors = sorted(
        {f.cluster for f in result.fruitlets if not f.in_target and f.cluster is not None}
    )
    return NEIGHBOR_COLORS[neighbors.index(fruitlet.cluster) % len(NEIGHBOR_COLORS)]


def _dashes(outline: Sequence[Point], length_px: float) -> list[list[Point]]:
    """Split a closed line into dashes of about the given length."""
    closed = np.array([*outline, outline[0]])
    walked = np.concatenate([[0.0], np.cumsum(np.hypot(*np.diff(closed, axis=0).T))])
    pieces = max(4, 2 * round(walked[-1] / (2 * length_px)))
    edges = np.linspace(0, walked[-1], pieces + 1)
    return [
        [
            (float(np.interp(s, walked, closed[:, 0])), float(np.interp(s, walked, closed[:, 1])))
            for s in np.linspace(start, end, 5)
        ]
        for start, end in zip(edges[::2], edges[1::2], strict=False)
    ]


def _centroid(fruitlets: Sequence[_Styled]) -> Point:
    """Return the mean canvas position of the fruitlets, or (0, 0) if there are none."""
    return (
        to_point(np.mean([styled.center for styled in fruitlets], axis=0))
        if fruitlets
        else (0.0, 0.0)
    )


def _label(fruitlet: Detection) -> str:
    """Return a fruitlet's label: its diameter, or else the flags that prevented sizing."""
    if fruitlet.diameter_mm is not None:
        return f"{fruitlet.diameter_mm:.1f}{' mm' if fruitlet.in_target else ''}"
    return ", ".join(flag.label for flag in fruitlet.flags) or "not sized"


def _target_range_mm(result: AnalysisResult) -> float | None:
    """Return the median distance to the target fruitlets, else to the tag, else None."""
    ranges = [f.range_mm for f in result.target if f.range_mm is not None]
    if ranges:
        return median(ranges)
    return None if result.tag is None else result.tag.range_mm


def _counts(result: AnalysisResult) -> str:
    """Format how many target fruitlets were sized, and how many the last visit had."""
    target = result.target
    sized = sum(f.diameter_mm is not None for f in target)
    text = f"{sized} of {len(target)} sized"
    expected = result.expectation.fruitlets
    return text if expected is None else f"{text},  {expected} last visit"


def _truncate(text: str, face: Typeface, max_px: float) -> str:
    """Truncate text with an ellipsis if it does not fit."""
    if face.width_px(text) <= max_px:
        return text
    while text and face.width_px(text + "…") > max_px:
        text = text[:-1]
    return text.rstrip() + "…" if text else ""


def render_thumbnail(left: ImageU8, fruitlets: Mapping[str, Detection]) -> bytes:
    """Return a JPEG crop of a cluster from the rectified (H, W, 3) or (H, W) left image.

    `fruitlets` maps labels to the fruitlets to outline. If it is empty, the image's central square
    is shown.
    """
    rgb = as_rgb(left)
    outlines = {
        name: trace_pixel_outline(f.mask) for name, f in fruitlets.items() if f.mask.area_px
    }
    corner, side = _crop_square(rgb, np.concatenate([*outlines.values(), np.empty((0, 2))]))
    transform = np.array([[1, 0, -corner[0]], [0, 1, -corner[1]]]) * (THUMBNAIL_PX / side)
    canvas = Canvas(
        np.asarray(cv2.warpAffine(rgb, transform, (THUMBNAIL_PX, THUMBNAIL_PX)), np.uint8)
    )
    shown = {
        name: [to_point(p) for p in (points - corner) * (THUMBNAIL_PX / side)]
        for name, points in outlines.items()
    }
    for points in shown.values():
        canvas.polyline(points, _INK, 4, alpha=0.35, closed=True)
        canvas.polyline(points, _LINE, 2, closed=True)
    for name, points in shown.items():
        _draw_name(canvas, to_point(np.mean(points, axis=0)), name)
    done, data = cv2.imencode(
        ".jpg", canvas.image[..., ::-1], [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY]
    )
    assert done  # Only an unknown format can fail.
    return data.tobytes()


def _crop_square(image: ImageU8, points: np.ndarray) -> tuple[np.ndarray, float]:
    """Return the (2,) corner and the side of the crop, which may extend past the image."""
    height, width = image.shape[:2]
    if not len(points):
        return np.array([(width - height) / 2, 0.0]), float(height)
    low, high = points.min(axis=0), points.max(axis=0)
    side = float((high - low).max()) * (1 + 2 * _MARGIN)
    return (low + high - side) / 2, side


def _draw_name(canvas: Canvas, at: Point, text: str) -> None:
    """Draw a thumbnail label on a dark background, centered on `at`."""
    half, up = _FACE.width_px(text) / 2, _FACE.cap_height_px / 2
    plate = Rect(at[0] - half, at[1] - up, at[0] + half, at[1] + up).expand(5)
    canvas.panel(plate, _INK, 0.7, 5)
    canvas.text((at[0] - half, at[1] + up), text, _FACE, _LINE)
