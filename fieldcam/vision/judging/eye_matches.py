"""Looks spots up in both eyes, in all directions, to see whether the eyes belong together.

A good pair's spots lie on one row, further left in the right eye. Swapped eyes
show them further right; eyes of different moments show them on other rows, the
nearer the farther off, or not at all; turned eyes move all of them alike.
"""

from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.values import Floats, ImageU8, Region

COARSE_FACTOR = 4
"""The downsampling factor of the first search."""
PATCH_PX, FINE_PATCH_PX = 19, 41
"""The patch side at coarse and at full resolution."""
REACH_X, REACH_Y = 110, 12
"""The coarse search radius in coarse pixels, or 440 by 48 px at full resolution."""
FINE_REACH_PX = 6
MAX_PATCHES = 24
MIN_SCORE, MIN_FINE_SCORE = 0.75, 0.8
"""The minimum normalized cross-correlation of a match."""
MIN_PARALLAX_MATCHES = 8
PARALLAX_GAIN = 0.6
"""Camera motion must explain the row offsets this much better than a rotated camera does."""


@dataclass(frozen=True, slots=True, eq=False)
class PatchMatches:
    """Patches matched between the left and right images."""

    searched: int
    shifts_px: Floats
    """(N, 2) left minus right x and y of the matched patches."""

    @property
    def matched_fraction(self) -> float:
        """The fraction of the searched patches that were matched."""
        return len(self.shifts_px) / max(self.searched, 1)

    @property
    def swapped_fraction(self) -> float:
        """The fraction of matches with negative disparity."""
        return float((self.shifts_px[:, 0] < 0).mean()) if len(self.shifts_px) else 0.0

    @property
    def rows_px(self) -> float | None:
        """The median row offset, left minus right, or None without matches."""
        return float(np.median(self.shifts_px[:, 1])) if len(self.shifts_px) else None

    @property
    def rows_spread_px(self) -> float | None:
        """The median absolute deviation of the row offsets."""
        if not len(self.shifts_px):
            return None
        return float(np.median(np.abs(self.shifts_px[:, 1] - np.median(self.shifts_px[:, 1]))))

    @property
    def has_vertical_parallax(self) -> bool:
        """Whether the row offset grows with disparity, as it does when the rig has moved.

        A camera that rotated on its mount shifts near and far objects equally.
        """
        ahead = self.shifts_px[self.shifts_px[:, 0] > 0]
        if len(ahead) < MIN_PARALLAX_MATCHES:
            return False
        slope = np.median(ahead[:, 1] / ahead[:, 0])
        as_moved = np.median(np.abs(ahead[:, 1] - slope * ahead[:, 0]))
        as_turned = np.median(np.abs(ahead[:, 1] - np.median(ahead[:, 1])))
        return bool(as_moved < PARALLAX_GAIN * as_turned)


def match_patches(left: ImageU8, right: ImageU8, region: Region) -> PatchMatches:
    """Match patches from a region of the left image. Both images are (H, W) grayscale."""
    size = (left.shape[1] // COARSE_FACTOR, left.shape[0] // COARSE_FACTOR)
    small = [
        np.asarray(cv2.resize(i, size, interpolation=cv2.INTER_AREA), np.uint8)
        for i in (left, right)
    ]
    spots = _find_features(small[0], region)
    found = [
        s for s in (_match_feature(left, right, small, spot) for spot in spots) if s is not None
    ]
    return PatchMatches(len(spots), np.array(found, np.float64).reshape(-1, 2))


def _find_features(small: ImageU8, region: Region) -> list[tuple[int, int]]:
    """Return textured locations in coarse pixels."""
    half = PATCH_PX // 2
    inside = np.zeros(small.shape, np.uint8)
    rows, columns = (
        slice(s.start // COARSE_FACTOR, s.stop // COARSE_FACTOR) for s in region.slices
    )
    inside[rows, columns] = 1
    inside[:half], inside[-half:], inside[:, :half], inside[:, -half:] = 0, 0, 0, 0
    corners = cv2.goodFeaturesToTrack(small, MAX_PATCHES, 0.02, PATCH_PX * 0.6, mask=inside)
    return [] if corners is None else [(round(x), round(y)) for x, y in corners.reshape(-1, 2)]


def _match_feature(
    left: ImageU8, right: ImageU8, small: list[ImageU8], spot: tuple[int, int]
) -> tuple[float, float] | None:
    coarse = _find_best_match(small[0], small[1], spot, spot, PATCH_PX, (REACH_X, REACH_Y))
    if coarse is None or coarse[2] < MIN_SCORE:
        return None
    start = (spot[0] * COARSE_FACTOR, spot[1] * COARSE_FACTOR)
    guess = (round(coarse[0] * COARSE_FACTOR), round(coarse[1] * COARSE_FACTOR))
    fine = _find_best_match(
        left, right, start, guess, FINE_PATCH_PX, (FINE_REACH_PX, FINE_REACH_PX)
    )
    if fine is None or fine[2] < MIN_FINE_SCORE:
        return None
    return start[0] - fine[0], start[1] - fine[1]


def _find_best_match(
    left: ImageU8, right: ImageU8, spot: tuple[int, int],
    guess: tuple[int, int], side: int, reach: tuple[int, int],
) -> tuple[float, float, float] | None:  # fmt: skip
    """Return x, y and score of the best match for a left patch in the right image."""
    half, (height, width) = side // 2, left.shape[:2]
    (x, y), (u, v) = spot, guess
    x0, x1 = max(u - reach[0] - half, 0), min(u + reach[0] + half + 1, width)
    y0, y1 = max(v - reach[1] - half, 0), min(v + reach[1] + half + 1, height)
    patch = left[max(y - half, 0) : y + half + 1, max(x - half, 0) : x + half + 1]
    if patch.shape != (side, side) or x1 - x0 < side or y1 - y0 < side:
        return None
    compared = cv2.matchTemplate(right[y0:y1, x0:x1], patch, cv2.TM_CCOEFF_NORMED)
    scores = np.asarray(compared, np.float32)
    row, column = np.unravel_index(int(scores.argmax()), scores.shape)
    down, across = (
        _interpolate_peak(scores[:, column], int(row)),
        _interpolate_peak(scores[row], int(column)),
    )
    return x0 + half + across, y0 + half + down, float(scores[row, column])


def _interpolate_peak(scores: npt.NDArray[np.float32], index: int) -> float:
    """Return the subpixel position of a maximum by fitting a parabola."""
    if not 0 < index < len(scores) - 1:
        return float(index)
    before, here, after = (float(s) for s in scores[index - 1 : index + 2])
    bend = before - 2 * here + after
    return index + (0.5 * (before - after) / bend if bend < 0 else 0.0)
