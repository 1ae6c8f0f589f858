"""Terminals without a UTF-8 locale still show everything, and no key crashes the app."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len
from slow_walk import walk_in
from support.terminals import Terminal

from fieldcam.ui.terminal.appearance import Appearance, ImageStyle, choose_appearance
from fieldcam.ui.terminal.capabilities import Graphics, has_utf8, to_ascii

UMLAUT_IN_LATIN_1 = "\udcfc"


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        ({}, True),
        ({"LANG": "de_DE.UTF-8"}, True),
        ({"LANG": "C.utf8"}, True),
        ({"LANG": "C"}, False),
        ({"LANG": "POSIX"}, False),
        ({"LANG": "de_DE.ISO-8859-1"}, False),
        ({"LANG": "de_DE@euro"}, False),
        ({"LANG": "C", "LC_CTYPE": "C.UTF-8"}, False),
        ({"LC_CTYPE": "C.UTF-8"}, True),
        ({"LANG": "C", "LC_CTYPE": "en_US.UTF-8"}, True),
        ({"LANG": "en_US.UTF-8", "LC_ALL": "C"}, False),
        ({"LANG": "C", "LC_ALL": "en_US.UTF-8"}, True),
    ],
)
def test_utf8_is_detected_from_locale(environ: dict[str, str], expected: bool) -> None:
    assert has_utf8(environ) is expected
    look = choose_appearance({"TERM": "xterm-256color", **environ}, Graphics)
    assert look == Appearance(ImageStyle.BLOCKS if expected else ImageStyle.CELLS)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("██  ▀", "##  #"),
        ("Taking tag 8 … ←→", "Taking tag 8 . <>"),
        ("Müller ±0.1 å", "Muller ~0.1 a"),
        ("───▼", "---v"),
        ("\x1b[1;31mRETAKE\x1b[0m", "\x1b[1;31mRETAKE\x1b[0m"),
    ],
)
def test_text_is_transliterated_to_ascii(text: str, expected: str) -> None:
    assert to_ascii(text) == expected


@given(st.text())
def test_fuzz_ascii_transliteration_preserves_width(text: str) -> None:
    found = to_ascii(text)
    assert found.isascii()
    if text.isprintable():
        assert cell_len(found) == sum(map(cell_len, text))


@pytest.mark.integration
def test_app_runs_in_a_non_utf8_locale(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LC_ALL", "C")
    with Terminal(lambda: walk_in(tmp_path)) as terminal:
        terminal.wait_for("Aim at tag")
        terminal.wait_for("+- Fruitlets -")
        assert terminal.seen.isascii()
        terminal.press(UMLAUT_IN_LATIN_1)
        terminal.press("o")
        terminal.wait_for("TO GO")
        terminal.press("\x11")
        assert terminal.ended() == 0
