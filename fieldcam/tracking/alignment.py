"""Probabilistic matching of two sets of 3D fruitlet positions under an unknown pose.

The pose maps the first set into the second's frame by a rotation, a translation and a scale. The
search takes the second set's points one at a time. Each hypothesis branches into matching the point
to any free point of the first set, or to none, and updates its pose with an extended Kalman filter.
The best hypotheses survive (multiple hypothesis tracking, Reid 1979). A match's probability is the
total weight of the hypotheses that contain it, so it reflects every competing hypothesis.

Arrays have hypotheses (H), points of the first set (N) and points of the second (M) as their axes.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, fields
from functools import cache
from typing import Self

import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation
from scipy.special import gammaln

from fieldcam.tracking.tracks import F64
from fieldcam.types import TagPose

Ints = npt.NDArray[np.intp]
UNMATCHED = -1
MAX_HYPOTHESES = 120
MAX_LOG_GAP = 12.0
"""A hypothesis whose log weight is this far below the best one's is dropped."""
T_DEGREES_OF_FREEDOM = 6.0
"""The degrees of freedom of all errors, which follow Student's t because a few are gross."""
MANUAL_LOG_ODDS = 200.0
"""The log odds of a match that the operator made, which outweigh any geometry."""
ORBIT_STEP_DEG = 31.0
"""The spacing of the rotations from which the search begins."""
NO_TAG_SD_MM = 30.0
"""The uncertainty of a cluster's position if there is no tag to place it."""
_CROSS = np.array([[0, 0, 0, 0, 0, 1, 0, -1, 0], [0, 0, -1, 0, 0, 0, 1, 0, 0],
                   [0, 1, 0, -1, 0, 0, 0, 0, 0]], np.float64)  # fmt: skip
"""Maps a point to the flattened Jacobian of its position by a small rotation."""


@dataclass(frozen=True, slots=True, eq=False)
class PointSet:
    """Fruitlet centers in one camera frame, with the tag that was seen there."""

    centers_mm: F64
    """(N, 3)"""
    covariances_mm2: F64
    """(N, 3, 3)"""
    tag: TagPose | None
    cluster_center_mm: F64 | None = None
    """The (3,) position of the cluster among its neighbors. By default, it is the middle of all."""


@dataclass(frozen=True, slots=True)
class MotionPrior:
    """The prior on a cluster's rotation, translation and scale between two camera frames."""

    orbits_deg: tuple[float, ...]
    """How far the camera may have moved around it, in any direction, if the tag is no guide."""
    rotation_sd_rad: float
    """The rotation about each axis in addition to one of those moves."""
    tag_weight: float
    """The probability that the cluster has turned with its tag instead."""
    tag_rotation_sd_rad: float
    swing_sd_mm: float
    """The movement of the tag relative to the cluster, along each axis."""
    log_scale: float = 0.0
    """The growth of the distances between fruitlets."""
    log_scale_sd: float = 0.01


@dataclass(frozen=True, slots=True, eq=False)
class Pose:
    """A similarity transform from the first frame to the second, with its uncertainty."""

    origin_mm: F64
    """The (3,) pivot in the first frame."""
    rotation: F64
    """(3, 3)"""
    center_mm: F64
    """The (3,) pivot in the second frame."""
    scale: float = 1.0
    covariance: F64 | None = None
    """The (7, 7) covariance of the rotation vector, center and log scale. None means exact."""

    def apply(self, points_mm: F64) -> F64:
        """Map (..., 3) points to the second frame."""
        return self.scale * (points_mm - self.origin_mm) @ self.rotation.T + self.center_mm

    def invert(self, points_mm: F64) -> F64:
        """Map (..., 3) points back to the first frame."""
        return (points_mm - self.center_mm) @ self.rotation / self.scale + self.origin_mm

    def compute_error_mm2(self, point_mm: F64) -> F64:
        """Return the (3, 3) covariance that the pose's own uncertainty gives to a mapped point.

        `point_mm` is (3,) in the first frame, and the covariance is in the second.
        """
        if self.covariance is None:
            return np.zeros((3, 3))
        jacobian = _compute_jacobians(self.apply(point_mm) - self.center_mm)
        return jacobian @ self.covariance @ jacobian.T


IDENTITY = Pose(np.zeros(3), np.eye(3), np.zeros(3))


@dataclass(frozen=True, slots=True, eq=False)
class Matching:
    """The match probabilities of two point sets, with the best assignment and its pose."""

    probabilities: F64
    """(N, M). A row or column sums to less than 1 by the probability of having no match."""
    matches: Ints
    """The (M,) index in the first set under the best hypothesis, or `UNMATCHED`."""
    pose: Pose
    """The pose of that hypothesis."""
    log_evidence: float
    """The log likelihood of the second set, relative to none of its points having a match."""


@dataclass(frozen=True, slots=True, eq=False)
class _Hypotheses:
    """The beam of a search: H partial assignments, each with a weight and a pose estimate."""

    log_weight: F64
    matches: Ints
    rotation: F64
    center_mm: F64
    log_scale: F64
    covariance: F64

    def select(self, chosen: Ints) -> Self:
        """Return copies of the hypotheses at some indices, which may repeat."""
        arrays = [getattr(self, field.name) for field in fields(self)]
        return type(self)(*(array[chosen] for array in arrays))


def match_points(first: PointSet, second: PointSet, log_odds: F64, motion: MotionPrior) -> Matching:
    """Match two point sets one to one, allowing points of either to have no match.

    Args:
        first: At least one point.
        second: Any number of points, which are taken in order of their best `log_odds`.
        log_odds: (N, M) log odds of each match apart from position, including the division by the
            density of unrelated points per cubic millimeter. Minus infinity forbids a match.
        motion: The prior on the pose.
    """
    origin_mm = first.cluster_center_mm
    if origin_mm is None:  # The pose then pivots on the precision-weighted mean of the points.
        weights = 1 / np.trace(first.covariances_mm2, axis1=1, axis2=2)
        origin_mm = np.average(first.centers_mm, axis=0, weights=weights)
    # The beam is the set of surviving hypotheses. Each step decides one point of the second set.
    beam = _make_priors(first, second, origin_mm, motion)
    likeliest_first = np.argsort(-log_odds.max(axis=0), kind="stable")
    for index in likeliest_first:
        beam = _extend(beam, first, origin_mm, second, index, log_odds[:, index])
    log_evidence = float(np.logaddexp.reduce(beam.log_weight))
    posterior = np.exp(beam.log_weight - log_evidence)
    is_match = beam.matches[:, None] == np.arange(len(first.centers_mm))[:, None]  # (H, N, M)
    probabilities = np.tensordot(posterior, is_match, axes=1)
    best = _choose_hypothesis(beam.matches, posterior)
    scale = float(np.exp(beam.log_scale[best]))
    pose = Pose(origin_mm, beam.rotation[best], beam.center_mm[best], scale, beam.covariance[best])
    return Matching(probabilities, beam.matches[best], pose, log_evidence)


def _choose_hypothesis(matches: Ints, posterior: F64) -> int:
    """Return the index of the best hypothesis, given their (H, M) matches and (H,) probabilities.

    Several hypotheses may have the same matches with different poses. The matches with the highest
    total probability win, and then the likeliest hypothesis that has them.
    """
    has_same_matches = (matches[:, None] == matches).all(axis=2)  # (H, H)
    support = has_same_matches @ posterior
    # `lexsort` sorts by its last key first. Rounding keeps floating-point error from breaking ties.
    return int(np.lexsort((posterior, support.round(9)))[-1])


def _make_priors(
    first: PointSet, second: PointSet, origin_mm: F64, motion: MotionPrior
) -> _Hypotheses:
    """Return the starting hypotheses: one pose for each likely rotation, with no matches yet.

    If both sets have a tag, a pose keeps the cluster's offset from the tag. Otherwise, it puts the
    cluster at the second set's cluster center or median, with a larger uncertainty.

    Args:
        first: The points that the poses map from.
        second: The points that they map to.
        origin_mm: The (3,) pivot of the poses in the first frame.
        motion: The likely rotations, and the uncertainty of each part of a pose.
    """
    rotations, weights, rotation_sds_rad = _list_prior_rotations(first, second, motion)
    old_tag = first.tag
    new_tag = second.tag
    count = len(rotations)

    if old_tag and new_tag and old_tag.translation_mm and new_tag.translation_mm:
        from_tag_mm = rotations @ (origin_mm - old_tag.translation_mm)
        centers_mm = from_tag_mm + new_tag.translation_mm
        sd_mm = motion.swing_sd_mm
    else:
        from_tag_mm = np.zeros((count, 3))
        sd_mm = NO_TAG_SD_MM
        second_center_mm = second.cluster_center_mm
        if second_center_mm is None:
            second_center_mm = (
                np.median(second.centers_mm, axis=0) if len(second.centers_mm) else origin_mm
            )
        centers_mm = from_tag_mm + second_center_mm

    # A pose has seven parameters: the rotation vector, the center and the log scale.
    variances = np.tile([0, 0, 0, sd_mm, sd_mm, sd_mm, motion.log_scale_sd], (count, 1)) ** 2
    variances[:, :3] = rotation_sds_rad[:, None] ** 2
    # An error in the rotation swings the cluster around its tag.
    lever = np.tile(np.eye(7), (count, 1, 1))
    lever[:, 3:6, :3] = _compute_jacobians(from_tag_mm)[..., :3]
    return _Hypotheses(
        log_weight=np.log(weights),
        matches=np.full((count, len(second.centers_mm)), UNMATCHED),
        rotation=rotations,
        center_mm=centers_mm,
        log_scale=np.full(count, motion.log_scale),
        covariance=(lever * variances[:, None]) @ lever.mT,
    )


def _list_prior_rotations(
    first: PointSet, second: PointSet, motion: MotionPrior
) -> tuple[F64, F64, F64]:
    """List the likely rotations from the frame of `first` to that of `second`.

    These are the orbits of `motion`. If both sets have a tag with a rotation, the orbits include
    the camera's roll, and the tag's own rotation is added.

    Returns:
        The (H, 3, 3) rotations, their (H,) prior probabilities, and their (H,) standard deviations
        in radians.
    """
    rotations = _list_orbits(motion.orbits_deg)
    weights = np.full(len(rotations), 1 / len(rotations))
    rotation_sds_rad = np.full(len(rotations), motion.rotation_sd_rad)
    old_tag = first.tag
    new_tag = second.tag
    if old_tag and new_tag and old_tag.rotation and new_tag.rotation:
        # One more hypothesis says that the cluster has turned with its tag.
        tag_rotation = np.array(new_tag.rotation) @ np.array(old_tag.rotation).T
        rotations = np.concatenate(
            [_find_camera_roll(tag_rotation) @ rotations, tag_rotation[None]]
        )
        weights = np.append(weights * (1 - motion.tag_weight), motion.tag_weight)
        rotation_sds_rad = np.append(rotation_sds_rad, motion.tag_rotation_sd_rad)
    return rotations, weights, rotation_sds_rad


def _find_camera_roll(tag_rotation: F64) -> F64:
    """Return the (3, 3) roll about the optical axis in a rotation, rounded to quarter turns.

    `tag_rotation` is the tag's (3, 3) rotation between two views. A tag's card swings, but does not
    turn on its side, so a quarter turn means that the camera was held on its side.
    """
    roll_rad = math.atan2(
        tag_rotation[1, 0] - tag_rotation[0, 1], tag_rotation[0, 0] + tag_rotation[1, 1]
    )
    quarters = round(roll_rad / (math.pi / 2))
    return np.asarray(Rotation.from_euler("z", 90 * quarters, degrees=True).as_matrix())


@cache
def _list_orbits(angles_deg: tuple[float, ...]) -> F64:
    """Return (K, 3, 3) rotations that tilt the optical axis by each angle, in all directions.

    A larger angle gets more directions, so that neighbors are about `ORBIT_STEP_DEG` apart.
    """
    vectors_deg = []
    for angle_deg in angles_deg:
        count = max(round(2 * math.pi * angle_deg / ORBIT_STEP_DEG), 1)
        for azimuth in np.linspace(0, 2 * math.pi, count, endpoint=False):
            axis = np.array([math.cos(azimuth), math.sin(azimuth), 0])
            vectors_deg.append(angle_deg * axis)
    return np.asarray(Rotation.from_rotvec(vectors_deg, degrees=True).as_matrix())


def _extend(
    beam: _Hypotheses, first: PointSet, origin_mm: F64, second: PointSet, index: int, log_odds: F64
) -> _Hypotheses:
    """Branch each hypothesis on the match of one point of the second set, and keep the best.

    Args:
        beam: The hypotheses so far.
        first: The N points that may be the match.
        origin_mm: The (3,) pivot of the poses in the first frame.
        second: The set that has the point.
        index: The point's index in `second`.
        log_odds: The (N,) log odds of each match, apart from position.

    Returns:
        The surviving branches, each with its pose updated by its match.
    """
    # Predict each point of the first set under each hypothesis. The leading axes are (H, N).
    # An offset leads from the pivot to a predicted point, and an innovation from there to the
    # observed one.
    count = len(first.centers_mm)
    offsets_mm = (first.centers_mm - origin_mm) @ beam.rotation.mT
    offsets_mm *= np.exp(beam.log_scale)[:, None, None]
    innovations_mm = second.centers_mm[index] - offsets_mm - beam.center_mm[:, None]
    # An innovation's covariance is the sum of those from the pose, the first point and the second
    # point.
    innovation_mm2 = _propagate_covariances(beam, offsets_mm, first.covariances_mm2)
    innovation_mm2 += second.covariances_mm2[index]
    precision, determinant = invert_symmetric(innovation_mm2)
    mahalanobis_squared = np.einsum("hni,hnij,hnj->hn", innovations_mm, precision, innovations_mm)

    # Score the branches, and keep the best. The last column is the branch without a match.
    log_gains = compute_t_log_density(mahalanobis_squared, determinant, 3) + log_odds
    is_taken = (beam.matches[:, None] == np.arange(count)[:, None]).any(axis=2)
    log_gains[is_taken] = -np.inf
    scores = np.column_stack([beam.log_weight[:, None] + log_gains, beam.log_weight]).ravel()
    kept = np.argsort(-scores, kind="stable")[:MAX_HYPOTHESES]
    kept = kept[scores[kept] > scores[kept[0]] - MAX_LOG_GAP]
    # Convert the flat indices to rows and columns: the hypothesis, and the point that it matches.
    parent, match_index = np.divmod(kept, count + 1)
    beam = beam.select(parent)
    is_match = match_index < count
    beam.matches[is_match, index] = match_index[is_match]

    # Update the poses. A branch without a match reads point 0, but has a Kalman gain of 0.
    branch = parent, match_index % count
    # Student's t gives a distant match less weight, so that a gross error cannot drag the pose.
    robust_weights = np.minimum(
        (T_DEGREES_OF_FREEDOM + 3) / (T_DEGREES_OF_FREEDOM + mahalanobis_squared[branch]), 1
    )
    robust_weights *= is_match
    cross_covariance = _compute_jacobians(offsets_mm[branch]) @ beam.covariance
    kalman_gain = cross_covariance.mT @ precision[branch] * robust_weights[:, None, None]
    step = (kalman_gain @ innovations_mm[branch][..., None])[..., 0]
    return _Hypotheses(
        log_weight=scores[kept],
        matches=beam.matches,
        rotation=Rotation.from_rotvec(step[:, :3]).as_matrix() @ beam.rotation,
        center_mm=beam.center_mm + step[:, 3:6],
        log_scale=beam.log_scale + step[:, 6],
        covariance=beam.covariance - kalman_gain @ cross_covariance,
    )


def _propagate_covariances(beam: _Hypotheses, offsets_mm: F64, covariances_mm2: F64) -> F64:
    """Return the (H, N, 3, 3) covariances J P Jᵀ + R C Rᵀ of the points that the poses map.

    The Jacobian J is linear in a point's (H, N, 3) offset, so both terms are one product for each
    hypothesis. That is several times faster than small products for each point.
    """
    count, points, _ = offsets_mm.shape
    homogeneous = np.concatenate([offsets_mm, np.ones((count, points, 1))], axis=2)
    offset_products = (homogeneous[..., None] * homogeneous[..., None, :]).reshape(
        count, points, 16
    )
    by_offset = (_JACOBIAN_BASIS @ beam.covariance @ _JACOBIAN_BASIS.T).reshape(count, 4, 3, 4, 3)
    from_pose = offset_products @ by_offset.transpose(0, 1, 3, 2, 4).reshape(count, 16, 9)
    turns = np.einsum("hia,hjb->habij", beam.rotation, beam.rotation).reshape(count, 9, 9)
    from_points = covariances_mm2.reshape(points, 9) @ turns
    return np.asarray(from_pose + from_points).reshape(count, points, 3, 3)


def invert_symmetric(matrices: F64) -> tuple[F64, F64]:
    """Return the inverses and determinants of symmetric (..., 3, 3) matrices.

    The adjugate formula is much faster than LAPACK for many small matrices.
    """
    (a, b, c), (_, d, e), (_, _, f) = np.moveaxis(matrices, (-2, -1), (0, 1))
    xx = d * f - e * e
    xy = c * e - b * f
    xz = b * e - c * d
    yy = a * f - c * c
    yz = b * c - a * e
    zz = a * d - b * b
    determinants = a * xx + b * xy + c * xz
    adjugates = np.stack([xx, xy, xz, xy, yy, yz, xz, yz, zz], axis=-1).reshape(matrices.shape)
    return adjugates / determinants[..., None, None], determinants


def _compute_jacobians(offsets_mm: F64) -> F64:
    """Return the (..., 3, 7) derivatives of mapped points by a pose's seven parameters.

    `offsets_mm` are the points' (..., 3) offsets from the pivot, in the second frame. The
    parameters are the rotation vector (3), the center (3) and the log scale (1).
    """
    by_rotation = (offsets_mm @ _CROSS).reshape(*offsets_mm.shape, 3)
    by_center = np.broadcast_to(np.eye(3), by_rotation.shape)
    by_log_scale = offsets_mm[..., None]
    return np.concatenate([by_rotation, by_center, by_log_scale], axis=-1)


_AT_PIVOT = _compute_jacobians(np.zeros(3))
_JACOBIAN_BASIS = np.vstack([*(_compute_jacobians(np.eye(3)) - _AT_PIVOT), _AT_PIVOT])
"""The four (3, 7) matrices whose sum, weighted by an offset's x, y, z and 1, is its Jacobian."""


def average_rotations(rotations: Sequence[F64]) -> F64:
    """Return the chordal mean of (3, 3) rotations. SciPy takes twenty times as long."""
    left, _, right = np.linalg.svd(np.sum(rotations, axis=0))
    left[:, 2] *= np.linalg.det(left @ right)
    return np.asarray(left @ right)


def compute_t_log_density(squared: F64, determinant: F64, dimensions: int) -> F64:
    """Return the log density of Student's t with `T_DEGREES_OF_FREEDOM` degrees of freedom.

    Args:
        squared: The squared Mahalanobis distances from the mean.
        determinant: The determinant of each scale matrix, which in one dimension is the variance.
        dimensions: The number of dimensions, such as 1 for a size or 3 for a position.
    """
    half = (T_DEGREES_OF_FREEDOM + dimensions) / 2
    constant = (
        gammaln(half)
        - gammaln(T_DEGREES_OF_FREEDOM / 2)
        - dimensions / 2 * np.log(T_DEGREES_OF_FREEDOM * np.pi)
    )
    return np.asarray(
        constant - np.log(determinant) / 2 - half * np.log1p(squared / T_DEGREES_OF_FREEDOM)
    )
