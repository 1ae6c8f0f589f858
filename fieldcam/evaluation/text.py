"""The text output of `fieldcam evaluate`."""

from collections.abc import Iterator, Sequence
from dataclasses import astuple

from fieldcam._util.text import format_count, format_interval, format_optional, format_table
from fieldcam.evaluation.agreement import (
    MIN_CASES,
    MIN_PAIRS_FOR_LIMITS,
    OUTLIER_Z,
    SizePair,
    SizingScore,
    group_by_day,
    only_by_calipers,
    only_by_camera,
    score_sizes,
)
from fieldcam.evaluation.blocks import CaliperComparison
from fieldcam.evaluation.tracks import RateScore, TrackFault

_FAULT_LABELS = {
    TrackFault.MISSED: "Tags with a missed fruitlet",
    TrackFault.ADDED: "Tags with an added row, or one that you have not numbered",
    TrackFault.UNCHECKED: "Tags that are unchecked, because no row has your number",
    TrackFault.WRONG: "Tags with a rate of the wrong fruit",
}


def format_comparison(found: CaliperComparison) -> Iterator[str]:
    """Yield the lines of a comparison: the agreement of each visit, and what was left out."""
    visits = {str(day): pairs for day, pairs in group_by_day(found.pairs).items()}
    visits["all"] = list(found.pairs)
    rows = [("visit", "by calipers", "sized", "outliers", "bias mm", "95% limits mm")]
    for visit, pairs in visits.items():
        score = score_sizes(pairs)
        bias, limits = format_agreement(score)
        rows.append(
            (visit, str(score.measured), str(score.sized), str(score.outliers), bias, limits)
        )
    yield from format_heading(found.block, found.simulated)
    yield ""
    yield from format_table(rows, "<>>>>>")
    yield ""
    yield from format_table(list_list_rows(found), "<>>>>>")
    yield ""
    yield from format_rates(found.tracks.rates)
    yield from format_faults(found)
    yield from format_unmatched(found.pairs, found.unnamed)
    yield from found.withheld
    yield from found.notes


def list_list_rows(found: CaliperComparison) -> list[tuple[str, ...]]:
    """Return a table of the fruitlets that the camera missed or added, with its heading."""
    rows: list[tuple[str, ...]] = [
        ("visit", "clusters", "fruitlets", "missed", "added", "unchecked clusters")
    ]
    for day, score in found.tracks.lists.items():
        rows.append((str(day), *map(str, astuple(score))))
    return rows


def format_rates(score: RateScore) -> Iterator[str]:
    """Yield the sentences about the growth rates."""
    if not score.by_calipers:
        yield "Growth rates need two visits that have both numbered photos and caliper sizes."
        return
    yield (
        f"Growth rates: {score.by_calipers} by calipers and {score.by_camera} by the camera,"
        f" {score.wrong} of those of the wrong fruit."
    )
    agreement = score.agreement
    if agreement is None or agreement.reportable_bias_mm is None:
        yield f"Their bias needs {MIN_CASES} rates in common."
    elif agreement.limits_mm is None:
        yield f"Their bias is {agreement.bias_mm:+z.3f} mm/day."
        yield f"Their 95% limits need {MIN_PAIRS_FOR_LIMITS} rates in common."
    else:
        limits = format_interval(agreement.limits_mm, "+.2f")
        yield f"Their bias is {agreement.bias_mm:+z.3f} mm/day, with 95% limits of {limits}."


def format_faults(found: CaliperComparison) -> Iterator[str]:
    """Yield the sentences that name the clusters with mistakes, and the sizes that are left out."""
    for fault, tag_ids in found.tracks.tag_ids.items():
        if tag_ids:
            yield f"{_FAULT_LABELS[fault]}: {', '.join(map(str, tag_ids))}."
    for pair in found.pairs:
        if pair.outlier and pair.calipers_mm is not None:
            yield (
                f"Outlier, {OUTLIER_Z:g} sd or more from the mean size of {pair.day}:"
                f" tag {pair.tag_id}, fruit {pair.fruit}, {pair.camera_mm:.2f} mm by the camera"
                f" and {pair.calipers_mm:.2f} mm by calipers."
            )


def format_heading(block: str, simulated: bool) -> Iterator[str]:
    """Yield the lines that name the block, and say if it is simulated."""
    yield f"Block {block}: camera compared with calipers."
    if simulated:
        yield "The captures are simulated, so these figures do not apply to real fruit."


def format_agreement(score: SizingScore) -> tuple[str, str]:
    """Format the bias and the limits of agreement as table cells."""
    limits = "-" if score.limits_mm is None else format_interval(score.limits_mm, "+.2f")
    return format_optional(score.bias_mm, "+z.2f"), limits


def format_unmatched(pairs: Sequence[SizePair], unnamed: int) -> Iterator[str]:
    """Yield the counts of sizes that only one instrument measured, and of unnamed outlines."""
    by_calipers = format_count(len(only_by_calipers(pairs)), "size")
    by_camera = format_count(len(only_by_camera(pairs)), "size")
    yield f"Measured by caliper but not named in any photo from that day: {by_calipers}."
    yield f"Measured by camera but not by caliper: {by_camera}."
    yield f"The photos show {format_count(unnamed, 'outline')} without a name."
