"""Enumeration and opening of USB3 Vision cameras, and loading of their feature files.

Reading a 1 MB feature file takes a thousand commands, so files are cached under the SHA-1 in the
camera's manifest. A cached file whose hash no longer matches is fetched again.
"""

import hashlib
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import usb.core
from usb.backend import IBackend

from fieldcam._util.atomic import write_durably
from fieldcam._util.limits import FEATURES, read_untrusted
from fieldcam._util.paths import UserFolder, get_temp_folder, get_user_folder
from fieldcam.camera.genapi.feature_file import load_feature_file
from fieldcam.camera.genapi.node_map import NodeMap, Registers
from fieldcam.camera.usb3vision.bootstrap import (
    ManifestEntry,
    read_bootstrap,
    read_manifest,
    sort_newest_first,
)
from fieldcam.camera.usb3vision.control import ControlChannel
from fieldcam.camera.usb3vision.pyusb_transport import (
    CameraInterfaces,
    UsbLink,
    find_camera_devices,
    link_speed,
    read_strings,
)
from fieldcam.camera.usb3vision.streams import EventChannel, ImageStream
from fieldcam.camera.usb3vision.transport import LinkSpeed
from fieldcam.errors import (
    CameraRefusedError,
    CameraUnpluggedError,
    DeviceError,
    FeatureFileError,
    FieldcamError,
    InputError,
    StorageError,
    UnsupportedCameraError,
)


@dataclass(frozen=True, slots=True, eq=False)
class Description:
    """A camera's features, which their owner must close."""

    features: NodeMap
    note: str = ""
    """A warning if it is not the camera's own newest file."""


def get_cache_folder() -> Path:
    """Return the folder in which feature files are cached."""
    base = get_user_folder(UserFolder.CACHE) or get_temp_folder()
    return base / "fieldcam" / "descriptions"


def load_description(
    registers: Registers,
    entries: Iterable[ManifestEntry],
    cache: Path,
    fallback: Path | None = None,
) -> Description:
    """Load the camera's feature file from the first manifest entry that is readable.

    If there is none, the local file `fallback` is used, if given.

    Raises:
        UnsupportedCameraError: If nothing is readable, with the first entry's error.
    """
    errors: list[FieldcamError] = []
    for entry in entries:
        try:
            document = load_feature_file(fetch_description(registers, entry, cache))
            older = (
                f"An older description file is being used. {errors[0].message}" if errors else ""
            )
            return Description(NodeMap(document, registers), older)
        except (UnsupportedCameraError, CameraRefusedError, FeatureFileError) as error:
            errors.append(error)
    first_error = errors[0]
    if fallback is None:
        raise UnsupportedCameraError(first_error.message, first_error.hint) from first_error
    return _load_fallback(registers, fallback, first_error)


def _load_fallback(registers: Registers, path: Path, first_error: FieldcamError) -> Description:
    """Load a local feature file after the camera's own failed with `first_error`."""
    try:
        features = NodeMap(load_feature_file(read_untrusted(path, FEATURES)), registers)
    except InputError as error:
        raise UnsupportedCameraError(
            f"{first_error.message} The feature file named in camera.toml is also unreadable:"
            f" {error.message}",
            error.hint,
        ) from error
    return Description(features, f"Using {path.name}: {first_error.message}")


def fetch_description(registers: Registers, entry: ManifestEntry, cache: Path) -> bytes:
    """Return a manifest entry's feature file from the cache, or download and cache it.

    Raises:
        UnsupportedCameraError: If its size is implausible.
    """
    if not 1 <= entry.length <= FEATURES.max_bytes:
        raise UnsupportedCameraError(
            f"The camera reports an implausible description size of {entry.length} bytes."
        )
    content = _read_cached(entry, cache)
    if content is None:
        content = registers.read(entry.address, entry.length)
        _write_cached(entry, content, cache)
    return content


def _read_cached(entry: ManifestEntry, cache: Path) -> bytes | None:
    """Return the cached feature file for a manifest entry, or None if absent or corrupt."""
    if entry.sha1 is None:
        return None
    with suppress(OSError):
        content = _cache_path(entry.sha1, cache).read_bytes()
        if _has_valid_hash(content, entry):
            return content
    return None


def _write_cached(entry: ManifestEntry, content: bytes, cache: Path) -> None:
    """Cache a file if its hash matches, ignoring storage errors."""
    if entry.sha1 is not None and _has_valid_hash(content, entry):
        with suppress(StorageError):
            write_durably(_cache_path(entry.sha1, cache), content)


def _has_valid_hash(content: bytes, entry: ManifestEntry) -> bool:
    return hashlib.sha1(content, usedforsecurity=False).digest() == entry.sha1


def _cache_path(sha1: bytes, cache: Path) -> Path:
    return cache / sha1.hex()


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
    """Read a camera's names, USB location, speed and power requirement."""
    usual = (device.iManufacturer, device.iProduct, device.iSerialNumber, 0, 0)
    indices = tuple(
        index or default for index, default in zip(interfaces.names, usual, strict=True)
    )
    names, error = read_strings(device, indices)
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


class OpenCamera:
    """A claimed camera with its registers and stream. Closing twice is harmless."""

    def __init__(self, link: UsbLink) -> None:
        """Read the bootstrap registers. If that raises a DeviceError, the link stays open."""
        self._link = link
        self._node_maps = ExitStack()
        self.speed = link.speed
        self.registers = ControlChannel(link.control_out, link.control_in)
        self._bootstrap = read_bootstrap(self.registers)
        self.serial = self._bootstrap.serial
        self.registers.limits = self._bootstrap.limits

    def description(self, cache: Path, fallback: Path | None = None) -> Description:
        """Load the camera's features, using `fallback` if its own file is unreadable."""
        entries = sort_newest_first(read_manifest(self.registers, self._bootstrap.manifest_address))
        described = load_description(self.registers, entries, cache, fallback)
        self._node_maps.callback(described.features.close)
        return described

    def stream(self) -> ImageStream:
        """Return the camera's unarmed image stream. Use only one at a time."""
        return ImageStream(self._link.stream_in, self.registers, self._bootstrap.sirm_address)

    def events(self) -> EventChannel | None:
        """Create an event channel, not yet enabled, or return None if there is none."""
        address = self._bootstrap.eirm_address
        if not address or self._link.event_in is None:
            return None
        return EventChannel(self._link.event_in, self.registers, address)

    def close(self) -> None:
        """Release the camera. No thread may still be reading from it."""
        self._node_maps.close()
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
