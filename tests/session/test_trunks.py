"""The thickness of a trunk is taken as written, or asked about in one sentence."""

import pytest

from fieldcam.errors import InputError
from fieldcam.session.setup import format_typical_load, parse_girth_mm


@pytest.mark.parametrize(
    ("written", "expected_mm"),
    [
        ("12.6 cm", 126.0),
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
        ("", "Nothing is no thickness"),
        ("12.6", "lacks a unit"),
        ("5 ft", "ft is no unit for a trunk: take mm, cm or in."),
        ("thick", "is no thickness"),
        ("cm", "is no thickness"),
        ("-12 cm", "is no thickness"),
        ("1,260,5 mm", "is no thickness"),
        ("12.6 m", "m is no unit"),
        ("1 cm", "No trunk is 1.0 cm around"),
        ("900 cm", "No trunk is 900.0 cm around"),
    ],
)
def test_nothing_is_guessed(written: str, why: str) -> None:
    with pytest.raises(InputError, match=why):
        parse_girth_mm(written)


def test_what_a_variety_usually_carries_is_only_a_hint() -> None:
    assert format_typical_load("Royal gala") == " Usual on young Gala trees: 6."
    assert format_typical_load("Unknown") == ""
