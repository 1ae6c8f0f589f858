"""USB drives that are pulled as soon as a command has ended, on a real kernel in QEMU.

The guest runs this module. It pulls a drive by taking it offline, after which every write fails.
Each file that could be read before must then be the same when the drive is mounted again.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path
from time import sleep
from typing import NamedTuple
from unittest.mock import patch

from support import guest_kernel
from support.sync import Laptop, Office

from fieldcam._util.atomic import write_folder_durably
from fieldcam.errors import ExitCode
from fieldcam.storage.store.folder import DATABASE_NAME, LOCK_NAME, RESERVE_NAME
from fieldcam.ui.cli.main import main
from fieldcam.workflows.syncing import find_drives

PHOTOS = 3
CONTROL = "a sync that, to prove the check, omits the second flush"
FORMATTERS = {"vfat": ("mkfs.vfat", "-F", "32"), "exfat": ("mkfs.exfat",)}
DRIVE_BYTES = 300_000_000
MODULES = (
    "xhci-pci", "crct10dif_generic", "crc64_rocksoft_generic", "sd_mod", "usb-storage",
    "vfat", "exfat", "nls_cp437", "nls_ascii", "nls_utf8",
)  # fmt: skip
_MARK = "pull: "
_REBUILT_FILES = (DATABASE_NAME, LOCK_NAME, RESERVE_NAME)
_MEDIA = Path("/media")


class Pull(NamedTuple):
    """What a drive held when it was pulled, and how much of that it lost."""

    file_system: str
    action: str
    files: int
    lost_files: int


def find_skip_reason() -> str:
    """Return why the drives cannot be emulated, or an empty string if they can."""
    if not all(shutil.which(command[0]) for command in FORMATTERS.values()):
        return "needs dosfstools and exfatprogs"
    return guest_kernel.find_skip_reason()


def run_pulls(folder: Path) -> list[Pull]:
    """Boot a guest with a drive of each file system, and return the outcome of each pull."""
    devices = ["-device", "qemu-xhci"]
    for file_system, formatter in FORMATTERS.items():
        image = folder / f"{file_system}.img"
        image.touch()
        os.truncate(image, DRIVE_BYTES)
        subprocess.run([*formatter, image], check=True, capture_output=True)
        devices += ["-drive", f"if=none,id={file_system},format=raw,file={image}"]
        devices += ["-device", f"usb-storage,drive={file_system},serial={file_system}"]
    console = guest_kernel.run_in_guest(folder, Path(__file__), MODULES, devices)
    _, is_finished, report = console.partition(_MARK)
    assert is_finished, console
    return [Pull(*row) for row in json.loads(report.splitlines()[0])]


class _Drive:
    """One of the guest's USB drives."""

    def __init__(self, file_system: str) -> None:
        self.file_system = file_system
        self.root = _MEDIA / file_system
        self.root.mkdir()
        while (disk := self._find_disk()) is None:
            sleep(0.5)
        self._disk = disk

    def _find_disk(self) -> Path | None:
        for serial in Path("/sys/bus/usb/devices").glob("*/serial"):
            if serial.read_text().strip() == self.file_system:
                return next(serial.parent.glob("*/host*/target*/*/block/sd?"), None)
        return None

    def plug_in(self) -> None:
        (self._disk / "device/state").write_text("running\n")
        _run("mount", "-t", self.file_system, f"/dev/{self._disk.name}", self.root)

    def pull(self) -> None:
        (self._disk / "device/state").write_text("offline\n")

    def unmount(self) -> None:
        _run("umount", self.root)

    def hash_files(self) -> set[tuple[Path, str]]:
        paths = (path for path in self.root.rglob("*") if not path.name.startswith(_REBUILT_FILES))
        return {(path, sha256(path.read_bytes()).hexdigest()) for path in paths if path.is_file()}


def _run(*command: str | Path) -> None:
    subprocess.run([str(shutil.which("busybox", path="/usr/bin:/bin")), *command], check=True)


def _run_fieldcam(machine: Laptop, *arguments: str | Path) -> None:
    assert main(["--data", str(machine.path), *map(str, arguments)]) == ExitCode.OK


def _iter_pulls(drive: _Drive) -> Iterator[Pull]:
    laptop = Laptop(Path("/run", drive.file_system, "laptop"))
    laptop.walk(*range(11, 11 + PHOTOS))
    office = Office(laptop.path.with_name("office"))
    office.admit(laptop)
    inbox = drive.root / "orchard"
    on_drive = Office(drive.root / "data")

    def ingest_into_drive() -> None:
        on_drive.admit(laptop)
        on_drive.ingest(inbox)

    def sync_with_one_flush() -> None:
        with (
            patch("fieldcam._util.system.files.flush_entry"),
            patch("fieldcam._util.system.flush_entry"),
        ):
            laptop.send(drive.root / "control")

    actions: dict[str, Callable[[], object]] = {
        "a sync": lambda: _run_fieldcam(laptop, "sync", inbox),
        "an ingest": lambda: _run_fieldcam(office, "office", "ingest", inbox),
        "an ingest that replaces a receipt": lambda: office.ingest(inbox),
        "a backup": lambda: _run_fieldcam(laptop, "backup", drive.root / "backup"),
        "a walk with the data folder on it": lambda: on_drive.walk(*range(11, 11 + PHOTOS)),
        "an ingest with the data folder on it": ingest_into_drive,
        "an export": lambda: write_folder_durably(drive.root / "export", {"a/b.csv": b"1,2\n"}),
        CONTROL: sync_with_one_flush,
    }
    drive.plug_in()
    assert [offered.name for offered in find_drives(laptop.path)] == [drive.file_system]
    for action, run in actions.items():
        run()
        before = drive.hash_files()
        drive.pull()
        drive.unmount()
        drive.plug_in()
        yield Pull(drive.file_system, action, len(before), len(before - drive.hash_files()))
    assert laptop.send(inbox) == [(0, 0), (0, 0)], "mounting again made the files unverified"
    _check_pull_during_ingest(drive, laptop, office)


def _check_pull_during_ingest(drive: _Drive, laptop: Laptop, office: Office) -> None:
    """Assert that the ingest fails, although the drive's folders are still in the cache."""
    inbox = drive.root / "orchard"
    laptop.walk(21)
    laptop.send(inbox)
    drive.pull()
    assert main(["--data", str(office.path), "office", "ingest", str(inbox)]) != ExitCode.OK
    drive.unmount()


def _pull_in_guest() -> None:
    # Emulation is so slow that the kernel's periodic writeback would hide a missing flush.
    Path("/proc/sys/vm/dirty_writeback_centisecs").write_text("0")
    Path("/proc/sys/kernel/printk").write_text("1")
    for folder in (_MEDIA, "/run"):
        _run("mount", "-t", "tmpfs", "none", folder)
    os.environ.update(HOME="/run", TMPDIR="/run")
    pulls = [pull for file_system in FORMATTERS for pull in _iter_pulls(_Drive(file_system))]
    sys.stdout.write(f"{_MARK}{json.dumps(pulls)}\n")


if __name__ == "__main__":
    _pull_in_guest()
