"""The app, which opens on the Start screen or a walk, and owns that walk and its screens."""

from collections import deque
from collections.abc import Callable, Iterable
from datetime import date
from functools import partial
from pathlib import Path
from typing import ClassVar

from textual import work
from textual.binding import Binding, BindingType
from textual.command import CommandPalette
from textual.scrollbar import ScrollBar

from fieldcam._util.systemd import ServiceManager, ServiceState, pop_unit_messages
from fieldcam.errors import FieldcamError, StorageError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.state import WalkState
from fieldcam.season.queries.forecast import write_block_report
from fieldcam.types import EntryId
from fieldcam.ui.terminal.appearance import Appearance, Switch
from fieldcam.ui.terminal.base_app import DEFAULT_APPEARANCE, BaseApp
from fieldcam.ui.terminal.keys import (
    SHUTTER_KEYS_VARIABLE,
    bind_to_menu,
    join_shutter_keys,
)
from fieldcam.ui.terminal.sound import Silence, Sound
from fieldcam.ui.tui.dialogs.basic import LearnKeyDialog, NoticeDialog, YesNoDialog
from fieldcam.ui.tui.dialogs.setup import SetupDialogs, apply_change
from fieldcam.ui.tui.dialogs.walk import (
    Approvals,
    BlockPrompt,
    BlockQuestion,
    DatePrompts,
    WalkQuestion,
)
from fieldcam.ui.tui.navigation_guard import NavigationGuard
from fieldcam.ui.tui.palette import MenuProvider
from fieldcam.ui.tui.screens.base import FullScreen, Page
from fieldcam.ui.tui.screens.caliper_screen import CaliperScreen
from fieldcam.ui.tui.screens.check_screen import CheckingPage, CheckScreen
from fieldcam.ui.tui.screens.device_screen import DeviceScreen
from fieldcam.ui.tui.screens.forecast_screen import ForecastScreen
from fieldcam.ui.tui.screens.help_screen import HelpScreen
from fieldcam.ui.tui.screens.reports import publish_report
from fieldcam.ui.tui.screens.route_screen import RouteScreen
from fieldcam.ui.tui.screens.setup_screen import SetUpScreen
from fieldcam.ui.tui.screens.start_screen import StartScreen
from fieldcam.ui.tui.screens.sync_control import SyncControl
from fieldcam.ui.tui.screens.tasks import Chosen, Task
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.start_options import StartOptions, StartWalk
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.ui.tui.viewfinder.control import Viewfinder
from fieldcam.ui.tui.widgets.basic import PlainScrollBar
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.notices import Notice, to_notice
from fieldcam.vision.model_registry import Models
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.setup import WalkSetup

QUIT_HINT = "Press Q to quit (Ctrl+Q on any screen). The walk will resume here next time."
QUIT_QUESTION = "Quit? You can resume your work the next time you start."
WALK_ACTIONS = ("route", "calipers", "check", "visits", "forecast", "device", "restart_analysis")
PHOTO_ACTIONS = ("check", "visits", "viewfinder")
"""The actions that need a camera, or else a block that has photos."""
CAMERA_ACTIONS = (
    *PHOTO_ACTIONS,
    "device",
    "restart_analysis",
    "learn_key",
    "mute",
)
BLOCK_ACTIONS = ("set_up", "start", "report")
"""The actions that the Start screen and a spreadsheet's screen lack, besides those of a walk."""
PAGES_BY_ACTION: dict[str, type[FullScreen]] = {
    "route": RouteScreen,
    "forecast": ForecastScreen,
    "calipers": CaliperScreen,
    "check": CheckScreen,
    "visits": CheckScreen,
    "device": DeviceScreen,
    "set_up": SetUpScreen,
}
"""The screen that an action opens, and on which it is therefore not offered."""
LOOKING_TASKS = (Task.ADVICE, Task.ROUTE, Task.CHECK)
SMALL_WINDOW_ACTIONS = ("quit", "end", "help", "help_quit")
CALENDAR_EVERY_S = 60.0
UNITS_EVERY_S = 10.0
ScrollBar.renderer = PlainScrollBar


class FieldcamApp(BaseApp[None]):
    """The app, for the camera, for calipers and for spreadsheets."""

    opening_task = Task.CAMERA
    """What the walk was started for. To see the advice or check clusters, their screen opens."""
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("o", "route", "Route", tooltip="Route: go to any cluster"),
        Binding("g", "forecast", "Forecast", tooltip="Forecast: thin again?"),
        Binding("s", "sync", "Sync", tooltip="Sync to a drive or an office"),
        bind_to_menu("Viewfinder", "viewfinder", "Show the walk on a phone or in a browser"),
        bind_to_menu("Pause", "pause", "Take no photos for a while, or resume"),
        bind_to_menu("Calipers", "calipers", "Walk the route without a camera"),
        bind_to_menu("Check lists", "check", "Go through the lists that need a check"),
        bind_to_menu("Visits", "visits", "Check this cluster's list of any visit"),
        bind_to_menu("Report", "report", "Write the block's printable report"),
        bind_to_menu("Device", "device", "Camera, networks, disk, battery, analysis"),
        bind_to_menu("Setup", "set_up", "Operator, block, trees, sprays, route"),
        bind_to_menu("Theme", "switch_theme", "Day or night colors"),
        bind_to_menu("Sound", "mute", "Tones and speech on or off"),
        bind_to_menu("Restart analysis", "restart_analysis", "Use this if it has stopped"),
        bind_to_menu("Remote", "learn_key", "Use your own button as the shutter"),
        bind_to_menu("Start", "start", "End the walk, and see what is due"),
        Binding(
            "question_mark",
            "help",
            "Help",
            key_display="?",
            tooltip="Help: keys on this screen",
        ),
        Binding("q", "end", "Quit", show=False, tooltip="Quit and resume later"),
        Binding("ctrl+q", "quit", "Quit", show=False, priority=True),
    ]

    def __init__(
        self,
        start: StartWalk,
        sound: Sound | None = None,
        lines: Iterable[str] = (),
        models: Models | None = None,
        appearance: Appearance = DEFAULT_APPEARANCE,
        setup: WalkSetup | None = None,
        start_options: StartOptions | None = None,
        data: Path | None = None,
    ) -> None:
        """Create the app.

        Args:
            start: Starts a walk with the camera. With `setup`, it is that of the current visit.
            sound: Plays the tunes, or None for silence.
            lines: Messages to show first.
            models: The networks that the Device screen names.
            appearance: What the terminal can display.
            setup: The choice of the block, or None if the app has only one walk.
            start_options: What the Start screen needs besides `setup`, or None to have none.
            data: The data folder, or None to have no sync.
        """
        super().__init__(appearance)
        self._start = start
        self._lines = tuple(lines)
        self._models = models
        self._setup = setup
        self._start_options = start_options
        self.has_camera = start_options is None or start_options.opens_with_camera
        self.equip: Callable[[bool], None] = lambda has_camera: None
        """Prepares the computer for work with or without the camera."""
        self.wants_demo = False
        """Whether the user left the app to see the demo."""
        self.viewfinder: Viewfinder | None = None
        """None if the app has no data folder to pair a browser with."""
        self.sync = None if data is None else SyncControl(self, data, self._announce)
        self.walk: Walk | None = None
        self.state: WalkState | None = None
        self.base_page: Page | None = None
        """The screen under all others during a walk."""
        self._is_closing_walk = False
        self._has_asked_operator = False
        self._answers: dict[EntryId, Assumptions] = {}
        """The answers on the Forecast screen by block. They may not hold for the next visit."""
        self.navigation_guard = NavigationGuard(self)
        self.shutter_keys = join_shutter_keys()
        self._walk_key: tuple[EntryId | None, float | None] = (None, None)
        self.sound: Sound = Silence() if sound is None else sound
        self.manager = ServiceManager()
        self._approvals = Approvals(self, self._announce)
        self._block_prompt = BlockPrompt(self, self.play, self._switch_block)
        self._date_prompts = (
            None if setup is None else DatePrompts(self, setup, self._open_visit, self._announce)
        )
        self._first_notice: Notice | None = None
        """The first message of the next walk."""
        self._warnings: deque[str] = deque()
        self._frame: messages.Previewed | None = None
        """The newest live frame that is not shown yet."""

    def on_mount(self) -> None:
        """Set up the keys and timers, then open the Start screen, the walk or its setup."""
        if self._date_prompts is not None:
            self.set_interval(CALENDAR_EVERY_S, self.check_calendar)
        self.set_keymap({"capture": self.shutter_keys})
        self.equip(self.has_camera)
        if self.has_camera:
            self._open_block()
        else:
            self._show_start()
        if self._lines:
            self.push_screen(NoticeDialog(self._lines))
        if self.viewfinder is not None:
            self.viewfinder.resume()
            self.screen_change_signal.subscribe(self, lambda _: self._refresh_viewfinder())
        if self.sync is not None:
            self.sync.start_counting()
        self._start_systemd_timers()

    def on_unmount(self) -> None:
        """Cancel a running sync."""
        if self.sync is not None:
            self.sync.close()

    def _show_start(self) -> None:
        """Replace all screens with the Start screen. The walk, if any, must be closed."""
        assert self._start_options is not None and self._setup is not None
        assert self.sync is not None
        self.walk = self.state = self.base_page = None
        self._setup.leave_block()
        self._use_camera(False)
        self._close_screens()
        self.push_screen(StartScreen(self._start_options.data, self._setup.today, self.sync))

    def on_chosen(self, event: Chosen) -> None:
        """Leave the Start screen for the task that was chosen."""
        assert self._setup is not None
        if event.task is Task.DEMO:
            self.wants_demo = True
            self.exit()
            return
        try:
            self._setup.resume_operator()
            if event.block is None:
                submit = partial(self._create_block, event.task)
                SetupDialogs(self, self._setup, self._setup.get_state(), submit).ask_new_block()
                return
            self._setup.choose_block(event.block)
            if event.day is not None:
                self._setup.open_visit(event.day)
        except FieldcamError as error:
            self._announce(Notice(str(error), bad=True))
            return
        self._use_camera(event.task is Task.CAMERA)
        self.opening_task = event.task
        self.navigation_guard.reset()
        self._close_screens()
        if event.task is Task.SET_UP:
            self._push_setup()
        else:
            self._open_block()

    @work(thread=True, group="set-up")
    def _create_block(self, task: Task, change: Callable[[], str]) -> None:
        """Store the new block, and go on to the task that it was made for."""
        assert self._setup is not None
        outcome = apply_change(change, partial(self._create_block, task))
        block = self._setup.get_state().block
        if not isinstance(outcome, messages.Done) or block is None:
            self._post_walk_message(outcome)
            return
        self._has_asked_operator = True  # The form has a field for the name.
        if task is Task.SET_UP:
            self.call_later(self._show_start)
        else:
            self.post_message(Chosen(task, block.label))

    def _use_camera(self, has_camera: bool) -> None:
        if has_camera != self.has_camera:
            self.has_camera = has_camera
            self.equip(has_camera)

    def _open_block(self) -> None:
        """Start the walk of the chosen block, by way of the Setup screen if no visit is open."""
        if self._setup is None or self._setup.visit is not None:
            self._begin_walk()
            return
        self._push_setup()
        if self._setup.block is not None:
            self.action_walk()

    def _push_setup(self, ask: Subject | None = None) -> None:
        assert self._setup is not None
        hidden = frozenset[Subject]() if self.has_camera else frozenset({Subject.TAGS})
        self.push_screen(SetUpScreen(self._setup, self._post_walk_message, ask, hidden))

    def _close_screens(self) -> None:
        while len(self.screen_stack) > 1:
            self.pop_screen()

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
            for page in self.mounted_screens:
                if isinstance(page, CheckingPage):
                    page.show_measured(event)
        elif isinstance(event, messages.DateApprovalRequested):
            self._ask_about_new_day()
        elif (notice := to_notice(event)) is not None:
            self._announce(notice)
        if isinstance(event, messages.Saved | messages.StorageFailed):
            # After a capture, the next key is meant for the new photo.
            self.navigation_guard.reset()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the actions that exist with the present screen, walk and equipment."""
        top = self.screen_stack[-1] if self.screen_stack else None
        if isinstance(top, FullScreen) and top.too_small:
            return action in SMALL_WINDOW_ACTIONS
        pages = [screen for screen in self.screen_stack if isinstance(screen, FullScreen)]
        page = pages[-1] if pages else None  # The menu may be above it.
        if isinstance(page, PAGES_BY_ACTION.get(action, ())):
            return False
        if action in WALK_ACTIONS and self.walk is None:
            return False
        if action in BLOCK_ACTIONS and any(isinstance(screen, StartScreen) for screen in pages):
            return False
        if action == "start":
            return self._start_options is not None
        if action == "sync":
            return self.sync is not None
        if action == "viewfinder" and self.viewfinder is not None and self.viewfinder.is_on:
            return True  # It must be possible to switch it off.
        if action == "browser":
            return self.viewfinder is not None
        if action == "pause":
            return isinstance(page, WalkScreen)
        if action in PHOTO_ACTIONS and self.state is not None and self.state.season.captures:
            return True
        return self.has_camera or action not in CAMERA_ACTIONS

    def intercept_key(self, key: str) -> bool:
        """Return True if the key answered a question, or was held back to ask for approval."""
        if isinstance(self.screen, WalkQuestion) and self.is_button(key):
            if not isinstance(self.screen, BlockQuestion):
                self.screen.dismiss(False)
            return True
        return self.navigation_guard.intercept(key)

    def is_button(self, key: str) -> bool:
        """Return whether a remote may have sent a key to the Walk screen, or to its question."""
        is_walking = isinstance(self.screen, WalkScreen | WalkQuestion)
        return is_walking and key in ("enter", *self.shutter_keys.split(","))

    @property
    def expects_readings(self) -> bool:
        """Whether the Calipers screen is open, perhaps under a question."""
        return any(isinstance(screen, CaliperScreen) for screen in self.screen_stack)

    def add_to_reading(self, character: str) -> None:
        """Pass a letter of a caliper reading to the Calipers screen, if that is on top."""
        if isinstance(self.screen, CaliperScreen):
            self.screen.add_to_unit(character)

    def action_route(self) -> None:
        """Open the Route screen."""
        self.open_page(RouteScreen)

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
            self.push_screen(
                CheckScreen(self.walk, self.state, self._refresh_viewfinder, tag_id, on, number)
            )

    def action_leave_page(self) -> None:
        """Close the Forecast, Route or Calipers screen. Without a camera, that can end the walk."""
        if self.has_camera:
            self.pop_screen()
        elif self.screen is self.base_page or self.opening_task in LOOKING_TASKS:
            self.action_start()
        else:
            self.back_to_walk()

    def action_start(self) -> None:
        """End the walk, and go to the Start screen."""
        self._close_walk(then=self._show_start)

    def action_forecast(self) -> None:
        """Open the Forecast screen."""
        self.open_page(lambda walk, state: ForecastScreen(walk, state, self._answers))

    def action_device(self) -> None:
        """Open the Device screen."""
        self.open_page(lambda walk, state: DeviceScreen(walk, state, self._models))

    def action_sync(self) -> None:
        """Offer to sync to a drive that is plugged in, or to another remote."""
        if self.sync is not None:
            self.sync.offer()

    def action_viewfinder(self) -> None:
        """Offer to show the walk on a phone or in this computer's browser."""
        if self.viewfinder is not None:
            self.viewfinder.show_menu()

    def action_browser(self) -> None:
        """Show the walk or the check in this computer's browser."""
        if self.viewfinder is not None:
            self.viewfinder.show_in_browser()

    def _refresh_viewfinder(self) -> None:
        if self.viewfinder is not None:
            self.viewfinder.refresh()

    def action_pause(self) -> None:
        """Pause the walk, or resume it."""
        if isinstance(self.screen, WalkScreen):
            self.screen.toggle_pause()

    def action_help(self) -> None:
        """Show the purpose and keys of the current screen."""
        if isinstance(self.screen, FullScreen):
            self.push_screen(HelpScreen(self.screen.about, self.screen.list_help()))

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

    @property
    def mounted_screens(self) -> list[FullScreen]:
        """The open screens that have widgets. A screen opened during shutdown has none."""
        found = [screen for screen in self.screen_stack if isinstance(screen, FullScreen)]
        return [frame for frame in found if frame.is_mounted and frame.children]

    def action_set_up(self, subject: str = "") -> None:
        """Open the Setup screen unless a dialog is open, and ask for the named `Subject`."""
        if self._setup is not None and isinstance(self.screen, Page):
            self.back_to_walk()
            self._push_setup(Subject[subject] if subject else None)

    def action_walk(self) -> None:
        """Go to the walk of the current block, asking first if the date is implausible."""
        setup = self._setup
        if setup is None or self._date_prompts is None:
            self.back_to_walk()
        elif setup.block is None and self._start_options is not None:
            self.action_start()
        elif setup.block is None:
            self._announce(Notice("Choose or create a block first.", bad=True))
        elif setup.visit is None:
            self._date_prompts.ask_and_open_visit()
        elif setup.walk_key != self._walk_key:
            self._close_walk(then=self._begin_walk)
        else:
            self.back_to_walk()
            self._open_task_page()

    def _open_task_page(self) -> None:
        """Open the Forecast, Route or Check screen, if the user did not come to measure."""
        if self.opening_task is Task.ADVICE:
            self.action_forecast()
        elif self.opening_task in LOOKING_TASKS:
            self.action_route()
        if self.opening_task is Task.CHECK:
            self.action_check()

    def action_learn_key(self) -> None:
        """Ask for a remote control's key and use it as the shutter."""
        self.push_screen(LearnKeyDialog(), self._use_learned_key)

    def action_end(self) -> None:
        """Quit after approval, because Q is easy to hit by accident."""
        if isinstance(self.screen, FullScreen) and self.screen.too_small:
            self.exit()
        elif isinstance(self.screen, FullScreen):
            self.push_screen(YesNoDialog(QUIT_QUESTION), lambda yes: self.exit() if yes else None)

    def action_report(self) -> None:
        """Write the block's HTML report, in the background."""
        if self.state is not None:
            self._announce(Notice("Writing the report …"))
            self._write_report(self.state.folder, self.state.season.block.id)

    @work(thread=True, group="report")
    def _write_report(self, folder: Path, block: EntryId) -> None:
        answers = self._answers.get(block, NO_ASSUMPTIONS)
        self.call_later(self._announce, publish_report(write_block_report, folder, block, answers))

    def action_restart_analysis(self) -> None:
        """Restart the analysis worker."""
        if self.walk is not None:
            self.walk.restart_analysis()

    def action_help_quit(self) -> None:
        """Explain how to quit when Ctrl+C is pressed."""
        self._announce(Notice(QUIT_HINT))

    def action_command_palette(self) -> None:
        """Open the command palette with a prompt that any font can display."""
        if isinstance(self.screen, FullScreen):
            self.push_screen(CommandPalette([MenuProvider], placeholder="Search for commands"))

    def _begin_walk(self) -> None:
        """Start a walk, and replace all screens with its Walk or Calipers screen."""
        self._close_screens()
        self.state = None
        if self.has_camera or self._start_options is None:
            self.walk = self._start(self._post_walk_message)
            self.base_page = WalkScreen(self.walk, self.play, self._refresh_viewfinder)
        else:
            self.walk = self._start_options.start_calipers(self._post_walk_message)
            self.base_page = CaliperScreen(self.walk, has_camera=False)
        self.push_screen(self.base_page)
        self._open_task_page()
        if self._setup is not None:
            self._walk_key = self._setup.walk_key
            is_known = self._setup.operator is not None or self._has_asked_operator
            if not is_known and self.opening_task not in LOOKING_TASKS:
                self._has_asked_operator = True
                SetupDialogs(
                    self, self._setup, self._setup.get_state(), self._apply_change
                ).ask_operator()
        if self._first_notice is not None:
            self.call_after_refresh(self._announce, self._first_notice)
            self._first_notice = None

    def _start_systemd_timers(self) -> None:
        """Report readiness to systemd, and start the watchdog and unit message timers."""
        self.manager.notify(ServiceState.READY)
        if self.manager.ping_interval_s is not None:
            self.set_interval(self.manager.ping_interval_s, self._ping_watchdog)
            self.set_interval(UNITS_EVERY_S, self._show_unit_messages)

    def _ping_watchdog(self) -> None:
        if self.walk is None or self.walk.is_responsive:
            self.manager.notify(ServiceState.ALIVE)

    def _show_unit_messages(self) -> None:
        for message in pop_unit_messages():
            self._announce(Notice(message))

    def check_calendar(self) -> None:
        """Ask about a date change unless a dialog is open. The app may stay open for days."""
        if isinstance(self.screen, FullScreen):
            self._ask_about_new_day()

    def _ask_about_new_day(self) -> None:
        if self._date_prompts is not None:
            self._date_prompts.ask_if_date_changed()

    def _open_visit(self, day: date, first_notice: Notice | None = None) -> None:
        if self._setup is None:
            return
        self._first_notice = first_notice
        try:
            self._setup.open_visit(day)
        except StorageError as error:
            self._post_walk_message(messages.StorageFailed(error))
        else:
            self._close_walk(then=self._begin_walk)

    def _switch_block(self, tag: ForeignTag) -> None:
        """Continue the day's walk in another block, at one of its tags."""

        def begin_at_tag() -> None:
            self._begin_walk()
            assert self.walk is not None
            self.walk.do(go_to, tag.tag_id)

        if self._setup is None or self.state is None:
            return
        try:
            self._setup.choose_block(tag.block.label)
            self._setup.open_visit(self.state.day)
        except FieldcamError as error:
            self._announce(Notice(str(error), bad=True))
        else:
            self._close_walk(then=begin_at_tag)

    def _close_walk(self, then: Callable[[], None]) -> None:
        """Close the walk in a thread, because it may need a moment to save, and `then` go on."""

        def close() -> None:
            if self.walk is not None:
                self.walk.close()
            self.call_later(go_on)

        def go_on() -> None:
            self._is_closing_walk = False
            then()

        if not self._is_closing_walk:
            self._is_closing_walk = True
            self.run_worker(close, group="walk", thread=True)

    @work(thread=True, group="set-up")
    def _apply_change(self, change: Callable[[], str]) -> None:
        self._post_walk_message(apply_change(change, self._apply_change))

    def _post_walk_message(self, event: messages.Message) -> None:
        if not isinstance(event, messages.Previewed):
            self.call_later(self._handle_walk_message, event)
            return
        self._frame = event  # A busy screen skips frames instead of falling behind.
        self.call_later(self._show_frame)

    def _show_frame(self) -> None:
        frame = self._frame
        self._frame = None
        if frame is not None and self.screen_stack and isinstance(self.screen, WalkScreen):
            self.screen.show_preview(frame)

    def play(self, tune: Tune, words: str = "") -> None:
        """Play a tune and say some words, unless the sound is off."""
        if Switch.MUTE not in self.switches:
            self.sound.run(tune, words)

    def warn(self, text: str) -> None:
        """Show a problem with the computer, once a screen can. Any thread may call this."""
        self._warnings.append(text)
        if self.is_running:
            self.call_later(self._show_warnings)

    def _show_warnings(self) -> None:
        if self._warnings and self.state is not None:
            texts = [self._warnings.popleft() for _ in range(len(self._warnings))]
            self._announce(Notice(" ".join(texts), bad=True))

    def action_mute(self) -> None:
        """Turn the sound off or on, and remember that."""
        self._announce(Notice(f"The sound is {'off' if self.toggle(Switch.MUTE) else 'on'}."))

    def _use_learned_key(self, key: str | None) -> None:
        """Add a key pressed on a remote control to the shutter keys for this session."""
        if key is not None:
            self.shutter_keys = join_shutter_keys(self.shutter_keys, key)
            self.update_keymap({"capture": self.shutter_keys})
            self._announce(
                Notice(f"{key} now takes the photo. Set {SHUTTER_KEYS_VARIABLE}={key} to keep it.")
            )

    def _show_state(self, state: WalkState) -> None:
        """Show a new walk state on all open pages."""
        has_new_data = self.state is None or state.season is not self.state.season
        if self.sync is not None and has_new_data:
            self.sync.count_later()
        self.state = state
        self._approvals.withdraw(state)
        if self.walk is not None:
            self._block_prompt.show(state, self.walk)
        for page in self.mounted_screens:
            if isinstance(page, Page):
                page.show(state)
        self._show_warnings()

    def _announce(self, notice: Notice) -> None:
        """Play a notice's sound, and show it on all open screens."""
        if notice.tune is not None:
            self.play(notice.tune)
        for screen in self.mounted_screens:
            if not notice.is_routine or isinstance(screen, WalkScreen):
                screen.show_notice(notice)
