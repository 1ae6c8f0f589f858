"""What the Walk and the Aim screen share: both stand before one cluster."""

from functools import partial
from typing import ClassVar

from textual.binding import Binding, BindingType

from fieldcam.session.over_days.last_visit import LastVisit, load_last_visit
from fieldcam.tui.keys import get_key_label
from fieldcam.tui.own_keys import make_configurable
from fieldcam.tui.questions.asking import PresetDialog
from fieldcam.tui.ready_words import PresetList, load_presets
from fieldcam.tui.remote import SHUTTER_BINDING
from fieldcam.tui.screens.page import Page
from fieldcam.values.commands import Command, Shoot, SkipCluster, Step, UndoLast
from fieldcam.values.state import WalkState

STEP_MESSAGES = {-1: "Previous tag …", 1: "Next tag …"}


class CapturePage(Page):
    """The base of the Walk and Aim screens, which both show the current cluster.

    Each binds skip and undo itself, because their footers differ.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        SHUTTER_BINDING,
        *make_configurable(
            Binding("left", "step(-1)", "Previous tag", show=False, tooltip="Previous tag"),
            Binding("right", "step(1)", "Next tag", show=False, tooltip="Next tag"),
        ),
    ]

    _last: LastVisit | None = None

    def show(self, state: WalkState) -> None:
        """Display a new state and load the cluster's last visit."""
        super().show(state)
        question = partial(load_last_visit, state=state, before=self._last)
        self.query_store(state.folder, question, self._set_last_visit)

    @property
    def last(self) -> LastVisit | None:
        """The current cluster's last visit, or None if there is none or it is still loading."""
        last, state = self._last, self.state
        here = last is not None and state is not None and last.tag_id == state.tag_id
        return last if here else None

    def show_last(self) -> None:
        """Update the screen after the last visit has been looked up."""

    def _set_last_visit(self, found: LastVisit | None) -> None:
        self._last = found
        self.show_last()

    def submit(self, message: str, command: Command) -> None:
        """Submit a command. Subclasses may show `message` as immediate feedback."""
        self.walk.submit(command)

    def action_shoot(self) -> None:
        """Take a capture."""
        self.submit("Taking the photo …", Shoot())

    def action_step(self, by: int) -> None:
        """Move to the previous or next tag."""
        self.submit(STEP_MESSAGES[by], Step(by))

    def action_skip(self) -> None:
        """Ask for a reason and skip the cluster."""
        question = (
            "Why skip this cluster today? Enter: no reason.\nAll fallen? Take a photo,"
            f" press {get_key_label('R')}, then {get_key_label('F')} for each fruitlet."
        )
        asked = PresetDialog(question, load_presets(PresetList.SKIPS))
        self.app.push_screen(asked.get_cached(self.app), self._skip_with_reason)

    def _skip_with_reason(self, reason: str | None) -> None:
        if reason is not None:
            self.submit("Skipping …", SkipCluster(reason.strip()))

    def action_undo(self) -> None:
        """Undo the last command."""
        self.submit("Undoing …", UndoLast())
