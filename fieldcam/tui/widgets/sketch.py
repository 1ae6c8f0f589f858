"""Small drawings of a capture with fruitlet outlines and labels, using only NumPy.

Sketch pixels are those of the small drawing, as opposed to those of the full image.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from math import hypot
from typing import Protocol

import numpy as np

from fieldcam.tui.text.letters import BLOCK, big
from fieldcam.tui.widgets.picture import (
    ASKED,
    CHOSEN,
    OUTLINE,
    STRUCK,
    Colour,
    Cutout,
    box_around,
    draw,
    frame_of,
    still,
)
from fieldcam.values import Ellipse, Fruitlet, ImageU8, Place
from fieldcam.values.state import Shown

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
    ground: Colour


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

    def at(self, x: float, y: float, size: Size) -> Place | None:
        """Return the fruitlet at a sketch pixel."""
        ...


@dataclass(frozen=True, slots=True)
class Unseen:
    """A fruitlet that a capture does not show."""

    name: str
    outline: Ellipse
    """Its predicted outline."""


@dataclass(frozen=True, slots=True, eq=False)
class Still:
    """A sketch of one capture with its lettered target fruitlets, one of them highlighted."""

    shown: Shown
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
        frame = self._frame(size) if self.missing else None
        image = still(self.shown, size, self.chosen, frame)
        for each in self.missing:
            draw(image, self._frame(size), each.outline, ASKED)
        return Painted(image, tuple(self._labels(size)))

    def at(self, x: float, y: float, size: Size) -> Place | None:
        """Return the fruitlet at a sketch pixel."""
        return nearest(self.shown, self._frame(size), x, y) if targets(self.shown) else None

    def _frame(self, size: Size) -> Cutout:
        """Return the crop around the known boxes, which makes the image size irrelevant."""
        also = [box_around(each.outline) for each in self.missing]
        return frame_of(self.shown.reading, (1, 1), size, also)

    def _labels(self, size: Size) -> Iterator[Label]:
        """Yield the labels. Those of visible fruitlets come last, so they win overlaps."""
        if self.title:
            yield Label(0.0, 0.0, self.title, ASKED)
        for each in self.missing:
            yield Label(*self._frame(size).place(each.outline.center_px), each.name, ASKED)
        for fruitlet in targets(self.shown):
            yield self._label(fruitlet, size)

    def _label(self, fruitlet: Fruitlet, size: Size) -> Label:
        x, y = self._frame(size).place(fruitlet.center_px)
        living = {seen.id: seen.living for seen in self.shown.target}
        ground = OUTLINE if living[fruitlet.id] else STRUCK
        ground = CHOSEN if fruitlet.id == self.chosen else ground
        return Label(x, y, letter_in(self.shown, fruitlet.id), ground)


def letter_in(shown: Shown, fruitlet: int) -> str:
    """Return a fruitlet's letter in a capture, or an empty string if there is no result."""
    reading = shown.record.result
    return "" if reading is None else reading.letter(fruitlet)


def targets(shown: Shown) -> tuple[Fruitlet, ...]:
    """Return the fruitlets of the target cluster, after the operator's correction."""
    ids = {seen.id for seen in shown.target}
    fruitlets = () if shown.reading is None else shown.reading.fruitlets
    return tuple(fruitlet for fruitlet in fruitlets if fruitlet.id in ids)


def living(shown: Shown) -> tuple[Fruitlet, ...]:
    """Return the target's living fruitlets."""
    ids = {seen.id for seen in shown.target if seen.living}
    return tuple(fruitlet for fruitlet in targets(shown) if fruitlet.id in ids)


def nearest(shown: Shown, frame: Cutout, x: float, y: float) -> Place | None:
    """Return the target fruitlet at a sketch pixel, if one is close enough."""
    found = targets(shown)
    if shown.record.result is None or not found:
        return None

    def distance(fruitlet: Fruitlet) -> float:
        column, row = frame.place(fruitlet.center_px)
        return hypot(column - x, row - y)

    closest = min(found, key=distance)
    x0, y0, x1, y1 = closest.box_px
    radius = max(x1 - x0, y1 - y0) / 2 / frame.px_per_cell
    if distance(closest) > max(REACH * radius, MIN_REACH):
        return None
    return Place(shown.record.result.id, closest.id)


def stamped(painted: Painted, scale: int) -> ImageU8:
    """Return the (h, w, 3) image with its labels drawn in, five `scale`-pixel dots high."""
    image = painted.image.copy()
    for label in painted.labels:
        dots = np.array([[letter == BLOCK for letter in line] for line in big(label.text)])
        dots = np.pad(dots.repeat(scale, 0).repeat(scale, 1), scale)
        height, width = dots.shape
        top = int(np.clip(label.y - height / 2, 0, max(0, image.shape[0] - height)))
        left = int(np.clip(label.x - width / 2, 0, max(0, image.shape[1] - width)))
        part = image[top : top + height, left : left + width]
        inside = dots[: part.shape[0], : part.shape[1], None]
        part[:] = np.where(inside, 0, np.array(label.ground, np.uint8))
    return image
