"""The Growth screen, with the block's predicted fruit set and its warnings."""

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.events import Resize
from textual.widgets import OptionList
from textual.widgets.option_list import Option
from textual.worker import get_current_worker

from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.growth.outlook import Outlook
from fieldcam.growth.warnings.doubtful import DoubtfulMatch, doubtful_matches
from fieldcam.report.growth_text import basis_lines, untagged_lines
from fieldcam.session.over_days.block_growth import Grown, KnownCluster
from fieldcam.session.over_days.remembered import grown_again
from fieldcam.tui.screens.page import Page
from fieldcam.tui.text.growth_words import (
    DOUBTFUL,
    WITHOUT,
    cluster_lines,
    heading,
    match_lines,
    more_line,
    told_lines,
    verdict_lines,
)
from fieldcam.tui.text.rate_words import rate_lines
from fieldcam.tui.text.size_words import (
    size_warning_lines,
    untagged_heading,
)
from fieldcam.tui.widgets.days_view import Past
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import EntryId
from fieldcam.values.commands import Walk
from fieldcam.values.state import WalkState

KnownBlocks = dict[EntryId, dict[int, KnownCluster]]
"""The tracked clusters by block and tag."""
FOLLOWING = "Tracking fruitlets across visits"


class GrowthScreen(Page):
    """The block's forecast, computed cluster by cluster in a worker thread."""

    CSS_PATH = "growth_screen.tcss"
    TITLE = "Growth"
    about = "Growth: predicted fruit set. Up, Down and Enter show a cluster's photos."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,g", "app.block", "Back", tooltip="Back to the block"),
        Binding("r", "rates", "Rates", tooltip="Growth rates and what-ifs"),
        Binding("m", "matches", "Matches", tooltip="Uncertain matches"),
        # These have priority because the focused cluster list would consume them.
        Binding(
            "pageup",
            "scroll(-1)",
            "Scroll up",
            show=False,
            priority=True,
            tooltip="Scroll up",
        ),
        Binding(
            "pagedown", "scroll(1)", "Scroll down", show=False, priority=True, tooltip="Scroll down"
        ),
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None,
        known: KnownBlocks,
        match: DoubtfulMatch | None = None,
    ) -> None:
        """Create the screen.

        `known` is a cache that outlives the screen and is updated by it. With `match`, the screen
        opens on the list of uncertain matches.
        """
        super().__init__(walk, state)
        self._blocks = known
        self._block: EntryId | None = None
        self._growth: Outlook | SizeOutlook | None = None
        """The latest report, kept for redrawing at another width."""
        self._rates, self._matches = False, match is not None
        """Whether the rates replace the text, and whether the matches replace the clusters."""
        self._tags: tuple[int, ...] = ()
        """The tag of each line in the list."""
        self._doubtful: tuple[DoubtfulMatch, ...] = ()
        self.asked_match = match
        """The match that is or was opened on the Two days screen."""

    def body(self) -> ComposeResult:
        """Yield the recommendation, details and cluster list."""
        yield Words(f"{FOLLOWING}.", id="heading")
        yield Words(id="verdict")
        yield Words(id="numbers")
        with Horizontal(id="rest"):
            with Vertical(id="words"):
                with Past(id="told"):
                    yield Words(id="told-lines")
                yield Words(id="more")
            with Vertical(id="influence"):
                yield Words(WITHOUT, id="without")
                yield Words(id="columns")
                yield OptionList(id="clusters", markup=False, compact=True)
        yield Words(id="said")

    def on_mount(self) -> None:
        super().on_mount()
        self.query_one("#influence").display = False
        for part in ("scroll_y", "virtual_size", "room"):
            self.watch(self.query_one("#told"), part, self._moved)
        self.watch(self.query_one("#told"), "room", self._fit_rates, init=False)

    def show(self, state: WalkState) -> None:
        """Display a new state and recompute the forecast."""
        super().show(state)
        block = state.route.block
        if block != self._block:
            self._block, self._growth = block, None
        question = partial(
            grown_again,
            block=block,
            before={**self._blocks.setdefault(block, {})},
            today=None if state.simulated else date.today(),
            heard=partial(self._heard, block),
        )
        self.look_up(state.folder, question, self._found)

    def on_resize(self, event: Resize) -> None:
        super().on_resize(event)
        if self._growth is not None:
            self.call_after_refresh(self._write, self._growth)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        self.looks_at = self._tags[event.option_index]
        if self._matches:
            self.asked_match = self._doubtful[event.option_index]
        self.call_later(self.run_action, "app.two_days" if self._matches else "app.cluster")

    def action_rates(self) -> None:
        """Switch between the text and the growth rates."""
        self._rates = not self._rates
        self._write_again()

    def action_matches(self) -> None:
        """Switch between the clusters and the uncertain matches."""
        self._matches = not self._matches
        self._write_again()

    def _write_again(self) -> None:
        if isinstance(self._growth, Outlook):
            self._write(self._growth)
            self.query_one("#told", Past).scroll_home(animate=False)

    def action_scroll(self, by: int) -> None:
        """Scroll the text by one page."""
        past = self.query_one("#told", Past)
        past.scroll_relative(y=by * max(1, past.size.height - 1), animate=False)

    def _heard(self, block: EntryId, cluster: KnownCluster, done: int, clusters: int) -> bool:
        """Forward progress from the worker thread, and return False once it is canceled."""
        self.call_later(self._learned, block, cluster, done, clusters)
        return not get_current_worker().is_cancelled

    def _learned(self, block: EntryId, cluster: KnownCluster, done: int, clusters: int) -> None:
        """Cache a cluster immediately, because a new state restarts the computation."""
        self._blocks[block][cluster.rows.tag_id] = cluster
        if block == self._block and self._growth is None:
            line = f"{FOLLOWING}, {done} of {clusters}."
            self.query_one("#heading", Words).update(line)

    def _found(self, grown: Grown) -> None:
        self._growth = grown.growth
        if grown.growth is not None:
            self._write(grown.growth)
            return
        said = {"#heading": ["No forecast yet"], "#verdict": [grown.problem]}
        self._write_parts({**said, "#numbers": [], "#told-lines": []})
        self.query_one("#influence").display = False

    def _write_untagged(self, growth: SizeOutlook) -> None:
        """Show an untagged block's report, which has no rates or cluster list."""
        self._write_parts(
            {
                "#heading": [untagged_heading(growth)],
                "#verdict": verdict_lines(growth, self.size.width - 2),
                "#numbers": untagged_lines(growth),
                "#told-lines": size_warning_lines(growth),
            }
        )
        self.query_one("#influence").display = False

    def _write_parts(self, parts: Mapping[str, Iterable[str]]) -> None:
        for part, lines in parts.items():
            self.query_one(part, Words).update("\n".join(lines))

    def _write(self, growth: Outlook | SizeOutlook) -> None:
        if isinstance(growth, SizeOutlook):
            self._write_untagged(growth)
            return
        width = self.size.width - 2
        parts = {
            "#heading": [heading(growth)],
            "#verdict": verdict_lines(growth, width),
            "#numbers": basis_lines(growth),
        }
        self._write_parts(parts)
        self._tell(growth)
        if self._matches:
            self._doubtful = doubtful_matches(growth.found)
            tags = [each.tag_id for each in self._doubtful]
            self._list(DOUBTFUL, match_lines(self._doubtful), tags)
        else:
            lines = cluster_lines(growth)
            self._list(WITHOUT, lines, [each.tag_id for each in growth.clusters])

    def _tell(self, growth: Outlook) -> None:
        told = self.query_one("#told", Past)
        lines = (
            rate_lines(growth, told.size.width - 2, told.size.height)
            if self._rates
            else told_lines(growth)
        )
        self._write_parts({"#told-lines": lines})

    def _list(self, about: str, table: Iterable[str], tags: Sequence[int]) -> None:
        columns, *lines = table
        self._tags = tuple(tags)
        self.query_one("#without", Words).update(about)
        self.query_one("#columns", Words).update(columns)
        listed = self.query_one("#clusters", OptionList)
        chosen = self._line_left if listed.highlighted is None else listed.highlighted
        listed.clear_options()
        listed.add_options(Option(line) for line in lines)
        self.query_one("#influence").display = True
        listed.highlighted = min(chosen, len(lines) - 1) if lines else None
        listed.focus()

    def _fit_rates(self) -> None:
        """Redraw the rate histogram for the available space."""
        if self._rates and isinstance(self._growth, Outlook):
            self._tell(self._growth)

    @property
    def _line_left(self) -> int:
        """The index of the line last opened or, if that match is resolved, of the next one."""
        if self._matches and self.asked_match is not None:
            return bisect_left([each.rank for each in self._doubtful], self.asked_match.rank)
        return self._tags.index(self.looks_at) if self.looks_at in self._tags else 0

    def _moved(self) -> None:
        """Update the scroll hint after the layout has settled."""
        self.call_after_refresh(self._say_more)

    def _say_more(self) -> None:
        told = self.query_one("#told", Past)
        above = round(told.scroll_y)
        self.query_one("#more", Words).update(more_line(told.max_scroll_y - above, above))
