"""Who is who in two readings of one picture: the same fruitlet covers the same pixels."""

from collections.abc import Mapping

from fieldcam.values import AnalysisResult

MIN_IOU = 0.3
"""The mask overlap at which an annotation is transferred."""


def match_by_overlap(before: AnalysisResult, after: AnalysisResult) -> dict[int, int]:
    """Map fruitlet IDs between two results of one capture by mask overlap, omitting unmatched."""
    found = {}
    for fruitlet in before.fruitlets:
        best = max(after.fruitlets, key=lambda f: f.mask.iou(fruitlet.mask), default=None)
        if best is not None and best.mask.iou(fruitlet.mask) >= MIN_IOU:
            found[fruitlet.id] = best.id
    return found


def find_matching_cluster(
    before: AnalysisResult, after: AnalysisResult, id_map: Mapping[int, int], cluster: int
) -> int | None:
    """Return the cluster in `after` that has the most fruitlets of a cluster in `before`."""
    own = (f.id for f in before.fruitlets if f.cluster == cluster)
    wanted = {id_map[k] for k in own if k in id_map}
    clusters = [f.cluster for f in after.fruitlets if f.id in wanted and f.cluster is not None]
    return max(set(clusters), key=clusters.count, default=None)
