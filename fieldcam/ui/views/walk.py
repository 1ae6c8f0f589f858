"""The view model of a walk, which both the Walk screen and the viewfinder page display."""

from dataclasses import dataclass
from functools import cached_property

from fieldcam.season.commands.state import DisplayedCapture, WalkState
from fieldcam.season.commands.subject import CommandSubject
from fieldcam.types.aiming import Cue, DirectionMap, Guide, RangeGauge
from fieldcam.types.state import CameraState
from fieldcam.ui.views.band import KEYS, Band, ControlNames, Tone
from fieldcam.ui.views.check_text import format_tally
from fieldcam.ui.views.sketch import LiveSketch, PhotoSketch, mark_expected, mark_live, sketch_photo
from fieldcam.ui.views.walk_text import build_band, format_progress, name_place
from fieldcam.workflows.walk.messages import Previewed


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
    is_picture_lost: bool = False
    """Whether the camera is connected, but its live frames have stopped."""

    @property
    def cue(self) -> Cue | None:
        """What the live frame shows about the aim."""
        return None if self.frame is None else self.frame.cue

    @property
    def is_camera_failing(self) -> bool:
        """Whether the camera is disconnected, or its live frames have stopped."""
        return self.state.camera is CameraState.LOST or self.is_picture_lost

    @property
    def subject(self) -> CommandSubject:
        """The scan that a command would be about."""
        return CommandSubject.from_state(self.state)

    @property
    def title(self) -> tuple[str, ...]:
        """The cluster, its tree and the block."""
        return *reversed(name_place(self.state.route, self.state.tag_id)), self.state.block

    @property
    def progress(self) -> str:
        """How many clusters are left."""
        return format_progress(self.state)

    def build_band(self, names: ControlNames) -> Band:
        """Return the state and the next action."""
        return build_band(
            self.state, self.cue, self.unsaved, self.is_paused, self.is_picture_lost, names
        )

    @cached_property
    def band(self) -> Band:
        """The band in the words of the terminal."""
        return self.build_band(KEYS)

    @property
    def is_aiming(self) -> bool:
        """Whether the operator needs the live picture more than the last result."""
        if self.cue is None or self.is_paused:
            return False
        if self.cue.guide is Guide.FIND_TAG:
            # An unknown scan may get another pass, but the band asks about its pictures.
            return not (self.band.is_result and self.state.fruitlets.needs_check)
        return self.cue.guide is not Guide.NOTHING

    @property
    def awaits_views(self) -> bool:
        """Whether views of the current scan are still being taken or analyzed."""
        state = self.state
        if self.cue is not None and self.cue.guide.is_during_pass:
            return True
        if state.tag_id is None:
            return False
        return state.season.get_scan(state.tag_id, state.day).is_analyzing

    def format_tally(self, has_dots: bool = False) -> str:
        """Format how many of the current scan's fruitlets have a size."""
        return format_tally(self.state.fruitlets, has_dots, self.awaits_views)

    @property
    def can_check(self) -> bool:
        """Whether the current scan has a list to check, and awaits no view or result."""
        state = self.state
        if state.tag_id is None or not state.fruitlets.used:
            return False
        return not self.awaits_views

    @property
    def is_check_due(self) -> bool:
        """Whether the check takes the place of the live picture by itself."""
        if self.state.fruitlets.is_interrupted:
            return False  # Another loop is better than a check.
        is_result = self.band.is_result and not self.is_aiming
        return self.can_check and (is_result or self.is_paused)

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
        is_busy = self.frame.cue.guide.is_during_pass or self.state.waiting > 0
        return LiveSketch(self.frame, mark_live(self.frame), is_busy)

    @property
    def photo(self) -> PhotoSketch | None:
        """The current cluster's last photo with its rings."""
        if (shown := self.state.shown) is None:
            return None
        return sketch_photo(shown, Tone.GOOD, None, mark_expected(shown, self.state.fruitlets))
