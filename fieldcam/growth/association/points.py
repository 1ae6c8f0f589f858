"""A picture's target cluster as points in space."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.growth.places import SeenFruitlet, View
from fieldcam.values import Calibration, Fruitlet, FruitletRef

F64 = npt.NDArray[np.float64]

SURFACE_FRACTION = 0.7
"""Half of a sphere's visible surface lies more than this fraction of its radius before its center.
"""
UNSIZED_RADIUS_MM = 4.0
"""The radius assumed for an unsized fruitlet, which is typical of a first visit."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterPoints:
    """The target cluster of one capture as 3D points."""

    seen: tuple[SeenFruitlet, ...]
    tag_mm: F64 | None
    """The tag's (3,) center in the camera frame, or None if it was not measured."""
    tag_rotation: F64 | None
    """The (3, 3) rotation from the tag frame to the camera frame."""

    @property
    def centers_mm(self) -> F64:
        """The (N, 3) fruitlet centers."""
        return np.array([s.center_mm for s in self.seen], np.float64).reshape(-1, 3)

    @property
    def diameters_mm(self) -> F64:
        """The (N,) diameters, with NaN for unsized fruitlets."""
        return _or_nan([s.diameter_mm for s in self.seen])

    @property
    def sds_mm(self) -> F64:
        """The (N,) standard deviations of the diameters, with NaN if unknown."""
        return _or_nan([s.sd_mm for s in self.seen])


def _or_nan(values: Sequence[float | None]) -> F64:
    return np.array([np.nan if value is None else value for value in values], np.float64)


def extract_points(view: View) -> ClusterPoints:
    """Return a view's target fruitlets as points, with the operator's corrections applied."""
    result = view.result
    seen = tuple(
        _make_seen_fruitlet(view.id, f, result.calibration) for f in select_target_fruitlets(view)
    )
    tag = result.tag
    has_position = tag is not None and tag.translation_mm is not None
    has_rotation = tag is not None and tag.rotation is not None
    return ClusterPoints(
        tuple(s for s in seen if s is not None),
        np.array(tag.translation_mm) if tag is not None and has_position else None,
        np.array(tag.rotation) if tag is not None and has_rotation else None,
    )


def select_target_fruitlets(view: View) -> Sequence[Fruitlet]:
    """Return the target cluster's fruitlets that the operator did not strike out."""
    chosen = (
        view.result.target
        if view.cluster is None
        else [f for f in view.result.fruitlets if f.cluster == view.cluster]
    )
    return [f for f in chosen if f.id not in view.struck_out]


def _make_seen_fruitlet(
    result: str, fruitlet: Fruitlet, calibration: Calibration
) -> SeenFruitlet | None:
    center = _center_mm(fruitlet, calibration)
    if center is None:
        return None
    return SeenFruitlet(
        FruitletRef(result, fruitlet.id),
        fruitlet.diameter_mm,
        fruitlet.sd_mm,
        center,
        fruitlet.cloud_mm,
    )


def _center_mm(fruitlet: Fruitlet, calibration: Calibration) -> tuple[float, float, float] | None:
    """Locate the center behind the visible surface, on the ray through the outline's center."""
    if fruitlet.range_mm is None:
        return None
    radius_mm = UNSIZED_RADIUS_MM if fruitlet.diameter_mm is None else fruitlet.diameter_mm / 2
    z = fruitlet.range_mm + SURFACE_FRACTION * radius_mm
    x = (fruitlet.center_px[0] - calibration.cx_px) / calibration.focal_px * z
    y = (fruitlet.center_px[1] - calibration.cy_px) / calibration.focal_px * z
    return x, y, z
