"""Commands that a screen sends to a walk. Their outcomes arrive later as events."""

from dataclasses import dataclass
from typing import Protocol

from fieldcam.types import Answer, EntryId, MatchAnnotation
from fieldcam.types.results import PointPx, SpanPx


@dataclass(frozen=True, slots=True)
class StartPreview:
    """Send previews, and follow the operator from tag to tag, until stopped."""

    is_automatic: bool = True
    """Whether to start a pass as soon as the aim is good."""


@dataclass(frozen=True, slots=True)
class StopPreview:
    """Stop sending previews."""


@dataclass(frozen=True, slots=True)
class Shoot:
    """Add a view to the current scan, as the camera's shutter button does."""


@dataclass(frozen=True, slots=True)
class Refresh:
    """Publish the state again because another process wrote to the store."""


@dataclass(frozen=True, slots=True)
class MeasureAt:
    """Measure the fruit at a point or span of any visit's capture, and add it to the cluster."""

    capture: EntryId
    at_px: PointPx | SpanPx


@dataclass(frozen=True, slots=True)
class RestartAnalysis:
    """Restart a stopped worker and analyze the pending captures."""


@dataclass(frozen=True, slots=True)
class StartSync:
    """Sync to all known remotes in the background."""

    target: str = ""
    """A new remote. If it is given, only that remote is synced."""


@dataclass(frozen=True, slots=True)
class FinishScan:
    """Finish a scan with the views that it has, and move on if it is the current one."""

    capture: EntryId | None = None
    """A capture of the scan, which may be of any visit. None means the current scan."""


@dataclass(frozen=True, slots=True)
class Retake:
    """Reject the scan's last view, so that it does not count."""


@dataclass(frozen=True, slots=True)
class MarkMissing:
    """Record that a fruitlet without a size has fallen, or is on the tree but hidden."""

    answer: Answer
    number: int | None = None
    """None means the fruitlet that the scan asks about, which is the first that is unsettled."""
    capture: EntryId | None = None
    """As in `FinishScan`."""


@dataclass(frozen=True, slots=True)
class CorrectTag:
    """Set the capture's tag and analyze it again with that cluster's expectation."""

    tag_id: int


@dataclass(frozen=True, slots=True)
class SwitchTarget:
    """Select the next cluster in the capture as the tagged one."""


@dataclass(frozen=True, slots=True)
class Strike:
    """Mark a fruitlet's detections in the current scan as not a fruitlet."""

    number: int


CaptureCommand = FinishScan | Retake | MarkMissing | CorrectTag | SwitchTarget | Strike
"""Commands that apply to the current scan, unless they name a capture."""


@dataclass(frozen=True, slots=True)
class MarkKing:
    """Mark a fruitlet in any capture as the king fruit, replacing an earlier choice."""

    capture: EntryId
    fruitlet: int


@dataclass(frozen=True, slots=True)
class AddByHand:
    """Add a fruitlet that the views up to this capture missed."""

    capture: EntryId
    diameter_mm: float | None = None
    """The caliper diameter. Without one, the scan goes on to look for the fruitlet."""


@dataclass(frozen=True, slots=True)
class NameFruit:
    """Name a fruitlet and optionally record its caliper diameter for that day.

    If the name is empty, the fruitlet keeps its name or the number that the screens show.
    """

    capture: EntryId
    fruitlet: int
    fruit: str
    diameter_mm: float | None = None


@dataclass(frozen=True, slots=True)
class EnterCaliper:
    """Record a caliper size in the current cluster, or that a fruitlet dropped or was not found.

    The walk moves on once every fruitlet that is known from earlier has an entry.
    """

    value: float | Answer
    """The diameter in mm, or the reason why there is none."""
    number: int | None = None
    """The fruitlet's number. None means the next one without an entry, or else a new one."""
    may_be_tag: bool = False
    """Whether the value was typed as an integer, which between clusters is the next tag."""
    is_from_inches: bool = False
    """Whether the size, which is in mm, was converted."""


@dataclass(frozen=True, slots=True)
class FinishCalipers:
    """State that the current cluster has no more fruitlets to measure, and move on."""


@dataclass(frozen=True, slots=True)
class OpenCluster:
    """Move to a cluster, first adding it to the current tree if it is not on the route."""

    tag_id: int


@dataclass(frozen=True, slots=True)
class MatchFruit:
    """Match a fruitlet in one capture to a fruitlet in another."""

    annotation: MatchAnnotation


@dataclass(frozen=True, slots=True)
class WriteNote:
    """Add a note to the capture, or to the visit if there is no capture."""

    text: str


@dataclass(frozen=True, slots=True)
class SkipCluster:
    """Skip this cluster on this visit."""

    reason: str = ""
    """The reason, or empty if none was given."""


@dataclass(frozen=True, slots=True)
class GoTo:
    """Move to another cluster."""

    tag_id: int


@dataclass(frozen=True, slots=True)
class Step:
    """Move to the next or previous cluster on the route, whatever its state."""

    by: int


@dataclass(frozen=True, slots=True)
class NextTree:
    """Move to the next tree's first open cluster, or start learning a new tree."""


@dataclass(frozen=True, slots=True)
class UndoLast:
    """Undo the most recent stored command, or the current scan's last photo if that is newer."""


@dataclass(frozen=True, slots=True)
class UndoFruit:
    """Undo the last match, answer, name, size or mark among this cluster's fruitlets."""

    tag_id: int


WriteCommand = (
    CaptureCommand
    | MarkKing
    | AddByHand
    | NameFruit
    | EnterCaliper
    | FinishCalipers
    | OpenCluster
    | MatchFruit
    | WriteNote
    | SkipCluster
    | GoTo
    | Step
    | NextTree
    | UndoLast
    | UndoFruit
)
"""Commands whose only effect is to write database rows."""
Command = (
    StartPreview
    | StopPreview
    | Shoot
    | MeasureAt
    | Refresh
    | RestartAnalysis
    | StartSync
    | WriteCommand
)


class Walk(Protocol):
    """The command interface of a walk, implemented by `LiveWalk`."""

    def submit(self, command: Command) -> None:
        """Queue a command and return immediately. The listener receives the outcome."""
        ...

    @property
    def is_responsive(self) -> bool:
        """Whether all threads are alive and the analysis process responds or is reported down."""
        ...

    def close(self) -> None:
        """End the walk and release its resources."""
