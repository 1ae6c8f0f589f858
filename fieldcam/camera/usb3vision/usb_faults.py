"""libusb's error numbers as errors that say what the operator can do.

Which number stands for what was measured through pyusb 1.3.1 and libusb 1.0.26.
"""

import errno
from collections.abc import Iterator
from contextlib import contextmanager

import usb.core

from fieldcam.camera.usb3vision.transport import (
    EndpointStalledError,
    LinkError,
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

UDEV_RULE_PATH = "/etc/udev/rules.d/60-fieldcam-camera.rules"
UDEV_RULE = (
    'ACTION!="remove", SUBSYSTEM=="usb", ENV{DEVTYPE}=="usb_device", '
    'ENV{ID_USB_INTERFACES}=="*:ef0500:*", MODE="0664", GROUP="plugdev", TAG+="uaccess", '
    'ATTR{power/control}="on"'
)
"""The same line as in systemd/60-fieldcam-camera.rules."""

_USBFS_MEMORY = "/sys/module/usbcore/parameters/usbfs_memory_mb"

_CAUSES: dict[int, tuple[type[DeviceError], str, str]] = {
    errno.ENODEV: (
        CameraUnpluggedError,
        "The camera was disconnected.",
        "Check its cable at both ends. If this happened at a flash, check its power supply.",
    ),
    errno.EACCES: (
        CameraPermissionError,
        "You do not have permission to use the camera.",
        f"Add this line to {UDEV_RULE_PATH}: {UDEV_RULE} - then run `sudo udevadm control"
        " --reload` and reconnect the camera.",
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
    errno.ETIMEDOUT: (TransferTimeoutError, "The camera sent nothing in time.", ""),
    errno.EPIPE: (EndpointStalledError, "The camera halted a transfer.", "Retake the photo."),
    errno.EOVERFLOW: (
        TransferOverflowError,
        "The camera sent more data than was requested.",
        "Retake the photo.",
    ),
}
_LINK = (LinkError, "The USB link reported an error.", "Use a shorter cable or another port.")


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
