"""Timestamps that stay usable when the system clock is wrong."""

import time
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache
from hashlib import sha256
from pathlib import Path
from socket import gethostname

_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_MACHINE_IDS = (Path("/etc/machine-id"), Path("/var/lib/dbus/machine-id"))


@dataclass(frozen=True, slots=True)
class Moment:
    """A point in time."""

    utc: datetime
    """The timezone-aware wall-clock time."""
    utc_offset_min: int
    """Local time minus UTC."""
    boot: str
    """The kernel's boot ID."""
    boot_ns: int
    """The monotonic time since boot, including suspend."""


def now() -> Moment:
    """Return the current UTC time with the local offset, boot ID and time since boot."""
    local = datetime.now().astimezone()
    offset = local.utcoffset()
    minutes = 0 if offset is None else round(offset.total_seconds() / 60)
    boot_ns = time.clock_gettime_ns(time.CLOCK_BOOTTIME)
    return Moment(local.astimezone(UTC), minutes, _read_boot_id(), boot_ns)


def seconds_between(earlier: Moment, later: Moment) -> float | None:
    """Return the seconds between two moments, using the boot clock if they share a boot.

    Otherwise the wall clock is used, and None is returned if it ran backward.
    """
    if earlier.boot == later.boot:
        return (later.boot_ns - earlier.boot_ns) / 1e9
    seconds = (later.utc - earlier.utc).total_seconds()
    return seconds if seconds >= 0 else None


def format_utc(when: datetime) -> str:
    """Format a time as fixed-width UTC text that sorts chronologically."""
    return when.astimezone(UTC).isoformat(timespec="microseconds")


@cache
def get_machine_id() -> str:
    """Return a hash of the machine ID, which itself must stay confidential."""
    for path in _MACHINE_IDS:
        try:
            identifier = path.read_text(encoding="ascii").strip()
        except (OSError, UnicodeDecodeError):
            continue
        if identifier:
            return sha256(f"fieldcam {identifier}".encode()).hexdigest()
    return sha256(f"fieldcam {gethostname()}".encode()).hexdigest()


@cache
def _read_boot_id() -> str:
    try:
        return _BOOT_ID.read_text(encoding="ascii").strip()
    except OSError:
        return ""
