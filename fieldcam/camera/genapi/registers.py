"""The register interface of a node map, and its cache."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol

from fieldcam.errors import CameraUnpluggedError


class Registers(Protocol):
    """A device's address space, as exposed by its control channel.

    Both methods raise DeviceError if the device does not respond or refuses.
    """

    def read(self, address: int, length: int) -> bytes:
        """Read exactly `length` bytes."""
        ...

    def write(self, address: int, data: bytes) -> None:
        """Write bytes to a register address."""


class NotConnectedError(CameraUnpluggedError):
    """A register was accessed, but there is only a feature file and no camera."""

    def __init__(self) -> None:
        super().__init__("This value needs a camera, and none is connected.", "Plug it in.")


class NoCamera:
    """A stand-in for the registers when only the feature file is available."""

    def read(self, address: int, length: int) -> bytes:
        """Raise NotConnectedError."""
        raise NotConnectedError

    def write(self, address: int, data: bytes) -> None:
        """Raise NotConnectedError."""
        raise NotConnectedError


class Caching(StrEnum):
    """A register's caching mode."""

    NO_CACHE = "NoCache"
    """Every read queries the camera."""
    WRITE_THROUGH = "WriteThrough"
    """Both reads and writes are cached."""
    WRITE_AROUND = "WriteAround"
    """Only reads are cached, so a write forces a new read."""


@dataclass(frozen=True, slots=True)
class RegisterRange:
    """A range of a port's address space and its caching mode."""

    port: str
    address: int
    length: int
    caching: Caching

    def overlaps(self, other: RegisterRange) -> bool:
        """Return whether two ranges share any bytes."""
        return (
            self.port == other.port
            and self.address < other.address + other.length
            and other.address < self.address + self.length
        )


@dataclass(frozen=True, slots=True)
class _CacheEntry:
    data: bytes
    read_at_s: float


class RegisterCache:
    """A cache of register contents that tracks which nodes read each range.

    Nodes with the same range share an entry, because a camera often keeps dozens of flags in one
    register.
    """

    def __init__(self) -> None:
        self._entries: dict[RegisterRange, _CacheEntry] = {}
        self._read_by: defaultdict[str, set[RegisterRange]] = defaultdict(set)

    def find(self, node: str, span: RegisterRange, polling_s: float | None) -> bytes | None:
        """Return a register range's cached bytes, or None if absent or `polling_s` old.

        A hit records that `node` read the range, so that invalidating the node drops it.
        """
        entry = self._entries.get(span)
        if entry is None:
            return None
        if polling_s is not None and time.monotonic() - entry.read_at_s >= polling_s:
            return None
        self._read_by[node].add(span)
        return entry.data

    def store(self, node: str, span: RegisterRange, data: bytes) -> None:
        """Cache a range's data if its caching mode allows it."""
        if span.caching is not Caching.NO_CACHE:
            self._entries[span] = _CacheEntry(data, time.monotonic())
            self._read_by[node].add(span)

    def invalidate_range(self, span: RegisterRange) -> None:
        """Invalidate all entries that overlap a range."""
        for other in [other for other in self._entries if other.overlaps(span)]:
            del self._entries[other]

    def invalidate_nodes(self, nodes: Iterable[str]) -> None:
        """Invalidate the entries that these nodes have read."""
        for node in nodes:
            for span in self._read_by.pop(node, ()):
                self._entries.pop(span, None)

    def clear(self) -> None:
        """Invalidate all entries."""
        self._entries.clear()
        self._read_by.clear()
