"""The still picture, made of what the terminal can show."""

from fieldcam.tui.looks import PIXELS, PictureStyle
from fieldcam.tui.widgets.cell_picture import BlockPicture, CellPicture
from fieldcam.tui.widgets.picture_view import NoPicture, PictureView


def picture_view(pictures: PictureStyle) -> PictureView:
    """Create the capture view for an image style."""
    if pictures in PIXELS:
        # This import needs the extra and queries the terminal.
        from fieldcam.tui.widgets.pixel_picture import PixelPicture

        return PixelPicture(pictures)
    kinds = {PictureStyle.CELLS: CellPicture, PictureStyle.NONE: NoPicture}
    return kinds.get(pictures, BlockPicture)()
