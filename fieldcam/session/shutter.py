"""The camera thread, which captures, saves and reports without waiting for anything else.

Between captures it takes previews while the operator aims, and it tries to reopen a lost camera.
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
from fieldcam.session.aiming import Aiming
from fieldcam.session.calibration import CameraCalibration
from fieldcam.session.view import Location
from fieldcam.store.rows.base import Moment, now
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.store.store import Store
from fieldcam.types import (
    EntryId,
    Expectation,
    Position,
    RawPair,
    SavedCapture,
    SideBySideFrame,
    cluster_name,
)
from fieldcam.types.events import (
    CameraFailed,
    CameraReady,
    Saved,
    ShutterEvent,
    StorageFailed,
    WalkCrashed,
)

PREVIEW_DEADLINE_S = 1.0
REOPEN_EVERY_S = 2.0
POLL_EVERY_S = 2.0
"""The polling interval, which bounds the delay in noticing an unplugged cable."""
CLOSE_TIMEOUT_S = 5.0
"""How long closing waits for a capture in progress."""


@dataclass(frozen=True, slots=True)
class Shot:
    """A request for one capture."""

    expectation: Expectation
    view: int = 1
    retake_of: EntryId | None = None
    tree: EntryId | None = None
    """The tree at the time of the request. A new tag is assigned to it."""

    @property
    def location(self) -> Location:
        """The operator's tag and tree at the time of the request."""
        return self.expectation.tag_id, self.tree

    @property
    def label(self) -> str:
        """The cluster's name as shown to the operator."""
        return cluster_name(self.expectation.tag_id)


class Shutter:
    """The owner of the camera, which takes one capture at a time and reconnects if needed."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], StereoCamera],
        notify: Callable[[Shot | None, ShutterEvent], None],
        pressed: Callable[[], None],
        aiming: Aiming,
        deadline_s: float,
        calibration: CameraCalibration | None = None,
        position: Callable[[], Position | None] = lambda: None,
    ) -> None:
        """Start the camera thread.

        `pressed` is called when the camera's own button is pressed. `calibration` is stored with
        each capture if the worker does not know the camera. `position` is called for each capture
        and must not block.
        """
        self._store, self._visit = store, visit
        self._open_camera, self._notify, self._deadline_s = open_camera, notify, deadline_s
        self._pressed, self._aiming, self._calibration = pressed, aiming, calibration
        self._position = position
        self._camera: StereoCamera | None = None
        self._previewed_s, self._last_error, self._missed = 0.0, "", ""
        self._lock = threading.Lock()
        self._waiting: Shot | None = None
        """The requested capture that has not started yet."""
        self.moved_to: Location | None = None
        """The operator's new location during a capture, set under the store's lock."""
        self._tasks: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="camera", daemon=True)
        self._thread.start()

    def fire(self, shot: Shot) -> None:
        """Queue a capture, which starts as soon as the camera is free."""
        with self._lock:
            self._waiting = shot
        self._tasks.put(partial(self._take, shot))

    def cancel(self) -> bool:
        """Cancel a capture that has not started, and return whether there was one."""
        with self._lock:
            dropped, self._waiting = self._waiting is not None, None
        return dropped

    def start_preview(self) -> None:
        """Start taking previews periodically."""
        self._tasks.put(self._aiming.start)

    def stop_preview(self) -> None:
        """Stop taking previews."""
        self._tasks.put(self._aiming.stop)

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
            self._notify(None, WalkCrashed(as_fieldcam_error(error)))

    def _serve(self) -> None:
        """Open the camera and run queued tasks until closed.

        Any error is treated as a lost camera, which is reported and then reopened.
        """
        try:
            self._open()
        except Exception as error:
            self._notify(None, CameraFailed(as_fieldcam_error(error)))
        while (task := self._next_task()) is not None:
            try:
                task()
            except Exception as error:
                self._report_error(as_fieldcam_error(error))
                self._close_camera()  # Last, because an unresponsive camera takes seconds.
        self._aiming.stop()
        self._close_camera()

    def _next_task(self) -> Callable[[], None] | None:
        """Return the next queued task, or the idle task if none arrives in time."""
        idle_task, pause_s = self._get_idle_task()
        try:
            return self._tasks.get(timeout=pause_s)
        except Empty:
            return idle_task

    def _get_idle_task(self) -> tuple[Callable[[], None], float]:
        """Return the task to run when the queue is empty, and the seconds to wait before it.

        The task reopens the camera, takes a preview or checks the connection.
        """
        if self._camera is None:
            return self._reopen, REOPEN_EVERY_S
        if self._aiming.is_live:
            return self._take_preview, max(
                self._previewed_s + self._aiming.frame_s - perf_counter(), 0
            )
        return self._poll, POLL_EVERY_S

    def _open(self) -> StereoCamera:
        """Open the camera, listen for its shutter button and report that it is ready."""
        camera = self._open_camera()
        try:
            camera.watch_shutter(self._pressed)
        except Exception:
            # Otherwise it would stay open and could not be reopened.
            camera.close()
            raise
        self._camera = camera
        self._notify(
            None, CameraReady(self._missed, (*camera.notes, *self._check_calibration(camera)))
        )
        self._missed = ""
        return camera

    def _check_calibration(self, camera: StereoCamera) -> tuple[str, ...]:
        """Return a warning if the calibration is unusable or for another camera, else ()."""
        if self._calibration is None:
            return ()
        problem = self._calibration.problem or self._calibration.check_serials(camera.serials)
        return (problem,) if problem else ()

    def _reopen(self) -> None:
        # The loss was reported already, and the next capture reports why opening fails.
        with suppress(Exception):
            self._open()

    def _poll(self) -> None:
        """Check that the camera is still connected, raising an error if it is not."""
        if self._camera is not None:
            self._camera.check_connected()
            self._last_error = ""

    def _take_preview(self) -> None:
        """Get one preview from the camera and pass it on, unless a capture was requested."""
        assert self._camera is not None
        self._previewed_s = perf_counter()
        preview = self._camera.preview(PREVIEW_DEADLINE_S)
        if preview is None:
            self._poll()  # A rig without previews would otherwise hide a pulled cable.
        elif self._waiting is None:
            self._last_error = ""
            self._aiming.show(preview)

    def _report_error(self, error: FieldcamError) -> None:
        """Report an error unless it repeats, as with a camera that fails after every opening."""
        if error.message != self._last_error:
            self._notify(None, CameraFailed(error))
        self._last_error = error.message

    def _take(self, shot: Shot) -> None:
        """Take and save a capture, checking for disk space before the flash fires."""
        if self._waiting is not shot:
            return
        try:
            self._store.space.check()
        except Exception as error:
            self._notify(shot, StorageFailed(as_fieldcam_error(error)))
            return
        try:
            camera = self._camera or self._open()
            if not self._claim(shot):
                return  # It was canceled while the camera was opening.
            shutter, position = now(), self._position()
            raw = camera.capture(self._deadline_s)
        except (IncompleteFrameError, FlashError) as error:
            self._notify(shot, CameraFailed(error, lost=False))
            return
        except Exception as error:
            failure = as_fieldcam_error(error)
            self._missed = failure.message
            self._notify(shot, CameraFailed(failure))
            self._close_camera()
            return
        self._last_error = ""
        started = perf_counter()
        try:
            saved = self._save(shot, raw, shutter, position)
        except Exception as error:
            self._notify(shot, StorageFailed(as_fieldcam_error(error)))
            return
        self._previewed_s = perf_counter()  # The next preview would compete with the analysis.
        duration_ms = (perf_counter() - started) * 1000
        self._notify(shot, Saved(saved, shot.expectation.tag_id, duration_ms))

    def _claim(self, shot: Shot) -> bool:
        """Take the waiting capture request, and return whether it is still `shot`.

        After this the request cannot be canceled.
        """
        with self._lock:
            wanted, self._waiting = self._waiting is shot, None
        return wanted

    def _save(
        self, shot: Shot, raw: RawPair | SideBySideFrame, shutter: Moment, position: Position | None
    ) -> SavedCapture:
        return self._store.save(
            raw,
            visit=self._visit,
            tag_expected=shot.expectation.tag_id,
            view=shot.view,
            retake_of=shot.retake_of,
            shutter=shutter,
            tree=shot.tree,
            calibration=None if self._calibration is None else self._calibration.name,
            position=position,
            followed_by=self._build_move_events,
        )

    def _build_move_events(self) -> tuple[Event, ...]:
        """Return an event if the operator selected another cluster or tree during the capture.

        It is stored after the capture, so that a slow capture does not undo the selection.
        """
        if self.moved_to is None:
            return ()
        tag_id, tree = self.moved_to
        return (Event(EventKind.WENT_TO, self._visit, tag_id=tag_id, tree=tree),)

    def _close_camera(self) -> None:
        """Close and forget the camera if it is open, reporting any error without raising it."""
        # Forget the camera first, so that it is reopened even if closing fails.
        camera, self._camera = self._camera, None
        if camera is None:
            return
        try:
            camera.close()
        except Exception as error:
            self._report_error(as_fieldcam_error(error))
