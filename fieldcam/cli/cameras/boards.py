"""Takes pictures of a board with the camera, and says how to hold it next."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.console import narrate
from fieldcam.errors import CaptureTimeoutError, InputError

if TYPE_CHECKING:
    from fieldcam.calibration.boards import Board
    from fieldcam.calibration.calibrating import BoardPair
    from fieldcam.camera.port import FlashStereoDevice

CAPTURE_TIMEOUT_S = 5.0


def capture_board_pairs(folder: Path, board: Board, enough: int, data: Path) -> None:
    """Capture board pairs into a new or empty folder, guiding the user until there are enough.

    Each pair is written before the next is taken, so an interruption loses nothing. The camera is
    configured by the data folder's camera.toml, and its DeviceError is passed on.
    """
    from fieldcam.camera.finding import open_camera

    _check_empty(folder)
    with open_camera(data) as camera:
        # Created only now, so that a missing camera leaves no empty folder.
        _create_folder(folder)
        narrate(
            f"Saving images to {folder}. Ctrl+C stops, and `fieldcam calibrate {folder}` uses them."
        )
        _capture_until_done(camera, folder, board, enough)


def _check_empty(folder: Path) -> None:
    from fieldcam.disk.durable import to_storage_error

    try:
        if folder.exists() and any(folder.iterdir()):
            raise InputError(f"{folder} is not empty.", "Choose a new folder for the images.")
    except OSError as error:
        raise to_storage_error(folder, error) from error


def _create_folder(folder: Path) -> None:
    from fieldcam.disk.durable import make_folder, to_storage_error

    try:
        make_folder(folder)
    except OSError as error:
        raise to_storage_error(folder, error) from error


def _capture_until_done(camera: FlashStereoDevice, folder: Path, board: Board, enough: int) -> None:
    from fieldcam.calibration.calibrating import FailedDetection, detect_board
    from fieldcam.calibration.guide import Guide

    guide: Guide | None = None
    while guide is None or not guide.done:
        try:
            pair = _capture_pair(camera, f"{1 if guide is None else guide.kept + 1:03d}")
        except CaptureTimeoutError as error:
            narrate(error.message)
            continue
        guide = guide or Guide(pair.size_px, enough)
        found = detect_board(board, pair)
        if isinstance(found, FailedDetection):
            narrate(f"{found.reason[:1].upper()}{found.reason[1:]}. {guide.instruction}")
            continue
        advice = guide.consider(found)
        if advice.keep:
            _save_pair(folder, pair, camera.serials)
        narrate(advice.text)


def _capture_pair(camera: FlashStereoDevice, name: str) -> BoardPair:
    from fieldcam.calibration.calibrating import BoardPair
    from fieldcam.calibration.rectification import demosaic_pair

    pair = demosaic_pair(camera.capture(CAPTURE_TIMEOUT_S))
    return BoardPair(name, pair.left, pair.right)


def _save_pair(folder: Path, pair: BoardPair, serials: tuple[str, str]) -> None:
    from fieldcam.disk.durable import write_durably
    from fieldcam.exchange.head_file import SERIALS_FILE_NAME, encode_rig_serials
    from fieldcam.exchange.images import encode_png

    if not (rig_file := folder / SERIALS_FILE_NAME).exists():
        write_durably(rig_file, encode_rig_serials(serials))
    for side, image in (("left", pair.left), ("right", pair.right)):
        write_durably(folder / f"{pair.name}_{side}.png", encode_png(image))
