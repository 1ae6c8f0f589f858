"""Verification of files against checksum lists such as `SHA256SUMS`.

Supported formats are GNU (`<sum>  <name>`), BSD (`SHA256 (<name>) = <sum>`) and BagIt manifests.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from hashlib import new
from pathlib import Path

from fieldcam.errors import ImageReadError

LIST_NAME = re.compile(
    r"(.*[._-])?(md5|sha-?(1|224|256|384|512))(sums?)?(\.txt)?|(.*[._-])?checksums?(\.txt)?", re.I
)
GNU_LINE = re.compile(r"\\?([0-9a-fA-F]{32,128}) [ *]?(.+)")
BSD_LINE = re.compile(r"[A-Za-z0-9-]+ \((.+)\) = ([0-9a-fA-F]{32,128})")
ALGORITHMS = {32: "md5", 40: "sha1", 56: "sha224", 64: "sha256", 96: "sha384", 128: "sha512"}
"""The hash algorithm by digest length."""
MAX_BYTES = 1 << 24
"""The most that is read from a list, which is ample for a season's images."""


@dataclass(frozen=True, slots=True)
class ChecksumEntry:
    """A checksum list's entry for one file."""

    sum: str
    """The digest in lowercase hexadecimal."""
    list_name: str


@dataclass(frozen=True, slots=True)
class Checksums:
    """The entries of all checksum lists for a folder, by absolute path."""

    files: Mapping[Path, ChecksumEntry] = field(default_factory=dict)

    def check(self, path: Path, content: bytes) -> None:
        """Raise ImageReadError if a file is listed and its content does not match."""
        listed = self.files.get(path.absolute())
        if listed is None:
            return
        digest = new(ALGORITHMS[len(listed.sum)], content, usedforsecurity=False).hexdigest()
        if digest != listed.sum:
            raise ImageReadError(
                f"{path.name} is corrupted: it does not match its checksum in {listed.list_name}.",
                "Copy it again.",
            )

    def missing(self) -> Iterator[tuple[Path, str]]:
        """Yield each listed file that does not exist, with the name of its list."""
        for path, listed in self.files.items():
            if not path.exists():
                yield path, listed.list_name


def is_checksum_list(path: Path) -> bool:
    """Return whether a file is named like a checksum list."""
    return LIST_NAME.fullmatch(path.name) is not None


def read_checksums(folder: Path) -> Checksums:
    """Read the checksums of a folder's files from lists in, below or next to it.

    File names are relative to their list's location.
    """
    inside = folder.absolute()
    lists = (
        p for p in sorted([*inside.parent.iterdir(), *inside.rglob("*")]) if is_checksum_list(p)
    )
    named = (entry for path in lists if path.is_file() for entry in _read_list(path))
    return Checksums({file: listed for file, listed in named if file.is_relative_to(inside)})


def _read_list(path: Path) -> Iterator[tuple[Path, ChecksumEntry]]:
    """Yield the absolute path and expected digest of each file in a checksum list."""
    with path.open("rb") as stream:
        text = stream.read(MAX_BYTES).decode("utf-8-sig", errors="surrogateescape")
    for line in text.splitlines():
        name, digest = _parse_line(line.strip())
        if len(digest) in ALGORITHMS:
            yield (path.parent / name).absolute(), ChecksumEntry(digest.lower(), path.name)


def _parse_line(line: str) -> tuple[str, str]:
    """Return the file name and digest in a line, or empty strings if it has none."""
    if bsd := BSD_LINE.fullmatch(line):
        return bsd[1], bsd[2]
    if gnu := GNU_LINE.fullmatch(line):
        return gnu[2].removeprefix("./"), gnu[1]
    return "", ""
