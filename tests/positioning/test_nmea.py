"""NMEA sentences are found in any byte stream."""

from collections import deque
from itertools import islice
from pathlib import Path
from random import Random
from typing import Self

import pytest
from emulated_gps import TRACK, gga, sentence
from hypothesis import given, settings
from hypothesis import strategies as st

from fieldcam.positioning.fixes import Fix
from fieldcam.positioning.nmea import SPEEDS, nmea_fixes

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
        patch.setattr("fieldcam.positioning.nmea.monotonic", lambda: 0.0)
        return list(islice(nmea_fixes(Path("port"), deque(SPEEDS)), count))


def assert_track(fixes: list[Fix | None]) -> None:
    assert all(fix and fix.distance_m(TRACK[n]) < 0.01 for n, fix in enumerate(fixes))


@pytest.mark.parametrize("read_bytes", [7, 4096])
@pytest.mark.parametrize("binary", BINARY.values(), ids=list(BINARY))
def test_sentences_between_binary_messages_give_fixes(binary: bytes, read_bytes: int) -> None:
    data = b"".join(binary + gga(TRACK[n], n) for n in range(3))
    assert_track(serial_fixes(data, 3, read_bytes))


@settings(deadline=None)
@given(st.lists(st.binary(max_size=300), min_size=1, max_size=4), st.integers(1, 100))
def test_no_bytes_or_read_size_lose_a_sentence(gaps: list[bytes], read_bytes: int) -> None:
    data = b"".join(gap + gga(TRACK[n], n) for n, gap in enumerate(gaps))
    assert_track(serial_fixes(data, len(gaps), read_bytes))


@pytest.mark.parametrize("talker", ["GP", "GN", "GL", "GA", "GB", "BD", "GQ", "GI"])
def test_any_talker_is_accepted(talker: str) -> None:
    words = f"{talker}GGA,091500.00,3459.4321,S,07114.8765,W,1,07,0.8,120.0,M,14.0,M,,"
    (fix,) = serial_fixes(BINARY["ubx raw"] + sentence(words), 1)
    assert fix is not None
    assert (fix.latitude_deg, fix.longitude_deg) == pytest.approx((-34.990535, -71.247942))
