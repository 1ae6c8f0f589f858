"""Opening, flushing, renaming and locking of files."""

import ctypes
import errno
import os
import re
import stat
import sys
import time
from contextlib import suppress
from pathlib import Path

if sys.platform == "win32":
    import msvcrt
else:
    import fcntl

_IS_WINDOWS = sys.platform == "win32"
RENAME_DELAYS_S = (0.01, 0.03, 0.1, 0.3, 0.6, 1.0) if _IS_WINDOWS else ()
"""Windows can't rename an open file, and virus scanners open every new one for a moment."""
_RESERVED_NAME = re.compile(r'(?i)(con|prn|aux|nul|com\d|lpt\d) *(\..*)?|.*[<>:"|?*].*|.*[. ]')
_MAX_WINDOWS_PATH, _TEMP_NAME = 259, 38
"""In characters. Each file is first written under a temporary name."""
_FLUSHABLE_TYPES = (stat.S_IFREG, stat.S_IFDIR)
_MOVEFILE_REPLACE_EXISTING, _MOVEFILE_WRITE_THROUGH = 1, 8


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
    if _IS_WINDOWS and source.is_dir() and target.is_dir():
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
    if _IS_WINDOWS and _RESERVED_NAME.fullmatch(path.name):
        return f"Windows does not allow the name {path.name}."
    if (
        _IS_WINDOWS
        and len(str(path.absolute().parent / path.name.ljust(_TEMP_NAME))) > _MAX_WINDOWS_PATH
    ):
        return "The path is too long for Windows."
    return ""


def is_readable(path: Path) -> bool:
    """Return whether the effective user has permission to read a file, or the files in a folder."""
    mode = os.R_OK | os.X_OK if path.is_dir() else os.R_OK
    return os.access(path, mode, effective_ids=not _IS_WINDOWS)


def is_writable(path: Path) -> bool:
    """Return whether the effective user has permission to write to a file or folder."""
    return os.access(path, os.W_OK, effective_ids=not _IS_WINDOWS)


def is_root_in_user_folder(folder: Path) -> bool:
    """Return whether root runs this process, and an existing folder belongs to another user."""
    return sys.platform != "win32" and os.geteuid() == 0 and folder.stat().st_uid != 0
