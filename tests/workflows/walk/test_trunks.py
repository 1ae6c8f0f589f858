"""A trunk size is parsed exactly as entered, or rejected with a one-line message."""

import pytest

from fieldcam.errors import InputError
from fieldcam.types.trunks import parse_girth_mm
from fieldcam.workflows.walk.setup import format_typical_load


@pytest.mark.parametrize(
    ("written", "expected_mm"),
    [
        ("12.6 cm", 126.0),
        ("12.6\N{NO-BREAK SPACE}cm", 126.0),
        ("12,6cm", 126.0),
        ("126 mm", 126.0),
        ("5 in", 127.0),
        ('5"', 127.0),
        ("d 4 cm", 125.66),
        ("Diameter 40 MM", 125.66),
    ],
)
def test_girths_and_diameters_with_their_unit(written: str, expected_mm: float) -> None:
    assert parse_girth_mm(written) == pytest.approx(expected_mm, abs=0.01)


@pytest.mark.parametrize(
    ("written", "why"),
    [
        ("", "An empty value is not a trunk size"),
        ("12.6", "needs a unit"),
        ("5 ft", "ft is not a valid unit. Use mm, cm or in."),
        ("thick", "is not a trunk size"),
        ("cm", "is not a trunk size"),
        ("-12 cm", "is not a trunk size"),
        ("1,260,5 mm", "is not a trunk size"),
        ("12.6 m", "m is not a valid unit"),
        ("1 cm", "A girth of 1.0 cm is implausible"),
        ("900 cm", "A girth of 900.0 cm is implausible"),
    ],
)
def test_ambiguous_trunk_size_is_rejected(written: str, why: str) -> None:
    with pytest.raises(InputError, match=why):
        parse_girth_mm(written)


def test_girth_limits_are_inclusive() -> None:
    assert [parse_girth_mm(text) for text in ("2 cm", "300 cm")] == [20, 3000]


def test_typical_load_of_variety_is_only_a_hint() -> None:
    assert format_typical_load("Royal gala") == " The typical value for young Gala trees is 6."
    assert format_typical_load("Unknown") == ""
