"""The warnings that can accompany a forecast.

Each warning is a dataclass with the values behind it, and a `code` that is part of the JSON output.
`fieldcam.growth.diagnostics` finds most of them, and `fieldcam.report.growth_warnings` formats
them. To add one, list its class in the union of its topic; mypy then requires a text for it.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date
from typing import ClassVar

from fieldcam.growth.typos import Typo
from fieldcam.growth.visits import BlockVisit
from fieldcam.types import BlankMeaning, FruitletRecord, SizeSource


@dataclass(frozen=True, slots=True)
class FutureDates:
    """Visits are dated after today."""

    code: ClassVar[str] = "future_dates"
    days: tuple[date, ...]
    today: date


@dataclass(frozen=True, slots=True)
class OddYear:
    """Visits are dated before `visits.EARLIEST_YEAR`."""

    code: ClassVar[str] = "odd_year"
    days: tuple[date, ...]


@dataclass(frozen=True, slots=True)
class TwoSeasons:
    """Consecutive visits are more than `visits.MAX_SEASON` apart."""

    code: ClassVar[str] = "two_seasons"
    before: date
    after: date


@dataclass(frozen=True, slots=True)
class LongInterval:
    """Consecutive visits are more than `visits.MAX_INTERVAL` apart."""

    code: ClassVar[str] = "long_interval"
    before: date
    after: date


DateWarning = FutureDates | OddYear | TwoSeasons | LongInterval


@dataclass(frozen=True, slots=True)
class ShortInterval:
    """The visits are too close together to tell growth from measurement error."""

    code: ClassVar[str] = "short_interval"
    days: float


@dataclass(frozen=True, slots=True)
class SmallFruitlets:
    """The fruitlets were too small for the model on the earlier visit."""

    code: ClassVar[str] = "small_fruitlets"
    mean_mm: float


@dataclass(frozen=True, slots=True)
class FirstInterval:
    """The forecast starts at the block's first visit."""

    code: ClassVar[str] = "first_interval"


@dataclass(frozen=True, slots=True)
class SoonAfterSpray:
    """The last spray had not had time to act by the later visit."""

    code: ClassVar[str] = "soon_after_spray"
    days: int
    visit: BlockVisit


@dataclass(frozen=True, slots=True)
class SprayedSince:
    """The block was sprayed after the later visit."""

    code: ClassVar[str] = "sprayed_since"
    days: tuple[date, ...]
    visit: BlockVisit


TimingWarning = ShortInterval | SmallFruitlets | FirstInterval | SoonAfterSpray | SprayedSince


@dataclass(frozen=True, slots=True)
class FewClusters:
    """The first visit has fewer clusters than recommended."""

    code: ClassVar[str] = "few_clusters"
    clusters: int
    recommended: int


@dataclass(frozen=True, slots=True)
class FewFruitlets:
    """Too few fruitlets have a growth rate to select the fastest ones."""

    code: ClassVar[str] = "few_fruitlets"
    fruitlets: int


@dataclass(frozen=True, slots=True)
class ManyNotSeen:
    """Too many fruitlets lack a size on one of the two visits."""

    code: ClassVar[str] = "many_not_seen"
    not_seen: int
    initial: int


@dataclass(frozen=True, slots=True)
class ClustersMissed:
    """Clusters from the first visit were not measured on one of the two visits."""

    code: ClassVar[str] = "clusters_missed"
    initial: int
    missed: Mapping[BlockVisit, int]


@dataclass(frozen=True, slots=True)
class ClustersAdded:
    """Clusters were first measured after the first visit."""

    code: ClassVar[str] = "clusters_added"
    clusters: int


@dataclass(frozen=True, slots=True)
class NoFirstSize:
    """Fruitlets in a caliper table have no size on the first visit."""

    code: ClassVar[str] = "no_first_size"
    visit: BlockVisit
    fruitlets: tuple[FruitletRecord, ...]


SampleWarning = (
    FewClusters | FewFruitlets | ManyNotSeen | ClustersMissed | ClustersAdded | NoFirstSize
)


@dataclass(frozen=True, slots=True)
class UnanalyzedCaptures:
    """Captures have not been analyzed yet."""

    code: ClassVar[str] = "unanalyzed_captures"
    clusters_by_day: Mapping[date, int]


@dataclass(frozen=True, slots=True)
class UndecidedCaptures:
    """Captures were analyzed but not accepted."""

    code: ClassVar[str] = "undecided_captures"
    clusters_by_day: Mapping[date, int]


@dataclass(frozen=True, slots=True)
class AnalyzedDifferently:
    """Some captures were analyzed with another network or method than the rest."""

    code: ClassVar[str] = "analyzed_differently"
    captures: int


@dataclass(frozen=True, slots=True)
class MixedInstruments:
    """Some growth rates compare a camera size with a caliper size."""

    code: ClassVar[str] = "mixed_instruments"
    clusters: int


@dataclass(frozen=True, slots=True)
class CorruptResults:
    """Stored results failed verification and are excluded."""

    code: ClassVar[str] = "corrupt_results"
    summary: str
    """The store's own message, which names the results."""


@dataclass(frozen=True, slots=True)
class CorruptRecords:
    """Stored decisions, corrections or settings do not match their checksums."""

    code: ClassVar[str] = "corrupt_records"
    records: int


@dataclass(frozen=True, slots=True)
class MissingRecords:
    """Some of a device's records are absent, although later ones are present."""

    code: ClassVar[str] = "missing_records"
    records: int


@dataclass(frozen=True, slots=True)
class Conflicts:
    """Two crews entered contradictory values, of which the forecast uses one."""

    code: ClassVar[str] = "conflicts"
    subjects: tuple[str, ...]


CaptureWarning = (
    CorruptRecords
    | MissingRecords
    | Conflicts
    | UnanalyzedCaptures
    | UndecidedCaptures
    | AnalyzedDifferently
    | MixedInstruments
    | CorruptResults
)


@dataclass(frozen=True, slots=True)
class OddReference:
    """The reference growth rate is outside the plausible range."""

    code: ClassVar[str] = "odd_reference"
    rate_mm_per_day: float


@dataclass(frozen=True, slots=True)
class OddGrowth:
    """Fruitlets grew or shrank by an implausible amount."""

    code: ClassVar[str] = "odd_growth"
    too_fast: tuple[FruitletRecord, ...]
    """These are excluded."""
    shrunk: tuple[FruitletRecord, ...]
    """These count as abscising."""


@dataclass(frozen=True, slots=True)
class UncertainMatches:
    """Fruitlets were matched between visits with low confidence."""

    code: ClassVar[str] = "uncertain_matches"
    fruitlets: tuple[FruitletRecord, ...]


@dataclass(frozen=True, slots=True)
class SizeOrderDiffers:
    """Matching fruitlets by size rank predicts a different fruit set."""

    code: ClassVar[str] = "size_order_differs"
    set_pct: float
    by_size_order_pct: float


GrowthWarning = OddReference | OddGrowth | UncertainMatches | SizeOrderDiffers


@dataclass(frozen=True, slots=True)
class MixedUpClusters:
    """Clusters shrank too much to have the same fruitlets on both visits."""

    code: ClassVar[str] = "mixed_up_clusters"
    tags: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class EmptiedClusters:
    """Clusters lost all their fruitlets between the two visits."""

    code: ClassVar[str] = "emptied_clusters"
    tags: tuple[int, ...]
    start: BlockVisit
    end: BlockVisit
    source: SizeSource


@dataclass(frozen=True, slots=True)
class OtherClusters:
    """The captures of a visit share almost no fruitlets with the cluster's other visits."""

    code: ClassVar[str] = "other_clusters"
    visits: tuple[tuple[int, BlockVisit], ...]
    """Each tag with its unmatched visit."""


@dataclass(frozen=True, slots=True)
class TagsChanged:
    """New tags appeared on the visit on which others had no fruitlets left."""

    code: ClassVar[str] = "tags_changed"
    begun: tuple[int, ...]
    ended: tuple[int, ...]
    visit: BlockVisit


TagWarning = MixedUpClusters | EmptiedClusters | OtherClusters | TagsChanged


@dataclass(frozen=True, slots=True)
class AmbiguousBlanks:
    """Another meaning of a table's blank cells predicts a different fruit set."""

    code: ClassVar[str] = "ambiguous_blanks"
    set_pct: float
    other_meaning: BlankMeaning
    other_set_pct: float


@dataclass(frozen=True, slots=True)
class SuspectedTypo:
    """A caliper size looks mistyped and is excluded."""

    code: ClassVar[str] = "suspected_typo"
    typo: Typo
    cell: str
    """The location of the size in its file."""


@dataclass(frozen=True, slots=True)
class SuspectTree:
    """The fruitlets of one tree grew much faster than all others, or not at all."""

    code: ClassVar[str] = "suspect_tree"
    tree: str


@dataclass(frozen=True, slots=True)
class OddTrunk:
    """A trunk girth is far from the other trees'."""

    code: ClassVar[str] = "odd_trunk"
    girth_mm: float
    median_mm: float


@dataclass(frozen=True, slots=True)
class OddBloom:
    """A bloom count is far above the other trees'."""

    code: ClassVar[str] = "odd_bloom"
    clusters: float
    median: float


EntryWarning = AmbiguousBlanks | SuspectedTypo | SuspectTree | OddTrunk | OddBloom


@dataclass(frozen=True, slots=True)
class FewClustersBySizes:
    """Walks without tags have fewer clusters than recommended."""

    code: ClassVar[str] = "few_clusters_by_sizes"
    clusters_by_day: Mapping[date, int]
    recommended: int


@dataclass(frozen=True, slots=True)
class LessThanAWeek:
    """The two walks are too close together for the size distributions to separate."""

    code: ClassVar[str] = "less_than_a_week"
    days: int


@dataclass(frozen=True, slots=True)
class SmallAtFirstWalk:
    """The fruitlets were too small for the method on the first walk."""

    code: ClassVar[str] = "small_at_first_walk"
    mean_mm: float


@dataclass(frozen=True, slots=True)
class NoFastGroup:
    """Almost no fruitlets grew between the walks."""

    code: ClassVar[str] = "no_fast_group"


@dataclass(frozen=True, slots=True)
class NoSlowGroup:
    """Almost no fruitlets stopped growing between the walks."""

    code: ClassVar[str] = "no_slow_group"


@dataclass(frozen=True, slots=True)
class GroupsNotApart:
    """The sizes of growing and stalled fruitlets still overlap."""

    code: ClassVar[str] = "groups_not_apart"


UntaggedWarning = (
    FewClustersBySizes
    | LessThanAWeek
    | SmallAtFirstWalk
    | NoFastGroup
    | NoSlowGroup
    | GroupsNotApart
)

ForecastWarning = (
    DateWarning
    | TimingWarning
    | SampleWarning
    | CaptureWarning
    | GrowthWarning
    | TagWarning
    | EntryWarning
    | UntaggedWarning
)
