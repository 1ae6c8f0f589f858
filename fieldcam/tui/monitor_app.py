"""The read-only monitor app, for a phone's browser or a second terminal."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

from textual.binding import Binding, BindingType

from fieldcam.commands.state import WalkState
from fieldcam.session.messages import Previewed, PreviewStopped
from fieldcam.session.monitor import MonitorUpdate, NoWalk, WalkMonitor
from fieldcam.tui.base_app import BaseApp, exit_on_signals
from fieldcam.tui.screens.monitor_screen import MonitorScreen

PARENT_CHECK_S = 2.0
"""The interval at which the app checks that its parent process is alive."""


class MonitorApp(BaseApp[None]):
    """The monitor. `start` subscribes a callback to updates and returns a stop function."""

    ENABLE_COMMAND_PALETTE = False
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("d", "switch_theme", "Day/night"),
        Binding("q", "quit", "Quit"),
    ]

    def __init__(
        self, start: Callable[[Callable[[MonitorUpdate], None]], Callable[[], None]]
    ) -> None:
        super().__init__()
        self._start = start
        self._parent_pid = os.getppid()
        self._stop: Callable[[], None] | None = None
        self._latest: WalkState | NoWalk = NoWalk("Looking for a running walk …")
        self._preview: Previewed | None = None

    def on_mount(self) -> None:
        """Show the Walk screen, start monitoring and begin checking the parent process."""
        self.set_interval(PARENT_CHECK_S, self._exit_if_orphaned)
        self.push_screen(MonitorScreen())
        self.call_after_refresh(self._show)
        self._stop = self._start(self._post_update)

    def on_unmount(self) -> None:
        """Stop monitoring the walk."""
        if self._stop is not None:
            self._stop()

    def _post_update(self, update: MonitorUpdate) -> None:
        self.call_later(self._apply_update, update)

    def _apply_update(self, update: MonitorUpdate) -> None:
        if isinstance(update, Previewed | PreviewStopped):
            self._preview = update if isinstance(update, Previewed) else None
        else:
            self._latest = update
        self._show()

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
