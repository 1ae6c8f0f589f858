"""What must hold on every operating system. The portable tests run these on Windows too."""

import os
import platform
import plistlib
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from unittest.mock import Mock

import psutil
import pytest

import fieldcam
from fieldcam._util import system
from fieldcam._util.atomic import write_durably, write_folder_durably, write_target
from fieldcam._util.limits import MIB, FileLimits, read_in_subprocess
from fieldcam.errors import ExitCode, InputError, StorageError
from fieldcam.storage.store.folder import FolderLock, open_data_folder
from fieldcam.storage.store.store import open_store
from fieldcam.storage.sync.remotes import normalize_address, open_remote
from fieldcam.storage.sync.transport import FolderTransport
from fieldcam.types import DataKind
from fieldcam.ui.cli import main

NOT_FOR_EVERYONE = (
    "__main__",
    "terminal_guard",
    "posix_terminal",
    "postgres",
    "pixel_view",
    "genapi.evaluator",
)
"""The last one needs the environment that `genapi/library.py` gives its process."""


def test_every_module_can_be_imported() -> None:
    for module in walk_packages(fieldcam.__path__, "fieldcam."):
        if not module.name.endswith(NOT_FOR_EVERYONE):
            import_module(module.name)


def test_lock_is_exclusive_only_when_nobody_shares_it(tmp_path: Path) -> None:
    with closing(FolderLock(tmp_path)) as own:
        with closing(FolderLock(tmp_path)), own.try_exclusive() as acquired:
            assert not acquired
        with closing(FolderLock(tmp_path)) as other, other.try_exclusive() as acquired:
            assert not acquired  # The failed attempt left the shared lock in place.
        with own.try_exclusive() as acquired:
            assert acquired


def test_bytes_are_written_unchanged(tmp_path: Path) -> None:
    write_durably(tmp_path / "é/file", b"a\nb\r\n\x1ac")
    with open(system.open_descriptor(tmp_path / "é/file"), "rb") as file:  # noqa: PTH123
        assert file.read() == b"a\nb\r\n\x1ac"


def test_new_folder_replaces_an_empty_one(tmp_path: Path) -> None:
    (tmp_path / "empty").mkdir()
    write_folder_durably(tmp_path / "empty", {"file": b"new"})
    assert (tmp_path / "empty/file").read_bytes() == b"new"


@pytest.mark.parametrize("refusals", [2, 3])
def test_blocked_rename_is_retried_and_then_keeps_the_old_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, refusals: int
) -> None:
    (path := tmp_path / "sizes.xlsx").write_bytes(b"old")
    replace, attempts = system.files._replace, iter(range(10))

    def blocked(source: Path, target: Path) -> None:
        if next(attempts) < refusals:
            raise PermissionError(13, "Access is denied")
        replace(source, target)

    monkeypatch.setattr(system.files, "RENAME_DELAYS_S", (0, 0))
    monkeypatch.setattr(system.files, "_replace", blocked)
    if refusals == 2:
        write_target(path, b"new")
    else:
        with pytest.raises(InputError, match="Excel"):
            write_target(path, b"new")
    assert [each.read_bytes() for each in tmp_path.iterdir()] == [[b"new", b"old"][refusals - 2]]


@pytest.mark.parametrize("name", ["con.csv", "NUL", "Com1.html", "what?.csv", "x" * 250])
def test_name_that_windows_refuses_is_an_error_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setattr(system.files, "_IS_WINDOWS", True)
    with pytest.raises(InputError, match="Windows"):
        write_target(tmp_path / name, b"")
    write_target(tmp_path / "control.csv", b"")


@pytest.mark.parametrize("name", ["OneDrive - Farm", "Dropbox", "Library/Mobile Documents"])
def test_no_data_folder_is_created_in_the_cloud(tmp_path: Path, name: str) -> None:
    with pytest.raises(StorageError, match="corrupt"):
        open_data_folder(tmp_path / name / "data", DataKind.FIELD)
    assert not any(tmp_path.iterdir())


def test_absolute_path_is_a_folder_and_not_a_host(tmp_path: Path) -> None:
    assert isinstance(open_remote(normalize_address(str(tmp_path / "new"))), FolderTransport)


@pytest.mark.parametrize("command", ["camera list", "systemd install", "sync office:inbox"])
def test_linux_only_commands_say_so(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    command: str,
) -> None:
    open_store(tmp_path, DataKind.FIELD).close()
    monkeypatch.setattr(system, "IS_LINUX", False)
    assert main(["--data", str(tmp_path), *command.split()]) == ExitCode.BAD_INPUT
    assert "works only on Linux" in capsys.readouterr().err


def spin(path: Path) -> None:
    while True:
        pass


def hoard(path: Path) -> None:
    kept = [b"x" * 50 * MIB for _ in range(10)]
    time.sleep(len(kept))


@pytest.mark.integration
@pytest.mark.parametrize("read", [spin, hoard])
def test_runaway_parser_is_stopped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, read: Callable[[Path], None]
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parent))
    monkeypatch.setattr("fieldcam._util.limits.WAIT_PER_CPU_S", 1000)
    with pytest.raises(InputError, match=r"too long|too large"):
        read_in_subprocess(read, tmp_path, FileLimits("file", 1, max_cpu_s=2))


def test_child_ends_with_its_parent() -> None:
    child = "import sys, time; from fieldcam._util.system import exit_with_parent as watch;"
    child += "import os; watch(int(sys.argv[1])); print(os.getpid(), flush=True); time.sleep(999)"
    parent = "import os, subprocess, sys;"
    parent += "subprocess.run([sys.executable, '-c', sys.argv[1], str(os.getpid())])"
    with subprocess.Popen([sys.executable, "-c", parent, child], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert psutil.pid_exists(int(process.stdout.readline()))
        process.kill()
        assert process.stdout.read() == b""  # The pipe closes when the child is gone too.


@pytest.mark.skipif(not system.IS_LINUX, reason="only Linux can lack a desktop")
@pytest.mark.parametrize("display", ["", ":0"])
def test_page_opens_only_on_a_desktop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, display: str
) -> None:
    (tmp_path / "xdg-open").write_text('#!/bin/sh\n: > "$1"\n')
    (tmp_path / "xdg-open").chmod(0o755)
    for name, value in {"PATH": str(tmp_path), "DISPLAY": display, "WAYLAND_DISPLAY": ""}.items():
        monkeypatch.setenv(name, value)
    system.open_in_browser(tmp_path / "my report.html")
    assert (tmp_path / "my report.html").exists() == bool(display)


def test_machine_is_identified() -> None:
    assert system.read_boot_id()
    assert 0 < system.count_cores() <= (os.cpu_count() or 1)
    assert system.get_uptime_ns() <= system.get_uptime_ns()


HOLDING_THREADS = """
import psutil, threading
from fieldcam._util import system

def measure_mb():
    return psutil.Process().memory_info().rss >> 20

def work():
    blocks = [b"x" * 50_000 for _ in range(600)]
    kept.extend(blocks[::100] + blocks[-1:])  # These pin the rest of the heap.
    del blocks
    done.release()
    threading.Event().wait()

kept, done, before_mb = [], threading.Semaphore(0), measure_mb()
system.keep_heap_small()
for _ in range(5):
    threading.Thread(target=work, daemon=True).start()
    done.acquire()
print(measure_mb() - before_mb)
system.release_memory()
print(measure_mb() - before_mb)
"""
"""A program in which five threads each use 30 MB in turn. It prints what it holds afterward."""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc has a heap per thread")
def test_memory_that_threads_freed_is_reused_and_then_released() -> None:
    printed = subprocess.check_output([sys.executable, "-c", HOLDING_THREADS])
    reused_mb, released_mb = map(int, printed.split())
    assert reused_mb < 60 and released_mb < 15


@pytest.mark.skipif(not system.IS_LINUX, reason="it imitates sysfs")
def test_internal_disks_are_not_drives(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    disks = {
        "sda": ("ata1", ""),
        "sdb": ("usb2/2-1", ""),
        "mmcblk0": ("mmc0", "MMC"),
        "mmcblk1": ("mmc1", "SD"),
    }
    mounts = [Mock(device="D:", mountpoint="/media/D", opts="rw,fixed")]
    mounts.append(Mock(device="E:", mountpoint="/media/E", opts="ro,removable"))
    for name, (bus, kind) in disks.items():
        disk = tmp_path / bus / name
        write_durably(disk / "device/type", kind.encode())
        write_durably(disk / f"{name}p1/partition", b"1")
        (tmp_path / f"{name}p1").symlink_to(disk / f"{name}p1")
        mounts.append(Mock(device=f"/dev/{name}p1", mountpoint=f"/media/{name}", opts="rw"))
    monkeypatch.setattr(system.drives, "BLOCK_DEVICES", tmp_path)
    monkeypatch.setattr(psutil, "disk_partitions", lambda: mounts)
    assert [root.name for root in system.list_media_drives()] == ["E", "mmcblk1", "sdb"]


def identify_disks(
    folder: Path, patch: pytest.MonkeyPatch, platform_name: str, kinds: dict[str, str]
) -> list[str]:
    """Return the disks of some volumes, given as file systems by device, on another system."""
    mounts = [Mock(device=key, fstype=kinds[key], mountpoint=folder / key) for key in kinds]
    for mount in mounts:
        (mount.mountpoint / "sync").mkdir(parents=True)
    patch.setattr(psutil, "disk_partitions", lambda **_: mounts)
    patch.setattr(system.drives, "sys", Mock(platform=platform_name))
    return [system.identify_disk(mount.mountpoint / "sync") for mount in mounts]


def test_partitions_on_windows_are_one_disk_and_emmc_is_no_drive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk_and_bus = {"C": (0, 12), "D": (0, 12), "USB": (1, 7), "VHD": (2, 15)}

    def answer(device: str, control_code: int) -> list[int] | None:
        if device not in disk_and_bus:
            return None
        disk, bus = disk_and_bus[device]
        return {0x2D1080: [7, disk, len(device)], 0x2D1400: [0] * 7 + [bus]}[control_code]

    monkeypatch.setattr(system.drives, "_query_windows_volume", answer)
    kinds = dict.fromkeys([*disk_and_bus, "cloud"], "NTFS")
    first, second, usb, *others = identify_disks(tmp_path, monkeypatch, "win32", kinds)
    assert first == second != usb and system.UNKNOWN_DISK not in (first, usb)
    assert others == [system.UNKNOWN_DISK] * 2
    for mount in psutil.disk_partitions():
        mount.opts = "rw,fixed"
    monkeypatch.setattr(system.drives, "is_media_path", bool)
    assert system.list_media_drives() == [tmp_path / "USB"]


def test_volumes_on_macos_are_on_their_physical_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = {"APFSPhysicalStores": [{"APFSPhysicalStore": "disk0s2"}]}
    volumes = {
        "disk3s5": store | {"ParentWholeDisk": "disk3"},
        "disk0s4": {"ParentWholeDisk": "disk0"},
        "disk4s1": {"ParentWholeDisk": "disk4", "BusProtocol": "USB"},
        "disk5s1": {"ParentWholeDisk": "disk5", "BusProtocol": "Disk Image"},
        "cloud": {"Error": True},
    }
    monkeypatch.setattr(system.drives, "_describe_on_macos", lambda k: plistlib.dumps(volumes[k]))
    kinds = dict.fromkeys(volumes, "apfs") | {"server": "smbfs"}
    *disks, share = identify_disks(tmp_path, monkeypatch, "darwin", kinds)
    assert disks == ["disk0", "disk0", "disk4", system.UNKNOWN_DISK, system.UNKNOWN_DISK]
    assert share not in disks
