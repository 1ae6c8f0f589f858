"""Process inspection through /proc, and signal handling for test processes."""

import gc
import os
import signal
import threading
from contextlib import suppress
from pathlib import Path

_TERMINATION_SIGNALS = (signal.SIGHUP, signal.SIGQUIT, signal.SIGTERM) if os.name == "posix" else ()


def stop_inheriting_signal_handling() -> None:
    """Make subprocesses start with default signal handling, however the tests were started.

    `nohup` ignores SIGHUP, and a shell ignores SIGINT and SIGQUIT in background jobs. An ignored
    signal stays ignored across exec, but a handled one is reset to its default. A handler that does
    nothing therefore protects this process as before and is not passed on.
    """
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in _TERMINATION_SIGNALS:
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


def restore_default_signal_handling() -> None:
    """Reset the termination signals in a forked child, which inherits Python's handlers."""
    for number in _TERMINATION_SIGNALS:
        signal.signal(number, signal.SIG_DFL)


def count_threads_and_open_files() -> tuple[int, int]:
    """Count this process's threads and file descriptors, for a leak test."""
    return threading.active_count(), len(list(Path("/proc/self/fd").iterdir()))


def take_leak_baseline() -> tuple[int, int]:
    """Count threads and file descriptors after collecting the garbage of earlier tests."""
    gc.collect()
    return count_threads_and_open_files()


def children(parent: int) -> list[int]:
    """Return the children of all threads; the kernel may omit some while the process is busy."""
    found: list[int] = []
    with suppress(OSError):
        for task in Path(f"/proc/{parent}/task").iterdir():
            found += map(int, (task / "children").read_text().split())
    return found


def cpu_s(process: int) -> float:
    """Return the CPU time used so far by all threads of a process."""
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def resident_mib(process: int) -> float:
    """Return the current resident memory of a process."""
    pages = int(Path(f"/proc/{process}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / (1 << 20)
