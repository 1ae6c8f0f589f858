"""Snapshots of a walk, the aiming preview and the analysis worker, as screens show them."""

from dataclasses import dataclass, field, replace
from datetime import date
from enum import StrEnum
from math import dist
from pathlib import Path
from typing import Self

from fieldcam.types import (
    AnalysisResult,
    Calibration,
    CaptureRecord,
    EntryId,
    Expectation,
    FruitletNumbers,
    FruitletSummary,
    GpsStatus,
    Progress,
    Settings,
    Status,
    TagPose,
    WalkRoute,
    WorkingRange,
)
from fieldcam.types.scans import FruitletList

MAX_MOVED_MM = 8.0
"""The limit between two previews 0.4 s apart. The flash freezes much faster motion."""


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
    records_version: tuple[int, ...] | None = field(default=None, compare=False)
    """A token that changes with the stored records, or None if it is unknown."""

    def has_same_records(self, other: "WalkState | None") -> bool:
        """Return whether it is certain that no record was stored between two states."""
        version = self.records_version
        return other is not None and version is not None and other.records_version == version


class Zone(StrEnum):
    """The tag's distance relative to the working range."""

    NEAR = "near"
    GOOD = "good"
    FAR = "far"


@dataclass(frozen=True, slots=True)
class PreviewFruitlet:
    """A fruitlet of the target cluster, in the pixels of a preview's small image."""

    center_px: tuple[float, float]
    width_px: float
    diameter_mm: float | None
    """The provisional diameter, or None if it cannot be measured from this angle."""


@dataclass(frozen=True, slots=True)
class Cue:
    """Aiming feedback from one preview frame."""

    expected_tag: int | None
    """The current cluster's tag, or None if a new tag is to be learned."""
    visible_tags: tuple[int, ...] = ()
    """All tags in view."""
    position_mm: tuple[float, float, float] | None = None
    """The expected tag's center in the camera frame. None unless it is visible exactly once."""
    moved_mm: float | None = None
    """The movement since the previous preview. None if either lacks the tag or its range."""
    flash_ready: bool | None = None
    """None if the camera has no flash."""
    problem: str = ""
    """The reason why tags could not be detected, or empty."""
    working_range: WorkingRange | None = None
    """None if the camera is not calibrated."""
    fruitlets: tuple[PreviewFruitlet, ...] | None = None
    """The cluster's fruitlets from left to right, or None if they were not searched for."""
    previous_count: int | None = None
    """The cluster's number of living fruitlets on the last visit, if it is known."""

    @property
    def lacks_fruitlets(self) -> bool:
        """Whether fewer fruitlets are in view than on the last visit, or none at all."""
        wanted = 1 if self.previous_count is None else self.previous_count
        return self.fruitlets is not None and len(self.fruitlets) < wanted

    @property
    def range_mm(self) -> float | None:
        """The distance to the expected tag, or None if it is unknown."""
        return None if self.position_mm is None else self.position_mm[2]

    @property
    def in_view(self) -> bool:
        """Whether the expected tag is visible once or, if none is expected, any single tag."""
        return (
            len(self.visible_tags) == 1
            if self.expected_tag is None
            else self.visible_tags.count(self.expected_tag) == 1
        )

    @property
    def zone(self) -> Zone | None:
        """The expected tag's distance zone, or None if its range is unknown."""
        if self.range_mm is None or self.working_range is None:
            return None
        if self.range_mm < self.working_range.near_mm:
            return Zone.NEAR
        return Zone.FAR if self.range_mm > self.working_range.far_mm else Zone.GOOD

    @property
    def still(self) -> bool | None:
        """Whether the camera is steady, or None if the movement is unknown."""
        return None if self.moved_mm is None else self.moved_mm <= MAX_MOVED_MM

    @property
    def ready(self) -> bool:
        """Whether the tag is in range, the camera is steady and any flash is ready."""
        return self.zone is Zone.GOOD and self.still is True and self.flash_ready is not False


@dataclass(frozen=True, slots=True)
class PreviewResult:
    """The tags and fruitlets in a preview, and the distances at which its camera can measure."""

    tags: tuple[TagPose, ...]
    """In the preview's own pixels."""
    working_range: WorkingRange | None
    """None if the camera is not calibrated."""
    fruitlets: tuple[PreviewFruitlet, ...] | None = None
    """As in `Cue`."""


def compute_cue(
    expected: Expectation, seen: PreviewResult, before: Cue | None, flash_ready: bool | None
) -> Cue:
    """Compute the aiming feedback for a preview. The cue `before` it reveals camera movement."""
    due = expected.tag_id
    poses = [tag for tag in seen.tags if due in (None, tag.id)]
    position_mm = poses[0].translation_mm if len(poses) == 1 else None
    last_mm = before.position_mm if before is not None and before.expected_tag == due else None
    return Cue(
        expected_tag=due,
        visible_tags=tuple(sorted(tag.id for tag in seen.tags)),
        position_mm=position_mm,
        moved_mm=None if last_mm is None or position_mm is None else dist(last_mm, position_mm),
        flash_ready=flash_ready,
        working_range=seen.working_range,
        fruitlets=seen.fruitlets,
        previous_count=expected.fruitlets,
    )
