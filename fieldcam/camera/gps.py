"""GPS positions from gpsd or an NMEA 0183 serial receiver, read on a background thread.

A capture only looks up the latest position. If the receiver reports nonsense, jumps, goes silent or
is unplugged, the position is unknown rather than wrong. Without a receiver, nothing is loaded.

gpsd is asked to relay the receiver's NMEA sentences (see gpsd_json(5)), which are decoded as on a
serial port. Its JSON reports alone would give a different accuracy, because they omit the HDOP
unless the receiver also lists its satellites. For a binary receiver, gpsd generates the sentences
itself.
"""

from __future__ import annotations

import errno
import json
import math
import re
import socket
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Event, Thread
from time import monotonic
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from fieldcam._util import system
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import GpsError
from fieldcam.types import GeoPoint, GpsStatus, Position

if TYPE_CHECKING:
    from pynmeagps import NMEAMessage
    from serial import Serial

SILENCE_TIMEOUT_S = 5.0
"""A receiver that is silent for this long has stopped. Most report every second."""
RANGE_ERROR_M = 5.0
"""The typical range error of a civilian receiver. Times the HDOP, it gives the position error."""
MAX_ERROR_M = 50.0
"""A larger error cannot distinguish one end of a block from the other."""
STALE_AFTER = 30
"""The number of positions after which an NMEA message that stopped arriving is ignored."""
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
NO_FIX = "The GPS receiver has no fix. It needs a clear view of the sky."
INACCURATE = (
    f"The GPS error is unknown or above {MAX_ERROR_M:g} m. Move to a spot with a clearer"
    " view of the sky."
)
AT_NULL_ISLAND = "The GPS receiver reports the position 0, 0, which means that it has no fix."
STUCK = "The GPS receiver keeps reporting an old fix. Unplug and reconnect it."
JUMPED = "The GPS position jumped {:.1f} km and will be ignored until it stabilizes."
SILENT = "No data from the GPS receiver. Check that it is plugged in and that gpsd detects it."
LOST = "The GPS receiver stopped responding. Retrying."
SPEEDS = (9_600, 4_800, 38_400, 115_200)
"""Baud rates, most common first. Over USB, most receivers accept any rate."""
MAX_SENTENCE_BYTES = 256
"""The standard allows 82, but high-precision receivers send longer sentences."""
_SENTENCE = re.compile(rb"\$[A-Z][A-Z0-9]+,[^$*\x00-\x1f\x7f-\xff]*\*[0-9A-Fa-f]{2}")
MAX_OTHER_SENTENCES = 60
"""The limit between two position messages. Four satellite systems send up to 40."""
_OPEN_ERRORS = {
    errno.ENOENT: ("does not exist", "Is the GPS receiver plugged in?"),
    errno.EACCES: (
        "cannot be opened: permission denied",
        "Add yourself to the dialout group and log in again.",
    ),
    errno.EBUSY: (
        "is in use by another program",
        "If that program is gpsd, set FIELDCAM_GPS=gpsd.",
    ),
}
_NOT_A_PORT = ("is not a serial port", "Specify the receiver's port.")
_MEASURED = (1, 2, 3, 4, 5)
"""The GGA qualities of a real fix. Others mean no fix, dead reckoning, manual input or simulation.
"""
_MEASURED_MODES = frozenset("ADFPR")
"""The equivalent mode indicators of RMC and GNS."""
GPSD_HOST, GPSD_PORT = "127.0.0.1", 2947
MAX_LINE_BYTES = 1 << 16
_GREETING = b'{"class":"VERSION"'
_WATCH = b'?WATCH={"enable":true,"json":true,"nmea":true}\n'
_HAS_FIX = (2, 3)
_NOT_MEASURED = (5, 7, 8)
"""TPV statuses for dead reckoning, a manually entered position, and simulation."""
GPS_VARIABLE = "FIELDCAM_GPS"
"""`gpsd`, `gpsd://HOST:PORT`, a serial port such as `/dev/ttyUSB0`, or `none`."""
DEVICES = Path("/dev")
GPSD_SOCKET = Path("/run/gpsd.sock")
_GPS_NAME_HINTS = ("gps", "gnss", "u-blox")
"""Substrings that identify a USB serial device as a GPS receiver."""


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
        self._deviation_m = combine_errors_m(east_m, north_m)
        self._deviation_age = 0

    @property
    def accuracy_m(self) -> float:
        """The current estimate of the horizontal error, or infinity if there is none."""
        estimates = (
            self._deviation_m if self._deviation_age < STALE_AFTER else None,
            None if self.hdop is None else self.hdop * RANGE_ERROR_M,
            self.gpsd_error_m,
        )
        return next(
            (estimate for estimate in estimates if estimate is not None and estimate > 0), math.inf
        )

    def build(self, latitude_deg: object, longitude_deg: object, clock: object) -> Fix | None:
        """Return a fix, or None if a coordinate is missing or out of range."""
        latitude = to_finite_float(latitude_deg)
        longitude = to_finite_float(longitude_deg)
        if latitude is None or longitude is None or abs(latitude) > 90 or abs(longitude) > 180:
            return None
        self._deviation_age += 1
        return Fix(latitude, longitude, self.accuracy_m, str(clock or ""))


def to_finite_float(value: object) -> float | None:
    """Return a value as a float if it is a finite number, or else None."""
    return float(value) if isinstance(value, int | float) and math.isfinite(value) else None


def combine_errors_m(east: object, north: object) -> float | None:
    """Combine east and north errors into a horizontal error, or return None."""
    east_m = to_finite_float(east)
    north_m = to_finite_float(north)
    return None if east_m is None or north_m is None else math.hypot(east_m, north_m)


@dataclass(frozen=True, slots=True)
class _TimedFix:
    fix: Fix
    at_s: float

    def is_reachable_from(self, before: _TimedFix, m_per_s: float = FASTEST_M_PER_S) -> bool:
        """Return whether this fix is reachable from the previous one at a given speed."""
        distance_m = before.fix.distance_m(self.fix)
        return distance_m <= SCATTER_M + m_per_s * (self.at_s - before.at_s)


class Receiver:
    """A GPS listener whose thread runs from construction until `close`."""

    def __init__(self, source: Source, changed: Callable[[], None] = lambda: None) -> None:
        """Start listening. `changed` runs on that thread when the error or fix changes."""
        self._source = source
        self._changed = changed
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
        """Read the receiver until closed, reporting each failure and retrying after a pause."""
        while not self._closed.is_set():
            self._error = self._listen()
            self._notify()
            self._closed.wait(REOPEN_EVERY_S)

    def _listen(self) -> str:
        """Read and validate fixes until the source fails, and return the error message.

        The result is an empty string if the receiver was closed.
        """
        try:
            for fix in self._source():
                if self._closed.is_set():
                    return ""
                self._error = self._validate(fix)
                self._notify()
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
        """Call the change callback if the error or the availability of a position changed."""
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
        repeated = self._was_inaccurate
        self._was_inaccurate = fix.accuracy_m > MAX_ERROR_M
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
    return system.get_uptime_ns() / 1e9


def nmea_fixes(path: Path, speeds: deque[int]) -> Iterator[Fix | None]:
    """Yield the fixes of a serial port, or None while the receiver has no fix.

    Args:
        path: The serial port.
        speeds: Baud rates. The first is used; if it gives no NMEA, the deque is rotated.

    Raises:
        GpsError: If the port cannot be opened or sends no usable sentences.
        TimeoutError: If the port is silent.
    """
    with _open_port(path, speeds[0]) as line:
        decoder = NmeaDecoder(FixBuilder())
        for sentence in read_nmea(_read_chunks(line)):
            yield from decoder.decode(sentence)
    speeds.rotate(-1)
    raise GpsError(
        f"No NMEA sentences were received from {path} at {speeds[-1]} baud. Trying another rate.",
        "Is it a GPS receiver? A receiver in UBX or SiRF binary mode must be set to NMEA.",
    )


def _open_port(path: Path, speed: int) -> Serial:
    """Open a serial port at the baud rate `speed`, or raise GpsError."""
    from serial import Serial, SerialException

    try:
        return Serial(str(path), speed, timeout=SILENCE_TIMEOUT_S)
    except SerialException as error:
        problem, hint = _OPEN_ERRORS.get(error.errno or 0, _NOT_A_PORT)
        raise GpsError(f"{path} {problem}.", hint) from error


def _read_chunks(line: Serial) -> Iterator[bytes]:
    """Yield bytes as they arrive on a serial port, raising TimeoutError on silence."""
    while chunk := line.read(max(1, line.in_waiting)):
        yield chunk
    raise TimeoutError


def read_nmea(chunks: Iterable[bytes]) -> Iterator[NMEAMessage]:
    """Yield the valid NMEA sentences in a byte stream, skipping everything else.

    Binary messages (UBX, RTCM 3, CASIC) contain any byte and end without a newline, so
    sentences are found by their shape and checksum. The stream ends after `SILENCE_TIMEOUT_S`
    without a sentence: a limit in bytes would mistake raw measurements for a wrong baud rate.
    """
    buffer = b""
    deadline_s = monotonic() + SILENCE_TIMEOUT_S
    for chunk in chunks:
        buffer = buffer + chunk
        end = 0
        for match in _SENTENCE.finditer(buffer):
            if (sentence := parse_nmea(match[0])) is not None:
                end = match.end()
                deadline_s = monotonic() + SILENCE_TIMEOUT_S
                yield sentence
        buffer = buffer[end:][-MAX_SENTENCE_BYTES:]
        if monotonic() > deadline_s:
            return


class NmeaDecoder:
    """A decoder of NMEA messages into fixes, using GGA or else RMC or GNS."""

    def __init__(self, builder: FixBuilder) -> None:
        self._builder = builder
        self._since_fix = 0
        self._since_gga = STALE_AFTER

    def decode(self, sentence: NMEAMessage) -> Iterator[Fix | None]:
        """Yield the sentence's fix, None if it reports that there is none, or nothing.

        Raises:
            GpsError: If the receiver never sends a position with its accuracy.
        """
        kind = sentence.msgID
        if kind == "GST":
            self._builder.set_deviations(*_fields(sentence, "stdLong", "stdLat"))
        # An empty field keeps the HDOP of another sentence: some receivers fill only one.
        self._builder.hdop = to_finite_float(*_fields(sentence, "HDOP")) or self._builder.hdop
        self._since_gga = 0 if kind == "GGA" else self._since_gga + (kind in ("RMC", "GNS"))
        self._since_fix += 1
        can_fall_back = self._since_gga >= STALE_AFTER and math.isfinite(self._builder.accuracy_m)
        if kind == "GGA" or (kind in ("RMC", "GNS") and can_fall_back):
            self._since_fix = 0
            position = _fields(sentence, "lat", "lon", "time")
            yield self._builder.build(*position) if _is_measured(sentence) else None
        elif self._since_fix > MAX_OTHER_SENTENCES:
            raise GpsError(
                "The GPS receiver is not sending GGA sentences.", "Enable them in its settings."
            )


def parse_nmea(text: bytes) -> NMEAMessage | None:
    """Parse one sentence; return None if it is malformed or its checksum is wrong."""
    from pynmeagps import NMEAReader
    from pynmeagps.exceptions import NMEAMessageError, NMEAParseError, NMEATypeError

    try:
        return NMEAReader.parse(text)
    except (NMEAMessageError, NMEAParseError, NMEATypeError, ValueError):
        return None


def _is_measured(sentence: NMEAMessage) -> bool:
    """Return whether an NMEA sentence reports a real fix, not an estimated or absent one."""
    quality, status, mode = _fields(sentence, "quality", "status", "posMode")
    if sentence.msgID == "GGA":
        return quality in _MEASURED
    if sentence.msgID == "RMC":  # it has no mode indicator before NMEA 2.3
        return status == "A" and (not mode or mode in _MEASURED_MODES)
    return not _MEASURED_MODES.isdisjoint(str(mode))


def _fields(sentence: NMEAMessage, *names: str) -> list[object]:
    """Return the named fields, with None for those that a short message lacks."""
    return [getattr(sentence, name, None) for name in names]


def gpsd_fixes(host: str, port: int) -> Iterator[Fix | None]:
    """Yield the fixes of a gpsd server, or None while its receiver has no fix.

    Raises:
        GpsError: If no gpsd answers, or its receiver sends no usable sentences.
        TimeoutError: If gpsd is silent.
        ValueError: If a report is not valid JSON.
    """
    try:
        with (
            socket.create_connection((host, port), SILENCE_TIMEOUT_S) as link,
            link.makefile("rb") as stream,
        ):
            link.sendall(_WATCH)
            if not stream.readline(MAX_LINE_BYTES).startswith(_GREETING):
                raise ConnectionError("The server is not gpsd.")
            yield from decode_reports(iter(lambda: stream.readline(MAX_LINE_BYTES), b""))
    except TimeoutError:
        raise
    except OSError as error:
        raise GpsError(
            f"gpsd is not responding at {host}, port {port}.", "Is it running?"
        ) from error


def decode_reports(lines: Iterable[bytes]) -> Iterator[Fix | None]:
    """Yield the fixes in gpsd's output, using TPV reports only if it relays no sentences."""
    builder = FixBuilder()
    decoder = NmeaDecoder(builder)
    has_nmea = False
    for line in lines:
        if line.startswith(b"$") and (sentence := parse_nmea(line)) is not None:
            has_nmea = True
            yield from decoder.decode(sentence)
        elif line.startswith(b"{"):
            report = json.loads(line)
            _update_accuracy(builder, report, has_nmea)
            if report.get("class") == "TPV" and not has_nmea:
                yield _build_fix(builder, report)


def _update_accuracy(builder: FixBuilder, report: Mapping[str, Any], has_nmea: bool) -> None:
    """Update the builder's position error estimates from one gpsd JSON report."""
    match report.get("class"):
        case "TPV":
            # Older versions of gpsd only estimate each direction.
            by_direction_m = combine_errors_m(report.get("epx"), report.get("epy"))
            builder.gpsd_error_m = to_finite_float(report.get("eph")) or by_direction_m
        case "SKY" if not has_nmea:
            builder.hdop = to_finite_float(report.get("hdop")) or builder.hdop
        case "GST" if not has_nmea:
            builder.set_deviations(report.get("lon"), report.get("lat"))


def _build_fix(builder: FixBuilder, tpv: Mapping[str, Any]) -> Fix | None:
    """Convert a gpsd time-position-velocity report to a fix, or None if it has none."""
    if tpv.get("mode") not in _HAS_FIX or tpv.get("status") in _NOT_MEASURED:
        return None
    return builder.build(tpv.get("lat"), tpv.get("lon"), tpv.get("time"))


def find_receiver(environ: Mapping[str, str]) -> Source | None:
    """Return the configured receiver, or else a connected one that identifies as GPS."""
    named = environ.get(GPS_VARIABLE, "").strip()
    if not named:
        return None if _find_usb_receiver() is None else partial(_plugged_in_fixes, deque(SPEEDS))
    if named.lower() == "none":
        return None
    if named.startswith("/"):
        return partial(nmea_fixes, Path(named), deque(SPEEDS))
    try:
        address = urlsplit(named if "://" in named else f"{named}://")
        host = address.hostname or GPSD_HOST
        port = address.port or GPSD_PORT
    except ValueError:
        return partial(_raise_invalid_setting, named)
    if address.scheme != "gpsd":
        return partial(_raise_invalid_setting, named)
    return partial(gpsd_fixes, host, port)


def _plugged_in_fixes(speeds: deque[int]) -> Iterator[Fix | None]:
    """Return the fixes of the USB receiver now connected, through gpsd if it is present.

    `speeds` holds the baud rates to try when reading directly. Raise GpsError if no receiver is
    connected.
    """
    plugged = _find_usb_receiver()
    if plugged is None:
        raise GpsError("The GPS receiver was unplugged.", "Plug it in again.")
    # If gpsd is running, it consumes the port's data, so ask gpsd instead.
    return gpsd_fixes(GPSD_HOST, GPSD_PORT) if GPSD_SOCKET.exists() else nmea_fixes(plugged, speeds)


def _raise_invalid_setting(named: str) -> Iterator[Fix | None]:
    """Raise GpsError for `named`, an invalid value of the GPS environment variable."""
    raise GpsError(
        f"{GPS_VARIABLE} has the invalid value {named!a}.",
        "Use gpsd, gpsd://HOST:PORT, a serial port such as /dev/ttyUSB0, or none.",
    )


def _find_usb_receiver() -> Path | None:
    """Return the first serial device whose name suggests a GPS receiver, or None."""
    named = sorted(DEVICES.glob("serial/by-id/*"))
    found = (path for path in named if any(hint in path.name.lower() for hint in _GPS_NAME_HINTS))
    return next(found, None)
