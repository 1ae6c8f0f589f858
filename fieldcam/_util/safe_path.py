"""Keeps the working directory off the module search path.

A memory card or download may contain a `pickle.py` or `json.py`, which would shadow the standard
library if the working directory came first on `sys.path`. This module runs before the path is
safe, so it may import only modules that Python has already loaded.
"""

import os
import sys
from pathlib import Path

_SAFE_PATH_VARIABLE = "PYTHONSAFEPATH"


def enable_safe_path() -> None:
    """Enable the safe path in Python subprocesses started by libraries like multiprocessing."""
    os.environ[_SAFE_PATH_VARIABLE] = "1"


def remove_cwd_from_path() -> None:
    """Remove the directory that `python -m` adds to `sys.path`, unless it contains fieldcam."""
    install_root = Path(__file__).resolve().parents[2]
    if not sys.flags.safe_path and sys.path and Path(sys.path[0] or ".").resolve() != install_root:
        del sys.path[0]
