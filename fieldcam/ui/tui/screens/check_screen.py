"""The keys of a check, and the Check screen, which leads through lists away from the tree."""

import math
from collections.abc import Callable, Hashable, Sequence
from datetime import date
from functools import partial
from time import monotonic
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.events import Key

from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import redo, undo_in_cluster
from fieldcam.season.queries.checks import BlockToReview, OpenedCheck, load_check
from fieldcam.season.queries.forecast import estimate_cutoff
from fieldcam.season.queries.history import ClusterHistory, load_history
from fieldcam.ui.terminal.base_app import REPEAT_S
from fieldcam.ui.terminal.keys import MENU_BINDING, bind_to_menu, find_action_key
from fieldcam.ui.tui.dialogs.basic import YesNoDialog
from fieldcam.ui.tui.dialogs.history import HistoryDialog
from fieldcam.ui.tui.dialogs.walk import WalkQuestion, ask_for_count
from fieldcam.ui.tui.screens.base import FullScreen, Page
from fieldcam.ui.tui.screens.tasks import Chosen
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, TopBar
from fieldcam.ui.tui.widgets.check import MAX_BUTTONS, CheckPanel
from fieldcam.ui.tui.widgets.pictures import Picture
from fieldcam.ui.tui.widgets.table import Table
from fieldcam.ui.views.band import KEYS
from fieldcam.ui.views.check.list_check import ListCheck
from fieldcam.ui.views.check.view import Action, CheckView, Control
from fieldcam.ui.views.commands import Commands, Prompt, list_review_commands
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.review import ReviewView
from fieldcam.ui.views.walk import WalkView
from fieldcam.ui.views.walk_text import build_covered_band, build_question_band, name_place
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Measured

CHECK_KEYS = {
    Control.CONFIRM: ("y", "Yes", "Yes: it is right"),
    Control.DENY: ("n", "No", "No: correct it"),
    Control.EARLIER: ("less_than_sign", "Earlier", "The earlier list is wrong"),
    Control.MEASURE: ("z", "Measure", "Measure a fruit"),
    Control.MATCH: ("equals_sign", "Match", "Match with the last visit"),
    Control.CLUSTER: ("asterisk", "Its cluster", "List the added fruit's whole cluster"),
    Control.BARE: ("ctrl+f", "Bare", "The cluster is bare"),
    Control.CLOSE_UPS: ("i", "Close-ups", "Close-ups of both visits"),
    Control.LARGER: ("plus", "Larger", "Make the circle larger"),
    Control.SMALLER: ("minus", "Smaller", "Make the circle smaller"),
}
ARROW_BINDINGS = [
    Binding("left", "move(-1, 0)", "Previous photo", show=False, tooltip="Previous photo"),
    Binding("right", "move(1, 0)", "Next photo", show=False, tooltip="Next photo"),
    Binding("up", "move(0, -1)", "Previous fruitlet", show=False, tooltip="Previous fruit"),
    Binding("down", "move(0, 1)", "Next fruitlet", show=False, tooltip="Next fruit"),
]
CHECK_BINDINGS = [
    Binding("enter", "name_yes_key", "Hint", show=False),
    *(
        Binding(keys, f"control('{control}')", name, show=False, tooltip=tooltip)
        for control, (keys, name, tooltip) in CHECK_KEYS.items()
    ),
    *ARROW_BINDINGS,
    bind_to_menu("Redo", "redo", "Redo what was undone"),
    Binding("b", "app.browser", "Browser", tooltip="Sharp photo in the browser"),
]
UNIT_LETTERS = frozenset("min")
"""The letters of "mm" and "in", which are no commands after a number."""
CHECK_GROUP = "check"
"""The group of the workers that load a list's photos."""
SETTLE_S = REPEAT_S
"""A press this soon after the large button has changed was meant for what it said before."""
TOO_EARLY = "The question had just changed. Look at it, and press again."


class CheckingPage(Page):
    """The base of the screens that show a check. It passes keys and clicks to the `ListCheck`."""

    def __init__(self, walk: Walk, state: WalkState | None, on_change: Callable[[], None]) -> None:
        """Create the page. `on_change` is called whenever the viewfinder must be updated."""
        super().__init__(walk, state)
        self.view: WalkView | ReviewView | None = None
        """What the screen shows around the check, or None before the first state."""
        self.check = ListCheck(walk)
        self.check_view: CheckView | None = None
        """What the check shows, or None if the screen shows something else."""
        self._report_change = on_change
        self._viewfinder_line = PlainText(id="viewfinder")
        self.cutoff_mm_per_day: float | None = None
        """The provisional cutoff for the day and the treatment that are shown, if there is one."""
        self._cutoff_for: tuple[object, tuple[date, str] | None] = None, None
        """The route's stops, the day and the treatment of the last request for that."""
        self._last_press: tuple[Control | None, float] = None, -math.inf
        self._button_changed_s = -math.inf
        self._has_digits = False
        """Whether a number is being typed, as calipers do before they send Enter."""

    def redraw(self) -> None:
        """Show the state and the check as they are now."""
        raise NotImplementedError

    def list_commands(self) -> Commands:
        """Return the screen's commands for a display without keys."""
        raise NotImplementedError

    def describe_cover(self, state: WalkState) -> Prompt | None:
        """Return the question or the other screen that is in front of this one, if any."""
        top = self.app.screen
        if top is self:
            return None
        if isinstance(top, WalkQuestion):
            answers = {"Yes": partial(top.dismiss, True), "No": partial(top.dismiss, False)}
            return Prompt(build_question_band(top.question), main=answers, about=top)
        if isinstance(top, YesNoDialog):
            return Prompt(build_question_band(f"Answer on the laptop: {top.question}"))
        name = f"the {top.TITLE} screen" if isinstance(top, FullScreen) else "a menu or a dialog"
        return Prompt(build_covered_band(state, name))

    def request_cutoff(self, state: WalkState, day: date, tag_id: int | None) -> None:
        """Compute a cluster's cutoff in the background.

        That of the same day and treatment stays meanwhile.
        """
        subject = day, state.season.get_treatment(tag_id)

        def show(cutoff_mm_per_day: float | None) -> None:
            if subject == self._cutoff_for[1]:
                self.cutoff_mm_per_day = cutoff_mm_per_day
                self.redraw()

        if subject != self._cutoff_for[1]:
            self.cutoff_mm_per_day = None
        if (state.route.stops, subject) != self._cutoff_for:
            self._cutoff_for = state.route.stops, subject
            self.load_in_background(
                partial(estimate_cutoff, state.season, *subject), show, "cutoff"
            )

    def drop_other_cutoff(self, state: WalkState) -> None:
        """Forget the cutoff as soon as the walk reaches a tree of another treatment."""
        subject = self._cutoff_for[1]
        if subject is not None and subject[1] != state.season.get_treatment(state.tag_id):
            self.cutoff_mm_per_day = None
            self._cutoff_for = None, None

    def show_viewfinder(self, status: str) -> None:
        """Show the viewfinder's status, if it has one."""
        line = self._viewfinder_line
        if status != line.content:
            line.update(status)
            line.display = bool(status)

    def show_check(self, view: CheckView | None) -> None:
        """Display a check, or hide its panel for None."""
        if _describe_button(view) != _describe_button(self.check_view):
            self._button_changed_s = monotonic()
        self.check_view = view
        panel = self.query_one(CheckPanel)
        panel.display = view is not None
        self.query_one(BandPanel).set_class(view is not None, "-over-photo")
        if view is not None:
            panel.show_list(view.listed, self._format_count(), self.cutoff_mm_per_day)
            panel.show(view, self._find_key)

    def _format_count(self) -> str:
        return ""

    def _find_key(self, control: Control) -> str:
        return find_action_key(self, "back" if control is Control.BACK else f"control('{control}')")

    def list_shown_actions(self) -> set[str]:
        """Return the actions whose keys the check shows, and that need no further explanation."""
        buttons = self.check_view.list_buttons(MAX_BUTTONS) if self.check_view else ()
        controls = (f"control('{button.control}')" for button in buttons)
        return {*controls, *(binding.action for binding in ARROW_BINDINGS)}

    def show_measured(self, measured: Measured) -> None:
        """Pass the answer to a measurement by hand to the check."""
        self.run_in_check(partial(self.check.on_measured, measured))

    def run_in_check(self, change: Callable[[], object]) -> None:
        """Run one of the check's actions or methods, and show what follows."""
        if self.check.photos is not None:
            change()
            self.redraw()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer only the keys that the check has an action for."""
        view = self.check_view
        if action in ("control", "move") and view is None:
            return False
        if action == "control" and view and view.find_action(Control(str(parameters[0]))) is None:
            return False
        return super().check_action(action, parameters)

    def on_key(self, event: Key) -> None:
        """Ignore the unit of a typed number, which ends with any key that is not text."""
        if self._has_digits and event.key.lower() in UNIT_LETTERS:
            event.stop()
        self._has_digits = event.is_printable and (self._has_digits or event.key.isdigit())

    def on_screen_resume(self) -> None:
        """Ignore a repetition of the key that closed the screen above."""
        self._button_changed_s = monotonic()

    def action_name_yes_key(self) -> None:
        """Answer Enter with a hint. It records nothing, because remotes and calipers send it."""
        if self.check_view:  # The hint outlasts the question, so it must not quote it.
            self.show_notice(Notice("Enter records nothing. Press Y for yes, or N for no."))

    def action_control(self, control: str) -> None:
        """Run the action with a role."""
        if self.check_view and (action := self.check_view.find_action(Control(control))):
            self._press(action)

    def on_check_panel_pressed(self, event: CheckPanel.Pressed) -> None:
        """Run the action whose button was clicked."""
        self._press(event.action)

    def _press(self, action: Action) -> None:
        """Run an action, unless its key has bounced. It would then answer the next question too."""
        if (view := self.check_view) is None:
            return
        now_s = monotonic()
        last, at_s = self._last_press
        self._last_press = action.control, now_s  # A key that is held never gets through.
        is_repeat = last is action.control and now_s - at_s < REPEAT_S
        changed_s = -math.inf
        picture = self.query_one(CheckPanel).picture
        if action.needs_look:
            changed_s = max(self._button_changed_s, picture.shown_s)
        elif action in view.main and not self.check.is_busy:
            changed_s = self._button_changed_s
        if action.needs_look and view.close_ups and picture.is_diagram:
            self.show_notice(Notice("Without color, there are no close-ups to compare.", bad=True))
        elif now_s < changed_s + SETTLE_S:
            self.show_notice(Notice(TOO_EARLY))
        elif action.is_repeatable or not is_repeat:
            if self.notice.text == TOO_EARLY:
                self.show_notice(Notice(""))
            self.run_in_check(action.run)

    def action_move(self, right: int, down: int) -> None:
        """Pass an arrow key to the check."""
        self._last_press = None, -math.inf  # The next key is about a new selection.
        self.run_in_check(partial(self.check.move, right, down))

    def go_back(self) -> bool:
        """Close the check's open step, and return whether there was one."""
        back = self.check_view and self.check_view.find_action(Control.BACK)
        if back:
            self.run_in_check(back.run)
        return bool(back)

    def on_picture_pointed(self, event: Picture.Pointed) -> None:
        """Pass a click on either visit's photo to the check."""
        if (view := self.check_view) is None:
            return
        self._last_press = None, -math.inf
        if event.capture == view.sketch.shown.id:
            self.run_in_check(partial(self.check.tap, event.point_px))
        elif view.earlier is not None and event.capture == view.earlier.shown.id:
            self.run_in_check(partial(self.check.tap_earlier, event.point_px))

    def on_picture_card_picked(self, event: Picture.CardPicked) -> None:
        """Select the fruitlet whose close-up was clicked."""
        self.run_in_check(partial(self.check.select, event.number))

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the fruitlet whose row was clicked."""
        if (view := self.check_view) is not None:
            self._last_press = None, -math.inf
            rows = view.listed.fruitlets if view.candidates is None else view.candidates.rows
            self.run_in_check(partial(self.check.select, rows[event.row].number))


def _describe_button(view: CheckView | None) -> Hashable:
    """Return a value that changes with what the large button says, and with what that is about."""
    return view and (view.subject, tuple(action.label for action in view.main))


class CheckScreen(CheckingPage):
    """A cluster's list on any visit, and then each of the block's lists that needs a check."""

    view: ReviewView | None
    TITLE = "Check"
    about = (
        "Y confirms the list, and N corrects it. Click a fruit, or select it with ↑ and ↓.\n"
        "Away from the tree, a confirmation does not say what fell."
    )
    DATA_ACTIONS = frozenset({"control", "undo", "redo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "back", "Back", tooltip="Back"),
        Binding("tab", "next_list", "Next", priority=True, tooltip="Next list to check"),
        Binding(
            "left_square_bracket",
            "visit(-1)",
            "Visit",
            key_display="[ ]",
            tooltip="Earlier or later visit",
        ),
        Binding("right_square_bracket", "visit(1)", "Later visit", show=False),
        Binding("t", "history", "Details", show=False, tooltip="Details: the cluster's history"),
        Binding("number_sign", "count", "Count", show=False, tooltip="Enter a count by eye"),
        Binding("u", "undo", "Undo", show=False, tooltip="Undo this cluster's last change"),
        *CHECK_BINDINGS,
        MENU_BINDING,
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None,
        on_change: Callable[[], None],
        tag_id: int | None = None,
        day: date | None = None,
        number: int | None = None,
    ) -> None:
        """Open on a list, with the defaults of `load_check`, and on the match of any `number`."""
        super().__init__(walk, state, on_change)
        self.tag_id = tag_id
        self.day = day
        self._number = number
        self.opened = OpenedCheck()
        self.review: Sequence[BlockToReview] | None = None
        """As in `Chosen`."""
        self._is_queue = tag_id is None
        """Whether a confirmation leads on to the next list."""
        self._confirmed: tuple[int, date] | None = None
        """The list that has just led on, to which Undo returns."""
        self._passed: set[tuple[int | None, date | None]] = set()
        """The lists that were shown, to which Next leads again only after all others."""
        self._is_loaded = False
        self._loading: object = None

    @property
    def scan(self) -> tuple[int | None, date | None]:
        """The tag and the day of the list that is shown or being loaded."""
        return self.tag_id, self.day

    def body(self) -> ComposeResult:
        """Yield the band, the check and the status line."""
        yield BandPanel()
        yield CheckPanel(self.appearance)
        yield self._viewfinder_line
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Load the list again if anything was stored."""
        self.state = state
        if (state.season, self.scan) != self._loading:
            self._loading = state.season, self.scan
            load = partial(load_check, state.season, *self.scan, self.review is not None)
            self.load_in_background(load, partial(self._set_list, self.scan), CHECK_GROUP)
        self.redraw()

    def show_notice(self, notice: Notice) -> None:
        """Show a status message, also on the viewfinder."""
        super().show_notice(notice)
        self._report_change()

    def _set_list(self, requested: tuple[int | None, date | None], opened: OpenedCheck) -> None:
        if requested != self.scan or self.state is None:
            return
        self._is_loaded = True
        before, now = self.opened.shown, opened.shown
        self.opened = opened
        if before and now and (before.tag_id, before.day) == requested and before != now:
            self._confirmed = None
            is_confirmed = now.listed.is_confirmed and not before.listed.is_confirmed
            if is_confirmed and self._is_queue and self.lists_left:
                self._go_on()
                self._confirmed = now.tag_id, now.day
                return
        if opened.shown is not None:
            self.tag_id = opened.shown.tag_id
            self.day = opened.shown.day
            self.request_cutoff(self.state, self.day, self.tag_id)
        self.check.show(opened.photos, is_at_tree=False)
        if opened.photos is not None and self._number is not None:
            self.check.open_match(self._number)
        self._number = None
        self.redraw()

    def redraw(self) -> None:
        if (state := self.state) is None or not self.children:
            return
        view = self.check.build_view()
        self.view = ReviewView(state, self.scan, self.opened, self._is_loaded, self.lists_left)
        band = self.view.build_band(KEYS)
        self.show_check(view)
        panel = self.query_one(CheckPanel)
        panel.set_class(view is None, "-no-photos")
        if view is None and (shown := self.opened.shown) is not None:
            panel.display = True
            panel.show_list(shown.listed, self._format_count(), self.cutoff_mm_per_day)
        if view is None:
            self.query_one(BandPanel).show(band)
        else:
            self.query_one(BandPanel).show(view.choose_band(band), view.tally)
        place = "  ".join(name_place(state.route, self.tag_id)) or "Check"
        day = self.day or state.day
        self.query_one(TopBar).show(place, state.block, day, state.simulated, state.free_bytes)
        self.refresh_bindings()
        self._report_change()

    def list_commands(self) -> Commands:
        """Return Next list, Undo and Redo."""
        assert self.view is not None
        return list_review_commands(self.view, self.walk, self.action_next_list, self.action_undo)

    def _format_count(self) -> str:
        """Return a note on the count by eye, if the list has or needs one."""
        shown = self.opened.shown
        assert shown is not None and self.state is not None
        season = self.state.season
        scan = season.get_scan(shown.tag_id, shown.day)
        if scan.count is not None:
            return f"{scan.count} counted"
        is_chosen = shown.tag_id in season.choose_clusters_to_count(shown.day)
        if shown.listed.used and is_chosen and not scan.is_counted:
            return "# to count"
        return ""

    @property
    def remaining(self) -> list[tuple[int, date]]:
        """The other lists that need a check, with those that were passed over at the end."""
        others = [scan for scan in self.opened.unchecked if scan != self.scan]
        return sorted(others, key=lambda scan: scan in self._passed)

    @property
    def lists_left(self) -> int:
        """The number of other lists to check, with those of the review's later blocks."""
        return len(self.remaining) + sum(block.lists for block in self.review or ())

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer other lists only if there are any, and the rest only for a list."""
        if action == "next_list" and not self.lists_left:
            return False
        if action == "visit" and len(self.opened.days) < 2:
            return False
        if action in ("history", "count") and self.opened.shown is None:
            return False
        return super().check_action(action, parameters)

    def action_back(self) -> None:
        """Close the open step, or else the screen."""
        if not self.go_back():
            self.dismiss()

    def action_next_list(self) -> None:
        """Show the next list that needs a check. This confirms nothing."""
        self.show_notice(Notice(""))
        self._go_on()

    def _go_on(self) -> None:
        """Go to the next list, or else to a review's next block."""
        self._passed.add(self.scan)
        if self.review and self._passed.issuperset(self.remaining):
            self.post_message(Chosen.review_first(self.review))
        elif self.remaining:
            self._go_to(*self.remaining[0])

    def action_visit(self, by: int) -> None:
        """Show the cluster's previous or next visit, if it has one."""
        days = self.opened.days
        index = days.index(self.day) + by if self.day in days else len(days) - 1
        if self.opened.shown is not None and 0 <= index < len(days):
            self.show_notice(Notice(""))
            self._go_to(self.opened.shown.tag_id, days[index])

    def _go_to(self, tag_id: int, day: date) -> None:
        assert self.state is not None
        self.tag_id = tag_id
        self.day = day
        self._confirmed = None
        self.show(self.state)

    def action_history(self) -> None:
        """Show the cluster's visits and changes."""

        def show(history: ClusterHistory) -> None:
            if self.is_active:
                self.app.push_screen(HistoryDialog(history))

        if self.state is not None and self.tag_id is not None:
            self.load_in_background(partial(load_history, self.state.season, self.tag_id), show)

    def action_count(self) -> None:
        """Ask how many fruitlets were counted in the cluster on this visit."""
        if (shown := self.opened.shown) is not None:
            ask_for_count(self.app, self.walk, shown.tag_id, shown.day)

    def action_undo(self) -> None:
        """Close the open question, or else undo the last change, even if that has led on."""
        if self.go_back():
            return
        if self._confirmed is not None:
            self._go_to(*self._confirmed)
        if self.tag_id is not None:
            self.walk.do(undo_in_cluster, self.tag_id)

    def action_redo(self) -> None:
        """Take back the last undo, if it was of this cluster."""
        if self.tag_id is not None:
            self.walk.do(redo, self.tag_id)
