"""The address layout of the feature registers."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from .features import Bits, Choice, Delivered, Derived, Feature, Text

BASE = 0x0200_0000
STRIDE = 8
"""The distance between a feature's registers, of which each selector entry has one."""


@dataclass(frozen=True, slots=True)
class Slot:
    """The registers of one feature."""

    address: int
    length: int
    count: int


def laid_out(features: Iterable[Feature]) -> Mapping[str, Slot]:
    """Assign a slot, starting at BASE, to each feature that has its own registers."""
    features = tuple(features)
    entries = {f.name: len(f.entries) for f in features if isinstance(f, Choice)}
    slots: dict[str, Slot] = {}
    address = BASE
    for feature in features:
        if isinstance(feature, Text | Bits | Derived | Delivered):
            continue
        count = entries[feature.selector] if feature.selector else 1
        slots[feature.name] = Slot(address, feature.length, count)
        address += STRIDE * count
    return slots


def end_of(slots: Mapping[str, Slot]) -> int:
    """Return the first address after all slots."""
    return max(slot.address + STRIDE * slot.count for slot in slots.values())
