"""Worker messages survive any fragmentation, and invalid messages are rejected."""

import io
import json
import os
import pickle
import struct
from io import BytesIO
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.factories.results import made_fruitlet, make_analysis_result

from fieldcam import errors
from fieldcam._util.subprocesses import (
    MAX_REPLY_BYTES,
    ProtocolError,
    encode_frame,
    read_frames,
    read_requests,
)
from fieldcam.errors import AnalysisError, FieldcamError, ImageReadError
from fieldcam.types import Calibration, Expectation, Matcher, Method, SavedCapture, Settings
from fieldcam.types.serialization import EncodedResult, dump_json
from fieldcam.types.state import WorkerConfig
from fieldcam.worker.protocol import (
    Analyze,
    Ping,
    Request,
    WarmUp,
    decode_reply,
    encode_reply,
)
from fieldcam.worker.supervisor import RestartWindow

lengths = st.floats(0.1, 1e5)
counts = st.none() | st.integers(0, 10_000)
# File names are bytes; those that are not valid UTF-8 decode to lone surrogates.
paths = st.text(
    st.characters(exclude_characters="\0", exclude_categories=[]), min_size=1, max_size=20
).map(Path)
calibrations = st.builds(
    Calibration, st.integers(1, 9999), st.integers(1, 9999), lengths, lengths, lengths, lengths
)
settings = st.builds(
    Settings,
    st.sampled_from(Method),
    st.sampled_from(Matcher),
    st.booleans(),
    lengths,
)
requests = st.one_of(
    st.builds(
        WarmUp,
        st.builds(WorkerConfig, st.none() | calibrations | paths, settings, st.none() | paths),
    ),
    st.builds(
        Analyze,
        st.builds(SavedCapture, st.text(), paths, paths, paths, st.none() | paths),
        st.builds(Expectation, counts, counts),
    ),
    st.just(Ping()),
)
json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False)
    | st.text(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(), inner, max_size=3),
    max_leaves=8,
)  # fmt: skip


@given(st.lists(requests, max_size=3))
def test_requests_round_trip(sent: list[Request]) -> None:
    stream = b"".join(map(pickle.dumps, sent))
    assert list(read_requests(BytesIO(stream))) == sent
    assert list(read_requests(BytesIO(stream[:-1]))) == sent[:-1]


@given(st.lists(st.binary(min_size=1, max_size=99), max_size=5), st.integers(0, 7))
def test_only_complete_replies_are_read(documents: list[bytes], cut: int) -> None:
    stream = b"".join(map(encode_frame, documents)) + encode_frame(b"last")[:cut]
    arrived = list(read_frames(io.BytesIO(stream)))
    assert arrived == documents


@given(st.binary(max_size=300))
def test_fuzz_any_bytes_are_buffered_or_rejected(data: bytes) -> None:
    try:
        for document in read_frames(io.BytesIO(data)):
            decode_reply(document)
    except ProtocolError:
        pass


@given(json_values.map(lambda value: json.dumps(value).encode()) | st.binary(max_size=50))
def test_invalid_reply_is_rejected(document: bytes) -> None:
    with pytest.raises(ProtocolError):
        decode_reply(document)


@pytest.mark.parametrize("result", [None, 1, [], {}, {"schema": 1}, {"schema": 99}])
def test_invalid_result_is_rejected(result: object) -> None:
    with pytest.raises(ProtocolError):
        decode_reply(json.dumps({"is": "reading", "reading": result}).encode())


@pytest.mark.parametrize("length", [0, MAX_REPLY_BYTES + 1, 2**32 - 1])
def test_implausible_length_is_rejected_immediately(length: int) -> None:
    with pytest.raises(ProtocolError):
        list(read_frames(io.BytesIO(struct.pack(">I", length))))


def test_nan_is_rejected() -> None:
    nan = float("nan")
    with pytest.raises(ValueError):
        encode_reply(make_analysis_result([made_fruitlet(0, (100.0, 100.0), nan)]))


def test_result_arrives_in_its_stored_encoding() -> None:
    result = make_analysis_result(
        [made_fruitlet(0, (100.0, 100.0))], expectation=Expectation(17, 5)
    )
    document = encode_reply(result)
    reply = decode_reply(document)
    assert isinstance(reply, EncodedResult)
    assert reply.content == dump_json(result) == dump_json(reply.decoded)


def leaves(kind: type[FieldcamError]) -> list[type[FieldcamError]]:
    return [kind, *(leaf for child in kind.__subclasses__() for leaf in leaves(child))]


@pytest.mark.parametrize(
    "kind", [kind for kind in leaves(FieldcamError) if kind.__module__ == errors.__name__]
)
def test_fieldcam_errors_keep_their_type(kind: type[FieldcamError]) -> None:
    error = decode_reply(encode_reply(kind("It is so.", "Do this.")))
    assert type(error) is kind
    assert (error.message, error.hint) == ("It is so.", "Do this.")


@pytest.mark.parametrize("name", ["SystemExit", "ExitCode", "IntEnum", "no such thing"])
def test_unknown_error_becomes_analysis_failure(name: str) -> None:
    document = {"is": "error", "error": name, "message": "m", "hint": "h"}
    assert type(decode_reply(json.dumps(document).encode())) is AnalysisError


@pytest.mark.parametrize("name", [os.fsdecode(b"caf\xe9.yml"), "caf\ud800.yml"])
def test_error_may_contain_undecodable_text(name: str) -> None:
    error = decode_reply(encode_reply(ImageReadError(f"{name} is corrupted.")))
    assert isinstance(error, ImageReadError)
    assert error.message == "caf?.yml is corrupted."


def test_empty_reply_round_trips() -> None:
    assert decode_reply(encode_reply(None)) is None


@given(st.lists(st.floats(0, 30), max_size=60), st.integers(0, 6), st.floats(1, 100))
def test_restart_limit_holds_in_every_window(
    pauses_s: list[float], limit: int, span_s: float
) -> None:
    now_s = 0.0
    window = RestartWindow(limit, span_s, lambda: now_s)
    allowed: list[float] = []
    for pause_s in pauses_s:
        now_s += pause_s
        room = sum(now_s - then < span_s for then in allowed) < limit
        assert window.allow() is room
        if room:
            allowed.append(now_s)
