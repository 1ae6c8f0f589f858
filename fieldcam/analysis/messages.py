"""The request and reply protocol between the app and its worker process.

Each request gets one reply before the next is sent. Requests are pickled because they come from the
app itself. Replies may come from a corrupted process, so they are JSON with a declared schema,
preceded by a four-byte length. A result in a reply is the exact text that is stored.
"""

import pickle
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

import msgspec

from fieldcam import errors
from fieldcam.codec.forms import TagForm, dump_form
from fieldcam.codec.readings import EncodedReading, dump_reading, parse_reading
from fieldcam.errors import AnalysisFailed, FieldcamError, ReadingInvalid
from fieldcam.values import (
    ClusterReading,
    Expectation,
    SavedCapture,
    TagPose,
)
from fieldcam.values.status import Setup

_LENGTH = struct.Struct(">I")
MAX_BYTES = 64 << 20
"""A result takes about 1 MB, so a longer frame is invalid."""


@dataclass(frozen=True, slots=True)
class WarmUp:
    """A request to load everything that the first pair would otherwise wait for."""

    setup: Setup


@dataclass(frozen=True, slots=True)
class Analyse:
    """A request to analyze a saved pair."""

    saved: SavedCapture
    expectation: Expectation


@dataclass(frozen=True, slots=True)
class FindTags:
    """A request to detect the tags in a preview."""

    image: Path
    """The left image as PGM or PPM."""
    shrunk: int
    """The preview's downsampling factor."""
    calibration: Path | None = None
    """A calibration file that overrides the configured one."""


@dataclass(frozen=True, slots=True)
class Ping:
    """A health check."""


Request = WarmUp | Analyse | FindTags | Ping
Tags = tuple[TagPose, ...]
"""The tags of a preview, in its own pixels."""
Answer = ClusterReading | Tags | FieldcamError | None
"""The outcomes of `Analyze`, of `FindTags`, of a failed request, and of `WarmUp` or `Ping`."""
Reply = EncodedReading | Tags | FieldcamError | None
"""An answer as the app receives it."""


class MessageInvalid(Exception):
    """The worker sent data that is not a valid reply."""


def encode_request(request: Request) -> bytes:
    """Serialize a request."""
    return pickle.dumps(request)


def requests_in(stream: BinaryIO) -> Iterator[Request]:
    """Yield the app's requests until it closes the stream."""
    try:
        while True:
            yield pickle.load(stream)
    except (EOFError, pickle.UnpicklingError):
        return


class _Form(msgspec.Struct, tag_field="is", frozen=True):
    """The JSON schema of a reply."""


class _Done(_Form, tag="done", frozen=True):
    pass


class _Read(_Form, tag="reading", frozen=True):
    reading: msgspec.Raw


class _Seen(_Form, tag="tags", frozen=True):
    tags: tuple[TagForm, ...]


class _Failed(_Form, tag="error", frozen=True):
    error: str
    message: str
    hint: str


_decode = msgspec.json.Decoder(_Done | _Read | _Seen | _Failed).decode


def encode_reply(answer: Answer) -> bytes:
    """Serialize a reply, raising ValueError if a number is not finite."""
    match answer:
        case None:
            form: _Form = _Done()
        case ClusterReading():
            text = dump_reading(answer).encode("ascii")
            return msgspec.json.encode(_Read(msgspec.Raw(text)))
        case FieldcamError(message=message, hint=hint):
            form = _Failed(type(answer).__name__, _sendable(message), _sendable(hint))
        case _:
            form = _Seen(tuple(TagForm.of(tag) for tag in answer))
    return dump_form(form).encode("ascii")


def decode_reply(document: bytes) -> Reply:
    """Parse a reply, raising ProtocolError if it is invalid."""
    try:
        match _decode(document):
            case _Read(reading):
                return parse_reading(bytes(reading).decode())
            case _Seen(tags):
                return tuple(tag.value() for tag in tags)
            case _Failed(name, message, hint):
                return _error_class(name)(message, hint)
            case _:
                return None
    except (msgspec.DecodeError, ValueError, RecursionError, ReadingInvalid) as error:
        raise MessageInvalid("The reply is invalid.") from error


def _sendable(sentence: str) -> str:
    """Replace the non-UTF-8 bytes of file names, which JSON cannot hold."""
    return sentence.encode(errors="replace").decode()


def _error_class(name: str) -> type[FieldcamError]:
    """Return the fieldcam error class with this name, or AnalysisError if there is none."""
    found = getattr(errors, name, None)
    if isinstance(found, type) and issubclass(found, FieldcamError):
        return found
    return AnalysisFailed


def frame(document: bytes) -> bytes:
    """Prefix a document with its length."""
    if not 0 < len(document) <= MAX_BYTES:
        raise MessageInvalid(f"Invalid reply length: {len(document)} bytes.")
    return _LENGTH.pack(len(document)) + document


class Frames:
    """A decoder of length-prefixed documents from chunks of any size."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, piece: bytes) -> Iterator[bytes]:
        """Yield the documents that a chunk completes, or raise ProtocolError."""
        self._buffer += piece
        while (end := self._end()) <= len(self._buffer):
            document = bytes(self._buffer[_LENGTH.size : end])
            del self._buffer[:end]
            yield document

    def _end(self) -> int:
        """Return the number of bytes that the first frame is known to need."""
        if len(self._buffer) < _LENGTH.size:
            return _LENGTH.size + 1
        length: int = _LENGTH.unpack_from(self._buffer)[0]
        if not 0 < length <= MAX_BYTES:
            raise MessageInvalid(f"Invalid frame length: {length} bytes.")
        return _LENGTH.size + length
