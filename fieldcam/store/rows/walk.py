"""Rows for visits, captures, analysis results and events."""

from collections.abc import Iterable
from dataclasses import asdict, dataclass, field, fields
from datetime import date
from enum import StrEnum
from hashlib import sha256
from typing import Any, ClassVar, Self

from fieldcam._util.text import format_count
from fieldcam.store.rows.base import BlockSubject, Row, match_columns, to_columns
from fieldcam.types import EntryId, Position
from fieldcam.types.accuracy import AccuracyOutcome, AccuracyResult


class EventKind(StrEnum):
    """The kind of a timestamped event."""

    SHUTTER = "shutter"
    WENT_TO = "went_to"
    """The operator moved to a tag or tree other than the next one on the route."""
    VISIT_ENDED = "visit_ended"
    VISIT_OPENED = "visit_opened"
    """The app opened the visit, or returned to it from another block."""
    SIGNED_IN = "signed_in"
    """The row's author is the operator from then on."""


class ObjectRole(StrEnum):
    """The role of an object file that is not one of a capture's images."""

    LOOSE_IMAGE = "loose_image"
    CALIBRATION = "calibration"


@dataclass(frozen=True, slots=True)
class Visit(Row):
    """A walk of a block on a day."""

    table: ClassVar[str] = "visit"
    block: EntryId
    day: date


@dataclass(frozen=True, slots=True)
class VisitDay(Row):
    """A correction of a visit's date. The latest row wins."""

    table: ClassVar[str] = "visit_correction"
    undo_label: ClassVar[str] = "the visit date"
    applies_to: ClassVar[BlockSubject] = BlockSubject(
        "(SELECT block FROM current_visit WHERE id = item.visit)"
    )
    key: ClassVar[str] = match_columns("visit")
    visit: EntryId
    day: date


@dataclass(frozen=True, slots=True)
class Capture(Row):
    """A stereo pair of image files. See `RawPair` for the camera metadata."""

    table: ClassVar[str] = "capture"
    visit: EntryId | None
    tag_expected: int | None
    view: int
    """The view number, starting at 1 for each cluster and visit."""
    retake_of: EntryId | None
    left_file: str
    """The SHA-256 and suffix of the file under `objects/`."""
    right_file: str
    left_bytes: int
    right_bytes: int
    pixel_format: str
    taken_at: str
    """The host's time in ISO 8601 with an offset."""
    left_timestamp_ns: int
    right_timestamp_ns: int
    left_serial: str
    right_serial: str
    trigger_ordinal: int
    simulated: bool
    source: str | None = None
    """The original path of an imported pair."""
    calibration: str | None = None
    """The object name of its calibration, or None for the camera's current one."""


@dataclass(frozen=True, slots=True)
class CapturePosition(Row):
    """The GPS position of a capture. See `Position`."""

    table: ClassVar[str] = "position"
    capture: EntryId
    latitude_deg: float
    longitude_deg: float
    accuracy_m: float
    age_s: float

    @classmethod
    def from_position(cls, capture: EntryId, position: Position) -> Self:
        """Build the row for a capture's position."""
        return cls(capture, **asdict(position))


@dataclass(frozen=True, slots=True)
class ObjectFile(Row):
    """A file under `objects/` that is not one of a capture's images."""

    table: ClassVar[str] = "object_file"
    file: str
    bytes: int
    role: ObjectRole


@dataclass(frozen=True, slots=True)
class AccuracyCheck(Row):
    """The result of measuring balls of known diameter with a calibration. The latest row wins."""

    table: ClassVar[str] = "accuracy_check"
    key: ClassVar[str] = match_columns("calibration")
    calibration: str
    """The calibration's file under `objects/`."""
    outcome: AccuracyOutcome
    diameter_mm: float
    measurements: int
    bias_pct: float
    sd_pct: float | None

    @classmethod
    def from_result(cls, calibration: str, result: AccuracyResult) -> Self:
        """Build the row for a result that has at least one ball."""
        assert result.bias_pct is not None
        figures = len(result.balls), result.bias_pct.value, result.sd_pct
        return cls(calibration, result.outcome, result.true_diameter_mm, *figures)

    @property
    def label(self) -> str:
        """A summary such as `pass, bias +0.4% in 12 measurements of 10 mm balls`."""
        balls = f"{format_count(self.measurements, 'measurement')} of {self.diameter_mm:g} mm balls"
        return f"{self.outcome}, bias {self.bias_pct:+.1f}% in {balls}"


@dataclass(frozen=True, slots=True)
class ResultRow(Row):
    """The analysis result of a capture. The other columns repeat parts of the document."""

    table: ClassVar[str] = "result"
    key: ClassVar[str] = match_columns("capture")
    capture: EntryId
    document: str
    """The serialized `AnalysisResult`."""
    schema_version: int
    tag_read: int | None
    status: str
    reasons: tuple[str, ...]
    """Reason codes."""
    target_count: int
    """The number of fruitlets in the target cluster, sized or not."""
    sizes: tuple[dict[str, Any], ...]
    """For each fruitlet: id, in_target, cluster, diameter_mm or None, x_px, y_px."""
    models: dict[str, str]
    method: str
    stereo: str
    software_version: str
    duration_ms: float
    """The time from saving the capture to having the result."""
    sha256: str = field(init=False)
    """The checksum of all other columns."""

    def __post_init__(self) -> None:
        values = to_columns(self)
        object.__setattr__(
            self, "sha256", compute_checksum(values[name] for name in CHECKSUM_COLUMNS)
        )


CHECKSUM_COLUMNS = tuple(each.name for each in fields(ResultRow) if each.name != "sha256")


def compute_checksum(values: Iterable[object]) -> str:
    """Compute the SHA-256 of a row's values. Text may be given as str or bytes."""
    digest = sha256()
    for value in values:
        digest.update(_as_bytes(value))
        digest.update(b"\0")
    return digest.hexdigest()


def _as_bytes(value: object) -> bytes:
    """Encode a column value for hashing, so that equal ints and floats give equal bytes."""
    if isinstance(value, bytes):
        return value
    if isinstance(value, int | float):
        return repr(float(value)).encode()
    return str(value).encode()


@dataclass(frozen=True, slots=True)
class AnalysisFailure(Row):
    """A failed attempt to analyze a capture."""

    table: ClassVar[str] = "analysis_failure"
    capture: EntryId
    cause: str
    """A short code, such as `crashed` or `too_slow`."""
    message: str


@dataclass(frozen=True, slots=True)
class Event(Row):
    """An event. Its time is in the row's journal entry."""

    table: ClassVar[str] = "event"
    event: EventKind
    visit: EntryId | None = None
    capture: EntryId | None = None
    tag_id: int | None = None
    tree: EntryId | None = None
