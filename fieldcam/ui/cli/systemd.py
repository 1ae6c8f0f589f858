"""`fieldcam systemd`: installing and removing the units that run fieldcam automatically."""

import os
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from fieldcam._util import system
from fieldcam._util.atomic import to_storage_error
from fieldcam._util.command_line import create_group
from fieldcam._util.paths import find_existing_ancestor
from fieldcam._util.subprocesses import PYTHON
from fieldcam._util.systemd import (
    RULES,
    UNITS,
    FileOutcome,
    format_unit_message,
    install_units,
    link_program,
    load_unit_files,
    save_unit_message,
    uninstall_units,
    unlink_program,
)
from fieldcam.errors import StorageError
from fieldcam.ui.cli.console import emit, narrate

SYSTEM = Path("/")
INACCESSIBLE_FOLDERS = (Path("/home"), Path("/root"))
"""The units run as a separate user, who cannot access home folders."""
NEXT_STEPS = """\
No unit is enabled yet. Enable the ones you want with `sudo systemctl enable --now`:
  fieldcam-kiosk         run the app full screen (apt install cage foot seatd xwayland kbd)
  fieldcam-console       run the app on the text console, instead of the kiosk
  fieldcam-sync.timer    push new photos every 15 minutes, on AC power only
  fieldcam-verify.timer  verify all stored photos once a week"""
INACCESSIBLE_WARNING = (
    "Only the camera's udev rule will work, because the units cannot access home folders but need"
)
REINSTALL_HINT = (
    "Install fieldcam and its Python outside /home, such as in /opt, and run this again."
)
DATA_KEPT_NOTICE = "The user fieldcam and all photos in /var/lib/fieldcam were kept."


app = create_group("systemd", "Run fieldcam automatically on this laptop.")


@app.command
def install(*, root: Annotated[Path, Parameter(show_default="/")] = SYSTEM) -> None:
    """Install the units and udev rules.

    Args:
        root: The root folder of an offline system.
    """
    system.require_linux("systemd")
    root = root.absolute()
    program = _get_program()
    _check_permissions(root, "install", program)
    _report([*install_units(root, program), link_program(root, program)])
    if root == SYSTEM:
        _run_tool("systemd-sysusers", "fieldcam.conf")
        _run_tool("systemd-tmpfiles", "--create", "fieldcam.conf")
        _reload()
        narrate(NEXT_STEPS)
    narrate(f"To remove everything, run `{_format_sudo(root, 'remove', program)}`.")
    for path in (program, Path(PYTHON[0]).resolve()):
        if any(path.is_relative_to(folder) for folder in INACCESSIBLE_FOLDERS):
            narrate(f"{INACCESSIBLE_WARNING} {path}. {REINSTALL_HINT}")
            return


@app.command
def remove(*, root: Annotated[Path, Parameter(show_default="/")] = SYSTEM) -> None:
    """Remove the installed files.

    Args:
        root: The root folder of an offline system.
    """
    system.require_linux("systemd")
    root = root.absolute()
    program = _get_program()
    _check_permissions(root, "remove", program)
    enabled = [file.path.name for file in load_unit_files() if "\n[Install]\n" in file.text]
    _run_tool("systemctl", "--quiet", f"--root={root}", "disable", *enabled)
    if root == SYSTEM and _is_booted():
        _run_tool("systemctl", "stop", "fieldcam-*")
    _report([*uninstall_units(root), *unlink_program(root, program)])
    if root == SYSTEM:
        _reload()
        narrate(DATA_KEPT_NOTICE)


@app.command(name="print")
def print_files() -> None:
    """Print the files that would be installed."""
    emit(
        "\n".join(
            f"# /{file.path}\n{file.text}" for file in load_unit_files(_get_program())
        ).rstrip()
    )


@app.command
def notify(unit: str, /) -> None:
    """Report a systemd unit's result to the app.

    Args:
        unit: The unit's name. The result is read from systemd's `MONITOR_` variables.
    """
    message = format_unit_message(unit, os.environ, datetime.now())
    save_unit_message(unit, message)
    emit(message)


def _report(outcomes: Iterable[tuple[Path, FileOutcome]]) -> None:
    for path, outcome in outcomes:
        emit(f"{path}: {outcome}")


def _get_program() -> Path:
    return Path(PYTHON[0]).with_name("fieldcam")


def _check_permissions(root: Path, action: str, program: Path) -> None:
    """Raise StorageError unless the system folders are writable."""
    for folder in (root / UNITS, root / RULES):
        try:
            existing = find_existing_ancestor(folder)
        except OSError as error:
            raise to_storage_error(folder, error) from error
        if not os.access(existing, os.W_OK):
            raise StorageError(
                f"Writing to {existing} requires root.",
                f"Run: {_format_sudo(root, action, program)}",
            )


def _format_sudo(root: Path, action: str, program: Path) -> str:
    other = () if root == SYSTEM else ("--root", str(root))
    return shlex.join(["sudo", str(program), "systemd", action, *other])


def _is_booted() -> bool:
    """Return whether systemd is running, as sd_booted(3) does."""
    return Path("/run/systemd/system").is_dir()


def _reload() -> None:
    """Reload the systemd units and udev rules if systemd is running."""
    if _is_booted():
        _run_tool("systemctl", "daemon-reload")
        _run_tool("udevadm", "control", "--reload")
        _run_tool("udevadm", "trigger", "--subsystem-match=usb")


def _run_tool(tool: str, *arguments: str) -> None:
    """Run a tool if it is installed, reporting a failure without raising."""
    if shutil.which(tool) is None:
        return
    done = subprocess.run([tool, *arguments], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        narrate(f"`{' '.join([tool, *arguments])}` failed: {done.stderr.strip()}")
