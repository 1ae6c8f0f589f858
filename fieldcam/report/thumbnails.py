"""A cluster cut out of its left picture, its fruitlets outlined and numbered."""

from collections.abc import Mapping

import cv2
import numpy as np

from fieldcam.images.pixels import as_rgb
from fieldcam.report.ink import Canvas, Color, Point, Rect, Typeface, to_point
from fieldcam.values import Fruitlet, ImageU8
from fieldcam.vision.sizing.outline import trace_pixel_outline

THUMBNAIL_PX = 360
"""The side of a square thumbnail."""
JPEG_QUALITY = 85
"""The JPEG quality."""
_MARGIN = 0.15
"""The margin around the fruitlets, as a fraction of their extent."""
_LINE: Color = (255, 200, 40)
_INK: Color = (16, 18, 22)
_FACE = Typeface(22, bold=True)


def render_thumbnail(left: ImageU8, fruitlets: Mapping[str, Fruitlet]) -> bytes:
    """Return a JPEG crop of a cluster from the rectified (H, W, 3) or (H, W) left image.

    `fruitlets` maps labels to the fruitlets to outline. If it is empty, the image's central square
    is shown.
    """
    rgb = as_rgb(left)
    outlines = {
        name: trace_pixel_outline(f.mask) for name, f in fruitlets.items() if f.mask.area_px
    }
    corner, side = _crop_square(rgb, np.concatenate([*outlines.values(), np.empty((0, 2))]))
    transform = np.array([[1, 0, -corner[0]], [0, 1, -corner[1]]]) * (THUMBNAIL_PX / side)
    canvas = Canvas(
        np.asarray(cv2.warpAffine(rgb, transform, (THUMBNAIL_PX, THUMBNAIL_PX)), np.uint8)
    )
    shown = {
        name: [to_point(p) for p in (points - corner) * (THUMBNAIL_PX / side)]
        for name, points in outlines.items()
    }
    for points in shown.values():
        canvas.polyline(points, _INK, 4, alpha=0.35, closed=True)
        canvas.polyline(points, _LINE, 2, closed=True)
    for name, points in shown.items():
        _draw_name(canvas, to_point(np.mean(points, axis=0)), name)
    done, data = cv2.imencode(
        ".jpg", canvas.image[..., ::-1], [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY]
    )
    assert done  # Only an unknown format can fail.
    return data.tobytes()


def _crop_square(image: ImageU8, points: np.ndarray) -> tuple[np.ndarray, float]:
    """Return the (2,) corner and the side of the crop, which may extend past the image."""
    height, width = image.shape[:2]
    if not len(points):
        return np.array([(width - height) / 2, 0.0]), float(height)
    low, high = points.min(axis=0), points.max(axis=0)
    side = float((high - low).max()) * (1 + 2 * _MARGIN)
    return (low + high - side) / 2, side


def _draw_name(canvas: Canvas, at: Point, text: str) -> None:
    half, up = _FACE.width_px(text) / 2, _FACE.cap_height_px / 2
    plate = Rect(at[0] - half, at[1] - up, at[0] + half, at[1] + up).expand(5)
    canvas.panel(plate, _INK, 0.7, 5)
    canvas.text((at[0] - half, at[1] + up), text, _FACE, _LINE)
