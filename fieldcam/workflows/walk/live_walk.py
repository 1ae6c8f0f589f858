"""The live walk, which any screen or test can drive, and its assembly from a camera and a worker.

The `CaptureLoop` follows the camera and saves its photos, and the walk's thread handles everything
else: the loop's events, the results of the analysis, and the operator's commands. Commands return
immediately. Their outcomes go to one listener, which is called from the walk's threads and must
only forward them.
"""

import threading
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from queue import SimpleQueue
from typing import Concatenate

from fieldcam._util import system
from fieldcam._util.cores import count_walk_threads
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.camera.autocapture.machine import (
    AskAboutTag,
    CaptureMachine,
    MoveTo,
    PassEnded,
    PhotoRole,
)
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, StereoCamera
from fieldcam.errors import FieldcamError
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.captures import end_pass
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.errors import (
    ApprovalRequiredError,
    CommandRefusedError,
)
from fieldcam.season.commands.foreign_tags import ForeignTag, ForeignTagError, OtherBlocks
from fieldcam.season.commands.navigation import (
    check_photo_is_due,
    follow_aim,
    move_to_subject,
    plan_shot,
)
from fieldcam.season.commands.questions import DateChange, Growth
from fieldcam.season.commands.visit import OpenVisit, VisitReader
from fieldcam.season.commands.workday import count_left_in, estimate_finish
from fieldcam.season.queries.calibration import CameraCalibration
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.store import Store
from fieldcam.types import EntryId, cluster_name
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.state import AnalysisStatus, CameraState, WorkerConfig, WorkerLimits
from fieldcam.worker.previews import PreviewAnalyzer, PreviewProcess
from fieldcam.worker.submission import start_analysis
from fieldcam.worker.supervisor import DEFAULT_LIMITS
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.background import BackgroundTables, BackgroundVerifier
from fieldcam.workflows.walk.capture import CaptureEvent, CaptureLoop, PhotoOrdered
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.misdating import GrowthWatch
from fieldcam.workflows.walk.previews import FRAME_S, PreviewFeed
from fieldcam.workflows.walk.results import AnalysisQueue, AnalysisWorker
from fieldcam.workflows.walk.setup import WalkSetup
from fieldcam.workflows.walk.shutter import CLOSE_TIMEOUT_S, Shutter

_FILED = events.CaliperEntry | events.CalipersFinished | events.Counted | events.Skipped
"""What a command can add to a scan."""


def _same_day() -> None:
    """Report no date change, for visits whose date does not follow the clock."""


_Task = Callable[[], None] | threading.Event
"""Work for the walk's thread. An event is set when the thread gets to it."""
_Request = Callable[[CaptureMachine], str | None]
"""An operator's request. It returns a status message, or None or "" if it has none."""


class _UnansweredError(Exception):
    """A request would file something under a day that is in doubt."""


class LiveWalk:
    """A running capture session, which connects the camera, the store and the analysis worker."""

    def __init__(
        self,
        store: Store,
        visit: EntryId,
        open_camera: Callable[[], StereoCamera],
        start_analysis: Callable[[Callable[[AnalysisStatus], None]], AnalysisWorker],
        listener: messages.Listener,
        deadline_s: float = CAPTURE_TIMEOUT_S,
        calibration: CameraCalibration | None = None,
        another_day: Callable[[], DateChange | None] = _same_day,
        previews: PreviewAnalyzer | None = None,
        frame_s: float | None = FRAME_S,
    ) -> None:
        """Start the walk's threads.

        Args:
            store: The open data folder.
            visit: The ID of the visit to walk.
            open_camera: Opens the camera. It is called again after a loss.
            start_analysis: Starts the analysis worker, given a callback for its status changes.
            listener: Receives the walk's messages, from any of its threads.
            deadline_s: The time limit for receiving a stereo pair.
            calibration: The calibration to store with each capture, or None if the worker already
                knows the camera.
            another_day: Is called before each capture, and returns any change of the date.
            previews: The analyzer of the live preview, or None to start a default one.
            frame_s: The time between previews, or None for a recording that waits for the walk.
        """
        self._store = store
        self._notify = listener
        self._check_date = another_day
        self._visit = OpenVisit(store, visit)
        self._inbox: SimpleQueue[_Task | None] = SimpleQueue()
        """The tasks for the walk's thread. None stops that thread."""
        self._role = PhotoRole.SINGLE
        """The role of the latest photo."""
        self._first_view: EntryId = ""
        """The first capture of the latest pass."""
        self._camera_error = ""
        """Why the camera was last lost, or an empty string if it never was."""
        self._camera_notes: tuple[str, ...] = ()
        self._season_in_tables: object = None
        """The season for which the tables were last updated."""
        self._date_question: DateChange | Growth | None = None
        self._growth: GrowthWatch | None = None
        """None until the first state is published, which must not wait for the tracker."""
        self._foreign_tag: ForeignTag | None = None
        """The tag of another block that the operator has met, until they answer or go on."""

        # The analysis, which starts with the captures that are still pending.
        self._analysis = start_analysis(lambda status: self.refresh())
        self._calibration = calibration
        self._results = AnalysisQueue(
            self._visit,
            self._analysis,
            self._inbox.put,
            listener,
            self._is_pass_active,
            self._ask_about_tag,
            self._watch_growth,
            calibration,
        )
        self._inbox.put(partial(self._results.submit_pending, again=False))
        self._inbox.put(self._prepare_questions)

        # The services that run alongside the walk.
        self._verifier = BackgroundVerifier(store.folder.path, listener)
        self._tables = BackgroundTables(store, listener)

        # The camera, whose events wake the walk's thread.
        shutter = Shutter(store, visit, open_camera, deadline_s, calibration)
        analyzer = previews or PreviewProcess(WorkerConfig(None))
        count_waiting = partial(len, self._results.in_progress)
        self._feed = PreviewFeed(analyzer, listener, count_waiting, calibration, frame_s)
        self._capture = CaptureLoop(shutter, self._feed, another_day, self.refresh)
        self._capture.start(on_press=self.shoot)

        self._thread = threading.Thread(target=self._run, name="walk", daemon=True)
        self._thread.start()

    def do[**Params](
        self,
        command: Callable[Concatenate[OpenVisit, Params], str | CommandOutcome],
        *args: Params.args,
        **kwargs: Params.kwargs,
    ) -> None:
        """Queue one of the commands in `season/commands/`, with its arguments."""
        self._submit(partial(self._run_command, lambda: command(self._visit, *args, **kwargs)))

    def shoot(self) -> None:
        """Take one photo, as the camera's shutter button does."""
        self._submit(self._press)

    def set_preview(
        self, is_on: bool, is_automatic: bool = True, interval_s: float | None = None
    ) -> None:
        """Start or stop the live preview, as in `Walk.set_preview`."""
        self._feed.interval_s = interval_s
        self._submit(lambda machine: machine.set_live(is_on, is_automatic))

    def measure_at(
        self, capture: EntryId, at_px: PointPx | SpanPx, pick: Pick | None = None
    ) -> None:
        """Measure a fruit in a photo by hand, as in `Walk.measure_at`."""
        self._submit(lambda _: self._results.measure_at(capture, at_px, pick))

    def restart_analysis(self) -> None:
        """Restart a stopped worker and analyze the pending captures."""

        def restart(_: CaptureMachine) -> str:
            self._analysis.restart()
            self._results.submit_pending(again=True)
            return "The analysis was restarted."

        self._submit(restart)

    def refresh(self) -> None:
        """Publish the state again, for example because another process wrote to the store."""
        self._inbox.put(lambda: None)  # The walk's thread publishes after any task.

    def _submit(self, task: _Request) -> None:
        self._inbox.put(partial(self._run_request, task))

    @property
    def is_responsive(self) -> bool:
        """Whether all threads are alive and the worker responds or is shown as stopped."""
        return self._thread.is_alive() and self._capture.is_alive and self._analysis.is_responsive

    def close(self) -> None:
        """Save any requested capture and stop. Unanalyzed captures stay pending in the store."""
        self._verifier.close()
        # A press must reach the camera thread before that thread is stopped.
        caught_up = threading.Event()
        self._inbox.put(caught_up)
        if self._thread.is_alive():
            caught_up.wait(CLOSE_TIMEOUT_S)
        self._capture.close()
        self._analysis.close()
        self._inbox.put(None)
        self._thread.join()
        self._tables.close()

    def _prepare_questions(self) -> None:
        """Load the other blocks' tags, which takes seconds if their tables are outdated."""
        self._call_reporting_storage_error(self._publish_now)
        now = self._visit.now
        self._growth = GrowthWatch(now.season, self._store.identity.device)
        self._visit.other_blocks = OtherBlocks.load(self._store, now.season.block, now.day)

    def _ask_about_tag(self, tag: ForeignTag) -> None:
        self._foreign_tag = tag

    def _watch_growth(self, photo: Capture) -> None:
        if self._growth is not None:
            self._growth.watch(photo)

    def _update_date_question(self) -> None:
        """Find any doubt about the date, and hold the automatic photos while there is one."""
        with self._capture.lock_machine() as machine:
            busy = self._results.tags | {machine.passing}
        growth = None if self._growth is None else self._growth.find(self._visit.now.season, busy)
        change = self._check_date()
        self._date_question = growth if change is None else replace(change, growth=growth)
        with self._capture.lock_machine() as machine:
            machine.hold(self._date_question is not None)

    def _run_request(self, task: _Request, is_approved: bool = False) -> None:
        """Run an operator's request and report its outcome, refusal or need for approval.

        If it needs approval, the listener gets a callback that runs it again with `is_approved`
        set.
        """
        visit = self._visit
        try:
            # The camera must not move the walk or order a photo in the middle of a request.
            with self._capture.lock_for_request() as machine:
                self._handle_capture_events()
                # Commands read these conditions. A photo of another cluster blocks none.
                photo = machine.in_flight
                is_elsewhere = photo is not None and photo.tag_id != visit.now.tag_id
                visit.is_exposing = machine.camera is CameraState.EXPOSING and not is_elsewhere
                visit.is_approved = is_approved
                if status := task(machine):
                    self._notify(messages.Done(status))
                self._update_machine(machine)
            self._update_date_question()  # The next request may rely on this one's answer.
        except ApprovalRequiredError as warning:
            run_approved = partial(
                self._inbox.put, partial(self._run_request, task, is_approved=True)
            )
            self._notify(messages.ApprovalRequested(warning.message, run_approved))
        except CommandRefusedError as refusal:
            self._notify(messages.Refused(refusal.message))
        except ForeignTagError as error:
            self._foreign_tag = error.tag
            self._notify(messages.AnswerRequired(self._date_question or error.tag))
        except _UnansweredError:
            self._update_date_question()
            if self._date_question is not None:
                self._notify(messages.AnswerRequired(self._date_question))

    def _run_command(
        self, command: Callable[[], str | CommandOutcome], machine: CaptureMachine
    ) -> str:
        """Run a command in one transaction, and return its status message.

        Tell the capture machine which scan the command finished, reopened or discarded, and submit
        the captures that it wants analyzed again. If it moved the operator, cancel a waiting press,
        which was meant for the cluster that they left.
        """
        before = self._visit.now.location
        outcome = self._store.transact(self._run_unless_unanswered, command)
        # The operator can walk past another block's tag, but not past a doubt about this block.
        if (tag := self._foreign_tag) is not None:
            doubt = self._visit.possible_owners.find_tag(tag.tag_id, self._visit.now.season)
            self._foreign_tag = doubt if tag.is_shared else None
        outcome = CommandOutcome(outcome) if isinstance(outcome, str) else outcome
        now = self._visit.now
        if outcome.finished is not None:
            machine.close_scan(outcome.finished)
        if outcome.reopened is not None:
            machine.reopen_scan(outcome.reopened)
        if outcome.retaken is not None:
            machine.repeat_pass(outcome.retaken)
        self._results.reanalyze(now.season.captures[key] for key in outcome.to_reanalyze)
        if now.location != before and machine.cancel_press():
            return (
                f"{outcome.message} The queued photo of {cluster_name(before.tag_id)} was canceled."
            )
        return outcome.message

    def _run_unless_unanswered(
        self, command: Callable[[], str | CommandOutcome]
    ) -> str | CommandOutcome:
        """Run a command, and raise an error if it adds to a scan while a question is open.

        A correction of a list is about photos that are already filed, and so is allowed.
        """
        outcome = command()
        for event in (event for entry in self._store.list_pending() for event in entry.events):
            if isinstance(event, _FILED) and event.visit in self._visit.now.visit.ids:
                self._check_date_is_sure()
                self._visit.check_not_foreign(event.tag_id)
        return outcome

    def _check_date_is_sure(self) -> None:
        if self._check_date() is not None or isinstance(self._date_question, Growth):
            raise _UnansweredError

    def _press(self, machine: CaptureMachine) -> None:
        """Handle a shutter press, by requesting one photo of the aimed or the current cluster.

        Raises:
            CommandRefusedError: If the camera is lost, or the last press has no photo yet. The
                operator may have moved on before a second one is taken.
            _UnansweredError: If the date is in doubt.
            ForeignTagError: If the photo may be of another block's tag.
            ApprovalRequiredError: If no photo is due.
        """
        if machine.is_busy:
            raise CommandRefusedError("A photo is being taken. Wait until it is saved.")
        if machine.camera is CameraState.LOST:
            raise CommandRefusedError(f"No photo was taken. {self._camera_error}")
        self._check_date_is_sure()
        self._update_machine(machine)
        if not self._visit.is_approved:
            subject = machine.subject
            is_for_next = machine.is_pressed_for_next
            self._store.transact(move_to_subject, self._visit, subject, is_for_next)
            # Aiming at the current cluster shows that the press is meant, even if it is finished.
            is_aimed_at_current = subject is not None and subject == self._visit.now.tag_id
            if not is_aimed_at_current:
                self._visit.check_not_foreign(self._visit.now.tag_id)
                check_photo_is_due(self._visit.now)
            self._update_machine(machine)
        machine.press()

    def _run(self) -> None:
        """Run queued tasks in the walk's thread, publishing the state when the queue is empty.

        A failed task is reported and the loop continues. An unexpected error while publishing ends
        the walk.
        """
        try:
            while (task := self._inbox.get()) is not None:
                self._handle_capture_events()
                if isinstance(task, threading.Event):
                    task.set()  # This tells the sender that all earlier tasks have run.
                else:
                    self._call_reporting_any_error(task)
                if self._inbox.empty():
                    self._call_reporting_storage_error(self._publish)
        except Exception as error:
            self._notify(messages.WalkCrashed(as_fieldcam_error(error)))

    def _handle_capture_events(self) -> None:
        for event in self._capture.pop_events():
            self._call_reporting_any_error(partial(self._handle_capture_event, event))

    def _handle_capture_event(self, event: CaptureEvent) -> None:
        """Store what the camera has done, and tell the listener."""
        match event:
            case PhotoOrdered():
                self._foreign_tag = None
                self._plan_photo(event)
            case AskAboutTag(tag_id):
                season = self._visit.now.season
                self._foreign_tag = self._visit.possible_owners.find_tag(tag_id, season)
            case MoveTo(tag_id):
                self._foreign_tag = None
                self._store.transact(follow_aim, self._visit, tag_id)
            case PassEnded():
                self._notify(event)
                self._store.transact(end_pass, self._visit, self._first_view, event.is_complete)
                system.release_memory()
            case messages.Saved(capture, tag_id):
                if self._role is PhotoRole.STARTS_PASS:
                    self._first_view = capture.key
                self._notify(event)
                self._results.submit_view(capture.key, tag_id)
            case messages.CameraFailed(error, lost=True):
                self._camera_error = str(error)
                if not event.is_repeated:
                    self._notify(event)
            case messages.CameraReady(notes=notes):
                # The state has a field of its own for the calibration problem.
                self._camera_notes = tuple(note for note in notes if note != self._uncalibrated)
                self._notify(event)
                self._tables.load_tracker()
            case _:
                self._notify(event)

    def _plan_photo(self, ordered: PhotoOrdered) -> None:
        """Tell the saving thread where a photo belongs, or else the error that it must report."""
        self._role = ordered.role
        try:
            shot = plan_shot(self._visit.now, ordered.role)
        except Exception as error:
            ordered.request.set_exception(error)
            return
        if shot.tag_id != ordered.photo.tag_id:  # The move to its cluster has failed.
            ordered.request.set_result(None)
            return
        ordered.request.set_result(replace(shot, is_followed=ordered.photo.is_followed))
        if shot.tag_id is not None and shot.view == 1:
            self._tables.prepare(self._visit.now.season, shot.tag_id)

    def _is_pass_active(self, tag_id: int | None) -> bool:
        """Return whether a pass around this tag's cluster is under way."""
        with self._capture.lock_machine() as machine:
            return tag_id is not None and tag_id == machine.passing

    def _update_machine(self, machine: CaptureMachine) -> None:
        """Give the locked machine the walk's state, with the effects of all of its own orders."""
        self._handle_capture_events()
        now = self._visit.now
        listed = now.load_list(now.tag_id)
        machine.foreign_tags = self._visit.possible_owners.list_tags(now.season)
        self._capture.update(now.route, now.tag_id, listed, self._list_awaited_tags())

    def _list_awaited_tags(self) -> frozenset[int]:
        """Return the tags whose complete passes or deliberate photos are still being analyzed."""
        now = self._visit.now
        scans = (now.season.get_scan(tag_id, now.day) for tag_id in self._results.tags)
        return frozenset(scan.tag_id for scan in scans if scan.is_analyzing)

    def _call_reporting_any_error(self, task: Callable[[], None]) -> None:
        """Run a task, reporting any error instead of raising it."""
        try:
            self._call_reporting_storage_error(task)
        except Exception as error:
            self._notify(messages.TaskFailed(as_fieldcam_error(error)))

    def _call_reporting_storage_error(self, task: Callable[[], object]) -> None:
        """Run a task, reporting a FieldcamError as a storage failure instead of raising it."""
        try:
            task()
        except FieldcamError as error:
            self._notify(messages.StorageFailed(error))

    def _publish_now(self) -> None:
        """Send the state before any queued task, even if the camera reports something meanwhile."""
        while not self._publish():
            self._handle_capture_events()

    def _publish(self) -> bool:
        """Send the current walk state, with camera and analysis status, to the listener.

        Also resubmit captures whose result is unreadable and, between scans, update the SQL tables.

        Returns:
            False if nothing was sent, because the camera's events have outdated the state.
        """
        state = self._visit.build_state()
        self._results.repair(state.unreadable)
        if state.shown is not None and state.shown.id in self._results.in_progress:
            state = replace(state, shown=replace(state.shown, reanalyzing=True))
        awaited = self._list_awaited_tags()
        self._update_date_question()
        with self._capture.lock_machine() as machine:
            if not self._capture.update(state.route, state.tag_id, state.fruitlets, awaited):
                return False  # Those events lead to another state.
            is_scanning = machine.passing is not None or self._results.tags
            listed = machine.advice.apply(state.fruitlets)
            is_at_tree = machine.is_at_cluster
            camera = machine.camera
        others = self._visit.other_blocks.overviews
        left_elsewhere = sum(count_left_in(other, state.season, state.day) for other in others)
        left = state.route.left + left_elsewhere
        published = replace(
            state,
            left_elsewhere=left_elsewhere,
            finish_at=estimate_finish(state.season.visits[state.day], left, datetime.now()),
            fruitlets=listed,
            is_at_tree=is_at_tree,
            camera=camera,
            camera_error=self._camera_error,
            camera_notes=self._camera_notes,
            analysis=self._analysis.status,
            uncalibrated=self._uncalibrated,
            question=self._date_question or self._foreign_tag,
        )
        self._notify(messages.Changed(published))
        if state.season is not self._season_in_tables and not is_scanning:
            self._season_in_tables = state.season
            self._tables.update(state.season.block.id)
        return True

    @property
    def _uncalibrated(self) -> str:
        """Why captures cannot be analyzed for lack of a calibration, or "" if they can."""
        return "" if self._calibration is None else self._calibration.problem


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
    frame_s: float | None = FRAME_S
    """The time between previews, or None for a recording that waits for the walk."""

    def start_walk(
        self, store: Store, visit: EntryId, listener: Listener, setup: WalkSetup | None = None
    ) -> LiveWalk:
        """Start a walk of a visit, with the block's tag size, that reports to `listener`.

        With `setup`, the walk checks before each capture whether the date has changed.
        """
        size_mm = VisitReader(store, visit).now.season.tag_size_mm  # Previews need it too.
        worker_config = replace(
            self.config,
            settings=replace(self.config.settings, tag_size_mm=size_mm),
            threads=count_walk_threads(),
        )
        return LiveWalk(
            store,
            visit,
            self.open_camera,
            lambda changed: start_analysis(worker_config, store.folder.path, changed, self.limits),
            listener,
            self.deadline_s,
            self.calibration,
            another_day=_same_day if setup is None else setup.check_date,
            previews=PreviewProcess(worker_config),
            frame_s=self.frame_s,
        )
