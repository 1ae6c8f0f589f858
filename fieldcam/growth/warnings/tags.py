"""Doubts whether a tag still hangs at its cluster, and whether a cluster was measured at all."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import median

from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.growth.warnings.doubts import GrowthFlag
from fieldcam.growth.warnings.warning import ForecastWarning
from fieldcam.values import Presence, SizeSource
from fieldcam.words import format_count

MAX_SHRUNK_MM = 1.0
"""A larger shrinkage of a cluster's median fruitlet exceeds any measurement error."""
MIN_FRUITLETS = 2
"""The minimum number of fruitlets for a conclusion about a whole cluster."""
CHANCE_MATCH_FRACTION = 0.25
"""If two visits share at most this fraction of a cluster's fruitlets, the matches may be chance."""
MAX_LISTED = 5
PresentByVisit = Mapping[BlockVisit, frozenset[str]]
"""The names of a cluster's fruitlets that were seen, by visit."""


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
    """Return the visits that match almost no other visit. If none match, omit the first."""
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
    return len(some & others) <= CHANCE_MATCH_FRACTION * min(len(some), len(others))


def _has_shrunk(fruitlets: Sequence[FruitletForecast]) -> bool:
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
