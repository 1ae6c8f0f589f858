"""GPS positions of captures and trees, in WGS 84 coordinates."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

METERS_PER_DEGREE = 111_320.0
"""Per degree of latitude on a sphere. The error of 0.5% is negligible in an orchard."""


@dataclass(frozen=True, slots=True)
class GeoPoint:
    """A point on the ground."""

    latitude_deg: float
    longitude_deg: float

    def offset_m(self, other: "GeoPoint") -> tuple[float, float]:
        """Return the east and north offset to another point, valid over a few kilometers."""
        east_deg = math.remainder(other.longitude_deg - self.longitude_deg, 360.0)
        east_m = east_deg * METERS_PER_DEGREE * math.cos(math.radians(self.latitude_deg))
        return east_m, (other.latitude_deg - self.latitude_deg) * METERS_PER_DEGREE

    def distance_m(self, other: "GeoPoint") -> float:
        """Return the distance to another point."""
        return math.hypot(*self.offset_m(other))

    def translate(self, east_m: float, north_m: float) -> "GeoPoint":
        """Return the point at the given offset. This is the inverse of `offset_m`."""
        per_degree_m = METERS_PER_DEGREE * math.cos(math.radians(self.latitude_deg))
        longitude_deg = math.remainder(self.longitude_deg + east_m / per_degree_m, 360.0)
        return GeoPoint(self.latitude_deg + north_m / METERS_PER_DEGREE, longitude_deg)


@dataclass(frozen=True, slots=True)
class Position(GeoPoint):
    """The camera's position at the time of a capture."""

    accuracy_m: float
    """The horizontal error estimated by the receiver."""
    age_s: float
    """The age of the fix at the time of the capture."""

    @property
    def label(self) -> str:
        """The position as text, such as "42.253100, -72.360100 (WGS 84) ±2.5 m"."""
        coordinates = f"{self.latitude_deg:.6f}, {self.longitude_deg:.6f}"
        return f"{coordinates} (WGS 84) ±{self.accuracy_m:.1f} m"


@dataclass(frozen=True, slots=True)
class GpsStatus:
    """A snapshot of the GPS receiver's status."""

    position: Position | None
    """The position, or None if it is unknown or unreliable."""
    error: str = ""
    """The reason why there is no position. Empty while the receiver is being queried."""


@dataclass(frozen=True, slots=True)
class TreeLocation(GeoPoint):
    """The location of a tree, estimated from the captures of its clusters."""

    accuracy_m: float
    """The typical error of one capture.

    Errors within a walk are correlated, so averaging barely helps.
    """
    spread_m: float
    """The RMS distance of the captures from the location."""
    captures: int

    @classmethod
    def from_positions(cls, positions: Sequence[Position]) -> Self:
        """Return the accuracy-weighted mean of one or more positions."""
        origin = positions[0]
        weights = [position.accuracy_m**-2 for position in positions]
        offsets = [origin.offset_m(position) for position in positions]
        total = sum(weights)
        east_m, north_m = (
            sum(weight * offset[axis] for weight, offset in zip(weights, offsets, strict=True))
            / total
            for axis in (0, 1)
        )
        mean = origin.translate(east_m, north_m)
        square = sum(
            weight * mean.distance_m(position) ** 2
            for weight, position in zip(weights, positions, strict=True)
        )
        return cls(
            mean.latitude_deg,
            mean.longitude_deg,
            accuracy_m=math.sqrt(len(positions) / total),
            spread_m=math.sqrt(square / total),
            captures=len(positions),
        )
