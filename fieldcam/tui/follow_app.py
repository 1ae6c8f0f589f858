"""The read-only monitor app, for a phone's browser or a second terminal."""

import os
from collections.abc import Callable
from pathlib import Path, PurePath
from typing import ClassVar

from textual.binding import Binding, BindingType

from fieldcam.session.following import Follower, NotAiming, NothingToFollow, Sight
from fieldcam.tui.ending import EndableApp, ended_by_signals
from fieldcam.tui.screens.follow_screens import FollowAim, FollowScreen, FollowWalk
from fieldcam.tui.themes import DARK, LIGHT, OTHER
from fieldcam.values.events import Previewed
from fieldcam.values.state import WalkState

ORPHAN_S = 2.0
"""The interval at which the app checks that its parent process is alive."""


class FollowApp(EndableApp[None]):
    """The monitor. `start` subscribes a callback to updates and returns a stop function."""

    TITLE = "fieldcam"
    CSS_PATH: ClassVar[list[str | PurePath]] = ["page.tcss", "buttons.tcss"]
    ENABLE_COMMAND_PALETTE = False
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("a", "other_screen", "Aim or Walk"),
        Binding("d", "switch_theme", "Day/night"),
        Binding("q", "quit", "Quit"),
    ]

    def __init__(self, start: Callable[[Callable[[Sight], None]], Callable[[], None]]) -> None:
        super().__init__()
        self._start, self._starter = start, os.getppid()
        self._stop: Callable[[], None] | None = None
        self._sight: WalkState | NothingToFollow = NothingToFollow("Looking for the walk.")
        self._preview: Previewed | None = None
        for theme in (DARK, LIGHT):
            self.register_theme(theme)
        self.theme = DARK.name

    def on_mount(self) -> None:
        self.set_interval(ORPHAN_S, self._end_with_parent)
        self.push_screen(FollowWalk(self._sight, self._preview))
        self._stop = self._start(self._told)

    def on_unmount(self) -> None:
        if self._stop is not None:
            self._stop()

    def _told(self, sight: Sight) -> None:
        """Forward an update from the monitor thread to the UI thread."""
        self.call_later(self._see, sight)

    def _see(self, sight: Sight) -> None:
        match sight:
            case Previewed() as preview:
                began, self._preview = self._preview is None, preview
                self._turn_to(FollowAim) if began else self._show()
            case NotAiming():
                self._preview = None
                self._turn_to(FollowWalk)
            case _:
                self._sight = sight
                self._show()

    def action_other_screen(self) -> None:
        """Switch between the Walk and Aim screens."""
        self._turn_to(FollowWalk if isinstance(self.screen, FollowAim) else FollowAim)

    def action_switch_theme(self) -> None:
        """Switch between the day and night themes."""
        self.theme = OTHER.get(self.theme, DARK.name)
        # The bars use theme colors, which Textual updates only after this handler.
        self.call_next(self._show)

    def _turn_to(self, kind: type[FollowScreen]) -> None:
        # Not awaited, because the outgoing screen may be the caller.
        self.switch_screen(kind(self._sight, self._preview))
        self.call_after_refresh(self._show)

    def _show(self) -> None:
        if isinstance(self.screen, FollowScreen) and self.screen.is_mounted:
            self.screen.show(self._sight, self._preview)

    def _end_with_parent(self) -> None:
        """Exit if the parent process, such as the web server, was killed."""
        if os.getppid() != self._starter:
            self.exit()


def follow(data: Path) -> None:
    """Monitor the walk in this terminal, or in the browser that this process serves."""
    app = FollowApp(lambda tell: Follower(data, tell).close)
    with ended_by_signals(app):
        app.run()
    app.raise_defect()
