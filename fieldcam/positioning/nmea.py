"""A receiver on a serial line that speaks NMEA 0183, as nearly all do."""

from __future__ import annotations

import errno
from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.errors import ReceiverTrouble
from fieldcam.positioning.fixes import QUIET_S, Fix, diluted_m, joined_m, made_fix

if TYPE_CHECKING:
    from pynmeagps import NMEAMessage
    from serial import Serial

SPEEDS = (9_600, 4_800, 38_400, 115_200)
"""In baud; the usual one first. On USB most receivers take any."""
MAX_SENTENCE_BYTES = 200
"""Bytes of a sentence, with room for those of receivers that do not keep to 82."""
FOREIGN_BYTES = 1_000
"""So much without a sentence, and it is another language or speed."""
MAX_OTHER_SENTENCES = 60
"""Between two that tell position and accuracy; four satellite systems send up to 40."""
_WHY_CLOSED = {
    errno.ENOENT: ("is not there", "Is the GPS receiver plugged in?"),
    errno.EACCES: ("may not be read by you", "Add yourself to the group dialout, and log in anew."),
    errno.EBUSY: ("is in use by another program", "Where that is gpsd, set FIELDCAM_GPS=gpsd."),
}
_NO_LINE = ("is no serial line", "Name that of the receiver.")
_MEASURED = (1, 2, 3, 4, 5)
"""Qualities of a fix; others are none, reckoned, typed in or simulated."""


def nmea_fixes(path: Path, speeds: deque[int]) -> Iterator[Fix | None]:
    """A `Source` once it has its line; where one speed does not fit, the next time takes another.

    Raises ReceiverTrouble where the line cannot be opened, and for another language.
    """
    with _opened(path, speeds[0]) as line:
        yield from _spoken(line)
    speeds.rotate(-1)
    raise ReceiverTrouble(
        f"{path} sends no NMEA sentences at {speeds[-1]} baud; another speed is tried.",
        "Is it a GPS receiver? One that speaks UBX or SiRF binary has to be set to NMEA.",
    )


def _opened(path: Path, speed: int) -> Serial:
    from serial import Serial, SerialException

    try:
        return Serial(str(path), speed, timeout=QUIET_S)
    except SerialException as error:
        why, hint = _WHY_CLOSED.get(error.errno or 0, _NO_LINE)
        raise ReceiverTrouble(f"{path} {why}.", hint) from error


def _spoken(line: Serial) -> Iterator[Fix | None]:
    """Ends where nothing of it is NMEA."""
    foreign, others, error_m = 0, 0, None
    while foreign < FOREIGN_BYTES:
        if not (said := line.read_until(b"\n", MAX_SENTENCE_BYTES)):
            raise TimeoutError
        sentence = _parsed(said)
        if sentence is None:
            foreign += len(said)
            continue
        foreign, others = 0, 0 if sentence.msgID == "GGA" else others + 1
        if others > MAX_OTHER_SENTENCES:
            raise ReceiverTrouble(
                "The GPS receiver sends no GGA sentences.", "Switch them on in its settings."
            )
        if sentence.msgID == "GST":
            error_m = joined_m(*_fields(sentence, "stdLong", "stdLat"))
        elif sentence.msgID == "GGA":
            yield _fix(sentence, error_m)


def _parsed(said: bytes) -> NMEAMessage | None:
    """None for what is no whole sentence; its checksum is looked at."""
    from pynmeagps import NMEAReader
    from pynmeagps.exceptions import NMEAMessageError, NMEAParseError, NMEATypeError

    try:
        return NMEAReader.parse(said)
    except (NMEAMessageError, NMEAParseError, NMEATypeError, ValueError):
        return None


def _fix(gga: NMEAMessage, error_m: float | None) -> Fix | None:
    quality, lat, lon, hdop, time = _fields(gga, "quality", "lat", "lon", "HDOP", "time")
    return made_fix(lat, lon, error_m or diluted_m(hdop), time) if quality in _MEASURED else None


def _fields(sentence: NMEAMessage, *names: str) -> list[object]:
    """None for those that a short sentence lacks."""
    return [getattr(sentence, name, None) for name in names]
