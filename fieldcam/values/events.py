"""What a live walk tells its listener, from threads of its own."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date
from enum import Enum, auto

from fieldcam.errors import FieldcamError
from fieldcam.values import ImageU8, SavedCapture, Verdict
from fieldcam.values.cue import Cue
from fieldcam.values.state import WalkState


class Instead(Enum):
    """What the operator can do instead; screens know the words, and the keys."""

    ANSWER_OR_RETAKE = auto()
    MARK_UNSEEN = auto()
    """Fallen and hidden are for fruitlets that no picture shows."""
    COMPARE_DAYS = auto()
    """On Two days each missing fruitlet gets its answer."""
    SAY_TAG_OR_RETAKE = auto()
    RETAKE_OR_SAY_TAG = auto()
    UNDO_ANSWER = auto()
    UNDO_DECISION = auto()
    GIVE_TREES = auto()
    """A planned route says which tree each tag hangs in."""


@dataclass(frozen=True, slots=True)
class AnotherDay:
    """The calendar has gone on while a visit was walked."""

    of_visit: date
    now: date


@dataclass(frozen=True, slots=True)
class CameraReady:
    """The camera was opened."""

    missed: str = ""
    """Why a picture that was asked for before was not taken; empty where none was missed."""
    notes: tuple[str, ...] = ()
    """What is not as it should be with it, in its own words."""


@dataclass(frozen=True, slots=True)
class CameraTrouble:
    """No picture was taken."""

    error: FieldcamError
    lost: bool = True
    """The camera has to be opened again; else only the picture was spoiled."""


@dataclass(frozen=True, slots=True)
class Saved:
    """A picture is safe on the disk."""

    capture: SavedCapture
    tag_id: int | None
    duration_ms: float
    """From the pair in memory to durable."""


@dataclass(frozen=True, slots=True)
class StorageTrouble:
    """Something could not be written; a picture that was not announced as saved is not."""

    error: FieldcamError


@dataclass(frozen=True, slots=True)
class Damaged:
    """Something that was stored before is not what was written."""

    sentence: str


@dataclass(frozen=True, slots=True)
class Unlocated:
    """Pictures have no position from now on."""

    sentence: str


@dataclass(frozen=True, slots=True)
class VerdictReady:
    """A saved picture was read."""

    capture: SavedCapture
    tag_id: int | None
    verdict: Verdict
    duration_ms: float
    """From saved to reading."""


@dataclass(frozen=True, slots=True)
class AnalysisTrouble:
    """A saved picture could not be read; it is kept."""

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
    """A command was carried out."""

    sentence: str


@dataclass(frozen=True, slots=True)
class Refused:
    """A command was not carried out, and why."""

    sentence: str
    instead: Instead | None = None


@dataclass(frozen=True, slots=True)
class Doubted:
    """A command that is carried out only when the operator insists."""

    sentence: str
    insist: Callable[[], None]


@dataclass(frozen=True, slots=True)
class DayDoubted:
    """A picture waits for the answer to whether a new visit begins."""

    day: AnotherDay


@dataclass(frozen=True, slots=True, eq=False)
class Previewed:
    """What the camera sees while the operator aims."""

    picture: ImageU8
    """(h, w) grey or (h, w, 3) RGB, a few hundred pixels wide."""
    cue: Cue


@dataclass(frozen=True, slots=True)
class Changed:
    """The walk's new state; comes after the events that led to it."""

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
