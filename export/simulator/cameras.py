"""The supported camera geometries, which the simulator can render."""

from enum import StrEnum

from fieldcam.types.images import Calibration

PASS_YAWS_DEG = (-40, -20, 0, 20, 40)
"""The views of a pass, to the right of the direction of approach."""


class CameraPreset(StrEnum):
    """A kind of stereo camera. All except the flash rig work in daylight."""

    FLASH_RIG = "flash-rig"
    ZED_MINI = "zed-mini"
    ZED_2 = "zed-2"
    USB_MODULE = "usb-module"


DAYLIGHT_CALIBRATIONS = {
    CameraPreset.ZED_MINI: Calibration(2208, 1242, 1400.0, 1104.0, 621.0, 63.0),
    CameraPreset.ZED_2: Calibration(2208, 1242, 1067.0, 1104.0, 621.0, 120.0),
    CameraPreset.USB_MODULE: Calibration(1600, 1200, 1070.0, 800.0, 600.0, 60.0),
}
"""Typical values from the makers' data sheets and from owners' calibrations."""
