"""Joining the tracks of a phone's pass across the moments in which a fruit was hidden.

Each track gives a sphere, and two tracks are of one fruit if their spheres agree. The spheres'
errors are correlated through the cameras, so each join also makes the others more certain, and the
most certain come first. Only the adjustment moves a camera, which weighs every track against the
tags.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress

import numpy as np

from fieldcam.tracking.alignment import compute_t_log_density
from fieldcam.tracking.appearance import Embeddings, compare_views
from fieldcam.tracking.tracks import F64
from fieldcam.types import BoolMask
from fieldcam.types.pass_results import Track
from fieldcam.vision.monocular.adjustment import (
    Adjustment,
    PassGeometry,
    adjust_bundle,
    predict_spheres,
)
from fieldcam.vision.monocular.outlines import OutlinedView

MIN_LINKED_VIEWS = 3
"""Any two rays nearly meet, so it takes a third to show that they are of one fruit."""
UNRELATED_DENSITY = 3e-6
"""How many fruit that no other track shows there are, per cubic mm and unit of log diameter."""
SPHERE_SD = (0.25, 0.25, 0.25, 0.025)
"""The sd of a fruitlet's center in mm and of its log diameter, because it is not a sphere."""
MIN_PROBABILITY = 0.8
"""A wrong join can cost a wrong growth rate, and a missed one only some views of a fruit."""
MAX_INLIER_SD = 6.0
"""An outline with a larger reprojection error is an outlier, even if it was tracked."""
ROUNDS = 3
GUESSES, MIN_VERIFIED_JOINS = 4, 3


def fit_pass(
    views: Sequence[OutlinedView], initial_tracks: Sequence[Track], tag_size_mm: float
) -> Adjustment | None:
    """Alternate bundle adjustment and track merging. Return None if no fruit has enough views.

    `initial_tracks` holds each outline once, as from `track_outlines`.
    """
    geometry = PassGeometry.guess(views)
    tracks = list(initial_tracks)
    for _ in range(ROUNDS):
        geometry, tracks = _refit(views, geometry, tracks, tag_size_mm)
        tracks = _join_tracks(views, geometry, tracks, tag_size_mm)
    geometry, tracks = _refit(views, geometry, tracks, tag_size_mm)
    linked = [track for track in tracks if len(track) >= MIN_LINKED_VIEWS]
    return adjust_bundle(views, geometry, linked, tag_size_mm) if linked else None


def _refit(
    views: Sequence[OutlinedView],
    geometry: PassGeometry,
    tracks: Sequence[Track],
    tag_size_mm: float,
) -> tuple[PassGeometry, list[Track]]:
    """Run bundle adjustment, and split each track's outliers off into a new track."""
    kept: list[Track] = [track for track in tracks if len(track) == 1]
    linked = [track for track in tracks if len(track) > 1]
    if not linked:
        return geometry, kept
    fitted = adjust_bundle(views, geometry, linked, tag_size_mm)
    for fruit in fitted.fruit:
        fits = fruit.residuals_sd <= MAX_INLIER_SD
        kept += [tuple(compress(fruit.track, fits)), tuple(compress(fruit.track, ~fits))]
    return fitted.geometry, list(filter(None, kept))


@dataclass(frozen=True, eq=False)
class _TrackSet:
    """N tracks that may be merged, with their embeddings, spheres and joint covariance."""

    tracks: list[Track]
    embeddings: list[Embeddings]
    spheres: F64
    covariance: F64
    """Both as from `predict_spheres`."""

    @cached_property
    def probabilities(self) -> F64:
        """The (N, N) probabilities that two tracks are of one fruit, above the diagonal."""
        views = [{ref.view for ref in track} for track in self.tracks]
        shares_view = np.array([[not one.isdisjoint(other) for one in views] for other in views])
        log_odds = _compare_spheres(self.spheres, self.covariance, ~shares_view)
        odds = np.exp(log_odds + compare_views(self.embeddings, self.embeddings))
        # Two tracks that share a view are different fruit, and so are competitors for a third
        # track.
        competing_odds = odds @ shares_view
        return np.asarray(np.triu(odds / (1 + competing_odds + competing_odds.T - odds)))

    def join(self, rank: int = 0) -> _TrackSet:
        """Join the likeliest pair, or the next likeliest, and update all spheres (Kalman 1960)."""
        pair = np.argsort(-self.probabilities, axis=None, kind="stable")[rank]
        kept, joined = divmod(int(pair), len(self.tracks))
        tracks = self.tracks.copy()
        tracks[kept] = tuple(sorted(tracks[kept] + tracks.pop(joined)))
        embeddings = self.embeddings.copy()
        embeddings[kept] += embeddings.pop(joined)

        one = 4 * kept + np.arange(4)
        other = 4 * joined + np.arange(4)
        with_gap = self.covariance[:, one] - self.covariance[:, other]
        gain = with_gap @ np.linalg.inv(with_gap[one] - with_gap[other])
        spheres = self.spheres - (gain @ (self.spheres[kept] - self.spheres[joined])).reshape(-1, 4)
        covariance = np.delete(np.delete(self.covariance - gain @ with_gap.T, other, 0), other, 1)
        return _TrackSet(tracks, embeddings, np.delete(spheres, joined, 0), covariance)

    def join_confident_pairs(self) -> _TrackSet:
        """Join the likeliest pair for as long as one is probable enough."""
        state = self
        while state.probabilities.max() >= MIN_PROBABILITY:
            state = state.join()
        return state


def _join_tracks(
    views: Sequence[OutlinedView], geometry: PassGeometry, tracks: list[Track], tag_size_mm: float
) -> list[Track]:
    """Merge the tracks whose spheres and embeddings show that they are of one fruit.

    If a view's camera is uncertain, none of its joins is certain alone. A guess therefore stands
    if it makes several others certain, because the arrangement of the fruit then fits.
    """
    spheres, covariance = predict_spheres(views, geometry, tracks, tag_size_mm)
    covariance += np.diag(np.tile(SPHERE_SD, len(tracks)) ** 2)
    state = _TrackSet(
        tracks, _list_centered_embeddings(views, tracks), spheres, covariance
    ).join_confident_pairs()
    rank = 0
    while rank < GUESSES and rank < (state.probabilities > 1 - MIN_PROBABILITY).sum():
        guessed = state.join(rank).join_confident_pairs()
        rank += 1
        if len(state.tracks) - len(guessed.tracks) >= MIN_VERIFIED_JOINS:
            state = guessed
            rank = 0
    return state.tracks


def _list_centered_embeddings(
    views: Sequence[OutlinedView], tracks: Sequence[Track]
) -> list[Embeddings]:
    """Return each track's embeddings, each minus the mean embedding of its view."""
    differences: dict[tuple[int, int], Embeddings] = {}
    for index, view in enumerate(views):
        embeddings = {
            k: embedding
            for k, outline in enumerate(view.outlines)
            for embedding in outline.embeddings
        }
        if len(embeddings) > 1:
            mean = np.mean(list(embeddings.values()), axis=0)
            differences |= {(index, k): (embedding - mean,) for k, embedding in embeddings.items()}
    return [
        tuple(embedding for ref in track for embedding in differences.get(ref, ()))
        for track in tracks
    ]


def _compare_spheres(spheres: F64, covariance: F64, is_possible: BoolMask) -> F64:
    """Return the (N, N) log odds that two of (N, 4) spheres are one, for the possible pairs."""
    one, other = np.nonzero(np.triu(is_possible))
    blocks = covariance.reshape(len(spheres), 4, len(spheres), 4).swapaxes(1, 2)
    spreads = blocks[one, one] + blocks[other, other] - blocks[one, other] - blocks[other, one]
    gaps = spheres[one] - spheres[other]
    squared = np.einsum("ki,ki->k", gaps, np.linalg.solve(spreads, gaps[..., None])[..., 0])
    log_odds = np.full(is_possible.shape, -np.inf)
    log_odds[one, other] = compute_t_log_density(squared, np.linalg.det(spreads), 4)
    return np.asarray(np.maximum(log_odds, log_odds.T) - math.log(UNRELATED_DENSITY))
