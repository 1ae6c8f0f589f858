"""A warp follows a point from one rectification of a raw image to another."""

from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.rigs import write_rig

from fieldcam.types import Calibration, StereoPair
from fieldcam.types.warps import PixelWarp
from fieldcam.vision.calibration.rectification import load_calibrated_camera

LENS = Calibration(640, 360, 350.0, 325.0, 175.0, 60.0)


@pytest.mark.parametrize("raw_px", [(320, 180), (110, 70), (540, 290)])
def test_warp_follows_a_spot_between_wide_angle_calibrations(
    tmp_path: Path, raw_px: tuple[int, int]
) -> None:
    other = replace(LENS, focal_px=310.0, cx_px=300.0)
    old = load_calibrated_camera(write_rig(tmp_path / "old.yml", LENS, LENS, -0.05, -1))
    new = load_calibrated_camera(write_rig(tmp_path / "new.yml", LENS, other, -0.25, 2))
    raw = np.zeros((360, 640), np.uint8)
    cv2.circle(raw, raw_px, 3, 255, cv2.FILLED)
    before_px, after_px = (
        tuple(np.argwhere(each.rectify(StereoPair(raw, raw)).left > 127).mean(axis=0)[::-1])
        for each in (old, new)
    )
    grid_px = np.mgrid[0:640:16j, 0:360:16j].reshape(2, -1).T
    warp = PixelWarp.fit(grid_px, new.from_raw_px(old.to_raw_px(grid_px)), LENS.size_px)
    assert warp.apply(before_px) == pytest.approx(after_px, abs=1)
    assert warp.invert(after_px) == pytest.approx(before_px, abs=1)


@pytest.mark.parametrize("coefficients_px", [((1.0, 1.0),), ((1e300, 0.0),) * 36])
def test_impossible_warp_is_refused(coefficients_px: tuple[tuple[float, float], ...]) -> None:
    with pytest.raises(ValueError, match="impossible"):
        PixelWarp((640, 360), coefficients_px)
