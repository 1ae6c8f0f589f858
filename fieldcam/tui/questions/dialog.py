"""General-purpose dialogs: confirmations, notices, text input, forms and choices."""

from typing import ClassVar, Generic

from textual.app import ComposeResult
from textual.await_complete import AwaitComplete
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.events import Key
from textual.screen import ModalScreen, ScreenResultType


class Dialog(ModalScreen[ScreenResultType]):
    """A modal dialog that is dismissed only once, however quickly input arrives.

    A second dismissal would make Textual close the screen below.
    """

    CSS_PATH = "asking.tcss"

    def compose(self) -> ComposeResult:
        with Vertical(classes="box"):
            yield from self.body()

    def body(self) -> ComposeResult:
        """Yield the widgets inside the dialog's box."""
        return ()

    def dismiss(self, result: ScreenResultType | None = None) -> AwaitComplete:
        """Close the dialog with a result, ignoring any later call."""
        if self.app.screen is not self:
            return AwaitComplete()
        return super().dismiss(result)


class PromptDialog(Dialog[ScreenResultType | None], Generic[ScreenResultType]):
    """A dialog that Escape cancels with the result None."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss", "Back")]


class InfoDialog(Dialog[None]):
    """A dialog that any key or click closes."""

    def on_key(self, event: Key) -> None:
        event.stop()
        self.dismiss()

    def on_click(self) -> None:
        self.dismiss()
