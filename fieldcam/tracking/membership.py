"""Deciding which of a reconstruction's fruitlets belong to the tagged cluster.

A cluster is the fruit that shares a spur. Every way to divide the fruitlets into the tagged cluster
and its neighbors is weighed by how well the stalks of each group meet, and by how near the tagged
group's spur is to the tag and its fruit to the point that the camera circled. If no stalk is known,
a spur is only known to be near its fruit, which favors compact groups. No direction is special: the
tag may hang on any side. A landmark may also be a false positive, such as a round leaf, which is
likelier the more views should have seen it.

A set of fruitlets is written as an integer whose bits are its members.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache

import numpy as np
import numpy.typing as npt

from fieldcam.tracking.alignment import Ints, compute_t_log_density, invert_symmetric
from fieldcam.tracking.spurs import Stalk
from fieldcam.tracking.tracks import F64

MAX_CANDIDATES = 11
"""Only this many fruitlets, the nearest, are considered. The work triples with each one."""
FRUIT_SD_MM, SD_PER_DIAMETER = 10.0, 0.7
"""The spread of a cluster's fruitlets along each axis, which grows once they touch."""
FRUITLETS_PER_CLUSTER = 4.0
NEIGHBORS_PER_MM3 = 3e-7
"""The density of other clusters."""
MAX_NEIGHBORS = 4
TAG_TO_SPUR_SD_MM, SPUR_TO_FRUIT_SD_MM = 30.0, 18.0
"""The offsets along each axis from a tag to its spur, and on to the middle of the fruit.

In the paper's real frames, the medians are 35 mm to the spur and 28 mm from there to a fruitlet.
"""
TAG_SD_MM = math.hypot(TAG_TO_SPUR_SD_MM, SPUR_TO_FRUIT_SD_MM)
WRONG_STALK_RATE = 0.05
"""The fraction of the fruitlets whose views agree on a stalk that is not theirs."""
UNAIMED_PROBABILITY = 0.2
"""The probability that a single photo was not aimed at the cluster, like those of the paper."""
AIM_SD_MM, VIEW_AIM_SD_MM = 18.0, 20.0
"""The errors of the aim which all views share, and which each one adds."""
AIM_PRIOR_SD_MM = 1000.0
FALSE_POSITIVES_PER_MM3 = 3e-5
"""The typical density of fruitlets in a cluster, to which a false positive's odds refer."""
NONE_LOG_ODDS = -3.0
"""The odds that no view shows any fruitlet of the tagged cluster."""


@dataclass(frozen=True, slots=True, eq=False)
class TargetPrior:
    """The prior on the tagged cluster's position, from the tag and the cameras' viewing rays."""

    tag_mm: F64 | None
    """The (3,) center of the tag."""
    cameras_mm: F64
    """The (V, 3) position of each view's camera."""
    viewing_rays: F64
    """The (V, 3) unit vector through the center of each view's image."""

    def compute_log_density(self, centers_mm: F64, variances_mm2: F64) -> F64:
        """Return the (K,) log density per mm³ that the tagged cluster is at each of some centers.

        The cluster is expected near the tag, and near the point at which the cameras were aimed.

        Args:
            centers_mm: (K, 3) candidate centers in the reconstruction's frame.
            variances_mm2: The (K,) variance of each candidate along every axis.
        """
        # Find the aim point as the least-squares intersection of the lines of sight. A weak prior
        # supplies its range if there is only one line.
        across = np.eye(3) - self.viewing_rays[:, :, None] * self.viewing_rays[:, None]
        precision = across.sum(axis=0) / VIEW_AIM_SD_MM**2 + np.eye(3) / AIM_PRIOR_SD_MM**2
        pull = np.einsum("vij,vj->i", across, self.cameras_mm) / VIEW_AIM_SD_MM**2
        prior_mm = centers_mm.mean(axis=0) if self.tag_mm is None else self.tag_mm
        mean_mm = np.linalg.solve(precision, pull + prior_mm / AIM_PRIOR_SD_MM**2)
        covariance = np.linalg.inv(precision) + AIM_SD_MM**2 * np.eye(3)
        if self.tag_mm is None:
            return _compute_log_density(centers_mm - mean_mm, covariance, variances_mm2)
        tag_covariance = TAG_SD_MM**2 * np.eye(3)
        # The aim and the tag are two estimates of the center, which a Kalman gain combines.
        gain = tag_covariance @ np.linalg.inv(covariance + tag_covariance)
        mean_mm = self.tag_mm + gain @ (mean_mm - self.tag_mm)
        aimed = _compute_log_density(centers_mm - mean_mm, gain @ covariance, variances_mm2)
        unaimed = _compute_log_density(centers_mm - self.tag_mm, tag_covariance, variances_mm2)
        # Mix in the case that the camera was not aimed at the cluster. More views make it rarer.
        unaimed_probability = UNAIMED_PROBABILITY ** math.sqrt(len(self.viewing_rays))
        return np.logaddexp(
            aimed + math.log(1 - unaimed_probability), unaimed + math.log(unaimed_probability)
        )


def _compute_log_density(offsets_mm: F64, covariance_mm2: F64, variances_mm2: F64) -> F64:
    """Return the (K,) log density of (K, 3) offsets under Student's t.

    All share the (3, 3) covariance, to which each adds its own variance along every axis.
    """
    along_axes, axes = np.linalg.eigh(covariance_mm2)
    spread = along_axes + variances_mm2[:, None]
    squared = ((offsets_mm @ axes) ** 2 / spread).sum(axis=1)
    return compute_t_log_density(squared, spread.prod(axis=1), 3)


def estimate_membership(
    centers_mm: F64,
    stalks: Sequence[Stalk],
    diameter_mm: float,
    prior: TargetPrior,
    log_odds: F64,
    false_positive_log_odds: F64,
) -> tuple[F64, npt.NDArray[np.bool_]]:
    """Estimate which fruitlets belong to the tagged cluster, by summing over all partitions.

    Each subset of the fruitlets is tried as the tagged cluster. Its weight is how well it fits as
    that cluster, times how well the other fruitlets fit as neighbors or false positives. A
    fruitlet's probability is the fraction of the total weight in the subsets that contain it.

    Args:
        centers_mm: The (N, 3) centers of at least one fruitlet.
        stalks: The stalk of each, in the same frame.
        diameter_mm: Their typical diameter.
        prior: Where the tagged cluster should be.
        log_odds: (N,) The evidence, apart from its position, that each is the cluster's.
        false_positive_log_odds: (N,) The evidence, apart from its position, that each is no
            fruitlet.

    Returns:
        The (N,) probabilities, and the (N,) mask of the fruitlets that are probably in one cluster
        with the likeliest one.
    """
    variance_mm2 = math.hypot(FRUIT_SD_MM, SD_PER_DIAMETER * diameter_mm) ** 2
    # Only the fruitlets that are likeliest on their own are candidates, to limit the work.
    log_density_alone = prior.compute_log_density(
        centers_mm, np.full(len(centers_mm), variance_mm2)
    )
    score_alone = log_density_alone + log_odds - np.logaddexp(0, false_positive_log_odds)
    candidates = np.argsort(-score_alone, kind="stable")[:MAX_CANDIDATES]

    # Weigh each set of candidates as the tagged cluster and as a neighbor. Set 0 is the empty one.
    # `members` has a row for each of the other sets, and a column for each candidate.
    members = _list_members(len(candidates))[1:]
    as_group, means_mm = _compute_group_likelihoods(members, centers_mm[candidates], variance_mm2)
    as_tagged = as_group + prior.compute_log_density(means_mm, variance_mm2 / members.sum(axis=1))
    tagged_by_stalks, neighbor_by_stalks = _weigh_stalks(
        members, centers_mm[candidates], [stalks[k] for k in candidates], variance_mm2, prior.tag_mm
    )
    as_tagged += tagged_by_stalks + members @ log_odds[candidates]
    as_tagged = np.append(NONE_LOG_ODDS, as_tagged)
    as_neighbor = np.append(0, NEIGHBORS_PER_MM3 * np.exp(as_group + neighbor_by_stalks))

    # Weigh the candidates that each set leaves out. They form neighboring clusters, or are single.
    # A single one is a false positive, or is all that the views show of a neighbor.
    as_false_positive = FALSE_POSITIVES_PER_MM3 * np.exp(false_positive_log_odds[candidates])
    in_groups = _sum_partitions(as_neighbor)
    # The sets are in order, so the reverse order has the complement of each.
    complement_weights = _add_singletons(in_groups, as_false_positive + NEIGHBORS_PER_MM3)[::-1]
    tiny = np.finfo(float).tiny
    log_weights = as_tagged + np.log(complement_weights.clip(min=tiny))
    weights = np.exp(log_weights - log_weights.max())
    probabilities = np.zeros(len(centers_mm))
    probabilities[candidates] = weights[1:] @ members / weights.sum()

    # The single likeliest set can be too small. The members are instead the fruitlets that share
    # the cluster with the likeliest fruitlet in more than half of the weight.
    best = probabilities[candidates].argmax()
    with_best = weights[1:] * members[:, best]
    # They must also outweigh half of the case that no candidate is in the tagged cluster. There, a
    # single one gets no weight as a partly seen neighbor, because it may as well be the tagged one.
    weight_of_none = (
        weights[0]
        * _add_singletons(in_groups, as_false_positive)[-1]
        / max(complement_weights[0], tiny)
    )
    is_member = np.zeros(len(centers_mm), np.bool_)
    is_member[candidates] = with_best @ members > max(with_best.sum(), weight_of_none) / 2
    return probabilities.clip(max=1), is_member


def _compute_group_likelihoods(
    members: Ints, points_mm: F64, variance_mm2: float
) -> tuple[F64, F64]:
    """Return the (S,) log likelihood of each set as one group, and its (S, 3) mean.

    `members` is (S, N), and says which of the (N, 3) points each nonempty set has. The number of
    members has a Poisson prior, and the group's center is integrated out.
    """
    counts = members.sum(axis=1)
    means_mm = members @ points_mm / counts[:, None]
    scatter_mm2 = members @ (points_mm**2).sum(axis=1) - counts * (means_mm**2).sum(axis=1)
    log_prior = counts * math.log(FRUITLETS_PER_CLUSTER) - FRUITLETS_PER_CLUSTER
    log_normalizer = 1.5 * ((counts - 1) * math.log(2 * math.pi * variance_mm2) + np.log(counts))
    return log_prior - scatter_mm2 / (2 * variance_mm2) - log_normalizer, means_mm


def _weigh_stalks(
    members: Ints, centers_mm: F64, stalks: Sequence[Stalk], variance_mm2: float, tag_mm: F64 | None
) -> tuple[F64, F64]:
    """Return the (S,) log odds that its stalks add to each set: as the tagged one, and as another.

    Both are 0 if no stalk is known. The arguments are as for `_compute_group_likelihoods`, with all
    nonempty sets in order.
    """
    counts = members.sum(axis=1)
    means_mm = members @ centers_mm / counts[:, None]
    # Without its stalks, a set's spur is only known to be near the middle of its fruit.
    prior_mm2 = SPUR_TO_FRUIT_SD_MM**2 + variance_mm2 / counts
    ends_mm = centers_mm + [stalk.offset_mm for stalk in stalks]
    precisions = np.array([stalk.precision for stalk in stalks])
    pulls = np.einsum("nij,nj->ni", precisions, ends_mm)
    precision = np.tensordot(members, precisions, axes=1) + np.eye(3) / prior_mm2[:, None, None]
    pull = members @ pulls + means_mm / prior_mm2[:, None]
    spurs_mm2, determinants = invert_symmetric(precision)
    spurs_mm = np.einsum("sij,sj->si", spurs_mm2, pull)

    # This is the likelihood of the stalks' ends with the spur integrated out, relative to that with
    # a spur for each. A term that only one stalk's end decides would cancel, and is left out.
    squared = (means_mm**2).sum(axis=1) / prior_mm2 - (pull * spurs_mm).sum(axis=1)
    log_likelihoods = -(squared + np.log(determinants * prior_mm2**3)) / 2
    singles = 2 ** np.arange(len(stalks)) - 1
    agreement = log_likelihoods - members @ log_likelihoods[singles]
    if tag_mm is None:
        return (_allow_wrong_stalks(members, agreement),) * 2

    # `TargetPrior` has judged the distance to the tag by the fruit, which the spur now replaces.
    tag_mm2 = TAG_TO_SPUR_SD_MM**2 * np.eye(3)
    inverses, determinants = invert_symmetric(spurs_mm2 + tag_mm2)
    squared = np.einsum("si,sij,sj->s", spurs_mm - tag_mm, inverses, spurs_mm - tag_mm)
    by_spur = compute_t_log_density(squared, determinants, 3)
    by_fruit = _compute_log_density(means_mm - tag_mm, tag_mm2, prior_mm2)
    as_tagged = _allow_wrong_stalks(members, agreement + by_spur - by_fruit)
    return as_tagged, _allow_wrong_stalks(members, agreement)


def _allow_wrong_stalks(members: Ints, log_odds: F64) -> F64:
    """Return each set's (S,) log odds if any of its stalks may be wrong, and so say nothing.

    `log_odds` are those with all stalks right. Each subset of a set may be the right ones.
    """
    as_right = np.exp(log_odds) * (1 - WRONG_STALK_RATE) ** members.sum(axis=1)
    as_wrong = np.full(members.shape[1], WRONG_STALK_RATE)
    return np.log(_add_singletons(np.append(1, as_right), as_wrong)[1:])


def _sum_partitions(as_group: F64) -> F64:
    """Return, for each set, the total weight of all ways to divide it into groups.

    `as_group` is the (2^N,) weight of each set as one group, indexed by the set's bit mask. A
    partition has at most `MAX_NEIGHBORS` groups, and its weight is the product of theirs.
    """
    member_count = len(as_group).bit_length() - 1
    part, rest = _list_splits(member_count)
    # Each round allows one more group. Only the empty set can be divided into none.
    into_k_groups = np.zeros(len(as_group))
    into_k_groups[0] = 1.0
    total = into_k_groups
    for _ in range(MAX_NEIGHBORS):
        products = as_group[part] * into_k_groups[rest]
        sums = np.bincount(part | rest, weights=products, minlength=len(as_group))
        into_k_groups = np.asarray(sums, np.float64)
        total = total + into_k_groups
    return np.asarray(total, np.float64)


def _add_singletons(in_groups: F64, as_single: F64) -> F64:
    """Return each set's total weight of partitions, if any member may also be in no group.

    Args:
        in_groups: The (2^N,) totals if every member is in a group, as from `_sum_partitions`.
        as_single: The (N,) weight of each member when it is alone.
    """
    total = in_groups.copy()
    for k, weight in enumerate(as_single):
        by_bit = total.reshape(-1, 2, 2**k)  # This is a view, whose middle axis is bit k.
        # A set with member k gains the partitions of the same set without k, with k alone.
        by_bit[:, 1] += weight * by_bit[:, 0]
    return total


@cache
def _list_members(count: int) -> Ints:
    """Return a (2^count, count) table of all subsets of `count` items, with 1 for each member.

    Row i holds the bits of the integer i, so row 0 is the empty set.
    """
    sets = np.arange(2**count)[:, None]
    return (sets >> np.arange(count)) & 1


@cache
def _list_splits(count: int) -> tuple[Ints, Ints]:
    """Return every way to split one group off a subset of `count` items, as two bit mask arrays.

    The first array holds the group, and the second the rest. The group always has the subset's
    highest member, so that repeated splitting reaches each partition into groups exactly once.
    """
    part = np.zeros(1, np.intp)
    rest = np.zeros(1, np.intp)
    for bit in 2 ** np.arange(count):
        # Each member is in neither set, in the first, or in the second.
        part = np.concatenate([part, part | bit, part])
        rest = np.concatenate([rest, rest, rest | bit])
    has_highest = part > rest
    return part[has_highest], rest[has_highest]
