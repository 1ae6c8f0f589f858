"""Warnings about the reliability of a tagged block's forecast."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from statistics import median

from fieldcam._util.text import format_count
from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.rates import (
    MAX_MM_PER_DAY,
    MIN_MATCH_CONFIDENCE,
    PLAUSIBLE_MM_PER_DAY,
    REFERENCE_COUNT,
    GrowthFlag,
)
from fieldcam.growth.recommendation import MAX_NOT_SEEN, MIN_START_MM, SPRAY_ACTS_AFTER_DAYS
from fieldcam.growth.typos import SizeKey, Typo
from fieldcam.growth.visits import (
    MIN_DAYS,
    BlockVisit,
    describe_unanalyzed,
    describe_undecided,
    group_visits,
)
from fieldcam.growth.warnings import ForecastWarning, find_last_spray, warn_implausible_dates
from fieldcam.types import (
    BlankMeaning,
    BlockRecord,
    FruitletRecord,
    Presence,
    SizeSource,
    SprayRecord,
)

MAX_SHRUNK_MM = 1.0
"""A larger shrinkage of a cluster's median fruitlet exceeds any measurement error."""
MIN_FRUITLETS = 2
"""The minimum number of fruitlets for a conclusion about a whole cluster."""
CHANCE_MATCH_FRACTION = 0.25
"""If two visits share at most this fraction of a cluster's fruitlets, the matches may be chance."""
MAX_LISTED = 5
PresentByVisit = Mapping[BlockVisit, frozenset[str]]
"""The names of a cluster's fruitlets that were seen, by visit."""
RECOMMENDED_CLUSTERS = 50
MAX_APART_POINTS = 3.0


def tag_warnings(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about tags that may have moved, and clusters that may not have been measured.

    A moved tag shows different fruitlets. Blank table cells can mean either fallen or not measured.
    """
    odd = [tag for tag, each in forecast.by_tag.items() if _has_shrunk(each)]
    if odd:
        yield ForecastWarning(
            "mixed_up_clusters",
            f"Fruitlets in {format_count(len(odd), 'cluster')} shrank by more than any"
            f" measurement error. Was a tag moved or swapped? See tag {format_list(odd)}.",
        )
    emptied = _find_emptied_clusters(forecast)
    if emptied:
        by_hand = forecast.block.source is SizeSource.CALIPERS
        question = "Were they measured" if by_hand else "Was the right cluster photographed"
        yield ForecastWarning(
            "emptied_clusters",
            f"All fruitlets in {format_count(len(emptied), 'cluster')} count as dropped since"
            f" {forecast.start}. {question} on {forecast.end}? See tag {format_list(emptied)}.",
        )
    if unmatched := _find_wrong_cluster_visits(forecast):
        yield ForecastWarning(
            "other_clusters",
            "Almost no fruitlets match the cluster's other visits. Were photos of another"
            f" cluster stored under tag {format_list(unmatched)}?",
        )
    ended = sorted({*emptied, *(forecast.start.clusters - forecast.end.clusters)})
    begun = sorted(forecast.end.clusters - forecast.start.clusters)
    if ended and begun:
        yield ForecastWarning(
            "tags_changed",
            f"Tag {format_list(begun)} was first measured on {forecast.end}, when tag"
            f" {format_list(ended)} had no fruitlets left. If a cluster was retagged, its fruit is"
            " wrongly counted as dropped or not seen.",
        )


def format_list(items: Sequence[object]) -> str:
    """List the first few items, followed by the number of remaining ones."""
    more = len(items) - MAX_LISTED
    return ", ".join(map(str, items[:MAX_LISTED])) + (f" and {more} more" if more > 0 else "")


def _find_wrong_cluster_visits(forecast: Forecast) -> list[str]:
    """Find visits that may show a neighboring cluster. This cannot happen with calipers."""
    if forecast.block.source is not SizeSource.CAMERA:
        return []
    return [
        f"{tag} on {visit}"
        for tag, present in _collect_present(forecast).items()
        for visit in _find_unmatched_visits(present)
    ]


def _collect_present(forecast: Forecast) -> Mapping[int, PresentByVisit]:
    """Return the fruitlets present by tag and visit, up to the end of the interval."""
    clusters: dict[int, dict[BlockVisit, frozenset[str]]] = {}
    visits = [visit for visit in group_visits(forecast.block) if visit.first <= forecast.end.first]
    for each in forecast.block.fruitlets:
        of_tag = clusters.setdefault(each.tag_id, {})
        for visit in visits:
            seen = visit.sighting(each)
            if seen is not None and seen[1].presence in (Presence.SIZED, Presence.SEEN):
                of_tag[visit] = of_tag.get(visit, frozenset()) | {each.fruitlet}
    return clusters


def _find_unmatched_visits(present: PresentByVisit) -> list[BlockVisit]:
    """Return the visits to a cluster that share almost no fruitlets with any other visit.

    Visits with too few fruitlets are ignored. If all visits are unmatched, the first is assumed to
    be right and omitted.
    """
    several = {visit: names for visit, names in present.items() if len(names) >= MIN_FRUITLETS}
    unmatched = [
        visit
        for visit, names in several.items()
        if all(_has_little_overlap(names, several[other]) for other in several if other != visit)
    ]
    return (
        sorted(unmatched, key=lambda visit: visit.first)[1:]
        if len(unmatched) == len(several)
        else unmatched
    )


def _has_little_overlap(some: frozenset[str], others: frozenset[str]) -> bool:
    """Return whether two sets of fruitlets share no more than chance matches would."""
    return len(some & others) <= CHANCE_MATCH_FRACTION * min(len(some), len(others))


def _has_shrunk(fruitlets: Sequence[FruitletForecast]) -> bool:
    """Return whether a cluster's fruitlets shrank too much to be the same fruitlets."""
    grown_mm = [each.growth.grown_mm for each in fruitlets if each.growth is not None]
    shrunk = sum(GrowthFlag.SHRUNK in each.flags for each in fruitlets)
    half = max(MIN_FRUITLETS, len(grown_mm) / 2)
    return shrunk >= half or bool(grown_mm and median(grown_mm) < -MAX_SHRUNK_MM)


def _find_emptied_clusters(forecast: Forecast) -> list[int]:
    """Return the clusters that had several fruitlets at the start and have lost them all."""
    return [
        tag
        for tag, fruitlets in forecast.by_tag.items()
        if len(hung := [each for each in fruitlets if _was_sized_at_start(each, forecast)])
        >= MIN_FRUITLETS
        and all(each.state is FruitletState.FALLEN for each in hung)
    ]


def _was_sized_at_start(each: FruitletForecast, forecast: Forecast) -> bool:
    sighting = forecast.start.sighting(each.fruitlet)
    return sighting is not None and sighting[1].diameter_mm is not None


def find_warnings(
    forecast: Forecast,
    sprays: Sequence[SprayRecord] = (),
    by_size_order: Forecast | None = None,
    today: date | None = None,
) -> tuple[ForecastWarning, ...]:
    """Return all warnings about a forecast.

    `by_size_order` is the same forecast with fruitlets matched by size rank. `today` is the current
    date, or None for a simulated season.
    """
    return (
        *warn_implausible_dates(forecast.block.visits, today),
        *_warn_too_early(forecast),
        *_warn_small_sample(forecast),
        *_warn_missing_data(forecast),
        *_warn_late_additions(forecast),
        *_warn_implausible_reference(forecast),
        *_warn_flagged_fruitlets(forecast),
        *tag_warnings(forecast),
        *spray_warnings(forecast.end, sprays),
        *(() if by_size_order is None else _warn_size_order_mismatch(forecast, by_size_order)),
    )


def _warn_too_early(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn if the visits are too close together or the fruitlets were too small."""
    if forecast.days < MIN_DAYS:
        yield ForecastWarning(
            "short_interval",
            f"The two visits are {format_count(round(forecast.days), 'day')} apart. Growth over"
            f" less than {MIN_DAYS} days is within measurement error.",
        )
    start_mm = forecast.mean_start_mm
    if start_mm < MIN_START_MM:
        yield ForecastWarning(
            "small_fruitlets",
            f"The fruitlets averaged {start_mm:.1f} mm on the earlier visit. The model"
            f" needs at least {MIN_START_MM:.0f} mm.",
        )
    if forecast.start.first == group_visits(forecast.block)[0].first:
        yield ForecastWarning(
            "first_interval",
            "This is the block's first interval, and early growth can be misleading."
            " Measure once more before deciding.",
        )


def _warn_small_sample(forecast: Forecast) -> Iterator[ForecastWarning]:
    clusters, counts = len(group_visits(forecast.block)[0].clusters), forecast.counts
    if clusters < RECOMMENDED_CLUSTERS:
        yield ForecastWarning(
            "few_clusters",
            f"The first visit has only {format_count(clusters, 'cluster')}. Tag at least"
            f" {RECOMMENDED_CLUSTERS} to get a narrower confidence interval.",
        )
    if forecast.reference.n < REFERENCE_COUNT:
        yield ForecastWarning(
            "few_fruitlets",
            "A growth rate is known for only"
            f" {format_count(forecast.reference.n, 'fruitlet')}. The reference is the mean"
            f" of all rates instead of the {REFERENCE_COUNT} fastest, so the cutoff is too"
            " low.",
        )
    if counts.not_seen > MAX_NOT_SEEN * counts.initial:
        yield ForecastWarning(
            "many_not_seen",
            f"Excluded for lack of a size on one of the two visits: {counts.not_seen} of"
            f" {format_count(counts.initial, 'fruitlet')}. Excluding more than"
            f" {MAX_NOT_SEEN:.0%} makes the forecast unreliable.",
        )


def _warn_missing_data(forecast: Forecast) -> Iterator[ForecastWarning]:
    initial_clusters = group_visits(forecast.block)[0].clusters
    missed = [
        f"{len(initial_clusters - visit.clusters)} on {visit}"
        for visit in (forecast.start, forecast.end)
        if initial_clusters - visit.clusters
    ]
    if missed:
        yield ForecastWarning(
            "clusters_missed",
            f"Of the {format_count(len(initial_clusters), 'cluster')} from the first visit, some"
            f" were not measured ({', '.join(missed)}). Their fruitlets count as not seen.",
        )
    yield from capture_warnings(forecast.block)
    if forecast.block.analyzed_differently:
        yield ForecastWarning(
            "read_otherwise",
            "A different network or method was used for"
            f" {format_count(forecast.block.analyzed_differently, 'photo')}, so sizes may differ by"
            " more than the fruitlets grew. Run `fieldcam reprocess --use` to analyze all"
            " photos the same way.",
        )


def capture_warnings(block: BlockRecord) -> Iterator[ForecastWarning]:
    """Yield warnings about captures that are excluded from the forecast."""
    if text := describe_unanalyzed(block):
        yield ForecastWarning("unanalyzed_captures", text)
    if text := describe_undecided(block):
        yield ForecastWarning("undecided_captures", text)


def _warn_late_additions(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about clusters or fruitlets that first appear after the first visit.

    Late fruitlets are normal for a camera, so they are only reported for a caliper table.
    """
    first = group_visits(forecast.block)[0]
    added = (forecast.start.clusters | forecast.end.clusters) - first.clusters
    if added:
        yield ForecastWarning(
            "clusters_added",
            f"Added after the first visit: {format_count(len(added), 'cluster')}, whose"
            " fruitlets count as new and are excluded.",
        )
    late = [
        _format_fruitlet(each.fruitlet)
        for each in forecast.fruitlets
        if each.state is FruitletState.NEW and each.fruitlet.tag_id in first.clusters
    ]
    if late and forecast.block.source is SizeSource.CALIPERS:
        yield ForecastWarning(
            "no_first_size",
            f"Excluded for lack of a size on the first visit ({first}):"
            f" {format_count(len(late), 'fruitlet')} ({format_list(late)}).",
        )


def _warn_implausible_reference(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn if the growth rate of the fastest fruitlets is outside the plausible range."""
    low, high = PLAUSIBLE_MM_PER_DAY
    rate = forecast.reference.rate_mm_per_day
    if not low <= rate <= high:
        yield ForecastWarning(
            "odd_reference",
            f"The fastest fruitlets grew {rate:.2f} mm/day, but {low}–{high} is typical."
            " Check that the sizes are in mm and the dates are right.",
        )


def _warn_flagged_fruitlets(forecast: Forecast) -> Iterator[ForecastWarning]:
    messages = [
        f"{format_count(len(odd), 'fruitlet')} {problem}, which is implausible ({treatment}):"
        f" {format_list(list(map(_format_fruitlet, odd)))}."
        for odd, problem, treatment in (
            (
                _find_flagged(forecast, GrowthFlag.GROWTH, FruitletState.IGNORED),
                f"grew more than {MAX_MM_PER_DAY} mm/day",
                "excluded because a size must be wrong",
            ),
            (
                _find_flagged(forecast, GrowthFlag.SHRUNK, FruitletState.ABSCISE),
                "shrank by more than the measurement error",
                "counted as dropping, but a size or the match may be wrong",
            ),
        )
        if odd
    ]
    if messages:
        yield ForecastWarning("odd_growth", " ".join(messages))
    if uncertain := _find_flagged(forecast, GrowthFlag.MATCH):
        yield ForecastWarning(
            "uncertain_matches",
            f"The match confidence is below {MIN_MATCH_CONFIDENCE * 100:.0f}% for"
            f" {format_count(len(uncertain), 'fruitlet')}:"
            f" {format_list(list(map(_format_fruitlet, uncertain)))}. Uncertain matches are"
            " excluded from the reference. If they affect the recommendation, review them on the"
            " Two days screen.",
        )


def _find_flagged(
    forecast: Forecast, flag: GrowthFlag, state: FruitletState | None = None
) -> list[FruitletRecord]:
    """Return the fruitlets with a flag, optionally only those in one state."""
    return [
        each.fruitlet
        for each in forecast.fruitlets
        if flag in each.flags and state in (None, each.state)
    ]


def _format_fruitlet(fruitlet: FruitletRecord) -> str:
    return f"fruitlet {fruitlet.fruitlet} of cluster {fruitlet.tag_id}"


def spray_warnings(end: BlockVisit, sprays: Sequence[SprayRecord]) -> Iterator[ForecastWarning]:
    """Warn about sprays whose effect was not yet visible on `end`, the later of two visits."""
    spray = find_last_spray(sprays, end.first)
    days = None if spray is None else (end.first - spray.sprayed_on).days
    if days is not None and days < SPRAY_ACTS_AFTER_DAYS:
        yield ForecastWarning(
            "soon_after_spray",
            f"The last spray was {format_count(days, 'day')} before the visit on {end}. Its"
            f" effect takes about {SPRAY_ACTS_AFTER_DAYS} days to show.",
        )
    since = sorted({each.sprayed_on for each in sprays if each.sprayed_on > end.days[-1]})
    if since:
        yield ForecastWarning(
            "sprayed_since",
            f"The block was sprayed on {', '.join(map(str, since))}, after the visit on"
            f" {end}, so the forecast does not include that spray. Is the date right?",
        )


def _warn_size_order_mismatch(forecast: Forecast, other: Forecast) -> Iterator[ForecastWarning]:
    """Warn if `other`, the forecast with fruitlets matched by size rank, differs widely."""
    if forecast.set_pct is None or other.set_pct is None:
        return
    apart = abs(forecast.set_pct - other.set_pct)
    if apart > MAX_APART_POINTS:
        yield ForecastWarning(
            "size_order_differs",
            f"Matching by size order predicts {other.set_pct:.0f}% fruit set, a difference"
            f" of {apart:.0f} points. Size order is wrong where fruitlets dropped or were"
            " hidden, and the forecast is wrong where they were mismatched.",
        )


def blank_warnings(
    forecast: Forecast, others: Mapping[BlankMeaning, Forecast]
) -> Iterator[ForecastWarning]:
    """Warn if another interpretation of a table's blank cells changes the fruit set."""
    for meaning, other in others.items():
        if other.set_pct is None or forecast.set_pct is None:
            continue
        if round(other.set_pct) != round(forecast.set_pct):
            yield ForecastWarning(
                "ambiguous_blanks",
                "Blank cells in this table could mean fallen or not measured. With --blank"
                f" {meaning} the predicted fruit set is {other.set_pct:.0f}% instead of"
                f" {forecast.set_pct:.0f}%.",
            )


def typo_warnings(typos: Sequence[Typo], cells: Mapping[SizeKey, str]) -> Iterator[ForecastWarning]:
    """Yield a warning that names the cell of each size that was excluded as mistyped."""
    for typo in typos:
        yield ForecastWarning("suspected_typo", f"{describe_typo(typo, cells)} It was excluded.")


def suspect_tree_warning(tree: str) -> ForecastWarning:
    """Return the warning for a tree that `find_suspect_trees` found."""
    return ForecastWarning(
        "suspect_tree",
        f"The fruitlets of tree {tree} grew much faster than all the others, or not at all."
        " Was the caliper zeroed, or were sizes copied from another visit?",
    )


def describe_typo(typo: Typo, cells: Mapping[SizeKey, str]) -> str:
    """Return a sentence that names a suspect size, its cell, and the size it disagrees with."""
    size, other = typo.size, typo.neighbor
    return (
        f"{cells[size.key]}: {size.diameter_mm:g} mm looks like a typo; fruitlet {size.fruitlet} of"
        f" cluster {size.tag_id} measured {other.diameter_mm:g} mm on {other.day}."
    )
