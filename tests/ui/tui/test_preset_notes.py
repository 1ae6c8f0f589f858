"""Preset notes and skip reasons take one key each and come from editable, validated lists."""

from pathlib import Path

import pytest
from support.factories.states import AIM
from support.requests import do
from support.screens import SMALL, AppDriver, drive

from fieldcam.season.commands.captures import write_note
from fieldcam.season.commands.navigation import skip_cluster
from fieldcam.ui.tui.dialogs.presets import MAX_CHARS, Presets, read_presets

USUAL = ("Scab",)


def test_presets_are_loaded_from_the_file(tmp_path: Path) -> None:
    path = tmp_path / "notes.txt"
    assert read_presets(path, USUAL) == Presets(USUAL)
    path.write_text("# ours\n\n  Hail   marks \nBirds\n")
    assert read_presets(path, USUAL) == Presets(("Hail marks", "Birds"))


@pytest.mark.parametrize(
    ("content", "lines", "why"),
    [
        (b"x\n" * 12, ("x",) * 10, "notes.txt: 2 lines ignored because the limit is 10"),
        (b"Hail\n" + b"long " * MAX_CHARS, ("Hail",), "1 line ignored because"),
        (b"bell \x07 rings\nHail", ("Hail",), "1 line ignored because"),
        (b"\xef\xbb\xbfHail", ("Hail",), ""),
        (b"\xff\xfe", USUAL, "Cannot read"),
    ],
)
def test_invalid_line_does_not_affect_others(
    tmp_path: Path, content: bytes, lines: tuple[str, ...], why: str
) -> None:
    path = tmp_path / "notes.txt"
    path.write_bytes(content)
    found = read_presets(path, USUAL)
    assert found.lines == lines
    assert why in found.problem and bool(why) == bool(found.problem)


@pytest.mark.integration
def test_one_key_selects_skip_reason_or_note(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "fieldcam").mkdir()
    skips = ["Tag is missing", "Bees", *(f"Reason {n}" for n in range(3, 12))]
    (tmp_path / "fieldcam/skips.txt").write_text("\n".join(skips))
    (tmp_path / "fieldcam/notes.txt").write_text("Hail\n")

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("k")
        assert "2  Bees" in driven.text and "0  Reason 10" in driven.text
        assert "1 line ignored because" in driven.text and "enter OK" in driven.text
        await driven.press("2")
        await driven.press("k", "escape")
        await driven.press("k", "enter")
        await driven.press("n", "1")
        await driven.press("n", "space", "1", "enter")

    assert drive(SMALL, script).walk.asked == [
        do(skip_cluster, 12, "Bees"),
        do(skip_cluster, 12, ""),
        do(write_note, "Hail"),
        do(write_note, " 1"),
    ]
