"""The dialogs about a walk's day and block. They open only when the operator turns to them."""

from collections.abc import Callable
from dataclasses import replace
from datetime import date
from functools import partial
from typing import ClassVar

from textual.app import App
from textual.binding import Binding, BindingType

from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.season.commands import answers
from fieldcam.season.commands.captures import confirm_date
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.navigation import claim_tag, ignore_tag
from fieldcam.season.commands.questions import DateChange, Growth, Question
from fieldcam.season.commands.route_text import format_labels
from fieldcam.season.commands.state import WalkState
from fieldcam.storage.journal.entries import Entry
from fieldcam.storage.journal.season import Block, Capture
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, FormDialog
from fieldcam.ui.tui.dialogs.walk import CORRECTION_HINT, DATE_FIELD, WalkQuestion
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.walk_text import format_owners
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.misdating import list_photos_since
from fieldcam.workflows.walk.setup import WalkSetup, format_date


class FilingQuestion(WalkQuestion):
    """A question about the day or the block under which work is filed.

    No is an answer too, so Escape closes it with None, and a remote's button does nothing.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Back"),
        Binding("u", "dismiss", "Undo"),
    ]


class QuestionDialogs:
    """A presenter of a walk's `Question`."""

    def __init__(
        self,
        app: App[None],
        setup: WalkSetup | None,
        change_day: Callable[[date, Callable[[], str] | None], None],
        switch_block: Callable[[Block, int], None],
        announce: Callable[[Notice], None],
    ) -> None:
        """Create the presenter.

        Args:
            app: The app.
            setup: The choice of the visit, or None if the app has only one walk.
            change_day: Starts a day's walk, after calling any function that moves work.
            switch_block: Starts the walk of a block at one of its tags.
            announce: Shows a message.
        """
        self._app = app
        self._setup = setup
        self._change_day = change_day
        self._switch_block = switch_block
        self._announce = announce
        self._dialog: FilingQuestion | None = None
        """The dialog that was opened last, unless it was withdrawn."""

    def ask(self, question: Question, state: WalkState, walk: Walk) -> None:
        """Open a question's dialog, and act on the answer."""
        match question:
            case ForeignTag():
                self._ask_about_block(question, state, walk)
            case DateChange():
                self._ask_about_new_day(question, state, walk)
            case Growth():
                self._ask_about_growth(question, state, walk)

    def withdraw(self) -> None:
        """Close any open dialog without an effect, because the walk has gone on."""
        dialog, self._dialog = self._dialog, None
        if dialog is not None and dialog.is_active:
            dialog.dismiss(None)

    def _open(
        self,
        text: str,
        on_yes: Callable[[], object],
        on_no: Callable[[], object],
        on_escape: Callable[[], object] = lambda: None,
    ) -> None:
        def answered(yes: bool | None) -> None:
            if dialog is self._dialog:
                {True: on_yes, False: on_no, None: on_escape}[yes]()

        self._dialog = dialog = FilingQuestion(text)
        self._app.push_screen(dialog, answered)

    def _ask_about_block(self, tag: ForeignTag, state: WalkState, walk: Walk) -> None:
        """Ask whether to switch to another block, and to which if several have the tag."""

        def switch(index: int | None) -> None:
            if index is not None:
                self._switch_block(tag.blocks[index], tag.tag_id)

        def choose() -> None:
            labels = [block.label for block in tag.blocks]
            self._app.push_screen(ChoiceDialog("Which block are you in?", labels), switch)

        is_one = len(tag.blocks) == 1
        stay = f"Answer No only if {state.block} has its own tag {tag.tag_id}."
        if tag.is_shared:
            stay = f"Answer No if you are in {state.block}."
        self._open(
            f"{format_owners(tag)} Switch to {'that block' if is_one else 'one of those'}? {stay}",
            partial(switch, 0) if is_one else choose,
            partial(walk.do, claim_tag, tag.tag_id),
            (lambda: None) if tag.is_shared else partial(walk.do, ignore_tag, tag.tag_id),
        )

    def _ask_about_new_day(self, change: DateChange, state: WalkState, walk: Walk) -> None:
        """Ask whether to start a new visit, which takes along any work that is of its day."""
        setup = self._setup
        assert setup is not None  # Only it reports a change of the date.

        def keep_day() -> None:
            self._announce(Notice(f"{setup.keep_day()} {CORRECTION_HINT}"))
            walk.refresh()

        old, new = format_date(change.visit_date), format_date(change.now)
        growth = change.growth
        start = partial(self._change_day, change.now, None)
        first = setup.find_first_of_today(change.visit_date)
        if first is not None:
            start = partial(self._refile, change.visit_date, first, change.now, change.now)
        elif growth is not None and growth.day == change.visit_date < change.now:
            first = growth.first
            start = partial(self._refile_growth, growth, state, change.now, change.now)
        moved = ""
        if first is not None:
            photos = list_photos_since(state.season, change.visit_date, first)
            moved = f" with today's {_format_photos(photos) if photos else 'entries'}"
        self._open(
            f"This walk is dated {old}, but today is {new}. Start a new visit for {new}{moved}?"
            f" Press N to continue the visit of {old}.",
            start,
            keep_day,
        )

    def _ask_about_growth(self, growth: Growth, state: WalkState, walk: Walk) -> None:
        """Ask whether the date of the last photos is wrong, and if so, for the right one."""
        dated = format_date(growth.day)

        def parse_later_day(text: str) -> date:
            day = answers.parse_day(text)
            if not growth.day < day <= growth.day + MAX_SEASON:
                raise InputError(f"The date must follow {dated} in the same season.")
            return day

        def ask_for_day() -> None:
            field = DATE_FIELD if is_today else replace(DATE_FIELD, initial=str(state.day))
            form = FormDialog("What is the right date?", [field], parse_later_day)
            self._app.push_screen(form, given)

        def given(day: date | None) -> None:
            if day is not None:
                self._refile_growth(growth, state, day, day if is_today else state.day)

        is_today = growth.day == state.day
        photos = list_photos_since(state.season, growth.day, growth.first)
        self._open(
            f"Tag {growth.tag_id} has grown by up to {growth.growth_mm:.1f} mm within the visit of"
            f" {dated}. Is that date wrong? Yes moves {_format_photos(photos)} to the right day.",
            ask_for_day,
            partial(walk.do, confirm_date, growth.tag_id, growth.day),
        )

    def _refile_growth(self, growth: Growth, state: WalkState, day: date, walk_day: date) -> None:
        """Move the photos that show growth, after asking about those that may be of either day."""
        move_grown = partial(self._refile, growth.day, growth.first, day, walk_day)
        photos = list_photos_since(state.season, growth.day, growth.earliest)
        if unsure := [photo for photo in photos if photo.entry.seq < growth.first.seq]:
            self._open(
                f"Move the preceding {_format_photos(unsure)} to {format_date(day)} too?"
                f" Press N to leave that work on {format_date(growth.day)}.",
                partial(self._refile, growth.day, growth.earliest, day, walk_day),
                move_grown,
            )
        else:
            move_grown()

    def _refile(self, wrong_day: date, first: Entry, day: date, walk_day: date) -> None:
        """Move the work from `first` on to `day`, and go on with the visit of `walk_day`."""
        if self._setup is not None:
            self._change_day(walk_day, partial(self._setup.refile, wrong_day, first, day))


def _format_photos(photos: list[Capture]) -> str:
    """Count some photos and name their tags, as in "5 photos of tags 9, 10"."""
    tags = list(dict.fromkeys(photo.tag_id for photo in photos if photo.tag_id is not None))
    count = format_count(len(photos), "photo")
    return f"{count} of {format_labels('tag', tags)}" if tags else count
