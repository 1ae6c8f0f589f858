"""Messages that a live walk sends to its listener from background threads."""

import math
from collections.abc import Callable
from dataclasses import dataclass

from fieldcam.camera.autocapture.machine import PassEnded, PassStarted
from fieldcam.errors import FieldcamError
from fieldcam.season.commands.questions import Question
from fieldcam.season.commands.state import WalkState
from fieldcam.types import EntryId, ImageU8, SavedCapture
from fieldcam.types.aiming import Cue
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.stored_lists import Outline
from fieldcam.worker.submission import AnalysisFailed, VerdictReady


@dataclass(frozen=True, slots=True)
class CameraReady:
    """The camera was opened."""

    missed: str = ""
    """The reason why a previously requested capture was missed, or empty."""
    notes: tuple[str, ...] = ()
    """Warnings reported by the camera."""


@dataclass(frozen=True, slots=True)
class CameraFailed:
    """A capture failed."""

    error: FieldcamError
    lost: bool = True
    """Whether the camera must be reopened. Otherwise only this capture was lost."""
    is_repeated: bool = False
    """Whether the camera failed in the same way since it last worked."""


@dataclass(frozen=True, slots=True)
class Saved:
    """A capture was durably saved."""

    capture: SavedCapture
    tag_id: int | None
    duration_ms: float
    """The time from having the pair in memory until it was durable."""
    time_s: float | None = None
    """The time of the exposure on the clock of the previews, if that is known."""


@dataclass(frozen=True, slots=True)
class StorageFailed:
    """A write failed. A capture is saved only if a `Saved` message was sent for it."""

    error: FieldcamError


@dataclass(frozen=True, slots=True)
class CorruptionFound:
    """Previously stored data is corrupted."""

    message: str


@dataclass(frozen=True, slots=True)
class ProviderFailed:
    """A network runs on the CPU instead of the requested execution provider."""

    message: str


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

    message: str


@dataclass(frozen=True, slots=True)
class Refused:
    """A command was refused."""

    message: str


@dataclass(frozen=True, slots=True)
class Measured:
    """A measurement by hand that is not on a list: a circle's, or a point's that has failed."""

    capture: EntryId
    at_px: PointPx | SpanPx
    outline: Outline | None
    """The fruit in the circle, or None if it has no size."""
    problem: str = ""
    """Why it has none, if that is known."""


@dataclass(frozen=True, slots=True)
class ApprovalRequested:
    """A command runs only if the operator approves it."""

    message: str
    approve: Callable[[], None]


@dataclass(frozen=True, slots=True)
class AnswerRequired:
    """The operator's request was refused, because a question about the day or block is open."""

    question: Question


@dataclass(frozen=True, slots=True, eq=False)
class Previewed:
    """A preview frame taken while the operator aims."""

    image: ImageU8
    """(h, w) grayscale or (h, w, 3) RGB, a few hundred pixels wide."""
    cue: Cue
    expires_s: float = math.inf
    """The time on the monotonic clock after which it must no longer look live."""


@dataclass(frozen=True, slots=True)
class Changed:
    """The walk's new state, sent after the messages that caused it."""

    state: WalkState


ShutterMessage = CameraReady | CameraFailed | Saved | StorageFailed | TaskFailed | WalkCrashed
Message = (
    ShutterMessage
    | CorruptionFound
    | ProviderFailed
    | VerdictReady
    | AnalysisFailed
    | PassStarted
    | PassEnded
    | Done
    | Refused
    | Measured
    | ApprovalRequested
    | AnswerRequired
    | Previewed
    | Changed
)
Listener = Callable[[Message], None]
