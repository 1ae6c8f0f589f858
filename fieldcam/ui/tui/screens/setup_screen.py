"""The Setup screen, with the operator, the block and its settings."""

from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.widgets import OptionList
from textual.widgets.option_list import Option

from fieldcam.ui.tui.dialogs.setup import Change, SetupDialogs, apply_change
from fieldcam.ui.tui.dialogs.trees import TreeTable
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.text.setup import UNKNOWN, Line, Subject, build_lines
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, titled
from fieldcam.ui.views.band import Band, Tone
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.setup import SetupState, WalkSetup

HINT = "Select a line to change it. Only the block is required."


class SetUpScreen(FullScreen):
    """A list of settings, each of which is edited in its own dialog."""

    TITLE = "Setup"
    about = f"Setup: {HINT[0].lower()}{HINT[1:]}"
    DATA_ACTIONS = frozenset({"undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "app.walk", "To the walk", tooltip="To the walk"),
        Binding("enter", "change", "Change", priority=True, tooltip="Change the selected line"),
        Binding("u", "undo", "Undo", tooltip="Undo the last change here"),
    ]

    def __init__(
        self,
        setup: WalkSetup,
        listener: Listener,
        ask: Subject | None = None,
        hidden: frozenset[Subject] = frozenset(),
    ) -> None:
        """Create the screen, which starts with the dialog for `ask` if that is given.

        `listener` receives each change's outcome in a worker thread. `hidden` lines are left out.
        """
        super().__init__()
        self._setup = setup
        self._listener = listener
        self._ask = ask
        self._hidden = hidden
        self.state: SetupState | None = None

    def body(self) -> ComposeResult:
        """Yield the band and the settings."""
        yield BandPanel()
        yield titled(OptionList(id="subjects"), "Settings")
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Start loading the setup state in the background."""
        self.query_one(BandPanel).show(Band(Tone.PLAIN, "○ SETUP", HINT))
        self._reload()

    def on_screen_resume(self) -> None:
        """Focus the list of settings when the screen becomes active."""
        self.query_one(OptionList).focus()

    def _show(self, state: SetupState) -> None:
        """Display a setup state in the top bar and the list, keeping the highlighted line."""
        self.state = state
        block = "" if state.block is None else state.block.name
        self.show_bar(block, state.day, state.simulated, state.free_bytes)
        options = self.query_one(OptionList)
        index = options.highlighted
        options.clear_options()
        options.add_options(
            Option(_format_line(line), id=line.subject.name, disabled=not line.enabled)
            for line in build_lines(state)
            if line.subject not in self._hidden
        )
        options.highlighted = index or 0
        if isinstance(self.app.screen, TreeTable):
            self.app.screen.show(state)
        if self._ask is not None:
            options.highlighted = options.get_option_index(self._ask.name)
            self._ask = None
            options.action_select()

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Open the dialog that edits the selected setting."""
        if self.state is not None and event.option_id is not None:
            subject = Subject[event.option_id]
            SetupDialogs(self.app, self._setup, self.state, self._apply_change).ask(subject)

    def action_change(self) -> None:
        """Edit the selected line."""
        self.query_one(OptionList).action_select()

    def action_undo(self) -> None:
        """Undo the last setup change."""
        self._apply_change(self._setup.undo)

    @work(thread=True, group="set-up")
    def _apply_change(self, change: Change) -> None:
        """Apply a change in a worker thread, because another process may hold the database lock."""
        self._listener(apply_change(change, self._apply_change))
        self._read_state()

    @work(thread=True, group="set-up")
    def _reload(self) -> None:
        self._read_state()

    def _read_state(self) -> None:
        self.call_later(self._show, self._setup.get_state())


def _format_line(line: Line) -> Content:
    label = Content(line.subject).pad_right(max(map(len, Subject)) + 3 - len(line.subject))
    return label + Content.styled(line.text, "italic" if line.text == UNKNOWN else "bold")
