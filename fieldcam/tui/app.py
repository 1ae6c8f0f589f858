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
from fieldcam.session.aim.automatic import Automatic, accepted_since
from fieldcam.session.set_up.setting_up import SetUp
from fieldcam.tui import themes
from fieldcam.tui.keys import move_keys
from fieldcam.tui.looks import Look
from fieldcam.tui.opening import OpeningApp
from fieldcam.tui.own_keys import movable
from fieldcam.tui.palette import palette_commands
from fieldcam.tui.questions.asking import AskYes, LearnKey, Notice
from fieldcam.tui.questions.day_questions import DayQuestions
from fieldcam.tui.questions.doubts import Doubts
from fieldcam.tui.questions.setup_questions import Questions, carried_out
from fieldcam.tui.remote import VARIABLE, shutter_keys
from fieldcam.tui.screens.aim_screen import AimScreen
from fieldcam.tui.screens.at_cluster import AtCluster
from fieldcam.tui.screens.page import FullScreen, Page
from fieldcam.tui.screens.setup_screen import SetUpScreen
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.tui.sound import Silence, Sound
from fieldcam.tui.text.news import News, news
from fieldcam.tui.trick import Trick
from fieldcam.tui.widgets.plain_bar import PlainBar
from fieldcam.unattended.service_manager import ServiceManager, Word
from fieldcam.unattended.unit_news import take_news
from fieldcam.values import EntryId, events
from fieldcam.values.commands import RestartAnalysis, Walk
from fieldcam.values.state import WalkState

HOW_TO_END = "Q quits (Ctrl+Q from anywhere). The walk resumes here on the next start."
END = "Quit the walk? It resumes here on the next start."
OF_THE_WALK = (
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
WITHOUT_ROOM = ("quit", "end", "help", "help_quit")
CALENDAR_EVERY_S = 60.0
UNITS_EVERY_S = 10.0
USUAL_LOOK = Look()
ScrollBar.renderer = PlainBar


class FieldcamApp(OpeningApp):
    """The field app. `start` creates a walk that sends its events to the given listener."""

    TITLE = "fieldcam"
    CSS_PATH: ClassVar[list[str | PurePath]] = ["page.tcss", "buttons.tcss"]
    BINDINGS: ClassVar[list[BindingType]] = [
        *movable(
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
        tricks: Sequence[Trick] = (),
        models: Models | None = None,
        look: Look = USUAL_LOOK,
        setup: SetUp | None = None,
        remember: Callable[[str], None] = lambda theme: None,
    ) -> None:
        """Create the app.

        `lines` are the initial log messages, and `extra_commands` are added to the palette. With
        `setup`, `start` creates the walk for its current visit. `save_theme` stores the chosen
        theme.
        """
        super().__init__(look, models, lines)
        self._start, self._setup, self.remember = start, setup, remember
        self._walked: tuple[EntryId | None, float | None] = (None, None)
        self.sound: Sound = Silence() if sound is None else sound
        self.manager = ServiceManager()
        self.own_keymap: Mapping[str, str] = {}
        """The custom keys by command."""
        self._doubts = Doubts(self, self._tell)
        self._days = (
            None if setup is None else DayQuestions(self, setup, self._open_visit, self._tell)
        )
        self._first_news: News | None = None
        """The first message of the next walk."""
        self._standing = News("")
        self._tricks = tuple(tricks)
        for theme in themes.ALL:
            self.register_theme(theme)
        self.theme = look.theme

    def on_mount(self) -> None:
        if self._days is not None:
            self.set_interval(CALENDAR_EVERY_S, self.look_at_the_calendar)
        self.set_keymap({**self.own_keymap, "capture": self._shutter_keys()})
        move_keys(chain(*TOGETHER), self.own_keymap)
        if self._setup is None or self._setup.visit is not None:
            self._begin_walk()
        else:
            self.push_screen(SetUpScreen(self._setup, self._hear))
            if self._setup.block is not None:
                self.action_walk()
        if self.log_lines:
            self.push_screen(Notice(self.log_lines))
        self._attend()

    def on_key(self, event: Key) -> None:
        """Treat an unhandled uppercase letter as lowercase, for Shift and Caps Lock."""
        if event.character is not None and event.character.isalpha() and event.character.isupper():
            event.stop()
            self.simulate_key(event.character.lower())

    def _heard(self, event: events.LiveEvent) -> None:
        if isinstance(event, events.WalkCrashed):
            raise event.error  # This ends the app. The next start resumes the walk.
        if isinstance(event, events.Changed):
            self._show(event.state)
        elif isinstance(event, events.Doubted):
            self._doubts.ask(event, self.state)
        elif isinstance(event, events.DayDoubted):
            self._ask_once_the_day_is_over()
        elif isinstance(event, events.Previewed):
            if isinstance(self.screen, AimScreen):
                self.screen.look(event)
        elif (told := news(event, self.state)) is not None:
            self._tell(told)
        if isinstance(event, events.Saved | events.StorageTrouble):
            # After a capture, the next key is meant for the new photo.
            self.navigation_guard.reset()
            self.leave_aim()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable walk actions without a walk, and all but quit and help if the window is small."""
        screen = self.screen_stack[-1] if self.screen_stack else None
        if isinstance(screen, FullScreen) and screen.too_small:
            return action in WITHOUT_ROOM
        return self.walk is not None or action not in OF_THE_WALK

    def action_set_up(self) -> None:
        """Open the Set-up screen, unless a dialog is open."""
        if self._setup is not None and isinstance(self.screen, Page):
            self.back_to_walk()
            self.push_screen(SetUpScreen(self._setup, self._hear))

    def action_walk(self) -> None:
        """Go to the walk of the current block, asking first if the date is implausible."""
        setup = self._setup
        if setup is None or self._days is None:
            self.back_to_walk()
        elif setup.block is None:
            self._tell(News("Choose or create a block first.", bad=True))
        elif setup.visit is None:
            self._days.before_a_visit()
        elif setup.walked != self._walked:
            self._change_walk()
        else:
            self.back_to_walk()

    def action_learn_key(self) -> None:
        """Ask for a remote control's key and use it as the shutter."""
        self.push_screen(LearnKey(), self._learned)

    def action_end(self) -> None:
        """Quit after confirmation, because Q is easy to hit by accident."""
        if isinstance(self.screen, FullScreen) and self.screen.too_small:
            self.exit()
        elif isinstance(self.screen, FullScreen):
            self.push_screen(AskYes(END), lambda yes: self.exit() if yes else None)

    def action_switch_theme(self) -> None:
        """Switch between the day and night themes."""
        self.theme = themes.OTHER.get(self.theme, self._look.theme)
        self.remember(self.theme)
        if self.state is not None:
            # The bars use theme colors, which Textual updates only after this handler.
            self.call_next(self._show, self.state)

    def action_restart_analysis(self) -> None:
        """Restart the analysis worker."""
        if self.walk is not None:
            self.walk.do(RestartAnalysis())

    def action_help_quit(self) -> None:
        """Explain how to quit when Ctrl+C is pressed."""
        self._tell(News(HOW_TO_END))

    def action_command_palette(self) -> None:
        """Open the command palette with a prompt that any font can display."""
        if isinstance(self.screen, Page):
            self.push_screen(CommandPalette(placeholder="Search for commands"))

    def get_system_commands(self, screen: Screen[object]) -> Iterable[SystemCommand]:
        """Return the commands for the palette."""
        return palette_commands(self, screen, self._tricks, self._play)

    def _begin_walk(self) -> None:
        """Start a walk and replace all screens with its Walk screen."""
        while len(self.screen_stack) > 1:
            self.pop_screen()
        self.walk = self._start(self._hear)
        # Forget the clusters that were captured automatically on the previous visit.
        self.automatic = Automatic(self.automatic.on)
        self.push_screen(self.dressed(WalkScreen(self.walk)))
        if self._setup is not None:
            self._walked = self._setup.walked
            if self._setup.operator is None:
                Questions(self, self._setup, self._setup.state(), self._change).operator()
        if self._first_news is not None:
            self.call_after_refresh(self._tell, self._first_news)
            self._first_news = None

    def _attend(self) -> None:
        """Report readiness to systemd, and start the watchdog and unit message timers."""
        self.manager.tell(Word.READY)
        if self.manager.feed_every_s is not None:
            self.set_interval(self.manager.feed_every_s, self._feed)
            self.set_interval(UNITS_EVERY_S, self._tell_of_units)

    def _feed(self) -> None:
        if self.walk is None or self.walk.is_responsive:
            self.manager.tell(Word.ALIVE)

    def _tell_of_units(self) -> None:
        for sentence in take_news():
            self._tell(News(sentence))

    def look_at_the_calendar(self) -> None:
        """Ask about a date change unless a dialog is open. The app may stay open for days."""
        if isinstance(self.screen, FullScreen):
            self._ask_once_the_day_is_over()

    def _ask_once_the_day_is_over(self) -> None:
        if self._days is not None:
            self._days.once_the_day_is_over()

    def _open_visit(self, day: date, first_news: News | None = None) -> None:
        """Open the visit of a day and start its walk, optionally with a first message."""
        if self._setup is None:
            return
        self._first_news = first_news
        try:
            self._setup.open_visit(day)
        except StorageError as error:
            self._hear(events.StorageTrouble(error))
        else:
            self._change_walk()

    @work(thread=True, group="walk")
    def _change_walk(self) -> None:
        """Close the previous walk, which may need a moment to save, and start the next."""
        if self.walk is not None:
            self.walk.close()
        self.call_later(self._begin_walk)

    @work(thread=True, group="set-up")
    def _change(self, change: Callable[[], str]) -> None:
        self._hear(carried_out(change, self._change))

    def _hear(self, event: events.LiveEvent) -> None:
        """Forward an event from a walk thread to the UI thread."""
        self.call_later(self._heard, event)

    def _learned(self, key: str | None) -> None:
        if key is not None:
            self.update_keymap({"capture": self._shutter_keys(key)})
            self._tell(News(f"{key} now takes the photo. Set {VARIABLE}={key} to keep it."))

    def _shutter_keys(self, learned: str = "") -> str:
        return shutter_keys(self.own_keymap.get("capture", ""), learned)

    def _play(self, trick: Trick) -> None:
        self._tell(News(trick.play()))

    def _show(self, state: WalkState) -> None:
        before, self.state = self.state, state
        self._doubts.withdraw(state)
        for page in self.frames:
            if isinstance(page, Page):
                page.show(state)
        if self.automatic.on and before is not None and accepted_since(before, state):
            self.action_aim()

    def _tell(self, told: News) -> None:
        self.log_lines.append(f"{datetime.now():%H:%M:%S}  {told.sentence}")
        if told.tune is not None:
            self.sound.play(told.tune)
        if told.late:
            told = self._standing.followed_by(told.sentence)
        else:
            self._standing = told
        for frame in self.frames:
            frame.hear(told)


OF_TEXTUAL = (
    Binding(FieldcamApp.COMMAND_PALETTE_BINDING, "command_palette", "Search for commands"),
    Binding("ctrl+c", "help_quit", "How to quit"),
)
TOGETHER = tuple(
    [
        binding
        for binding in (*screen.BINDINGS, *AtCluster.BINDINGS, *FieldcamApp.BINDINGS, *OF_TEXTUAL)
        if isinstance(binding, Binding)
    ]
    for screen in (WalkScreen, AimScreen)
)
"""The bindings of the Walk and Aim screens, within each of which keys must be unique."""
