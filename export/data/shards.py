"""Folders of training shards (one `.npz` per window) that may still be growing."""

import sys
from pathlib import Path
from zipfile import is_zipfile

from fieldcam.errors import InputError

RENDER_HINT = "See docs/how-to/train-networks.md for how to generate training windows."
_complete_shards: set[Path] = set()
"""Shards known to be complete, cached because a run lists its folders every few steps."""


def list_shards(folder: Path | None) -> list[Path]:
    """Return the complete shards in a folder, sorted by name."""
    found = sorted(folder.glob("*.npz")) if folder else []
    _complete_shards.update(
        [path for path in found if path not in _complete_shards and is_zipfile(path)]
    )
    return [path for path in found if path in _complete_shards]


def check_shards(root: Path) -> None:
    """Report truncated shards on stderr, and raise InputError if `train/` is missing."""
    if not (root / "train").is_dir():
        raise InputError(f"Folder {root / 'train'} does not exist.", RENDER_HINT)
    for folder in (root / "train", root / "val"):
        for path in sorted(set(folder.glob("*.npz")).difference(list_shards(folder))):
            sys.stderr.write(f"Skipped {path}: the file is truncated.\n")


def find_shards(folder: Path) -> list[Path]:
    """Return the complete shards in and below a folder, or raise InputError if there are none."""
    shards = [path for path in sorted(folder.rglob("*.npz")) if is_zipfile(path)]
    if not shards:
        raise InputError(f"{folder} contains no rendered windows.", RENDER_HINT)
    return shards
