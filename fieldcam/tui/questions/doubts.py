"""The dialogs of a walk: confirming commands, and checking the date of a visit."""

from collections.abc import Callable

from textual.app import App

from fieldcam.tui.questions.asking import ConfirmDialog
from fieldcam.tui.text.news import Notice
from fieldcam.values import EntryId
from fieldcam.values.events import ConfirmationRequested
from fieldcam.values.state import Stage, WalkState

Subject = tuple[int | None, EntryId | None, Stage | None]
"""A tag, its capture and the capture's stage."""


class Confirmations:
    """A presenter of one confirmation dialog at a time."""

    def __init__(self, app: App[None], announce: Callable[[Notice], None]) -> None:
        self._app, self._announce = app, announce
        self._open: tuple[ConfirmDialog, Subject] | None = None
        """The open dialog and its subject."""

    def ask(self, request: ConfirmationRequested, state: WalkState | None) -> None:
        """Ask for confirmation, and repeat the command if it is given."""

        def answered(yes: bool | None) -> None:
            self._open = None
            if yes:
                request.confirm()
            elif yes is None:
                self._announce(Notice("Canceled because the photo's status changed."))
            else:
                self._announce(Notice("Canceled."))

        question = ConfirmDialog(request.message)
        self._open = question, _get_subject(state)
        self._app.push_screen(question, answered)

    def withdraw(self, state: WalkState) -> None:
        """Close the dialog if its subject has changed, because its text may be outdated."""
        if self._open is not None and self._open[1] != _get_subject(state):
            self._open[0].dismiss(None)


def _get_subject(state: WalkState | None) -> Subject:
    """Return the subject of a question asked in this state."""
    if state is None:
        return None, None, None
    if state.shown is None:
        return state.tag_id, None, None
    return state.tag_id, state.shown.id, state.shown.stage
