"""The base classes of full screens, with the top bar, footer and minimum size check."""

from collections.abc import Callable
from datetime import date
from functools import partial
from typing import ClassVar, Concatenate, cast

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.events import Resize
from textual.screen import Screen
from textual.worker import get_current_worker

from fieldcam._util.crash_log import log_internal_error
from fieldcam.errors import FieldcamError
from fieldcam.season.commands import CommandOutcome, navigation
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.subject import CommandSubject, run_if_current
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.terminal.keys import KeyCommand, list_key_commands
from fieldcam.ui.tui.dialogs.basic import PresetDialog
from fieldcam.ui.tui.widgets.basic import WIDE_COLUMNS, KeyFooter, PlainText, TopBar
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.presets import SKIP_REASONS
from fieldcam.ui.views.walk_text import format_skip_question, name_place
from fieldcam.workflows.walk.interface import Walk

MIN_SIZE = (80, 24)
"""The minimum number of columns and rows."""


class FullScreen(Screen[None]):
    """A full screen with a top bar, a body and a footer."""

    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (WIDE_COLUMNS, "-wide")]  # noqa: RUF012
    VERTICAL_BREAKPOINTS = [(0, "-short"), (30, "-tall")]  # noqa: RUF012 (Textual's own form)
    about: ClassVar[str] = ""
    """The screen's description on its help page."""
    DATA_ACTIONS: ClassVar[frozenset[str]] = frozenset()
    """Names of the actions that change data without a question of their own."""
    notice = Notice("")
    """The message in the status line."""

    def is_data_action(self, action: str) -> bool:
        """Return whether a binding's action, such as "control('bare')", changes data at once."""
        return action.partition("(")[0] in self.DATA_ACTIONS

    def list_help(self) -> list[KeyCommand]:
        """Return the commands of the help page. Its own key is in the footer."""
        commands = list_key_commands(self)
        return [command for command in commands if command.key and command.action != "help"]

    def compose(self) -> ComposeResult:
        """Yield the hidden too-small warning, the top bar, the body and the footer."""
        self._add_size_classes()
        yield PlainText(id="small")
        with Vertical(id="page"):
            yield TopBar()
            yield from self.body()
            yield KeyFooter()

    def _add_size_classes(self) -> None:
        """Apply the breakpoints now. Textual does so after a first layout, and must repeat that."""
        axes = self.HORIZONTAL_BREAKPOINTS, self.VERTICAL_BREAKPOINTS
        for breakpoints, length in zip(axes, self.app.size, strict=True):
            reached = [name for least, name in breakpoints if least <= length]
            self.add_class(reached[-1], update=False)

    @property
    def appearance(self) -> Appearance:
        """What the terminal can display."""
        return cast(BaseApp[object], self.app).appearance

    def body(self) -> ComposeResult:
        """Yield the widgets between the bar and the footer."""
        return ()

    def show_bar(self, block: str, day: date, simulated: bool, free_bytes: int) -> None:
        """Update the top bar."""
        self.query_one(TopBar).show(self.TITLE or "", block, day, simulated, free_bytes)

    def on_mount(self) -> None:
        """Show what the other screens' top bars say about a question or the sync."""
        self.show_status()

    def show_status(self) -> None:
        """Show the walk's waiting question in the top bar, or else the state of the sync."""
        app = cast(BaseApp[object], self.app)
        if (bar := self.query_one_optional(TopBar)) is not None and bar.children:
            is_waiting = bool(app.question_label) or app.is_sync_waiting
            bar.show_sync(app.question_label or app.sync_label, is_waiting)

    def show_notice(self, notice: Notice) -> None:
        """Show a status message if the screen has a line for it."""
        self.notice = notice
        if (line := self.query_one_optional("#message", PlainText)) is not None:
            line.update(notice.text)
            line.set_class(notice.bad, "-bad")

    def load_in_background[Found](
        self, load: Callable[[], Found], show: Callable[[Found], None], group: str = "store"
    ) -> None:
        """Call `load` in a worker thread, in place of its group's last, and `show` the result."""
        task = partial(self._load, load, show)
        self.run_worker(task, "load", group, "load", False, exclusive=True, thread=True)

    def _load[Found](self, load: Callable[[], Found], show: Callable[[Found], None]) -> None:
        try:
            found = load()
        except (FieldcamError, OSError) as error:
            notice = partial(self.show_notice, Notice(str(error), bad=True))
        except Exception as error:  # Otherwise the screen would wait forever.
            notice = partial(
                self.show_notice, Notice(f"This is {log_internal_error(error)}", bad=True)
            )
        else:
            notice = partial(show, found)
        if not get_current_worker().is_cancelled:
            self.call_later(notice)

    @property
    def is_current(self) -> bool:
        """Whether the screen is visible.

        Textual also counts a screen under another opaque one, and then repaints the top screen,
        with its photo, whenever the hidden one changes.
        """
        return super().is_current and (
            self.is_active or not isinstance(self.app.screen, FullScreen)
        )

    @property
    def too_small(self) -> bool:
        """Whether the window is too small, so that only a notice is shown."""
        columns, rows = self.app.size
        least_columns, least_rows = MIN_SIZE
        return columns < least_columns or rows < least_rows

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable all actions while the screen is too small to show their effect."""
        return not self.too_small

    def on_resize(self, event: Resize) -> None:
        """Show a size warning and disable the keys while the window is too small."""
        columns, rows = event.size
        least_columns, least_rows = MIN_SIZE
        self.set_class(self.too_small, "-small")
        self.refresh_bindings()
        self.query_one("#small", PlainText).update(
            f"fieldcam needs a window of {least_columns}x{least_rows}, but this one is"
            f" {columns}x{rows}."
        )


class Page(FullScreen):
    """A full screen of a walk, whose `show` is called with each new state."""

    def __init__(self, walk: Walk, state: WalkState | None = None) -> None:
        """Create the page with the latest state, if there is one."""
        super().__init__()
        self.walk = walk
        self.state = state

    def on_mount(self) -> None:
        """Display the walk state, if there already is one."""
        if self.state is not None:
            self.show(self.state)

    def show(self, state: WalkState) -> None:
        """Remember a new walk state and update the top bar; subclasses draw the rest."""
        self.state = state
        self.show_bar(state.block, state.day, state.simulated, state.free_bytes)


class RoutePage(Page):
    """The base of screens on which the operator moves along the route."""

    skip_hint: ClassVar[str] = "press F for each one instead."
    """How to record that all fruitlets fell."""
    follows_camera: ClassVar[bool] = False
    """Whether the walk moves on by itself, so that a command must name the scan that was shown."""
    _has_new_message = False
    """Whether a command's message has come since the last state, and so belongs to the next."""

    def show_notice(self, notice: Notice) -> None:
        """Show a status message."""
        super().show_notice(notice)
        self._has_new_message = not notice.bad

    def show(self, state: WalkState) -> None:
        """Remember a new walk state, and show the place on the route in the top bar."""
        has_moved = self.state is not None and self.state.tag_id != state.tag_id
        if has_moved and not self._has_new_message:
            super().show_notice(Notice(""))
        self._has_new_message = False
        self.state = state
        bar = self.query_one(TopBar)
        place = "  ".join(name_place(state.route, state.tag_id))
        place = place or (state.tree and f"Tree {state.tree}")
        bar.show(place, state.block, state.day, state.simulated, state.free_bytes)
        bar.show_progress(state)

    def action_step(self, by: int) -> None:
        """Move to the next cluster on the route if `by` is 1, or the previous if it is -1."""
        self.walk.do(navigation.step, by)

    def send[**Params](
        self,
        command: Callable[Concatenate[OpenVisit, Params], str | CommandOutcome],
        *args: Params.args,
        **kwargs: Params.kwargs,
    ) -> None:
        """Queue a command about the current cluster."""
        if self.follows_camera and self.state is not None:
            subject = CommandSubject.from_state(self.state)
            self.walk.do(run_if_current, subject, command, *args, **kwargs)
        else:
            self.walk.do(command, *args, **kwargs)

    def action_skip(self) -> None:
        """Ask for a reason, and skip the cluster that is due."""
        if self.state is None or (tag_id := self.state.due_tag) is None:
            self.show_notice(Notice(f"No cluster is due. {navigation.RETAKE_TO_SKIP}", bad=True))
            return
        asked = PresetDialog(format_skip_question(tag_id, self.skip_hint), SKIP_REASONS)
        self.app.push_screen(asked, partial(self._skip_with_reason, tag_id))

    def _skip_with_reason(self, tag_id: int, reason: str | None) -> None:
        """Skip a cluster, unless `reason` is None. It may be empty."""
        if reason is not None:
            self.walk.do(navigation.skip_cluster, tag_id, reason.strip())

    def action_undo(self) -> None:
        """Undo the last step."""
        self.send(undo_last)


def list_mounted_screens(app: BaseApp[None]) -> list[FullScreen]:
    """Return the open screens that have their widgets. During shutdown, any widget may be gone."""
    if not app.is_running:
        return []
    screens = [screen for screen in app.screen_stack if isinstance(screen, FullScreen)]
    return [screen for screen in screens if screen.is_mounted and screen.children]
