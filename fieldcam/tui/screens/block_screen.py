"""The Block screen, with sizes by day, walking times and the missing clusters."""

from collections.abc import Sequence
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.widgets import OptionList
from textual.widgets.option_list import Option

from fieldcam._util.text import format_optional
from fieldcam.dataset.history import BlockDay, load_block_days
from fieldcam.tui.screens.base import Page
from fieldcam.tui.screens.route_screen import STATE_LABELS
from fieldcam.tui.text.glyphs import render_histogram
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.types import PAUSE_S, ClusterState, Stop
from fieldcam.types.commands import GoTo
from fieldcam.types.state import WalkState

CALIPER_S = 30
"""Seconds per cluster by caliper (Freeman et al.)."""
HEADINGS = ("day", "accepted", "retaken", "skipped", "pending", "duration", "s/cluster")


class SizesByDay(PlainText):
    """A histogram of sizes by day that fills the widget."""

    _days: tuple[BlockDay, ...] | None = None

    def show(self, days: tuple[BlockDay, ...]) -> None:
        """Display the sizes of these days."""
        self._days = days
        self.on_resize()

    def on_resize(self) -> None:
        """Redraw the size histogram to fit the widget, or show a loading message."""
        if self._days is None:
            self.update("Loading sizes.")
            return
        sizes = [(day.day, day.sizes_mm) for day in self._days]
        self.update("\n".join(render_histogram(sizes, *self.content_size)))


class BlockScreen(Page):
    """A summary of the block, in which Enter goes to the selected missing cluster."""

    CSS_PATH = "block_screen.tcss"
    TITLE = "Block"
    about = (
        "The Block screen shows sizes by day, timing and missing clusters.\nSelect a cluster and"
        " press Enter to go to it."
    )
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,b", "app.pop_screen", "Back", tooltip="Back"),
        Binding("g", "app.growth", "Growth", tooltip="Growth: predicted fruit set"),
    ]

    def body(self) -> ComposeResult:
        """Yield the histogram, the missing clusters and the counts."""
        with Horizontal(id="block"):
            yield SizesByDay(id="histogram")
            with Vertical(id="rest"):
                yield PlainText(id="missing-heading")
                yield OptionList(id="missing", markup=False)
        yield PlainText(id="counts")
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Display a new state and load the block's days."""
        super().show(state)
        self._list_missing([s for s in state.route.stops if s.state is not ClusterState.ACCEPTED])
        self.query_store(
            state.folder, partial(load_block_days, block=state.route.block), self._show_days
        )

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Move the walk to the selected cluster and close this screen."""
        if event.option_id is not None:
            self.walk.submit(GoTo(int(event.option_id)))
            self.app.pop_screen()

    def _list_missing(self, missing: Sequence[Stop]) -> None:
        """Fill the list of clusters that have no accepted capture yet."""
        heading = (
            f"{len(missing)} missing (Enter opens one)" if missing else "No clusters are missing."
        )
        self.query_one("#missing-heading", PlainText).update(heading)
        options = self.query_one("#missing", OptionList)
        chosen = options.highlighted
        options.clear_options()
        options.add_options(Option(_format_missing(stop), str(stop.tag_id)) for stop in missing)
        options.highlighted = min(chosen or 0, len(missing) - 1) if missing else None

    def _show_days(self, days: tuple[BlockDay, ...]) -> None:
        self.query_one("#counts", PlainText).update("\n".join(format_count_table(days)))
        self.query_one(SizesByDay).show(days)


def format_count_table(days: Sequence[BlockDay]) -> list[str]:
    """Format a table with one row per day, and the paper's caliper time for comparison."""
    table = [HEADINGS, *(_format_counts(day) for day in days)]
    widths = [max(len(row[n]) for row in table) for n in range(len(HEADINGS))]
    lines = [
        "  ".join(cell.rjust(width) for cell, width in zip(row, widths, strict=True))
        for row in table
    ]
    pauses = f"Pauses over {PAUSE_S / 60:.0f} min are excluded."
    return [*lines, f"Calipers take about {CALIPER_S} s per cluster. {pauses}"]


def _format_missing(stop: Stop) -> str:
    tree = stop.tree_label or "?"
    return f"{stop.tag_id:4}  tree {tree:8}  {STATE_LABELS[stop.state]}"


def _format_counts(day: BlockDay) -> tuple[str, ...]:
    """Return a day's table cells: date, cluster counts, total and median cluster time.

    The counts are accepted, retaken, skipped and unanalyzed, in that order.
    """
    per_cluster, whole = day.times.median_s, day.times.duration_s
    return (
        f"{day.day:%d %b}",
        *(str(n) for n in (day.accepted, day.retaken, day.skipped, day.unanalyzed)),
        "-" if whole is None else format_duration(whole),
        format_optional(per_cluster, ".0f"),
    )


def format_duration(seconds: float) -> str:
    """Format a duration as in `1 h 05 min` or `48 s`."""
    minutes = int(seconds // 60)
    if minutes < 1:
        return f"{seconds:.0f} s"
    return f"{minutes} min" if minutes < 60 else f"{minutes // 60} h {minutes % 60:02} min"
