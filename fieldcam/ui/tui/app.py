"""The app with its general keys and its menu, and its link to systemd."""

from collections.abc import Iterable
from pathlib import Path
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.scrollbar import ScrollBar

from fieldcam._util.systemd import ServiceManager, ServiceState, pop_unit_messages
from fieldcam.ui.terminal.appearance import Appearance, Switch
from fieldcam.ui.terminal.base_app import DEFAULT_APPEARANCE
from fieldcam.ui.terminal.keys import (
    MENU_BINDING,
    SHUTTER_KEYS_VARIABLE,
    KeyCommand,
    bind_to_menu,
    join_shutter_keys,
    list_key_commands,
)
from fieldcam.ui.terminal.sound import Sound
from fieldcam.ui.tui.dialogs.basic import LearnKeyDialog, NoticeDialog, YesNoDialog
from fieldcam.ui.tui.dialogs.menu import MenuDialog
from fieldcam.ui.tui.dialogs.questions import FilingQuestion
from fieldcam.ui.tui.dialogs.walk import WalkQuestion
from fieldcam.ui.tui.screens.base import FullScreen, Page
from fieldcam.ui.tui.screens.caliper_screen import CaliperScreen
from fieldcam.ui.tui.screens.check_screen import CheckScreen
from fieldcam.ui.tui.screens.device_screen import DeviceScreen
from fieldcam.ui.tui.screens.forecast_screen import ForecastScreen
from fieldcam.ui.tui.screens.help_screen import HelpScreen
from fieldcam.ui.tui.screens.route_screen import RouteScreen
from fieldcam.ui.tui.screens.setup_screen import SetUpScreen
from fieldcam.ui.tui.screens.start_screen import StartScreen
from fieldcam.ui.tui.screens.sync_control import SyncEnded
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.season_app import SeasonApp
from fieldcam.ui.tui.start_options import StartOptions, StartWalk
from fieldcam.ui.tui.widgets.basic import PlainScrollBar
from fieldcam.ui.views.notices import Notice
from fieldcam.vision.model_registry import Models
from fieldcam.workflows.walk.setup import WalkSetup

QUIT_HINT = "Press Q to quit (Ctrl+Q on any screen). The walk will resume here next time."
QUIT_QUESTION = "Quit? You can resume your work the next time you start."
SYNC_QUIT_QUESTION = "Quit? That stops the sync, unless it has ended, and leaves it incomplete."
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
SMALL_WINDOW_ACTIONS = ("quit", "end", "help", "help_quit")
CALENDAR_EVERY_S = 60.0
UNITS_EVERY_S = 10.0
ScrollBar.renderer = PlainScrollBar


class FieldcamApp(SeasonApp):
    """The app, for the camera, for calipers and for spreadsheets."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("a", "answer_question", "Answer", priority=True, tooltip="Answer the question"),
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
        Binding("ctrl+p", "menu", "Menu", show=False, tooltip=MENU_BINDING.tooltip),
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
        super().__init__(start, sound, models, appearance, setup, start_options, data)
        self._lines = tuple(lines)
        self.shutter_keys = join_shutter_keys()
        self.manager = ServiceManager()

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
            if self._start_options is not None and self._start_options.opens_review:
                self.screen.call_later(self.screen.run_action, "check")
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

    # The keys and the menu.

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the actions that exist with the present screen, walk and equipment."""
        top = self.screen_stack[-1] if self.screen_stack else None
        if isinstance(top, FullScreen) and top.too_small:
            return action in SMALL_WINDOW_ACTIONS
        pages = [screen for screen in self.screen_stack if isinstance(screen, FullScreen)]
        page = pages[-1] if pages else None  # A dialog may be above it.
        if isinstance(page, PAGES_BY_ACTION.get(action, ())):
            return False
        if action in WALK_ACTIONS and self.walk is None:
            return False
        if action in BLOCK_ACTIONS and any(isinstance(screen, StartScreen) for screen in pages):
            return False
        if action == "answer_question":
            return bool(self.question_label) and isinstance(top, Page)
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
            if not isinstance(self.screen, FilingQuestion):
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

    def on_sync_ended(self, event: SyncEnded) -> None:
        """Show the office's corrections on the screens that are open."""
        if event.result is None or not event.result.corrections.has_arrived:
            return
        if self.walk is not None:
            self.walk.refresh()
        for screen in self.screen_stack:
            if isinstance(screen, StartScreen):
                screen.reload()

    def action_sync(self) -> None:
        """Offer to sync to a drive that is plugged in, or to another remote."""
        if isinstance(self.screen, WalkScreen):  # A Yes for the sync must not confirm a list.
            self.screen.put_check_away()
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

    def action_pause(self) -> None:
        """Pause the walk, or resume it."""
        if isinstance(self.screen, WalkScreen):
            self.screen.toggle_pause()

    def action_help(self) -> None:
        """Show the purpose and keys of the current screen."""
        if isinstance(self.screen, FullScreen):
            self.push_screen(HelpScreen(self.screen.about, self.screen.list_help()))

    def action_learn_key(self) -> None:
        """Ask for a remote control's key and use it as the shutter."""
        self.push_screen(LearnKeyDialog(), self._use_learned_key)

    def action_end(self) -> None:
        """Quit after approval, because Q is easy to hit by accident."""
        if isinstance(self.screen, FullScreen) and self.screen.too_small:
            self.exit()
        elif isinstance(self.screen, FullScreen):
            question = SYNC_QUIT_QUESTION if self._is_syncing else QUIT_QUESTION
            self.push_screen(YesNoDialog(question), lambda yes: self.exit() if yes else None)

    async def action_quit(self) -> None:
        """Quit at once, unless that would stop a sync."""
        if self._is_syncing and isinstance(self.screen, FullScreen):
            self.action_end()
        else:
            self.exit()

    @property
    def _is_syncing(self) -> bool:
        return self.sync is not None and self.sync.is_running

    def action_restart_analysis(self) -> None:
        """Restart the analysis worker."""
        if self.walk is not None:
            self.walk.restart_analysis()

    def action_help_quit(self) -> None:
        """Explain how to quit when Ctrl+C is pressed."""
        self._announce(Notice(QUIT_HINT))

    def action_menu(self) -> None:
        """Open the menu of the current screen, and run the command that is chosen."""

        def run(command: KeyCommand | None) -> None:
            if command is not None:
                self.call_later(self.run_action, command.action, command.node)

        if isinstance(self.screen, FullScreen):
            self.push_screen(MenuDialog(list_key_commands(self.screen)), run)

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

    # systemd.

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
