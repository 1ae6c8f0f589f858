"""A receiver on a serial line that speaks NMEA 0183, as nearly all do."""

from __future__ import annotations

import errno
import re
from collections import deque
from collections.abc import Iterable, Iterator
from pathlib import Path
from time import monotonic
from typing import TYPE_CHECKING

from fieldcam.errors import ReceiverTrouble
from fieldcam.positioning.fixes import QUIET_S, Fix, diluted_m, joined_m, made_fix

if TYPE_CHECKING:
    from pynmeagps import NMEAMessage
    from serial import Serial

SPEEDS = (9_600, 4_800, 38_400, 115_200)
"""In baud; the usual one first. On USB most receivers take any."""
MAX_SENTENCE_BYTES = 256
"""The standard allows 82, but high-precision receivers send longer sentences."""
_SENTENCE = re.compile(rb"\$[A-Z][A-Z0-9]+,[^$*\x00-\x1f\x7f-\xff]*\*[0-9A-Fa-f]{2}")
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
    """Yield the fixes of a serial port, or None while the receiver has no fix.

    Args:
        path: The serial port.
        speeds: Baud rates. The first is used; if it gives no NMEA, the deque is rotated.

    Raises:
        ReceiverTrouble: If the port cannot be opened or sends no usable sentences.
        TimeoutError: If the port is silent.
    """
    with _opened(path, speeds[0]) as line:
        yield from _decode(read_sentences(_read_chunks(line)))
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


def _read_chunks(line: Serial) -> Iterator[bytes]:
    while chunk := line.read(max(1, line.in_waiting)):
        yield chunk
    raise TimeoutError


def read_sentences(chunks: Iterable[bytes]) -> Iterator[NMEAMessage]:
    """Yield the valid NMEA sentences in a byte stream, skipping everything else.

    Binary messages (UBX, RTCM 3, CASIC) contain any byte and end without a newline, so
    sentences are found by their shape and checksum. The stream ends after `QUIET_S` without
    a sentence: a limit in bytes would mistake raw measurements for a wrong baud rate.
    """
    buffer, deadline_s = b"", monotonic() + QUIET_S
    for chunk in chunks:
        buffer, end = buffer + chunk, 0
        for match in _SENTENCE.finditer(buffer):
            if (sentence := parse_sentence(match[0])) is not None:
                end, deadline_s = match.end(), monotonic() + QUIET_S
                yield sentence
        buffer = buffer[end:][-MAX_SENTENCE_BYTES:]
        if monotonic() > deadline_s:
            return


def _decode(sentences: Iterable[NMEAMessage]) -> Iterator[Fix | None]:
    others, error_m = 0, None
    for sentence in sentences:
        others = 0 if sentence.msgID == "GGA" else others + 1
        if others > MAX_OTHER_SENTENCES:
            raise ReceiverTrouble(
                "The GPS receiver sends no GGA sentences.", "Switch them on in its settings."
            )
        if sentence.msgID == "GST":
            error_m = joined_m(*_fields(sentence, "stdLong", "stdLat"))
        elif sentence.msgID == "GGA":
            yield _fix(sentence, error_m)


def parse_sentence(text: bytes) -> NMEAMessage | None:
    """Parse one sentence; return None if it is malformed or its checksum is wrong."""
    from pynmeagps import NMEAReader
    from pynmeagps.exceptions import NMEAMessageError, NMEAParseError, NMEATypeError

    try:
        return NMEAReader.parse(text)
    except (NMEAMessageError, NMEAParseError, NMEATypeError, ValueError):
        return None


def _fix(gga: NMEAMessage, error_m: float | None) -> Fix | None:
    quality, lat, lon, hdop, time = _fields(gga, "quality", "lat", "lon", "HDOP", "time")
    return made_fix(lat, lon, error_m or diluted_m(hdop), time) if quality in _MEASURED else None


def _fields(sentence: NMEAMessage, *names: str) -> list[object]:
    """None for those that a short sentence lacks."""
    return [getattr(sentence, name, None) for name in names]
