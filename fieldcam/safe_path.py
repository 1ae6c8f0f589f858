"""Keeps Python from running modules that lie in the folder where fieldcam was started.

A card or a download may hold a `pickle.py` or `json.py`, which would stand in for Python's
own wherever the working folder comes first on the path.
"""

import os
import sys
from pathlib import Path

PYTHON = (sys.executable, "-P")
"""The prefix of every command that runs Python."""
_SAFE_PATH_VARIABLE = "PYTHONSAFEPATH"


def enable_safe_path() -> None:
    """Enable the safe path in Python subprocesses started by libraries like multiprocessing."""
    os.environ[_SAFE_PATH_VARIABLE] = "1"


def remove_cwd_from_path() -> None:
    """Remove the directory that `python -m` adds to `sys.path`, unless it contains fieldcam."""
    install_root = Path(__file__).resolve().parents[1]
    if not sys.flags.safe_path and sys.path and Path(sys.path[0] or ".").resolve() != install_root:
        del sys.path[0]
