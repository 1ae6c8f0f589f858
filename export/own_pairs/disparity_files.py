"""True disparities as files: PNG of 16 bits as KITTI has them, PFM as Middlebury has them."""

import re
from pathlib import Path

import cv2
import numpy as np

from fieldcam._util.limits import IMAGE, read_untrusted
from fieldcam.errors import InputError
from fieldcam.types import FloatMap

SUFFIXES = (".png", ".pfm")
PNG_STEPS = 256
"""Steps per pixel of disparity in a 16-bit PNG."""
_PFM = re.compile(rb"Pf\s+(\d{1,6})\s+(\d{1,6})\s+(-?)[\d.eE+-]+\s")


def read_disparity(path: Path) -> FloatMap:
    """(H, W) in pixels, NaN where it is not known.

    Raises:
        InputError: the file is none of these.
    """
    content = read_untrusted(path, IMAGE)
    disparity = _decode_pfm(content) if content.startswith(b"Pf") else _decode_png(content)
    if disparity is None:
        raise InputError(
            f"{path} is not a disparity map.",
            "Use PFM, or a 16-bit PNG with 256 steps per pixel. An 8-bit PNG has no defined scale.",
        )
    return np.where(np.isfinite(disparity) & (disparity > 0), disparity, np.nan).astype(np.float32)


def _decode_png(content: bytes) -> FloatMap | None:
    try:
        disparity = cv2.imdecode(np.frombuffer(content, np.uint8), cv2.IMREAD_UNCHANGED)
    except cv2.error:
        return None
    if disparity is None or disparity.dtype != np.uint16 or disparity.ndim != 2:
        return None
    return np.asarray(disparity / PNG_STEPS, np.float32)


def _decode_pfm(content: bytes) -> FloatMap | None:
    """Decode a PFM file. Rows run bottom to top; the scale is used only for byte order."""
    header = _PFM.match(content)
    if header is None:
        return None
    width, height = int(header[1]), int(header[2])
    values = content[header.end() :]
    if len(values) != 4 * width * height:
        return None
    order = "<f4" if header[3] else ">f4"
    return np.frombuffer(values, order).reshape(height, width)[::-1].astype(np.float32)
