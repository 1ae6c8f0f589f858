"""The bulk transfer interface that the driver needs from a USB library.

A failed transfer raises TransferError if the camera may still be connected. CameraUnpluggedError
and UsbMemoryError are permanent.
"""

from enum import IntEnum
from typing import Protocol

import numpy as np
import numpy.typing as npt

from fieldcam.errors import DeviceError

Bytes = npt.NDArray[np.uint8]
"""A contiguous (n,) uint8 buffer for a transfer."""

MAX_PACKET_BYTES = 1024
"""The bulk packet size at SuperSpeed, twice that of High Speed.

A read of a multiple of this cannot end inside a packet, which libusb would report as an overflow.
"""


class LinkSpeed(IntEnum):
    """Bus speed in libusb's order."""

    UNKNOWN = 0
    LOW = 1
    FULL = 2
    HIGH = 3
    SUPER = 4
    SUPER_PLUS = 5

    @property
    def is_usb3(self) -> bool:
        """Whether the link is SuperSpeed or faster."""
        return self >= LinkSpeed.SUPER


class TransferError(DeviceError):
    """A transfer failed, but the camera may still be connected."""


class TransferTimeoutError(TransferError):
    """No bytes were transferred before the timeout."""


class EndpointStalledError(TransferError):
    """The camera halted the endpoint, which stays blocked until the halt is cleared."""


class TransferOverflowError(TransferError):
    """The camera sent more data than was requested (babble)."""


class LinkError(TransferError):
    """The bus reported an error: a bad cable, or the first sign of an unplugged camera."""


class BulkOut(Protocol):
    """A bulk OUT endpoint."""

    def write(self, data: bytes, timeout_s: float) -> None:
        """Send one whole transfer."""
        ...

    def clear_halt(self) -> None:
        """Clear a stall on the endpoint."""
        ...


class BulkIn(Protocol):
    """A bulk IN endpoint, for one reading thread at a time."""

    def read(self, into: Bytes, timeout_s: float) -> int:
        """Receive one transfer into an (N,) buffer and return its length.

        The length is less than N if the camera ends the transfer early or the timeout expires after
        the first byte.

        Raises:
            TransferTimeoutError: If nothing arrives.
        """
        ...

    def halt(self) -> None:
        """Ask the camera to halt the endpoint (SET_FEATURE ENDPOINT_HALT)."""
        ...

    def clear_halt(self) -> None:
        """Clear a stall on the endpoint."""
        ...


def round_up(length: int, unit: int) -> int:
    """Round `length` up to a multiple of `unit`."""
    return -(-length // unit) * unit
