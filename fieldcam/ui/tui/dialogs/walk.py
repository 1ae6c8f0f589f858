"""The dialogs of a walk: approvals, counts by eye, and the date of a new visit."""

from collections.abc import Callable
from datetime import date
from functools import partial

from textual.app import App

from fieldcam.season.commands import answers
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.state import Stage, WalkState
from fieldcam.storage.journal.events import MAX_COUNTED
from fieldcam.types import EntryId
from fieldcam.ui.tui.dialogs.basic import Field, FormDialog, YesNoDialog
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.walk_text import format_count_question
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import ApprovalRequested
from fieldcam.workflows.walk.setup import WalkSetup

Subject = tuple[int | None, EntryId | None, Stage | None]
"""A tag, its capture and the capture's stage."""
DATE_FIELD = Field("Date, such as 2026-05-19")
CORRECTION_HINT = "You can correct visit dates in Setup."


class WalkQuestion(YesNoDialog):
    """A question that does not stop the walk. A remote's button or the next tag cancels it."""


def ask_for_count(app: App[object], walk: Walk, tag_id: int, day: date) -> None:
    """Ask how many fruitlets a cluster has on a day, and record the answer."""

    def answered(fruitlets: int | None) -> None:
        if fruitlets is not None:
            walk.do(enter_count, tag_id, day, fruitlets)

    question = format_count_question(tag_id, day)
    parse = partial(answers.parse_count, most=MAX_COUNTED)
    app.push_screen(FormDialog(question, [Field("Fruitlets in this cluster")], parse), answered)


class Approvals:
    """A presenter of one approval dialog at a time."""

    def __init__(self, app: App[None], announce: Callable[[Notice], None]) -> None:
        self._app = app
        self._announce = announce
        self._open: tuple[YesNoDialog, Subject] | None = None
        """The open dialog and its subject."""

    def ask(self, request: ApprovalRequested, state: WalkState | None) -> None:
        """Ask for approval, and repeat the command if it is given."""

        def answered(yes: bool | None) -> None:
            self._open = None
            if yes:
                request.approve()
            elif yes is None:
                self._announce(
                    Notice("The action was canceled because the photo's status changed.")
                )
            else:
                self._announce(Notice("Canceled."))

        question = WalkQuestion(request.message)
        self._open = question, _get_subject(state)
        self._app.push_screen(question, answered)

    def withdraw(self, state: WalkState) -> None:
        """Close the dialog if its subject has changed, because its text may be outdated."""
        if self._open is not None and self._open[1] != _get_subject(state):
            self._open[0].dismiss(None)


def _get_subject(state: WalkState | None) -> Subject:
    """Return the tag, capture ID and capture stage that an approval refers to."""
    if state is None:
        return None, None, None
    if state.shown is None:
        return state.tag_id, None, None
    return state.tag_id, state.shown.id, state.shown.stage


class DatePrompts:
    """The dialogs that check the date before a visit."""

    def __init__(
        self,
        app: App[None],
        setup: WalkSetup,
        open_visit: Callable[[date, Notice | None], None],
        announce: Callable[[Notice], None],
    ) -> None:
        """Create the prompts. `open_visit` starts a day's walk with an optional first message."""
        self._app = app
        self._setup = setup
        self._open_visit = open_visit
        self._announce = announce

    def ask_and_open_visit(self) -> None:
        """Open a visit after asking about an implausible season or date."""

        def answered(yes: bool | None) -> None:
            if yes:
                self._ask_about_date()
            else:
                self._announce(Notice("Choose or create a block for this season.", bad=True))

        if (warning := self._setup.get_season_warning()) is None:
            self._ask_about_date()
        else:
            self._app.push_screen(YesNoDialog(warning), answered)

    def _ask_about_date(self) -> None:
        """Open today's visit, first asking for the right date if the clock is implausible.

        Every answer opens a visit.
        """
        today = self._setup.today()

        def answered(yes: bool | None) -> None:
            if yes:
                self._open_visit(today, None)
            else:
                form = FormDialog("What is today's date?", [DATE_FIELD], answers.parse_day)
                self._app.push_screen(form, given)

        def given(day: date | None) -> None:
            notice = Notice(
                f"The visit is dated {today}, according to the clock. {CORRECTION_HINT}",
                bad=True,
            )
            self._open_visit(day or today, notice if day is None else None)

        if (warning := self._setup.get_clock_warning()) is None:
            self._open_visit(today, None)
        else:
            self._app.push_screen(YesNoDialog(warning), answered)
