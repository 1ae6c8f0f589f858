"""The field app without a camera, in which the Calipers screen takes the Walk screen's place."""

from collections.abc import Iterable

from textual.app import SystemCommand
from textual.screen import Screen

from fieldcam.session import messages
from fieldcam.session.interface import Walk
from fieldcam.tui.app import FieldcamApp
from fieldcam.tui.screens.base import Page
from fieldcam.tui.screens.caliper_screen import CaliperScreen
from fieldcam.tui.text.setup import Subject

CAMERA_ACTIONS = ("cluster", "device", "restart_analysis", "learn_key", "mute")


class CaliperApp(FieldcamApp):
    """A caliper walk of one block, which ends at the start screen."""

    hidden_subjects = frozenset({Subject.TAGS})

    def create_base_page(self, walk: Walk) -> Page:
        """Return the Calipers screen."""
        return CaliperScreen(walk, has_camera=False)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Hide everything that is about photos."""
        return action not in CAMERA_ACTIONS and super().check_action(action, parameters)

    def get_system_commands(self, screen: Screen[object]) -> Iterable[SystemCommand]:
        """Return the palette's commands that are not about photos."""
        hidden = [getattr(self, f"action_{name}") for name in CAMERA_ACTIONS]
        return (each for each in super().get_system_commands(screen) if each.callback not in hidden)

    def action_leave_page(self) -> None:
        """Go back to the Calipers screen, or from there to the start screen."""
        if self.screen is self.base_page or self.opens_on_advice:
            self.exit()
        else:
            self.back_to_walk()

    def action_walk(self) -> None:
        """Go to the walk, or back to the start screen if there is no block."""
        if self._setup is not None and self._setup.block is None:
            self.exit()
        else:
            super().action_walk()

    def _handle_walk_message(self, event: messages.Message) -> None:
        if not isinstance(event, messages.CameraFailed):
            super()._handle_walk_message(event)
