"""Which receiver there is; where there is none, nothing is loaded and nothing waits."""

from collections import deque
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from fieldcam.errors import ReceiverTrouble
from fieldcam.positioning.fixes import Fix, Source
from fieldcam.positioning.gpsd import HOST, PORT, gpsd_fixes
from fieldcam.positioning.nmea import SPEEDS, nmea_fixes

VARIABLE = "FIELDCAM_GPS"
"""`gpsd`, `gpsd://HOST:PORT`, a serial port such as `/dev/ttyUSB0`, or `none`."""
DEVICES = Path("/dev")
GPSD_SOCKET = Path("/run/gpsd.sock")
_SAY_SO = ("gps", "gnss", "u-blox")
"""Substrings that identify a USB serial device as a GPS receiver."""


def find_receiver(environ: Mapping[str, str]) -> Source | None:
    """Return the configured receiver, or else a connected one that identifies as GPS."""
    named = environ.get(VARIABLE, "").strip()
    if not named:
        return None if _plugged_in() is None else partial(_plugged_in_fixes, deque(SPEEDS))
    if named.lower() == "none":
        return None
    if named.startswith("/"):
        return partial(nmea_fixes, Path(named), deque(SPEEDS))
    try:
        address = urlsplit(named if "://" in named else f"{named}://")
        host, port = address.hostname or HOST, address.port or PORT
    except ValueError:
        return partial(_not_understood, named)
    if address.scheme != "gpsd":
        return partial(_not_understood, named)
    return partial(gpsd_fixes, host, port)


def _plugged_in_fixes(speeds: deque[int]) -> Iterator[Fix | None]:
    """Read from whichever receiver is connected now, which may have changed."""
    plugged = _plugged_in()
    if plugged is None:
        raise ReceiverTrouble("The GPS receiver was unplugged.", "Plug it in again.")
    # If gpsd is running, it consumes the port's data, so ask gpsd instead.
    return gpsd_fixes(HOST, PORT) if GPSD_SOCKET.exists() else nmea_fixes(plugged, speeds)


def _not_understood(named: str) -> Iterator[Fix | None]:
    raise ReceiverTrouble(
        f"{VARIABLE} has the invalid value {named!a}.",
        "Use gpsd, gpsd://HOST:PORT, a serial port such as /dev/ttyUSB0, or none.",
    )


def _plugged_in() -> Path | None:
    named = sorted(DEVICES.glob("serial/by-id/*"))
    found = (path for path in named if any(word in path.name.lower() for word in _SAY_SO))
    return next(found, None)
