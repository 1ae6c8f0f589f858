"""Import paths for the stress tests' subprocesses: the test modules and the app."""

import os
from pathlib import Path

_TESTS = Path(__file__).resolve().parents[1]
IMPORTS = {"PYTHONPATH": os.pathsep.join([str(_TESTS), str(_TESTS.parent)])}
