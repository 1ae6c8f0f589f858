"""What receivers say, whichever way they say it."""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from fieldcam.values import GeoPoint

SILENCE_TIMEOUT_S = 5.0
"""A receiver that is silent for this long has stopped. Most report every second."""
RANGE_ERROR_M = 5.0
"""The typical range error of a civilian receiver. Times the HDOP, it gives the position error."""
MAX_ERROR_M = 50.0
"""A larger error cannot distinguish one end of a block from the other."""
STALE_AFTER = 30
"""The number of positions after which an NMEA message that stopped arriving is ignored."""


@dataclass(frozen=True, slots=True)
class Fix(GeoPoint):
    """A position reported by a receiver."""

    accuracy_m: float
    """Estimated horizontal error; infinite if the receiver gives no basis for one."""
    clock: str
    """The receiver's own time, which reveals a repeated old fix. Empty if unknown."""


Source = Callable[[], Iterator[Fix | None]]
"""A function that opens a receiver and yields its fixes, or None while it has no fix.

It raises GpsError, OSError or ValueError if it cannot continue.
"""


class FixBuilder:
    """Estimates the accuracy of positions by one rule, for serial ports and gpsd alike.

    The receiver's own standard deviations (GST) are used first, then `RANGE_ERROR_M` times the
    HDOP. gpsd's estimate comes last: it is usually 19 m times the HDOP, a 95% bound that
    cannot be compared with the other two.

    Attributes:
        hdop: The latest horizontal dilution of precision, if known.
        gpsd_error_m: gpsd's latest estimate, if any.
    """

    def __init__(self) -> None:
        self.hdop: float | None = None
        self.gpsd_error_m: float | None = None
        self._deviation_m: float | None = None
        self._deviation_age = 0

    def set_deviations(self, east_m: object, north_m: object) -> None:
        """Record the standard deviations of a GST message; empty fields clear them."""
        self._deviation_m, self._deviation_age = combine_errors_m(east_m, north_m), 0

    @property
    def accuracy_m(self) -> float:
        """The current estimate of the horizontal error, or infinity if there is none."""
        estimates = (
            self._deviation_m if self._deviation_age < STALE_AFTER else None,
            None if self.hdop is None else self.hdop * RANGE_ERROR_M,
            self.gpsd_error_m,
        )
        return next((each for each in estimates if each is not None and each > 0), math.inf)

    def build(self, latitude_deg: object, longitude_deg: object, clock: object) -> Fix | None:
        """Return a fix, or None if a coordinate is missing or out of range."""
        latitude, longitude = to_finite_float(latitude_deg), to_finite_float(longitude_deg)
        if latitude is None or longitude is None or abs(latitude) > 90 or abs(longitude) > 180:
            return None
        self._deviation_age += 1
        return Fix(latitude, longitude, self.accuracy_m, str(clock or ""))


def to_finite_float(value: object) -> float | None:
    """Return a value as a float if it is a finite number, or else None."""
    return float(value) if isinstance(value, int | float) and math.isfinite(value) else None


def combine_errors_m(east: object, north: object) -> float | None:
    """Combine east and north errors into a horizontal error, or return None."""
    east_m, north_m = to_finite_float(east), to_finite_float(north)
    return None if east_m is None or north_m is None else math.hypot(east_m, north_m)
