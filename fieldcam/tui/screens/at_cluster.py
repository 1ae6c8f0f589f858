"""What the Walk and the Aim screen share: both stand before one cluster."""

from functools import partial
from typing import ClassVar

from textual.binding import Binding, BindingType

from fieldcam.session.over_days.last_visit import LastVisit, last_visit
from fieldcam.tui.keys import key
from fieldcam.tui.own_keys import movable
from fieldcam.tui.questions.asking import AskWords
from fieldcam.tui.ready_words import ReadyList, ready_words
from fieldcam.tui.remote import SHOOT
from fieldcam.tui.screens.page import Page
from fieldcam.values.commands import Command, Shoot, SkipCluster, Step, UndoLast
from fieldcam.values.state import WalkState

STEPS = {-1: "Previous tag …", 1: "Next tag …"}


class AtCluster(Page):
    """The base of the Walk and Aim screens, which both show the current cluster.

    Each binds skip and undo itself, because their footers differ.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        SHOOT,
        *movable(
            Binding("left", "step(-1)", "Previous tag", show=False, tooltip="Previous tag"),
            Binding("right", "step(1)", "Next tag", show=False, tooltip="Next tag"),
        ),
    ]

    _last: LastVisit | None = None

    def show(self, state: WalkState) -> None:
        """Display a new state and load the cluster's last visit."""
        super().show(state)
        question = partial(last_visit, state=state, before=self._last)
        self.look_up(state.folder, question, self._looked_back)

    @property
    def last(self) -> LastVisit | None:
        """The current cluster's last visit, or None if there is none or it is still loading."""
        last, state = self._last, self.state
        here = last is not None and state is not None and last.tag_id == state.tag_id
        return last if here else None

    def show_last(self) -> None:
        """Update the screen after the last visit has been looked up."""

    def _looked_back(self, found: LastVisit | None) -> None:
        self._last = found
        self.show_last()

    def ask(self, sentence: str, command: Command) -> None:
        """Submit a command. Subclasses may show `message` as immediate feedback."""
        self.walk.do(command)

    def action_shoot(self) -> None:
        """Take a capture."""
        self.ask("Taking the photo …", Shoot())

    def action_step(self, by: int) -> None:
        """Move to the previous or next tag."""
        self.ask(STEPS[by], Step(by))

    def action_skip(self) -> None:
        """Ask for a reason and skip the cluster."""
        question = (
            "Why skip this cluster today? Enter: no reason.\nAll fallen? Take a photo,"
            f" press {key('R')}, then {key('F')} for each fruitlet."
        )
        asked = AskWords(question, ready_words(ReadyList.SKIPS))
        self.app.push_screen(asked.kept_by(self.app), self._skipped)

    def _skipped(self, why: str | None) -> None:
        if why is not None:
            self.ask("Skipping …", SkipCluster(why.strip()))

    def action_undo(self) -> None:
        """Undo the last command."""
        self.ask("Undoing …", UndoLast())
