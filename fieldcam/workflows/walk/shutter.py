"""The camera thread, which takes the requested previews and photos, and saves the photos.

It decides nothing. It answers each request once, and reopens a lost camera automatically.
"""

import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from queue import Empty, SimpleQueue
from time import perf_counter

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.camera.interface import StereoCamera
from fieldcam.errors import FieldcamError, FlashError, IncompleteFrameError
from fieldcam.season.commands.navigation import PhotoRequest
from fieldcam.season.queries.calibration import CameraCalibration
from fieldcam.storage.journal.entries import Moment
from fieldcam.storage.store.store import Store, now
from fieldcam.types import EntryId, Position, Preview, RawPair, SavedCapture, SideBySideFrame
from fieldcam.types.aiming import PreviewResult
from fieldcam.worker.previews import PreviewAnalyzer
from fieldcam.workflows.walk.messages import (
    CameraFailed,
    CameraReady,
    Saved,
    ShutterMessage,
    StorageFailed,
    TaskFailed,
    WalkCrashed,
)

PREVIEW_DEADLINE_S = 1.0
REOPEN_EVERY_S = 2.0
POLL_EVERY_S = 2.0
"""The polling interval, which bounds the delay in noticing an unplugged cable."""
CLOSE_TIMEOUT_S = 5.0
"""How long closing waits for a capture in progress."""


@dataclass(frozen=True, slots=True)
class ShutterCallbacks:
    """The callbacks for the camera thread's events. They must return at once."""

    camera: Callable[[ShutterMessage], None]
    """Receives whatever does not answer a request."""
    outcome: Callable[[Saved | CameraFailed | StorageFailed], None]
    """Receives the answer to each `fire`."""
    preview: Callable[[Preview | None, PreviewResult | None], None]
    """Receives the answer to each `request_preview`, which is None twice without a frame."""
    pressed: Callable[[], None]
    """Is called when the camera's own button is pressed."""


class Shutter:
    """The camera thread, which takes previews and photos, and reopens a lost camera."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], StereoCamera],
        previews: PreviewAnalyzer,
        callbacks: ShutterCallbacks,
        deadline_s: float,
        calibration: CameraCalibration | None = None,
        position: Callable[[], Position | None] = lambda: None,
    ) -> None:
        """Start the camera thread.

        Args:
            store: The data folder in which captures are saved.
            visit: The visit that the captures belong to.
            open_camera: Opens the camera. It is called again after a loss.
            previews: Finds the tags and the motion in each preview.
            callbacks: The receivers of the thread's reports.
            deadline_s: The time limit for receiving a stereo pair.
            calibration: The calibration to store with each capture, or None if the analysis worker
                already knows the camera.
            position: Returns the GPS position for each capture. It must not block.
        """
        self._store = store
        self._visit = visit
        self._report = callbacks
        self._open_camera = open_camera
        self._previews = previews
        self._deadline_s = deadline_s
        self._calibration = calibration
        self._position = position
        self._camera: StereoCamera | None = None
        self._previewed_s = 0.0
        """When the last preview began, on the `perf_counter` clock."""
        self._last_error = ""
        """The last error message, to recognize a repeat. It is empty after a success."""
        self._missed = ""
        """Why a capture was lost with the camera, to report when that is back. Empty if none."""
        self._preview_due_s: float | None = None
        """When to take the requested preview, or None if none is requested."""
        self._tasks: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="camera", daemon=True)
        self._thread.start()

    def fire(self, shot: PhotoRequest) -> None:
        """Queue a capture to be taken and saved. It does not wait for a scheduled preview."""
        self._tasks.put(partial(self._take, shot))

    def request_preview(self, interval_s: float) -> None:
        """Schedule one preview for `interval_s` after the start of the last one.

        If the camera is lost, the preview is taken once it has been reopened.
        """
        self._tasks.put(partial(self._schedule_preview, interval_s))

    @property
    def is_alive(self) -> bool:
        """Whether the camera thread is running."""
        return self._thread.is_alive()

    def close(self) -> None:
        """Finish the requested capture, close the camera and stop the thread."""
        self._tasks.put(None)
        self._thread.join(CLOSE_TIMEOUT_S)

    def _run(self) -> None:
        """Run the camera thread's loop, reporting an unexpected error as a crash of the walk."""
        try:
            self._serve()
        except Exception as error:
            self._report.camera(WalkCrashed(as_fieldcam_error(error)))

    def _serve(self) -> None:
        """Open the camera and run queued tasks until closed.

        Any error is treated as a lost camera, which is reported and then reopened.
        """
        try:
            self._open()
        except Exception as error:
            self._report.camera(CameraFailed(as_fieldcam_error(error)))
        while (task := self._next_task()) is not None:
            try:
                task()
            except Exception as error:
                self._report_loss(as_fieldcam_error(error))
                self._close_camera()  # Last, because an unresponsive camera takes seconds.
        self._previews.close()
        self._close_camera()

    def _next_task(self) -> Callable[[], None] | None:
        """Wait for the next queued task and return it, or None if the thread should stop.

        If nothing is queued in time, return an idle task: reopening a lost camera, checking the
        connection, or taking the preview that has become due.
        """
        if self._camera is None:
            idle_task = self._reopen
            pause_s = REOPEN_EVERY_S
        elif self._preview_due_s is None:
            idle_task = self._poll
            pause_s = POLL_EVERY_S
        else:
            idle_task = self._take_preview
            pause_s = max(self._preview_due_s - perf_counter(), 0)
        try:
            return self._tasks.get(timeout=pause_s)
        except Empty:
            return idle_task

    def _open(self) -> StereoCamera:
        """Open the camera, listen for its shutter button and report that it is ready."""
        camera = self._open_camera()
        try:
            camera.watch_shutter(self._report.pressed)
        except Exception:
            # Otherwise it would stay open and could not be reopened.
            camera.close()
            raise
        self._camera = camera
        notes = (*camera.notes, *self._check_calibration(camera))
        self._report.camera(CameraReady(self._missed, notes))
        self._missed = ""
        return camera

    def _check_calibration(self, camera: StereoCamera) -> tuple[str, ...]:
        """Return a warning if the calibration is unusable or for another camera, else ()."""
        if self._calibration is None:
            return ()
        problem = self._calibration.problem or self._calibration.check_serials(camera.serials)
        return (problem,) if problem else ()

    def _reopen(self) -> None:
        with suppress(Exception):  # The loss was reported already.
            self._open()

    def _poll(self) -> None:
        """Check that the camera is still connected, raising an error if it is not."""
        if self._camera is not None:
            self._camera.check_connected()
            self._last_error = ""

    def _schedule_preview(self, interval_s: float) -> None:
        self._preview_due_s = self._previewed_s + interval_s

    def _take_preview(self) -> None:
        """Take and analyze the requested preview, and report it, or None if there is no frame.

        If the camera raises an error, the request stays due until the camera is reopened.
        """
        assert self._camera is not None
        self._previewed_s = perf_counter()
        if (preview := self._camera.preview(PREVIEW_DEADLINE_S)) is None:
            self._poll()  # A rig without previews would otherwise hide a pulled cable.
        seen = None if preview is None else self._analyze(preview)
        self._preview_due_s = None
        self._report.preview(preview, seen)

    def _analyze(self, preview: Preview) -> PreviewResult:
        """Return the tags and the motion in a preview.

        If the analysis fails, return an empty result so that the frame is still shown. An error
        that repeats is reported only the first time.
        """
        try:
            calibration = None if self._calibration is None else self._calibration.file
            seen = self._previews.analyze(preview, calibration)
        except Exception as error:
            if str(error) != self._last_error:
                self._report.camera(TaskFailed(as_fieldcam_error(error)))
            self._last_error = str(error)
            return PreviewResult()
        self._last_error = ""
        return seen

    def _report_loss(self, error: FieldcamError) -> None:
        """Report a lost camera, marking the report as repeated if the error is the last one again.

        The walk does not show a repeated error, which would otherwise appear after each reopening.
        """
        self._report.camera(CameraFailed(error, is_repeated=error.message == self._last_error))
        self._last_error = error.message

    def _take(self, shot: PhotoRequest) -> None:
        """Take a capture and report its outcome. A lost camera is closed, to be reopened."""
        outcome = self._capture(shot)
        self._report.outcome(outcome)
        if isinstance(outcome, CameraFailed) and outcome.lost:
            self._missed = outcome.error.message
            self._close_camera()

    def _capture(self, shot: PhotoRequest) -> Saved | CameraFailed | StorageFailed:
        """Take and save a capture, checking for disk space before the flash fires."""
        try:
            self._store.space.check()
        except Exception as error:
            return StorageFailed(as_fieldcam_error(error))
        try:
            camera = self._camera or self._open()
            shutter_moment = now()
            position = self._position()
            raw = camera.capture(self._deadline_s)
        except Exception as error:
            # These two errors cost only this photo. After any other, the camera must be reopened.
            is_lost = not isinstance(error, IncompleteFrameError | FlashError)
            return CameraFailed(as_fieldcam_error(error), is_lost)
        self._last_error = ""
        started = perf_counter()
        try:
            saved = self._save(shot, raw, shutter_moment, position)
        except Exception as error:
            return StorageFailed(as_fieldcam_error(error))
        return Saved(saved, shot.tag_id, (perf_counter() - started) * 1000)

    def _save(
        self,
        shot: PhotoRequest,
        raw: RawPair | SideBySideFrame,
        shutter: Moment,
        position: Position | None,
    ) -> SavedCapture:
        """Store the `raw` images of a shot, with the time of the `shutter` and the GPS position."""
        return self._store.save(
            raw,
            self._visit,
            tag_expected=shot.tag_id,
            view=shot.view,
            retake_of=shot.retake_of,
            pass_id=shot.pass_id,
            is_followed=shot.is_followed,
            shutter=shutter,
            tree=shot.tree,
            calibration=None if self._calibration is None else self._calibration.stored,
            position=position,
            requested_at=shot.logical_time,
        )

    def _close_camera(self) -> None:
        """Close and forget the camera if it is open, reporting any error without raising it."""
        # Forget the camera first, so that it is reopened even if closing fails.
        camera = self._camera
        self._camera = None
        if camera is None:
            return
        try:
            camera.close()
        except Exception as error:
            self._report_loss(as_fieldcam_error(error))
