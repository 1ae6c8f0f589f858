"""Protection against a key that opens a screen, and would change data if it were pressed again."""

from textual.app import App
from textual.binding import ActiveBinding

from fieldcam.ui.terminal.keys import format_key
from fieldcam.ui.tui.dialogs.basic import YesNoDialog
from fieldcam.ui.tui.screens.base import FullScreen


class NavigationGuard:
    """A guard that asks before the key that opened a screen runs one of its `DATA_ACTIONS`.

    Screens reuse keys: Enter goes from the route to the Calipers screen and saves a size there.
    A remote's keys add more such pairs. A key that bounces, or is pressed again to go back, must
    not change data unnoticed.
    """

    def __init__(self, app: App[None]) -> None:
        self._app = app
        self._last_press: tuple[FullScreen, str] | None = None
        self._opening_key: str | None = None

    def intercept(self, key: str) -> bool:
        """Record a key press, and return True if it was held back to ask for approval.

        This happens when the key that just opened a screen is pressed again and would change data
        on that screen.
        """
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
        """Ask whether to run a key binding's action, and run it if approved."""
        binding = active.binding

        def run_if_approved(is_approved: bool | None) -> None:
            if is_approved:
                self.reset()
                self._app.call_later(self._app.run_action, binding.action, active.node)

        question = (
            f"{binding.tooltip or binding.description}?\nYou pressed {format_key(binding.key)} to"
            " open this screen, but here that key changes data."
        )
        self._app.push_screen(YesNoDialog(question), run_if_approved)
