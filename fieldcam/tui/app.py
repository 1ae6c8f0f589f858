"""The main app, which owns the walk, its latest state and the log, and opens the screens."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import date, datetime
from itertools import chain
from pathlib import PurePath
from typing import ClassVar

from textual import work
from textual.app import SystemCommand
from textual.binding import Binding, BindingType
from textual.command import CommandPalette
from textual.events import Key
from textual.screen import Screen
from textual.scrollbar import ScrollBar

from fieldcam.errors import StorageError
from fieldcam.models import Models
from fieldcam.session.aim.automatic import AutoCapture, has_advanced
from fieldcam.session.set_up.setting_up import WalkSetup
from fieldcam.tui import themes
from fieldcam.tui.keys import set_key_labels
from fieldcam.tui.looks import Appearance
from fieldcam.tui.opening import NavigationApp
from fieldcam.tui.own_keys import make_configurable
from fieldcam.tui.palette import iter_palette_commands
from fieldcam.tui.questions.asking import ConfirmDialog, LearnKeyDialog, NoticeDialog
from fieldcam.tui.questions.day_questions import DatePrompts
from fieldcam.tui.questions.doubts import Confirmations
from fieldcam.tui.questions.setup_questions import SetupDialogs, apply_change
from fieldcam.tui.remote import SHUTTER_KEYS_VARIABLE, join_shutter_keys
from fieldcam.tui.screens.aim_screen import AimScreen
from fieldcam.tui.screens.at_cluster import CapturePage
from fieldcam.tui.screens.page import FullScreen, Page
from fieldcam.tui.screens.setup_screen import SetUpScreen
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.tui.sound import Silence, Sound
from fieldcam.tui.text.news import Notice, to_notice
from fieldcam.tui.trick import ExtraCommand
from fieldcam.tui.widgets.plain_bar import PlainScrollBar
from fieldcam.unattended.service_manager import ServiceManager, ServiceState
from fieldcam.unattended.unit_news import pop_unit_messages
from fieldcam.values import EntryId, events
from fieldcam.values.commands import RestartAnalysis, Walk
from fieldcam.values.state import WalkState

QUIT_HINT = "Q quits (Ctrl+Q from anywhere). The walk resumes here on the next start."
QUIT_QUESTION = "Quit the walk? It resumes here on the next start."
WALK_ACTIONS = (
    "route",
    "aim",
    "cluster",
    "two_days",
    "block",
    "growth",
    "device",
    "log",
    "restart_analysis",
)
SMALL_WINDOW_ACTIONS = ("quit", "end", "help", "help_quit")
CALENDAR_EVERY_S = 60.0
UNITS_EVERY_S = 10.0
DEFAULT_APPEARANCE = Appearance()
ScrollBar.renderer = PlainScrollBar


class FieldcamApp(NavigationApp):
    """The field app. `start` creates a walk that sends its events to the given listener."""

    TITLE = "fieldcam"
    CSS_PATH: ClassVar[list[str | PurePath]] = ["page.tcss", "buttons.tcss"]
    BINDINGS: ClassVar[list[BindingType]] = [
        *make_configurable(
            Binding("o", "route", "Route", tooltip="Route: go to any cluster"),
            Binding("v", "cluster", "Cluster", tooltip="Cluster: photos of all days"),
            Binding("b", "block", "Block", tooltip="Block: sizes, missing clusters"),
            Binding("i", "device", "Device", tooltip="Device: camera, disk, networks"),
            Binding("e", "set_up", "Set-up", show=False, tooltip="Set-up: block, route, sprays"),
            Binding("l", "log", "Log", show=False, tooltip="Log: events of this walk"),
            Binding("d", "switch_theme", "Theme", show=False, tooltip="Theme: day or night colors"),
            Binding(
                "question_mark",
                "help",
                "Help",
                key_display="?",
                tooltip="Help: keys on this screen",
            ),
        ),
        Binding("q", "end", "Quit", show=False, tooltip="Quit and resume later"),
        Binding("ctrl+q", "quit", "Quit", show=False, tooltip="Quit immediately", priority=True),
    ]

    def __init__(
        self,
        start: Callable[[events.Listener], Walk],
        sound: Sound | None = None,
        lines: Iterable[str] = (),
        extra_commands: Sequence[ExtraCommand] = (),
        models: Models | None = None,
        appearance: Appearance = DEFAULT_APPEARANCE,
        setup: WalkSetup | None = None,
        save_theme: Callable[[str], None] = lambda theme: None,
    ) -> None:
        """Create the app.

        `lines` are the initial log messages, and `extra_commands` are added to the palette. With
        `setup`, `start` creates the walk for its current visit. `save_theme` stores the chosen
        theme.
        """
        super().__init__(appearance, models, lines)
        self._start, self._setup, self.save_theme = start, setup, save_theme
        self._walk_key: tuple[EntryId | None, float | None] = (None, None)
        self.sound: Sound = Silence() if sound is None else sound
        self.manager = ServiceManager()
        self.custom_keymap: Mapping[str, str] = {}
        """The custom keys by command."""
        self._confirmations = Confirmations(self, self._announce)
        self._date_prompts = (
            None if setup is None else DatePrompts(self, setup, self._open_visit, self._announce)
        )
        self._first_notice: Notice | None = None
        """The first message of the next walk."""
        self._current_notice = Notice("")
        self._extra_commands = tuple(extra_commands)
        for theme in themes.ALL_THEMES:
            self.register_theme(theme)
        self.theme = appearance.theme

    def on_mount(self) -> None:
        if self._date_prompts is not None:
            self.set_interval(CALENDAR_EVERY_S, self.check_calendar)
        self.set_keymap({**self.custom_keymap, "capture": self._get_shutter_keys()})
        set_key_labels(chain(*BINDING_GROUPS), self.custom_keymap)
        if self._setup is None or self._setup.visit is not None:
            self._begin_walk()
        else:
            self.push_screen(SetUpScreen(self._setup, self._post_walk_event))
            if self._setup.block is not None:
                self.action_walk()
        if self.log_lines:
            self.push_screen(NoticeDialog(self.log_lines))
        self._start_systemd_timers()

    def on_key(self, event: Key) -> None:
        """Treat an unhandled uppercase letter as lowercase, for Shift and Caps Lock."""
        if event.character is not None and event.character.isalpha() and event.character.isupper():
            event.stop()
            self.simulate_key(event.character.lower())

    def _handle_walk_event(self, event: events.LiveEvent) -> None:
        if isinstance(event, events.WalkCrashed):
            raise event.error  # This ends the app. The next start resumes the walk.
        if isinstance(event, events.Changed):
            self._show_state(event.state)
        elif isinstance(event, events.ConfirmationRequested):
            self._confirmations.ask(event, self.state)
        elif isinstance(event, events.DateConfirmationRequested):
            self._ask_about_new_day()
        elif isinstance(event, events.Previewed):
            if isinstance(self.screen, AimScreen):
                self.screen.show_preview(event)
        elif (notice := to_notice(event, self.state)) is not None:
            self._announce(notice)
        if isinstance(event, events.Saved | events.StorageFailed):
            # After a capture, the next key is meant for the new photo.
            self.navigation_guard.reset()
            self.leave_aim()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable walk actions without a walk, and all but quit and help if the window is small."""
        screen = self.screen_stack[-1] if self.screen_stack else None
        if isinstance(screen, FullScreen) and screen.too_small:
            return action in SMALL_WINDOW_ACTIONS
        return self.walk is not None or action not in WALK_ACTIONS

    def action_set_up(self) -> None:
        """Open the Set-up screen, unless a dialog is open."""
        if self._setup is not None and isinstance(self.screen, Page):
            self.back_to_walk()
            self.push_screen(SetUpScreen(self._setup, self._post_walk_event))

    def action_walk(self) -> None:
        """Go to the walk of the current block, asking first if the date is implausible."""
        setup = self._setup
        if setup is None or self._date_prompts is None:
            self.back_to_walk()
        elif setup.block is None:
            self._announce(Notice("Choose or create a block first.", bad=True))
        elif setup.visit is None:
            self._date_prompts.confirm_and_open_visit()
        elif setup.walk_key != self._walk_key:
            self._change_walk()
        else:
            self.back_to_walk()

    def action_learn_key(self) -> None:
        """Ask for a remote control's key and use it as the shutter."""
        self.push_screen(LearnKeyDialog(), self._use_learned_key)

    def action_end(self) -> None:
        """Quit after confirmation, because Q is easy to hit by accident."""
        if isinstance(self.screen, FullScreen) and self.screen.too_small:
            self.exit()
        elif isinstance(self.screen, FullScreen):
            self.push_screen(ConfirmDialog(QUIT_QUESTION), lambda yes: self.exit() if yes else None)

    def action_switch_theme(self) -> None:
        """Switch between the day and night themes."""
        self.theme = themes.OPPOSITE_THEME.get(self.theme, self._appearance.theme)
        self.save_theme(self.theme)
        if self.state is not None:
            # The bars use theme colors, which Textual updates only after this handler.
            self.call_next(self._show_state, self.state)

    def action_restart_analysis(self) -> None:
        """Restart the analysis worker."""
        if self.walk is not None:
            self.walk.submit(RestartAnalysis())

    def action_help_quit(self) -> None:
        """Explain how to quit when Ctrl+C is pressed."""
        self._announce(Notice(QUIT_HINT))

    def action_command_palette(self) -> None:
        """Open the command palette with a prompt that any font can display."""
        if isinstance(self.screen, Page):
            self.push_screen(CommandPalette(placeholder="Search for commands"))

    def get_system_commands(self, screen: Screen[object]) -> Iterable[SystemCommand]:
        """Return the commands for the palette."""
        return iter_palette_commands(self, screen, self._extra_commands, self._run_extra_command)

    def _begin_walk(self) -> None:
        """Start a walk and replace all screens with its Walk screen."""
        while len(self.screen_stack) > 1:
            self.pop_screen()
        self.walk = self._start(self._post_walk_event)
        # Forget the clusters that were captured automatically on the previous visit.
        self.automatic = AutoCapture(self.automatic.on)
        self.push_screen(self.configure_page(WalkScreen(self.walk)))
        if self._setup is not None:
            self._walk_key = self._setup.walk_key
            if self._setup.operator is None:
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
        """Open the visit of a day and start its walk, optionally with a first message."""
        if self._setup is None:
            return
        self._first_notice = first_notice
        try:
            self._setup.open_visit(day)
        except StorageError as error:
            self._post_walk_event(events.StorageFailed(error))
        else:
            self._change_walk()

    @work(thread=True, group="walk")
    def _change_walk(self) -> None:
        """Close the previous walk, which may need a moment to save, and start the next."""
        if self.walk is not None:
            self.walk.close()
        self.call_later(self._begin_walk)

    @work(thread=True, group="set-up")
    def _apply_change(self, change: Callable[[], str]) -> None:
        self._post_walk_event(apply_change(change, self._apply_change))

    def _post_walk_event(self, event: events.LiveEvent) -> None:
        """Forward an event from a walk thread to the UI thread."""
        self.call_later(self._handle_walk_event, event)

    def _use_learned_key(self, key: str | None) -> None:
        if key is not None:
            self.update_keymap({"capture": self._get_shutter_keys(key)})
            self._announce(
                Notice(f"{key} now takes the photo. Set {SHUTTER_KEYS_VARIABLE}={key} to keep it.")
            )

    def _get_shutter_keys(self, learned: str = "") -> str:
        return join_shutter_keys(self.custom_keymap.get("capture", ""), learned)

    def _run_extra_command(self, command: ExtraCommand) -> None:
        self._announce(Notice(command.run()))

    def _show_state(self, state: WalkState) -> None:
        before, self.state = self.state, state
        self._confirmations.withdraw(state)
        for page in self.mounted_screens:
            if isinstance(page, Page):
                page.show(state)
        if self.automatic.on and before is not None and has_advanced(before, state):
            self.action_aim()

    def _announce(self, notice: Notice) -> None:
        self.log_lines.append(f"{datetime.now():%H:%M:%S}  {notice.text}")
        if notice.tune is not None:
            self.sound.run(notice.tune)
        if notice.late:
            notice = self._current_notice.extend(notice.text)
        else:
            self._current_notice = notice
        for frame in self.mounted_screens:
            frame.show_notice(notice)


TEXTUAL_BINDINGS = (
    Binding(FieldcamApp.COMMAND_PALETTE_BINDING, "command_palette", "Search for commands"),
    Binding("ctrl+c", "help_quit", "How to quit"),
)
BINDING_GROUPS = tuple(
    [
        binding
        for binding in (
            *screen.BINDINGS,
            *CapturePage.BINDINGS,
            *FieldcamApp.BINDINGS,
            *TEXTUAL_BINDINGS,
        )
        if isinstance(binding, Binding)
    ]
    for screen in (WalkScreen, AimScreen)
)
"""The bindings of the Walk and Aim screens, within each of which keys must be unique."""
