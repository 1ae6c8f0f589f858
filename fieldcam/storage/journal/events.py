"""Every kind of event. Each class is its stored form, its sync format and its validator.

The journal holds nothing else, and an event is never changed. A folder has blocks, a block has
visits, and a visit has a scan of each tag and the captures of those scans. The base classes say
which of these an event is about.

A correction is a later event that states the same `fact`. Events name things by what a person can
see: a tree by its label, a fruitlet by its number, and a detection by its pixel. They therefore
stay valid when two crews' work is merged, and when a capture is analyzed again.

To add a kind, subclass one of the bases. Its class name is its stored `kind`, so neither that name
nor the meaning of a field may ever change. A new field needs a default.
"""

from collections.abc import Hashable
from datetime import date
from enum import Enum, StrEnum, auto
from typing import Annotated, ClassVar, Self

import msgspec
from msgspec import Meta

from fieldcam._util.text import fold_name, format_count, is_valid_name
from fieldcam.types import Answer, Detection, Exposure, PixelFormat, Setting, Status
from fieldcam.types.accuracy import AccuracyOutcome
from fieldcam.types.serialization import check_detection
from fieldcam.types.stored_lists import Id, Millimeters, Number, Pixels, StoredList
from fieldcam.types.warps import PixelWarp

YEARS = range(1900, 3000)
"""Allows a clock that was reset to 1970, but not dates that overflow in other time zones."""
MAX_COUNTED = 99

Text = Annotated[str, Meta(max_length=100_000)]
Line = Annotated[str, Meta(max_length=1000, pattern=r"^[^\x00-\x1f\x7f-\x9f]*\Z")]
FileName = Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\.[a-z0-9]{1,8}\Z")]
Count = Annotated[int, Meta(ge=0, le=10**12)]
Year = Annotated[int, Meta(ge=0, le=9999)]
_SettingValue = Annotated[float, Meta(gt=0, le=10**9)]
_Angle = Annotated[float, Meta(ge=-360, le=360)]


class StoredFile(msgspec.Struct, frozen=True):
    """An immutable file under `objects/`, which is named by its SHA-256."""

    name: FileName
    bytes: Count


class VideoFrame(msgspec.Struct, frozen=True, omit_defaults=True):
    """The video that an imported view is a frame of."""

    sha256: Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\Z")]
    """The hash of the video's file, which identifies its import."""
    attitude_deg: tuple[_Angle, _Angle, _Angle] | None = None
    loop_frame: Count = 0
    """Both as in `PassFrame`, for a phone."""
    loop: StoredFile | None = None
    """As in `SavedPass`."""


class UndoScope(Enum):
    """Where an event can be undone."""

    WALK = auto()
    FRUITLETS = auto()
    """On the walk, and on the screens that show one cluster."""
    SETUP = auto()
    BLOCKS = auto()
    """With `fieldcam block undo`."""
    REPROCESS = auto()
    """With `fieldcam reprocess --undo`."""


class Event(msgspec.Struct, frozen=True, omit_defaults=True, tag_field="kind", tag=True):
    """The base class of all journal events. Its direct subclasses concern the data folder."""

    undo: ClassVar[tuple[UndoScope, str] | None] = None
    """Where the event can be undone, and what the message then calls it."""

    @property
    def undo_scope(self) -> UndoScope | None:
        """Where the event can be undone, if anywhere."""
        return None if self.undo is None else self.undo[0]

    @property
    def undo_label(self) -> str:
        """What the message calls the event when it is undone."""
        return "" if self.undo is None else self.undo[1]

    @property
    def parent(self) -> str | None:
        """The ID of the block, visit or capture that the event belongs to, if any."""
        return None

    @property
    def subject(self) -> Hashable:
        """The key by which the fold groups events about one thing. None stands for the folder."""
        return self.parent

    @property
    def fact(self) -> str:
        """The key under which later events on the same subject replace this one.

        Of several events with the same subject and fact, only the latest wins. "" means that
        events of this kind never replace each other, as with notes. A kind that states only one
        fact about its subject sets this as a class attribute.
        """
        return ""

    @property
    def files(self) -> tuple[StoredFile, ...]:
        """The files that must be synced with the event."""
        return ()

    def describe(self) -> str:
        """Return the statement for a list of corrections, or "" if it is not worth listing."""
        return ""

    def agrees_with(self, other: Event) -> bool:
        """Return whether another crew's statement of the same fact is no conflict."""
        return self.describe() == other.describe()


class Undone(Event, frozen=True):
    """An earlier entry was undone. That may itself be an undo."""

    entry: Id

    @property
    def parent(self) -> str:
        """The ID of the entry that is undone."""
        return self.entry


# The folder: devices, people and the list of blocks.


class DeviceAdded(Event, frozen=True):
    """A device began to write. It is the device's first event."""

    host: Text
    software_version: Line = ""
    """Empty before format 4."""


class DeviceNamed(Event, frozen=True):
    """An office registered a laptop under a name, and accepts its entries from now on."""

    device: Line
    name: Line

    def __post_init__(self) -> None:
        _check_name(self.name)


class DeviceRetired(Event, frozen=True):
    """A laptop or an office was lost. Its later entries are refused until it is named again."""

    fingerprint: Line
    """Not its ID, because a laptop may know its office only by the fingerprint."""
    last_seq: Count = 0
    """The number of its last entry that had arrived."""


class SignedIn(Event, frozen=True):
    """The entry's operator signed in."""


class WalkOpened(Event, frozen=True):
    """The app opened a visit, which it resumes on the next start."""

    block: Id
    visit: Id


class AccuracyChecked(Event, frozen=True):
    """Balls of a known diameter were measured with a calibration."""

    calibration: FileName
    outcome: AccuracyOutcome
    diameter_mm: Millimeters
    measurements: Count
    bias_pct: float
    sd_pct: float | None = None

    @property
    def label(self) -> str:
        """A summary such as `pass, bias +0.4% in 12 measurements of 10 mm balls`."""
        balls = f"{format_count(self.measurements, 'measurement')} of {self.diameter_mm:g} mm balls"
        return f"{self.outcome}, bias {self.bias_pct:+.1f}% in {balls}"


class BlockCreated(Event, frozen=True):
    """A new block: one variety of one orchard in one season. The entry's ID is the block's."""

    name: Line
    orchard: Line = ""
    variety: Line = ""
    season: Year = 0
    """The calendar year, or 0 if unknown."""

    def __post_init__(self) -> None:
        _check_name(self.name)


class BlockChange(Event, frozen=True):
    """A change to a block's identity, which must be known before any block is read."""

    block: Id

    @property
    def subject(self) -> Hashable:
        """A key for the changes to this block's identity, apart from its other events."""
        return BlockChange, self.block


class BlockDescribed(BlockChange, frozen=True):
    """A block's details were corrected."""

    undo = UndoScope.SETUP, "the block details"
    fact = "the block's details"
    orchard: Line
    variety: Line
    season: Year

    def describe(self) -> str:
        return f"orchard {self.orchard}, variety {self.variety}, season {self.season}"


class BlockDated(BlockChange, frozen=True):
    """A table's dates showed a block's season. It counts unless a person has stated one."""

    fact = "the season of the block's tables"
    season: Year

    def describe(self) -> str:
        return f"season {self.season}"


class BlockRenamed(BlockChange, frozen=True):
    """A block got another name."""

    undo = UndoScope.BLOCKS, "the renaming"
    fact = "the block's name"
    name: Line

    def __post_init__(self) -> None:
        _check_name(self.name)

    def describe(self) -> str:
        return f"name {self.name}"


class BlockMerged(BlockChange, frozen=True):
    """A block was merged into another block, or split from it."""

    undo = UndoScope.BLOCKS, "the merge or split"
    fact = "merging the block"
    into: Id | None
    """None keeps the block apart, even from one with the same details."""

    def describe(self) -> str:
        return "kept apart" if self.into is None else f"merged into {self.into[:8]}"


# A block: its trees, route, settings, sprays and visits.


class BlockEvent(Event, frozen=True):
    """An event about a block."""

    block: Id

    @property
    def parent(self) -> str:
        return self.block

    @property
    def subject(self) -> Hashable:
        """One constant key for all block events, so that merged blocks share their facts."""
        return BlockEvent


class TreeListed(BlockEvent, frozen=True):
    """A tree was added to the block's sampled trees, or removed from them."""

    undo = UndoScope.SETUP, "the trees"
    label: Line
    is_removed: bool = False
    successor: Line | None = None
    """The label under which a removed tree lives on, with its settings."""

    @property
    def fact(self) -> str:
        """One name per tree, so that its latest addition or removal wins."""
        return f"tree {self.label}"


class TreeTreated(BlockEvent, frozen=True):
    """A tree got its place in a trial. An empty text means that it has none."""

    undo = UndoScope.SETUP, "the treatment"
    label: Line
    treatment: Line = ""
    replicate: Line = ""
    name: Line = ""
    """As in `Tree`, if it differs from the label."""
    plot: Line = ""

    @property
    def fact(self) -> str:
        """One name per tree, so that its latest treatment wins."""
        return f"the treatment of tree {self.label}"

    def describe(self) -> str:
        return f"treatment {self.treatment or 'none'}, replicate {self.replicate or 'none'}"


class TableRow(msgspec.Struct, frozen=True, array_like=True):
    """What an imported table says about one fruitlet on one day, as in `CaliperEntry`."""

    number: Number
    name: Line
    value: Millimeters | Answer
    is_blank: bool = False

    @classmethod
    def from_entry(cls, entry: CaliperEntry) -> Self:
        """Return the row that says the same as a line of a caliper sheet."""
        if isinstance(entry, Missing):
            return cls(entry.number, entry.name, entry.answer, entry.is_blank)
        assert isinstance(entry, Calipered)
        return cls(entry.number, entry.name, entry.diameter_mm)

    @property
    def fruit(self) -> str:
        """The fruitlet's name or number in the table."""
        return self.name or str(self.number)

    def with_number(self, number: int) -> Self:
        """Return the row of the same fruit under another number of its caliper sheet."""
        name = "" if self.fruit == str(number) else self.fruit
        return msgspec.structs.replace(self, number=number, name=name)

    def to_entry(self, visit: Id, tag_id: int) -> CaliperEntry:
        """Return the line of a caliper sheet that says the same."""
        number, name, value = self.number, self.name, self.value
        if isinstance(value, Answer):
            is_blank = self.is_blank
            return Missing(visit, tag_id, number=number, name=name, answer=value, is_blank=is_blank)
        return Calipered(visit, tag_id, number=number, name=name, diameter_mm=value)


class TableSheet(msgspec.Struct, frozen=True, omit_defaults=True):
    """A cluster's rows of one day."""

    visit: Id
    rows: tuple[TableRow, ...]
    is_check: bool = False
    """As in `CalipersFinished`."""


class TableCluster(msgspec.Struct, frozen=True):
    """A cluster of an imported table."""

    number: Count
    """With its tree, this identifies the cluster."""
    tag_id: Count
    """What the importing computer called it. `labels.py` unifies such names."""
    sheets: tuple[TableSheet, ...] = ()


class TableTree(msgspec.Struct, frozen=True, omit_defaults=True):
    """A tree of an imported table, as in `Tree`."""

    label: Line
    """What the importing computer called it, or empty for the clusters without a tree."""
    name: Line = ""
    treatment: Line = ""
    replicate: Line = ""
    plot: Line = ""
    row: Line = ""
    settings: dict[Setting, _SettingValue] = {}
    clusters: tuple[TableCluster, ...] = ()
    is_numbered: bool = True
    """As in `BlockRecord`."""


class TableImported(BlockEvent, frozen=True):
    """A caliper table was imported, with all of its rows. `imports.py` says what follows."""

    file: Line
    """The file's name, which stays the same as visits are added to it."""
    is_numbered: bool = True
    """As in `TableTree`, for the sheets of this entry."""
    has_blanks: bool = True
    """False if the table gave each fruitlet's state, so that a missing one says nothing."""
    variety: Line = ""
    """As in `CaliperTable`."""
    trees: tuple[TableTree, ...] = ()
    """Empty in format 5, where the entry's other events had one tree's new rows."""
    settings: dict[Setting, _SettingValue] = {}
    """The options that apply to the whole block, such as the target."""
    answers: tuple[Line, ...] = ()
    """The names of the `Assumption`s that the user chose for its blank cells."""
    checksum: Line = ""
    """The same for the same rows of the same bytes, however those were decoded."""

    def is_named(self, file: str) -> bool:
        """Return whether its file has a name, in any case, as on Windows and macOS."""
        return fold_name(self.file) == fold_name(file)

    @property
    def clusters(self) -> list[TableCluster]:
        """The clusters of all of its trees."""
        return [cluster for tree in self.trees for cluster in tree.clusters]

    @property
    def tag_ids(self) -> list[int]:
        """The tags of its clusters."""
        return [cluster.tag_id for cluster in self.clusters]


class TagAssigned(BlockEvent, frozen=True):
    """A tag was assigned to a tree, or removed from the block. A usable photo also adds a tag."""

    undo = UndoScope.SETUP, "the route position"
    tag_id: Count
    tree: Line | None = None
    is_removed: bool = False
    cluster: Count | None = None
    """The cluster's number in an imported table. If that is not unique, the tag is made up."""

    @property
    def fact(self) -> str:
        """One name per tag, so that its latest assignment or removal wins."""
        return f"the tree of tag {self.tag_id}"

    def describe(self) -> str:
        return "removed" if self.is_removed else f"tree {self.tree or 'unknown'}"


class RoutePlanned(BlockEvent, frozen=True):
    """The walking order was planned. Routes that two crews planned at once are joined."""

    undo = UndoScope.SETUP, "the route"
    fact = "the route"
    tag_ids: tuple[Count, ...]


class SettingChanged(BlockEvent, frozen=True):
    """A bloom count, a target or another number was entered for the block or one tree."""

    undo = UndoScope.SETUP, "the setting"
    name: Setting
    value: _SettingValue | None
    """None if it is unknown again."""
    tree: Line | None = None

    @property
    def fact(self) -> str:
        """One name per setting of the block or of a tree, so that its latest value wins."""
        if self.tree:
            return f"the setting {self.name} of tree {self.tree}"
        return f"the setting {self.name}"

    def describe(self) -> str:
        return "unknown" if self.value is None else f"{self.value:g}"


class Sprayed(BlockEvent, frozen=True):
    """A thinner was applied, or its record was a mistake."""

    undo = UndoScope.SETUP, "the spray"
    day: date
    product: Text
    rate: Text = ""
    """The rate as entered, including its unit."""
    is_removed: bool = False
    treatments: tuple[Line, ...] = ()
    """As in `SprayRecord`."""

    def __post_init__(self) -> None:
        check_year(self.day)

    @property
    def fact(self) -> str:
        """One name per product, day and treatments, so that a later record corrects the spray."""
        spray = f"{self.product.strip().lower()} on {self.day}"
        return f"{spray} for {', '.join(self.treatments)}" if self.treatments else spray


class Unsprayed(BlockEvent, frozen=True):
    """A person said that the block has had no thinner. Any `Sprayed` event outranks it."""

    undo = UndoScope.SETUP, "the answer about sprays"


class ListProposed(BlockEvent, frozen=True):
    """The tracker proposed a list for one of a cluster's scans, as `lists.py` describes."""

    tag_id: Count
    basis: Id
    edits: Id
    """A digest of the corrections that it includes."""
    stored: StoredList

    def __post_init__(self) -> None:
        _check_outlines(self.stored)

    @property
    def subject(self) -> Hashable:
        """A key for the cluster's proposals, which keep no scan or visit in existence."""
        return ListProposed, self.tag_id


class VisitStarted(BlockEvent, frozen=True):
    """A day of measuring began. The entry's ID is the visit's. One day's visits count as one."""

    day: date
    is_imported: bool = False
    """Whether a table began it, so that it lapses once nothing is left on it."""

    def __post_init__(self) -> None:
        check_year(self.day)


# A visit.


class VisitEvent(Event, frozen=True):
    """An event about a visit."""

    visit: Id

    @property
    def parent(self) -> str:
        return self.visit


class VisitRedated(VisitEvent, frozen=True):
    """A visit's date was corrected, for example after a wrong system clock."""

    undo = UndoScope.SETUP, "the visit date"
    fact = "the date of a visit"
    day: date

    def __post_init__(self) -> None:
        check_year(self.day)

    def describe(self) -> str:
        return f"visit dated {self.day}"


class Refiled(VisitEvent, frozen=True):
    """Some entries were written under a wrong date, and belong to this visit."""

    undo = UndoScope.WALK, "moving the photos to this day"
    entries: tuple[Id, ...]
    revoked: tuple[Id, ...] = ()
    """The entries that only the wrong date had caused, such as a retake. They count as undone."""

    def describe(self) -> str:
        return "photos moved here from a wrong date"


class BlockConfirmed(VisitEvent, frozen=True):
    """The operator said that they are in this block, at a tag that other blocks have too."""

    undo = UndoScope.WALK, "the answer about the block"
    tag_id: Count


class Moved(VisitEvent, frozen=True):
    """The operator went to a cluster, or to a tree whose next tag is not known yet."""

    tag_id: Count | None = None
    tree: Line | None = None


class VisitNoted(VisitEvent, frozen=True):
    """A note on the visit."""

    undo = UndoScope.WALK, "the note"
    text: Text

    def describe(self) -> str:
        return f"note: {self.text}"


class Captured(VisitEvent, frozen=True):
    """A view was saved. The entry's ID is the capture's, and its time the shutter's."""

    left: StoredFile
    right: StoredFile
    exposure: Exposure
    tag_expected: Count | None = None
    view: Annotated[int, Meta(ge=1, le=10**6)] = 1
    """The number of the view in its scan."""
    retake_of: Id | None = None
    tree: Line | None = None
    """The tree that the operator was at, which a new tag joins."""
    requested_at: Count | None = None
    """The logical time of the request. A key that was pressed during the exposure is later."""
    calibration: StoredFile | None = None
    """None means the one that is current when the capture is analyzed, unless it is a phone's."""
    source: Text | None = None
    """The original path of an imported pair."""
    pass_id: Count | None = None
    """The ID of its pass on this device, which extra views share. None for a single photo."""
    frame: VideoFrame | None = None
    """Set for a view of an imported video."""
    is_followed: bool = False
    """As in `Expectation`."""
    tag_size_mm: Millimeters | None = None
    """The size of the tags as it was measured for this capture's import, if it was."""

    def __post_init__(self) -> None:
        """Reject an impossible date, and a phone view without pass or attitude."""
        check_year(self.exposure.taken_at)
        has_attitude = self.frame is not None and self.frame.attitude_deg is not None
        if self.is_phone and (self.pass_id is None or not has_attitude):
            raise ValueError("a phone's view lacks its pass")

    @property
    def is_phone(self) -> bool:
        """Whether it is one frame of a phone's video, and not a stereo pair."""
        return self.exposure.pixel_format is PixelFormat.RGB8_PHONE

    @property
    def files(self) -> tuple[StoredFile, ...]:
        files = [self.left, self.right]
        if self.calibration is not None:
            files.append(self.calibration)
        if self.frame is not None and self.frame.loop is not None:
            files.append(self.frame.loop)
        return tuple(dict.fromkeys(files))  # Both images may be in one file.


# A pass: one movement of the camera around a cluster.


class PassEvent(BlockEvent, frozen=True):
    """An event about a pass. The fold finds it among the events about each of its views."""

    captures: tuple[Id, ...]


class PassRecorded(PassEvent, frozen=True):
    """A pass of a walk or a video has ended. A pass without this event is interrupted."""

    is_complete: bool
    """Whether the camera went far enough around the cluster."""


class Exclusion(StrEnum):
    """How a pass was excluded."""

    RETAKEN = "retaken"
    """Its photos stay in their scan, so that a later sheet's entries can follow their fruit."""
    WITHDRAWN = "withdrawn"
    """It was left out of an import, or taken back. Only its files stay."""


class Footage(msgspec.Struct, frozen=True):
    """The part of an imported file that shows a pass, whichever views are chosen from it."""

    source: Line
    """The SHA-256 of the video, or the stored name of a pair's left image."""
    tag_id: Count
    start_s: float
    end_s: float


class PassExcluded(PassEvent, frozen=True):
    """A person set a pass aside, even from later imports. Undo or `import --replace` lifts it."""

    undo = UndoScope.WALK, "the retake"
    cause: Exclusion
    footage: Footage | None = None
    """What identifies a pass that was never stored, and so has no captures."""

    def describe(self) -> str:
        return "marked for retake" if self.cause is Exclusion.RETAKEN else "import withdrawn"


# A scan: one cluster on one visit.


class ScanEvent(VisitEvent, frozen=True):
    """An event about a scan. It stays active even if the scan's photos are rejected."""

    tag_id: Count

    @property
    def subject(self) -> Hashable:
        """The key by which the fold groups the events of one scan: its visit and tag."""
        return self.visit, self.tag_id


class Skipped(ScanEvent, frozen=True):
    """The cluster is left out on this visit."""

    undo = UndoScope.WALK, "the skip"

    def describe(self) -> str:
        return "skipped"


class DateConfirmed(ScanEvent, frozen=True):
    """The operator said that the scan's photos so far are of one day, although the sizes differ."""

    undo = UndoScope.WALK, "the answer about the date"


class CalipersFinished(ScanEvent, frozen=True):
    """All of the cluster's fruitlets were measured with calipers.

    The sheet stands while the camera's scan is unknown. Beside a measured one, only the
    evaluations read it.
    """

    undo = UndoScope.WALK, "finishing the cluster"
    is_check: bool = False
    """Whether it was filled in beside measured photos. It then never takes their place."""

    def describe(self) -> str:
        return "measured with calipers"


class Counted(ScanEvent, frozen=True):
    """A person counted the fruitlets that the cluster has on the tree. 0 says that it is bare."""

    undo = UndoScope.FRUITLETS, "the count"
    fact = "the count"
    fruitlets: Annotated[int, Meta(ge=0, le=MAX_COUNTED)] | None
    """None if the count is void, because it was of another cluster."""

    def describe(self) -> str:
        if self.fruitlets is None:
            return "count removed"
        return f"counted {format_count(self.fruitlets, 'fruitlet')}"


class ListStored(ScanEvent, frozen=True):
    """A person edited or confirmed the scan's list. It lapses if one of its views is taken away."""

    undo = UndoScope.FRUITLETS, "the correction"
    fact = "the list"
    checked: StoredList
    summary: Line
    """What the person did, such as "fruitlet 3 removed"."""
    is_unknown: bool = False
    """Whether it left the scan's outcome unknown, so that a new pass may replace it."""
    basis: Id | None = None
    """As in `lists.py`. Before format 5, a list had only its members and a person's statements."""

    def __post_init__(self) -> None:
        _check_outlines(self.checked)

    @property
    def undo_label(self) -> str:
        return "the correction" if self.checked.confirmation is None else "the confirmation"

    def describe(self) -> str:
        return self.summary

    def agrees_with(self, other: Event) -> bool:
        return isinstance(other, ListStored) and self.checked.agrees_with(other.checked)


class CaliperEntry(ScanEvent, frozen=True, kw_only=True):
    """One fruitlet's line on the scan's caliper sheet."""

    number: Number
    earlier: Pixels = ()
    """As in `SheetEntry`."""
    name: Line = ""
    """The fruitlet's name in an imported table, such as "king", unless that is its number."""

    @property
    def fact(self) -> str:
        """One name per number, so that a size and an answer replace each other."""
        return f"fruitlet {self.number}"


class Calipered(CaliperEntry, frozen=True, kw_only=True):
    """A fruitlet was measured with calipers."""

    undo = UndoScope.FRUITLETS, "the caliper size"
    diameter_mm: Millimeters

    def describe(self) -> str:
        return f"fruitlet {self.number}: {self.diameter_mm:.2f} mm by caliper"


class Missing(CaliperEntry, frozen=True, kw_only=True):
    """A fruitlet has no caliper size, because it has fallen or was not found."""

    undo = UndoScope.FRUITLETS, "the answer"
    answer: Answer
    is_blank: bool = False
    """Whether the answer is only the likeliest meaning of a table's blank cell."""

    def describe(self) -> str:
        return f"fruitlet {self.number} {self.answer}"


# A capture: its results, and the operator's corrections to it.


class CaptureEvent(Event, frozen=True):
    """An event about a capture."""

    capture: Id

    @property
    def parent(self) -> str:
        return self.capture


class Analyzed(CaptureEvent, frozen=True):
    """The capture has a new result. The other fields repeat the parts that lists need."""

    file: StoredFile
    """The `AnalysisResult` as JSON, or the `PassResult` that all views of a phone's pass share."""
    status: Status
    reasons: tuple[Line, ...]
    """`ReasonCode` values, of which a later version may have more."""
    tag_read: Count | None
    models: dict[Line, Line]
    method: Line
    stereo: Line
    software_version: Line
    duration_ms: float
    """The time from saving the capture to having the result."""
    is_comparison: bool = False
    """Whether the result is used only once it is chosen."""
    replaces: FileName | None = None
    """The capture's earlier result if that was unreadable. Nobody needs that file any longer."""
    correction: FileName | None = None
    """The corrected calibration that it was made with, or None for the capture's own."""
    pass_view: Count | None = None
    """The capture's index among the views of a `PassResult`."""

    @property
    def files(self) -> tuple[StoredFile, ...]:
        return (self.file,)


class AnalysisFailure(CaptureEvent, frozen=True):
    """An attempt to analyze the capture failed."""

    cause: Line
    """The error's class name."""
    message: Text


class ResultChosen(CaptureEvent, frozen=True):
    """One of the capture's results was made the current one."""

    result: FileName


class Recalibrated(CaptureEvent, frozen=True):
    """The capture's calibration was corrected, which invalidates sizes from the old one."""

    undo = UndoScope.REPROCESS, "the calibration correction"
    fact = "the calibration of a photo"
    calibration: StoredFile
    result: FileName | None = None
    """The result that becomes the current one, or None if its analysis failed."""
    warp: PixelWarp = PixelWarp()
    """The map from a `Pixel` to the left image as this calibration rectifies it."""

    @property
    def files(self) -> tuple[StoredFile, ...]:
        return (self.calibration,)

    def describe(self) -> str:
        return f"calibration corrected to {self.calibration.name[:8]}"


class Kept(CaptureEvent, frozen=True):
    """A person accepted the warning of an imported capture."""

    undo = UndoScope.WALK, "the decision"

    def describe(self) -> str:
        return "kept"


class TagCorrected(CaptureEvent, frozen=True):
    """The capture shows this tag, whichever one was read or expected."""

    undo = UndoScope.WALK, "the tag correction"
    fact = "the tag of a photo"
    tag_id: Count

    def describe(self) -> str:
        return f"tag set to {self.tag_id}"


class PhotoNoted(CaptureEvent, frozen=True):
    """A note on the capture."""

    undo = UndoScope.WALK, "the note"
    text: Text

    def describe(self) -> str:
        return f"note: {self.text}"


class Remeasured(CaptureEvent, frozen=True):
    """A manually outlined fruit was measured again with another calibration."""

    outline: Id
    """Its `Outline.key`."""
    detection: Detection
    correction: FileName | None = None
    """As in `Outline`."""

    def __post_init__(self) -> None:
        _check_detection(self.detection)


def check_year(day: date) -> None:
    """Raise ValueError if a date is outside `YEARS`, the range that a real clock can give."""
    if day.year not in YEARS:
        raise ValueError(f"the year {day.year} is impossible")


def _check_detection(detection: Detection) -> None:
    """Raise ValueError if a stored detection has invalid arrays or an impossible diameter."""
    check_detection(detection)
    if detection.diameter_mm and not 0 < detection.diameter_mm <= 10_000:
        raise ValueError("the diameter is impossible")


def _check_outlines(stored: StoredList) -> None:
    for outline in stored.outlines:
        _check_detection(outline.detection)


def _check_name(name: str) -> None:
    if not is_valid_name(name):
        raise ValueError(f"{name!r} is not a valid name")


def list_kinds(base: type[Event] = Event) -> list[type[Event]]:
    """Return this module's event classes under `base` that have no subclasses, and are stored."""
    subclasses = [kind for kind in base.__subclasses__() if kind.__module__ == __name__]
    if not subclasses:
        return [base]
    return [kind for subclass in subclasses for kind in list_kinds(subclass)]
