"""Process setup: subprocess lifetime, a safe module search path and CPU detection.

A memory card or download may contain a `pickle.py` or `json.py`, which would shadow the standard
library if the working directory came first on `sys.path`.
"""

import ctypes
import os
import signal

_PR_SET_PDEATHSIG = 1


def exit_with_parent(parent_pid: int, number: int = signal.SIGKILL) -> None:
    """Have the kernel send a signal when the parent dies, or exit if it already has.

    The parent is the thread that started this process. End-of-file on a pipe is not enough, because
    it goes unnoticed while a native library holds the interpreter.
    """
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, number)
    if os.getppid() != parent_pid:
        os._exit(1)
