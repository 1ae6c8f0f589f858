"""Range and disparity limits follow from the calibration."""

import pytest

from export.simulator.cameras import DAYLIGHT_CALIBRATIONS
from fieldcam.types import Calibration, ReasonCode
from fieldcam.vision.stereo import compute_max_disparity
from fieldcam.vision.verdict import judge_range

PAPER = Calibration(1440, 1080, 1716, 720, 540, 60)
CAMERAS = {
    "paper": PAPER,
    "D405": Calibration(1280, 720, 650, 640, 360, 18),
    "OAK-D SR": Calibration(1280, 800, 763, 640, 400, 20),
    "ZED 2i, 4 mm": Calibration(2208, 1242, 1905, 1104, 621, 120),
    "VGA": Calibration(640, 480, 760, 320, 240, 60),
    **{preset.value: camera for preset, camera in DAYLIGHT_CALIBRATIONS.items()},
}


def test_the_papers_camera_keeps_its_range() -> None:
    assert PAPER.working_range.label == "29–63 cm"
    assert 438 - 70 in PAPER.working_range.best and 438 + 70 in PAPER.working_range.best


@pytest.mark.parametrize("camera", CAMERAS.values(), ids=CAMERAS)
def test_every_camera_has_a_range_toward_which_the_advice_leads(camera: Calibration) -> None:
    def judge(fraction: float) -> list[ReasonCode]:
        range_mm = camera.working_range.interpolate_mm(fraction)
        return [finding.reason.code for finding in judge_range("tag", range_mm, camera)]

    assert [judge(each) for each in (-0.1, 0.01, 0.99, 1.1)] == [
        [ReasonCode.TOO_NEAR], [], [], [ReasonCode.TOO_FAR],
    ]  # fmt: skip
    assert camera.px_per_mm(camera.working_range.far_mm) == pytest.approx(2.7)
    assert camera.range_mm(float(compute_max_disparity(camera))) < camera.working_range.near_mm + 1
