"""How the pixels of a rectified image move when its calibration is corrected."""

from dataclasses import dataclass
from typing import Self

import numpy as np
from numpy.polynomial.chebyshev import chebvander2d

from fieldcam.types.images import Floats
from fieldcam.types.results import PointPx

DEGREE = 5
"""The degree in x and in y, which follows a wide-angle lens's distortion to within a pixel."""
MAX_COEFFICIENT_PX = 1e6
NEWTON_STEPS = 6


@dataclass(frozen=True, slots=True)
class PixelWarp:
    """A smooth map between two rectifications of one raw image. The default moves nothing.

    The displacement is a Chebyshev series, so applying it needs neither OpenCV nor any file.
    """

    size_px: tuple[int, int] = (1, 1)
    """The image's width and height. Outside it, the displacement is that of the nearest edge."""
    coefficients_px: tuple[tuple[float, float], ...] = ()
    """The x and y displacement of each of the (DEGREE + 1)² terms, or empty for none."""

    def __post_init__(self) -> None:
        is_whole = len(self.coefficients_px) in (0, (DEGREE + 1) ** 2)
        is_bounded = (np.abs(self.coefficients_px) <= MAX_COEFFICIENT_PX).all()
        if not (is_whole and is_bounded and all(0 < side < 10**6 for side in self.size_px)):
            raise ValueError("the pixel warp is impossible")

    @classmethod
    def fit(cls, before_px: Floats, after_px: Floats, size_px: tuple[int, int]) -> Self:
        """Fit a warp by least squares to (N, 2) x, y positions that cover the image."""
        terms = _compute_terms(before_px, size_px)
        coefficients_px = np.linalg.lstsq(terms, after_px - before_px, rcond=1e-4)[0].round(2)
        if not coefficients_px.any():
            return cls()
        return cls(size_px, tuple((x, y) for x, y in coefficients_px.tolist()))

    def apply(self, point_px: PointPx) -> PointPx:
        """Return where a point of the first image is in the second."""
        if not self.coefficients_px:
            return point_px
        terms = _compute_terms(np.array([point_px], np.float64), self.size_px)
        dx, dy = (terms @ self.coefficients_px)[0].tolist()
        return point_px[0] + dx, point_px[1] + dy

    def invert(self, point_px: PointPx) -> PointPx:
        """Return where a point of the second image is in the first, by Newton's method."""
        if not self.coefficients_px:
            return point_px
        x, y = point_px
        for _ in range(NEWTON_STEPS):
            here = np.array(self.apply((x, y)))
            jacobian = np.column_stack(
                [self.apply((x + 1, y)) - here, self.apply((x, y + 1)) - here]
            )
            dx, dy = np.linalg.lstsq(jacobian, point_px - here, rcond=None)[0].tolist()
            x += dx
            y += dy
        return x, y


def _compute_terms(points_px: Floats, size_px: tuple[int, int]) -> Floats:
    x, y = np.clip(2 * points_px / size_px - 1, -1, 1).T
    return np.asarray(chebvander2d(x, y, [DEGREE, DEGREE]), np.float64)
