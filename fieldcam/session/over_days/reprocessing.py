"""Reanalysis of stored captures with other networks or settings, and switching results.

New results are stored as inactive. A run can therefore be interrupted at any time, a block never
mixes two configurations, and expectations do not depend on the order of analysis. Activating the
new results carries the operator's annotations over by mask overlap.
"""

from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass, replace

from fieldcam.analysis.batch.pool import Pool
from fieldcam.errors import FieldcamError, RemoteError, StorageError, WorkerStoppedError
from fieldcam.session.calibrating import LatestCalibration
from fieldcam.session.reading import store_inactive_result
from fieldcam.session.viewing import find_expectation
from fieldcam.store.elsewhere import check_not_offloaded
from fieldcam.store.queries.recipes import CaptureResults
from fieldcam.store.queries.resuming import find_saved_capture
from fieldcam.store.store import Store
from fieldcam.values import DataKind, SavedCapture

QUEUE_DEPTH = 2
"""The number of captures submitted per worker, so that none is idle."""
STALL_TIMEOUT_S = 600.0
"""A pool that returns no result for this long is considered dead."""


@dataclass(frozen=True, slots=True)
class ReprocessOutcome:
    """The outcome of reanalyzing one capture."""

    capture: CaptureResults
    """The capture, with its new result if there is one."""
    problem: str = ""


def reprocess_captures(
    store: Store, pool: Pool, captures: Sequence[CaptureResults]
) -> Iterator[ReprocessOutcome]:
    """Reanalyze captures in parallel, yielding outcomes as they finish. Failures are skipped.

    Raises:
        StorageError: If results cannot be stored.
        RemoteError: If the pool is lost.
    """
    calibration = LatestCalibration(store) if store.folder.kind is DataKind.FIELD else None
    waiting: dict[Future[str], CaptureResults] = {}
    for capture in captures:
        try:
            saved = _prepare_capture(store, calibration, capture)
            expected = find_expectation(store.database, capture.visit, capture.tag_id)
            waiting[pool.submit(saved, expected)] = capture
        except FieldcamError as error:
            yield ReprocessOutcome(capture, str(error))
        if len(waiting) >= pool.size * QUEUE_DEPTH:
            yield from _collect_finished(store, pool, waiting)
    while waiting:
        yield from _collect_finished(store, pool, waiting)


def _prepare_capture(
    store: Store, calibration: LatestCalibration | None, capture: CaptureResults
) -> SavedCapture:
    saved = find_saved_capture(store.database, capture.id)
    assert saved is not None  # It was just listed.
    check_not_offloaded(saved.left, saved.right)
    completed = saved if calibration is None else calibration.attach_to(saved)
    if completed is None:
        assert calibration is not None
        raise StorageError(calibration.problem)
    return completed


def _collect_finished(
    store: Store, pool: Pool, waiting: dict[Future[str], CaptureResults]
) -> Iterator[ReprocessOutcome]:
    done, _ = wait(waiting, STALL_TIMEOUT_S, FIRST_COMPLETED)
    if not done:
        raise WorkerStoppedError(
            f"No result has arrived for {STALL_TIMEOUT_S / 60:.0f} minutes.",
            "The results so far are saved. Run the same command again.",
        )
    lost = None
    for each in done:
        capture = waiting.pop(each)
        try:
            result = pool.outcome(each)
        except RemoteError as error:
            lost = error  # Store the other finished results first.
        except FieldcamError as error:
            yield ReprocessOutcome(capture, error.message)
        else:
            yield ReprocessOutcome(
                replace(capture, made=store_inactive_result(store, capture.id, result))
            )
    if lost is not None:
        raise lost
