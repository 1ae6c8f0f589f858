"""How wrong one size is: spread of the errors of the camera and of calipers.

The camera's was fitted to the sizes of two rendered blocks (docs/growth-quality.md): most are
within 0.2 mm, with a heavy tail of fruitlets whose outline is partly covered. The calipers' follows
from the paper's mean ranges of five repeats (0.50, 0.34 and 0.71 mm below 8, to 12 and above
12 mm); the range of five normal errors is 2.326 times their standard deviation on average.
"""

from dataclasses import dataclass

import numpy as np

from fieldcam.values import Floats, SizeSource

RANGE_OF_FIVE = 2.326
"""The expected range of five standard normal values (d2 in control charts)."""
USUAL_SD_MM, SD_SPREAD, WORST_SD_MM = 0.14, 0.5, 0.5
"""The log-normal distribution of the standard deviations that the camera reports, and their cap."""


def sample_reported_sds_mm(rng: np.random.Generator, count: int) -> Floats:
    """Draw (count,) standard deviations like those that the camera reports for its errors."""
    drawn = USUAL_SD_MM * np.exp(SD_SPREAD * rng.normal(size=count))
    return np.asarray(np.minimum(drawn, WORST_SD_MM))


@dataclass(frozen=True, slots=True)
class SizingNoise:
    """A zero-mean Gaussian mixture model of sizing error that depends on the diameter."""

    weights: tuple[float, ...]
    """The mixture weights, which sum to 1."""
    limits_mm: tuple[float, ...]
    """The boundaries between size classes."""
    sds_mm: tuple[tuple[float, ...], ...]
    """The standard deviations by size class and mixture component."""

    def component_sds_mm(self, diameters_mm: Floats) -> Floats:
        """Return the (N, components) standard deviations in mm for N diameters."""
        return np.array(self.sds_mm)[np.digitize(diameters_mm, self.limits_mm)]

    def growth_sd_mm(self, start_mm: float, end_mm: float) -> float:
        """Return the overall standard deviation of the difference of two sizes."""
        sds = self.component_sds_mm(np.array([start_mm, end_mm]))
        return float(np.sqrt((sds**2 @ np.array(self.weights)).sum()))

    def sample(self, rng: np.random.Generator, diameters_mm: Floats) -> Floats:
        """Draw (N,) measurement errors in mm, one per diameter."""
        components = rng.choice(len(self.weights), diameters_mm.size, p=self.weights)
        sds = self.component_sds_mm(diameters_mm)[np.arange(diameters_mm.size), components]
        return np.asarray(rng.normal(0.0, sds))


NOISE = {
    SizeSource.CAMERA: SizingNoise((0.92, 0.08), (), ((0.165, 0.75),)),
    SizeSource.CALIPERS: SizingNoise(
        (1.0,), (8.0, 12.0), tuple((mm / RANGE_OF_FIVE,) for mm in (0.50, 0.34, 0.71))
    ),
}
