"""A drawing of two captures side by side, with lines between matched fruitlets."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from fieldcam.session.over_days.followed import Pair
from fieldcam.tui.screens.pairs import PairRow
from fieldcam.tui.widgets.picture import (
    ASKED,
    CHOSEN,
    OUTLINE,
    Colour,
    Cutout,
    draw_line,
    frame_around,
    still,
)
from fieldcam.tui.widgets.sketch import Label, Painted, Size, letter_in, nearest, targets
from fieldcam.values import Fruitlet, ImageU8, Place
from fieldcam.values.state import Shown

GAP = 40
"""The gap between the captures is the width divided by this."""
DASH = 0.02
"""The dash length for an uncertain match, as a fraction of the width."""


@dataclass(frozen=True, slots=True, eq=False)
class TwoStills:
    """A sketch with the earlier capture on the left and the selected row highlighted."""

    pair: Pair
    rows: tuple[PairRow, ...]
    chosen: int
    alone: tuple[tuple[Fruitlet, ...], ...] = ((), ())
    """Each capture's fruitlets without depth, which have a letter but no track number."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return [(shown.left, shown.record.result) for shown in self.pair], self.rows, self.chosen

    def paint(self, size: Size) -> Painted:
        """Draw both captures and their matches."""
        half, second = _halves(size)
        row = next((row for row in self.rows if row.number == self.chosen), None)
        image = np.zeros((size[1], size[0], 3), np.uint8)
        for shown, place, x0 in zip(
            self.pair,
            (None, None) if row is None else (row.one, row.other),
            (0, second),
            strict=True,
        ):
            chosen = None if place is None else place.fruitlet
            image[:, x0 : x0 + half[0]] = still(shown, half, chosen, _frame(shown, half))
        ends = [_ends(row, self.pair, half, second) for row in self.rows]
        for row, (start, end) in zip(self.rows, ends, strict=True):
            self._join(image, row, start, end)
        labels = [
            Label(*end, letter_in(shown, place.fruitlet), self._colour(row))
            for row, places in zip(self.rows, ends, strict=True)
            for shown, place, end in zip(self.pair, (row.one, row.other), places, strict=True)
            if place is not None and end is not None
        ]
        return Painted(image, (*labels, *self._letters(half, second)))

    def _letters(self, half: Size, second: int) -> Iterator[Label]:
        for shown, fruitlets, x0 in zip(self.pair, self.alone, (0, second), strict=True):
            frame = _frame(shown, half)
            if frame is None:
                continue
            for fruitlet in fruitlets:
                x, y = frame.place(fruitlet.center_px)
                yield Label(x0 + x, y, f"{letter_in(shown, fruitlet.id)}?", ASKED)

    def at(self, x: float, y: float, size: Size) -> Place | None:
        """Return the fruitlet nearest to a point in the sketch."""
        half, second = _halves(size)
        shown, x0 = (self.pair[0], 0) if x < half[0] else (self.pair[1], second)
        frame = _frame(shown, half)
        return None if frame is None else nearest(shown, frame, x - x0, y)

    def _join(
        self,
        image: ImageU8,
        row: PairRow,
        start: tuple[float, float] | None,
        end: tuple[float, float] | None,
    ) -> None:
        if start is not None and end is not None:
            dash = max(1, round(DASH * image.shape[1])) if row.doubtful else None
            draw_line(image, start, end, self._colour(row), dash)

    def _colour(self, row: PairRow) -> Colour:
        if row.number == self.chosen:
            return CHOSEN
        return ASKED if row.doubtful else OUTLINE


def _halves(size: Size) -> tuple[Size, int]:
    """Return the size of each half and the x offset of the second."""
    half = max(1, (size[0] - max(2, size[0] // GAP)) // 2)
    return (half, size[1]), size[0] - half


def _frame(shown: Shown, half: Size) -> Cutout | None:
    """Return a tight crop around the target without the tag, or None without a target."""
    boxes = [fruitlet.box_px for fruitlet in targets(shown)]
    return frame_around(boxes, half) if boxes else None


def _ends(
    row: PairRow, pair: Pair, half: Size, second: int
) -> tuple[tuple[float, float] | None, tuple[float, float] | None]:
    """Return a fruitlet's position in both halves, in sketch pixels."""
    return _place(pair[0], row.one, half, 0), _place(pair[1], row.other, half, second)


def _place(shown: Shown, place: Place | None, half: Size, x0: int) -> tuple[float, float] | None:
    fruitlets = {fruitlet.id: fruitlet for fruitlet in targets(shown)}
    frame = _frame(shown, half)
    if frame is None or place is None or place.fruitlet not in fruitlets:
        return None
    x, y = frame.place(fruitlets[place.fruitlet].center_px)
    return x0 + x, y
