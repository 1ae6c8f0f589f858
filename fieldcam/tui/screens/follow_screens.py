"""The monitor's read-only versions of the Walk and Aim screens."""

from pathlib import PurePath
from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from fieldcam.session.aim.automatic import Automatic
from fieldcam.session.following import NothingToFollow
from fieldcam.tui.looks import PictureStyle
from fieldcam.tui.screens.page import FullScreen
from fieldcam.tui.text.aim_telling import aim_banner
from fieldcam.tui.text.telling import Banner, Tone, banner, counted, progress, sizes_heading
from fieldcam.tui.widgets.banner_view import BannerView
from fieldcam.tui.widgets.buttons import Key, KeyButton
from fieldcam.tui.widgets.cues_view import CuesView, RangeView
from fieldcam.tui.widgets.fitting_picture import picture_view
from fieldcam.tui.widgets.lights_view import LightsView
from fieldcam.tui.widgets.picture_view import PictureView
from fieldcam.tui.widgets.preview_view import PreviewView
from fieldcam.tui.widgets.sizes_view import SizesView
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values.events import Previewed
from fieldcam.values.state import WalkState

TO_AIM = Key("AIM", "other_screen", Tone.PLAIN)
TO_WALK = Key("WALK", "other_screen", Tone.PLAIN)
THEME = Key("DAY/NIGHT", "switch_theme", Tone.PLAIN)


class FollowScreen(FullScreen):
    """A monitor screen with portrait and landscape layouts."""

    CSS_PATH: ClassVar[list[str | PurePath]] = [
        "walk_screen.tcss",
        "aim_screen.tcss",
        "follow_screens.tcss",
    ]
    HORIZONTAL_BREAKPOINTS = [(0, "-upright"), (80, "-lying")]  # noqa: RUF012 (Textual's own form)
    least: ClassVar[tuple[int, int]] = (44, 20)
    pictures = PictureStyle.BLOCKS
    other: ClassVar[Key]
    """The button that leads to the other screen."""

    def __init__(self, sight: WalkState | NothingToFollow, preview: Previewed | None) -> None:
        super().__init__()
        self._first = sight, preview

    def on_mount(self) -> None:
        self.show(*self._first)

    def body(self) -> ComposeResult:
        """Yield the content, the progress line and the buttons."""
        yield from self.findings()
        yield Words(id="progress")
        with Horizontal(id="keys"):
            yield from map(KeyButton, (self.other, THEME))

    def findings(self) -> ComposeResult:
        """Yield the screen's own content."""
        return ()

    def show(self, sight: WalkState | NothingToFollow, preview: Previewed | None) -> None:
        """Display a state or the reason for its absence. `preview` is None unless aiming."""
        if isinstance(sight, WalkState):
            self.show_bar(sight.block, sight.day, sight.simulated, sight.free_bytes)
        words = progress(sight) if isinstance(sight, WalkState) else ""
        self.query_one("#progress", Words).update(words)

    async def action_other_screen(self) -> None:
        """Forward the button's action to the app."""
        await self.run_action("app.other_screen")

    async def action_switch_theme(self) -> None:
        """Forward the button's action to the app."""
        await self.run_action("app.switch_theme")


class FollowWalk(FollowScreen):
    """The monitor's view of the verdict and sizes."""

    TITLE = "Walk"
    other = TO_AIM

    def findings(self) -> ComposeResult:
        """Yield the verdict, image and sizes."""
        yield BannerView(id="banner")
        yield LightsView(id="lights")
        with Horizontal(id="findings"):
            yield picture_view(self.pictures)
            yield SizesView(id="sizes")

    def show(self, sight: WalkState | NothingToFollow, preview: Previewed | None) -> None:
        """Display the walk's current capture."""
        super().show(sight, preview)
        walk = sight if isinstance(sight, WalkState) else None
        shown = None if walk is None else walk.shown
        said = unseen(sight) if isinstance(sight, NothingToFollow) else banner(sight)
        self.query_one(BannerView).show(said, "" if walk is None else counted(walk))
        self.query_one(LightsView).show(shown)
        self.query_one(PictureView).show(shown)
        heading = "" if walk is None else sizes_heading(walk)
        reading = None if shown is None else shown.record.result
        self.query_one(SizesView).show(heading, reading)


class FollowAim(FollowScreen):
    """The monitor's view of the preview and aiming cues."""

    TITLE = "Aim"
    other = TO_WALK

    def findings(self) -> ComposeResult:
        """Yield the preview and cues."""
        with Horizontal(id="sight"):
            yield PreviewView(self.pictures, id="preview")
            with Vertical(id="cue"):
                yield BannerView(id="next")
                yield RangeView(id="range")
                yield CuesView(id="cues")

    def show(self, sight: WalkState | NothingToFollow, preview: Previewed | None) -> None:
        """Display the current preview."""
        super().show(sight, preview)
        due = sight.tag_id if isinstance(sight, WalkState) else None
        # Ignore a preview of the previous cluster.
        live = preview if preview is not None and due == preview.cue.due else None
        cue = None if live is None else live.cue
        said = (
            unseen(sight)
            if isinstance(sight, NothingToFollow)
            else aim_banner(sight, cue, Automatic())
        )
        self.query_one(BannerView).show(said, "")
        self.query_one(PreviewView).show(None if live is None else live.picture)
        self.query_one(RangeView).show(None if cue is None else cue.range_mm)
        self.query_one(CuesView).show(cue)


def unseen(sight: NothingToFollow) -> Banner:
    """Return the banner that replaces the verdict when there is no walk."""
    return Banner("NO DATA", "query", Tone.ASK, sight.sentence)
