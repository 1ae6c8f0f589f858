"""Process setup: subprocess lifetime and CPU detection."""

import ctypes
import os
import signal
import sys
from functools import cache
from pathlib import Path

_PR_SET_PDEATHSIG = 1
CPU_CLASSES = ("avx512_vnni", "avx_vnni", "avx512f", "avx2")
"""The Linux CPU flags that onnxruntime uses, best first."""
FAST_INT8_CPU_CLASSES = ("avx512_vnni", "avx_vnni", "avx2")
"""VNNI does an 8-bit multiply-add in one instruction.

With AVX2 alone, a pair still takes 20% less time. AVX-512 without VNNI was not measured.
"""
PYTHON = (sys.executable, "-P")
"""The prefix of every command that runs Python. `-P` keeps the working directory off its path."""


def exit_with_parent(parent_pid: int, number: int = signal.SIGKILL) -> None:
    """Have the kernel send a signal when the parent dies, or exit if it already has.

    The parent is the thread that started this process. End-of-file on a pipe is not enough, because
    it goes unnoticed while a native library holds the interpreter.
    """
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, number)
    if os.getppid() != parent_pid:
        os._exit(1)


@cache
def detect_cpu_class(cpuinfo: Path = Path("/proc/cpuinfo")) -> str:
    """Return the best of `CPU_CLASSES` that this CPU supports, or an empty string."""
    try:
        flags = cpuinfo.read_text("utf-8", "replace").split()
    except OSError:
        return ""
    return next((name for name in CPU_CLASSES if name in flags), "")
