"""The Aim screen, with the live preview and cues for taking the capture."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.events import ScreenResume, ScreenSuspend

from fieldcam.session.aim.automatic import Automatic
from fieldcam.tui.looks import PictureStyle
from fieldcam.tui.own_keys import movable
from fieldcam.tui.screens.at_cluster import AtCluster
from fieldcam.tui.text.aim_telling import aim_banner, automatic_line
from fieldcam.tui.text.news import News
from fieldcam.tui.text.since_words import last_sizes, last_title
from fieldcam.tui.text.telling import Tone, progress
from fieldcam.tui.widgets.banner_view import BannerView
from fieldcam.tui.widgets.buttons import CAPTURE, Key, KeyButton
from fieldcam.tui.widgets.cues_view import CuesView, RangeView
from fieldcam.tui.widgets.fitting_picture import picture_view
from fieldcam.tui.widgets.picture_view import PictureView
from fieldcam.tui.widgets.preview_view import PreviewView, same_cut
from fieldcam.tui.widgets.sketch import Still
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values.commands import Shoot, StartPreview, StopPreview, Walk
from fieldcam.values.cue import Cue
from fieldcam.values.events import Previewed
from fieldcam.values.state import CameraState, WalkState

AUTOMATIC = Key("AUTOMATIC", "automatic", Tone.ASK)
TO_WALK = Key("WALK", "walk", Tone.PLAIN)


class AimScreen(AtCluster):
    """A screen that requests previews while it is on top."""

    CSS_PATH = "aim_screen.tcss"
    TITLE = "Aim"
    about = "Aim: the live view and what to do next. At READY, take the photo."
    DATA_ACTIONS = frozenset({"shoot", "automatic", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        *movable(
            Binding("g", "automatic", "Automatic", tooltip="Automatic capture on or off"),
            Binding("k", "skip", "Skip", show=False, tooltip="Skip this cluster today"),
            Binding("u", "undo", "Undo", show=False, tooltip="Undo the last decision"),
        ),
        Binding("escape,a", "walk", "Walk", tooltip="Back to the walk"),
    ]

    def __init__(self, walk: Walk, state: WalkState | None, automatic: Automatic) -> None:
        super().__init__(walk, state)
        self._automatic = automatic
        self._cue: Cue | None = None

    def body(self) -> ComposeResult:
        """Yield the preview, cues and buttons."""
        with Horizontal(id="sight"):
            with Vertical(id="views") as views:
                views.display = self.pictures is not PictureStyle.NONE
                yield PreviewView(self.pictures, id="preview")
                yield picture_view(self.pictures)
            with Vertical(id="cue"):
                yield BannerView(id="next")
                yield RangeView(id="range")
                yield CuesView(id="cues")
                yield Words(id="automatic")
                yield Words(id="last")
        yield Words(id="heard")
        yield Words(id="progress")
        with Horizontal(id="keys"):
            yield from map(KeyButton, (CAPTURE, AUTOMATIC, TO_WALK))

    def on_screen_resume(self, event: ScreenResume) -> None:
        self.walk.do(StartPreview())

    def on_screen_suspend(self, event: ScreenSuspend) -> None:
        self.walk.do(StopPreview())

    def show(self, state: WalkState) -> None:
        """Display a new state."""
        moved_on = self.state is None or state.tag_id != self.state.tag_id
        super().show(state)
        if moved_on:
            self.query_one("#heard", Words).update("")
        if moved_on or state.camera is CameraState.LOST:
            # An old preview must not appear to be live.
            self._cue = None
            self.query_one(PreviewView).show(None)
            self.show_last()
        self.query_one("#progress", Words).update(progress(state))
        self._write(state)

    def show_last(self) -> None:
        """Show the last visit's capture below the preview."""
        last, picture = self.last, self.query_one(PictureView)
        picture.display = last is not None and self.pictures is not PictureStyle.NONE
        picture.draw(None if last is None else Still(last.shown, title=last_title(last)))
        self.query_one("#last", Words).update("" if last is None else last_sizes(last))

    def look(self, event: Previewed) -> None:
        """Show a new preview, and capture if automatic mode is on and the cues are good."""
        if self.state is None:
            return
        self._cue = event.cue
        same = () if self.last is None else same_cut(self.last.shown.reading, event)
        self.query_one(PreviewView).show(event.picture, same)
        self._write(self.state)
        if self._automatic.pull(event.cue, self.state):
            self.walk.do(Shoot())

    def hear(self, told: News) -> None:
        """Show a status message."""
        heard = self.query_one("#heard", Words)
        heard.update(told.sentence)
        heard.set_class(told.bad, "-bad")

    def action_automatic(self) -> None:
        """Turn automatic capture on or off."""
        self._automatic.switch()
        if self.state is not None:
            self._write(self.state)

    def action_walk(self) -> None:
        """Return to the Walk screen."""
        self.app.pop_screen()

    def _write(self, state: WalkState) -> None:
        cue = self._cue if self._cue is not None and self._cue.due == state.tag_id else None
        self.query_one(BannerView).show(aim_banner(state, cue, self._automatic), "")
        self.query_one(RangeView).show(None if cue is None else cue.range_mm)
        self.query_one(CuesView).show(cue)
        automatic = self.query_one("#automatic", Words)
        automatic.update(automatic_line(state, self._automatic))
        automatic.set_class(self._automatic.on, "-on")
