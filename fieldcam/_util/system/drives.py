"""Finding removable drives, and telling disks apart."""

import ctypes
import os
import re
import subprocess
import sys
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

MEDIA_FOLDERS = tuple(map(Path, ("/run/media", "/media", "/Volumes", "/mnt")))
"""The usual mount points of removable and network drives."""
MOUNTS, BLOCK_DEVICES = Path("/proc/self/mounts"), Path("/sys/class/block")
UNKNOWN_DISK = ""
"""Stands for memory, and for a disk image or a view of other folders, which may be on any disk."""
_WITHOUT_INODES = re.compile(r"fat|msdos|fuse|cifs|smb|udf|vboxsf|9p", re.IGNORECASE)
_VIEW_OR_MEMORY = re.compile(
    r"tmpfs|ramfs|devtmpfs|overlay|ecryptfs|fuse(\.(?!sshfs|s3fs|glusterfs).*)?"
)
_NETWORK = re.compile(r"smbfs|nfs|afpfs|webdav")
_FILE_SHARE_ALL = 7
_IOCTL_STORAGE_QUERY_PROPERTY, _BUS_TYPE_INDEX = 0x2D1400, 7
_IOCTL_STORAGE_GET_DEVICE_NUMBER = 0x2D1080
_EXTERNAL_WINDOWS_BUSES = (4, 7)
"""FireWire and USB. A fixed disk on the bus SD is built-in eMMC, since cards are removable."""
_DISK_IMAGE_BUS = 15


class _Mount(NamedTuple):
    root: Path
    device: str
    kind: str
    """The type of its file system."""


def is_out_of_inodes(folder: Path) -> bool:
    """Return whether a folder's file system can't hold another file, however small."""
    if sys.platform == "win32":
        return False
    found = os.statvfs(folder)
    return found.f_files > 0 and found.f_favail == 0


def is_media_path(path: Path) -> bool:
    """Return whether an absolute path is where removable and network drives appear."""
    if sys.platform == "win32":
        return path.drive.upper() != os.environ.get("SYSTEMDRIVE", "C:").upper()
    return any(path.is_relative_to(folder) for folder in MEDIA_FOLDERS)


def is_mounted(folder: Path) -> bool:
    """Return whether a folder is on a mounted removable or network drive."""
    # On Windows, the root of any drive letter is a mount point, even without a drive.
    present = filter(os.path.exists, (folder, *folder.parents))
    return any(os.path.ismount(path) and is_media_path(path) for path in present)


def is_on_absent_drive(folder: Path) -> bool:
    """Return whether a folder is missing or empty, in the place of a drive that is not mounted."""
    real = Path(os.path.realpath(folder))
    return is_media_path(real) and not is_mounted(real) and not any(real.glob("*"))


def list_media_drives() -> list[Path]:
    """Return the mount points of the drives that are plugged in, without internal disks."""
    import psutil

    # macOS also mounts its own recovery volume there, but hides it.
    shown = (drive for drive in psutil.disk_partitions() if "dontbrowse" not in drive.opts)
    media = (drive for drive in shown if drive.fstype and is_media_path(Path(drive.mountpoint)))
    external = (drive for drive in media if not _is_internal(drive.device, drive.opts))
    return sorted({Path(drive.mountpoint) for drive in external})


def _is_internal(device: str, options: str) -> bool:
    """Return whether a partition is on a disk that is built into the computer."""
    if "fixed" in options.split(","):  # Windows says that of USB hard disks and SSDs too.
        return _read_windows_bus(device) not in _EXTERNAL_WINDOWS_BUSES
    if sys.platform == "darwin":
        return bool(re.search(rb"OrExternalDevice</key>\s*<false/>", _describe_on_macos(device)))
    disk = _find_whole_disk(BLOCK_DEVICES / Path(device).resolve().name)
    if not disk.exists():
        return False
    is_on_usb = any(part.startswith("usb") for part in disk.parts)
    # A Thunderbolt disk is marked at its port, and an SD card differs from eMMC only by its type.
    marks = [disk / "device/type", *(folder / "removable" for folder in (disk, *disk.parents))]
    values = {mark.read_text().strip() for mark in marks if mark.is_file()}
    return not (is_on_usb or values & {"1", "removable", "SD"})


def _read_windows_bus(device: str) -> int | None:
    """Return the STORAGE_BUS_TYPE of a volume such as `D:`, or None if it is unknown."""
    descriptor = _query_windows_volume(device, _IOCTL_STORAGE_QUERY_PROPERTY)
    return descriptor[_BUS_TYPE_INDEX] if descriptor else None


def _query_windows_volume(device: str, control_code: int) -> list[int] | None:
    """Return the 32-bit words of a volume's answer to a control code, or None if it has none."""
    if sys.platform == "win32":
        import _winapi

        answer = (ctypes.c_uint32 * 256)()
        query = (ctypes.c_uint32 * 3)()  # These zeros ask for a STORAGE_DEVICE_DESCRIPTOR.
        with suppress(OSError):
            # A handle without any access needs no administrator.
            path = f"\\\\.\\{Path(device).drive}"
            handle = _winapi.CreateFile(path, 0, _FILE_SHARE_ALL, 0, _winapi.OPEN_EXISTING, 0, 0)
            is_answered = ctypes.windll.kernel32.DeviceIoControl(
                ctypes.c_void_p(handle),
                control_code,
                query,
                ctypes.sizeof(query),
                answer,
                ctypes.sizeof(answer),
                ctypes.byref(ctypes.c_uint32()),
                None,
            )
            _winapi.CloseHandle(handle)
            return list(answer) if is_answered else None
    return None


@cache
def _describe_on_macos(device: str) -> bytes:
    """Return a volume's property list, which is empty if diskutil does not know it."""
    command = "diskutil", "info", "-plist", device
    return subprocess.run(command, capture_output=True, check=False).stdout


def _find_whole_disk(device: Path) -> Path:
    """Return the disk in sysfs that holds a partition, or an encrypted or logical volume."""
    device = device.resolve()
    while below := next((device / "slaves").glob("*"), None):
        device = below.resolve()
    return device.parent if (device / "partition").exists() else device


def _find_mount(folder: Path) -> _Mount | None:
    """Return the mount that holds a resolved path. A Windows network path has none."""
    import psutil

    partitions = psutil.disk_partitions(all=True)
    mounts = {
        Path(partition.mountpoint): (partition.device, partition.fstype)
        for partition in partitions
        if partition.mountpoint
    }
    root = next((path for path in (folder, *folder.parents) if path in mounts), None)
    return None if root is None else _Mount(root, *mounts[root])


def identify_place(folder: Path) -> str:
    """Identify a folder on a drive that renumbers its files on each mount, or else return "".

    The result stays the same if the drive is mounted elsewhere.
    """
    import psutil

    mount = _find_mount(top := folder.resolve())
    if mount is None or not _WITHOUT_INODES.search(mount.kind):
        return ""
    size_bytes = psutil.disk_usage(str(mount.root)).total
    return f"{top.relative_to(mount.root).as_posix()} on {size_bytes} bytes"


def identify_disk(folder: Path) -> str:
    """Identify the disk that holds a folder. All of its partitions count as one."""
    if sys.platform == "linux":
        return _identify_linux_disk(folder)
    mount = _find_mount(folder.resolve())
    if mount is None or _NETWORK.fullmatch(mount.kind):
        return f"share {folder.stat().st_dev}"
    identify = _identify_windows_disk if sys.platform == "win32" else _identify_macos_disk
    return identify(mount.device)


def _identify_windows_disk(device: str) -> str:
    number = _query_windows_volume(device, _IOCTL_STORAGE_GET_DEVICE_NUMBER)
    if number is None or _read_windows_bus(device) == _DISK_IMAGE_BUS:
        return UNKNOWN_DISK
    device_type, device_number, *_ = number
    return f"disk {device_type}:{device_number}"


def _identify_macos_disk(device: str) -> str:
    described = _describe_on_macos(device)
    # The parent of an APFS volume is only its container, so the physical store comes first.
    for key in b"APFSPhysicalStore", b"ParentWholeDisk":
        if disk := re.search(key + rb"</key>\s*<string>(disk\d+)", described):
            return UNKNOWN_DISK if b">Disk Image<" in described else disk[1].decode()
    return UNKNOWN_DISK


def _identify_linux_disk(folder: Path) -> str:
    number = folder.stat().st_dev
    lines = map(str.split, MOUNTS.read_text(errors="surrogateescape").splitlines())
    mounted = {line[1]: (Path(line[0]), line[2]) for line in lines}
    top = folder.resolve()
    candidates = (str(path).replace(" ", r"\040") for path in (top, *top.parents))
    source, kind = next(
        (mounted[device] for device in candidates if device in mounted), (Path(), "")
    )
    if _VIEW_OR_MEMORY.fullmatch(kind):
        return UNKNOWN_DISK
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    if not device.exists() and source.is_relative_to("/dev"):  # btrfs has virtual numbers.
        device = BLOCK_DEVICES / source.resolve().name
    device = device.resolve()
    with suppress(OSError):  # A disk image lives on another disk.
        return identify_disk(Path((device / "loop/backing_file").read_text().strip()).parent)
    return str(_find_whole_disk(device))
