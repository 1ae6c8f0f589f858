"""The live walk, which any screen or test can drive, and its assembly from a camera and a worker.

The camera thread takes previews and saves captures (`Shutter`), and the walk's thread handles
everything else, so neither a slow exposure nor a slow analysis delays a decision. The walk tells
its `CaptureMachine` what has happened, and carries out the orders. Commands return immediately.
Their outcomes go to one listener, which is called from the walk's threads and must only forward
them.
"""

import threading
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from queue import SimpleQueue

from sqlite_utils import Database

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.camera.gps import Source
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, StereoCamera
from fieldcam.errors import CorruptResultError, FieldcamError
from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.actions.navigation import (
    check_photo_is_due,
    follow_aim,
    move_to_subject,
    plan_shot,
)
from fieldcam.session.actions.scans import finish_if_done
from fieldcam.session.background import BackgroundSync, BackgroundVerifier, GpsTracker
from fieldcam.session.calibration import CameraCalibration
from fieldcam.session.capture import CaptureMachine, MoveTo, Order, TakePhoto, TakePreview
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError, DateChangedError
from fieldcam.session.previews import FRAME_S, PreviewFeed, PreviewFile, get_preview_folder
from fieldcam.session.results import AnalysisQueue, AnalysisWorker
from fieldcam.session.setup import WalkSetup
from fieldcam.session.shutter import CLOSE_TIMEOUT_S, Shutter, ShutterCallbacks
from fieldcam.session.view import WalkView
from fieldcam.store.captures import CORRUPT_REASON
from fieldcam.store.queries.blocks import get_tag_size_mm
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.store import Store
from fieldcam.types import EntryId, Preview, cluster_name, events
from fieldcam.types import commands as c
from fieldcam.types.aiming import PreviewResult
from fieldcam.types.events import DateChange, Listener
from fieldcam.types.state import AnalysisStatus, CameraState, WorkerConfig, WorkerLimits
from fieldcam.worker.previews import PreviewAnalyzer, PreviewProcess
from fieldcam.worker.supervisor import DEFAULT_LIMITS, Supervisor


def _same_day() -> None:
    """Report no date change, for visits whose date does not follow the clock."""


@dataclass(frozen=True, slots=True)
class _AnalyzedPreview:
    preview: Preview | None
    seen: PreviewResult | None


_Task = Callable[[], None] | _AnalyzedPreview | threading.Event
"""Work for the walk's thread. An event is set when the thread gets to it."""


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
        previews: PreviewAnalyzer | None = None,
        frame_s: float = FRAME_S,
    ) -> None:
        """Start the walk's threads.

        `start_analysis` receives a callback for status changes. `calibration` is stored with each
        capture, and is None if the worker already knows the camera. `another_day` is called before
        each capture and reports whether a new visit may be needed. `find_gps` is polled until it
        finds a receiver. `previews` analyzes the live preview, whose frames are at least `frame_s`
        apart.
        """
        self._store, self._notify, self._check_date = store, listener, another_day
        self._view = WalkView(store, visit)
        self._inbox: SimpleQueue[_Task | None] = SimpleQueue()
        self._machine = CaptureMachine(self._view.get_route())
        self._is_stale = False
        """Whether a task has run since the state was last published."""
        self._camera_error = ""
        self._camera_notes: tuple[str, ...] = ()
        refresh = partial(self.submit, c.Refresh())
        self._analysis = start_analysis(lambda status: refresh())
        self._calibration = calibration
        self._results = AnalysisQueue(
            self._view, self._analysis, self._inbox.put, listener, self._is_passing, calibration
        )
        self._inbox.put(partial(self._results.submit_pending, again=False))
        shared = PreviewFile(get_preview_folder(store.folder.path))
        self._previews = PreviewFeed(shared, listener, frame_s)
        self._verifier = BackgroundVerifier(store.folder.path, listener)
        self._sync = BackgroundSync(store.folder, refresh, self._report_sync)
        self._gps = GpsTracker(find_gps, refresh, listener)
        callbacks = ShutterCallbacks(
            camera=lambda event: self._inbox.put(partial(self._handle_camera_event, event)),
            outcome=lambda event: self._inbox.put(partial(self._handle_outcome, event)),
            preview=lambda *answer: self._inbox.put(_AnalyzedPreview(*answer)),
            pressed=partial(self.submit, c.Shoot()),
        )
        previews, position = previews or PreviewProcess(WorkerConfig(None)), self._gps.get_position
        self._shutter = Shutter(
            store, visit, open_camera, previews, callbacks, deadline_s, calibration, position
        )
        self._thread = threading.Thread(target=self._run, name="walk", daemon=True)
        self._thread.start()

    def submit(self, command: c.Command) -> None:
        """Submit a command, which runs in the walk's thread, and return."""
        self._inbox.put(partial(self._handle, command))

    @property
    def is_responsive(self) -> bool:
        """Whether both threads are alive and the worker responds or is shown as stopped."""
        return self._thread.is_alive() and self._shutter.is_alive and self._analysis.is_responsive

    def close(self) -> None:
        """Save any requested capture and stop. Unanalyzed captures stay pending in the store."""
        self._verifier.close()
        self._sync.close()
        # A press must reach the camera thread before that thread is stopped.
        self._inbox.put(caught_up := threading.Event())
        if self._thread.is_alive():
            caught_up.wait(CLOSE_TIMEOUT_S)
        self._shutter.close()
        self._analysis.close()
        self._inbox.put(None)
        self._thread.join()
        self._gps.close()
        self._previews.clear()

    def _handle(self, command: c.Command, confirmed: bool = False) -> None:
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

    def _dispatch(self, command: c.Command, confirmed: bool) -> str:
        """Route an operator command to its handler and return a status message."""
        match command:
            case c.StartPreview(is_automatic):
                self._machine.set_live(True, is_automatic)
                return ""
            case c.StopPreview():
                self._machine.set_live(False)
                self._previews.clear()
                return ""
            case c.Shoot():
                self._press(confirmed)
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
        before = self._view.get_location()
        done = self._store.transact(apply_command, self._view, command, confirmed)
        self._note_command(command, before[0])
        if isinstance(command, c.CorrectTag):
            self._results.reanalyze(command.tag_id)
        if self._view.get_location() != before and self._machine.cancel_press():
            return f"{done} The queued photo of {cluster_name(before[0])} was canceled."
        return done

    def _note_command(self, command: c.WriteCommand, before: int | None) -> None:
        """Tell the machine if a command has finished or reopened a scan of this visit."""
        # An undo moves to the cluster that it applies to.
        tag_id = self._view.get_current_tag() if isinstance(command, c.UndoLast) else before
        if (capture := getattr(command, "capture", None)) is not None:
            record = find_capture_record(self._store.database, capture)
            if record is None or record.visit != self._view.visit:
                return
            tag_id = record.tag_id
        if isinstance(command, c.FinishScan):
            self._machine.close_scan(tag_id)
        elif isinstance(command, c.Retake | c.AddByHand | c.UndoLast):
            self._machine.reopen_scan(tag_id)

    def _check_shown(self) -> None:
        """Raise CommandRefusedError if a photo of the current cluster is still being taken."""
        photo = self._machine.in_flight
        is_elsewhere = photo is not None and photo.tag_id != self._view.get_current_tag()
        if self._machine.camera is CameraState.EXPOSING and not is_elsewhere:
            raise CommandRefusedError(
                "A photo of this cluster is being taken. Wait until it appears."
            )

    def _press(self, confirmed: bool) -> None:
        """Take a single photo of the cluster that the operator means.

        Raises:
            CommandRefusedError: If the camera is lost, or the last press has no photo yet. The
                operator may have moved on before a second one is taken.
            DateChangedError: If the date has changed during the visit.
            ConfirmationRequiredError: If no photo is due and `confirmed` is false.
        """
        machine = self._machine
        if machine.is_busy:
            raise CommandRefusedError("A photo is being taken. Wait until it is saved.")
        if machine.camera is CameraState.LOST:
            raise CommandRefusedError(f"No photo was taken. {self._camera_error}")
        if (day := self._check_date()) is not None:
            raise DateChangedError(day)
        self._update_machine()
        if not confirmed:
            subject, is_for_next = machine.subject, machine.is_pressed_for_next
            self._store.transact(move_to_subject, self._view, subject, is_for_next)
            if subject is None or subject != self._view.get_current_tag():
                check_photo_is_due(self._view)
            self._update_machine()
        machine.press()

    def _run(self) -> None:
        """Run queued tasks in the walk's thread, publishing the state when the queue is empty.

        A failed task is reported and the loop continues. An unexpected error while publishing ends
        the walk.
        """
        try:
            while (task := self._inbox.get()) is not None:
                if isinstance(task, threading.Event):
                    task.set()
                elif isinstance(task, _AnalyzedPreview):
                    if self._is_stale:
                        self._attempt(self._publish)
                    self._try(partial(self._handle_preview, task))
                else:
                    self._is_stale = True
                    self._try(task)
                for order in self._machine.pop_orders():
                    self._try(partial(self._carry_out, order))
                if self._is_stale and self._inbox.empty():
                    self._attempt(self._publish)
        except Exception as error:
            self._notify(events.WalkCrashed(as_fieldcam_error(error)))

    def _handle_preview(self, answer: _AnalyzedPreview) -> None:
        if (preview := answer.preview) is None:
            self._machine.note_preview(None)
        elif cue := self._machine.note_preview(answer.seen, preview.time_s, preview.flash_ready):
            self._previews.show(events.Previewed(preview.left, cue))

    def _carry_out(self, order: Order) -> None:
        if isinstance(order, TakePreview):
            self._shutter.request_preview(self._previews.frame_s)
            return
        self._is_stale = True
        match order:
            case TakePhoto():
                self._fire(order)
            case MoveTo(tag_id):
                self._store.transact(follow_aim, self._view, tag_id)
            case events.PassStarted():
                self._notify(order)
            case events.PassEnded():
                self._notify(order)
                self._store.transact(finish_if_done, self._view)

    def _fire(self, photo: TakePhoto) -> None:
        """Ask the camera thread for a photo, or tell the machine that there will be none."""
        is_fired = False
        try:
            if photo.is_followed and (day := self._check_date()) is not None:
                self._notify(events.DateConfirmationRequested(day))
            elif (shot := plan_shot(self._view)).tag_id == photo.tag_id:  # A move can fail.
                self._shutter.fire(shot)
                is_fired = True
        finally:
            if not is_fired:
                self._machine.note_outcome(is_saved=False)

    def _is_passing(self, tag_id: int | None) -> bool:
        return tag_id is not None and tag_id == self._machine.passing

    def _update_machine(self) -> None:
        view, tag_id = self._view, self._view.get_current_tag()
        self._machine.note_walk(view.get_route(), tag_id, view.get_list(tag_id), self._results.tags)

    def _try(self, task: Callable[[], None]) -> None:
        """Run a task, reporting any error instead of raising it."""
        try:
            self._attempt(task)
        except Exception as error:
            self._notify(events.TaskFailed(as_fieldcam_error(error)))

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
        machine, listed = self._machine, state.fruitlets
        machine.note_walk(state.route, state.tag_id, listed, self._results.tags)
        published = replace(
            state,
            fruitlets=listed.conclude() if machine.has_had_look(state.tag_id) else listed,
            is_reopened=machine.reopened == state.tag_id,
            camera=machine.camera,
            camera_error=self._camera_error,
            camera_notes=self._camera_notes,
            analysis=self._analysis.status,
            sync=self._sync.state,
            uncalibrated=self._uncalibrated,
            gps=self._gps.poll_status(),
        )
        self._notify(events.Changed(published))

    @property
    def _uncalibrated(self) -> str:
        """Return why captures cannot be analyzed for lack of a calibration, or "" if they can."""
        return "" if self._calibration is None else self._calibration.problem

    def _report_sync(self, event: events.SyncEnded) -> None:
        """Queue a sync event so that it is reported after the message that the sync started."""
        self._inbox.put(partial(self._notify, event))

    def _handle_outcome(self, event: events.ShutterEvent) -> None:
        """Tell the machine what became of its photo, and have a saved one analyzed."""
        photo = self._machine.in_flight
        assert photo is not None  # The camera thread answers each shot once.
        self._machine.note_outcome(isinstance(event, events.Saved))
        self._handle_camera_event(event)
        if isinstance(event, events.Saved):
            self._results.submit_view(event.capture, photo.tag_id, photo.is_followed)

    def _handle_camera_event(self, event: events.ShutterEvent) -> None:
        """Update the camera's state for an event from the camera thread, and pass the event on."""
        if isinstance(event, events.CameraFailed) and event.lost:
            self._machine.note_camera(is_ready=False)
            self._camera_error = str(event.error)
        elif isinstance(event, events.CameraReady):
            self._machine.note_camera(is_ready=True)
            self._camera_notes = tuple(n for n in event.notes if n != self._uncalibrated)
        if not (isinstance(event, events.CameraFailed) and event.is_repeated):
            self._notify(event)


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
    frame_s: float = FRAME_S
    """The shortest time between previews, which is 0 for a recording that keeps its own pace."""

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
            previews=PreviewProcess(analysis),
            frame_s=self.frame_s,
        )


def with_block_tag_size(setup: WorkerConfig, database: Database, visit: EntryId) -> WorkerConfig:
    """Return a worker configuration with the block's tag size, which previews use too."""
    size_mm = get_tag_size_mm(database, get_row(database, "current_visit", visit)["block"])
    return replace(setup, settings=replace(setup.settings, tag_size_mm=size_mm))
