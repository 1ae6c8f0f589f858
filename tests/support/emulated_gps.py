"""Emulated GPS receivers (gpsd on loopback and a serial port) that report the same track."""

import json
import os
import pty
import socket
import tty
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import reduce
from itertools import count
from operator import xor
from pathlib import Path
from queue import Queue
from threading import Event, Thread
from time import monotonic, sleep

from fieldcam.camera.gps import Fix, Receiver, Source
from fieldcam.types import GeoPoint, GpsStatus

PATIENCE_S = 10.0
TRACK = tuple(GeoPoint(42.2531 + n * 9e-6, -72.3601 - n * 2e-6) for n in range(8))
"""A walk along a row at one meter per second."""


def clock(second: int) -> str:
    return f"10{second // 60:02}{second % 60:02}"


def build_nmea(phrase: str) -> bytes:
    """Build an NMEA sentence with its checksum."""
    return f"${phrase}*{reduce(xor, phrase.encode()):02X}\r\n".encode()


def gga(at: GeoPoint, second: int, quality: int = 1, hdop: float = 0.8) -> bytes:
    places = []
    for value, digits, signs in ((at.latitude_deg, 2, "NS"), (at.longitude_deg, 3, "EW")):
        degrees, rest = divmod(abs(value), 1)
        places.append(f"{int(degrees):0{digits}}{rest * 60:010.7f},{signs[value < 0]}")
    where = ",".join(places) if quality else ",,,"
    return build_nmea(f"GNGGA,{clock(second)}.00,{where},{quality},09,{hdop},56.0,M,48.0,M,,")


def gst(second: int, north_m: float, east_m: float) -> bytes:
    return build_nmea(f"GNGST,{clock(second)}.00,18,,,,{north_m},{east_m},3.8")


def tpv(at: GeoPoint, second: int, **errors_m: float) -> bytes:
    where = {"lat": at.latitude_deg, "lon": at.longitude_deg}
    reported = {"class": "TPV", "mode": 3, "time": clock(second), **where, **errors_m}
    return json.dumps(reported, separators=(",", ":")).encode() + b"\r\n"


class EmulatedGpsd:
    """A gpsd server that sends the given reports to every watching client."""

    def __init__(self, greeting: bytes = b'{"class":"VERSION","release":"3.25"}\r\n') -> None:
        self._server = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._server.getsockname()[1]
        self._greeting = greeting
        self._watching: Queue[socket.socket] = Queue()
        Thread(target=self._serve, daemon=True).start()

    def say(self, *reports: bytes) -> None:
        watching = self._watching.get(timeout=PATIENCE_S)
        watching.sendall(b"".join(reports))
        self._watching.put(watching)

    def close(self) -> None:
        self._server.close()
        while not self._watching.empty():
            self._watching.get().close()

    def _serve(self) -> None:
        with suppress(OSError):  # The socket was closed.
            while True:
                watching, _ = self._server.accept()
                watching.sendall(self._greeting)
                assert watching.recv(100).startswith(b"?WATCH=")
                self._watching.put(watching)


class EmulatedLine:
    """A serial port with a receiver that transmits whether or not anyone is reading."""

    def __init__(self, speak: Callable[[int], bytes] = lambda second: b"") -> None:
        """Start the receiver; `speak` returns the output for each (accelerated) second."""
        self._end, self._line = pty.openpty()
        tty.setraw(self._line)
        self.path = Path(os.ttyname(self._line))
        self._speak = speak
        self._unplugged = Event()
        self._speaker = Thread(target=self._run, daemon=True)
        self._speaker.start()

    def unplug(self) -> None:
        self._unplugged.set()
        self._speaker.join()
        os.close(self._end)
        os.close(self._line)

    def _run(self) -> None:
        for second in count():
            if self._unplugged.wait(0.01):
                return
            os.write(self._end, self._speak(second))


def make_source(fixes: Sequence[Fix | None]) -> Source:
    """Return a source that yields these fixes each time it is opened, and then ends."""
    return lambda: iter(fixes)


def poll_status(receiver: Receiver) -> Iterator[GpsStatus]:
    """Yield the receiver's status repeatedly until a timeout."""
    deadline = monotonic() + PATIENCE_S
    while monotonic() < deadline:
        yield receiver.status()
        sleep(0.01)
    raise AssertionError(f"still {receiver.status()}")
