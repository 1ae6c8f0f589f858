"""NMEA sentences are found in any byte stream, and mean the same through gpsd."""

from collections import deque
from itertools import islice
from pathlib import Path
from random import Random
from typing import Self

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.emulated_gps import TRACK, build_nmea, gga, gst, tpv

from fieldcam.camera.gps import SPEEDS, STALE_AFTER, Fix, decode_reports, nmea_fixes

BINARY = {
    "ubx raw": b"\xb5\x62\x02\x15\x78\x05" + Random(1).randbytes(1402),
    "rtcm3 bursts": (b"\xd3\x03\xff" + Random(2).randbytes(1026)) * 30,
    "casic with delimiters": b"\xba\xce\x08\x00\x01\x03$\r\n$G*\n$",
    "truncated sentence": b"$GNGGA,100000.00,42",
    "wrong checksum": gga(TRACK[7], 0).replace(b",09,", b",08,"),
}


class FakePort:
    """A serial port that delivers its bytes in reads of a limited size, and then times out."""

    def __init__(self, data: bytes, read_bytes: int) -> None:
        self._data, self.in_waiting = data, read_bytes

    def read(self, size: int) -> bytes:
        chunk, self._data = self._data[:size], self._data[size:]
        return chunk

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass


def serial_fixes(data: bytes, count: int, read_bytes: int = 4096) -> list[Fix | None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("serial.Serial", lambda *_, **__: FakePort(data, read_bytes))
        patch.setattr("fieldcam.camera.gps.monotonic", lambda: 0.0)
        return list(islice(nmea_fixes(Path("port"), deque(SPEEDS)), count))


def assert_track(fixes: list[Fix | None]) -> None:
    assert all(fix and fix.distance_m(TRACK[n]) < 0.01 for n, fix in enumerate(fixes))


@pytest.mark.parametrize("read_bytes", [7, 4096])
@pytest.mark.parametrize("binary", BINARY.values(), ids=list(BINARY))
def test_nmea_between_binary_messages_gives_fixes(binary: bytes, read_bytes: int) -> None:
    data = b"".join(binary + gga(TRACK[n], n) for n in range(3))
    assert_track(serial_fixes(data, 3, read_bytes))


@settings(deadline=None)
@given(st.lists(st.binary(max_size=300), min_size=1, max_size=4), st.integers(1, 100))
def test_no_bytes_or_read_size_lose_a_message(gaps: list[bytes], read_bytes: int) -> None:
    data = b"".join(gap + gga(TRACK[n], n) for n, gap in enumerate(gaps))
    assert_track(serial_fixes(data, len(gaps), read_bytes))


@pytest.mark.parametrize("talker", ["GP", "GN", "GL", "GA", "GB", "BD", "GQ", "GI"])
def test_any_talker_is_accepted(talker: str) -> None:
    phrase = f"{talker}GGA,091500.00,3459.4321,S,07114.8765,W,1,07,0.8,120.0,M,14.0,M,,"
    (fix,) = serial_fixes(BINARY["ubx raw"] + build_nmea(phrase), 1)
    assert fix is not None
    assert (fix.latitude_deg, fix.longitude_deg) == pytest.approx((-34.990535, -71.247942))


def rmc(second: int, mode: str = "A") -> bytes:
    return build_nmea(f"GPRMC,1000{second:02},A,4215.186,N,07221.606,W,0.1,10.0,101126,,,{mode}")


def gsa(hdop: float) -> bytes:
    return build_nmea(f"GPGSA,A,3,02,05,12,13,15,18,25,,,,,,4.0,{hdop},2.0")


@pytest.mark.parametrize("hdop", [0.6, 3.0, 9.9, 25.0])
@pytest.mark.parametrize("with_gst", [False, True])
@pytest.mark.parametrize("with_gga", [False, True])
def test_gpsd_and_serial_port_agree(hdop: float, with_gst: bool, with_gga: bool) -> None:
    sentences, relayed = [], []
    for second in range(4):
        position = [rmc(second), *[gga(TRACK[0], second, hdop=hdop)] * with_gga]
        accuracy = [gsa(hdop), *[gst(second, 1.2, 1.6)] * with_gst]
        sentences += position + accuracy
        # gpsd 3.22 reports this error for these sentences, and sends no SKY report.
        relayed += [*position, tpv(TRACK[0], second, eph=19 * hdop), *accuracy]
    through_gpsd = list(decode_reports(relayed))
    assert through_gpsd == serial_fixes(b"".join(sentences), len(through_gpsd))
    last = through_gpsd[-1]
    assert last is not None and last.distance_m(TRACK[0]) < 0.01
    assert last.accuracy_m == pytest.approx(2.0 if with_gst else 5 * hdop)


@pytest.mark.parametrize("quality", [0, 6, 7, 8])
def test_position_that_was_not_measured_is_no_fix(quality: int) -> None:
    lines = [rmc(0), gga(TRACK[0], 0, quality), tpv(TRACK[0], 0, eph=3.0), rmc(1)]
    assert list(decode_reports(lines)) == [None]


def test_estimated_rmc_position_is_no_fix() -> None:
    assert serial_fixes(gsa(1.0) + rmc(0, mode="E"), 1) == [None]


def test_gns_gives_a_fix_without_gga() -> None:
    gns = build_nmea("GNGNS,100000.00,4215.186,N,07221.606,W,NAN,07,3.0,120.0,14.0,,,V")
    (fix,) = serial_fixes(gns, 1)
    assert fix is not None and fix.accuracy_m == 15.0


def test_error_estimate_expires_when_gst_stops() -> None:
    data = gst(0, 1.2, 1.6) + b"".join(gga(TRACK[0], n, hdop=3.0) for n in range(STALE_AFTER))
    first, *_, last = serial_fixes(data, STALE_AFTER)
    assert first is not None and last is not None
    assert (first.accuracy_m, last.accuracy_m) == (2.0, 15.0)
