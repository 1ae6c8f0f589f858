"""Whether the right cluster was measured, and the networks understood what hangs there.

A fruitlet that the segmentation misses leaves traces: a place that looks a little like
one, a detection that is too unsure to be sized, fruit that no cluster claims. Few of
them are usual. Many beside few fruitlets mean a look that the network does not know,
and a number that looks right.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

import numpy as np

from fieldcam.values import Flag, Fruitlet, ReasonCode, Region, TagPose
from fieldcam.vision.clustering import tag_distance_mm
from fieldcam.vision.judging.evidence import Evidence
from fieldcam.vision.judging.findings import Finding, confirm
from fieldcam.words import format_count

PointPx = tuple[float, float]
"""An x, y position in image pixels."""

REACH_MM = 45.0
"""The maximum distance of a missed fruitlet from the center of the target's fruitlets."""
DEPTH_REACH_MM = 35.0
MAX_UNCERTAIN_RATIO = 0.5
"""The number of uncertain spots per target fruitlet above which the operator is asked."""
AROUND_PX = 4
MIN_DISTANCE_RATIO = 1.25
"""In 48 rendered tuning pairs, the next cluster was at least 1.29 times as far from the tag."""


def judge_missed_fruit(evidence: Evidence, unsure_px: Sequence[PointPx]) -> Iterator[Finding]:
    """Ask the operator to count if too much of the target cluster may be unmeasured."""
    if len(unsure_px) > MAX_UNCERTAIN_RATIO * len(evidence.target):
        places = format_count(len(unsure_px), "place")
        where = "in the cluster" if evidence.tag is None else "near the tag"
        text = f"{places} {where} may be unmeasured fruit: check the count."
        yield confirm(ReasonCode.UNCERTAIN_FRUIT, text)


def judge_cluster(evidence: Evidence) -> Iterator[Finding]:
    """Ask the operator if another cluster is about as close to the tag as the target."""
    distances_mm = _cluster_distances_mm(evidence)
    measured = {f.cluster for f in evidence.target}
    own = min((d for k, d in distances_mm.items() if k in measured), default=np.inf)
    other = min((d for k, d in distances_mm.items() if k not in measured), default=np.inf)
    if other < MIN_DISTANCE_RATIO * own < np.inf:
        text = "Another cluster is about as close to the tag. Was the right one measured?"
        yield confirm(ReasonCode.OTHER_CLUSTER, text)


def _cluster_distances_mm(evidence: Evidence) -> dict[int, float]:
    """Return each cluster's distance from the tag, by cluster index."""
    if evidence.tag is None or evidence.tag.translation_mm is None:
        return {}
    members: defaultdict[int, list[tuple[float, float, float]]] = defaultdict(list)
    for fruitlet in evidence.fruitlets:
        if fruitlet.cluster is not None and fruitlet.centroid_mm is not None:
            members[fruitlet.cluster].append(fruitlet.centroid_mm)
    tag_mm = np.array(evidence.tag.translation_mm)
    return {k: tag_distance_mm(np.array(places), tag_mm) for k, places in members.items()}


def find_uncertain_spots(evidence: Evidence) -> tuple[PointPx, ...]:
    """Return the (x, y) centers, in pixels, of possibly unmeasured fruit of the target cluster."""
    target = evidence.target
    if not target:
        return ()
    faint = [p for p in evidence.faint_px if _is_near_target(p, _range_at(evidence, p), evidence)]
    unsized = [f.center_px for f in _find_unsized(target)]
    others = (f for f in evidence.fruitlets if not f.in_target)
    apart = [f.center_px for f in others if _is_near_target(f.center_px, f.range_mm, evidence)]
    return (*faint, *unsized, *apart)


def lacks_only_depth(fruitlet: Fruitlet) -> bool:
    """Return whether a fruitlet has a good outline but no depth, unlike a distant leaf."""
    return Flag.NO_DEPTH in fruitlet.flags and Flag.BAD_OUTLINE not in fruitlet.flags


def _find_unsized(target: Sequence[Fruitlet]) -> list[Fruitlet]:
    """Return the suspicious unsized fruitlets. Occluded ones count only if most are unsized."""
    without = [f for f in target if f.diameter_mm is None]
    if len(without) > MAX_UNCERTAIN_RATIO * len(target):
        return without
    return [f for f in without if Flag.BAD_OUTLINE in f.flags]


def _range_at(evidence: Evidence, position: PointPx) -> float | None:
    """Return the median range around an image position, or None if it is unknown."""
    column, row = round(position[0]), round(position[1])
    near = evidence.window.crop_to(Region(column, row, column + 1, row + 1).expand(AROUND_PX))
    known = near[np.isfinite(near)]
    return evidence.calibration.range_mm(float(np.median(known))) if known.size else None


def _is_near_target(position: PointPx, range_mm: float | None, evidence: Evidence) -> bool:
    """Return whether an object at an image position could belong to the target cluster."""
    target = evidence.target
    center = np.median([f.center_px for f in target], axis=0)
    cluster_mm = _cluster_range_mm(target, evidence.tag)
    if cluster_mm is None:
        return True
    gap_px = float(np.hypot(*(np.array(position) - center)))
    if gap_px > REACH_MM * evidence.calibration.px_per_mm(cluster_mm):
        return False
    return range_mm is None or abs(range_mm - cluster_mm) < DEPTH_REACH_MM


def _cluster_range_mm(target: tuple[Fruitlet, ...], tag: TagPose | None) -> float | None:
    ranges = [f.range_mm for f in target if f.range_mm is not None]
    if ranges:
        return float(np.median(ranges))
    return None if tag is None else tag.range_mm
