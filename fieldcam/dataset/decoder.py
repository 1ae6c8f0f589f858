"""Loading of stored images, with PNG and JPEG decoded in a subprocess.

The subprocess is `python -m fieldcam.dataset.decoder FILE`. It loads OpenCV, which the UI process
must not, and writes a PPM image to stdout.
"""

import os
import subprocess
import sys
from functools import lru_cache
from pathlib import Path

from fieldcam._util.processes import PYTHON
from fieldcam.errors import ImageReadError
from fieldcam.io.images_raw import RAW_SUFFIXES, decode_raw, encode_raw
from fieldcam.store.objects import check_not_offloaded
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
    command = [*PYTHON, "-m", "fieldcam.dataset.decoder", str(path)]
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_S, check=False
        )
    except subprocess.TimeoutExpired as error:
        raise ImageReadError(f"Decoding {path.name} timed out.") from error
    if done.returncode:
        raise ImageReadError(f"Cannot decode {path.name}.")
    return decode_raw(done.stdout, path.name)


def _decode_to_stdout(path: Path) -> None:
    """Decode an image at low priority and write it to stdout in the raw image format.

    This is the subprocess side of `_decode_in_subprocess`.
    """
    # Imported here because it loads OpenCV.
    from fieldcam.io.images import read_image

    os.nice(NICENESS)
    sys.stdout.buffer.write(encode_raw(read_image(path)))


if __name__ == "__main__":
    _decode_to_stdout(Path(sys.argv[1]))
