"""The Aim screen, with the live preview and cues for taking the capture."""

from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.events import Click, Key, ScreenResume, ScreenSuspend

from fieldcam.session.aiming import AutoCapture
from fieldcam.tui.appearance import ImageStyle
from fieldcam.tui.keys import make_configurable
from fieldcam.tui.screens.base import CapturePage, create_capture_view
from fieldcam.tui.text.aim import PAUSED, build_aim_banner, format_automatic
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import Tone, format_last_sizes, format_last_title, format_progress
from fieldcam.tui.widgets.basic import CAPTURE, ButtonSpec, KeyButton, PlainText
from fieldcam.tui.widgets.capture_view import CaptureView, PreviewView, project_last_crop
from fieldcam.tui.widgets.indicators import BannerView, CuesView, RangeView
from fieldcam.tui.widgets.sketch import CaptureSketch
from fieldcam.types.commands import Shoot, StartPreview, StopPreview, Walk
from fieldcam.types.events import Previewed, PreviewStopped
from fieldcam.types.state import CameraState, Cue, WalkState

AUTOMATIC = ButtonSpec("AUTOMATIC", "automatic", Tone.ASK)
TO_WALK = ButtonSpec("WALK", "walk", Tone.PLAIN)


class AimScreen(CapturePage):
    """A screen that requests previews while it is on top."""

    CSS_PATH = "aim_screen.tcss"
    TITLE = "Aim"
    about = "The Aim screen shows the live view. Take the photo when it says READY."
    DATA_ACTIONS = frozenset({"shoot", "automatic", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        *make_configurable(
            Binding("g", "automatic", "Automatic", tooltip="Toggle automatic capture"),
            Binding("k", "skip", "Skip", show=False, tooltip="Skip this cluster today"),
            Binding("u", "undo", "Undo", show=False, tooltip="Undo the last decision"),
        ),
        Binding("escape,a", "walk", "Walk", tooltip="Back to the walk"),
    ]

    def __init__(self, walk: Walk, state: WalkState | None, automatic: AutoCapture) -> None:
        super().__init__(walk, state)
        self._automatic = automatic
        self._cue: Cue | None = None
        self._is_paused = False

    def body(self) -> ComposeResult:
        """Yield the preview, the aiming indicators and the buttons."""
        with Horizontal(id="sight"):
            with Vertical(id="views") as views:
                views.display = self.image_style is not ImageStyle.NONE
                yield PreviewView(self.image_style, id="preview")
                yield create_capture_view(self.image_style)
            with Vertical(id="cue"):
                yield BannerView(id="next")
                yield RangeView(id="range")
                yield CuesView(id="cues")
                yield PlainText(id="automatic")
                yield PlainText(id="last")
        yield PlainText(id="heard")
        yield PlainText(id="progress")
        with Horizontal(id="keys"):
            yield from map(KeyButton, (CAPTURE, AUTOMATIC, TO_WALK))

    def on_screen_resume(self, event: ScreenResume) -> None:
        """Start camera previews when the screen becomes active."""
        self._is_paused = False
        self.walk.submit(StartPreview())

    @on(Key)
    @on(Click)
    def _resume(self) -> None:
        """Resume previews that stopped because the camera was idle."""
        if self._is_paused:
            self.on_screen_resume(ScreenResume())

    def on_screen_suspend(self, event: ScreenSuspend) -> None:
        """Stop camera previews when the screen is left or covered."""
        self.walk.submit(StopPreview())

    def show(self, state: WalkState) -> None:
        """Display a new walk state, clearing the aiming feedback if it no longer applies.

        That is the case after a move to another cluster or the loss of the camera.
        """
        moved_on = self.state is None or state.tag_id != self.state.tag_id
        super().show(state)
        if moved_on:
            self.query_one("#heard", PlainText).update("")
        if moved_on or state.camera is CameraState.LOST:
            # An old preview must not appear to be live.
            self._cue = None
            self.query_one(PreviewView).show(None)
            self.show_last()
        self.query_one("#progress", PlainText).update(format_progress(state))
        self._update_cues(state)

    def show_last(self) -> None:
        """Show the last visit's capture below the preview."""
        last, view = self.last, self.query_one(CaptureView)
        view.display = last is not None and self.image_style is not ImageStyle.NONE
        view.draw(
            None
            if last is None
            else CaptureSketch(last, title=format_last_title(last), shows_tag=True)
        )
        sizes = last and self.state and format_last_sizes(last, self.state.fruitlets)
        self.query_one("#last", PlainText).update(sizes or "")

    def show_preview(self, event: Previewed | PreviewStopped) -> None:
        """Show a new preview, and capture if automatic mode is on and the aim is good."""
        if self.state is None:
            return
        if isinstance(event, PreviewStopped):
            self._cue, self._is_paused = None, True
            self.query_one(PreviewView).show(None)
            self._update_cues(self.state)
            return
        self._cue = event.cue
        same = () if self.last is None else project_last_crop(self.last.result, event)
        self.query_one(PreviewView).show(event, same)
        self._update_cues(self.state)
        if self._automatic.should_fire(event.cue, self.state):
            self.walk.submit(Shoot())

    def show_notice(self, notice: Notice) -> None:
        """Show a status message."""
        line = self.query_one("#heard", PlainText)
        line.update(notice.text)
        line.set_class(notice.bad, "-bad")

    def action_automatic(self) -> None:
        """Turn automatic capture on or off."""
        self._automatic.toggle()
        if self.state is not None:
            self._update_cues(self.state)

    def action_walk(self) -> None:
        """Return to the Walk screen."""
        self.app.pop_screen()

    def _update_cues(self, state: WalkState) -> None:
        """Update the banner and the range, tag and steadiness indicators from the last preview."""
        cue = (
            self._cue if self._cue is not None and self._cue.expected_tag == state.tag_id else None
        )
        is_idle = self._is_paused and state.camera is CameraState.READY
        banner = PAUSED if is_idle else build_aim_banner(state, cue, self._automatic)
        self.query_one(BannerView).show(banner, "")
        self.query_one(RangeView).show(cue)
        self.query_one(CuesView).show(cue)
        automatic = self.query_one("#automatic", PlainText)
        automatic.update(format_automatic(state, self._automatic))
        automatic.set_class(self._automatic.on, "-on")
