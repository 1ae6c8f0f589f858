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

from fieldcam.camera.port import FlashStereoDevice
from fieldcam.disk.defects import as_fieldcam_error
from fieldcam.errors import FieldcamError, FlashMissing, FrameIncomplete
from fieldcam.session.aim.aiming import Aiming
from fieldcam.session.calibrating import CameraCalibration
from fieldcam.session.viewing import Spot
from fieldcam.store.clock import Moment, now
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.store.store import Store
from fieldcam.values import (
    EntryId,
    Expectation,
    Position,
    RawPair,
    SavedCapture,
    cluster_name,
)
from fieldcam.values.events import (
    CameraReady,
    CameraTrouble,
    Saved,
    ShutterEvent,
    StorageTrouble,
    WalkCrashed,
)

PREVIEW_EVERY_S = 0.5
PREVIEW_DEADLINE_S = 1.0
REOPEN_EVERY_S = 2.0
ATTEND_EVERY_S = 2.0
"""The polling interval, which bounds the delay in noticing an unplugged cable."""
CLOSE_S = 5.0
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
    def place(self) -> Spot:
        """The operator's tag and tree at the time of the request."""
        return self.expectation.tag_id, self.tree

    @property
    def named(self) -> str:
        """The cluster's name as shown to the operator."""
        return cluster_name(self.expectation.tag_id)


class Shutter:
    """The owner of the camera, which takes one capture at a time and reconnects if needed."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], FlashStereoDevice],
        hear: Callable[[Shot | None, ShutterEvent], None],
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
        self._open_camera, self._hear, self._deadline_s = open_camera, hear, deadline_s
        self._pressed, self._aiming, self._calibration = pressed, aiming, calibration
        self._position = position
        self._camera: FlashStereoDevice | None = None
        self._looking, self._complaint, self._missed = False, "", ""
        self._lock = threading.Lock()
        self._waiting: Shot | None = None
        """The requested capture that has not started yet."""
        self.moved_to: Spot | None = None
        """The operator's new location during a capture, set under the store's lock."""
        self._orders: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="camera", daemon=True)
        self._thread.start()

    def fire(self, shot: Shot) -> None:
        """Queue a capture, which starts as soon as the camera is free."""
        with self._lock:
            self._waiting = shot
        self._orders.put(partial(self._take, shot))

    def drop(self) -> bool:
        """Cancel a capture that has not started, and return whether there was one."""
        with self._lock:
            dropped, self._waiting = self._waiting is not None, None
        return dropped

    def start_preview(self) -> None:
        """Start taking previews periodically."""
        self._orders.put(self._start_looking)

    def stop_preview(self) -> None:
        """Stop taking previews."""
        self._orders.put(self._stop_looking)

    @property
    def is_alive(self) -> bool:
        """Whether the camera thread is running."""
        return self._thread.is_alive()

    def close(self) -> None:
        """Finish the requested capture, close the camera and stop the thread."""
        self._orders.put(None)
        self._thread.join(CLOSE_S)

    def _run(self) -> None:
        try:
            self._serve()
        except Exception as error:
            self._hear(None, WalkCrashed(as_fieldcam_error(error)))

    def _serve(self) -> None:
        """Treat any error as a lost camera, which is reported and then reopened."""
        try:
            self._open()
        except Exception as error:
            self._hear(None, CameraTrouble(as_fieldcam_error(error)))
        while (order := self._next()) is not None:
            try:
                order()
            except Exception as error:
                self._lose(as_fieldcam_error(error))
        self._stop_looking()
        self._let_go()

    def _next(self) -> Callable[[], None] | None:
        """Return the next queued task, or the idle task if none arrives in time."""
        meanwhile, pause_s = self._meanwhile()
        try:
            return self._orders.get(timeout=pause_s)
        except Empty:
            return meanwhile

    def _meanwhile(self) -> tuple[Callable[[], None], float]:
        if self._camera is None:
            return self._reopen, REOPEN_EVERY_S
        if self._looking:
            return self._look, PREVIEW_EVERY_S
        return self._attend, ATTEND_EVERY_S

    def _open(self) -> FlashStereoDevice:
        camera = self._open_camera()
        try:
            camera.watch_shutter(self._pressed)
        except Exception:
            # Otherwise it would stay open and could not be reopened.
            camera.close()
            raise
        self._camera = camera
        self._hear(
            None, CameraReady(self._missed, (*camera.notes, *self._calibration_note(camera)))
        )
        self._missed = ""
        return camera

    def _calibration_note(self, camera: FlashStereoDevice) -> tuple[str, ...]:
        if self._calibration is None:
            return ()
        problem = self._calibration.problem or self._calibration.doubt(camera.serials)
        return (problem,) if problem else ()

    def _reopen(self) -> None:
        # The loss was reported already, and the next capture reports why opening fails.
        with suppress(Exception):
            self._open()

    def _attend(self) -> None:
        if self._camera is not None:
            self._camera.attend()
            self._complaint = ""

    def _start_looking(self) -> None:
        self._looking = True
        self._look()

    def _stop_looking(self) -> None:
        self._looking = False
        self._aiming.stop()

    def _look(self) -> None:
        if self._camera is None:
            return
        preview = self._camera.preview(PREVIEW_DEADLINE_S)
        if preview is not None:
            self._complaint = ""
            self._aiming.show(preview)

    def _lose(self, error: FieldcamError) -> None:
        """Report the error first, because closing an unresponsive camera takes seconds."""
        self._complain(error)
        self._let_go()

    def _complain(self, error: FieldcamError) -> None:
        """Report an error unless it repeats, as with a camera that fails after every opening."""
        if error.message != self._complaint:
            self._hear(None, CameraTrouble(error))
        self._complaint = error.message

    def _take(self, shot: Shot) -> None:
        """Take and save a capture, checking for disk space before the flash fires."""
        if self._waiting is not shot:
            return
        try:
            self._store.space.check()
        except Exception as error:
            self._hear(shot, StorageTrouble(as_fieldcam_error(error)))
            return
        try:
            camera = self._camera or self._open()
            if not self._begins(shot):
                return  # It was canceled while the camera was opening.
            shutter, position = now(), self._position()
            raw = camera.capture(self._deadline_s)
        except (FrameIncomplete, FlashMissing) as error:
            self._hear(shot, CameraTrouble(error, lost=False))
            return
        except Exception as error:
            failure = as_fieldcam_error(error)
            self._missed = failure.message
            self._hear(shot, CameraTrouble(failure))
            self._let_go()
            return
        self._complaint = ""
        started = perf_counter()
        try:
            saved = self._save(shot, raw, shutter, position)
        except Exception as error:
            self._hear(shot, StorageTrouble(as_fieldcam_error(error)))
            return
        duration_ms = (perf_counter() - started) * 1000
        self._hear(shot, Saved(saved, shot.expectation.tag_id, duration_ms))

    def _begins(self, shot: Shot) -> bool:
        """Return whether a capture is still wanted. After this it cannot be canceled."""
        with self._lock:
            wanted, self._waiting = self._waiting is shot, None
        return wanted

    def _save(
        self, shot: Shot, raw: RawPair, shutter: Moment, position: Position | None
    ) -> SavedCapture:
        """Save a capture under the cluster for which it was requested."""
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
            followed_by=self._where_the_operator_went,
        )

    def _where_the_operator_went(self) -> tuple[Event, ...]:
        """Return a move event, so that a late capture does not move the operator back."""
        if self.moved_to is None:
            return ()
        tag_id, tree = self.moved_to
        return (Event(EventKind.WENT_TO, self._visit, tag_id=tag_id, tree=tree),)

    def _let_go(self) -> None:
        # Forget the camera first, so that it is reopened even if closing fails.
        camera, self._camera = self._camera, None
        if camera is None:
            return
        try:
            camera.close()
        except Exception as error:
            self._complain(as_fieldcam_error(error))
