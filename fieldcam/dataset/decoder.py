"""Loading of stored images, with PNG and JPEG decoded in a subprocess.

Decoding loads OpenCV, which the UI process must not.
"""

import os
from functools import lru_cache
from pathlib import Path

from fieldcam._util.subprocesses import SubprocessExitedError, run_task
from fieldcam.errors import ImageReadError
from fieldcam.io.images_raw import RAW_SUFFIXES, decode_raw
from fieldcam.store.folder import check_not_offloaded
from fieldcam.types import ImageU8

TIMEOUT_S = 20.0
"""Decoding takes half a second on an idle machine."""
NICENESS = 5
"""The screen and the next verdict have priority."""


def load_stored_image(path: Path) -> ImageU8:
    """Load an image as (H, W) for a PGM file and as (H, W, 3) RGB otherwise.

    Raises:
        OSError: If the file cannot be read.
        ImageReadError: If it is corrupted.
        ImageOffloadedError: If it exists only on a remote.
    """
    check_not_offloaded(path)
    if path.suffix in RAW_SUFFIXES:
        return decode_raw(path.read_bytes(), path.name)
    path.stat()
    return _decode_in_subprocess(path)


@lru_cache(maxsize=2)
def _decode_in_subprocess(path: Path) -> ImageU8:
    """Decode a file in a subprocess. Caching is safe because files are content-addressed."""
    try:
        return run_task(_decode, path, timeout_s=TIMEOUT_S)
    except TimeoutError as error:
        raise ImageReadError(f"Decoding {path.name} timed out.") from error
    except SubprocessExitedError as error:
        raise ImageReadError(f"Cannot decode {path.name}.") from error


def _decode(path: Path) -> ImageU8:
    """Lower this process's priority and decode an image with OpenCV."""
    os.nice(NICENESS)
    from fieldcam.io.images import read_image

    return read_image(path)
