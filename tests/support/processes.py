"""Process inspection through /proc, and signal handling for test processes."""

import gc
import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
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


class LeakBaseline:
    """The threads and file descriptors that this process has before a leak test."""

    def __init__(self) -> None:
        gc.collect()
        self._threads = threading.enumerate()
        self._open_files = len(list(Path("/proc/self/fd").iterdir()))

    def find_leaks(self) -> list[str]:
        """List the new threads and descriptors. Those of earlier tests may end at any time."""
        leaks = [repr(each) for each in threading.enumerate() if each not in self._threads]
        added = len(list(Path("/proc/self/fd").iterdir())) - self._open_files
        return [*leaks, f"{added} file descriptors"] if added > 0 else leaks


@contextmanager
def limit_cpu_time(max_s: float) -> Iterator[None]:
    """Fail if the block uses `max_s` of this thread's CPU time. Other threads do not count."""
    started_s = time.thread_time()
    yield
    assert time.thread_time() - started_s < max_s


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
