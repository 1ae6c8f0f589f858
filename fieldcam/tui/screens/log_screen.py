"""The Log screen, with the events of this walk, newest last."""

from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll
from textual.content import Content

from fieldcam.session.interface import Walk
from fieldcam.session.state import WalkState
from fieldcam.tui.screens.base import Page
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.widgets.basic import PlainText, titled


class LogScreen(Page):
    """The app's log, which persists when the screen closes."""

    TITLE = "Log"
    about = "The Log screen lists the events of this walk, with the newest last."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,l", "app.pop_screen", "Back", tooltip="Back")
    ]

    def __init__(self, walk: Walk, state: WalkState | None, lines: Sequence[str]) -> None:
        super().__init__(walk, state)
        self._lines = lines

    def body(self) -> ComposeResult:
        """Yield the log and the status line."""
        with titled(VerticalScroll(id="lines"), "Events"):
            yield PlainText(id="text")
        yield PlainText(id="analysis")

    def show_notice(self, notice: Notice) -> None:
        """Redraw the log, which already contains the message."""
        self._show_lines()

    def show(self, state: WalkState) -> None:
        """Display the log and the status of the camera and worker."""
        super().show(state)
        self._show_lines()
        status = state.analysis
        summary = f"camera {state.camera}, analysis {status.state}, restarts {status.restarts}"
        self.query_one("#analysis", PlainText).update(f"{summary}   {status.last_error}".rstrip())

    def _show_lines(self) -> None:
        text = Content("\n".join(self._lines))
        text = text.highlight_regex(r"(?m)^[\d:]{8}", style="$secondary")
        text = text.highlight_regex(r"✗.*", style="$error")
        self.query_one("#text", PlainText).update(text)
        self.query_one("#lines").scroll_end(animate=False)
