"""The wording of forecast warnings and fruitlet flags, for text, screens, JSON and HTML."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.growth import warnings
from fieldcam.growth.impact import Impact, get_impact, rank_warnings
from fieldcam.growth.rates import (
    MAX_MM_PER_DAY,
    MIN_MATCH_CONFIDENCE,
    PLAUSIBLE_MM_PER_DAY,
    REFERENCE_COUNT,
    FlaggedSize,
    GrowthFlag,
)
from fieldcam.growth.recommendation import MAX_NOT_SEEN, MIN_START_MM, SPRAY_ACTS_AFTER_DAYS
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.visits import MIN_DAYS
from fieldcam.io.calipers.typos import format_typo
from fieldcam.types import FruitletRecord, SizeSource

MAX_LISTED = 5
"""A longer list of tags or fruitlets is cut off."""
MAX_MAIN_WARNINGS = 3
_FIX_DATE = "Correct the date in Setup (E) or in the table."
_MEASURE_LATER = "Measure the block again in a few days."
_CHECK_PHOTOS = "Compare the photos on the Cluster screen (V), or check the table."
_CHECK_TREE = "Correct it in Setup (E)."
_SUMMARIES: Mapping[type[warnings.ForecastWarning], tuple[str, str]] = {
    warnings.FutureDates: ("A visit is dated in the future.", _FIX_DATE),
    warnings.OddYear: ("A visit is dated far in the past.", _FIX_DATE),
    warnings.TwoSeasons: ("The visits span two seasons.", _FIX_DATE),
    warnings.LongInterval: ("Two visits are weeks apart.", _FIX_DATE),
    warnings.ShortInterval: ("The visits are too close together.", _MEASURE_LATER),
    warnings.SmallFruitlets: ("The fruitlets were too small.", _MEASURE_LATER),
    warnings.FirstInterval: (
        "Early growth can be misleading.",
        "Measure once more before deciding.",
    ),
    warnings.SoonAfterSpray: ("The last spray has not acted yet.", _MEASURE_LATER),
    warnings.SprayedSince: ("The block was sprayed after the last visit.", _MEASURE_LATER),
    warnings.FewClusters: (
        "Few clusters are tagged.",
        "Next time, tag more before the first visit.",
    ),
    warnings.FewFruitlets: ("Few fruitlets have a growth rate.", "Measure more clusters."),
    warnings.ManyNotSeen: (
        "Many fruitlets lack a size.",
        "Mark those that fell on the Two days screen, or measure them.",
    ),
    warnings.ClustersMissed: ("Some clusters were skipped.", "The Block screen (B) lists them."),
    warnings.ClustersAdded: (
        "Clusters added late are excluded.",
        "To use them, start a new block.",
    ),
    warnings.NoFirstSize: ("Some fruitlets have no first size.", "Add the sizes if you have them."),
    warnings.UnanalyzedCaptures: ("Some photos are not analyzed.", "Run `fieldcam reprocess`."),
    warnings.UndecidedCaptures: (
        "Some photos were never accepted.",
        "Accept or retake them from the Route screen (O).",
    ),
    warnings.AnalyzedDifferently: (
        "Photos were analyzed in different ways.",
        "Run `fieldcam reprocess --use`.",
    ),
    warnings.MixedInstruments: (
        "Camera and caliper sizes are mixed.",
        "Use the same instrument on both visits.",
    ),
    warnings.CorruptRecords: ("Some records are corrupted.", "Run `fieldcam verify`."),
    warnings.MissingRecords: ("Some records are missing.", "Sync the laptops again."),
    warnings.Conflicts: ("Two crews disagree.", "Run `fieldcam office status`."),
    warnings.CorruptResults: ("Some results are corrupted.", "Run `fieldcam recover`."),
    warnings.OddReference: (
        "The growth rates are implausible.",
        "Check that the sizes are in mm and the dates are right.",
    ),
    warnings.OddGrowth: ("Some fruitlets grew or shrank implausibly.", _CHECK_PHOTOS),
    warnings.UncertainMatches: (
        "Some matches are uncertain.",
        "Review them on the Growth screen (M).",
    ),
    warnings.SizeOrderDiffers: ("A simpler method disagrees.", "No action is needed."),
    warnings.MixedUpClusters: ("Tags may have been swapped.", _CHECK_PHOTOS),
    warnings.EmptiedClusters: ("Some clusters lost every fruitlet.", _CHECK_PHOTOS),
    warnings.OtherClusters: ("Some photos may show another cluster.", _CHECK_PHOTOS),
    warnings.TagsChanged: ("A cluster may have been retagged.", _CHECK_PHOTOS),
    warnings.AmbiguousBlanks: (
        "Blank cells are ambiguous.",
        "Pass --blank fallen or --blank unmeasured.",
    ),
    warnings.SuspectedTypo: ("Some sizes look mistyped.", "Correct the table and run it again."),
    warnings.SuspectTree: ("One tree's sizes look wrong.", "Correct or delete that tree's rows."),
    warnings.OddTrunk: ("One trunk girth is unusual.", _CHECK_TREE),
    warnings.OddBloom: ("One bloom count is unusual.", _CHECK_TREE),
    warnings.FewClustersBySizes: ("Few clusters were measured.", "Measure more on each walk."),
    warnings.LessThanAWeek: ("The walks are less than a week apart.", _MEASURE_LATER),
    warnings.SmallAtFirstWalk: ("The fruitlets were too small.", _MEASURE_LATER),
    warnings.NoFastGroup: ("Almost no fruitlets grew.", _MEASURE_LATER),
    warnings.NoSlowGroup: ("No fruitlets have stopped growing.", _MEASURE_LATER),
    warnings.GroupsNotApart: (
        "Growing and stalled fruitlets still overlap.",
        "Walk the block again in a few days.",
    ),
}
"""The short form and the remedy of each kind of warning."""


@dataclass(frozen=True, slots=True)
class WarningText:
    """All warnings of one kind, in words."""

    title: str
    """A short sentence without values, for small screens."""
    remedy: str
    """The key, command or action that resolves the warnings."""
    texts: tuple[str, ...]
    """The full text of each warning."""

    @property
    def paragraphs(self) -> tuple[str, ...]:
        """The full texts, followed by the remedy unless the last text already gives it."""
        *others, last = self.texts
        return (*others, last if self.remedy.rstrip(".") in last else f"{last} {self.remedy}")


def split_warnings(
    report: GrowthReport | UntaggedReport,
) -> tuple[list[WarningText], list[WarningText]]:
    """Return the few warnings that matter most for the recommendation, and then all others."""
    main: list[WarningText] = []
    others: list[WarningText] = []
    for group in rank_warnings(report.warnings, report.recommendation):
        matters = get_impact(group[0], report.recommendation) < Impact.INFORMS
        text = WarningText(*_SUMMARIES[type(group[0])], tuple(format_warnings(group)))
        (main if matters and len(main) < MAX_MAIN_WARNINGS else others).append(text)
    return main, others


def format_warning(warning: warnings.ForecastWarning) -> str:
    """Return a warning as full sentences for the grower."""
    if isinstance(warning, warnings.DateWarning):
        text = _format_date_warning(warning)
    elif isinstance(warning, warnings.TimingWarning):
        text = _format_timing_warning(warning)
    elif isinstance(warning, warnings.SampleWarning):
        text = _format_sample_warning(warning)
    elif isinstance(warning, warnings.CaptureWarning):
        text = _format_capture_warning(warning)
    elif isinstance(warning, warnings.GrowthWarning):
        text = _format_growth_warning(warning)
    elif isinstance(warning, warnings.TagWarning):
        text = _format_tag_warning(warning)
    elif isinstance(warning, warnings.EntryWarning):
        text = _format_entry_warning(warning)
    else:
        text = _format_untagged_warning(warning)
    return text


def format_warnings(found: Iterable[warnings.ForecastWarning]) -> list[str]:
    """Return the text of each warning."""
    return [format_warning(each) for each in found]


def format_flag(flagged: FlaggedSize) -> str:
    """Return a short note on a suspicious size, such as "53% sure on 2026-05-14"."""
    match flagged.flag:
        case GrowthFlag.MATCH:
            return f"{flagged.value * 100:.0f}% sure on {flagged.day}"
        case GrowthFlag.GROWTH:
            return f"grew an implausible {flagged.value:.1f} mm/day up to {flagged.day}"
        case GrowthFlag.SHRUNK:
            return f"shrank by an implausible {flagged.value:.1f} mm by {flagged.day}"


def _format_date_warning(warning: warnings.DateWarning) -> str:
    """Return the text of a warning about implausible visit dates."""
    match warning:
        case warnings.FutureDates(days, today):
            return (
                f"{_format_dates(days)} {'is' if len(days) == 1 else 'are'} in the future (this"
                f" computer's date is {today}). Is the year right?"
            )
        case warnings.OddYear(days):
            return (
                f"{_format_dates(days)} {'is' if len(days) == 1 else 'are'} far in the past. Is the"
                " year right?"
            )
        case warnings.TwoSeasons(before, after):
            return f"{_format_gap(before, after)}, but a block covers one season. Is a year wrong?"
        case warnings.LongInterval(before, after):
            return (
                f"{_format_gap(before, after)}, but fruitlets drop within weeks. Is a date wrong?"
            )


def _format_timing_warning(warning: warnings.TimingWarning) -> str:
    """Return the text of a warning about when the block was measured."""
    match warning:
        case warnings.ShortInterval(days):
            return (
                f"The two visits are {format_count(round(days), 'day')} apart. Over less than"
                f" {MIN_DAYS} days, growth cannot be told from measurement error."
            )
        case warnings.SmallFruitlets(mean_mm):
            return (
                f"The fruitlets averaged {mean_mm:.1f} mm on the earlier visit. The model"
                f" needs at least {MIN_START_MM:.0f} mm."
            )
        case warnings.FirstInterval():
            return (
                "These are the block's first two visits, and early growth can be misleading."
                " Measure once more before deciding."
            )
        case warnings.SoonAfterSpray(elapsed, visit):
            return (
                f"The last spray was {format_count(elapsed, 'day')} before the visit on {visit}."
                f" Its effect takes about {SPRAY_ACTS_AFTER_DAYS} days to show."
            )
        case warnings.SprayedSince(sprayed_on, visit):
            return (
                f"The block was sprayed on {_format_dates(sprayed_on)}, after the visit on"
                f" {visit}, so the forecast does not include that spray. Is the date right?"
            )


def _format_sample_warning(warning: warnings.SampleWarning) -> str:
    """Return the text of a warning about too few or missing clusters or fruitlets."""
    match warning:
        case warnings.FewClusters(clusters, recommended):
            return (
                f"The first visit has only {format_count(clusters, 'cluster')}, and"
                f" {recommended} are recommended. Next time, tag more before the first visit to"
                " narrow the confidence interval."
            )
        case warnings.FewFruitlets(count):
            return (
                f"A growth rate is known for only {format_count(count, 'fruitlet')}. The reference"
                f" is the mean of all rates instead of the {REFERENCE_COUNT} fastest, so the cutoff"
                " is too low."
            )
        case warnings.ManyNotSeen(not_seen, initial):
            return (
                f"The forecast excludes {not_seen} of {format_count(initial, 'fruitlet')} that"
                f" were not sized on both visits. Excluding more than {MAX_NOT_SEEN:.0%} makes it"
                " unreliable."
            )
        case warnings.ClustersMissed(initial, missed):
            counts = ", ".join(f"{count} on {visit}" for visit, count in missed.items())
            return (
                f"Of the {format_count(initial, 'cluster')} from the first visit, some"
                f" were not measured ({counts}). Their fruitlets count as not seen."
            )
        case warnings.ClustersAdded(clusters):
            return (
                f"The forecast excludes the fruitlets of {format_count(clusters, 'cluster')}"
                " added after the first visit."
            )
        case warnings.NoFirstSize(visit, fruitlets):
            return (
                f"The forecast excludes {format_count(len(fruitlets), 'fruitlet')} that had no"
                f" size on the first visit ({visit}): {_format_fruitlets(fruitlets)}."
            )


def _format_capture_warning(warning: warnings.CaptureWarning) -> str:
    """Return the text of a warning about excluded or differently analyzed photos."""
    match warning:
        case warnings.UnanalyzedCaptures(clusters):
            return f"{_format_captures(clusters, 'not analyzed')}, so their sizes are unknown."
        case warnings.UndecidedCaptures(clusters):
            state = "analyzed but not accepted"
            return f"{_format_captures(clusters, state)}, so they are excluded."
        case warnings.AnalyzedDifferently(captures):
            return (
                f"A different network or method was used for {format_count(captures, 'photo')}, so"
                " sizes may differ by more than the fruitlets grew. Run `fieldcam reprocess --use`"
                " to analyze all photos the same way."
            )
        case warnings.MixedInstruments(clusters):
            return (
                f"The growth of {format_count(clusters, 'cluster')} compares a camera size with a"
                " caliper size. The two can differ by a few tenths of a millimeter, which counts"
                " as growth. Use the same instrument on both visits."
            )
        case warnings.CorruptRecords(records):
            return (
                f"{format_count(records, 'record')} in the database changed after being written,"
                " so this forecast may be wrong. Run `fieldcam verify`."
            )
        case warnings.MissingRecords(records):
            return (
                f"This data folder lacks {format_count(records, 'record')}, so this forecast may be"
                " wrong. Sync the laptops again, and then ingest or pull."
            )
        case warnings.Conflicts(subjects):
            return (
                f"Two crews disagree about {'; '.join(subjects)}. Run `fieldcam office status` to"
                " see both values, and `fieldcam office resolve` to choose one."
            )
        case warnings.CorruptResults(summary):
            return f"{summary} Run `fieldcam recover` to analyze their captures again."


def _format_growth_warning(warning: warnings.GrowthWarning) -> str:
    """Return the text of a warning about implausible growth or uncertain matches."""
    match warning:
        case warnings.OddReference(rate):
            low, high = PLAUSIBLE_MM_PER_DAY
            return (
                f"The fastest fruitlets grew {rate:.2f} mm/day, but {low}–{high} is typical."
                " Check that the sizes are in mm and the dates are right."
            )
        case warnings.OddGrowth():
            return " ".join(_format_odd_growth(warning))
        case warnings.UncertainMatches(fruitlets):
            return (
                f"The match confidence is below {MIN_MATCH_CONFIDENCE * 100:.0f}% for"
                f" {format_count(len(fruitlets), 'fruitlet')}: {_format_fruitlets(fruitlets)}."
                " Uncertain matches are excluded from the reference. Review them on the Growth"
                " screen (M)."
            )
        case warnings.SizeOrderDiffers(set_pct, other_pct):
            return (
                f"Matching fruitlets by size order predicts {other_pct:.0f}% fruit set, a"
                f" difference of {abs(set_pct - other_pct):.0f} points. That method fails when"
                " fruitlets drop or are hidden, while the main forecast is affected by"
                " mismatched fruitlets."
            )


def _format_odd_growth(warning: warnings.OddGrowth) -> Iterator[str]:
    """Yield one sentence each for the fruitlets that grew too fast and those that shrank."""
    if too_fast := warning.too_fast:
        yield (
            f"{format_count(len(too_fast), 'fruitlet')} grew more than {MAX_MM_PER_DAY} mm/day,"
            f" which is implausible: {_format_fruitlets(too_fast)}. Such fruitlets are excluded"
            " because one of their sizes must be wrong."
        )
    if shrunk := warning.shrunk:
        yield (
            f"{format_count(len(shrunk), 'fruitlet')} shrank by more than the measurement error:"
            f" {_format_fruitlets(shrunk)}. Such fruitlets count as dropping, but a size or a"
            " match may be wrong."
        )


def _format_tag_warning(warning: warnings.TagWarning) -> str:
    """Return the text of a warning that tags or clusters may have been mixed up."""
    match warning:
        case warnings.MixedUpClusters(tags):
            return (
                f"Fruitlets in {format_count(len(tags), 'cluster')} shrank by far more than the"
                f" measurement error. Was a tag moved or swapped? See tag {_format_list(tags)}."
            )
        case warnings.EmptiedClusters(tags, start, end, source):
            by_hand = source is SizeSource.CALIPERS
            question = "Were they measured" if by_hand else "Was the right cluster photographed"
            return (
                f"All fruitlets in {format_count(len(tags), 'cluster')} count as dropped since"
                f" {start}. {question} on {end}? See tag {_format_list(tags)}."
            )
        case warnings.OtherClusters(visits):
            listed = _format_list([f"{tag} on {visit}" for tag, visit in visits])
            return (
                "Almost no fruitlets match the cluster's other visits. Were photos of another"
                f" cluster stored under tag {listed}?"
            )
        case warnings.TagsChanged(begun, ended, visit):
            return (
                f"Tag {_format_list(begun)} was first measured on {visit}, when tag"
                f" {_format_list(ended)} had no fruitlets left. If a cluster was retagged, its"
                " fruit is wrongly counted as dropped or not seen."
            )


def _format_entry_warning(warning: warnings.EntryWarning) -> str:
    """Return the text of a warning about ambiguous or suspect values entered by hand."""
    match warning:
        case warnings.AmbiguousBlanks(set_pct, meaning, other_pct):
            return (
                "Blank cells in this table could mean fallen or not measured. With --blank"
                f" {meaning} the predicted fruit set is {other_pct:.0f}% instead of {set_pct:.0f}%."
            )
        case warnings.SuspectedTypo(typo, cell):
            return f"{format_typo(typo, cell)} It was excluded."
        case warnings.SuspectTree(tree):
            return (
                f"The fruitlets of tree {tree} grew much faster than all the others, or not at all."
                " Was the caliper zeroed, or were sizes copied from another visit?"
            )
        case warnings.OddTrunk(girth_mm, median_mm):
            return (
                f"One trunk girth is {girth_mm / 10:.1f} cm, but the median is"
                f" {median_mm / 10:.1f} cm. Is that right?"
            )
        case warnings.OddBloom(clusters, median):
            return (
                f"One tree has {clusters:g} flower clusters, but the median is {median:g}."
                " Is that right?"
            )


def _format_untagged_warning(warning: warnings.UntaggedWarning) -> str:
    """Return the text of a warning about a forecast made from size distributions alone."""
    match warning:
        case warnings.FewClustersBySizes(clusters, recommended):
            counts = " and ".join(f"{count} on {day}" for day, count in clusters.items())
            return (
                f"A forecast from sizes alone needs about {recommended} clusters per walk,"
                f" but there were {counts}."
            )
        case warnings.LessThanAWeek(days):
            return (
                f"The two walks are {format_count(days, 'day')} apart. Sizes alone cannot"
                " predict fruit set from walks less than a week apart."
            )
        case warnings.SmallAtFirstWalk(mean_mm):
            return (
                f"The fruitlets averaged {mean_mm:.1f} mm on the first walk. The method needs"
                f" at least {MIN_START_MM:.0f} mm."
            )
        case warnings.NoFastGroup():
            return (
                "Almost no fruitlets grew. Either nearly all will drop, or it was too cold to tell."
            )
        case warnings.NoSlowGroup():
            return (
                "No group of fruitlets has stopped growing. Either none will drop, or it is"
                " too early to tell."
            )
        case warnings.GroupsNotApart():
            return (
                "The growing and stalled fruitlets cannot be told apart yet. Walk the block"
                " again in a few days."
            )


def _format_list(items: Sequence[object]) -> str:
    """List the first few items, followed by the number of remaining ones."""
    more = len(items) - MAX_LISTED
    return ", ".join(map(str, items[:MAX_LISTED])) + (f" and {more} more" if more > 0 else "")


def _format_fruitlets(fruitlets: Iterable[FruitletRecord]) -> str:
    """List the first few fruitlets by name and cluster, and count the rest."""
    return _format_list(
        [f"fruitlet {each.fruitlet} of cluster {each.tag_id}" for each in fruitlets]
    )


def _format_dates(days: Iterable[date]) -> str:
    return ", ".join(map(str, days))


def _format_gap(before: date, after: date) -> str:
    """Return a clause that says how many days apart two visits are."""
    between = format_count((after - before).days, "day")
    return f"The visits on {before} and {after} are {between} apart"


def _format_captures(clusters: Mapping[date, int], state: str) -> str:
    """Say how many clusters have photos in `state`, given cluster counts by day."""
    days = ", ".join(f"{count} on {day}" for day, count in sorted(clusters.items()))
    return f"Photos of {format_count(sum(clusters.values()), 'cluster')} are {state} ({days})"
