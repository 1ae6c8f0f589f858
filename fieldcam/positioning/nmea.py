"""A receiver on a serial line that speaks NMEA 0183, as nearly all do."""

from __future__ import annotations

import errno
import math
import re
from collections import deque
from collections.abc import Iterable, Iterator
from pathlib import Path
from time import monotonic
from typing import TYPE_CHECKING

from fieldcam.errors import GpsError
from fieldcam.positioning.fixes import (
    SILENCE_TIMEOUT_S,
    STALE_AFTER,
    Fix,
    FixBuilder,
    to_finite_float,
)

if TYPE_CHECKING:
    from pynmeagps import NMEAMessage
    from serial import Serial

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
        f"{path} sends no NMEA sentences at {speeds[-1]} baud. Trying another rate.",
        "Is it a GPS receiver? A receiver in UBX or SiRF binary mode must be set to NMEA.",
    )


def _open_port(path: Path, speed: int) -> Serial:
    from serial import Serial, SerialException

    try:
        return Serial(str(path), speed, timeout=SILENCE_TIMEOUT_S)
    except SerialException as error:
        problem, hint = _OPEN_ERRORS.get(error.errno or 0, _NOT_A_PORT)
        raise GpsError(f"{path} {problem}.", hint) from error


def _read_chunks(line: Serial) -> Iterator[bytes]:
    while chunk := line.read(max(1, line.in_waiting)):
        yield chunk
    raise TimeoutError


def read_nmea(chunks: Iterable[bytes]) -> Iterator[NMEAMessage]:
    """Yield the valid NMEA sentences in a byte stream, skipping everything else.

    Binary messages (UBX, RTCM 3, CASIC) contain any byte and end without a newline, so
    sentences are found by their shape and checksum. The stream ends after `SILENCE_TIMEOUT_S`
    without a sentence: a limit in bytes would mistake raw measurements for a wrong baud rate.
    """
    buffer, deadline_s = b"", monotonic() + SILENCE_TIMEOUT_S
    for chunk in chunks:
        buffer, end = buffer + chunk, 0
        for match in _SENTENCE.finditer(buffer):
            if (sentence := parse_nmea(match[0])) is not None:
                end, deadline_s = match.end(), monotonic() + SILENCE_TIMEOUT_S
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
        if kind == "GGA" or (kind in ("RMC", "GNS") and self._can_fall_back):
            self._since_fix = 0
            position = _fields(sentence, "lat", "lon", "time")
            yield self._builder.build(*position) if _is_measured(sentence) else None
        elif self._since_fix > MAX_OTHER_SENTENCES:
            raise GpsError(
                "The GPS receiver sends no GGA sentences.", "Enable them in its settings."
            )

    @property
    def _can_fall_back(self) -> bool:
        return self._since_gga >= STALE_AFTER and math.isfinite(self._builder.accuracy_m)


def parse_nmea(text: bytes) -> NMEAMessage | None:
    """Parse one sentence; return None if it is malformed or its checksum is wrong."""
    from pynmeagps import NMEAReader
    from pynmeagps.exceptions import NMEAMessageError, NMEAParseError, NMEATypeError

    try:
        return NMEAReader.parse(text)
    except (NMEAMessageError, NMEAParseError, NMEATypeError, ValueError):
        return None


def _is_measured(sentence: NMEAMessage) -> bool:
    quality, status, mode = _fields(sentence, "quality", "status", "posMode")
    if sentence.msgID == "GGA":
        return quality in _MEASURED
    if sentence.msgID == "RMC":  # it has no mode indicator before NMEA 2.3
        return status == "A" and (not mode or mode in _MEASURED_MODES)
    return not _MEASURED_MODES.isdisjoint(str(mode))


def _fields(sentence: NMEAMessage, *names: str) -> list[object]:
    """Return the named fields, with None for those that a short message lacks."""
    return [getattr(sentence, name, None) for name in names]
