"""The part of the app that shows a running walk: its events, its sounds and its screens."""

from collections import deque
from collections.abc import Callable, Sequence
from datetime import date
from pathlib import Path

from textual import work

from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.season.commands.state import WalkState
from fieldcam.season.queries.checks import BlockToReview
from fieldcam.season.queries.forecast import write_block_report
from fieldcam.types import EntryId
from fieldcam.ui.terminal.appearance import Appearance, Switch
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.terminal.sound import Silence, Sound
from fieldcam.ui.tui.dialogs.walk import Approvals
from fieldcam.ui.tui.navigation_guard import NavigationGuard
from fieldcam.ui.tui.screens.base import Page, list_mounted_screens
from fieldcam.ui.tui.screens.caliper_screen import CaliperScreen
from fieldcam.ui.tui.screens.check_screen import CheckingPage, CheckScreen
from fieldcam.ui.tui.screens.device_screen import DeviceScreen
from fieldcam.ui.tui.screens.forecast_screen import ForecastScreen
from fieldcam.ui.tui.screens.reports import publish_report
from fieldcam.ui.tui.screens.route_screen import RouteScreen
from fieldcam.ui.tui.screens.setup_screen import SetUpScreen
from fieldcam.ui.tui.screens.sync_control import SyncControl
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.viewfinder.control import Viewfinder
from fieldcam.ui.tui.widgets.basic import TopBar
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.notices import LOW_BATTERY, Notice, to_notice
from fieldcam.vision.model_registry import Models
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.interface import Walk


class WalkApp(BaseApp[None]):
    """An app that passes a walk's events to the screens, and opens screens over the walk."""

    def __init__(
        self, sound: Sound | None, models: Models | None, appearance: Appearance, data: Path | None
    ) -> None:
        """Create the app without a walk. `FieldcamApp` describes the arguments."""
        super().__init__(appearance)
        self._models = models
        self.sound: Sound = Silence() if sound is None else sound
        self.has_camera = True
        self.is_at_desk = False
        """Whether the user came to look at a block, and not to measure it."""
        self.review: Sequence[BlockToReview] | None = None
        """As in `Chosen`."""
        self.viewfinder: Viewfinder | None = None
        """None if the app has no data folder to pair a browser with."""
        self.sync = None if data is None else SyncControl(self, data, self.play)
        self.walk: Walk | None = None
        self.state: WalkState | None = None
        self.base_page: Page | None = None
        """The screen under all others during a walk."""
        self.navigation_guard = NavigationGuard(self)
        self._approvals = Approvals(self, self._announce)
        self._answers: dict[EntryId, Assumptions] = {}
        """The answers on the Forecast screen by block. They may not hold for the next visit."""
        self._warnings: deque[str] = deque()
        self._frame: messages.Previewed | None = None
        """The newest live frame that is not shown yet."""
        self._is_battery_low = False

    # The walk's events.

    def _post_walk_message(self, event: messages.Message) -> None:
        if not isinstance(event, messages.Previewed):
            self.call_later(self._handle_walk_message, event)
            return
        self._frame = event  # A busy screen skips frames instead of falling behind.
        self.call_later(self._show_frame)

    def _show_frame(self) -> None:
        frame = self._frame
        self._frame = None
        if frame is not None and list_mounted_screens(self) and isinstance(self.screen, WalkScreen):
            self.screen.show_preview(frame)

    def _handle_walk_message(self, event: messages.Message) -> None:
        """Handle a walk event in the UI thread by showing a state, question or notice.

        A WalkCrashed event raises its error.
        """
        if isinstance(event, messages.WalkCrashed):
            raise event.error  # This ends the app. The next start resumes the walk.
        if isinstance(event, messages.CameraFailed) and not self.has_camera:
            return
        if isinstance(event, messages.Changed):
            self._show_state(event.state)
        elif isinstance(event, messages.ApprovalRequested):
            self._approvals.ask(event, self.state)
            self.play(Tune.QUESTION, event.message)
        elif isinstance(event, messages.Measured):
            for page in list_mounted_screens(self):
                if isinstance(page, CheckingPage):
                    page.show_measured(event)
        elif (notice := to_notice(event)) is not None:
            self._announce(notice)
        if isinstance(event, messages.Saved | messages.StorageFailed):
            # After a capture, the next key is meant for the new photo.
            self.navigation_guard.reset()

    def _show_state(self, state: WalkState) -> None:
        """Show a new walk state on all open pages."""
        has_new_data = self.state is None or state.season is not self.state.season
        if self.sync is not None and has_new_data:
            self.sync.count_later()
        self.state = state
        self._approvals.withdraw(state)
        for page in list_mounted_screens(self):
            if isinstance(page, Page):
                page.show(state)
        self._show_warnings()

    def _announce(self, notice: Notice) -> None:
        """Play a notice's sound, and show it on all open screens."""
        if notice.tune is not None:
            self.play(notice.tune, notice.speech)
        for screen in list_mounted_screens(self):
            if not notice.is_routine or isinstance(screen, WalkScreen):
                screen.show_notice(notice)

    def report_error(self, text: str) -> None:
        """Show a background worker's error in the message line, with a sound."""
        self._announce(Notice(text, bad=True, tune=Tune.ERROR))

    def play(self, tune: Tune, words: str = "") -> None:
        """Play a tune and say some words, unless the sound is off."""
        if Switch.MUTE not in self.switches:
            self.sound.run(tune, words)

    def on_top_bar_battery_read(self, reading: TopBar.BatteryRead) -> None:
        """Announce a battery that has become low, once a walk is there to show it."""
        if self.state is None:
            return
        if reading.is_low and not self._is_battery_low:
            self._announce(LOW_BATTERY)
        self._is_battery_low = reading.is_low

    def warn(self, text: str) -> None:
        """Show a problem with the computer, once a screen can. Any thread may call this."""
        self._warnings.append(text)
        if self.is_running:
            self.call_later(self._show_warnings)

    def _show_warnings(self) -> None:
        if self._warnings and self.state is not None:
            texts = [self._warnings.popleft() for _ in range(len(self._warnings))]
            self._announce(Notice(" ".join(texts), bad=True))

    # The screens over the walk.

    def open_page(self, make: Callable[[Walk, WalkState | None], Page]) -> None:
        """Open the screen that `make(walk, state)` creates, unless a dialog is open.

        It opens over the Walk or Calipers screen, and replaces all other pages.
        """
        if self.walk is None or not isinstance(self.screen, Page | SetUpScreen):
            return
        is_leaving_setup = isinstance(self.screen, SetUpScreen)
        while not isinstance(self.screen, WalkScreen | CaliperScreen):
            self.pop_screen()
        if is_leaving_setup:  # Setup writes to the store without the walk.
            self.walk.refresh()
        self.push_screen(make(self.walk, self.state))

    def back_to_walk(self) -> None:
        """Close all screens above the Walk screen."""
        while (
            self.walk is not None
            and self.base_page is not None
            and self.screen is not self.base_page
        ):
            self.pop_screen()
        if self.walk is not None:
            self.walk.refresh()

    def action_route(self) -> None:
        """Open the Route screen."""
        self.open_page(lambda walk, state: RouteScreen(walk, state, self.is_at_desk))

    def action_calipers(self) -> None:
        """Open the Calipers screen over the Walk screen."""
        if not isinstance(self.screen, CaliperScreen):
            self.back_to_walk()
        if not isinstance(self.screen, CaliperScreen):
            self.open_page(CaliperScreen)

    def action_visits(self) -> None:
        """Open the Check screen on the walk's cluster."""
        if self.state is not None:
            self.action_check(self.state.tag_id)

    def action_check(
        self, tag_id: int | None = None, day: str = "", number: int | None = None
    ) -> None:
        """Open the Check screen over the current one, on any given tag, ISO date and fruitlet."""
        is_open = any(isinstance(screen, CheckScreen) for screen in self.screen_stack)
        if self.walk is not None and isinstance(self.screen, Page) and not is_open:
            on = date.fromisoformat(day) if day else None
            refresh = self._refresh_viewfinder
            screen = CheckScreen(self.walk, self.state, refresh, tag_id, on, number)
            screen.review = self.review
            self.push_screen(screen)
            self.ask_operator_once()

    def ask_operator_once(self) -> None:
        """Ask whose name the records should carry, if the app keeps one."""

    def action_forecast(self) -> None:
        """Open the Forecast screen."""
        self.open_page(lambda walk, state: ForecastScreen(walk, state, self._answers))

    def action_device(self) -> None:
        """Open the Device screen."""
        self.open_page(lambda walk, state: DeviceScreen(walk, state, self._models))

    def _refresh_viewfinder(self) -> None:
        if self.viewfinder is not None:
            self.viewfinder.refresh()

    def action_report(self) -> None:
        """Write the block's HTML report, in the background."""
        if self.state is not None:
            self._announce(Notice("Writing the report …"))
            self._write_report(self.state.folder, self.state.season.block.id)

    @work(thread=True, group="report")
    def _write_report(self, folder: Path, block: EntryId) -> None:
        answers = self._answers.get(block, NO_ASSUMPTIONS)
        self.call_later(self._announce, publish_report(write_block_report, folder, block, answers))
