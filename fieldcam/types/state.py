"""Snapshots of a walk and of the analysis worker, as screens show them."""

from dataclasses import dataclass, field, replace
from datetime import date
from enum import StrEnum
from pathlib import Path
from typing import Self

from fieldcam.types import (
    AnalysisResult,
    Calibration,
    CaptureRecord,
    ClusterState,
    EntryId,
    FruitletNumbers,
    FruitletSummary,
    GpsStatus,
    Progress,
    Settings,
    Status,
    WalkRoute,
)
from fieldcam.types.scans import FruitletList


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
    """How long one pair may take before the process is killed."""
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


class Stage(StrEnum):
    """The analysis progress of a saved capture."""

    ANALYZING = "analyzing"
    ANALYZED = "read"
    FAILED = "failed"
    """The analysis failed. The capture is kept."""


@dataclass(frozen=True, slots=True, eq=False)
class DisplayedCapture:
    """The cluster's latest capture."""

    record: CaptureRecord
    left: Path
    """The raw image as PGM or PPM, or an imported PNG or JPEG."""
    right: Path
    result: AnalysisResult | None
    reanalyzing: bool = False
    """Whether the capture is being analyzed again, regardless of the earlier outcome."""
    calibration: Path | None = None
    """The calibration file that rectifies the images, or None if they need none."""

    def with_numbers(self, numbers: FruitletNumbers) -> Self:
        """Return the capture with the numbers of its fruitlets filled in."""
        return replace(self, record=self.record.with_numbers(numbers))

    @property
    def id(self) -> EntryId:
        """The capture's ID."""
        return self.record.id

    @property
    def stage(self) -> Stage:
        """The analysis stage. A failed capture that is being retried counts as analyzing."""
        if self.result is not None:
            return Stage.ANALYZED
        failed = self.record.failure and not self.reanalyzing
        return Stage.FAILED if failed else Stage.ANALYZING

    @property
    def status(self) -> Status | None:
        """The status of the original verdict, or None if there is no result."""
        return None if self.result is None else self.result.verdict.status

    @property
    def target(self) -> tuple[FruitletSummary, ...]:
        """The fruitlets of the target cluster, with corrections and marks applied."""
        return () if self.record.result is None else self.record.result.target

    @property
    def living(self) -> int | None:
        """The number of target cluster fruitlets not marked as fallen or as not a fruitlet.

        Those added by hand are included. It is None if the capture has no result.
        """
        return None if self.record.result is None else self.record.result.living

    @property
    def wrong_tag(self) -> int | None:
        """The detected tag if it differs from the expected one and was not corrected."""
        read = None if self.record.result is None else self.record.result.tag_read
        return None if self.record.corrected or read in (None, self.record.tag_id) else read


@dataclass(frozen=True, slots=True)
class WalkSummary:
    """The totals of one visit."""

    taken: int
    """The number of clusters captured."""
    retaken: int
    """The number of captures retaken."""
    skipped: int
    """The number of clusters skipped."""
    overridden_tags: tuple[int, ...]
    """The tags of scans that were finished with a photo that is unusable or has no verdict."""
    visited_before: bool
    """Whether there is an earlier visit to compare with."""


@dataclass(frozen=True, slots=True)
class SyncProgress:
    """The progress of a sync started by the operator."""

    running: bool = False
    done: int = 0
    """The number of captures sent so far."""
    total: int = 0
    target: str = ""
    error: str = ""
    """The error message if a remote was unreachable or refused the sync."""


@dataclass(frozen=True, slots=True, eq=False)
class WalkState:
    """The state of a walk through one block on one day."""

    block: str
    day: date
    simulated: bool
    tag_id: int | None
    """The current cluster. None if all clusters are done or a new one is to be learned."""
    next_tag: int | None
    """The cluster after the current one."""
    progress: Progress | None
    shown: DisplayedCapture | None
    route: WalkRoute
    fruitlets: FruitletList = field(default_factory=FruitletList)
    """The current cluster's fruitlet list and the next step of its scan."""
    folder: Path = Path()
    """The data folder, for screens that query earlier visits."""
    tree: str = ""
    """The label of the current tree, or empty if it is unknown."""
    learning: bool = False
    """Whether the next capture's tag is added to this tree's route."""
    warnings: tuple[str, ...] = ()
    """Warnings about the capture's tag."""
    seconds_per_cluster: float | None = None
    free_bytes: int = 0
    space_warning: str = ""
    """A warning if the rest of the route will not fit on the disk."""
    waiting: int = 0
    """The number of this visit's captures that are waiting for analysis."""
    failed: int = 0
    """The number of captures whose analysis failed. The operator can retry them."""
    is_reopened: bool = False
    """Whether the operator has asked for another view of a finished scan."""
    camera: CameraState = CameraState.READY
    camera_error: str = ""
    """The camera's error message if the connection is lost."""
    summary: WalkSummary | None = None
    """The totals, once no cluster is left."""
    camera_notes: tuple[str, ...] = ()
    """Nonfatal warnings from opening the camera."""
    uncalibrated: str = ""
    """The reason why captures are saved but not analyzed. Empty if they are analyzed."""
    gps: GpsStatus | None = None
    """The GPS status, or None if there is no receiver."""
    analysis: AnalysisStatus = field(default_factory=AnalysisStatus)
    sync: SyncProgress = field(default_factory=SyncProgress)
    records_version: tuple[int, ...] | None = field(default=None, compare=False)
    """A token that changes with the stored records, or None if it is unknown."""

    @property
    def cluster_state(self) -> ClusterState | None:
        """The current cluster's state on the route, or None if there is no such cluster."""
        stop = None if self.tag_id is None else self.route.find_stop(self.tag_id)
        return None if stop is None else stop.state

    def has_same_records(self, other: "WalkState | None") -> bool:
        """Return whether it is certain that no record was stored between two states."""
        version = self.records_version
        return other is not None and version is not None and other.records_version == version
