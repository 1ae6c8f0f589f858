"""The live walk, which any screen or test can drive, and its assembly from a camera and a worker.

The camera thread takes and saves captures (`Shutter`), and the walk's thread handles everything
else, so neither a slow exposure nor a slow analysis delays a decision. Commands come from the
operator or from the `Pilot`, and return immediately. Their outcomes go to one listener, which is
called from the walk's threads and must only forward them.
"""

import threading
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from time import monotonic

from sqlite_utils import Database

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.camera.gps import Source
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, StereoCamera
from fieldcam.errors import CorruptResultError, FieldcamError
from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.actions.navigation import move_to_subject, plan_shot
from fieldcam.session.aiming import Aiming, PreviewFile, get_preview_folder
from fieldcam.session.background import BackgroundSync, BackgroundVerifier, GpsTracker
from fieldcam.session.calibration import CameraCalibration
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError, DateChangedError
from fieldcam.session.pilot import Pilot
from fieldcam.session.results import AnalysisQueue, AnalysisWorker
from fieldcam.session.setup import WalkSetup
from fieldcam.session.shutter import Shot, Shutter
from fieldcam.session.view import WalkView
from fieldcam.store.captures import CORRUPT_REASON
from fieldcam.store.queries.blocks import get_tag_size_mm
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.store import Store
from fieldcam.types import EntryId, events
from fieldcam.types import commands as c
from fieldcam.types.aiming import Guide
from fieldcam.types.events import DateChange, Listener
from fieldcam.types.state import AnalysisStatus, CameraState, WorkerConfig, WorkerLimits
from fieldcam.worker.supervisor import DEFAULT_LIMITS, Supervisor

_QueuedCommand = (
    c.Shoot | c.MeasureAt | c.RestartAnalysis | c.StartSync | c.Refresh | c.WriteCommand
)


def _same_day() -> None:
    """Report no date change, for visits whose date does not follow the clock."""


class LiveWalk:
    """One visit in an open store, which runs from construction until `close`."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], StereoCamera],
        start_analysis: Callable[[Callable[[AnalysisStatus], None]], AnalysisWorker],
        listener: events.Listener,
        deadline_s: float = CAPTURE_TIMEOUT_S,
        calibration: CameraCalibration | None = None,
        another_day: Callable[[], DateChange | None] = _same_day,
        find_gps: Callable[[], Source | None] = lambda: None,
    ) -> None:
        """Start the walk's threads.

        `start_analysis` receives a callback for status changes. `calibration` is stored with each
        capture, and is None if the worker already knows the camera. `another_day` is called before
        each capture and reports whether a new visit may be needed. `find_gps` is polled until it
        finds a receiver.
        """
        self._store, self._notify, self._check_date = store, listener, another_day
        self._view = WalkView(store, visit)
        self._inbox: SimpleQueue[Callable[[], None] | events.Previewed | None] = SimpleQueue()
        self._pilot = Pilot()
        self._is_stale = False
        """Whether a task has run since the state was last published."""
        self._camera = CameraState.OPENING
        self._in_flight: Shot | None = None
        """The requested capture, until it is saved or fails."""
        self._camera_error = ""
        self._camera_notes: tuple[str, ...] = ()
        refresh = partial(self.submit, c.Refresh())
        self._analysis = start_analysis(lambda status: refresh())
        self._calibration = calibration
        self._results = AnalysisQueue(
            self._view, self._analysis, self._inbox.put, listener, calibration
        )
        self._inbox.put(partial(self._results.submit_pending, again=False))
        file = PreviewFile(get_preview_folder(store.folder.path))
        self._aiming = Aiming(file, self._analysis, listener, self._inbox.put, calibration)
        self._verifier = BackgroundVerifier(store.folder.path, listener)
        self._sync = BackgroundSync(store.folder, refresh, self._report_sync)
        self._gps = GpsTracker(find_gps, refresh, listener)
        self._thread = threading.Thread(target=self._run, name="walk", daemon=True)
        self._thread.start()
        self._shutter = Shutter(
            store,
            visit,
            open_camera,
            self._forward_shutter_event,
            partial(self.submit, c.Shoot()),
            self._aiming,
            deadline_s,
            calibration,
            self._gps.get_position,
        )

    def submit(self, command: c.Command) -> None:
        """Submit a command and return. All but preview commands run in the walk's thread."""
        match command:
            case c.StartPreview(is_automatic):
                self._pilot.is_automatic = is_automatic
                self._shutter.start_preview()
            case c.StopPreview():
                self._shutter.stop_preview()
            case _:
                self._inbox.put(partial(self._handle, command))

    @property
    def is_responsive(self) -> bool:
        """Whether both threads are alive and the worker responds or is shown as stopped."""
        return self._thread.is_alive() and self._shutter.is_alive and self._analysis.is_responsive

    def close(self) -> None:
        """Save any requested capture and stop. Unanalyzed captures stay pending in the store."""
        self._verifier.close()
        self._sync.close()
        self._shutter.close()
        self._analysis.close()
        self._inbox.put(None)
        self._thread.join()
        self._gps.close()

    def _handle(self, command: _QueuedCommand, confirmed: bool = False) -> None:
        """Run an operator command and report its outcome, refusal or need for confirmation."""
        try:
            done = self._dispatch(command, confirmed)
        except ConfirmationRequiredError as warning:
            again = partial(self._handle, command, confirmed=True)
            self._notify(
                events.ConfirmationRequested(warning.message, partial(self._inbox.put, again))
            )
        except CommandRefusedError as refusal:
            self._notify(events.Refused(refusal.message, refusal.alternative))
        except DateChangedError as question:
            self._notify(events.DateConfirmationRequested(question.day))
        else:
            if done:
                self._notify(events.Done(done))

    def _dispatch(self, command: _QueuedCommand, confirmed: bool) -> str:
        """Route an operator command to its handler and return a status message."""
        match command:
            case c.Shoot():
                self._check_shutter()
                aimed = self._pilot.get_aimed_tag(monotonic())
                if not confirmed:
                    is_done = self._pilot.has_just_finished and not self._pilot.is_watching(
                        monotonic()
                    )
                    self._store.transact(move_to_subject, self._view, aimed, is_done)
                is_meant = aimed is not None and aimed == self._view.get_current_tag()
                self._fire(plan_shot(self._view, confirmed or is_meant))
                return ""
            case c.MeasureAt(capture, at_px):
                self._results.measure_at(capture, at_px)
                return ""
            case c.RestartAnalysis():
                self._analysis.restart()
                self._results.submit_pending(again=True)
                return "The analysis was restarted."
            case c.StartSync(target):
                return self._sync.start(target)
            case c.Refresh():
                return ""
            case _:
                return self._write(command, confirmed)

    def _write(self, command: c.WriteCommand, confirmed: bool) -> str:
        """Apply a command in one database transaction and return its status message.

        A tag correction also starts a new analysis of the capture.
        """
        if isinstance(command, c.CaptureCommand) and not getattr(command, "capture", None):
            self._check_shown()
        if isinstance(command, c.EnterCaliper) and (day := self._check_date()) is not None:
            raise DateChangedError(day)
        before = self._view.get_current_tag()
        done = self._store.transact(self._apply, command, confirmed)
        self._tell_pilot(command, before)
        if isinstance(command, c.CorrectTag):
            self._results.reanalyze(command.tag_id)
        return done

    def _tell_pilot(self, command: c.WriteCommand, before: int | None) -> None:
        """Tell the pilot which cluster a command applied to. `before` was the current one."""
        if (here := self._view.get_current_tag()) != before:
            self._pilot.has_just_finished = False  # The shutter may come before the next state.
        if (capture := getattr(command, "capture", None)) is None:
            # An undo moves to the cluster that it applies to.
            self._pilot.note_command(command, here if isinstance(command, c.UndoLast) else before)
            return
        record = find_capture_record(self._store.database, capture)
        if record is not None and record.visit == self._view.visit:
            self._pilot.note_command(command, record.tag_id)

    def _apply(self, command: c.WriteCommand, confirmed: bool) -> str:
        """Apply a command that writes to the store, and return a status message.

        If the command moves to another cluster, any queued capture is canceled.
        """
        before = self._view.get_location()
        done = apply_command(self._view, command, confirmed)
        here, shot = self._view.get_location(), self._in_flight
        if shot is None or here == before:
            return done
        if here == shot.location:
            self._shutter.moved_to = None
            return done
        self._shutter.moved_to = here
        if not self._shutter.cancel():
            return done
        self._in_flight = None
        return f"{done} The queued photo of {shot.label} was canceled."

    def _check_shown(self) -> None:
        """Raise CommandRefusedError if a photo of the current cluster is still being taken."""
        shot = self._in_flight
        if shot is not None and shot.expectation.tag_id == self._view.get_current_tag():
            raise CommandRefusedError(
                "A photo of this cluster is being taken. Wait until it appears."
            )

    def _run(self) -> None:
        """Run queued tasks in the walk's thread, publishing the state when the queue is empty.

        A failed task is reported and the loop continues. An unexpected error while publishing ends
        the walk.
        """
        try:
            while (task := self._inbox.get()) is not None:
                if isinstance(task, events.Previewed):
                    task = partial(self._steer, task)
                else:
                    self._is_stale = True
                try:
                    self._attempt(task)
                except Exception as error:
                    self._notify(events.TaskFailed(as_fieldcam_error(error)))
                if self._is_stale and self._inbox.empty():
                    self._attempt(self._publish)
        except Exception as error:
            self._notify(events.WalkCrashed(as_fieldcam_error(error)))

    def _steer(self, preview: events.Previewed) -> None:
        """Let the pilot judge an analyzed preview, and run the command that it gives."""
        if self._is_stale or not self._aiming.is_live:
            return
        guide, command = self._pilot.observe(preview.cue, monotonic())
        guide = guide if command is None else Guide.NOTHING
        self._aiming.publish(
            preview.image, replace(preview.cue, guide=guide, turned=self._pilot.turned)
        )
        if command is not None:
            self._is_stale = True
            self._handle(command)

    def _attempt(self, task: Callable[[], None]) -> None:
        """Run a task, reporting a FieldcamError as a storage failure instead of raising it.

        A corrupted result is revoked, and its capture is analyzed again.
        """
        try:
            try:
                task()
            except CorruptResultError as error:
                self._revoke_corrupt(error)
        except FieldcamError as error:
            self._notify(events.StorageFailed(error))

    def _revoke_corrupt(self, error: CorruptResultError) -> None:
        self._notify(events.CorruptionFound(f"{error.message} The photo will be analyzed again."))
        self._store.undo(error.result_id, why=CORRUPT_REASON)
        self._results.submit_pending(again=False)
        self.submit(c.Refresh())

    def _publish(self) -> None:
        """Send the current walk state, with camera and analysis status, to the listener."""
        state, self._is_stale = self._view.build_state(), False
        if state.shown is not None and state.shown.id in self._results.in_progress:
            state = replace(state, shown=replace(state.shown, reanalyzing=True))
        self._aiming.is_yielding = bool(self._results.in_progress)
        camera = CameraState.EXPOSING if self._in_flight else self._camera
        status = self._analysis.status
        published = replace(
            state,
            is_reopened=self._pilot.reopened == state.tag_id,
            camera=camera,
            camera_error=self._camera_error,
            camera_notes=self._camera_notes,
            analysis=status,
            sync=self._sync.state,
            uncalibrated=self._uncalibrated,
            gps=self._gps.poll_status(),
        )
        self._pilot.note_state(published, monotonic())
        self._notify(events.Changed(published))

    @property
    def _uncalibrated(self) -> str:
        """Return why captures cannot be analyzed for lack of a calibration, or "" if they can."""
        return "" if self._calibration is None else self._calibration.problem

    def _check_shutter(self) -> None:
        """Raise an error if a capture is in progress or the date has changed during the visit.

        A second press during a capture is refused because the operator may have moved on.

        Raises:
            CommandRefusedError: If a photo is being taken.
            DateChangedError: If the date change needs confirmation.
        """
        if self._in_flight is not None:
            raise CommandRefusedError("A photo is being taken. Wait until it is saved.")
        if (day := self._check_date()) is not None:
            raise DateChangedError(day)

    def _fire(self, shot: Shot) -> None:
        """Ask the camera thread to take a capture."""
        self._in_flight, self._shutter.moved_to = shot, None
        self._pilot.note_photo(shot.expectation.tag_id)
        self._shutter.fire(shot)

    def _report_sync(self, event: events.SyncEnded) -> None:
        """Queue a sync event so that it is reported after the message that the sync started."""
        self._inbox.put(partial(self._notify, event))

    def _forward_shutter_event(self, shot: Shot | None, event: events.ShutterEvent) -> None:
        self._inbox.put(partial(self._handle_shutter_event, shot, event))

    def _handle_shutter_event(self, shot: Shot | None, event: events.ShutterEvent) -> None:
        """Update the walk's camera and capture state for an event from the camera thread."""
        if shot is self._in_flight:
            self._in_flight = None
        if isinstance(event, events.CameraFailed) and event.lost:
            self._camera, self._camera_error = CameraState.LOST, str(event.error)
        elif isinstance(event, events.CameraReady | events.Saved):
            self._camera = CameraState.READY
        if isinstance(event, events.CameraReady):
            self._camera_notes = tuple(n for n in event.notes if n != self._uncalibrated)
        self._notify(event)
        if shot is not None and isinstance(event, events.Saved):
            self._results.submit(event.capture, shot.expectation, urgent=True)


def _ignore_status(status: AnalysisStatus) -> None:
    """Ignore a status change."""


def start_analysis(
    setup: WorkerConfig,
    data: Path,
    changed: Callable[[AnalysisStatus], None] = _ignore_status,
    limits: WorkerLimits = DEFAULT_LIMITS,
) -> Supervisor:
    """Start the analysis worker, logging its output in the data folder."""
    return Supervisor(setup, data / "logs" / "analysis.log", changed, limits)


@dataclass(frozen=True, slots=True)
class WalkConfig:
    """The camera and worker configuration for a walk."""

    open_camera: Callable[[], StereoCamera]
    """Opens the camera or raises CameraUnpluggedError. It is called again after a loss."""
    config: WorkerConfig
    limits: WorkerLimits = DEFAULT_LIMITS
    deadline_s: float = CAPTURE_TIMEOUT_S
    """The time limit for receiving a pair."""
    calibration: CameraCalibration | None = None
    """The calibration stored with each capture, or None if `config` describes the camera."""
    find_gps: Callable[[], Source | None] = lambda: None
    """Finds a GPS receiver, which may be plugged in later."""

    def start_walk(
        self, store: Store, visit: EntryId, listener: Listener, setup: WalkSetup | None = None
    ) -> LiveWalk:
        """Start a walk of this visit. With `setup`, the date is checked before each capture."""
        analysis = with_block_tag_size(self.config, store.database, visit)
        return LiveWalk(
            store,
            visit,
            self.open_camera,
            lambda changed: start_analysis(analysis, store.folder.path, changed, self.limits),
            listener,
            self.deadline_s,
            self.calibration,
            **({} if setup is None else {"another_day": setup.check_date}),
            find_gps=self.find_gps,
        )


def with_block_tag_size(setup: WorkerConfig, database: Database, visit: EntryId) -> WorkerConfig:
    """Return a worker configuration with the block's tag size, which previews use too."""
    size_mm = get_tag_size_mm(database, get_row(database, "current_visit", visit)["block"])
    return replace(setup, settings=replace(setup.settings, tag_size_mm=size_mm))
