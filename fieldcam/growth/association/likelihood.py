"""How likely two sightings are one fruitlet, against being two different ones.

A log odds: its places differ by what stems, growth and measuring allow, and its sizes by
what a fruitlet grows, which never shrinks; two different ones lie anywhere in a cluster and
have any size.
The values were measured on rendered blocks kept for choosing (`export.study_captures`).
"""

from dataclasses import dataclass

import numpy as np
from scipy.special import log_ndtr

from fieldcam.growth.association.points import F64, ClusterPoints


@dataclass(frozen=True, slots=True)
class MatchModel:
    """A model of movement and growth between two captures. `_sd` is a standard deviation."""

    still_sd_mm: float = 2.0
    """The per-axis position error within a cluster on the same day, mostly from depth."""
    bent_sd_mm: float = 3.8
    """The same error on different days, when stems bend and fruitlets push each other aside."""
    rotation_sd_rad: float = 0.35
    """The cluster's apparent rotation about each axis, from both the camera and the spur."""
    swing_sd_mm: float = 15.0
    """The per-axis movement of the cluster's center relative to its tag."""
    spread_per_day: float = 0.045
    """The relative daily growth of the distances between fruitlet centers."""
    spread_sd_per_day: float = 0.03
    rate_mm_per_day: float = 0.45
    rate_sd_mm_per_day: float = 0.35
    size_sd_mm: float = 0.3
    """The floor on a size's standard deviation, because the worst errors go undetected."""
    reach_mm: float = 60.0
    """The side of the cube that contains a cluster's fruitlets."""
    size_range_mm: float = 8.0
    seen_fraction: float = 0.85
    """The fraction of one capture's fruitlets that the other also shows."""

    def position_sd_mm(self, days: float) -> float:
        """Return the per-axis standard deviation of a fruitlet's position."""
        return self.still_sd_mm if days == 0 else self.bent_sd_mm

    def spread_sd(self, days: float) -> float:
        """Return the standard deviation of the cluster's log scale change."""
        return 0.01 + self.spread_sd_per_day * abs(days)

    def position_log_odds(self, gaps_mm: F64, days: float) -> F64:
        """Return (..., N, M) log odds from (..., N, M, 3) position differences."""
        sd = self.position_sd_mm(days)
        log_odds = -((gaps_mm**2).sum(axis=-1)) / (2 * sd**2)
        log_odds += 3 * np.log(self.reach_mm / (sd * np.sqrt(2 * np.pi)))
        fraction = self.seen_fraction
        log_odds += np.log(fraction / (1 - fraction) ** 2) / 2
        return np.asarray(log_odds)

    def size_log_odds(self, first: ClusterPoints, second: ClusterPoints, days: float) -> F64:
        """Return (N, M) log odds from the sizes, or 0 where either size is missing."""
        grown_mm = second.diameters_mm[None, :] - first.diameters_mm[:, None]
        error_mm = np.hypot.outer(*(np.fmax(p.sds_mm, self.size_sd_mm) for p in (first, second)))
        odds = self._growth_log_density(grown_mm, error_mm, days) + np.log(self.size_range_mm)
        return np.asarray(np.where(np.isfinite(odds), odds, 0.0))

    def _growth_log_density(self, grown_mm: F64, error_mm: F64, days: float) -> F64:
        """Return the log density of zero-truncated normal growth plus a normal error."""
        mean_mm, sd_mm = self.rate_mm_per_day * days, self.rate_sd_mm_per_day * days
        total_mm = np.hypot(sd_mm, error_mm)
        density = -(((grown_mm - mean_mm) / total_mm) ** 2) / 2
        density -= np.log(total_mm * np.sqrt(2 * np.pi))
        if days == 0:
            return np.asarray(density)
        likely = (grown_mm * sd_mm**2 + mean_mm * error_mm**2) / (sd_mm * error_mm * total_mm)
        return np.asarray(density + log_ndtr(likely) - log_ndtr(mean_mm / sd_mm))
