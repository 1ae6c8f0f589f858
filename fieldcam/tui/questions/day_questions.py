"""What is asked before a visit of a doubtful day, and once a visit has outlived its day."""

from collections.abc import Callable
from datetime import date

from textual.app import App

from fieldcam.errors import StorageError
from fieldcam.session.set_up.setting_up import SetUp
from fieldcam.session.set_up.today import told
from fieldcam.tui.keys import key
from fieldcam.tui.questions import answers
from fieldcam.tui.questions.asking import AskYes
from fieldcam.tui.questions.forms import AskForm, Field
from fieldcam.tui.text.news import News
from fieldcam.values.events import AnotherDay

DAY = Field("Date, such as 2026-05-19")


def day_question(day: AnotherDay) -> str:
    """Return the question to ask when the date changes during a visit."""
    of_visit, now = told(day.of_visit), told(day.now)
    return (
        f"This walk is dated {of_visit}, but today is {now}. Start a new visit for {now}? N"
        f" continues the visit of {of_visit}."
    )


def _corrected() -> str:
    return f"You can correct visit dates in Set-up ({key('E')})."


class DayQuestions:
    """The dialogs that check the date before and during a visit."""

    def __init__(
        self,
        app: App[None],
        setup: SetUp,
        open_visit: Callable[[date, News | None], None],
        tell: Callable[[News], None],
    ) -> None:
        """Create the prompts. `open_visit` starts a day's walk with an optional first message."""
        self._app, self._setup = app, setup
        self._open_visit, self._tell = open_visit, tell
        self._asking = False

    def before_a_visit(self) -> None:
        """Open a visit after confirming an implausible season or date."""

        def answered(yes: bool | None) -> None:
            if yes:
                self._before_a_day()
            else:
                self._tell(News("Choose or create a block for this season.", bad=True))

        if (doubt := self._setup.season_doubt()) is None:
            self._before_a_day()
        else:
            self._app.push_screen(AskYes(doubt), answered)

    def once_the_day_is_over(self) -> None:
        """Ask whether to start a new visit if the date has changed and no question is open."""
        try:
            day = self._setup.another_day()
        except StorageError:
            return  # The next capture asks again.
        if day is None or self._asking:
            return

        def answered(yes: bool | None) -> None:
            self._asking = False
            if yes:
                self._open_visit(self._setup.today(), None)
            else:
                self._tell(News(f"{self._setup.keep_day()} {_corrected()}"))

        self._asking = True
        self._app.push_screen(AskYes(day_question(day)), answered)

    def _before_a_day(self) -> None:
        """Open a visit for today or for the entered date. Every answer opens one."""
        today = self._setup.today()

        def answered(yes: bool | None) -> None:
            if yes:
                self._open_visit(today, None)
            else:
                self._app.push_screen(AskForm("What is today's date?", [DAY], answers.day), given)

        def given(day: date | None) -> None:
            clocks = News(
                f"The visit is dated {today}, according to the clock. {_corrected()}", bad=True
            )
            self._open_visit(day or today, clocks if day is None else None)

        if (doubt := self._setup.doubt()) is None:
            self._open_visit(today, None)
        else:
            self._app.push_screen(AskYes(doubt), answered)
