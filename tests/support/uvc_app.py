"""The app's side of the UVC driver, for a process that sees emulated cameras and has no OpenCV."""

import sys
from pathlib import Path

from fieldcam.camera.discovery import CameraFinder
from fieldcam.camera.interface import StereoCamera
from fieldcam.types import Preview, SideBySideFrame


class App:
    """The process's one camera."""

    finder: CameraFinder
    camera: StereoCamera | None = None

    @classmethod
    def open(cls, data: Path | None = None) -> tuple[tuple[str, str], tuple[str, ...]]:
        cls.finder = CameraFinder(data)
        return cls.reopen()

    @classmethod
    def reopen(cls) -> tuple[tuple[str, str], tuple[str, ...]]:
        cls.close()
        cls.camera = cls.finder.open()
        return cls.camera.serials, cls.camera.notes

    @classmethod
    def capture(cls, at_s: float | None = None) -> SideBySideFrame:
        assert cls.camera is not None
        frame = cls.camera.capture(60, at_s)
        assert isinstance(frame, SideBySideFrame) and "cv2" not in sys.modules
        return frame

    @classmethod
    def preview(cls) -> Preview | None:
        assert cls.camera is not None
        return cls.camera.preview(60)

    @classmethod
    def check_connected(cls) -> None:
        assert cls.camera is not None
        cls.camera.check_connected()

    @classmethod
    def close(cls) -> None:
        if cls.camera is not None:
            cls.camera.close()
        cls.camera = None
