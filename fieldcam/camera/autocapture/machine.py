"""The one owner of the capture state: what the camera does next, and under which tag.

`CaptureMachine` has no clock, thread, camera or store. It receives what has happened, and answers
with orders. A live walk and the import of a video both drive it. Its rules are:

- Each `TakePhoto` gets exactly one outcome, and no other photo is ordered until then.
- Previews stream at the last `Pace`, also while a photo is being saved. A view therefore counts
  where it was ordered, and its pass is reported as ended only after its outcome.
- A pass keeps its tag. Only its end lets the machine follow another.

Between passes, each preview is decided in this order (`_steer`):

1. A steady aim at another cluster of the route makes that the current one.
2. If the current cluster needs a pass, a steady aim within the working range starts one.
3. Otherwise, if its list asks for a view from another direction, it gets one extra view.

The state is grouped by lifetime. `_Flight` lasts for one photo, `_Sight` until the live preview
is lost, `_Stay` until another cluster is current, and `_Attempts` for the whole walk.
"""

import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto

import numpy as np
import numpy.typing as npt

from fieldcam.camera.autocapture.orbit import (
    MOVED_PAN,
    Aim,
    ExtraView,
    Orbit,
    PendingView,
    ViewSelector,
)
from fieldcam.types import ScanState, TagPose, WalkRoute
from fieldcam.types.aiming import SUSPENDED_PREVIEWS, Cue, Guide, PreviewResult, ScanAdvice
from fieldcam.types.fruitlet_lists import FruitletList, NextStep
from fieldcam.types.state import CameraState

SWITCH_S = 1.0
"""How long to aim at a cluster that needs no pass, in order to go there."""
MAX_PASSES, MAX_FAILURES = 2, 2
"""The complete passes of one stay, and the failed photos in a row, before the operator must ask."""
SLOW_SAVE_S = 1.0
"""If a photo is not saved after this long, the operator is asked to wait."""


class PhotoRole(Enum):
    """How a photo relates to the passes of its scan. Corrections apply to a whole pass."""

    STARTS_PASS = auto()
    JOINS_PASS = auto()
    """It is a later view of the last pass, or an extra view after it."""
    SINGLE = auto()
    """It was taken without a live view, or after the operator came back to an unknown scan."""


class Pace(Enum):
    """The order to stream previews at some rate from now on."""

    OFF = auto()
    SLOW = auto()
    """The operator awaits a list, which needs the cores more than the live picture does."""
    FULL = auto()


@dataclass(frozen=True, slots=True)
class TakePhoto:
    """Take and save a photo of a cluster, which is the current one."""

    tag_id: int | None
    at_s: float | None = None
    """The time of the preview that was chosen, or None if the operator pressed the shutter."""

    @property
    def is_followed(self) -> bool:
        """Whether the live preview has followed the cluster since it last read the tag."""
        return self.at_s is not None


@dataclass(frozen=True, slots=True)
class MoveTo:
    """Make a cluster the current one. It may not be on the route yet."""

    tag_id: int


@dataclass(frozen=True, slots=True)
class AskAboutTag:
    """Ask the operator which block a tag belongs to."""

    tag_id: int


@dataclass(frozen=True, slots=True)
class PassStarted:
    """The first view of a pass was saved, and the operator should circle the cluster."""

    tag_id: int


@dataclass(frozen=True, slots=True)
class PassEnded:
    """A pass has all the views that it will get."""

    tag_id: int
    views: int
    is_complete: bool


Order = Pace | TakePhoto | MoveTo | AskAboutTag | PassStarted | PassEnded


class _Mode(Enum):
    """What the live preview does."""

    OFF = auto()
    MANUAL = auto()
    """It guides the operator, who presses the shutter."""
    AUTOMATIC = auto()


@dataclass(slots=True)
class _Walk:
    """The walk's state, as `on_walk_changed` last reported it."""

    route: WalkRoute
    analyzing: frozenset[int] = frozenset()
    """The tags whose new views await their results. The machine adds its own until then."""
    is_complete: bool = False
    """Whether the current scan has an outcome, and needs and awaits no view."""


@dataclass(slots=True)
class _Flight:
    """A photo that was ordered and has no outcome yet."""

    photo: TakePhoto
    view: PendingView | None
    """Where it was ordered, if the camera was following its cluster."""
    saving_since_s: float = math.inf
    """The time of the first preview after the order, or infinity until then."""


@dataclass(slots=True)
class _Sight:
    """Where the camera points and how it has moved, as far as the live preview shows."""

    aim: Aim = field(default_factory=Aim)
    has_tag_poses: bool = False
    """Whether previews arrive with a calibration, so that tags have poses."""
    orbit: Orbit | None = None
    """The path around the current cluster, while the camera is there."""
    selector: ViewSelector | None = None
    """The pass that is under way."""
    extra_view: ExtraView | None = None
    """The guidance to the scan's extra view, which is a single view after a pass."""

    def is_at(self, tag_id: int | None) -> bool:
        """Return whether the camera is following a cluster."""
        return self.orbit is not None and self.orbit.tag_id == tag_id


@dataclass(slots=True)
class _Stay:
    """The current cluster, and what has happened since it became the current one."""

    tag_id: int | None = None
    """Its tag, or None if there is none, as before a new tag is read."""
    listed: FruitletList = field(default_factory=FruitletList)
    has_tried: bool = False
    """Whether it has had a complete pass or a deliberate photo since the camera came to it."""
    has_returned: bool = False
    """Whether the camera has left it after such a try, and has come back."""
    has_just_finished: bool = False
    """Whether its scan has become complete."""
    failures: int = 0
    """The number of photos in a row that failed."""


@dataclass(slots=True)
class _Attempts:
    """What limits the automatic photos of one cluster."""

    passes: int = 0
    """The number of complete passes, which is at most `MAX_PASSES` without a press."""
    extra_views: int = 0
    """The number of views since the last pass."""
    is_closed: bool = False
    """Whether the operator has confirmed its list, or called it bare."""


@dataclass(slots=True)
class _SpecialTags:
    """The clusters that are treated specially for a while. Each is None if there is none."""

    left: int | None = None
    """The camera pointed at it when a key led away, so a key can lead back to the tree."""
    dismissed: int | None = None
    """The operator left it with a key. It is ignored until the camera points elsewhere."""
    retaking: int | None = None
    """The operator discarded its pass. It needs another, whatever its list says."""
    asked: int | None = None
    """It may be another block's. The operator is not asked again until they come to a cluster."""


class CaptureMachine:
    """The state machine of the camera and the hands-free walk, for one thread at a time."""

    def __init__(self, route: WalkRoute) -> None:
        self.is_at_cluster = False
        """Whether the current cluster is the last one that the camera has pointed at."""
        self.foreign_tags = frozenset[int]()
        """The tags that may be another block's, to which the camera does not lead."""
        self._walk = _Walk(route)
        self._stay = _Stay()
        self._attempts = defaultdict[int | None, _Attempts](_Attempts)
        self._special = _SpecialTags()

        self._camera = CameraState.OPENING
        self._press_pan: npt.NDArray[np.float64] | None = None
        """The pan since a press of the shutter whose photo is not ordered yet, or else None."""
        self._flight: _Flight | None = None

        self._mode = _Mode.OFF
        self._is_held = False
        self._sight = _Sight()
        self._missed_previews = 0
        """The number of previews in a row that had no frame."""

        self._orders: list[Order] = []
        """The orders that `pop_orders` has not yielded yet."""
        self._pace = Pace.OFF
        """The last one that was ordered."""

    # What the machine knows.

    @property
    def in_flight(self) -> TakePhoto | None:
        """The photo that was ordered and has no outcome yet."""
        return None if self._flight is None else self._flight.photo

    @property
    def _is_pressed(self) -> bool:
        return self._press_pan is not None

    @property
    def camera(self) -> CameraState:
        """The camera's state, which is EXPOSING from a press or an order until the outcome."""
        return CameraState.EXPOSING if self.in_flight or self._is_pressed else self._camera

    @property
    def passing(self) -> int | None:
        """The tag of the pass that is under way, or None."""
        return None if self._sight.selector is None else self._sight.selector.orbit.tag_id

    @property
    def is_pass_incomplete(self) -> bool:
        """Whether a pass is under way that would be interrupted if it ended now."""
        return self._sight.selector is not None and not self._sight.selector.is_complete

    @property
    def subject(self) -> int | None:
        """The tag of the cluster that the camera points at, or None if that is not known.

        The cluster that the camera is circling counts even if its tag is hidden, during a pass or
        until the camera pans away. Otherwise it is the tag at the center of the preview.
        """
        sight = self._sight
        if sight.orbit is not None and not sight.orbit.is_suspended:
            is_circling = sight.selector is not None or not sight.orbit.has_panned
            if is_circling:
                return sight.orbit.tag_id
        aimed = sight.aim.seen.aimed
        return aimed.id if aimed is not None and sight.has_tag_poses else None

    @property
    def role(self) -> PhotoRole:
        """The role of the photo that was just ordered.

        The first view of a pass starts a new one. Any other photo joins the last pass if the live
        preview is tracking tags, unless that pass is an earlier attempt that left the scan unknown.
        """
        if self._sight.selector is not None and not self._sight.selector.views:
            return PhotoRole.STARTS_PASS
        is_first_try = self._sight.selector is None and not self._stay.has_tried
        if is_first_try and self._walk.route.get_state(self._stay.tag_id).is_due:
            return PhotoRole.SINGLE
        return PhotoRole.JOINS_PASS if self._sight.has_tag_poses else PhotoRole.SINGLE

    @property
    def is_pressed_for_next(self) -> bool:
        """Whether a press of the shutter now would mean the next cluster on the route.

        It does if the current scan has just become complete, and either no preview shows the aim
        or the operator has confirmed its list.
        """
        is_confirmed = self._attempts[self._stay.tag_id].is_closed
        return self._stay.has_just_finished and (is_confirmed or not self._sight.has_tag_poses)

    @property
    def _is_waiting_for_list(self) -> bool:
        """Whether the operator awaits a scan's results, and so has no use for the live picture.

        The wait ends when the camera moves at that cluster, or has left it and sees any tag.
        """
        sight = self._sight
        if sight.selector is not None or self._stay.tag_id not in self._walk.analyzing:
            return False
        if sight.orbit is None or sight.orbit.is_suspended:
            return not sight.aim.seen.tags
        return sight.orbit.has_stopped and not sight.orbit.has_panned

    @property
    def is_busy(self) -> bool:
        """Whether a photo that the operator asked for is still waiting or being taken.

        Automatic photos, which have `is_followed` set, don't count.
        """
        return self._is_pressed or (self.in_flight is not None and not self.in_flight.is_followed)

    @property
    def advice(self) -> ScanAdvice:
        """The live corrections to the current scan's next step, which stored views can't give.

        They say whether the scan has had its one extra view and all results are in, so that it gets
        no more views, and otherwise how to move from here to that extra view.
        """
        is_analyzed = self._stay.tag_id not in self._walk.analyzing and self._sight.selector is None
        has_extra_view = self._attempts[self._stay.tag_id].extra_views > 0 and is_analyzed
        extra_view = self._sight.extra_view
        return ScanAdvice(has_extra_view, None if extra_view is None else extra_view.move)

    def pop_orders(self) -> Iterator[Order]:
        """Yield and remove the queued orders, including any that are added while they are run.

        A waiting press becomes a photo once the camera is free.
        """
        while True:
            is_camera_free = self._camera is CameraState.READY and self.in_flight is None
            if self._is_pressed and is_camera_free:
                self._press_pan = None
                self._order_photo(TakePhoto(self._stay.tag_id))
            pace = Pace.OFF
            if self._mode is not _Mode.OFF:
                pace = Pace.SLOW if self._is_waiting_for_list else Pace.FULL
            if pace is not self._pace:
                self._pace = pace
                self._orders.append(pace)
            if not self._orders:
                return
            yield self._orders.pop(0)

    # What the operator does.

    def set_live(self, is_live: bool, is_automatic: bool = True) -> None:
        """Turn the live preview on or off. A pass under way ends unless both arguments are true.

        Args:
            is_live: Whether to order previews.
            is_automatic: Whether to take photos without a press once the aim is good.
        """
        if not is_live:
            self._mode = _Mode.OFF
            self._lose_sight()
        elif is_automatic:
            self._mode = _Mode.AUTOMATIC
        else:
            self._mode = _Mode.MANUAL
            self._end_pass()

    def press(self) -> None:
        """Take one photo of the current cluster as soon as the camera can, unless it is lost.

        A press that must wait for an earlier photo is canceled if the aim moves on meanwhile.
        """
        if self._sight.orbit is not None and self._sight.orbit.is_suspended:
            self._end_pass()  # The photo may show any cluster, so it must not be one of its views.
            self._sight.orbit = None
        self._press_pan = None if self._camera is CameraState.LOST else np.zeros(2)

    def cancel_press(self) -> bool:
        """Cancel a press that has not reached the camera, and return whether there was one."""
        was_pressed = self._is_pressed
        self._press_pan = None
        return was_pressed

    def close_scan(self, tag_id: int | None) -> None:
        """Stop taking automatic photos of a cluster, because the operator has finished it."""
        self._attempts[tag_id].is_closed = True
        self._special.retaking = None
        if tag_id == self.passing:
            self._end_pass()

    def reopen_scan(self, tag_id: int | None) -> None:
        """Allow more photos of a cluster, because the operator rejected one or misses a fruit."""
        self._end_pass()
        self._special.retaking = None
        # Count at most one pass, which leaves one of `MAX_PASSES`.
        self._attempts[tag_id] = _Attempts(passes=min(self._attempts[tag_id].passes, 1))
        self._stay.has_just_finished = False
        self._stay.failures = 0
        # The operator needs a moment to aim again, or to undo another step.
        self._sight.aim.steady_since_s = self._sight.aim.time_s + SWITCH_S

    def repeat_pass(self, tag_id: int) -> None:
        """Take another pass of a cluster, even if an earlier one is still valid."""
        self.reopen_scan(tag_id)
        self._attempts[tag_id].passes = 0
        self._special.retaking = tag_id

    # What happens elsewhere.

    def on_walk_changed(
        self, route: WalkRoute, tag_id: int | None, listed: FruitletList, analyzing: frozenset[int]
    ) -> None:
        """Update the machine's copy of the walk's state.

        Args:
            route: The route, with each cluster's state.
            tag_id: The current cluster, or None if there is none.
            listed: That cluster's fruitlet list.
            analyzing: The tags whose complete passes or deliberate photos await their results.
        """
        is_done = listed.next_step is NextStep.DONE and tag_id not in analyzing
        is_complete = is_done and route.get_state(tag_id).is_known
        if tag_id != self._special.retaking:
            self._special.retaking = None
        if tag_id != self._stay.tag_id:
            self._switch_cluster(tag_id)
        elif is_complete != self._walk.is_complete:
            self._stay.has_just_finished = is_complete
        self._walk = _Walk(route, analyzing, is_complete)
        self._stay.listed = listed
        self._plan_extra_view()

    def _switch_cluster(self, tag_id: int | None) -> None:
        """Follow the walk to a cluster that a key or a photo has chosen, and not the aim."""
        if self.is_at_cluster:
            self._special.left = self._stay.tag_id
        is_revealed = self._stay.tag_id is None and self.is_at_cluster  # By a photo of a new tag.
        is_back = tag_id is not None and tag_id == self._special.left
        self.is_at_cluster = is_revealed or is_back
        orbit = self._sight.orbit
        if orbit is not None and orbit.tag_id != tag_id:
            # The camera's old aim must not lead back from there.
            self._end_pass()
            self._special.dismissed = orbit.tag_id
            self._sight.orbit = None
        self._stay = _Stay(tag_id)

    def hold(self, is_held: bool) -> None:
        """Start no automatic pass or extra view while the walk awaits an answer, or go on."""
        if self._is_held and not is_held:
            self._stay.failures = 0  # The walk may have refused some photos.
        self._is_held = is_held

    def on_camera_changed(self, is_ready: bool) -> None:
        """Record that the camera was opened (`is_ready`) or is lost, which cancels a press."""
        self._camera = CameraState.READY if is_ready else CameraState.LOST
        if not is_ready:
            self._press_pan = None
            self._lose_sight()

    def on_photo_finished(self, is_saved: bool) -> None:
        """Record whether the photo in flight was saved, and count it for its cluster.

        A saved photo is a view of the pass under way, which it may start or complete, or else an
        extra view. `MAX_FAILURES` failed photos in a row end the pass.
        """
        assert self._flight is not None
        self._stay.failures = 0 if is_saved else self._stay.failures + 1
        if is_saved:
            self._count_photo(self._flight.photo, self._flight.view)
        self.release_photo()
        is_full = self._sight.selector is not None and self._sight.selector.is_full
        if is_full or self._stay.failures >= MAX_FAILURES:
            self._end_pass()

    def release_photo(self) -> None:
        """Allow the next photo, without counting the one in flight as saved or as failed.

        A caller does this for a photo that was too late to be taken.
        """
        if self._photo_pass is not None and self._photo_pass is not self._sight.selector:
            self._report_end(self._photo_pass)
        self._flight = None

    @property
    def _photo_pass(self) -> ViewSelector | None:
        """The pass in which the photo in flight was ordered. It may have ended since."""
        if self._flight is None or self._flight.view is None:
            return None
        return self._flight.view.selector

    def _count_photo(self, photo: TakePhoto, view: PendingView | None) -> None:
        """Count the saved photo in flight as a view of its pass, or as an extra view."""
        if photo.tag_id == self._stay.tag_id:
            self.is_at_cluster = True
            self._stay.has_tried |= not photo.is_followed
        if self._photo_pass is None and photo.tag_id is not None:
            self._walk.analyzing |= {photo.tag_id}  # A preview may arrive before the walk says so.
        if view is None:
            return
        view.record()
        attempts = self._attempts[photo.tag_id]
        if view.selector is None:
            if attempts.passes > 0:  # Only a photo after a pass is an extra view.
                attempts.extra_views += 1
            self._sight.extra_view = None
        elif view.selector.views == 1:
            attempts.extra_views = 0
            self._orders.append(PassStarted(view.orbit.tag_id))

    def on_preview(
        self, seen: PreviewResult | None, time_s: float = 0.0, flash_ready: bool | None = None
    ) -> Cue | None:
        """Act on the next preview: follow the camera, and order a photo if one is due.

        Args:
            seen: The tags and the motion in the frame, or None if the camera had no frame.
            time_s: The frame's time on the camera's clock. It is unused without a frame.
            flash_ready: Whether the flash can fire, or None if the camera has no flash.

        Returns:
            The guidance to show with the frame, or None if there is no frame or the preview is off.
        """
        self._missed_previews = self._missed_previews + 1 if seen is None else 0
        if self._missed_previews >= SUSPENDED_PREVIEWS:
            self._lose_sight()
        # A frame may still have been in the analysis when its camera was lost.
        if seen is None or self._mode is _Mode.OFF or self._camera is CameraState.LOST:
            return None
        if self._flight is not None:
            self._flight.saving_since_s = min(self._flight.saving_since_s, time_s)
        self._follow_camera(seen, time_s)
        can_fire = flash_ready is not False and self.camera is CameraState.READY
        self._plan_extra_view()
        guide = Guide.NOTHING
        coverage = None
        if self._sight.selector is None and self._sight.has_tag_poses:
            guide = self._steer(seen, can_fire)
        if self._sight.selector is not None:
            self._fire(self._sight.selector.orbit, can_fire and self._sight.selector.is_view_due)
            guide = self._guide_pass(self._sight.selector)
            coverage = self._sight.selector.orbit.describe()
        elif self._sight.extra_view is not None:
            coverage = self._sight.extra_view.orbit.describe(self._sight.extra_view.wanted_deg)
        if self._is_saving_slowly:
            guide = Guide.SAVING
        return Cue(seen, guide, coverage)

    def _guide_pass(self, selector: ViewSelector) -> Guide:
        """Return the guidance during a pass."""
        if selector.orbit.is_suspended and selector.orbit.has_stopped:
            return Guide.SUSPENDED  # A shorter loss would only make the band flicker.
        return Guide.CIRCLE if selector.views else Guide.HOLD

    @property
    def _is_saving_slowly(self) -> bool:
        """Whether a photo has been in flight for `SLOW_SAVE_S`."""
        if self._flight is None:
            return False
        return self._sight.aim.time_s - self._flight.saving_since_s >= SLOW_SAVE_S

    def _follow_camera(self, seen: PreviewResult, time_s: float) -> None:
        """Advance the aim, the orbit and the pass to a preview, and drop any that has ended."""
        sight = self._sight
        sight.aim.observe(seen, time_s)
        sight.has_tag_poses = seen.calibration is not None
        if self._press_pan is not None:
            self._press_pan += sight.aim.pan
            if math.hypot(*self._press_pan) > MOVED_PAN:
                self.cancel_press()
        if sight.orbit is not None:
            sight.orbit.advance(sight.aim)
        if self._flight is not None and self._flight.view is not None:
            self._flight.view.advance(sight.aim)
        if sight.selector is not None:
            sight.selector.advance()
            if self._is_saving_slowly:
                sight.selector.orbit.restart_pause()
            # The photo in flight may still change whether the movement is over.
            has_ended = sight.selector.has_ended and self._flight is None
            if has_ended or sight.selector.orbit.has_left:
                self._end_pass()
        if sight.selector is None and sight.orbit is not None and sight.orbit.has_left:
            sight.orbit = None
        # A tag that the operator left with a key counts again once the camera points elsewhere.
        has_aim_moved = sight.aim.steady_s <= 0
        is_at_dismissed = seen.aimed is not None and seen.aimed.id == self._special.dismissed
        if has_aim_moved and not is_at_dismissed:
            self._special.dismissed = None

    # The decisions between passes.

    def _steer(self, seen: PreviewResult, can_fire: bool) -> Guide:
        """Decide what to do between passes, and return the guidance for the operator.

        `can_fire` says whether the camera and its flash are ready for a photo.
        """
        aimed = self._sight.aim.tag
        orbit = self._sight.orbit
        if aimed is not None:
            is_at_neighbor = orbit is not None and aimed.id != orbit.tag_id and orbit.has_panned
            if orbit is None or is_at_neighbor:
                if (guide := self._approach(aimed, seen)) is not None:
                    return guide
                self._arrive(aimed.id)
                orbit = Orbit(aimed.id, self._sight.aim)
                self._sight.orbit = orbit
        if orbit is None:
            needs_pass = self._stay.tag_id is not None and self._needs_pass(self._stay.tag_id)
            return Guide.FIND_TAG if needs_pass or self._needs_extra_view() else Guide.NOTHING
        if self._needs_pass(orbit.tag_id):
            return self._steer_to_pass(orbit, seen, can_fire)
        if not self._needs_extra_view():
            # A cluster that lacks views here has had `MAX_PASSES`, so the operator must press.
            has_used_up_passes = self._lacks_views(orbit.tag_id)
            return Guide.PRESS if has_used_up_passes else Guide.NOTHING
        return self._steer_to_extra_view(orbit, can_fire)

    @property
    def _may_fire_unasked(self) -> bool:
        """Whether automatic photos are on and not held, and have not failed too often in a row."""
        is_on = self._mode is _Mode.AUTOMATIC and not self._is_held
        return is_on and self._stay.failures < MAX_FAILURES

    def _steer_to_pass(self, orbit: Orbit, seen: PreviewResult, can_fire: bool) -> Guide:
        """Start a pass if the orbit's tag is in range and the aim is good; return the guidance."""
        tag = seen.find_tag(orbit.tag_id) or self._sight.aim.tag
        if tag is None or tag.id != orbit.tag_id:
            return Guide.FIND_TAG
        if (guide := _judge_range(tag, seen)) is not None:
            return guide
        if self._may_fire_unasked and can_fire and self._sight.aim.is_steady and orbit.is_on_target:
            self._sight.selector = ViewSelector(orbit)
        return Guide.HOLD if self._may_fire_unasked else Guide.PRESS

    def _steer_to_extra_view(self, orbit: Orbit, can_fire: bool) -> Guide:
        """Take the scan's extra view if the camera is in position for it; return the guidance."""
        self._plan_extra_view()
        if self._sight.extra_view is not None and not self._sight.extra_view.is_due:
            return Guide.MOVE
        # A planned extra view is due by now. Without one, any steady aim will do.
        is_in_position = self._sight.extra_view is not None or self._sight.aim.is_steady
        self._fire(orbit, self._may_fire_unasked and can_fire and is_in_position)
        return Guide.HOLD_FOR_VIEW if self._may_fire_unasked else Guide.PRESS

    def _plan_extra_view(self) -> None:
        """Create, advance or drop the guidance to the scan's extra view.

        It exists while the camera is at the cluster, no pass is under way or needed, and the scan
        asks for a view from another direction. It is replaced if the scan asks for another move.
        """
        orbit = self._sight.orbit
        extra_view = self._sight.extra_view
        listed = self._stay.listed
        asked_move = listed.next_step, listed.turn_deg
        is_wanted = self.passing is None and listed.next_step.is_move and self._needs_extra_view()
        if orbit is None or not is_wanted or self._needs_pass(orbit.tag_id):
            self._sight.extra_view = None
        elif extra_view is None or extra_view.orbit is not orbit or extra_view.asked != asked_move:
            self._sight.extra_view = ExtraView(orbit, *asked_move)
        else:
            extra_view.advance()

    def _approach(self, aimed: TagPose, seen: PreviewResult) -> Guide | None:
        """Make the cluster of the `aimed` tag the current one, if the operator seems to mean it.

        Return None if it is now the current cluster, or else the guidance that says why it is not.
        """
        if aimed.id == self._stay.tag_id and aimed.id not in self.foreign_tags:
            return None
        if aimed.id == self._special.dismissed:
            return Guide.FIND_TAG
        if aimed.id in self.foreign_tags:
            is_near = _judge_range(aimed, seen) is not Guide.CLOSER
            if is_near and self._sight.aim.is_steady and aimed.id != self._special.asked:
                self._special.asked = aimed.id
                self._orders.append(AskAboutTag(aimed.id))
            if self._walk.route.find_stop(aimed.id) is None:
                return Guide.FOREIGN_TAG
            return Guide.OTHER_TAG if is_near else Guide.CLOSER
        if self._walk.route.planned and self._walk.route.find_stop(aimed.id) is None:
            return Guide.FOREIGN_TAG
        if _judge_range(aimed, seen) is Guide.CLOSER:  # It may only be in the background.
            return Guide.CLOSER
        # A brief steady aim selects a cluster that needs a pass. Any other takes `SWITCH_S`.
        is_ready_for_pass = self._needs_pass(aimed.id) and self._sight.aim.is_steady
        is_meant = is_ready_for_pass or self._sight.aim.steady_s >= SWITCH_S
        if not is_meant or self.camera is CameraState.EXPOSING:
            return Guide.OTHER_TAG
        self._orders.append(MoveTo(aimed.id))
        self._stay = _Stay(aimed.id)
        self._sight.orbit = None
        return None

    def _arrive(self, tag_id: int) -> None:
        """Forget the earlier attempts at a cluster that the camera comes to, if it is still due."""
        self._stay.has_returned |= self._stay.has_tried
        self._stay.has_tried = False
        self._special.asked = None
        self.is_at_cluster = True
        if self._walk.route.get_state(tag_id).is_due:
            self._attempts[tag_id].passes = 0
            self._stay.failures = 0
            self._attempts[tag_id].is_closed = False

    def _lacks_views(self, tag_id: int) -> bool:
        """Return whether a cluster is due, and has had no usable pass since the camera came."""
        stop = self._walk.route.find_stop(tag_id)
        state = self._walk.route.get_state(tag_id)
        # A cluster that was bare on an earlier day needs no scan, but may have one.
        is_stated_today = stop is None or stop.is_counted or stop.is_confirmed
        may_have_fruit = state is ScanState.BARE and not is_stated_today
        if not (state.is_due or may_have_fruit) or tag_id in self._walk.analyzing:
            return False
        if not self._sight.is_at(tag_id):
            return state.is_due
        listed = self.advice.apply(self._stay.listed)
        if self._stay.has_returned and listed.needs_check and not listed.next_step.is_move:
            return False  # Another pass would take the check off the screen.
        has_usable_pass = bool(listed.used) and not listed.is_interrupted
        has_succeeded = self._stay.has_tried and has_usable_pass
        return not (has_succeeded or self._attempts[tag_id].is_closed)

    def _needs_pass(self, tag_id: int) -> bool:
        """Return whether a cluster's last pass was discarded, or it lacks one and may have more."""
        if tag_id == self._special.retaking:
            return True
        has_pass_left = not self._sight.is_at(tag_id) or self._attempts[tag_id].passes < MAX_PASSES
        return self._lacks_views(tag_id) and has_pass_left

    def _needs_extra_view(self) -> bool:
        """Return whether the current scan should get one extra view after its pass.

        It must have usable views, and ask for another. It gets none if it is off the route,
        calipered, skipped, confirmed or still being analyzed, or has had its extra view.
        """
        stop = None if self._stay.tag_id is None else self._walk.route.find_stop(self._stay.tag_id)
        if stop is None or stop.is_calipered or stop.tag_id in self._walk.analyzing:
            return False
        if stop.state in (ScanState.WAITING, ScanState.SKIPPED):
            return False
        attempts = self._attempts[stop.tag_id]
        if attempts.is_closed or attempts.extra_views:
            return False
        listed = self._stay.listed
        if not listed.used or listed.is_empty or listed.is_interrupted:
            return False
        return listed.next_step not in (NextStep.DONE, NextStep.CONFIRM)

    def _fire(self, orbit: Orbit, is_due: bool) -> None:
        """Order a photo of the orbit's cluster if `is_due`, the aim is on it and it is sharp."""
        if is_due and orbit.is_on_target and self._sight.aim.is_sharp:
            self._order_photo(TakePhoto(orbit.tag_id, self._sight.aim.time_s))

    def _order_photo(self, photo: TakePhoto) -> None:
        view = None
        orbit = self._sight.orbit
        if orbit is not None and orbit.tag_id == photo.tag_id:
            view = PendingView(orbit, self._sight.selector)
            orbit.unread_circling_s = 0.0
        self._flight = _Flight(photo, view)
        self._orders.append(photo)

    def _end_pass(self) -> None:
        """End any pass that is under way, and report it unless one of its photos is in flight."""
        ended = self._sight.selector
        self._sight.selector = None
        if ended is not None and ended is not self._photo_pass:
            self._report_end(ended)

    def _report_end(self, ended: ViewSelector) -> None:
        """Count and report a pass that has ended, if it has a view."""
        if not ended.views:
            return
        tag_id = ended.orbit.tag_id
        if ended.is_complete:
            self._attempts[tag_id].passes += 1
            # A key may have moved on while its last view was saved.
            if tag_id == self._stay.tag_id:
                self._stay.has_tried = True
                self._special.retaking = None
            # Its views await their results until the caller says otherwise.
            self._walk.analyzing |= {tag_id}
        self._orders.append(PassEnded(tag_id, ended.views, ended.is_complete))

    def _lose_sight(self) -> None:
        """End any pass, and forget where the camera points."""
        self._end_pass()
        self._sight = _Sight()


def _judge_range(tag: TagPose, seen: PreviewResult) -> Guide | None:
    """Return the way to move if a tag is outside the working range, or else None."""
    assert seen.calibration is not None and tag.range_mm is not None  # It has a pose.
    working = seen.calibration.working_range
    if tag.range_mm in working:
        return None
    return Guide.FARTHER if tag.range_mm < working.near_mm else Guide.CLOSER
