"""The dialogs of a sync: its progress and result, and the pairing question."""

from collections.abc import Callable
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from fieldcam._util.text import format_count
from fieldcam.ui.tui.dialogs.basic import InfoDialog, YesNoDialog
from fieldcam.ui.tui.widgets.basic import PlainText, RouteProgress
from fieldcam.ui.views.notices import Notice


class SyncDialog(InfoDialog):
    """The progress of a sync, and then its result. The sync goes on if this is closed."""

    TITLE = "Sync"
    hint = "Press any key to go on working"

    def __init__(self, target: str) -> None:
        super().__init__()
        self._target = target
        self._text = PlainText(f"Syncing to {target}")
        self._bar = RouteProgress(1, show_percentage=False, show_eta=False)

    def body(self) -> ComposeResult:
        """Yield the text and the progress bar."""
        yield self._text
        yield self._bar

    def show_progress(self, done: int, total: int) -> None:
        """Show how many photos have been copied."""
        if self.is_attached:
            self._text.update(
                f"Copied {done:,} of {format_count(total, 'photo')} to {self._target}"
            )
            self._bar.update(total=total, progress=done)

    def show_result(self, notice: Notice) -> None:
        """Replace the progress with how the sync ended."""
        self._text.update(notice.text.replace("\n", "\n\n"))
        self._text.set_class(notice.bad, "-bad")
        self._bar.display = False


class PairingDialog(YesNoDialog):
    """The question whether to trust an office. Enter says no."""

    TITLE = "Trust this office?"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "answer(False)", "No")]

    def __init__(self, question: str, on_answer: Callable[[bool], None]) -> None:
        super().__init__(question)
        self._on_answer = on_answer
        self._is_trusted = False

    def action_answer(self, yes: bool) -> None:
        """Close the dialog with an answer."""
        self._is_trusted = yes
        self.dismiss(yes)

    def on_unmount(self) -> None:
        """Report the answer. The sync waits for one even if the app closes the dialog."""
        self._on_answer(self._is_trusted)
