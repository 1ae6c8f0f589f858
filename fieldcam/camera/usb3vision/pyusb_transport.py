"""The pyusb transport: finding and claiming cameras, zero-copy bulk transfers and errors.

pyusb crashes if a device is closed while another thread reads from it, so callers must stop all
readers before closing. The mapping of error numbers was measured with pyusb 1.3.1 and libusb
1.0.26.
"""

import errno
import math
from array import array
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

import libusb_package
import usb.core
import usb.util
from usb.backend import IBackend, libusb1

from fieldcam._util import system
from fieldcam.camera.usb3vision.descriptors import (
    INTERFACE_CLASS,
    INTERFACE_SUBCLASS,
    InterfaceRole,
    name_indices,
)
from fieldcam.camera.usb3vision.transport import (
    Bytes,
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
    UnsupportedCameraError,
    UsbLibraryError,
    UsbMemoryError,
)

_ROOT = Path("/")
UDEV_RULE_PATH = "/etc/udev/rules.d/60-fieldcam-camera.rules"
UDEV_RULE = (
    'ACTION!="remove", SUBSYSTEM=="usb", ENV{DEVTYPE}=="usb_device", '
    'ENV{ID_USB_INTERFACES}=="*:ef0500:*", TAG+="uaccess", ATTR{power/control}="on"'
)
"""The same line as in systemd/60-fieldcam-camera.rules."""
_USBFS_MEMORY = "/sys/module/usbcore/parameters/usbfs_memory_mb"
_CAUSES: dict[int, tuple[type[DeviceError], str, str]] = {
    errno.ENODEV: (
        CameraUnpluggedError,
        "The camera was disconnected.",
        "Check its cable at both ends. If this happened when the flash fired, check its"
        " power supply.",
    ),
    errno.EACCES: (
        CameraPermissionError,
        "You do not have permission to use the camera.",
        f"Add this line to {UDEV_RULE_PATH}: {UDEV_RULE} and then run `sudo udevadm control"
        " --reload` and reconnect the camera. Without a local login, install all rules of"
        " `fieldcam camera rule`, and join the group plugdev.",
    ),
    errno.EBUSY: (
        CameraBusyError,
        "Another program is using the camera.",
        "Close it and try again.",
    ),
    errno.ENOMEM: (
        UsbMemoryError,
        "The kernel's memory limit for USB transfers was reached.",
        f"Run: echo 256 | sudo tee {_USBFS_MEMORY}",
    ),
    errno.ETIMEDOUT: (TransferTimeoutError, "The camera did not send any data in time.", ""),
    errno.EPIPE: (EndpointStalledError, "The camera halted a transfer.", "Retake the photo."),
    errno.EOVERFLOW: (
        TransferOverflowError,
        "The camera sent more data than was requested.",
        "Retake the photo.",
    ),
}
_LINK = (LinkError, "The USB link reported an error.", "Use a shorter cable or another port.")
_DIRECTION_IN = 0x80
_TO_ENDPOINT = 0x02
_SET_FEATURE = 0x03
_ENDPOINT_HALT = 0


def find_holder(bus: int, address: int, root: Path = _ROOT) -> str | None:
    """Name the program or kernel driver that has a device open, or return None.

    Only root can see other users' programs.
    """
    node = f"/dev/bus/usb/{bus:03d}/{address:03d}"
    return _find_program(node, root / "proc") or _find_driver(
        bus, address, root / "sys/bus/usb/devices"
    )


def _find_program(node: str, proc: Path) -> str | None:
    """Name another process that has the device file `node` open, or return None."""
    for process in proc.glob("[0-9]*"):
        try:
            links = [str(link.readlink()) for link in (process / "fd").iterdir()]
            if node in links and process.name != (proc / "self").readlink().name:
                return f"{(process / 'comm').read_text().strip()} (process {process.name})"
        except OSError:
            continue
    return None


def _find_driver(bus: int, address: int, devices: Path) -> str | None:
    """Name the kernel driver bound to a USB device, or return None if there is none.

    `devices` is the sysfs folder of USB devices. The generic usbfs driver is ignored.
    """
    for device in devices.glob(f"{bus}-*"):
        try:
            if int((device / "devnum").read_text()) != address:
                continue
        except OSError, ValueError:
            continue
        for driver in sorted(device.glob(f"{device.name}:*/driver")):
            if (name := driver.resolve().name) != "usbfs":
                return f"the kernel driver {name}"
    return None


def to_device_error(error: usb.core.USBError) -> DeviceError:
    """Return the DeviceError subclass instance for a failed libusb call."""
    error_type, message, hint = _CAUSES.get(error.errno or 0, _LINK)
    return error_type(message, hint)


@contextmanager
def translate_usb_errors() -> Iterator[None]:
    """Convert any pyusb error in the block to a DeviceError."""
    try:
        yield
    except usb.core.NoBackendError as error:
        raise UsbLibraryError(
            "libusb could not be started, so no USB camera can be used.",
            "Check that this machine or container has access to USB devices, or install the"
            " system's libusb (on Debian and Ubuntu: sudo apt install libusb-1.0-0).",
        ) from error
    except usb.core.USBError as error:
        raise to_device_error(error) from error
    except NotImplementedError as error:
        raise UnsupportedCameraError(
            "This system's USB library cannot drive the camera."
        ) from error


@dataclass(frozen=True, slots=True)
class CameraInterfaces:
    """Interface numbers and endpoint addresses of one camera."""

    control: int
    control_out: int
    control_in: int
    stream: int
    stream_in: int
    event: int | None
    event_in: int | None
    names: tuple[int, ...]
    """The string indices from `name_indices`."""
    max_power: int
    """bMaxPower, in units of 8 mA on USB 3 and 2 mA on USB 2."""

    @property
    def numbers(self) -> tuple[int, ...]:
        """The numbers of the interfaces to claim."""
        numbers = (self.control, self.event, self.stream)
        return tuple(number for number in numbers if number is not None)


def find_camera_devices(
    backend: IBackend | None = None,
) -> Iterator[tuple[usb.core.Device, CameraInterfaces]]:
    """Yield each attached device that has a camera's interfaces, without opening it.

    Each call uses a new libusb context. A long-lived one relies on hotplug events and never sees a
    device whose event was lost.
    """
    system.require_linux("A live camera")
    with translate_usb_errors():
        if backend is None and (shared := load_libusb()) is not None:
            backend = type(shared)(shared.lib)  # A new context.
        for device in _devices(backend):
            # An unrelated device may disconnect or withhold its descriptors.
            with suppress(usb.core.USBError, NotImplementedError):
                if (found := _camera_interfaces(device)) is not None:
                    yield device, found


def _devices(backend: IBackend | None) -> Iterator[usb.core.Device]:
    """Yield all USB devices, each holding a reference that keeps its backend alive."""
    for device in usb.core.find(find_all=True, backend=backend):
        # libusb must outlive its devices. An object's last attribute is released last.
        device.libusb = device.backend
        yield device


def load_libusb() -> libusb1._LibUSB | None:
    """Return pyusb's libusb backend, or None if no libusb can be started on this machine.

    The system's library is preferred because it gets the distribution's updates. The copy in
    `libusb-package` lets the camera work on a machine that has none.
    """
    return libusb1.get_backend() or libusb1.get_backend(find_library=libusb_package.find_library)


def _camera_interfaces(device: usb.core.Device) -> CameraInterfaces | None:
    """Return a device's USB3 Vision interfaces and endpoints, or None if not a camera."""
    for configuration in device:
        by_role = _by_role(configuration)
        control = by_role.get(InterfaceRole.CONTROL)
        stream = by_role.get(InterfaceRole.STREAM)
        if control is None or stream is None:
            continue
        control_out = _endpoint(control, 0)
        control_in = _endpoint(control, _DIRECTION_IN)
        stream_in = _endpoint(stream, _DIRECTION_IN)
        if control_out is None or control_in is None or stream_in is None:
            continue
        event = by_role.get(InterfaceRole.EVENT)
        behind = chain.from_iterable(endpoint.extra_descriptors for endpoint in control)
        extra = bytes(chain(control.extra_descriptors, behind))
        return CameraInterfaces(
            control.bInterfaceNumber,
            control_out,
            control_in,
            stream.bInterfaceNumber,
            stream_in,
            None if event is None else event.bInterfaceNumber,
            None if event is None else _endpoint(event, _DIRECTION_IN),
            name_indices(extra),
            configuration.bMaxPower,
        )
    return None


def _by_role(configuration: usb.core.Configuration) -> dict[int, usb.core.Interface]:
    """Map each USB3 Vision role (control, event or stream) to its first interface."""
    return {
        interface.bInterfaceProtocol: interface
        for interface in reversed(configuration.interfaces())
        if interface.bInterfaceClass == INTERFACE_CLASS
        and interface.bInterfaceSubClass == INTERFACE_SUBCLASS
    }


def _endpoint(interface: usb.core.Interface, direction: int) -> int | None:
    for endpoint in interface:
        if endpoint.bEndpointAddress & _DIRECTION_IN == direction:
            return endpoint.bEndpointAddress
    return None


class _Window(array[int]):
    """An array that aliases another buffer.

    pyusb reads only into an `array.array`, whose address it gets from `buffer_info`. Overriding
    that directs the transfer into the caller's memory without a copy.
    """

    memory: Bytes

    def buffer_info(self) -> tuple[int, int]:
        """Return the wrapped array's address and size in bytes, which pyusb reads into."""
        return self.memory.ctypes.data, self.memory.nbytes


def _window(memory: Bytes) -> _Window:
    """Wrap a NumPy array so that pyusb reads directly into its memory."""
    window = _Window("B")
    window.memory = memory
    return window


@dataclass(frozen=True, slots=True)
class UsbEndpoint:
    """One bulk endpoint of an open camera."""

    device: usb.core.Device
    address: int

    def write(self, data: bytes, timeout_s: float) -> None:
        """Send one complete transfer."""
        with translate_usb_errors():
            count = self.device.write(self.address, data, _milliseconds(timeout_s))
        if count < len(data):
            raise TransferTimeoutError(
                f"The camera accepted only {count} of {len(data)} bytes in time."
            )

    def read(self, into: Bytes, timeout_s: float) -> int:
        """Receive one transfer into a buffer and return its length."""
        with translate_usb_errors():
            return self.device.read(self.address, _window(into), _milliseconds(timeout_s))

    def halt(self) -> None:
        """Halt the endpoint."""
        with translate_usb_errors():
            self.device.ctrl_transfer(_TO_ENDPOINT, _SET_FEATURE, _ENDPOINT_HALT, self.address)

    def clear_halt(self) -> None:
        """Clear a halt on the endpoint."""
        with translate_usb_errors():
            self.device.clear_halt(self.address)


def _milliseconds(timeout_s: float) -> int:
    """Convert a timeout to at least 1 ms, because libusb treats zero as infinite."""
    return max(1, math.ceil(timeout_s * 1000))


class UsbLink:
    """The endpoints of a claimed camera. Closing twice is harmless."""

    def __init__(self, device: usb.core.Device, interfaces: CameraInterfaces) -> None:
        """Claim all interfaces, raising a DeviceError if the camera is unavailable."""
        self._device = device
        self.control_out = UsbEndpoint(device, interfaces.control_out)
        self.control_in = UsbEndpoint(device, interfaces.control_in)
        self.stream_in = UsbEndpoint(device, interfaces.stream_in)
        self.event_in: UsbEndpoint | None = None
        """None if the camera has no event channel."""
        if interfaces.event_in is not None:
            self.event_in = UsbEndpoint(device, interfaces.event_in)
        self.speed = link_speed(device)
        try:
            _claim(device, interfaces)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Release the camera. No thread may still be reading from it."""
        usb.util.dispose_resources(self._device)


def _claim(device: usb.core.Device, interfaces: CameraInterfaces) -> None:
    """Claim the camera's USB interfaces, detaching any kernel driver from them."""
    try:
        with translate_usb_errors():
            _configure(device)
            for number in interfaces.numbers:
                # Not every system has kernel drivers to detach.
                with suppress(NotImplementedError):
                    if device.is_kernel_driver_active(number):
                        device.detach_kernel_driver(number)
                usb.util.claim_interface(device, number)
    except CameraBusyError as busy:
        raise _describe_busy(device, busy) from busy.__cause__


def _configure(device: usb.core.Device) -> None:
    """Configure a device only if it is unconfigured, because reconfiguring resets it."""
    try:
        device.get_active_configuration()
    except usb.core.USBError as error:
        if error.errno is not None:
            raise
        device.set_configuration()


def _describe_busy(device: usb.core.Device, busy: CameraBusyError) -> CameraBusyError:
    """Return the busy error, naming the program or driver that holds the camera if known."""
    holder = None
    if device.bus is not None and device.address is not None:
        holder = find_holder(device.bus, device.address)
    return (
        busy if holder is None else CameraBusyError(f"The camera is in use by {holder}.", busy.hint)
    )


def link_speed(device: usb.core.Device) -> LinkSpeed:
    """Return the negotiated bus speed, or UNKNOWN if the system does not report it."""
    speed = device.speed or 0
    return LinkSpeed(min(speed, LinkSpeed.SUPER_PLUS))


def read_strings(
    device: usb.core.Device, indices: Sequence[int]
) -> tuple[list[str], DeviceError | None]:
    """Read string descriptors by index, opening the device temporarily.

    Returns:
        The strings, which are empty for index 0 or if unreadable, and any error that prevented
        reading them all. pyusb alone would mistake that error for a device without strings.

    Raises:
        CameraUnpluggedError: If the device is disconnected.
    """
    try:
        with translate_usb_errors():
            _configure(device)
            return [_string(device, index) for index in indices], None
    except CameraUnpluggedError:
        raise
    except DeviceError as error:
        return [""] * len(indices), error
    finally:
        usb.util.dispose_resources(device)


def _string(device: usb.core.Device, index: int) -> str:
    """Read the USB string descriptor at `index`, or return "" if it is absent or invalid."""
    try:
        return (usb.util.get_string(device, index) or "").rstrip("\0 ")
    except ValueError:
        # The device has no language ID, or the string is not valid UTF-16.
        return ""
