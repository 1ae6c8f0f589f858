"""The saved state of each remote (`sync/<hash>.json`), and the receipts from offices.

Two USB drives that are mounted at the same path in turn count as two remotes.
"""

from datetime import datetime
from hashlib import sha256
from pathlib import Path

import msgspec

from fieldcam.disk.durable import write_durably
from fieldcam.store.sent_rows import MEMORY_FOLDER
from fieldcam.sync.names import RowNumbers
from fieldcam.sync.receipts import Receipt


class TargetMemory(msgspec.Struct, frozen=True):
    """The saved state of one remote. Losing it only makes the next sync slower."""

    target: str
    """The address as the user gave it."""
    place: str = ""
    """The ID stored on the remote, if it is a folder."""
    reached_at: datetime | None = None
    sent: frozenset[str] = frozenset()
    """The paths of the logs on the remote, whose objects were pushed before them."""
    of_copies: frozenset[str] = frozenset()
    """The logs on the remote that were ingested from cloned devices."""
    lacking: frozenset[str] = frozenset()
    """The objects that are missing or differ in size there although their rows are present."""
    shares_disk: bool = False
    """Whether it was on the same disk as the data folder when last reached."""
    receipts: dict[str, Receipt] = {}
    """The receipts of all offices on the remote, by path."""

    @property
    def rows(self) -> RowNumbers:
        """The sequence numbers of all rows on the remote."""
        return RowNumbers.of(self.sent)

    @property
    def refused(self) -> frozenset[str]:
        """The device and reason of each log that an office rejected and none ingested."""
        taken = frozenset().union(*(receipt.taken for receipt in self.receipts.values()))
        return frozenset(
            f"device {Path(about).name[:8]}: {why}"
            for about, receipt in self.receipts.items()
            for path, why in receipt.refused.items()
            if path not in taken
        )


def recall(data: Path, target: str, place: str) -> TargetMemory:
    """Load a remote's state. `remote_id` is empty unless the remote is a folder."""
    return _read(_file(data, target, place)) or TargetMemory(target, place)


def recall_all(data: Path) -> tuple[TargetMemory, ...]:
    """Load the states of all remotes, most recently reached first."""
    found = [memory for path in (data / MEMORY_FOLDER).glob("*.json") if (memory := _read(path))]
    return tuple(sorted(found, key=_reached, reverse=True))


def known_targets(data: Path) -> tuple[str, ...]:
    """Return the distinct remote addresses, most recently reached first."""
    return tuple(dict.fromkeys(memory.target for memory in recall_all(data)))


def is_known(data: Path, target: str, place: str) -> bool:
    """Return whether a remote has a saved state."""
    return _file(data, target, place).exists()


def forget(data: Path, target: str) -> None:
    """Delete a remote's saved state. The files on the remote are kept."""
    for memory in recall_all(data):
        if memory.target == target:
            _file(data, target, memory.place).unlink(missing_ok=True)


def remember(data: Path, memory: TargetMemory) -> None:
    """Durably save a remote's state."""
    content = msgspec.json.encode(memory, order="deterministic")
    write_durably(_file(data, memory.target, memory.place), content)
    if memory.place:
        # Remove the state saved before the folder had an ID.
        _file(data, memory.target, "").unlink(missing_ok=True)


def _file(data: Path, target: str, place: str) -> Path:
    name = sha256(f"{target}\n{place}".encode() if place else target.encode()).hexdigest()
    return data / MEMORY_FOLDER / f"{name[:16]}.json"


def _read(path: Path) -> TargetMemory | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=TargetMemory)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None


def _reached(memory: TargetMemory) -> float:
    return 0.0 if memory.reached_at is None else memory.reached_at.timestamp()
