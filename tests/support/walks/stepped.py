"""A real walk and store, whose camera thread and worker answer only when a test says so."""

from collections import deque
from dataclasses import replace
from queue import SimpleQueue
from unittest.mock import patch

from fieldcam.camera.autocapture.machine import MAX_MISSED_PREVIEWS
from fieldcam.errors import CameraUnpluggedError, FlashError
from fieldcam.season.commands.navigation import PhotoRequest
from fieldcam.season.commands.state import WalkState
from fieldcam.types import Preview, Reason, ReasonCode, SavedCapture, Status, Verdict
from fieldcam.types.aiming import PreviewResult
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.shutter import Shutter
from support.factories.clusters import Pose, made_view, ring
from support.factories.cues import make_preview
from support.factories.results import encoded
from support.hand import Frames, Hand
from support.requests import Request
from support.walks.live import WalkHarness
from support.walks.stored import raw_pair

UNPLUGGED = CameraUnpluggedError("No camera answers.", "Plug it in.")


class SteppedShutter(Shutter):
    """The real shutter without its thread. It holds each request until it is told to answer."""

    def _run(self) -> None:
        self.shots: deque[PhotoRequest] = deque()
        self.previews_due = 0
        self.intervals_s: list[float] = []
        """How long after the one before each preview was to be taken."""

    def fire(self, shot: PhotoRequest) -> None:
        self.shots.append(shot)

    def request_preview(self, interval_s: float) -> None:
        self.previews_due += 1
        self.intervals_s.append(interval_s)

    def open(self) -> None:
        self._open()

    def lose(self) -> None:
        self._report_loss(UNPLUGGED)
        self._close_camera()

    def take(self) -> None:
        self._take(self.shots.popleft())

    def show(self, preview: Preview | None, seen: PreviewResult | None) -> None:
        self.previews_due -= 1
        self._report.preview(preview, seen)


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
        self.shutter: SteppedShutter
        self._start()

    def restart(self) -> None:
        """Quit, which saves a photo that is being taken, and start again."""
        self.expose()
        self.harness.live.close()
        self.harness.listener.drain()
        self._analyzed = len(self.harness.analysis.waiting)
        self._start()
        self.plug(self.harness.camera.plugged)

    def _start(self) -> None:
        def create(*arguments: object) -> SteppedShutter:
            self.shutter = SteppedShutter(*arguments)  # type: ignore[arg-type]
            self.shutter.close()
            return self.shutter

        with (
            patch("fieldcam.workflows.walk.live_walk.Shutter", create),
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
                if self.shutter.previews_due and self.harness.camera.plugged:
                    self.shutter.show(replace(make_preview(), time_s=time_s), seen)
                    self.settle()
                self.expose()

    def withhold_frames(self) -> None:
        """Let a camera that stays connected send no frame for some seconds."""
        for _ in range(MAX_MISSED_PREVIEWS):
            self.shutter.show(None, None)
            self.settle()

    def expose(self, has_flash: bool = True) -> None:
        """Take the shots that are waiting."""
        while self.shutter.shots:
            aim, known = self._aims.popleft(), len(self.events)
            pair = raw_pair(len(self.subjects))
            outcome = [pair if has_flash else FlashError("The flash did not fire.")]
            if self.harness.camera.plugged:
                with patch.object(self.harness.camera, "capture", side_effect=outcome):
                    self.shutter.take()
            else:
                self.shutter.take()
            self.settle()
            for event in self.events[known:]:
                if isinstance(event, messages.Saved):
                    self.subjects.append(aim)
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
