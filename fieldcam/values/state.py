"""What a screen shows of a walk at one moment."""

from dataclasses import dataclass, field
from datetime import date
from enum import StrEnum
from pathlib import Path

from fieldcam.values import (
    CaptureRecord,
    ClusterMark,
    ClusterReading,
    EntryId,
    FruitletSeen,
    GpsStatus,
    Progress,
    Status,
    WalkRoute,
)
from fieldcam.values.status import AnalysisStatus


class CameraState(StrEnum):
    """Whether a picture can be taken."""

    OPENING = "opening"
    READY = "ready"
    EXPOSING = "exposing"
    LOST = "lost"
    """The next capture tries to open it again."""


class Stage(StrEnum):
    """How far a saved picture is."""

    ANALYSING = "analysing"
    READ = "read"
    FAILED = "failed"
    """Without a reading; the picture is kept."""


@dataclass(frozen=True, slots=True, eq=False)
class Shown:
    """The picture that the operator decides on: the last one of the cluster."""

    record: CaptureRecord
    left: Path
    """As the camera gave it, PGM or PPM; PNG or JPEG where it was imported so."""
    right: Path
    reading: ClusterReading | None
    read_again: bool = False
    """It is being read once more, whatever came of it before."""

    @property
    def id(self) -> EntryId:
        """The capture's."""
        return self.record.id

    @property
    def stage(self) -> Stage:
        """A picture that is read again after a failure is being analysed."""
        if self.reading is not None:
            return Stage.READ
        failed = self.record.failure and not self.read_again
        return Stage.FAILED if failed else Stage.ANALYSING

    @property
    def status(self) -> Status | None:
        """The verdict as it was given; None without a reading."""
        return None if self.reading is None else self.reading.verdict.status

    @property
    def target(self) -> tuple[FruitletSeen, ...]:
        """Fruitlets of the target cluster, with corrections and marks applied."""
        return () if self.record.result is None else self.record.result.target

    @property
    def living(self) -> int | None:
        """Fruitlets of the target cluster that count."""
        return None if self.record.result is None else self.record.result.living

    @property
    def wrong_tag(self) -> int | None:
        """The tag that was read where another one was due and nobody said which it is."""
        read = None if self.record.result is None else self.record.result.tag_read
        return None if self.record.corrected or read in (None, self.record.tag_id) else read


@dataclass(frozen=True, slots=True)
class WalkSummary:
    """Of one visit."""

    taken: int
    """Clusters."""
    retaken: int
    """Pictures."""
    skipped: int
    """Clusters."""
    fallen: int
    """Fruitlets that no picture shows, as the operator said."""
    hidden: int
    doubtful: tuple[int, ...]
    """Tags of pictures that were accepted against the verdict, or without one."""
    visited_before: bool
    """There is an earlier day to compare with."""


@dataclass(frozen=True, slots=True)
class Homeward:
    """How far the sync is that the operator asked for."""

    running: bool = False
    done: int = 0
    """Pictures that this sync brought."""
    of: int = 0
    target: str = ""
    trouble: str = ""
    """Which place could not be reached, or refused, and what to do."""


@dataclass(frozen=True, slots=True, eq=False)
class WalkState:
    """A walk of one block on one day."""

    block: str
    day: date
    simulated: bool
    tag_id: int | None
    """Where the operator stands; None: all clusters are done, or a new one is to be learned."""
    next_tag: int | None
    """What comes after it."""
    progress: Progress | None
    before: int | None
    """Living fruitlets of this cluster on the last visit."""
    shown: Shown | None
    route: WalkRoute
    folder: Path = Path()
    """The data folder, for screens that look further back."""
    tree: str = ""
    """Label of the tree that is walked; empty where it is not known."""
    learning: bool = False
    """The next picture's tag joins the route of this tree."""
    marks: tuple[ClusterMark, ...] = ()
    """Fruitlets of this cluster that no picture of today shows."""
    warnings: tuple[str, ...] = ()
    """What is odd about the picture's tag."""
    seconds_per_cluster: float | None = None
    free_bytes: int = 0
    waiting: int = 0
    """Saved pictures of this visit that are to be read."""
    failed: int = 0
    """Those that could not be read; the operator may have them read again."""
    camera: CameraState = CameraState.READY
    camera_trouble: str = ""
    """Why the camera is lost, and what to do, in the camera's own words."""
    afterwards: str = ""
    """What can be done when all clusters are done, besides to end the walk."""
    summary: WalkSummary | None = None
    """Where no cluster is due any more."""
    patience: str = ""
    """Why this camera takes its time, where it does; for who waits for a picture."""
    camera_notes: tuple[str, ...] = ()
    """What was not as it should be when the camera was opened, and stops no picture."""
    uncalibrated: str = ""
    """Why pictures are saved and not read; empty where they are."""
    gps: GpsStatus | None = None
    """None where there is no GPS receiver."""
    analysis: AnalysisStatus = field(default_factory=AnalysisStatus)
    homeward: Homeward = field(default_factory=Homeward)

    @property
    def missing(self) -> int:
        """The number of fruitlets to mark as fallen or hidden before accepting the capture."""
        return 0 if self.shown is None else missing(self.shown.record, self.before)

    @property
    def told(self) -> int:
        """How many of the missing were told already."""
        return sum(mark.count for mark in self.marks)


def missing(record: CaptureRecord, before: int | None) -> int:
    """Return how many fruitlets must be marked fallen or hidden before accepting a capture.

    Unlike the verdict, this follows the operator's corrections. It is zero if the count
    on the last visit (`before`) is unknown, or the capture is decided or to be retaken.
    """
    reading, decided = record.result, record.action is not None
    if before is None or reading is None or decided or reading.status is Status.RETAKE:
        return 0
    return max(0, before - reading.living)
