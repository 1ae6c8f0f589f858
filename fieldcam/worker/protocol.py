"""The request and reply protocol between the app and its worker process.

Each request gets one reply before the next is sent. Requests are pickled because they come from the
app itself. Replies may come from a corrupted process, so they are JSON with a declared schema,
preceded by a four-byte length. A result in a reply is the exact text that is stored.
"""

import pickle
import struct
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Protocol

import msgspec

from fieldcam import errors
from fieldcam.errors import AnalysisError, FieldcamError, InvalidResultError
from fieldcam.types import AnalysisResult, Expectation, SavedCapture, TagPose
from fieldcam.types.serialization import (
    EncodedResult,
    TagSchema,
    dump_json,
    dump_result,
    parse_result,
)
from fieldcam.types.state import WorkerConfig

_LENGTH = struct.Struct(">I")
MAX_BYTES = 64 << 20
"""A result takes about 1 MB, so a longer frame is invalid."""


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
class FindTags:
    """A request to detect the tags in a preview."""

    image: Path
    """The left image as PGM or PPM."""
    downsample: int
    """The preview's downsampling factor."""
    calibration: Path | None = None
    """A calibration file that overrides the configured one."""


@dataclass(frozen=True, slots=True)
class Ping:
    """A health check."""


Request = WarmUp | Analyze | FindTags | Ping
Tags = tuple[TagPose, ...]
"""The tags of a preview, in its own pixels."""
Answer = AnalysisResult | Tags | FieldcamError | None
"""The outcomes of `Analyze`, of `FindTags`, of a failed request, and of `WarmUp` or `Ping`."""
Reply = EncodedResult | Tags | FieldcamError | None
"""An answer as the app receives it."""


class ProtocolError(Exception):
    """The worker sent data that is not a valid reply."""


def encode_request(request: Request) -> bytes:
    """Serialize a request."""
    return pickle.dumps(request)


def read_requests(stream: BinaryIO) -> Iterator[Request]:
    """Yield the app's requests until it closes the stream."""
    try:
        while True:
            yield pickle.load(stream)
    except (EOFError, pickle.UnpicklingError):
        return


class _Reply(msgspec.Struct, tag_field="is", frozen=True):
    """The JSON schema of a reply."""


class _DoneReply(_Reply, tag="done", frozen=True):
    pass


class _ResultReply(_Reply, tag="reading", frozen=True):
    reading: msgspec.Raw


class _TagsReply(_Reply, tag="tags", frozen=True):
    tags: tuple[TagSchema, ...]


class _ErrorReply(_Reply, tag="error", frozen=True):
    error: str
    message: str
    hint: str


_decode = msgspec.json.Decoder(_DoneReply | _ResultReply | _TagsReply | _ErrorReply).decode


def encode_reply(answer: Answer) -> bytes:
    """Serialize a reply, raising ValueError if a number is not finite."""
    match answer:
        case None:
            reply: _Reply = _DoneReply()
        case AnalysisResult():
            text = dump_result(answer).encode("ascii")
            return msgspec.json.encode(_ResultReply(msgspec.Raw(text)))
        case FieldcamError(message=message, hint=hint):
            reply = _ErrorReply(
                type(answer).__name__, _to_valid_utf8(message), _to_valid_utf8(hint)
            )
        case _:
            reply = _TagsReply(tuple(TagSchema.from_value(tag) for tag in answer))
    return dump_json(reply).encode("ascii")


def decode_reply(document: bytes) -> Reply:
    """Parse a reply, raising ProtocolError if it is invalid."""
    try:
        match _decode(document):
            case _ResultReply(reading):
                return parse_result(bytes(reading).decode())
            case _TagsReply(tags):
                return tuple(tag.to_value() for tag in tags)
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
    """Return the fieldcam error class with this name, or AnalysisError if there is none."""
    found = getattr(errors, name, None)
    if isinstance(found, type) and issubclass(found, FieldcamError):
        return found
    return AnalysisError


def encode_frame(document: bytes) -> bytes:
    """Prefix a document with its length."""
    if not 0 < len(document) <= MAX_BYTES:
        raise ProtocolError(f"Invalid reply length: {len(document)} bytes.")
    return _LENGTH.pack(len(document)) + document


class FrameDecoder:
    """A decoder of length-prefixed documents from chunks of any size."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, chunk: bytes) -> Iterator[bytes]:
        """Yield the documents that a chunk completes, or raise ProtocolError."""
        self._buffer += chunk
        while (end := self._frame_end()) <= len(self._buffer):
            document = bytes(self._buffer[_LENGTH.size : end])
            del self._buffer[:end]
            yield document

    def _frame_end(self) -> int:
        """Return the number of bytes that the first frame is known to need."""
        if len(self._buffer) < _LENGTH.size:
            return _LENGTH.size + 1
        length: int = _LENGTH.unpack_from(self._buffer)[0]
        if not 0 < length <= MAX_BYTES:
            raise ProtocolError(f"Invalid frame length: {length} bytes.")
        return _LENGTH.size + length


class Backend(Protocol):
    """The operations that a worker process performs."""

    def warm_up(self) -> None:
        """Run the networks once, so that the first capture is fast."""

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
        """Analyze a saved capture."""

    def find_tags(self, image: Path, downsample: int, calibration: Path | None) -> Tags:
        """Detect the tags in a preview image."""


class Service:
    """A dispatcher of requests to a backend, inside the worker process."""

    def __init__(self, open_backend: Callable[[WorkerConfig], Backend]) -> None:
        self._open_backend = open_backend
        self._setup: WorkerConfig | None = None
        self._backend: Backend | None = None

    def answer(self, request: Request) -> bytes:
        """Return the reply frame for a request. Every exception becomes an error reply."""
        try:
            return encode_frame(encode_reply(self._dispatch(request)))
        except FieldcamError as error:
            return encode_frame(encode_reply(error))
        except Exception as error:  # This is the process boundary, so no caller could report it.
            traceback.print_exc()
            message = f"The analysis failed: {type(error).__name__}: {error}."
            hint = "The photo is saved. Please report this with the analysis log."
            return encode_frame(encode_reply(AnalysisError(message, hint)))

    def _dispatch(self, request: Request) -> Answer:
        match request:
            case WarmUp(setup):
                self._setup, self._backend = setup, None
                self._get_backend().warm_up()
            case Analyze(saved, expectation):
                return self._get_backend().analyze(saved, expectation)
            case FindTags(image, downsample, calibration):
                return self._get_backend().find_tags(image, downsample, calibration)
        return None

    def _get_backend(self) -> Backend:
        """Return the backend, trying to open it on every request until that succeeds."""
        if self._backend is None:
            assert self._setup is not None  # The app always sends `WarmUp` first.
            self._backend = self._open_backend(self._setup)
        return self._backend
