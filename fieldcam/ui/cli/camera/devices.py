"""Selecting an attached camera, and describing it as text or JSON."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated, Any

from cyclopts import Parameter

from fieldcam._util.text import sanitize
from fieldcam.errors import CameraUnpluggedError, InputError, UnsupportedCameraError

if TYPE_CHECKING:
    from fieldcam.camera.usb3vision.devices import AttachedCamera
    from fieldcam.camera.uvc.devices import UvcDevice

CHECK_CABLE = "Check both ends of its cable. `fieldcam camera list` shows the attached cameras."
SPEED_LABELS = (
    "unknown",
    "USB 1, 1.5 Mbit/s",
    "USB 1, 12 Mbit/s",
    "USB 2, 480 Mbit/s",
    "USB 3, 5 Gbit/s",
    "USB 3, 10 Gbit/s",
)
"""The labels by `LinkSpeed` value."""
SLOW_LINK_HINT = "a pair takes about 0.1 s to arrive; use a USB 3 port and cable"
SHARED_SERIAL_HINT = "the same for all of this model, so calibrate whenever you exchange two"


Serial = Annotated[str | None, Parameter(help="The camera's serial number or GUID.")]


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
    """Return the attached camera with this serial number, or the only one for None.

    Raise InputError if several match, and CameraUnpluggedError if there is none.
    """
    cameras = choose_cameras(serial)
    if not cameras:
        raise CameraUnpluggedError("No USB3 Vision camera is attached.", CHECK_CABLE)
    if len(cameras) > 1:
        serials = ", ".join(camera.names.serial or camera.port for camera in cameras)
        raise InputError(f"Several cameras are attached: {serials}.", "Choose one with --serial.")
    return cameras[0]


def camera_to_dict(camera: AttachedCamera) -> dict[str, Any]:
    """Describe a camera as a JSON object."""
    from fieldcam.camera.usb3vision.pyusb_transport import find_holder

    names = camera.names
    error = camera.error
    return {
        "driver": "usb3vision",
        "vendor": names.vendor,
        "model": names.model,
        "serial": names.serial,
        "guid": names.guid,
        "user_name": names.user_name,
        "usb_id": f"{camera.usb_id[0]:04x}:{camera.usb_id[1]:04x}",
        "port": camera.port,
        "bus": camera.bus,
        "address": camera.address,
        "speed": camera.speed.name.lower(),
        "usb3": camera.speed.is_usb3,
        "power_ma": camera.power_ma,
        "held_by": find_holder(camera.bus, camera.address),
        "error": None if error is None else {"text": error.message, "hint": error.hint},
    }


def format_camera(camera: AttachedCamera) -> Iterator[str]:
    """Describe a camera as text."""
    entry = camera_to_dict(camera)
    title = " ".join(filter(None, (entry["vendor"], entry["model"], entry["serial"])))
    yield sanitize(title) or f"Unnamed camera {entry['usb_id']}"
    details = {
        "GUID": entry["guid"],
        "name": entry["user_name"],
        "port": f"{camera.port} (bus {camera.bus}, address {camera.address})",
        "speed": SPEED_LABELS[camera.speed],
        "power": f"draws up to {camera.power_ma} mA from the port",
        "in use": entry["held_by"] and f"by {entry['held_by']}",
    }
    yield from (f"  {name:<8}{sanitize(text)}" for name, text in details.items() if text)
    if not camera.speed.is_usb3:
        yield f"  slow    {SLOW_LINK_HINT}"
    if camera.error is not None:
        yield f"  error   {camera.error}"


def uvc_to_dict(device: UvcDevice) -> dict[str, Any]:
    """Describe a UVC camera as a JSON object."""
    error = device.error
    return {
        "driver": "uvc",
        "model": device.name,
        "serial": device.serial,
        "usb_id": device.usb_id,
        "path": device.path,
        "speed_mbps": device.speed_mbps,
        "stereo": None if error else device.is_stereo,
        "in_use": device.is_busy,
        "modes": [asdict(mode) for mode in device.modes],
        "error": None if error is None else {"text": error.message, "hint": error.hint},
    }


def format_uvc(device: UvcDevice, all_modes: bool = False) -> Iterator[str]:
    """Describe a UVC camera as text, with the mode that it would use or with `all_modes`."""
    yield f"{device.name} {device.serial}"
    kind = "side-by-side stereo" if device.is_stereo else "not a stereo camera"
    details = [("type", "UVC" if device.error else f"UVC, {kind}"), ("path", device.path)]
    if device.speed_mbps is not None:
        details.append(("speed", f"{device.speed_mbps:g} Mbit/s"))
    details += [
        ("in use", "by another program" if device.is_busy else ""),
        ("error", str(device.error or "")),
    ]
    if device.is_stereo:
        try:
            mode = device.choose_mode()
            details += [("best", mode.label), ("warning", device.format_warning(mode))]
        except UnsupportedCameraError as error:
            details.append(("error", str(error)))
        if not device.has_own_serial:
            details.append(("serial", SHARED_SERIAL_HINT))
    details += [("mode", mode.label) for mode in device.modes if all_modes]
    yield from (f"  {name:<8}{sanitize(text)}" for name, text in details if text)
