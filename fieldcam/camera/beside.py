"""A process that makes pictures beside the app, which loads no library for that itself."""

import os
import signal
import threading
from collections.abc import Callable
from contextlib import suppress
from multiprocessing import get_context
from multiprocessing.connection import Connection
from typing import Any, Generic, TypeVar, cast

from fieldcam.errors import CameraUnpluggedError, FieldcamError
from fieldcam.parentage import exit_with_parent
from fieldcam.safe_path import enable_safe_path
from fieldcam.values import RawPair

NICENESS = 5
"""Prefetching yields to the UI but not to the analysis.

The operator may be waiting for it, and its priority cannot be raised again.
"""
About = TypeVar("About")

Make = Callable[[Any], RawPair]
Prepare = Callable[..., tuple[About, Make]]
"""A function, run once in the subprocess, that returns metadata and a capture function."""


class CaptureProcess(Generic[About]):
    """A subprocess that produces captures one at a time. Any thread may call it."""

    def __init__(self, prepare: Prepare[About], *arguments: object) -> None:
        """Start the subprocess and wait until it is ready, raising any error from `prepare`."""
        enable_safe_path()
        context = get_context("spawn")
        self._connection, child_end = context.Pipe()
        self._lock = threading.Lock()
        self._process = context.Process(
            target=_serve, args=(child_end, os.getpid(), prepare, *arguments), daemon=True
        )
        self._process.start()
        child_end.close()
        self.metadata = cast(About, self._receive())

    def request_capture(self, request: object) -> RawPair:
        """Produce a capture, blocking until it is ready."""
        with self._lock:
            try:
                self._connection.send(request)
            except OSError as error:
                raise CameraUnpluggedError("The camera process has exited.") from error
            return cast(RawPair, self._receive())

    def close(self) -> None:
        """Kill the subprocess, even in the middle of a capture."""
        self._process.kill()
        self._process.join()

    def _receive(self) -> object:
        """Receive a reply from the trusted subprocess, raising it if it is an error."""
        try:
            answer: object = self._connection.recv()
        except (EOFError, OSError) as error:
            raise CameraUnpluggedError("The camera process has exited.") from error
        if isinstance(answer, FieldcamError):
            raise answer
        return answer


def _serve(
    connection: Connection, parent_pid: int, prepare: Prepare[Any], *arguments: object
) -> None:
    """Run the subprocess, which exits whenever the app does."""
    exit_with_parent(parent_pid)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    devnull = os.open(os.devnull, os.O_RDWR)
    for stream in (1, 2):
        os.dup2(devnull, stream)  # The terminal belongs to the app.
    try:
        metadata, make = prepare(*arguments)
    except FieldcamError as error:
        connection.send(error)
        return
    connection.send(metadata)
    with suppress(EOFError):
        connection.send(_make_or_error(make, connection.recv()))
        os.nice(NICENESS)
        while True:
            connection.send(_make_or_error(make, connection.recv()))


def _make_or_error(make: Make, request: object) -> RawPair | FieldcamError:
    try:
        return make(request)
    except FieldcamError as error:
        return error
