"""What became of the units behind the screens: a sentence each, kept until a screen told it."""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from fieldcam.disk.durable import write_durably
from fieldcam.errors import ExitCode
from fieldcam.user_folders import UserFolder, user_folder

STICK = "media-fieldcam-stick.mount"
_MAY_GO = "It is safe to remove the USB drive."
_DONE = {
    "fieldcam-sync.service": "Syncing photos to the office",
    "fieldcam-stick.service": "Copying to the USB drive",
    "fieldcam-verify.service": "Verifying the stored photos",
    "fieldcam-console.service": "The app",
    "fieldcam-kiosk.service": "The app",
}
_WHY = {
    "oom-kill": "It ran out of memory.",
    "start-limit-hit": "It crashed repeatedly.",
    "timeout": "It timed out.",
    "watchdog": "It stopped responding.",
}
"""The explanations by systemd's service result."""


def unit_sentence(unit: str, monitor: Mapping[str, str], at: datetime) -> str:
    """Describe a unit's outcome. `monitor` holds the MONITOR_* variables that systemd sets."""
    if unit == STICK:
        return _MAY_GO
    why = _why(monitor.get("MONITOR_SERVICE_RESULT", ""), monitor.get("MONITOR_EXIT_STATUS", ""))
    what = f"{_DONE.get(unit, unit)} failed on {at:%d %b at %H:%M}."
    return f"{what} {why} Run `journalctl -u {unit}` for details."


def _why(result: str, status: str) -> str:
    if result == "exit-code":
        known = {str(code.value): code.meaning for code in ExitCode}
        return known.get(status, f"It exited with status {status}.")
    return _WHY.get(result, f"systemd reports {result or 'failed'} {status}".strip() + ".")


def keep_news(unit: str, sentence: str) -> None:
    """Save a unit's message for the next screen to show, replacing any earlier one."""
    folder = _folder()
    if folder is not None:
        write_durably(folder / f"{unit.replace('/', '-')}.txt", f"{sentence}\n".encode())


def take_news() -> tuple[str, ...]:
    """Return and delete all saved messages, oldest first."""
    folder, told = _folder(), []
    with suppress(OSError):
        for path in sorted(folder.glob("*.txt") if folder else (), key=lambda p: p.stat().st_mtime):
            told.append(path.read_text(encoding="utf-8", errors="replace").strip())
            path.unlink()
    return tuple(told)


def _folder() -> Path | None:
    state = user_folder(UserFolder.STATE)
    return None if state is None else state / "fieldcam" / "units"
