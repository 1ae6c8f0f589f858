"""The pictures of a cluster with all that was said of them since."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date, datetime
from string import ascii_uppercase

from fieldcam.values.journal import Action, Answer, EntryId, MarkKind
from fieldcam.values.pictures import PixelFormat
from fieldcam.values.positions import Position
from fieldcam.values.reading import ClusterReading
from fieldcam.values.shapes import Region
from fieldcam.values.verdicts import ReasonCode, Status


@dataclass(frozen=True, slots=True)
class FruitletSeen:
    """A fruitlet of a reading, with corrections and marks applied."""

    id: int
    in_target: bool
    living: bool
    """Neither fallen nor struck out as no fruitlet."""
    diameter_mm: float | None
    marks: tuple[MarkKind, ...]
    sd_mm: float | None = None
    """Standard deviation of the diameter; None where it is unknown."""


@dataclass(frozen=True, slots=True)
class ReadingSummary:
    """The last reading of a capture, without its masks, clouds and disparity."""

    id: EntryId
    status: Status
    reasons: tuple[ReasonCode, ...]
    tag_read: int | None
    living: int
    """Fruitlets of the target cluster that count, those added by hand included."""
    fruitlets: tuple[FruitletSeen, ...]
    software_version: str
    by_hand_mm: tuple[float | None, ...] = ()
    """Sizes of the fruitlets added by hand; None for one that was only counted."""

    @property
    def target(self) -> tuple[FruitletSeen, ...]:
        """The fruitlets of the tagged cluster."""
        return tuple(fruitlet for fruitlet in self.fruitlets if fruitlet.in_target)

    def letter(self, fruitlet: int) -> str:
        """What every screen calls a fruitlet of this picture; the target's are A, B, C ...

        Numbers are for fruitlets that are followed over days.
        """
        others = (seen for seen in self.fruitlets if not seen.in_target)
        ids = [seen.id for seen in (*self.target, *others)]
        return letter_of(ids.index(fruitlet) if fruitlet in ids else fruitlet)

    @property
    def sizes_mm(self) -> tuple[float, ...]:
        """Of the target's living fruitlets, the smallest first; those added by hand too."""
        seen = (fruitlet.diameter_mm for fruitlet in self.target if fruitlet.living)
        return tuple(sorted(size for size in (*seen, *self.by_hand_mm) if size is not None))


@dataclass(frozen=True, slots=True)
class CaptureRecord:
    """One picture of a cluster."""

    id: EntryId
    visit: EntryId | None
    day: date | None
    taken_at: datetime
    tag_id: int | None
    """The tag that it counts for: corrected, else read or expected."""
    tag_expected: int | None
    view: int
    retake_of: EntryId | None
    action: Action | None
    answer: Answer | None
    left_file: str
    right_file: str
    pixel_format: PixelFormat
    result: ReadingSummary | None
    failure: str
    """Why its last analysis gave none; empty where none failed."""
    corrected: bool
    """The operator said which tag it shows."""
    notes: tuple[str, ...]
    simulated: bool = False
    position: Position | None = None
    """Where it was taken; None: not known."""


@dataclass(frozen=True, slots=True, eq=False)
class CheckedPicture:
    """An accepted picture with its whole reading, as it stands after all that was said of it."""

    record: CaptureRecord
    reading: ClusterReading
    """Without fruitlets that were struck out; the target is the one that the operator named."""
    names: Mapping[int, str]
    """Of fruit, by the ids of the fruitlets that have one."""

    @property
    def name(self) -> str:
        """What files of it are called, the same each time: day, tag, view, and the capture's id."""
        record = self.record
        return f"{record.day}_{record.tag_id}_{record.view}_{record.id[:8]}"

    @property
    def region(self) -> Region:
        """The part of the left image in which every fruitlet was looked for."""
        window, camera = self.reading.window, self.reading.calibration
        return Region.whole(*camera.size_px) if window is None else window.region

    def letter(self, fruitlet: int) -> str:
        """What every screen calls it."""
        read = self.record.result
        return letter_of(fruitlet) if read is None else read.letter(fruitlet)


@dataclass(frozen=True, slots=True)
class StandingWord:
    """Something that an operator said of a cluster and nobody took back."""

    at: datetime
    """In the local time of where it was said."""
    who: str
    """Empty where nobody had signed in."""
    why: str
    capture: EntryId | None
    """The picture that it is about; None: the cluster on that visit."""
    text: str
    kind: str = ""
    """Of its row, such as decision or note."""
    day: date | None = None
    """Of the picture, visit or measurement that it is about."""
    other_capture: EntryId | None = None
    """The second picture of a match."""


@dataclass(frozen=True, slots=True)
class ClusterMark:
    """Fruitlets of a cluster that a visit's pictures do not show."""

    id: EntryId
    visit: EntryId
    mark: MarkKind
    count: int


@dataclass(frozen=True, slots=True, order=True)
class Place:
    """One fruitlet in one reading."""

    reading: str
    fruitlet: int
    """`Fruitlet.id` in that reading."""


@dataclass(frozen=True, slots=True)
class MatchWord:
    """The operator's word: the fruitlet at `one` is the fruitlet at `other`, or is none there."""

    one: Place
    other: Place | None
    not_in: str | None = None
    """Where `other` is None: the reading that does not show it."""


@dataclass(frozen=True, slots=True)
class LastCamera:
    """The head that took the last picture."""

    left_serial: str
    right_serial: str
    taken_at: datetime


def letter_of(place: int) -> str:
    """The letter of a place in a list that is counted from 0: A, B ... Z, AA, AB ..."""
    rest, last = divmod(place, len(ascii_uppercase))
    return (letter_of(rest - 1) if rest else "") + ascii_uppercase[last]
