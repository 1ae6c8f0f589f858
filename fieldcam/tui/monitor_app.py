"""The read-only monitor app, for a phone's browser or a second terminal."""

import os
from collections.abc import Callable
from pathlib import Path, PurePath
from typing import ClassVar

from textual.binding import Binding, BindingType

from fieldcam.session.monitor import MonitorUpdate, NoWalk, WalkMonitor
from fieldcam.tui.appearance import DARK, LIGHT, OPPOSITE_THEME
from fieldcam.tui.base_app import BaseApp, exit_on_signals
from fieldcam.tui.screens.monitor_screens import MonitorAimScreen, MonitorScreen, MonitorWalkScreen
from fieldcam.types.events import Previewed, PreviewStopped
from fieldcam.types.state import WalkState

PARENT_CHECK_S = 2.0
"""The interval at which the app checks that its parent process is alive."""


class MonitorApp(BaseApp[None]):
    """The monitor. `start` subscribes a callback to updates and returns a stop function."""

    TITLE = "fieldcam"
    CSS_PATH: ClassVar[list[str | PurePath]] = ["page.tcss", "buttons.tcss"]
    ENABLE_COMMAND_PALETTE = False
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("a", "other_screen", "Aim or Walk"),
        Binding("d", "switch_theme", "Day/night"),
        Binding("q", "quit", "Quit"),
    ]

    def __init__(
        self, start: Callable[[Callable[[MonitorUpdate], None]], Callable[[], None]]
    ) -> None:
        super().__init__()
        self._start, self._parent_pid = start, os.getppid()
        self._stop: Callable[[], None] | None = None
        self._latest: WalkState | NoWalk = NoWalk("Looking for a running walk …")
        self._preview: Previewed | None = None
        for theme in (DARK, LIGHT):
            self.register_theme(theme)
        self.theme = DARK.name

    def on_mount(self) -> None:
        """Show the Walk screen, start monitoring and begin checking the parent process."""
        self.set_interval(PARENT_CHECK_S, self._exit_if_orphaned)
        self.push_screen(MonitorWalkScreen(self._latest, self._preview))
        self._stop = self._start(self._post_update)

    def on_unmount(self) -> None:
        """Stop monitoring the walk."""
        if self._stop is not None:
            self._stop()

    def _post_update(self, update: MonitorUpdate) -> None:
        self.call_later(self._apply_update, update)

    def _apply_update(self, update: MonitorUpdate) -> None:
        """Show a walk update, switching to the Aim screen while previews are arriving."""
        match update:
            case Previewed() as preview:
                began, self._preview = self._preview is None, preview
                self._switch_to(MonitorAimScreen) if began else self._show()
            case PreviewStopped():
                self._preview = None
                self._switch_to(MonitorWalkScreen)
            case _:
                self._latest = update
                self._show()

    def action_other_screen(self) -> None:
        """Switch between the Walk and Aim screens."""
        self._switch_to(
            MonitorWalkScreen if isinstance(self.screen, MonitorAimScreen) else MonitorAimScreen
        )

    def action_switch_theme(self) -> None:
        """Switch between the day and night themes."""
        self.theme = OPPOSITE_THEME.get(self.theme, DARK.name)
        # The bars use theme colors, which Textual updates only after this handler.
        self.call_next(self._show)

    def _switch_to(self, kind: type[MonitorScreen]) -> None:
        # Not awaited, because the outgoing screen may be the caller.
        self.switch_screen(kind(self._latest, self._preview))
        self.call_after_refresh(self._show)

    def _show(self) -> None:
        if isinstance(self.screen, MonitorScreen) and self.screen.is_mounted:
            self.screen.show(self._latest, self._preview)

    def _exit_if_orphaned(self) -> None:
        if os.getppid() != self._parent_pid:
            self.exit()


def run_monitor(data: Path) -> None:
    """Monitor the walk in this terminal, or in the browser that this process serves."""
    app = MonitorApp(lambda listener: WalkMonitor(data, listener).close)
    with exit_on_signals(app):
        app.run()
    app.raise_if_crashed()
