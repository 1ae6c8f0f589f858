"""GPS fixes from gpsd; see gpsd_json(5).

gpsd is asked to relay the receiver's NMEA sentences, which are decoded as on a serial port. Its
JSON reports alone would not give the same answer: they omit the HDOP unless the receiver also
lists its satellites. For a binary receiver, gpsd generates the sentences itself.
"""

import json
import socket
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from fieldcam.errors import GpsError
from fieldcam.positioning.fixes import (
    SILENCE_TIMEOUT_S,
    Fix,
    FixBuilder,
    combine_errors_m,
    to_finite_float,
)
from fieldcam.positioning.nmea import NmeaDecoder, parse_nmea

GPSD_HOST, GPSD_PORT = "127.0.0.1", 2947
MAX_LINE_BYTES = 1 << 16
_GREETING = b'{"class":"VERSION"'
_WATCH = b'?WATCH={"enable":true,"json":true,"nmea":true}\n'
_HAS_FIX = (2, 3)
_NOT_MEASURED = (5, 7, 8)
"""TPV statuses for dead reckoning, a manually entered position, and simulation."""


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
            f"gpsd does not respond at {host}, port {port}.", "Is it running?"
        ) from error


def decode_reports(lines: Iterable[bytes]) -> Iterator[Fix | None]:
    """Yield the fixes in gpsd's output, using TPV reports only if it relays no sentences."""
    builder = FixBuilder()
    decoder, has_nmea = NmeaDecoder(builder), False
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
    if tpv.get("mode") not in _HAS_FIX or tpv.get("status") in _NOT_MEASURED:
        return None
    return builder.build(tpv.get("lat"), tpv.get("lon"), tpv.get("time"))
