"""A summary plot of the views behind a calibration.

The top shows where each camera saw board corners. The bottom shows the board's tilts and distances
and each view's reprojection error.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from fieldcam.report.plots import BAD, CAMERA, GOOD, QUIET, render_png
from fieldcam.vision.calibration.coverage import COLUMN_EDGES, ROW_EDGES
from fieldcam.vision.calibration.procedure import CalibrationResult, ViewReport

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

STEEPEST_DEG = 60.0
TALLEST_BAR = 2.0
"""Relative to the worst used view, so that one bad view does not flatten the others."""


def plot_coverage(result: CalibrationResult) -> bytes:
    """Plot a calibration's board coverage, tilts, distances and residuals as a PNG file."""
    colors = [_get_color(view) for view in result.views]
    poses = [view.fit.pose for view in result.views]
    numbers = np.arange(1, len(poses) + 1)

    def draw(figure: Figure) -> None:
        rows = figure.add_gridspec(2, 1, height_ratios=(3, 2))
        top = figure.add_subfigure(rows[0])
        bottom = figure.add_subfigure(rows[1])
        for axes, side in zip(top.subplots(1, 2), ("left", "right"), strict=True):
            _draw_camera(axes, result, side)

        # The center is a flat board, and up means that its upper edge is nearer.
        tilts = bottom.add_subplot(1, 3, 1, projection="polar")
        directions = [np.arctan2(pose.normal[1], -pose.normal[0]) for pose in poses]
        tilts.scatter(directions, [min(pose.tilt_deg, STEEPEST_DEG) for pose in poses], c=colors)
        tilts.set(title="tilt (degrees)", xticks=[], yticks=[20, 40, 60], ylim=(0, STEEPEST_DEG))

        distances = bottom.add_subplot(1, 3, 2)
        working = result.coverage.working_range
        distances.axhspan(working.near_mm, working.far_mm, color=GOOD, alpha=0.15)
        distances.scatter(numbers, [pose.range_mm for pose in poses], c=colors)
        distances.set(title="distance (mm), and the working range", xlabel="photo")

        residuals = bottom.add_subplot(1, 3, 3)
        worst_px = max(view.fit.worst_px for view in result.views if not view.fit.drop_reason)
        residuals.bar(numbers, [view.fit.worst_px for view in result.views], color=colors)
        residuals.set(title="residual (px); red photos were dropped", xlabel="photo")
        residuals.set_ylim(0, TALLEST_BAR * worst_px)
        for axes in (distances, residuals):
            axes.locator_params(axis="x", integer=True)

    return render_png((12, 8), draw)


def _draw_camera(axes: Axes, result: CalibrationResult, side: str) -> None:
    """Draw where one camera saw board corners, and shade the areas that were not covered."""
    width, height = result.rig.size_px
    xs = width * np.array(COLUMN_EDGES)
    ys = height * np.array(ROW_EDGES)
    for cell_side, row, column in result.coverage.missing_cells:
        if cell_side == side:
            axes.fill_between(xs[column : column + 2], ys[row], ys[row + 1], color=QUIET, alpha=0.3)
    for view in result.views:
        corners_px = view.fit.view.left_px if side == "left" else view.fit.view.right_px
        axes.scatter(corners_px[:, 0], corners_px[:, 1], s=6, color=_get_color(view))
    axes.set_title(f"{side} camera: corners in {len(result.kept)} photos; too few where gray")
    axes.set(xticks=xs.round(), yticks=ys.round(), xlim=(0, width), ylim=(height, 0), aspect=1)


def _get_color(view: ViewReport) -> str:
    return BAD if view.fit.drop_reason else CAMERA
