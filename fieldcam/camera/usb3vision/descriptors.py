"""Parsing and formatting of USB descriptors, including the USB3 Vision class descriptor.

The class descriptor's layout is that on which the aravis and Infineon FX20 sources agree. The
others follow chapter 9 of the USB 3.2 specification, and unknown types are shown as bytes.
"""

from collections.abc import Callable, Iterator, Mapping
from enum import IntEnum

from fieldcam._util.text import format_count

INTERFACE_CLASS = 0xEF
INTERFACE_SUBCLASS = 0x05
_DEVICE_INFO = bytes((0x24, 0x01))
"""The class descriptor's type and subtype."""
_NAME_OFFSETS = (12, 13, 17, 11, 18)
"""The offsets of the string indices in it."""
DEVICE, CONFIGURATION, INTERFACE, ENDPOINT, BOS = 1, 2, 4, 5, 15
_CAPABILITY, _ASSOCIATION, _COMPANION = 16, 11, 48
_TRANSFERS = ("control", "isochronous", "bulk", "interrupt")
_INTERFACE_CLASS_OFFSET = 5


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


def interface_classes(raw: bytes) -> frozenset[int]:
    """Return the class codes of all interfaces."""
    return frozenset(
        descriptor[_INTERFACE_CLASS_OFFSET]
        for descriptor in split_descriptors(raw)
        if len(descriptor) >= 9 and descriptor[1] == INTERFACE
    )


def describe_descriptors(raw: bytes) -> Iterator[str]:
    """Yield one line per descriptor, indented by nesting."""
    for descriptor in split_descriptors(raw):
        min_bytes, describe = _FORMATTERS.get(
            descriptor[1] if len(descriptor) > 1 else -1, (0, _format_bytes)
        )
        yield describe(descriptor) if len(descriptor) >= min_bytes else _format_bytes(descriptor)


def _format_bytes(raw: bytes) -> str:
    kind = f"descriptor {raw[1]:02x}" if len(raw) > 1 else "rest"
    return f"    {kind}: {raw.hex(' ')}"


def _u16(raw: bytes, offset: int) -> int:
    return int.from_bytes(raw[offset : offset + 2], "little")


def _kind(raw: bytes, offset: int) -> str:
    """Format the USB class, subclass and protocol bytes at `offset`, as in "ef/05/00"."""
    return "/".join(f"{byte:02x}" for byte in raw[offset : offset + 3])


def _version(raw: bytes, offset: int) -> str:
    """Format a two-byte binary-coded decimal version."""
    return f"{raw[offset + 1]:x}.{raw[offset]:02x}"


_FORMATTERS: Mapping[int, tuple[int, Callable[[bytes], str]]] = {
    DEVICE: (
        18,
        lambda raw: (
            f"device {_u16(raw, 8):04x}:{_u16(raw, 10):04x} version {_version(raw, 12)}, "
            f"USB {_version(raw, 2)}, class {_kind(raw, 4)}, bMaxPacketSize0 {raw[7]}"
        ),
    ),
    CONFIGURATION: (
        9,
        lambda raw: (
            f"configuration {raw[5]}: {format_count(raw[4], 'interface')}, "
            f"{_u16(raw, 2)} bytes, bmAttributes {raw[7]:02x}, bMaxPower {raw[8]}"
        ),
    ),
    _ASSOCIATION: (
        8,
        lambda raw: (
            f"  association of {format_count(raw[3], 'interface')} starting at {raw[2]}, class"
            f" {_kind(raw, 4)}"
        ),
    ),
    INTERFACE: (
        9,
        lambda raw: (
            f"  interface {raw[2]}.{raw[3]}: class {_kind(raw, 5)},"
            f" {format_count(raw[4], 'endpoint')}"
        ),
    ),
    ENDPOINT: (
        7,
        lambda raw: (
            f"    endpoint {raw[2]:02x} {'IN' if raw[2] & 0x80 else 'OUT'}: "
            f"{_TRANSFERS[raw[3] & 3]}, wMaxPacketSize {_u16(raw, 4)}, bInterval {raw[6]}"
        ),
    ),
    _COMPANION: (
        6,
        lambda raw: f"      companion: bMaxBurst {raw[2]}, bmAttributes {raw[3]:02x}",
    ),
    BOS: (5, lambda raw: f"binary object store: {raw[4]} capabilities"),
    _CAPABILITY: (3, lambda raw: f"  capability {raw[2]:02x}: {raw.hex(' ')}"),
}
"""The minimum length and the formatter of each descriptor type."""
