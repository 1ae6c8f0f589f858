"""The camera calibrations of a data folder, in `calibrations/<number>-<day>/`.

Calibrations are never modified. The one with the highest number is in use. They are numbered
because a laptop's clock may be wrong. One whose warning the user has not accepted has no number.
"""

import re
from collections.abc import Iterator
from datetime import date
from itertools import count
from pathlib import Path

from fieldcam._util.paths import is_present
from fieldcam.errors import StorageError
from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES

FOLDER_NAME = "calibrations"
NUMBERED = re.compile(r"(\d{4,})-\d{4}-\d{2}-\d{2}", re.ASCII)


def get_next_calibration_path(data: Path, day: date) -> Path:
    """Return the path of a new calibration folder for this day, without creating it."""
    number = max((number for number, _ in _iter_numbered_folders(data)), default=0) + 1
    return data / FOLDER_NAME / f"{number:04d}-{day.isoformat()}"


def get_unaccepted_path(numbered: Path) -> Path:
    """Return an unused path beside a new calibration's, for one that the app must not use."""
    paths = (numbered.with_name(f"unaccepted-{number}") for number in count(1))
    return next(path for path in paths if not path.exists())


def find_current_calibration(data: Path) -> Path | None:
    """Return the newest stereo calibration file, or None if there is none."""
    files = ((number, path / CALIBRATION_NAMES[0]) for number, path in _iter_numbered_folders(data))
    return next((path for _, path in sorted(files, reverse=True) if is_present(path)), None)


def _iter_numbered_folders(data: Path) -> Iterator[tuple[int, Path]]:
    folder = data / FOLDER_NAME
    try:
        members = list(folder.iterdir()) if is_present(folder) and folder.is_dir() else []
    except OSError as error:
        raise StorageError(f"Cannot read {folder}: {error.strerror}.") from error
    for path in members:
        if match := NUMBERED.fullmatch(path.name):
            yield int(match[1]), path
