"""The request and reply protocol between the app and its worker process.

Requests are pickled because they come from the app itself. Replies may come from a corrupted
process, so they are JSON with a declared schema. A result in a reply is the exact text that is
stored.
"""

import traceback
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Protocol

import msgspec

from fieldcam import errors
from fieldcam._util.crash_log import explain_import_error
from fieldcam._util.subprocesses import ProtocolError
from fieldcam.errors import AnalysisError, FieldcamError, InvalidResultError
from fieldcam.types import (
    AnalysisResult,
    Detection,
    Expectation,
    SavedCapture,
)
from fieldcam.types.pass_results import AnyResult, PassResult
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import (
    EncodedResult,
    dump_json,
    parse_result,
)
from fieldcam.types.state import WorkerConfig


@dataclass(frozen=True, slots=True)
class WarmUp:
    """A request to load everything that the first pair would otherwise wait for."""

    setup: WorkerConfig


@dataclass(frozen=True, slots=True)
class Analyze:
    """A request to analyze a saved pair."""

    saved: SavedCapture
    expectation: Expectation


@dataclass(frozen=True, slots=True)
class Preload:
    """A request to decode a saved pair while the one before it is analyzed. It never waits."""

    saved: SavedCapture


@dataclass(frozen=True, slots=True, eq=False)
class MeasureManually:
    """A request to measure the fruit at a point or span of a pair that was already analyzed.

    The reply is the result reduced to that one fruitlet, or to none if there is no fruit there.
    """

    saved: SavedCapture
    result: AnalysisResult
    at_px: PointPx | SpanPx


@dataclass(frozen=True, slots=True)
class Ping:
    """A health check."""


Request = WarmUp | Analyze | Preload | MeasureManually | Ping
Answer = AnyResult | FieldcamError | None
"""The outcomes of `Analyze`, a failed request, and the requests that have no result."""
Reply = EncodedResult | FieldcamError | None
"""An answer as the app receives it."""


class _Reply(msgspec.Struct, tag_field="is", frozen=True):
    """The JSON schema of a reply."""


class _DoneReply(_Reply, tag="done", frozen=True):
    pass


class _ResultReply(_Reply, tag="result", frozen=True):
    result: msgspec.Raw


class _ErrorReply(_Reply, tag="error", frozen=True):
    error: str
    message: str
    hint: str


_decode = msgspec.json.Decoder(_DoneReply | _ResultReply | _ErrorReply).decode


def encode_reply(answer: Answer) -> bytes:
    """Serialize a reply, raising ValueError if a number is not finite."""
    match answer:
        case None:
            reply: _Reply = _DoneReply()
        case AnalysisResult() | PassResult():
            return msgspec.json.encode(_ResultReply(msgspec.Raw(dump_json(answer))))
        case FieldcamError(message=message, hint=hint):
            reply = _ErrorReply(
                type(answer).__name__, _to_valid_utf8(message), _to_valid_utf8(hint)
            )
    return dump_json(reply)


def decode_reply(document: bytes) -> Reply:
    """Parse a reply, raising ProtocolError if it is invalid."""
    try:
        match _decode(document):
            case _ResultReply(result):
                return parse_result(bytes(result))
            case _ErrorReply(name, message, hint):
                return _error_class(name)(message, hint)
            case _:
                return None
    except (msgspec.DecodeError, ValueError, RecursionError, InvalidResultError) as error:
        raise ProtocolError("The reply is invalid.") from error


def _to_valid_utf8(message: str) -> str:
    """Replace the non-UTF-8 bytes of file names, which JSON cannot hold."""
    return message.encode(errors="replace").decode()


def _error_class(name: str) -> type[FieldcamError]:
    found = getattr(errors, name, None)
    if isinstance(found, type) and issubclass(found, FieldcamError):
        return found
    return AnalysisError


class Backend(Protocol):
    """The operations that a worker process performs."""

    def warm_up(self) -> None:
        """Run the networks once, so that the first capture is fast."""

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnyResult:
        """Analyze a saved capture, given the expected tag and fruitlet count."""

    def preload(self, saved: SavedCapture) -> None:
        """Begin to load a capture that will be analyzed after the next one, and return at once."""

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Detection | None:
        """Measure the fruit at a point or span of a capture, or return None if there is none."""


class Service:
    """A dispatcher of requests to a backend, inside the worker process."""

    def __init__(self, open_backend: Callable[[WorkerConfig], Backend]) -> None:
        self._open_backend = open_backend
        self._setup: WorkerConfig | None = None
        self._backend: Backend | None = None

    def answer(self, request: Request) -> bytes:
        """Return the encoded reply to a request. Every exception becomes an error reply."""
        try:
            return encode_reply(self._dispatch(request))
        except FieldcamError as error:
            return encode_reply(error)
        except Exception as error:  # This is the process boundary, so no caller could report it.
            if (unloadable := explain_import_error(error)) is not None:
                return encode_reply(unloadable)
            traceback.print_exc()
            message = f"The analysis failed: {type(error).__name__}: {error}."
            hint = "The photo is saved. Please report this with the analysis log."
            return encode_reply(AnalysisError(message, hint))

    def _dispatch(self, request: Request) -> Answer:
        """Carry out a request and return its result, or None if it has none.

        A warm-up replaces the backend with one for the new configuration.
        """
        match request:
            case WarmUp(setup):
                self._setup = setup
                self._backend = None
                self._get_backend().warm_up()
            case Analyze(saved, expectation):
                return self._get_backend().analyze(saved, expectation)
            case Preload(saved):
                self._get_backend().preload(saved)
            case MeasureManually(saved, result, at_px):
                found = self._get_backend().measure_at(saved, result, at_px)
                return replace(result, fruitlets=() if found is None else (found,), window=None)
        return None

    def _get_backend(self) -> Backend:
        """Return the backend, trying to open it on every request until that succeeds."""
        if self._backend is None:
            assert self._setup is not None  # The app always sends `WarmUp` first.
            self._backend = self._open_backend(self._setup)
        return self._backend
