"""What receivers say, whichever way they say it."""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from fieldcam.values import GeoPoint

QUIET_S = 5.0
"""A receiver that says nothing for so long has stopped: most speak every second."""
RANGE_ERROR_M = 5.0
"""Usual error of a civil receiver's ranges; times the dilution (HDOP) that of a position."""
WORST_M = 50.0
"""Whoever is further off cannot tell one end of a block from the other."""
STALE_AFTER = 30
"""Positions after which a sentence that has stopped arriving is no longer relied on."""


@dataclass(frozen=True, slots=True)
class Fix(GeoPoint):
    """One position, as a receiver gives it."""

    accuracy_m: float
    """Estimated horizontal error; infinite if the receiver gives no basis for one."""
    clock: str
    """The receiver's own time: where it stands still, the fix is an old one. Empty: unknown."""


Source = Callable[[], Iterator[Fix | None]]
"""Opens a receiver and gives what it says, None where it has no fix.

Raises ReceiverTrouble, OSError or ValueError where it cannot go on.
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
        self._deviation_m, self._deviation_age = joined_m(east_m, north_m), 0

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
        latitude, longitude = number(latitude_deg), number(longitude_deg)
        if latitude is None or longitude is None or abs(latitude) > 90 or abs(longitude) > 180:
            return None
        self._deviation_age += 1
        return Fix(latitude, longitude, self.accuracy_m, str(clock or ""))


def number(value: object) -> float | None:
    """What it says, where it is a finite number."""
    return float(value) if isinstance(value, int | float) and math.isfinite(value) else None


def joined_m(east: object, north: object) -> float | None:
    """The error of a position where that of each direction is known."""
    east_m, north_m = number(east), number(north)
    return None if east_m is None or north_m is None else math.hypot(east_m, north_m)
