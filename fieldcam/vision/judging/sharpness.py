"""How blurred a picture is, from the edges of its tag or else from all of its edges.

Both measures are the blur's standard deviation in pixels in its worst direction:
a camera that moved smears only the edges across its path.
"""

import cv2
import numpy as np

from fieldcam.values import FloatMap, Floats, ImageU8, TagPose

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

FINE_PX, COARSE_PX = 1.0, 2.0
"""The two Gaussian blurs at which scene edges are compared."""
DIRECTIONS = 4
STRONGEST, MIN_EDGES = 300, 60
"""Edge counts per direction. Noise edges outnumber real ones but are weaker."""
SHARPEST = 0.75
"""The quantile of these edges to use, because even a sharp image has soft edges."""
MIN_SLOPE = 2.0
"""In gray levels per pixel."""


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


def measure_edge_blur_px(gray: ImageU8) -> float | None:
    """Measure the blur of an (H, W) image's sharpest edges, or return None if too few.

    After Gaussian smoothing by 1 and 2 px, the slopes of an edge with blur s have the ratio
    sqrt((s^2 + 4) / (s^2 + 1)).
    """
    image = gray.astype(np.float32)
    fine, coarse = _compute_gradients(image, FINE_PX), _compute_gradients(image, COARSE_PX)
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
    dark, light = float(profile[0]), float(profile[-1])
    if light - dark < MIN_RISE:
        return None
    level = np.maximum.accumulate((profile - dark) / (light - dark))
    low, high = (float(np.interp(cut, level, np.arange(len(level)))) for cut in (LOW, HIGH))
    return (high - low) * STEP_PX / NORMAL_WIDTH
