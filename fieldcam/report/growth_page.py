"""The printable HTML growth reports of tagged and untagged blocks."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from fieldcam.growth.between_visits import visits_between
from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.grown import Measured, ends_of, hangs
from fieldcam.growth.influence import ClusterInfluence
from fieldcam.growth.outlook import Outlook
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.reference import FASTEST, PERSISTS_ABOVE
from fieldcam.growth.trees import TreeForecast
from fieldcam.growth.visits import BlockVisit, visits_of
from fieldcam.growth.warnings.doubtful import doubtful_matches
from fieldcam.growth.warnings.doubts import SURE, Doubt, doubts_told
from fieldcam.report.growth_plots import rate_histogram, trend_plot
from fieldcam.report.growth_text import (
    HEADLINES,
    figure_lines,
    format_percent,
    format_reason,
    format_set,
    format_window,
    sensitivity_lines,
)
from fieldcam.report.page import (
    Html,
    beside,
    column,
    element,
    figure,
    listing,
    page,
    picture,
    section,
    table,
)
from fieldcam.report.row_map import row_map
from fieldcam.values import SizeSource
from fieldcam.words import give_or_take, number_of, signed

LOOKS = {
    RecommendationCode.THIN_AGAIN: "bad",
    RecommendationCode.ON_TARGET: "good",
    RecommendationCode.DO_NOT_THIN: "bad",
    RecommendationCode.NONE: "open",
}
"""The CSS class for each recommendation."""
ON_PAPER = 6
"""The number of clusters printed, as set by the `first-on-paper` CSS rule."""
STATES = {
    FruitletState.PERSIST: "stays",
    FruitletState.ABSCISE: "will drop",
    FruitletState.FALLEN: "dropped",
    FruitletState.NOT_SEEN: "unsized",
    FruitletState.NEW: "new, not counted",
    FruitletState.IGNORED: "excluded",
}
MEASURED_BY = {SizeSource.CAMERA: "camera", SizeSource.CALIPERS: "calipers"}


def growth_page(
    growth: Outlook,
    notes: Sequence[str] = (),
    thumbnails: Mapping[int, bytes] | None = None,
    simulated: bool = False,
    trees: Sequence[TreeForecast] = (),
) -> str:
    """Render the growth report: the recommendation, its evidence and then the method.

    Args:
        report: The growth report.
        notes: The assumptions made while reading the data.
        thumbnails: A JPEG of each cluster by tag, where available.
        simulated: Whether to mark the page as simulated.
        trees: The per-tree forecasts for the map.
    """
    found = growth.found
    title = f"Fruit set of {found.block.name}"
    window = growth.recommendation.evidence.window
    changes = listing([*sensitivity_lines(found), *([format_window(window)] if window else [])])
    parts = [
        element("h1", title),
        element("p", _occasion(growth), "quiet"),
        recommendation_box(growth),
        listing([each.text for each in growth.warnings], "warnings"),
        beside(
            column(section("Counts", _counts(growth)), _trend_section(growth)),
            column(
                section("Sensitivity", changes),
                _tree_section(trees),
                _rate_section(found),
            ),
        ),
        _match_section(found),
        _cluster_section(growth, thumbnails or {}),
        section("Method", listing([*_method(found), *notes])),
    ]
    return page(title, parts, simulated)


def _occasion(growth: Outlook) -> str:
    found = growth.found
    clusters = len(visits_of(found.block)[0].clusters)
    return (
        f"Growth from {_visit(found.start)} to {_visit(found.end)} ({found.days:g} days),"
        f" measured by {MEASURED_BY[found.block.source]}. First visit:"
        f" {number_of(clusters, 'cluster')},"
        f" {number_of(found.counts.initial, 'fruitlet')}.{_sprayed(growth)}"
    )


def _sprayed(growth: Outlook) -> str:
    spray, since = growth.last_spray, growth.days_since_spray
    if spray is None or since is None:
        return ""
    what = f"spray of {spray.product}" if spray.product else "spray"
    return f" The last {what} was {number_of(since, 'day')} before {_visit(growth.found.end)}."


def recommendation_box(growth: Outlook | SizeOutlook) -> Html:
    """Return the recommendation with its reason, followed by the crop load and fruit set."""
    recommendation = growth.recommendation
    headline = element("strong", HEADLINES[recommendation.code])
    lines = _lines([headline, format_reason(recommendation), *figure_lines(growth)])
    return element("p", lines, f"verdict {LOOKS[recommendation.code]}")


def _counts(growth: Outlook) -> Html:
    found = growth.found
    counts, reference = found.counts, found.reference
    rows = [
        ["Fruitlets on the first visit", str(counts.initial)],
        ["Predicted to set", str(counts.persist)],
        ["Predicted to drop", f"{counts.abscise} ({counts.fallen} already dropped)"],
        ["No growth rate (excluded)", str(counts.not_seen)],
        ["Others with no first size or an outlier (excluded)", str(found.ignored)],
        ["Predicted fruit set", format_set(found)],
        [f"Reference rate ({reference.n} fastest)", f"{reference.rate_mm_per_day:.2f} mm/day"],
        ["Cutoff", f"{reference.cutoff_mm_per_day:.2f} mm/day"],
        ["Simpler method: size order", format_percent(growth.by_size_order.set_pct)],
    ]
    if growth.by_sizes is not None:
        rows.append(["Simpler method: size distribution", format_set(growth.by_sizes.found)])
    if growth.crop is not None:
        plan = growth.crop.plan
        rows.append(["Flower clusters per tree", f"{plan.bloom_clusters:g}"])
    return table(["", ""], rows, "<>")


def _trend_section(growth: Outlook) -> Html:
    if len(growth.trend) < 2:
        text = "There is only one forecast so far. Another visit will show whether it holds."
        return section("Trend", element("p", text))
    plan = None if growth.crop is None else growth.crop.plan
    days = [spray.sprayed_on for spray in growth.sprays]
    drawn = trend_plot(growth.trend, days, plan)
    caption = "The forecast at each visit, with its 90% confidence interval for the whole block."
    return section("Trend", figure(drawn, caption))


def _rate_section(found: Forecast) -> Html:
    caption = (
        "Fruitlets growing faster than the cutoff will set. Not shown:"
        f" {found.counts.fallen} dropped and {found.counts.not_seen} without a growth rate."
    )
    return section("Growth rates", figure(rate_histogram(found), caption))


def _tree_section(trees: Sequence[TreeForecast]) -> Html:
    drawn = row_map(trees)
    if drawn is None:
        return Html("")
    caption = "Predicted fruit per tree. A tree often has too few clusters for a recommendation."
    if unplaced := [tree.label for tree in trees if tree.place is None]:
        caption += f" Location unknown: {', '.join(unplaced)}."
    return section("By tree", figure(drawn, caption))


def _match_section(found: Forecast) -> Html:
    """List the uncertain matches briefly enough to fit in columns."""
    told = [
        f"tag {each.tag_id}, {each.fruitlet}: {each.certainty:.0%} sure, {STATES[each.state]}"
        for each in doubtful_matches(found)
    ]
    if not told:
        return Html("")
    about = (
        "Fruitlets that may be mismatched between visits, by tag and number, least certain first."
    )
    return section("Uncertain matches", element("p", about, "quiet"), listing(told, "columns"))


def _cluster_section(growth: Outlook, thumbnails: Mapping[int, bytes]) -> Html:
    by_tag = growth.found.by_tag
    rows = [
        _cluster_row(each, by_tag[each.tag_id], growth.found, thumbnails)
        for each in growth.clusters
    ]
    head = ["Cluster", "Fruitlets", "Set", "Drop", "Unsized", "Points"]
    about = (
        "The most influential clusters come first. Points is the block's fruit set with"
        " the cluster minus that without it."
    )
    columns = "<<>>>>"
    if thumbnails:
        head, columns = ["", *head], f"<{columns}"
    more = "Only the first clusters are printed. View this page on a screen to see them all."
    rest = element("p", more, "paper") if len(rows) > ON_PAPER else ""
    listed = Html(f'<div class="first-on-paper">{table(head, rows, columns)}</div>')
    return section("Clusters", element("p", about, "quiet"), rest, listed)


def _cluster_row(
    cluster: ClusterInfluence,
    fruitlets: Sequence[FruitletForecast],
    found: Forecast,
    thumbnails: Mapping[int, bytes],
) -> list[str]:
    name = [f"tag {cluster.tag_id}", *([] if cluster.tree is None else [f"tree {cluster.tree}"])]
    row = [
        _lines(name),
        _lines(_fruitlet(each, found) for each in fruitlets),
        str(cluster.counts.persist),
        str(cluster.counts.abscise),
        str(cluster.counts.not_seen),
        signed(cluster.influence_points, 1),
    ]
    if not thumbnails:
        return row
    data = thumbnails.get(cluster.tag_id)
    return ["" if data is None else picture(data, f"The cluster at {name[0]}"), *row]


def _fruitlet(each: FruitletForecast, found: Forecast) -> str:
    visits = visits_between(found.block, found.start, found.end)
    began, ended = ends_of(each.fruitlet, visits)
    later = began is not None and began[0] not in found.start.days
    since = f" ({began[0]:%d %b})" if began is not None and later else ""
    grown = f"{_size(began)}{since} \N{RIGHTWARDS ARROW} {_size(ended)}"
    doubtful = f" (check: {_doubts(each, found, began, ended)})" if each.doubts else ""
    return f"{each.fruitlet.fruitlet}: {grown} {_fate(each, ended)}{doubtful}"


def _fate(each: FruitletForecast, ended: Measured | None) -> str:
    """Describe a fruitlet's state, or which size is missing if it is still on the tree."""
    if each.state is not FruitletState.NOT_SEEN or not hangs(ended):
        return STATES[each.state]
    sized = ended is not None and ended[1].diameter_mm is not None
    return "no earlier size" if sized else "no later size"


def _doubts(
    each: FruitletForecast, found: Forecast, began: Measured | None, ended: Measured | None
) -> str:
    days = [known[0] for known in (began, ended) if known is not None]
    return "; ".join(doubts_told(each.fruitlet, days, found.block.source))


def _lines(lines: Iterable[str]) -> Html:
    return element("span", Html("".join(element("span", line) for line in lines)), "lines")


def _size(known: Measured | None) -> str:
    if known is None or known[1].diameter_mm is None:
        return "\N{EN DASH}"
    digits = 1 if known[1].sd_mm is None else 2
    return f"{known[1].diameter_mm:.{digits}f}{give_or_take(known[1].sd_mm)}"


def _method(found: Forecast) -> Iterator[str]:
    yield (
        "Fruitlet Growth Model (Greene et al. 2013): a fruitlet is predicted to set if it"
        f" grows faster than {PERSISTS_ABOVE:.0%} of the mean rate of the block's {FASTEST}"
        " fastest fruitlets."
    )
    yield _counted(found)
    yield (
        "The confidence interval is for the whole block. It includes measurement error and"
        " the sampling error from the choice of clusters."
    )
    if any(Doubt.MATCH in each.doubts for each in found.fruitlets):
        yield (
            f"Matches with less than {SURE * 100:.0f}% confidence are excluded from the"
            " reference rate."
        )
    measured, used = found.reference.measured_mm_per_day, found.reference.rate_mm_per_day
    if measured != used:
        yield (
            f"The fastest fruitlets grew {measured:.2f} mm/day as measured. The reference"
            f" rate of {used:.2f} mm/day is corrected for measurement error and unsized"
            " fruitlets."
        )


def _counted(found: Forecast) -> str:
    late = ", including those first seen in a later photo because they were small or hidden"
    return (
        "Fruit set is based on all fruitlets present on the block's first"
        f" visit{late if found.block.source is SizeSource.CAMERA else ''}. Dropped"
        " fruitlets stay in the total, and those without a growth rate are excluded."
    )


def _visit(visit: BlockVisit) -> str:
    return " and ".join(f"{day.day} {day:%B %Y}" for day in visit.days)
