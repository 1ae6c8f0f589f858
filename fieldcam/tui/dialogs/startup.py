"""Prompts before the app starts, for a missing camera or a damaged data folder."""

from enum import StrEnum
from pathlib import PurePath
from typing import ClassVar, Generic

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical

from fieldcam.errors import RECOVERY_EXPLANATION, StorageError
from fieldcam.tui.appearance import DARK
from fieldcam.tui.base_app import BaseApp, Result, exit_on_signals
from fieldcam.tui.widgets.basic import BigButton, PlainText


class StartChoice(StrEnum):
    """The operator's choice when there is no camera and no data."""

    DEMO = "demo"
    SET_UP = "set_up"


class StartupPrompt(BaseApp[Result], Generic[Result]):
    """A one-key prompt that runs as its own app and returns None on quit."""

    CSS_PATH: ClassVar[list[str | PurePath]] = ["../buttons.tcss", "startup.tcss"]
    BINDINGS: ClassVar[list[BindingType]] = [Binding("q,escape,ctrl+c", "quit", "Quit")]
    buttons: ClassVar[tuple[tuple[str, str, str], ...]]
    """The label, action and color class of each button."""
    footnote: ClassVar[str]

    def __init__(self, problem: str) -> None:
        """Create the prompt. `problem` explains why it is shown."""
        super().__init__()
        self._problem = problem
        self.register_theme(DARK)
        self.theme = DARK.name

    def compose(self) -> ComposeResult:
        """Yield the problem text, one button per choice and the footnote."""
        with Vertical(id="offer"):
            yield PlainText(self._problem)
            with Horizontal(id="choices"):
                for label, action, color in self.buttons:
                    yield BigButton(label, action=f"app.{action}", classes=color)
            yield PlainText(self.footnote)


class DemoPrompt(StartupPrompt[StartChoice]):
    """The prompt for when there is neither a camera nor data."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter,d", "choose('demo')", "Demo"),
        Binding("e", "choose('set_up')", "Set up"),
    ]
    buttons = (
        ("DEMO  Enter", "choose('demo')", "-good"),
        ("SET UP  E", "choose('set_up')", "-busy"),
        ("QUIT  Q", "quit", ""),
    )
    footnote = (
        "The demo walks a simulated orchard and uses a separate folder. To work with calipers"
        " and no camera, choose SET UP."
    )

    def action_choose(self, choice: str) -> None:
        """Exit with a choice."""
        self.exit(StartChoice(choice))


class RecoverPrompt(StartupPrompt[bool]):
    """The prompt to recover a data folder. Only R changes anything."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("r", "recover", "Recover")]
    buttons = (("QUIT  Q", "quit", "-good"), ("RECOVER  R", "recover", "-busy"))
    footnote = RECOVERY_EXPLANATION

    def action_recover(self) -> None:
        """Exit with consent to recover."""
        self.exit(True)


class MissingImagesPrompt(StartupPrompt[bool]):
    """The prompt to continue although images are missing. Only G continues."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("g", "go_on", "Continue")]
    buttons = (("QUIT  Q", "quit", "-good"), ("GO ON  G", "go_on", "-busy"))
    footnote = "If the images are lost, continue. The measured sizes are kept."

    def action_go_on(self) -> None:
        """Exit with consent to continue."""
        self.exit(True)


def offer_demo(no_camera: str) -> StartChoice | None:
    """Ask whether to run the demo or the setup, showing the camera error `no_camera`.

    Raises:
        SignalInterrupt: If a signal ends the prompt.
    """
    return _run_prompt(DemoPrompt(f"{no_camera}\n\nThere is no data here yet."))


def confirm_recovery(problem: StorageError) -> bool:
    """Ask whether to recover the data folder, raising SignalInterrupt on a signal."""
    wanted = _run_prompt(RecoverPrompt(problem.message))
    return bool(wanted)


def confirm_missing_images(problem: StorageError) -> bool:
    """Ask whether to continue with missing images, raising SignalInterrupt on a signal."""
    wanted = _run_prompt(MissingImagesPrompt(str(problem)))
    return bool(wanted)


def _run_prompt(prompt: StartupPrompt[Result]) -> Result | None:
    """Run a prompt as its own app and return the answer, or None if there is none.

    Raise SignalInterrupt on a signal and RuntimeError if the prompt crashed.
    """
    with exit_on_signals(prompt):
        answer = prompt.run()
    prompt.raise_if_crashed()
    return answer
