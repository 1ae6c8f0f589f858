"""What is asked before a visit of a doubtful day, and once a visit has outlived its day."""

from collections.abc import Callable
from datetime import date

from textual.app import App

from fieldcam.errors import StorageError
from fieldcam.session.set_up.setting_up import WalkSetup
from fieldcam.session.set_up.today import format_day
from fieldcam.tui.keys import get_key_label
from fieldcam.tui.questions import answers
from fieldcam.tui.questions.asking import ConfirmDialog
from fieldcam.tui.questions.forms import Field, FormDialog
from fieldcam.tui.text.news import Notice
from fieldcam.values.events import DateChange

DATE_FIELD = Field("Date, such as 2026-05-19")


def format_date_question(day: DateChange) -> str:
    """Return the question to ask when the date changes during a visit."""
    visit_date, now = format_day(day.visit_date), format_day(day.now)
    return (
        f"This walk is dated {visit_date}, but today is {now}. Start a new visit for {now}? N"
        f" continues the visit of {visit_date}."
    )


def _format_correction_hint() -> str:
    return f"You can correct visit dates in Set-up ({get_key_label('E')})."


class DatePrompts:
    """The dialogs that check the date before and during a visit."""

    def __init__(
        self,
        app: App[None],
        setup: WalkSetup,
        open_visit: Callable[[date, Notice | None], None],
        announce: Callable[[Notice], None],
    ) -> None:
        """Create the prompts. `open_visit` starts a day's walk with an optional first message."""
        self._app, self._setup = app, setup
        self._open_visit, self._announce = open_visit, announce
        self._asking = False

    def confirm_and_open_visit(self) -> None:
        """Open a visit after confirming an implausible season or date."""

        def answered(yes: bool | None) -> None:
            if yes:
                self._confirm_date()
            else:
                self._announce(Notice("Choose or create a block for this season.", bad=True))

        if (warning := self._setup.get_season_warning()) is None:
            self._confirm_date()
        else:
            self._app.push_screen(ConfirmDialog(warning), answered)

    def ask_if_date_changed(self) -> None:
        """Ask whether to start a new visit if the date has changed and no question is open."""
        try:
            day = self._setup.check_date()
        except StorageError:
            return  # The next capture asks again.
        if day is None or self._asking:
            return

        def answered(yes: bool | None) -> None:
            self._asking = False
            if yes:
                self._open_visit(self._setup.today(), None)
            else:
                self._announce(Notice(f"{self._setup.keep_day()} {_format_correction_hint()}"))

        self._asking = True
        self._app.push_screen(ConfirmDialog(format_date_question(day)), answered)

    def _confirm_date(self) -> None:
        """Open a visit for today or for the entered date. Every answer opens one."""
        today = self._setup.today()

        def answered(yes: bool | None) -> None:
            if yes:
                self._open_visit(today, None)
            else:
                self._app.push_screen(
                    FormDialog("What is today's date?", [DATE_FIELD], answers.parse_day), given
                )

        def given(day: date | None) -> None:
            notice = Notice(
                f"The visit is dated {today}, according to the clock. {_format_correction_hint()}",
                bad=True,
            )
            self._open_visit(day or today, notice if day is None else None)

        if (warning := self._setup.get_clock_warning()) is None:
            self._open_visit(today, None)
        else:
            self._app.push_screen(ConfirmDialog(warning), answered)
