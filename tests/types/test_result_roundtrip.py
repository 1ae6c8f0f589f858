"""A stored result round-trips or is rejected with a one-line error."""

import json
from dataclasses import fields, replace
from typing import Any

import numpy as np
import numpy.typing as npt
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.extra import numpy as arrays
from support.factories.results import TAG, made_fruitlet, make_analysis_result

from fieldcam.errors import InvalidResultError
from fieldcam.report.documents.result import result_document
from fieldcam.types import (
    RESULT_SCHEMA_VERSION,
    AnalysisResult,
    Calibration,
    Detection,
    DisparityWindow,
    Ellipse,
    Expectation,
    Flag,
    Mask,
    Matcher,
    Method,
    Reason,
    ReasonCode,
    Region,
    Settings,
    Status,
    TagPose,
    Verdict,
    serialization,
)
from fieldcam.types.serialization import dump_json, load_result

NUMBERS = st.floats(-1e4, 1e4, width=32)
NUMBER_OR_NONE = st.none() | NUMBERS
WHOLE = st.integers(-3, 5000)
SHAPES = arrays.array_shapes(min_dims=2, max_dims=2, min_side=0, max_side=12)


def points(count: int) -> st.SearchStrategy[Any]:
    return st.tuples(*[NUMBERS] * count)


def clouds() -> st.SearchStrategy[npt.NDArray[np.float32]]:
    return st.integers(0, 20).flatmap(
        lambda count: arrays.arrays(np.float32, (count, 3), elements=NUMBERS)
    )


def windows() -> st.SearchStrategy[DisparityWindow]:
    known = st.floats(-50, 900, width=32) | st.just(float("nan"))
    maps = SHAPES.flatmap(lambda shape: arrays.arrays(np.float32, shape, elements=known))
    return st.builds(
        lambda x0, y0, found: DisparityWindow(
            Region(x0, y0, x0 + found.shape[1], y0 + found.shape[0]), found
        ),
        WHOLE,
        WHOLE,
        maps,
    )


TAGS = st.builds(
    TagPose,
    id=WHOLE,
    center_px=points(2),
    corners_px=st.tuples(*[points(2)] * 4),
    translation_mm=st.none() | points(3),
    rotation=st.none() | st.tuples(*[points(3)] * 3),
    decision_margin=NUMBERS,
)
FRUITLETS = st.builds(
    Detection,
    id=WHOLE,
    in_target=st.booleans(),
    diameter_mm=NUMBER_OR_NONE,
    center_px=points(2),
    box_px=points(4),
    score=NUMBERS,
    disparity_px=NUMBER_OR_NONE,
    range_mm=NUMBER_OR_NONE,
    visible_fraction=NUMBERS,
    sd_mm=st.none() | NUMBERS,
    flags=st.lists(st.sampled_from(Flag), max_size=3).map(tuple),
    mask=st.builds(Mask, WHOLE, WHOLE, SHAPES.flatmap(lambda s: arrays.arrays(np.bool_, s))),
    outline=st.none() | st.builds(Ellipse, points(2), NUMBERS, NUMBERS, NUMBERS),
    cluster=st.none() | WHOLE,
    centroid_mm=st.none() | points(3),
    cloud_mm=clouds(),
)
READINGS = st.builds(
    AnalysisResult,
    tag=st.none() | TAGS,
    tags_seen=st.lists(WHOLE, max_size=3).map(tuple),
    fruitlets=st.lists(FRUITLETS, max_size=3).map(tuple),
    verdict=st.builds(
        Verdict,
        st.sampled_from(Status),
        st.lists(st.builds(Reason, st.sampled_from(ReasonCode), st.text()), max_size=2).map(tuple),
    ),
    window=st.none() | windows(),
    calibration=st.builds(Calibration, WHOLE, WHOLE, NUMBERS, NUMBERS, NUMBERS, NUMBERS),
    settings=st.builds(
        Settings, st.sampled_from(Method), st.sampled_from(Matcher), st.booleans(), NUMBERS
    ),
    expectation=st.builds(Expectation, st.none() | WHOLE, st.none() | WHOLE),
    faint_px=st.lists(points(2), max_size=2).map(tuple),
    unsure_px=st.lists(points(2), max_size=2).map(tuple),
    timing_ms=st.dictionaries(st.text(), NUMBERS, max_size=2),
    models=st.dictionaries(st.text(), st.text(), max_size=2),
    software_version=st.text(),
)


def assert_same(found: object, expected: object) -> None:
    """Assert equality up to the quantization of stored arrays."""
    if isinstance(expected, np.ndarray):
        assert isinstance(found, np.ndarray)
        assert (found.dtype, found.shape) == (expected.dtype, expected.shape)
        assert np.allclose(found, expected, rtol=1e-6, atol=0.01, equal_nan=True)
    elif hasattr(expected, "__dataclass_fields__"):
        assert type(found) is type(expected)
        for field in fields(expected):
            assert_same(getattr(found, field.name), getattr(expected, field.name))
    elif isinstance(expected, tuple):
        assert isinstance(found, tuple) and len(found) == len(expected)
        for one, other in zip(found, expected, strict=True):
            assert_same(one, other)
    else:
        assert found == expected


@pytest.mark.integration
@settings(max_examples=30)
@given(result=READINGS)
def test_result_round_trips(result: AnalysisResult) -> None:
    text = dump_json(result)
    assert_same(load_result(text), result)
    assert dump_json(load_result(text)) == text
    json.dumps(result_document(result), allow_nan=False)


def document_of(result: AnalysisResult) -> dict[str, Any]:
    document: dict[str, Any] = json.loads(dump_json(result))
    return document


def read_document(document: object) -> AnalysisResult:
    return load_result(json.dumps(document).encode())


def make_sample_result() -> AnalysisResult:
    fruitlet = replace(
        made_fruitlet(0, (700.254, 500.0), float(np.float32(9.1304)), sd_mm=0.1104),
        box_px=(690.04, 490.0, 710.0, 511.0),
        score=np.float32(0.97),
        disparity_px=233.104,
        range_mm=441.84,
        visible_fraction=0.92,
        cloud_mm=np.full((5, 3), 1.25, np.float32),
    )
    hidden = replace(
        fruitlet, id=1, diameter_mm=None, sd_mm=None, outline=None, flags=(Flag.HIDDEN,)
    )
    disparity = np.linspace(180, 260, 48, dtype=np.float32).reshape(6, 8)
    disparity[2, 3] = np.nan
    few = Reason(ReasonCode.FEWER_THAN_BEFORE, "2 of 3.")
    tag = replace(TAG, center_px=(720.5, 610.25), translation_mm=(1.0, 2.0, 440.06), rotation=None)
    return replace(
        make_analysis_result(
            [fruitlet, hidden], Verdict(Status.CONFIRM, (few,)), tag, Expectation(17, 3)
        ),
        window=DisparityWindow(Region(600, 400, 608, 406), disparity),
        timing_ms={"tags": 12.345, "total": 400.0},
        models={"segmentation": "ab", "stereo": "cd"},
    )


def test_size_document_has_the_documented_schema() -> None:
    sized = {
        "id": 0,
        "in_target": True,
        "diameter_mm": 9.13,
        "sd_mm": 0.11,
        "center_px": [700.25, 500.0],
        "box_px": [690.0, 490.0, 710.0, 511.0],
        "score": 0.97,
        "disparity_px": 233.1,
        "range_mm": 441.8,
        "visible_fraction": 0.92,
        "flags": [],
    }
    hidden = {"id": 1, "diameter_mm": None, "sd_mm": None, "flags": ["hidden"]}
    assert json.loads(json.dumps(result_document(make_sample_result()), allow_nan=False)) == {
        "tag": {"id": 17, "center_px": [720.5, 610.25], "range_mm": 440.1},
        "verdict": {
            "status": "confirm",
            "reasons": [{"code": "fewer_than_before", "text": "2 of 3."}],
        },
        "fruitlets": [sized, sized | hidden],
        "timing_ms": {"tags": 12.3, "total": 400.0},
        "models": {"segmentation": "ab", "stereo": "cd"},
        "providers": {},
    }
    assert result_document(replace(make_sample_result(), tag=None))["tag"] is None


def test_optional_fields_may_be_missing() -> None:
    document = document_of(replace(make_sample_result(), faint_px=((1.0, 2.0),)))
    for name in ("faint_px", "unsure_px", "processor", "tag_size_error"):
        del document[name]
    del document["fruitlets"][0]["sd_mm"]
    found = read_document(document)
    assert (found.faint_px, found.unsure_px) == ((), ())
    assert (found.processor, found.tag_size_error) == ("", None)
    assert found.fruitlets[0].sd_mm is None


def test_newer_format_version_is_rejected() -> None:
    document = document_of(make_sample_result())
    document["schema_version"] = RESULT_SCHEMA_VERSION + 1
    with pytest.raises(InvalidResultError, match="newer version of fieldcam"):
        read_document(document)


@pytest.mark.parametrize(
    "document",
    [None, [], "x", {}, {"schema_version": "1"}, {"schema_version": True}, {"schema_version": 1.5}],
)
def test_invalid_result_is_rejected(document: object) -> None:
    with pytest.raises(InvalidResultError, match="corrupted"):
        read_document(document)


@pytest.mark.parametrize("text", [b"", b"{", b"\x00", b"\xff", b'{"a":' + b"[" * 100_000], ids=len)
def test_invalid_json_is_rejected(text: bytes) -> None:
    with pytest.raises(InvalidResultError, match="corrupted"):
        load_result(text)


def paths(value: object, path: tuple[str | int, ...] = ()) -> list[tuple[str | int, ...]]:
    """Return the paths of all values in a document."""
    if isinstance(value, dict):
        items: list[tuple[str | int, object]] = list(value.items())
    elif isinstance(value, list):
        items = list(enumerate(value))
    else:
        return [path]
    return [path, *(found for name, item in items for found in paths(item, (*path, name)))]


PLACES = [path for path in paths(document_of(make_sample_result())) if path]
ODD = [None, -1, 10**400, 1.5, float("nan"), True, "", "!", "AAAA", [], [1], {}, {"a": 1}]


def with_change(place: tuple[str | int, ...], value: object) -> dict[str, Any]:
    document = document_of(make_sample_result())
    parent: Any = document
    for name in place[:-1]:
        parent = parent[name]
    parent[place[-1]] = value
    return document


@given(place=st.sampled_from(PLACES), value=st.sampled_from(ODD))
def test_fuzz_a_changed_document_is_read_or_rejected(
    place: tuple[str | int, ...], value: object
) -> None:
    try:
        result = read_document(with_change(place, value))
    except InvalidResultError as error:
        assert error.message.endswith(".")
    else:
        dump_json(result)


@given(place=st.integers(0, 10**6), length=st.integers(0, 40), insert=st.binary(max_size=3))
def test_fuzz_corrupt_text_is_read_or_rejected(place: int, length: int, insert: bytes) -> None:
    text = dump_json(make_sample_result())
    start = place % len(text)
    try:
        load_result(text[:start] + insert + text[start + length :])
    except InvalidResultError as error:
        assert error.message.endswith(".")


@pytest.mark.parametrize(
    "name", [f.name for f in fields(Detection) if f.name not in ("sd_mm", "appearance", "spur")]
)
def test_missing_key_is_rejected(name: str) -> None:
    document = document_of(make_sample_result())
    document["fruitlets"][0].pop(name)
    with pytest.raises(InvalidResultError, match="corrupted"):
        read_document(document)


def test_compressed_map_cannot_exhaust_memory() -> None:
    document = document_of(make_sample_result())
    bomb = serialization.encode_disparity(np.zeros((2000, 2000), np.float32))
    document["window"]["disparity_px"]["steps"] = bomb["steps"]
    with pytest.raises(InvalidResultError, match="corrupted"):
        read_document(document)


def test_disparity_is_stored_compactly_to_a_hundredth_pixel() -> None:
    rows, columns = np.mgrid[0:200, 0:300]
    disparity = (220 + rows / 40 + 9 * np.sin(columns / 30)).astype(np.float32)
    disparity[:20] = np.nan
    packed = serialization.encode_disparity(disparity)
    found = serialization.decode_disparity(
        str(packed["steps"]), 300, 200, float(packed["lowest_px"]), float(packed["steps_per_px"])
    )
    assert np.array_equal(np.isnan(found), np.isnan(disparity))
    assert np.nanmax(np.abs(found - disparity)) <= 0.01
    assert len(str(packed["steps"])) < disparity.size


@pytest.mark.parametrize(("at_px", "sd_px"), [([5, 5], 0), ([1e300, 5], 2)])
def test_impossible_vote_is_rejected(at_px: list[float], sd_px: float) -> None:
    document = document_of(make_sample_result())
    document["fruitlets"][0]["spur"] = {"at_px": at_px, "sd_px": sd_px}
    with pytest.raises(InvalidResultError):
        read_document(document)
