"""The camera thread, which streams previews and takes photos, and the thread that saves those.

They decide nothing. Each photo gets one outcome, and a lost camera is reopened automatically.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from functools import partial
from queue import Empty, SimpleQueue
from time import perf_counter

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.camera.interface import StereoCamera
from fieldcam.errors import (
    CameraUnpluggedError,
    FieldcamError,
    FlashError,
    IncompleteFrameError,
    LatePhotoError,
)
from fieldcam.season.commands.navigation import PhotoRequest
from fieldcam.season.queries.calibration import CameraCalibration
from fieldcam.storage.journal.entries import Moment
from fieldcam.storage.store.store import Store, now
from fieldcam.types import EntryId, Preview, RawPair, SideBySideFrame
from fieldcam.workflows.walk.messages import (
    CameraFailed,
    CameraReady,
    Saved,
    ShutterMessage,
    StorageFailed,
    WalkCrashed,
)

PREVIEW_DEADLINE_S = 1.0
REOPEN_EVERY_S = 2.0
POLL_EVERY_S = 2.0
"""The polling interval, which bounds the delay in noticing an unplugged cable."""
CLOSE_TIMEOUT_S = 5.0
"""How long closing waits for a capture in progress."""
MAX_LATE_PHOTOS = 5
"""A photo that comes too late is ordered again. This many in a row are reported."""
MAX_DAMAGED_PREVIEWS = 8
"""This many in a row, or about a second of them, are reported."""
PhotoOutcome = Saved | CameraFailed | StorageFailed | None
"""None if there is no photo, but nothing to tell the operator either."""


@dataclass(frozen=True, slots=True)
class ShutterCallbacks:
    """The callbacks for the camera thread's events. They must return at once."""

    camera: Callable[[ShutterMessage], None]
    """Receives whatever is neither a preview nor an outcome."""
    outcome: Callable[[PhotoOutcome], None]
    """Receives the answer to each `fire`."""
    preview: Callable[[Preview | None], None]
    """Receives each frame of the stream, or None in place of one that is damaged or missing."""
    pressed: Callable[[], None]
    """Is called when the camera's own button is pressed."""


@dataclass(frozen=True, slots=True, eq=False)
class _Photo:
    """A photo on its way to the disk."""

    raw: RawPair | SideBySideFrame
    request: Future[PhotoRequest | None]
    moment: Moment


class Shutter:
    """The camera thread and the saving thread."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], StereoCamera],
        deadline_s: float,
        calibration: CameraCalibration | None = None,
    ) -> None:
        """Prepare the threads.

        Args:
            store: The data folder in which captures are saved.
            visit: The visit that the captures belong to.
            open_camera: Opens the camera. It is called again after a loss.
            deadline_s: The time limit for receiving a stereo pair.
            calibration: The calibration to store with each capture, or None if the analysis worker
                already knows the camera.
        """
        self._store = store
        self._visit = visit
        self._open_camera = open_camera
        self._deadline_s = deadline_s
        self._calibration = calibration
        self._camera: StereoCamera | None = None
        self._previewed_s = 0.0
        """When the last preview began, on the `perf_counter` clock."""
        self._polled_s = 0.0
        """When the connection was last checked, on the same clock."""
        self._late_photos = 0
        """The number of photos in a row that came too late."""
        self._damaged_previews = 0
        """The number of previews in a row that were damaged."""
        self._reported: set[str] = set()
        """The error messages since the camera last worked, to recognize a repeat."""
        self._was_unplugged = False
        """Whether an unplugging was reported, so that failing to reopen needs no other report."""
        self._missed = ""
        """Why a capture was lost with the camera, to report when that is back. Empty if none."""
        self._interval_s: float | None = None
        """The time between previews, or None while none are wanted."""
        self._tasks: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._unsaved: SimpleQueue[_Photo | None] = SimpleQueue()
        """It holds at most one photo, because the next is fired only after its outcome."""
        self._last_request: Future[PhotoRequest | None] | None = None
        self._camera_thread = threading.Thread(
            target=self._run, args=[self._serve], name="camera", daemon=True
        )
        self._saving_thread = threading.Thread(
            target=self._run, args=[self._save_photos], name="saving", daemon=True
        )

    def start(self, callbacks: ShutterCallbacks) -> None:
        """Start the threads, which open the camera."""
        self._report = callbacks
        self._camera_thread.start()
        self._saving_thread.start()

    def stream(self, interval_s: float | None) -> None:
        """Set the time between previews, or stop them with None. A reopened camera keeps it."""
        if interval_s != self._interval_s:
            self._interval_s = interval_s
            self._tasks.put(lambda: None)  # This ends the wait for the old interval.

    def fire(self, request: Future[PhotoRequest | None], at_s: float | None) -> None:
        """Take a photo before the next preview, and save it once its `request` is known.

        `at_s` is as in `StereoCamera.capture`.
        """
        self._last_request = request
        self._tasks.put(partial(self._take, request, at_s))

    @property
    def is_alive(self) -> bool:
        """Whether both threads are running."""
        return self._camera_thread.is_alive() and self._saving_thread.is_alive()

    def close(self) -> None:
        """Take and save the requested photo, close the camera and stop the threads."""
        self._tasks.put(None)
        self._camera_thread.join(CLOSE_TIMEOUT_S)
        self._unsaved.put(None)
        self._saving_thread.join(CLOSE_TIMEOUT_S)
        # That limit is for a walk that has crashed. A slow disk gets all the time that it needs.
        if self._last_request is not None and self._last_request.done():
            self._saving_thread.join()

    def _run(self, loop: Callable[[], None]) -> None:
        """Run a thread's loop, reporting an unexpected error as a crash of the walk."""
        try:
            loop()
        except Exception as error:
            self._report.camera(WalkCrashed(as_fieldcam_error(error)))

    def _serve(self) -> None:
        """Open the camera and run queued tasks until closed.

        Any error is treated as a lost camera, which is reported and then reopened.
        """
        self._reopen()
        while (task := self._next_task()) is not None:
            try:
                task()
            except Exception as error:
                self._report_loss(as_fieldcam_error(error))
                self._was_unplugged = isinstance(error, CameraUnpluggedError)
                self._close_camera()  # Last, because an unresponsive camera takes seconds.
        self._close_camera()

    def _next_task(self) -> Callable[[], None] | None:
        """Wait for the next queued task and return it, or None if the thread should stop.

        If nothing is queued in time, return an idle task: reopening a lost camera, checking the
        connection, or taking the preview that has become due.
        """
        if self._camera is None:
            idle_task = self._reopen
            pause_s = REOPEN_EVERY_S
        elif (interval_s := self._interval_s) is None:
            idle_task = self._poll
            pause_s = POLL_EVERY_S
        else:
            idle_task = self._take_preview
            pause_s = max(self._previewed_s + interval_s - perf_counter(), 0)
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
        try:
            self._open()
        except Exception as error:
            if not (self._was_unplugged and isinstance(error, CameraUnpluggedError)):
                self._was_unplugged = False
                self._report_loss(as_fieldcam_error(error))

    def _poll(self) -> None:
        """Check that the camera is still connected, raising an error if it is not."""
        if self._camera is not None:
            self._polled_s = perf_counter()
            self._camera.check_connected()
        if self._interval_s is None:  # Otherwise, only a frame shows that the camera works.
            self._reported.clear()

    def _take_preview(self) -> None:
        assert self._camera is not None
        self._previewed_s = perf_counter()
        try:
            preview = self._camera.preview(PREVIEW_DEADLINE_S)
        except IncompleteFrameError as error:
            preview = None
            self._damaged_previews += 1
            is_lasting = self._damaged_previews >= MAX_DAMAGED_PREVIEWS
            if is_lasting and error.message not in self._reported:
                self._reported.add(error.message)
                self._report.camera(CameraFailed(error, lost=False))
        self._report.preview(preview)
        # A rig's previews would not show that the right camera's cable was pulled.
        if preview is None or self._previewed_s - self._polled_s > POLL_EVERY_S:
            self._poll()
        if preview is not None:
            self._damaged_previews = 0
            self._reported.clear()

    def _report_loss(self, error: FieldcamError) -> None:
        """Report a lost camera, marking the report as repeated if the error is not new.

        The walk does not show a repeated error, which would otherwise appear after each reopening.
        """
        self._report.camera(CameraFailed(error, is_repeated=error.message in self._reported))
        self._reported.add(error.message)

    def _take(self, request: Future[PhotoRequest | None], at_s: float | None) -> None:
        """Take a photo and queue it for saving, or else report its outcome."""
        try:
            self._store.space.check()  # Before the flash fires.
        except Exception as error:
            self._report.outcome(StorageFailed(as_fieldcam_error(error)))
            return
        try:
            camera = self._camera or self._open()
            moment = now()
            raw = camera.capture(self._deadline_s, at_s)
        except LatePhotoError as error:
            self._late_photos += 1
            if self._late_photos == MAX_LATE_PHOTOS:
                self._report.camera(CameraFailed(error, lost=False))
            self._report.outcome(None)
        except (IncompleteFrameError, FlashError) as error:
            self._report.outcome(CameraFailed(error, lost=False))
        except Exception as error:  # After any other error, the camera must be reopened.
            failure = CameraFailed(as_fieldcam_error(error))
            self._report.outcome(failure)
            self._missed = failure.error.message
            self._was_unplugged = isinstance(error, CameraUnpluggedError)
            self._close_camera()
            self._reported.add(self._missed)
        else:
            self._reported.clear()
            self._late_photos = 0
            self._unsaved.put(_Photo(raw, request, moment))

    def _save_photos(self) -> None:
        while (photo := self._unsaved.get()) is not None:
            self._report.outcome(self._save(photo))

    def _save(self, photo: _Photo) -> PhotoOutcome:
        started = perf_counter()
        try:
            if (shot := photo.request.result()) is None:
                return None
            saved = self._store.save(
                photo.raw,
                self._visit,
                tag_expected=shot.tag_id,
                view=shot.view,
                retake_of=shot.retake_of,
                pass_id=shot.pass_id,
                is_followed=shot.is_followed,
                shutter=photo.moment,
                tree=shot.tree,
                calibration=None if self._calibration is None else self._calibration.stored,
                requested_at=shot.logical_time,
            )
        except Exception as error:
            return StorageFailed(as_fieldcam_error(error))
        return Saved(saved, shot.tag_id, (perf_counter() - started) * 1000, photo.raw.time_s)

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
