"""The transport interface, and its implementation for local and mounted folders."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Protocol


class Transport(Protocol):
    """Access to the file tree on a remote.

    Paths follow `layout` and are relative both to the remote and to `root`. All methods raise a
    FieldcamError if the remote is unreachable or full.
    """

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders, which need not exist.

        Anything other than a regular file has size 0.
        """
        ...

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Upload files, yielding each path once when it is intact on the remote.

        Existing files are kept, and files that are corrupted locally are skipped.
        """
        ...

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Download files, yielding each path when it has arrived.

        Missing files are skipped. The caller must verify the content.
        """
        ...


class Inbox(Transport, Protocol):
    """A remote to which an office can write receipts."""

    def write(self, path: str, content: bytes) -> None:
        """Write one file, replacing any existing one."""
        ...

    def quarantine(self, path: str) -> None:
        """Move a corrupted file out of the way, so that it can be pushed again."""
        ...
