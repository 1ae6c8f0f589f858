"""The GPS receiver reports capture positions and rejects implausible fixes."""

import socket
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from itertools import count, islice
from pathlib import Path
from threading import Event
from time import sleep

import pytest
from support.emulated_gps import (
    TRACK,
    EmulatedGpsd,
    EmulatedLine,
    build_nmea,
    gga,
    gst,
    make_source,
    poll_status,
    tpv,
)

from fieldcam.camera import gps as finding
from fieldcam.camera.gps import (
    GPS_VARIABLE,
    INACCURATE,
    SPEEDS,
    Fix,
    Receiver,
    Source,
    find_receiver,
    gpsd_fixes,
    nmea_fixes,
)
from fieldcam.errors import GpsError
from fieldcam.types import GeoPoint, Position
from fieldcam.ui.cli.checks import Health
from fieldcam.ui.cli.doctor import check_gps

FAR = GeoPoint(42.29, -72.36)
WALK = [Fix(at.latitude_deg, at.longitude_deg, 2.0, str(n)) for n, at in enumerate(TRACK)]


def lie(point: GeoPoint, second: object) -> Fix:
    return Fix(point.latitude_deg, point.longitude_deg, 2.0, f"later {second}")


def at(position: Position | None) -> tuple[float, float] | None:
    if position is None:
        return None
    return round(position.latitude_deg, 7), round(position.longitude_deg, 7)


def place(point: GeoPoint) -> tuple[float, float]:
    return round(point.latitude_deg, 7), round(point.longitude_deg, 7)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("begins", "goes_on", "error"),
    [
        (WALK, lambda n: lie(GeoPoint(0.0, 0.0), n), "position 0, 0"),
        (WALK, lambda n: lie(FAR, n), "jumped 4.1 km"),
        (WALK, lambda n: None, "has no fix"),
        (WALK, lambda n: WALK[-1], "keeps reporting an old fix"),
        ([], lambda n: None, "has no fix"),
        ([], lambda n: replace(lie(FAR, n), accuracy_m=60.0), INACCURATE),
        ([], lambda n: lie(GeoPoint(0.0, 1e-5), n), "position 0, 0"),
        ([], lambda n: lie(FAR, "the same"), "keeps reporting an old fix"),
    ],
)
def test_implausible_fix_is_never_a_position(
    begins: list[Fix],
    goes_on: Callable[[int], Fix | None],
    error: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def source() -> Iterator[Fix | None]:
        yield from begins
        for n in count():
            yield goes_on(n)
            sleep(0.01)

    truth = {None, *map(place, TRACK)}
    receiver = Receiver(source)
    assert all(at(each.position) in truth for each in islice(poll_status(receiver), 20))
    monkeypatch.setattr("fieldcam.camera.gps.MAX_AGE_S", 0.0)
    found = next(found for found in poll_status(receiver) if found.error)
    receiver.close()
    assert found.position is None
    assert error in found.error


def test_duplicate_timestamp_is_not_an_error() -> None:
    def source() -> Iterator[Fix | None]:
        for n in count():
            yield lie(TRACK[0], n // 2)
            sleep(0.1)

    receiver = Receiver(source)
    first = next(each for each in poll_status(receiver) if each.position or each.error)
    receiver.close()
    assert (at(first.position), first.error) == (place(TRACK[0]), "")


def test_wrong_first_fix_is_rejected() -> None:
    receiver = Receiver(make_source([lie(FAR, 0), *WALK]))
    first = next(each.position for each in poll_status(receiver) if each.position)
    receiver.close()
    assert at(first) in {*map(place, TRACK)}


def test_consistent_new_position_is_eventually_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    """A receiver may start by reporting the location of its factory."""
    monkeypatch.setattr("fieldcam.camera.gps.STEADY_S", 0.3)
    taiwan = GeoPoint(24.8, 121.0)

    def source() -> Iterator[Fix | None]:
        yield from (lie(taiwan, 0), lie(taiwan, 1))
        for n in count():
            yield lie(TRACK[0], f"again {n}")
            sleep(0.01)

    receiver = Receiver(source)
    assert next(each for each in poll_status(receiver) if at(each.position) == place(TRACK[0]))
    receiver.close()


def test_gpsd_gives_position_and_accuracy() -> None:
    gpsd = EmulatedGpsd()
    receiver = Receiver(partial(gpsd_fixes, "127.0.0.1", gpsd.port))
    for second, point in enumerate(TRACK):
        gpsd.say(tpv(point, second, eph=2.5))
    found = next(
        each.position for each in poll_status(receiver) if at(each.position) == place(point)
    )
    assert found is not None
    assert (found.accuracy_m, found.age_s < 5) == (2.5, True)
    gpsd.say(tpv(point, 60, epx=3.0, epy=4.0))
    assert next(e for e in poll_status(receiver) if e.position and e.position.accuracy_m == 5.0)
    gpsd.say(b'{"class":"SKY","hdop":3.0}\r\n', tpv(point, 61, eph=57.0))
    assert next(e for e in poll_status(receiver) if e.position and e.position.accuracy_m == 15.0)
    receiver.close()
    gpsd.close()


@pytest.mark.parametrize(
    ("before", "accuracy_m"), [(b"", 4.0), (gst(0, 1.2, 1.6), 2.0), (b"\xb5\x62\x01\n", 4.0)]
)
def test_serial_port_gives_position_and_accuracy(before: bytes, accuracy_m: float) -> None:
    last = len(TRACK) - 1
    line = EmulatedLine(lambda second: before + gga(TRACK[min(second, last)], second, hdop=0.8))
    receiver = Receiver(partial(nmea_fixes, line.path, deque(SPEEDS)))
    found = next(e.position for e in poll_status(receiver) if at(e.position) == place(TRACK[-1]))
    assert found is not None and found.accuracy_m == accuracy_m
    receiver.close()
    line.unplug()


def test_unplugged_receiver_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    line = EmulatedLine(lambda second: gga(TRACK[0], second))
    receiver = Receiver(partial(nmea_fixes, line.path, deque(SPEEDS)))
    assert next(each for each in poll_status(receiver) if each.position)
    line.unplug()
    monkeypatch.setattr("fieldcam.camera.gps.MAX_AGE_S", 0.0)
    gone = next(each for each in poll_status(receiver) if each.error)
    receiver.close()
    assert gone.position is None and "stopped responding. Retrying" in gone.error


def test_non_nmea_data_is_reported_and_other_bauds_are_tried(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("fieldcam.camera.gps.monotonic", count().__next__)
    line, speeds = EmulatedLine(lambda second: b"\xb5\x62\x01\x07\x5c\x00\n" * 9), deque(SPEEDS)
    receiver = Receiver(partial(nmea_fixes, line.path, speeds))
    found = next(each for each in poll_status(receiver) if each.error)
    receiver.close()
    line.unplug()
    assert "No NMEA sentences were received from" in found.error
    assert speeds[0] == SPEEDS[1]


def _closed_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port: int = server.getsockname()[1]
        return port


@pytest.mark.parametrize(
    ("source", "error"),
    [
        (
            lambda: partial(gpsd_fixes, "127.0.0.1", _closed_port()),
            "gpsd is not responding at 127.",
        ),
        (
            lambda: partial(gpsd_fixes, "127.0.0.1", EmulatedGpsd(b"HTTP/1.1\r\n").port),
            "gpsd is not responding",
        ),
        (
            lambda: partial(gpsd_fixes, "127.0.0.1", EmulatedGpsd().port),
            "No data from the GPS receiver. Check that it is plugged in and that gpsd detects it",
        ),
        (
            lambda: partial(nmea_fixes, EmulatedLine().path, deque(SPEEDS)),
            "No data from the GPS receiver. Check that it is plugged in and that gpsd detects it",
        ),
        (lambda: find_receiver({GPS_VARIABLE: "/dev/no-line"}), "/dev/no-line does not exist."),
        (lambda: find_receiver({GPS_VARIABLE: "/dev/null"}), "/dev/null is not a serial port."),
        (lambda: find_receiver({GPS_VARIABLE: "gpsd://127.0.0.1:x"}), "has the invalid value"),
        (lambda: find_receiver({GPS_VARIABLE: "ttyUSB0"}), "has the invalid value 'ttyUSB0'."),
        (lambda: find_receiver({GPS_VARIABLE: "http://gpsd"}), "has the invalid value"),
    ],
)
def test_unreachable_receiver_gives_a_one_line_error(
    source: Callable[[], Source], error: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.camera.gps.SILENCE_TIMEOUT_S", 0.2)
    monkeypatch.setattr("fieldcam.camera.gps.SILENCE_TIMEOUT_S", 0.2)
    receiver = Receiver(source())
    found = next(each for each in poll_status(receiver) if each.error)
    receiver.close()
    assert error in found.error and "\n" not in found.error
    assert "Errno" not in found.error


def test_doctor_shows_the_position(monkeypatch: pytest.MonkeyPatch) -> None:
    line = EmulatedLine(lambda second: gga(TRACK[0], second))
    monkeypatch.setenv(GPS_VARIABLE, str(line.path))
    (check,) = check_gps()
    assert (check.health, check.text) == (
        Health.GOOD,
        "42.253100, -72.360100 (WGS 84) ±4.0 m",
    )
    line.unplug()
    (check,) = check_gps()
    assert check.health is Health.WARNING and "does not exist" in check.text
    monkeypatch.setenv(GPS_VARIABLE, "none")
    assert not [*check_gps()]


@pytest.mark.parametrize(
    ("environ", "plugged", "gpsd", "found"),
    [
        ({}, "usb-FTDI_FT232R-if00", True, ""),
        ({}, "usb-u-blox_AG_-_u-blox_7_-_GPS_GNSS_Receiver-if00", False, "nmea_fixes"),
        ({}, "usb-u-blox_AG_-_u-blox_7_-_GPS_GNSS_Receiver-if00", True, "gpsd_fixes"),
        ({GPS_VARIABLE: "none"}, "usb-u-blox_AG_-_u-blox_7_-_GPS_GNSS_Receiver-if00", True, ""),
        ({GPS_VARIABLE: "gpsd"}, "usb-FTDI_FT232R-if00", False, "gpsd_fixes"),
        ({GPS_VARIABLE: "GPSD://tractor"}, "usb-FTDI_FT232R-if00", False, "gpsd_fixes"),
        ({GPS_VARIABLE: "/dev/ttyUSB0"}, "usb-FTDI_FT232R-if00", False, "nmea_fixes"),
    ],
)
def test_receiver_discovery(
    environ: Mapping[str, str],
    plugged: str,
    gpsd: bool,
    found: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    named = tmp_path / "serial/by-id" / plugged
    named.parent.mkdir(parents=True)
    named.touch()
    monkeypatch.setattr(finding, "DEVICES", tmp_path)
    monkeypatch.setattr(finding, "GPSD_SOCKET", named if gpsd else tmp_path / "none")
    source = find_receiver(environ)
    assert getattr(source and source(), "__name__", "") == found


def test_receiver_can_be_plugged_in_later(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(finding, "DEVICES", tmp_path)
    (tmp_path / "serial/by-id").mkdir(parents=True)
    first, second = (tmp_path / f"serial/by-id/usb-GPS_{name}" for name in "AB")
    first.touch()
    source = find_receiver({})
    assert source is not None
    first.unlink()
    with pytest.raises(GpsError, match="was unplugged"):
        next(source())
    second.touch()
    with pytest.raises(GpsError, match="usb-GPS_B is not a serial port"):
        next(source())


def test_short_nmea_messages_are_harmless() -> None:
    short = build_nmea("GPGGA,120000") + build_nmea("GPGST,120000")
    line = EmulatedLine(lambda second: short + gga(TRACK[0], second))
    receiver = Receiver(partial(nmea_fixes, line.path, deque(SPEEDS)))
    assert next(each for each in poll_status(receiver) if each.position)
    receiver.close()
    line.unplug()


def test_receiver_without_accuracy_is_reported() -> None:
    line = EmulatedLine(lambda _: build_nmea("GPRMC,120000,A,4807.0,N,01131.0,E,0,0,230526,,") * 20)
    receiver = Receiver(partial(nmea_fixes, line.path, deque(SPEEDS)))
    assert "not sending GGA" in next(each.error for each in poll_status(receiver) if each.error)
    receiver.close()
    line.unplug()


def test_position_jump_is_not_treated_as_movement(monkeypatch: pytest.MonkeyPatch) -> None:
    away, all_sent = GeoPoint(TRACK[0].latitude_deg + 0.005, TRACK[0].longitude_deg), Event()

    def source() -> Iterator[Fix | None]:
        for second in range(1, 60):
            monkeypatch.setattr("fieldcam.camera.gps._now_s", partial(float, second))
            yield lie(TRACK[0] if second < 4 else away, second)
        all_sent.set()

    receiver = Receiver(source)
    assert all_sent.wait(10)
    receiver.close()
    assert receiver.status().position is None


def test_receiver_is_reopened_after_an_internal_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr("fieldcam.camera.gps.REOPEN_EVERY_S", 0.01)
    attempts = count()

    def source() -> Iterator[Fix | None]:
        if next(attempts) == 0:
            raise ZeroDivisionError
        yield from WALK

    receiver = Receiver(source)
    assert next(each for each in poll_status(receiver) if each.position)
    receiver.close()
    assert "ZeroDivisionError" in (tmp_path / "fieldcam/fieldcam.log").read_text()
