"""Every USB device that could be a stereo head, of whatever protocol, by its descriptors."""

import ctypes
import struct
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

import usb.core
import usb.util
from usb.backend import IBackend

from fieldcam.camera.usb3vision.descriptor_text import BOS, interface_classes
from fieldcam.camera.usb3vision.devices import port_name
from fieldcam.camera.usb3vision.pyusb_transport import link_speed, load_libusb, read_strings
from fieldcam.camera.usb3vision.transport import LinkSpeed
from fieldcam.camera.usb3vision.usb_faults import translate_usb_errors
from fieldcam.errors import CameraUnpluggedError, DeviceError

_AUDIO, _HID, _PRINTER, _STORAGE, _HUB, _SMART_CARD, _WIRELESS = 1, 3, 7, 8, 9, 0x0B, 0xE0
NON_CAMERA_CLASSES = frozenset((_AUDIO, _HID, _PRINTER, _STORAGE, _HUB, _SMART_CARD, _WIRELESS))
"""The interface classes of devices that are certainly not cameras."""

_DEVICE = (
    "<BBHBBBBHHHBBBB",
    "bLength bDescriptorType bcdUSB bDeviceClass bDeviceSubClass bDeviceProtocol "
    "bMaxPacketSize0 idVendor idProduct bcdDevice iManufacturer iProduct iSerialNumber "
    "bNumConfigurations",
)
_CONFIGURATION = (
    "<BBHBBBBB",
    "bLength bDescriptorType wTotalLength bNumInterfaces bConfigurationValue iConfiguration "
    "bmAttributes bMaxPower",
)
_INTERFACE = (
    "<9B",
    "bLength bDescriptorType bInterfaceNumber bAlternateSetting bNumEndpoints bInterfaceClass "
    "bInterfaceSubClass bInterfaceProtocol iInterface",
)
_ENDPOINT = (
    "<BBBBHB",
    "bLength bDescriptorType bEndpointAddress bmAttributes wMaxPacketSize bInterval",
)
_LONG_ENDPOINT = (_ENDPOINT[0] + "BB", _ENDPOINT[1] + " bRefresh bSynchAddress")
_LONG_ENDPOINT_BYTES = 9
_STORE_BYTES = 5
_FROM_DEVICE, _GET_DESCRIPTOR = 0x80, 6


@dataclass(frozen=True, slots=True)
class UsbDevice:
    """A USB device and its descriptors."""

    usb_id: tuple[int, int]
    """The vendor and product IDs."""
    bus: int
    address: int
    port: str
    """The Linux name of the port."""
    speed: LinkSpeed
    names: tuple[str, ...]
    """The vendor, product and serial number strings, which are empty if missing."""
    descriptors: bytes
    """The device descriptor, followed by each configuration's descriptors."""
    object_store: bytes
    """The binary device object store (BOS), or empty if there is none."""
    error: DeviceError | None
    """The error that prevented reading the names and the object store."""


@dataclass(frozen=True, slots=True)
class Survey:
    """The USB devices connected to this machine."""

    candidates: tuple[UsbDevice, ...]
    """The possible cameras, sorted by bus and port."""
    skipped: int
    """The number of hubs, keyboards, disks and similar devices."""


def survey_bus(backend: IBackend | None = None) -> Survey:
    """List all USB devices that could be cameras, opening only those and claiming none.

    Raises:
        UsbLibraryError: If libusb cannot be started.
    """
    found: list[UsbDevice] = []
    skipped = 0
    with translate_usb_errors():
        devices = list(usb.core.find(find_all=True, backend=backend))
    for device in devices:
        # The device may disconnect or withhold its descriptors.
        with suppress(usb.core.USBError, NotImplementedError, CameraUnpluggedError):
            raw = b"".join(_descriptors(device))
            if interface_classes(raw) <= NON_CAMERA_CLASSES:
                skipped += 1
            else:
                found.append(_inspect_device(device, raw))
    return Survey(tuple(sorted(found, key=lambda each: (each.bus, each.port))), skipped)


def _inspect_device(device: usb.core.Device, raw: bytes) -> UsbDevice:
    indices = (device.iManufacturer, device.iProduct, device.iSerialNumber)
    names, error = read_strings(device, indices)
    store = b"" if error else _object_store(device)
    return UsbDevice(
        (device.idVendor, device.idProduct),
        device.bus or 0,
        device.address or 0,
        port_name(device.bus or 0, device.port_numbers or ()),
        link_speed(device),
        tuple(names),
        raw,
        store,
        error,
    )


def _descriptors(device: usb.core.Device) -> Iterator[bytes]:
    """Rebuild the raw descriptors from pyusb's parsed ones, without opening the device."""
    yield _pack_descriptor(device, _DEVICE)
    for configuration in device:
        yield _pack_descriptor(configuration, _CONFIGURATION)
        yield bytes(configuration.extra_descriptors)
        for interface in configuration:
            yield _pack_descriptor(interface, _INTERFACE)
            yield bytes(interface.extra_descriptors)
            yield from (_endpoint(endpoint) for endpoint in interface)


def _endpoint(endpoint: usb.core.Endpoint) -> bytes:
    """Pack an endpoint descriptor, which is longer for audio devices."""
    short = _pack_descriptor(endpoint, _ENDPOINT)
    is_long = short[0] >= _LONG_ENDPOINT_BYTES
    own = _pack_descriptor(endpoint, _LONG_ENDPOINT) if is_long else short
    return own + bytes(endpoint.extra_descriptors)


def _pack_descriptor(parsed: object, layout: tuple[str, str]) -> bytes:
    form, names = layout
    return struct.pack(form, *(getattr(parsed, name) for name in names.split()))


def _object_store(device: usb.core.Device) -> bytes:
    """Read the BOS, or return b"" if there is none, as before USB 2.1."""
    try:
        header = _request_store(device, _STORE_BYTES)
        return _request_store(device, int.from_bytes(header[2:4], "little"))
    except (usb.core.USBError, NotImplementedError):
        return b""
    finally:
        usb.util.dispose_resources(device)


def _request_store(device: usb.core.Device, length: int) -> bytes:
    return bytes(device.ctrl_transfer(_FROM_DEVICE, _GET_DESCRIPTOR, BOS << 8, 0, length))


class _LibusbVersion(ctypes.Structure):
    """`struct libusb_version`."""

    _fields_ = [
        ("major", ctypes.c_uint16),
        ("minor", ctypes.c_uint16),
        ("micro", ctypes.c_uint16),
        ("nano", ctypes.c_uint16),
        ("rc", ctypes.c_char_p),
        ("describe", ctypes.c_char_p),
    ]


def libusb_version() -> str:
    """Return the version of the libusb in use, such as "1.0.26", or "" if there is none."""
    backend = load_libusb()
    if backend is None:
        return ""
    ask = backend.lib.libusb_get_version
    ask.restype = ctypes.POINTER(_LibusbVersion)
    version = ask().contents
    return f"{version.major}.{version.minor}.{version.micro}"
