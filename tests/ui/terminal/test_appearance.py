"""The app's appearance on terminals with different capabilities."""

import gc
import weakref
from dataclasses import replace
from pathlib import Path
from subprocess import CompletedProcess
from unittest.mock import patch

import cv2
import numpy as np
import pytest
from rich.segment import Segment
from rich.style import Style
from support.factories.states import AIM, live_frame, verdict, with_step
from support.screens import SMALL, AppDriver, drive
from textual.color import Color
from textual.renderables.digits import DIGITS3X3_BOLD
from textual.theme import Theme

from fieldcam.types import PixelFormat, Status
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.ui.terminal import capabilities as terminal
from fieldcam.ui.terminal.appearance import (
    DARK,
    LIGHT,
    Appearance,
    ImageStyle,
    Switch,
    choose_appearance,
    load_switches,
    save_switches,
)
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.terminal.capabilities import CONSOLE_TABLE, PROBE, Graphics, KeyDecoder, to_ascii
from fieldcam.ui.terminal.contrast import Readable, compute_contrast
from fieldcam.ui.terminal.mosaic import HALF_BLOCK
from fieldcam.ui.tui.widgets.histogram import EIGHTHS
from fieldcam.ui.views.band import FILLS
from fieldcam.workflows.walk.messages import Previewed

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
        for key in ("z", "escape", "f6", "o", "i", "question_mark", "escape", "ctrl+p"):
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
            moved = replace(shown, files=replace(files, left=tmp_path / name))
            await driven.send(with_step(replace(state, shown=moved), NextStep.LEFT))
            assert (driven.get_drawn("#main").pixels is None) is bool(reason)
            assert reason in driven.read("#main")
            assert "5 sized" in driven.text
        await driven.send(state)
        await driven.send(AIM)
        assert driven.get_drawn("#main").pixels is None

    drive(SMALL, script, Appearance(style))


def test_video_stays_within_the_size_that_xterm_draws() -> None:
    environ = {"TERM": "xterm", "FIELDCAM_IMAGES": "sixel"}
    answers = "\x1b[?1;0;16S\x1b[?2;0;800;600S\x1b[?2;0;1000;1000S\x1b[?63;4c"

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.send(live_frame())
        assert '"1;1;1000;' in str(driven.get_drawn("#main").pixels)[:40]
        assert "#16" not in str(driven.get_drawn("#main").pixels)

    drive((200, 50), script, choose_appearance(environ, lambda: Graphics.parse(answers)))


def test_diagram_replaces_the_video_while_the_link_is_slow(monkeypatch: pytest.MonkeyPatch) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for is_slow in (False, True, False):
            monkeypatch.setattr(terminal.LINK, "is_slow", is_slow)
            await driven.send(live_frame())
            assert (driven.get_drawn("#main").pixels is None) is is_slow

    drive(SMALL, script, Appearance(ImageStyle.SIXEL))


@pytest.mark.parametrize("is_dropped", [False, True])
def test_repeated_frame_is_drawn_again_only_if_it_was_dropped(
    monkeypatch: pytest.MonkeyPatch, is_dropped: bool
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.send(live_frame())
        monkeypatch.setattr(terminal.Link, "is_busy", is_dropped)
        frame = live_frame()
        await driven.send(frame)
        drawn = driven.get_drawn("#main")
        await driven.send(Previewed(frame.image, frame.cue))
        assert (driven.get_drawn("#main") is not drawn) is is_dropped

    drive(SMALL, script, Appearance(ImageStyle.SIXEL))


@pytest.mark.parametrize("appearance", [PIXELS, COLORLESS], ids=["pixels", "diagram"])
def test_old_frames_are_freed_without_the_garbage_collector(appearance: Appearance) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        images = []
        for _ in range(6):
            frame = live_frame()
            images.append(weakref.ref(frame.image))
            await driven.send(frame)
        assert [image() is None for image in images[:3]] == [True] * 3

    gc.disable()
    try:
        drive(SMALL, script, appearance)
    finally:
        gc.enable()


def test_picture_is_sent_again_only_if_text_covered_it() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.send(live_frame())
        with patch.object(driven.app.screen.query_one("#main"), "_send_again") as send:
            driven.app.screen.query_one("#headline").refresh()
            driven.app.screen.query_one("#message").refresh()
            await driven.send()
            assert not send.called
            driven.app.screen.query_one("#main-panel").refresh()
            await driven.send()
            assert send.called

    drive(SMALL, script, Appearance(ImageStyle.SIXEL))


def test_link_is_judged_by_the_answer_after_each_picture(monkeypatch: pytest.MonkeyPatch) -> None:
    clock_s = [0.0]
    monkeypatch.setattr(terminal, "monotonic", lambda: clock_s[0])
    monkeypatch.setattr(terminal, "LINK", link := terminal.Link())
    link.has_answers, picture = True, "#" * 400_000
    steps = (picture, 0.1, False), (picture, 3.2, True), (PROBE, 0.3, True), (PROBE, 0.01, False)
    for text, took_s, is_slow in steps:
        assert link.stamp(text).endswith(terminal.STATUS) and link.is_busy
        clock_s[0] += took_s
        assert KeyDecoder().decode(b"a\x1b[0nb") == "ab"
        assert (link.is_slow, link.is_busy) == (is_slow, False)


@pytest.mark.parametrize(
    ("environ", "features", "works"),
    [
        ({"TERM": "xterm"}, "", True),
        ({"TERM": "tmux-256color"}, "sixel", False),
        ({"TMUX": "socket"}, "RGB,sixel", True),
        ({"TMUX": "socket"}, "RGB,title", False),
    ],
)
def test_sixels_in_tmux_need_a_client_that_has_them(
    monkeypatch: pytest.MonkeyPatch, environ: dict[str, str], features: str, works: bool
) -> None:
    from fieldcam.ui.terminal.posix_terminal import _reaches_screen

    monkeypatch.setattr(
        "subprocess.run", lambda *_, **__: CompletedProcess((), 0, features.encode())
    )
    assert _reaches_screen(environ) is works


XTERM_COLORS = ("#000", "#cd0000", "#00cd00", "#cdcd00", "#0000ee", "#cd00cd", "#00cdcd", "#e5e5e5")


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
@pytest.mark.parametrize("color_system", ["standard", "256", "truecolor"])
def test_all_text_is_readable_with_any_number_of_colors(theme: Theme, color_system: str) -> None:
    def measure(ink: str, fill: str) -> float:
        segment = Segment("a", Style(color=ink, bgcolor=fill, bold=True))
        ((_, style, _),) = Readable(color_system, theme.dark).apply([segment], Color(0, 0, 0))
        assert style and style.color and style.bgcolor
        both = style.color, style.bgcolor
        if color_system != "standard":
            return compute_contrast(*(Color(*each.get_truecolor()) for each in both))
        assert not style.bold or style.bgcolor.number == 0  # xterm brightens bold text.
        return compute_contrast(*(Color.parse(XTERM_COLORS[each.number or 0]) for each in both))

    names = "primary", "secondary", "success", "warning", "error", "foreground"
    inks = [*(getattr(theme, name) for name in names), theme.variables["line"], "#303030"]
    fills = str(theme.background), str(theme.panel), *FILLS.values()
    assert min(measure(ink, fill) for ink in inks for fill in fills) >= 4.5
    assert min(measure("#000000", fill) for fill in FILLS.values()) >= 7


def test_photo_behind_a_dialog_keeps_its_colors() -> None:
    cell = Segment(HALF_BLOCK, Style(color="#303030", bgcolor="#202020"))
    ((_, style, _),) = Readable("truecolor", True).apply([cell], Color(0, 0, 0))
    assert style and style.color and style.color.get_truecolor().hex == "#303030"


@pytest.mark.parametrize(
    ("variables", "color_system"),
    [
        ({"TERM": "xterm", "XTERM_VERSION": "XTerm(379)"}, "truecolor"),
        ({"TERM": "screen", "XTERM_VERSION": "XTerm(379)"}, "standard"),
        ({"TERM": "xterm"}, "standard"),
    ],
)
def test_xterm_itself_gets_true_color(variables: dict[str, str], color_system: str) -> None:
    with patch.dict("os.environ", variables, clear=True):
        assert BaseApp[None]().console.color_system == color_system
