"""`fieldcam calibrate`: calibrating the camera from images of a board."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated, Any, Literal, Self

import msgspec
from cyclopts import Parameter

from fieldcam._util.command_line import Json, PositiveCount, Switch, parse_with
from fieldcam._util.text import format_table
from fieldcam.errors import InputError
from fieldcam.types.plausibility import BOARD_SQUARE_MM
from fieldcam.ui.cli.console import ask_yes, emit_either, is_terminal, narrate, show_progress
from fieldcam.ui.cli.options import DataFolder, PaperSize, parse_plausible
from fieldcam.ui.cli.print_tags import PRINT_HINT

if TYPE_CHECKING:
    from fieldcam.formats.capture_folders import PairFolder
    from fieldcam.types import Calibration
    from fieldcam.vision.calibration.boards import Board
    from fieldcam.vision.calibration.procedure import BoardPair, CalibrationResult

OWN_SQUARES, OWN_SQUARE_MM = (9, 6), 20.0
"""The board that `--print-board` makes by default."""
ASSUMED_SQUARES = (
    f"This assumes squares of {OWN_SQUARE_MM:g} mm, and every diameter depends on that. Measure"
    " yours, and calibrate again with --square-mm."
)
SQUARES = re.compile(r"(\d{1,3})x(\d{1,3})", re.ASCII | re.IGNORECASE)
ZED_FILE = re.compile(r"SN0*(\d+).*\.conf", re.ASCII | re.IGNORECASE)
COVERAGE_NAME, REPORT_NAME = "coverage.png", "report.json"


def capture_board_pairs(folder: Path, board: Board, enough: int, data: Path) -> None:
    """Capture board pairs into a new or empty folder, guiding the user until there are enough.

    Each pair is written before the next is taken, so an interruption loses nothing. The camera is
    configured by the data folder's camera.toml, and its DeviceError is passed on.
    """
    from fieldcam.camera.discovery import open_camera
    from fieldcam.workflows.board_capture import BoardCapture

    _check_empty(folder)
    with open_camera(data) as camera:
        # Created only now, so that a missing camera leaves no empty folder.
        _create_folder(folder)
        narrate(
            f"Saving images to {folder}. Press Ctrl+C to stop. To calibrate from the saved"
            " images later, run this command again without --camera."
        )
        capture = BoardCapture(camera, folder, board, enough)
        if is_terminal():
            from fieldcam.ui.tui.board_app import BoardApp
            from fieldcam.ui.tui.runner import load_appearance

            BoardApp(capture, load_appearance()).run_with_camera()
            if not capture.is_done:
                raise KeyboardInterrupt
        while not capture.is_done:
            if (before := capture.take_pair()) and (pair := capture.take_pair()):
                capture.examine(pair, before)
            narrate(capture.message)
    narrate(f"Calibrating from {capture.kept} pairs. This can take a minute.")


def _check_empty(folder: Path) -> None:
    """Raise InputError if the folder has contents, or StorageError if it is unreadable."""
    from fieldcam._util.atomic import to_storage_error

    try:
        if folder.exists() and any(folder.iterdir()):
            raise InputError(f"{folder} is not empty.", "Choose a new folder for the images.")
    except OSError as error:
        raise to_storage_error(folder, error) from error


def _create_folder(folder: Path) -> None:
    """Create a folder, converting an OSError to StorageError."""
    from fieldcam._util.atomic import make_folder, to_storage_error

    try:
        make_folder(folder)
    except OSError as error:
        raise to_storage_error(folder, error) from error


def parse_squares(text: str) -> tuple[int, int]:
    """Parse the numbers of columns and rows, such as 9x6."""
    match = SQUARES.fullmatch(text)
    if match is None:
        raise ValueError(f"{text!r} is not a number of squares such as 9x6")
    return int(match[1]), int(match[2])


def calibrate_camera(
    path: Path | None = None,
    /,
    *,
    side_by_side: Switch = False,
    board: Literal["checkerboard", "charuco"] = "checkerboard",
    squares: Annotated[
        tuple[int, int], parse_with(parse_squares, "CxR"), Parameter(show_default="9x6")
    ] = OWN_SQUARES,
    square_mm: Annotated[float | None, parse_plausible(BOARD_SQUARE_MM, "MM")] = None,
    out: Path | None = None,
    accept: Switch = False,
    camera: Switch = False,
    views: PositiveCount = 20,
    print_board: Path | None = None,
    paper: PaperSize = "either",
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Calibrate the camera from images of a board.

    Args:
        path: A folder of `N_left.png` and `N_right.png` pairs, or one with left and right
            subfolders; or a calibration file or folder to install, such as a ZED's `SN*.conf`.
        side_by_side: Each image in the folder holds both sides.
        board: The board's pattern.
        squares: The columns and rows of squares, not corners.
        square_mm: The measured side of a printed square. It is required, except that the default
            board is assumed to have 20, with a warning.
        out: A new folder for the result (default: the data folder, where the app uses it).
        accept: Use the calibration even if it has a warning.
        camera: Photograph the pairs into PATH with the camera before calibrating.
        views: The number of photos to take.
        print_board: Write the board to this PDF file for printing, without calibrating.
    """
    from fieldcam.formats.capture_folders import read_pair_folder, read_rig_serials
    from fieldcam.report.coverage_plot import plot_coverage
    from fieldcam.report.documents.calibration import calibration_report
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.vision.calibration.boards import Board, BoardKind
    from fieldcam.vision.calibration.procedure import (
        calibrate,
        detect_boards,
        format_calibration_files,
    )

    columns, rows = squares
    pattern = Board(BoardKind(board), columns, rows, square_mm or OWN_SQUARE_MM)
    if print_board is not None:
        _print_board(pattern, print_board, paper, as_json)
        return
    if path is None:
        raise InputError(
            "No folder of image pairs was specified.",
            "To take them now, run `fieldcam calibrate photos --camera`.",
        )
    if not (path.exists() or camera):
        raise InputError(
            f"{path} does not exist.", "Specify a folder of image pairs or a calibration file."
        )
    if out is not None:
        _check_new(out)
    if not camera and _is_calibration(path):
        _install_file(path, out, data, accept, as_json)
        return
    if square_mm is None and sorted(squares) != sorted(OWN_SQUARES):
        raise InputError(
            "The size of this board's squares is unknown, and every diameter depends on it.",
            "Measure across several squares, and give the side of one with --square-mm.",
        )
    if camera:
        capture_board_pairs(path, pattern, views, resolve_data_path(data))
    # Captured pairs are saved as two files, even if the camera sends them side by side.
    found = read_pair_folder(path, side_by_side=side_by_side and not camera)
    serials = read_rig_serials(path)
    for problem in found.problems:
        narrate(problem.text)
    destination = _Destination.open(out, data, accept)
    pairs = show_progress(_read_pairs(found), len(found.pairs), "pair")
    is_one_device = side_by_side or (serials is not None and serials[0] == serials[1])
    result = calibrate(pattern, detect_boards(pattern, pairs), any_order=is_one_device)
    warnings = list(result.warnings)
    if square_mm is None:  # The images cannot tell our board from a larger one of the same pattern.
        warnings.append(ASSUMED_SQUARES)
    report = calibration_report(result) | {"warnings": warnings}
    files = format_calibration_files(result.rig, serials) | {COVERAGE_NAME: plot_coverage(result)}
    lines = (*format_table(_format_views(result), "<>>>>><"), "", *_format_summary(result))
    destination.save(files, report, lines, as_json)


@dataclass(frozen=True, slots=True)
class _Destination:
    """The folder for a new calibration, and whether the app is to use it."""

    path: Path
    is_in_data: bool
    is_accepted: bool
    """Whether the user has accepted any warnings in advance."""

    @classmethod
    def open(cls, out: Path | None, data: Path | None, is_accepted: bool) -> Self:
        """Return `out`, or else the next calibration of the data folder, which is created."""
        from fieldcam.storage.store.folder import open_data_folder, resolve_data_path
        from fieldcam.types import DataKind
        from fieldcam.vision.calibration.history import get_next_calibration_path

        if out is not None:
            return cls(out, False, is_accepted)
        folder = open_data_folder(resolve_data_path(data), DataKind.FIELD)
        today = datetime.now(UTC).astimezone().date()
        return cls(get_next_calibration_path(folder.path, today), True, is_accepted)

    def save(
        self,
        files: Mapping[str, bytes],
        report: Mapping[str, Any],
        lines: Iterable[str],
        as_json: bool,
    ) -> None:
        """Write and print a calibration. With warnings, the app uses it only once accepted."""
        from fieldcam._util.atomic import write_folder_durably
        from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES
        from fieldcam.vision.calibration.history import get_unaccepted_path

        files = {**files, REPORT_NAME: json.dumps(report, indent=1, allow_nan=False).encode()}
        is_held = self.is_in_data and bool(report["warnings"]) and not self.is_accepted
        target = get_unaccepted_path(self.path) if is_held else self.path
        write_folder_durably(target, files)
        lines = (*lines, *(f"Warning: {text}" for text in report["warnings"]), f"Wrote {target}.")
        emit_either(as_json, {"out": str(target), **report}, lines)
        if is_held and not (is_terminal() and ask_yes("Use it despite the warning?")):
            narrate(
                "The app will not use this calibration, because of the warning. To use it anyway,"
                f" run `fieldcam calibrate {quote(str(target / CALIBRATION_NAMES[0]))} --accept`."
            )
        elif self.is_in_data:
            if is_held:
                write_folder_durably(self.path, files)
            narrate(
                "The app will use this calibration from now on. Test it with"
                " `fieldcam check-accuracy`."
            )


def _is_calibration(path: Path) -> bool:
    """Return whether a path is a file, or a folder that has calibration files but no images."""
    from fieldcam.formats.capture_folders import IMAGE_SUFFIXES
    from fieldcam.vision.calibration.formats.tarball import STEMS, SUFFIXES

    if path.is_file():
        return True
    has_files = any((path / f"{stem}{suffix}").is_file() for stem in STEMS for suffix in SUFFIXES)
    images = (file for file in path.rglob("*") if file.suffix.lower() in IMAGE_SUFFIXES)
    return has_files and all(image.name == COVERAGE_NAME for image in images)


def _print_board(board: Board, out: Path, paper_name: str, as_json: bool) -> None:
    """Write the calibration board as a PDF to the `--print-board` path."""
    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.report.documents.calibration import board_report
    from fieldcam.report.printables import Paper, make_board_sheet

    check_new_target(out, ".pdf", "the board is written as PDF")
    paper = Paper[paper_name.upper()]
    write_target(out, make_board_sheet(board, paper))
    file = {"file": str(out), "paper": paper_name}
    size = f"{board.columns}x{board.rows} squares of {board.square_mm:g} mm"
    count = max(board.columns, board.rows)
    measure = (
        f"Glue it to something stiff and flat. Measure {count} squares, and divide by {count}."
    )
    lines = (f"{out}: {board.kind}, {size}.", PRINT_HINT, measure)
    emit_either(as_json, {**file, "board": board_report(board)}, lines)


def _install_file(
    path: Path, out: Path | None, data: Path | None, is_accepted: bool, as_json: bool
) -> None:
    """Convert an existing calibration for the attached camera's resolution, and install it."""
    from fieldcam.camera.discovery import find_full_resolution
    from fieldcam.storage.store.folder import find_data_path
    from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES
    from fieldcam.vision.calibration.formats.readers import load_raw_camera
    from fieldcam.vision.calibration.formats.sources import read_serials
    from fieldcam.vision.calibration.procedure import format_calibration_files
    from fieldcam.vision.calibration.rig import (
        NO_RANGE_WARNING,
        StereoRig,
        format_rectified_calibration,
    )

    attached = None if out else find_full_resolution(find_data_path(data))
    serials = None if out else _match_factory_file(path, find_data_path(data))
    found, warnings = load_raw_camera(path, attached)
    if isinstance(found, StereoRig):
        camera = found.rectified
        files = format_calibration_files(found, serials or read_serials(path))
    else:
        camera = found
        files = {CALIBRATION_NAMES[0]: format_rectified_calibration(found)}
    lines = (
        f"Baseline {camera.baseline_mm:.2f} mm, focal length {camera.focal_px:.1f} px, images of"
        f" {camera.width_px} x {camera.height_px} px.",
        _format_range(camera),
    )
    if not camera.has_working_range:
        warnings.append(NO_RANGE_WARNING)
    report = {
        "size_px": camera.size_px,
        "baseline_mm": camera.baseline_mm,
        "rectified": {"focal_px": camera.focal_px},
        "warnings": list(dict.fromkeys([*warnings, *_read_warnings(path)])),
    }
    _Destination.open(out, data, is_accepted).save(files, report, lines, as_json)


def _format_range(camera: Calibration) -> str:
    return f"Working range: {camera.working_range.label if camera.has_working_range else 'none'}."


class _Report(msgspec.Struct):
    warnings: list[str] = []


def _read_warnings(path: Path) -> list[str]:
    """Return the warnings with which this command saved a calibration folder or file."""
    report = (path if path.is_dir() else path.parent) / REPORT_NAME
    try:
        return msgspec.json.decode(report.read_bytes(), type=_Report).warnings
    except OSError, msgspec.DecodeError:  # Another program's calibration has no such report.
        return []


def _match_factory_file(path: Path, data: Path | None) -> tuple[str, str] | None:
    """Return the serial numbers to record with a ZED's file, or None if they cannot be checked.

    Raises:
        InputError: If the file is named after another camera than the attached one.
    """
    from fieldcam.camera.discovery import find_zed_serial

    named = ZED_FILE.match(path.name)
    if named is None or (serial := find_zed_serial(data)) is None:
        return None
    if named[1] != serial.lstrip("0"):
        raise InputError(
            f"{path.name} is not for the attached ZED, whose serial number is {serial}.",
            f"Download its file from https://calib.stereolabs.com/?SN={serial}",
        )
    return serial, serial


def _check_new(out: Path) -> None:
    """Raise InputError before any work is done if the output folder exists."""
    if out.exists():
        raise InputError(
            f"{out} already exists, and calibrations are never overwritten.",
            "Choose a new folder with --out.",
        )


def _read_pairs(found: PairFolder) -> Iterator[BoardPair]:
    """Load and yield each stereo pair of calibration board images in a scanned folder."""
    from fieldcam.formats.images import read_views
    from fieldcam.vision.calibration.procedure import BoardPair

    for paths in found.pairs:
        yield BoardPair(paths.name, *read_views(paths))


def _format_views(result: CalibrationResult) -> list[list[str]]:
    """Return table rows, header first, with the errors and pose of each board view."""
    rows = [["view", "left px", "right px", "rows px", "range mm", "tilt", "used"]]
    for view in result.views:
        judged = view.fit
        errors = (judged.left_rms_px, judged.right_rms_px, view.rows_px)
        held = (f"{judged.pose.range_mm:.0f}", f"{judged.pose.tilt_deg:.0f}°")
        used = f"no: {judged.drop_reason}" if judged.drop_reason else "yes"
        rows.append([judged.view.name, *(f"{error:.2f}" for error in errors), *held, used])
    rows += [
        [failure.name, "-", "-", "-", "-", "-", f"no: {failure.reason}"]
        for failure in result.unseen
    ]
    return rows


def _format_summary(result: CalibrationResult) -> Iterator[str]:
    """Yield summary lines with the pairs used, the errors, baseline and focal length."""
    camera = result.rig.rectified
    left, right = (result.camera.left, result.camera.right)
    used = len(result.kept)
    taken = len(result.views) + len(result.unseen)
    yield (
        f"Used {used} of {taken} pairs. Reprojection error: {result.rms_px:.2f} px (median pair)."
    )
    yield (
        f"Baseline {result.camera.baseline_mm:.2f} mm, focal length {camera.focal_px:.1f}"
        f" px (left {left.camera_matrix[0, 0]:.1f}, right {right.camera_matrix[0, 0]:.1f})."
    )
    yield f"Vertical error after rectification: {result.rows_px:.2f} px."
    yield _format_range(camera)
    if result.rig.is_swapped:
        yield "This camera delivers its right image first. fieldcam will exchange the two."
