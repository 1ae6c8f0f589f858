"""The analysis process of a data folder."""

from collections.abc import Callable
from pathlib import Path

from fieldcam.analysis.supervisor import DEFAULT_LIMITS, Supervisor
from fieldcam.values.status import AnalysisStatus, WorkerConfig, WorkerLimits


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
