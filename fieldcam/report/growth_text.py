"""The wording of a forecast, which `summary` collects, and of what was read from a table.

Lines have no final period, so that screens can use them as labels. A reason is full sentences.
"""

from collections.abc import Iterator, Sequence
from itertools import islice

from fieldcam._util.text import format_count, format_day, format_interval, format_sd
from fieldcam.formats.spreadsheets.ledger import LeftOut, Omission
from fieldcam.formats.spreadsheets.sheets import quote
from fieldcam.formats.spreadsheets.summary import TableSummary
from fieldcam.growth import odd_clusters
from fieldcam.growth.assumptions import Assumption, Question
from fieldcam.growth.counts import DIFFERENCE_SE, MAX_FALSE, MAX_MISSED, CountCheck
from fieldcam.growth.crop import CropForecast
from fieldcam.growth.fates import FruitletForecast, FruitletState
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.rates import (
    CUTOFF_FRACTION,
    MIN_MATCH_CONFIDENCE,
    REFERENCE_COUNT,
    GrowthFlag,
    Measured,
    find_endpoints,
    is_present,
)
from fieldcam.growth.recommendation import (
    THINNING_LIMIT_MM,
    CropEvidence,
    Recommendation,
    RecommendationCode,
)
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.tally import Tally, UnratedFruitlets
from fieldcam.growth.tree_variation import ASSUMED_TREES, MIN_COMPARED_TREES
from fieldcam.growth.visits import BlockVisit
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.growth_warnings import (
    ANSWERS,
    QUESTIONS,
    format_choice,
    format_flag,
    format_warning,
)
from fieldcam.types import Presence
from fieldcam.types.fruitlets import CLUSTERS_TO_COUNT

MAX_PART_LINES = 10
TIMES = "\N{MULTIPLICATION SIGN}"
MARK_MEANINGS = {
    Presence.FALLEN: "dropped",
    Presence.NOT_SEEN: "not measured",
    Presence.SEEN: "not measured",
    None: "empty",
}
HEADLINES = {
    RecommendationCode.THIN_AGAIN: "THIN AGAIN",
    RecommendationCode.HAND_THIN: "HAND-THIN",
    RecommendationCode.ON_TARGET: "ON TARGET",
    RecommendationCode.DO_NOT_THIN: "DO NOT THIN",
    RecommendationCode.NONE: "NO RECOMMENDATION",
}
STATE_LABELS = {
    FruitletState.PERSIST: "will set",
    FruitletState.ABSCISE: "will drop",
    FruitletState.FALLEN: "dropped",
    FruitletState.NOT_SEEN: "unsized",
    FruitletState.NEW: "new, not counted",
}
_PLAN_OPTIONS = {
    WarningCode.NO_BLOOM_COUNT: "--bloom-clusters and --target",
    WarningCode.NO_TARGET: "--target",
}


def format_condition(recommendation: Recommendation) -> str | None:
    """Return the condition on which a crop is too heavy if the last spray is unknown, or None."""
    since = recommendation.unless_sprayed_since
    return None if since is None else f"if you have not sprayed since {format_day(since)}"


def format_reason(report: GrowthReport, is_file: bool = False) -> str:
    """Return what the grower should do, or what would allow a recommendation."""
    advice = report.recommendation
    crop = report.crop
    if advice.obstacle is not None and not advice.is_heavy:
        remedies = *_explain_question(report), *_ask_for_counts(report, is_file)
        return " ".join(filter(None, [format_warning(advice.obstacle), *remedies]))
    assert crop is not None and crop.plan.target_fruit is not None  # The rule requires both.
    difference = abs(round(crop.fruit) - round(crop.plan.target_fruit))
    excess = f"Expect {difference} fruit/tree over the target"
    if advice.obstacle is not None:
        return f"{excess} {format_condition(advice)}. {format_warning(advice.obstacle)}"
    if advice.code.is_thinning:
        return f"{excess}. {_how_to_thin(advice.evidence)}"
    if advice.code is RecommendationCode.DO_NOT_THIN:
        return f"Expect a shortfall of {difference} fruit/tree."
    return "No further spray. Hand-thin later if needed."


def _ask_for_counts(report: GrowthReport, is_file: bool) -> Iterator[str]:
    """Yield how to get the counts that would narrow a camera's interval, if it is too wide."""
    cause, due = report.recommendation.cause, report.recommendation.evidence.counts_due
    if cause is WarningCode.WIDE_INTERVAL and due:
        yield f"Count {CLUSTERS_TO_COUNT} of them at the tree, as the walk asks."
    elif cause is WarningCode.TOO_FEW_COUNTS and is_file:
        yield "A table has no counts. Forecast the block in its data folder, or use calipers."
    elif cause is WarningCode.TOO_FEW_COUNTS:
        yield f"Count the fruitlets of the clusters that Route marks with # ({due} to go)."


def _explain_question(report: GrowthReport) -> Iterator[str]:
    """Yield the open question, if there is one, and what the user needs to know to answer it."""
    if report.recommendation.question is None:
        return
    question = report.recommendation.question.chosen.question
    yield QUESTIONS[question].question
    if question is Question.EMPTY_SCANS:
        yield from _explain_empty_scans(report)
    elif question is Question.SKIPPED and report.forecast.passed_over:
        yield _ask_to_check(report.forecast.passed_over)
    elif question is Question.ODD_CLUSTERS:
        causes = (warning for warning in report.problems if warning.code in odd_clusters.CAUSES)
        yield from (format_warning(warning, in_full=False) for warning in islice(causes, 1))


def _ask_to_check(tags: Sequence[int]) -> str:
    return f"Check {'tag' if len(tags) == 1 else 'tags'} {', '.join(map(str, tags))}."


def _explain_empty_scans(report: GrowthReport) -> Iterator[str]:
    """Yield sentences with the crop load of both interpretations, and with the tags to check."""
    if_bare = report.recommendation.alternatives[Assumption.EMPTY_SCANS_BARE].evidence.crop
    if if_bare is not None and report.crop is not None:
        yield f"If so, expect {if_bare.fruit:.0f} fruit/tree, and if not, {report.crop.fruit:.0f}."
    yield _ask_to_check(sorted({tag_id for tag_id, _ in report.forecast.block.empty_scans}))


def format_options(report: GrowthReport, is_file: bool = False) -> str:
    """Return the command-line options that supply a missing answer, or "" if none do."""
    advice = report.recommendation
    if advice.question is not None:
        question = advice.question.chosen.question
        answers = (f"--{question} {name} ({ANSWERS[k]})" for name, k in question.answers.items())
        return f"Answer with {' or '.join(answers)}."
    cause = advice.cause
    if cause is WarningCode.UNREAD:
        return (
            "If not, add --ignore-unread. To say what a mark, code or color means, also add"
            ' options such as --role "text x=unmeasured" or --role "code D=fallen".'
        )
    if cause is WarningCode.UNKNOWN_SPRAY:
        return "Use --sprayed DATE or --sprayed none (in Python, sprayed=[DATE] or sprayed=[])."
    is_waiting = any(choice.chosen is Assumption.RECORDS_WAIT for choice in advice.evidence.choices)
    if is_waiting and advice.obstacle in advice.evidence.obstacles:
        return "If that is impossible, check the block's Setup and lists, and add --records ignore."
    if cause is None or cause not in _PLAN_OPTIONS:
        return ""
    return f"Use {_PLAN_OPTIONS[cause]}." if is_file else "Use the app's Setup."


def _how_to_thin(evidence: CropEvidence) -> str:
    closes_on = None if evidence.window is None else evidence.window.closes_on
    if closes_on is None:
        return "The fruitlets are too large for chemical thinners."
    verb = "work" if evidence.can_spray_in(0) else "worked only"
    return f"Thinners {verb} until about {format_day(closes_on)}."


def format_percent(value_pct: float | None) -> str:
    """Return a percentage such as "31%", or "unknown" for None."""
    return "unknown" if value_pct is None else f"{value_pct:.0f}%"


def _format_set(forecast: Forecast) -> str:
    """Return the predicted fruit set with its confidence interval for the whole block."""
    if forecast.set_pct is None:
        return "unknown"
    if forecast.interval90_pct is None:
        return f"{forecast.set_pct:.0f}% (one cluster, so no confidence interval)"
    return f"{forecast.set_pct:.0f}% (90% CI {format_interval(forecast.interval90_pct)}%)"


def key_figures(report: GrowthReport) -> dict[str, str]:
    """Return by label the crop load, fruit set, thinning window and a camera's growth rates."""
    provisional = " (provisional)" if report.recommendation.evidence.is_provisional else ""
    figures = {
        f"Crop load{provisional}": _format_crop_load(report.crop),
        f"Predicted fruit set{provisional}": _format_set(report.forecast),
        "Thinning window": _format_window(report.recommendation.evidence),
    }
    if (tally := report.forecast.tally) is not None:
        sought = format_count(tally.sought, "fruitlet")
        figures["Growth rates"] = f"{tally.rated} of {sought} ({tally.rated_pct:.0f}%)"
    return figures


def format_count_check(check: CountCheck) -> str:
    """Return one line on whether counts have checked the camera, and with what result."""
    if not check.clusters:
        return (
            f"The lists' misses are unchecked, so the interval allows for {MAX_MISSED:.0%}. To"
            f" narrow it, count the fruitlets of the {CLUSTERS_TO_COUNT} clusters that Route marks"
            " with #"
        )
    counted = (
        f"Counts found {format_count(check.counted, 'fruitlet')} in"
        f" {format_count(check.clusters, 'cluster')}, and the camera listed {check.listed}"
    )
    if not check.is_different:
        return f"{counted}, which is within chance"
    if not check.unrepaired:
        return f"{counted}; the difference has been repaired"
    direction = "few" if check.unrepaired > 0 else "many"
    return f"{counted}, so the block's lists have about {abs(check.unrepaired)} too {direction}"


def _format_crop_load(crop: CropForecast | None) -> str:
    """Return the predicted fruit per tree with its confidence interval and the target."""
    if crop is None:
        return "unknown"
    interval = crop.interval90_fruit
    target = crop.plan.target_fruit
    within = "" if interval is None else f" (90% CI {format_interval(interval)})"
    against = "" if target is None else f", target {target:.10g}"
    return f"{crop.fruit:.0f} fruit/tree{within}{against}"


def basis_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the counts and rates behind a forecast."""
    counts = report.forecast.counts
    reference = report.forecast.reference
    fallen = f" ({counts.fallen} already fallen)" if counts.fallen else ""
    estimated = "unknown" if reference is None else "estimated from their size"
    if report.forecast.tally is not None:
        estimated = "without a rate"
    unknown = f", {counts.not_seen} {estimated}" if counts.not_seen else ""
    yield (
        f"{format_count(counts.initial, 'fruitlet')}: {counts.persist} set,"
        f" {counts.abscise} drop{fallen}{unknown}"
    )
    if reference is not None:
        yield (
            f"The {reference.n} fastest grew {reference.rate_mm_per_day:.2f} mm/day; the cutoff is"
            f" {reference.cutoff_mm_per_day:.2f} mm/day"
        )
    if report.crop is not None and report.forecast.correction != 1:
        answers = {choice.chosen for choice in report.forecast.choices}
        is_published = Assumption.REFERENCE_GROWING not in answers
        source = "The published model gives" if is_published else "The sizes as measured give"
        yield f"{source} {report.crop.published_fruit:.0f} fruit/tree"
    if report.crop is not None and (area_cm2 := report.crop.plan.trunk_cm2) is not None:
        yield f"{report.crop.fruit / area_cm2:.1f} fruit per cm\N{SUPERSCRIPT TWO} TCSA"


def calculation_lines(forecast: Forecast) -> Iterator[str]:
    """Yield each step from a camera's lists to the crop load, with its arithmetic."""
    tally = forecast.tally
    if tally is None or forecast.persisting is None:
        return
    listed = f"Listed on {forecast.end}: {format_count(tally.listed, 'fruitlet')} on the tree"
    if tally.not_seen:
        listed += f", without {tally.not_seen} that the camera did not find again"
    yield listed
    yield f"With a rate: {tally.rated}, of which {tally.setting} will set"
    for group in tally.unrated:
        product = f"{group.count} {TIMES} {group.setting}/{group.rated}"
        yield f"No rate, {_name_size_class(group)}: {product} = {group.expected:.1f}"
    if tally.unrated:
        yield "Each fraction is how many fruitlets of that size will set, of those with a rate"
    yield f"Expected to set: {tally.expected:.1f} of the {tally.listed} listed"
    yield from _count_lines(tally)
    clusters = f"{round(forecast.clusters, 1):g}"
    if tally.unscanned:
        yield _explain_clusters(forecast, tally.unscanned)
    if forecast.plan is not None:
        yield (
            f"Crop load: {forecast.persisting:.1f} / {clusters} clusters {TIMES}"
            f" {forecast.plan.bloom_clusters:.5g} flower clusters/tree"
            f" = {forecast.fruit_per_tree:.0f} fruit/tree"
        )


def _count_lines(tally: Tally) -> Iterator[str]:
    """Yield the limits of the camera's errors, and what the counts say about them."""
    check = tally.check
    fewest, most = (tally.listed + lacking for lacking in check.unrepaired_limits)
    yield f"With the camera's possible errors, {fewest:.0f} to {most:.0f} fruitlets are on the tree"
    if check.standard_error is None:
        return
    relation = "more" if check.is_different else "no more"
    yield (
        f"Check: {check.counted} counted and {check.listed} listed before any repair, in"
        f" {check.clusters} chosen clusters; they differ by {relation} than"
        f" {DIFFERENCE_SE:g} standard errors of {check.standard_error:.1f}"
    )
    if check.unrepaired:
        on_tree = tally.listed + check.unrepaired
        yield (
            f"If the unrepaired difference sets like the rest: {tally.expected:.1f} {TIMES}"
            f" {on_tree}/{tally.listed} = {tally.expected * on_tree / tally.listed:.1f}"
        )


def _name_size_class(unrated: UnratedFruitlets) -> str:
    """Return a label such as "over 7.10 up to 8.25 mm on May 14"."""
    sizes = unrated.sizes
    if sizes is None or unrated.sized_on is None:
        return "no size"
    limits = []
    if sizes.above_mm is not None:
        limits.append(f"over {sizes.above_mm:.2f}")
    if sizes.up_to_mm is not None:
        limits.append(f"up to {sizes.up_to_mm:.2f}")
    label = f"{' '.join(limits)} mm" if limits else "sized"
    return f"{label} on {format_day(unrated.sized_on)}"


def _explain_clusters(forecast: Forecast, unscanned: int) -> str:
    """Say how many clusters count, given that some that had fruit were not scanned."""
    weights = list(forecast.cluster_weights.values())
    scanned = weights.count(1.0)
    bare = len(weights) - scanned - unscanned
    text = f"Clusters: {scanned} measured, and {unscanned} left out because they were not"
    if not bare:
        return text
    fraction = f"{scanned}/{scanned + unscanned}"
    return f"{text}; the {bare} that were already bare count as {bare} {TIMES} {fraction}"


def assumption_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the baseline visit, the trees and each assumption, with its alternatives' results."""
    forecast = report.forecast
    later = len(forecast.by_tag) - len(forecast.baseline.clusters)
    yield (
        f"Baseline: {format_count(len(forecast.baseline.clusters), 'cluster')} on"
        f" {forecast.baseline}" + (f"; {later} added later are not counted" if later else "")
    )
    if forecast.interval90_pct is not None:
        yield _describe_trees(forecast.judged_trees)
    for choice in report.recommendation.evidence.choices:
        others = (
            f"; if {ANSWERS[other]}, {_format_outcome(report.recommendation.alternatives[other])}"
            for other in choice.alternatives
        )
        yield format_choice(choice) + "".join(others)


def _describe_trees(trees: int | None) -> str:
    """Say on how many trees the interval rests, and what it assumes about their variation."""
    ordinary = "an ordinary variation between trees"
    if trees is None:
        return f"Trees: unknown, so the interval assumes {ASSUMED_TREES} trees and {ordinary}"
    if trees < MIN_COMPARED_TREES:
        return f"Trees: only {trees}, so the interval assumes {ordinary}"
    return f"Trees: {trees}, whose variation is part of the interval"


def reading_lines(summary: TableSummary) -> Iterator[str]:
    """Yield the counts and the mean size of each date of a file, its marks and what is unused."""
    for visit in summary.days:
        counts = ((visit.trees, "tree"), (visit.clusters, "cluster"), (visit.sizes, "size"))
        listed = ", ".join(format_count(count, noun) for count, noun in counts if count is not None)
        yield f"{visit.day}: {listed}, mean {visit.mean_mm:.1f} mm"
    yield from unread_lines(summary)
    left_out = [omission for omission in summary.left_out if omission.reason is not Omission.UNREAD]
    yield from _limit_lines([f"Left out {_format_part(k)} ({k.reason})" for k in left_out])
    if not summary.left_out:
        yield "Nothing was left out"


def unread_lines(summary: TableSummary) -> Iterator[str]:
    """Yield how the marks of a file were read, and then at most ten lines on what is unread."""
    marks = (f"{quote(k.text)} as {MARK_MEANINGS[k.meaning]} ({k.cells})" for k in summary.marks)
    if summary.marks:
        yield f"Marks: {_list_some(list(marks), 4)}"
    yield from name_unread(summary)


def name_unread(summary: TableSummary) -> Sequence[str]:
    """Return at most ten lines on what is unread."""
    return _limit_lines([f"Unread {_format_part(omission)}" for omission in summary.unread])


def _format_part(part: LeftOut) -> str:
    texts = part.texts if part.is_format else [quote(text) for text in part.texts]
    return f"{part.part}, {format_count(part.cells, 'cell')}: {_list_some(texts, 3)}"


def _list_some(items: Sequence[str], count: int) -> str:
    return ", ".join([*items[:count], *(["…"] if items[count:] else [])])


def _limit_lines(lines: Sequence[str]) -> Sequence[str]:
    if len(lines) <= MAX_PART_LINES:
        return lines
    return [*lines[: MAX_PART_LINES - 1], f"… and {len(lines) - MAX_PART_LINES + 1} more parts"]


def _format_outcome(recommendation: Recommendation) -> str:
    crop = recommendation.evidence.crop
    set_pct = recommendation.evidence.set_pct
    return f"{crop.fruit:.0f} fruit/tree" if crop else f"fruit set {format_percent(set_pct)}"


def _format_window(evidence: CropEvidence) -> str:
    """Return until when chemical thinners work, with the size of the fruitlets that will set."""
    window = evidence.window
    if window is None:
        return "unknown"
    state = "open" if evidence.can_spray_in(0) else "closed"
    if window.closes_on is not None:
        state += f" {'until' if state == 'open' else 'since'} about {format_day(window.closes_on)}"
    return f"{state} (fruit {window.diameter_mm:.1f} mm, limit {THINNING_LIMIT_MM:g} mm)"


def format_fruitlet(
    fruitlet: FruitletForecast, forecast: Forecast, visits: Sequence[BlockVisit]
) -> str:
    """Describe a fruitlet's growth in one line: first and last size, state and flags.

    `visits` are the block's visits from the forecast's start to its end.
    """
    began, ended = find_endpoints(fruitlet.fruitlet, visits)
    later = began is not None and began[0] not in forecast.start.days
    since = f" ({began[0]:%d %b})" if began is not None and later else ""
    grown = f"{_format_size(began)}{since} \N{RIGHTWARDS ARROW} {_format_size(ended)}"
    flag_note = (
        f" (check: {'; '.join(map(format_flag, fruitlet.flagged))})" if fruitlet.flagged else ""
    )
    return f"{fruitlet.fruitlet.fruitlet}: {grown} {_format_state(fruitlet, ended)}{flag_note}"


def _format_state(fruitlet: FruitletForecast, ended: Measured | None) -> str:
    """Describe a fruitlet's state, or which size is missing if it is still on the tree.

    `ended` is the (day, sighting) at the end of the forecast interval, or None.
    """
    if fruitlet.state is not FruitletState.NOT_SEEN or not is_present(ended):
        return STATE_LABELS[fruitlet.state]
    if GrowthFlag.GROWTH in fruitlet.flags or GrowthFlag.MATCH in fruitlet.flags:
        return "excluded"
    if fruitlet.growth is not None:
        return "not judged"  # The reference is unknown.
    sized = ended is not None and ended[1].diameter_mm is not None
    return "no earlier size" if sized else "no later size"


def _format_size(known: Measured | None) -> str:
    """Format the diameter and standard deviation of a (day, sighting) pair, or a dash."""
    if known is None or known[1].diameter_mm is None:
        return "\N{EN DASH}"
    digits = 1 if known[1].sd_mm is None else 2
    return f"{known[1].diameter_mm:.{digits}f}{format_sd(known[1].sd_mm)}"


def explain_method(forecast: Forecast) -> Iterator[str]:
    """Yield sentences that explain the growth model and its confidence interval."""
    yield (
        "Fruitlet Growth Model (Greene et al. 2013): a fruitlet is predicted to set if it"
        f" grows faster than {CUTOFF_FRACTION:.0%} of the mean rate of the block's"
        f" {REFERENCE_COUNT} fastest fruitlets."
    )
    yield (
        "Fruit set is based on all fruitlets of the baseline visit's clusters, including dropped"
        " ones. A fruitlet without a growth rate is estimated from others of its size."
    )
    yield (
        "The confidence interval is for the whole block. It includes measurement error and"
        " the sampling error from the choice of trees and clusters."
    )
    if forecast.correction != 1:
        yield (
            "The crop load is corrected for the errors of measuring and matching fruitlets. The"
            " fruit set is not, so that it agrees with the model's spreadsheets."
        )
    if forecast.tally is not None:
        yield (
            "Only the fruitlets that the camera listed on the later visit count as on the tree."
            " Clusters that it did not measure are left out. The interval allows that it missed"
            f" {MAX_MISSED:.0%} of the fruitlets, and that {MAX_FALSE:.0%} of its rows are false."
            " Each count at the tree moves those limits toward what the counts show."
        )
    if any(GrowthFlag.MATCH in fruitlet.flags for fruitlet in forecast.fruitlets):
        yield (
            f"A fruitlet has no growth rate if any match between its two sizes has less than"
            f" {MIN_MATCH_CONFIDENCE:.0%} confidence."
        )
    if forecast.reference is None:
        return
    measured = forecast.reference.measured_mm_per_day
    used = forecast.reference.rate_mm_per_day
    if measured != used:
        yield (
            f"The fastest fruitlets grew {measured:.2f} mm/day as measured. The reference"
            f" rate of {used:.2f} mm/day is corrected for measurement error and unsized"
            " fruitlets."
        )
