"""The text output of `fieldcam evaluate`: sizes, forecasts, missing fruitlets and speed."""

from collections.abc import Iterator

from fieldcam.cli.console import table
from fieldcam.growth.evaluation.evaluating import CALIPERS_S, Evaluation, ReadingsScore, aapd
from fieldcam.growth.evaluation.following_scores import FateScore
from fieldcam.growth.evaluation.sizing import SizingScore, only_by_calipers, only_by_camera
from fieldcam.words import number_of, or_dash, span

BY_CALIPERS = f"the paper's {CALIPERS_S:.0f} s for calipers"


def evaluation_lines(found: Evaluation) -> Iterator[str]:
    """Format an evaluation as text."""
    yield f"Block {found.block}: camera compared with calipers."
    if found.simulated:
        yield "The captures are simulated, so these figures do not apply to real fruit."
    for readings in found.readings:
        yield from (
            "",
            *_size_lines(readings),
            "",
            *_forecast_lines(found, readings),
            "",
        )
        yield from _missing_lines(readings)
    for what, seconds in found.seconds.items():
        faster = seconds.times_faster
        beside = "" if faster is None else f"; {faster:.1f} times as fast as {BY_CALIPERS}"
        yield (
            f"Time per cluster {what}: median {seconds.median_s:.1f} s, mean"
            f" {seconds.mean_s:.1f} s{beside}."
        )
    yield from found.refused
    yield from found.notes


def _size_lines(readings: ReadingsScore) -> list[str]:
    rows = [
        ("visit", "by calipers", "sized %", "outliers", "MAE mm", "MAPE %", "R2 of fit",
         "bias mm", "95% limits mm"),
        *(_size_row(str(day), score) for day, score in readings.by_day.items()),
        _size_row("all", readings.all_days),
    ]  # fmt: skip
    return table(rows, "<>>>>>>>>")


def _size_row(visit: str, score: SizingScore) -> tuple[str, ...]:
    agreed = score.agreement
    limits = None if agreed is None else agreed.limits_mm
    return (
        visit,
        str(score.measured),
        or_dash(score.sized_pct, ".1f"),
        str(score.outliers),
        or_dash(score.mae_mm, ".3f"),
        or_dash(score.mape_pct, ".1f"),
        or_dash(score.r2, ".3f"),
        "-" if agreed is None else or_dash(agreed.stated_bias_mm, "+.2f"),
        "-" if limits is None else span(limits, "+.2f"),
    )


def _forecast_lines(found: Evaluation, readings: ReadingsScore) -> list[str]:
    truth_pct, known_pct = found.persist_pct, readings.known_persist_pct
    rows = [
        ("tracked by", "persist %", "abscise %", "AAPD", "precision %", "recall %"),
        ("calipers", *_forecast(found.persist_pct), "", "", ""),
        ("names", *_forecast(known_pct), or_dash(aapd(known_pct, truth_pct), ".1f"), "", ""),
    ]
    rows += [
        (
            str(run.method),
            *_forecast(run.persist_pct),
            or_dash(aapd(run.persist_pct, truth_pct), ".1f"),
            or_dash(run.association.precision_pct, ".1f"),
            or_dash(run.association.recall_pct, ".1f"),
        )
        for run in readings.following
    ]
    return table(rows, "<>>>>>")


def _forecast(persist_pct: float | None) -> tuple[str, str]:
    abscise_pct = None if persist_pct is None else 100.0 - persist_pct
    return or_dash(persist_pct, ".1f"), or_dash(abscise_pct, ".1f")


def fates_line(fates: FateScore) -> str:
    """Format how often missing fruitlets were classified correctly."""
    share = "" if fates.right_pct is None else f" ({fates.right_pct:.1f} %)"
    cases = number_of(fates.cases, "case")
    return f"Missing fruitlets were classified correctly in {fates.right} of {cases}{share}."


def _missing_lines(readings: ReadingsScore) -> Iterator[str]:
    for run in readings.following[:1]:
        if run.fates.cases:
            yield fates_line(run.fates)
    one, other = only_by_calipers(readings.pairs), only_by_camera(readings.pairs)
    yield f"Measured by caliper but in no photo of that day: {number_of(len(one), 'size')}."
    yield f"Measured by camera but not by caliper: {number_of(len(other), 'size')}."
    yield f"Unnamed in their photo: {number_of(readings.unnamed, 'fruitlet')}."
