"""The Photo screen, which zooms into a capture and measures a fruitlet that was missed."""

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container

from fieldcam.commands.state import DisplayedCapture, WalkState
from fieldcam.commands.undo import undo_fruitlets
from fieldcam.report.canvas import Point
from fieldcam.report.growth_warnings import format_day
from fieldcam.report.photos import Ring
from fieldcam.session.interface import Walk
from fieldcam.tui.appearance import FILLS, ImageStyle, Tone
from fieldcam.tui.screens.base import Page
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import Band
from fieldcam.tui.widgets.basic import BandPanel, PlainText, titled
from fieldcam.tui.widgets.pictures import Picture, create_picture
from fieldcam.tui.widgets.sketch import (
    Marks,
    PhotoSketch,
    get_cluster_center,
    list_weak_detections,
    mark_photo,
)
from fieldcam.types import Ellipse, cluster_name

HEIGHTS_PX = (720, 360, 200, 110, 60)
"""The height of the visible part at each zoom level. A fruitlet is 20 to 80 pixels wide."""
FIRST_LEVEL, EDGE_LEVEL = 2, 3
STEPS_PER_HEIGHT = 16
"""The number of key presses that move the crosshair across the visible height."""
EDGE_STEP_PX = 1.0
"""The step while edges are marked. One pixel is about a quarter of a millimeter."""
WEAK_PX = 36.0
"""The width of the ring around a weak detection, about that of a 10 mm fruitlet."""


class PhotoScreen(Page):
    """One capture at full size. The photo moves under a crosshair that stays in the center."""

    TITLE = "Photo"
    about = (
        "Zoom in to check the sharpness. To add a missed fruitlet, click it, or put\nthe"
        " crosshair on it and press Enter. If that fails, or if an outline is wrong,\n"
        "press E and mark the fruitlet's two edges at its widest point."
    )
    DATA_ACTIONS = frozenset({"measure", "mark_edges", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,z", "back", "Back", tooltip="Back"),
        Binding("left", "move(-1, 0)", "Move", key_display="←↑↓→", tooltip="Move the crosshair"),
        Binding("right", "move(1, 0)", "Right", show=False),
        Binding("up", "move(0, -1)", "Up", show=False),
        Binding("down", "move(0, 1)", "Down", show=False),
        Binding("enter", "measure", "Measure", key_display="enter", tooltip="Measure this fruit"),
        Binding("e", "mark_edges", "Edges", tooltip="Measure between two edges"),
        Binding("tab", "next_weak", "Next ?", show=False, tooltip="Next possible fruitlet"),
        Binding("plus,equals_sign", "zoom(1)", "Zoom", key_display="+-", tooltip="Zoom in or out"),
        Binding("minus", "zoom(-1)", "Zoom out", show=False),
        Binding("u", "undo", "Undo", tooltip="Undo the last added fruitlet"),
        Binding("b", "app.route", "Route", show=False),
        Binding("g", "app.growth", "Growth", show=False),
        Binding("o", "toggle_overlay", "Outlines", show=False, tooltip="Hide or show the outlines"),
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None, shown: DisplayedCapture, center_px: Point
    ) -> None:
        """Create the screen for an analyzed capture, with the crosshair at `center_px`."""
        super().__init__(walk, state)
        self._shown = shown
        self._center_px = center_px
        self._level = FIRST_LEVEL
        self._has_overlay = True
        self._loaded_state: WalkState | None = None
        self._edges_px: list[Point] | None = None
        """The edges that were marked so far, or None if none are being marked."""

    def body(self) -> ComposeResult:
        """Yield the band, the photo and the status line."""
        yield BandPanel()
        with titled(Container(id="photo-panel"), ""):
            yield create_picture(self.appearance, "photo", needs_photo=True)
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the capture, which may have gained a fruitlet."""
        super().show(state)
        self._redraw()
        capture = state.season.captures.get(self._shown.id)
        loaded = self._loaded_state
        if capture is not None and (loaded is None or loaded.season is not state.season):
            load = partial(DisplayedCapture.load, state.season, capture)
            self.load_in_background(load, partial(self._set_capture, state))

    def action_move(self, dx: int, dy: int) -> None:
        """Move the crosshair by one step, staying inside the image."""
        assert self._shown.result is not None
        step_px = HEIGHTS_PX[self._level] / STEPS_PER_HEIGHT
        x, y = self._center_px
        if self._edges_px is not None:
            step_px = EDGE_STEP_PX
        width, height = self._shown.result.calibration.size_px
        self._center_px = (
            min(max(x + dx * step_px, 0), width - 1),
            min(max(y + dy * step_px, 0), height - 1),
        )
        self._redraw()

    def action_back(self) -> None:
        """Stop marking edges, or else close the screen."""
        if self._edges_px is None:
            self.app.pop_screen()
        else:
            self.action_mark_edges()

    def action_mark_edges(self) -> None:
        """Zoom in and start marking a fruitlet's two edges, or stop without measuring."""
        if self._edges_px is None:
            self._edges_px = []
            self._level = max(self._level, EDGE_LEVEL)
        else:
            self._edges_px = None
        self.show_notice(Notice(""))
        self._redraw()

    def action_zoom(self, by: int) -> None:
        """Zoom in if `by` is 1, or out if it is -1."""
        self._level = min(max(self._level + by, 0), len(HEIGHTS_PX) - 1)
        self._redraw()

    def action_toggle_overlay(self) -> None:
        """Hide or show the outlines, labels and crosshair."""
        self._has_overlay = not self._has_overlay
        self._redraw()

    def action_next_weak(self) -> None:
        """Move the crosshair to the next weak detection."""
        if not (centers_px := list_weak_detections(self._shown)):
            self.show_notice(
                Notice("No other fruitlet was found. Press E to mark the edges of one.")
            )
            return
        index = (
            (centers_px.index(self._center_px) + 1) % len(centers_px)
            if self._center_px in centers_px
            else 0
        )
        self._center_px = centers_px[index]
        self._has_overlay = True
        self.show_notice(
            Notice(f"Possible fruitlet {index + 1} of {len(centers_px)}. Press Enter to add it.")
        )
        self._redraw()

    def action_measure(self) -> None:
        """Measure the fruit under the crosshair, or mark an edge there."""
        self._measure(self._center_px)

    def on_picture_picked(self, event: Picture.Picked) -> None:
        """Move the crosshair to the fruitlet whose ring was clicked."""
        found = (fruitlet for fruitlet in self._shown.target if fruitlet.id == event.ref.detection)
        self._center_px = next((detection.center_px for detection in found), self._center_px)
        self._redraw()

    def on_picture_pointed(self, event: Picture.Pointed) -> None:
        """Measure the fruit that was clicked, or mark an edge there."""
        self._measure(event.point_px)

    def action_undo(self) -> None:
        """Undo the last change to this cluster's fruitlets."""
        if (tag_id := self._shown.capture.tag_id) is not None:
            self.walk.do(undo_fruitlets, tag_id)

    def _measure(self, point_px: Point) -> None:
        if self._edges_px == []:
            self._edges_px.append(point_px)
        else:
            at_px = (*self._edges_px[0], *point_px) if self._edges_px else point_px
            self._edges_px = None
            self._has_overlay = True
            self.show_notice(Notice("Measuring …"))
            self.walk.measure_at(self._shown.id, at_px)
        self._redraw()

    def _set_capture(self, state: WalkState, shown: DisplayedCapture) -> None:
        self._loaded_state = state
        if shown.result is not None:
            self._shown = shown
            self._redraw()

    def _redraw(self) -> None:
        shown = self._shown
        edges_px = self._edges_px
        marks = Marks(has_crosshair=self._has_overlay)
        band = Band(Tone.PLAIN, "○ ZOOM", "Click a missed fruitlet to measure it.")
        if edges_px is not None:  # Rings would hide the edges.
            marks = Marks(has_crosshair=True, line_from=next(iter(edges_px), None))
            edge = "the opposite edge" if edges_px else "one edge at the widest point"
            band = Band(Tone.BUSY, "● EDGES", f"Click {edge}, or aim and press Enter.")
        elif self._has_overlay:
            weak = (
                Ring(
                    Ellipse(center_px, WEAK_PX, WEAK_PX, 0.0),
                    "?",
                    FILLS[Tone.ASK],
                    center_px,
                    is_dashed=True,
                )
                for center_px in list_weak_detections(shown)
            )
            marks = Marks((*mark_photo(shown, Tone.GOOD), *weak), has_crosshair=True)
        window = self._center_px, HEIGHTS_PX[self._level]
        self.query_one(Picture).draw(PhotoSketch(shown, marks, window))
        self.query_one(BandPanel).show(band, f"{len(shown.numbers)} in this photo")
        name = cluster_name(shown.capture.tag_id).capitalize()
        day = shown.capture.day
        self.query_one("#photo-panel").border_title = f"{name}, {format_day(day)}"


def open_photo(page: Page, shown: DisplayedCapture | None, number: int | None) -> None:
    """Open the Photo screen over a page, centered on the fruitlet with a number, or say why not."""
    if shown is None or shown.result is None:
        page.show_notice(Notice("This cluster has no analyzed photo yet.", bad=True))
    elif page.appearance.image_style is ImageStyle.NONE:
        page.show_notice(Notice("Photos are turned off in this terminal.", bad=True))
    else:
        rings = (ring for ring in mark_photo(shown, Tone.GOOD, number) if ring.is_chosen)
        center_px = next((ring.outline.center_px for ring in rings), get_cluster_center(shown))
        page.app.push_screen(PhotoScreen(page.walk, page.state, shown, center_px))
