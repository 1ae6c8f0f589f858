"""An analysis result on its left image: the full overlay, and a cluster's thumbnail.

`photos` draws the fruitlets. The overlay adds the tag, a scale bar, the verdict and a footer. Its
lengths are given for a picture of `DESIGN_WIDTH_PX`, and `unit` scales them to a wider one.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from statistics import median

import numpy as np
from PIL import Image, ImageDraw, ImageFilter

from fieldcam.report.canvas import (
    INK,
    Canvas,
    Color,
    Point,
    Rect,
    measure_pill_px,
    measure_text_px,
    trace_circle,
)
from fieldcam.report.photos import (
    Crop,
    Patch,
    Ring,
    draw_labels,
    draw_rings,
    draw_stalks,
    list_extremes,
    place_labels,
)
from fieldcam.types import AnalysisResult, Detection, Ellipse, Flag, ImageU8, Status, TagPose
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.images import as_rgb, brighten
from fieldcam.types.results import locate_spur_px
from fieldcam.vision.outline import trace_pixel_outline

# After Okabe and Ito's colorblind-safe palette, but light enough for dark text.
TARGET = "#ffc828"
NEIGHBOR_COLORS = ("#56b4e9", "#e09cc1", "#f58a3c", "#2fc49a")
STATUS_COLORS = {Status.ACCEPT: "#2fc49a", Status.CONFIRM: "#e69f00", Status.RETAKE: "#f0703c"}
UNASSIGNED = "#c8c8c8"
PAPER = "#f6f6f2"
MUTED = "#b0b4ba"
DESIGN_WIDTH_PX = 1440
"""A narrower image is enlarged to this width, so that the labels are legible."""
BANNER_PX = 60
FOOTER_PX = 30
PADDING_PX = 14
LABEL_PX = 36
LABEL_DISTANCES_PX = (10, 26, 44, 66, 92)
SCALE_BAR_MM = 10.0
CLOSE_UPS_PER_ROW = 6
CLOSE_UP_WIDTHS = 4.0
"""The side of the square that is kept around a fruitlet, relative to its length."""


@dataclass(frozen=True, slots=True)
class Banner:
    """The heading of an overlay."""

    status: Status
    text: str
    counts: str


@dataclass(frozen=True, slots=True, eq=False)
class CloseUp:
    """The part of a photo around one fruitlet."""

    image: ImageU8
    outline: Ellipse
    """In the pixels of `image`."""

    @classmethod
    def cut(cls, left: ImageU8, fruitlet: Detection) -> CloseUp:
        """Copy a fruitlet's surroundings from the rectified (H, W, 3) or (H, W) left image."""
        outline = fruitlet.get_outline()
        x, y = outline.center_px
        reach_px = CLOSE_UP_WIDTHS * outline.major_px / 2
        x0, y0 = max(round(x - reach_px), 0), max(round(y - reach_px), 0)
        image = left[y0 : round(y + reach_px) + 1, x0 : round(x + reach_px) + 1].copy()
        return cls(image, replace(outline, center_px=(x - x0, y - y0)))


def draw_overlay(
    left: ImageU8, result: AnalysisResult, footnote: str, banner: Banner | None = None
) -> ImageU8:
    """Draw a result over its rectified (H, W, 3) or (H, W) left image.

    Args:
        left: The image.
        result: Its result.
        footnote: The notice about the networks, from `Models.notice`.
        banner: The heading of a whole scan, whose numbers are the IDs of the result's target. By
            default, the heading is the result's own verdict, and no numbers are drawn.

    Returns:
        The RGB picture, which is at least `DESIGN_WIDTH_PX` wide.
    """
    width = max(left.shape[1], DESIGN_WIDTH_PX)
    crop = Crop(0.0, 0.0, left.shape[1] / width)
    height = round(len(left) / crop.scale)
    unit = width / DESIGN_WIDTH_PX
    # The target's rings come first, so that the neighbors' labels yield to theirs.
    fruitlets = sorted(result.fruitlets, key=lambda fruitlet: not fruitlet.in_target)
    fruitlets = [fruitlet for fruitlet in fruitlets if fruitlet.mask.area_px or fruitlet.outline]
    rings = [_make_ring(fruitlet, result, is_numbered=banner is not None) for fruitlet in fruitlets]
    reasons = "   ".join(reason.text for reason in result.verdict.reasons)
    banner = banner or Banner(result.verdict.status, reasons, _counts(result))

    enlarged = Image.fromarray(as_rgb(brighten(left))).resize((width, height))
    photo = np.asarray(enlarged)
    canvas = Canvas(_dim_surroundings(photo, rings, crop, unit))
    for fruitlet, ring in zip(fruitlets, rings, strict=True):
        if contour := _trace_mask(fruitlet):
            canvas.fill_polygon(
                [crop.to_picture(point_px) for point_px in contour], ring.color, 0.25
            )
    draw_stalks(canvas, rings, crop, 3 * unit)
    draw_rings(canvas, [ring for ring in rings if ring.is_dashed], crop, 2 * unit)
    draw_rings(canvas, [ring for ring in rings if not ring.is_dashed], crop, 3 * unit)

    taken = [_mark_unsure(canvas, crop.to_picture(point_px), unit) for point_px in result.unsure_px]
    if result.tag is not None:
        taken += _draw_tag(canvas, result.tag, crop, unit)
    if (range_mm := _target_range_mm(result)) is not None:
        length_px = result.calibration.px_per_mm(range_mm) * SCALE_BAR_MM / crop.scale
        taken.append(_draw_scale_bar(canvas, length_px, range_mm, unit))
    taken.append(_draw_banner(canvas, banner, unit))
    taken.append(_draw_footer(canvas, result, footnote, unit))
    distances_px = [distance_px * unit for distance_px in LABEL_DISTANCES_PX]
    draw_labels(
        canvas, place_labels(rings, crop, canvas.size, LABEL_PX * unit, taken, distances_px)
    )
    return canvas.to_array()


def draw_close_ups(rows: Sequence[tuple[ListedFruitlet, CloseUp | None]], width_px: int) -> ImageU8:
    """Draw each row of a list in a square with its number and size, as (H, width_px, 3) RGB.

    A row without a close-up, which no view shows, gets a dark square.
    """
    side_px = width_px // CLOSE_UPS_PER_ROW
    size = side_px - 2, side_px - 2
    label_px = side_px // 8
    lines = -(-len(rows) // CLOSE_UPS_PER_ROW)
    sheet = np.zeros((lines * side_px, width_px, 3), np.uint8)
    for index, (row, close_up) in enumerate(rows):
        if close_up is not None:
            ring = Ring(close_up.outline, "", TARGET, is_dashed=row.diameter_mm is None)
            crop = Crop.around(list_extremes([ring]), size)
            canvas = Canvas(crop.cut(close_up.image, size))
            draw_rings(canvas, [ring], crop, 2.0)
        else:
            canvas = Canvas(np.zeros((*size, 3), np.uint8))
        state = "no size" if row.refs else row.presence.replace("_", " ")
        text = state if row.diameter_mm is None else f"{row.diameter_mm:.1f} mm"
        color = MUTED if row.diameter_mm is None else TARGET
        canvas.draw_pill((side_px / 2, 0.75 * label_px), f"{row.number}: {text}", color, label_px)
        line, column = divmod(index, CLOSE_UPS_PER_ROW)
        y, x = line * side_px + 1, column * side_px + 1
        sheet[y : y + size[1], x : x + size[0]] = canvas.to_array()
    return sheet


def _make_ring(fruitlet: Detection, result: AnalysisResult, is_numbered: bool) -> Ring:
    """Return a fruitlet's ring, which follows its mask if no ellipse fits well."""
    fits = fruitlet.outline is not None and {Flag.BAD_OUTLINE, Flag.OUTLIER}.isdisjoint(
        fruitlet.flags
    )
    number = f"{fruitlet.id}: " if is_numbered and fruitlet.in_target else ""
    return Ring(
        fruitlet.get_outline(),
        number + _label(fruitlet),
        _fruitlet_color(fruitlet, result),
        is_dashed=fruitlet.diameter_mm is None,
        is_minor=not fruitlet.in_target,
        contour=() if fits else _trace_mask(fruitlet),
        label_color=MUTED if fruitlet.in_target and fruitlet.diameter_mm is None else None,
        spur_px=locate_spur_px([fruitlet], result.target) if fruitlet.in_target else None,
    )


def _trace_mask(fruitlet: Detection) -> tuple[Point, ...]:
    """Return the outline of a fruitlet's mask, or nothing if it encloses no area."""
    points = trace_pixel_outline(fruitlet.mask).tolist() if fruitlet.mask.area_px else []
    return tuple((x, y) for x, y in points) if len(points) > 2 else ()


def _dim_surroundings(photo: ImageU8, rings: Sequence[Ring], crop: Crop, unit: float) -> ImageU8:
    """Darken and desaturate everything except the target cluster, with a soft edge."""
    target = [ring.outline for ring in rings if not ring.is_minor]
    if not target:
        return photo
    spot = Image.new("L", (photo.shape[1], len(photo)))
    pen = ImageDraw.Draw(spot)
    middle = crop.to_picture(np.mean([ellipse.center_px for ellipse in target], axis=0))
    for outline in target:
        center = crop.to_picture(outline.center_px)
        radius = outline.major_px / 2 / crop.scale + 24 * unit
        pen.circle(center, radius, 255)
        pen.line([center, middle], 255, round(2 * radius))
    soft = spot.filter(ImageFilter.GaussianBlur(30 * unit))
    gray = photo.mean(axis=2, keepdims=True, dtype=np.float32)
    dimmed = np.rint((0.6 * photo + 0.4 * gray) * 0.6).astype(np.uint8)
    return np.asarray(Image.composite(Image.fromarray(photo), Image.fromarray(dimmed), soft))


def _mark_unsure(canvas: Canvas, center: Point, unit: float) -> Patch:
    """Circle a possibly unmeasured fruit with a question mark, and return the area."""
    x, y = center
    radius = 13 * unit
    size_px = 19 * unit
    circle = trace_circle(center, radius)
    canvas.fill_polygon(circle, INK, 0.3)
    canvas.draw_polygon(circle, PAPER, 1.6 * unit)
    canvas.draw_text((x - measure_text_px("?", size_px) / 2, y + 7 * unit), "?", size_px, PAPER)
    return Patch(x, y, radius)


def _draw_tag(canvas: Canvas, tag: TagPose, crop: Crop, unit: float) -> list[Patch]:
    """Outline the tag, write its ID and distance below it, and return the areas of both."""
    corners = np.array([crop.to_picture(corner_px) for corner_px in tag.corners_px])
    # Without a dark rim, the line would vanish on the white card.
    canvas.draw_polygon(corners, INK, 5 * unit)
    canvas.draw_polygon(corners, PAPER, 3 * unit)
    x, y = corners.mean(axis=0)
    square = Patch(x, y, float(np.linalg.norm(corners - (x, y), axis=1).max()))

    text = f"tag {tag.id}" if tag.range_mm is None else f"tag {tag.id}  ·  {tag.range_mm:.0f} mm"
    height_px = round(30 * unit)
    half_width = measure_pill_px(text, height_px) / 2
    x = np.clip(x, half_width, canvas.size[0] - half_width)
    y = min(corners[:, 1].max() + 0.8 * height_px, canvas.size[1] - FOOTER_PX * unit - height_px)
    canvas.draw_pill((x, y), text, UNASSIGNED, height_px)
    return [square, Patch(x, y, height_px / 2, half_width - height_px / 2)]


def _draw_scale_bar(canvas: Canvas, length_px: float, range_mm: float, unit: float) -> Patch:
    """Draw the scale bar in the bottom left corner, and return its area."""
    text = f"{SCALE_BAR_MM:g} mm at {range_mm:.0f} mm"
    size_px = 16 * unit
    padding = PADDING_PX * unit
    left = 2 * padding
    right = left + max(length_px, measure_text_px(text, size_px))
    bottom = canvas.size[1] - FOOTER_PX * unit - padding
    area = _draw_panel(canvas, Rect(padding, bottom - 48 * unit, right + padding, bottom))
    canvas.draw_text((left, bottom - 27 * unit), text, size_px, PAPER)
    y = bottom - 13 * unit
    ends = [(left, y), (left + length_px, y)]
    ticks = [[(x, y - 5 * unit), (x, y + 5 * unit)] for x, _ in ends]
    canvas.draw_lines([ends, *ticks], PAPER, 2 * unit)
    return area


def _draw_banner(canvas: Canvas, banner: Banner, unit: float) -> Patch:
    """Draw the verdict, its reasons and the counts across the top, and return the area."""
    area = _draw_panel(canvas, Rect(0, 0, canvas.size[0], BANNER_PX * unit))
    status = banner.status
    padding = PADDING_PX * unit
    height_px = round(40 * unit)
    width_px = measure_pill_px(status.upper(), height_px, roundness=0.2)
    center = padding + width_px / 2, area.y
    canvas.draw_pill(center, status.upper(), STATUS_COLORS[status], height_px, roundness=0.2)
    start = width_px + 2 * padding, area.y + 7 * unit
    _draw_text_row(canvas, start, banner.text, banner.counts, 20 * unit)
    return area


def _draw_footer(canvas: Canvas, result: AnalysisResult, footnote: str, unit: float) -> Patch:
    """Draw the footnote, the settings and the version along the bottom, and return the area."""
    width, height = canvas.size
    area = _draw_panel(canvas, Rect(0, height - FOOTER_PX * unit, width, height))
    made = f"method {result.settings.method}, stereo {result.settings.stereo}"
    if result.window is None:
        made = "no stereo depth"
    if result.software_version:
        made += f", fieldcam {result.software_version}"
    _draw_text_row(canvas, (PADDING_PX * unit, area.y + 5 * unit), footnote, made, 15 * unit)
    return area


def _draw_panel(canvas: Canvas, rect: Rect) -> Patch:
    """Darken a wide rectangle for text, and return an area that covers it."""
    canvas.fill_polygon(rect.corners, INK, 0.82)
    return Patch(*rect.center, (rect.y1 - rect.y0) / 2, (rect.x1 - rect.x0) / 2)


def _draw_text_row(canvas: Canvas, start: Point, text: str, aside: str, size_px: float) -> None:
    """Write `aside` at the right edge, and as much of `text` as fits between `start` and it."""
    x, baseline = start
    aside_x = canvas.size[0] - size_px - measure_text_px(aside, size_px)
    canvas.draw_text((aside_x, baseline), aside, size_px, MUTED)
    room_px = aside_x - size_px - x
    if measure_text_px(text, size_px) > room_px:
        while text and measure_text_px(f"{text}…", size_px) > room_px:
            text = text[:-1]
        text = f"{text.rstrip()}…"
    canvas.draw_text(start, text, size_px, PAPER)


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
