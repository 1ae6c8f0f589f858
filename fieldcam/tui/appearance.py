"""The app's appearance on a terminal: color themes and the way images are drawn.

`FIELDCAM_IMAGES` may be `kitty`, `sixel`, `blocks`, `cells` or `none`. If it is unset, the
terminal is asked whether it can show pixels, and half blocks are used if it cannot.

Status colors have a contrast of at least 7:1. Green is good, yellow needs an answer, red is bad or
excluded, and blue is selected or in progress. White and gray are neutral. Terminals with 16
colors have their own themes, because their red lacks contrast and only black is dark enough on
their gray.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path

from textual.theme import Theme

from fieldcam._util import system
from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam.errors import StorageError
from fieldcam.tui.terminal import Graphics, load_image_widgets
from fieldcam.tui.text.glyphs import has_utf8

DARK = Theme(
    name="fieldcam-dark",
    dark=True,
    primary="#8cc8ff",
    secondary="#b8b8b8",
    accent="#8cc8ff",
    success="#7cff9b",
    warning="#ffd75f",
    error="#ff9b9b",
    foreground="#ffffff",
    background="#000000",
    surface="#000000",
    panel="#262626",
    variables={"footer-key-foreground": "#8cc8ff", "footer-background": "#262626"},
)
LIGHT = Theme(
    name="fieldcam-light",
    dark=False,
    primary="#003a9e",
    secondary="#484848",
    accent="#003a9e",
    success="#005a1e",
    warning="#7a3b00",
    error="#a00000",
    foreground="#000000",
    background="#ffffff",
    surface="#ffffff",
    panel="#e6e6e6",
    variables={"footer-key-foreground": "#003a9e", "footer-background": "#e6e6e6"},
)
CONSOLE = Theme(
    name="fieldcam-console",
    dark=True,
    primary="#55ffff",
    secondary="#aaaaaa",
    accent="#55ffff",
    success="#55ff55",
    warning="#ffff55",
    error="#ff55ff",
    foreground="#ffffff",
    background="#000000",
    surface="#000000",
    panel="#0000aa",
    variables={"footer-key-foreground": "#ffff55", "footer-background": "#0000aa"},
)
CONSOLE_LIGHT = Theme(
    name="fieldcam-console-light",
    dark=False,
    primary="#000000",
    secondary="#000000",
    accent="#000000",
    success="#000000",
    warning="#000000",
    error="#000000",
    foreground="#000000",
    background="#aaaaaa",
    surface="#aaaaaa",
    panel="#ffffff",
    variables={"footer-key-foreground": "#0000aa", "footer-background": "#ffffff"},
)
ALL_THEMES = (DARK, LIGHT, CONSOLE, CONSOLE_LIGHT)
OPPOSITE_THEME = {
    DARK.name: LIGHT.name,
    LIGHT.name: DARK.name,
    CONSOLE.name: CONSOLE_LIGHT.name,
    CONSOLE_LIGHT.name: CONSOLE.name,
}
"""The day or night counterpart of each theme."""
IMAGE_STYLE_VARIABLE = "FIELDCAM_IMAGES"


class ImageStyle(StrEnum):
    """The way in which images are drawn."""

    KITTY = "kitty"
    """Pixels, using the kitty graphics protocol."""
    SIXEL = "sixel"
    """Sixel graphics, supported by xterm, foot, WezTerm and others."""
    BLOCKS = "blocks"
    """Two pixels per cell."""
    CELLS = "cells"
    """One pixel per cell, which needs no special glyph."""
    NONE = "none"
    """No images."""


PIXEL_STYLES = (ImageStyle.KITTY, ImageStyle.SIXEL)
"""The styles that show true pixels, through textual-image."""


@dataclass(frozen=True, slots=True)
class Appearance:
    """The display settings for a terminal."""

    image_style: ImageStyle = ImageStyle.BLOCKS
    theme: str = DARK.name
    color: bool = True


def _ask_terminal() -> Graphics:
    if system.IS_WINDOWS:
        return Graphics()
    from fieldcam.tui.posix_terminal import query_graphics

    return query_graphics()


def choose_appearance(
    environ: Mapping[str, str], ask: Callable[[], Graphics] = _ask_terminal
) -> Appearance:
    """Choose the image style and colors from the environment variables.

    If pixel graphics are possible, `ask` is called to query the terminal.
    """
    terminal = environ.get("TERM", "")
    if environ.get("NO_COLOR") or terminal in ("dumb", "unknown") or terminal.startswith("vt"):
        return Appearance(ImageStyle.NONE, color=False)
    named = environ.get(IMAGE_STYLE_VARIABLE, "")
    if terminal == "linux":
        return Appearance(
            ImageStyle.NONE if named == ImageStyle.NONE else ImageStyle.CELLS, CONSOLE.name
        )
    style = ImageStyle(named) if named in tuple(ImageStyle) else None
    graphics = ask() if style in (None, *PIXEL_STYLES) else Graphics()
    # Konsole and WezTerm report kitty graphics, but only their sixels work. Sixels do not scale.
    if style is None and graphics.has_sixel:
        style = ImageStyle.SIXEL if graphics.cell_px else ImageStyle.BLOCKS
    elif style is None:
        style = ImageStyle.KITTY if graphics.has_kitty else ImageStyle.BLOCKS
    if style is ImageStyle.BLOCKS and not has_utf8(environ):
        style = ImageStyle.CELLS
    if style in PIXEL_STYLES:
        load_image_widgets(graphics.cell_px)
    return Appearance(style, CONSOLE.name if _has_only_16_colors(environ) else DARK.name)


def _has_only_16_colors(environ: Mapping[str, str]) -> bool:
    """Return whether Rich will reduce all colors to 16, which makes the dark panels black."""
    terminal, colors = environ.get("TERM", "").lower(), environ.get("COLORTERM", "").lower()
    has_more = colors in ("truecolor", "24bit") or terminal.endswith(("256color", "kitty"))
    return bool(terminal) and not has_more


def apply_theme(appearance: Appearance, theme: str | None) -> Appearance:
    """Return the appearance with the saved `theme` if that is its day/night counterpart."""
    return (
        replace(appearance, theme=theme)
        if theme == OPPOSITE_THEME[appearance.theme]
        else appearance
    )


def load_saved_theme() -> str | None:
    """Return the name of the last chosen theme without validating it, or None."""
    if (path := _get_theme_path()) is not None:
        with suppress(OSError, UnicodeDecodeError):
            return path.read_text(encoding="utf-8").strip()
    return None


def save_chosen_theme(name: str) -> None:
    """Save the chosen theme, ignoring write errors."""
    if (path := _get_theme_path()) is not None:
        with suppress(StorageError):
            write_durably(path, f"{name}\n".encode())


def _get_theme_path() -> Path | None:
    folder = get_user_folder(UserFolder.STATE)
    return None if folder is None else folder / "fieldcam" / "theme"
