"""The app's appearance on terminals with different capabilities."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.factories.states import AIM, shown_with, verdict
from support.screens import SMALL, AppDriver, at_both_sizes, check_golden, drive
from support.walks.live import make_walk_result
from support.walks.stored import StoredWalk, small_store

from fieldcam.session.view import WalkView
from fieldcam.tui import appearance
from fieldcam.tui.appearance import (
    CONSOLE,
    Appearance,
    ImageStyle,
    choose_appearance,
)
from fieldcam.tui.terminal import Graphics, KeyDecoder
from fieldcam.tui.widgets.capture_view import HALF_BLOCK, CaptureView
from fieldcam.types import PixelFormat, Status
from fieldcam.types.state import WalkState

pytestmark = pytest.mark.integration

WIDE = (160, 45)
COLORLESS = Appearance(ImageStyle.NONE, color=False)
ON_CONSOLE = Appearance(ImageStyle.CELLS, CONSOLE.name)
CONSOLE_GLYPHS = set(map(chr, range(0x20, 0x7F))) | set("█─│┌┐└┘←↑→↓±µ°\n")
"""The glyphs of Debian's console fonts that a screen might use."""


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        ({"TERM": "xterm-256color"}, Appearance(ImageStyle.SIXEL)),
        ({"TERM": "xterm-256color", "FIELDCAM_IMAGES": "blocks"}, Appearance(ImageStyle.BLOCKS)),
        ({"TERM": "xterm-256color", "FIELDCAM_IMAGES": "none"}, Appearance(ImageStyle.NONE)),
        ({"TERM": "xterm-256color", "FIELDCAM_IMAGES": "odd"}, Appearance(ImageStyle.SIXEL)),
        ({"TERM": "linux"}, ON_CONSOLE),
        ({"TERM": "linux", "FIELDCAM_IMAGES": "sixel"}, ON_CONSOLE),
        ({"TERM": "linux", "FIELDCAM_IMAGES": "none"}, Appearance(ImageStyle.NONE, CONSOLE.name)),
        ({"TERM": "xterm", "NO_COLOR": ""}, Appearance(ImageStyle.SIXEL, CONSOLE.name)),
        ({"TERM": "foot", "COLORTERM": "truecolor"}, Appearance(ImageStyle.SIXEL)),
        ({"TERM": "linux", "NO_COLOR": "1"}, COLORLESS),
        ({"TERM": "dumb"}, COLORLESS),
        ({"TERM": "vt100", "FIELDCAM_IMAGES": "kitty"}, COLORLESS),
    ],
)
def test_appearance_depends_on_terminal(
    environ: dict[str, str], expected: Appearance, monkeypatch: pytest.MonkeyPatch
) -> None:
    loaded: list[object] = []
    monkeypatch.setattr(appearance, "load_image_widgets", loaded.append)
    assert choose_appearance(environ, lambda: Graphics(True, True, (9, 18))) == expected
    assert loaded == [(9, 18)] * (expected.image_style is ImageStyle.SIXEL)


KITTY, PLAIN, SIXEL = "\x1b_Gi=31;OK\x1b\\", "\x1b[?62;22c", "\x1b[?62;4;22c"


@pytest.mark.parametrize(
    ("answers", "style"),
    [
        (f"\x1bP>|kitty(0.26.5)\x1b\\{KITTY}{PLAIN}", ImageStyle.BLOCKS),
        (f"\x1bP>|kitty(0.28.0)\x1b\\{KITTY}{PLAIN}", ImageStyle.KITTY),
        (f"\xc3\xa9{KITTY}x{PLAIN}", ImageStyle.KITTY),
        (f"{KITTY}\x1b[6;18;9t{SIXEL}", ImageStyle.SIXEL),
        (SIXEL, ImageStyle.BLOCKS),
        (f"\x1b[6;0;0t{SIXEL}", ImageStyle.BLOCKS),
        ("", ImageStyle.BLOCKS),
    ],
)
def test_answers_decide_the_image_style(
    monkeypatch: pytest.MonkeyPatch, answers: str, style: ImageStyle
) -> None:
    monkeypatch.setattr(appearance, "load_image_widgets", lambda _: None)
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
        check_golden("walk-colorless-80x24", driven.text)
        strips = driven.app.screen._compositor.render_strips()
        styles = [segment.style for strip in strips for segment in strip]
        assert not any(s.color and s.color.is_default is False for s in styles if s is not None)
        await driven.press("a")
        assert driven.text.startswith(" SIMULATED  Aim") and "▀" not in driven.text

    drive(SMALL, script, COLORLESS)


@pytest.fixture
def console_walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def test_console_uses_only_available_glyphs(console_walk: StoredWalk, tmp_path: Path) -> None:
    visit = console_walk.visit()
    for tag_id in (11, 12):
        console_walk.accept(visit, tag_id)
    stored = WalkView(console_walk.store, visit).build_state()
    shown = shown_with(tmp_path, make_walk_result(12))

    async def script(driven: AppDriver) -> None:
        await driven.send(replace(stored, tag_id=12, shown=shown))
        texts = {"walk": driven.text}
        for key in (
            "v",
            "t",
            "b",
            "i",
            "o",
            "l",
            "escape",
            "a",
            "question_mark",
            "escape",
            "ctrl+p",
        ):
            await driven.press(key)
            texts[key] = driven.text
        for name, text in texts.items():
            assert set(text) <= CONSOLE_GLYPHS, (name, set(text) - CONSOLE_GLYPHS)
        assert driven.app.theme == CONSOLE.name

    drive(SMALL, script, ON_CONSOLE)


def test_wide_window_shows_days_next_to_sizes(console_walk: StoredWalk) -> None:
    console_walk.accept(console_walk.visit(), 11, 3)
    state = WalkView(console_walk.store, console_walk.visit(2)).build_state()
    days = "21 May  3: 10.00 mm"

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        assert days in driven.text
        await driven.pilot.resize_terminal(120, 40)
        await driven.settle()
        assert days not in driven.text
        await driven.send(replace(state, tag_id=12))
        await driven.pilot.resize_terminal(*WIDE)
        await driven.settle()
        assert days not in driven.text
        await driven.send(replace(state, tag_id=11))
        assert days in driven.text
        await driven.send(replace(state, tag_id=None))
        assert days not in driven.text

    drive(WIDE, script)


def spoiled(state: WalkState, spoil: Callable[[Path], object]) -> WalkState:
    assert state.shown is not None
    spoil(state.shown.left)
    return state


@at_both_sizes
def test_missing_image_shows_placeholder(tmp_path: Path, size: tuple[int, int]) -> None:
    async def script(driven: AppDriver) -> None:
        state = verdict(tmp_path, Status.ACCEPT)
        await driven.send(spoiled(state, Path.unlink))
        assert HALF_BLOCK not in driven.text
        assert "This photo's file is" in driven.text and "missing." in driven.text
        assert "backup" in driven.text
        assert " 9.00 mm" in driven.text
        await driven.send(AIM)
        assert "missing" not in driven.text
        state = verdict(tmp_path, Status.ACCEPT)
        await driven.send(spoiled(state, lambda left: left.write_bytes(b"P5\n9 9\n255\n")))
        assert "corrupted." in driven.text and HALF_BLOCK not in driven.text

    drive(size, script)


@pytest.mark.parametrize("suffix", [".png", ".jpg"])
def test_imported_capture_is_displayed(tmp_path: Path, suffix: str) -> None:
    state = verdict(tmp_path, Status.ACCEPT)
    assert state.shown is not None
    left = tmp_path / f"left{suffix}"
    cv2.imwrite(str(left), np.full((480, 640, 3), (20, 20, 200), np.uint8))
    state = replace(
        state,
        shown=replace(
            state.shown,
            left=left,
            record=replace(state.shown.record, pixel_format=PixelFormat.RGB8),
        ),
    )

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        assert HALF_BLOCK in driven.text
        red = {
            segment.style.color.triplet[0]
            for segment in driven.app.screen.query_one(CaptureView).render_line(3)
            if segment.style and segment.style.color and segment.style.color.triplet
        }
        assert max(red) > 190
        cut = left.with_stem("cut")
        cut.write_bytes(left.read_bytes()[:100])
        assert state.shown is not None
        await driven.send(replace(state, shown=replace(state.shown, left=cut)))
        assert "corrupted." in driven.text

    drive(SMALL, script)


@pytest.mark.parametrize("style", [ImageStyle.SIXEL, ImageStyle.KITTY])
def test_pixel_graphics_show_only_the_current_photo(tmp_path: Path, style: ImageStyle) -> None:
    async def script(driven: AppDriver) -> None:
        def has_image() -> bool:
            view = driven.app.screen.query_one(CaptureView)
            if style is ImageStyle.KITTY:
                return getattr(view.query_one(".photo"), "image", None) is not None
            return "\x1bP" in view.render_lines(view.size.region)[-1].text

        await driven.send(verdict(tmp_path, Status.ACCEPT))
        assert has_image()
        await driven.send(AIM)
        assert not has_image()
        await driven.send(spoiled(verdict(tmp_path, Status.ACCEPT), Path.unlink))
        assert "missing." in driven.text

    drive(SMALL, script, Appearance(style))
