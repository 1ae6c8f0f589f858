"""The text output of `evaluate-block`: sizes, forecasts, missing fruitlets and speed."""

from collections.abc import Iterator, Sequence

from export.evaluate.paper.pairs import SizePair, SizingScore, only_by_calipers, only_by_camera
from export.evaluate.paper.scores import CALIPERS_S, Evaluation, FateScore, ResultSetScore, aapd
from export.evaluate.paper.sizes import SizeErrors
from fieldcam._util.text import format_count, format_interval, format_optional, format_table
from fieldcam.workflows.evaluation.text import format_heading

CALIPER_BASELINE = f"the paper's {CALIPERS_S:.0f} s for calipers"


def format_evaluation(found: Evaluation) -> Iterator[str]:
    """Format an evaluation as text."""
    yield from format_heading(found.block, found.simulated)
    for results in found.result_sets:
        yield from (
            "",
            *_format_sizes(results),
            "",
            *_format_forecasts(found, results),
            "",
        )
        yield from _format_missing(results)
    for what, seconds in found.seconds.items():
        faster = seconds.times_faster
        comparison = "" if faster is None else f"; {faster:.1f} times as fast as {CALIPER_BASELINE}"
        yield (
            f"Time per cluster {what}: median {seconds.median_s:.1f} s, mean"
            f" {seconds.mean_s:.1f} s{comparison}."
        )
    yield from found.withheld
    yield from found.notes


def _format_sizes(results: ResultSetScore) -> list[str]:
    """Format a table of camera-versus-caliper size errors, per visit and overall."""
    rows = [
        ("visit", "by calipers", "sized %", "outliers", "MAE mm", "MAPE %", "R2 of fit",
         "bias mm", "95% limits mm"),
        *(_format_size_row(str(day), score) for day, score in results.by_day.items()),
        _format_size_row("all", results.all_days),
    ]  # fmt: skip
    return format_table(rows, "<>>>>>>>>")


def _format_size_row(visit: str, score: SizeErrors) -> tuple[str, ...]:
    """Return the table cells of size error statistics for the row labeled `visit`."""
    return (
        visit,
        str(score.measured),
        format_optional(score.sized_pct, ".1f"),
        str(score.outliers),
        format_optional(score.mae_mm, ".3f"),
        format_optional(score.mape_pct, ".1f"),
        format_optional(score.r2, ".3f"),
        *format_agreement(score),
    )


def _format_forecasts(found: Evaluation, results: ResultSetScore) -> list[str]:
    """Format a table comparing the caliper forecast with each camera tracking method's."""
    truth_pct = found.persist_pct
    known_pct = results.known_persist_pct
    rows = [
        ("matched by", "persist %", "abscise %", "AAPD", "precision %", "recall %"),
        ("calipers", *_format_percentages(found.persist_pct), "", "", ""),
        (
            "the lists",
            *_format_percentages(known_pct),
            format_optional(aapd(known_pct, truth_pct), ".1f"),
            "",
            "",
        ),
    ]
    rows += [
        (
            str(run.method),
            *_format_percentages(run.persist_pct),
            format_optional(aapd(run.persist_pct, truth_pct), ".1f"),
            format_optional(run.association.precision_pct, ".1f"),
            format_optional(run.association.recall_pct, ".1f"),
        )
        for run in results.tracking
    ]
    return format_table(rows, "<>>>>>")


def _format_percentages(persist_pct: float | None) -> tuple[str, str]:
    abscise_pct = None if persist_pct is None else 100.0 - persist_pct
    return format_optional(persist_pct, ".1f"), format_optional(abscise_pct, ".1f")


def format_fates(fates: FateScore) -> str:
    """Format how often missing fruitlets were classified correctly."""
    percentage = "" if fates.right_pct is None else f" ({fates.right_pct:.1f}%)"
    cases = format_count(fates.cases, "case")
    return f"Missing fruitlets were classified correctly in {fates.right} of {cases}{percentage}."


def _format_missing(results: ResultSetScore) -> Iterator[str]:
    """Yield lines about missing fruitlets and sizes that only one instrument measured."""
    for run in results.tracking[:1]:
        if run.fates.cases:
            yield format_fates(run.fates)
    yield from format_unmatched(results.pairs, results.unnamed)


def format_agreement(score: SizingScore) -> tuple[str, str]:
    """Format the bias and the limits of agreement as table cells."""
    limits = "-" if score.limits_mm is None else format_interval(score.limits_mm, "+.2f")
    return format_optional(score.bias_mm, "+z.2f"), limits


def format_unmatched(pairs: Sequence[SizePair], unnamed: int) -> Iterator[str]:
    """Yield the counts of sizes that only one instrument measured, and of unnamed outlines."""
    by_calipers = format_count(len(only_by_calipers(pairs)), "size")
    by_camera = format_count(len(only_by_camera(pairs)), "size")
    yield f"Measured by caliper but without a partner in that day's photos: {by_calipers}."
    yield f"Measured by camera but not by caliper: {by_camera}."
    yield f"The photos show {format_count(unnamed, 'outline')} without a name."
