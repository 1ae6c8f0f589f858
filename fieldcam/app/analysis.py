"""The analysis process of a data folder."""

from collections.abc import Callable
from pathlib import Path

from fieldcam.analysis.supervisor import DEFAULTS, Supervisor
from fieldcam.values.status import AnalysisStatus, Limits, Setup


def _unheard(status: AnalysisStatus) -> None:
    """Ignore a status change."""


def start_analysis(
    setup: Setup,
    data: Path,
    changed: Callable[[AnalysisStatus], None] = _unheard,
    limits: Limits = DEFAULTS,
) -> Supervisor:
    """Start the analysis worker, logging its output in the data folder."""
    return Supervisor(setup, data / "logs" / "analysis.log", changed, limits)
