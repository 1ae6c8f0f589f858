"""Tags from other families are identified without false positives."""

import ctypes
import subprocess
import sys
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
from pyapriltags import apriltags
from support.synthetic_tags import draw_tag

from fieldcam.formats.images import read_image
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.boards import MARKER_FAMILIES
from fieldcam.vision.tags import IGNORED_FAMILIES, OTHER_APRILTAG_FAMILIES, detect_other_family

GRAY = np.full((400, 500), 120, np.uint8)


def shown(dictionary: int, side_px: int = 90) -> ImageU8:
    """Draw a marker on white paper against a gray background."""
    marker = cv2.aruco.generateImageMarker(
        cv2.aruco.getPredefinedDictionary(dictionary), 7, side_px
    )
    image = GRAY.copy()
    image[100 : 140 + side_px, 100 : 140 + side_px] = 235
    image[120 : 120 + side_px, 120 : 120 + side_px] = marker
    return image


@pytest.mark.parametrize("name", sorted(set(MARKER_FAMILIES) - set(IGNORED_FAMILIES)))
def test_aruco_marker_is_named(name: str) -> None:
    assert detect_other_family(shown(MARKER_FAMILIES[name])) == name


def test_an_apriltag_of_another_family_is_named() -> None:
    image = shown(cv2.aruco.DICT_APRILTAG_25h9)
    assert detect_other_family(np.repeat(image[..., None], 3, axis=2)) == "tag25h9"


def draw_apriltag(family: str) -> ImageU8:
    """Draw a tag with the library itself, because OpenCV lacks the newer families."""
    binding: Any = apriltags
    library = binding.Detector().libc
    library.apriltag_to_image.restype = ctypes.POINTER(binding._ImageU8)  # noqa: SLF001
    drawn = library.apriltag_to_image(getattr(library, f"{family}_create")(), 5)
    cells = binding._image_u8_get_array(drawn)[:, : drawn.contents.width]  # noqa: SLF001
    return np.pad(cells.repeat(16, axis=0).repeat(16, axis=1), 100, constant_values=200)


@pytest.mark.integration
@pytest.mark.parametrize("missing", ["pupil_apriltags", "pyapriltags"])
def test_either_binding_names_every_other_family(tmp_path: Path, missing: str) -> None:
    pytest.importorskip("pupil_apriltags")
    np.savez(tmp_path / "tags.npz", *map(draw_apriltag, OTHER_APRILTAG_FAMILIES))
    script = """
import sys, numpy
sys.modules[sys.argv[1]] = None
from fieldcam.vision.tags import detect_other_family
print(*map(detect_other_family, numpy.load(sys.argv[2]).values()))
"""
    command = [sys.executable, "-c", script, missing, str(tmp_path / "tags.npz")]
    named = subprocess.run(command, capture_output=True, check=True, text=True).stdout.split()
    assert tuple(named) == OTHER_APRILTAG_FAMILIES


@pytest.mark.integration
def test_supported_tag_and_empty_image_give_no_family() -> None:
    square = np.array([(150, 150), (250, 150), (250, 250), (150, 250)], float)
    for image in (draw_tag(square, (400, 400)), GRAY, GRAY[:2, :2], shown(0, 24)):
        assert detect_other_family(image) == ""


@pytest.mark.integration
def test_leaves_and_apples_are_not_tags(real: Path) -> None:
    for path in sorted((real / "apples_green" / "images").glob("*.jpg"))[:5]:
        assert detect_other_family(read_image(path)) == ""
