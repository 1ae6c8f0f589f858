"""Small drawings of a capture with fruitlet outlines and labels, using only NumPy.

Sketch pixels are those of the small drawing, as opposed to those of the full image.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from math import hypot
from typing import Protocol

import numpy as np

from fieldcam.tui.text.letters import BLOCK, render_large
from fieldcam.tui.widgets.picture import (
    EXCLUDED,
    OUTLINE,
    QUESTIONED,
    SELECTED,
    Crop,
    RgbColor,
    choose_crop,
    draw_ellipse,
    get_bounding_box,
    render_capture,
)
from fieldcam.values import Ellipse, Fruitlet, FruitletRef, ImageU8
from fieldcam.values.state import DisplayedCapture

Size = tuple[int, int]
"""The width and height in sketch pixels."""
REACH = 1.5
"""The distance, in fruitlet radii, within which a click hits a fruitlet."""
MIN_REACH = 3.0
"""The minimum of that distance in sketch pixels."""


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
        """Return the fruitlet at a sketch pixel."""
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
        """Return the fruitlet at a sketch pixel."""
        return (
            find_nearest(self.shown, self._get_crop(size), x, y)
            if get_target_fruitlets(self.shown)
            else None
        )

    def _get_crop(self, size: Size) -> Crop:
        """Return the crop around the known boxes, which makes the image size irrelevant."""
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
    """Return the target's living fruitlets."""
    ids = {seen.id for seen in shown.target if seen.living}
    return tuple(fruitlet for fruitlet in get_target_fruitlets(shown) if fruitlet.id in ids)


def find_nearest(shown: DisplayedCapture, frame: Crop, x: float, y: float) -> FruitletRef | None:
    """Return the target fruitlet at a sketch pixel, if one is close enough."""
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
    """Return the (h, w, 3) image with its labels drawn in, five `scale`-pixel dots high."""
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
