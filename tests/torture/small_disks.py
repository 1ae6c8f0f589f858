"""Helpers that run programs on a small private file system."""

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

from torture.paths import IMPORTS

_NAMESPACE = ["unshare", "--user", "--map-root-user", "--mount"]


def find_skip_reason(folder: Path) -> str:
    """Return why no small disk can be mounted there, or an empty string if one can."""
    if shutil.which("unshare") is None:
        return "unshare is not installed"
    tried = subprocess.run(
        [*_NAMESPACE, "sh", "-c", _mount(folder, "1m")], capture_output=True, check=False
    )
    return "this kernel gives no user namespace to mount it in" if tried.returncode else ""


def run_on_small_disk(folder: Path, size: str, *steps: str) -> dict[str, Any]:
    """Run shell steps on a small disk and return the JSON that the last one prints."""
    return run_for_json([*_NAMESPACE, "sh", "-ec", "\n".join((_mount(folder, size), *steps))])


def run_for_json(command: list[str]) -> dict[str, Any]:
    """Run a program that may import test modules, and return the JSON that it prints."""
    environment = os.environ | IMPORTS
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    assert done.returncode == 0, done.stderr
    result: dict[str, Any] = json.loads(done.stdout)
    return result


def _mount(folder: Path, size: str) -> str:
    return f"mount -t tmpfs -o size={size} tmpfs {folder}"
