"""Extraction of calibration files from a ROS camera_calibration tarball."""

import tarfile
import zlib
from pathlib import Path, PurePosixPath

from fieldcam._util.limits import CALIBRATION, TARBALL, read_in_subprocess
from fieldcam.errors import CalibrationError

STEMS = ("intrinsics", "extrinsics", "left", "right", "ost", "camchain")
"""File stems in order of precedence."""
SUFFIXES = (".yml", ".yaml", ".txt")


def read_tarball(path: Path) -> dict[str, bytes]:
    """Return the archive's calibration files by stem, in order, or raise CalibrationError.

    Extraction runs in a subprocess because a small archive can unpack to any size.
    """
    found = read_in_subprocess(extract_calibration_files, path, TARBALL)
    return {stem: found[stem] for stem in STEMS if stem in found}


def extract_calibration_files(path: Path) -> dict[str, bytes]:
    """Extract the files that may describe a camera, keyed by stem."""
    found: dict[str, bytes] = {}
    try:
        with tarfile.open(path) as archive:
            for member in archive:
                name = PurePosixPath(member.name)
                if not (member.isreg() and name.stem in STEMS and name.suffix in SUFFIXES):
                    continue
                file = archive.extractfile(member)
                assert file is not None  # The member is a regular file.
                found.setdefault(name.stem, file.read(CALIBRATION.max_bytes + 1))
    except (tarfile.TarError, zlib.error, EOFError, OSError, ValueError) as error:
        raise CalibrationError(f"{path} is a corrupted archive.", "Copy it again.") from error
    return found
