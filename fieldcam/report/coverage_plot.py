"""A summary image of the views behind a calibration.

The top shows where each camera saw board corners. The bottom shows the board's tilts and distances
and each view's reprojection error.
"""

from collections.abc import Sequence

import numpy as np

from fieldcam.report.canvas import Canvas, Color, Rect, trace_circle
from fieldcam.types import ImageU8, WorkingRange
from fieldcam.vision.calibration.coverage import COLUMN_EDGES, ROW_EDGES
from fieldcam.vision.calibration.procedure import CalibrationResult, ViewReport

WIDTH_PX = 1200
MARGIN_PX, TITLE_PX, LOWER_PX = 30, 40, 250
PAPER: Color = "#fafaf8"
INK: Color = "#1e2228"
FAINT: Color = "#c8ccd0"
UNSEEN: Color = "#f7dece"
# Okabe and Ito's colorblind-safe palette.
KEPT: Color = "#0072b2"
DROPPED: Color = "#d55e00"
TEXT_PX = 17
SMALL_PX = 14
STEEPEST_DEG = 60.0
BAR_PX = 9
TALLEST_BAR = 2.0
"""Relative to the worst used view, so that one bad view does not flatten the others."""


def draw_coverage(result: CalibrationResult) -> ImageU8:
    """Plot a calibration's board coverage, tilts, distances and residuals.

    Returns an (H, W, 3) RGB image.
    """
    width, height = result.rig.size_px
    panel_px = (WIDTH_PX - 3 * MARGIN_PX) / 2
    tall_px = panel_px * height / width
    rows = round(TITLE_PX + tall_px + LOWER_PX + 2 * MARGIN_PX)
    canvas = Canvas.blank((WIDTH_PX, rows), PAPER)
    for i, side in enumerate(("left", "right")):
        x0 = MARGIN_PX + i * (panel_px + MARGIN_PX)
        panel = Rect(x0, TITLE_PX, x0 + panel_px, TITLE_PX + tall_px)
        _draw_camera(canvas, panel, result, side)
    top = TITLE_PX + tall_px + 2 * MARGIN_PX
    box = [Rect(x0, top, x1, rows - 30) for x0, x1 in ((30, 250), (310, 610), (670, 1170))]
    _draw_tilts(canvas, box[0], result.views)
    _draw_distances(canvas, box[1], result.views, result.coverage.working_range)
    _draw_residuals(canvas, box[2], result.views)
    return canvas.to_array()


def _draw_camera(canvas: Canvas, panel: Rect, result: CalibrationResult, side: str) -> None:
    """Draw where one camera saw board corners and which image areas were not covered."""
    title = f"{side} camera: corners found in {len(result.kept)} views"
    canvas.draw_text((panel.x0, panel.y0 - 12), title, TEXT_PX, INK)
    unseen = {cell[1:] for cell in result.coverage.missing_cells if cell.side == side}
    xs = [panel.x0 + edge * (panel.x1 - panel.x0) for edge in COLUMN_EDGES]
    ys = [panel.y0 + edge * (panel.y1 - panel.y0) for edge in ROW_EDGES]
    for row, column in np.ndindex(len(ys) - 1, len(xs) - 1):
        cell = Rect(xs[column], ys[row], xs[column + 1], ys[row + 1])
        if (row, column) in unseen:
            canvas.fill_polygon(cell.corners, UNSEEN)
        canvas.draw_polygon(cell.corners, FAINT, 1.0)
    scale = (panel.x1 - panel.x0) / result.rig.size_px[0]
    for view in result.views:
        corners = view.fit.view.left_px if side == "left" else view.fit.view.right_px
        for x, y in corners:
            at = panel.x0 + (x + 0.5) * scale, panel.y0 + (y + 0.5) * scale
            canvas.fill_polygon(trace_circle(at, 2.2), _view_color(view), 0.8)


def _draw_tilts(canvas: Canvas, box: Rect, views: Sequence[ViewReport]) -> None:
    """Plot the tilts. The center is a flat board, and up means that its upper edge is nearer."""
    canvas.draw_text((box.x0, box.y0 - 12), "tilts", TEXT_PX, INK)
    x, y = box.center
    radius_px = min(box.x1 - box.x0, box.y1 - box.y0) / 2
    for degrees in (20.0, 40.0, STEEPEST_DEG):
        r = radius_px * degrees / STEEPEST_DEG
        canvas.draw_polygon(trace_circle((x, y), r), FAINT, 1.0)
        canvas.draw_text((x + 3, y - r + 14), f"{degrees:.0f}°", SMALL_PX, INK)
    for view in views:
        pose = view.fit.pose
        direction = -pose.normal[:2] / max(float(np.linalg.norm(pose.normal[:2])), 1e-9)
        r = radius_px * min(pose.tilt_deg / STEEPEST_DEG, 1.0)
        canvas.fill_polygon(
            trace_circle((x + r * direction[0], y + r * direction[1]), 4.0), _view_color(view), 0.9
        )


def _draw_distances(
    canvas: Canvas, box: Rect, views: Sequence[ViewReport], working: WorkingRange
) -> None:
    """Plot the distance of each board view from the camera along a scale in mm."""
    canvas.draw_text((box.x0, box.y0 - 12), "distances, mm", TEXT_PX, INK)
    y = box.center[1]
    first_mm = working.interpolate_mm(-0.3)
    last_mm = working.interpolate_mm(1.6)

    def at(range_mm: float) -> float:
        fraction = (range_mm - first_mm) / (last_mm - first_mm)
        return box.x0 + (box.x1 - box.x0) * min(max(fraction, 0.0), 1.0)

    for mark in (working.interpolate_mm(step / 3) for step in range(4)):
        canvas.draw_lines([[(at(mark), y - 60), (at(mark), y + 60)]], FAINT, 1.0)
        canvas.draw_text((at(mark) - 12, y + 80), f"{mark:.0f}", SMALL_PX, INK)
    for i, view in enumerate(views):
        # Stagger the dots so that views at the same distance do not overlap.
        lift = (i % 7 - 3) * 14
        canvas.fill_polygon(
            trace_circle((at(view.fit.pose.range_mm), y + lift), 4.0), _view_color(view), 0.9
        )


def _draw_residuals(canvas: Canvas, box: Rect, views: Sequence[ViewReport]) -> None:
    """Draw one bar per view, in name order, clipping the tallest ones."""
    limit_px = max(view.fit.worst_px for view in views if not view.fit.drop_reason)
    title = f"residuals by view (largest used: {limit_px:.2f} px)"
    canvas.draw_text((box.x0, box.y0 - 12), title, TEXT_PX, INK)
    step = min(2.0 * BAR_PX, (box.x1 - box.x0) / len(views))
    for i, view in enumerate(views):
        tall = min(view.fit.worst_px / limit_px, TALLEST_BAR) / TALLEST_BAR
        x0 = box.x0 + i * step
        bar = Rect(x0, box.y1 - tall * (box.y1 - box.y0), x0 + step / 2, box.y1)
        canvas.fill_polygon(bar.corners, _view_color(view))
    canvas.draw_text((box.x0, box.y1 + 18), "used", SMALL_PX, KEPT)
    canvas.draw_text((box.x0 + 50, box.y1 + 18), "dropped", SMALL_PX, DROPPED)


def _view_color(view: ViewReport) -> Color:
    return DROPPED if view.fit.drop_reason else KEPT
