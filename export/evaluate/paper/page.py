"""The HTML report of camera versus calipers, with the paper's figures for comparison."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from itertools import groupby

from export.evaluate.paper.pairs import (
    OUTLIER_Z,
    SizePair,
    SizingScore,
    get_paired_sizes,
    group_by_day,
    only_by_calipers,
    only_by_camera,
)
from export.evaluate.paper.plots import Sets, plot_line_fits, plot_size_boxes, plot_size_cdfs
from export.evaluate.paper.scores import CALIPERS_S, Evaluation, FateScore, TrackingScore, aapd
from export.evaluate.paper.sizes import SizeErrors, reportable_pct
from fieldcam._util.text import format_count, format_signed
from fieldcam.report.page import Html, bullet_list, element, figure, render_page, section, table
from fieldcam.tracking.tracks import Association
from fieldcam.workflows.evaluation.agreement import MIN_PAIRS_FOR_LIMITS
from fieldcam.workflows.evaluation.plots import format_day, plot_bland_altman

NO_VALUE = "\N{EN DASH}"
SIZE_METHOD = (
    "If several photos from one day size a fruit, their mean is used, weighted"
    " by the inverse of each size's variance. A size that disagrees with most of the others is left"
    " out. If a size has no standard deviation, the plain mean of all is used.",
    f"Camera sizes {OUTLIER_Z:g} or more standard deviations from their day's mean are"
    " excluded from all statistics except the count of sized fruit.",
    f"The 95% limits of agreement require at least {MIN_PAIRS_FOR_LIMITS} sizes.",
)
METHOD_LABELS = {
    Association.GEOMETRY: "matched by 3D position (fieldcam)",
    Association.PAPER: "matched by ICP registration (paper)",
    Association.SIZE_ORDER: "matched by size order",
}
PAPER_SIZES = (
    "The paper reports these ranges over six data sets and all days: MAE 0.597–0.739 mm, MAPE"
    " 7.9–10.2%, 84.9–95.7% of fruitlets sized, and R² 0.724–0.899."
)
PAPER_FORECASTS = (
    "Averaged over six data sets, the paper reports an AAPD of 3.75 points with fruitlets"
    " matched by name and 3.33 with automatic matching, whose precision is 92.2% and recall"
    " 76.1%. Matching by size order gives 4.52 points, 46.1% and 43.6%. SGBM stereo gives 10.5"
    " and 10.9 points, 83.6% and 47.6%."
)
METHOD = (
    *SIZE_METHOD,
    "R² is for a linear fit of camera sizes against caliper sizes, as in the paper. It"
    " ignores bias and scale, so also check the bias and the limits of agreement.",
    "Matching is scored between consecutive visits, for fruitlets that were sized on both."
    " Precision is the percentage of matches that are correct. Recall is the percentage of"
    " possible matches that were found.",
    "Matching by the lists (the paper's known association) takes dropped fruit from the caliper"
    " table. Automatic matching (the paper's end-to-end method) uses only the photos.",
    "AAPD is the absolute difference between the camera's and the calipers' drop"
    " rates, in percentage points.",
)


def render_evaluation_page(found: Sequence[Evaluation]) -> str:
    """Render the evaluation of one block, or of several data sets side by side."""
    title = f"Camera vs. calipers: {', '.join(each.block for each in found)}"
    parts = [element("h1", title), *map(_summary, found), *_size_sections(found)]
    parts += [_forecast_section(found), _fate_section(found), _time_section(found)]
    parts.append(_unmatched_section(found))
    notes = [note for each in found for note in each.notes]
    if refused := [note for each in found for note in each.withheld]:
        parts.append(section("Not reported", bullet_list(refused)))
    parts.append(section("Method", bullet_list([*METHOD, *notes])))
    return render_page(title, parts, any(each.simulated for each in found))


def _summary(found: Evaluation) -> Html:
    """Return a paragraph summarizing how well a block's camera and caliper sizes agree."""
    if not found.result_sets:
        return element("p", f"{found.block}: no photos.", "verdict open")
    first = found.result_sets[0]
    score = first.all_days
    if score.agreement is None:
        text = f"{found.block}: no fruit was measured with both the camera and calipers."
        return element("p", text, "verdict open")
    bias_mm = score.agreement.reportable_bias_mm
    text = f"{found.block}: {format_count(score.agreement.n, 'size')} compared"
    if score.mae_mm is not None and bias_mm is not None:
        text += f", mean absolute error {score.mae_mm:.2f} mm, bias {format_signed(bias_mm)} mm"
    text += "."
    points = aapd(first.tracking[0].persist_pct, found.persist_pct) if first.tracking else None
    if points is not None:
        text += f" The camera and caliper forecasts differ by {points:.1f} points."
    return element("p", text, "verdict open")


def _size_sections(found: Sequence[Evaluation]) -> Iterator[Html]:
    """Yield the page sections with the table and plots of camera versus caliper sizes."""
    head = ["Visit", "By calipers", "Sized", "Outliers", "MAE mm", "MAPE", "R²", "Bias mm"]
    rows = [row for each in found for row in _size_rows(each)]
    yield section(
        "Sizes",
        table([*head, "95% limits"], rows, "<>>>>>>>>"),
        element("p", PAPER_SIZES, "quiet"),
    )
    sets: Sets = {each.block: each.result_sets[0].pairs for each in found if each.result_sets}
    if any(p.error_mm is not None for pairs in sets.values() for p in pairs):
        yield section(
            "Distribution of sizes",
            figure(plot_size_boxes(sets), "Crosses are means, and bars are medians."),
            figure(
                plot_size_cdfs(sets),
                "Cumulative fraction of fruitlets by size. Later days have bolder lines.",
            ),
        )
        yield section(
            "Agreement",
            *(part for name, pairs in sets.items() for part in _agreement_figures(name, pairs)),
        )


def _agreement_figures(name: str, pairs: Sequence[SizePair]) -> Iterator[Html]:
    """Yield the linear fit and Bland-Altman figures, with captions that start with `name`."""
    caption = f"{name}: the dotted line marks equality, and the solid line is the linear fit."
    yield figure(plot_line_fits(pairs), caption)
    yield render_bland_altman(name, pairs)


def _size_rows(found: Evaluation) -> Iterator[list[str]]:
    """Yield size error table rows for each result set: a title, each day and all days."""
    for each in found.result_sets:
        yield [f"{found.block}, {each.name}"]
        for day, score in each.by_day.items():
            yield _size_row(format_date(day), score)
        yield _size_row("all", each.all_days)


def _size_row(visit: str, score: SizeErrors) -> list[str]:
    """Return the table cells of size error statistics for the row labeled `visit`."""
    return [
        visit,
        f"{score.measured:,}",
        _format_number(score.sized_pct, 1, "%"),
        f"{score.outliers:,}",
        _format_number(score.mae_mm, 3),
        _format_number(score.mape_pct, 1, "%"),
        _format_number(score.r2, 3),
        *format_agreement_cells(score),
    ]


def _forecast_section(found: Sequence[Evaluation]) -> Html:
    """Return the page section that compares forecasts and fruitlet matching accuracy."""
    head = ["Method", "Set", "Drop", "AAPD", "Precision", "Recall"]
    rows = [row for each in found for row in _forecast_rows(each)]
    return section(
        "Forecast and association",
        table(head, rows, "<>>>>>"),
        element("p", PAPER_FORECASTS, "quiet"),
    )


def _forecast_rows(found: Evaluation) -> Iterator[list[str]]:
    """Yield a block's forecast table rows: calipers, matched by name and each method."""
    yield [found.block]
    yield ["calipers", *_format_set_and_drop(found.persist_pct), "", "", ""]
    for each in found.result_sets:
        affix = f", {each.name}" if len(found.result_sets) > 1 else ""
        known = aapd(each.known_persist_pct, found.persist_pct)
        yield [
            f"matched by the lists{affix}",
            *_format_set_and_drop(each.known_persist_pct),
            _format_number(known, 1),
            "",
            "",
        ]
        yield from (_end_to_end_row(found, run, affix) for run in each.tracking)


def _end_to_end_row(found: Evaluation, run: TrackingScore, affix: str) -> list[str]:
    """Return the table row for one tracking method's forecast and matching accuracy.

    `affix` is appended to the method's label.
    """
    return [
        f"{METHOD_LABELS[run.method]}{affix}",
        *_format_set_and_drop(run.persist_pct),
        _format_number(aapd(run.persist_pct, found.persist_pct), 1),
        _format_number(run.association.precision_pct, 1, "%"),
        _format_number(run.association.recall_pct, 1, "%"),
    ]


def _format_set_and_drop(pct: float | None) -> tuple[str, str]:
    if pct is None:
        return NO_VALUE, NO_VALUE
    return f"{pct:.1f}%", f"{100 - pct:.1f}%"


def _fate_section(found: Sequence[Evaluation]) -> Html:
    """Return the section on how often missing fruitlets were classified correctly.

    The two classes are fallen and still on the tree. The section is empty if there are no cases.
    """
    rows: list[list[str]] = []
    for each in found:
        for scores in each.result_sets:
            for run in scores.tracking:
                # The other methods do not classify missing fruitlets.
                if run.method is Association.GEOMETRY and run.fates.cases:
                    rows += [[f"{each.block}, {scores.name}"], *_fate_rows(run.fates)]
    if not rows:
        return Html("")
    about = (
        "This table checks the fruitlets missing from a visit's photos against the caliper table."
    )
    head = ["Classified as", "Cases", "Correct", "Accuracy"]
    return section("Fallen or not seen", element("p", about, "quiet"), table(head, rows, "<>>>"))


def _fate_rows(fates: FateScore) -> Iterator[list[str]]:
    """Yield rows of cases, correct cases and accuracy for "fallen" and "not seen"."""
    for label, right, wrong in (
        ("fallen", fates.fallen, fates.fallen_but_hangs),
        ("not seen (still on the tree)", fates.not_seen, fates.not_seen_but_fell),
    ):
        accuracy = reportable_pct(right, right + wrong)
        yield [label, str(right + wrong), str(right), _format_number(accuracy, 1, "%")]


def _time_section(found: Sequence[Evaluation]) -> Html:
    """Return the page section on time per cluster, or empty HTML if there are no times."""
    head = ["Time per cluster", "Clusters", "Mean", "Median", "Calipers take"]
    rows = [
        [
            f"{each.block}: {what}" if len(found) > 1 else what,
            f"{seconds.n:,}",
            f"{seconds.mean_s:.1f} s",
            f"{seconds.median_s:.1f} s",
            _format_number(seconds.times_faster, 1, " times as long"),
        ]
        for each in found
        for what, seconds in each.seconds.items()
    ]
    if not rows:
        return Html("")
    about = (
        f"Growers report about {CALIPERS_S:g} s per cluster with calipers. The paper's"
        " pipeline is 6 times faster, counting only its 4.7 s of computation."
    )
    return section("Speed", table(head, rows, "<>>>>"), element("p", about, "quiet"))


def _unmatched_section(found: Sequence[Evaluation]) -> Html:
    """Return the section listing fruit measured by only the camera or only calipers."""
    parts: list[Html] = []
    for each in found:
        for scores in each.result_sets[:1]:
            parts += list_unmatched(
                scores.pairs, scores.unnamed, each.block if len(found) > 1 else ""
            )
    return section("Measured by only one method", *parts)


def _format_number(value: float | None, digits: int, unit: str = "") -> str:
    return NO_VALUE if value is None else f"{value:.{digits}f}{unit}"


def format_agreement_cells(score: SizingScore) -> tuple[str, str]:
    """Format the bias and the limits of agreement as table cells."""
    bias = NO_VALUE if score.bias_mm is None else format_signed(score.bias_mm)
    if score.limits_mm is None:
        return bias, NO_VALUE
    return bias, " to ".join(map(format_signed, score.limits_mm))


def render_bland_altman(block: str, pairs: Sequence[SizePair]) -> Html:
    """Return the Bland-Altman plot of a block with its caption."""
    caption = f"{block}: Bland-Altman plot of difference against mean size."
    series = {format_day(day): get_paired_sizes(own) for day, own in group_by_day(pairs).items()}
    return figure(plot_bland_altman(series, "mm"), caption)


def list_unmatched(pairs: Sequence[SizePair], unnamed: int, block: str = "") -> Iterator[Html]:
    """Yield HTML that counts and lists the sizes measured by only one instrument.

    `block` is a name to prefix to the text, or empty.
    """
    sides = (
        (
            "measured with calipers but without a partner in that day's photos",
            only_by_calipers(pairs),
        ),
        (
            "measured by the camera but not with calipers on that day",
            only_by_camera(pairs),
        ),
    )
    affix = f"{block}: " if block else ""
    for what, only in sides:
        yield element("p", f"{affix}{format_count(len(only), 'size')} {what}.")
        yield bullet_list(_by_day(only))
    yield element("p", f"{affix}{format_count(unnamed, 'unnamed outline')} in the photos.")


def _by_day(pairs: Iterable[SizePair]) -> Iterator[str]:
    """Yield one line per day that lists the fruit names by tag."""
    for day, of_day in groupby(pairs, key=lambda pair: pair.day):
        clusters = groupby(of_day, key=lambda pair: pair.tag_id)
        names = [f"tag {tag}: {', '.join(p.fruit for p in of_tag)}" for tag, of_tag in clusters]
        yield f"{format_date(day)}: {'; '.join(names)}"


def format_date(day: date) -> Html:
    """Format a date that stays on one line."""
    return Html(f"{day.day}\N{NO-BREAK SPACE}{day:%b}\N{NO-BREAK SPACE}{day:%Y}")
