"""The Growth screen, with the block's thinning recommendation and the figures behind it."""

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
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

from fieldcam.dataset.forecast import CachedCluster, forecast_block_cached
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.forecast import UncertainMatch, find_uncertain_matches
from fieldcam.growth.report import GrowthReport
from fieldcam.report.growth_text import format_headline
from fieldcam.tui.dialogs.basic import ChoiceDialog
from fieldcam.tui.screens.base import FullScreen, Page
from fieldcam.tui.text.glyphs import render_to_fit
from fieldcam.tui.text.growth import (
    CLUSTERS_HINT,
    MATCHES_HINT,
    format_advice,
    format_cluster_table,
    format_details,
    format_figures,
    format_heading,
    format_match_table,
    format_scroll_hint,
    format_summary,
    list_answers,
)
from fieldcam.tui.text.setup import Subject
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.tui.widgets.sizes import ScrollPanel
from fieldcam.types import EntryId
from fieldcam.types.commands import Walk
from fieldcam.types.state import WalkState

TRACKING_MESSAGE = "Tracking fruitlets across visits"


@dataclass(frozen=True, slots=True)
class GrowthMemory:
    """What outlives the screen until the app is closed, by block."""

    clusters: dict[EntryId, dict[int, CachedCluster]] = field(default_factory=dict)
    answers: dict[EntryId, Assumptions] = field(default_factory=dict)
    """These are not stored, because they may not hold for the next visit."""


class GrowthView(FullScreen):
    """A forecast on screen. Subclasses compute it and act on the answers."""

    CSS_PATH = "growth_screen.tcss"
    TITLE = "Growth"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Back", tooltip="Back"),
        Binding("a", "answer", "Answer", tooltip="Answer a question, or change an assumption"),
        Binding("t", "details", "Details", tooltip="Counts, assumptions and the clusters"),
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

    assumptions: Assumptions
    """The answers given so far."""
    notes: Sequence[str] = ()
    """Further lines for the details."""
    details = False
    """Whether the details replace the summary."""
    _growth: GrowthReport | None = None
    """The latest report, kept for redrawing at another width."""

    def body(self) -> ComposeResult:
        """Yield the recommendation, details and cluster list."""
        yield PlainText(f"{TRACKING_MESSAGE}.", id="heading")
        yield PlainText(id="banner")
        yield PlainText(id="verdict")
        yield PlainText(id="numbers")
        with Horizontal(id="rest"):
            with Vertical(id="details"):
                with ScrollPanel(id="report"):
                    yield PlainText(id="report-lines")
                yield PlainText(id="more")
            with Vertical(id="influence"):
                yield PlainText(CLUSTERS_HINT, id="without")
                yield PlainText(id="columns")
                yield OptionList(id="clusters", markup=False, compact=True)
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Hide the cluster list, and keep the scroll hint and histogram in step with layout."""
        self.query_one("#influence").display = False
        for part in ("scroll_y", "virtual_size", "room"):
            self.watch(self.query_one("#report"), part, self._schedule_scroll_hint)
        self.watch(self.query_one("#report"), "room", self._fit_summary, init=False)

    def on_resize(self, event: Resize) -> None:
        """Redraw the growth report for the new size, if there is one."""
        if self._growth is not None:
            self.call_after_refresh(self._show_report, self._growth)

    def action_answer(self) -> None:
        """Ask for what the advice needs, or offer to change one of its assumptions."""
        if self._growth is None:
            return
        question, answers = list_answers(self._growth, self.assumptions)

        def apply(index: int | None) -> None:
            answer = None if index is None else list(answers.values())[index]
            if isinstance(answer, Subject):
                self.enter(answer)
            elif answer is not None:
                self.assume(answer)

        self.app.push_screen(ChoiceDialog(question, list(answers)), apply)

    def assume(self, assumptions: Assumptions) -> None:
        """Compute the forecast again with other answers."""
        raise NotImplementedError

    def enter(self, subject: Subject) -> None:
        """Ask for the bloom count, the target or a spray."""
        raise NotImplementedError

    def action_details(self) -> None:
        """Switch between the summary and the details."""
        self.details = not self.details
        self._redraw()

    def _redraw(self) -> None:
        if self._growth is not None:
            self._show_report(self._growth)
            self.query_one("#report", ScrollPanel).scroll_home(animate=False)

    def action_scroll(self, by: int) -> None:
        """Scroll the text by one page."""
        panel = self.query_one("#report", ScrollPanel)
        panel.scroll_relative(y=by * max(1, panel.size.height - 1), animate=False)

    def show_heading(self, text: str) -> None:
        """Replace the first line, such as with the progress."""
        self.query_one("#heading", PlainText).update(text)

    def show_growth(self, growth: GrowthReport | None, problem: str = "") -> None:
        """Remember and display a finished forecast, or the reason why there is none."""
        self._growth = growth
        if growth is not None:
            self._show_report(growth)
            return
        texts = {"#heading": ["No forecast yet"], "#verdict": [problem]}
        self._show_parts({**texts, "#banner": [], "#numbers": [], "#report-lines": []})
        self.query_one("#influence").display = False

    def _show_parts(self, parts: Mapping[str, Iterable[str]]) -> None:
        """Set the text of widgets from a mapping of CSS selectors to lines, hiding empty ones."""
        for part, lines in parts.items():
            widget, text = self.query_one(part, PlainText), "\n".join(lines)
            widget.update(text)
            widget.display = bool(text)

    def _show_report(self, growth: GrowthReport) -> None:
        """Display the recommendation, followed by the summary or by the details."""
        width, recommendation = self.size.width - 2, growth.recommendation
        self.query_one("#banner").set_classes(f"-{recommendation.code}")
        parts: dict[str, Iterable[str]] = {
            "#heading": [format_heading(growth)],
            "#banner": render_to_fit(format_headline(recommendation), width),
            "#verdict": [format_advice(growth)],
            "#numbers": format_figures(growth, width),
        }
        if self.details:
            lines = [*format_details(growth), *(f"\n{note}" for note in self.notes)]
            parts |= {"#banner": [], "#numbers": [], "#report-lines": lines}
        self._show_parts(parts)
        self._fit_summary()

    def _fit_summary(self) -> None:
        """Redraw the summary, if it is shown, so that its histogram fits the available space."""
        if self._growth is not None and not self.details:
            rows = self.query_one("#report", ScrollPanel).size.height
            self._show_parts(
                {"#report-lines": format_summary(self._growth, self.size.width - 4, rows)}
            )

    def _schedule_scroll_hint(self) -> None:
        """Update the scroll hint after the layout has settled."""
        self.call_after_refresh(self._show_scroll_hint)

    def _show_scroll_hint(self) -> None:
        """Update the hint on how many lines lie above and below the visible text."""
        panel = self.query_one("#report", ScrollPanel)
        above = round(panel.scroll_y)
        self.query_one("#more", PlainText).update(
            format_scroll_hint(panel.max_scroll_y - above, above)
        )


class GrowthScreen(GrowthView, Page):
    """A stored block's forecast, computed cluster by cluster in a worker thread."""

    about = (
        "The Growth screen shows whether to spray again, and why.\nDetails lists the clusters."
        " Select one and press Enter to open it."
    )
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,g", "app.leave_page", "Back", tooltip="Back to the block"),
        Binding("m", "matches", "Matches", tooltip="Uncertain matches"),
        Binding("p", "app.report", "Report", tooltip="Write the printable report"),
        # This does not fit in the footer.
        Binding("i", "app.device", "Device", show=False),
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None,
        memory: GrowthMemory,
        match: UncertainMatch | None = None,
        details: bool = False,
    ) -> None:
        """Create the screen.

        The screen updates `memory`. With `match`, it opens on the list of uncertain matches, and
        with `details` on the list of clusters.
        """
        super().__init__(walk, state)
        self._memory = memory
        self._block: EntryId | None = None
        self._matches = match is not None
        """Whether the details list the uncertain matches instead of the clusters."""
        self.details = details or self._matches
        self._tags: tuple[int, ...] = ()
        """The tag of each line in the list."""
        self._uncertain: tuple[UncertainMatch, ...] = ()
        self.selected_match = match
        """The match that is or was opened on the Two days screen."""

    def show(self, state: WalkState) -> None:
        """Display a new state and recompute the forecast."""
        super().show(state)
        block = state.route.block
        if block != self._block:
            self._block, self._growth = block, None
        self.assumptions = self._memory.answers.get(block, NO_ASSUMPTIONS)
        question = partial(
            forecast_block_cached,
            block=block,
            before={**self._memory.clusters.setdefault(block, {})},
            today=None if state.simulated else date.today(),
            on_progress=partial(self._post_progress, block),
            assumptions=self.assumptions,
        )
        self.query_store(
            state.folder, question, lambda found: self.show_growth(found.growth, found.problem)
        )

    def assume(self, assumptions: Assumptions) -> None:
        if self.state is not None:
            self._memory.answers[self.state.route.block] = assumptions
            self.show(self.state)

    def enter(self, subject: Subject) -> None:
        self.call_later(self.run_action, f"app.set_up({subject.name!r})")

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the matches only in an app that can show them."""
        can_match = action != "matches" or self.app.check_action("two_days", ())
        return can_match and super().check_action(action, parameters)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Open the selected cluster, or the Two days screen for a selected uncertain match."""
        self.selected_tag = self._tags[event.option_index]
        if self._matches:
            self.selected_match = self._uncertain[event.option_index]
        self.call_later(self.run_action, "app.two_days" if self._matches else "app.cluster")

    def action_details(self) -> None:
        """Switch between the summary and the details with their list of clusters."""
        self._matches = False
        super().action_details()

    def action_matches(self) -> None:
        """Switch between the uncertain matches and the summary."""
        self.details = self._matches = not self._matches
        self._redraw()

    def _post_progress(
        self, block: EntryId, cluster: CachedCluster, done: int, clusters: int
    ) -> bool:
        """Forward progress from the worker thread, and return False once it is canceled."""
        self.call_later(self._cache_cluster, block, cluster, done, clusters)
        return not get_current_worker().is_cancelled

    def _cache_cluster(
        self, block: EntryId, cluster: CachedCluster, done: int, clusters: int
    ) -> None:
        """Cache a cluster immediately, because a new state restarts the computation."""
        self._memory.clusters[block][cluster.rows.tag_id] = cluster
        if block == self._block and self._growth is None:
            self.show_heading(f"{TRACKING_MESSAGE}, {done} of {clusters}.")

    def _show_report(self, growth: GrowthReport) -> None:
        """Display the report, with a list of clusters or matches beside the details."""
        super()._show_report(growth)
        if not self.details:
            self.query_one("#influence").display = False
        elif self._matches:
            self._uncertain = find_uncertain_matches(growth.forecast)
            tags = [each.tag_id for each in self._uncertain]
            hint = MATCHES_HINT if tags else "No matches are uncertain."
            self._show_list(hint, format_match_table(self._uncertain), tags)
        else:
            lines = format_cluster_table(growth)
            self._show_list(CLUSTERS_HINT, lines, list(growth.forecast.by_tag))

    def _show_list(self, about: str, table: Iterable[str], tags: Sequence[int]) -> None:
        """Fill the selectable list of clusters or uncertain matches.

        `about` is its caption, `table` the header line followed by the rows, and `tags` each row's
        tag ID.
        """
        columns, *lines = table
        self._tags = tuple(tags)
        self.query_one("#without", PlainText).update(about)
        self.query_one("#columns", PlainText).update(columns)
        listed = self.query_one("#clusters", OptionList)
        chosen = self._last_opened_index if listed.highlighted is None else listed.highlighted
        listed.clear_options()
        listed.add_options(Option(line) for line in lines)
        self.query_one("#influence").display = True
        listed.highlighted = min(chosen, len(lines) - 1) if lines else None
        listed.focus()

    @property
    def _last_opened_index(self) -> int:
        """The index of the line last opened or, if that match is resolved, of the next one."""
        if self._matches and self.selected_match is not None:
            return bisect_left([each.rank for each in self._uncertain], self.selected_match.rank)
        return self._tags.index(self.selected_tag) if self.selected_tag in self._tags else 0
