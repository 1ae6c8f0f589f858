"""The configuration and the state of the analysis worker and the camera."""

from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path

from fieldcam.types import (
    Calibration,
    Settings,
)


class AnalysisState(StrEnum):
    """The state of the analysis worker."""

    STARTING = "starting"
    """The first process is loading the networks."""
    READY = "ready"
    BUSY = "busy"
    """A pair is being analyzed."""
    RESTARTING = "restarting"
    """A process died, and its replacement is loading the networks."""
    STOPPED = "stopped"
    """The worker was closed or failed too often."""


@dataclass(frozen=True, slots=True)
class WorkerConfig:
    """The worker configuration that applies to all pairs."""

    camera: Calibration | Path | None
    """The calibration of already rectified pairs, or a calibration file or folder.

    None if every capture has its own calibration, which always takes precedence.
    """
    settings: Settings = field(default_factory=Settings)
    data: Path | None = None
    """The data folder, which may hold custom networks. None selects the bundled ones."""
    models: Path | None = None
    """A folder of networks that takes precedence over all others."""
    threads: int | None = None
    """The number of threads for the analysis, or None to use all cores."""
    is_low_priority: bool = True
    """Whether the worker runs at a low CPU priority, which keeps the screen responsive."""


@dataclass(frozen=True, slots=True)
class AnalysisStatus:
    """A snapshot of the analysis worker's status."""

    state: AnalysisState = AnalysisState.STARTING
    pending: int = 0
    """The number of pairs that are queued or being analyzed."""
    restarts: int = 0
    """The number of restarts since the app started."""
    last_error: str = ""
    """The worker's most recent error message."""


@dataclass(frozen=True, slots=True)
class WorkerLimits:
    """Timeouts and retry limits for the analysis worker."""

    pair_s: float = 10.0
    """How long one pair may take before the process is killed, apart from waiting for a core."""
    first_pair_s: float = 60.0
    """The timeout for the warm-up and the first pair, which are slow with a cold disk cache."""
    ping_every_s: float = 5.0
    """The interval between health checks of an idle process."""
    close_s: float = 1.0
    """How long `close` waits before killing the process."""
    tries: int = 2
    """A pair that crashes the process this many times is not retried automatically."""
    restarts: int = 5
    span_s: float = 60.0
    """The worker stops after more than `restarts` restarts within this time."""


class CameraState(StrEnum):
    """The camera's readiness to capture."""

    OPENING = "opening"
    READY = "ready"
    EXPOSING = "exposing"
    LOST = "lost"
    """The next capture tries to reopen the camera."""
