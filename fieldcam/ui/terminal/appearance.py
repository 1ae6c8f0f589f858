"""The app's look: its two themes, the way pictures are drawn, and the choices that are remembered.

`FIELDCAM_IMAGES` may be `kitty`, `sixel`, `framebuffer`, `blocks`, `cells` or `none`. If it is
unset, the terminal is asked whether it can show pixels.

Color marks state only. Green is good, amber needs the operator, red is bad, and blue is selected or
in progress. Text has a contrast of at least 7:1, and so has black on the band's fills, which are
the same by day and by night. The grays are nearly neutral, so that they stay gray with 256 colors.
`contrast.py` adapts them to terminals with fewer.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from textual.theme import Theme

from fieldcam._util import system
from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam.errors import StorageError
from fieldcam.ui.terminal.capabilities import DEFAULT_CELL_PX, Graphics, has_utf8
from fieldcam.ui.terminal.pixels import SIXEL_COLORS, Framebuffer
from fieldcam.ui.views.band import FILLS

IMAGE_STYLE_VARIABLE = "FIELDCAM_IMAGES"


def _make_theme(name: str, dark: bool, line: str, **colors: str) -> Theme:
    variables = {f"fill-{tone}": color for tone, color in FILLS.items()} | {
        "line": line,
        "scrollbar": line,
        "scrollbar-background": colors["background"],
    }
    shared = {"accent": colors["primary"], "surface": colors["background"]}
    return Theme(name, dark=dark, variables=variables, **colors, **shared)  # type: ignore[arg-type]


DARK = _make_theme(
    "fieldcam-dark",
    dark=True,
    line="#6b7280",
    primary="#7dd3fc",
    secondary="#b0b6bf",
    success="#4ade80",
    warning="#fbbf24",
    error="#fca5a5",
    foreground="#f4f4f5",
    background="#0d0f11",
    panel="#23262b",
)
LIGHT = _make_theme(
    "fieldcam-light",
    dark=False,
    line="#6b7280",
    primary="#003a9e",
    secondary="#42474e",
    success="#005a1e",
    warning="#723700",
    error="#960000",
    foreground="#000000",
    background="#ffffff",
    panel="#e9eaec",
)


class ImageStyle(StrEnum):
    """The way in which pictures are drawn."""

    KITTY = "kitty"
    SIXEL = "sixel"
    """Sixel graphics, supported by xterm, foot, WezTerm and others."""
    FRAMEBUFFER = "framebuffer"
    """Pixels on the Linux console."""
    BLOCKS = "blocks"
    """Two pixels per cell."""
    CELLS = "cells"
    """One pixel per cell, which needs no special glyph."""
    NONE = "none"
    """Diagrams, except where a fruit is measured by hand."""

    @property
    def has_pixels(self) -> bool:
        """Whether it shows true pixels."""
        return self in (ImageStyle.KITTY, ImageStyle.SIXEL, ImageStyle.FRAMEBUFFER)


@dataclass(frozen=True, slots=True)
class Appearance:
    """What a terminal can display."""

    image_style: ImageStyle = ImageStyle.BLOCKS
    color: bool = True
    cell_px: tuple[int, int] = DEFAULT_CELL_PX
    framebuffer: Framebuffer | None = None
    max_px: tuple[int, int] | None = None
    """The largest width and height of a picture that the terminal shows, if it has a limit."""
    sixel_colors: int = SIXEL_COLORS


def _ask_terminal() -> Graphics:
    if system.IS_WINDOWS:
        return Graphics()
    from fieldcam.ui.terminal.posix_terminal import query_graphics

    return query_graphics()


def choose_appearance(
    environ: Mapping[str, str], ask: Callable[[], Graphics] = _ask_terminal
) -> Appearance:
    """Choose the image style from the environment variables.

    If pixel graphics are possible, `ask` is called to query the terminal.
    """
    terminal = environ.get("TERM", "")
    named = environ.get(IMAGE_STYLE_VARIABLE, "")
    if environ.get("NO_COLOR") or terminal in ("dumb", "unknown") or terminal.startswith("vt"):
        return Appearance(ImageStyle.NONE, color=False)
    style = ImageStyle(named) if named in tuple(ImageStyle) else None
    if terminal == "linux" or style is ImageStyle.FRAMEBUFFER:
        is_wanted = style in (None, ImageStyle.FRAMEBUFFER) and "SSH_CONNECTION" not in environ
        if is_wanted and (found := Framebuffer.find(environ)) is not None:
            return Appearance(ImageStyle.FRAMEBUFFER, framebuffer=found)
        return Appearance(style if style is ImageStyle.NONE else ImageStyle.CELLS)
    graphics = ask() if style is None or style.has_pixels else Graphics()
    # Konsole and WezTerm report kitty graphics, but their sixels work better. Sixels do not scale.
    if style is None and graphics.has_sixel:
        style = ImageStyle.SIXEL if graphics.cell_px else ImageStyle.BLOCKS
    elif style is None:
        style = ImageStyle.KITTY if graphics.has_kitty else ImageStyle.BLOCKS
    if style is ImageStyle.BLOCKS and not has_utf8(environ):
        style = ImageStyle.CELLS
    return Appearance(
        style,
        cell_px=graphics.cell_px or DEFAULT_CELL_PX,
        max_px=graphics.max_px if style is ImageStyle.SIXEL else None,
        sixel_colors=min(max(graphics.sixel_colors or SIXEL_COLORS, 8), SIXEL_COLORS),
    )


class Switch(StrEnum):
    """A choice that the app remembers. Each is off until the operator turns it on."""

    DAY_COLORS = "day-colors"
    MANUAL_SHUTTER = "manual-shutter"
    MUTE = "mute"


def load_switches() -> frozenset[Switch]:
    """Return the switches that are on, or none if they cannot be read."""
    if (path := _get_switches_path()) is not None:
        with suppress(OSError, UnicodeDecodeError):
            return frozenset(
                switch for switch in Switch if switch in path.read_text("utf-8").split()
            )
    return frozenset()


def save_switches(switches: frozenset[Switch]) -> None:
    """Remember the switches that are on, ignoring write errors."""
    if (path := _get_switches_path()) is not None:
        with suppress(StorageError):
            write_durably(path, "".join(f"{switch}\n" for switch in sorted(switches)).encode())


def _get_switches_path() -> Path | None:
    folder = get_user_folder(UserFolder.STATE)
    return None if folder is None else folder / "fieldcam" / "switches"
