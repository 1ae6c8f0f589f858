"""Snapshots of a walk, the aiming preview and the analysis worker, as screens show them."""

from dataclasses import dataclass, field
from datetime import date
from enum import StrEnum
from pathlib import Path

from fieldcam.values import (
    AnalysisResult,
    CaptureRecord,
    ClusterMark,
    EntryId,
    FruitletSummary,
    GpsStatus,
    Progress,
    Status,
    WalkRoute,
)
from fieldcam.values.status import AnalysisStatus


class CameraState(StrEnum):
    """The camera's readiness to capture."""

    OPENING = "opening"
    READY = "ready"
    EXPOSING = "exposing"
    LOST = "lost"
    """The next capture tries to reopen the camera."""


class Stage(StrEnum):
    """The analysis progress of a saved capture."""

    ANALYZING = "analysing"
    ANALYZED = "read"
    FAILED = "failed"
    """The analysis failed. The capture is kept."""


@dataclass(frozen=True, slots=True, eq=False)
class DisplayedCapture:
    """The cluster's latest capture, on which the operator decides."""

    record: CaptureRecord
    left: Path
    """The raw image as PGM or PPM, or an imported PNG or JPEG."""
    right: Path
    result: AnalysisResult | None
    reanalyzing: bool = False
    """Whether the capture is being analyzed again, regardless of the earlier outcome."""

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
        """The number of living fruitlets in the target cluster."""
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
    fallen: int
    """The number of fruitlets that the operator marked as fallen and that no capture shows."""
    hidden: int
    overridden_tags: tuple[int, ...]
    """The tags of captures accepted against the verdict or without a verdict."""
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
    previous_count: int | None
    """The number of living fruitlets in this cluster on the last visit."""
    shown: DisplayedCapture | None
    route: WalkRoute
    folder: Path = Path()
    """The data folder, for screens that query earlier visits."""
    tree: str = ""
    """The label of the current tree, or empty if it is unknown."""
    learning: bool = False
    """Whether the next capture's tag is added to this tree's route."""
    marks: tuple[ClusterMark, ...] = ()
    """Marks for fruitlets of this cluster that none of today's captures shows."""
    warnings: tuple[str, ...] = ()
    """Warnings about the capture's tag."""
    seconds_per_cluster: float | None = None
    free_bytes: int = 0
    waiting: int = 0
    """The number of this visit's captures that are waiting for analysis."""
    failed: int = 0
    """The number of captures whose analysis failed. The operator can retry them."""
    camera: CameraState = CameraState.READY
    camera_error: str = ""
    """The camera's error message if the connection is lost."""
    completion_hint: str = ""
    """A hint about what to do, other than ending the walk, once all clusters are done."""
    summary: WalkSummary | None = None
    """The totals, once no cluster is left."""
    delay_notice: str = ""
    """An explanation shown while waiting for a slow camera."""
    camera_notes: tuple[str, ...] = ()
    """Nonfatal warnings from opening the camera."""
    uncalibrated: str = ""
    """The reason why captures are saved but not analyzed. Empty if they are analyzed."""
    gps: GpsStatus | None = None
    """The GPS status, or None if there is no receiver."""
    analysis: AnalysisStatus = field(default_factory=AnalysisStatus)
    sync: SyncProgress = field(default_factory=SyncProgress)

    @property
    def missing(self) -> int:
        """The number of fruitlets to mark as fallen or hidden before accepting the capture."""
        return 0 if self.shown is None else count_missing(self.shown.record, self.previous_count)

    @property
    def marked_count(self) -> int:
        """The number of missing fruitlets that are already marked."""
        return sum(mark.count for mark in self.marks)


def count_missing(record: CaptureRecord, before: int | None) -> int:
    """Return how many fruitlets must be marked fallen or hidden before accepting a capture.

    Unlike the verdict, this follows the operator's corrections. It is zero if the count
    on the last visit (`before`) is unknown, or the capture is decided or to be retaken.
    """
    result, decided = record.result, record.action is not None
    if before is None or result is None or decided or result.status is Status.RETAKE:
        return 0
    return max(0, before - result.living)
