"""Doubts whether a tag still hangs at its cluster, and whether a cluster was measured at all."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import median

from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.visits import BlockVisit, visits_of
from fieldcam.growth.warnings.doubts import Doubt
from fieldcam.growth.warnings.warning import Warning
from fieldcam.values import Presence, SizeSource
from fieldcam.words import number_of

MAX_SHRUNK_MM = 1.0
"""A larger shrinkage of a cluster's median fruitlet exceeds any measurement error."""
MIN_FRUITLETS = 2
"""The minimum number of fruitlets for a conclusion about a whole cluster."""
STRANGE_SHARE = 0.25
"""If two visits share at most this fraction of a cluster's fruitlets, the matches may be chance."""
NAMED = 5
Hanging = Mapping[BlockVisit, frozenset[str]]
"""The names of a cluster's fruitlets that were seen, by visit."""


def tag_warnings(found: Forecast) -> Iterator[Warning]:
    """Warn about tags that may have moved, and clusters that may not have been measured.

    A moved tag shows different fruitlets. Blank table cells can mean either fallen or not measured.
    """
    odd = [tag for tag, each in found.by_tag.items() if _are_others(each)]
    if odd:
        yield Warning(
            "mixed_up_clusters",
            f"Fruitlets in {number_of(len(odd), 'cluster')} shrank by more than any"
            f" measurement error. Was a tag moved or swapped? See tag {named(odd)}.",
        )
    emptied = _emptied(found)
    if emptied:
        by_hand = found.block.source is SizeSource.CALIPERS
        asked = "Were they measured" if by_hand else "Was the right cluster photographed"
        yield Warning(
            "emptied_clusters",
            f"All fruitlets in {number_of(len(emptied), 'cluster')} count as dropped since"
            f" {found.start}. {asked} on {found.end}? See tag {named(emptied)}.",
        )
    if strange := _strange_pictures(found):
        yield Warning(
            "other_clusters",
            "Almost no fruitlets match the cluster's other visits. Were photos of another"
            f" cluster stored under tag {named(strange)}?",
        )
    ended = sorted({*emptied, *(found.start.clusters - found.end.clusters)})
    begun = sorted(found.end.clusters - found.start.clusters)
    if ended and begun:
        yield Warning(
            "tags_changed",
            f"Tag {named(begun)} was first measured on {found.end}, when tag {named(ended)}"
            " had no fruitlets left. If a cluster was retagged, its fruit is wrongly"
            " counted as dropped or not seen.",
        )


def named(things: Sequence[object]) -> str:
    """List the first few items, followed by the number of remaining ones."""
    more = len(things) - NAMED
    return ", ".join(map(str, things[:NAMED])) + (f" and {more} more" if more > 0 else "")


def _strange_pictures(found: Forecast) -> list[str]:
    """Find visits that may show a neighboring cluster. This cannot happen with calipers."""
    if found.block.source is not SizeSource.CAMERA:
        return []
    return [
        f"{tag} on {visit}"
        for tag, hanging in _hanging(found).items()
        for visit in _strange_visits(hanging)
    ]


def _hanging(found: Forecast) -> Mapping[int, Hanging]:
    """Return the fruitlets present by tag and visit, up to the end of the interval."""
    clusters: dict[int, dict[BlockVisit, frozenset[str]]] = {}
    visits = [visit for visit in visits_of(found.block) if visit.first <= found.end.first]
    for each in found.block.fruitlets:
        of_tag = clusters.setdefault(each.tag_id, {})
        for visit in visits:
            seen = visit.sighting(each)
            if seen is not None and seen[1].presence in (Presence.SIZED, Presence.SEEN):
                of_tag[visit] = of_tag.get(visit, frozenset()) | {each.fruitlet}
    return clusters


def _strange_visits(hanging: Hanging) -> list[BlockVisit]:
    """Return the visits that match almost no other visit. If none match, omit the first."""
    several = {visit: names for visit, names in hanging.items() if len(names) >= MIN_FRUITLETS}
    strange = [
        visit
        for visit, names in several.items()
        if all(_are_strangers(names, several[other]) for other in several if other != visit)
    ]
    return (
        sorted(strange, key=lambda visit: visit.first)[1:]
        if len(strange) == len(several)
        else strange
    )


def _are_strangers(some: frozenset[str], others: frozenset[str]) -> bool:
    return len(some & others) <= STRANGE_SHARE * min(len(some), len(others))


def _are_others(fruitlets: Sequence[FruitletForecast]) -> bool:
    grown_mm = [each.growth.grown_mm for each in fruitlets if each.growth is not None]
    shrunk = sum(Doubt.SHRUNK in each.doubts for each in fruitlets)
    half = max(MIN_FRUITLETS, len(grown_mm) / 2)
    return shrunk >= half or bool(grown_mm and median(grown_mm) < -MAX_SHRUNK_MM)


def _emptied(found: Forecast) -> list[int]:
    """Return the clusters that had several fruitlets at the start and have lost them all."""
    return [
        tag
        for tag, fruitlets in found.by_tag.items()
        if len(hung := [each for each in fruitlets if _hung(each, found)]) >= MIN_FRUITLETS
        and all(each.state is FruitletState.FALLEN for each in hung)
    ]


def _hung(each: FruitletForecast, found: Forecast) -> bool:
    sighting = found.start.sighting(each.fruitlet)
    return sighting is not None and sighting[1].diameter_mm is not None
