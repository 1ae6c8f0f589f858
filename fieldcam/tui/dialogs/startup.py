"""Prompts before the app starts, for the first start or a damaged data folder."""

from enum import StrEnum
from pathlib import PurePath
from typing import ClassVar, Generic

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical

from fieldcam.errors import RECOVERY_EXPLANATION, StorageError
from fieldcam.tui.appearance import DARK
from fieldcam.tui.base_app import BaseApp, Result, run_to_answer
from fieldcam.tui.widgets.basic import BigButton, PlainText


class StartChoice(StrEnum):
    """The user's choice at the first start."""

    CALIPERS = "calipers"
    CAMERA = "camera"
    DEMO = "demo"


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


class CameraPrompt(StartupPrompt[StartChoice]):
    """The question at the first start."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("n,N", "choose('calipers')", "Calipers"),
        Binding("y,Y", "choose('camera')", "Camera"),
        Binding("d,D", "choose('demo')", "Demo"),
    ]
    buttons = (
        ("NO  N", "choose('calipers')", "-good"),
        ("YES  Y", "choose('camera')", "-busy"),
        ("DEMO  D", "choose('demo')", ""),
        ("QUIT  Q", "quit", ""),
    )
    footnote = (
        "Choose NO if you measure with calipers. The demo photographs a simulated orchard and keeps"
        " its data separate."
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


def ask_for_camera() -> StartChoice | None:
    """Ask whether the user has a camera, raising SignalInterrupt on a signal."""
    return run_to_answer(CameraPrompt("Welcome to fieldcam. Do you have a stereo camera?"))


def confirm_recovery(problem: StorageError) -> bool:
    """Ask whether to recover the data folder, raising SignalInterrupt on a signal."""
    wanted = run_to_answer(RecoverPrompt(problem.message))
    return bool(wanted)


def confirm_missing_images(problem: StorageError) -> bool:
    """Ask whether to continue with missing images, raising SignalInterrupt on a signal."""
    wanted = run_to_answer(MissingImagesPrompt(str(problem)))
    return bool(wanted)
