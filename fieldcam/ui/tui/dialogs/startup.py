"""Prompts about a damaged data folder, which must be answered before the app can open it."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical

from fieldcam.errors import RECOVERY_EXPLANATION, StorageError
from fieldcam.ui.terminal.base_app import BaseApp, run_to_answer
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText, titled


class StartupPrompt(BaseApp[bool]):
    """A one-key prompt that runs as its own app and returns None on quit."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("q,escape,ctrl+c", "quit", "Quit")]
    buttons: ClassVar[tuple[tuple[str, str], ...]]
    """The label and action of each button."""
    footnote: ClassVar[str]

    def __init__(self, problem: str) -> None:
        """Create the prompt. `problem` explains why it is shown."""
        super().__init__()
        self._problem = problem

    def compose(self) -> ComposeResult:
        """Yield the problem text, one button per choice and the footnote."""
        with titled(Vertical(id="offer"), "fieldcam"):
            yield PlainText(self._problem)
            with Horizontal(classes="keys"):
                for label, action in self.buttons:
                    yield BigButton(label, action=f"app.{action}")
            yield PlainText(self.footnote)


class RecoverPrompt(StartupPrompt):
    """The prompt to recover a data folder. Only Y changes anything."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("y", "recover", "Recover")]
    buttons = (("Q  Quit", "quit"), ("Y  Recover", "recover"))
    footnote = RECOVERY_EXPLANATION

    def action_recover(self) -> None:
        """Exit with consent to recover."""
        self.exit(True)


class MissingImagesPrompt(StartupPrompt):
    """The prompt to continue although images are missing. Only Y continues."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("y", "go_on", "Go on")]
    buttons = (("Q  Quit", "quit"), ("Y  Go on", "go_on"))
    footnote = "If the photos are lost, continue. The measured sizes are kept."

    def action_go_on(self) -> None:
        """Exit with consent to continue."""
        self.exit(True)


def ask_to_recover(problem: StorageError) -> bool:
    """Ask whether to recover the data folder, raising SignalInterrupt on a signal."""
    wanted = run_to_answer(RecoverPrompt(problem.message))
    return bool(wanted)


def ask_to_ignore_missing_images(problem: StorageError) -> bool:
    """Ask whether to continue with missing images, raising SignalInterrupt on a signal."""
    wanted = run_to_answer(MissingImagesPrompt(str(problem)))
    return bool(wanted)
