"""Detection of duplicate and of contradictory passes of one tag."""

from dataclasses import dataclass
from itertools import pairwise
from operator import attrgetter

import numpy as np

from fieldcam.tracking.fusion import fuse_views, match_reconstructions
from fieldcam.types import Floats, Presence
from fieldcam.types.fruitlet_lists import FIRST_VISIT_VIEWS
from fieldcam.types.videos import PREVIEWS_PER_S
from fieldcam.workflows.importing.candidates import NewPass, StoredPass

SHIFTS_PER_S = 120
ERROR_PER_VIEW, MAX_ERROR = 0.015, 0.09
"""The limit on a copy's trajectory error, in tag side lengths. It is tighter with fewer views.

Copies of real and rendered loops missed by up to 0.07, and other loops by at least 0.17.
"""
MIN_SHARED_VIEWS = 4


@dataclass(frozen=True, slots=True)
class Contradiction:
    """Evidence that two passes of one tag show different clusters or different days."""

    growth_mm: float | None
    """The largest change of a fruitlet's size, or None if they show different clusters."""


def find_contradiction(
    one: NewPass | StoredPass, other: NewPass | StoredPass
) -> Contradiction | None:
    """Return why two passes cannot be parts of one scan, or None if they can, in either order."""
    if not all(compared_pass.strip.listed.count(Presence.SIZED) for compared_pass in (one, other)):
        return None
    ordered = sorted((one, other), key=attrgetter("key"))
    match = match_reconstructions(
        *(fuse_views(list(compared_pass.load_views())) for compared_pass in ordered)
    )
    if (growth_mm := match.measure_growth_mm()) is not None:
        return Contradiction(growth_mm)
    # A pass of one or two views often fits its own cluster badly, so it proves nothing.
    has_few_views = any(
        len(compared_pass.strip.listed.used) < FIRST_VISIT_VIEWS for compared_pass in ordered
    )
    return None if match.is_same or has_few_views else Contradiction(None)


def is_copy(new: NewPass, other: NewPass | StoredPass) -> bool:
    """Return whether a new pass duplicates another, judging by the tag's trajectory.

    No hand moves twice in the same way. Trimming a video shifts its times, and cropping or scaling
    it moves all of its pixels alike, so the tag's corners need only agree up to those.
    """
    if len(new.found.trail) < 2:
        return False
    times_s = []
    corners_px = []
    for view, saved in other.load_views().items():
        if view.result.tag is not None:
            times_s.append(saved.exposure.taken_at.timestamp())
            corners_px.append(view.result.tag.corners_px)
    # The times of an undated recording begin again in each of its parts.
    count = next((k for k, (a, b) in enumerate(pairwise(times_s), 1) if b <= a), len(times_s))
    if count < 2:
        return False
    since_s = np.array(times_s[:count]) - times_s[0]
    errors = compute_trajectory_errors(
        np.array(new.found.trail), since_s, np.array(corners_px[:count])
    )
    return bool((errors <= 1).any())


def compute_trajectory_errors(trajectory: Floats, times_s: Floats, corners_px: Floats) -> Floats:
    """Compare a tag's (V, 4, 2) corners at (V,) times with the (T, 9) trajectory of a pass.

    There is one value for each shift of the times, and 1 is the limit for a copy.
    """
    trajectory_s = trajectory[:, 0]
    at_s = (
        times_s
        + np.arange(trajectory_s[0] - times_s[-1], trajectory_s[-1], 1 / SHIFTS_PER_S)[:, None]
    )
    is_shared = np.abs(at_s[..., None] - trajectory_s).min(axis=2) <= 1 / PREVIEWS_PER_S
    is_enough = is_shared.sum(axis=1) >= min(MIN_SHARED_VIEWS, len(times_s))
    at_s = at_s[is_enough]
    weights = is_shared[is_enough].repeat(4, axis=1)[..., None]

    # The best affine map of each shift, by weighted least squares. The axes are (S, 4 V, 3 or 2).
    interpolated_px = np.stack(
        [np.interp(at_s, trajectory_s, column) for column in trajectory[:, 1:].T], axis=2
    )
    interpolated_px = interpolated_px.reshape(len(at_s), 4 * len(times_s), 2)
    known = weights * np.concatenate([interpolated_px, np.ones(weights.shape)], axis=2)
    seen_px = weights * corners_px.reshape(-1, 2)
    maps = np.linalg.solve(known.mT @ known, known.mT @ seen_px)
    shared = weights.sum(axis=(1, 2)) / 4
    errors_px = np.linalg.norm(known @ maps - seen_px, axis=2).sum(axis=1) / (4 * shared)
    side_px = np.median(np.linalg.norm(corners_px - np.roll(corners_px, 1, axis=1), axis=2))
    limits_px = side_px * np.minimum(ERROR_PER_VIEW * (shared - 1), MAX_ERROR)
    infinite = np.full(len(at_s), np.inf)
    return np.asarray(np.divide(errors_px, limits_px, out=infinite, where=limits_px > 0))
