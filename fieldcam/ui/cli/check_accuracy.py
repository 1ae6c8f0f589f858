"""`fieldcam check-accuracy`: measuring balls of known diameter to test the camera."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from fieldcam._util.command_line import Json, Switch
from fieldcam._util.text import format_count
from fieldcam.errors import CalibrationError, CheckFailedError, ImageReadError, IncompleteFrameError
from fieldcam.storage.store.folder import find_data_path, resolve_data_path
from fieldcam.types import DataKind, StereoPair
from fieldcam.types.accuracy import MIN_MEASUREMENTS, AccuracyOutcome, AccuracyResult, BallSize
from fieldcam.types.plausibility import BALL_DIAMETER_MM
from fieldcam.ui.cli.common import load_verified_models
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.options import DataFolder, parse_plausible

if TYPE_CHECKING:
    from fieldcam.formats.capture_folders import PairPaths

FOLDER_NAME = "accuracy"
"""The subfolder of the data folder for the photos and plots of the checks."""
INSTRUCTIONS = (
    "Lay a few matte green or yellow balls of one size apart on a dark patterned surface.\n"
    f"Photograph them at several distances, for {MIN_MEASUREMENTS} or more measurements in all."
)
PROMPT = "Press Enter to take a photo, or type q and Enter to finish."


def check_accuracy(
    folder: Path | None = None,
    /,
    *,
    diameter_mm: Annotated[float, parse_plausible(BALL_DIAMETER_MM, "MM")],
    calibration: Path | None = None,
    rectify: Switch = False,
    side_by_side: Switch = False,
    plot: Path | None = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Test the camera on balls of known diameter.

    Args:
        folder: A folder of `*_left` and `*_right` images (default: take photos with the camera).
        diameter_mm: The balls' diameter, measured with calipers.
        calibration: The camera's calibration, as for `size` (default: the one that the app uses).
        rectify: Rectify the images first.
        side_by_side: Each image in the folder holds both sides.
        plot: The PNG file for the plot.
    """
    from fieldcam._util.atomic import write_target
    from fieldcam.formats.capture_folders import read_pair_folder
    from fieldcam.formats.images import check_png_target
    from fieldcam.report.accuracy import accuracy_document, format_accuracy, plot_accuracy
    from fieldcam.vision.accuracy import compute_accuracy
    from fieldcam.vision.calibration.history import find_current_calibration

    if plot is not None:
        check_png_target(plot)
    # As in `size`, only two files with a named calibration are taken to be rectified already.
    may_be_raw = side_by_side or None in (folder, calibration)
    is_raw = rectify or (None if may_be_raw else False)
    data_path = find_data_path(data)
    name = f"{datetime.now():%Y-%m-%d-%H%M%S}"
    current = None if data_path is None else find_current_calibration(data_path)
    calibration = calibration or current
    if calibration is None:
        raise CalibrationError(
            "The camera is not calibrated yet.", "Run `fieldcam calibrate`, or give --calibration."
        )
    if folder is None:
        photos = _take_photos(resolve_data_path(data), name)
    else:
        found = read_pair_folder(folder, side_by_side=side_by_side)
        for problem in found.problems:
            narrate(problem.text)
        photos = iter(found.pairs)
    sizes = _measure_photos(photos, diameter_mm, calibration, is_raw, data)
    result = compute_accuracy(sizes, diameter_mm)
    plot = plot if result.balls else None
    if data_path is not None and current is not None and _is_same_file(calibration, current):
        if result.balls:
            _store_result(data_path, current, result)
            (data_path / FOLDER_NAME).mkdir(exist_ok=True)
            plot = plot or data_path / FOLDER_NAME / f"{name}.png"
    else:
        narrate("The result is not stored, because the app does not use this calibration.")
    if plot is not None:
        write_target(plot, plot_accuracy(result))
        narrate(f"Wrote the plot to {plot}.")
    elif result.balls:
        narrate("Add --plot FILE.png for a plot of the errors.")
    document = {**accuracy_document(result), "plot": plot and str(plot)}
    emit_either(as_json, document, format_accuracy(result))
    if result.outcome is AccuracyOutcome.FAIL:
        raise CheckFailedError("The accuracy check failed.")


def _take_photos(data: Path, name: str) -> Iterator[PairPaths]:
    """Take a photo for each line of input, and yield its files once they are saved."""
    from fieldcam.camera.discovery import open_camera
    from fieldcam.camera.grab import grab_pairs
    from fieldcam.formats.capture_folders import PairPaths

    with open_camera(data) as camera:
        for line in (*camera.notes, INSTRUCTIONS, PROMPT):
            narrate(line)
        for line in sys.stdin or ():
            if line.strip().lower().startswith("q"):
                return
            try:
                (grabbed,) = grab_pairs(camera, data / FOLDER_NAME / name, tag_id=0, count=1)
            except IncompleteFrameError as error:
                narrate(str(error))
                continue
            file = grabbed.file
            if file.view == 1:
                narrate(f"The photos are saved in {file.left.parent}.")
            yield PairPaths(str(file.view), file.left, file.right)


def _measure_photos(
    photos: Iterator[PairPaths],
    diameter_mm: float,
    calibration: Path,
    is_raw: bool | None,
    data: Path | None,
) -> list[BallSize]:
    """Measure the round objects in each photo, reporting the progress on stderr."""
    from fieldcam.formats.damage import find_damaged_sides
    from fieldcam.formats.images import read_views
    from fieldcam.vision.accuracy import BallSegmenter, measure_balls
    from fieldcam.vision.calibration.rectification import load_calibrated_camera
    from fieldcam.vision.provider_selection import load_pipeline

    pipeline = load_pipeline(load_verified_models(data))
    segmenter = BallSegmenter(pipeline.stages.segmenter, diameter_mm)
    pipeline.stages = replace(pipeline.stages, segmenter=segmenter)
    camera = None
    sizes: list[BallSize] = []
    for photo in photos:
        try:
            left, right = read_views(photo)
        except ImageReadError as error:
            narrate(f"Photo {photo.name} is skipped: {error}")
            continue
        torn = find_damaged_sides({"left": (photo.left, left), "right": (photo.right, right)})
        pair = StereoPair(left, right, torn, is_one_frame=photo.left == photo.right)
        camera = camera or load_calibrated_camera(calibration, pair.size_px, is_raw)
        found, problems = measure_balls(
            pipeline, photo.name, camera.rectify(pair), camera.calibration
        )
        sizes += found
        distance = f" at {found[0].range_mm / 10:.0f} cm" if found else ""
        counts = f"{format_count(len(found), 'ball')}{distance}, {len(sizes)} in all."
        narrate(" ".join((f"Photo {photo.name}: {counts}", *(reason.text for reason in problems))))
    return sizes


def _is_same_file(path: Path, current: Path) -> bool:
    from filecmp import cmp

    return path.resolve() == current.parent.resolve() or (
        path.is_file() and cmp(path, current, shallow=False)
    )


def _store_result(data: Path, calibration: Path, result: AccuracyResult) -> None:
    """Record the result in the journal, so that it reaches the office with the captures."""
    from fieldcam._util.limits import CALIBRATION, read_untrusted
    from fieldcam.storage.journal.events import AccuracyChecked
    from fieldcam.storage.store.store import open_store

    with open_store(data, DataKind.FIELD) as store:
        name = store.save_calibration(read_untrusted(calibration, CALIBRATION)).name
        earlier = store.load_catalog().find_accuracy_check(name)
        has_failed = earlier is not None and earlier.outcome is AccuracyOutcome.FAIL
        if has_failed and result.outcome is AccuracyOutcome.INCONCLUSIVE:
            narrate("This calibration failed an earlier check, which applies until one passes.")
        else:
            assert result.bias_pct is not None  # It has at least one ball.
            figures = len(result.balls), result.bias_pct.value, result.sd_pct
            store.append(AccuracyChecked(name, result.outcome, result.true_diameter_mm, *figures))
