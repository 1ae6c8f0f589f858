"""A real walk and store, whose camera thread and worker answer only when a test says so."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import replace
from queue import SimpleQueue
from unittest.mock import patch

from fieldcam.camera.interface import MAX_PHOTO_DELAY_S
from fieldcam.errors import CameraUnpluggedError, FlashError, LatePhotoError
from fieldcam.season.commands.navigation import PhotoRequest
from fieldcam.season.commands.state import WalkState
from fieldcam.types import Preview, Reason, ReasonCode, SavedCapture, Status, Verdict
from fieldcam.types.aiming import SUSPENDED_PREVIEWS, PreviewResult
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.previews import PreviewFeed
from fieldcam.workflows.walk.shutter import Shutter, ShutterCallbacks
from support.factories.clusters import Pose, made_view, ring
from support.factories.cues import make_preview
from support.factories.results import encoded
from support.hand import Frames, Hand
from support.requests import STOP_PREVIEW, Request
from support.walks.live import WalkHarness
from support.walks.stored import raw_pair

UNPLUGGED = CameraUnpluggedError("No camera answers.", "Plug it in.")


class SteppedShutter(Shutter):
    """The real shutter without its threads. It takes and saves a photo when it is told to."""

    def start(self, callbacks: ShutterCallbacks) -> None:
        self.shots: deque[tuple[Future[PhotoRequest | None], float | None]] = deque()
        super().start(callbacks)

    def _run(self, loop: Callable[[], None]) -> None:
        pass

    @property
    def interval_s(self) -> float | None:
        return self._interval_s

    def fire(self, request: Future[PhotoRequest | None], at_s: float | None) -> None:
        self.shots.append((request, at_s))

    def open(self) -> None:
        self._open()

    def lose(self) -> None:
        self._report_loss(UNPLUGGED)
        self._close_camera()

    def take(self) -> None:
        self._take(*self.shots.popleft())

    def save(self) -> bool:
        """Save the photo that was taken, and return whether there was one."""
        has_photo = not self._unsaved.empty()
        self._unsaved.put(None)
        self._save_photos()
        return has_photo


class SteppedFeed(PreviewFeed):
    """The real feed, whose previews are already analyzed."""

    def deliver(self, preview: Preview | None, seen: PreviewResult | None) -> None:
        self._on_preview(preview, seen)


class _Inbox(SimpleQueue[object]):
    """A walk's tasks. Its loop returns when they run out, so that a test's thread can run it."""

    def get(self, block: bool = True, timeout: float | None = None) -> object:
        return None if self.empty() else super().get()


class SteppedWalk:
    """A walk that has handled everything whenever one of these methods returns."""

    def __init__(self, harness: WalkHarness) -> None:
        self.harness, self.hand = harness, Hand()
        self.subjects: list[tuple[int | None, float]] = []
        """The cluster and angle that the camera pointed at, for each photo that was saved."""
        self._aims: deque[tuple[int | None, float]] = deque()
        self._analyzed = 0
        self._taken_aim: tuple[int | None, float] = None, 0.0
        self._saved_s = 0.0
        """When the photo that was taken will be on the disk, on the hand's clock."""
        self.saving_s = 0.0
        """How long the disk takes for a photo, while the hand moves on."""
        self.intervals_s: list[float] = []
        """The time between previews that was in force after each of them."""
        self.shutter: SteppedShutter
        self.feed: SteppedFeed
        self._start()

    def restart(self) -> None:
        """Quit, which saves a photo that is being taken, and start again."""
        self.expose()
        self.send(STOP_PREVIEW)  # The walk has no thread that could record the end of a pass.
        self.harness.live.close()
        self.harness.listener.drain()
        self._analyzed = len(self.harness.analysis.waiting)
        self._start()
        self.plug(self.harness.camera.plugged)

    def _start(self) -> None:
        def create(*arguments: object) -> SteppedShutter:
            self.shutter = SteppedShutter(*arguments)
            return self.shutter

        def create_feed(*arguments: object) -> SteppedFeed:
            self.feed = SteppedFeed(*arguments)
            return self.feed

        with (
            patch("fieldcam.workflows.walk.live_walk.Shutter", create),
            patch("fieldcam.workflows.walk.live_walk.PreviewFeed", create_feed),
            patch("fieldcam.workflows.walk.live_walk.SimpleQueue", _Inbox),
        ):
            self.harness.start()
        self.harness.live._thread.join()  # noqa: SLF001

    @property
    def events(self) -> list[messages.Message]:
        return self.harness.listener.events

    @property
    def state(self) -> WalkState:
        return next(e.state for e in reversed(self.events) if isinstance(e, messages.Changed))

    def settle(self) -> None:
        """Run all of the walk's tasks."""
        self.harness.live._run()  # noqa: SLF001
        self.harness.listener.drain()
        new = len(self.shutter.shots) - len(self._aims)
        self._aims += [(self.hand.at, self.hand.yaw_deg)] * new

    def send(self, command: Request) -> None:
        self.harness.send(command)
        self.settle()

    def plug(self, is_plugged: bool) -> None:
        self.harness.camera.plugged = is_plugged
        self.shutter.open() if is_plugged else self.shutter.lose()
        self.settle()

    def play(self, *moves: Frames) -> None:
        """Move the hand. As in the camera thread, a waiting shot comes before each preview."""
        for move in moves:
            self.expose()
            for seen, time_s in move:
                if self.shutter.interval_s is not None and self.harness.camera.plugged:
                    self.feed.deliver(replace(make_preview(), time_s=time_s), seen)
                    self.settle()
                    self.intervals_s.append(self.shutter.interval_s)
                self.expose()

    def withhold_frames(self) -> None:
        """Let a camera that stays connected send no frame for some seconds."""
        for _ in range(SUSPENDED_PREVIEWS):
            self.feed.deliver(None, None)
            self.settle()

    def expose(self, has_flash: bool = True) -> None:
        """Take the shots that are waiting, and save them as fast as the disk can."""
        self._save()
        while self.shutter.shots:
            self._taken_aim = self._aims.popleft()
            _, at_s = self.shutter.shots[0]
            outcome: object = replace(raw_pair(len(self.subjects)), time_s=self.hand.time_s)
            if not self.harness.camera.plugged:
                outcome = UNPLUGGED
            elif at_s is not None and self.hand.time_s - at_s > MAX_PHOTO_DELAY_S:
                outcome = LatePhotoError()
            elif not has_flash:
                outcome = FlashError("The flash did not fire.")
            with patch.object(self.harness.camera, "capture", side_effect=[outcome]):
                self.shutter.take()
            self._saved_s = self.hand.time_s + self.saving_s
            self.settle()
            self._save()

    def _save(self) -> None:
        known = len(self.events)
        if self.hand.time_s < self._saved_s or not self.shutter.save():
            return
        self.settle()
        for event in self.events[known:]:
            if isinstance(event, messages.Saved):
                self.subjects.append(self._taken_aim)
                self.on_saved(event.capture)

    def on_saved(self, saved: SavedCapture) -> None:
        """Let a subclass record what a photo shows."""

    def analyze(self, hidden: int | None = None, is_blurred: bool = False) -> bool:
        """Answer the worker's oldest job as the photo deserves, or return False if it has none."""
        analysis = self.harness.analysis
        if self._analyzed == len(analysis.waiting):
            return False
        saved, expected = analysis.asked[self._analyzed]
        keys = [e.capture.key for e in self.events if isinstance(e, messages.Saved)]
        at, yaw_deg = self.subjects[keys.index(saved.key)]
        pose = Pose(orbit_deg=min(max(yaw_deg, -60), 60) + self._analyzed / 100)
        result = made_view("", ring(without=hidden), pose, has_depth_map=False).result
        assert result.tag is not None
        flaw = ReasonCode.WRONG_TAG if expected.tag_id not in (None, at) else ReasonCode.BLURRED
        if is_blurred or at is None or flaw is ReasonCode.WRONG_TAG:
            result = replace(result, verdict=Verdict(Status.RETAKE, (Reason(flaw, ""),)))
        tag = None if at is None or result.tag is None else replace(result.tag, id=at)
        self._analyzed += 1
        analysis.waiting[self._analyzed - 1].set_result(encoded(replace(result, tag=tag)))
        self.settle()
        return True

    def analyze_all(self, hidden: int | None = None, is_blurred: bool = False) -> None:
        while self.analyze(hidden, is_blurred):
            pass

    def scan(self, tag_id: int, degrees: float = 80.0) -> None:
        hand = self.hand
        self.play(hand.walk_to(tag_id), hand.hold(0.5), hand.swing(degrees, 2), hand.stay())
