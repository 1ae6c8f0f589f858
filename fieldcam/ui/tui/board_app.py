"""The screen of `fieldcam calibrate --camera`: first focusing, and then the board's poses."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from threading import Event
from typing import TYPE_CHECKING, ClassVar

import numpy as np
from PIL import Image, ImageOps
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.message import Message

from fieldcam.report.canvas import INK, Canvas, Size
from fieldcam.report.photos import Crop
from fieldcam.types import ImageU8
from fieldcam.types.images import as_rgb
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.terminal.base_app import BaseApp, run_to_answer
from fieldcam.ui.tui.widgets.basic import BandPanel, BigButton, set_titles, titled
from fieldcam.ui.tui.widgets.pictures import Picture, create_picture
from fieldcam.ui.views.band import FILLS, Band, Tone
from fieldcam.ui.views.sketch import Marks

if TYPE_CHECKING:
    from fieldcam.vision.calibration.coverage import Cell
    from fieldcam.vision.calibration.procedure import BoardPair
    from fieldcam.workflows.board_capture import BoardCapture

SIDES = "left", "right"
FOCUS_HINT = "Rest the camera 35 cm from the board. Turn each lens to its best, and lock it."
CELL_OPACITY = 0.35
BEST_OF_FRAMES = 60
"""Sharpness also depends on the scene, so the best of long ago may be out of reach."""


@dataclass(frozen=True, slots=True, eq=False)
class LensSketch:
    """One lens's whole image, tinted where the board is still needed."""

    image: ImageU8
    cells: tuple[Cell, ...]
    sharpness: float
    marks: Marks = field(default_factory=Marks)

    @property
    def key(self) -> object:
        """The sketch itself, because each is new."""
        return self

    def render(self, size: Size) -> tuple[ImageU8, Crop]:
        """Render the image as large as it fits."""
        whole = Image.fromarray(as_rgb(self.image))
        canvas = Canvas(np.array(ImageOps.contain(whole, size, Image.Resampling.BOX)))
        for cell in self.cells:
            canvas.fill_polygon(cell.corners * canvas.size, FILLS[Tone.ASK], CELL_OPACITY)
        width, height = canvas.size
        x, y = (size[0] - width) // 2, (size[1] - height) // 2
        page = Canvas.blank(size, INK)
        page.paste(canvas.to_array(), (x, y))
        scale = whole.width / width
        return page.to_array(), Crop(-x * scale, -y * scale, scale)


class BoardApp(BaseApp[None]):
    """Both live images. No pair is kept before Space, because focusing changes the lenses."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space,enter", "start", "Start"),
        Binding("q,escape,ctrl+c", "quit", "Quit"),
    ]

    @dataclass
    class Captured(Message):
        """The message with each side's sketch, or with none if the photo was lost."""

        sketches: Mapping[str, LensSketch]

    def __init__(self, capture: BoardCapture, appearance: Appearance) -> None:
        super().__init__(appearance)
        self._capture = capture
        self._sharpness = {side: deque[float](maxlen=BEST_OF_FRAMES) for side in SIDES}
        self._has_started = Event()
        self._wants_frame = Event()
        self._should_stop = Event()

    def run_with_camera(self) -> None:
        """Run until the capture is done or the user quits, and raise any error of the capture."""

        def exit_if_running(_: Future[None]) -> None:
            if not self._should_stop.is_set():
                self.request_exit()

        with ThreadPoolExecutor(1) as pool:
            streaming = pool.submit(self._stream)
            streaming.add_done_callback(exit_if_running)
            try:
                run_to_answer(self)
            finally:
                self._should_stop.set()
        streaming.result()

    def compose(self) -> ComposeResult:
        """Yield the band, the two pictures and the buttons."""
        yield BandPanel(id="board-band")
        with Horizontal():
            for side in SIDES:
                with titled(Vertical(id=f"{side}-lens"), side.capitalize()):
                    yield create_picture(self.appearance, f"{side}-image", needs_photo=True)
        with Horizontal(classes="keys"):
            yield BigButton("Q  Quit", action="app.quit")
            yield BigButton("Space  The focus is locked", id="start", action="app.start")

    def on_ready(self) -> None:
        """Ask for the first frame."""
        self._wants_frame.set()

    def action_start(self) -> None:
        """Begin to keep pairs."""
        self._has_started.set()
        self.query_one("#start").display = False

    def on_board_app_captured(self, captured: Captured) -> None:
        """Show the new images and the instruction."""
        capture = self._capture
        band = Band(Tone.BUSY, "FOCUS", FOCUS_HINT)
        if not captured.sketches:
            band = Band(Tone.BAD, "NO PHOTO", capture.message)
        elif self._has_started.is_set():
            band = Band(Tone.ASK, f"{capture.kept} KEPT", capture.message)
        self.query_one(BandPanel).show(band)
        for side, sketch in captured.sketches.items():
            self._sharpness[side].append(sketch.sharpness)
            best = max(self._sharpness[side])
            title = f"{side.capitalize()}: sharpness {sketch.sharpness:.0f}, best {best:.0f}"
            legend = "Yellow needs the board" if sketch.cells else ""
            set_titles(self.query_one(f"#{side}-lens"), title, legend)
            self.query_one(f"#{side}-image", Picture).draw(sketch)
        self._wants_frame.set()

    def _stream(self) -> None:
        """Take photos on a thread. Finding the board is slow, so the pictures do not wait."""
        capture = self._capture
        examining: Future[None] = Future()
        examining.set_result(None)
        pair: BoardPair | None = None
        with ThreadPoolExecutor(1) as pool:
            while not (capture.is_done or self._should_stop.is_set()):
                before = pair
                pair = capture.take_pair()
                if before and pair and self._has_started.is_set() and examining.done():
                    examining.result()
                    examining = pool.submit(capture.examine, pair, before)
                if self._wants_frame.is_set():
                    self._wants_frame.clear()
                    self.post_message(self.Captured({} if pair is None else self._sketch(pair)))
            examining.result()

    def _sketch(self, pair: BoardPair) -> dict[str, LensSketch]:
        missing = self._capture.missing_cells
        sketches = {}
        for side, image in ("left", pair.left), ("right", pair.right):
            cells = tuple(cell for cell in missing if cell.side == side)
            sketches[side] = LensSketch(image, cells, self._capture.measure_focus(image))
        return sketches
