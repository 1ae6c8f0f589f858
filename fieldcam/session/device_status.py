"""The status of the camera, disk, calibration and batteries, for the Device screen."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from sqlite_utils import Database

from fieldcam.calibration.drift import TagSizes, collect_tag_sizes
from fieldcam.session.background import SyncSummary, summarize_sync
from fieldcam.store.captures import fetch_result
from fieldcam.store.folder import DiskSpace, get_objects
from fieldcam.store.queries.captures import (
    estimate_bytes_per_capture,
    find_last_camera,
    list_recent_results,
)
from fieldcam.types import EntryId, LastCamera

MAX_CHECKED_RESULTS = 10
"""The number of recent results that the calibration check uses."""
SUPPLIES = Path("/sys/class/power_supply")
LOW_PERCENT = 15


@dataclass(frozen=True, slots=True)
class Disk:
    """The disk space of the data folder."""

    free_bytes: int
    reserve_bytes: int
    captures_left: int | None
    """None until a first capture shows how large they are."""


@dataclass(frozen=True, slots=True)
class Equipment:
    """The status that is available without decoding any result."""

    camera: LastCamera | None
    disk: Disk
    results: tuple[EntryId, ...]
    """The results to use for the calibration check."""
    sync: SyncSummary


def load_equipment(database: Database) -> Equipment:
    """Load the last camera used, the disk space and recent results for a data folder."""
    each, space = estimate_bytes_per_capture(database), DiskSpace(get_objects(database).folder)
    left = None if each is None else space.captures_left(each)
    disk = Disk(space.free_bytes, space.reserve_bytes, left)
    results = list_recent_results(database, MAX_CHECKED_RESULTS)
    return Equipment(find_last_camera(database), disk, results, summarize_sync(database))


def measure_tag_sizes(database: Database, results: Iterable[EntryId]) -> TagSizes:
    """Measure tag sizes for the calibration check. Takes about 30 ms per result."""
    return collect_tag_sizes(fetch_result(database, key) for key in results)


@dataclass(frozen=True, slots=True)
class Battery:
    """A battery of the machine itself."""

    percent: int
    status: str
    """The kernel's status in lowercase, such as `discharging`."""


def read_batteries(folder: Path = SUPPLIES) -> tuple[Battery, ...]:
    """Return the machine's batteries, excluding those of peripherals."""
    found = (_read_battery(supply) for supply in sorted(folder.glob("*")))
    return tuple(battery for battery in found if battery is not None)


def is_battery_low(found: Sequence[Battery]) -> bool:
    """Return whether all batteries are low and discharging."""
    return bool(found) and all(
        battery.percent < LOW_PERCENT and battery.status == "discharging" for battery in found
    )


def _read_battery(supply: Path) -> Battery | None:
    """Read a sysfs power supply folder, or return None if it is not a system battery.

    The result is also None if the charge is unknown.
    """
    if (
        _read_attribute(supply / "type") != "battery"
        or _read_attribute(supply / "scope") == "device"
    ):
        return None
    percent = _read_attribute(supply / "capacity")
    return Battery(int(percent), _read_attribute(supply / "status")) if percent.isdigit() else None


def _read_attribute(path: Path) -> str:
    """Read a sysfs attribute in lowercase, or return an empty string if it is missing."""
    try:
        return path.read_text(encoding="ascii").strip().lower()
    except (OSError, UnicodeDecodeError):
        return ""
