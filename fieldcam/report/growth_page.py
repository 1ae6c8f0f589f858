"""The printable HTML growth reports of tagged and untagged blocks."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

import numpy as np

from fieldcam._util.text import format_count, format_sd, format_signed
from fieldcam.growth.forecast import (
    Forecast,
    FruitletForecast,
    FruitletState,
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
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import ClusterInfluence
from fieldcam.growth.trees import TreeForecast
from fieldcam.growth.untagged import SizeForecast
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.report.block_forecast import BlockForecast
from fieldcam.report.growth_text import (
    HEADLINES,
    Gauge,
    format_percent,
    format_reason,
    format_set,
    key_figures,
    sensitivity_lines,
    unit_lines,
)
from fieldcam.report.growth_warnings import format_flag, split_warnings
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
from fieldcam.report.plots import CAMERA, INK, QUIET, plot_rate_histogram, plot_trend, render_svg
from fieldcam.report.tree_map import plot_tree_map
from fieldcam.types import SizeSource

if TYPE_CHECKING:
    from matplotlib.figure import Figure

RECOMMENDATION_CLASSES = {
    RecommendationCode.THIN_AGAIN: "bad",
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
    FruitletState.IGNORED: "excluded",
}
MEASURED_BY = {SizeSource.CAMERA: "camera", SizeSource.CALIPERS: "calipers"}
SIZE_IN = (5.4, 2.8)
BIN_MM = 1.0
UNTAGGED_METHOD = (
    "The forecast is based on Michigan State University's Fruitlet Size Distribution model. Each"
    " walk measures different clusters, and fruitlets that lag behind the large ones are"
    " predicted to drop.",
    "The first walk's sizes predict the size distributions of stalled and growing"
    " fruitlets on the second walk. The proportions of the two groups are fitted by"
    " maximum likelihood.",
    "The confidence interval includes the sampling error from the choice of clusters.",
)


def render_forecast_page(forecast: BlockForecast) -> str:
    """Render the report of a tagged or an untagged block."""
    report, notes, simulated = forecast.report, forecast.notes, forecast.simulated
    if isinstance(report, UntaggedReport):
        return render_untagged_page(report, notes, simulated)
    return render_growth_page(report, notes, forecast.thumbnails, simulated, forecast.trees)


def render_growth_page(
    report: GrowthReport,
    notes: Sequence[str] = (),
    thumbnails: Mapping[int, bytes] | None = None,
    simulated: bool = False,
    trees: Sequence[TreeForecast] = (),
) -> str:
    """Render the growth report: the recommendation and its figures, then collapsed details.

    Args:
        report: The growth report.
        notes: The assumptions made while reading the data.
        thumbnails: A JPEG of each cluster by tag, where available.
        simulated: Whether to mark the page as simulated.
        trees: The per-tree forecasts for the map.
    """
    forecast = report.forecast
    title = f"Fruit set of {forecast.block.name}"
    changes = bullet_list(sensitivity_lines(forecast))
    parts = [
        _summary(report, title, _format_subtitle(report)),
        side_by_side(_trend_section(report), _rate_section(forecast), _tree_section(trees)),
        collapsed(
            "Details: warnings, counts, clusters and method",
            _warnings_section(report),
            section("Counts", _counts_table(report), bullet_list(unit_lines(report))),
            section("Sensitivity", changes) if changes else "",
            _match_section(forecast),
            _cluster_section(report, thumbnails or {}),
            section("Method", bullet_list([*_method_notes(forecast), *notes])),
        ),
    ]
    return render_page(title, parts, simulated)


def _format_subtitle(report: GrowthReport) -> str:
    """Describe the forecast's dates, measuring method, sample size and last spray."""
    forecast = report.forecast
    clusters = len(group_visits(forecast.block)[0].clusters)
    return (
        f"Growth from {_format_visit(forecast.start)} to {_format_visit(forecast.end)}"
        f" ({forecast.days:g} days), measured by {MEASURED_BY[forecast.block.source]}. First visit:"
        f" {format_count(clusters, 'cluster')},"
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


def _summary(report: GrowthReport | UntaggedReport, title: str, subtitle: str) -> Html:
    """Return the top of a report: the recommendation, the key figures and the main warnings."""
    recommendation = report.recommendation
    return render_part(
        "growth_summary.html",
        title=title,
        subtitle=subtitle,
        headline=HEADLINES[recommendation.code],
        tone=RECOMMENDATION_CLASSES[recommendation.code],
        reason=format_reason(recommendation),
        figures=key_figures(report),
        gauge=None if report.crop is None else Gauge.from_crop(report.crop),
        warnings=split_warnings(report)[0],
    )


def _warnings_section(report: GrowthReport | UntaggedReport) -> Html:
    """Return the section with every warning in full, or empty HTML if there are none."""
    main, others = split_warnings(report)
    texts = [text for each in (*main, *others) for text in each.paragraphs]
    return section("Warnings", bullet_list(texts)) if texts else Html("")


def _counts_table(report: GrowthReport) -> Html:
    """Return the table of fruitlet counts and rates behind the forecast."""
    forecast = report.forecast
    counts, reference = forecast.counts, forecast.reference
    rows = [
        ["Fruitlets on the first visit", str(counts.initial)],
        ["Predicted to set", str(counts.persist)],
        ["Predicted to drop", f"{counts.abscise} ({counts.fallen} already dropped)"],
        ["No growth rate (excluded)", str(counts.not_seen)],
        ["Excluded (outliers, or not sized on the first visit)", str(forecast.ignored)],
        ["Predicted fruit set", format_set(forecast)],
        [f"Reference rate ({reference.n} fastest)", f"{reference.rate_mm_per_day:.2f} mm/day"],
        ["Cutoff", f"{reference.cutoff_mm_per_day:.2f} mm/day"],
        ["Simpler method: matching by size order", format_percent(report.by_size_order.set_pct)],
    ]
    if report.untagged is not None:
        rows.append(["Simpler method: size distribution", format_set(report.untagged.forecast)])
    if report.crop is not None:
        plan = report.crop.plan
        rows.append(["Flower clusters per tree", f"{plan.bloom_clusters:g}"])
    return table(["", ""], rows, "<>")


def _trend_section(report: GrowthReport) -> Html:
    """Return the section that plots the forecast by visit, or a note if there is only one."""
    if len(report.trend) < 2:
        text = "There is only one forecast so far. Another visit will show whether it holds."
        return section("Trend", element("p", text))
    plan = None if report.crop is None else report.crop.plan
    days = [spray.sprayed_on for spray in report.sprays]
    plot = plot_trend(report.trend, days, plan)
    caption = "The forecast at each visit, with its 90% confidence interval for the whole block."
    return section("Trend", figure(plot, caption))


def _rate_section(forecast: Forecast) -> Html:
    """Return the page section with the histogram of growth rates."""
    caption = (
        "Fruitlets growing faster than the cutoff will set. Not shown:"
        f" {forecast.counts.fallen} dropped and {forecast.counts.not_seen} without a growth rate."
    )
    return section("Growth rates", figure(plot_rate_histogram(forecast), caption))


def _tree_section(trees: Sequence[TreeForecast]) -> Html:
    """Return the section with the map of fruit per tree, or empty HTML without a map."""
    plot = plot_tree_map(trees)
    if plot is None:
        return Html("")
    caption = (
        "This map shows the predicted fruit per tree. A single tree often has too few clusters"
        " for a recommendation."
    )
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


def _cluster_section(report: GrowthReport, thumbnails: Mapping[int, bytes]) -> Html:
    """Return the per-cluster table section, with the most influential clusters first."""
    by_tag = report.forecast.by_tag
    rows = [
        _cluster_row(each, by_tag[each.tag_id], report.forecast, thumbnails)
        for each in report.clusters
    ]
    head = ["Cluster", "Fruitlets", "Set", "Drop", "Unsized", "Points"]
    about = (
        "The most influential clusters come first. The Points column shows how many percentage"
        " points each cluster adds to the block's predicted fruit set."
    )
    columns = "<<>>>>"
    if thumbnails:
        head, columns = ["", *head], f"<{columns}"
    more = "Only the first clusters are printed. View this page on a screen to see them all."
    rest = element("p", more, "paper") if len(rows) > PRINTED_CLUSTERS else ""
    listed = element("div", table(head, rows, columns), "first-on-paper")
    return section("Clusters", element("p", about, "quiet"), rest, listed)


def _cluster_row(
    cluster: ClusterInfluence,
    fruitlets: Sequence[FruitletForecast],
    forecast: Forecast,
    thumbnails: Mapping[int, bytes],
) -> list[str]:
    """Return a cluster's table cells: name, fruitlets, counts and forecast influence.

    If any thumbnails are given, an image cell comes first.
    """
    name = [f"tag {cluster.tag_id}", *([] if cluster.tree is None else [f"tree {cluster.tree}"])]
    row = [
        _lines(name),
        _lines(_format_fruitlet(each, forecast) for each in fruitlets),
        str(cluster.counts.persist),
        str(cluster.counts.abscise),
        str(cluster.counts.not_seen),
        format_signed(cluster.influence_points, 1),
    ]
    if not thumbnails:
        return row
    data = thumbnails.get(cluster.tag_id)
    return ["" if data is None else inline_image(data, f"The cluster at {name[0]}"), *row]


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
    """Return an HTML span that shows each item on its own line."""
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
    yield _describe_denominator(forecast)
    yield (
        "The confidence interval is for the whole block. It includes measurement error and"
        " the sampling error from the choice of clusters."
    )
    if forecast.missing_factor < 1:
        yield "Its lower limit allows for the possibility that all missing fruitlets will drop."
    if any(GrowthFlag.MATCH in each.flags for each in forecast.fruitlets):
        yield (
            f"Matches with less than {MIN_MATCH_CONFIDENCE * 100:.0f}% confidence are excluded"
            " from the reference rate."
        )
    measured, used = forecast.reference.measured_mm_per_day, forecast.reference.rate_mm_per_day
    if measured != used:
        yield (
            f"The fastest fruitlets grew {measured:.2f} mm/day as measured. The reference"
            f" rate of {used:.2f} mm/day is corrected for measurement error and unsized"
            " fruitlets."
        )


def _describe_denominator(forecast: Forecast) -> str:
    """Explain which fruitlets make up the total that the fruit set percentage is based on."""
    late = ", including those first seen in a later photo because they were small or hidden"
    return (
        "Fruit set is based on all fruitlets present on the block's first"
        f" visit{late if forecast.block.source is SizeSource.CAMERA else ''}. Dropped"
        " fruitlets stay in the total, and those without a growth rate are excluded."
    )


def _format_visit(visit: BlockVisit) -> str:
    """Format a visit's days, as in "7 May 2026 and 8 May 2026"."""
    return " and ".join(f"{day.day} {day:%B %Y}" for day in visit.days)


def render_untagged_page(
    report: UntaggedReport, notes: Sequence[str] = (), simulated: bool = False
) -> str:
    """Render the report of an untagged block. `notes` lists any assumptions."""
    forecast, title = report.forecast, f"Fruit set of {report.block}"
    subtitle = f"Sizes on {forecast.before.day} and {forecast.after.day}, without tags."
    distribution = "The size distribution of the fruitlets on each walk."
    parts = [
        _summary(report, title, subtitle),
        section("Sizes on the two walks", figure(_plot_size_histogram(forecast), distribution)),
        collapsed(
            "Details: warnings, walks and method",
            _warnings_section(report),
            section("Walks", _walks_table(forecast), bullet_list(unit_lines(report))),
            section("Method", bullet_list([*UNTAGGED_METHOD, *notes])),
        ),
    ]
    return render_page(title, parts, simulated)


def _walks_table(forecast: SizeForecast) -> Html:
    """Return a table of the two walks' dates, cluster and fruitlet counts and mean sizes."""
    rows = [
        [
            str(walk.day),
            str(walk.sized),
            str(walk.diameters_mm.size),
            f"{walk.diameters_mm.mean():.1f} mm",
        ]
        for walk in (forecast.before, forecast.after)
    ]
    return table(["Walk", "Clusters", "Fruitlets", "Mean size"], rows, "<>>>")


def _plot_size_histogram(forecast: SizeForecast) -> Html:
    """Plot the fruitlet size distributions of the two walks on shared axes."""

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        walks = [(walk.day, walk.diameters_mm) for walk in (forecast.before, forecast.after)]
        every = np.concatenate([sizes for _, sizes in walks])
        edges = np.arange(np.floor(every.min()), np.ceil(every.max()) + BIN_MM, BIN_MM)
        for (day, sizes), color, dash in zip(walks, (QUIET, CAMERA), ("--", "-"), strict=True):
            distribution = 100.0 * np.histogram(sizes, edges)[0] / sizes.size
            axes.stairs(
                distribution, edges, color=color, linestyle=dash, linewidth=2, label=str(day)
            )
        axes.set_xlabel("diameter (mm)", color=INK)
        axes.set_ylabel("% of fruitlets")
        axes.legend()

    return render_svg(SIZE_IN, draw, "Fruitlet sizes on both walks")
