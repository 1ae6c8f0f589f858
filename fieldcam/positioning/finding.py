"""Which receiver there is; where there is none, nothing is loaded and nothing waits."""

from collections import deque
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from fieldcam.errors import GpsError
from fieldcam.positioning.fixes import Fix, Source
from fieldcam.positioning.gpsd import GPSD_HOST, GPSD_PORT, gpsd_fixes
from fieldcam.positioning.nmea import SPEEDS, nmea_fixes

GPS_VARIABLE = "FIELDCAM_GPS"
"""`gpsd`, `gpsd://HOST:PORT`, a serial port such as `/dev/ttyUSB0`, or `none`."""
DEVICES = Path("/dev")
GPSD_SOCKET = Path("/run/gpsd.sock")
_GPS_NAME_HINTS = ("gps", "gnss", "u-blox")
"""Substrings that identify a USB serial device as a GPS receiver."""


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
        host, port = address.hostname or GPSD_HOST, address.port or GPSD_PORT
    except ValueError:
        return partial(_raise_invalid_setting, named)
    if address.scheme != "gpsd":
        return partial(_raise_invalid_setting, named)
    return partial(gpsd_fixes, host, port)


def _plugged_in_fixes(speeds: deque[int]) -> Iterator[Fix | None]:
    """Read from whichever receiver is connected now, which may have changed."""
    plugged = _find_usb_receiver()
    if plugged is None:
        raise GpsError("The GPS receiver was unplugged.", "Plug it in again.")
    # If gpsd is running, it consumes the port's data, so ask gpsd instead.
    return gpsd_fixes(GPSD_HOST, GPSD_PORT) if GPSD_SOCKET.exists() else nmea_fixes(plugged, speeds)


def _raise_invalid_setting(named: str) -> Iterator[Fix | None]:
    raise GpsError(
        f"{GPS_VARIABLE} has the invalid value {named!a}.",
        "Use gpsd, gpsd://HOST:PORT, a serial port such as /dev/ttyUSB0, or none.",
    )


def _find_usb_receiver() -> Path | None:
    named = sorted(DEVICES.glob("serial/by-id/*"))
    found = (path for path in named if any(hint in path.name.lower() for hint in _GPS_NAME_HINTS))
    return next(found, None)
