"""Taking the pairs of a calibration board with the camera, until they cover the images."""

from dataclasses import replace
from pathlib import Path

from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import is_present
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, StereoCamera
from fieldcam.camera.uvc.camera import UvcCamera
from fieldcam.errors import CaptureTimeoutError, FlashError, IncompleteFrameError
from fieldcam.formats.capture_folders import SERIALS_FILE_NAME, encode_rig_serials
from fieldcam.formats.images import decode_capture, encode_png, measure_sharpness
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.boards import Board
from fieldcam.vision.calibration.coverage import BoardGuide, Cell, is_still
from fieldcam.vision.calibration.procedure import (
    BoardPair,
    BoardSizeCheck,
    FailedDetection,
    detect_board,
)
from fieldcam.vision.calibration.rectification import as_gray, demosaic_pair
from fieldcam.vision.quality import get_central_region

MAX_FAILURES = 10
"""After this many lost photos in a row, the camera's error ends the capture."""


class BoardCapture:
    """The pairs taken so far. One thread may take the next while another examines the last."""

    def __init__(self, camera: StereoCamera, folder: Path, board: Board, enough: int) -> None:
        """Prepare to save at least `enough` pairs into an empty folder."""
        if isinstance(camera, UvcCamera):
            # A level checkerboard looks torn. A real tear in it shows as motion instead.
            camera.allow_seams()
        self._camera = camera
        self._folder = folder
        self._board = board
        self._enough = enough
        self._size_check = BoardSizeCheck(board)
        self._guide: BoardGuide | None = None
        """None until the size of the images is known."""
        self._failures = 0
        self.message = "Hold the board still, where both cameras see all of it."
        """What last happened, and what to do next."""

    @property
    def kept(self) -> int:
        """The number of saved pairs."""
        return 0 if self._guide is None else self._guide.kept

    @property
    def is_done(self) -> bool:
        """Whether the saved pairs are enough for a calibration."""
        return self._guide is not None and self._guide.done

    @property
    def missing_cells(self) -> tuple[Cell, ...]:
        """The parts of the images that still need the board, once a pair has been examined."""
        return () if self._guide is None else self._guide.coverage.missing_cells

    def take_pair(self) -> BoardPair | None:
        """Take a photo, or return None with a `message` if it is lost.

        Raises:
            DeviceError: If the camera is gone, or has lost too many photos.
        """
        try:
            pair = demosaic_pair(decode_capture(self._camera.capture(CAPTURE_TIMEOUT_S)))
        except (CaptureTimeoutError, IncompleteFrameError, FlashError) as error:
            self._failures += 1
            if self._failures >= MAX_FAILURES:
                raise
            self.message = error.message
            return None
        self._failures = 0
        return BoardPair("", pair.left, pair.right)

    @staticmethod
    def measure_focus(image: ImageU8) -> float:
        """Return the sharpness of the center of an (H, W) or (H, W, 3) image."""
        height, width = image.shape[:2]
        return measure_sharpness(as_gray(image[get_central_region(width, height).slices]))

    def examine(self, pair: BoardPair, before: BoardPair) -> None:
        """Save a pair if its board is in a useful pose, and has not moved since just `before`.

        Raises:
            CalibrationError: If the board has other squares than those named.
            StorageError: If the pair cannot be written.
        """
        pair = replace(pair, name=f"{self.kept + 1:03d}")
        guide = self._guide = self._guide or BoardGuide(pair.size_px, self._enough)
        self._size_check.add(pair.left)
        view = detect_board(self._board, pair)
        if isinstance(view, FailedDetection):
            self.message = f"{view.reason[:1].upper()}{view.reason[1:]}. {guide.instruction}"
            return
        if not is_still(before.left, pair.left, view.left_px):
            self.message = f"The board is moving. {guide.instruction}"
            return
        advice = guide.consider(view)
        self.message = advice.text
        if advice.keep:
            self._save(pair)

    def _save(self, pair: BoardPair) -> None:
        if not is_present(rig_file := self._folder / SERIALS_FILE_NAME):
            write_durably(rig_file, encode_rig_serials(self._camera.serials))
        for side, image in (("left", pair.left), ("right", pair.right)):
            write_durably(self._folder / f"{pair.name}_{side}.png", encode_png(image))
