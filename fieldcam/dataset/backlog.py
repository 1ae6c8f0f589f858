"""Analysis of all stored captures that have no readable result, in all blocks and days."""

from collections.abc import Iterator
from dataclasses import dataclass

from fieldcam.session.calibration import LatestCalibration
from fieldcam.session.messages import AnalysisFailed
from fieldcam.session.results import CaptureAnalyzer, analyze_capture, recall_expectation
from fieldcam.store.store import Store, StoreReader
from fieldcam.types import DataKind, Expectation, SavedCapture


@dataclass(frozen=True, slots=True)
class BacklogOutcome:
    """The outcome for one capture."""

    tag_id: int | None
    problem: str = ""
    """The reason why it still has no result."""


def list_backlog(store: StoreReader) -> list[tuple[SavedCapture, Expectation]]:
    """Return the captures whose result is absent, missing or corrupted. This hashes all results."""
    return [
        (season.locate_files(each), recall_expectation(each))
        for season in store.iter_seasons()
        for each in season.captures.values()
        if each.result is None or not store.objects.is_intact(each.result.file.name)
    ]


def analyze_backlog(store: Store, analyzer: CaptureAnalyzer) -> Iterator[BacklogOutcome]:
    """Analyze each capture of `list_backlog`, and yield its outcome.

    No capture is accepted automatically, because it may have been rejected before. Field captures
    without a calibration use the current one.
    """
    calibration = LatestCalibration(store) if store.folder.kind is DataKind.FIELD else None
    for saved, expected in list_backlog(store):
        if (complete := calibration.attach_to(saved) if calibration else saved) is None:
            yield BacklogOutcome(expected.tag_id, calibration.problem if calibration else "")
            continue
        outcome = analyze_capture(store, analyzer, complete, expected)
        problem = outcome.error.message if isinstance(outcome, AnalysisFailed) else ""
        yield BacklogOutcome(expected.tag_id, problem)
