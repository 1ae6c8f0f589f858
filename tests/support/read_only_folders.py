"""Folders that are read-only even for root."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest


@contextmanager
def read_only(folder: Path) -> Iterator[Path]:
    """Mount the folder as a separate read-only file system."""
    place = folder.with_name(f"{folder.name}-mounted")
    place.mkdir()
    try:
        subprocess.run(["mount", "--bind", folder, place], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("only root may mount")
    try:
        subprocess.run(["mount", "-o", "remount,ro,bind", place], check=True)
        yield place
    finally:
        subprocess.run(["umount", place], check=True)
