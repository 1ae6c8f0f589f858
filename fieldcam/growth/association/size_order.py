"""Association by size alone, as growers do who do not number their fruitlets."""

import numpy as np

from fieldcam.growth.association.points import F64, ClusterPoints


def match_by_size_order(first: ClusterPoints, second: ClusterPoints) -> F64:
    """Return (N, M) match confidences by size rank. Unsized fruitlets stay unmatched."""
    certainty = np.zeros((len(first.seen), len(second.seen)))
    one, other = _largest_first(first), _largest_first(second)
    for i, j in zip(one, other, strict=False):
        certainty[i, j] = 1.0
    return certainty


def _largest_first(points: ClusterPoints) -> list[int]:
    sizes = points.diameters_mm
    known = np.flatnonzero(np.isfinite(sizes))
    return [int(i) for i in known[np.argsort(-sizes[known], kind="stable")]]
