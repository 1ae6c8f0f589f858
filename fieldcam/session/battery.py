"""The machine's batteries, as the kernel describes them."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

SUPPLIES = Path("/sys/class/power_supply")
LOW_PERCENT = 15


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
