"""Where a list's fruit is in its photos, and which further view would help its scan."""

import math
from collections.abc import Iterator, Mapping, Sequence

import numpy as np
from msgspec.structs import replace

from fieldcam.tracking.fusion import fuse_views, is_usable, list_distinct
from fieldcam.tracking.listing import is_finished
from fieldcam.tracking.missing import PositionEstimate, compare_side_visibility
from fieldcam.tracking.reconstruction import Landmark, Reconstruction
from fieldcam.tracking.tracks import F64, ScanInput, View, locate_refs
from fieldcam.types import DetectionRef, Ellipse, EntryId, Presence, TagPose
from fieldcam.types.aiming import measure_angle_deg
from fieldcam.types.fruitlet_lists import (
    FIRST_VISIT_VIEWS,
    MAX_TURN_DEG,
    MOVES,
    PASS_VIEWS,
    FruitletList,
    ListedFruitlet,
    NextStep,
)
from fieldcam.types.results import TYPICAL_DIAMETER_MM
from fieldcam.types.stored_lists import Guidance, Ring, StoredRow

SEPARATE_DEG = 15.0
"""Views that are closer together hide the same fruitlets."""
TURNS_DEG = (20, 30, MAX_TURN_DEG)
"""The moves to choose from, in each direction from the last view."""
REACH_DEG = (55.0, 40.0)
"""The usual reach of a camera among the branches, sideways and vertically from the mean view."""
MAX_UNUSED_VIEWS = 5
"""After this many unusable views, as in wind, another one is unlikely to be better."""
CLUSTER_RADIUS_MM = 28.0
"""A faint detection this near the cluster's center may be one of its fruitlets."""
WIDE_VIEW = 3
"""This view of a pass is searched in full, in case the first ones misled."""
ROUGH_SD_MM = 0.3
"""A size with a larger standard deviation is worth as many views as a first visit takes."""
LOOP_VIEWS = 7
"""A pass with this many views has gone around the cluster.

After rendered loops, only 5 of 41 further views gained a size, so the scan asks for none.
"""
NEARBY_MM = 70.0
"""An unlisted fruit this near the list's center or the tag is offered for the list."""
UNLISTED_WEIGHT = 0.3
"""What an unlisted fruit adds to a view's worth, relative to a listed one."""


def build_guidance(
    scan: ScanInput, listed: FruitletList, reconstruction: Reconstruction
) -> Guidance:
    """Return the guidance for a scan's complete list, which is `listed` apart from its steps.

    `reconstruction` is that of the scan's views, of which at least one must be usable.
    """
    by_number = {
        row.number: PositionEstimate.from_place(row.place)
        for row in scan.stored.rows
        if row.number and row.place
    }
    rows = listed.fruitlets
    rings = []
    for row in rows:
        if (position := by_number.get(row.number)) is not None:
            place_mm = _locate_in_last_view(position.center_mm, reconstruction)
            expected = _predict_outlines(row, position, reconstruction)
            rings.append(Ring(row.number, place_mm, tuple(expected)))
    center_mm = _find_center_mm(reconstruction, list(by_number.values()))
    unlisted = _find_unlisted(scan, rows, center_mm)
    guidance = Guidance(
        angles=_count_angles(reconstruction, center_mm),
        best_view=_choose_best_view(list(reconstruction.poses), rows, unlisted),
        unlisted=tuple(_describe_unlisted(scan, landmark) for landmark in unlisted),
        rings=tuple(rings),
    )
    # Without a `cluster_mm`, the next view is searched in full and not only around the cluster.
    is_next_view_wide = listed.ambiguity is not None or len(listed.used) + 1 == WIDE_VIEW
    cluster_mm = _to_tag_frame(center_mm, reconstruction.tag)
    if by_number and cluster_mm and not is_next_view_wide:
        place_mm = _locate_in_last_view(center_mm, reconstruction)
        guidance = replace(guidance, cluster_mm=cluster_mm, place_mm=place_mm)
    wanted, turn_deg = _choose_view(scan, listed, reconstruction, by_number, guidance.angles)
    return replace(guidance, wanted=wanted, turn_deg=turn_deg)


def _choose_view(
    scan: ScanInput,
    listed: FruitletList,
    reconstruction: Reconstruction,
    by_number: Mapping[int, PositionEstimate],
    angles: int,
) -> tuple[NextStep | None, int]:
    """Return the move or the retake that would help a scan, if any, and the angle of a move.

    Args:
        scan: The scan, with the views that the reconstruction left out.
        listed: Its list.
        reconstruction: Its usable views, fused.
        by_number: The known positions of its fruitlets in the reconstruction.
        angles: As in `Guidance`.
    """
    center_mm = _find_center_mm(reconstruction, list(by_number.values()))
    usable_count = len(reconstruction.poses)
    sought: Sequence[ListedFruitlet] = ()
    usable_ids = {view.id for view in scan.views if is_usable(view)}
    if usable_ids <= set(scan.stored.views):  # No view has looked for hidden fruit yet.
        sought = [row for row in listed.fruitlets if row.presence is Presence.SEEN and not row.refs]
    if not sought:
        if _has_enough_views(scan.views, usable_count):
            return None, 0
        # A scan that could end takes a few more views if a match or a size is in doubt.
        may_end = is_finished(listed, angles) and listed.ambiguity is None
        if may_end and not _may_gain(listed.fruitlets, reconstruction, center_mm):
            return None, 0
        # An unusable view is repeated only early. After a pass, a new direction helps more.
        if scan.views[-1].id not in listed.used and usable_count <= FIRST_VISIT_VIEWS:
            return NextStep.RETAKE, 0
    numbers = (row.number for row in sought or listed.unsettled)
    wanted = [by_number[number] for number in numbers if number in by_number]
    return _choose_move(reconstruction, center_mm, wanted)


def _has_enough_views(views: Sequence[View], usable_count: int) -> bool:
    """Return whether a scan has gone around its cluster, or has tried that for long enough."""
    distinct = list_distinct(views)
    has_loop = sum(view.is_followed for view in distinct) >= LOOP_VIEWS
    is_hopeless = len(distinct) - usable_count >= MAX_UNUSED_VIEWS
    return has_loop or is_hopeless or len(distinct) >= PASS_VIEWS


def _find_unlisted(
    scan: ScanInput, rows: Sequence[ListedFruitlet], center_mm: F64
) -> list[Landmark]:
    """Return the landmarks near the tag or the list's (3,) center that are on no row."""
    reconstruction = fuse_views(scan.views)  # It still has the fruit that was removed.
    anchors_mm = [center_mm, _find_center_mm(reconstruction, [])]
    listed_refs = {ref for row in rows for ref in row.refs}
    unlisted = []
    for landmark in reconstruction.landmarks:
        distance_mm = min(math.dist(landmark.center_mm, anchor_mm) for anchor_mm in anchors_mm)
        is_near = distance_mm < NEARBY_MM or landmark in reconstruction.target
        if is_near and listed_refs.isdisjoint(landmark.refs):
            unlisted.append(landmark)
    return unlisted


def _describe_unlisted(scan: ScanInput, landmark: Landmark) -> StoredRow:
    position = PositionEstimate(landmark.center_mm, landmark.covariance_mm2, landmark.diameter_mm)
    row = StoredRow(
        pixels=locate_refs(scan.views, landmark.refs),
        detections=tuple(ref.detection for ref in landmark.refs),
        place=position.to_place(),
    )
    return row.with_size(landmark.sighting)


def _choose_best_view(
    views: Sequence[View], rows: Sequence[ListedFruitlet], unlisted: Sequence[Landmark]
) -> EntryId | None:
    """Return the ID of the view that shows the most fruit, and shows it most clearly."""
    weights = {ref: UNLISTED_WEIGHT for landmark in unlisted for ref in landmark.refs}
    weights.update({ref: 1.0 for row in rows for ref in row.refs})
    scores = dict.fromkeys((view.id for view in views), 0.0)
    for view in views:
        for fruitlet in view.result.fruitlets:
            weight = weights.get(DetectionRef(view.id, fruitlet.id), 0.0)
            scores[view.id] += weight * (1 + fruitlet.visible_fraction)
    return max(scores, key=scores.__getitem__, default=None)


def _predict_outlines(
    row: ListedFruitlet, position: PositionEstimate, reconstruction: Reconstruction
) -> Iterator[tuple[EntryId, Ellipse]]:
    """Yield the ID of each view that does not show a row, and the circle where it should appear."""
    showing = {ref.view for ref in row.refs}
    for view, pose in reconstruction.poses.items():
        if view.id in showing or (row.before is Presence.FALLEN and not showing):
            continue
        camera = view.result.calibration
        center_mm = pose.apply(position.center_mm)
        x, y = camera.project(center_mm).round(1).tolist()
        width_px = round(position.diameter_mm * camera.px_per_mm(float(center_mm[2])), 1)
        yield view.id, Ellipse((x, y), width_px, width_px, 0.0)


def _locate_in_last_view(
    point_mm: F64, reconstruction: Reconstruction
) -> tuple[float, float, float]:
    """Map a (3,) point of the reconstruction to the last usable view's camera frame."""
    *_, pose = reconstruction.poses.values()
    x, y, z = pose.apply(point_mm).round(2).tolist()
    return x, y, z


def _may_gain(
    rows: Sequence[ListedFruitlet], reconstruction: Reconstruction, center_mm: F64
) -> bool:
    """Return whether a scan with few views could gain a match, a fruitlet or a better size.

    That is so if a size is rough or a match is uncertain, or if the reconstruction has an unlisted
    landmark near the cluster's (3,) center. If some fruitlet is new, a faint detection there counts
    too.
    """
    view_count = len(reconstruction.poses)
    if view_count > FIRST_VISIT_VIEWS:
        return False
    is_rough = any(row.sd_mm is not None and row.sd_mm > ROUGH_SD_MM for row in rows)
    if (is_rough and view_count < FIRST_VISIT_VIEWS) or any(row.is_uncertain for row in rows):
        return True
    listed_refs = {ref for row in rows for ref in row.refs}
    for landmark in reconstruction.landmarks:
        is_near = math.dist(landmark.center_mm, center_mm) < CLUSTER_RADIUS_MM
        if is_near and listed_refs.isdisjoint(landmark.refs):
            return True
    has_new_fruitlet = any(row.before is None for row in rows)
    return has_new_fruitlet and _has_unexplained_faint_detection(reconstruction, center_mm)


def _has_unexplained_faint_detection(reconstruction: Reconstruction, center_mm: F64) -> bool:
    """Return whether a view has a faint detection in the cluster that no landmark explains.

    A faint detection scored below the detector's threshold and has no depth. Its distances are
    therefore measured in the image, and converted to mm at the depth of `center_mm`.
    """
    points_mm = np.array(
        [center_mm, *(landmark.center_mm for landmark in reconstruction.landmarks)]
    )
    for view, pose in reconstruction.poses.items():
        camera = view.result.calibration
        in_view_mm = pose.apply(points_mm)
        for faint_px in view.result.faint_px:
            apart_px = np.linalg.norm(camera.project(in_view_mm) - faint_px, axis=1)
            from_center_mm, *from_landmarks_mm = apart_px / camera.px_per_mm(
                float(in_view_mm[0, 2])
            )
            is_away_from_landmarks = all(
                distance_mm > TYPICAL_DIAMETER_MM for distance_mm in from_landmarks_mm
            )
            if from_center_mm < CLUSTER_RADIUS_MM and is_away_from_landmarks:
                return True
    return False


def _find_center_mm(reconstruction: Reconstruction, positions: Sequence[PositionEstimate]) -> F64:
    """Return the cluster's (3,) center in the reconstruction's frame.

    It is the center of the bounding box of the fruitlets' `positions`, or else the tag's position.
    """
    if positions:
        centers_mm = np.array([position.center_mm for position in positions])
        return np.asarray((centers_mm.min(axis=0) + centers_mm.max(axis=0)) / 2)
    if reconstruction.tag is not None and reconstruction.tag.translation_mm is not None:
        return np.array(reconstruction.tag.translation_mm)
    return np.array((0.0, 0.0, 1.0))  # Without either, it is straight ahead.


def _compute_bearings(reconstruction: Reconstruction, center_mm: F64) -> dict[View, F64]:
    """Return each view's (3,) unit vector from the cluster's (3,) center to its camera."""
    offsets_mm = {
        view: pose.invert(np.zeros(3)) - center_mm for view, pose in reconstruction.poses.items()
    }
    return {view: offset_mm / np.linalg.norm(offset_mm) for view, offset_mm in offsets_mm.items()}


def _count_angles(reconstruction: Reconstruction, center_mm: F64) -> int:
    """Count the views whose directions to the cluster's (3,) center are `SEPARATE_DEG` apart."""
    separate: list[F64] = []
    for bearing in _compute_bearings(reconstruction, center_mm).values():
        if all(bearing @ other < math.cos(math.radians(SEPARATE_DEG)) for other in separate):
            separate.append(bearing)
    return len(separate)


def _choose_move(
    reconstruction: Reconstruction, center_mm: F64, wanted: Sequence[PositionEstimate]
) -> tuple[NextStep, int]:
    """Return the direction and the angle in degrees by which to move the camera for another view.

    Each possible move is scored in degrees. It gains by its distance from the nearest view that was
    taken, loses by how far it is beyond the usual reach, and gains on the unoccluded side of the
    missing fruitlets.

    Args:
        reconstruction: The scan's usable views, fused. The move starts from the latest.
        center_mm: The cluster's (3,) center, which the camera circles.
        wanted: The positions of the fruitlets that the scan still looks for.
    """
    bearings = _compute_bearings(reconstruction, center_mm)
    last, last_pose = list(reconstruction.poses.items())[-1]
    scores_deg = {}
    for step, (right, up) in MOVES.items():
        direction = np.array((right, -up, 0.0)) @ last_pose.rotation  # Its y axis points down.
        openness = [
            compare_side_visibility(position, reconstruction, direction) for position in wanted
        ]
        open_side_bonus_deg = SEPARATE_DEG * float(np.mean(openness)) if openness else 0.0
        for turn_deg in TURNS_DEG:
            turn_rad = math.radians(turn_deg)
            bearing = math.cos(turn_rad) * bearings[last] + math.sin(turn_rad) * direction
            bearing /= np.linalg.norm(bearing)
            gap_deg = min(measure_angle_deg(bearing, other) for other in bearings.values())
            # The reconstruction's frame is that of the average camera, which looks along z.
            off_axis_deg = np.degrees(np.arctan2(bearing[:2], -bearing[2]))
            beyond_reach_deg = np.linalg.norm(np.maximum(np.abs(off_axis_deg) - REACH_DEG, 0))
            scores_deg[step, turn_deg] = gap_deg - beyond_reach_deg + open_side_bonus_deg
    return max(scores_deg, key=lambda move: scores_deg[move])


def _to_tag_frame(point_mm: F64, tag: TagPose | None) -> tuple[float, float, float] | None:
    """Map a (3,) point to a tag's frame, to 0.1 mm, or return None without a tag's pose."""
    if tag is None or tag.rotation is None:
        return None
    offset_mm = point_mm - np.array(tag.translation_mm)
    x, y, z = (offset_mm @ np.array(tag.rotation)).round(1).tolist()
    return x, y, z
