"""Folders that are read-only even for root."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest


@contextmanager
def read_only(folder: Path) -> Iterator[Path]:
    """Yield a read-only view of a folder. Root ignores permissions, so it gets a bind mount."""
    if os.geteuid() != 0:
        subprocess.run(["chmod", "-R", "a-w", folder], check=True)
        try:
            yield folder
        finally:
            subprocess.run(["chmod", "-R", "u+w", folder], check=True)
        return
    place = folder.with_name(f"{folder.name}-mounted")
    place.mkdir()
    try:
        subprocess.run(["mount", "--bind", folder, place], check=True, capture_output=True)
    except OSError, subprocess.CalledProcessError:
        pytest.skip("this container may not mount")
    try:
        subprocess.run(["mount", "-o", "remount,ro,bind", place], check=True)
        yield place
    finally:
        subprocess.run(["umount", place], check=True)
