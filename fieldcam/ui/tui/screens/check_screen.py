"""The keys of a check, and the Check screen, which leads through lists away from the tree."""

import math
from collections.abc import Callable, Hashable
from datetime import date
from functools import partial
from time import monotonic
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.events import Key

from fieldcam._util.text import format_count
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import redo, undo_in_cluster
from fieldcam.season.queries.checks import ListPhotos, load_next_check
from fieldcam.season.queries.forecast import estimate_cutoff
from fieldcam.types.fruitlet_lists import ScanOutcome
from fieldcam.ui.terminal.base_app import REPEAT_S
from fieldcam.ui.terminal.keys import MENU_BINDING, find_action_key
from fieldcam.ui.tui.screens.base import Page, format_place
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, Table, TopBar
from fieldcam.ui.tui.widgets.check import CheckPanel
from fieldcam.ui.tui.widgets.pictures import Picture
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.check.list_check import ListCheck
from fieldcam.ui.views.check.view import Action, CheckView, Control
from fieldcam.ui.views.check_text import TAP_HINT
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.walk_text import build_check_band
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Measured

CHECK_KEYS = {
    Control.CONFIRM: ("y", "Confirm", "Confirm, also a fall"),
    Control.DENY: ("n", "Deny", "Answer no"),
    Control.EARLIER: ("e", "Earlier", "The earlier list is wrong"),
    Control.HIDDEN: ("h", "Hidden", "One is hidden"),
    Control.ADD: ("a", "Add", "Add the gray ring"),
    Control.REMOVE: ("x", "Remove", "Remove the fruitlet"),
    Control.MEASURE: ("z", "Measure", "Measure a fruit"),
    Control.BARE: ("0", "Bare", "The cluster is bare"),  # A presentation remote may send B.
    Control.REOPEN: ("l", "Reopen", "Reopen the list"),
    Control.CLOSE_UPS: ("v", "Close-ups", "Close-ups of both visits"),
    Control.LARGER: ("plus,equals_sign", "Larger", "Make the circle larger"),
    Control.SMALLER: ("minus", "Smaller", "Make the circle smaller"),
}
CHECK_BINDINGS = [
    Binding("enter", "confirm", "Confirm list", show=False, tooltip="Confirm the list"),
    *(
        Binding(keys, f"control('{control}')", name, show=False, tooltip=tooltip)
        for control, (keys, name, tooltip) in CHECK_KEYS.items()
    ),
    Binding("left", "move(-1, 0)", "Previous view", show=False, tooltip="Previous view"),
    Binding("right", "move(1, 0)", "Next view", show=False, tooltip="Next view"),
    Binding("up", "move(0, -1)", "Previous fruitlet", show=False, tooltip="Previous fruit"),
    Binding("down", "move(0, 1)", "Next fruitlet", show=False, tooltip="Next fruit"),
    Binding("ctrl+y", "redo", "Redo", show=False, tooltip="Redo what was undone"),
    Binding("b", "app.browser", "Browser", tooltip="Sharp picture in the browser"),
]
CHECK_GROUP = "check"
"""The group of the workers that load a list's photos."""
SETTLE_S = REPEAT_S
"""A press this soon after the large button has changed was meant for what it said before."""


class CheckingPage(Page):
    """The base of the screens that show a check. It passes keys and clicks to the `ListCheck`."""

    def __init__(self, walk: Walk, state: WalkState | None, on_change: Callable[[], None]) -> None:
        """Create the page. `on_change` is called whenever the viewfinder must be updated."""
        super().__init__(walk, state)
        self.check = ListCheck(walk)
        self.check_view: CheckView | None = None
        """What the check shows, or None if the screen shows something else."""
        self._report_change = on_change
        self._viewfinder_line = PlainText(id="viewfinder")
        self.cutoff_mm_per_day: float | None = None
        """The block's provisional cutoff on the day that is shown, if it has one."""
        self._cutoff_for: tuple[object, date | None] = None, None
        """The route's stops and the day of the last request for that. A move changes neither."""
        self._last_press: tuple[Control | None, float] = None, -math.inf
        self._button_changed_s = -math.inf
        self._has_digits = False
        """Whether a number is being typed, as calipers do before they send Enter."""

    def redraw(self) -> None:
        """Show the state and the check as they are now."""
        raise NotImplementedError

    def request_cutoff(self, state: WalkState, day: date) -> None:
        """Compute the cutoff in the background. That of the same day stays meanwhile."""

        def show(cutoff_mm_per_day: float | None) -> None:
            self.cutoff_mm_per_day = cutoff_mm_per_day
            self.redraw()

        if day != self._cutoff_for[1]:
            self.cutoff_mm_per_day = None
        if (state.route.stops, day) != self._cutoff_for:
            self._cutoff_for = state.route.stops, day
            self.load_in_background(partial(estimate_cutoff, state.season, day), show, "cutoff")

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
        if view is not None:
            panel.show(view, self._find_key, self.cutoff_mm_per_day)

    def _find_key(self, control: Control) -> str:
        return find_action_key(self, "back" if control is Control.BACK else f"control('{control}')")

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
        if action in ("confirm", "control", "move") and view is None:
            return False
        if action == "control" and view and view.find_action(Control(str(parameters[0]))) is None:
            return False
        return super().check_action(action, parameters)

    def on_key(self, event: Key) -> None:
        """Notice a typed number, which ends with any key that is not text."""
        if event.is_printable:
            self._has_digits |= event.key.isdigit()
            return
        if self._has_digits and event.key == "enter":
            event.stop()
            self._button_changed_s = monotonic()  # Some calipers send a second Enter.
            self.show_notice(Notice("This screen takes no typed numbers.", bad=True))
        self._has_digits = False

    def on_screen_resume(self) -> None:
        """Ignore a repetition of the key that closed the screen above."""
        self._button_changed_s = monotonic()

    def action_confirm(self) -> None:
        """Press the large button, unless it states too much for a key that remotes send."""
        action = self.check_view and self.check_view.find_action(Control.CONFIRM)
        if action and action.takes_enter:
            self._press(action)
        elif action:
            key = self._find_key(Control.CONFIRM)
            self.show_notice(Notice(f'Press {key} or tap the button for "{action.label}".'))

    def action_control(self, control: str) -> None:
        """Run the action with a role."""
        if self.check_view and (action := self.check_view.find_action(Control(control))):
            self._press(action)

    def on_check_panel_pressed(self, event: CheckPanel.Pressed) -> None:
        """Run the action whose button was clicked."""
        self._press(event.action)

    def _press(self, action: Action) -> None:
        """Run an action, unless its key has bounced. It would then answer the next question too."""
        view = self.check_view
        is_early = monotonic() < self._button_changed_s + SETTLE_S
        if view is not None and action in view.main and is_early and not self.check.is_busy:
            self.show_notice(Notice("The button had just changed. Read it, and press again."))
            return
        last, at_s = self._last_press
        self._last_press = action.control, monotonic()
        is_repeat = last is action.control and monotonic() - at_s < REPEAT_S
        if view is not None and (action in view.steps or not is_repeat):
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
        """Pass a click on the check's picture to the check."""
        view = self.check_view
        if view is not None and event.capture == view.sketch.shown.id:
            self._last_press = None, -math.inf
            self.run_in_check(partial(self.check.tap, event.point_px))

    def on_picture_card_picked(self, event: Picture.CardPicked) -> None:
        """Select the fruitlet whose close-up was clicked."""
        self.run_in_check(partial(self.check.select, event.number))

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the fruitlet whose row was clicked."""
        if self.check_view is not None:
            self._last_press = None, -math.inf
            number = self.check_view.listed.fruitlets[event.row].number
            self.run_in_check(partial(self.check.select, number))


def _describe_button(view: CheckView | None) -> Hashable:
    """Return a value that changes with what the large button says, and with what that is about."""
    return view and (view.subject, tuple(action.label for action in view.main))


class CheckScreen(CheckingPage):
    """A list of any visit, and then each of the block's lists that needs a check."""

    TITLE = "Check"
    about = (
        "Click a gray ring to add it, a numbered one to remove or measure it, or a fruit\n"
        "without a ring. Away from the tree, a confirmation does not say what fell."
    )
    DATA_ACTIONS = frozenset({"control", "undo", "redo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "back", "Back", tooltip="Back"),
        Binding("tab", "next_list", "Next list", priority=True, tooltip="Next list to check"),
        Binding("u", "undo", "Undo", tooltip="Undo the last change here"),
        *CHECK_BINDINGS,
        MENU_BINDING,
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None,
        on_change: Callable[[], None],
        scan: tuple[int, date] | None = None,
    ) -> None:
        """Open on the list of a tag and a day, or else on the first one that needs a check."""
        super().__init__(walk, state, on_change)
        self.scan = scan
        self.band = Band(Tone.BUSY, "● WORKING", "Looking for lists to check.")
        self.unchecked: list[tuple[int, date]] = []
        self._passed: set[tuple[int, date]] = set()
        """The lists that were shown, to which Next leads again only after all others."""
        self._is_loaded = False
        self._loading: object = None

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
            load = partial(load_next_check, state.season, self.scan)
            self.load_in_background(load, lambda loaded: self._set_list(*loaded), CHECK_GROUP)
        self.redraw()

    def show_notice(self, notice: Notice) -> None:
        """Show a status message, also on the viewfinder."""
        super().show_notice(notice)
        self._report_change()

    def _set_list(self, photos: ListPhotos | None, unchecked: list[tuple[int, date]]) -> None:
        self._is_loaded = True
        self.unchecked = unchecked
        if photos is not None:
            self.scan = photos.shown.tag_id, photos.shown.day
        if photos is not None and self.state is not None:
            self.request_cutoff(self.state, photos.shown.day)
        self.check.show(photos, is_at_tree=False)
        self.redraw()

    def redraw(self) -> None:
        if (state := self.state) is None or not self.children:
            return
        view = self.check.build_view()
        if self._is_loaded:
            self.band = self._build_band(view)
        self.show_check(view)
        self.query_one(BandPanel).show(self.band, "" if view is None else view.tally)
        tag_id, day = self.scan or (None, state.day)
        place = format_place(state.route, tag_id) or "Check"
        self.query_one(TopBar).show(place, state.block, day, state.simulated, state.free_bytes)
        self.refresh_bindings()
        self._report_change()

    @property
    def remaining(self) -> list[tuple[int, date]]:
        """The other lists that need a check, with those that were passed over at the end."""
        others = [scan for scan in self.unchecked if scan != self.scan]
        return sorted(others, key=lambda scan: scan in self._passed)

    def _build_band(self, view: CheckView | None) -> Band:
        left = "No other list needs a check."
        if self.remaining:
            left = f"{format_count(len(self.remaining), 'more list')} to check. Press Tab."
        if view is None and self.scan is None:
            return Band(Tone.GOOD, "✓ ALL DONE", "No list needs a check.")
        if view is None:
            return Band(Tone.PLAIN, "○ NO PHOTOS", f"This visit has no complete scan. {left}")
        listed = view.listed
        if view.band is not None:
            return view.band
        if listed.needs_check:
            return build_check_band(listed)
        if not listed.is_confirmed:
            return Band(Tone.GOOD, "✓ DONE", f"{TAP_HINT} {left}")
        headline = "✓ BARE" if listed.outcome is ScanOutcome.BARE else "✓ CONFIRMED"
        return Band(Tone.GOOD, headline, left)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the next list only if there is one."""
        if action == "next_list" and not self.remaining:
            return False
        return super().check_action(action, parameters)

    def action_back(self) -> None:
        """Close the open step, or else the screen."""
        if not self.go_back():
            self.dismiss()

    def action_next_list(self) -> None:
        """Show the next list that needs a check. This confirms nothing."""
        if self.state is not None and self.remaining:
            self._passed.update(filter(None, [self.scan]))
            self.scan = self.remaining[0]
            self.show_notice(Notice(""))
            self.show(self.state)

    def action_undo(self) -> None:
        """Undo the last change to this cluster."""
        if self.scan is not None:
            self.walk.do(undo_in_cluster, self.scan[0])

    def action_redo(self) -> None:
        """Take back the last undo, if it was of this cluster."""
        if self.scan is not None:
            self.walk.do(redo, self.scan[0])
