"""The clusters whose two visits may not be comparable. The advice must hold without them."""

from collections.abc import Iterator, Sequence
from statistics import median

from fieldcam.growth.fates import FruitletForecast, FruitletState
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.intervals import visits_between
from fieldcam.growth.rates import GrowthFlag, find_endpoints, is_present
from fieldcam.growth.visits import group_visits
from fieldcam.growth.warnings import MAX_SHRUNK_MM, ForecastWarning, WarningCode, warn_of

MIN_FRUITLETS = 2
"""The minimum number of fruitlets for a conclusion about a whole cluster."""
CHANCE_MATCH_FRACTION = 0.25
"""If two visits share at most this fraction of a cluster's fruitlets, the matches may be chance."""
CAUSES = (
    WarningCode.CONFLICTS,
    WarningCode.ANALYZED_DIFFERENTLY,
    WarningCode.MIXED_CALIBRATIONS,
    WarningCode.MIXED_UP_CLUSTERS,
    WarningCode.TAGS_CHANGED,
    WarningCode.MIXED_INSTRUMENTS,
)
"""The warnings that say why clusters are odd."""


def find_odd_clusters(forecast: Forecast) -> set[int]:
    """Return the tags of the clusters that a warning among `CAUSES` is about."""
    first, last = forecast.start.first, forecast.end.days[-1]
    disputed = {tag for tag, day in forecast.block.disputed if first <= day <= last}
    # A retagged cluster seems to have lost all its fruit. The fullest ones would matter most.
    retagged = _list_emptied(forecast)[: len(_find_new_tags(forecast))]
    return disputed.union(
        retagged,
        _find_analyzed_differently(forecast),
        _find_mixed_up(forecast),
        _find_mixed_instruments(forecast),
    )


def check_clusters(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about the clusters that the measurements themselves show to be odd."""
    block = forecast.block
    for code, tags in (
        (WarningCode.ANALYZED_DIFFERENTLY, _find_analyzed_differently(forecast)),
        (WarningCode.MIXED_UP_CLUSTERS, _find_mixed_up(forecast)),
        (WarningCode.TAGS_CHANGED, _find_new_tags(forecast)),
        (WarningCode.MIXED_INSTRUMENTS, _find_mixed_instruments(forecast)),
    ):
        yield from warn_of(
            code, [block.name_cluster(k) if k in block.cluster_of else k for k in tags]
        )


def _find_analyzed_differently(forecast: Forecast) -> list[int]:
    block = forecast.block
    visits = visits_between(block, forecast.start, forecast.end)
    tags = []
    for tag in forecast.by_tag:
        scans = [(tag, day) for visit in visits for day in visit.days_of.get(tag, ())]
        if len({method for scan in scans for method in block.methods.get(scan, ())}) > 1:
            tags.append(tag)
    return tags


def _find_mixed_up(forecast: Forecast) -> list[int]:
    block = forecast.block
    return [
        tag
        for tag, fruitlets in forecast.by_tag.items()
        if (block.is_numbered and _has_shrunk(fruitlets))
        or (block.source.is_camera and _shows_other_fruit(fruitlets, forecast))
    ]


def _find_new_tags(forecast: Forecast) -> list[int]:
    """Return the tags that the later visit added, if they may have taken the place of others."""
    end = forecast.end
    visits = group_visits(forecast.block)
    earlier = {tag for visit in visits if visit.first < end.first for tag in visit.clusters}
    new = sorted(end.clusters - earlier)
    is_replaced = 2 * len(new) >= len(earlier)
    is_missing = forecast.start.clusters - end.clusters or _list_emptied(forecast)
    return new if is_replaced or is_missing else []


def _find_mixed_instruments(forecast: Forecast) -> list[int]:
    block = forecast.block
    visits = visits_between(block, forecast.start, forecast.end)
    mixed = set()
    for fruitlet in forecast.fruitlets:
        if fruitlet.growth and any(seen.source for seen in fruitlet.fruitlet.sightings.values()):
            ends = filter(None, find_endpoints(fruitlet.fruitlet, visits))
            if len({seen.source or block.source for _, seen in ends}) > 1:
                mixed.add(fruitlet.fruitlet.tag_id)
    return sorted(mixed)


def _list_emptied(forecast: Forecast) -> list[int]:
    """Return the clusters that lost several fruitlets and kept none, the fullest first."""
    losses = {}
    for tag, fruitlets in forecast.by_tag.items():
        before = [
            fruit for fruit in fruitlets if is_present(forecast.start.sighting(fruit.fruitlet))
        ]
        if len(before) >= MIN_FRUITLETS and all(f.state is FruitletState.FALLEN for f in before):
            losses[tag] = len(before)
    return sorted(losses, key=losses.__getitem__, reverse=True)


def _has_shrunk(fruitlets: Sequence[FruitletForecast]) -> bool:
    """Return whether a cluster's fruitlets shrank too much to be the same fruitlets."""
    grown_mm = [fruitlet.growth.grown_mm for fruitlet in fruitlets if fruitlet.growth is not None]
    shrunk = sum(GrowthFlag.SHRUNK in fruitlet.flags for fruitlet in fruitlets)
    if len(grown_mm) < MIN_FRUITLETS:
        return False
    return shrunk >= max(MIN_FRUITLETS, len(grown_mm) / 2) or median(grown_mm) < -MAX_SHRUNK_MM


def _shows_other_fruit(fruitlets: Sequence[FruitletForecast], forecast: Forecast) -> bool:
    """Return whether a cluster's two visits share no more fruitlets than chance matches would."""
    before, after = (
        {
            fruitlet.fruitlet.fruitlet
            for fruitlet in fruitlets
            if is_present(visit.sighting(fruitlet.fruitlet))
        }
        for visit in (forecast.start, forecast.end)
    )
    fewer = min(len(before), len(after))
    return fewer >= MIN_FRUITLETS and len(before & after) <= CHANCE_MATCH_FRACTION * fewer
