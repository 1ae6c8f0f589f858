"""The app's appearance on terminals with different capabilities."""

from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.factories.states import AIM, live_frame, verdict
from support.screens import SMALL, AppDriver, drive
from textual.renderables.digits import DIGITS3X3_BOLD

from fieldcam.tui.appearance import (
    Appearance,
    ImageStyle,
    Switch,
    choose_appearance,
    load_switches,
    save_switches,
)
from fieldcam.tui.terminal import CONSOLE_TABLE, Graphics, KeyDecoder, to_ascii
from fieldcam.tui.widgets.histogram import EIGHTHS
from fieldcam.types import PixelFormat, Status

pytestmark = pytest.mark.integration

COLORLESS = Appearance(ImageStyle.NONE, color=False)
PIXELS = Appearance(ImageStyle.SIXEL, cell_px=(9, 18))


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        ({"TERM": "xterm-256color"}, PIXELS),
        ({"TERM": "xterm-256color", "FIELDCAM_IMAGES": "blocks"}, Appearance(ImageStyle.BLOCKS)),
        ({"TERM": "xterm-256color", "FIELDCAM_IMAGES": "none"}, Appearance(ImageStyle.NONE)),
        ({"TERM": "xterm-256color", "FIELDCAM_IMAGES": "odd"}, PIXELS),
        ({"TERM": "linux", "SSH_CONNECTION": "a"}, Appearance(ImageStyle.CELLS)),
        ({"TERM": "linux", "FIELDCAM_IMAGES": "sixel"}, Appearance(ImageStyle.CELLS)),
        ({"TERM": "linux", "FIELDCAM_IMAGES": "none"}, Appearance(ImageStyle.NONE)),
        ({"TERM": "xterm", "NO_COLOR": ""}, PIXELS),
        ({"TERM": "linux", "NO_COLOR": "1"}, COLORLESS),
        ({"TERM": "dumb"}, COLORLESS),
        ({"TERM": "vt100", "FIELDCAM_IMAGES": "kitty"}, COLORLESS),
    ],
)
def test_appearance_depends_on_terminal(environ: dict[str, str], expected: Appearance) -> None:
    assert choose_appearance(environ, lambda: Graphics(True, True, (9, 18))) == expected


KITTY, PLAIN, SIXEL = "\x1b_Gi=31;OK\x1b\\", "\x1b[?62;22c", "\x1b[?62;4;22c"


@pytest.mark.parametrize(
    ("answers", "style"),
    [
        (f"\x1bP>|kitty(0.28.0)\x1b\\{KITTY}{PLAIN}", ImageStyle.KITTY),
        (f"\xc3\xa9{KITTY}x{PLAIN}", ImageStyle.KITTY),
        (f"{KITTY}\x1b[6;18;9t{SIXEL}", ImageStyle.SIXEL),
        (SIXEL, ImageStyle.BLOCKS),
        (f"\x1b[6;0;0t{SIXEL}", ImageStyle.BLOCKS),
        ("", ImageStyle.BLOCKS),
    ],
)
def test_answers_decide_the_image_style(answers: str, style: ImageStyle) -> None:
    chosen = choose_appearance({"TERM": "xterm-256color"}, lambda: Graphics.parse(answers))
    assert chosen.image_style is style


@pytest.mark.parametrize("answer", [KITTY, SIXEL, "\x1b[6;18;9t", "\x1bP>|foot(1.13)\x1b\\"])
def test_late_answers_are_not_keys(answer: str) -> None:
    received = f"a{answer}é\x1b[6;5~\x1b".encode()
    for cut in range(5, len(received)):
        decoder = KeyDecoder()
        assert decoder.decode(received[:cut]) + decoder.decode(received[cut:]) == "aé\x1b[6;5~\x1b"


def test_no_color_mode_uses_only_text(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        strips = driven.app.screen._compositor.render_strips()
        styles = [segment.style for strip in strips for segment in strip]
        assert not any(s.color and s.color.is_default is False for s in styles if s is not None)
        assert "✓ DONE" in driven.text and "5 of 5" in driven.text

    drive(SMALL, script, COLORLESS)


def test_console_needs_only_code_page_437(tmp_path: Path) -> None:
    available = set(bytes(range(256)).decode("cp437")) | set("←↑→↓◄►▲▼•")

    drawn = "".join(DIGITS3X3_BOLD[:39]) + EIGHTHS
    assert not set(drawn.translate(CONSOLE_TABLE)) - available and "?" not in to_ascii(drawn)

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4), live_frame())
        for key in ("z", "escape", "v", "o", "i", "l", "question_mark", "escape", "ctrl+p"):
            await driven.press(key)
            assert not set(driven.text.translate(CONSOLE_TABLE)) - available, key

    drive(SMALL, script, Appearance(ImageStyle.CELLS))


def test_unreadable_switches_are_off(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    save_switches(frozenset(Switch))
    assert load_switches() == frozenset(Switch)
    (tmp_path / "fieldcam/switches").write_bytes(b"mute\n\xff")
    assert not load_switches()


@pytest.mark.parametrize("style", [ImageStyle.SIXEL, ImageStyle.KITTY])
def test_photo_gives_way_to_the_reason_why_there_is_none(tmp_path: Path, style: ImageStyle) -> None:
    state = verdict(tmp_path, Status.ACCEPT)
    assert state.shown is not None
    shown = state.shown
    files = replace(
        shown.files, exposure=replace(shown.files.exposure, pixel_format=PixelFormat.RGB8)
    )
    for name in ("imported.png", "imported.jpg"):
        cv2.imwrite(str(tmp_path / name), np.full((480, 640, 3), (20, 20, 200), np.uint8))
    (tmp_path / "cut.png").write_bytes((tmp_path / "imported.png").read_bytes()[:100])
    reasons = {
        "imported.png": "",
        "cut.png": "corrupted",
        "imported.jpg": "",
        "gone.pgm": "missing",
    }

    async def script(driven: AppDriver) -> None:
        for name, reason in reasons.items():
            await driven.send(
                replace(state, shown=replace(shown, files=replace(files, left=tmp_path / name)))
            )
            assert (driven.get_drawn("#main").pixels is None) is bool(
                reason
            ) and reason in driven.read("#main")
            assert "5 of 5" in driven.text
        await driven.send(state)
        await driven.send(AIM)
        assert driven.get_drawn("#main").pixels is None

    drive(SMALL, script, Appearance(style))


def test_video_stays_within_the_size_that_xterm_draws() -> None:
    environ = {"TERM": "xterm", "XTERM_VERSION": "XTerm(379)", "FIELDCAM_IMAGES": "sixel"}

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.send(live_frame())
        assert '"1;1;1000;' in str(driven.get_drawn("#main").pixels)[:40]

    drive((200, 50), script, choose_appearance(environ, Graphics))
