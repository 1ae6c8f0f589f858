"""The live walk, which any screen or test can drive.

The camera thread takes and saves captures (`Shutter`), and the walk's thread handles everything
else, so neither a slow exposure nor a slow analysis delays a decision. Commands return immediately.
Their outcomes go to one listener, which is called from the walk's threads and must only forward
them.
"""

import threading
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from queue import SimpleQueue

from fieldcam.camera.port import DEADLINE_S, FlashStereoDevice
from fieldcam.disk.defects import as_fieldcam_error
from fieldcam.errors import FieldcamError, ReadingDamaged
from fieldcam.positioning.fixes import Source
from fieldcam.session.aim.aiming import Aiming
from fieldcam.session.aim.preview_file import PreviewFile, preview_folder
from fieldcam.session.calibrating import CameraCalibration
from fieldcam.session.deciding.decide import decide
from fieldcam.session.deciding.shots import due_shot, second_shot
from fieldcam.session.doubt import Doubtful, NewDay, NotNow
from fieldcam.session.going_home import GoingHome
from fieldcam.session.locating import Locating
from fieldcam.session.old_files import OldFiles
from fieldcam.session.reading import Analysis, Readings
from fieldcam.session.shutter import Shot, Shutter
from fieldcam.session.viewing import WalkView
from fieldcam.store.seals import WHY
from fieldcam.store.store import Store
from fieldcam.values import EntryId, events
from fieldcam.values import commands as c
from fieldcam.values.events import AnotherDay
from fieldcam.values.state import CameraState
from fieldcam.values.status import AnalysisStatus

_Ordered = c.Shoot | c.SecondView | c.RestartAnalysis | c.BringHome | c.Refresh | c.Writing


def _same_day() -> None:
    """Report no date change, for visits whose date does not follow the clock."""


class LiveWalk:
    """One visit in an open store, which runs from construction until `close`."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], FlashStereoDevice],
        start_analysis: Callable[[Callable[[AnalysisStatus], None]], Analysis],
        listener: events.Listener,
        deadline_s: float = DEADLINE_S,
        calibration: CameraCalibration | None = None,
        another_day: Callable[[], AnotherDay | None] = _same_day,
        find_gps: Callable[[], Source | None] = lambda: None,
    ) -> None:
        """Start the walk's threads.

        `start_analysis` receives a callback for status changes. `calibration` is stored with each
        capture, and is None if the worker already knows the camera. `another_day` is called before
        each capture and reports whether a new visit may be needed. `find_gps` is polled until it
        finds a receiver.
        """
        self._store, self._tell, self._another_day = store, listener, another_day
        self._view = WalkView(store, visit)
        self._inbox: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._camera = CameraState.OPENING
        self._in_flight: Shot | None = None
        """The requested capture, until it is saved or fails."""
        self._camera_trouble = ""
        self._camera_notes: tuple[str, ...] = ()
        refresh = partial(self.do, c.Refresh())
        self._analysis = start_analysis(lambda status: refresh())
        self._calibration = calibration
        self._readings = Readings(
            self._view, self._analysis, self._inbox.put, listener, calibration
        )
        self._inbox.put(partial(self._readings.take_up, again=False))
        file = PreviewFile(preview_folder(store.folder.path))
        self._aiming = Aiming(file, self._analysis, listener, calibration)
        self._old_files = OldFiles(store.folder.path, listener)
        self._home = GoingHome(store.folder, refresh, self._report_sync)
        self._locating = Locating(find_gps, refresh, listener)
        self._thread = threading.Thread(target=self._run, name="walk", daemon=True)
        self._thread.start()
        self._shutter = Shutter(
            store,
            visit,
            open_camera,
            self._heard,
            partial(self.do, c.Shoot()),
            self._aiming,
            deadline_s,
            calibration,
            self._locating.position,
        )

    def do(self, command: c.Command) -> None:
        """Submit a command and return. All but preview commands run in the walk's thread."""
        match command:
            case c.StartPreview():
                self._shutter.start_preview()
            case c.StopPreview():
                self._shutter.stop_preview()
            case _:
                self._inbox.put(partial(self._obey, command))

    @property
    def is_responsive(self) -> bool:
        """Whether both threads are alive and the worker responds or is shown as stopped."""
        return self._thread.is_alive() and self._shutter.is_alive and self._analysis.answers

    def close(self) -> None:
        """Save any requested capture and stop. Unanalyzed captures stay pending in the store."""
        self._old_files.close()
        self._home.close()
        self._shutter.close()
        self._analysis.close()
        self._inbox.put(None)
        self._thread.join()
        self._locating.close()

    def _obey(self, command: _Ordered, insist: bool = False) -> None:
        try:
            done = self._carried_out(command, insist)
        except Doubtful as doubt:
            again = partial(self._obey, command, insist=True)
            self._tell(events.Doubted(doubt.message, partial(self._inbox.put, again)))
        except NotNow as refusal:
            self._tell(events.Refused(refusal.message, refusal.instead))
        except NewDay as question:
            self._tell(events.DayDoubted(question.day))
        else:
            if done:
                self._tell(events.Done(done))

    def _carried_out(self, command: _Ordered, insist: bool) -> str:
        match command:
            case c.Shoot():
                self._check_shutter()
                return self._sent(due_shot(self._view, insist))
            case c.SecondView():
                self._check_shutter()
                return self._sent(second_shot(self._view))
            case c.RestartAnalysis():
                self._analysis.restart()
                self._readings.take_up(again=True)
                return "The analysis was restarted."
            case c.BringHome(target):
                return self._home.start(target)
            case c.Refresh():
                return ""
            case _:
                return self._written(command, insist)

    def _written(self, command: c.Writing, insist: bool) -> str:
        """Run a command and write its consequences in one transaction."""
        if isinstance(command, c.OnShown):
            self._check_shown()
        done = self._store.together(self._decided, command, insist)
        if isinstance(command, c.CorrectTag):
            self._readings.read_as(command.tag_id)
        return done

    def _decided(self, command: c.Writing, insist: bool) -> str:
        """Apply a command, canceling any queued capture if it moves to another cluster."""
        before = self._view.place()
        done = decide(self._view, command, insist)
        here, shot = self._view.place(), self._in_flight
        if shot is None or here == before:
            return done
        if here == shot.place:
            self._shutter.moved_to = None
            return done
        self._shutter.moved_to = here
        if not self._shutter.drop():
            return done
        self._in_flight = None
        return f"{done} The queued photo of {shot.named} was canceled."

    def _check_shown(self) -> None:
        shot = self._in_flight
        if shot is not None and shot.expectation.tag_id == self._view.standing():
            raise NotNow("A photo is being taken here. Decide when it appears.")

    def _run(self) -> None:
        """Survive a failed task, but crash if the state cannot be published any more."""
        try:
            while (task := self._inbox.get()) is not None:
                try:
                    self._attempt(task)
                except Exception as error:
                    self._tell(events.TaskFailed(as_fieldcam_error(error)))
                if self._inbox.empty():
                    self._attempt(self._publish)
        except Exception as error:
            self._tell(events.WalkCrashed(as_fieldcam_error(error)))

    def _attempt(self, task: Callable[[], None]) -> None:
        """Run a task and report its storage errors, including those of repairing a result."""
        try:
            try:
                task()
            except ReadingDamaged as error:
                self._leave_out(error)
        except FieldcamError as error:
            self._tell(events.StorageTrouble(error))

    def _leave_out(self, damage: ReadingDamaged) -> None:
        """Revoke a corrupted result and analyze its capture again."""
        self._tell(events.Damaged(f"{damage.message} The photo will be analyzed again."))
        self._store.undo(damage.reading, why=WHY)
        self._readings.take_up(again=False)
        self.do(c.Refresh())

    def _publish(self) -> None:
        state = self._view.state()
        if state.shown is not None and state.shown.id in self._readings.under_way:
            state = replace(state, shown=replace(state.shown, read_again=True))
        self._aiming.due = state.tag_id
        camera = CameraState.EXPOSING if self._in_flight else self._camera
        status = self._analysis.status
        told = replace(
            state,
            camera=camera,
            camera_trouble=self._camera_trouble,
            camera_notes=self._camera_notes,
            analysis=status,
            homeward=self._home.state,
            uncalibrated=self._uncalibrated,
            gps=self._locating.status(),
        )
        self._tell(events.Changed(told))

    @property
    def _uncalibrated(self) -> str:
        return "" if self._calibration is None else self._calibration.problem

    def _check_shutter(self) -> None:
        """Refuse a second press during a capture, since the operator may have moved on."""
        if self._in_flight is not None:
            raise NotNow("A photo is being taken. Wait until it is saved.")
        if (day := self._another_day()) is not None:
            raise NewDay(day)

    def _sent(self, shot: Shot) -> str:
        self._in_flight, self._shutter.moved_to = shot, None
        self._shutter.fire(shot)
        return f"Photographing {shot.named}."

    def _report_sync(self, event: events.SyncEnded) -> None:
        """Queue the event, so that it follows the message that the sync has started."""
        self._inbox.put(partial(self._tell, event))

    def _heard(self, shot: Shot | None, event: events.ShutterEvent) -> None:
        """Forward a shutter event from the camera thread to the walk's thread."""
        self._inbox.put(partial(self._took, shot, event))

    def _took(self, shot: Shot | None, event: events.ShutterEvent) -> None:
        if shot is self._in_flight:
            self._in_flight = None
        if isinstance(event, events.CameraTrouble) and event.lost:
            self._camera, self._camera_trouble = CameraState.LOST, str(event.error)
        elif isinstance(event, events.CameraReady | events.Saved):
            self._camera = CameraState.READY
        if isinstance(event, events.CameraReady):
            self._camera_notes = tuple(n for n in event.notes if n != self._uncalibrated)
        self._tell(event)
        if shot is not None and isinstance(event, events.Saved):
            self._readings.submit(event.capture, shot.expectation, urgent=True)
