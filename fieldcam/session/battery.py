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


def batteries(folder: Path = SUPPLIES) -> tuple[Battery, ...]:
    """Return the machine's batteries, excluding those of peripherals."""
    found = (_battery(supply) for supply in sorted(folder.glob("*")))
    return tuple(battery for battery in found if battery is not None)


def is_low(found: Sequence[Battery]) -> bool:
    """Return whether all batteries are low and discharging."""
    return bool(found) and all(
        battery.percent < LOW_PERCENT and battery.status == "discharging" for battery in found
    )


def _battery(supply: Path) -> Battery | None:
    if _word(supply / "type") != "battery" or _word(supply / "scope") == "device":
        return None
    percent = _word(supply / "capacity")
    return Battery(int(percent), _word(supply / "status")) if percent.isdigit() else None


def _word(path: Path) -> str:
    """Read a sysfs attribute in lowercase, or return an empty string if it is missing."""
    try:
        return path.read_text(encoding="ascii").strip().lower()
    except (OSError, UnicodeDecodeError):
        return ""
