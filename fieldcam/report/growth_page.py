"""The printable HTML growth report."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from fieldcam._util.text import format_count, format_sd
from fieldcam.growth.forecast import (
    Forecast,
    FruitletForecast,
    FruitletState,
    count_states,
    find_uncertain_matches,
)
from fieldcam.growth.intervals import visits_between
from fieldcam.growth.rates import (
    CUTOFF_FRACTION,
    MIN_MATCH_CONFIDENCE,
    REFERENCE_COUNT,
    GrowthFlag,
    Measured,
    find_endpoints,
    find_flagged_sizes,
    is_present,
)
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.trees import TreeForecast
from fieldcam.growth.visits import BlockVisit
from fieldcam.report.block_forecast import BlockForecast
from fieldcam.report.growth_text import (
    HEADLINES,
    Gauge,
    assumption_lines,
    basis_lines,
    format_condition,
    format_reason,
    key_figures,
    reading_lines,
)
from fieldcam.report.growth_warnings import format_flag, format_warning, format_warnings
from fieldcam.report.page import (
    Html,
    bullet_list,
    collapsed,
    element,
    figure,
    inline_image,
    render_page,
    render_part,
    section,
    side_by_side,
    table,
)
from fieldcam.report.plots import plot_rate_histogram, plot_trend
from fieldcam.report.tree_map import plot_tree_map
from fieldcam.types import SizeSource

RECOMMENDATION_CLASSES = {
    RecommendationCode.THIN_AGAIN: "bad",
    RecommendationCode.HAND_THIN: "bad",
    RecommendationCode.ON_TARGET: "good",
    RecommendationCode.DO_NOT_THIN: "bad",
    RecommendationCode.NONE: "open",
}
"""The CSS class for each recommendation."""
PRINTED_CLUSTERS = 6
"""The number of clusters printed, as set by the `first-on-paper` CSS rule."""
STATE_LABELS = {
    FruitletState.PERSIST: "will set",
    FruitletState.ABSCISE: "will drop",
    FruitletState.FALLEN: "dropped",
    FruitletState.NOT_SEEN: "unsized",
    FruitletState.NEW: "new, not counted",
}
MEASURED_BY = {SizeSource.CAMERA: "camera", SizeSource.CALIPERS: "calipers"}


def render_forecast_page(details: BlockForecast) -> str:
    """Render the growth report: the recommendation and its figures, then collapsed details."""
    report, forecast = details.report, details.report.forecast
    read = details.summary and section("What was read", bullet_list(reading_lines(details.summary)))
    title = f"Fruit set of {forecast.block.name}"
    parts = [
        _summary(report, title, _format_subtitle(report)),
        side_by_side(_trend_section(report), _rate_section(forecast), _tree_section(details.trees)),
        read or Html(""),
        collapsed(
            "Details: warnings, counts, assumptions, clusters and method",
            _warnings_section(report),
            section("Counts", bullet_list(basis_lines(report))),
            section("Assumptions", bullet_list([*assumption_lines(report), *details.notes])),
            _match_section(forecast),
            _cluster_section(forecast, details.thumbnails or {}),
            section("Method", bullet_list(_method_notes(forecast))),
        ),
    ]
    return render_page(title, parts, details.simulated)


def _format_subtitle(report: GrowthReport) -> str:
    """Describe the forecast's dates, measuring method, sample size and last spray."""
    forecast = report.forecast
    clusters = len(forecast.baseline.clusters)
    return (
        f"Growth from {_format_visit(forecast.start)} to {_format_visit(forecast.end)}"
        f" ({forecast.days:g} days), measured by {MEASURED_BY[forecast.block.source]}."
        f" Baseline visit on {_format_visit(forecast.baseline)}: "
        f"{format_count(clusters, 'cluster')},"
        f" {format_count(forecast.counts.initial, 'fruitlet')}.{_format_last_spray(report)}"
    )


def _format_last_spray(report: GrowthReport) -> str:
    """Return a sentence on how long before the later visit the last spray was, or ""."""
    spray, since = report.last_spray, report.days_since_spray
    if spray is None or since is None:
        return ""
    what = f"spray of {spray.product}" if spray.product else "spray"
    return (
        f" The last {what} was {format_count(since, 'day')} before"
        f" {_format_visit(report.forecast.end)}."
    )


def _summary(report: GrowthReport, title: str, subtitle: str) -> Html:
    """Return the top of a report: the recommendation, the key figures and the main warnings."""
    recommendation = report.recommendation
    return render_part(
        "growth_summary.html",
        title=title,
        subtitle=subtitle,
        headline=HEADLINES[recommendation.code],
        condition=format_condition(recommendation),
        tone=RECOMMENDATION_CLASSES[recommendation.code],
        reason=format_reason(report, names_options=False),
        figures=key_figures(report),
        gauge=None if report.crop is None else Gauge.from_crop(report.crop),
        warnings=[format_warning(each, in_full=False) for each in report.warnings],
    )


def _warnings_section(report: GrowthReport) -> Html:
    texts = format_warnings(report.warnings)
    return section("Warnings", bullet_list(texts)) if texts else Html("")


def _trend_section(report: GrowthReport) -> Html:
    """Return the section that plots the forecast by visit, or a note if there is only one."""
    if len(report.trend) < 2:
        text = "There is only one forecast so far. Another visit will show whether it holds."
        return section("Trend", element("p", text))
    sprays = report.recommendation.evidence.sprays
    plot = plot_trend(report.trend, [spray.sprayed_on for spray in sprays])
    caption = "The forecast at each visit, with its 90% confidence interval for the whole block."
    return section("Trend", figure(plot, caption))


def _rate_section(forecast: Forecast) -> Html:
    if forecast.reference is None:
        return Html("")
    caption = (
        "Fruitlets growing faster than the cutoff will set. Not shown:"
        f" {forecast.counts.fallen} dropped and {forecast.counts.not_seen} without a growth rate."
    )
    return section(
        "Growth rates", figure(plot_rate_histogram(forecast, forecast.reference), caption)
    )


def _tree_section(trees: Sequence[TreeForecast]) -> Html:
    """Return the section with the map of fruit per tree, or empty HTML without a map."""
    plot = plot_tree_map(trees)
    if plot is None:
        return Html("")
    caption = "Darker trees have a heavier predicted crop. A single tree's figure is rough."
    if unplaced := [tree.label for tree in trees if tree.location is None]:
        caption += f" Location unknown: {', '.join(unplaced)}."
    return section("By tree", figure(plot, caption))


def _match_section(forecast: Forecast) -> Html:
    """Return the section that lists possibly mismatched fruitlets, or empty HTML if none.

    The entries are brief enough to fit in columns.
    """
    items = [
        f"tag {each.tag_id}, {each.fruitlet}: {each.certainty:.0%} sure, {STATE_LABELS[each.state]}"
        for each in find_uncertain_matches(forecast)
    ]
    if not items:
        return Html("")
    about = (
        "These fruitlets may be mismatched between visits. They are listed by tag and number,"
        " with the least certain first."
    )
    return section("Uncertain matches", element("p", about, "quiet"), bullet_list(items, "columns"))


def _cluster_section(forecast: Forecast, thumbnails: Mapping[int, bytes]) -> Html:
    rows = [_cluster_row(tag, forecast, thumbnails) for tag in forecast.by_tag]
    head = ["Cluster", "Fruitlets", "Set", "Drop", "Unsized"]
    columns = "<<>>>"
    if thumbnails:
        head, columns = ["", *head], f"<{columns}"
    more = "Only the first clusters are printed. View this page on a screen to see them all."
    rest = element("p", more, "paper") if len(rows) > PRINTED_CLUSTERS else ""
    listed = element("div", table(head, rows, columns), "first-on-paper")
    return section("Clusters", rest, listed)


def _cluster_row(tag: int, forecast: Forecast, thumbnails: Mapping[int, bytes]) -> list[str]:
    """Return a cluster's name, fruitlets and counts, after its image if there are thumbnails."""
    fruitlets, tree = forecast.by_tag[tag], forecast.block.tree_of.get(tag)
    counts = count_states(fruitlets)
    row = [
        _lines([f"tag {tag}", *([] if tree is None else [f"tree {tree}"])]),
        _lines(_format_fruitlet(each, forecast) for each in fruitlets),
        *map(str, (counts.persist, counts.abscise, counts.not_seen)),
    ]
    if not thumbnails:
        return row
    data = thumbnails.get(tag)
    return ["" if data is None else inline_image(data, f"The cluster at tag {tag}"), *row]


def _format_fruitlet(each: FruitletForecast, forecast: Forecast) -> str:
    """Describe a fruitlet's growth in one line: first and last size, state and flags."""
    visits = visits_between(forecast.block, forecast.start, forecast.end)
    began, ended = find_endpoints(each.fruitlet, visits)
    later = began is not None and began[0] not in forecast.start.days
    since = f" ({began[0]:%d %b})" if began is not None and later else ""
    grown = f"{_format_size(began)}{since} \N{RIGHTWARDS ARROW} {_format_size(ended)}"
    flag_note = f" (check: {_format_flags(each, forecast, began, ended)})" if each.flags else ""
    return f"{each.fruitlet.fruitlet}: {grown} {_format_state(each, ended)}{flag_note}"


def _format_state(each: FruitletForecast, ended: Measured | None) -> str:
    """Describe a fruitlet's state, or which size is missing if it is still on the tree.

    `ended` is the (day, sighting) at the end of the forecast interval, or None.
    """
    if each.state is not FruitletState.NOT_SEEN or not is_present(ended):
        return STATE_LABELS[each.state]
    if GrowthFlag.GROWTH in each.flags or GrowthFlag.MATCH in each.flags:
        return "excluded"
    sized = ended is not None and ended[1].diameter_mm is not None
    return "no earlier size" if sized else "no later size"


def _format_flags(
    each: FruitletForecast, forecast: Forecast, began: Measured | None, ended: Measured | None
) -> str:
    """Describe a fruitlet's warning flags on the days of its first and last sighting.

    `began` and `ended` are (day, sighting) pairs, or None.
    """
    days = [known[0] for known in (began, ended) if known is not None]
    flagged = find_flagged_sizes(each.fruitlet, days, forecast.block.source)
    return "; ".join(map(format_flag, flagged))


def _lines(lines: Iterable[str]) -> Html:
    return element("span", Html("").join(element("span", line) for line in lines), "lines")


def _format_size(known: Measured | None) -> str:
    """Format the diameter and standard deviation of a (day, sighting) pair, or a dash."""
    if known is None or known[1].diameter_mm is None:
        return "\N{EN DASH}"
    digits = 1 if known[1].sd_mm is None else 2
    return f"{known[1].diameter_mm:.{digits}f}{format_sd(known[1].sd_mm)}"


def _method_notes(forecast: Forecast) -> Iterator[str]:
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
        " the sampling error from the choice of clusters."
    )
    if any(GrowthFlag.MATCH in each.flags for each in forecast.fruitlets):
        yield (
            f"Matches with less than {MIN_MATCH_CONFIDENCE * 100:.0f}% confidence are excluded"
            " from the reference rate."
        )
    if forecast.reference is None:
        return
    measured, used = forecast.reference.measured_mm_per_day, forecast.reference.rate_mm_per_day
    if measured != used:
        yield (
            f"The fastest fruitlets grew {measured:.2f} mm/day as measured. The reference"
            f" rate of {used:.2f} mm/day is corrected for measurement error and unsized"
            " fruitlets."
        )


def _format_visit(visit: BlockVisit) -> str:
    ends = dict.fromkeys((visit.days[0], visit.days[-1]))
    return " to ".join(f"{day.day} {day:%B %Y}" for day in ends)
