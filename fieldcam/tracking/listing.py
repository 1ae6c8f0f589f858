"""The fruitlet list of a cluster on one visit, and the next step of its scan.

The screens, the phone page, `import` and the Python API all show and act on this one result.
"""

import math
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date

import numpy as np

from fieldcam.growth.rates import judge_growth
from fieldcam.tracking.fusion import fuse_views, is_usable, list_distinct
from fieldcam.tracking.missing import PositionEstimate, compare_side_visibility
from fieldcam.tracking.reconstruction import Landmark, Reconstruction
from fieldcam.tracking.tracker import Tracking
from fieldcam.tracking.tracks import F64, ScanInput, Track, TrackedVisit, View
from fieldcam.types import DetectionRef, Ellipse, EntryId, Presence, Sighting, TagPose
from fieldcam.types.aiming import measure_angle_deg
from fieldcam.types.fruitlet_lists import (
    FIRST_VISIT_VIEWS,
    MAX_TURN_DEG,
    MOVES,
    PASS_VIEWS,
    FruitletList,
    ListedFruitlet,
    NextStep,
    ScanOutcome,
)
from fieldcam.types.results import TYPICAL_DIAMETER_MM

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


def list_visits(tracking: Tracking) -> dict[date, FruitletList]:
    """Return a cluster's fruitlet list on each day that was tracked."""
    return {
        day: list_fruitlets(tracking, day) for day in sorted({*tracking.scans, *tracking.unknown})
    }


def list_fruitlets(tracking: Tracking, day: date) -> FruitletList:
    """Return a cluster's fruitlet list and next step on a day, whose scan need not have begun.

    The list has a row for each fruitlet that is known by that day. Its `next_step` is what the
    operator should do now, and its `final_step` is the step if no more views are taken.
    """
    outcome = tracking.outcomes.get(day, ScanOutcome.UNKNOWN)
    ambiguity = tracking.ambiguities.get(day)
    known_days = [known_on for known_on in tracking.outcomes if known_on <= day]
    unaided = tracking.unaided.get(day)
    disagreements = tracking.disagreements.get(day, ())
    next_number = tracking.next_number
    tracking = tracking.unknown.get(day, tracking)
    scan = tracking.scans.get(day) or ScanInput(day, ())
    reconstruction = tracking.reconstructions.get(day) or Reconstruction()
    position_estimates = tracking.position_estimates.get(day, {})
    found_as = _pair_lost_with_new(tracking, known_days)
    rows = []
    for track in tracking.tracks:
        if min(track.visits) > day:
            continue  # This fruitlet first appears on a later visit.
        position = position_estimates.get(track.number)
        row = _list_fruitlet(track, scan, dict(_predict_outlines(position, reconstruction)))
        place_mm = _locate_in_last_view(position.center_mm if position else None, reconstruction)
        rows.append(replace(row, place_mm=place_mm, found_as=found_as.get(track.number)))

    positions = list(position_estimates.values())
    used_views = [view for view in scan.views if view in dict(reconstruction.poses)]
    used_ids = tuple(view.id for view in used_views)
    is_partial = bool(used_ids) and scan.interrupted_views.issuperset(used_ids)
    if outcome is ScanOutcome.UNKNOWN and (ambiguity or not any(row.refs for row in rows)):
        rows = [_drop_inferences(row) for row in rows]
    elif outcome is ScanOutcome.UNKNOWN and is_partial:
        rows = [_drop_inferred_fall(row) for row in rows]
    if unaided is None:
        unaided = sum(bool(row.refs) for row in rows)
    visits = (visit for track in tracking.tracks for visit in track.visits.items())
    photographed_days = [seen_on for seen_on, visit in visits if seen_on < day and visit.refs]
    center_mm = _find_center_mm(reconstruction, positions)
    unlisted = _find_unlisted(scan, rows, center_mm)
    # Without a `cluster_mm`, the next view is searched in full and not only around the cluster.
    is_next_view_wide = ambiguity is not None or len(used_views) + 1 == WIDE_VIEW
    cluster_mm = None
    if positions and not is_next_view_wide:
        cluster_mm = _to_tag_frame(center_mm, reconstruction.tag)
    listed = FruitletList(
        fruitlets=tuple(rows),
        used=used_ids,
        cluster_mm=cluster_mm,
        place_mm=None if cluster_mm is None else _locate_in_last_view(center_mm, reconstruction),
        source=scan.source,
        ambiguity=ambiguity,
        outcome=outcome,
        is_interrupted=outcome is ScanOutcome.UNKNOWN and is_partial,
        is_partial=is_partial,
        unaided=unaided if scan.source.is_camera else None,
        unlisted=tuple(landmark.refs for landmark in unlisted),
        best_view=_choose_best_view(used_views, rows, unlisted),
        is_changed=scan.is_touched,
        is_confirmed=scan.checked.confirmation is not None and not disagreements,
        disagreements=disagreements,
        compared_with=max(photographed_days, default=None),
        next_number=next_number,
        is_complete=scan.is_complete,
    )
    return _add_steps(listed, scan, reconstruction, position_estimates)


def _add_steps(
    listed: FruitletList,
    scan: ScanInput,
    reconstruction: Reconstruction,
    position_estimates: Mapping[int, PositionEstimate],
) -> FruitletList:
    """Return a list with its next and its final step, given its fruitlets' positions by number."""
    if listed.is_interrupted:
        return replace(listed, next_step=NextStep.RETAKE, final_step=NextStep.RETAKE)
    if listed.is_confirmed or listed.outcome is ScanOutcome.BARE:
        step = NextStep.CONFIRM if listed.needs_check else NextStep.DONE
        return replace(listed, next_step=step, final_step=step)

    rows = listed.fruitlets
    positions = list(position_estimates.values())
    by_views = _choose_final_step(rows, reconstruction, positions)
    if listed.ambiguity is not None:
        by_views = NextStep.CONFIRM
    final_step = NextStep.CONFIRM if listed.needs_check else by_views
    sought = []
    usable_ids = [view.id for view in scan.views if is_usable(view)]
    if set(usable_ids) <= set(scan.checked.views):  # No view has looked for hidden fruit yet.
        sought = [row for row in rows if row.presence is Presence.SEEN and not row.refs]
    next_step = _choose_step(rows, scan.views, reconstruction, positions, by_views)
    if next_step is by_views:  # It needs no view, although it may need a check.
        next_step = final_step
    if next_step is not None and not (sought and listed.used):
        return replace(listed, next_step=next_step, final_step=final_step)

    numbers = (row.number for row in sought or listed.unsettled)
    wanted = [position_estimates[number] for number in numbers if number in position_estimates]
    (last_view,) = (view for view in scan.views if view.id == listed.used[-1])
    move, turn_deg = _choose_move(reconstruction, last_view, positions, wanted)
    return replace(listed, next_step=move, turn_deg=turn_deg, final_step=final_step)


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


def _drop_inferences(row: ListedFruitlet) -> ListedFruitlet:
    """Clear a row's growth rate and inferred fall, for a scan that may be of another cluster."""
    if row.refs and row.before is not None:
        has_both_sizes = bool(row.diameter_mm and row.last_mm)
        return replace(row, rate_mm_per_day=None, is_uncertain=has_both_sizes, confidence=0.0)
    return _drop_inferred_fall(row)


def _drop_inferred_fall(row: ListedFruitlet) -> ListedFruitlet:
    if row.presence is Presence.FALLEN and row.is_listed and row.answer is None:
        return replace(row, presence=Presence.NOT_SEEN)
    return row


def _pair_lost_with_new(tracking: Tracking, days: Container[date]) -> dict[int, int]:
    """Map the number of each lost fruitlet to that of a fruitlet that was new on the same day.

    The two may be one fruitlet, and counting both would inflate the crop load. Only the scans of
    `days` give pairs. There is no pair if the operator answered for the lost fruitlet, or said
    that the other is new.
    """
    lost_by_day: dict[date, list[int]] = {}
    for track in tracking.tracks:
        if (lost_on := _find_day_lost(track)) is not None:
            lost_by_day.setdefault(lost_on, []).append(track.number)
    pairs = {}
    for track in tracking.tracks:
        first_day = min(track.visits)
        first_visit = track.visits[first_day]
        may_be_lost_one = bool(first_visit.refs) and not first_visit.is_matched
        if first_day in days and may_be_lost_one and lost_by_day.get(first_day):
            lost_number = lost_by_day[first_day].pop(0)
            pairs[lost_number] = track.number
    return pairs


def _find_day_lost(track: Track) -> date | None:
    """Return the first day of a fruitlet's unexplained absence, which lasts to the latest visit.

    Returns None if the latest visit saw it, or if a fall or an operator's answer explains why it is
    missing.
    """
    lost_on = None
    for day, visit in reversed(track.visits.items()):
        if visit.is_present:
            break
        if visit.sighting.presence is not Presence.NOT_SEEN or visit.answer:
            return None
        lost_on = day
    return lost_on


def _list_fruitlet(
    track: Track, scan: ScanInput, outlines: Mapping[EntryId, Ellipse]
) -> ListedFruitlet:
    """Build a fruitlet's row in the list of a scan.

    Args:
        track: The fruitlet's track.
        scan: The scan. If it has not begun, the track has no entry for its day, and the fruitlet is
            listed as not seen, or as fallen if it had already fallen.
        outlines: The fruitlet's predicted outline in each view. The row gets those of the views
            that do not show it, unless it had fallen.
    """
    earlier = [visit for day, visit in track.visits.items() if day < scan.day]
    before = earlier[-1].sighting.presence if earlier else None
    had_fallen = before is Presence.FALLEN
    absent = TrackedVisit(Sighting(Presence.FALLEN if had_fallen else Presence.NOT_SEEN))
    today = track.visits.get(scan.day, absent)
    last_mm, rate_mm_per_day, is_uncertain = _measure_growth(track, scan)
    showing = {ref.view for ref in today.refs}
    expected = [(view, outline) for view, outline in outlines.items() if view not in showing]
    return ListedFruitlet(
        number=track.number,
        presence=today.sighting.presence,
        diameter_mm=today.sighting.diameter_mm,
        sd_mm=today.sighting.sd_mm,
        before=before,
        last_mm=last_mm,
        rate_mm_per_day=rate_mm_per_day,
        is_uncertain=is_uncertain,
        answer=today.answer,
        refs=today.refs,
        earlier_refs=tuple(ref for visit in earlier for ref in visit.refs),
        entry_number=today.entry_number,
        is_fall_stated=today.is_fall_stated,
        is_gained=today.is_gained,
        confidence=today.sighting.confidence,
        expected=() if had_fallen and not showing else tuple(expected),
        is_circled=today.sighting.is_circled,
        source=(today.sighting.source or scan.source) if today.sighting.diameter_mm else None,
    )


def _measure_growth(track: Track, scan: ScanInput) -> tuple[float | None, float | None, bool]:
    """Compare a fruitlet's size in a scan with its latest earlier size.

    Returns:
        The earlier size in mm, the growth rate in mm/day if it is valid, and whether there are two
        sizes whose rate is invalid.
    """
    sightings = {day: visit.sighting for day, visit in track.visits.items()}
    sized_days = [
        day for day, sighting in sightings.items() if day < scan.day and sighting.diameter_mm
    ]
    if not sized_days:
        return None, None, False
    last_mm = sightings[sized_days[-1]].diameter_mm
    judged = judge_growth(sightings, sized_days[-1], scan.day, scan.source)
    if judged.growth is None:
        return last_mm, None, bool(judged.flags)
    return last_mm, judged.growth.rate_mm_per_day, False


def _predict_outlines(
    position: PositionEstimate | None, reconstruction: Reconstruction
) -> Iterator[tuple[EntryId, Ellipse]]:
    """Yield each view's ID and the circle where a fruitlet should appear, if it has a position."""
    if position is None:
        return
    for view, pose in reconstruction.poses:
        camera = view.result.calibration
        center_mm = pose.apply(position.center_mm)
        x, y = camera.project(center_mm).round(1).tolist()
        width_px = round(position.diameter_mm * camera.px_per_mm(float(center_mm[2])), 1)
        yield view.id, Ellipse((x, y), width_px, width_px, 0.0)


def _locate_in_last_view(
    point_mm: F64 | None, reconstruction: Reconstruction
) -> tuple[float, float, float] | None:
    """Map a (3,) point of the reconstruction to the last usable view's camera frame, if any."""
    if point_mm is None or not reconstruction.poses:
        return None
    _, pose = reconstruction.poses[-1]
    x, y, z = pose.apply(point_mm).round(2).tolist()
    return x, y, z


def _choose_final_step(
    rows: Sequence[ListedFruitlet],
    reconstruction: Reconstruction,
    positions: Sequence[PositionEstimate],
) -> NextStep:
    """Return how a scan ends if it gets no more views: DONE, CONFIRM or RETAKE.

    Args:
        rows: The scan's fruitlet list.
        reconstruction: Its usable views, fused.
        positions: The known positions of its fruitlets in the reconstruction.
    """
    is_all_settled = bool(rows) and all(row.is_settled for row in rows)
    has_usable_view = bool(reconstruction.poses)
    if not has_usable_view:
        # The operator's answers can finish a scan without a photo, as when all fruitlets fell.
        is_settled_by_answers = is_all_settled and any(row.answer for row in rows)
        return NextStep.DONE if is_settled_by_answers else NextStep.RETAKE
    # If any fruitlet is new, as all are on a first visit, others may still be hidden. The cluster
    # must then have been seen from several angles.
    has_new_fruitlet = any(row.before is None for row in rows)
    has_enough_angles = (
        not has_new_fruitlet or _count_angles(reconstruction, positions) >= FIRST_VISIT_VIEWS
    )
    return NextStep.DONE if is_all_settled and has_enough_angles else NextStep.CONFIRM


def _choose_step(
    rows: Sequence[ListedFruitlet],
    views: Sequence[View],
    reconstruction: Reconstruction,
    positions: Sequence[PositionEstimate],
    final_step: NextStep,
) -> NextStep | None:
    """Return a scan's next step, or None if it needs a view from another angle.

    Args:
        rows: The scan's fruitlet list.
        views: All of its views, oldest first, including those that the reconstruction left out.
        reconstruction: Its usable views, fused.
        positions: The known positions of its fruitlets in the reconstruction.
        final_step: The step if no more views are taken.
    """
    usable_count = len(reconstruction.poses)
    if not usable_count:
        return final_step  # There is no view to move away from.
    distinct = list_distinct(views)
    if len(distinct) >= PASS_VIEWS or sum(view.is_followed for view in distinct) >= LOOP_VIEWS:
        return final_step
    if len(distinct) - usable_count >= MAX_UNUSED_VIEWS:
        return final_step
    # A scan that could end takes a few more views if something is uncertain or a size is imprecise.
    is_uncertain = usable_count <= FIRST_VISIT_VIEWS and _has_uncertainty(
        rows, reconstruction, positions
    )
    sds_mm = [row.sd_mm for row in rows if row.sd_mm is not None]
    is_imprecise = usable_count < FIRST_VISIT_VIEWS and any(sd_mm > ROUGH_SD_MM for sd_mm in sds_mm)
    if final_step is NextStep.DONE and not (is_uncertain or is_imprecise):
        return NextStep.DONE
    # An unusable view is repeated only early in a scan. After a pass, a new direction helps more.
    is_last_view_unusable = views[-1] not in dict(reconstruction.poses)
    is_worth_repeating = is_last_view_unusable and usable_count <= FIRST_VISIT_VIEWS
    return NextStep.RETAKE if is_worth_repeating else None


def _has_uncertainty(
    rows: Sequence[ListedFruitlet],
    reconstruction: Reconstruction,
    positions: Sequence[PositionEstimate],
) -> bool:
    """Return whether another view could settle a match, or reveal a fruitlet.

    That is so if a row's match is uncertain, or if the reconstruction has an unlisted landmark near
    the center of the fruitlets' `positions`. If some fruitlet is new, a faint detection there
    counts too.
    """
    if any(row.is_uncertain for row in rows):
        return True
    listed_refs = {ref for row in rows for ref in row.refs}
    center_mm = _find_center_mm(reconstruction, positions)
    for landmark in reconstruction.landmarks:
        if (
            listed_refs.isdisjoint(landmark.refs)
            and math.dist(landmark.center_mm, center_mm) < CLUSTER_RADIUS_MM
        ):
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
    for view, pose in reconstruction.poses:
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


def _compute_bearings(
    reconstruction: Reconstruction, positions: Sequence[PositionEstimate]
) -> dict[View, F64]:
    """Return each view's (3,) unit vector from the center of the `positions` to its camera."""
    center_mm = _find_center_mm(reconstruction, positions)
    offsets_mm = {view: pose.invert(np.zeros(3)) - center_mm for view, pose in reconstruction.poses}
    return {view: offset_mm / np.linalg.norm(offset_mm) for view, offset_mm in offsets_mm.items()}


def _count_angles(reconstruction: Reconstruction, positions: Sequence[PositionEstimate]) -> int:
    """Count the views whose directions to the fruitlets' `positions` are `SEPARATE_DEG` apart."""
    separate: list[F64] = []
    for bearing in _compute_bearings(reconstruction, positions).values():
        if all(bearing @ other < math.cos(math.radians(SEPARATE_DEG)) for other in separate):
            separate.append(bearing)
    return len(separate)


def _choose_move(
    reconstruction: Reconstruction,
    last: View,
    positions: Sequence[PositionEstimate],
    wanted: Sequence[PositionEstimate],
) -> tuple[NextStep, int]:
    """Return the direction and the angle in degrees by which to move the camera for another view.

    Each possible move is scored in degrees. It gains by its distance from the nearest view that was
    taken, loses by how far it is beyond the usual reach, and gains on the unoccluded side of the
    missing fruitlets.

    Args:
        reconstruction: The scan's usable views, fused.
        last: The latest of those views, from which the move starts.
        positions: The positions of all fruitlets, whose center the camera circles.
        wanted: The positions of the fruitlets that the scan still looks for.
    """
    bearings = _compute_bearings(reconstruction, positions)
    to_last = dict(reconstruction.poses)[last].rotation
    scores_deg = {}
    for step, (right, up) in MOVES.items():
        direction = np.array((right, -up, 0.0)) @ to_last  # A camera's y axis points down.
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
