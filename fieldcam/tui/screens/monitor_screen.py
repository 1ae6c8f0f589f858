"""The monitor's read-only version of the Walk screen."""

from dataclasses import replace
from typing import ClassVar

from textual.app import ComposeResult

from fieldcam.commands.state import WalkState
from fieldcam.session.messages import Previewed
from fieldcam.session.monitor import NoWalk
from fieldcam.tui.appearance import Tone
from fieldcam.tui.screens.base import FullScreen, format_place
from fieldcam.tui.text.walk import Band, build_band, format_tally
from fieldcam.tui.widgets.basic import BandPanel, TopBar
from fieldcam.tui.widgets.scan import ScanPanel


class MonitorScreen(FullScreen):
    """The band, the live preview and the fruitlet list, side by side or upright."""

    min_size: ClassVar[tuple[int, int]] = (44, 20)

    def body(self) -> ComposeResult:
        """Yield the band and the scan."""
        yield BandPanel()
        yield ScanPanel(self.appearance)

    def show(self, latest: WalkState | NoWalk, frame: Previewed | None) -> None:
        """Display a state with its live frame, if any, or the reason why there is no state."""
        self.query_one(ScanPanel).display = isinstance(latest, WalkState)
        if isinstance(latest, NoWalk):
            self.query_one(BandPanel).show(Band(Tone.ASK, "? NO WALK", latest.message))
            return
        if frame is not None:
            latest = replace(latest, fruitlets=frame.cue.advice.apply(latest.fruitlets))
        bar = self.query_one(TopBar)
        band = build_band(latest, frame.cue if frame else None)
        place = format_place(latest.route, latest.tag_id)
        bar.show(place, latest.block, latest.day, latest.simulated, latest.free_bytes)
        bar.show_progress(latest)
        self.query_one(BandPanel).show(band, format_tally(latest.fruitlets))
        self.query_one(ScanPanel).show(latest, band, frame)
