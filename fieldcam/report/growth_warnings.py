"""The messages for a forecast's warnings, assumptions and fruitlet flags.

A message may be read on a screen, in a terminal, on paper or on a phone, so none names a key.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date

from fieldcam._util.text import format_count, format_day
from fieldcam.formats.spreadsheets.typos import format_typo
from fieldcam.growth.assumptions import Assumption, Choice, Question
from fieldcam.growth.rates import PLAUSIBLE_MM_PER_DAY, FlaggedSize, GrowthFlag
from fieldcam.growth.recommendation import HEAVY_RATIO
from fieldcam.growth.sample_size import CLUSTERS_PER_TREE, Enlargement
from fieldcam.growth.typos import Typo
from fieldcam.growth.warnings import ForecastWarning
from fieldcam.growth.warnings import WarningCode as Code

MAX_LISTED = 6
"""A summary cuts off a longer list of tags or dates."""
_FIX_DATE = "Correct the date."
_TOO_WIDE = (
    f"Too close to call: the crop may be on target, or {HEAVY_RATIO - 1:.0%} above it."
    " To settle it, you need about {items}."
)
_MESSAGES: Mapping[Code, tuple[str, str]] = {
    Code.UNREAD: (
        "The figures are provisional, because part of the file was not understood.",
        "Check whether it matters.",
    ),
    Code.UNREAD_FIGURES: (
        "Part of the file was not understood. It could change the figures, but not the advice.",
        "Check whether it matters.",
    ),
    Code.CORRUPT_RECORDS: ("The checksum fails for {records}.", "Run `fieldcam verify`."),
    Code.CUT_LOG: (
        "The data folder's log is incomplete, so the latest work may be missing.",
        "Run `fieldcam verify`.",
    ),
    Code.MISSING_RECORDS: ("This data folder lacks {records}.", "Sync the laptops again."),
    Code.UNKNOWN_RECORDS: (
        "This version does not understand {records}.",
        "Update fieldcam on this machine.",
    ),
    Code.CORRUPT_RESULTS: ("Unreadable results were left out: {items}.", "Run `fieldcam recover`."),
    Code.CONFLICTS: (
        "Two crews, or a crew and the office, disagree about {items}.",
        "Run `fieldcam office status`.",
    ),
    Code.FUTURE_DATES: ("A visit is in the future: {items}.", _FIX_DATE),
    Code.ODD_YEAR: ("A visit is far in the past: {items}.", _FIX_DATE),
    Code.LONG_INTERVAL: ("Visits are months apart: {items}.", _FIX_DATE),
    Code.ANALYZED_DIFFERENTLY: (
        "The analysis of {named_tags} used different networks or methods, which can mimic growth.",
        "Run `fieldcam reprocess --use`.",
    ),
    Code.MIXED_CALIBRATIONS: (
        "The calibration was corrected for only some photos of {items}.",
        "Run `fieldcam reprocess --calibration` for that date again.",
    ),
    Code.UNANALYZED_CAPTURES: (
        "Photos of {clusters} are not analyzed ({items}).",
        "Run `fieldcam reprocess`.",
    ),
    Code.UNDECIDED_CAPTURES: (
        "The loops of {clusters} were interrupted or have a warning ({items}).",
        "Check their lists, or retake them.",
    ),
    Code.UNANSWERED_QUESTIONS: (
        "The list needs a check at {named_tags}.",
        "Correct it on its photo, and confirm it.",
    ),
    Code.EMPTY_SCANS: (
        "The photos of {named_tags} showed no fruit, or perhaps another cluster's.",
        "Say whether it is bare, or circle it again.",
    ),
    Code.REJECTED_FIRST_LIST: (
        "The forecast leaves out {named_tags}, whose first list was marked as wrong.",
        "Reopen that list if its fruit has dropped since. Leaving it out overstates the crop load.",
    ),
    Code.UNMATCHED_CALIPERS: (
        "Caliper entries are not tied to the fruit of the earlier photos at {named_tags}.",
        "Correct the earlier list, or enter today's sheet again beside its photo.",
    ),
    Code.COUNTS_DIFFER: (
        "By the counts, the lists are off by about {fruitlets}.",
        "Add missed fruitlets and remove false ones.",
    ),
    Code.BARE_TREE: (
        "The forecast takes {named_trees} as not measured, because no fruitlet is left there.",
        "If the fruit really fell, answer the question about bare trees.",
    ),
    Code.IMPOSSIBLE_SIZES: (
        "Left out {sizes} that no fruitlet has ({items}).",
        "Check and correct.",
    ),
    Code.SUSPECT_TREE: (
        "The forecast leaves out {named_trees}, which grew much faster than others, or not at all.",
        "Check the instrument, and that no sizes were copied.",
    ),
    Code.SUSPECTED_TYPO: ("Excluded {sizes} as implausible ({items}).", "Check and correct."),
    Code.ODD_BLOOM: ("A bloom count is far above the other trees': {items}.", "Check it."),
    Code.ODD_TRUNK: ("A trunk girth is far from the other trees': {items} cm.", "Check it."),
    Code.MIXED_UP_CLUSTERS: (
        "There seems to be other fruit than before at {named_tags}.",
        "Check whether a tag was moved.",
    ),
    Code.TAGS_CHANGED: (
        "The earlier visit lacks {named_tags}, and another cluster has vanished.",
        "If it was retagged, give it its old number.",
    ),
    Code.MIXED_INSTRUMENTS: (
        "Two different instruments measured {named_tags}.",
        "Use one instrument on both visits.",
    ),
    Code.NO_BLOOM_COUNT: ("", "Enter the bloom count (flower clusters per tree) and the target."),
    Code.NO_TARGET: ("", "Enter the target crop load (fruit/tree)."),
    Code.NO_FORECAST: (
        "No fruitlet from the baseline visit was measured on both dates.",
        "Measure the same fruitlets again.",
    ),
    Code.TOO_FEW_CLUSTERS: (
        "Too few clusters were measured on both visits ({value:g}).",
        "Measure at least {limit:g}.",
    ),
    Code.TOO_FEW_FRUITLETS: (
        "Too few fruitlets were measured on both visits ({value:g}; the model needs {limit:g}).",
        "Measure more clusters.",
    ),
    Code.TOO_FEW_RATES: (
        "Only {value:.0f}% of the fruitlets have a growth rate; advice needs {limit:g}%.",
        "Check the uncertain matches. On the next visits, circle each cluster fully, hold leaves"
        " aside, and add the missed fruitlets in the check.",
    ),
    Code.DATES_OUT_OF_ORDER: (
        "The fruitlets were smaller on {days[1]} than on {days[0]}.",
        "Check both dates.",
    ),
    Code.OTHER_FRUIT: (
        "Many large fruitlets shrank, so {days[0]} and {days[1]} may not be of the same fruit.",
        "Check that both visits measured the same clusters, under the same numbers.",
    ),
    Code.SHORT_INTERVAL: (
        "The visits are too close together to tell growth from measurement error.",
        "Measure again at least {limit:g} days after the earlier one.",
    ),
    Code.SMALL_FRUITLETS: (
        "The fruitlets averaged {value:.1f} mm on the earlier visit; the model needs {limit:g} mm.",
        "Measure again in 3 to 7 days.",
    ),
    Code.UNKNOWN_REFERENCE: (
        "Too few fruitlets grew at a normal rate to serve as the reference.",
        "The weather was cold, or nearly all fruit will drop. Measure again in a few days.",
    ),
    Code.IMPLAUSIBLE_REFERENCE: (
        "The fastest fruitlets grew {value:.2f} mm/day, outside the usual"
        f" {PLAUSIBLE_MM_PER_DAY[0]}–{PLAUSIBLE_MM_PER_DAY[1]}.",
        "Check the dates and units. After a cold spell, measure again in a few days.",
    ),
    Code.OPEN_QUESTION: ("The advice depends on one question.", ""),
    Code.SPRAY_IN_OTHER_SEASON: (
        "The last spray and the last visit are in different seasons: {items}.",
        "Correct the year of one of them.",
    ),
    Code.SPRAY_PENDING: (
        "The spray on {days[0]} has not had time to act.",
        "Measure again on or after {days[1]}.",
    ),
    Code.UNKNOWN_SPRAY: (
        "",
        "Give the date of the last thinning spray, or say that there was none.",
    ),
    Code.TOO_FEW_COUNTS: ("The camera may have missed enough fruit to change the advice.", ""),
    # Clusters that are added to this block would be excluded, because they have no first visit.
    Code.WIDE_INTERVAL: (
        _TOO_WIDE,
        "There is still time to measure all {limit:g} clusters twice as a new block. For its bloom"
        " count, use only clusters that still bear fruit.",
    ),
    Code.WIDE_INTERVAL_TOO_LATE: (
        _TOO_WIDE,
        "There is no time for that before thinners stop working. Count the fruit after the drop.",
    ),
}
"""Each problem and its remedy. Fields such as `{clusters}` count the warning's value."""


@dataclass(frozen=True, slots=True)
class QuestionText:
    """The wording of a question about the data."""

    subject: str
    """What it is about, with a field that counts the items concerned."""
    question: str


QUESTIONS = {
    Question.BLANK: QuestionText("Blank cells ({fruitlets})", "What do the blank cells mean?"),
    Question.SKIPPED: QuestionText(
        "Clusters without any size", "Were the clusters without any size skipped?"
    ),
    Question.BARE_TREES: QuestionText(
        "Bare trees ({trees})", "Did these trees really lose every fruitlet, as after a frost?"
    ),
    Question.SUSPECT: QuestionText("Unusual growth ({sizes})", "Are the unusual sizes right?"),
    Question.UNSEEN: QuestionText(
        "Not found ({fruitlets})", "What happened to the fruitlets that were not found?"
    ),
    Question.REFERENCE: QuestionText(
        "Reference rate", "Few fruitlets grew at a normal rate. Was the weather cold?"
    ),
    Question.ODD_TREES: QuestionText(
        "Unusual bloom counts or trunks", "Are the unusual bloom counts or trunk sizes right?"
    ),
    Question.EMPTY_SCANS: QuestionText(
        "Empty or ambiguous lists ({clusters})",
        "Are the clusters with empty or ambiguous lists bare?",
    ),
    Question.DIFFERENCE: QuestionText(
        "Missed or false, by the counts ({fruitlets})",
        "The counts differ from the lists. Correct the lists, or say whether"
        " the missed or false fruitlets would set.",
    ),
    Question.ODD_CLUSTERS: QuestionText(
        "Clusters with a warning ({clusters})",
        "Can the growth in the clusters with a warning be trusted?",
    ),
    Question.RECORDS: QuestionText(
        "Lost or disputed records",
        "Are this block's sprays, bloom count, target, dates and lists right as they are shown?",
    ),
}
ANSWERS = {
    Assumption.BLANK_FALLEN: "the fruit fell",
    Assumption.BLANK_UNMEASURED: "the fruit was not measured",
    Assumption.SKIPPED_LIKELY: "some were skipped",
    Assumption.SKIPPED_NONE: "they have no fruit",
    Assumption.SKIPPED_ALL: "all were skipped",
    Assumption.BARE_TREES_SKIPPED: "they were not measured",
    Assumption.BARE_TREES_FALLEN: "all their fruit fell",
    Assumption.SUSPECT_EXCLUDE: "the sizes are wrong",
    Assumption.SUSPECT_KEEP: "the sizes are right",
    Assumption.UNSEEN_WEAK: "some fell and some are hidden",
    Assumption.UNSEEN_AVERAGE: "they were overlooked",
    Assumption.UNSEEN_FALLEN: "they fell",
    Assumption.REFERENCE_TOP20: "cold weather slowed all fruitlets",
    Assumption.REFERENCE_GROWING: "most fruitlets have stopped, so only the growing ones count",
    Assumption.ODD_TREES_KEEP: "they are right",
    Assumption.ODD_TREES_MEDIAN: "they are mistyped",
    Assumption.EMPTY_SCANS_FAILED: "the loops failed",
    Assumption.EMPTY_SCANS_BARE: "the clusters are bare",
    Assumption.DIFFERENCE_NONE: "none of them sets",
    Assumption.DIFFERENCE_AVERAGE: "they set like the rest",
    Assumption.ODD_CLUSTERS_KEEP: "their growth is right",
    Assumption.ODD_CLUSTERS_EXCLUDE: "they are left out",
    Assumption.RECORDS_WAIT: "the advice waits for them",
    Assumption.RECORDS_IGNORE: "the block is right as it is shown",
}


def format_warning(warning: ForecastWarning, in_full: bool = True) -> str:
    """Return a warning and its remedy. Unless `in_full`, a long list is cut off."""
    typos = [format_typo(item) for item in warning.items if isinstance(item, Typo)]
    names = list(map(_name_item, warning.items))
    if warning.code is Code.IMPOSSIBLE_SIZES:  # These are locations, which start with the file.
        names = [name.partition(", ")[2].replace(",", "") for name in names]
    if not in_full and len(names) > MAX_LISTED:
        names[MAX_LISTED - 1 :] = [f"and {len(names) - MAX_LISTED + 1} more"]
    items = ", ".join(names)
    plural = "s" if len(names) > 1 else ""
    sentences = [
        template.format(
            items=items,
            named_tags=f"tag{plural} {items}",
            named_trees=f"tree{plural} {items}",
            days=[format_day(item) for item in warning.items if isinstance(item, date)],
            value=warning.value,
            limit=warning.limit,
            **_count_nouns(round(warning.value or 0)),
        )
        for template in _MESSAGES[warning.code]
    ]
    return " ".join(filter(None, [*sentences, *(typos if in_full else ())]))


def _name_item(item: object) -> str:
    if isinstance(item, Enlargement):
        if not item.trees:
            return f"{item.clusters} more clusters, on the same trees or on others"
        trees = format_count(item.trees, "more tree")
        return f"{trees} of {CLUSTERS_PER_TREE} clusters, rather than more on the same trees"
    if isinstance(item, Typo):
        cell = re.search(r", (line \d+|cell \w+|tree .+ cluster \d+$)", item.location)
        return cell[1] if cell else f"tag {item.size.tag_id} fruitlet {item.size.fruitlet}"
    return f"{item:g}" if isinstance(item, float) else str(item)


def format_warnings(warnings: Iterable[ForecastWarning]) -> list[str]:
    """Return the full text of each warning."""
    return [format_warning(warning) for warning in warnings]


def format_choice(choice: Choice) -> str:
    """Return what a forecast assumed about one question, without a final period."""
    subject = QUESTIONS[choice.chosen.question].subject.format(**_count_nouns(choice.count))
    if choice.chosen is Assumption.SKIPPED_LIKELY:
        return f"{subject}: {choice.count} were probably skipped"
    return f"{subject}: {ANSWERS[choice.chosen]}"


def _count_nouns(count: int) -> dict[str, str]:
    nouns = ("cluster", "fruitlet", "photo", "record", "size", "tree")
    return {f"{noun}s": format_count(count, noun) for noun in nouns}


def format_flag(flagged: FlaggedSize) -> str:
    """Return a short note on a suspicious size, such as "53% sure on 2026-05-14"."""
    match flagged.flag:
        case GrowthFlag.MATCH:
            return f"{flagged.value * 100:.0f}% sure on {flagged.day}"
        case GrowthFlag.GROWTH:
            return f"grew an implausible {flagged.value:.1f} mm/day up to {flagged.day}"
        case GrowthFlag.SHRUNK:
            return f"shrank by an implausible {flagged.value:.1f} mm by {flagged.day}"
