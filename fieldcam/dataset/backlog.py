"""Analysis of all stored captures that have no result, in all blocks and days."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

from fieldcam.errors import CorruptResultError
from fieldcam.session.calibration import LatestCalibration
from fieldcam.session.results import CaptureAnalyzer, ResultRecorder
from fieldcam.session.view import WalkView
from fieldcam.store.captures import fetch_result
from fieldcam.store.queries.captures import list_active_results
from fieldcam.store.queries.walks import list_pending_captures
from fieldcam.store.store import Store
from fieldcam.types import Calibration, DataKind, Expectation
from fieldcam.types.events import AnalysisFailed


@dataclass(frozen=True, slots=True)
class BacklogOutcome:
    """The outcome for one capture."""

    tag_id: int | None
    problem: str = ""
    """The reason why it still has no result."""


def analyze_backlog(store: Store, reader: CaptureAnalyzer) -> Iterator[BacklogOutcome]:
    """Analyze each stored capture that has no result yet, and yield its outcome.

    No capture is accepted automatically, because it may have been rejected before. Field captures
    without a calibration use the current one.
    """
    calibration = LatestCalibration(store) if store.folder.kind is DataKind.FIELD else None
    for pending in list_pending_captures(store.database):
        saved = pending.saved if calibration is None else calibration.attach_to(pending.saved)
        if calibration is not None and saved is None:
            yield BacklogOutcome(pending.tag_expected, calibration.problem)
        if saved is None:
            continue
        view = None if pending.visit is None else WalkView(store, pending.visit)
        recorder = ResultRecorder(store, view, deduplicate=True)
        expected = Expectation(pending.tag_expected)
        event = recorder.analyze(reader, saved, expected)
        problem = event.error.message if isinstance(event, AnalysisFailed) else ""
        yield BacklogOutcome(pending.tag_expected, problem)


def find_simulated_calibration(store: Store) -> Calibration | None:
    """Return the calibration of the newest intact result if the data is simulated.

    An early version stored no calibration with simulated captures, which are all rectified.
    """
    if store.folder.kind is not DataKind.SIMULATED:
        return None
    for result_id in list_active_results(store.database):
        with suppress(CorruptResultError):
            return fetch_result(store.database, result_id).calibration
    return None
