"""What the member network reads about a visit's landmarks, in training and in the app.

No feature changes if the camera is held on its side, so no direction in the image is special.
"""

from dataclasses import dataclass

import numpy as np
from scipy.special import expit, logit

from fieldcam.tracking.tracks import F64
from fieldcam.types import BoolMask
from fieldcam.types.results import TYPICAL_DIAMETER_MM

UNIT_MM = 30.0
"""About a stalk's length. The scales in this file only bring the features near 1."""
ANCHOR_WEIGHT = 0.01
"""The pull of the tag on the aim point, beside a view's. It gives parallel rays their range."""
MAX_LOG_ODDS = 6.0


@dataclass(frozen=True, slots=True, eq=False)
class VisitGeometry:
    """A visit's N landmarks and V views, in a frame whose z axis is the mean line of sight."""

    centers_mm: F64
    """(N, 3)"""
    covariances_mm2: F64
    """(N, 3, 3)"""
    stalks_mm: F64
    """(N, 3), as in `Stalk`."""
    stalk_precisions: F64
    """(N, 3, 3), as in `Stalk`."""
    diameters_mm: F64
    """(N,), with NaN for an unknown one."""
    support: F64
    """The (N, V) support of each view's detection, or 0 without one."""
    miss_probabilities: F64
    """The (N,) probability that the views without a detection would miss a real fruitlet."""
    tag_mm: F64 | None
    """The (3,) center of the tag."""
    cameras_mm: F64
    """(V, 3)"""
    viewing_rays: F64
    """The (V, 3) unit vector through the center of each view's image."""

    def describe(self, cluster_mm: F64 | None = None) -> tuple[F64, F64]:
        """Return the (N, C) features of the landmarks, and the (N, N, P) features of each pair.

        If a person or a match has shown the (3,) place of the cluster, the visit is described like
        one that was aimed there and saw no tag. The tag and the aim could otherwise overrule them.
        """
        aim_mm, range_certainty = self._locate_aim()
        aim_mm, tag_mm = (aim_mm, self.tag_mm) if cluster_mm is None else (cluster_mm, None)
        has_tag = tag_mm is not None
        tag_mm = aim_mm if tag_mm is None else tag_mm
        centers_mm, spurs_mm = self.centers_mm, self.centers_mm + self.stalks_mm
        has_stalk = self.stalk_precisions.any(axis=(1, 2))[:, None]
        is_sized = np.isfinite(self.diameters_mm)
        sizes_mm = np.where(is_sized, self.diameters_mm, TYPICAL_DIAMETER_MM)
        view_count = len(self.cameras_mm)
        of_visit = [*_describe_offsets(tag_mm - aim_mm) * has_tag, has_tag]
        of_visit += [np.log(view_count) - 1, range_certainty]
        landmarks = np.column_stack(
            [
                np.tile(of_visit, (len(centers_mm), 1)),
                _describe_offsets(centers_mm - aim_mm),
                _describe_offsets(centers_mm - tag_mm) * has_tag,
                _describe_offsets(spurs_mm - aim_mm) * has_stalk,
                _describe_offsets(spurs_mm - tag_mm) * has_stalk * has_tag,
                _describe_offsets(self.stalks_mm) * has_stalk,
                has_stalk,
                np.sqrt(_split_diagonals(self.stalk_precisions).clip(min=0)) * 3,
                np.log1p(_split_diagonals(self.covariances_mm2)) / 2,
                is_sized,
                np.log(sizes_mm / TYPICAL_DIAMETER_MM) * 2,
                np.log(self.support.sum(axis=1)),
                np.log(np.count_nonzero(self.support, axis=1)),
                self.support.mean(axis=1) * 2,
                np.log1p(-np.log(self.miss_probabilities)),
            ]
        )

        # Element [i, j] describes landmark j as seen from landmark i.
        gaps_mm = centers_mm - centers_mm[:, None]
        have_stalks = (has_stalk & has_stalk.T)[..., None]
        spur_gaps_mm = (spurs_mm - spurs_mm[:, None]) * have_stalks
        misfit = np.log1p(((spur_gaps_mm @ self.stalk_precisions) * spur_gaps_mm).sum(axis=2)) / 2
        to_spur = _describe_offsets(spurs_mm - centers_mm[:, None]) * has_stalk
        size_ratios = np.log(sizes_mm / sizes_mm[:, None]) * np.outer(is_sized, is_sized)
        pairs = np.dstack(
            [
                _describe_offsets(gaps_mm),
                _describe_offsets(spur_gaps_mm) * have_stalks,
                have_stalks,
                misfit,
                misfit.T,
                to_spur,
                to_spur.swapaxes(0, 1),
                _compute_cosines(centers_mm - aim_mm),
                _compute_cosines(centers_mm - tag_mm) * has_tag,
                np.exp(-np.linalg.norm(gaps_mm, axis=2) / np.add.outer(sizes_mm, sizes_mm)) * 3,
                size_ratios * 2,
                self.support @ self.support.T > 0,  # One view never shows a fruit and its copy.
                np.eye(len(centers_mm)),
            ]
        )
        return landmarks, np.asarray(pairs, np.float64)

    def _locate_aim(self) -> tuple[F64, float]:
        """Return the (3,) point nearest to all lines of sight, and how well they fix its range."""
        across = np.eye(3) - self.viewing_rays[:, :, None] * self.viewing_rays[:, None]
        anchor_mm = self.centers_mm.mean(axis=0) if self.tag_mm is None else self.tag_mm
        pull = np.einsum("vij,vj->i", across, self.cameras_mm) + ANCHOR_WEIGHT * anchor_mm
        precision = across.sum(axis=0) + ANCHOR_WEIGHT * np.eye(3)
        return np.linalg.solve(precision, pull), float(np.sqrt(precision[2, 2]))


def describe_hints(is_known: BoolMask, other_visit: F64 | None = None) -> F64:
    """Return the (N, H) features of what is known apart from the visit's own views.

    Args:
        is_known: The (N,) landmarks that are known to be members.
        other_visit: As from `describe_other_visit`.
    """
    other_visit = np.zeros((len(is_known), 4)) if other_visit is None else other_visit
    return np.column_stack([3 * is_known, np.full(len(is_known), is_known.any()), other_visit])


def describe_other_visit(matches: F64, membership: F64, support: F64) -> F64:
    """Return the (N, 4) features of what another visit's M landmarks say about this one's N.

    Args:
        matches: The (N, M) probabilities that two landmarks are one object.
        membership: The (M,) probabilities by the other visit alone.
        support: The (M,) total support of its landmarks.
    """
    log_odds = logit(membership.clip(expit(-MAX_LOG_ODDS), expit(MAX_LOG_ODDS)))
    said = matches @ np.column_stack([np.ones(len(support)), log_odds / 3, np.log(support)])
    return np.column_stack([np.ones(len(matches)), said])


def _describe_offsets(offsets_mm: F64) -> F64:
    """Return (..., 3) features of (..., 3) vectors: their length, that in the image, and depth."""
    x, y, z = np.moveaxis(offsets_mm / UNIT_MM, -1, 0)
    across = np.hypot(x, y)
    lengths = np.stack([np.hypot(across, z), across], axis=-1)
    return np.concatenate([2 * np.log(lengths + 0.3), np.arcsinh(2 * z)[..., None]], axis=-1)


def _split_diagonals(matrices: F64) -> F64:
    """Return the (N, 2) values of (N, 3, 3) matrices across and along the line of sight."""
    x, y, z = np.diagonal(matrices, axis1=1, axis2=2).T
    return np.column_stack([(x + y) / 2, z])


def _compute_cosines(offsets_mm: F64) -> F64:
    """Return the (N, N) cosines between (N, 3) vectors, which fade for the short ones."""
    directions = offsets_mm / np.hypot(np.linalg.norm(offsets_mm, axis=1), UNIT_MM / 3)[:, None]
    return np.asarray(2 * directions @ directions.T)
