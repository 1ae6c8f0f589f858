"""A picture's target cluster as points in space."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.growth.places import SeenFruitlet, View
from fieldcam.values import Calibration, Fruitlet, Place

F64 = npt.NDArray[np.float64]

SURFACE_SHARE = 0.7
"""Half of a sphere's visible surface lies more than this fraction of its radius before its center.
"""
UNSIZED_RADIUS_MM = 4.0
"""The radius assumed for an unsized fruitlet, which is typical of a first visit."""


@dataclass(frozen=True, slots=True, eq=False)
class Points:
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


def points_of(view: View) -> Points:
    """Return a view's target fruitlets as points, with the operator's corrections applied."""
    reading = view.reading
    seen = tuple(_seen(view.id, f, reading.calibration) for f in counted(view))
    tag = reading.tag
    placed = tag is not None and tag.translation_mm is not None
    turned = tag is not None and tag.rotation is not None
    return Points(
        tuple(s for s in seen if s is not None),
        np.array(tag.translation_mm) if tag is not None and placed else None,
        np.array(tag.rotation) if tag is not None and turned else None,
    )


def counted(view: View) -> Sequence[Fruitlet]:
    """Return the target cluster's fruitlets that the operator did not strike out."""
    chosen = (
        view.reading.target
        if view.cluster is None
        else [f for f in view.reading.fruitlets if f.cluster == view.cluster]
    )
    return [f for f in chosen if f.id not in view.struck_out]


def _seen(reading: str, fruitlet: Fruitlet, calibration: Calibration) -> SeenFruitlet | None:
    center = _center_mm(fruitlet, calibration)
    if center is None:
        return None
    return SeenFruitlet(
        Place(reading, fruitlet.id),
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
    z = fruitlet.range_mm + SURFACE_SHARE * radius_mm
    x = (fruitlet.center_px[0] - calibration.cx_px) / calibration.focal_px * z
    y = (fruitlet.center_px[1] - calibration.cy_px) / calibration.focal_px * z
    return x, y, z
