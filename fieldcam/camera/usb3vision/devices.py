"""Enumeration and opening of USB3 Vision cameras, and loading of their feature files.

Reading a 1 MB feature file takes a thousand commands, so files are cached under the SHA-1 in the
camera's manifest. A cached file whose hash no longer matches is fetched again.
"""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import usb.core
from usb.backend import IBackend

from fieldcam.camera.usb3vision.bootstrap import read_bootstrap
from fieldcam.camera.usb3vision.channel import ControlChannel
from fieldcam.camera.usb3vision.description import Description, load_description
from fieldcam.camera.usb3vision.events import EventChannel
from fieldcam.camera.usb3vision.manifest import read_manifest, sort_newest_first
from fieldcam.camera.usb3vision.pyusb_transport import (
    CameraInterfaces,
    UsbLink,
    find_camera_devices,
    link_speed,
    read_strings,
)
from fieldcam.camera.usb3vision.stream import ImageStream
from fieldcam.camera.usb3vision.transport import LinkSpeed
from fieldcam.errors import CameraUnpluggedError, DeviceError


@dataclass(frozen=True, slots=True)
class CameraNames:
    """A camera's descriptor strings, which are empty if missing."""

    vendor: str = ""
    model: str = ""
    serial: str = ""
    guid: str = ""
    """An ID that does not depend on the port."""
    user_name: str = ""


@dataclass(frozen=True, slots=True)
class AttachedCamera:
    """The information available about a camera without claiming it."""

    names: CameraNames
    usb_id: tuple[int, int]
    """The vendor and product IDs."""
    bus: int
    address: int
    """The bus address, which changes each time the camera is plugged in."""
    ports: tuple[int, ...]
    """The port numbers from the root hub, which identify the socket."""
    speed: LinkSpeed
    max_power: int
    """bMaxPower, in units of 8 mA on USB 3 and 2 mA on USB 2."""
    error: DeviceError | None
    """The error that prevented reading its names."""

    @property
    def port(self) -> str:
        """The Linux name of the port, such as 2-1.3."""
        return port_name(self.bus, self.ports)

    @property
    def power_ma(self) -> int:
        """The maximum current that the camera declares."""
        return self.max_power * (8 if self.speed.is_usb3 else 2)


def port_name(bus: int, ports: tuple[int, ...]) -> str:
    """Return the Linux name of a USB port."""
    return f"{bus}-{'.'.join(map(str, ports)) or '?'}"


def list_cameras(backend: IBackend | None = None) -> tuple[AttachedCamera, ...]:
    """List all USB3 Vision cameras by bus and port, without claiming them.

    Raises:
        UsbLibraryError: If libusb cannot be started.
    """
    cameras = []
    for device, interfaces in find_camera_devices(backend):
        with suppress(CameraUnpluggedError):  # It was disconnected in the meantime.
            cameras.append(_inspect_camera(device, interfaces))
    return tuple(sorted(cameras, key=lambda camera: (camera.bus, camera.ports)))


def _inspect_camera(device: usb.core.Device, interfaces: CameraInterfaces) -> AttachedCamera:
    names, error = read_strings(device, _name_indices(device, interfaces))
    return AttachedCamera(
        CameraNames(*names),
        usb_id=(device.idVendor, device.idProduct),
        bus=device.bus or 0,
        address=device.address or 0,
        ports=device.port_numbers or (),
        speed=link_speed(device),
        max_power=interfaces.max_power,
        error=error,
    )


def _name_indices(device: usb.core.Device, interfaces: CameraInterfaces) -> tuple[int, ...]:
    """Return string indices in `CameraNames` order, falling back to the device descriptor."""
    usual = (device.iManufacturer, device.iProduct, device.iSerialNumber, 0, 0)
    return tuple(own or other for own, other in zip(interfaces.names, usual, strict=True))


class OpenCamera:
    """A claimed camera with its registers and stream. Closing twice is harmless."""

    def __init__(self, link: UsbLink) -> None:
        """Read the bootstrap registers. If that raises a DeviceError, the link stays open."""
        self._link = link
        self.speed = link.speed
        self.registers = ControlChannel(link.control_out, link.control_in)
        self._bootstrap = read_bootstrap(self.registers)
        self.serial = self._bootstrap.serial
        self.registers.limits = self._bootstrap.limits

    def description(self, cache: Path, fallback: Path | None = None) -> Description:
        """Load the camera's features, using `fallback` if its own file is unreadable."""
        entries = sort_newest_first(read_manifest(self.registers, self._bootstrap.manifest_address))
        return load_description(self.registers, entries, cache, fallback)

    def stream(self) -> ImageStream:
        """Return the camera's unarmed image stream. Use only one at a time."""
        return ImageStream(self._link.stream_in, self.registers, self._bootstrap.sirm_address)

    def events(self) -> EventChannel | None:
        """Return the camera's disabled event channel, or None if it has none."""
        address = self._bootstrap.eirm_address
        if not address or self._link.event_in is None:
            return None
        return EventChannel(self._link.event_in, self.registers, address)

    def close(self) -> None:
        """Release the camera. No thread may still be reading from it."""
        self._link.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def open_attached(camera: AttachedCamera, backend: IBackend | None = None) -> OpenCamera:
    """Claim and open a camera.

    Raises:
        CameraBusyError: If another program is using it.
        CameraPermissionError: If access is denied.
        CameraUnpluggedError: If it is disconnected.
    """
    link = claim_attached(camera, backend)
    try:
        return OpenCamera(link)
    except BaseException:
        link.close()
        raise


def claim_attached(camera: AttachedCamera, backend: IBackend | None = None) -> UsbLink:
    """Claim a camera's endpoints without sending commands, raising as `open_attached` does."""
    for device, interfaces in find_camera_devices(backend):
        if (device.bus, device.address) == (camera.bus, camera.address):
            return UsbLink(device, interfaces)
    raise CameraUnpluggedError("The camera was disconnected.", "Check its cable at both ends.")
