"""Discovery and opening of the stereo camera connected to this machine.

A USB3 Vision rig takes precedence over a UVC camera, unless camera.toml names the latter.
"""

from contextlib import suppress
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from fieldcam.camera.interface import StereoCamera
from fieldcam.camera.rig.device import UsbStereoRig
from fieldcam.camera.rig.opening import OpenRig, Usb, choose_cameras, open_rig
from fieldcam.camera.rig.settings import RigSettings, load_settings
from fieldcam.camera.usb3vision.devices import get_cache_folder
from fieldcam.camera.uvc.camera import UvcCamera
from fieldcam.camera.uvc.devices import (
    USB3_HINT,
    ZED_SENSOR_IDS,
    UvcDevice,
    choose_device,
    find_missing_link,
    list_devices,
)
from fieldcam.camera.uvc.v4l2 import Mode
from fieldcam.errors import (
    CalibrationError,
    CameraRefusedError,
    CameraUnpluggedError,
    UsbLibraryError,
)
from fieldcam.vision.calibration.formats.readers import load_camera
from fieldcam.vision.calibration.formats.sources import read_serials
from fieldcam.vision.calibration.history import find_current_calibration

SYSTEM_USB = Usb()


class CameraFinder:
    """An opener for a data folder's stereo camera that reopens the same one after unplugging."""

    def __init__(self, data: Path | None, usb: Usb = SYSTEM_USB) -> None:
        self._data = data
        self._usb = usb
        self._serials: tuple[str, str] | None = None
        self._uvc: UvcDevice | None = None

    def open(self) -> UvcCamera | UsbStereoRig:
        """Open the camera with the settings in `camera.toml`, which is read on every call.

        Raises:
            CameraUnpluggedError: If no camera is connected.
            CameraSettingsError: If the settings are invalid.
            DeviceError: If the camera cannot be used for another reason.
        """
        settings = load_settings(self._data)
        device = None if self._serials else _find_uvc(settings, self._usb, self._uvc)
        if device is None:
            return self.open_rig()
        return self.open_uvc(device)

    def open_uvc(self, device: UvcDevice) -> UvcCamera:
        """Open a given UVC camera. See `open` for the errors."""
        if device.error is not None:
            raise device.error
        self._uvc = device
        max_exposure_us = load_settings(self._data).max_exposure_us
        return UvcCamera(device, choose_calibrated_mode(device, self._data), max_exposure_us)

    def open_rig(self) -> UsbStereoRig:
        """Open a USB3 Vision rig, ignoring UVC cameras. See `open` for the errors."""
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
    """Raise as `CameraFinder.open` would if a camera is missing, without opening anything."""
    settings = load_settings(data)
    if _find_uvc(settings, SYSTEM_USB) is None:
        choose_cameras(settings, SYSTEM_USB.cameras())


def find_full_resolution(data: Path | None) -> tuple[int, int] | None:
    """Return the width and height of each image of the attached UVC camera, or None if none.

    Raises:
        CameraRefusedError: If a USB 2 connection limits the camera to a coarse mode.
    """
    if (device := choose_device(list_devices(), load_settings(data).left)) is None:
        return None
    mode = device.choose_mode()
    if device.is_usb2 and (warning := device.format_warning(mode)):
        raise CameraRefusedError(warning)
    return mode.half_px


def find_zed_serial(data: Path | None) -> str | None:
    """Return the serial number of the attached ZED, or None if there is none that reports it."""
    device = choose_device(list_devices(), load_settings(data).left)
    if device is None or device.usb_id not in ZED_SENSOR_IDS or not device.has_own_serial:
        return None
    return device.serial


def choose_calibrated_mode(device: UvcDevice, data: Path | None) -> Mode:
    """Return the mode that the data folder's calibration is for, or else the best.

    Raises:
        DeviceError: If the camera has no usable mode, or if it lacks the calibrated one because
            it fell back to USB 2. Its photos could then never be analyzed.
    """
    size_px = serials = None
    with suppress(CalibrationError):  # The walk reports an unusable calibration.
        if data is not None and (path := find_current_calibration(data)) is not None:
            size_px = load_camera(path).size_px
            serials = read_serials(path)
    if device.serial and serials not in (None, (device.serial, device.serial)):
        size_px = None
    mode = device.choose_mode(size_px)
    is_coarse = bool(device.format_warning(mode))
    if size_px is not None and mode.half_px < size_px and device.is_usb2 and is_coarse:
        raise CameraRefusedError(
            f"{device.name} is on USB 2, where it cannot send the calibrated images of"
            f" {size_px[0]} x {size_px[1]} pixels.",
            USB3_HINT,
        )
    return mode


def _find_uvc(settings: RigSettings, usb: Usb, last: UvcDevice | None = None) -> UvcDevice | None:
    """Return the UVC camera to use, or None to use a rig. `last` is the one that was in use."""
    devices = list_devices()
    device = choose_device(devices, settings.left, last)
    missing_link = find_missing_link() if device is None else None
    if last is not None and device is None:
        raise missing_link or CameraUnpluggedError(
            "The camera was unplugged.", "Check its cable at both ends."
        )
    if missing_link or (settings.left is None and last is None and devices):
        with suppress(UsbLibraryError):
            if usb.cameras():
                return None
        if missing_link:
            raise missing_link
        # A camera that cannot be queried may be the stereo camera.
        device = device or next((device for device in devices if device.error is not None), None)
    if device is not None and device.error is not None:
        raise device.error
    return device


def open_camera(data: Path | None = None) -> StereoCamera:
    """Open the connected stereo camera, raising the same errors as `CameraFinder.open`."""
    return CameraFinder(data).open()
