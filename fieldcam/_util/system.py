"""The differences between Linux, macOS and Windows.

A lint rule keeps system-specific calls out of all other modules, except for the camera drivers
and the two modules that control a POSIX terminal. Linux uses the kernel's own mechanisms. The other
systems use psutil where they lack one, which is imported late because Linux never needs it.
"""

import ctypes
import errno
import os
import re
import signal
import socket
import stat
import subprocess
import sys
import threading
import time
from contextlib import suppress
from functools import cache
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from pathlib import Path
from typing import NamedTuple

from fieldcam.errors import UnsupportedSystemError

if sys.platform == "win32":
    import msvcrt
    import winreg

    TERMINATION_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGBREAK)
    HANGUP = signal.SIGBREAK
    OVER_LIMIT_STATUSES = (errno.ETIMEDOUT,)
else:
    import fcntl
    import resource

    TERMINATION_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    HANGUP = signal.SIGHUP
    """The signal for a closed terminal."""
    OVER_LIMIT_STATUSES = (errno.ETIMEDOUT, -signal.SIGXCPU, -signal.SIGKILL)
    """The exit statuses of a process that exceeded `limit_resources`."""

IS_LINUX, IS_WINDOWS = sys.platform == "linux", sys.platform == "win32"
RENAME_DELAYS_S = (0.01, 0.03, 0.1, 0.3, 0.6, 1.0) if IS_WINDOWS else ()
"""Windows can't rename an open file, and virus scanners open every new one for a moment."""
MEDIA_FOLDERS = tuple(map(Path, ("/run/media", "/media", "/Volumes", "/mnt")))
"""The usual mount points of removable and network drives."""
MOUNTS, BLOCK_DEVICES = Path("/proc/self/mounts"), Path("/sys/class/block")
_M_TRIM_THRESHOLD, _M_MMAP_THRESHOLD, _M_ARENA_MAX = -1, -3, -8
UNKNOWN_DISK = ""
"""Stands for memory, and for a view of other folders, which may be on any disk."""
_WITHOUT_INODES = re.compile(r"fat|msdos|fuse|cifs|smb|udf|vboxsf|9p", re.IGNORECASE)
_VIEW_OR_MEMORY = re.compile(
    r"tmpfs|ramfs|devtmpfs|overlay|ecryptfs|fuse(\.(?!sshfs|s3fs|glusterfs).*)?"
)
_RESERVED_NAME = re.compile(r'(?i)(con|prn|aux|nul|com\d|lpt\d) *(\..*)?|.*[<>:"|?*].*|.*[. ]')
_MAX_WINDOWS_PATH, _TEMP_NAME = 259, 38
"""In characters. Each file is first written under a temporary name."""
_FLUSHABLE_TYPES = (stat.S_IFREG, stat.S_IFDIR)
_MOVEFILE_REPLACE_EXISTING, _MOVEFILE_WRITE_THROUGH = 1, 8
_FILE_SHARE_ALL, _IOCTL_STORAGE_QUERY_PROPERTY, _BUS_TYPE_INDEX = 7, 0x2D1400, 7
_EXTERNAL_WINDOWS_BUSES = (4, 7, 12)
"""FireWire, USB and SD."""
_PR_SET_PDEATHSIG = 1
_IPV4_OVER_IPV6 = ip_network("192.0.0.0/29")
"""What a phone gives out on a mobile network that has only IPv6 (RFC 7335)."""


def require_linux(what: str) -> None:
    """Raise UnsupportedSystemError on another system. `what` is the message's subject."""
    if not IS_LINUX:
        raise UnsupportedSystemError(
            f"{what} works only on Linux.",
            "Calipers, spreadsheets, saved photos and syncing to a folder work on this computer.",
        )


# Files


def open_descriptor(path: Path, flags: int = os.O_RDONLY, follow_links: bool = True) -> int:
    """Open a file in binary mode, without waiting for the other end if it is a pipe."""
    if sys.platform == "win32":
        if path.is_dir():
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR))
        return os.open(path, flags | os.O_BINARY, 0o644)
    return os.open(path, flags | os.O_NONBLOCK | (0 if follow_links else os.O_NOFOLLOW), 0o644)


def flush_file(descriptor: int) -> None:
    """Wait until a file is on the disk. On Windows, it must be open for writing."""
    if sys.platform == "darwin":
        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)  # A plain fsync skips the drive's cache.
            return
        except OSError as error:
            if error.errno not in (errno.EINVAL, errno.ENOTSUP, errno.ENOTTY):
                raise
    os.fsync(descriptor)


def flush_folder(folder: Path) -> None:
    """Wait until a folder's entries are on the disk. On Windows, `rename` has done that."""
    if sys.platform != "win32":
        _flush_path(folder)


def flush_entry(path: Path) -> None:
    """Wait until a folder's entry for a file or subfolder says where its content is.

    Linux's FAT driver renames by adding an empty entry, which it fills in up to 30 seconds later.
    Flushing the folder does not hasten that.
    """
    if sys.platform != "win32" and stat.S_IFMT(path.lstat().st_mode) in _FLUSHABLE_TYPES:
        _flush_path(path)


def _flush_path(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        flush_file(descriptor)
    except OSError as error:
        if error.errno not in (errno.EINVAL, errno.ENOTSUP):  # Some network drives can't.
            raise
    finally:
        os.close(descriptor)


def rename(source: Path, target: Path) -> None:
    """Move a file or folder atomically, replacing a file or an empty folder at `target`.

    The move is durable once `flush_folder` has been called on the target's folder.
    """
    if IS_WINDOWS and source.is_dir() and target.is_dir():
        target.rmdir()  # Windows never replaces a folder, so there this takes two steps.
    for delay_s in RENAME_DELAYS_S:
        with suppress(PermissionError):
            _replace(source, target)
            break
        time.sleep(delay_s)
    else:
        _replace(source, target)
    flush_entry(target)
    if source.parent != target.parent:
        flush_folder(source.parent)  # FAT would have two entries that share the same content.


def _replace(source: Path, target: Path) -> None:
    if sys.platform == "win32":
        kernel = ctypes.WinDLL("kernel32", use_last_error=True)
        flags = _MOVEFILE_REPLACE_EXISTING | _MOVEFILE_WRITE_THROUGH
        if not kernel.MoveFileExW(str(source), str(target), flags):
            raise ctypes.WinError(ctypes.get_last_error())
    else:
        source.replace(target)


def drop_cached_pages(descriptor: int) -> None:
    """Make the next read of a flushed file come from the disk. Only Linux can do this."""
    if sys.platform == "linux":
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def allocate(descriptor: int, size_bytes: int) -> None:
    """Make an empty file occupy this much disk space."""
    if sys.platform == "linux":
        os.posix_fallocate(descriptor, 0, size_bytes)
    else:
        os.write(descriptor, bytes(size_bytes))


def lock_file(descriptor: int, exclusive: bool) -> bool:
    """Replace the lock on an open file, and return whether that succeeded.

    A shared lock is waited for, but an exclusive one is not. Either ends with the process. The
    filelock library is of no use here, because its shared locks write to a disk that may be full.
    """
    if sys.platform == "win32":
        handle = ctypes.c_void_p(msvcrt.get_osfhandle(descriptor))
        from_start = ctypes.create_string_buffer(32)
        exclusive_at_once = 3
        # The byte is beyond the end of the empty file, so the lock blocks no reader.
        ctypes.windll.kernel32.UnlockFileEx(handle, 0, 1, 0, from_start)
        flags = exclusive_at_once if exclusive else 0
        return bool(ctypes.windll.kernel32.LockFileEx(handle, flags, 0, 1, 0, from_start))
    else:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB if exclusive else fcntl.LOCK_SH)
        except BlockingIOError:
            return False
        return True


def find_name_problem(path: Path) -> str:
    """Return why Windows may refuse a path, or an empty string if it won't or is not in use."""
    if IS_WINDOWS and _RESERVED_NAME.fullmatch(path.name):
        return f"Windows does not allow the name {path.name}."
    if (
        IS_WINDOWS
        and len(str(path.absolute().parent / path.name.ljust(_TEMP_NAME))) > _MAX_WINDOWS_PATH
    ):
        return "The path is too long for Windows."
    return ""


# Drives


def is_writable(path: Path) -> bool:
    """Return whether the effective user has permission to write to a file or folder."""
    return os.access(path, os.W_OK, effective_ids=not IS_WINDOWS)


def is_root_in_user_folder(folder: Path) -> bool:
    """Return whether root runs this process, and an existing folder belongs to another user."""
    return sys.platform != "win32" and os.geteuid() == 0 and folder.stat().st_uid != 0


def is_out_of_inodes(folder: Path) -> bool:
    """Return whether a folder's file system can't hold another file, however small."""
    if sys.platform == "win32":
        return False
    found = os.statvfs(folder)
    return found.f_files > 0 and found.f_favail == 0


def is_media_path(path: Path) -> bool:
    """Return whether an absolute path is where removable and network drives appear."""
    if IS_WINDOWS:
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
        return _is_internal_on_macos(device)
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
    if sys.platform == "win32":
        import _winapi

        descriptor = (ctypes.c_uint32 * 256)()  # STORAGE_DEVICE_DESCRIPTOR
        query = (ctypes.c_uint32 * 3)()  # STORAGE_PROPERTY_QUERY, whose zeros ask for that.
        with suppress(OSError):
            # A handle without any access needs no administrator.
            path = f"\\\\.\\{Path(device).drive}"
            handle = _winapi.CreateFile(path, 0, _FILE_SHARE_ALL, 0, _winapi.OPEN_EXISTING, 0, 0)
            is_answered = ctypes.windll.kernel32.DeviceIoControl(
                ctypes.c_void_p(handle),
                _IOCTL_STORAGE_QUERY_PROPERTY,
                query,
                ctypes.sizeof(query),
                descriptor,
                ctypes.sizeof(descriptor),
                ctypes.byref(ctypes.c_uint32()),
                None,
            )
            _winapi.CloseHandle(handle)
            return descriptor[_BUS_TYPE_INDEX] if is_answered else None
    return None


@cache
def _is_internal_on_macos(device: str) -> bool:
    described = subprocess.run(
        ["diskutil", "info", "-plist", device], capture_output=True, check=False
    )
    return bool(re.search(rb"RemovableMediaOrExternalDevice</key>\s*<false/>", described.stdout))


def _find_whole_disk(device: Path) -> Path:
    """Return the disk in sysfs that holds a partition, or an encrypted or logical volume."""
    device = device.resolve()
    while below := next((device / "slaves").glob("*"), None):
        device = below.resolve()
    return device.parent if (device / "partition").exists() else device


def identify_place(folder: Path) -> str:
    """Identify a folder on a drive that renumbers its files on each mount, or else return "".

    The result stays the same if the drive is mounted elsewhere.
    """
    import psutil

    top = folder.resolve()
    mounts = (partition for partition in psutil.disk_partitions(all=True) if partition.mountpoint)
    kinds = {Path(partition.mountpoint): partition.fstype for partition in mounts}
    root = next((path for path in (top, *top.parents) if path in kinds), None)
    if root is None or not _WITHOUT_INODES.search(kinds[root]):
        return ""
    return f"{top.relative_to(root).as_posix()} on {psutil.disk_usage(str(root)).total} bytes"


def identify_disk(folder: Path) -> str:
    """Identify the drive that holds a folder. On Linux, all its partitions count as one."""
    number = folder.stat().st_dev
    if sys.platform != "linux":
        return f"volume {number}"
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


# The machine


def read_machine_id() -> str:
    """Return the confidential ID of this installation, or an empty string if it has none."""
    if sys.platform == "win32":
        path = r"SOFTWARE\Microsoft\Cryptography"
        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, path) as key:
            return str(winreg.QueryValueEx(key, "MachineGuid")[0])
    if sys.platform == "darwin":
        uuid = ctypes.create_string_buffer(16)
        timeout = (ctypes.c_long * 2)(5, 0)
        if ctypes.CDLL(None).gethostuuid(uuid, timeout) == 0:
            return uuid.raw.hex()
    for name in ("/etc/machine-id", "/var/lib/dbus/machine-id"):
        with suppress(OSError, UnicodeDecodeError):
            if identifier := Path(name).read_text(encoding="ascii").strip():
                return identifier
    return ""


@cache
def read_boot_id() -> str:
    """Return text that changes when the machine restarts."""
    with suppress(OSError):
        return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    import psutil

    return f"booted at {psutil.boot_time():.0f}"


def get_uptime_ns() -> int:
    """Return the time of a monotonic clock that keeps running while the machine is suspended."""
    if sys.platform == "win32":
        return time.monotonic_ns()
    return time.clock_gettime_ns(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


def count_cores() -> int:
    """Return the number of cores that this process's affinity and its container allow."""
    from loky import cpu_count

    return int(cpu_count())


def measure_free_memory_bytes() -> int:
    """Return how much memory new processes can use without swapping."""
    import psutil

    return int(psutil.virtual_memory().available)


def list_network_addresses() -> dict[str, str]:
    """Return the name of each connected network interface by its address, without loopback.

    An interface has an IPv6 address here only if it has no IPv4 address that others can reach.
    """
    import psutil

    connected = {name for name, status in psutil.net_if_stats().items() if status.isup}
    interfaces = {}
    for name, addresses in psutil.net_if_addrs().items():
        if name not in connected:
            continue
        families = socket.AF_INET, socket.AF_INET6
        hosts = [ip_address(each.address) for each in addresses if each.family in families]
        chosen: list[IPv4Address | IPv6Address] = []
        chosen += [host for host in hosts if host.version == 4 and not host.is_loopback]
        if all(host.is_link_local or host in _IPV4_OVER_IPV6 for host in chosen):
            # A browser cannot open a link-local IPv6 address.
            routable = [host for host in hosts if not (host.is_loopback or host.is_link_local)]
            chosen += [host for host in routable if host.version == 6][:1]
        interfaces.update(dict.fromkeys(map(str, chosen), name))
    return interfaces


def open_in_browser(page: Path | str) -> None:
    """Show a file or a URL if there is a desktop. A text browser would take over the terminal."""
    target = str(page.resolve()) if isinstance(page, Path) else page
    with suppress(OSError, subprocess.TimeoutExpired):  # Some launchers wait for the browser.
        if sys.platform == "win32":
            os.startfile(target)
        elif not IS_LINUX or any(map(os.environ.get, ("DISPLAY", "WAYLAND_DISPLAY"))):
            command = ["xdg-open" if IS_LINUX else "open", target]
            nothing = subprocess.DEVNULL
            subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing).wait(5)


def can_draw_app() -> bool:
    """Return whether the terminal understands escape sequences, enabling them on Windows."""
    if sys.platform == "win32":
        kernel = ctypes.windll.kernel32
        mode = ctypes.c_ulong()
        escape_sequences = 4
        console = ctypes.c_void_p(msvcrt.get_osfhandle(1))
        is_console = kernel.GetConsoleMode(console, ctypes.byref(mode))
        return bool(is_console and kernel.SetConsoleMode(console, mode.value | escape_sequences))
    return os.environ.get("TERM", "") not in ("", "dumb", "unknown")


# Processes


def lower_priority(niceness: int, thread_only: bool = False) -> None:
    """Give this process a niceness from 1 to 19. Only Linux can lower a single thread's."""
    with suppress(OSError):  # It may be lower already.
        if sys.platform == "linux":
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id() * thread_only, niceness)
        elif not thread_only:
            import psutil

            psutil.Process().nice(getattr(psutil, "BELOW_NORMAL_PRIORITY_CLASS", niceness))


class CpuUse(NamedTuple):
    """A process's CPU time so far, and whether it is running or waiting for a core right now."""

    time_s: float
    is_runnable: bool


def measure_cpu_use(pid: int) -> CpuUse | None:
    """Return a process's use of the CPU, or None if it has ended.

    Only Linux shows which threads wait for a core. Elsewhere, any process may be waiting while all
    cores have been busy since this thread last asked.
    """
    if sys.platform == "linux":
        try:
            fields = _read_stat(Path(f"/proc/{pid}"))
            threads = list(Path(f"/proc/{pid}/task").iterdir())
        except OSError:
            return None
        states = set()
        for thread in threads:
            with suppress(OSError):
                states.add(_read_stat(thread)[0])
        user_ticks, system_ticks = map(int, fields[11:13])
        return CpuUse((user_ticks + system_ticks) / os.sysconf("SC_CLK_TCK"), b"R" in states)
    import psutil

    try:
        # On Windows, the Python of a virtual environment only launches the real one.
        process = psutil.Process(pid)
        times = [member.cpu_times() for member in (process, *process.children())]
    except psutil.Error:
        return None
    return CpuUse(sum(used.user + used.system for used in times), psutil.cpu_percent() > 90)


def _read_stat(folder: Path) -> list[bytes]:
    """Return the fields of a task's `stat` file, from its state on. Its name may hold spaces."""
    return (folder / "stat").read_bytes().rpartition(b")")[2].split()


def exit_with_parent(parent_pid: int, gracefully: bool = False) -> None:
    """End this process when its parent does, or now if that has happened.

    On Linux, the parent is the thread that started this process, and the kernel acts even while a
    native library holds the interpreter. With `gracefully`, it sends SIGTERM, not SIGKILL.
    """
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGTERM if gracefully else signal.SIGKILL)
        if os.getppid() != parent_pid:
            os._exit(1)
        return
    import psutil

    def watch() -> None:
        with suppress(psutil.NoSuchProcess):
            psutil.Process(parent_pid).wait()
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()


def keep_heap_small() -> None:
    """Make all threads that start from now on share one heap, and keep photos out of it.

    The GNU C library otherwise gives each thread its own, which keeps up to 64 MB after the thread
    has worked on a photo. Other C libraries do not.
    """
    _set_malloc_option(_M_ARENA_MAX, 1)
    # A photo gets its own pages, and a preview does not.
    _set_malloc_option(_M_MMAP_THRESHOLD, 2_000_000)
    # With less, each preview would shrink the heap again.
    _set_malloc_option(_M_TRIM_THRESHOLD, 16_000_000)


def reuse_large_buffers() -> None:
    """Keep freed images in the heap, because new pages cost more than most operations on them."""
    _set_malloc_option(_M_MMAP_THRESHOLD, 32_000_000)
    _set_malloc_option(_M_TRIM_THRESHOLD, 64_000_000)


def _set_malloc_option(option: int, value: int) -> None:
    if sys.platform == "linux":
        with suppress(AttributeError):  # musl has no such function.
            ctypes.CDLL(None).mallopt(option, value)


def enlarge_pipe(descriptor: int) -> int:
    """Let a pipe hold 1 MiB where the system allows it, and return the bytes that surely fit."""
    if sys.platform == "linux":
        with suppress(OSError):
            # A write that is split may leave a part of a page unused.
            return fcntl.fcntl(descriptor, fcntl.F_SETPIPE_SZ, 1 << 20) - resource.getpagesize()
    return 512  # POSIX promises no more.


def release_memory() -> None:
    """Return freed heap memory to the operating system. This does nothing without glibc."""
    if sys.platform == "linux":
        with suppress(AttributeError):  # musl has no such function.
            ctypes.CDLL(None).malloc_trim(0)


def make_expendable() -> None:
    """Write no core dumps, and be the first process to be killed when memory runs out."""
    if sys.platform != "win32":
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        with suppress(OSError):
            Path("/proc/self/oom_score_adj").write_text("800")


def limit_resources(memory_bytes: int, cpu_s: int | None = None) -> None:
    """Limit this process's memory and CPU time.

    Linux raises MemoryError at the memory limit. In all other cases, the process ends with one of
    `OVER_LIMIT_STATUSES`.
    """
    if sys.platform == "linux":
        if cpu_s is not None:
            resource.setrlimit(resource.RLIMIT_CPU, (cpu_s, cpu_s + 1))
        hard = resource.getrlimit(resource.RLIMIT_DATA)[1]
        if hard == resource.RLIM_INFINITY or hard > memory_bytes:
            resource.setrlimit(resource.RLIMIT_DATA, (memory_bytes, hard))
        return
    import psutil

    def watch(process: psutil.Process, until_s: float) -> None:
        while process.memory_info().rss < memory_bytes and time.process_time() < until_s:
            time.sleep(0.05)
        os._exit(errno.ETIMEDOUT)

    # Starting Python is slow on Windows, so it does not count.
    until_s = float("inf") if cpu_s is None else time.process_time() + cpu_s
    threading.Thread(target=watch, args=(psutil.Process(), until_s), daemon=True).start()
