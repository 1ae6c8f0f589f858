"""Files that `fieldcam verify` found changed, in a folder whose word others rely on.

An office hashes what arrives, and later goes by sizes: to hash a season takes minutes.
These are hashed each time, so that they are confirmed no longer, and fetched again.
"""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from fieldcam.disk.durable import write_durably
from fieldcam.errors import StorageError
from fieldcam.store.recovery.integrity import FileFault, FileProblem
from fieldcam.store.recovery.orphans import has_pulled_files
from fieldcam.store.sent_rows import SYNC_STATE_FOLDER

_SUSPECTS_FILE = f"{SYNC_STATE_FOLDER}/suspects.txt"


def record_suspects(data: Path, problems: Iterable[FileProblem]) -> None:
    """Record the files that `fieldcam verify` found changed, replacing the earlier list.

    An office hashes files on arrival and afterward checks only their sizes, because hashing a
    season takes minutes. Suspect files are hashed every time, so that they are no longer confirmed
    and are fetched again. Write errors are ignored, since a read-only folder issues no receipts.
    """
    changed = [each.name for each in problems if each.fault is FileFault.CHANGED]
    if changed and has_pulled_files(data):
        with suppress(StorageError):
            write_durably(data / _SUSPECTS_FILE, "\n".join(changed).encode(errors="replace"))


def read_suspects(data: Path) -> frozenset[str]:
    """Return the names of the suspect files. Some may have been repaired since."""
    try:
        return frozenset((data / _SUSPECTS_FILE).read_text("utf-8", "replace").split())
    except OSError:
        return frozenset()
