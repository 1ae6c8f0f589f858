"""The live preview, in half blocks; a new one comes once or twice a second."""

from collections.abc import Sequence

import numpy as np
from textual.strip import Strip
from textual.widget import Widget

from fieldcam.images.pixels import as_rgb
from fieldcam.tui.looks import ImageStyle
from fieldcam.tui.widgets.cell_picture import render_full_cells, render_half_blocks
from fieldcam.tui.widgets.picture import Box, choose_crop, downscale, get_target_boxes
from fieldcam.values import AnalysisResult, ImageU8
from fieldcam.values.cue import Zone
from fieldcam.values.events import Previewed


class PreviewView(Widget):
    """The left camera's live preview, which is blank until the first image."""

    def __init__(self, image_style: ImageStyle, id: str | None = None) -> None:
        super().__init__(id=id)
        self.display = image_style is not ImageStyle.NONE
        self._halves = 1 if image_style is ImageStyle.CELLS else 2
        self._image: ImageU8 | None = None
        self._around: Sequence[Box] = ()
        self._strips: list[Strip] = []

    def show(self, image: ImageU8 | None, around: Sequence[Box] = ()) -> None:
        """Display an (h, w) gray or (h, w, 3) RGB image, cropped to the `around` boxes if given."""
        self._image, self._around = image, around
        self._redraw()

    def on_resize(self) -> None:
        self._redraw()

    def render_line(self, y: int) -> Strip:
        """Return one line of the preview."""
        if y < len(self._strips):
            return self._strips[y]
        return Strip.blank(self.size.width, self.rich_style)

    def _redraw(self) -> None:
        width, height = self.size
        self._strips = []
        if self._image is not None and width and height:
            image = self._image
            rgb = as_rgb(image)
            size = (width, height * self._halves)
            frame = choose_crop(None, (image.shape[1], image.shape[0]), size, self._around)
            small = downscale(rgb, frame, size)
            self._strips = (
                render_half_blocks(small) if self._halves == 2 else render_full_cells(small)
            )
        self.refresh()


def project_last_crop(last: AnalysisResult | None, preview: Previewed) -> Sequence[Box]:
    """Map an earlier capture's cluster boxes into the preview, for a comparable crop.

    The boxes are positioned relative to the tag. The list is empty unless the tag is in view at a
    good range.
    """
    tag, position_mm = None if last is None else last.tag, preview.cue.position_mm
    if last is None or tag is None or tag.translation_mm is None:
        return ()
    if position_mm is None or preview.cue.zone is not Zone.GOOD:
        return ()
    camera = last.calibration
    shrunk = preview.image.shape[1] / camera.width_px
    nearer = tag.translation_mm[2] / position_mm[2]
    x, y = camera.project(np.array(position_mm)) * shrunk
    at_x, at_y = tag.center_px
    scale = nearer * shrunk
    return [
        (
            x + (x0 - at_x) * scale,
            y + (y0 - at_y) * scale,
            x + (x1 - at_x) * scale,
            y + (y1 - at_y) * scale,
        )
        for x0, y0, x1, y1 in get_target_boxes(last)
    ]
