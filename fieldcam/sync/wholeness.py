"""Whether a file of a tree is what its name promises."""

import stat
from pathlib import Path

from fieldcam.disk.copying import hash_from_disk
from fieldcam.sync.names import get_hash_from_name


def is_intact(path: Path) -> bool:
    """Return whether a path is a regular file whose content on disk matches its name."""
    try:
        return stat.S_ISREG(path.lstat().st_mode) and hash_from_disk(path) == get_hash_from_name(
            path.name
        )
    except OSError:
        return False
