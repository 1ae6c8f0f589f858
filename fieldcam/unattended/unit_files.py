"""The files by which systemd and udev run fieldcam: put in place, and taken away again.

Each that is put in place begins with the checksum of the rest. What somebody else wrote or
changed is thereby known, and left alone.
"""

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from hashlib import sha256
from pathlib import Path

import fieldcam
from fieldcam.disk.durable import make_folder, write_durably

BUNDLED_FOLDER = Path(fieldcam.__file__).parent / "systemd"
UNITS = Path("etc/systemd/system")
RULES = Path("etc/udev/rules.d")
_BY_FOLDER = (Path("etc/sysusers.d"), Path("etc/tmpfiles.d"))
"""The destinations chosen by folder name, because all their files end in `.conf`."""
PROGRAM = Path("usr/local/bin/fieldcam")
"""The link that puts the program on every user's PATH."""
_COMMAND_PATTERN = re.compile(r"(?:(?<=^ExecStart=)|(?<=^    ))fieldcam(?=\s)", re.MULTILINE)
"""Matches the program name at the start of a command or continuation line."""
_CHECKSUM_HEADER = "# Put here by `fieldcam systemd install`; sha256 of the rest: "


class FileOutcome(StrEnum):
    """The outcome for one file."""

    WRITTEN = "written"
    UNCHANGED = "unchanged"
    KEPT = "kept because someone else wrote or changed it"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True)
class UnitFile:
    """A file to install, with its path relative to the root folder."""

    path: Path
    text: str

    @property
    def checksummed(self) -> str:
        """The text with its checksum header."""
        return f"{_CHECKSUM_HEADER}{_hash_text(self.text)}\n{self.text}"


def load_unit_files(program: Path = Path("fieldcam")) -> tuple[UnitFile, ...]:
    """Return all bundled files, set up to run this program."""
    started = shlex.quote(str(program)).replace("%", "%%")
    found = sorted(path for path in BUNDLED_FOLDER.rglob("*") if path.is_file())
    return tuple(
        UnitFile(
            _get_destination(path),
            _COMMAND_PATTERN.sub(lambda _: started, path.read_text(encoding="utf-8")),
        )
        for path in found
    )


def install_units(root: Path, program: Path) -> Iterator[tuple[Path, FileOutcome]]:
    """Install all files under a root folder, raising StorageError if one cannot be written."""
    for file in load_unit_files(program):
        target = root / file.path
        found = _read_text(target) if target.exists() else None
        if found == file.checksummed:
            yield target, FileOutcome.UNCHANGED
        elif found is None or _is_unmodified(found):
            write_durably(target, file.checksummed.encode())
            yield target, FileOutcome.WRITTEN
        else:
            yield target, FileOutcome.KEPT


def link_program(root: Path, program: Path) -> tuple[Path, FileOutcome]:
    """Link the program into /usr/local/bin, unless another one has that name."""
    link = root / PROGRAM
    if link.resolve() == program.resolve():
        return link, FileOutcome.UNCHANGED
    if link.exists():
        return link, FileOutcome.KEPT
    link.unlink(missing_ok=True)  # Remove a broken link.
    make_folder(link.parent)
    link.symlink_to(program)
    return link, FileOutcome.WRITTEN


def unlink_program(root: Path, program: Path) -> Iterator[tuple[Path, FileOutcome]]:
    """Remove the link if it points to this program."""
    link = root / PROGRAM
    if link.is_symlink() and link.readlink() == program:
        link.unlink()
        yield link, FileOutcome.REMOVED


def uninstall_units(root: Path) -> Iterator[tuple[Path, FileOutcome]]:
    """Remove the installed files, including those of other versions."""
    bundled = {root / file.path for file in load_unit_files()}
    folders = [root / folder for folder in (UNITS, RULES, *_BY_FOLDER)]
    for path in sorted(path for folder in folders for path in folder.rglob("*")):
        # Links belong to systemd, which creates them when a unit is enabled.
        if path.is_symlink() or not path.is_file():
            continue
        if _is_unmodified(_read_text(path)):
            path.unlink()
            if path.parent not in folders:
                with suppress(OSError):  # The folder may hold other files.
                    path.parent.rmdir()
            yield path, FileOutcome.REMOVED
        elif path in bundled:
            yield path, FileOutcome.KEPT


def _get_destination(path: Path) -> Path:
    below = path.relative_to(BUNDLED_FOLDER)
    if path.suffix == ".rules":
        return RULES / below
    named = next((folder for folder in _BY_FOLDER if folder.name == path.parent.name), UNITS)
    return named / (below if named is UNITS else below.name)


def _read_text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def _is_unmodified(text: str) -> bool:
    """Return whether a file is unchanged since it was installed."""
    header, _, rest = text.partition("\n")
    return header == f"{_CHECKSUM_HEADER}{_hash_text(rest)}"


def _hash_text(text: str) -> str:
    return sha256(text.encode()).hexdigest()
