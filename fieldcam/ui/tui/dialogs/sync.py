"""The dialogs of a sync. Each opens only when the user asks for it."""

from collections.abc import Callable, Sequence
from typing import ClassVar, NamedTuple

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import OptionList

from fieldcam.ui.tui.dialogs.basic import PromptDialog, YesNoDialog
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText
from fieldcam.ui.views.notices import Notice


class Choice(NamedTuple):
    """A line of the sync's dialog, and what it does."""

    label: str
    action: Callable[[], object]


class SyncDialog(PromptDialog[Choice]):
    """The progress or the result of the last sync, and the choices for the next.

    It opens before the drives have been listed, so that it gets the keys that follow S.
    """

    TITLE = "Sync"

    def __init__(self) -> None:
        super().__init__()
        self._report = PlainText(id="sync-report")
        self._question = PlainText()
        self._options = OptionList()
        self._choices: Sequence[Choice] = ()

    def body(self) -> ComposeResult:
        """Yield the report, the question and the choices."""
        yield from (self._report, self._question, self._options)
        with Horizontal(classes="keys"):
            yield BigButton("Esc  Back", action="screen.dismiss")

    def show_report(self, report: Notice) -> None:
        """Show the progress or the result of a sync, or nothing if the text is empty."""
        self._report.update(report.text)
        self._report.set_class(report.bad, "-bad")
        self._report.display = bool(report.text)

    def show_choices(self, question: str, choices: Sequence[Choice] = ()) -> None:
        """Replace the question and its choices, and select the first."""
        self._question.update(question)
        self._choices = choices
        self._options.set_options(choice.label for choice in choices)
        self._options.highlighted = 0 if choices else None

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Close the dialog with the selected choice."""
        if event.option in self._options.options:  # The list may have been replaced meanwhile.
            self.dismiss(self._choices[event.option_index])


class PairingDialog(YesNoDialog):
    """The question whether to trust an office. Enter says no."""

    TITLE = "Trust this office?"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "answer(False)", "No")]
