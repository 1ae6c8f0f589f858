"""The monitor's read-only versions of the Walk and Aim screens."""

from pathlib import PurePath
from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from fieldcam.session.aiming import AutoCapture
from fieldcam.session.monitor import NoWalk
from fieldcam.tui.appearance import ImageStyle
from fieldcam.tui.screens.base import FullScreen, create_capture_view
from fieldcam.tui.text.aim import build_aim_banner
from fieldcam.tui.text.walk import (
    Banner,
    Tone,
    build_banner,
    format_fruitlet_count,
    format_progress,
)
from fieldcam.tui.widgets.basic import ButtonSpec, KeyButton, PlainText
from fieldcam.tui.widgets.capture_view import CaptureView, PreviewView
from fieldcam.tui.widgets.indicators import BannerView, CuesView, LightsView, RangeView
from fieldcam.tui.widgets.sizes import FruitletListView
from fieldcam.types.events import Previewed
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import WalkState

TO_AIM = ButtonSpec("AIM", "other_screen", Tone.PLAIN)
TO_WALK = ButtonSpec("WALK", "other_screen", Tone.PLAIN)
THEME = ButtonSpec("DAY/NIGHT", "switch_theme", Tone.PLAIN)


class MonitorScreen(FullScreen):
    """A monitor screen with portrait and landscape layouts."""

    CSS_PATH: ClassVar[list[str | PurePath]] = [
        "walk_screen.tcss",
        "aim_screen.tcss",
        "monitor_screens.tcss",
    ]
    HORIZONTAL_BREAKPOINTS = [(0, "-upright"), (80, "-lying")]  # noqa: RUF012 (Textual's own form)
    min_size: ClassVar[tuple[int, int]] = (44, 20)
    image_style = ImageStyle.BLOCKS
    other: ClassVar[ButtonSpec]
    """The button that leads to the other screen."""

    def __init__(self, latest: WalkState | NoWalk, preview: Previewed | None) -> None:
        super().__init__()
        self._first = latest, preview

    def on_mount(self) -> None:
        """Display the walk state and preview with which the screen was created."""
        self.show(*self._first)

    def body(self) -> ComposeResult:
        """Yield the content, the progress line and the buttons."""
        yield from self.build_content()
        yield PlainText(id="progress")
        with Horizontal(id="keys"):
            yield from map(KeyButton, (self.other, THEME))

    def build_content(self) -> ComposeResult:
        """Yield the screen's own content."""
        return ()

    def show(self, latest: WalkState | NoWalk, preview: Previewed | None) -> None:
        """Display a state or the reason for its absence. `preview` is None unless aiming."""
        if isinstance(latest, WalkState):
            self.show_bar(latest.block, latest.day, latest.simulated, latest.free_bytes)
        text = format_progress(latest) if isinstance(latest, WalkState) else ""
        self.query_one("#progress", PlainText).update(text)

    async def action_other_screen(self) -> None:
        """Switch between the monitor's Walk and Aim screens."""
        await self.run_action("app.other_screen")

    async def action_switch_theme(self) -> None:
        """Switch between the day and night themes."""
        await self.run_action("app.switch_theme")


class MonitorWalkScreen(MonitorScreen):
    """The monitor's view of the next step and the fruitlet list."""

    TITLE = "Walk"
    other = TO_AIM

    def build_content(self) -> ComposeResult:
        """Yield the verdict, image and sizes."""
        yield BannerView(id="banner")
        yield LightsView(id="lights")
        with Horizontal(id="findings"):
            yield create_capture_view(self.image_style)
            yield FruitletListView(id="sizes")

    def show(self, latest: WalkState | NoWalk, preview: Previewed | None) -> None:
        """Display the walk's current capture."""
        super().show(latest, preview)
        walk = latest if isinstance(latest, WalkState) else None
        shown = None if walk is None else walk.shown
        headline = (
            build_no_data_banner(latest) if isinstance(latest, NoWalk) else build_banner(latest)
        )
        self.query_one(BannerView).show(
            headline, "" if walk is None else format_fruitlet_count(walk)
        )
        self.query_one(LightsView).show(shown)
        self.query_one(CaptureView).show(shown)
        self.query_one(FruitletListView).show(FruitletList() if walk is None else walk.fruitlets)


class MonitorAimScreen(MonitorScreen):
    """The monitor's view of the preview and aiming cues."""

    TITLE = "Aim"
    other = TO_WALK

    def build_content(self) -> ComposeResult:
        """Yield the preview and the aiming indicators."""
        with Horizontal(id="sight"):
            yield PreviewView(self.image_style, id="preview")
            with Vertical(id="cue"):
                yield BannerView(id="next")
                yield RangeView(id="range")
                yield CuesView(id="cues")

    def show(self, latest: WalkState | NoWalk, preview: Previewed | None) -> None:
        """Display the current preview."""
        super().show(latest, preview)
        due = latest.tag_id if isinstance(latest, WalkState) else None
        # Ignore a preview of the previous cluster.
        live = preview if preview is not None and due == preview.cue.expected_tag else None
        cue = None if live is None else live.cue
        headline = (
            build_no_data_banner(latest)
            if isinstance(latest, NoWalk)
            else build_aim_banner(latest, cue, AutoCapture())
        )
        self.query_one(BannerView).show(headline, "")
        self.query_one(PreviewView).show(live)
        self.query_one(RangeView).show(cue)
        self.query_one(CuesView).show(cue)


def build_no_data_banner(latest: NoWalk) -> Banner:
    """Return the banner that replaces the verdict when there is no walk."""
    return Banner("NO DATA", "query", Tone.ASK, latest.message)
