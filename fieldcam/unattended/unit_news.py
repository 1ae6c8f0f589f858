"""What became of the units behind the screens: a sentence each, kept until a screen told it."""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from fieldcam.disk.durable import write_durably
from fieldcam.errors import ExitCode
from fieldcam.user_folders import UserFolder, get_user_folder

STICK = "media-fieldcam-stick.mount"
_SAFE_TO_REMOVE = "It is safe to remove the USB drive."
_UNIT_LABELS = {
    "fieldcam-sync.service": "Syncing photos to the office",
    "fieldcam-stick.service": "Copying to the USB drive",
    "fieldcam-verify.service": "Verifying the stored photos",
    "fieldcam-console.service": "The app",
    "fieldcam-kiosk.service": "The app",
}
_RESULT_MESSAGES = {
    "oom-kill": "It ran out of memory.",
    "start-limit-hit": "It crashed repeatedly.",
    "timeout": "It timed out.",
    "watchdog": "It stopped responding.",
}
"""The explanations by systemd's service result."""


def format_unit_message(unit: str, monitor: Mapping[str, str], at: datetime) -> str:
    """Describe a unit's outcome. `monitor` holds the MONITOR_* variables that systemd sets."""
    if unit == STICK:
        return _SAFE_TO_REMOVE
    reason = _explain_result(
        monitor.get("MONITOR_SERVICE_RESULT", ""), monitor.get("MONITOR_EXIT_STATUS", "")
    )
    what = f"{_UNIT_LABELS.get(unit, unit)} failed on {at:%d %b at %H:%M}."
    return f"{what} {reason} Run `journalctl -u {unit}` for details."


def _explain_result(result: str, status: str) -> str:
    if result == "exit-code":
        known = {str(code.value): code.meaning for code in ExitCode}
        return known.get(status, f"It exited with status {status}.")
    return _RESULT_MESSAGES.get(
        result, f"systemd reports {result or 'failed'} {status}".strip() + "."
    )


def save_unit_message(unit: str, message: str) -> None:
    """Save a unit's message for the next screen to show, replacing any earlier one."""
    folder = _get_message_folder()
    if folder is not None:
        write_durably(folder / f"{unit.replace('/', '-')}.txt", f"{message}\n".encode())


def pop_unit_messages() -> tuple[str, ...]:
    """Return and delete all saved messages, oldest first."""
    folder, messages = _get_message_folder(), []
    with suppress(OSError):
        for path in sorted(folder.glob("*.txt") if folder else (), key=lambda p: p.stat().st_mtime):
            messages.append(path.read_text(encoding="utf-8", errors="replace").strip())
            path.unlink()
    return tuple(messages)


def _get_message_folder() -> Path | None:
    state = get_user_folder(UserFolder.STATE)
    return None if state is None else state / "fieldcam" / "units"
