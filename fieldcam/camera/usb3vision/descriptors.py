"""The USB3 Vision class descriptor, whose layout the aravis and Infineon FX20 sources agree on."""

from collections.abc import Iterator
from enum import IntEnum

INTERFACE_CLASS = 0xEF
INTERFACE_SUBCLASS = 0x05
_DEVICE_INFO = bytes((0x24, 0x01))
"""The class descriptor's type and subtype."""
_NAME_OFFSETS = (12, 13, 17, 11, 18)
"""The offsets of the string indices in it."""


class InterfaceRole(IntEnum):
    """The role of a camera's interface, given by bInterfaceProtocol."""

    CONTROL = 0
    EVENT = 1
    STREAM = 2


def split_descriptors(raw: bytes) -> Iterator[bytes]:
    """Split bytes into length-prefixed descriptors, yielding any malformed rest as one."""
    while raw:
        length = raw[0] if 2 <= raw[0] <= len(raw) else len(raw)
        yield raw[:length]
        raw = raw[length:]


def name_indices(extra: bytes) -> tuple[int, ...]:
    """Return the string indices of the vendor, model, serial number, GUID and user name.

    `extra` holds the descriptors that follow an interface. A missing index is 0, because some
    cameras truncate, zero or omit their class descriptor.
    """
    own = (descriptor for descriptor in split_descriptors(extra) if descriptor[1:3] == _DEVICE_INFO)
    padded = next(own, b"").ljust(max(_NAME_OFFSETS) + 1, b"\0")
    return tuple(padded[offset] for offset in _NAME_OFFSETS)
