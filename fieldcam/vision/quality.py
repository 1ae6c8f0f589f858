"""Image quality measurements on which the verdict is based.

They cover exposure, blur, depth coverage and stereo consistency.

Blur is measured on the tag's edges, or on all edges if there is no tag. It is the standard
deviation in pixels in the worst direction, because camera motion blurs only the edges that are
perpendicular to it.

Stereo consistency is measured by matching patches in two dimensions. In a good pair, matches lie on
the same row and further left in the right image. With swapped cameras they lie further right. In
unsynchronized images they are missing, or their row offset grows with disparity. A rotated camera
shifts all of them equally.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import product

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    Calibration,
    Detection,
    DisparityWindow,
    Expectation,
    FloatMap,
    Floats,
    ImageU8,
    Region,
    StereoPair,
    TagPose,
)
from fieldcam.vision.calibration.drift import TAG_SIZE_BIAS, compute_tag_size_error
from fieldcam.vision.calibration.rectification import as_gray

COARSE_FACTOR = 4
"""The downsampling factor of the first search."""
PATCH_PX, FINE_PATCH_PX = 19, 41
"""The patch side at coarse and at full resolution."""
REACH_X, REACH_Y = 110, 12
"""The coarse search radius in coarse pixels, or 440 by 48 px at full resolution."""
RAW_REACH_Y = 30
"""Before rectification, the rows of real ZEDs differ by up to 54 px."""
FINE_REACH_PX = 6
MAX_PATCHES, MAX_RETRY_PATCHES = 24, 96
MIN_FOUND = 0.4
"""If a smaller fraction of patches is matched, the two images may show different scenes."""
MIN_SCORE, MIN_FINE_SCORE = 0.75, 0.8
"""The minimum normalized cross-correlation of a match."""
MIN_PARALLAX_MATCHES = 8
PARALLAX_GAIN = 0.6
"""Camera motion must explain the row offsets this much better than a rotated camera does."""
CORNER_PX, MAX_CORNERS = 11, 60
CORNER_COLUMNS_PX, CORNER_ROWS_PX = 2.5, 1.0
"""How far a corner may be from its expected column to be found, and from its row to be aligned."""
MIN_ALIGNED_CORNERS, MIN_ALIGNED_CORNER_FRACTION = 9, 0.6
"""A rolled or zoomed camera leaves a band of aligned corners, but not most of those found."""
PROFILE_FRACTION = 0.11
"""A fraction of the tag's shortest side. The black border and white margin are each about 1/8."""
STEP_PX = 0.25
MARGIN = 0.12
"""The fraction skipped at each end of a side, where the adjacent sides distort the profile."""
SIDE_SEGMENTS = 8
"""The number of segments per side, so that a bend or stain in one can be ignored."""
LOW, HIGH = 0.2, 0.8
NORMAL_WIDTH = 1.683
"""The distance between `LOW` and `HIGH` on a blurred step, in standard deviations."""
MIN_RISE = 12.0
"""In gray levels. Fainter edges are ignored."""
TAG_CELLS, CELL_SAMPLES = 8, 16
"""The cells across a tag's black square, whose border is one cell wide, and the samples in each."""
MIN_BORDER_PROFILES = 4
FINE_PX, COARSE_PX = 1.0, 2.0
"""The two Gaussian blurs at which scene edges are compared."""
DIRECTIONS = 4
STRONGEST, MIN_EDGES = 300, 60
"""Edge counts per direction. Noise edges outnumber real ones but are weaker."""
SHARPEST = 0.75
"""The quantile of these edges to use, because even a sharp image has soft edges."""
MIN_SLOPE = 2.0
"""In gray levels per pixel."""
CLIPPED = 250
LIT = 100
"""A gray level that flash-lit surfaces reach in a good image and a night sky does not."""
CARD_SIDES = 1.6
"""The distance, in tag sides, by which a card may extend beyond its tag."""
WHITE_QUANTILE = 0.95
MIN_CONTRAST = 15
"""The minimum gray level range of an image that is not blank."""
CENTER_FRACTION = 0.6
"""The fraction of each image side that is evaluated if there is no tag."""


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


def match_patches(
    left: ImageU8, right: ImageU8, region: Region, is_raw: bool = False
) -> PatchMatches:
    """Find textured patches of the left image in the right one and measure their shifts.

    Patches come from `region`. If few of them match, as when leaves are close, many more are taken
    from the middle of the image. Both images are (H, W) grayscale. In a pair that `is_raw`, more
    rows are searched.
    """
    size = (left.shape[1] // COARSE_FACTOR, left.shape[0] // COARSE_FACTOR)
    small = [
        np.asarray(cv2.resize(i, size, interpolation=cv2.INTER_AREA), np.uint8)
        for i in (left, right)
    ]
    middle = get_central_region(left.shape[1], left.shape[0])
    reach = REACH_X, RAW_REACH_Y if is_raw else REACH_Y
    for area, most in ((region, MAX_PATCHES), (middle, MAX_RETRY_PATCHES)):
        spots = _find_features(small[0], area, most)
        shifts = (_match_feature(left, right, small, spot, reach) for spot in spots)
        found = [shift for shift in shifts if shift is not None]
        if len(found) >= MIN_FOUND * len(spots):
            break
    return PatchMatches(len(spots), np.array(found, np.float64).reshape(-1, 2))


def is_disparity_confirmed(pair: StereoPair, window: DisparityWindow) -> bool:
    """Return whether most corners of the left image are where a disparity map puts them.

    Close up, leaves look so different to the two cameras that a patch large enough for a blind
    search seldom matches. With the disparity as a guide, a small one will do. Edges would not,
    because some disparity makes a slanted edge fit on any row.
    """
    left, right = as_gray(pair.left), as_gray(pair.right)
    region = window.region
    is_known = np.isfinite(window.disparity_px).astype(np.uint8)
    corners: cv2.typing.MatLike | None = cv2.goodFeaturesToTrack(
        left[region.slices], MAX_CORNERS, 0.01, CORNER_PX, mask=is_known, blockSize=7
    )
    if corners is None:
        return False
    is_aligned: list[bool] = []
    for column, row in corners.reshape(-1, 2).astype(int).tolist():
        spot = region.x0 + column, region.y0 + row
        x, y = spot[0] - round(window.disparity_px[row, column]), spot[1]
        found = _find_best_match(left, right, spot, (x, y), CORNER_PX, (FINE_REACH_PX,) * 2)
        if found and found[2] >= MIN_FINE_SCORE and abs(found[0] - x) < CORNER_COLUMNS_PX:
            is_aligned.append(abs(found[1] - y) < CORNER_ROWS_PX)
    needed = max(MIN_ALIGNED_CORNERS, MIN_ALIGNED_CORNER_FRACTION * len(is_aligned))
    return sum(is_aligned) >= needed


def _find_features(small: ImageU8, region: Region, most: int) -> list[tuple[int, int]]:
    """Return textured locations in coarse pixels."""
    half = PATCH_PX // 2
    inside = np.zeros(small.shape, np.uint8)
    rows, columns = (
        slice(s.start // COARSE_FACTOR, s.stop // COARSE_FACTOR) for s in region.slices
    )
    inside[rows, columns] = 1
    inside[:half] = 0
    inside[-half:] = 0
    inside[:, :half] = 0
    inside[:, -half:] = 0
    corners = cv2.goodFeaturesToTrack(small, most, 0.02, PATCH_PX * 0.6, mask=inside)
    return [] if corners is None else [(round(x), round(y)) for x, y in corners.reshape(-1, 2)]


def _match_feature(
    left: ImageU8,
    right: ImageU8,
    small: list[ImageU8],
    spot: tuple[int, int],
    reach: tuple[int, int],
) -> tuple[float, float] | None:
    """Return a left patch's (x, y) shift between the images, or None without a match.

    The patch at `spot` is matched in the downsampled pair `small`, and then refined at full
    resolution.
    """
    coarse = _find_best_match(small[0], small[1], spot, spot, PATCH_PX, reach)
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
    """Return x, y and score of the best match for a left patch in the right image.

    The patch is `side` pixels wide and centered on `spot`. The search extends `reach` (x, y) pixels
    around `guess`. The result is None if the patch does not fit.
    """
    half = side // 2
    height, width = left.shape[:2]
    x, y = spot
    u, v = guess
    x0, x1 = max(u - reach[0] - half, 0), min(u + reach[0] + half + 1, width)
    y0, y1 = max(v - reach[1] - half, 0), min(v + reach[1] + half + 1, height)
    patch = left[max(y - half, 0) : y + half + 1, max(x - half, 0) : x + half + 1]
    if patch.shape != (side, side) or x1 - x0 < side or y1 - y0 < side:
        return None
    compared = cv2.matchTemplate(right[y0:y1, x0:x1], patch, cv2.TM_CCOEFF_NORMED)
    scores = np.asarray(compared, np.float32)
    row, column = np.unravel_index(int(scores.argmax()), scores.shape)
    down = _interpolate_peak(scores[:, column], int(row))
    across = _interpolate_peak(scores[row], int(column))
    return x0 + half + across, y0 + half + down, float(scores[row, column])


def _interpolate_peak(scores: npt.NDArray[np.float32], index: int) -> float:
    """Return the subpixel position of a maximum by fitting a parabola."""
    if not 0 < index < len(scores) - 1:
        return float(index)
    before, here, after = (float(s) for s in scores[index - 1 : index + 2])
    bend = before - 2 * here + after
    return index + (0.5 * (before - after) / bend if bend < 0 else 0.0)


@dataclass(frozen=True, slots=True, eq=False)
class Quality:
    """The image quality of one pair. Gray levels are 0 to 255 in the left image."""

    fruit_brightness: float | None
    """The median gray level of the target's fruitlets, or else of all. None if there are none."""
    white_level: float
    """The 95th percentile around the tag, or in the image center if there is no tag."""
    right_white_ratio: float
    """The white level of the whole right image divided by that of the left."""
    clipped_fraction: float
    """The fraction of saturated pixels on the fruitlets, or else on lit areas but the card."""
    tag_blur_px: float | None
    """Standard deviation of the blur across the tag's edges, in its worst direction."""
    edge_blur_px: float | None
    """The blur of the region's sharpest edges.

    None if the tag's blur is known or the image is blank, and infinite if it has no edges.
    """
    depth_fraction: float
    """The fraction of fruitlet pixels that have a disparity."""
    matches: PatchMatches
    tag_bleed: float | None = None
    """The relative error of the tag's side that white bleeding into its border causes."""


@dataclass(frozen=True, slots=True, eq=False)
class PhotoEvidence:
    """All inputs to the verdict."""

    tag: TagPose | None
    """The selected tag in the left image."""
    right_tag: TagPose | None
    """The same tag in the right image."""
    tags_seen: tuple[TagPose, ...]
    expectation: Expectation
    fruitlets: tuple[Detection, ...]
    faint_px: tuple[tuple[float, float], ...]
    """The centers (x, y) of detections that scored below the threshold."""
    window: DisparityWindow
    calibration: Calibration
    quality: Quality
    tag_size_mm: float
    torn: tuple[str, ...] = ()
    """The sides whose image is incomplete."""
    other_family: str = ""
    """The family of an unsupported tag that was seen instead of a tag36h11, or empty."""
    other_camera: bool = False
    """Whether the calibration file names different cameras than those that took the pair."""
    has_flash: bool = False
    is_one_frame: bool = False
    was_rectified: bool = False
    """These three are as in `StereoPair`."""
    is_disparity_confirmed: bool = False
    """Whether the right image shows the left one's corners where the disparity map predicts."""

    @property
    def bleed_corrected_tag_mm(self) -> float:
        """The printed tag side, less any bleed beyond the usual `TAG_SIZE_BIAS`."""
        bleed = self.quality.tag_bleed
        return self.tag_size_mm if bleed is None else self.tag_size_mm * (1 + bleed - TAG_SIZE_BIAS)

    @property
    def tag_size_error(self) -> float | None:
        """The tag side's (measured - printed) / printed at the usual bleed, or None if unknown."""
        if self.tag is None or self.right_tag is None:
            return None
        return compute_tag_size_error(
            (self.tag, self.right_tag), self.calibration, self.bleed_corrected_tag_mm
        )

    @property
    def target(self) -> tuple[Detection, ...]:
        """The fruitlets of the tagged cluster."""
        return tuple(f for f in self.fruitlets if f.in_target)


def measure_tag_blur_px(gray: ImageU8, tag: TagPose) -> float | None:
    """Measure the blur of the worse pair of opposite tag sides in an (H, W) image.

    Returns:
        The blur, or None if it cannot be measured.
    """
    corners = np.array(tag.corners_px, np.float64)
    ends = np.roll(corners, -1, axis=0)
    reach_px = PROFILE_FRACTION * float(np.linalg.norm(ends - corners, axis=1).min())
    sides = [_side_blur_px(gray, corners[i], ends[i], reach_px) for i in range(4)]
    pairs = [[s for s in (sides[i], sides[i + 2]) if s is not None] for i in range(2)]
    blurs = [min(pair) for pair in pairs if pair]
    return max(blurs) if len(blurs) == 2 else None


def measure_tag_bleed(gray: ImageU8, tag: TagPose) -> float | None:
    """Measure by which fraction bright or soft light changes a tag's side in an (H, W) image.

    White bleeds into the black border from outside and from the white cells inside alike, so the
    border's center line stays where it is while the corners move inward.

    Returns:
        The relative change, which is negative for a tag that looks smaller, or None if too little
        of the border is clear.
    """
    side = TAG_CELLS * CELL_SAMPLES
    margin = CELL_SAMPLES // 2
    square = np.array([(0, side), (side, side), (side, 0), (0, 0)], np.float32) + margin - 0.5
    homography = cv2.getPerspectiveTransform(np.array(tag.corners_px, np.float32), square)
    card = cv2.warpPerspective(gray, homography, (side + 2 * margin,) * 2).astype(np.float64)
    depths = (np.arange(2 * CELL_SAMPLES) + 0.5 - margin) / CELL_SAMPLES
    centers = []
    for turn, cell in product(range(4), range(1, TAG_CELLS - 1)):
        middle = margin + cell * CELL_SAMPLES + CELL_SAMPLES // 2
        strip = np.rot90(card, turn)[middle - margin // 2 : middle + margin // 2, : len(depths)]
        profile = strip.mean(axis=0)
        dimmer, brighter = sorted(profile[[0, -1]] - profile.min())
        if dimmer > max(MIN_RISE, HIGH * brighter):  # The border has white on both sides here.
            darkness = (profile.min() + dimmer - profile).clip(min=0)
            centers.append(np.average(depths, weights=darkness))
    if len(centers) < MIN_BORDER_PROFILES:
        return None
    # Opposite center lines are one cell less apart than the square is wide.
    return (TAG_CELLS - 1) / (TAG_CELLS - 2 * float(np.median(centers))) - 1


def measure_edge_blur_px(gray: ImageU8) -> float | None:
    """Measure the blur of an (H, W) image's sharpest edges, or return None if too few.

    After Gaussian smoothing by 1 and 2 px, the slopes of an edge with blur s have the ratio
    sqrt((s^2 + 4) / (s^2 + 1)).
    """
    image = gray.astype(np.float32)
    fine = _compute_gradients(image, FINE_PX)
    coarse = _compute_gradients(image, COARSE_PX)
    steepness = cv2.magnitude(*fine)
    clear = steepness > MIN_SLOPE
    clear &= steepness >= cv2.dilate(steepness, np.ones((3, 3), np.uint8)) * 0.95
    angle = np.arctan2(fine[1][clear], fine[0][clear])
    sector = np.round(angle / (np.pi / DIRECTIONS)).astype(int) % DIRECTIONS
    both = (steepness[clear], cv2.magnitude(*coarse)[clear])
    slopes = np.stack(both).astype(np.float32)
    blurs = [_estimate_blur(slopes[:, sector == k]) for k in range(DIRECTIONS)]
    known = [b for b in blurs if b is not None]
    return max(known) if known else None


def _compute_gradients(image: FloatMap, blur_px: float) -> tuple[FloatMap, FloatMap]:
    """Return the x and y gradients of an image after a Gaussian blur of `blur_px`."""
    soft = cv2.GaussianBlur(image, (0, 0), blur_px)
    columns = np.asarray(cv2.Sobel(soft, cv2.CV_32F, 1, 0, scale=1 / 8), np.float32)
    rows = np.asarray(cv2.Sobel(soft, cv2.CV_32F, 0, 1, scale=1 / 8), np.float32)
    return columns, rows


def _estimate_blur(slopes: FloatMap) -> float | None:
    """Estimate blur from (2, N) edge slopes after the fine and the coarse Gaussian."""
    if slopes.shape[1] < MIN_EDGES:
        return None
    fine, coarse = slopes[:, np.argsort(-slopes[0])[:STRONGEST]]
    ratio = float(np.quantile(fine / np.maximum(coarse, 1e-3), SHARPEST))
    squared = min(max(ratio, 1.02), COARSE_PX / FINE_PX - 0.02) ** 2
    return float(np.sqrt((COARSE_PX**2 - squared * FINE_PX**2) / (squared - 1)))


def _side_blur_px(gray: ImageU8, start: Floats, end: Floats, reach_px: float) -> float | None:
    """Return the median blur of the segments of one side."""
    length_px = float(np.linalg.norm(end - start))
    along = (end - start) / length_px
    outward = np.array([-along[1], along[0]])
    offsets_px = np.arange(-reach_px, reach_px + STEP_PX / 2, STEP_PX)
    fractions = np.linspace(
        MARGIN, 1 - MARGIN, SIDE_SEGMENTS * max(2, int(length_px / SIDE_SEGMENTS))
    )
    points = (start + fractions[:, None] * (end - start))[:, None] + offsets_px[:, None] * outward
    columns, rows = (np.ascontiguousarray(points[..., i], np.float32) for i in range(2))
    gray_levels = cv2.remap(gray, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
    profiles = (
        gray_levels.astype(np.float64).reshape(SIDE_SEGMENTS, -1, len(offsets_px)).mean(axis=1)
    )
    blurs = [b for b in map(_profile_blur_px, profiles) if b is not None]
    return float(np.median(blurs)) if len(blurs) > SIDE_SEGMENTS // 2 else None


def _profile_blur_px(profile: Floats) -> float | None:
    """Return the blur of a black-to-white step that is sampled every `STEP_PX`."""
    # Trim the profile, which may reach a white cell inside or the background outside.
    first = int(profile[: len(profile) // 2].argmin())
    last = len(profile) // 2 + int(profile[len(profile) // 2 :].argmax())
    profile = profile[first : last + 1]
    dark = float(profile[0])
    light = float(profile[-1])
    if light - dark < MIN_RISE:
        return None
    level = np.maximum.accumulate((profile - dark) / (light - dark))
    low, high = (float(np.interp(cut, level, np.arange(len(level)))) for cut in (LOW, HIGH))
    return (high - low) * STEP_PX / NORMAL_WIDTH


def measure_pair_quality(pair: StereoPair, region: Region, tag: TagPose | None) -> Quality:
    """Measure the quality of a pair as if it showed no fruit. `region` is the searched area."""
    left, right = as_gray(pair.left), as_gray(pair.right)
    evaluated = get_central_region(*pair.size_px) if tag is None else region
    around = left[evaluated.slices]
    # A flash often saturates the white card, which does no harm.
    is_lit = around >= LIT
    if tag is not None:
        corners = np.array(tag.corners_px)
        card = Region.around(corners.tolist(), CARD_SIDES * np.ptp(corners, axis=0).max())
        is_lit[card.intersect(evaluated).slices_in(evaluated)] = False
    tag_blur = None if tag is None else measure_tag_blur_px(left, tag)
    return Quality(
        fruit_brightness=None,
        white_level=measure_white_level(around),
        right_white_ratio=measure_white_level(right) / max(measure_white_level(left), 1.0),
        clipped_fraction=measure_clipped_fraction(around[is_lit]),
        tag_blur_px=tag_blur,
        edge_blur_px=_measure_region_blur_px(around) if tag_blur is None else None,
        depth_fraction=0.0,
        matches=match_patches(left, right, evaluated),
        tag_bleed=None if tag is None else measure_tag_bleed(left, tag),
    )


def add_fruit_quality(
    quality: Quality, left: ImageU8, window: DisparityWindow, fruitlets: Sequence[Detection]
) -> Quality:
    """Return a pair's quality with the exposure and depth coverage of its fruitlets."""
    if not fruitlets:
        return quality
    # Fruit far behind the target is dark even when the flash works.
    masks = [f.mask for f in fruitlets if f.in_target] or [f.mask for f in fruitlets]
    lit = np.concatenate([as_gray(left[mask.region.slices])[mask.window] for mask in masks])
    depths = np.concatenate([window.crop_to(f.mask.region)[f.mask.window] for f in fruitlets])
    return replace(
        quality,
        fruit_brightness=float(np.median(lit)),
        clipped_fraction=measure_clipped_fraction(lit),
        depth_fraction=float(np.isfinite(depths).mean()),
    )


def _measure_region_blur_px(around: ImageU8) -> float | None:
    """Measure edge blur, returning infinity if the image has contrast but no edges."""
    found = measure_edge_blur_px(around)
    if found is not None:
        return found
    dark, light = np.quantile(around, (1 - WHITE_QUANTILE, WHITE_QUANTILE))
    return math.inf if light - dark >= MIN_CONTRAST else None


def get_central_region(width_px: int, height_px: int) -> Region:
    """Return the central region of an image, where the operator aims."""
    x, y = (round(side * (1 - CENTER_FRACTION) / 2) for side in (width_px, height_px))
    return Region(x, y, width_px - x, height_px - y)


def measure_white_level(gray: ImageU8) -> float:
    """Return the 95th percentile of an (H, W) grayscale image."""
    counts = np.cumsum(cv2.calcHist([gray], [0], None, [256], [0, 256]), dtype=np.float64)
    return float(np.searchsorted(counts, WHITE_QUANTILE * counts[-1]))


def measure_clipped_fraction(gray: ImageU8) -> float:
    """Return the fraction of saturated pixels in an array of any shape."""
    return float((gray >= CLIPPED).mean()) if gray.size else 0.0
