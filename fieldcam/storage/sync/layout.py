"""The file layout of a remote. Files with any other name are never read.

`journal/<device>/<first>-<last>-<sha256>.jsonl` holds a range of one device's entries, and
`objects/aa/<sha256>.<suffix>` holds the files that they refer to. Both are immutable.
`receipts/<office>/<device>.json` holds an office's receipt for a device.
"""

import re
import stat
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise
from operator import itemgetter
from pathlib import Path
from typing import Self
from uuid import UUID

from fieldcam._util.atomic import hash_from_disk
from fieldcam._util.limits import REMOTE_ID_FILE, read_untrusted
from fieldcam.errors import InputError
from fieldcam.types import EntryId

LOG_FOLDER, OBJECT_FOLDER, RECEIPT_FOLDER = "journal", "objects", "receipts"
OLD_LOG_FOLDER = "log"
"""Where versions up to 0.4.0 kept their logs."""
REFUSED_FOLDER = "refused"
"""The quarantine folder for corrupted files."""
REMOTE_ID_NAME = "fieldcam-place"
"""The file with the ID that distinguishes this folder from another at the same path."""
_UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_LOG = re.compile(
    rf"{LOG_FOLDER}/({_UUID})/([1-9]\d{{0,14}})-([1-9]\d{{0,14}})-([0-9a-f]{{64}})\.jsonl", re.ASCII
)
_RECEIPT = re.compile(rf"{RECEIPT_FOLDER}/({_UUID})/({_UUID})\.json", re.ASCII)


@dataclass(frozen=True, slots=True, order=True)
class LogName:
    """The parsed name of a log file."""

    device: EntryId
    first: int
    """The sequence number of the first entry."""
    last: int
    sha256: str

    @property
    def path(self) -> str:
        """The path on the remote."""
        return f"{LOG_FOLDER}/{self.device}/{self.first}-{self.last}-{self.sha256}.jsonl"

    @classmethod
    def parse(cls, path: str) -> Self | None:
        """Parse a path, or return None if it is not a log name."""
        found = _LOG.fullmatch(path)
        if found is None or int(found[2]) > int(found[3]):
            return None
        return cls(found[1], int(found[2]), int(found[3]), found[4])


@dataclass(frozen=True, slots=True, order=True)
class ReceiptName:
    """The parsed name of a receipt. Each office has its own receipt per device."""

    office: str
    """The office's device ID."""
    device: EntryId

    @property
    def path(self) -> str:
        """The path on the remote and in the office's data folder."""
        return f"{RECEIPT_FOLDER}/{self.office}/{self.device}.json"

    @classmethod
    def parse(cls, path: str) -> Self | None:
        """Parse a path, or return None if it is not a receipt name."""
        found = _RECEIPT.fullmatch(path)
        return None if found is None else cls(found[1], found[2])


def read_folder_id(folder: Path) -> str:
    """Return the ID of a remote folder, or an empty string if it has none."""
    with suppress(InputError, ValueError):
        return str(UUID(read_untrusted(folder / REMOTE_ID_NAME, REMOTE_ID_FILE).decode().strip()))
    return ""


def get_object_path(name: str) -> str:
    """Return an object's relative path on a remote or in a data folder."""
    return f"{OBJECT_FOLDER}/{name[:2]}/{name}"


def get_hash_from_name(path: str) -> str:
    """Return the SHA-256 in the name of a log or object."""
    return path.rpartition("/")[2].partition(".")[0].rpartition("-")[2]


@dataclass(frozen=True, slots=True)
class SeqRanges:
    """A set of sequence numbers per device."""

    ranges: Mapping[EntryId, tuple[tuple[int, int], ...]]
    """Sorted, disjoint (first, last) ranges."""

    @classmethod
    def from_logs(cls, paths: Iterable[str]) -> Self:
        """Return each device's ranges of entry sequence numbers, parsed from log file paths."""
        found: dict[EntryId, list[tuple[int, int]]] = {}
        for log in sorted(log for path in paths if (log := LogName.parse(path))):
            ranges = found.setdefault(log.device, [(0, 0)])
            first, last = ranges[-1]
            if log.first <= last + 1:
                ranges[-1] = first, max(last, log.last)
            else:
                ranges.append((log.first, log.last))
        return cls({device: tuple(ranges) for device, ranges in found.items()})

    def __contains__(self, entry: tuple[EntryId, int]) -> bool:
        """Return whether a (device, sequence number) pair is in the set."""
        device, seq = entry
        ranges = self.ranges.get(device, ())
        index = bisect_right(ranges, seq, key=itemgetter(0))
        return index > 0 and seq <= ranges[index - 1][1]

    def find_gaps(self, device: EntryId) -> tuple[tuple[int, int], ...]:
        """Return the (first, last) ranges of sequence numbers missing below a device's highest."""
        ranges = self.ranges.get(device, ())
        return tuple((one[1] + 1, other[0] - 1) for one, other in pairwise(ranges))

    def get_last(self, device: EntryId) -> int:
        """Return a device's highest entry sequence number, or 0 if it has none."""
        ranges = self.ranges.get(device, ())
        return ranges[-1][1] if ranges else 0


def is_intact(path: Path) -> bool:
    """Return whether a path is a regular file whose content on disk matches its name."""
    try:
        return stat.S_ISREG(path.lstat().st_mode) and hash_from_disk(path) == get_hash_from_name(
            path.name
        )
    except OSError:
        return False
