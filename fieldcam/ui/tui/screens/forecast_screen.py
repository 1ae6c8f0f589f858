"""The Forecast screen, with the block's thinning recommendation and the figures behind it."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.worker import get_current_worker

from fieldcam._util.text import format_day
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.report.summary import ForecastSummary
from fieldcam.report.trials import TrialSummary
from fieldcam.season.commands.state import WalkState
from fieldcam.season.queries.forecast import forecast_block, forecast_treatments
from fieldcam.types import EntryId, Group, parse_fruit_number
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog
from fieldcam.ui.tui.screens.base import FullScreen, Page
from fieldcam.ui.tui.text import forecast as text
from fieldcam.ui.tui.text.forecast import list_answers
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, ScrollPanel, titled
from fieldcam.ui.tui.widgets.gauge import CropGauge
from fieldcam.ui.tui.widgets.histogram import RateHistogram
from fieldcam.ui.tui.widgets.table import Table
from fieldcam.ui.views.band import Band, Tone
from fieldcam.workflows.walk.interface import Walk

TRACKING_MESSAGE = "Tracking fruitlets across visits"


class BaseForecastScreen(FullScreen):
    """A forecast on screen. Subclasses compute it and act on the answers."""

    TITLE = "Forecast"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Back", tooltip="Back"),
        Binding("a", "answer", "Answer", tooltip="Answer, change an assumption"),
        Binding("t", "details", "Details", tooltip="Counts, assumptions, clusters"),
        Binding("pageup", "scroll(-1)", "Scroll up", show=False, tooltip="Scroll up"),
        Binding("pagedown", "scroll(1)", "Scroll down", show=False, tooltip="Scroll down"),
        Binding("up", "choose(-1)", "Up", show=False),
        Binding("down", "choose(1)", "Down", show=False),
    ]

    assumptions: Assumptions
    """The answers given so far."""
    notes: Sequence[str] = ()
    """Further lines for the details."""
    _summary: ForecastSummary | None = None

    def body(self) -> ComposeResult:
        """Yield the recommendation, and below it the summary or the details."""
        yield BandPanel()
        yield PlainText(id="waiting")
        with Vertical(id="trial"):
            yield titled(Table("groups"), "Treatments")
            yield titled(ScrollPanel(PlainText(id="trial-lines"), id="trial-notes"), "Notes")
        with Vertical(id="summary"):
            with Horizontal(id="tiles"):
                for title in text.TILES:
                    yield titled(PlainText(classes="tile"), title)
            yield CropGauge()
            with Horizontal(id="charts"):
                yield titled(RateHistogram(), "Growth")
                with Vertical(id="aside"):
                    yield titled(Table("by-tree"), "Fruit set by tree")
                    yield titled(Table("visits"), "Visits")
                    yield titled(ScrollPanel(PlainText(id="warnings"), id="check"), "Warnings")
        with Horizontal(id="details"):
            yield titled(ScrollPanel(PlainText(id="report-lines"), id="report"), "Basis")
            yield titled(Table("clusters"), "Clusters")
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Say that the forecast is being computed."""
        self.show_progress(f"{TRACKING_MESSAGE}.")

    def action_answer(self) -> None:
        """Ask for what the advice needs, or offer to change one of its assumptions."""
        if self._summary is None:
            return
        question, answers = list_answers(self._summary, self.assumptions)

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

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the keys about a forecast only once there is one."""
        is_missing = action in ("answer", "details", "matches") and self._summary is None
        return not is_missing and super().check_action(action, parameters)

    def action_details(self) -> None:
        """Switch between the summary and the details."""
        self.toggle_class("-details")
        self.show_list()

    def action_scroll(self, by: int) -> None:
        """Scroll the text by one page."""
        shown = "#report" if self.has_class("-details") else "#check"
        panel = self.query_one("#trial-notes" if self.has_class("-trial") else shown, ScrollPanel)
        panel.scroll_relative(y=by * max(1, panel.size.height - 1), animate=False)

    def action_choose(self, by: int) -> None:
        """Select the previous or next row of the details' list, or scroll the trees."""
        self.query_one("#by-tree", Table).scroll_relative(y=by, animate=False)
        table = self.query_one("#groups" if self.has_class("-trial") else "#clusters", Table)
        table.select(table.cursor_row + by)

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the row that was clicked."""
        is_group = event.table.id == "groups"
        self.query_one("#groups" if is_group else "#clusters", Table).select(event.row)

    def show_progress(self, sentence: str) -> None:
        """Say in the band what is being done."""
        self.query_one(BandPanel).show(Band(Tone.BUSY, "● WORKING", sentence))

    def show_forecast(
        self, summary: ForecastSummary | None, problem: str = "", treatment: str = ""
    ) -> None:
        """Remember and display a finished forecast, or the reason why there is none."""
        self._summary = summary
        self.set_class(summary is not None, "-ready")
        self.refresh_bindings()
        if summary is None:
            self.query_one(BandPanel).show(Band(Tone.PLAIN, "○ NO FORECAST", problem))
            hint = "A forecast needs two visits, at least three days apart."
            self.query_one("#waiting", PlainText).update(hint)
            return
        self.query_one(BandPanel).show(text.build_advice_band(summary, treatment))
        tiles = self.query(".tile").results(PlainText)
        for tile, (figure, caption) in zip(tiles, text.list_figures(summary), strict=True):
            tile.update(Content.assemble((figure, "bold"), "\n", (caption, "$secondary")))
        trees, rows = self.query_one("#by-tree", Table), list(text.list_tree_rows(summary))
        trees.display = bool(rows)
        trees.fill(text.TREE_HEADINGS, rows)
        chart = self.query_one(RateHistogram)
        found = summary.prediction
        chart.border_title = (
            f"Growth from {format_day(found.start.first)} to {format_day(found.end.first)}"
        )
        chart.show(summary.rates, summary.counts.fallen)
        self.query_one(CropGauge).show(summary.gauge)
        self.query_one("#visits", Table).fill(text.VISIT_HEADINGS, text.list_visit_rows(summary))
        warnings = [
            Content.assemble(("! ", "bold $warning"), warning.brief) for warning in summary.warnings
        ] or [Content.assemble(("✓ ", "$success"), "There are no warnings.")]
        checks = list(warnings)
        if summary.count_line is not None:
            checks.append(Content.assemble(("# ", "bold $secondary"), f"{summary.count_line}."))
        self.query_one("#warnings", PlainText).update(Content("\n").join(checks))
        self.query_one("#check").border_title = (
            f"Warnings ({len(warnings)})" if warnings[1:] else "Warnings"
        )
        lines = [*text.format_details(summary), *(f"\n{note}" for note in self.notes)]
        self.query_one("#report-lines", PlainText).update("\n".join(lines))
        self.show_list()

    def show_list(self) -> None:
        """Fill the list beside the details, if they are shown."""
        if self._summary is not None and self.has_class("-details"):
            table = self.query_one("#clusters", Table)
            table.border_title = "Clusters"
            table.fill(text.CLUSTER_HEADINGS, text.list_cluster_rows(self._summary))
            table.select(table.cursor_row)


class ForecastScreen(BaseForecastScreen, Page):
    """A stored block's forecast, computed cluster by cluster in a worker thread."""

    about = (
        "The Forecast screen shows whether to spray again, and why.\nDetails lists the clusters."
        " Select one and press Enter to open it."
    )
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "back", "Back", tooltip="Back"),
        Binding("equals_sign", "matches", "Match", tooltip="Uncertain matches"),
        Binding("c", "app.check", "Check", tooltip="Go through the lists to check"),
        Binding("ctrl+s", "app.report", "Report", tooltip="Write the printable report"),
        Binding("enter", "open", "Open", show=False, tooltip="Open the selected cluster"),
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None, answers: dict[EntryId, Assumptions]
    ) -> None:
        """Create the screen, which keeps each block's `answers` there for its next time."""
        super().__init__(walk, state)
        self._answers = answers
        self._computed_for: object = None
        self._lists_matches = False
        self._trial: TrialSummary | None = None
        """The forecasts of the block's treatments, if it has several."""
        self._opened: Group | None = None

    def show(self, state: WalkState) -> None:
        """Display a new state, and compute the forecast again if its input has changed."""
        super().show(state)
        self.assumptions = self._answers.get(state.season.block.id, NO_ASSUMPTIONS)
        if (state.season, self.assumptions) != self._computed_for:
            self._computed_for = state.season, self.assumptions
            compute = partial(self._compute, state, self.assumptions)
            self.load_in_background(compute, lambda found: self._show_result(*found))

    def _compute(
        self, state: WalkState, assumptions: Assumptions
    ) -> tuple[ForecastSummary | TrialSummary | None, str]:
        """Return the forecast, or None with the reason. This runs in a worker thread."""
        season = state.season
        try:
            if len(season.groups) > 1:
                return forecast_treatments(season, assumptions, progress=self._track), ""
            return forecast_block(season, assumptions=assumptions, progress=self._track), ""
        except InputError as error:
            return None, str(error)

    def _show_result(self, found: ForecastSummary | TrialSummary | None, problem: str = "") -> None:
        """Display a block's forecast, its list of treatments, or the one that is open."""
        self._trial = found if isinstance(found, TrialSummary) else None
        self.remove_class("-trial")
        if not isinstance(found, TrialSummary):
            self.show_forecast(found, problem)
        elif row := next((row for row in found.groups if row.group == self._opened), None):
            self.show_forecast(row.summary, row.problem, row.group.treatment or "No treatment")
        else:
            self._show_treatments(found)

    def _show_treatments(self, trial: TrialSummary) -> None:
        self.show_forecast(None)
        self.remove_class("-details")
        self.add_class("-trial")
        hint = "Each has its own forecast. Select one, and press Enter to open it."
        self.query_one(BandPanel).show(Band(Tone.PLAIN, f"○ {len(trial.groups)} TREATMENTS", hint))
        headings, *rows = text.list_group_rows(trial)
        table = self.query_one("#groups", Table)
        table.fill(headings, rows)
        table.select(table.cursor_row)
        lines = *trial.caption, *(f"! {warning}" for warning in trial.list_warnings())
        self.query_one("#trial-lines", PlainText).update("\n".join(lines))

    async def action_back(self) -> None:
        """Return from a treatment to their list, or else leave the screen."""
        if self._trial is None or self.has_class("-trial"):
            await self.run_action("app.leave_page")
        else:
            self._opened = None
            self._show_result(self._trial)

    def _track(self, tags: Iterable[int], count: int) -> Iterator[int]:
        """Show the progress of tracking, and end it if a newer state has replaced this one."""
        for done, tag_id in enumerate(tags):
            if get_current_worker().is_cancelled:
                raise InputError("The forecast was canceled.")
            self.call_later(self._show_tracked, done, count)
            yield tag_id

    def _show_tracked(self, done: int, count: int) -> None:
        if done and self._summary is None and self._trial is None:
            self.show_progress(f"{TRACKING_MESSAGE}, {done} of {count}.")

    def assume(self, assumptions: Assumptions) -> None:
        if self.state is not None:
            self._answers[self.state.season.block.id] = assumptions
            self.show(self.state)

    def enter(self, subject: Subject) -> None:
        self.call_later(self.run_action, f"app.set_up({subject.name!r})")

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer photos and matches only in an app that can show them."""
        can_show = action not in ("matches", "open") or self.app.check_action("check", ())
        can_show = can_show or (action == "open" and self.has_class("-trial"))
        return can_show and super().check_action(action, parameters)

    def action_details(self) -> None:
        """Switch between the summary and the details with their list of clusters."""
        self.set_class(self._lists_matches or not self.has_class("-details"), "-details")
        self._lists_matches = False
        self.show_list()

    def action_matches(self) -> None:
        """Switch between the uncertain matches and the summary."""
        self._lists_matches = not self._lists_matches
        self.set_class(self._lists_matches, "-details")
        self.show_list()

    def show_list(self) -> None:
        """Fill the list of clusters, or of uncertain matches."""
        if self._summary is None or not self._lists_matches:
            super().show_list()
            return
        table = self.query_one("#clusters", Table)
        matches = self._summary.uncertain_matches
        table.border_title = "Uncertain matches" if matches else "No match is uncertain"
        table.fill(text.MATCH_HEADINGS, map(text.format_match_row, matches))
        table.select(table.cursor_row)

    async def action_open(self) -> None:
        """Open the selected treatment, or the Check screen on the selected cluster or match."""
        if self._trial is not None and self.has_class("-trial"):
            self._opened = self._trial.groups[self.query_one("#groups", Table).cursor_row].group
            self._show_result(self._trial)
            return
        table = self.query_one("#clusters", Table)
        if self._summary is None or not self.has_class("-details") or not table.rows:
            return
        if self._lists_matches:
            match = self._summary.uncertain_matches[table.cursor_row]
            number = parse_fruit_number(match.fruitlet)
            await self.run_action(f"app.check({match.tag_id}, '{match.day}', {number})")
        else:
            await self.run_action(f"app.check({self._summary.clusters[table.cursor_row].tag_id})")
