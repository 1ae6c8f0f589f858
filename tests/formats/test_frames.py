"""Side-by-side frames and 16-bit images give the same pixels as two 8-bit files."""

from pathlib import Path

import cv2
import numpy as np
import pytest
from support.recorded_pairs import HEIGHT, WIDTH, write_calibration, write_image

from fieldcam.errors import ImageReadError, InputError
from fieldcam.formats.capture_folders import read_capture_folder
from fieldcam.formats.images import read_image, read_views
from fieldcam.formats.pair_files import read_pair_files
from fieldcam.season.queries.decoder import demosaic_region
from fieldcam.types import PixelFormat, Region
from fieldcam.vision.calibration.rectification import demosaic

IMAGE = np.random.default_rng(0).integers(0, 256, (24, 32, 3), np.uint8)


@pytest.mark.parametrize("suffix", [".png", ".tif"])
@pytest.mark.parametrize("white", [0xFFFF, 0xFFF0, 0xFFF])
def test_16_bit_images_are_scaled_to_8_bits(tmp_path: Path, suffix: str, white: int) -> None:
    cv2.imwrite(path := tmp_path / f"a{suffix}", np.rint(IMAGE * (white / 255)).astype(np.uint16))
    assert (read_image(path) == IMAGE[..., ::-1]).all()


def test_a_dark_16_bit_image_stays_dark(tmp_path: Path) -> None:
    cv2.imwrite(path := tmp_path / "a.png", (IMAGE // 20).astype(np.uint16) * 257)
    assert read_image(path).max() == 12


def test_truncated_and_floating_point_tiffs_are_refused(tmp_path: Path) -> None:
    whole = cv2.imencode(".tif", IMAGE)[1].tobytes()
    floats = cv2.imencode(".tif", IMAGE[..., 0].astype(np.float32))[1].tobytes()
    for content in (whole[:5], whole[:100], whole[:-30], floats):
        (path := tmp_path / "a.tif").write_bytes(content)
        with pytest.raises(ImageReadError):
            read_image(path)


def test_a_frame_in_a_capture_folder_is_imported_and_replayed_as_a_pair(tmp_path: Path) -> None:
    path = write_image(tmp_path / "2026-05-21" / "7_1.png", 0, (HEIGHT, 2 * WIDTH, 3))
    write_image(tmp_path / "2026-05-21" / "8_1.png", 0)
    write_calibration(tmp_path / "calibration.yml")
    frame, single_view = read_capture_folder(tmp_path).captures
    assert read_pair_files(frame).pixel_format.is_side_by_side
    assert (read_views(frame)[1] == read_image(path)[:, WIDTH:]).all()
    with pytest.raises(InputError):
        read_pair_files(single_view)


def test_the_screen_converts_yuyv_as_the_analysis_does() -> None:
    raw, region = np.ascontiguousarray(IMAGE[..., :2].clip(16, 235)), Region(3, 2, 20, 9)
    expected = demosaic(raw, PixelFormat.YUYV_SIDE_BY_SIDE)[region.slices]
    shown = demosaic_region(raw, PixelFormat.YUYV_SIDE_BY_SIDE, region)
    assert np.abs(shown.astype(int) - expected).max() <= 1
