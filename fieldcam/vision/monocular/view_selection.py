"""Finding the passes in a phone's video, and choosing their views.

The whole video is known, so nothing depends on a steady aim or on the shape of the path. The frames
between the views give each view's attitude: a hand moves smoothly, so a curve through the tag's
poses averages out the twisting of its card, and bridges the frames in which it is hidden. Optical
flow did worse, because fluttering leaves mislead it.

This module loads no OpenCV, because it also runs in the app.
"""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np
from scipy.spatial.transform import Rotation

from fieldcam.types import Calibration, Floats, ReasonCode, TagPose
from fieldcam.types.aiming import AIM_MM, PreviewResult, compute_bearing
from fieldcam.types.images import MIN_PX_PER_MM
from fieldcam.types.videos import PREVIEWS_PER_S

FOCAL_PER_LONG_SIDE = 0.85
"""The focal length of a phone's main camera when it films, which is a guess good to about 20%."""
MAX_VIEWS, MIN_VIEWS = 12, 4
MIN_STEP_DEG = 6.0
MIN_SPREAD_DEG = 25.0
"""From views that are closer together, a fruitlet's range is too uncertain."""
MAX_UNREAD_S = 5.0
CHANGE_PREVIEWS = MAX_UNREAD_S * PREVIEWS_PER_S / 2
"""The cost of a change of tag. A neighbor must lead for `MAX_UNREAD_S` to interrupt a pass."""
MIN_AIMED_FRAMES = 6
"""A tag that is in the center of fewer previews was only passed by."""
MIN_LOOP_PREVIEWS = 4 * PREVIEWS_PER_S
MAX_CUT_CORRELATION = 0.6
"""Consecutive previews of a loop correlate by about 0.9, and those of two days by under 0.5."""
SAME_SCALE = 1.3
"""The factor by which a view's tag may be larger or smaller than is usual in its pass.

This leaves out the walk up to the cluster, and the frames on one side of a change of lens.
"""
SMOOTHING_FRAMES = 3.5
STIFFNESS = np.diag([0.0, 0.003, 0.01])
"""The penalties on the curve's slope and bend, which keep it from running off in a long gap."""
FLIPPED_POSE = 0.7
"""The distance between two rotation matrices that are about 30° apart."""
UNTAGGED_WEIGHT = 0.7
"""The weight of a new direction in which the tag is unreadable, which adds nothing to the scale."""


REMEDIES = {
    ReasonCode.TAG_HIDDEN: "The tag was hidden or cut off. Keep all of it in the frame.",
    ReasonCode.SEVERAL_TAGS: "It was beside another tag, which may have got its fruitlets. Film"
    " each of the two with its own fruit and tag in the middle.",
    ReasonCode.TOO_FAR: "The tag is too small in the frame. Film from 20 to 30 cm.",
    ReasonCode.ZOOMED: "The video was zoomed, or its distance changed. Keep both the same.",
    ReasonCode.TOO_LITTLE_MOVEMENT: "The phone moved too little, or lost the tag. Circle the"
    " cluster once with the tag in view.",
    ReasonCode.STRETCHED: "The tag is not square. Use a flat card and the unedited video.",
    ReasonCode.BLURRED: "The video is blurred. Move more slowly, and a little farther away.",
    ReasonCode.NO_FRUITLETS: "No fruitlet was found. If the cluster still has fruit, film it again"
    " with the fruit in the center.",
    ReasonCode.CARD_SWUNG: "The card swung, or the fruit moved. Hold the card still.",
    ReasonCode.BAD_FIT: "The fruit could not be followed. Move slowly, and keep the spur still.",
}
"""The message to the user for each reason why a pass gives no sizes."""


@dataclass(frozen=True, slots=True)
class ViewSelection:
    """The keyframes that were selected from one cluster's segment of a phone video."""

    tag_id: int
    attitudes_deg: Mapping[int, tuple[float, float, float]]
    """By each view's index among the previews, the rotation vector from the card to the camera."""
    flaw: ReasonCode | None = None
    """Why it has no views, if it has none."""
    segment: range = field(default=range(0), compare=False)
    """The indices of its previews."""


def guess_camera(size_px: tuple[int, int]) -> Calibration:
    """Return a typical phone's camera for images of a width and height. It has no baseline."""
    width, height = size_px
    focal_px = FOCAL_PER_LONG_SIDE * max(size_px)
    return Calibration(width, height, focal_px, (width - 1) / 2, (height - 1) / 2, 0.0)


def find_passes(
    times_s: Sequence[float], seen: Sequence[PreviewResult], thumbnails: Floats | None = None
) -> list[ViewSelection]:
    """Return the passes of a video in order, given its previews as `guess_camera` sees them.

    Each preview belongs to at most one pass. A tag that was aimed at, but only during the passes of
    other tags, gets a pass without views and with a reason. `thumbnails` holds the (N, K) pixels of
    a tiny copy of each preview, which show where one tag has a second loop.
    """
    segments: list[tuple[int, range]] = []
    unclaimed = [preview.aimed.id if preview.aimed else None for preview in seen]
    claimed: set[int] = set()
    while True:  # A short segment may lose its previews to a long one, and so gets another round.
        candidates = _list_segments(times_s, _smooth_tag_sequence(times_s, unclaimed))
        accepted = [
            (tag_id, segment) for tag_id, segment in candidates if claimed.isdisjoint(segment)
        ]
        if not accepted:
            break
        segments += accepted
        tag_ids = {tag_id for tag_id, _ in accepted}
        claimed.update(index for _, segment in accepted for index in segment)
        for index, tag_id in enumerate(unclaimed):
            if tag_id in tag_ids or index in claimed:
                unclaimed[index] = None
    segments.sort(key=lambda tagged: tagged[1].start)
    if thumbnails is not None:
        segments = [
            (k, loop)
            for k, segment in segments
            for loop in _split_loops(k, segment, seen, thumbnails)
        ]
    passes = [
        replace(_choose_views(tag_id, segment, seen), segment=segment)
        for tag_id, segment in segments
    ]
    neighbors = {tag_id for _, segment in segments for tag_id in _list_central_tags(seen, segment)}
    for tag_id in sorted(neighbors - {tag_id for tag_id, _ in segments}):
        passes.append(ViewSelection(tag_id, {}, ReasonCode.SEVERAL_TAGS))
    return passes


def _split_loops(
    tag_id: int, segment: range, seen: Sequence[PreviewResult], thumbnails: Floats
) -> list[range]:
    """Split a video segment at each scene cut after which the same directions are filmed again.

    The tag may have been moved to another cluster there, or two recordings may have been joined.
    """
    bearings = {k: compute_bearing(tag) for k in segment if (tag := seen[k].find_tag(tag_id))}
    starts = segment[MIN_LOOP_PREVIEWS : len(segment) - MIN_LOOP_PREVIEWS + 1]
    correlations = {k: np.corrcoef(thumbnails[k - 1], thumbnails[k])[0, 1] for k in starts}
    cuts = [k for k in starts if correlations[k] <= MAX_CUT_CORRELATION]
    # A fast move within a loop also changes the picture, but less than a cut does.
    for cut in sorted(cuts, key=correlations.__getitem__):
        earlier = {k: bearing for k, bearing in bearings.items() if k < cut}
        later = {k: bearing for k, bearing in bearings.items() if k >= cut}
        cosines = np.array(list(later.values())) @ np.array(list(earlier.values())).T
        if np.median(cosines.max(axis=1)) > math.cos(math.radians(MIN_SPREAD_DEG)):
            parts = range(segment.start, max(earlier) + 1), range(min(later), segment.stop)
            return [loop for part in parts for loop in _split_loops(tag_id, part, seen, thumbnails)]
    return [segment]


def _smooth_tag_sequence(times_s: Sequence[float], aimed: Sequence[int | None]) -> list[int | None]:
    """Return each preview's aimed tag, with brief sightings of other tags replaced by None.

    A neighbor's tag is the nearest one for as long as the cluster's own is hidden. The moments are
    therefore divided among the tags so that as many previews as possible aim at their own, less a
    cost for each change of tag (the Viterbi algorithm). After a long gap, a change is free.
    """
    read = [index for index, tag_id in enumerate(aimed) if tag_id is not None]
    tag_ids = np.unique([aimed[index] for index in read])
    scores = np.zeros(len(tag_ids))
    origins = []  # For each preview and tag, the best tag for the preview before.
    for before, index in zip([*read[:1], *read], read, strict=False):
        cost = CHANGE_PREVIEWS if times_s[index] - times_s[before] <= MAX_UNREAD_S else 0
        changed = scores.max() - cost
        origins.append(np.where(changed > scores, scores.argmax(), np.arange(len(tag_ids))))
        scores = np.maximum(scores, changed) + (tag_ids == aimed[index])
    kept: list[int | None] = [None] * len(aimed)
    owner = int(scores.argmax()) if read else 0
    for index, origin in zip(reversed(read), reversed(origins), strict=True):
        if tag_ids[owner] == aimed[index]:
            kept[index] = aimed[index]
        owner = origin[owner]
    return kept


def _list_central_tags(seen: Sequence[PreviewResult], segment: range) -> set[int]:
    """Return the tags that are aimed at, or often near the image center, in a video segment."""
    aimed = Counter[int]()
    central = Counter[int]()
    for preview in (seen[index] for index in segment):
        if preview.aimed is not None:
            aimed[preview.aimed.id] += 1
        central.update({tag.id for tag in preview.tags if preview.measure_offset_mm(tag) <= AIM_MM})
    return {
        tag_id
        for tag_id, count in central.items()
        if aimed[tag_id] >= MIN_AIMED_FRAMES or 2 * count >= len(segment)
    }


def _list_segments(
    times_s: Sequence[float], aimed: Sequence[int | None]
) -> Iterator[tuple[int, range]]:
    """Yield each stretch of previews in which one tag is aimed at often enough for a pass."""
    segments: list[tuple[int, list[int]]] = []
    latest: dict[int, list[int]] = {}
    for index, tag_id in enumerate(aimed):
        if tag_id is None:
            continue
        if tag_id not in latest or times_s[index] - times_s[latest[tag_id][-1]] > MAX_UNREAD_S:
            latest[tag_id] = []
            segments.append((tag_id, latest[tag_id]))
        latest[tag_id].append(index)
    for tag_id, indices in segments:
        if len(indices) >= MIN_AIMED_FRAMES:
            yield tag_id, range(indices[0], indices[-1] + 1)


def _choose_views(tag_id: int, segment: range, previews: Sequence[PreviewResult]) -> ViewSelection:
    """Select a segment's keyframes from distinct directions, or give the reason for having none."""
    seen = [previews[index] for index in segment]
    tags = [preview.find_tag(tag_id) for preview in seen]
    camera = seen[0].calibration
    assert camera is not None  # A tag was aimed at.
    read = {k: camera.px_per_mm(tag.range_mm) for k, tag in enumerate(tags) if tag and tag.range_mm}
    px_per_mm = np.interp(range(len(seen)), list(read), list(read.values()))
    is_near = px_per_mm >= MIN_PX_PER_MM
    if is_near.sum() < MIN_AIMED_FRAMES:
        return ViewSelection(tag_id, {}, ReasonCode.TOO_FAR)
    usual = np.sort(px_per_mm[is_near])[is_near.sum() // 2]
    is_in_scale = is_near & (np.abs(np.log(px_per_mm / usual)) <= math.log(SAME_SCALE))
    weights = np.array([_score_frame(preview, tag_id) for preview in seen])
    attitudes = estimate_attitudes(tags)
    bearings = attitudes.inv().apply((0, 0, 1))
    chosen = _sample_farthest_views(bearings, weights * is_in_scale)
    if chosen:
        vectors_deg = attitudes.as_rotvec(degrees=True).round(2).tolist()
        return ViewSelection(tag_id, {segment[k]: tuple(vectors_deg[k]) for k in sorted(chosen)})
    if _sample_farthest_views(bearings, weights * is_near):
        return ViewSelection(tag_id, {}, ReasonCode.ZOOMED)
    if _sample_farthest_views(bearings, weights):
        return ViewSelection(tag_id, {}, ReasonCode.TOO_FAR)
    return ViewSelection(tag_id, {}, ReasonCode.TOO_LITTLE_MOVEMENT)


def _score_frame(seen: PreviewResult, tag_id: int) -> float:
    """Return a preview's weight as a keyframe of a tag's cluster, from 0 to 1."""
    if seen.aimed is not None:
        return float(seen.aimed.id == tag_id)
    return UNTAGGED_WEIGHT


def estimate_attitudes(tags: Sequence[TagPose | None]) -> Rotation:
    """Return the rotation from a card's mean pose to the camera, in each of consecutive previews.

    It is a robust local regression (Cleveland 1979) of the tag's poses, of which there must be one.
    """
    read = np.flatnonzero([tag is not None for tag in tags])
    poses = np.array([tag.rotation for tag in tags if tag is not None]).reshape(-1, 9)
    robust_weights = np.ones(len(read))
    smooth = np.zeros((len(tags), 9))
    for _ in range(2):
        for index in range(len(tags)):
            apart = (read - index) / SMOOTHING_FRAMES
            # The weights have long tails, so that they also reach across a gap.
            weights = robust_weights / (1 + apart**2 / 14) ** 8
            powers = np.vander(apart, 3, increasing=True)
            weighted = powers.T * weights / weights.sum()
            smooth[index] = np.linalg.solve(weighted @ powers + STIFFNESS, weighted @ poses)[0]
        # A small tag has two poses that look alike, and sometimes gets the wrong one.
        robust_weights = 1 / (
            1 + (np.linalg.norm(poses - smooth[read], axis=1) / FLIPPED_POSE) ** 4
        )
    left, _, right = np.linalg.svd(smooth.reshape(-1, 3, 3))
    left[..., 2] *= np.linalg.det(left @ right)[:, None]
    return Rotation.from_matrix(left @ right)


def _sample_farthest_views(bearings: Floats, weights: Floats) -> list[int]:
    """Choose among (N, 3) directions by farthest-point sampling, or none if they are too close."""
    chosen = [int(weights.argmax())]
    gaps_deg = np.full(len(bearings), np.inf)
    while len(chosen) < MAX_VIEWS:
        apart_deg = np.degrees(np.arccos((bearings @ bearings[chosen[-1]]).clip(-1, 1)))
        gaps_deg = np.minimum(gaps_deg, apart_deg)
        if (weights * gaps_deg).max() < MIN_STEP_DEG:
            break
        chosen.append(int((weights * gaps_deg).argmax()))
    is_wide = (bearings[chosen] @ bearings[chosen].T).min() <= math.cos(
        math.radians(MIN_SPREAD_DEG)
    )
    return chosen if is_wide and len(chosen) >= MIN_VIEWS else []
