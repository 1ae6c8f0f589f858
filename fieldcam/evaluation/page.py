"""The HTML report of `fieldcam evaluate`."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from itertools import groupby

from fieldcam._util.text import format_count, format_signed
from fieldcam.evaluation.agreement import (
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
from fieldcam.evaluation.plots import plot_bland_altman
from fieldcam.evaluation.text import format_faults, format_rates, list_list_rows
from fieldcam.report.page import Html, bullet_list, element, figure, render_page, section, table

NO_VALUE = "\N{EN DASH}"
METHOD = (
    "Camera and caliper sizes are matched by the fruit names assigned in the photos,"
    " never by size. If several photos from one day size a fruit, their mean is used, weighted"
    " by the inverse of each size's variance. A size that disagrees with most of the others is left"
    " out. If a size has no standard deviation, the plain mean of all is used.",
    f"Camera sizes {OUTLIER_Z:g} or more standard deviations from their day's mean are"
    " excluded from all statistics except the count of sized fruit.",
    f"The 95% limits of agreement require at least {MIN_PAIRS_FOR_LIMITS} sizes.",
)


def render_comparison_page(found: CaliperComparison) -> str:
    """Render a block's bias, limits of agreement and Bland-Altman plot as an HTML document."""
    title = f"Camera vs. calipers: {found.block}"
    overall = score_sizes(found.pairs)
    head = ["Visit", "By calipers", "Sized", "Outliers", "Bias mm", "95% limits"]
    rows = [
        _format_row(format_date(day), score_sizes(pairs))
        for day, pairs in group_by_day(found.pairs).items()
    ]
    rows.append(_format_row("all", overall))
    parts = [
        element("h1", title),
        element("p", _summarize(found.block, overall), "verdict open"),
        section("Sizes", table(head, rows, "<>>>>>")),
    ]
    if overall.agreement is not None:
        parts.append(section("Agreement", render_bland_altman(found.block, found.pairs)))
    heading, *visits = list_list_rows(found)
    lists = table([each.capitalize() for each in heading], visits, "<>>>>>")
    sentences = *format_rates(found.tracks.rates), *format_faults(found)
    parts.append(section("Lists and growth rates", lists, *(element("p", e) for e in sentences)))
    parts.append(
        section("Measured by only one method", *list_unmatched(found.pairs, found.unnamed))
    )
    if found.withheld:
        parts.append(section("Not reported", bullet_list(found.withheld)))
    parts.append(section("Method", bullet_list([*METHOD, *found.notes])))
    return render_page(title, parts, found.simulated)


def _summarize(block: str, score: SizingScore) -> str:
    if score.agreement is None:
        return f"{block}: no fruit was measured with both the camera and calipers."
    bias, limits = format_agreement_cells(score)
    text = f"{block}: {format_count(score.agreement.n, 'size')} compared"
    if score.bias_mm is not None:
        text += f", bias {bias} mm"
    if score.limits_mm is not None:
        text += f", 95% limits of agreement {limits} mm"
    return f"{text}."


def _format_row(visit: str, score: SizingScore) -> list[str]:
    counts = [f"{count:,}" for count in (score.measured, score.sized, score.outliers)]
    return [visit, *counts, *format_agreement_cells(score)]


def format_agreement_cells(score: SizingScore) -> tuple[str, str]:
    """Format the bias and the limits of agreement as table cells."""
    bias = NO_VALUE if score.bias_mm is None else format_signed(score.bias_mm)
    if score.limits_mm is None:
        return bias, NO_VALUE
    return bias, " to ".join(map(format_signed, score.limits_mm))


def render_bland_altman(block: str, pairs: Sequence[SizePair]) -> Html:
    """Return the Bland-Altman plot of a block with its caption."""
    caption = f"{block}: Bland-Altman plot of difference against mean size."
    return figure(plot_bland_altman(pairs), caption)


def list_unmatched(pairs: Sequence[SizePair], unnamed: int, block: str = "") -> Iterator[Html]:
    """Yield HTML that counts and lists the sizes measured by only one instrument.

    `block` is a name to prefix to the text, or empty.
    """
    sides = (
        (
            "measured with calipers but not named in any photo from that day",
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
