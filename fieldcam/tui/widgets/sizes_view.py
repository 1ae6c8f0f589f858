"""Widgets that list a cluster's sizes, for one capture or day by day."""

from collections.abc import Iterable, Mapping

from rich.text import Text

from fieldcam.tui.text.letters import BLOCK
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import FruitletSeen, MarkKind, ReadingSummary
from fieldcam.words import give_or_take

MAX_MM = 25.0
"""The diameter of a full bar."""
BAR_COLOURS = ("foreground", "secondary")
"""Alternating colors without meaning, because adjacent full blocks touch."""
CHOSEN_COLOUR = "primary"
THIN = "="
WORDED = {MarkKind.KING: "king", MarkKind.HIDDEN: "hidden"}
MIN_BAR, MARGIN = 6, 3


class SizesView(Words):
    """A list of the target cluster's diameters with bars, of which one is selected."""

    def __init__(self, id: str | None = None) -> None:
        super().__init__(id=id)
        self._heading = ""
        self._reading: ReadingSummary | None = None
        self._more: Mapping[int, str] = {}
        self._below: tuple[str, ...] = ()
        self._row = 0

    @property
    def chosen(self) -> int | None:
        """The ID of the selected fruitlet."""
        target = self._target
        return target[min(self._row, len(target) - 1)].id if target else None

    def show(
        self,
        heading: str,
        reading: ReadingSummary | None,
        more: Mapping[int, str] | None = None,
        below: Iterable[str] = (),
    ) -> None:
        """Display a result. `more` is appended to sizes by fruitlet ID, and `below` follows them."""
        self._heading, self._reading = heading, reading
        self._more, self._below = more or {}, tuple(below)
        self._write()

    def choose(self, by: int) -> None:
        """Move the selection up or down."""
        if self._target:
            self._row = (min(self._row, len(self._target) - 1) + by) % len(self._target)
            self._write()

    def pick(self, fruitlet: int) -> None:
        """Select the fruitlet with this ID."""
        ids = [seen.id for seen in self._target]
        if fruitlet in ids:
            self._row = ids.index(fruitlet)
            self._write()

    def on_resize(self) -> None:
        self._write()

    @property
    def _target(self) -> tuple[FruitletSeen, ...]:
        return () if self._reading is None else self._reading.target

    def _write(self) -> None:
        if self._reading is None or not (self._target or self._reading.by_hand_mm or self._below):
            self.update("")
            return
        lines = [Text(self._heading, "bold")]
        for row, seen in enumerate(self._target):
            colour = CHOSEN_COLOUR if seen.id == self.chosen else BAR_COLOURS[row % 2]
            lines.append(self._line(seen, self.app.theme_variables[colour]))
        lines += [Text(f"   +  {_size(size_mm)}  by hand") for size_mm in self._reading.by_hand_mm]
        lines += map(Text, self._below)
        self.update(Text("\n").join(lines))

    def _line(self, seen: FruitletSeen, colour: str) -> Text:
        text = self._told(seen)
        if not _is_sized(seen):
            return Text(text, "" if seen.living else "strike")
        room = max(len(self._told(each)) for each in self._target if _is_sized(each))
        longest = self.size.width - MARGIN - room
        if seen.diameter_mm is None or longest < MIN_BAR:
            return Text(text)
        # Without color, the full blocks of adjacent rows would merge.
        glyph = THIN if self.app.no_color else BLOCK
        bar = glyph * max(1, round(min(1.0, seen.diameter_mm / MAX_MM) * longest))
        return Text(text.ljust(room + 1)).append(bar, colour)

    def _told(self, seen: FruitletSeen) -> str:
        """Format a line without its bar, dropping the standard deviation if it does not fit."""
        told = self._all_told(seen, seen.sd_mm)
        return told if len(told) < self.size.width else self._all_told(seen, None)

    def _all_told(self, seen: FruitletSeen, sd_mm: float | None) -> str:
        mark = ">" if seen.id == self.chosen else " "
        letter = "" if self._reading is None else self._reading.letter(seen.id)
        if not seen.living:
            what = "fallen" if MarkKind.FALLEN in seen.marks else "struck out"
        else:
            what = _size(seen.diameter_mm, sd_mm) + self._worded(seen)
        return f"{mark}{letter:>3}  {what}"

    def _worded(self, seen: FruitletSeen) -> str:
        """Format the marks and extra text after a size."""
        words = [word for kind, word in WORDED.items() if kind in seen.marks]
        more = [self._more[seen.id]] if seen.id in self._more else []
        return "".join(f" {word}" for word in [*words, *more])


def _is_sized(seen: FruitletSeen) -> bool:
    return seen.living and seen.diameter_mm is not None


def _size(diameter_mm: float | None, sd_mm: float | None = None) -> str:
    if diameter_mm is None:
        return "seen, no size"
    return f"{diameter_mm:5.2f} mm{give_or_take(sd_mm)}"
