"""Widgets that list a cluster's sizes, for a scan, for one capture or day by day."""

from collections.abc import Mapping, Sequence
from itertools import chain

from rich.text import Text
from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.events import Resize
from textual.geometry import Size
from textual.reactive import reactive

from fieldcam._util.text import format_sd
from fieldcam.dataset.history import ClusterDay
from fieldcam.tui.text.glyphs import BLOCK
from fieldcam.tui.text.history import format_days
from fieldcam.tui.text.walk import format_list_heading, format_list_row
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.types import FruitletSummary, MarkKind, ResultSummary
from fieldcam.types.scans import FruitletList, ListedFruitlet

MAX_MM = 25.0
"""The diameter of a full bar."""
BAR_COLORS = ("foreground", "secondary")
"""Alternating colors without meaning, because adjacent full blocks touch."""
SELECTED_COLOR = "primary"
THIN = "="
MARK_LABELS = {MarkKind.KING: "king", MarkKind.HIDDEN: "hidden"}
MIN_BAR, MARGIN = 6, 3


class SizesView(PlainText):
    """A list of the target cluster's diameters with bars, of which one is selected."""

    def __init__(self, id: str | None = None) -> None:
        super().__init__(id=id)
        self._heading = ""
        self._result: ResultSummary | None = None
        self._more: Mapping[int, str] = {}
        self._picked: int | None = None

    @property
    def chosen(self) -> int | None:
        """The ID of the selected fruitlet, or None if the list is empty."""
        ids = [seen.id for seen in self._target]
        return self._picked if self._picked in ids else next(iter(ids), None)

    def show(
        self,
        heading: str,
        result: ResultSummary | None,
        more: Mapping[int, str] | None = None,
    ) -> None:
        """List the fruitlet sizes of a result under a heading.

        `more` holds extra text to append to each line, by fruitlet ID.
        """
        before = {seen.id for seen in self._target}
        is_same = result is not None and self._result is not None and result.id == self._result.id
        self._heading, self._result = heading, result
        # A fruitlet that was just added is selected, so that its outline can be checked.
        added = (seen.id for seen in self._target if seen.id not in before)
        self._picked = next(added, self._picked) if is_same else None
        self._more = more or {}
        self._redraw()

    def choose(self, by: int) -> None:
        """Move the selection up or down."""
        ids = [seen.id for seen in self._target]
        if (chosen := self.chosen) is not None:
            self.pick(ids[(ids.index(chosen) + by) % len(ids)])

    def pick(self, fruitlet: int) -> None:
        """Select the fruitlet with this ID."""
        if any(seen.id == fruitlet for seen in self._target):
            self._picked = fruitlet
            self._redraw()

    def on_resize(self) -> None:
        """Redraw the list for the new width."""
        self._redraw()

    @property
    def _target(self) -> tuple[FruitletSummary, ...]:
        return () if self._result is None else self._result.target

    def _redraw(self) -> None:
        """Redraw the heading and one line per fruitlet, or clear the list if it is empty."""
        if self._result is None or not (self._target or self._result.by_hand_mm):
            self.update("")
            return
        lines = [Text(self._heading, "bold")]
        for row, seen in enumerate(self._target):
            color = SELECTED_COLOR if seen.id == self.chosen else BAR_COLORS[row % 2]
            lines.append(self._build_line(seen, self.app.theme_variables[color]))
        lines += [
            Text(f"   +  {_format_size(size_mm)}  by hand") for size_mm in self._result.by_hand_mm
        ]
        self.update(Text("\n").join(lines))

    def _build_line(self, seen: FruitletSummary, color: str) -> Text:
        text = self._format_fitting(seen)
        if not _is_sized(seen):
            return Text(text, "" if seen.living else "strike")
        room = max(len(self._format_fitting(each)) for each in self._target if _is_sized(each))
        longest = self.size.width - MARGIN - room
        if seen.diameter_mm is None or longest < MIN_BAR:
            return Text(text)
        # Without color, the full blocks of adjacent rows would merge.
        glyph = THIN if self.app.no_color else BLOCK
        bar = glyph * max(1, round(min(1.0, seen.diameter_mm / MAX_MM) * longest))
        return Text(text.ljust(room + 1)).append(bar, color)

    def _format_fitting(self, seen: FruitletSummary) -> str:
        entry = self._format_entry(seen, seen.sd_mm)
        return entry if len(entry) < self.size.width else self._format_entry(seen, None)

    def _format_entry(self, seen: FruitletSummary, sd_mm: float | None) -> str:
        """Format a fruitlet's selection marker, number and size, or why it does not count."""
        mark = ">" if seen.id == self.chosen else " "
        if not seen.living:
            what = "fallen" if MarkKind.FALLEN in seen.marks else "struck out"
        else:
            what = _format_size(seen.diameter_mm, sd_mm) + self._format_extras(seen)
        return f"{mark}{seen.number or '':>3}  {what}"

    def _format_extras(self, seen: FruitletSummary) -> str:
        labels = [label for kind, label in MARK_LABELS.items() if kind in seen.marks]
        more = [self._more[seen.id]] if seen.id in self._more else []
        return "".join(f" {label}" for label in [*labels, *more] if label)


def _is_sized(seen: FruitletSummary) -> bool:
    return seen.living and seen.diameter_mm is not None


def _format_size(diameter_mm: float | None, sd_mm: float | None = None) -> str:
    """Format a diameter in mm with any standard deviation, or "seen, no size" for None."""
    if diameter_mm is None:
        return "seen, no size"
    return f"{diameter_mm:5.2f} mm{format_sd(sd_mm)}"


class FruitletListView(PlainText):
    """A cluster's fruitlet list, of which one row is selected."""

    _listed = FruitletList()
    _picked: int | None = None

    @property
    def chosen(self) -> ListedFruitlet | None:
        """The row that was picked, or else the one that the scan asks about, or else the first."""
        rows = self._listed.fruitlets
        picked = (each for each in rows if each.number == self._picked)
        return next(chain(picked, self._listed.unsettled, rows), None)

    def show(self, listed: FruitletList) -> None:
        """Display a list. If it has changed, the selection is dropped."""
        if listed != self._listed:
            # A fruitlet that was just pointed at is selected, so that its outline can be checked.
            added = listed.numbers.keys() - self._listed.numbers.keys()
            is_pointed = len(added) == 1 and listed.used == self._listed.used
            self._listed, self._picked = listed, listed.numbers[added.pop()] if is_pointed else None
        self.pick(self._picked)

    def choose(self, by: int) -> None:
        """Move the selection up or down."""
        if (chosen := self.chosen) is not None:
            rows = self._listed.fruitlets
            self.pick(rows[(rows.index(chosen) + by) % len(rows)].number)

    def pick(self, number: int | None) -> None:
        """Select the fruitlet with this number, and redraw."""
        self._picked, listed = number, self._listed
        lines = [Text(format_list_heading(listed), "bold")]
        for row in listed.fruitlets:
            text = f"{row.number:>3}  {format_list_row(row, bool(listed.used))}"
            style = "bold" if listed.used and not row.is_settled else ""
            lines.append(Text(f"{'>' if row is self.chosen else ' '}{text}", style))
        self.update(Text("\n").join(lines))


class ScrollPanel(VerticalScroll, can_focus=False):
    """A scrolling panel that never takes the focus, so that the screen keeps the arrow keys."""

    room = reactive(Size())
    """The visible size in columns and rows."""

    def on_resize(self, event: Resize) -> None:
        """Record the new size in `room`, which screens can watch."""
        self.room = event.size


class DaysView(ScrollPanel):
    """A cluster's sizes by day, scrolled to the last day."""

    def __init__(self) -> None:
        super().__init__(id="days")

    def compose(self) -> ComposeResult:
        """Yield the text widget for the list of days."""
        yield PlainText(id="day-lines")

    def show(self, days: Sequence[ClusterDay]) -> None:
        """Display these days."""
        self.query_one("#day-lines", PlainText).update("\n".join(format_days(days)))
        self.scroll_end(animate=False)
