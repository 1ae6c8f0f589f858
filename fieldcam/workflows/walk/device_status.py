"""The status of the camera, disk, calibration and batteries, for the Device screen."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from fieldcam.errors import CorruptResultError
from fieldcam.season.commands.disk_space import estimate_capture_bytes
from fieldcam.storage.journal import events
from fieldcam.storage.store.captures import read_result
from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.sync.status import SyncStatus, compute_sync_status
from fieldcam.types import Exposure
from fieldcam.vision.calibration.drift import TagSizes, collect_tag_sizes

SEARCHED_CAPTURES = 200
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
class EquipmentStatus:
    """The last camera, the disk space, the recent results and the sync state of a data folder."""

    camera: Exposure | None
    """The latest exposure of a camera that reported serial numbers."""
    disk: Disk
    results: tuple[Path, ...]
    """The results to use for the calibration check."""
    sync: SyncStatus


def load_device_status(folder: Path) -> EquipmentStatus:
    """Load the last camera used, the disk space and recent results for a data folder."""
    with open_read_only(folder) as store:
        capture_bytes = estimate_capture_bytes(store)
        space = store.space
        captures_left = None if capture_bytes is None else space.captures_left(capture_bytes)
        camera = None
        for entry in store.journal.read_newest(events.Captured, SEARCHED_CAPTURES):
            event = entry.events[0]
            if isinstance(event, events.Captured) and event.exposure.left_serial:
                camera = event.exposure
                break
        results = []
        for entry in store.journal.read_newest(events.Analyzed, SEARCHED_CAPTURES):
            event = entry.events[0]
            if isinstance(event, events.Analyzed) and event.tag_read is not None:
                results.append(store.objects.path(event.file.name))
        return EquipmentStatus(
            camera,
            Disk(space.free_bytes, space.reserve_bytes, captures_left),
            tuple(results[:MAX_CHECKED_RESULTS]),
            compute_sync_status(store),
        )


def measure_tag_sizes(results: Iterable[Path]) -> TagSizes:
    """Measure the tag's size in each readable result file, for the calibration check.

    This takes about 30 ms per result.
    """
    readable = []
    for path in results:
        with suppress(CorruptResultError):  # The walk reports those.
            readable.append(read_result(path))
    return collect_tag_sizes(readable)


@dataclass(frozen=True, slots=True)
class Battery:
    """A battery of the machine itself."""

    percent: int
    status: str
    """The kernel's status in lowercase, such as `discharging`."""


def read_batteries(folder: Path = SUPPLIES) -> tuple[Battery, ...]:
    """Return the machine's batteries, excluding those of peripherals."""
    batteries = (_read_battery(supply) for supply in sorted(folder.glob("*")))
    return tuple(battery for battery in batteries if battery is not None)


def is_battery_low(batteries: Sequence[Battery]) -> bool:
    """Return whether all batteries are low and any discharges. Two are used in turn."""
    is_discharging = any(battery.status == "discharging" for battery in batteries)
    return is_discharging and all(battery.percent < LOW_PERCENT for battery in batteries)


def _read_battery(supply: Path) -> Battery | None:
    """Read a sysfs power supply folder, or return None if it is not a system battery.

    The result is also None if the charge is unknown.
    """
    # The kernel gives the scope "device" to the battery of a peripheral, such as a mouse.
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
    except OSError, UnicodeDecodeError:
        return ""
