"""The part of the app that leads from Start to a block and a visit, and begins and ends walks."""

from collections.abc import Callable
from contextlib import suppress
from datetime import date
from functools import partial
from pathlib import Path

from textual import work

from fieldcam.errors import FieldcamError, StorageError
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.navigation import claim_tag
from fieldcam.season.commands.questions import Question
from fieldcam.season.commands.state import WalkState
from fieldcam.storage.journal.season import Block
from fieldcam.types import EntryId
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.terminal.sound import Sound
from fieldcam.ui.tui.dialogs.questions import QuestionDialogs
from fieldcam.ui.tui.dialogs.setup import SetupDialogs, apply_change
from fieldcam.ui.tui.dialogs.walk import DatePrompts
from fieldcam.ui.tui.screens.base import Page, list_mounted_screens
from fieldcam.ui.tui.screens.caliper_screen import CaliperScreen
from fieldcam.ui.tui.screens.setup_screen import SetUpScreen
from fieldcam.ui.tui.screens.start_screen import StartScreen
from fieldcam.ui.tui.screens.tasks import Chosen, Task
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.start_options import StartOptions, StartWalk
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.ui.tui.walk_app import WalkApp
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.walk_text import build_waiting_band, format_question_label
from fieldcam.vision.model_registry import Models
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.setup import WalkSetup

LOOKING_TASKS = (Task.ADVICE, Task.ROUTE, Task.CHECK)


class SeasonApp(WalkApp):
    """An app that has one walk at a time, of the block and the visit that were chosen."""

    opening_task = Task.CAMERA
    """What the walk was started for. To see the forecast or check lists, their screen opens."""

    def __init__(
        self,
        start: StartWalk,
        sound: Sound | None,
        models: Models | None,
        appearance: Appearance,
        setup: WalkSetup | None,
        start_options: StartOptions | None,
        data: Path | None,
    ) -> None:
        """Create the app without a walk. `FieldcamApp` describes the arguments."""
        super().__init__(sound, models, appearance, data)
        self._start = start
        self._setup = setup
        self._start_options = start_options
        self.has_camera = start_options is None or start_options.opens_with_camera
        self.equip: Callable[[bool], None] = lambda has_camera: None
        """Prepares the computer for work with or without the camera."""
        self.wants_demo = False
        """Whether the user left the app to see the demo."""
        self._is_closing_walk = False
        self._has_asked_operator = False
        self._walk_key: tuple[EntryId | None, float | None] = (None, None)
        self._waiting: Question | None = None
        """The question that the top bar points to."""
        self._questions = QuestionDialogs(
            self, setup, self._change_day, self._switch_block, self._announce
        )
        self._date_prompts = (
            None if setup is None else DatePrompts(self, setup, self._open_visit, self._announce)
        )
        self._first_notice: Notice | None = None
        """The first message of the next walk."""

    # Choosing a block and a task.

    def _show_start(self) -> None:
        """Replace all screens with the Start screen. The walk, if any, must be closed."""
        assert self._start_options is not None and self._setup is not None
        assert self.sync is not None
        self.walk = self.state = self.base_page = None
        self._show_question(None)
        self._setup.leave_block()
        self._use_camera(False)
        self._close_screens()
        self.push_screen(StartScreen(self._start_options.data, self._setup.today, self.sync))

    def action_start(self) -> None:
        """End the walk, and go to the Start screen."""
        self._close_walk(then=self._show_start)

    def action_leave_page(self) -> None:
        """Close the Forecast, Route or Calipers screen. Without a camera, that can end the walk."""
        if self.has_camera:
            self.pop_screen()
        elif self.screen is self.base_page or self.opening_task in LOOKING_TASKS:
            self.action_start()
        else:
            self.back_to_walk()

    def on_chosen(self, event: Chosen) -> None:
        """Go to the task that was chosen, after ending any walk."""
        if self.walk is None:
            self._begin_task(event)
        else:
            self._close_walk(then=partial(self._begin_task, event))

    def _begin_task(self, event: Chosen) -> None:
        assert self._setup is not None
        if event.task is Task.DEMO:
            self.wants_demo = True
            self.exit()
            return
        try:
            self._setup.resume_operator()
            if event.block is None:
                submit = partial(self._create_block, event.task)
                SetupDialogs(self, self._setup, self._setup.get_state(), submit).ask_new_block()
                return
            self._setup.choose_block(event.block)
            if event.day is not None:
                self._setup.open_visit(event.day)
        except FieldcamError as error:
            if self.walk is not None:  # It is closed.
                self._show_start()
            self.call_later(self._announce, Notice(str(error), bad=True))
            return
        self._use_camera(event.task is Task.CAMERA)
        self.opening_task = event.task
        self.is_at_desk = event.task in LOOKING_TASKS
        self.review = event.review
        self.navigation_guard.reset()
        self._close_screens()
        if event.task is Task.SET_UP:
            self._push_setup()
        else:
            self._open_block()

    @work(thread=True, group="set-up")
    def _create_block(self, task: Task, change: Callable[[], str]) -> None:
        """Store the new block, and go on to the task that it was made for."""
        assert self._setup is not None
        outcome = apply_change(change, partial(self._create_block, task))
        block = self._setup.get_state().block
        if not isinstance(outcome, messages.Done) or block is None:
            self._post_walk_message(outcome)
            return
        self._has_asked_operator = True  # The form has a field for the name.
        if task is Task.SET_UP:
            self.call_later(self._show_start)
        else:
            self.post_message(Chosen(task, block.label))

    def _use_camera(self, has_camera: bool) -> None:
        if has_camera != self.has_camera:
            self.has_camera = has_camera
            self.equip(has_camera)

    def _open_block(self) -> None:
        """Start the walk of the chosen block, by way of the Setup screen if no visit is open."""
        if self._setup is None or self._setup.visit is not None:
            self._begin_walk()
            return
        self._push_setup()
        if self._setup.block is not None:
            self.action_walk()

    def action_set_up(self, subject: str = "") -> None:
        """Open the Setup screen unless a dialog is open, and ask for the named `Subject`."""
        if self._setup is not None and isinstance(self.screen, Page):
            self.back_to_walk()
            self._push_setup(Subject[subject] if subject else None)

    def _push_setup(self, ask: Subject | None = None) -> None:
        assert self._setup is not None
        hidden = frozenset[Subject]() if self.has_camera else frozenset({Subject.TAGS})
        self.push_screen(SetUpScreen(self._setup, self._post_walk_message, ask, hidden))

    @work(thread=True, group="set-up")
    def _apply_change(self, change: Callable[[], str]) -> None:
        self._post_walk_message(apply_change(change, self._apply_change))

    # Beginning and ending a walk.

    def action_walk(self) -> None:
        """Go to the walk of the current block, asking first if the date is implausible."""
        setup = self._setup
        if setup is None or self._date_prompts is None:
            self.back_to_walk()
        elif setup.block is None and self._start_options is not None:
            self.action_start()
        elif setup.block is None:
            self._announce(Notice("Choose or create a block first.", bad=True))
        elif setup.visit is None:
            self._date_prompts.ask_and_open_visit()
        elif setup.walk_key != self._walk_key:
            self._close_walk(then=self._begin_walk)
        else:
            self.back_to_walk()
            self._open_task_page()

    def _begin_walk(self) -> None:
        """Start a walk, and replace all screens with its Walk or Calipers screen."""
        self._close_screens()
        self.state = None
        self._show_question(None)
        if self.has_camera or self._start_options is None:
            self.walk = self._start(self._post_walk_message)
            self.base_page = WalkScreen(self.walk, self.play, self._refresh_viewfinder)
        else:
            self.walk = self._start_options.start_calipers(self._post_walk_message)
            self.base_page = CaliperScreen(self.walk, has_camera=False)
        self.push_screen(self.base_page)
        self._open_task_page()
        if self._setup is not None:
            self._walk_key = self._setup.walk_key
        if self.opening_task not in LOOKING_TASKS:
            self.ask_operator_once()
        if self._first_notice is not None:
            self.call_after_refresh(self._announce, self._first_notice)
            self._first_notice = None

    def ask_operator_once(self) -> None:
        setup = self._setup
        if setup is not None and setup.operator is None and not self._has_asked_operator:
            self._has_asked_operator = True
            SetupDialogs(self, setup, setup.get_state(), self._apply_change).ask_operator()

    def _open_task_page(self) -> None:
        """Open the Forecast, Route or Check screen, if the user did not come to measure."""
        if self.opening_task is Task.ADVICE:
            self.action_forecast()
        elif self.opening_task in LOOKING_TASKS:
            self.action_route()
        if self.opening_task is Task.CHECK:
            self.action_check()

    def _close_walk(self, then: Callable[[], None]) -> None:
        """Close the walk in a thread, because it may need a moment to save, and `then` go on."""

        def close() -> None:
            try:
                if self.walk is not None:
                    self.walk.close()
            finally:  # The app outlives a worker's error, and must not stay on a closed walk.
                self.call_later(go_on)

        def go_on() -> None:
            self._is_closing_walk = False
            then()

        if not self._is_closing_walk:
            self._is_closing_walk = True
            self.run_worker(close, group="walk", thread=True)

    def _close_screens(self) -> None:
        while len(self.screen_stack) > 1:
            self.pop_screen()

    # Going on to another day or block.

    def check_calendar(self) -> None:
        """Have the walk ask about a change of the date. The app may stay open for days."""
        if self.walk is not None and self._setup is not None:
            with suppress(StorageError):  # The next capture checks again.
                if self._setup.check_date() is not None or self.question_label:
                    self.walk.refresh()

    def action_answer_question(self) -> None:
        """Open the question that is waiting."""
        if self.state is not None and self.state.question is not None:
            self._ask(self.state.question)

    def _ask(self, question: Question) -> None:
        is_ready = isinstance(self.screen, Page) and not self._is_closing_walk
        if is_ready and self.walk is not None and self.state is not None:
            try:
                self._questions.ask(question, self.state, self.walk)
            except StorageError as error:
                self._announce(Notice(str(error), bad=True))

    def _change_day(self, day: date, refile: Callable[[], str] | None) -> None:
        """Go on with the visit of another day, after `refile` has moved any work."""

        def go_on() -> None:
            assert self._setup is not None
            try:
                self._first_notice = Notice(refile()) if refile else None
                self._setup.open_visit(day)
            except FieldcamError as error:
                self._first_notice = Notice(str(error), bad=True, tune=Tune.ERROR)
            self._begin_walk()

        self._close_walk(then=go_on)  # That saves the last photo, which must be moved too.

    def _open_visit(self, day: date, first_notice: Notice | None = None) -> None:
        if self._setup is None:
            return
        self._first_notice = first_notice
        try:
            self._setup.open_visit(day)
        except StorageError as error:
            self._post_walk_message(messages.StorageFailed(error))
        else:
            self._close_walk(then=self._begin_walk)

    def _switch_block(self, block: Block, tag_id: int) -> None:
        """Continue the day's walk in another block, at one of its tags."""

        def begin_at_tag() -> None:
            self._begin_walk()
            assert self.walk is not None
            self.walk.do(claim_tag, tag_id)

        if self._setup is None or self.state is None:
            return
        try:
            self._setup.choose_block(block.label)
            self._setup.open_visit(self.state.day)
        except FieldcamError as error:
            self._announce(Notice(str(error), bad=True))
        else:
            self._close_walk(then=begin_at_tag)

    def _handle_walk_message(self, event: messages.Message) -> None:
        if isinstance(event, messages.AnswerRequired):
            if event.question == self._waiting:
                self.play(Tune.QUESTION)
            self._show_question(event.question)
            self._ask(event.question)
        else:
            super()._handle_walk_message(event)

    def _show_state(self, state: WalkState) -> None:
        super()._show_state(state)
        self._show_question(state.question)

    def _show_question(self, question: Question | None) -> None:
        """Point to a new question in the top bar and with a sound, and open nothing."""
        if question == self._waiting:
            return
        # An open dialog about the block stays while the camera sweeps over more shared tags.
        tags = self._waiting, question
        if not all(isinstance(tag, ForeignTag) and tag.is_shared for tag in tags):
            self._questions.withdraw()
        self._waiting = question
        self.question_label = "" if question is None else format_question_label(question)
        for screen in list_mounted_screens(self):
            screen.show_status()
            screen.refresh_bindings()
            if question is not None and not isinstance(screen, WalkScreen):  # That has the band.
                screen.show_notice(Notice(build_waiting_band(question).sentence, bad=True))
        if question is not None:
            self.play(Tune.QUESTION, build_waiting_band(question).speech)
