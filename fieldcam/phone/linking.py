"""Joining the tracks of a phone's pass across the moments in which a fruit was hidden.

Each track gives a ball, and two tracks are of one fruit if their balls agree. The balls' errors are
correlated through the cameras, so each join also makes the others surer, and the surest come first.
Only the adjustment moves a camera, which weighs every track against the tags.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress

import numpy as np

from fieldcam.phone.adjustment import Adjustment, Geometry, adjust, predict_balls
from fieldcam.phone.outlines import OutlinedView
from fieldcam.tracking.alignment import compute_t_log_density
from fieldcam.tracking.appearance import Embeddings, compare_views
from fieldcam.tracking.tracks import F64
from fieldcam.types import BoolMask
from fieldcam.types.passes import Track

MIN_LINKED_VIEWS = 3
"""Any two rays nearly meet, so it takes a third to show that they are of one fruit."""
UNRELATED_DENSITY = 3e-6
"""How many fruit that no other track shows there are, per cubic mm and unit of log diameter."""
BALL_SD = (0.25, 0.25, 0.25, 0.025)
"""How much a fruitlet's center in mm and its log diameter seem to vary, because it is no ball."""
MIN_PROBABILITY = 0.8
"""A wrong join can cost a wrong growth rate, and a missed one only some views of a fruit."""
CONTRADICTING_SD = 6.0
"""An outline that misses its fruit's ball by more is of something else, even if it was followed."""
ROUNDS = 3
GUESSES, MIN_CONFIRMED_JOINS = 4, 3


def fit_pass(
    views: Sequence[OutlinedView], followed: Sequence[Track], tag_size_mm: float
) -> Adjustment | None:
    """Adjust a pass and join its tracks by turns. Return None if no fruit is in enough views.

    `followed` holds each outline once, as from `follow_outlines`.
    """
    geometry = Geometry.guess(views)
    tracks = list(followed)
    for _ in range(ROUNDS):
        geometry, tracks = _refit(views, geometry, tracks, tag_size_mm)
        tracks = _join_tracks(views, geometry, tracks, tag_size_mm)
    geometry, tracks = _refit(views, geometry, tracks, tag_size_mm)
    linked = [track for track in tracks if len(track) >= MIN_LINKED_VIEWS]
    return adjust(views, geometry, linked, tag_size_mm) if linked else None


def _refit(
    views: Sequence[OutlinedView], geometry: Geometry, tracks: Sequence[Track], tag_size_mm: float
) -> tuple[Geometry, list[Track]]:
    """Adjust a pass, and split the outlines that then contradict a track off into another."""
    kept: list[Track] = [track for track in tracks if len(track) == 1]
    linked = [track for track in tracks if len(track) > 1]
    if not linked:
        return geometry, kept
    fitted = adjust(views, geometry, linked, tag_size_mm)
    for fruit in fitted.fruit:
        fits = fruit.misses_sd <= CONTRADICTING_SD
        kept += [tuple(compress(fruit.track, fits)), tuple(compress(fruit.track, ~fits))]
    return fitted.geometry, list(filter(None, kept))


@dataclass(frozen=True, eq=False)
class _Tracks:
    """N tracks, with what is known about their fruit."""

    tracks: list[Track]
    embeddings: list[Embeddings]
    balls: F64
    covariance: F64
    """Both as from `predict_balls`."""

    @cached_property
    def probabilities(self) -> F64:
        """The (N, N) probabilities that two tracks are of one fruit, above the diagonal."""
        views = [{ref.view for ref in track} for track in self.tracks]
        shares_view = np.array([[not one.isdisjoint(other) for one in views] for other in views])
        log_odds = _compare_balls(self.balls, self.covariance, ~shares_view)
        odds = np.exp(log_odds + compare_views(self.embeddings, self.embeddings))
        # Two tracks that share a view are different fruit, and so are rivals for a third track.
        rivals = odds @ shares_view
        return np.triu(odds / (1 + rivals + rivals.T - odds))

    def join(self, rank: int = 0) -> "_Tracks":
        """Join the likeliest pair, or the next likeliest, and update all balls (Kalman 1960)."""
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
        balls = self.balls - (gain @ (self.balls[kept] - self.balls[joined])).reshape(-1, 4)
        covariance = np.delete(np.delete(self.covariance - gain @ with_gap.T, other, 0), other, 1)
        return _Tracks(tracks, embeddings, np.delete(balls, joined, 0), covariance)

    def join_sure_pairs(self) -> "_Tracks":
        """Join the likeliest pair for as long as one is probable enough."""
        state = self
        while state.probabilities.max() >= MIN_PROBABILITY:
            state = state.join()
        return state


def _join_tracks(
    views: Sequence[OutlinedView], geometry: Geometry, tracks: list[Track], tag_size_mm: float
) -> list[Track]:
    """Return the tracks after all the joins that their balls and looks support.

    If a view's camera is uncertain, none of its joins is sure by itself. A guess therefore stands
    if it makes several others sure, because the arrangement of the fruit then fits.
    """
    balls, covariance = predict_balls(views, geometry, tracks, tag_size_mm)
    covariance += np.diag(np.tile(BALL_SD, len(tracks)) ** 2)
    state = _Tracks(
        tracks, _list_centered_embeddings(views, tracks), balls, covariance
    ).join_sure_pairs()
    rank = 0
    while rank < GUESSES and rank < (state.probabilities > 1 - MIN_PROBABILITY).sum():
        guessed = state.join(rank).join_sure_pairs()
        rank += 1
        if len(state.tracks) - len(guessed.tracks) >= MIN_CONFIRMED_JOINS:
            state = guessed
            rank = 0
    return state.tracks


def _list_centered_embeddings(
    views: Sequence[OutlinedView], tracks: Sequence[Track]
) -> list[Embeddings]:
    """Return how each track's outlines differ from the others of their views."""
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


def _compare_balls(balls: F64, covariance: F64, is_possible: BoolMask) -> F64:
    """Return the (N, N) log odds that two of (N, 4) balls are one, for the possible pairs."""
    one, other = np.nonzero(np.triu(is_possible))
    blocks = covariance.reshape(len(balls), 4, len(balls), 4).swapaxes(1, 2)
    spreads = blocks[one, one] + blocks[other, other] - blocks[one, other] - blocks[other, one]
    gaps = balls[one] - balls[other]
    squared = np.einsum("ki,ki->k", gaps, np.linalg.solve(spreads, gaps[..., None])[..., 0])
    log_odds = np.full(is_possible.shape, -np.inf)
    log_odds[one, other] = compute_t_log_density(squared, np.linalg.det(spreads), 4)
    return np.asarray(np.maximum(log_odds, log_odds.T) - math.log(UNRELATED_DENSITY))
