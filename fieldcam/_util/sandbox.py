"""Parsing of untrusted files in a subprocess with CPU and memory limits.

This is for libraries that cannot enforce limits themselves, such as those that unpack or build a
whole document at once. The subprocess runs as `python -m fieldcam._util.sandbox MODULE FUNCTION
PATH CPU_S MEMORY_BYTES PARENT_PID`.
"""

import importlib
import logging
import os
import pickle
import resource
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar, cast

from fieldcam._util.limits import FileLimits
from fieldcam._util.processes import PYTHON, exit_with_parent
from fieldcam.errors import FieldcamError

Found = TypeVar("Found")

WAIT_PER_CPU_S = 6
"""Wall-clock seconds allowed per CPU second, because the machine may be busy."""
_STOPPED_BY_KERNEL = (-signal.SIGXCPU, -signal.SIGKILL)
_STDERR_TAIL_CHARS = 2000
"""The number of trailing stderr characters to log when the parser crashes."""

log = logging.getLogger(__name__)


def read_in_subprocess(read: Callable[[Path], Found], path: Path, limits: FileLimits) -> Found:
    """Call the module-level function `read` on a file in a subprocess and return its result.

    A FieldcamError from `read` is raised again. The limits' error is raised if the subprocess takes
    too long, uses too much memory or crashes.
    """
    command = [*PYTHON, "-m", __name__, read.__module__, read.__qualname__, str(path)]
    command += [str(limits.max_cpu_s), str(limits.max_memory_bytes), str(os.getpid())]
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=limits.max_cpu_s * WAIT_PER_CPU_S,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        raise _make_timeout_error(path, limits) from error
    if done.returncode in _STOPPED_BY_KERNEL:
        raise _make_timeout_error(path, limits)
    if done.returncode != 0:
        log.warning("%s: %s", path, done.stderr[-_STDERR_TAIL_CHARS:].decode(errors="replace"))
        raise limits.make_error(f"{path} is corrupted: the parser crashed.")
    result = pickle.loads(done.stdout)  # From our own subprocess.
    if isinstance(result, FieldcamError):
        raise result
    if isinstance(result, MemoryError):
        raise limits.make_error(
            f"{path} is too large to be {limits.name_with_article} when unpacked."
        )
    return cast(Found, result)


def _make_timeout_error(path: Path, limits: FileLimits) -> Exception:
    return limits.make_error(f"{path} takes too long to read as {limits.name_with_article}.")


def _main(module: str, function: str, path: str, *numbers: str) -> None:
    """Call `module.function` on a file under CPU and memory limits, as the subprocess.

    The remaining arguments are the CPU limit in seconds, the memory limit in bytes and the parent's
    process ID. Standard output is reserved for the result.
    """
    cpu_s, memory_bytes, parent_pid = map(int, numbers)
    exit_with_parent(parent_pid)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_CPU, (cpu_s, cpu_s + 1))
    resource.setrlimit(resource.RLIMIT_DATA, (memory_bytes, memory_bytes))
    result_fd = os.dup(1)
    os.dup2(2, 1)  # Keep library output out of the result.
    result: object
    try:
        result = getattr(importlib.import_module(module), function)(Path(path))
        content = pickle.dumps(result)
    except FieldcamError as error:
        content = pickle.dumps(error)
    except MemoryError:
        content = pickle.dumps(MemoryError())
    with os.fdopen(result_fd, "wb") as stream:
        stream.write(content)


if __name__ == "__main__":
    _main(*sys.argv[1:])
