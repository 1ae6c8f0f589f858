"""Prompts before the app starts, for a missing camera or a damaged data folder."""

from enum import StrEnum
from pathlib import PurePath
from typing import ClassVar, Generic

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical

from fieldcam.errors import WHAT_RECOVERING_DOES, StorageError
from fieldcam.tui.ending import EndableApp, Result, ended_by_signals
from fieldcam.tui.themes import DARK
from fieldcam.tui.widgets.buttons import BigButton
from fieldcam.tui.widgets.steady_text import Words


class Choice(StrEnum):
    """The operator's choice when there is no camera and no data."""

    DEMO = "demo"
    SET_UP = "set_up"


class Offered(EndableApp[Result], Generic[Result]):
    """A one-key prompt that runs as its own app and returns None on quit."""

    CSS_PATH: ClassVar[list[str | PurePath]] = ["../buttons.tcss", "offer.tcss"]
    BINDINGS: ClassVar[list[BindingType]] = [Binding("q,escape,ctrl+c", "quit", "Quit")]
    buttons: ClassVar[tuple[tuple[str, str, str], ...]]
    """The label, action and color class of each button."""
    below: ClassVar[str]

    def __init__(self, trouble: str) -> None:
        """Create the prompt. `problem` explains why it is shown."""
        super().__init__()
        self._trouble = trouble
        self.register_theme(DARK)
        self.theme = DARK.name

    def compose(self) -> ComposeResult:
        with Vertical(id="offer"):
            yield Words(self._trouble)
            with Horizontal(id="choices"):
                for label, action, colour in self.buttons:
                    yield BigButton(label, action=f"app.{action}", classes=colour)
            yield Words(self.below)


class Offer(Offered[Choice]):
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
    below = "The demo walks a simulated orchard and uses a separate folder."

    def action_choose(self, choice: str) -> None:
        """Exit with a choice."""
        self.exit(Choice(choice))


class RecoverOffer(Offered[bool]):
    """The prompt to recover a data folder. Only R changes anything."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("r", "recover", "Recover")]
    buttons = (("QUIT  Q", "quit", "-good"), ("RECOVER  R", "recover", "-busy"))
    below = WHAT_RECOVERING_DOES

    def action_recover(self) -> None:
        """Exit with consent to recover."""
        self.exit(True)


class HalfThere(Offered[bool]):
    """The prompt to continue although images are missing. Only G continues."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("g", "go_on", "Continue")]
    buttons = (("QUIT  Q", "quit", "-good"), ("GO ON  G", "go_on", "-busy"))
    below = "If the images are lost, go on. The measured sizes are kept."

    def action_go_on(self) -> None:
        """Exit with consent to continue."""
        self.exit(True)


def offered(no_camera: str) -> Choice | None:
    """Offer the demo or the setup, raising SignalInterrupt on a signal."""
    return _answer(Offer(f"{no_camera}\n\nThere is no data here yet."))


def may_recover(trouble: StorageError) -> bool:
    """Ask whether to recover the data folder, raising SignalInterrupt on a signal."""
    wanted = _answer(RecoverOffer(trouble.message))
    return bool(wanted)


def may_go_on(trouble: StorageError) -> bool:
    """Ask whether to continue with missing images, raising SignalInterrupt on a signal."""
    wanted = _answer(HalfThere(str(trouble)))
    return bool(wanted)


def _answer(offer: Offered[Result]) -> Result | None:
    with ended_by_signals(offer):
        answer = offer.run()
    offer.raise_defect()
    return answer
