"""Classification of missing fruitlets as fallen or not seen.

A missing fruitlet's position is predicted from its neighbors. If the capture shows something nearer
there, the fruitlet may be occluded. If it shows the background, the fruitlet would have been
detected. The evidence is combined by Bayes' rule, and a fruitlet counts as not seen unless it has
probably fallen.
"""

from collections.abc import Mapping, Sequence

import numpy as np

from fieldcam.growth.association.alignment import predict_positions
from fieldcam.growth.association.points import F64
from fieldcam.growth.association.poses import UNMATCHED
from fieldcam.growth.comparing import PreparedView
from fieldcam.growth.fate import (
    MIN_FALLEN_PROBABILITY,
    Inspection,
    compute_fall_probabilities,
    estimate_detection_rate,
    has_candidate,
)
from fieldcam.growth.places import ClusterVisit
from fieldcam.values import Presence

PointIndices = Mapping[int, int]
"""One fruitlet's point index in each capture that shows it."""
DEFAULT_DIAMETER_MM = 8.0
"""The diameter assumed for a fruitlet that was never sized."""
FallProbabilities = list[dict[int, float]]
"""For each fruitlet, the probability that it has fallen by each visit on which it is missing."""


def estimate_fall_probabilities(
    visits: Sequence[ClusterVisit],
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
) -> FallProbabilities:
    """Estimate fall probabilities from what the captures show at the predicted positions."""
    return [_estimate_for_fruitlet(visits, captures, fruitlets, indices) for indices in fruitlets]


def classify_absences(
    visits: Sequence[ClusterVisit], captures: Sequence[PreparedView], fruitlets: Sequence[PointIndices],
    chances: FallProbabilities,
) -> list[dict[int, Presence]]:  # fmt: skip
    """Classify each absence as FALLEN or NOT_SEEN. The operator's marks take precedence."""
    found: list[dict[int, Presence]] = [{} for _ in fruitlets]
    last_seen = [max(captures[k].visit for k in indices) for indices in fruitlets]
    for k, visit in enumerate(visits):
        missing = [n for n, chance in enumerate(chances) if k in chance]
        gone = [n for n in missing if found[n].get(k - 1) is Presence.FALLEN]
        marks = {n: _get_operator_mark(visit, captures, fruitlets[n]) for n in missing}
        open_ = sorted(set(missing) - set(gone), key=lambda n: (-marks[n], -chances[n][k]))
        fell = _decide_fallen(visit, [chances[n][k] for n in open_])
        for n in gone:
            found[n][k] = Presence.FALLEN
        for n, fallen in zip(open_, fell, strict=True):
            is_gone = fallen and last_seen[n] < k
            found[n][k] = Presence.FALLEN if is_gone else Presence.NOT_SEEN
    return found


def _get_operator_mark(
    visit: ClusterVisit, captures: Sequence[PreparedView], indices: PointIndices
) -> int:
    """Return 1 if the operator marked this fruitlet as fallen, -1 if hidden, or else 0."""
    refs = {captures[k].points.seen[n].ref for k, n in indices.items()}
    return bool(refs & visit.marked_fallen) - bool(refs & visit.marked_hidden)


def _decide_fallen(visit: ClusterVisit, chances: Sequence[float]) -> list[bool]:
    """Decide which missing fruitlets have fallen, given in order of decreasing likelihood."""
    surely = len(chances) - visit.hidden
    return [
        k < surely and (k < visit.fallen or chance >= MIN_FALLEN_PROBABILITY)
        for k, chance in enumerate(chances)
    ]


def _estimate_for_fruitlet(
    visits: Sequence[ClusterVisit], captures: Sequence[PreparedView], fruitlets: Sequence[PointIndices],
    indices: PointIndices,
) -> dict[int, float]:  # fmt: skip
    seen_on = sorted({captures[k].visit for k in indices})
    after = range(seen_on[-1] + 1, len(visits))
    gaps = {k: 0.0 for k in range(seen_on[0], seen_on[-1]) if k not in seen_on}
    found: list[float] = []
    for visit in after:
        inspections = _inspect_visit(visit, captures, fruitlets, indices)
        clear = [each for each in inspections if not has_candidate(each)]
        if inspections and not clear:
            # If the fruitlet may be present now, its earlier absences are no evidence either.
            found = [0.0] * (len(found) + 1)
        else:
            # A visit's captures share the same occluding leaves, so use only the best view.
            found.append(max(map(estimate_detection_rate, clear), default=0.0))
    return gaps | dict(zip(after, compute_fall_probabilities(found), strict=True))


def _inspect_visit(
    visit: int,
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
    indices: PointIndices,
) -> list[Inspection]:
    """Inspect the fruitlet's predicted position in each capture of a visit."""
    others = [k for k, capture in enumerate(captures) if capture.visit == visit]
    return [_inspect_capture(k, captures, fruitlets, indices) for k in others]


def _inspect_capture(
    other: int,
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
    indices: PointIndices,
) -> Inspection:
    """Inspect one capture, predicting from the last visit's view that overlaps it most."""
    last = max(captures[k].visit for k in indices)
    partners = {
        k: _find_partners(k, other, captures, fruitlets)
        for k in indices
        if captures[k].visit == last
    }
    best = max(partners, key=lambda k: int((partners[k] != UNMATCHED).sum()))
    first, second = captures[best], captures[other]
    days = float((second.day - first.day).days)
    position = predict_positions(
        first.points, second.points, partners[best], days, [indices[best]]
    )[0]
    size = first.points.seen[indices[best]].diameter_mm or DEFAULT_DIAMETER_MM
    new = _find_new_fruitlets(other, last, captures, fruitlets)
    return Inspection(second.view, second.points, position, size, new)


def _find_new_fruitlets(
    other: int, last: int, captures: Sequence[PreparedView], fruitlets: Sequence[PointIndices]
) -> F64:
    """Return the (M, 3) centers of a capture's fruitlets that first appear after `last`."""
    own = captures[other].points.centers_mm
    new = [
        indices[other]
        for indices in fruitlets
        if other in indices and min(captures[k].visit for k in indices) > last
    ]
    return own[new]


def _find_partners(
    one: int, other: int, captures: Sequence[PreparedView], fruitlets: Sequence[PointIndices]
) -> np.ndarray[tuple[int], np.dtype[np.intp]]:
    found = np.full(len(captures[one].points.seen), UNMATCHED, np.intp)
    for indices in fruitlets:
        if one in indices and other in indices:
            found[indices[one]] = indices[other]
    return found
