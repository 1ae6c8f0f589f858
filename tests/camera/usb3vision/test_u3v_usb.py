"""Cameras over pyusb: discovery, claiming, zero-copy reads and error mapping."""

import ctypes
import errno
import re
import subprocess
import sys
from array import array
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import usb.backend
import usb.core

from fieldcam.camera.usb3vision.devices import (
    AttachedCamera,
    CameraNames,
    list_cameras,
    open_attached,
)
from fieldcam.camera.usb3vision.pyusb_transport import (
    UDEV_RULE,
    UDEV_RULE_PATH,
    UsbEndpoint,
    UsbLink,
    find_camera_devices,
    find_holder,
    to_device_error,
)
from fieldcam.camera.usb3vision.transport import (
    EndpointStalledError,
    LinkError,
    LinkSpeed,
    TransferOverflowError,
    TransferTimeoutError,
)
from fieldcam.errors import (
    CameraBusyError,
    CameraPermissionError,
    CameraUnpluggedError,
    DeviceError,
    ExitCode,
    UnsupportedCameraError,
    UsbLibraryError,
    UsbMemoryError,
)

ROOT = Path(__file__).parents[3]
INFO = bytes((20, 0x24, 1, *[0] * 8, 4, 1, 2, 0, 0, 0, 3, 5, 8))
STRINGS = {1: "Orchard Optics", 2: "Twin", 3: "A-17", 4: "GUID-17", 5: "left cam", 6: "iProduct"}


@dataclass
class FakeInterface:
    """A USB interface."""

    protocol: int
    endpoints: tuple[int, ...]
    extra: bytes = b""
    usb_class: int = 0xEF
    subclass: int = 0x05


CONTROL = FakeInterface(0, (0x04, 0x85), INFO)
EVENT = FakeInterface(1, (0x86,))
STREAM = FakeInterface(2, (0x8B,))


@dataclass
class FakeDevice:
    """A device as pyusb sees it through a backend."""

    faces: tuple[FakeInterface, ...] = (CONTROL, EVENT, STREAM)
    strings: dict[int, str] = field(default_factory=lambda: dict(STRINGS))
    speed: int = 4
    address: int = 7
    configuration: int = 1
    kernel_driver: bool = False
    failing: dict[str, int] = field(default_factory=dict)
    """The errno that each backend call raises."""
    calls: list[str] = field(default_factory=list)
    sent: bytes = b""


class FakeDescriptor(SimpleNamespace):
    """A backend descriptor whose unspecified fields are 0."""

    extra_descriptors: tuple[int, ...] | list[int] = ()

    def __getattr__(self, name: str) -> int:
        return 0


class FakeBackend(usb.backend.IBackend):
    """A pyusb backend that needs no USB library."""

    def __init__(self, *devices: FakeDevice) -> None:
        super().__init__()
        self.devices = devices
        self.open_handles = 0

    def _call(self, device: FakeDevice, name: str, *reported: object) -> None:
        device.calls.append(" ".join([name, *map(str, reported)]))
        if name in device.failing:
            raise usb.core.USBError(name, None, device.failing[name])

    def enumerate_devices(self) -> Iterator[FakeDevice]:
        return iter(self.devices)

    def get_device_descriptor(self, dev: FakeDevice) -> SimpleNamespace:
        return FakeDescriptor(
            bMaxPacketSize0=9,
            bcdUSB=0x300,
            idVendor=0x1AB2,
            idProduct=1,
            iManufacturer=1,
            iProduct=6,
            iSerialNumber=3,
            bNumConfigurations=1,
            bus=2,
            address=dev.address,
            port_number=1,
            port_numbers=(1, 3),
            speed=dev.speed,
        )

    def get_configuration_descriptor(self, dev: FakeDevice, config: int) -> SimpleNamespace:
        if config:
            raise IndexError(config)
        self._call(dev, "descriptor")
        interfaces = len(dev.faces)
        return FakeDescriptor(bNumInterfaces=interfaces, bConfigurationValue=1, bMaxPower=112)

    def get_interface_descriptor(
        self, dev: FakeDevice, intf: int, alt: int, config: int
    ) -> SimpleNamespace:
        if alt:
            raise IndexError(alt)
        face = dev.faces[intf]
        return FakeDescriptor(
            bInterfaceNumber=intf,
            bNumEndpoints=len(face.endpoints),
            bInterfaceClass=face.usb_class,
            bInterfaceSubClass=face.subclass,
            bInterfaceProtocol=face.protocol,
            extra_descriptors=list(face.extra),
        )

    def get_endpoint_descriptor(
        self, dev: FakeDevice, ep: int, intf: int, alt: int, config: int
    ) -> SimpleNamespace:
        address = dev.faces[intf].endpoints[ep]
        return FakeDescriptor(bEndpointAddress=address, bmAttributes=2, wMaxPacketSize=1024)

    def open_device(self, dev: FakeDevice) -> FakeDevice:
        self._call(dev, "open")
        self.open_handles += 1
        return dev

    def close_device(self, dev_handle: FakeDevice) -> None:
        self.open_handles -= 1

    def get_configuration(self, dev_handle: FakeDevice) -> int:
        self._call(dev_handle, "configuration")
        return dev_handle.configuration

    def set_configuration(self, dev_handle: FakeDevice, config_value: int) -> None:
        self._call(dev_handle, "configure", config_value)
        dev_handle.configuration = config_value

    def claim_interface(self, dev_handle: FakeDevice, intf: int) -> None:
        self._call(dev_handle, "claim", intf)

    def release_interface(self, dev_handle: FakeDevice, intf: int) -> None:
        self._call(dev_handle, "release", intf)

    def is_kernel_driver_active(self, dev_handle: FakeDevice, intf: int) -> bool:
        return dev_handle.kernel_driver

    def detach_kernel_driver(self, dev_handle: FakeDevice, intf: int) -> None:
        self._call(dev_handle, "detach", intf)

    def clear_halt(self, dev_handle: FakeDevice, ep: int) -> None:
        self._call(dev_handle, "clear", hex(ep))

    def bulk_write(
        self, dev_handle: FakeDevice, ep: int, intf: int, data: array[int], timeout: int
    ) -> int:
        self._call(dev_handle, "write", hex(ep), intf, timeout)
        return len(data)

    def bulk_read(
        self, dev_handle: FakeDevice, ep: int, intf: int, buff: array[int], timeout: int
    ) -> int:
        self._call(dev_handle, "read", hex(ep), intf, timeout)
        address, length = buff.buffer_info()
        assert len(dev_handle.sent) <= length * buff.itemsize
        ctypes.memmove(address, dev_handle.sent, len(dev_handle.sent))
        return len(dev_handle.sent)

    def ctrl_transfer(
        self,
        dev_handle: FakeDevice,
        bmRequestType: int,
        bRequest: int,
        wValue: int,
        wIndex: int,
        data: array[int],
        timeout: int,
    ) -> int:
        self._call(dev_handle, "control", bmRequestType, bRequest, wValue, hex(wIndex))
        if (bmRequestType, bRequest) != (0x80, 6):
            return 0
        index = wValue & 0xFF
        text = dev_handle.strings[index].encode("utf-16-le") if index else b"\x09\x04"
        descriptor = bytes((len(text) + 2, 3)) + text
        data[: len(descriptor)] = array("B", descriptor)
        return len(descriptor)


def only(device: FakeDevice) -> AttachedCamera:
    (camera,) = list_cameras(FakeBackend(device))
    return camera


@pytest.mark.parametrize(
    "faces",
    [
        (CONTROL, EVENT, STREAM),
        (STREAM, EVENT, CONTROL),
        (FakeInterface(0, (0x02, 0x82), usb_class=8, subclass=6), CONTROL, STREAM),
        (FakeInterface(2, (0x83,), subclass=4), CONTROL, STREAM, STREAM),
    ],
    ids=["usual", "turned round", "with storage", "with foreign ones"],
)
def test_interfaces_are_found_by_protocol(faces: tuple[FakeInterface, ...]) -> None:
    ((_, interfaces),) = find_camera_devices(FakeBackend(FakeDevice(faces)))
    assert faces[interfaces.control] is CONTROL
    assert faces[interfaces.stream] is STREAM
    assert (interfaces.control_out, interfaces.control_in) == (0x04, 0x85)
    assert interfaces.stream_in == 0x8B
    assert interfaces.event_in == (0x86 if EVENT in faces else None)
    assert len(interfaces.numbers) == 2 + (EVENT in faces)


@pytest.mark.parametrize(
    "device",
    [
        FakeDevice((CONTROL, EVENT)),
        FakeDevice((STREAM,)),
        FakeDevice((FakeInterface(0, (0x04,)), STREAM)),
        FakeDevice((CONTROL, FakeInterface(2, (0x0B,)))),
        FakeDevice((FakeInterface(0, (0x04, 0x85), usb_class=3), STREAM)),
        FakeDevice(failing={"descriptor": errno.EIO}),
    ],
    ids=["no stream", "no control", "no answer", "stream out", "other class", "unreadable"],
)
def test_non_camera_devices_are_skipped(device: FakeDevice) -> None:
    backend = FakeBackend(device, FakeDevice(address=9))
    assert [camera.address for camera in list_cameras(backend)] == [9]


def test_camera_is_listed_with_its_names_and_released() -> None:
    backend = FakeBackend(FakeDevice())
    (camera,) = list_cameras(backend)
    assert camera == AttachedCamera(
        CameraNames("Orchard Optics", "Twin", "A-17", "GUID-17", "left cam"),
        usb_id=(0x1AB2, 1),
        bus=2,
        address=7,
        ports=(1, 3),
        speed=LinkSpeed.SUPER,
        max_power=112,
        error=None,
    )
    assert backend.open_handles == 0
    assert not [call for call in backend.devices[0].calls if call.startswith("claim")]


@pytest.mark.parametrize("extra", [b"", bytes((11,)) + INFO[1:11], INFO[:3] + bytes(17)])
def test_missing_descriptor_falls_back_to_device_names(extra: bytes) -> None:
    names = only(FakeDevice((FakeInterface(0, (0x04, 0x85), extra), STREAM))).names
    assert names == CameraNames("Orchard Optics", "iProduct", "A-17", "", "")


def test_descriptor_after_the_endpoints_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    backend = FakeBackend(FakeDevice((FakeInterface(0, (0x04, 0x85)), STREAM)))
    plain = backend.get_endpoint_descriptor

    def with_extra(dev: FakeDevice, ep: int, intf: int, alt: int, config: int) -> SimpleNamespace:
        found = plain(dev, ep, intf, alt, config)
        found.extra_descriptors = list(INFO) if (intf, ep) == (0, 1) else []
        return found

    monkeypatch.setattr(backend, "get_endpoint_descriptor", with_extra)
    (camera,) = list_cameras(backend)
    assert camera.names.guid == "GUID-17"


def test_forbidden_camera_is_listed_with_the_udev_rule() -> None:
    camera = only(FakeDevice(failing={"open": errno.EACCES}))
    assert camera.names == CameraNames()
    assert isinstance(camera.error, CameraPermissionError)
    assert UDEV_RULE in camera.error.hint
    assert UDEV_RULE_PATH in camera.error.hint


def test_printed_udev_rule_matches_the_shipped_one() -> None:
    lines = (ROOT / "systemd" / Path(UDEV_RULE_PATH).name).read_text().splitlines()
    assert UDEV_RULE in lines
    # A system without the group drops the whole line.
    assert not [line for line in lines if "GROUP=" in line and re.search("uaccess|power/", line)]
    assert any("2b03" in line and 'power/control}="on"' in line for line in lines)  # For ZEDs.


def test_camera_unplugged_during_enumeration_is_omitted() -> None:
    assert list_cameras(FakeBackend(FakeDevice(failing={"open": errno.ENODEV}))) == ()


def linked(device: FakeDevice) -> tuple[UsbLink, FakeBackend]:
    backend = FakeBackend(device)
    ((found, interfaces),) = find_camera_devices(backend)
    device.calls.clear()
    return UsbLink(found, interfaces), backend


def test_all_interfaces_are_claimed_and_released() -> None:
    device = FakeDevice(kernel_driver=True)
    link, backend = linked(device)
    claimed = [call for call in device.calls if call.startswith(("claim", "detach"))]
    assert claimed == ["detach 0", "claim 0", "detach 1", "claim 1", "detach 2", "claim 2"]
    assert "configure 1" not in device.calls
    link.close()
    link.close()
    assert backend.open_handles == 0
    assert {"release 0", "release 1", "release 2"} <= {*device.calls}


def test_only_an_unconfigured_device_is_configured() -> None:
    device = FakeDevice(configuration=0)
    linked(device)
    assert device.calls.count("configure 1") == 1


def test_device_with_unknown_configuration_is_not_reset() -> None:
    device = FakeDevice(failing={"configuration": errno.EIO})
    with pytest.raises(LinkError):
        linked(device)
    assert "configure 1" not in device.calls


@pytest.mark.parametrize(
    ("call", "number", "leaf"),
    [
        ("claim", errno.EBUSY, CameraBusyError),
        ("detach", errno.EBUSY, CameraBusyError),
        ("open", errno.EACCES, CameraPermissionError),
        ("claim", errno.ENODEV, CameraUnpluggedError),
    ],
)
def test_failed_claim_closes_the_camera(call: str, number: int, leaf: type[DeviceError]) -> None:
    device = FakeDevice(kernel_driver=True, failing={call: number})
    backend = FakeBackend(device)
    ((found, interfaces),) = find_camera_devices(backend)
    with pytest.raises(leaf) as caught:
        UsbLink(found, interfaces)
    assert backend.open_handles == 0
    assert isinstance(caught.value.__cause__, usb.core.USBError)


def test_bytes_are_read_into_the_callers_buffer() -> None:
    device = FakeDevice(sent=b"abcde")
    link, _ = linked(device)
    frame = np.zeros(100, np.uint8)
    assert link.stream_in.read(frame[40:60], 1.5) == 5
    assert frame.tobytes() == bytes(40) + b"abcde" + bytes(55)
    assert "read 0x8b 2 1500" in device.calls


def test_short_timeout_is_not_rounded_to_infinite() -> None:
    device = FakeDevice()
    link, _ = linked(device)
    link.control_in.read(np.zeros(8, np.uint8), 0.0)
    link.control_out.write(b"command", 1e-9)
    assert "read 0x85 0 1" in device.calls
    assert "write 0x4 0 1" in device.calls


def test_partial_write_is_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    link, backend = linked(FakeDevice())
    monkeypatch.setattr(backend, "bulk_write", lambda *_: 3)
    with pytest.raises(TransferTimeoutError, match="3 of 7"):
        link.control_out.write(b"command", 1.0)


def test_an_endpoint_is_halted_and_cleared() -> None:
    device = FakeDevice()
    link, _ = linked(device)
    link.stream_in.halt()
    link.stream_in.clear_halt()
    assert device.calls[-2:] == ["control 2 3 0 0x8b", "clear 0x8b"]


@pytest.mark.parametrize(
    ("number", "leaf"),
    [
        (errno.ENODEV, CameraUnpluggedError),
        (errno.EIO, LinkError),
        (errno.EOVERFLOW, TransferOverflowError),
        (errno.EPIPE, EndpointStalledError),
        (errno.EBUSY, CameraBusyError),
        (errno.EACCES, CameraPermissionError),
        (errno.ENOMEM, UsbMemoryError),
        (errno.ETIMEDOUT, TransferTimeoutError),
        (errno.EINVAL, LinkError),
        (None, LinkError),
    ],
)
def test_each_errno_maps_to_an_actionable_error(
    number: int | None, leaf: type[DeviceError]
) -> None:
    error = to_device_error(usb.core.USBError("libusb's words", None, number))
    assert type(error) is leaf
    assert error.exit_code is ExitCode.DEVICE
    assert error.message.endswith(".")
    device = FakeDevice()
    endpoint = linked(device)[0].stream_in
    device.failing["read"] = number or 0
    with pytest.raises(leaf):
        endpoint.read(np.zeros(8, np.uint8), 1.0)


def test_unsupported_libusb_operation_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def claim(*_: object) -> None:
        raise NotImplementedError

    backend = FakeBackend(FakeDevice())
    monkeypatch.setattr(backend, "claim_interface", claim)
    ((found, interfaces),) = find_camera_devices(backend)
    with pytest.raises(UnsupportedCameraError, match="USB library"):
        UsbLink(found, interfaces)


def test_missing_libusb_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def find(**_: object) -> None:
        raise usb.core.NoBackendError("No backend available")

    monkeypatch.setattr(usb.core, "find", find)
    with pytest.raises(UsbLibraryError, match="libusb"):
        list_cameras()


def test_unknown_speeds_count_as_the_fastest() -> None:
    speeds = [only(FakeDevice(speed=speed)).speed for speed in (0, 3, 4, 5, 9)]
    assert [speed.is_usb3 for speed in speeds] == [False, False, True, True, True]


def test_replugged_camera_is_not_the_listed_one() -> None:
    camera = only(FakeDevice(address=7))
    with pytest.raises(CameraUnpluggedError):
        open_attached(camera, FakeBackend(FakeDevice(address=8)))


def test_endpoints_match_the_descriptors() -> None:
    link, _ = linked(FakeDevice())
    assert isinstance(link.stream_in, UsbEndpoint)
    assert (link.stream_in.address, link.event_in) == (0x8B, replace(link.stream_in, address=0x86))
    assert linked(FakeDevice((CONTROL, STREAM)))[0].event_in is None


def process(root: Path, number: int, name: str, opened: str) -> None:
    folder = root / "proc" / str(number)
    (folder / "fd").mkdir(parents=True)
    (folder / "comm").write_text(f"{name}\n")
    (folder / "fd" / "5").symlink_to(opened)


def test_process_using_the_camera_is_named(tmp_path: Path) -> None:
    process(tmp_path, 10, "other", "/dev/bus/usb/002/008")
    process(tmp_path, 20, "viewer", "/dev/bus/usb/002/007")
    (tmp_path / "proc" / "self").symlink_to("10")
    assert find_holder(2, 7, tmp_path) == "viewer (process 20)"
    assert find_holder(2, 9, tmp_path) is None
    assert find_holder(2, 8, tmp_path) is None


def test_kernel_driver_using_the_camera_is_named(tmp_path: Path) -> None:
    for device, address, driver in (
        ("2-1", 6, "uvcvideo"),
        ("2-1.3", 7, "u3v"),
        ("2-4", 8, "usbfs"),
    ):
        interface = tmp_path / "sys/bus/usb/devices" / device / f"{device}:1.0"
        interface.mkdir(parents=True)
        (interface.parent / "devnum").write_text(f"{address}\n")
        bound = tmp_path / "drivers" / driver
        bound.mkdir(parents=True)
        (interface / "driver").symlink_to(bound)
    assert find_holder(2, 7, tmp_path) == "the kernel driver u3v"
    assert find_holder(2, 8, tmp_path) is None
    assert find_holder(3, 7, tmp_path) is None


@pytest.mark.integration
def test_bundled_libusb_is_loaded_when_the_system_has_none() -> None:
    # pyusb caches the loaded library, so this needs a new process.
    script = """
import ctypes.util
from pathlib import Path

ctypes.util.find_library = lambda name: None
from fieldcam.camera.usb3vision.pyusb_transport import load_libusb

load_libusb()
print(Path("/proc/self/maps").read_text())
"""
    done = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True
    )
    assert "libusb_package/libusb-1.0.so" in done.stdout
