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

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group
from fieldcam.cli.console import emit, narrate
from fieldcam.errors import StorageError
from fieldcam.safe_path import PYTHON
from fieldcam.unattended.unit_files import (
    RULES,
    UNITS,
    Placing,
    link_program,
    put_in_place,
    take_away,
    unit_files,
    unlink_program,
)
from fieldcam.unattended.unit_news import keep_news, unit_sentence

SYSTEM = Path("/")
HIDDEN = (Path("/home"), Path("/root"))
"""The units run as a separate user, who cannot access home folders."""
NEXT = """\
Nothing runs by itself yet. What is wanted, each with `sudo systemctl enable --now`:
  fieldcam-kiosk         the app on the whole screen (apt install cage foot seatd xwayland kbd)
  fieldcam-console       the app on the plain console, in place of the kiosk
  fieldcam-sync.timer    pictures that wait go home, four times an hour, on mains power
  fieldcam-verify.timer  every stored picture is checked, once a week"""
UNSEEN = (
    "Only the camera's udev rule will work, because the units cannot access home folders but need"
)
ELSEWHERE = "Install fieldcam and its Python outside /home, such as in /opt, and run this again."
STAYS = "The user fieldcam and all photos in /var/lib/fieldcam were kept."


def register(commands: Subparsers[Parser]) -> None:
    """Register the `systemd` commands."""
    actions = add_group(commands, "systemd", "run fieldcam automatically on this laptop")
    install = add_command(actions, "install", "install the units and udev rules", _install)
    remove = add_command(actions, "remove", "remove the installed files", _remove)
    of = "the root folder of an offline system"
    for command in (install, remove):
        command.add_argument("--root", type=Path, default=SYSTEM, metavar="DIR", help=of)
    add_command(actions, "print", "print the files that would be installed", _print)
    tell = add_command(actions, "tell", "pass a unit's outcome to the app", _tell)
    tell.add_argument("unit", help="the unit's name; systemd's MONITOR_ variables give the outcome")


def _install(arguments: argparse.Namespace) -> None:
    root, program = arguments.root.absolute(), _program()
    _check_rights(root, "install", program)
    _report([*put_in_place(root, program), link_program(root, program)])
    if root == SYSTEM:
        _run("systemd-sysusers", "fieldcam.conf")
        _run("systemd-tmpfiles", "--create", "fieldcam.conf")
        _reload()
        narrate(NEXT)
    narrate(f"To remove everything, run `{_as_root(root, 'remove', program)}`.")
    for path in (program, Path(PYTHON[0]).resolve()):
        if any(path.is_relative_to(folder) for folder in HIDDEN):
            narrate(f"{UNSEEN} {path}. {ELSEWHERE}")
            return


def _remove(arguments: argparse.Namespace) -> None:
    root, program = arguments.root.absolute(), _program()
    _check_rights(root, "remove", program)
    enabled = [file.place.name for file in unit_files() if "\n[Install]\n" in file.text]
    _run("systemctl", "--quiet", f"--root={root}", "disable", *enabled)
    if root == SYSTEM and _is_booted():
        _run("systemctl", "stop", "fieldcam-*")
    _report([*take_away(root), *unlink_program(root, program)])
    if root == SYSTEM:
        _reload()
        narrate(STAYS)


def _print(arguments: argparse.Namespace) -> None:
    emit("\n".join(f"# /{file.place}\n{file.text}" for file in unit_files(_program())).rstrip())


def _tell(arguments: argparse.Namespace) -> None:
    sentence = unit_sentence(arguments.unit, os.environ, datetime.now())
    keep_news(arguments.unit, sentence)
    emit(sentence)


def _report(placings: Iterable[tuple[Path, Placing]]) -> None:
    for path, fate in placings:
        emit(f"{path}: {fate}")


def _program() -> Path:
    """Return the path of this installation's `fieldcam` command."""
    return Path(PYTHON[0]).with_name("fieldcam")


def _check_rights(root: Path, action: str, program: Path) -> None:
    """Raise StorageError unless the system folders are writable."""
    for folder in (root / UNITS, root / RULES):
        there = next(each for each in (folder, *folder.parents) if each.exists())
        if not os.access(there, os.W_OK):
            raise StorageError(
                f"Writing to {there} requires root.", f"Run: {_as_root(root, action, program)}"
            )


def _as_root(root: Path, action: str, program: Path) -> str:
    """Return the sudo command for an action."""
    other = () if root == SYSTEM else ("--root", str(root))
    return shlex.join(["sudo", str(program), "systemd", action, *other])


def _is_booted() -> bool:
    """Return whether systemd is running, as sd_booted(3) does."""
    return Path("/run/systemd/system").is_dir()


def _reload() -> None:
    if _is_booted():
        _run("systemctl", "daemon-reload")
        _run("udevadm", "control", "--reload")
        _run("udevadm", "trigger", "--subsystem-match=usb")


def _run(tool: str, *arguments: str) -> None:
    """Run a tool if it is installed, reporting a failure without raising."""
    if shutil.which(tool) is None:
        return
    done = subprocess.run([tool, *arguments], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        narrate(f"`{' '.join([tool, *arguments])}` failed: {done.stderr.strip()}")
