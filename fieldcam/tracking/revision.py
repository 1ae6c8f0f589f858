"""The members of a first visit's list, chosen again with what a second visit shows.

A first list is the weakest, because nothing is known of the cluster yet. The second visit sees the
same fruit from other sides, and the member network reads what it says about each.
"""

from itertools import count

import numpy as np
from msgspec.structs import replace

from fieldcam.tracking.association import ExpectedFruitlet, match_visit
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.member_features import describe_other_visit
from fieldcam.tracking.tracks import ScanInput, locate_refs
from fieldcam.types.stored_lists import StoredList, StoredRow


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
    membership_now = np.array(list(now.membership.values()))
    support_now = np.array([landmark.support for landmark in now.landmarks])
    second_visit = describe_other_visit(matches, membership_now, support_now)
    membership, members = before.weigh_members(second_visit)

    listed = {before.find_landmark(set(row.refs)): row for row in first.stored.rows}
    found_again = dict(zip(before.landmarks, matches.sum(axis=1), strict=True))
    # Unless some listed fruit is seen again and stays, the second visit may show only a neighbor,
    # which a person must settle.
    is_continued = any(kept in listed and found_again[kept] > 0.5 for kept in members)
    if listed.keys() == set(members) or not is_continued:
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


def drop_removed_additions(
    first: StoredList, revised: StoredList, second: StoredList
) -> StoredList | None:
    """Return a draft of a revised list without the added fruit that a person has since removed.

    The second visit was the only evidence for such a fruit. If kept, it would count as fallen.

    Returns:
        The draft, or None if the `second` list has removed none of those.
    """
    added = {row.number for row in revised.rows} - {row.number for row in first.rows}
    dropped = [row.link.number for row in second.removed if row.link and row.link.number in added]
    if not dropped:
        return None
    rows = tuple(row for row in revised.rows if row.number not in dropped)
    return replace(revised, rows=rows, removed=(*revised.removed, *map(StoredRow, dropped)))
