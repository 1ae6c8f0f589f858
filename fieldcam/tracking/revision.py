"""The members of a first visit's list, chosen again with what a second visit shows.

A first list is the weakest, because nothing is known of the cluster yet. The second visit sees the
same fruit from other sides, and what it says about each is added to the first visit's evidence.
"""

from itertools import count

import numpy as np
from msgspec.structs import replace
from scipy.special import expit, logit

from fieldcam.tracking.association import ExpectedFruitlet, match_visit
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.reconstruction import Reconstruction
from fieldcam.tracking.tracks import F64, ScanInput, locate_refs
from fieldcam.types.stored_lists import StoredList, StoredRow

SECOND_VISIT_WEIGHT = 0.5
"""The weight of the second visit's evidence. The same tag and neighbors can mislead both visits."""
MAX_LOG_ODDS = 3.0
"""The limit on that evidence per fruitlet, because it is summed over a cluster's fruitlets."""
MIN_SUPPORT = 2.0
"""With less `Landmark.support`, a low membership may only mean that it was hard to see."""


def revise_members(first: ScanInput, second: ScanInput) -> StoredList | None:
    """Return a draft of the first scan's list with other members, or None if they stay.

    A fruitlet keeps its number, and no number passes to another, because it may be on the fruit.
    """
    before, now = fuse_views(first.views), fuse_views(second.views)
    if not (before.target and now.target):
        return None
    days = (second.day - first.day).days
    expected = [ExpectedFruitlet.from_landmark(landmark, days) for landmark in before.landmarks]
    matches = match_visit(expected, before.tag, now, days, stated={}).probabilities
    membership, members = before.weigh_members(SECOND_VISIT_WEIGHT * matches @ _list_evidence(now))

    listed = {before.find_landmark(set(row.refs)): row for row in first.stored.rows}
    # If no fruit stays, the visits disagree about the whole cluster, which a person must settle.
    if listed.keys() == set(members) or listed.keys().isdisjoint(members):
        return None
    numbers = count(first.stored.last_number + 1)
    rows = []
    for landmark in members:
        row = listed.pop(landmark, None)
        row = row or StoredRow(next(numbers), locate_refs(first.views, landmark.refs))
        rows.append(replace(row, membership=membership[landmark]))
    # Without their pixels, these only reserve their numbers, and rule no fruit out.
    removed = tuple(StoredRow(row.number) for row in listed.values())
    return replace(first.stored, rows=tuple(rows), removed=removed)


def _list_evidence(reconstruction: Reconstruction) -> F64:
    """Return the (N,) log odds that each landmark is the cluster's rather than a neighbor's."""
    probabilities = np.array(list(reconstruction.membership.values()))
    log_odds = logit(probabilities.clip(expit(-MAX_LOG_ODDS), expit(MAX_LOG_ODDS)))
    is_clear = np.array([landmark.support >= MIN_SUPPORT for landmark in reconstruction.landmarks])
    return np.where(is_clear, log_odds, log_odds.clip(min=0))
