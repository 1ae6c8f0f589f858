"""Names that look the same are normalized to the same text."""

import pytest

from fieldcam._util.text import normalize_name

NAME = "S\u00fcdhang 2"


@pytest.mark.parametrize(
    "spelling",
    [
        NAME,
        "Su\u0308dhang 2",
        "Su\u200b\u0308dhang 2",
        "S\u00fcdhang\u00a02",
        "S\u00fcdhang\u202f2",
        "S\u00fcd\u00adhang \u200b 2\u200e",
        "\ufeffS\u00fcdhang 2",
        " S\u00fcdhang \t 2\u3000\n",
    ],
)
def test_spellings_that_look_the_same_are_equal(spelling: str) -> None:
    assert normalize_name(spelling) == NAME


@pytest.mark.parametrize("name", ["gala", "GALA", "Sudhang", "Row\u00b2", "\u3075\u3058"])
def test_visible_differences_are_kept(name: str) -> None:
    assert normalize_name(name) == name
