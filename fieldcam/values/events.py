"""Events that a live walk sends to its listener from background threads."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date
from enum import Enum, auto

from fieldcam.errors import FieldcamError
from fieldcam.values import ImageU8, SavedCapture, Verdict
from fieldcam.values.cue import Cue
from fieldcam.values.state import WalkState


class Instead(Enum):
    """An alternative to a refused command. Screens supply the wording and the keys."""

    ANSWER_OR_RETAKE = auto()
    MARK_UNSEEN = auto()
    """Only fruitlets that no capture shows can be marked fallen or hidden."""
    COMPARE_DAYS = auto()
    """Explain each missing fruitlet on the Two days screen."""
    SAY_TAG_OR_RETAKE = auto()
    RETAKE_OR_SAY_TAG = auto()
    UNDO_ANSWER = auto()
    UNDO_DECISION = auto()
    GIVE_TREES = auto()
    """Plan a route that assigns each tag to a tree."""


@dataclass(frozen=True, slots=True)
class AnotherDay:
    """The date changed during a visit."""

    of_visit: date
    now: date


@dataclass(frozen=True, slots=True)
class CameraReady:
    """The camera was opened."""

    missed: str = ""
    """The reason why a previously requested capture was missed, or empty."""
    notes: tuple[str, ...] = ()
    """Warnings reported by the camera."""


@dataclass(frozen=True, slots=True)
class CameraTrouble:
    """A capture failed."""

    error: FieldcamError
    lost: bool = True
    """Whether the camera must be reopened. Otherwise only this capture was lost."""


@dataclass(frozen=True, slots=True)
class Saved:
    """A capture was durably saved."""

    capture: SavedCapture
    tag_id: int | None
    duration_ms: float
    """The time from having the pair in memory until it was durable."""


@dataclass(frozen=True, slots=True)
class StorageTrouble:
    """A write failed. A capture is saved only if a `Saved` event was sent for it."""

    error: FieldcamError


@dataclass(frozen=True, slots=True)
class Damaged:
    """Previously stored data is corrupted."""

    sentence: str


@dataclass(frozen=True, slots=True)
class Unlocated:
    """Further captures will have no GPS position."""

    sentence: str


@dataclass(frozen=True, slots=True)
class VerdictReady:
    """A saved capture was analyzed."""

    capture: SavedCapture
    tag_id: int | None
    verdict: Verdict
    duration_ms: float
    """The time from saving to the result."""


@dataclass(frozen=True, slots=True)
class AnalysisTrouble:
    """The analysis of a saved capture failed. The capture is kept."""

    capture: SavedCapture
    tag_id: int | None
    error: FieldcamError


class SyncOutcome(Enum):
    """How a sync to one remote ended."""

    SENT = auto()
    NO_NEW_PHOTOS = auto()
    FAILED = auto()
    CANCELED = auto()


@dataclass(frozen=True, slots=True)
class SyncResult:
    """The result of a sync to one remote."""

    target: str
    outcome: SyncOutcome
    photos: int = 0
    """The number of photos sent, if the outcome is SENT."""
    error: str = ""
    """What went wrong and what to do, if the outcome is FAILED."""


@dataclass(frozen=True, slots=True)
class SyncEnded:
    """A sync started in the app has ended, with one result for each remote."""

    results: tuple[SyncResult, ...]


@dataclass(frozen=True, slots=True)
class TaskFailed:
    """A background task raised an unexpected exception; the walk continues."""

    error: FieldcamError


@dataclass(frozen=True, slots=True)
class WalkCrashed:
    """A thread that the walk needs has ended; the listener must end the program."""

    error: FieldcamError


@dataclass(frozen=True, slots=True)
class Done:
    """A command was executed."""

    sentence: str


@dataclass(frozen=True, slots=True)
class Refused:
    """A command was refused."""

    sentence: str
    instead: Instead | None = None


@dataclass(frozen=True, slots=True)
class Doubted:
    """A command runs only if the operator confirms it."""

    sentence: str
    insist: Callable[[], None]


@dataclass(frozen=True, slots=True)
class DayDoubted:
    """A capture is waiting for the operator to decide whether a new visit begins."""

    day: AnotherDay


@dataclass(frozen=True, slots=True, eq=False)
class Previewed:
    """A preview frame taken while the operator aims."""

    picture: ImageU8
    """(h, w) grayscale or (h, w, 3) RGB, a few hundred pixels wide."""
    cue: Cue


@dataclass(frozen=True, slots=True)
class Changed:
    """The walk's new state, sent after the events that caused it."""

    state: WalkState


ShutterEvent = CameraReady | CameraTrouble | Saved | StorageTrouble | WalkCrashed
LiveEvent = (
    ShutterEvent
    | Damaged
    | Unlocated
    | VerdictReady
    | AnalysisTrouble
    | SyncEnded
    | TaskFailed
    | Done
    | Refused
    | Doubted
    | DayDoubted
    | Previewed
    | Changed
)
Listener = Callable[[LiveEvent], None]
