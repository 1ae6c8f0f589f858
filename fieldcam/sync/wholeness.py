"""Whether a file of a tree is what its name promises."""

import stat
from pathlib import Path

from fieldcam.disk.copying import digest_on_disk
from fieldcam.sync.names import content_of


def is_whole(path: Path) -> bool:
    """Return whether a path is a regular file whose content on disk matches its name."""
    try:
        return stat.S_ISREG(path.lstat().st_mode) and digest_on_disk(path) == content_of(path.name)
    except OSError:
        return False
