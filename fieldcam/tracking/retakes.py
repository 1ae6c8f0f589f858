"""Finding the fruit of a discarded pass in the views that replace it.

A later caliper sheet names its fruitlets in that pass, and must stay with them. The two passes are
matched by geometry and appearance, like two visits without any growth between them.
"""

from functools import lru_cache

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.association import ExpectedFruitlet, match_visit
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.tracks import View
from fieldcam.types import DetectionRef


@lru_cache(maxsize=8)
def match_discarded_pass(
    discarded: tuple[View, ...], views: tuple[View, ...]
) -> dict[DetectionRef, DetectionRef]:
    """Map each detection of a discarded pass to the first one of the same fruit in other views.

    A detection is left out if its match is uncertain, or if the views may show another cluster.
    """
    before = fuse_views(discarded)
    now = fuse_views(views)
    if not before.target or not now.landmarks:
        return {}
    predicted = [
        ExpectedFruitlet(
            landmark.center_mm,
            landmark.covariance_mm2,
            landmark.sighting,
            0,
            0.0,
            True,
            landmark.embeddings,
        )
        for landmark in before.target
    ]
    matching = match_visit(predicted, before.tag, now, days=0, stated={})
    followed = {}
    for landmark, probabilities in zip(before.target, matching.probabilities, strict=True):
        if matching.same_cluster * probabilities.max() >= MIN_MATCH_CONFIDENCE:
            first = now.landmarks[probabilities.argmax()].refs[0]
            followed.update(dict.fromkeys(landmark.refs, first))
    return followed
