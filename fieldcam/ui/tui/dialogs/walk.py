"""The dialogs of a walk: approvals, other blocks' tags, counts by eye, and a visit's date."""

from collections.abc import Callable
from datetime import date
from functools import partial
from typing import ClassVar

from textual.app import App
from textual.binding import Binding, BindingType

from fieldcam.errors import InputError, StorageError
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.errors import DateChange
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.navigation import claim_tag, ignore_tag
from fieldcam.season.commands.state import Stage, WalkState
from fieldcam.storage.journal.events import MAX_COUNTED
from fieldcam.types import EntryId
from fieldcam.ui.tui.dialogs import answers
from fieldcam.ui.tui.dialogs.basic import Field, FormDialog, YesNoDialog
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.walk_text import build_foreign_tag_band
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import ApprovalRequested, GrowthFound
from fieldcam.workflows.walk.setup import WalkSetup, format_day

Subject = tuple[int | None, EntryId | None, Stage | None]
"""A tag, its capture and the capture's stage."""
DATE_FIELD = Field("Date, such as 2026-05-19")


class WalkQuestion(YesNoDialog):
    """A question that does not stop the walk. A remote's button or the next tag cancels it."""


class BlockQuestion(WalkQuestion):
    """The question whether to switch to a tag's block.

    No is an answer too, so Escape closes it with None, and a remote's button does nothing.
    """

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss", "Back")]


def format_count_question(tag_id: int, day: date) -> str:
    """Ask for a count by eye."""
    return f"Count every fruitlet of tag {tag_id} on {format_day(day)}, however small."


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


class BlockPrompt:
    """A presenter of the `BlockQuestion`, which is open while the walk has a foreign tag."""

    def __init__(
        self,
        app: App[None],
        play: Callable[[Tune, str], None],
        switch_block: Callable[[ForeignTag], None],
    ) -> None:
        self._app = app
        self._play = play
        self._switch_block = switch_block
        self._tag: ForeignTag | None = None
        """The foreign tag of the last state."""
        self._question: BlockQuestion | None = None
        """The dialog that was opened last."""

    def show(self, state: WalkState, walk: Walk) -> None:
        """Open, replace or close the question, if a state has another foreign tag than the last."""
        tag = state.foreign_tag
        if tag is self._tag:  # Meeting a tag again gives an equal value, which asks again.
            return
        self._tag = tag
        if self._question is not None and self._question.is_active:
            self._question.dismiss(None)
        if tag is None:
            return
        band = build_foreign_tag_band(tag)
        self._question = BlockQuestion(
            f"{band.sentence} Switch to that block?"
            f" Answer No only if {state.block} has its own tag {tag.tag_id}."
        )
        self._app.push_screen(self._question, partial(self._answer, tag, walk))
        self._play(Tune.QUESTION, band.sentence)

    def _answer(self, tag: ForeignTag, walk: Walk, wants_switch: bool | None) -> None:
        if tag is not self._tag:  # The walk has gone on.
            return
        if wants_switch is None:
            walk.do(ignore_tag, tag.tag_id)
        elif wants_switch:
            self._switch_block(tag)
        else:
            walk.do(claim_tag, tag.tag_id)


def _get_subject(state: WalkState | None) -> Subject:
    """Return the tag, capture ID and capture stage that an approval refers to."""
    if state is None:
        return None, None, None
    if state.shown is None:
        return state.tag_id, None, None
    return state.tag_id, state.shown.id, state.shown.stage


def format_date_question(day: DateChange) -> str:
    """Return the question to ask when the date changes during a visit."""
    visit_date = format_day(day.visit_date)
    now = format_day(day.now)
    return (
        f"This walk is dated {visit_date}, but today is {now}. Start a new visit for {now}?"
        f" Press N to continue the visit of {visit_date}."
    )


def _format_correction_hint() -> str:
    return "You can correct visit dates in Setup."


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
        self._app = app
        self._setup = setup
        self._open_visit = open_visit
        self._announce = announce
        self._asking = False
        self._doubted_days: set[date] = set()
        """The dates that the operator was asked about, because fruit had grown within a visit."""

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
        self._app.push_screen(YesNoDialog(format_date_question(day)), answered)

    def ask_about_growth(self, growth: GrowthFound) -> None:
        """Ask once whether the date is wrong, and if so, go on with a visit of the right one."""

        def answered(is_wrong: bool | None) -> None:
            if is_wrong:
                self._ask_for_today(parse_later_day, given)

        def parse_later_day(text: str) -> date:
            day = answers.parse_day(text)
            if not growth.day <= day <= growth.day + MAX_SEASON:
                raise InputError(
                    f"Today must follow {format_day(growth.day)} in the same season.",
                    _format_correction_hint(),
                )
            return day

        def given(day: date | None) -> None:
            if day is None:
                self._app.push_screen(YesNoDialog(question), answered)
            elif day != growth.day:
                growth.discard()
                self._open_visit(day, Notice("Set the clock, and take today's photos again."))

        if growth.day in self._doubted_days:
            return
        self._doubted_days.add(growth.day)
        question = (
            f"The sizes of tag {growth.tag_id} have changed by up to {growth.growth_mm:.1f} mm"
            f" within the visit of {format_day(growth.day)}. Is that date wrong for today?"
            " Yes discards the photos since this walk was opened."
        )
        self._announce(Notice(question, bad=True, tune=Tune.QUESTION, speech="check the date"))
        self._app.push_screen(YesNoDialog(question), answered)

    def _ask_for_today(
        self, parse: Callable[[str], date], given: Callable[[date | None], None]
    ) -> None:
        self._app.push_screen(FormDialog("What is today's date?", [DATE_FIELD], parse), given)

    def _ask_about_date(self) -> None:
        """Open today's visit, first asking for the right date if the clock is implausible.

        Every answer opens a visit.
        """
        today = self._setup.today()

        def answered(yes: bool | None) -> None:
            if yes:
                self._open_visit(today, None)
            else:
                self._ask_for_today(answers.parse_day, given)

        def given(day: date | None) -> None:
            notice = Notice(
                f"The visit is dated {today}, according to the clock. {_format_correction_hint()}",
                bad=True,
            )
            self._open_visit(day or today, notice if day is None else None)

        if (warning := self._setup.get_clock_warning()) is None:
            self._open_visit(today, None)
        else:
            self._app.push_screen(YesNoDialog(warning), answered)
