"""Small drawings of a capture with fruitlet outlines and labels, using only NumPy.

Sketch pixels are those of the small drawing, as opposed to those of the full image.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import hypot
from typing import Protocol, TypeVar

import numpy as np

from fieldcam.dataset.decoder import load_stored_image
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
)
from fieldcam.types.images import BAYER_CELLS, as_rgb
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
MARGIN = 1.25
"""The size of the crop relative to the cluster's extent."""
MIN_PX = 240.0
Size = tuple[int, int]
"""The width and height in sketch pixels."""
REACH = 1.5
"""The distance, in fruitlet radii, within which a click hits a fruitlet."""
MIN_REACH = 3.0
"""The minimum of that distance in sketch pixels."""


def render_capture(
    shown: DisplayedCapture,
    size: tuple[int, int],
    chosen: int | None = None,
    frame: Crop | None = None,
) -> ImageU8:
    """Render a capture with its outlines as an (h, w, 3) image, where `size` is (w, h).

    The `chosen` fruitlet is highlighted. Without `frame`, the crop shows the target and its tag.

    Raises:
        OSError: If the file cannot be read.
        ImageReadError: If it is corrupted or offloaded.
    """
    raw = load_stored_image(shown.left)
    image = to_preview_rgb(raw, shown.record.pixel_format)
    frame = frame or choose_crop(shown.result, (raw.shape[1], raw.shape[0]), size)
    ratio = image.shape[0] / raw.shape[0]
    scaled = Crop(frame.x0 * ratio, frame.y0 * ratio, frame.px_per_cell * ratio)
    small = downscale(image, scaled, size)
    living = {seen.id: seen.living for seen in shown.target}
    for fruitlet in () if shown.result is None else shown.result.fruitlets:
        if fruitlet.id in living and fruitlet.outline is not None:
            draw_ellipse(
                small, frame, fruitlet.outline, OUTLINE if living[fruitlet.id] else EXCLUDED
            )
            if fruitlet.id == chosen:
                draw_ellipse(small, frame, fruitlet.outline, SELECTED)
    return small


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


def to_preview_rgb(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Convert a raw image to (H, W, 3) RGB, which halves the resolution of a Bayer image."""
    if image.ndim == 3 or pixel_format not in BAYER_CELLS:
        return as_rgb(image)
    rows, columns = image.shape[0] // 2 * 2, image.shape[1] // 2 * 2
    even = image[:rows, :columns]
    red, green, _, blue = BAYER_CELLS[pixel_format]
    return np.stack([even[r::2, c::2] for r, c in (red, green, blue)], axis=2)


def choose_crop(
    result: AnalysisResult | None,
    image_px: tuple[int, int],
    size: tuple[int, int],
    also: Sequence[Box] = (),
) -> Crop:
    """Return the crop around the target, its tag and the `also` boxes, or the whole image.

    `size` is the sketch's width and height.
    """
    boxes = [*also] if result is None else [*also, *get_target_boxes(result)]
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

    The box is enlarged by the factor `margin`, and the crop is at least `least` image pixels wide.
    """
    (x0, y0), (x1, y1) = low, high
    scale = max((x1 - x0) * margin / size[0], (y1 - y0) * margin / size[1], least / size[0])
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
    x, y = ellipse.points_px(160).T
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
    """A letter or number centered at (x, y) in sketch pixels."""

    x: float
    y: float
    text: str
    background: RgbColor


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

    def paint(self, size: Size) -> Painted:
        """Paint the sketch, raising OSError or ImageReadError if its image is unavailable."""
        ...

    def find_at(self, x: float, y: float, size: Size) -> FruitletRef | None:
        """Return the fruitlet at a pixel of the drawing of this `size`, or None."""
        ...


@dataclass(frozen=True, slots=True)
class Unseen:
    """A fruitlet that a capture does not show."""

    name: str
    outline: Ellipse
    """Its predicted outline."""


@dataclass(frozen=True, slots=True, eq=False)
class CaptureSketch:
    """A sketch of one capture with its lettered target fruitlets, one of them highlighted."""

    shown: DisplayedCapture
    chosen: int | None = None
    missing: tuple[Unseen, ...] = ()
    title: str = ""
    """The text in the upper left corner, in capital letters, digits and spaces."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return (
            self.shown.left,
            self.shown.record.result,
            self.chosen,
            self.missing,
            self.title,
        )

    def paint(self, size: Size) -> Painted:
        """Paint the capture with its outlines and labels."""
        frame = self._get_crop(size) if self.missing else None
        image = render_capture(self.shown, size, self.chosen, frame)
        for each in self.missing:
            draw_ellipse(image, self._get_crop(size), each.outline, QUESTIONED)
        return Painted(image, tuple(self._iter_labels(size)))

    def find_at(self, x: float, y: float, size: Size) -> FruitletRef | None:
        """Return the fruitlet at a pixel of the drawing of this `size`, or None."""
        return (
            find_nearest(self.shown, self._get_crop(size), x, y)
            if get_target_fruitlets(self.shown)
            else None
        )

    def _get_crop(self, size: Size) -> Crop:
        """Return the crop around the target cluster, its tag and any missing fruitlets."""
        also = [get_bounding_box(each.outline) for each in self.missing]
        return choose_crop(self.shown.result, (1, 1), size, also)

    def _iter_labels(self, size: Size) -> Iterator[Label]:
        """Yield the labels. Those of visible fruitlets come last, so they win overlaps."""
        if self.title:
            yield Label(0.0, 0.0, self.title, QUESTIONED)
        for each in self.missing:
            yield Label(
                *self._get_crop(size).to_sketch(each.outline.center_px), each.name, QUESTIONED
            )
        for fruitlet in get_target_fruitlets(self.shown):
            yield self._make_label(fruitlet, size)

    def _make_label(self, fruitlet: Fruitlet, size: Size) -> Label:
        """Return a fruitlet's letter label, colored as selected, excluded or ordinary."""
        x, y = self._get_crop(size).to_sketch(fruitlet.center_px)
        living = {seen.id: seen.living for seen in self.shown.target}
        background = OUTLINE if living[fruitlet.id] else EXCLUDED
        background = SELECTED if fruitlet.id == self.chosen else background
        return Label(x, y, get_letter(self.shown, fruitlet.id), background)


def get_letter(shown: DisplayedCapture, fruitlet: int) -> str:
    """Return a fruitlet's letter in a capture, or an empty string if there is no result."""
    result = shown.record.result
    return "" if result is None else result.letter(fruitlet)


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
