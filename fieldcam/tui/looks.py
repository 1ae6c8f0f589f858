"""The app's appearance on a terminal: color themes and the way images are drawn.

`FIELDCAM_PICTURES` may be `kitty`, `sixel`, `blocks`, `cells` or `none`. If it is unset, the
terminal is queried when the `pictures` extra is installed, and half blocks are used otherwise.

Status colors have a contrast of at least 7:1. Green is good, yellow needs an answer, red is bad or
excluded, and blue is selected or in progress. White and gray are neutral. The 16-color Linux
console has its own themes, because its red lacks contrast and only black is dark enough on its
gray.
"""

import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from importlib import import_module
from importlib.util import find_spec

from fieldcam.errors import ExtraMissing
from fieldcam.tui.text.ascii_only import has_utf8
from fieldcam.tui.themes import CONSOLE, DARK, OTHER

VARIABLE = "FIELDCAM_PICTURES"
LIBRARY = "textual_image"


class PictureStyle(StrEnum):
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


PIXELS = (PictureStyle.KITTY, PictureStyle.SIXEL)
"""The styles that need the `pictures` extra."""


@dataclass(frozen=True, slots=True)
class Look:
    """The display settings for a terminal."""

    pictures: PictureStyle = PictureStyle.BLOCKS
    theme: str = DARK.name
    colour: bool = True


def ask_terminal() -> PictureStyle:
    """Query the terminal's graphics support. This reads stdin, so call it before the app runs."""
    at_a_terminal = all(stream.isatty() for stream in (sys.stdin, sys.stdout))
    if not at_a_terminal or find_spec(LIBRARY) is None:
        return PictureStyle.BLOCKS
    from textual_image import renderable

    known = {renderable.TGPImage: PictureStyle.KITTY, renderable.SixelImage: PictureStyle.SIXEL}
    return known.get(renderable.Image, PictureStyle.BLOCKS)


def chosen_look(environ: Mapping[str, str], ask: Callable[[], PictureStyle] = ask_terminal) -> Look:
    """Choose the appearance from the environment, calling `ask` if it leaves the style open."""
    terminal = environ.get("TERM", "")
    if environ.get("NO_COLOR") or terminal in ("dumb", "unknown") or terminal.startswith("vt"):
        return Look(PictureStyle.NONE, colour=False)
    named = environ.get(VARIABLE, "")
    if terminal == "linux":
        return Look(
            PictureStyle.NONE if named == PictureStyle.NONE else PictureStyle.CELLS, CONSOLE.name
        )
    pictures = PictureStyle(named) if named in tuple(PictureStyle) else ask()
    if pictures is PictureStyle.BLOCKS and not has_utf8(environ):
        pictures = PictureStyle.CELLS
    if pictures in PIXELS:
        _load()
    return Look(pictures)


def in_theme(look: Look, theme: str | None) -> Look:
    """Apply the saved theme if it is this terminal's alternative theme."""
    return replace(look, theme=theme) if theme == OTHER[look.theme] else look


def _load() -> None:
    """Import the image library, which queries the cell size and so must precede the app."""
    if find_spec(LIBRARY) is None:
        raise ExtraMissing(
            "Pixel graphics require the `pictures` extra.",
            f"Install it with `pip install 'fieldcam[pictures]'`, or unset {VARIABLE}.",
        )
    import_module(f"{LIBRARY}.widget")
