"""Selecting an attached camera, and describing it as text or JSON."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from fieldcam.errors import CameraUnpluggedError, InputError

if TYPE_CHECKING:
    from fieldcam.camera.usb3vision.devices import AttachedCamera

CHECK_CABLE = "Check both ends of its cable. `fieldcam camera list` shows the attached cameras."


def add_serial(options: argparse._ActionsContainer) -> None:
    """Add `--serial`."""
    options.add_argument("--serial", metavar="S", help="the camera's serial number or GUID")


def choose_cameras(serial: str | None) -> tuple[AttachedCamera, ...]:
    """Return the cameras with this serial number or GUID, or all for None.

    Raises:
        CameraUnpluggedError: If no camera matches.
        CameraPermissionError: If none matches but one could not be queried.
    """
    from fieldcam.camera.usb3vision.devices import list_cameras

    cameras = list_cameras()
    if serial is None:
        return cameras
    found = tuple(c for c in cameras if serial in (c.names.serial, c.names.guid))
    if not found:
        for camera in cameras:
            if camera.error is not None:
                raise camera.error
        raise CameraUnpluggedError(f"Camera {serial} is not attached.", CHECK_CABLE)
    return found


def choose_camera(serial: str | None) -> AttachedCamera:
    """Return the only matching camera, raising InputError if there are several."""
    cameras = choose_cameras(serial)
    if not cameras:
        raise CameraUnpluggedError("No USB3 Vision camera is attached.", CHECK_CABLE)
    if len(cameras) > 1:
        serials = ", ".join(camera.names.serial or camera.port for camera in cameras)
        raise InputError(f"Several cameras are attached: {serials}.", "Choose one with --serial.")
    return cameras[0]
