"""Discovery and opening of the stereo camera connected to this machine."""

from dataclasses import replace
from functools import partial
from pathlib import Path

from fieldcam.camera.interface import FlashStereoDevice
from fieldcam.camera.rig.device import UsbStereoRig
from fieldcam.camera.rig.opening import OpenRig, Usb, choose_cameras, open_rig
from fieldcam.camera.rig.settings import RigSettings, load_settings
from fieldcam.camera.usb3vision.devices import get_cache_folder

SYSTEM_USB = Usb()


class RigFinder:
    """An opener for a data folder's stereo camera that reopens the same one after unplugging."""

    def __init__(self, data: Path | None, usb: Usb = SYSTEM_USB) -> None:
        self._data, self._usb = data, usb
        self._serials: tuple[str, str] | None = None

    def open(self) -> UsbStereoRig:
        """Open the camera with the settings in `camera.toml`, which is read on every call.

        Raises:
            CameraUnpluggedError: If no camera is connected.
            CameraSettingsError: If the settings are invalid.
            DeviceError: If the camera cannot be used for another reason.
        """
        return UsbStereoRig(partial(self._open_cameras, load_settings(self._data)))

    def _open_cameras(self, settings: RigSettings) -> OpenRig:
        """Open the stereo rig, preferring the serial numbers that this finder opened before.

        Other cameras may have been connected since. Serial numbers in the settings take precedence.
        """
        if self._serials is not None and settings.left is None:
            left, right = self._serials
            alone = right == left or settings.has_one_camera
            settings = replace(settings, left=left, right=None if alone else right)
        rig = open_rig(settings, get_cache_folder(), self._usb)
        self._serials = rig.serials
        return rig


def check_camera_present(data: Path | None) -> None:
    """Raise as `RigFinder.open` would if a camera is missing, without opening anything."""
    choose_cameras(load_settings(data), SYSTEM_USB.cameras())


def open_camera(data: Path | None = None) -> FlashStereoDevice:
    """Open the connected stereo camera, raising the same errors as `RigFinder.open`."""
    return RigFinder(data).open()
