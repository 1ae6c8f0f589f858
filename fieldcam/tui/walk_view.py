"""The view model of a walk, which both the Walk screen and the viewfinder page display."""

from dataclasses import dataclass
from functools import cached_property

from fieldcam.commands.state import DisplayedCapture, WalkState
from fieldcam.dataset.best_views import VisitComparison
from fieldcam.session.messages import Previewed
from fieldcam.tui.appearance import Tone
from fieldcam.tui.text.walk import Band, build_band, has_question
from fieldcam.tui.widgets.sketch import (
    LiveSketch,
    PhotoSketch,
    mark_expected,
    mark_live,
    sketch_photo,
)
from fieldcam.types.aiming import Cue, DirectionMap, Guide, RangeGauge
from fieldcam.types.scans import ListedFruitlet


@dataclass(frozen=True, eq=False)
class WalkView:
    """What the operator should see at one moment, whatever the display."""

    state: WalkState
    frame: Previewed | None = None
    """The latest live frame, or None without a preview."""
    unsaved: str = ""
    """The error of a write that failed, or an empty string."""
    is_paused: bool = False
    last: DisplayedCapture | None = None
    """The photo of the cluster's last visit."""
    comparison: VisitComparison | None = None
    """The best views of the current scan, if they are loaded."""

    @property
    def cue(self) -> Cue | None:
        """What the live frame shows about the aim."""
        return None if self.frame is None else self.frame.cue

    @cached_property
    def band(self) -> Band:
        """The state and the next action."""
        return build_band(self.state, self.cue, self.unsaved, self.is_paused)

    @property
    def is_aiming(self) -> bool:
        """Whether the operator needs the live picture more than the last result."""
        return self.cue is not None and self.cue.guide is not Guide.NOTHING and not self.is_paused

    @property
    def needs_comparison(self) -> bool:
        """Whether the scan is ready to be checked against the last visit."""
        return self.band.is_result and not self.state.fruitlets.is_empty

    @property
    def strip(self) -> VisitComparison | None:
        """The best views, if they should take the place of the live picture."""
        return self.comparison if self.needs_comparison and not self.is_aiming else None

    @property
    def asked(self) -> ListedFruitlet | None:
        """The fruitlet that the open question is about, if it is about one."""
        fruitlets = self.state.fruitlets
        if not has_question(self.state) or fruitlets.ambiguity or fruitlets.is_empty:
            return None
        return fruitlets.lookalike or fruitlets.unsettled[0]

    @property
    def gauge(self) -> RangeGauge | None:
        """The distance to the tag, if it is known."""
        return None if self.cue is None else self.cue.seen.build_gauge()

    @property
    def directions(self) -> DirectionMap | None:
        """The views of the pass that is under way."""
        if self.cue is None or self.cue.coverage is None:
            return None
        return self.cue.coverage.build_map()

    @cached_property
    def live(self) -> LiveSketch | None:
        """The live picture with its rings."""
        if self.frame is None:
            return None
        is_busy = self.frame.cue.guide is Guide.CIRCLE or self.state.waiting > 0
        return LiveSketch(self.frame, mark_live(self.frame, self.state), is_busy)

    def choose_photo(self, number: int | None) -> DisplayedCapture | None:
        """Return today's last photo or, if that lacks the numbered fruitlet, one that shows it."""
        shown = self.state.shown
        if self.comparison is None or (shown and number in shown.numbers.values()):
            return shown
        return self.comparison.find_photo(number) or shown

    def sketch_photo(self, number: int | None = None) -> PhotoSketch | None:
        """Return the photo of `choose_photo` with its rings, and with that fruitlet selected."""
        if (shown := self.choose_photo(number)) is None:
            return None
        return sketch_photo(shown, Tone.GOOD, number, mark_expected(shown, self.state.fruitlets))
