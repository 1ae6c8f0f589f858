"""GPS positions from gpsd or an NMEA 0183 serial receiver, read on a background thread.

A capture only looks up the latest position. If the receiver reports nonsense, jumps, goes silent or
is unplugged, the position is unknown rather than wrong. Without a receiver, nothing is loaded.

gpsd is asked to relay the receiver's NMEA sentences (see gpsd_json(5)), which are decoded as on a
serial port. Its JSON reports alone would give a different accuracy, because they omit the HDOP
unless the receiver also lists its satellites. For a binary receiver, gpsd generates the sentences
itself.
"""

from collections.abc import Callable
from dataclasses import dataclass
from threading import Event, Thread
from time import CLOCK_BOOTTIME, clock_gettime

from fieldcam.disk.defects import as_fieldcam_error
from fieldcam.errors import GpsError
from fieldcam.positioning.fixes import MAX_ERROR_M, Fix, Source
from fieldcam.values import GeoPoint, GpsStatus, Position

MAX_AGE_S = 5.0
"""An older fix is out of date for a walking operator."""
REPEATED_S = 2.0
"""A receiver whose clock repeats for longer than this is stuck."""
REOPEN_EVERY_S = 2.0
FASTEST_M_PER_S = 30.0
"""The speed of a crew driving to the next block."""
WALKING_M_PER_S = 2.0
"""The limit after a jump. Otherwise a wrong position would soon seem reachable by car."""
SCATTER_M = 50.0
"""Under a canopy, fixes scatter this far without any movement."""
STEADY_S = 120.0
"""A position that is steady for this long is accepted, however far it is from the previous one."""
NULL_ISLAND = GeoPoint(0.0, 0.0)
"""Null Island, which some receivers report when they have no fix."""
NULL_ISLAND_RADIUS_M = 10_000.0
NO_FIX = "The GPS receiver has no fix: it needs a view of the sky."
INACCURATE = (
    f"The GPS error is unknown or above {MAX_ERROR_M:g} m: move to where the receiver sees"
    " more sky."
)
AT_NULL_ISLAND = "The GPS receiver reports 0, 0: it has no fix."
STUCK = "The GPS receiver repeats an old fix: unplug and reconnect it."
JUMPED = "The GPS position jumped {:.1f} km and is ignored until it is steady."
SILENT = "The GPS receiver is silent: is it plugged in, and does gpsd know it?"
LOST = "The GPS receiver stopped responding: retrying."
NOT_INSTALLED = "To use the GPS receiver, run: pip install 'fieldcam[gps]'."


@dataclass(frozen=True, slots=True)
class _TimedFix:
    fix: Fix
    at_s: float

    def is_reachable_from(self, before: "_TimedFix", m_per_s: float = FASTEST_M_PER_S) -> bool:
        """Return whether this fix is reachable from the previous one at a given speed."""
        distance_m = before.fix.distance_m(self.fix)
        return distance_m <= SCATTER_M + m_per_s * (self.at_s - before.at_s)


class Receiver:
    """A GPS listener whose thread runs from construction until `close`."""

    def __init__(self, source: Source, changed: Callable[[], None] = lambda: None) -> None:
        """Start listening. `changed` is called on that thread when the error or fix state changes."""
        self._source, self._changed = source, changed
        self._last: _TimedFix | None = None
        self._accepted: _TimedFix | None = None
        self._last_jump_s = 0.0
        """The time of the last jump."""
        self._error = ""
        self._was_inaccurate = False
        self._reported = ("", False)
        """The error, and whether there was a position, when `changed` was last called."""
        self._closed = Event()
        Thread(target=self._run, name="gps", daemon=True).start()

    def status(self) -> GpsStatus:
        """Return the current status without blocking, from any thread."""
        known = self._accepted
        if known is not None and (age_s := _now_s() - known.at_s) <= MAX_AGE_S:
            fix = known.fix
            return GpsStatus(
                Position(fix.latitude_deg, fix.longitude_deg, fix.accuracy_m, round(age_s, 1))
            )
        return GpsStatus(None, self._error)

    def close(self) -> None:
        """Stop the thread after the receiver's next message."""
        self._closed.set()

    def _run(self) -> None:
        while not self._closed.is_set():
            self._error = self._listen()
            self._notify()
            self._closed.wait(REOPEN_EVERY_S)

    def _listen(self) -> str:
        """Read fixes until the source fails, and return the error message."""
        try:
            for fix in self._source():
                if self._closed.is_set():
                    return ""
                self._error = self._validate(fix)
                self._notify()
        except ModuleNotFoundError:
            return NOT_INSTALLED
        except GpsError as gps_error:
            return str(gps_error)
        except TimeoutError:
            return SILENT
        except (OSError, ValueError):
            return LOST
        except Exception as error:  # a bug must not end the thread without a message
            return f"No GPS position. {as_fieldcam_error(error)}"
        return LOST

    def _notify(self) -> None:
        found = self.status()
        now = found.error, found.position is not None
        if now != self._reported:
            self._reported = now
            self._changed()

    def _validate(self, fix: Fix | None) -> str:
        """Validate a fix and return the reason to reject it, or an empty string.

        The first fix is not accepted until a second one agrees with it.
        """
        if fix is None:
            return NO_FIX
        if fix.distance_m(NULL_ISLAND) < NULL_ISLAND_RADIUS_M:
            return AT_NULL_ISLAND
        repeated, self._was_inaccurate = self._was_inaccurate, fix.accuracy_m > MAX_ERROR_M
        if self._was_inaccurate:
            # The sentence with the accuracy may follow the first position.
            return INACCURATE if repeated else self._error
        before = self._last
        if before is not None and fix.clock and fix.clock == before.fix.clock:
            # One fix can be reported several times, once per NMEA message.
            return STUCK if _now_s() - before.at_s > REPEATED_S else self._error
        self._last = timed = _TimedFix(fix, _now_s())
        if before is not None and not timed.is_reachable_from(before):
            self._last_jump_s = timed.at_s
        anchor = self._accepted or before
        if anchor is None:
            return ""
        steady = timed.at_s - self._last_jump_s >= STEADY_S
        m_per_s = WALKING_M_PER_S if self._last_jump_s > anchor.at_s else FASTEST_M_PER_S
        if not steady and not timed.is_reachable_from(anchor, m_per_s):
            return JUMPED.format(anchor.fix.distance_m(fix) / 1000)
        self._accepted = timed
        return ""


def _now_s() -> float:
    """Return the time of a clock that keeps running while the laptop is suspended."""
    return clock_gettime(CLOCK_BOOTTIME)
