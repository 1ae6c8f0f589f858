"""The signals, priority, memory and limits of this process."""

import ctypes
import errno
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

if sys.platform == "win32":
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

_M_TRIM_THRESHOLD, _M_MMAP_THRESHOLD, _M_ARENA_MAX = -1, -3, -8
_PR_SET_PDEATHSIG = 1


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
