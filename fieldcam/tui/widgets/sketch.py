"""Drawings of a capture for the terminal, with fruitlet outlines and labels.

Sketch pixels are those of the drawing, as opposed to those of the rectified left image.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from math import ceil, cos, dist, floor, hypot, pi, sin
from typing import Protocol, TypeVar

import numpy as np
from PIL import Image

from fieldcam.dataset.decoder import demosaic_region, load_raw_view, load_rectified_region
from fieldcam.errors import ImageOffloadedError, ImageReadError
from fieldcam.tui.text.glyphs import BLOCK, render_large
from fieldcam.types import (
    AnalysisResult,
    Ellipse,
    Floats,
    Fruitlet,
    FruitletRef,
    ImageU8,
    PixelFormat,
    Region,
)
from fieldcam.types.events import Previewed
from fieldcam.types.images import BAYER_CELLS, as_rgb, brighten
from fieldcam.types.state import DisplayedCapture

RESTORE_HINT = "Restore it from a backup of the data folder. The measured sizes are kept."
_Coordinates = TypeVar("_Coordinates", float, Floats)
RgbColor = tuple[int, int, int]
Box = tuple[float, float, float, float]
"""x0, y0, x1, y1 in image pixels."""
OUTLINE: RgbColor = (255, 255, 255)
QUESTIONED: RgbColor = (255, 215, 95)
EXCLUDED: RgbColor = (255, 90, 90)
SELECTED: RgbColor = (90, 200, 255)
"""As in the themes: white is normal, yellow is a question, red is excluded, blue is selected."""
MARGIN = 1.3
"""The size of the crop relative to the cluster's extent, which leaves room for the labels."""
MIN_PX = 110.0
"""The smallest crop's shorter side, which shows one fruitlet with its surroundings."""
Size = tuple[int, int]
"""The width and height in sketch pixels."""
Point = tuple[float, float]
Disk = tuple[float, float, float]
"""The x, y and radius of something that a label should not cover, in sketch pixels."""
REACH = 1.1
"""The distance, in fruitlet radii, within which a click hits a fruitlet."""
MIN_REACH = 1.5
"""The minimum of that distance in sketch pixels."""
MIN_OUTLINED = 7
"""The width in sketch pixels below which an outline would hide more than it shows."""
CLOSE_UP_FRACTION = 0.42
"""The fraction of the width that the close-up of the selected fruitlet takes."""
CLOSE_UP_MARGIN = 1.5
MAX_GAP_MM = 60.0
"""A fruitlet that is farther than this from all members of a cluster is on another spur."""
SPOT_RADIUS_PX = 18.0
"""The radius of the ring around a weak detection, about that of a 10 mm fruitlet."""


def render_photo(shown: DisplayedCapture, frame: Crop, size: Size) -> ImageU8:
    """Render a crop of a capture's rectified left image as an (h, w, 3) image.

    Raises:
        OSError: If the file cannot be read.
        ImageReadError: If it is corrupted or offloaded.
    """
    x0, y0 = floor(frame.x0), floor(frame.y0)
    left, top = frame.x0 - x0, frame.y0 - y0
    right, bottom = left + size[0] * frame.px_per_cell, top + size[1] * frame.px_per_cell
    part = load_rectified_region(shown, Region(x0, y0, x0 + ceil(right), y0 + ceil(bottom)))
    # The whole photo sets the brightness, so that it does not change as the view moves.
    part = brighten(part, load_raw_view(shown))
    method = Image.Resampling.BOX if frame.px_per_cell > 2 else Image.Resampling.BICUBIC
    return np.array(Image.fromarray(part).resize(size, method, (left, top, right, bottom)))


def render_whole_photo(shown: DisplayedCapture, size: Size) -> ImageU8:
    """Render a capture's whole raw left image, which is faster than `render_photo`."""
    image = to_preview_rgb(load_raw_view(shown), shown.record.pixel_format)
    small = downscale(image, choose_crop((image.shape[1], image.shape[0]), size), size)
    return brighten(small, image)


def render_capture(
    shown: DisplayedCapture, size: Size, chosen: int | None, frame: Crop | None
) -> ImageU8:
    """Render a crop of a capture with its outlines, or without `frame` the whole image.

    The `chosen` fruitlet is highlighted. See `render_photo` for the errors.
    """
    if frame is None:
        return render_whole_photo(shown, size)
    image = render_photo(shown, frame, size)
    for fruitlet in sorted(get_target_fruitlets(shown), key=lambda each: each.id == chosen):
        color, outline = _get_color(shown, fruitlet, chosen), get_outline(fruitlet)
        if color != OUTLINE or outline.minor_px >= MIN_OUTLINED * frame.px_per_cell:
            draw_ellipse(image, frame, outline, color)
    return image


def _get_color(shown: DisplayedCapture, fruitlet: Fruitlet, chosen: int | None) -> RgbColor:
    """Return a target fruitlet's color: selected, excluded or ordinary."""
    if fruitlet.id == chosen:
        return SELECTED
    is_living = any(seen.id == fruitlet.id and seen.living for seen in shown.target)
    return OUTLINE if is_living else EXCLUDED


def get_outline(fruitlet: Fruitlet) -> Ellipse:
    """Return a fruitlet's fitted outline, or a circle in its box if it has none."""
    x0, y0, x1, y1 = fruitlet.box_px
    side_px = max(x1 - x0, y1 - y0)
    return fruitlet.outline or Ellipse(fruitlet.center_px, side_px, side_px, 0.0)


def format_image_error(error: OSError | ImageReadError) -> str:
    """Explain why an image is unavailable and what to do."""
    if isinstance(error, ImageOffloadedError):
        return str(error)
    if isinstance(error, FileNotFoundError):
        return f"This photo's file is missing. {RESTORE_HINT}"
    if isinstance(error, OSError):
        return f"Cannot read this photo's file: {error.strerror}."
    return f"This photo's file is corrupted. {RESTORE_HINT}"


@dataclass(frozen=True, slots=True)
class Crop:
    """The displayed part of an image, in image pixels."""

    x0: float
    y0: float
    px_per_cell: float
    """The number of image pixels per sketch pixel."""

    def to_sketch(self, px: tuple[_Coordinates, _Coordinates]) -> tuple[_Coordinates, _Coordinates]:
        """Convert image coordinates, as scalars or (N,) arrays, to sketch coordinates."""
        x, y = px
        return (x + 0.5 - self.x0) / self.px_per_cell, (y + 0.5 - self.y0) / self.px_per_cell

    def to_image(self, x: float, y: float) -> Point:
        """Convert sketch coordinates to image coordinates."""
        return self.x0 + x * self.px_per_cell - 0.5, self.y0 + y * self.px_per_cell - 0.5

    def to_disk(self, ellipse: Ellipse) -> Disk:
        """Return the disk that an ellipse in the image covers in the sketch."""
        return *self.to_sketch(ellipse.center_px), ellipse.major_px / 2 / self.px_per_cell


def to_preview_rgb(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Convert a raw image to (H, W, 3) RGB, which halves the resolution of a Bayer image."""
    if pixel_format is PixelFormat.YUYV_SIDE_BY_SIDE:
        return demosaic_region(image, pixel_format, Region.whole(image.shape[1], len(image)))
    if image.ndim == 3 or pixel_format not in BAYER_CELLS:
        return as_rgb(image)
    rows, columns = image.shape[0] // 2 * 2, image.shape[1] // 2 * 2
    even = image[:rows, :columns]
    red, green, _, blue = BAYER_CELLS[pixel_format]
    return np.stack([even[r::2, c::2] for r, c in (red, green, blue)], axis=2)


def choose_crop(image_px: tuple[int, int], size: Size, boxes: Sequence[Box] = ()) -> Crop:
    """Return the crop around some boxes, or without any the whole image."""
    if not boxes:
        return _fit_crop((0.0, 0.0), (float(image_px[0]), float(image_px[1])), 1.0, 0.0, size)
    return crop_around(boxes, size)


def get_target_boxes(result: AnalysisResult) -> list[Box]:
    """Return the boxes of the target's fruitlets and of its tag's corners."""
    corners = () if result.tag is None else result.tag.corners_px
    return [*(f.box_px for f in result.target), *((*corner, *corner) for corner in corners)]


def get_bounding_box(ellipse: Ellipse) -> Box:
    """Return the square that contains an ellipse at any rotation."""
    (x, y), reach = ellipse.center_px, ellipse.major_px / 2
    return x - reach, y - reach, x + reach, y + reach


def crop_around(boxes: Sequence[Box], size: tuple[int, int]) -> Crop:
    """Return the crop that contains all boxes."""
    low, high = np.array(boxes)[:, :2].min(axis=0), np.array(boxes)[:, 2:].max(axis=0)
    return _fit_crop(low, high, MARGIN, MIN_PX, size)


def _fit_crop(
    low: Sequence[float],
    high: Sequence[float],
    margin: float,
    least: float,
    size: tuple[int, int],
) -> Crop:
    """Return a crop centered on the box from `low` to `high` that fits a sketch of `size`.

    The box is enlarged by the factor `margin`, and to at least `least` image pixels.
    """
    (x0, y0), (x1, y1) = low, high
    scale = max((x1 - x0) * margin / size[0], (y1 - y0) * margin / size[1], least / min(size))
    center_x, center_y = (x0 + x1) / 2, (y0 + y1) / 2
    return Crop(float(center_x - scale * size[0] / 2), float(center_y - scale * size[1] / 2), scale)


def downscale(image: ImageU8, frame: Crop, size: tuple[int, int]) -> ImageU8:
    """Downscale a crop by block means to (height, width, 3), with black outside the image."""
    width, height = size
    columns = np.round(frame.x0 + np.arange(width + 1) * frame.px_per_cell).astype(int)
    rows = np.round(frame.y0 + np.arange(height + 1) * frame.px_per_cell).astype(int)
    small = np.zeros((height, width, 3), np.uint8)
    inside_x = [i for i in range(width) if columns[i] >= 0 and columns[i + 1] <= image.shape[1]]
    inside_y = [i for i in range(height) if rows[i] >= 0 and rows[i + 1] <= image.shape[0]]
    if not inside_x or not inside_y:
        return small
    x, y = slice(inside_x[0], inside_x[-1] + 1), slice(inside_y[0], inside_y[-1] + 1)
    part = image[rows[y.start] : rows[y.stop], columns[x.start] : columns[x.stop]]
    # An image smaller than the sketch repeats its last pixels.
    first_rows = np.minimum(rows[y] - rows[y.start], part.shape[0] - 1)
    first_columns = np.minimum(columns[x] - columns[x.start], part.shape[1] - 1)
    sums = np.add.reduceat(part, first_rows, axis=0, dtype=np.uint32)
    sums = np.add.reduceat(sums, first_columns, axis=1, dtype=np.uint32)
    heights = np.diff(rows[y.start : y.stop + 1])[:, None, None]
    widths = np.diff(columns[x.start : x.stop + 1])[None, :, None]
    small[y, x] = sums // np.maximum(heights * widths, 1)
    return small


def draw_ellipse(small: ImageU8, frame: Crop, ellipse: Ellipse, color: RgbColor) -> None:
    """Draw an ellipse on an (h, w, 3) sketch."""
    # The line lies just outside the fruit, so that it does not hide the edge.
    around_px = 1.5 * frame.px_per_cell
    ring = replace(
        ellipse, minor_px=ellipse.minor_px + around_px, major_px=ellipse.major_px + around_px
    )
    x, y = ring.points_px(16 + round(5 * ring.major_px / frame.px_per_cell)).T
    _set_pixels(small, *frame.to_sketch((x, y)), color)


def draw_line(
    small: ImageU8,
    start: tuple[float, float],
    end: tuple[float, float],
    color: RgbColor,
    dash: int | None = None,
) -> None:
    """Draw a line on an (h, w, 3) sketch. `dash` is the length of dashes and gaps."""
    steps = int(max(abs(end[0] - start[0]), abs(end[1] - start[1]))) + 1
    along = np.linspace(0, 1, steps + 1)
    if dash is not None:
        along = along[np.arange(steps + 1) // dash % 2 == 0]
    x, y = (one + along * (other - one) for one, other in zip(start, end, strict=True))
    _set_pixels(small, x, y, color)


def _set_pixels(small: ImageU8, x: Floats, y: Floats, color: RgbColor) -> None:
    """Set the pixels at (N,) coordinates, ignoring those outside the sketch."""
    columns, rows = np.floor(x).astype(int), np.floor(y).astype(int)
    inside = (rows >= 0) & (rows < small.shape[0]) & (columns >= 0) & (columns < small.shape[1])
    small[rows[inside], columns[inside]] = color


@dataclass(frozen=True, slots=True)
class Label:
    """A short text centered at (x, y) in sketch pixels."""

    x: float
    y: float
    text: str
    background: RgbColor
    ref: FruitletRef | None = None
    """The fruitlet that a click on the label selects."""


@dataclass(frozen=True, slots=True, eq=False)
class Painted:
    """A (height, width, 3) drawing and its labels."""

    image: ImageU8
    labels: tuple[Label, ...] = ()


class Sketch(Protocol):
    """A drawing that can be painted at any size."""

    @property
    def key(self) -> object:
        """A value that is equal for identical drawings, used to skip slow redraws."""
        ...

    def paint(self, size: Size, label_size: float = 1.0) -> Painted:
        """Paint the sketch, raising OSError or ImageReadError if its image is unavailable.

        `label_size` is the width of one character of a label, in sketch pixels.
        """
        ...

    def find_at(self, x: float, y: float, size: Size) -> FruitletRef | Point | None:
        """Return the fruitlet at a pixel of the drawing, or else the image point there."""
        ...


@dataclass(frozen=True, slots=True)
class Unseen:
    """A fruitlet that a capture does not show."""

    name: str
    outline: Ellipse
    """Its predicted outline."""


@dataclass(frozen=True, slots=True, eq=False)
class CaptureSketch:
    """A capture's cluster with numbered fruitlets, and beside it a close-up of the chosen one."""

    shown: DisplayedCapture
    chosen: int | None = None
    missing: tuple[Unseen, ...] = ()
    title: str = ""
    """The text in the upper left corner, in capital letters, digits and spaces."""
    shows_tag: bool = False
    """Whether the crop includes the tag, which helps to find the same point of view again."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return self.shown.left, self.shown.record.result, self.chosen, self.missing, self.title

    def paint(self, size: Size, label_size: float = 1.0) -> Painted:
        """Paint the capture with its outlines and labels."""
        part, frame = self._lay_out(size)
        image = np.zeros((size[1], size[0], 3), np.uint8)
        image[:, : part[0]] = render_capture(self.shown, part, self.chosen, frame)
        if frame is None:
            return Painted(image)
        for each in self.missing:
            draw_ellipse(image[:, : part[0]], frame, each.outline, QUESTIONED)
        labels = [
            *label_fruitlets(
                self.shown, frame, part, label_size, self.chosen, self.missing, self.title
            )
        ]
        x0 = part[0] + ceil(label_size)
        if (fruitlet := self._selected) is not None and x0 < size[0]:
            x1, y1, x2, y2 = get_bounding_box(get_outline(fruitlet))
            rest = size[0] - x0, size[1]
            close = _fit_crop((x1, y1), (x2, y2), CLOSE_UP_MARGIN, 0.0, rest)
            image[:, x0:] = render_photo(self.shown, close, rest)
            if number := get_name(self.shown, fruitlet.id):
                labels.append(Label(float(size[0]), 0.0, number, SELECTED))
        return Painted(image, tuple(labels))

    def find_at(self, x: float, y: float, size: Size) -> FruitletRef | Point | None:
        """Return the fruitlet at a pixel of the drawing, or else the image point there."""
        part, frame = self._lay_out(size)
        if frame is None or x >= part[0]:
            return None
        return find_nearest(self.shown, frame, x, y) or frame.to_image(x, y)

    @property
    def _selected(self) -> Fruitlet | None:
        found = (each for each in get_target_fruitlets(self.shown) if each.id == self.chosen)
        return next(found, None)

    def _lay_out(self, size: Size) -> tuple[Size, Crop | None]:
        """Return the size of the cluster's part of the drawing, and its crop if it has one."""
        if (result := self.shown.result) is None:
            return size, None
        if self._selected is not None:
            size = max(1, round(size[0] * (1 - CLOSE_UP_FRACTION))), size[1]
        boxes = [each.box_px for each in get_target_fruitlets(self.shown)]
        if not boxes:
            if result.tag is None or result.window is None:
                return size, None
            searched = result.window.region
            corners = (searched.x0, searched.y0), (searched.x1, searched.y1)
            return size, _fit_crop(*corners, 1.0, 0.0, size)
        boxes += [get_bounding_box(each.outline) for each in self.missing]
        boxes += [get_bounding_box(_make_ring(spot)) for spot in result.unsure_px]
        return size, crop_around([*boxes, *get_target_boxes(result) * self.shows_tag], size)


@dataclass(frozen=True, slots=True, eq=False)
class ZoomSketch:
    """A part of a capture, with a crosshair at its center."""

    shown: DisplayedCapture
    center_px: Point
    height_px: float
    """The height of the part that is shown, in image pixels."""
    has_overlay: bool = True
    edge_px: Point | None = None
    """The first edge that was marked, from which a line leads to the crosshair."""
    is_marking: bool = False
    """Whether edges are being marked, which outlines and labels would hide."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        view = self.center_px, self.height_px, self.has_overlay, self.edge_px, self.is_marking
        return self.shown.record.result, view

    def paint(self, size: Size, label_size: float = 1.0) -> Painted:
        """Paint the photo, and unless they are hidden, the outlines, labels and crosshair."""
        frame = self._get_crop(size)
        if self.is_marking:
            image = render_photo(self.shown, frame, size)
            if self.edge_px is not None:
                ends = frame.to_sketch(self.edge_px), frame.to_sketch(self.center_px)
                draw_line(image, *ends, QUESTIONED, dash=round(2 * label_size))
            _draw_crosshair(image, round(label_size))
            return Painted(image)
        if not self.has_overlay:
            return Painted(render_photo(self.shown, frame, size))
        image = render_capture(self.shown, size, None, frame)
        unsure_px = () if self.shown.result is None else self.shown.result.unsure_px
        outlined = get_target_fruitlets(self.shown)
        weak = [
            Unseen("?", _make_ring(spot))
            for spot in dict.fromkeys([*list_weak_detections(self.shown), *unsure_px])
            if not any(each.mask.covers(spot) for each in outlined)
        ]
        for each in weak:
            draw_ellipse(image, frame, each.outline, QUESTIONED)
        _draw_crosshair(image, round(label_size))
        return Painted(
            image, tuple(label_fruitlets(self.shown, frame, size, label_size, None, weak))
        )

    def find_at(self, x: float, y: float, size: Size) -> Point:
        """Return the point of the image at a pixel of the drawing."""
        return self._get_crop(size).to_image(x, y)

    def _get_crop(self, size: Size) -> Crop:
        (x, y), scale = self.center_px, self.height_px / size[1]
        return Crop(x - scale * (size[0] // 2 + 0.5), y - scale * (size[1] // 2 + 0.5), scale)


def paint_preview(preview: Previewed, size: Size, around: Sequence[Box] = ()) -> Painted:
    """Paint a preview with a ring around each fruitlet, and a yellow `?` if it has no size.

    The crop holds the fruitlets and the `around` boxes.
    """
    fruitlets, (height, width) = preview.cue.fruitlets or (), preview.image.shape[:2]
    rings = [Ellipse(each.center_px, each.width_px, each.width_px, 0.0) for each in fruitlets]
    frame = choose_crop((width, height), size, [*around, *map(get_bounding_box, rings)])
    image = brighten(downscale(as_rgb(preview.image), frame, size), preview.image)
    covered, labels = [frame.to_disk(ring) for ring in rings], []
    for index, (each, ring) in enumerate(zip(fruitlets, rings, strict=True)):
        color = QUESTIONED if each.diameter_mm is None else OUTLINE
        draw_ellipse(image, frame, ring, color)
        if each.diameter_mm is None:
            covered.append(_place_beside(covered[index], 1.25, covered, size))
            labels.append(Label(*covered[-1][:2], "?", color))
    return Painted(image, tuple(labels))


def _draw_crosshair(image: ImageU8, unit: int) -> None:
    """Draw a cross with an open center, and a dark edge if the sketch's pixels are small enough."""
    rows, columns = (np.abs(np.arange(n) - n // 2) for n in image.shape[:2])
    along, across = np.maximum.outer(rows, columns), np.minimum.outer(rows, columns)
    is_arm = (along >= max(unit, 2)) & (along <= 4 * unit)
    image[is_arm & (across <= unit // 4)] = 0
    image[is_arm & (across <= unit // 8)] = SELECTED


def list_weak_detections(shown: DisplayedCapture) -> list[Point]:
    """Return the centers of possible members of the target cluster, nearest to it first.

    Only detections that have a size are listed, so pointing at one always measures it.
    """
    if (result := shown.result) is None:
        return []
    ids, center = {seen.id for seen in shown.target}, get_cluster_center(shown)
    members_mm = [each.centroid_mm for each in get_target_fruitlets(shown) if each.centroid_mm]
    spots = (
        each.center_px
        for each in result.fruitlets
        if each.id not in ids
        and each.diameter_mm is not None
        and each.centroid_mm is not None
        and min((dist(each.centroid_mm, at) for at in members_mm), default=0) < MAX_GAP_MM
    )
    return sorted(spots, key=lambda spot: dist(spot, center))


def get_cluster_center(shown: DisplayedCapture) -> Point:
    """Return the center of an analyzed capture's target cluster, or else of its tag or image."""
    assert shown.result is not None
    if centers := [each.center_px for each in get_target_fruitlets(shown)]:
        x, y = np.mean(centers, axis=0)
        return float(x), float(y)
    width, height = shown.result.calibration.size_px
    return (width / 2, height / 2) if shown.result.tag is None else shown.result.tag.center_px


def _make_ring(center_px: Point) -> Ellipse:
    return Ellipse(center_px, 2 * SPOT_RADIUS_PX, 2 * SPOT_RADIUS_PX, 0.0)


def label_fruitlets(
    shown: DisplayedCapture,
    frame: Crop,
    size: Size,
    label_size: float,
    chosen: int | None = None,
    unseen: Sequence[Unseen] = (),
    title: str = "",
) -> Iterator[Label]:
    """Yield a label beside each numbered target fruitlet and each `unseen` one in the crop.

    The labels keep clear of a `title` in the upper left corner, which is yielded last.
    """
    summary = shown.record.result
    wanted = [
        (
            frame.to_disk(get_outline(each)),
            get_name(shown, each.id),
            _get_color(shown, each, chosen),
            None if summary is None else FruitletRef(summary.id, each.id),
        )
        for each in get_target_fruitlets(shown)
    ]
    wanted += [(frame.to_disk(each.outline), each.name, QUESTIONED, None) for each in unseen]
    covered = [disk for disk, *_ in wanted]
    covered += [((n + 0.5) * label_size, label_size, 2 * label_size) for n in range(len(title))]
    for disk, text, color, ref in wanted:
        if text and 0 <= disk[0] < size[0] and 0 <= disk[1] < size[1]:
            covered.append(_place_beside(disk, label_size * (1 + len(text) / 4), covered, size))
            yield Label(*covered[-1][:2], text, color, ref)
    if title:
        yield Label(0.0, 0.0, title, QUESTIONED)


def _place_beside(fruit: Disk, radius: float, covered: Sequence[Disk], size: Size) -> Disk:
    """Return the place next to a fruit where a label is inside the sketch and covers least."""
    x, y, reach = fruit[0], fruit[1], fruit[2] + radius

    def clearance(place: Disk) -> float:
        gaps = (dist(place[:2], each[:2]) - each[2] for each in covered if each is not fruit)
        border = min(place[0], place[1], size[0] - place[0], size[1] - place[1])
        return min(min(gaps, default=2 * reach), 2 * reach) + 4 * min(border - radius / 2, 0)

    angles = (step * pi / 6 - pi / 2 for step in range(12))
    return max(((x + reach * cos(a), y + reach * sin(a), radius) for a in angles), key=clearance)


def get_name(shown: DisplayedCapture, fruitlet: int) -> str:
    """Return a fruitlet's number as text, or an empty string if it has none."""
    return str(shown.record.get_number(fruitlet) or "")


def get_target_fruitlets(shown: DisplayedCapture) -> tuple[Fruitlet, ...]:
    """Return the fruitlets of the target cluster, after the operator's correction."""
    ids = {seen.id for seen in shown.target}
    fruitlets = () if shown.result is None else shown.result.fruitlets
    return tuple(fruitlet for fruitlet in fruitlets if fruitlet.id in ids)


def get_living_fruitlets(shown: DisplayedCapture) -> tuple[Fruitlet, ...]:
    """Return the target cluster's fruitlets not marked as fallen or as not a fruitlet."""
    ids = {seen.id for seen in shown.target if seen.living}
    return tuple(fruitlet for fruitlet in get_target_fruitlets(shown) if fruitlet.id in ids)


def find_nearest(shown: DisplayedCapture, frame: Crop, x: float, y: float) -> FruitletRef | None:
    """Return the target cluster's fruitlet near a pixel of the drawing, or None."""
    found = get_target_fruitlets(shown)
    if shown.record.result is None or not found:
        return None

    def distance(fruitlet: Fruitlet) -> float:
        column, row = frame.to_sketch(fruitlet.center_px)
        return hypot(column - x, row - y)

    closest = min(found, key=distance)
    x0, y0, x1, y1 = closest.box_px
    radius = max(x1 - x0, y1 - y0) / 2 / frame.px_per_cell
    if distance(closest) > max(REACH * radius, MIN_REACH):
        return None
    return FruitletRef(shown.record.result.id, closest.id)


def burn_in_labels(painted: Painted, scale: int) -> ImageU8:
    """Return a copy of the (h, w, 3) image with its labels drawn in block letters.

    Letters are five dots high, and each dot is `scale` pixels wide.
    """
    image = painted.image.copy()
    for label in painted.labels:
        dots = np.array([[letter == BLOCK for letter in line] for line in render_large(label.text)])
        dots = np.pad(dots.repeat(scale, 0).repeat(scale, 1), scale)
        height, width = dots.shape
        top = int(np.clip(label.y - height / 2, 0, max(0, image.shape[0] - height)))
        left = int(np.clip(label.x - width / 2, 0, max(0, image.shape[1] - width)))
        part = image[top : top + height, left : left + width]
        inside = dots[: part.shape[0], : part.shape[1], None]
        part[:] = np.where(inside, 0, np.array(label.background, np.uint8))
    return image
