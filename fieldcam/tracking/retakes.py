"""Finding the fruit of a discarded pass in the views that replace it.

What the operator said about a fruitlet, such as its caliper size, must stay with that fruit. The
two passes are matched by geometry and appearance, like two visits without any growth between them.
"""

from functools import lru_cache

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.association import ExpectedFruitlet, match_visit
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.surveys import remove_struck
from fieldcam.tracking.tracks import View
from fieldcam.types import DetectionRef


@lru_cache(maxsize=8)
def follow_detections(
    discarded: tuple[View, ...], views: tuple[View, ...]
) -> dict[DetectionRef, DetectionRef]:
    """Map each detection of a discarded pass to the first one of the same fruit in other views.

    A detection is left out if its match is uncertain, or if the views may show another cluster.
    """
    before, now = (remove_struck(fuse_views(each), ()) for each in (discarded, views))
    if not before.chosen or not now.spots:
        return {}
    predicted = [
        ExpectedFruitlet(
            spot.center_mm, spot.covariance_mm2, spot.sighting, 0, 0.0, True, spot.looks
        )
        for spot in before.chosen
    ]
    matching = match_visit(predicted, before.tag, now, days=0, confirmed={})
    followed = {}
    for spot, probabilities in zip(before.chosen, matching.probabilities, strict=True):
        if matching.same_cluster * probabilities.max() >= MIN_MATCH_CONFIDENCE:
            first = now.spots[probabilities.argmax()].refs[0]
            followed.update(dict.fromkeys(spot.refs, first))
    return followed
