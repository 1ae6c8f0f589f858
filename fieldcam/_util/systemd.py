"""Integration with systemd: status notifications, unit files and unit failure messages.

Each installed systemd or udev file starts with a checksum of its content, so that files that
someone else wrote or changed are recognized and left alone.
"""

import re
import shlex
import socket
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from hashlib import sha256
from pathlib import Path

from fieldcam._util.atomic import make_folder, write_durably
from fieldcam._util.paths import UserFolder, find_bundled_folder, get_user_folder
from fieldcam.errors import ExitCode

PINGS_PER_PERIOD = 3
"""The number of pings per watchdog period."""
BUNDLED_FOLDER = find_bundled_folder("systemd")
UNITS = Path("etc/systemd/system")
RULES = Path("etc/udev/rules.d")
_BY_FOLDER = (Path("etc/sysusers.d"), Path("etc/tmpfiles.d"))
"""The destinations chosen by folder name, because all their files end in `.conf`."""
PROGRAM = Path("usr/local/bin/fieldcam")
"""The link that puts the program on every user's PATH."""
_COMMAND_PATTERN = re.compile(r"(?:(?<=^ExecStart=)|(?<=^    ))fieldcam(?=\s)", re.MULTILINE)
"""Matches the program name at the start of a command or continuation line."""
_CHECKSUM_HEADER = "# Put here by `fieldcam systemd install`; sha256 of the rest: "
STICK = "media-fieldcam-stick.mount"
BACKUP = "fieldcam-stick.service"
_SAFE_TO_REMOVE = "It is safe to remove the USB drive."
_UNIT_LABELS = {
    "fieldcam-sync.service": "Syncing photos to the office",
    BACKUP: "Copying to the USB drive",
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


class ServiceState(StrEnum):
    """A state message as defined by sd_notify(3)."""

    READY = "READY=1"
    ALIVE = "WATCHDOG=1"
    STOPPING = "STOPPING=1"


@dataclass(frozen=True, slots=True)
class ServiceManager:
    """The service manager that started this process. Without one, notifying does nothing."""

    address: str = ""
    """The socket's path, or its abstract name after `@`."""
    ping_interval_s: float | None = None
    """The interval between watchdog pings, or None if there is no watchdog."""

    def notify(self, state: ServiceState) -> None:
        """Send a state such as `READY=1` to systemd's notification socket, ignoring errors."""
        if not self.address:
            return
        address = self.address.replace("@", "\0", 1) if self.address[0] == "@" else self.address
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.setblocking(False)
            sender.sendto(state.encode(), address)


def get_service_manager(environment: Mapping[str, str]) -> ServiceManager:
    """Build the systemd notifier from NOTIFY_SOCKET and WATCHDOG_USEC.

    WATCHDOG_PID is ignored because the UI runs as a child of the service's main process.
    """
    period_us = environment.get("WATCHDOG_USEC", "")
    watches = period_us.isascii() and period_us.isdigit() and int(period_us) > 0
    every_s = int(period_us) / 1e6 / PINGS_PER_PERIOD if watches else None
    return ServiceManager(environment.get("NOTIFY_SOCKET", ""), every_s)


class FileOutcome(StrEnum):
    """The outcome for one file."""

    WRITTEN = "written"
    UNCHANGED = "unchanged"
    KEPT = "kept because it was created or edited by someone else"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True)
class UnitFile:
    """A file to install, with its path relative to the root folder."""

    path: Path
    text: str

    @property
    def checksummed(self) -> str:
        """The text with its checksum header."""
        return f"{_CHECKSUM_HEADER}{_hash_text(self.text)}\n{self.text}"


def load_unit_files(program: Path = Path("fieldcam")) -> tuple[UnitFile, ...]:
    """Return the bundled systemd and udev files, edited to run the executable `program`."""
    started = shlex.quote(str(program)).replace("%", "%%")
    found = sorted(path for path in BUNDLED_FOLDER.rglob("*") if path.is_file())
    return tuple(
        UnitFile(
            _get_destination(path),
            _COMMAND_PATTERN.sub(lambda _: started, path.read_text(encoding="utf-8")),
        )
        for path in found
    )


def install_units(root: Path, program: Path) -> Iterator[tuple[Path, FileOutcome]]:
    """Install the bundled systemd and udev files, yielding each path and its outcome.

    Files are placed under `root`. A file that was edited since its installation is not overwritten.

    Raises:
        StorageError: If a file cannot be written.
    """
    for file in load_unit_files(program):
        target = root / file.path
        found = _read_text(target) if target.exists() else None
        if found == file.checksummed:
            yield target, FileOutcome.UNCHANGED
        elif found is None or _is_unmodified(found):
            write_durably(target, file.checksummed.encode())
            yield target, FileOutcome.WRITTEN
        else:
            yield target, FileOutcome.KEPT


def link_program(root: Path, program: Path) -> tuple[Path, FileOutcome]:
    """Link the program into /usr/local/bin under `root`, unless that name is taken.

    Return the link's path and what was done to it.
    """
    link = root / PROGRAM
    if link.resolve() == program.resolve():
        return link, FileOutcome.UNCHANGED
    if link.exists():
        return link, FileOutcome.KEPT
    link.unlink(missing_ok=True)  # Remove a broken link.
    make_folder(link.parent)
    link.symlink_to(program)
    return link, FileOutcome.WRITTEN


def unlink_program(root: Path, program: Path) -> Iterator[tuple[Path, FileOutcome]]:
    """Remove the /usr/local/bin link under `root` if it points to `program`.

    Yield the link's path and the outcome if it was removed, and nothing otherwise.
    """
    link = root / PROGRAM
    if link.is_symlink() and link.readlink() == program:
        link.unlink()
        yield link, FileOutcome.REMOVED


def uninstall_units(root: Path) -> Iterator[tuple[Path, FileOutcome]]:
    """Remove installed systemd and udev files, yielding each path and its outcome.

    Files from other fieldcam versions are removed too. Files edited since installation are kept.
    """
    bundled = {root / file.path for file in load_unit_files()}
    folders = [root / folder for folder in (UNITS, RULES, *_BY_FOLDER)]
    for path in sorted(path for folder in folders for path in folder.rglob("*")):
        # Links belong to systemd, which creates them when a unit is enabled.
        if path.is_symlink() or not path.is_file():
            continue
        if _is_unmodified(_read_text(path)):
            path.unlink()
            if path.parent not in folders:
                with suppress(OSError):  # The folder may hold other files.
                    path.parent.rmdir()
            yield path, FileOutcome.REMOVED
        elif path in bundled:
            yield path, FileOutcome.KEPT


def _get_destination(path: Path) -> Path:
    """Return where a bundled systemd or udev file is installed, relative to the root."""
    below = path.relative_to(BUNDLED_FOLDER)
    if path.suffix == ".rules":
        return RULES / below
    named = next((folder for folder in _BY_FOLDER if folder.name == path.parent.name), UNITS)
    return named / (below if named is UNITS else below.name)


def _read_text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def _is_unmodified(text: str) -> bool:
    header, _, rest = text.partition("\n")
    return header == f"{_CHECKSUM_HEADER}{_hash_text(rest)}"


def _hash_text(text: str) -> str:
    return sha256(text.encode()).hexdigest()


def format_unit_message(unit: str, monitor: Mapping[str, str], at: datetime) -> str:
    """Return the operator's message for a failed systemd unit, with the time and reason.

    For the USB stick unit, the message instead says that the stick is safe to remove. `monitor`
    holds the MONITOR_* variables that systemd sets.
    """
    if unit == STICK:
        return _SAFE_TO_REMOVE
    result = monitor.get("MONITOR_SERVICE_RESULT", "")
    status = monitor.get("MONITOR_EXIT_STATUS", "")
    reason = _explain_result(result, status)
    if unit == BACKUP and status == str(ExitCode.STORAGE.value):
        reason = "The drive may be full, or a file corrupted."
    elif unit == BACKUP and status == str(ExitCode.REMOTE.value):
        reason = "This laptop has never used that drive, or it was unplugged."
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
    folder = _get_message_folder()
    messages = []
    with suppress(OSError):
        for path in sorted(folder.glob("*.txt") if folder else (), key=lambda p: p.stat().st_mtime):
            messages.append(path.read_text(encoding="utf-8", errors="replace").strip())
            path.unlink()
    return tuple(messages)


def _get_message_folder() -> Path | None:
    state = get_user_folder(UserFolder.STATE)
    return None if state is None else state / "fieldcam" / "units"
