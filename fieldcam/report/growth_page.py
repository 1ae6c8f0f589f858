"""The layout of a forecast or a trial as a printable HTML report."""

from collections.abc import Iterable, Mapping, Sequence

from fieldcam._util.text import format_count, format_day, format_optional
from fieldcam.growth.fates import UncertainMatch
from fieldcam.growth.visits import BlockVisit
from fieldcam.report.growth_text import format_percent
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
from fieldcam.report.plots import plot_growth_curves, plot_rate_histogram, plot_sets, plot_trend
from fieldcam.report.summary import REPORTED_STRIPS, ClusterSummary, CropVerdict, ForecastSummary
from fieldcam.report.trials import TrialSummary
from fieldcam.types import SizeSource

VERDICT_CLASSES = {
    CropVerdict.TOO_MANY: "bad",
    CropVerdict.ON_TARGET: "good",
    CropVerdict.TOO_FEW: "bad",
    None: "open",
}
"""The CSS class for each verdict."""
CURVES_CAPTION = "Each line is one fruitlet, up to its last size."
SOME_PHOTOS = (
    "Clusters with uncertain matches are the first to get photos here. To see any other, check it"
    " on the app's Route screen."
)


def render_report(shown: ForecastSummary | TrialSummary) -> str:
    """Render the page of one forecast, or of several groups if there are several."""
    if isinstance(shown, ForecastSummary):
        return render_forecast_page(shown)
    only = shown.groups[0].summary if len(shown.groups) == 1 else None
    return render_forecast_page(only) if only else render_trial_page(shown)


def render_forecast_page(summary: ForecastSummary) -> str:
    """Render the growth report: the recommendation and its figures, then collapsed details."""
    title = f"Fruit set of {summary.block_name}"
    parts = [
        render_part(
            "growth_summary.html",
            title=title,
            subtitle=_format_subtitle(summary),
            inputs=_format_inputs(summary),
            tone=VERDICT_CLASSES[summary.advice.verdict],
            summary=summary,
        ),
        side_by_side(_trend_section(summary), _rate_section(summary)),
        side_by_side(_curve_section({"": summary}), _tree_section({"": summary})),
        side_by_side(
            _list_section("Assumptions", summary.assumption_lines + summary.notes),
            _list_section("What was read", summary.reading_lines),
        ),
        collapsed(
            "Details: warnings, counts, clusters and method",
            _list_section("Warnings", [warning.text for warning in summary.warnings]),
            _list_section("Counts", summary.basis_lines),
            _list_section("From the lists to the crop load", summary.calculation_lines),
            _match_section(summary.uncertain_matches),
            _cluster_section(summary.clusters),
            _list_section("Method", summary.method),
        ),
    ]
    return render_page(title, parts, summary.simulated)


def render_trial_page(trial: TrialSummary) -> str:
    """Render several groups: their sets, their advice and trees, then each one's details."""
    title = f"Fruit set of {trial.name}"
    summaries = {group.name: summary for group, summary in trial.forecasts.items()}
    caption = "Squares: each group's set, with its 90% confidence interval. Circles: its trees."
    details = [
        collapsed(
            f"Details of {name}",
            element("p", _format_subtitle(summary), "quiet"),
            _list_section("Warnings", [warning.text for warning in summary.warnings]),
            _list_section("Counts", summary.basis_lines),
            _list_section("Assumptions", summary.assumption_lines),
            _list_section("What was read", summary.reading_lines),
            _cluster_section(summary.clusters),
        )
        for name, summary in summaries.items()
    ]
    first = next(iter(summaries.values()))
    parts = [
        element("h1", title),
        figure(plot_sets(trial), caption),
        table(trial.headings, map(trial.format_row, trial.groups), trial.alignment),
        element("p", " ".join(trial.caption), "quiet"),
        _list_section("Advice", trial.list_reasons(with_options=False)),
        _list_section("What the advice rests on", _list_inputs(summaries)),
        _list_section("Warnings", trial.list_warnings()),
        _list_section("Assumptions", trial.list_assumptions()),
        _list_section("Method", ["Each group is forecast as a block of its own.", *first.method]),
        _curve_section(summaries),
        _tree_section(summaries),
        *details,
    ]
    return render_page(title, parts, first.simulated)


def _curve_section(summaries: Mapping[str, ForecastSummary]) -> Html:
    return section("Growth curves", figure(plot_growth_curves(summaries), CURVES_CAPTION))


def _tree_section(summaries: Mapping[str, ForecastSummary]) -> Html:
    """Return the table of trees, under each summary's title, or empty HTML if none is known."""
    trees = [tree for summary in summaries.values() for tree in summary.trees]
    has_replicates = any(tree.replicate for tree in trees)
    head = ["Tree", *["Replicate"] * has_replicates, "Clusters", "Fruitlets", "Set", "Fruit/tree"]
    rows = []
    for title, summary in summaries.items():
        if title:
            rows.append([title])
        for tree in summary.trees:
            fruit = format_optional(tree.crop.fruit if tree.crop else None, ".0f")
            figures = str(tree.clusters), str(tree.counts.initial), format_percent(tree.set_pct)
            rows.append([tree.label, *[tree.replicate] * has_replicates, *figures, fruit])
    return section("Trees", table(head, rows, ">>>>".rjust(len(head), "<"))) if trees else Html("")


def _format_inputs(summary: ForecastSummary) -> str:
    """State the grower's own figures, in which a typo would change the advice."""
    plan = summary.plan
    crop = "Bloom count: not given."  # Without a plan, it is unknown whether there is a target.
    if plan is not None:
        target = f"{plan.target_fruit:.0f} fruit/tree" if plan.target_fruit else "not given"
        crop = f"Bloom count: {plan.bloom_clusters:.0f} clusters/tree. Target: {target}."
    sprays = [
        " ".join(filter(None, (format_day(spray.sprayed_on), spray.product, spray.rate)))
        for spray in summary.sprays
    ]
    no_spray = "none" if summary.are_sprays_known else "not given"
    return f"{crop} Sprays: {', '.join(sprays) or no_spray}."


def _list_inputs(summaries: Mapping[str, ForecastSummary]) -> list[str]:
    """State each group's inputs, or only one line if they are all alike."""
    inputs = {name: _format_inputs(summary) for name, summary in summaries.items()}
    distinct = set(inputs.values())
    return list(distinct) if len(distinct) == 1 else [f"{k}. {text}" for k, text in inputs.items()]


def _name_instruments(summary: ForecastSummary) -> str:
    """Name every instrument that gave a size, as in "camera and calipers"."""
    sightings = (seen for row in summary.fruitlets for _, seen in row.fruitlet.seen_on)
    used = {seen.source or summary.measured_by for seen in sightings if seen.diameter_mm}
    return " and ".join(source for source in SizeSource if source in used) or summary.measured_by


def _format_subtitle(summary: ForecastSummary) -> str:
    """Describe the forecast's dates, measuring method, sample size and last spray."""
    end = _format_visit(summary.prediction.end)
    text = (
        f"Growth from {_format_visit(summary.prediction.start)} to {end}"
        f" ({summary.days:g} days), measured by {_name_instruments(summary)}."
        f" Baseline visit on {_format_visit(summary.baseline)}:"
        f" {format_count(len(summary.baseline.clusters), 'cluster')},"
        f" {format_count(summary.counts.initial, 'fruitlet')}."
    )
    spray = summary.last_spray
    since = summary.days_since_spray
    if spray is None or since is None:
        return text
    what = f"spray of {spray.product}" if spray.product else "spray"
    return f"{text} The last {what} was {format_count(since, 'day')} before {end}."


def _list_section(heading: str, items: Sequence[str]) -> Html:
    return section(heading, bullet_list(items)) if items else Html("")


def _trend_section(summary: ForecastSummary) -> Html:
    """Return the section that plots the forecast by visit, or a note if there is only one."""
    if not summary.has_trend:
        text = "There is only one forecast so far. Another visit will show whether it holds."
        return section("Trend", element("p", text))
    caption = "The forecast by visit, with its 90% confidence interval for the whole block."
    return section("Trend", figure(plot_trend(summary), caption))


def _rate_section(summary: ForecastSummary) -> Html:
    if summary.rates is None:
        return Html("")
    caption = (
        "Fruitlets growing faster than the cutoff will set. Not shown:"
        f" {summary.counts.fallen} dropped and {summary.counts.not_seen} without a growth rate."
    )
    return section("Growth rates", figure(plot_rate_histogram(summary.rates), caption))


def _match_section(matches: Sequence[UncertainMatch]) -> Html:
    """Return the section that lists possibly mismatched fruitlets, or empty HTML if none.

    The entries are brief enough to fit in columns.
    """
    items = [
        f"tag {match.tag_id}, {match.fruitlet}: {match.certainty:.0%} sure" for match in matches
    ]
    if not items:
        return Html("")
    about = (
        "These fruitlets may be mismatched between visits. They are listed by tag and number,"
        " with the least certain first."
    )
    return section("Uncertain matches", element("p", about, "quiet"), bullet_list(items, "columns"))


def _cluster_section(clusters: Sequence[ClusterSummary]) -> Html:
    clusters = sorted(clusters, key=lambda cluster: cluster.strip is None)
    rows = [_cluster_row(cluster) for cluster in clusters]
    head = ["Cluster", "Fruitlets", "Set", "Drop", "Unsized"]
    more = "Only the first clusters are printed. View this page on a screen to see them all."
    rest = element("p", more, "paper") if len(rows) > REPORTED_STRIPS else ""
    listed = element("div", table(head, rows, "<<>>>"), "first-on-paper")
    has_some_photos = bool(clusters) and clusters[0].strip and not clusters[-1].strip
    about = element("p", SOME_PHOTOS, "quiet") if has_some_photos else ""
    return section("Clusters", about, rest, listed)


def _cluster_row(cluster: ClusterSummary) -> list[str]:
    name = [f"tag {cluster.number}"]
    if cluster.tree is not None:
        name.append(f"tree {cluster.tree}")
    counts = cluster.counts.persist, cluster.counts.abscise, cluster.counts.not_seen
    fruitlets = Html("").join([_strip(cluster), _lines(cluster.fruitlet_lines)])
    return [_lines(name), element("div", fruitlets, "fruitlets"), *map(str, counts)]


def _strip(cluster: ClusterSummary) -> str:
    if cluster.strip is None:
        return ""
    return inline_image(cluster.strip, f"The cluster at tag {cluster.tag_id}")


def _lines(lines: Iterable[str]) -> Html:
    return element("span", Html("").join(element("span", line) for line in lines), "lines")


def _format_visit(visit: BlockVisit) -> str:
    ends = dict.fromkeys((visit.days[0], visit.days[-1]))
    return " to ".join(f"{day.day} {day:%B %Y}" for day in ends)
