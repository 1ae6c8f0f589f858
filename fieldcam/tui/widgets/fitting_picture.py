"""The still picture, made of what the terminal can show."""

from fieldcam.tui.looks import PIXEL_STYLES, ImageStyle
from fieldcam.tui.widgets.cell_picture import BlockCaptureView, CellCaptureView
from fieldcam.tui.widgets.picture_view import CaptureView, HiddenCaptureView


def create_capture_view(image_style: ImageStyle) -> CaptureView:
    """Create the capture view for an image style."""
    if image_style in PIXEL_STYLES:
        # This import needs the extra and queries the terminal.
        from fieldcam.tui.widgets.pixel_picture import PixelCaptureView

        return PixelCaptureView(image_style)
    kinds = {ImageStyle.CELLS: CellCaptureView, ImageStyle.NONE: HiddenCaptureView}
    return kinds.get(image_style, BlockCaptureView)()
