"""Submitting saved captures for analysis and storing the outcomes."""

from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path
from time import perf_counter
from typing import Protocol

from fieldcam._util.text import escape_surrogates
from fieldcam.errors import AnalysisError, CalibrationError, FieldcamError, WorkerStoppedError
from fieldcam.season.queries.calibration import CameraCalibration
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.types import Expectation, SavedCapture, Verdict
from fieldcam.types.fruitlet_lists import FruitletList, NextStep
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import AnalysisStatus, WorkerConfig, WorkerLimits
from fieldcam.worker.protocol import Analyze
from fieldcam.worker.supervisor import DEFAULT_LIMITS, Supervisor

MAX_ATTEMPTS = 2
"""The number of failures after which a capture is not retried automatically."""
RetryableErrors = tuple[type[AnalysisError], ...]


@dataclass(frozen=True, slots=True)
class VerdictReady:
    """A saved capture was analyzed."""

    capture: SavedCapture
    tag_id: int | None
    verdict: Verdict
    duration_ms: float
    """The time from saving to the result."""
    next_step: NextStep | None = None
    """What the capture's scan needs now, if it is the one that the operator is at."""


@dataclass(frozen=True, slots=True)
class AnalysisFailed:
    """The analysis of a saved capture failed. The capture is kept."""

    capture: SavedCapture
    tag_id: int | None
    error: FieldcamError


class AnalysisService(Protocol):
    """A service that analyzes saved captures."""

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedResult]:
        """Queue a saved capture for analysis and return a future for its result.

        Args:
            saved: The capture's files.
            expectation: What is known about its cluster, such as the tag.
            urgent: Whether it goes to the front of the queue.
            again: Whether to retry it even if it has crashed the worker too often.
        """


def _ignore_status(status: AnalysisStatus) -> None:
    """Ignore a status change."""


def start_analysis(
    setup: WorkerConfig,
    data: Path,
    changed: Callable[[AnalysisStatus], None] = _ignore_status,
    limits: WorkerLimits = DEFAULT_LIMITS,
) -> Supervisor:
    """Start the analysis worker.

    Args:
        setup: The worker's configuration.
        data: The data folder, in which its output is logged.
        changed: Is called with each new status of the worker.
        limits: The worker's time limits.
    """
    return Supervisor(setup, data / "logs" / "analysis.log", changed, limits)


def record_analysis(
    store: Store,
    saved: SavedCapture,
    done: Future[EncodedResult],
    started: float,
    retryable: RetryableErrors = (),
) -> VerdictReady | AnalysisFailed:
    """Wait for a capture's analysis, store its result or failure, and return the message.

    `started` is the `perf_counter` time of submission. WorkerStoppedError and the `retryable`
    errors are raised without storing anything, so the capture stays pending.
    """
    try:
        result = done.result()
        verdict = result.decoded.verdict
    except FieldcamError as error:
        if isinstance(error, (WorkerStoppedError, *retryable)):
            raise
        failure = events.AnalysisFailure(
            saved.key, type(error).__name__, escape_surrogates(error.message)
        )
        earlier_failures = store.load_capture(saved.key).facts.all(events.AnalysisFailure)
        # More copies of the same failure would change nothing, since retries stop at this many.
        if earlier_failures.count(failure) < MAX_ATTEMPTS:
            store.append(failure)
        return AnalysisFailed(saved, store.load_capture(saved.key).tag_id, error)
    duration_ms = (perf_counter() - started) * 1000
    store.save_result(saved.key, result, duration_ms, correction=saved.correction)
    return VerdictReady(saved, store.load_capture(saved.key).tag_id, verdict, duration_ms)


def analyze_capture(
    store: Store, analyzer: AnalysisService, request: Analyze
) -> VerdictReady | AnalysisFailed:
    """Analyze a capture outside a walk, and store the outcome as `record_analysis` does."""
    started = perf_counter()
    future = analyzer.submit(request.saved, request.expectation)
    return record_analysis(store, request.saved, future, started)


def plan_analysis(
    season: StoredSeason,
    capture: Capture,
    camera: CameraCalibration | None = None,
    *,
    is_next_view: bool = False,
) -> Analyze:
    """Build the request to analyze a capture, for a walk, a restart, an import or reprocessing.

    Args:
        season: The capture's season.
        capture: The capture.
        camera: The calibration for a capture that has none, or None if the worker knows it.
        is_next_view: Whether the earlier views of its scan have just been analyzed. It is then
            searched only where they located the cluster, which takes half as long.

    Raises:
        CalibrationError: If neither the capture nor `camera` has a usable calibration.
    """
    saved = season.locate_files(capture)
    if camera is not None and saved.phone_pass is None:  # A phone's view needs no calibration.
        if (calibrated := camera.attach_to(saved)) is None:
            raise CalibrationError(camera.problem)
        saved = calibrated
    tag_id = capture.tag_id
    tag_read = None if capture.result is None else capture.result.tag_read
    if tag_read is not None and capture.facts.last(events.TagCorrected):
        # The operator has said which cluster it is, so accept whichever tag it shows.
        tag_id = tag_read
    listed = season.load_list(tag_id, capture.day) if is_next_view else FruitletList()
    return Analyze(saved, listed.build_expectation(tag_id, capture.taken.is_followed))
