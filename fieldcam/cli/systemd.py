"""`fieldcam systemd`: installing and removing the units that run fieldcam automatically."""

from __future__ import annotations

import argparse
import os
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path

from fieldcam._util import system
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
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group
from fieldcam.cli.console import emit, narrate
from fieldcam.errors import StorageError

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


def register(commands: Subparsers[Parser]) -> None:
    """Register the `systemd` commands."""
    actions = add_group(commands, "systemd", "run fieldcam automatically on this laptop")
    install = add_command(actions, "install", "install the units and udev rules", _run_install)
    remove = add_command(actions, "remove", "remove the installed files", _run_remove)
    root_help = "the root folder of an offline system"
    for command in (install, remove):
        command.add_argument("--root", type=Path, default=SYSTEM, metavar="DIR", help=root_help)
    add_command(actions, "print", "print the files that would be installed", _run_print)
    notify = add_command(
        actions, "notify", "report a systemd unit's result to the app", _run_notify
    )
    notify.add_argument(
        "unit", help="the unit's name (the result is read from systemd's MONITOR_ variables)"
    )


def _run_install(arguments: argparse.Namespace) -> None:
    """Run `fieldcam systemd install`: write the units, udev rules and program link.

    On the real system root, also create the service's users and folders and reload systemd and
    udev.
    """
    system.require_linux("systemd")
    root, program = arguments.root.absolute(), _get_program()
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


def _run_remove(arguments: argparse.Namespace) -> None:
    """Run `fieldcam systemd remove`: disable and stop the units, and delete their files."""
    system.require_linux("systemd")
    root, program = arguments.root.absolute(), _get_program()
    _check_permissions(root, "remove", program)
    enabled = [file.path.name for file in load_unit_files() if "\n[Install]\n" in file.text]
    _run_tool("systemctl", "--quiet", f"--root={root}", "disable", *enabled)
    if root == SYSTEM and _is_booted():
        _run_tool("systemctl", "stop", "fieldcam-*")
    _report([*uninstall_units(root), *unlink_program(root, program)])
    if root == SYSTEM:
        _reload()
        narrate(DATA_KEPT_NOTICE)


def _run_print(arguments: argparse.Namespace) -> None:
    """Print the systemd units and other files that `install` would write."""
    emit(
        "\n".join(
            f"# /{file.path}\n{file.text}" for file in load_unit_files(_get_program())
        ).rstrip()
    )


def _run_notify(arguments: argparse.Namespace) -> None:
    """Save and print a timestamped message about the outcome of a systemd unit."""
    message = format_unit_message(arguments.unit, os.environ, datetime.now())
    save_unit_message(arguments.unit, message)
    emit(message)


def _report(outcomes: Iterable[tuple[Path, FileOutcome]]) -> None:
    for path, outcome in outcomes:
        emit(f"{path}: {outcome}")


def _get_program() -> Path:
    return Path(PYTHON[0]).with_name("fieldcam")


def _check_permissions(root: Path, action: str, program: Path) -> None:
    """Raise StorageError unless the system folders are writable."""
    for folder in (root / UNITS, root / RULES):
        existing = next(each for each in (folder, *folder.parents) if each.exists())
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
