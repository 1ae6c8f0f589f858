"""Analysis of all stored captures that have no readable result, in all blocks and days."""

from collections.abc import Iterator
from dataclasses import dataclass

from fieldcam.errors import CalibrationError
from fieldcam.season.queries.calibration import LatestCalibration
from fieldcam.storage.journal.season import Capture, group_by_analysis
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, StoreReader
from fieldcam.types import DataKind
from fieldcam.worker.submission import (
    AnalysisFailed,
    AnalysisService,
    analyze_capture,
    plan_analysis,
)


@dataclass(frozen=True, slots=True)
class BacklogOutcome:
    """The success or failure of analyzing one capture that had no result."""

    tag_id: int | None
    problem: str = ""
    """The reason why it still has no result."""


def list_backlog(store: StoreReader) -> list[tuple[StoredSeason, Capture]]:
    """Return the captures whose result is absent, missing or corrupted. This hashes all results."""
    return [
        (season, capture)
        for season in store.iter_seasons()
        for capture in season.captures.values()
        if capture.result is None or not store.objects.is_intact(capture.result.file.name)
    ]


def analyze_backlog(store: Store, analyzer: AnalysisService) -> Iterator[BacklogOutcome]:
    """Analyze each capture of `list_backlog`, and yield its outcome.

    No capture is accepted automatically, because it may have been rejected before. Field captures
    without a calibration use the current one.
    """
    calibration = LatestCalibration(store) if store.folder.kind is DataKind.FIELD else None
    seasons = {capture: season for season, capture in list_backlog(store)}
    for group in group_by_analysis(seasons):
        try:
            request = plan_analysis(seasons[group[0]], group[0], calibration)
        except CalibrationError as error:
            problem = error.message
        else:
            outcome = analyze_capture(store, analyzer, request)
            problem = outcome.error.message if isinstance(outcome, AnalysisFailed) else ""
        yield from (BacklogOutcome(capture.tag_id, problem) for capture in group)
