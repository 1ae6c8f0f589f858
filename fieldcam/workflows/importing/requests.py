"""The request, progress and report types of an import. The screens load this at startup."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import date
from enum import StrEnum
from pathlib import Path

from fieldcam._util.text import format_count, format_day
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.tracking.tracks import View
from fieldcam.types import Reason, SavedCapture, ScanState
from fieldcam.types.fruitlet_lists import FruitletList


class Outcome(StrEnum):
    """The import status of a pass. A file gets the first of these that any of its passes has."""

    HELD = "held"
    MEASURED = "measured"
    KNOWN = "known"
    UNUSABLE = "unusable"
    SKIPPED = "skipped"

    @property
    def label(self) -> str:
        """The outcome as it is shown."""
        return {Outcome.HELD: "held back", Outcome.KNOWN: "already imported"}.get(self, self.value)


class HoldCode(StrEnum):
    """The kind of problem for which an import holds a pass back for the user's decision."""

    NO_DATE = "no_date"
    """Its day is unknown, or cannot be one of the block's."""
    ODD_DATE = "odd_date"
    OFF_ROUTE = "off_route"
    IMPORTED = "imported"
    """Its file was imported before, in another way."""
    WORSE = "worse"
    """It would replace good views with none."""
    TAG_SIZE = "tag_size"
    """A phone filmed the same tag before, and was told another size."""
    COPY = "copy"
    OTHER_DAY = "other_day"
    OTHER_CLUSTER = "other_cluster"


@dataclass(frozen=True, slots=True)
class UserAnswer:
    """The user's corrections and overrides for one pass of an import."""

    day: date | None = None
    block: str | None = None
    is_left_out: bool = False
    is_bare: bool = False
    """Whether its cluster has no fruit, if it shows none."""
    overridden: frozenset[HoldCode] = frozenset()
    """The hold codes despite which it is used, in place of any stored pass that contradicts it."""


@dataclass(frozen=True, slots=True)
class ImportRequest:
    """The source files, the target block and the options of one import."""

    sources: tuple[Path, ...]
    """Videos, folders of them or wildcards, or else one folder of pairs."""
    data: Path
    block: str | None
    """None only measures. `data` may then be any folder, and keeps the views' images."""
    is_phone: bool = False
    calibration: Path | None = None
    """That of a stereo video. The default is the data folder's."""
    day: date | None = None
    """The default is the day that each video states."""
    tag_size_mm: float | None = None
    """The default is the block's."""
    is_size_approved: bool = False
    """Whether the user has approved that size, although it is far from the expected one."""
    accepts_confirm: bool = False
    """Whether to use a scan although one of its photos has the verdict CONFIRM."""
    replaces: bool = False
    """Whether each pass replaces its earlier import, and is accepted even if it was excluded."""
    bare_tags: frozenset[int] = frozenset()
    """The clusters whose empty scans are bare, unless a later one of this import shows fruit."""
    is_forced: bool = False
    """Whether a probable mistake is only a warning."""
    user_answers: Mapping[str, UserAnswer] = field(default_factory=dict)
    """By `ImportRow.key`. The journal keeps their effects."""

    def get_answer(self, key: str) -> UserAnswer:
        """Return what the user has said about a pass, which may be nothing."""
        return self.user_answers.get(key, UserAnswer())


@dataclass(frozen=True, slots=True)
class ImportConflict:
    """Another pass that duplicates or contradicts the one that is held back."""

    name: str
    key: str
    """The ID that the pass has in any import of the same file."""
    strip: VisitComparison


@dataclass(frozen=True, slots=True)
class HoldReason:
    """Why an import holds a pass back: a code, a message and any conflicting passes."""

    kind: HoldCode
    text: str
    """Any sentence in it that names an option is only for the command line."""
    conflicts: tuple[ImportConflict, ...] = ()
    can_override: bool = True

    def has_same_cause(self, other: HoldReason) -> bool:
        """Return whether two hold reasons are similar enough for one answer to resolve both."""
        conflicts = {HoldCode.OTHER_DAY, HoldCode.OTHER_CLUSTER}
        return self.kind is other.kind or conflicts >= {self.kind, other.kind}


@dataclass(frozen=True, slots=True)
class ImportRow:
    """The displayed status of one pass of an import. It may change until the import ends."""

    key: str
    """As in `FoundPass`."""
    name: str
    """The name of its file."""
    block: str
    strip: VisitComparison
    """Its tag, its day, its fruitlets and their pictures."""
    outcome: Outcome
    note: str = ""
    hold_reason: HoldReason | None = None
    empty_photo: DisplayedCapture | None = None
    """A stored view, if its scan found no fruit and a person must say whether it is bare."""


def format_sizes(strip: VisitComparison) -> str:
    """Return a pass's diameters in mm, with a question mark for a fruitlet that has none."""
    rows = (row for row in strip.listed.fruitlets if row.refs)
    return " ".join(f"{row.diameter_mm:.1f}" if row.diameter_mm else "?" for row in rows)


@dataclass(frozen=True, slots=True)
class Progress:
    """The state of an import that is under way."""

    done: float
    """A fraction of the whole."""
    rows: tuple[ImportRow, ...]


@dataclass(frozen=True, slots=True)
class FileReport:
    """The import outcome of one file, with its problems."""

    name: str
    """Its path from the folder that holds all of the import's files."""
    outcome: Outcome
    notes: tuple[str, ...] = ()
    """What is wrong with the file itself."""
    cluster_notes: tuple[str, ...] = ()
    """What is wrong with any of its clusters, each with the tag."""

    @property
    def reason(self) -> str:
        """All of its notes as one text."""
        return " ".join((*self.cluster_notes, *self.notes))


@dataclass(frozen=True, slots=True)
class ImportedScan:
    """The state of a cluster's scan after an import."""

    block: str
    day: date
    tag_id: int
    listed: FruitletList
    state: ScanState
    views: int
    """The number of its photos, including those of other imports and the rejected ones."""
    left_out: Counter[str]
    """How many of them are unused, by the reason."""
    question: str
    """The warning of a photo that awaits a decision, or "" if none does."""


@dataclass(frozen=True, slots=True)
class Retake:
    """Why a cluster should be filmed again."""

    day: date
    tag_id: int
    reason: Reason

    @property
    def label(self) -> str:
        """A line such as `Tag 12, May 21: The card swung. Hold it still.`."""
        return f"Tag {self.tag_id}, {format_day(self.day)}: {self.reason.text}"


@dataclass(frozen=True, slots=True)
class Withdrawal:
    """The numbers of photos and corrections that undoing an import removed from one visit."""

    block: str
    day: date
    photos: int
    corrections: int
    """The operators' statements about those photos, which are withdrawn too."""

    @property
    def label(self) -> str:
        """A sentence that says what was taken back."""
        lost = format_count(self.photos, "photo")
        if self.corrections:
            lost += f" and {format_count(self.corrections, 'correction')} to them"
        return f"Withdrew {lost} from the visit of {self.day} in block {self.block}."


@dataclass(slots=True)
class ImportReport:
    """The result of an import: the outcomes of its files, passes and scans, and warnings."""

    files: list[FileReport] = field(default_factory=list)
    rows: list[ImportRow] = field(default_factory=list)
    scans: list[ImportedScan] = field(default_factory=list)
    retakes: list[Retake] = field(default_factory=list)
    withdrawals: list[Withdrawal] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    views: dict[str, dict[View, SavedCapture]] = field(default_factory=dict)
    """If nothing is stored, each pass's views with their files, by `ImportRow.key`."""
    added: int = 0
    known: int = 0
    """Both are numbers of views."""

    @property
    def held(self) -> list[ImportRow]:
        """The passes that were held back."""
        return [row for row in self.rows if row.outcome is Outcome.HELD]

    def format_files(self) -> list[str]:
        """Return a line that counts the files by outcome, and one for each of their reasons."""
        counts = Counter(file.outcome for file in self.files)
        tally = ", ".join(
            f"{counts[outcome]} {outcome.label}" for outcome in Outcome if counts[outcome]
        )
        names: dict[tuple[Outcome, str], list[str]] = {}
        for file in sorted(self.files, key=lambda file: list(Outcome).index(file.outcome)):
            if file.reason:
                names.setdefault((file.outcome, file.reason), []).append(file.name)
        lines = [f"{format_count(len(self.files), 'file')}: {tally}."]
        for (outcome, reason), (first, *others) in names.items():
            more = f" and {len(others)} more" if others else ""
            lines.append(f"  {first}{more}, {outcome.label}. {reason}")
        return lines
