"""The part of a walk that keeps up with the camera, whatever the store and the tracker are doing.

    camera thread ─▶ newest frame ─▶ preview thread ─▶ capture machine ─▶ screen
          ▲ └─▶ photo ─▶ saving thread ─▶ outcome ─────▶   │    └─▶ events ─▶ the walk's thread
          └──────────────── pace and photos ───────────────┘

Each thread tells the machine at once what has happened, under one lock. Anything that needs the
store becomes an event, which the walk handles later and in order.
"""

import threading
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from dataclasses import dataclass, replace

from fieldcam.camera.autocapture.machine import (
    AskAboutTag,
    CaptureMachine,
    MoveTo,
    Pace,
    PassEnded,
    PassStarted,
    PhotoRole,
    TakePhoto,
)
from fieldcam.season.commands.navigation import PhotoRequest
from fieldcam.season.commands.questions import DateChange
from fieldcam.types import EntryId, Preview, WalkRoute
from fieldcam.types.aiming import Cue, PreviewResult, RingSource
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.previews import PreviewFeed
from fieldcam.workflows.walk.shutter import CLOSE_TIMEOUT_S, PhotoOutcome, Shutter, ShutterCallbacks


@dataclass(frozen=True, slots=True)
class PhotoOrdered:
    """The camera is taking a photo, whose place in its scan the walk must now supply."""

    photo: TakePhoto
    role: PhotoRole
    request: Future[PhotoRequest | None]
    """The walk sets None if the photo has no place, because the move to its cluster has failed."""


CaptureEvent = (
    PhotoOrdered
    | MoveTo
    | AskAboutTag
    | PassStarted
    | PassEnded
    | messages.ShutterMessage
    | messages.Refused
)


class CaptureLoop:
    """The capture machine, with the threads that feed it. Any thread may use it."""

    def __init__(
        self,
        shutter: Shutter,
        feed: PreviewFeed,
        check_date: Callable[[], DateChange | None],
        wake: Callable[[], None],
    ) -> None:
        """Connect a shutter and a feed that have not been started.

        Args:
            shutter: The camera's threads.
            feed: The analysis and the display of the previews.
            check_date: Returns any change of the date, which stops automatic photos.
            wake: Is called when there are new events, or a new state to publish.
        """
        self._shutter = shutter
        self._feed = feed
        self._check_date = check_date
        self._wake = wake
        self._lock = threading.Condition()
        self._machine = CaptureMachine(WalkRoute())  # Loading the route may take a while.
        self._events: deque[CaptureEvent] = deque()
        self._is_walk_behind = False
        """Whether the machine's copy of the walk's state is from before the last event."""
        self._pace = Pace.OFF
        self._cue = Cue(PreviewResult())
        """The one that was last shown."""
        self._request_lock = threading.Lock()
        """Held during an operator's request, and while the machine gets a preview."""
        self._missed: deque[tuple[PreviewResult, float]] = deque()
        """The previews that came during a request, with their times."""
        self._view_times_s: dict[EntryId, float] = {}
        """The time of each exposure since the latest pass began, on the clock of the previews."""

    def start(self, on_press: Callable[[], None]) -> None:
        """Start the threads. `on_press` is called when the camera's own button is pressed."""
        self._feed.start(self._on_preview)
        self._shutter.start(
            ShutterCallbacks(self._on_camera_message, self._on_outcome, self._feed.offer, on_press)
        )

    @contextmanager
    def lock_machine(self) -> Iterator[CaptureMachine]:
        """Yield the machine for one thread's use, and then carry out its orders."""
        with self._lock:
            try:
                yield self._machine
            finally:
                self._execute_orders()
                self._lock.notify_all()

    @contextmanager
    def lock_for_request(self) -> Iterator[CaptureMachine]:
        """Yield the machine for a long task, during which previews are shown but not acted on."""
        with self._request_lock, self.lock_machine() as machine:
            self._catch_up(machine)  # The operator has seen those frames.
            yield machine

    def _catch_up(self, machine: CaptureMachine) -> None:
        """Give the machine the previews that it missed, which are too old for a photo."""
        for _ in range(len(self._missed)):
            machine.on_preview(*self._missed.popleft(), flash_ready=False)

    def pop_events(self) -> Iterator[CaptureEvent]:
        """Yield and remove the events that the walk has not handled. Only its thread may do so."""
        with self._lock:
            self._execute_orders()  # The caller may be using the machine.
        while self._events:
            yield self._events.popleft()

    def update(
        self, route: WalkRoute, tag_id: int | None, listed: FruitletList, analyzing: frozenset[int]
    ) -> bool:
        """Give the machine the walk's state, as in `on_walk_changed`, and the previews its rings.

        Returns:
            False if the state was ignored, because it would undo the events that are waiting.
        """
        with self.lock_machine() as machine:
            if self._events:
                return False
            self._is_walk_behind = False
            machine.on_walk_changed(route, tag_id, listed, analyzing)
            # After a loop, the operator waits for the list, and the analysis needs the cores.
            source = None
            if machine.passing is not None or machine.advice.apply(listed).next_step.is_move:
                source = RingSource.from_list(listed, self._view_times_s)
            self._feed.follow(source)
            return True

    @property
    def is_alive(self) -> bool:
        """Whether all of its threads are running."""
        return self._shutter.is_alive and self._feed.is_alive

    def close(self) -> None:
        """End any pass, save the photo in flight and stop. The walk must still handle events."""
        with self.lock_machine() as machine:
            machine.set_live(False)
            if (photo := machine.in_flight) and photo.is_followed and machine.is_busy:
                # A press reaches the camera only after this automatic photo is saved.
                self._lock.wait_for(lambda: machine.in_flight is not photo, CLOSE_TIMEOUT_S)
        self._shutter.close()
        self._feed.close()

    def _execute_orders(self) -> None:
        for order in self._machine.pop_orders():
            if isinstance(order, Pace):
                self._pace = order
            elif isinstance(order, TakePhoto):
                self._fire(order)
            else:
                self._post(order)
        is_settled = self._machine.in_flight is None and not self._is_walk_behind
        self._shutter.stream(self._feed.choose_interval_s(self._pace, is_settled))

    def _post(self, event: CaptureEvent) -> None:
        self._events.append(event)
        self._is_walk_behind = True
        self._wake()

    def _fire(self, photo: TakePhoto) -> None:
        # The walk has checked the date for a press.
        if photo.is_followed and self._check_date() is not None:
            self._machine.on_photo_finished(is_saved=False)
            self._wake()  # The walk then asks.
            return
        ordered = PhotoOrdered(photo, self._machine.role, Future())
        if ordered.role is PhotoRole.STARTS_PASS:
            self._view_times_s.clear()
        self._shutter.fire(ordered.request, photo.at_s)
        self._post(ordered)

    def _on_preview(self, preview: Preview | None, seen: PreviewResult | None) -> None:
        """Act on an analyzed preview, or only show it while a request has the machine."""
        if self._request_lock.acquire(blocking=self._feed.is_recording):
            try:
                self._act_on_preview(preview, seen)
            finally:
                self._request_lock.release()
        elif preview is not None and seen is not None:
            self._missed.append((seen, preview.time_s))
            self._feed.show(messages.Previewed(preview.left, replace(self._cue, seen=seen)))

    def _act_on_preview(self, preview: Preview | None, seen: PreviewResult | None) -> None:
        """Pass an analyzed preview to the machine, and show it with the machine's guidance."""
        with self.lock_machine() as machine:
            was_at_cluster = machine.is_at_cluster
            was_busy = machine.is_busy
            self._catch_up(machine)
            if preview is None:
                machine.on_preview(None)
                return
            cue = machine.on_preview(seen, preview.time_s, preview.flash_ready)
            if was_busy and not machine.is_busy:
                self._post(
                    messages.Refused("The queued photo was canceled, because the camera moved.")
                )
            if machine.is_at_cluster != was_at_cluster:
                self._wake()
        if cue is None:
            return
        # Until the end of a pass is stored, the screen would call that pass interrupted.
        shown = self._cue.guide
        if self._is_walk_behind and shown.is_during_pass and not cue.guide.is_during_pass:
            cue = replace(cue, guide=shown)
        self._cue = cue
        self._feed.show(messages.Previewed(preview.left, cue))

    def _on_outcome(self, outcome: PhotoOutcome) -> None:
        with self.lock_machine() as machine:
            if outcome is None:
                machine.release_photo()
                self._wake()
                return
            if isinstance(outcome, messages.Saved) and outcome.time_s is not None:
                self._view_times_s[outcome.capture.key] = outcome.time_s
            machine.on_photo_finished(isinstance(outcome, messages.Saved))
            self._on_camera_message(outcome)

    def _on_camera_message(self, message: messages.ShutterMessage) -> None:
        with self.lock_machine() as machine:
            if isinstance(message, messages.CameraFailed) and message.lost:
                machine.on_camera_changed(is_ready=False)
            elif isinstance(message, messages.CameraReady):
                machine.on_camera_changed(is_ready=True)
            self._post(message)
