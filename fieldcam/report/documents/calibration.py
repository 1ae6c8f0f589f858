"""The JSON document of `fieldcam calibrate --json` and `report.json`."""

import numpy as np

from fieldcam.formats.output import Json, round_all
from fieldcam.vision.calibration.boards import Board
from fieldcam.vision.calibration.coverage import BoardCoverage
from fieldcam.vision.calibration.procedure import CalibrationResult, ViewReport
from fieldcam.vision.calibration.solver import Lens

SCHEMA_VERSION = 1


def calibration_report(result: CalibrationResult) -> Json:
    """Return a calibration and its quality measures, rounded to meaningful precision.

    `left` and `right` are the raw cameras, and `rectified` is the camera that they form. Residuals
    are RMS values in raw pixels, and `rows_px` is in rectified pixels.
    """
    camera = result.rig.rectified
    return {
        "schema": SCHEMA_VERSION,
        "board": board_report(result.board),
        "size_px": list(result.rig.size_px),
        "baseline_mm": round(result.camera.baseline_mm, 4),
        "rectified": {
            "focal_px": round(camera.focal_px, 3),
            "cx_px": round(camera.cx_px, 3),
            "cy_px": round(camera.cy_px, 3),
        },
        "left": _lens_report(result.camera.left),
        "right": _lens_report(result.camera.right),
        "rotation": round_all(np.ravel(result.camera.rotation), 9),
        "translation_mm": round_all(np.ravel(result.camera.translation_mm), 4),
        "rms_px": round(result.rms_px, 4),
        "rows_px": round(result.rows_px, 4),
        "views": [_view_report(view) for view in result.views],
        "unseen": [{"name": failure.name, "why": failure.reason} for failure in result.unseen],
        "coverage": _coverage_report(result.coverage),
        "warnings": list(result.warnings),
    }


def board_report(board: Board) -> Json:
    """Return a board as it is specified on the command line."""
    squares = {"columns": board.columns, "rows": board.rows, "square_mm": board.square_mm}
    return {"kind": board.kind.value, **squares}


def _lens_report(lens: Lens) -> Json:
    """Convert a lens's focal lengths, principal point and distortion to JSON."""
    matrix = lens.camera_matrix
    return {
        "fx_px": round(float(matrix[0, 0]), 3),
        "fy_px": round(float(matrix[1, 1]), 3),
        "cx_px": round(float(matrix[0, 2]), 3),
        "cy_px": round(float(matrix[1, 2]), 3),
        "distortion": round_all(np.ravel(lens.distortion), 6),
        "focal_sigma_px": round(lens.focal_sigma_px, 3),
    }


def _view_report(view: ViewReport) -> Json:
    """Convert one board image pair's errors, pose and use in the calibration to JSON."""
    fit = view.fit
    return {
        "name": fit.view.name,
        "used": not fit.drop_reason,
        "why_dropped": fit.drop_reason,
        "corners": len(fit.view.board_mm),
        "left_rms_px": round(fit.left_rms_px, 4),
        "right_rms_px": round(fit.right_rms_px, 4),
        "rows_px": round(view.rows_px, 4),
        "range_mm": round(fit.pose.range_mm, 1),
        "tilt_deg": round(fit.pose.tilt_deg, 1),
    }


def _coverage_report(coverage: BoardCoverage) -> Json:
    """Convert the image areas, tilts and distances covered by the board to JSON."""
    return {
        "left_corners": coverage.left.tolist(),
        "right_corners": coverage.right.tolist(),
        "tilts": sorted(tilt.value for tilt in coverage.tilts),
        "range_mm": [round(coverage.nearest_mm, 1), round(coverage.farthest_mm, 1)],
        "missing": list(coverage.missing_hints),
    }
