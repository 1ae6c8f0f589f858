"""Discovery and opening of the stereo camera connected to this machine."""

from dataclasses import replace
from functools import partial
from pathlib import Path

from fieldcam.camera.head.device import UsbStereoHead
from fieldcam.camera.head.opening import OpenHead, Usb, choose, open_head
from fieldcam.camera.head.settings import HeadSettings, load_settings
from fieldcam.camera.port import FlashStereoDevice
from fieldcam.camera.usb3vision.description import cache_folder

MACHINE = Usb()


class HeadFinder:
    """An opener for a data folder's stereo camera that reopens the same one after unplugging."""

    def __init__(self, data: Path | None, usb: Usb = MACHINE) -> None:
        self._data, self._usb = data, usb
        self._serials: tuple[str, str] | None = None

    def open(self) -> UsbStereoHead:
        """Open the camera with the settings in `camera.toml`, which is read on every call.

        Raises:
            CameraUnpluggedError: If no camera is connected.
            CameraSettingsError: If the settings are invalid.
            DeviceError: If the camera cannot be used for another reason.
        """
        return UsbStereoHead(partial(self._open_cameras, load_settings(self._data)))

    def _open_cameras(self, settings: HeadSettings) -> OpenHead:
        """Open the cameras that were used before, since others may have been connected since."""
        if self._serials is not None and settings.left is None:
            left, right = self._serials
            alone = right == left or settings.has_one_camera
            settings = replace(settings, left=left, right=None if alone else right)
        head = open_head(settings, cache_folder(), self._usb)
        self._serials = head.serials
        return head


def look_for_camera(data: Path | None) -> None:
    """Raise as `RigFinder.open` would if a camera is missing, without opening anything."""
    choose(load_settings(data), MACHINE.cameras())


def open_camera(data: Path | None = None) -> FlashStereoDevice:
    """Open the connected stereo camera, raising the same errors as `RigFinder.open`."""
    return HeadFinder(data).open()
