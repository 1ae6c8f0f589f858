"""Keeps a navigation key from changing data on the screen that it opens.

Screens reuse keys: 2 opens the comparison and rematches a fruitlet there, and Enter goes from
the route to the Walk screen and accepts a photo there. Custom keys add more such pairs. A key
that bounces, or is pressed again to go back, must not change data unnoticed.
"""

from textual.app import App
from textual.binding import ActiveBinding

from fieldcam.tui.keys import format_key
from fieldcam.tui.questions.asking import ConfirmDialog
from fieldcam.tui.screens.page import FullScreen


class NavigationGuard:
    """A guard that asks before the key that opened a screen runs one of its `DATA_ACTIONS`.

    Screens reuse keys: 2 opens the comparison and rematches a fruitlet there, and Enter goes from
    the route to the Walk screen and accepts a photo there. Custom keys add more such pairs. A key
    that bounces, or is pressed again to go back, must not change data unnoticed.
    """

    def __init__(self, app: App[None]) -> None:
        self._app = app
        self._last_press: tuple[FullScreen, str] | None = None
        self._opening_key: str | None = None

    def intercept(self, key: str) -> bool:
        """Record a key press, and return True if a question was opened instead of running it."""
        screen = self._app.screen
        if not isinstance(screen, FullScreen):
            return False
        if self._last_press is not None and self._last_press[0] is not screen:
            self._opening_key = self._last_press[1]
        self._last_press = screen, key
        if key != self._opening_key:
            return False
        active = screen.active_bindings.get(key)
        if active is None or not screen.is_data_action(active.binding.action):
            return False
        self._ask(active)
        return True

    def reset(self) -> None:
        """Let all keys act directly until a key opens another screen."""
        self._last_press = self._opening_key = None

    def _ask(self, active: ActiveBinding) -> None:
        binding = active.binding

        def run_if_confirmed(confirmed: bool | None) -> None:
            if confirmed:
                self.reset()
                self._app.call_later(self._app.run_action, binding.action, active.node)

        question = (
            f"{binding.tooltip or binding.description}?\n"
            f"{format_key(binding.key)} opened this screen, but here it changes data."
        )
        self._app.push_screen(ConfirmDialog(question), run_if_confirmed)
