"""A drawing of two captures side by side, with lines between matched fruitlets."""

from dataclasses import dataclass, replace

import numpy as np

from fieldcam.dataset.comparison import Pair
from fieldcam.tui.screens.matches import PairRow
from fieldcam.tui.widgets.sketch import (
    OUTLINE,
    QUESTIONED,
    SELECTED,
    Crop,
    Label,
    Painted,
    RgbColor,
    Size,
    Unseen,
    crop_around,
    draw_line,
    find_nearest,
    get_outline,
    get_target_fruitlets,
    label_fruitlets,
    render_capture,
)
from fieldcam.types import Fruitlet, FruitletRef, ImageU8
from fieldcam.types.state import DisplayedCapture

GAP = 40
"""The gap between the captures is the width divided by this."""
DASH = 0.02
"""The dash length for an uncertain match, as a fraction of the width."""


@dataclass(frozen=True, slots=True, eq=False)
class PairSketch:
    """A sketch with the earlier capture on the left and the selected row highlighted."""

    pair: Pair
    rows: tuple[PairRow, ...]
    chosen: int
    alone: tuple[tuple[Fruitlet, ...], ...] = ((), ())
    """Each capture's fruitlets without depth, which have no number."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return [(shown.left, shown.record.result) for shown in self.pair], self.rows, self.chosen

    def paint(self, size: Size, label_size: float = 1.0) -> Painted:
        """Draw both captures and their matches."""
        half, second = _split_width(size)
        row = next((row for row in self.rows if row.number == self.chosen), None)
        image = np.zeros((size[1], size[0], 3), np.uint8)
        for shown, ref, x0 in zip(
            self.pair,
            (None, None) if row is None else (row.one, row.other),
            (0, second),
            strict=True,
        ):
            chosen = None if ref is None else ref.fruitlet
            image[:, x0 : x0 + half[0]] = render_capture(
                shown, half, chosen, _crop_target(shown, half)
            )
        ends = [_locate_ends(row, self.pair, half, second) for row in self.rows]
        for row, (start, end) in zip(self.rows, ends, strict=True):
            self._draw_match(image, row, start, end)
        labels = []
        for shown, alone, x0 in zip(self.pair, self.alone, (0, second), strict=True):
            if (frame := _crop_target(shown, half)) is not None:
                unknown = [Unseen("?", get_outline(each)) for each in alone]
                beside = label_fruitlets(shown, frame, half, label_size, None, unknown)
                labels += [self._recolor(replace(each, x=each.x + x0)) for each in beside]
        return Painted(image, tuple(labels))

    def _recolor(self, label: Label) -> Label:
        rows = (row for row in self.rows if label.ref and label.ref in (row.one, row.other))
        return next((replace(label, background=self._get_color(row)) for row in rows), label)

    def find_at(self, x: float, y: float, size: Size) -> FruitletRef | None:
        """Return the fruitlet near a point in the drawing of this `size`, or None."""
        half, second = _split_width(size)
        shown, x0 = (self.pair[0], 0) if x < half[0] else (self.pair[1], second)
        frame = _crop_target(shown, half)
        return None if frame is None else find_nearest(shown, frame, x - x0, y)

    def _draw_match(
        self,
        image: ImageU8,
        row: PairRow,
        start: tuple[float, float] | None,
        end: tuple[float, float] | None,
    ) -> None:
        """Draw the line between a fruitlet's two positions, dashed if the match is uncertain.

        Nothing is drawn if either position is None.
        """
        if start is not None and end is not None:
            dash = max(1, round(DASH * image.shape[1])) if row.is_uncertain else None
            draw_line(image, start, end, self._get_color(row), dash)

    def _get_color(self, row: PairRow) -> RgbColor:
        """Return the color for a row's match: selected, uncertain or ordinary."""
        if row.number == self.chosen:
            return SELECTED
        return QUESTIONED if row.is_uncertain else OUTLINE


def _split_width(size: Size) -> tuple[Size, int]:
    """Return the size of each of two side-by-side images and the x offset of the second."""
    half = max(1, (size[0] - max(2, size[0] // GAP)) // 2)
    return (half, size[1]), size[0] - half


def _crop_target(shown: DisplayedCapture, half: Size) -> Crop | None:
    boxes = [fruitlet.box_px for fruitlet in get_target_fruitlets(shown)]
    return crop_around(boxes, half) if boxes else None


def _locate_ends(
    row: PairRow, pair: Pair, half: Size, second: int
) -> tuple[tuple[float, float] | None, tuple[float, float] | None]:
    """Return a fruitlet's positions in the two side-by-side images, in sketch pixels.

    A position is None if that capture does not show the fruitlet. `half` is the size of one image,
    and `second` is the x offset of the second.
    """
    return _locate(pair[0], row.one, half, 0), _locate(pair[1], row.other, half, second)


def _locate(
    shown: DisplayedCapture, ref: FruitletRef | None, half: Size, x0: int
) -> tuple[float, float] | None:
    """Return a fruitlet's position in the image of size `half` that starts at x = `x0`.

    Returns None if the capture does not show it.
    """
    fruitlets = {fruitlet.id: fruitlet for fruitlet in get_target_fruitlets(shown)}
    frame = _crop_target(shown, half)
    if frame is None or ref is None or ref.fruitlet not in fruitlets:
        return None
    x, y = frame.to_sketch(fruitlets[ref.fruitlet].center_px)
    return x0 + x, y
