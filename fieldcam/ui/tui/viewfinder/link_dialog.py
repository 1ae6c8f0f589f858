"""The dialog with the viewfinder's link and its QR code."""

import os
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import ClassVar, cast

import numpy as np
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam.report.canvas import Size
from fieldcam.report.photos import Crop
from fieldcam.types import ImageU8
from fieldcam.types.images import as_rgb
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.terminal.capabilities import has_utf8
from fieldcam.ui.tui.dialogs.basic import PromptDialog
from fieldcam.ui.tui.widgets.basic import PlainText
from fieldcam.ui.tui.widgets.pictures import create_picture
from fieldcam.ui.views.sketch import Marks

POLL_S = 0.2
MAX_MODULES = 37
"""The side of the largest code that fits a terminal of 24 rows."""
VALIDITY = "The link admits one browser within ten minutes, in place of any other."


def encode_qr(link: str) -> ImageU8:
    """Return the (N, N) modules of a QR code with its quiet zone: 0 for dark and 255 for light."""
    import segno

    code = segno.make_qr(link)
    # An IPv6 address needs more modules, and scanners manage with a narrower quiet zone.
    border = min(max((MAX_MODULES - len(code.matrix)) // 2, 1), code.default_border_size)
    is_dark = np.array(list(code.matrix_iter(border=border)), bool)
    return np.where(is_dark, 0, 255).astype(np.uint8)


def format_qr(link: str, is_inverted: bool = False) -> str:
    """Return a QR code as light text on dark, or the reverse, with two modules in each cell."""
    is_light = np.pad(encode_qr(link) > 0, ((0, 1), (0, 0)), constant_values=True)
    is_inked = is_light != is_inverted
    cells = is_inked[::2] + 2 * is_inked[1::2]
    return "\n".join("".join(" ▀▄█"[cell] for cell in row) for row in cells)


@dataclass(frozen=True, slots=True)
class QrSketch:
    """A QR code in true pixels, which also suits a console font without half blocks."""

    key: str
    """The link."""
    marks: Marks = field(default_factory=Marks)

    def render(self, size: Size) -> tuple[ImageU8, Crop]:
        """Render the code in the center of a white picture, with whole pixels for each module."""
        modules = encode_qr(self.key)
        zoom = min(size) // len(modules)
        code = modules.repeat(zoom, axis=0).repeat(zoom, axis=1)
        x, y = (np.array(size) - len(code)) // 2
        image = np.full(size[::-1], 255, np.uint8)
        image[y : y + len(code), x : x + len(code)] = code
        return as_rgb(image), Crop(0, 0, 1)


class LinkDialog(PromptDialog[None]):
    """A dialog that shows a link until it is used or expires."""

    TITLE = "Viewfinder"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("f3", "invert", "Invert")]
    hint = "esc Back"

    def __init__(self, get_link: Callable[[], str]) -> None:
        """Create the dialog. `get_link` returns an empty string once the link is invalid."""
        super().__init__()
        self._get_link = get_link
        self._is_inverted = False

    def body(self) -> ComposeResult:
        """Yield the instructions, the link, and its QR code if the terminal can draw one."""
        link = self._get_link()
        appearance = cast(BaseApp[None], self.app).appearance
        has_pixels = appearance.image_style.has_pixels
        if not (has_pixels or has_utf8(os.environ)):
            yield PlainText(f"Type this link into the phone's browser.\n{VALIDITY}\n")
        else:
            steps = f"Scan this code with the phone's camera.\n\n{VALIDITY}"
            with Horizontal():
                if has_pixels:
                    picture = create_picture(appearance, "qr", needs_photo=True)
                    picture.sketch = QrSketch(link)
                    yield picture
                else:
                    yield PlainText(format_qr(link), id="qr")
                    steps += "\n\nIf the code's border is dark, press F3 to invert it."
                yield PlainText(steps, id="steps")
        yield PlainText(link, id="link")

    def on_mount(self) -> None:
        """Start watching the link."""
        self.set_interval(POLL_S, self._close_if_invalid)

    def action_invert(self) -> None:
        """Exchange the colors of a code in text, because a terminal's own colors are unknown."""
        self._is_inverted = not self._is_inverted
        for code in self.query("#qr"):
            if isinstance(code, PlainText):
                code.update(format_qr(self._get_link(), self._is_inverted))

    def _close_if_invalid(self) -> None:
        if not self._get_link():
            self.dismiss()
