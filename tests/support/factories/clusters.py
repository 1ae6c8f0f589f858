"""Synthetic analysis results for clusters of spheres, for association tests."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, timedelta

import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation

from fieldcam.tracking.editing import EditableList
from fieldcam.tracking.listing import collect_tracks, select_known
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, ScanInput, SizeRule, Track, View, locate_refs
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Detection,
    DetectionRef,
    DisparityWindow,
    Expectation,
    Flag,
    Mask,
    Region,
    Settings,
    Status,
    TagPose,
    Verdict,
)
from fieldcam.types.results import SpurVote
from fieldcam.types.stored_lists import Pixels

F64 = npt.NDArray[np.float64]
CAMERA = Calibration(1440, 1080, 1717.0, 720.0, 540.0, 60.0)
BEHIND_MM = 650.0
"""The range of the background behind every cluster."""
FIRST_DAY = date(2026, 5, 21)
RING = np.array(
    [[0.0, -4, -9], [17, -7, 3], [6, 15, 8], [-13, 10, -5], [-16, -9, 6], [3, -19, 4]], np.float64
)
"""Centers of six fruitlets relative to their spur, in mm."""
GROWN = 0.9
"""Growth in mm from one synthetic visit to the next."""


@dataclass(frozen=True, slots=True, eq=False)
class Sphere:
    """One fruitlet."""

    id: int
    center_mm: F64
    """The position relative to the cluster's center."""
    diameter_mm: float | None = 8.0
    """None for a fruitlet that is detected but not sized."""
    sd_mm: float | None = None
    """The standard deviation of the diameter, as reported in the result."""
    spur_mm: F64 | None = None
    """Where its detections say that its spur is, relative to the cluster's center, if they do."""
    spur_sd_mm: float = 1.5


@dataclass(frozen=True, slots=True, eq=False)
class Pose:
    """The pose of a cluster and its tag relative to the camera."""

    turn_rad: tuple[float, float, float] = (0.0, 0.0, 0.0)
    center_mm: tuple[float, float, float] = (0.0, 0.0, 440.0)
    tag_from_center_mm: tuple[float, float, float] = (45.0, 20.0, -5.0)
    tagged: bool = True
    leaf_mm: Mapping[str, float] = field(default_factory=dict)
    """A leaf that occludes x from `from` to `to`, in mm at the cluster's center."""
    orbit_deg: float = 0.0
    """How far the camera has moved to the right around the cluster and its tag."""
    rise_deg: float = 0.0
    """How far it has moved up."""

    @property
    def orbit(self) -> F64:
        turn = Rotation.from_euler("yx", (self.orbit_deg, self.rise_deg), degrees=True)
        return np.asarray(turn.as_matrix())


def ring(
    sizes_mm: Iterable[float | None] = (9.0, 8.0, 7.5, 8.5, 6.5, 7.0), without: int | None = None
) -> list[Sphere]:
    """Return one fruitlet for each size, up to six, except the one with the ID `without`."""
    return [Sphere(k, RING[k], size) for k, size in enumerate(sizes_mm) if k != without]


def zigzag(smallest_mm: float = 15.0, step_mm: float = 1.0) -> list[Sphere]:
    """Return a cluster of four fruitlets whose arrangement is unlike that of `ring`."""
    return [
        Sphere(k, np.array([19.0 * k - 28, 9.0 * (k % 2), 0]), smallest_mm + k * step_mm)
        for k in range(4)
    ]


def later(spheres: Sequence[Sphere], spread: float = 1.09) -> list[Sphere]:
    """Return the same fruitlets, grown and moved apart."""
    return [
        Sphere(s.id, s.center_mm * spread, None if s.diameter_mm is None else s.diameter_mm + GROWN)
        for s in spheres
    ]


def made_view(
    name: str, spheres: Iterable[Sphere], pose: Pose | None = None, has_depth_map: bool = True
) -> View:
    """Build a view of a cluster whose fruitlet IDs are those of the spheres."""
    pose = pose or Pose()
    turn = pose.orbit @ Rotation.from_rotvec(pose.turn_rad).as_matrix()
    placed = [(s, turn @ s.center_mm + pose.center_mm) for s in spheres]
    result = AnalysisResult(
        tag=_tag(pose) if pose.tagged else None,
        tags_seen=(17,),
        fruitlets=tuple(_fruitlet(s, center, turn) for s, center in placed),
        verdict=Verdict(Status.ACCEPT),
        window=_window(pose, placed) if has_depth_map else None,
        calibration=CAMERA,
        settings=Settings(),
        expectation=Expectation(),
        models={"segmentation": "a" * 64, "stereo": "b" * 64},
    )
    return View(name, result)


def made_scan(day: int, spheres: Sequence[Sphere], *orbits_deg: float) -> ScanInput:
    """Build a visit with a view from each angle, or from three. Views are named like `4/35`."""
    poses = (Pose(orbit_deg=each) for each in orbits_deg or (0, 35, -35))
    return made_visit(day, *(made_view(f"{day}/{p.orbit_deg}", spheres, p) for p in poses))


def list_loop_poses() -> list[Pose]:
    """Return the nine poses of a loop: one in front, and eight on an oval."""
    turns = np.exp(1j * np.linspace(0, 2 * np.pi, 8, endpoint=False))
    return [Pose(), *(Pose(orbit_deg=-55 * e.real, rise_deg=30 * e.imag) for e in turns)]


def made_visit(day: int, *views: View) -> ScanInput:
    return ScanInput(FIRST_DAY + timedelta(days=day), views)


def _tag(pose: Pose) -> TagPose:
    x, y, z = (pose.orbit @ pose.tag_from_center_mm + pose.center_mm).tolist()
    turn = tuple(map(tuple, pose.orbit.tolist()))
    return TagPose(17, _project(x, y, z), ((0.0, 0.0),) * 4, (x, y, z), turn, 60.0)


def _project(x: float, y: float, z: float) -> tuple[float, float]:
    return x / z * CAMERA.focal_px + CAMERA.cx_px, y / z * CAMERA.focal_px + CAMERA.cy_px


def _fruitlet(sphere: Sphere, center: F64, turn: F64) -> Detection:
    radius = (sphere.diameter_mm or 8.0) / 2
    x, y = _project(*center)
    half_px = radius / center[2] * CAMERA.focal_px
    side = int(2 * half_px) + 2
    rows, columns = np.mgrid[:side, :side] - side / 2
    vote = None
    if sphere.spur_mm is not None:
        spur = center + turn @ (sphere.spur_mm - sphere.center_mm)
        vote = SpurVote(_project(*spur), sphere.spur_sd_mm * CAMERA.px_per_mm(center[2]))
    return Detection(
        id=sphere.id,
        in_target=True,
        diameter_mm=sphere.diameter_mm,
        sd_mm=sphere.sd_mm,
        center_px=(x, y),
        box_px=(x - half_px, y - half_px, x + half_px, y + half_px),
        score=0.97,
        disparity_px=CAMERA.disparity_px(center[2] - 0.7 * radius),
        range_mm=float(center[2] - 0.7 * radius),
        visible_fraction=0.95,
        flags=() if sphere.diameter_mm is not None else (Flag.HIDDEN,),
        mask=Mask(int(x - half_px), int(y - half_px), np.hypot(rows, columns) <= half_px),
        outline=None,
        cluster=0,
        centroid_mm=(float(center[0]), float(center[1]), float(center[2] - 0.7 * radius)),
        cloud_mm=_surface(center, radius),
        spur=vote,
    )


def _surface(center: F64, radius: float) -> npt.NDArray[np.float32]:
    """Return points on the hemisphere that faces the camera."""
    k = np.arange(60)
    z = -(k + 0.5) / 60
    around = k * np.pi * (3 - np.sqrt(5))
    level = np.sqrt(1 - z**2)
    unit = np.stack([level * np.cos(around), level * np.sin(around), z], axis=1)
    return (center + radius * unit).astype(np.float32)


def _window(pose: Pose, placed: Iterable[tuple[Sphere, F64]]) -> DisparityWindow:
    """Draw the disparity of fruitlets (discs) and a leaf (strip) on a far background."""
    region = Region(420, 240, 1020, 840)
    disparity = np.full((region.height, region.width), CAMERA.disparity_px(BEHIND_MM), np.float32)
    rows = np.arange(region.y0, region.y1)
    columns = np.arange(region.x0, region.x1)
    for sphere, center in placed:
        radius = (sphere.diameter_mm or 8.0) / 2
        x, y = _project(*center)
        radius_px = radius / center[2] * CAMERA.focal_px
        # Only the disc's bounding box is computed, because most tests draw dozens of views.
        in_rows = np.abs(rows - y) <= radius_px
        in_columns = np.abs(columns - x) <= radius_px
        box = np.ix_(in_rows, in_columns)
        inside = np.hypot(columns[in_columns] - x, rows[in_rows, None] - y) <= radius_px
        fruit_px = CAMERA.disparity_px(center[2] - 0.7 * radius)
        disparity[box] = np.where(inside, fruit_px, disparity[box])
    if pose.leaf_mm:
        x, _, z = pose.center_mm
        edges = [_project(x + pose.leaf_mm[k], 0, z)[0] for k in ("from", "to")]
        disparity[:, (columns >= edges[0]) & (columns <= edges[1])] = CAMERA.disparity_px(z - 40)
    return DisparityWindow(region, disparity)


def list_track_ids(tracks: Sequence[Track]) -> list[tuple[int, ...]]:
    """Return the fruitlet IDs of each track, capture by capture."""
    return [tuple(p.detection for v in t.visits.values() for p in v.refs) for t in tracks]


def track(
    *visits: ScanInput, method: Association = Association.GEOMETRY, rule: SizeRule | None = None
) -> tuple[Track, ...]:
    return tuple(collect_tracks(select_known(track_fruitlets(visits, method, rule))))


def locate_sphere(sphere: int, *scans: ScanInput) -> Pixels:
    """Return the pixels by which a statement names a sphere that all views of some scans show."""
    views = [view for scan in scans for view in scan.views]
    return locate_refs(views, [DetectionRef(view.id, sphere) for view in views])


def match_spheres(editable: EditableList, today: int, earlier: int | None) -> EditableList:
    """Match the row of one sphere with the earlier row of another, or call it new."""
    rows = editable.listed.fruitlets
    (row,) = (row for row in rows if row.refs and row.refs[0].detection == today)
    others = (row for row in rows if row.earlier_refs and row.earlier_refs[0].detection == earlier)
    return editable.match(row, next(others, None))


def edit_last(*scans: ScanInput) -> EditableList:
    return EditableList.track(scans, scans[-1].day)
